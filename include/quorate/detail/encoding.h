// Internal: encodes the commands, results and snapshots of typed state machines (typed.h).
// docs/reference/formats/typed.md describes the format.
//
// A struct begins with one byte, which contains the number of fields that follow and a checksum of
// their kinds. The encoder omits fields at the end of a struct if both their values and their
// defaults are zero or empty. So a program with a new field can read old data, and an old program
// can read new data as long as the new field is zero. A field with any other default is always
// written, because members with different versions can have different defaults.
//
// In a result, each field of a struct also has its kind and size, so that an older client can skip
// new fields. Commands and snapshots have no such tolerance: all members must execute the same
// data.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "quorate/detail/fields.h"
#include "quorate/export.h"

namespace quorate::detail {

static_assert(std::endian::native == std::endian::little, "the format is little-endian");

// The exception for data that this version of the program cannot decode.
struct QUORATE_API DecodingError : std::runtime_error {
  DecodingError(const std::string& why, bool other_version)
      : std::runtime_error(why), is_other_version(other_version) {}
  bool is_other_version;  // false if no version of the program can decode the data
};

// Returns the kind of a type: a number that identifies its encoding. All signed integers share one
// kind, and all unsigned integers share another, so a later version can widen a field.
template <class T>
consteval unsigned kind_of() {
  if constexpr (std::is_enum_v<T>) {
    return kind_of<std::underlying_type_t<T>>();
  } else if constexpr (std::is_floating_point_v<T>) {
    return sizeof(T) == 8 ? 1 : 2;
  } else if constexpr (IsDuration<T> || IsTimePoint<T>) {
    return kind_of<typename T::rep>();
  } else if constexpr (std::is_integral_v<T> || IsId<T>) {
    return std::is_signed_v<T> && !std::is_same_v<T, char> ? 3 : 4;
  } else if constexpr (IsContainer<T>) {
    return std::is_same_v<T, std::string> ? 5 : 6;
  } else {
    return IsOptional<T> ? 7 : IsVariant<T> ? 8 : IsTuple<T> ? 9 : 10;
  }
}

// The number of fields of a struct.
template <class T>
inline constexpr std::size_t kFieldCount = std::tuple_size_v<FieldsOf<T>>;
// Element n is the first byte of a struct that is encoded with n fields. The byte holds n and a
// checksum of the fields' kinds, a polynomial over GF(16). The checksum changes if one field
// changes its kind, or if two fields of different kinds are swapped.
template <class T>
inline constexpr auto kFirstBytes = []<std::size_t... I>(std::index_sequence<I...>) {
  static_assert(sizeof...(I) <= kMaxFields, "fields() returns more than 15 fields");
  const std::array<unsigned, sizeof...(I)> kinds{
      kind_of<std::remove_cvref_t<std::tuple_element_t<I, FieldsOf<T>>>>()...};
  std::array<unsigned char, sizeof...(I) + 1> bytes{};
  unsigned sum = 0;
  std::size_t count = 0;
  for (const unsigned kind : kinds) {
    sum = (sum << 1U ^ (sum >= 8 ? 0b10011U : 0U)) ^ kind;
    ++count;
    bytes[count] = static_cast<unsigned char>(sum << 4U | count);
  }
  return bytes;
}(std::make_index_sequence<kFieldCount<T>>{});

// Calls `visit(i, a, b)` for each i, where a and b are the i-th elements of the two tuples.
template <class Tuple, class Other, class Visit>
void for_each_pair(const Tuple& first, Other&& second, Visit visit) {
  [&]<std::size_t... I>(std::index_sequence<I...>) {
    (visit(I, std::get<I>(first), std::get<I>(second)), ...);
  }(std::make_index_sequence<std::tuple_size_v<Tuple>>{});
}

// Returns the fields of a const struct. Requires: the caller does not change them.
template <class T>
auto fields_to_read(const T& value) {
  return fields_of(const_cast<T&>(value));  // NOLINT(cppcoreguidelines-pro-type-const-cast)
}

// Returns whether a value is zero or empty, or consists only of such values.
template <class T>
bool is_zero(const T& value) {
  if constexpr (std::is_floating_point_v<T>) {
    return std::bit_cast<std::array<char, sizeof value>>(value) == std::array<char, sizeof value>{};
  } else if constexpr (IsNumber<T> || IsDuration<T> || IsTimePoint<T> || IsId<T>) {
    return value == T{};
  } else if constexpr (IsContainer<T>) {
    return value.empty();
  } else if constexpr (IsOptional<T>) {
    return !value.has_value();
  } else if constexpr (IsVariant<T>) {
    return value.index() == 0 && is_zero(std::get<0>(value));
  } else if constexpr (IsTuple<T>) {
    return std::apply([](const auto&... each) { return (is_zero(each) && ...); }, value);
  } else {
    return is_zero(fields_to_read(value));
  }
}

// ---- Encoding

// Appends a varint (LEB128).
inline void put_number(std::string& out, std::uint64_t number) {
  for (; number >= 128; number >>= 7U) {
    out.push_back(static_cast<char>(number | 128U));
  }
  out.push_back(static_cast<char>(number));
}

// Receives the next piece of a long encoding.
using WritePiece = std::function<void(std::string_view piece)>;
inline constexpr std::size_t kPieceBytes = std::size_t{64} << 10U;

// Appends the encoding of a struct. `defaults` is a tuple with the initial values of its fields.
template <class T, class Defaults>
void put_struct(std::string& out, const T& value, const Defaults& defaults, const WritePiece* write,
                bool is_result = false);

// Appends the encoding of a value to `out`. If the caller passes `write`, `out` is only a buffer:
// the function flushes it to `write` in pieces of about kPieceBytes. The caller writes the rest.
template <class T>
void put_value(std::string& out, const T& value, const WritePiece* write = nullptr,
               bool is_result = false) {
  if constexpr (std::is_enum_v<T>) {
    put_value(out, std::to_underlying(value));
  } else if constexpr (std::is_same_v<T, char>) {  // char is signed only on some processors
    put_number(out, static_cast<unsigned char>(value));
  } else if constexpr (std::is_floating_point_v<T>) {
    out.append(std::bit_cast<std::array<char, sizeof value>>(value).data(), sizeof value);
  } else if constexpr (std::is_signed_v<T>) {
    const auto bits = static_cast<std::uint64_t>(std::int64_t{value});
    put_number(out, value < 0 ? ~(bits << 1U) : bits << 1U);
  } else if constexpr (std::is_integral_v<T>) {
    put_number(out, value);
  } else if constexpr (IsId<T>) {
    put_number(out, value.value());
  } else if constexpr (IsDuration<T>) {
    put_value(out, value.count());
  } else if constexpr (IsTimePoint<T>) {
    put_value(out, value.time_since_epoch());
  } else if constexpr (std::is_same_v<T, std::string>) {
    put_number(out, value.size());
    if (write != nullptr && value.size() >= kPieceBytes) {
      (*write)(std::exchange(out, {}));
      (*write)(value);
    } else {
      out.append(value);
    }
  } else if constexpr (IsContainer<T>) {
    put_number(out, value.size());
    for (const auto& element : value) {
      put_value<typename T::value_type>(out, element, write, is_result);
      if (write != nullptr && out.size() >= kPieceBytes) {
        (*write)(out);
        out.clear();
      }
    }
  } else if constexpr (IsOptional<T>) {
    put_value(out, value.has_value());
    if (value) {
      put_value(out, *value, write, is_result);
    }
  } else if constexpr (IsVariant<T>) {
    put_number(out, value.index());
    std::visit([&](const auto& alternative) { put_value(out, alternative, write, is_result); },
               value);
  } else if constexpr (IsTuple<T>) {
    std::apply([&](const auto&... each) { (put_value(out, each, write, is_result), ...); }, value);
  } else {
    static const T kDefault{};
    put_struct(out, value, fields_to_read(kDefault), write, is_result);
  }
}

template <class T, class Defaults>
void put_struct(std::string& out, const T& value, const Defaults& defaults, const WritePiece* write,
                bool is_result) {
  const auto fields = fields_to_read(value);
  std::size_t count = 0;
  for_each_pair(fields, defaults, [&](std::size_t i, const auto& a, const auto& b) {
    count = is_zero(a) && is_zero(b) ? count : i + 1;
  });
  out.push_back(static_cast<char>(is_result ? count : kFirstBytes<T>[count]));
  for_each_pair(fields, fields,
                [&]<class Field>(std::size_t i, const Field& field, const auto& /*same*/) {
                  if (i >= count) {
                    return;
                  }
                  const std::size_t begin = out.size();
                  put_value(out, field, write, is_result);
                  if (is_result) {
                    std::string head;
                    put_number(head, (out.size() - begin) << 4U | kind_of<Field>());
                    out.insert(begin, head);
                  }
                });
}

// ---- Decoding

// Decodes values from bytes. All functions throw DecodingError.
class ValueReader {
 public:
  // `max_depth` limits how deeply structs are nested, and `max_memory` limits the total size of the
  // elements of containers. With these limits, a client cannot exhaust the stack or the heap.
  explicit ValueReader(std::string_view in, std::size_t max_depth = SIZE_MAX,
                       std::size_t max_memory = SIZE_MAX)
      : in_(in), depth_left_(max_depth), memory_left_(max_memory) {}

