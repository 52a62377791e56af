// Internal: finds the fields of a struct, and checks whether they can be encoded (encoding.h).
//
// C++23 has no reflection. The number of fields of a plain struct is the largest number of values
// with which it can be initialized. A structured binding of this size then names the fields.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>

namespace quorate::detail {

inline constexpr std::size_t kMaxFields = 15;

// Converts to the type of any field of `Parent`.
template <class Parent>
struct AnyField {
  template <class Field>
    requires(!std::is_same_v<Field, Parent>)
  operator Field() const noexcept {  // NOLINT(google-explicit-constructor)
    std::unreachable();              // it is never called, but clang requires a definition
  }
};
// Repeats AnyField for each index of a pack.
template <class Parent, std::size_t>
using AnyFieldAt = AnyField<Parent>;
// Converts only to the base classes of `Parent`.
template <class Parent>
struct AnyBase {
  template <class Base>
    requires(std::is_base_of_v<Base, Parent> && !std::is_same_v<Base, Parent>)
  operator Base() const noexcept;  // NOLINT(google-explicit-constructor): never called
};

// Returns the number of fields, or kMaxFields + 1 if there are more.
template <class T, std::size_t N = kMaxFields + 1>
consteval std::size_t count_fields() {
  constexpr bool kFits = []<std::size_t... I>(std::index_sequence<I...>) {
    return requires { T{AnyFieldAt<T, I>{}...}; };
  }(std::make_index_sequence<N>{});
  if constexpr (N == 0 || kFits) {
    return N;
  } else {
    return count_fields<T, N - 1>();
  }
}

// Returns whether `T{before..., {}, after...}` compiles. The lengths of the two sequences are the
// numbers of values before and after the `{}`.
template <class T, std::size_t... Before, std::size_t... After>
consteval bool accepts_braces(std::index_sequence<Before...> /*before*/,
                              std::index_sequence<After...> /*after*/) {
  return requires { T{AnyFieldAt<T, Before>{}..., {}, AnyFieldAt<T, After>{}...}; };
}
// Returns whether the struct contains a C array. count_fields() counts each element of an array as
// a field, but `{}` initializes the whole array. So with `{}` at the start of an array, there are
// too many initializers, and accepts_braces() returns false.
template <class T>
consteval bool has_array() {
  constexpr std::size_t kCount = count_fields<T>();
  return []<std::size_t... I>(std::index_sequence<I...>) {
    return !(accepts_braces<T>(std::make_index_sequence<I>{},
                               std::make_index_sequence<kCount - 1 - I>{}) &&
             ...);
  }(std::make_index_sequence<kCount>{});
}

// A class that lists its members: `auto fields() { return std::tie(first_, second_); }`.
template <class T>
concept ListsFields = requires(T& value) { value.fields(); };

// Returns a tuple with references to all fields.
template <class T>
constexpr auto fields_of(T& value) {
  if constexpr (ListsFields<T>) {
    return value.fields();
  } else {
    constexpr std::size_t kCount = count_fields<T>();
    // clang-format off
    if constexpr (kCount == 0) { return std::tie(); }
    else if constexpr (kCount == 1) { auto& [a] = value; return std::tie(a); }
    else if constexpr (kCount == 2) { auto& [a, b] = value; return std::tie(a, b); }
    else if constexpr (kCount == 3) { auto& [a, b, c] = value; return std::tie(a, b, c); }
    else if constexpr (kCount == 4) { auto& [a, b, c, d] = value; return std::tie(a, b, c, d); }
    else if constexpr (kCount == 5) { auto& [a, b, c, d, e] = value; return std::tie(a, b, c, d, e); }
    else if constexpr (kCount == 6) { auto& [a, b, c, d, e, f] = value; return std::tie(a, b, c, d, e, f); }
    else if constexpr (kCount == 7) { auto& [a, b, c, d, e, f, g] = value; return std::tie(a, b, c, d, e, f, g); }
    else if constexpr (kCount == 8) { auto& [a, b, c, d, e, f, g, h] = value; return std::tie(a, b, c, d, e, f, g, h); }
    else if constexpr (kCount == 9) { auto& [a, b, c, d, e, f, g, h, i] = value; return std::tie(a, b, c, d, e, f, g, h, i); }
    else if constexpr (kCount == 10) { auto& [a, b, c, d, e, f, g, h, i, j] = value; return std::tie(a, b, c, d, e, f, g, h, i, j); }
    else if constexpr (kCount == 11) { auto& [a, b, c, d, e, f, g, h, i, j, k] = value; return std::tie(a, b, c, d, e, f, g, h, i, j, k); }
    else if constexpr (kCount == 12) { auto& [a, b, c, d, e, f, g, h, i, j, k, l] = value; return std::tie(a, b, c, d, e, f, g, h, i, j, k, l); }
    else if constexpr (kCount == 13) { auto& [a, b, c, d, e, f, g, h, i, j, k, l, m] = value; return std::tie(a, b, c, d, e, f, g, h, i, j, k, l, m); }
    else if constexpr (kCount == 14) { auto& [a, b, c, d, e, f, g, h, i, j, k, l, m, n] = value; return std::tie(a, b, c, d, e, f, g, h, i, j, k, l, m, n); }
    else if constexpr (kCount == 15) { auto& [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o] = value; return std::tie(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o); }
    // clang-format on
  }
}
// The type of the result of fields_of().
template <class T>
using FieldsOf = decltype(fields_of(std::declval<T&>()));

// Returns the name of a type for error messages.
template <class T>
constexpr std::string_view type_name() {
  constexpr std::string_view kFunction = __PRETTY_FUNCTION__;
  constexpr auto kStart = kFunction.find("T = ") + 4;
  return kFunction.substr(kStart, kFunction.find_first_of(";]", kStart) - kStart);
}

// ---- The kinds of fields. Concepts recognize them, so that this file needs few headers.

// A type whose encoding is one number.
template <class T>
concept IsNumber = (std::is_arithmetic_v<T> && sizeof(T) <= 8) || std::is_enum_v<T>;
// A std::chrono::duration.
template <class T>
concept IsDuration = requires(const T& value) {
  typename T::period;
  value.count();
};
// A std::chrono::time_point.
template <class T>
concept IsTimePoint = requires(const T& value) { value.time_since_epoch(); };
// An id, a term or an index (types.h).
template <class T>
concept IsId = std::is_class_v<T> && !std::is_aggregate_v<T> && sizeof(T) == 8 &&
               std::is_same_v<decltype(std::declval<const T&>().value()), std::uint64_t>;
// A string, a sequence, a set or a map.
template <class T>
concept IsContainer = requires(T& value) {
  typename T::value_type;
  value.clear();
  value.size();
  value.begin();
};
// A std::optional.
template <class T>
concept IsOptional = requires(T& value) {
  value.has_value();
  value.reset();
  value.emplace();
};
// NOLINTBEGIN(modernize-type-traits): for other types, tuple_size_v would be a compile error
// A std::pair, std::tuple or std::array.
template <class T>
concept IsTuple = requires { std::tuple_size<T>::value; };
// A std::variant.
template <class T>
concept IsVariant = requires { std::variant_size<T>::value; };
// NOLINTEND(modernize-type-traits)

// Returns whether all checks have passed. Unlike `&&`, it evaluates every check, so that the
// compiler reports all mistakes at once.
consteval bool all_of(auto... results) { return (results && ...); }

// Checks whether fields_of() works for this type.
template <class T>
consteval bool has_usable_fields() {
  if constexpr (ListsFields<T>) {  // NOLINT(bugprone-branch-clone): the order of checks matters
    return true;
  } else if constexpr (!std::is_aggregate_v<T> || !std::is_class_v<T>) {
    static_assert(!sizeof(T),
                  "this type has private members or constructors: use a plain struct or a "
                  "container, or add `auto fields() { return std::tie(first_, second_); }`");
  } else if constexpr (requires { T{AnyBase<T>{}}; }) {
    static_assert(!sizeof(T), "this struct has a base class: make the base class a field");
  } else if constexpr (count_fields<T>() > kMaxFields) {
    static_assert(!sizeof(T), "this struct has more than 15 fields: move some into another struct");
  } else if constexpr (has_array<T>()) {
    static_assert(!sizeof(T), "this struct contains a C array: use std::array");
  } else {
    return true;
  }
  return false;
}

// Checks whether a value of type T can be encoded. `Outer` are the structs that contain it. For
// each mistake, a static_assert fails and the function returns false. The caller then skips the
// code that would cause follow-up errors.
template <class T, class... Outer>
consteval bool can_be_encoded() {
  if constexpr (IsNumber<T> || IsDuration<T> || IsTimePoint<T> || IsId<T> ||
                (std::is_same_v<T, Outer> || ...)) {
    return true;
  } else if constexpr (requires { typename T::hasher; }) {
    static_assert(!sizeof(T),
                  "the order of a hash table differs between members: use std::map or std::set, "
                  "or make it local data by listing only the other members in fields()");
    return false;
  } else if constexpr (std::is_pointer_v<T> || std::is_same_v<T, std::string_view> ||
                       requires { typename T::element_type; }) {
    static_assert(!sizeof(T),
                  "a pointer cannot be stored: use the value or a container, "
                  "or make it local data by listing only the other members in fields()");
    return false;
  } else if constexpr (IsContainer<T> || IsOptional<T>) {
    return can_be_encoded<typename T::value_type, Outer...>();
  } else if constexpr (IsTuple<T>) {
    return []<std::size_t... I>(std::index_sequence<I...>) {
      return all_of(can_be_encoded<std::remove_cvref_t<std::tuple_element_t<I, T>>, Outer...>()...);
    }(std::make_index_sequence<std::tuple_size_v<T>>{});
  } else if constexpr (IsVariant<T>) {
    return []<std::size_t... I>(std::index_sequence<I...>) {
      return all_of(can_be_encoded<std::variant_alternative_t<I, T>, Outer...>()...);
    }(std::make_index_sequence<std::variant_size_v<T>>{});
  } else if constexpr (has_usable_fields<T>()) {
    return can_be_encoded<FieldsOf<T>, T, Outer...>();
  } else {
    return false;
  }
}

}  // namespace quorate::detail