  // Decodes the result of a command or a query.
  template <class T>
  static T result(std::string_view in) {
    ValueReader reader{in};
    reader.is_result_ = true;
    return reader.next<T>();
  }

  // Returns the next `size` bytes.
  std::string_view bytes(std::uint64_t size) {
    if (size > in_.size()) {
      fail_invalid("the data is cut short");
    }
    const std::string_view taken{in_.data(), size};
    in_.remove_prefix(size);
    return taken;
  }
  // Returns the next varint.
  [[gnu::always_inline]] std::uint64_t number() {
    std::uint64_t number = static_cast<unsigned char>(bytes(1).front());
    if (number < 128) {
      return number;
    }
    number -= 128;
    for (unsigned shift = 7; shift < 64; shift += 7) {
      const std::uint64_t next = static_cast<unsigned char>(bytes(1).front());
      number |= (next & 127U) << shift;
      if (next < 128) {
        return number;
      }
    }
    fail_invalid("a number has more than 64 bits");
  }
  // Checks that all bytes were decoded.
  void expect_end() const {
    if (!in_.empty()) {
      fail_invalid("extra bytes follow the last value");
    }
  }

  // Replaces `value` with the next value.
  template <class T>
  void take(T& value) {
    if constexpr (std::is_enum_v<T>) {
      value = static_cast<T>(next<std::underlying_type_t<T>>());
    } else if constexpr (std::is_same_v<T, char>) {
      value = static_cast<char>(next<unsigned char>());
    } else if constexpr (std::is_floating_point_v<T>) {
      std::memcpy(&value, bytes(sizeof value).data(), sizeof value);
    } else if constexpr (std::is_signed_v<T>) {
      const std::uint64_t bits = number();
      narrow(static_cast<std::int64_t>((bits & 1U) != 0 ? ~(bits >> 1U) : bits >> 1U), value);
    } else if constexpr (std::is_integral_v<T>) {
      narrow(number(), value);
    } else if constexpr (IsId<T>) {
      value = T{number()};
    } else if constexpr (IsDuration<T>) {
      value = T{next<typename T::rep>()};
    } else if constexpr (IsTimePoint<T>) {
      value = T{next<typename T::duration>()};
    } else if constexpr (std::is_same_v<T, std::string>) {
      value = bytes(number());
    } else if constexpr (IsContainer<T>) {
      take_container(value);
    } else if constexpr (IsOptional<T>) {
      value = next<bool>() ? T{std::in_place, next<typename T::value_type>()} : T{};
    } else if constexpr (IsVariant<T>) {
      take_variant(value, std::make_index_sequence<std::variant_size_v<T>>{});
    } else if constexpr (IsTuple<T>) {
      std::apply([this](auto&... each) { (this->take(each), ...); }, value);
    } else {
      T defaults{};
      take_struct(value, fields_of(defaults));
    }
  }
  // Returns the next value.
  template <class T>
  T next() {
    T value{};
    take(value);
    return value;
  }
  // Replaces the fields of a struct. Fields that the encoding omits are moved from the tuple
  // `defaults`, because `value` may have other values in them.
  template <class T, class Defaults>
  void take_struct(T& value, Defaults&& defaults) {
    const auto first = static_cast<unsigned char>(bytes(1).front());
    const std::size_t count = first & 15U;
    if (!is_result_ && (count > kFieldCount<T> || kFirstBytes<T>[count] != first)) {
      fail_fields(type_name<T>(), count, kFieldCount<T>);
    }
    if (depth_left_-- == 0) {
      fail_invalid("the structs are nested too deeply");
    }
    for_each_pair(fields_of(value), defaults,
                  [&]<class Field>(std::size_t i, Field& field, auto& unset) {
                    if (i >= count) {
                      field = std::move(unset);
                    } else if (is_result_ && (number() & 15U) != kind_of<Field>()) {
                      fail_fields(type_name<T>(), count, count);
                    } else {
                      this->take(field);
                    }
                  });
    for (std::size_t unknown = kFieldCount<T>; unknown < count; ++unknown) {
      bytes(number() >> 4U);
    }
    ++depth_left_;
  }

 private:
  template <class Wide, class T>
  static void narrow(Wide wide, T& value) {
    value = static_cast<T>(wide);
    if (static_cast<Wide>(value) != wide) {
      throw DecodingError{"the number " + std::to_string(wide) + " is too large for its field",
                          true};
    }
  }
  template <class T>
  void take_container(T& value) {
    value.clear();
    std::uint64_t left = number();
    if (left > in_.size()) {
      fail_invalid("the data is cut short");
    }
    if (left > memory_left_ / sizeof(typename T::value_type)) {
      fail_invalid("its containers need too much memory");
    }
    memory_left_ -= left * sizeof(typename T::value_type);
    for (; left > 0; --left) {
      if constexpr (requires { typename T::mapped_type; }) {
        value.insert(value.end(), next<std::pair<typename T::key_type, typename T::mapped_type>>());
      } else {
        value.insert(value.end(), next<typename T::value_type>());
      }
    }
  }
  // Decodes the alternative `I` of a variant. Returns false if `index` names another one.
  template <std::size_t I, class T>
  bool take_alternative(T& value, std::uint64_t index) {
    if (index != I) {
      return false;
    }
    take(value.template emplace<I>());
    return true;
  }
  template <class T, std::size_t... I>
  void take_variant(T& value, std::index_sequence<I...> /*alternatives*/) {
    const std::uint64_t index = number();
    if (!(take_alternative<I>(value, index) || ...)) {
      throw DecodingError{"a variant has an alternative that this binary does not know", true};
    }
  }
  [[noreturn, gnu::cold]] static void fail_invalid(const char* why) {
    throw DecodingError{why, false};
  }
  [[noreturn, gnu::cold]] static void fail_fields(std::string_view type, std::size_t count,
                                                  std::size_t known) {
    throw DecodingError{
        std::string{type} + (count > known
                                 ? " has " + std::to_string(count) +
                                       " fields, but this binary knows " + std::to_string(known)
                                 : " has fields of different types than in this binary"),
        true};
  }

  std::string_view in_;
  std::size_t depth_left_;
  std::size_t memory_left_;
  bool is_result_ = false;
};

}  // namespace quorate::detail
