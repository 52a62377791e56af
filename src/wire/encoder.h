// Encoder writes values to a Writer or a SizeCounter (writer.h). Decoder (decoder.h) reads them.
//
// A struct defines a function `layout(io, value)`, which passes each field and its name to `io`, an
// Encoder or a Decoder:
//
//     void layout(auto& io, Is<Alarm> auto& v) { io("member", v.member), io("kind", v.kind); }
//
// The fields are encoded in this order, without their names:
//
//     integer, id, term, index    a varint (base/varint.h); -n is encoded as 2^64 - n
//     Duration                    its microseconds, as an integer
//     bool, enum                  one byte
//     string, Bytes               the size and the bytes
//     vector                      the number of elements, and the elements
//     variant                     the position of the type in the variant, and the value
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "base/time.h"
#include "quorate/raft/bytes.h"
#include "quorate/types.h"
#include "wire/writer.h"

namespace quorate {

// True if T is Known or const Known. Encoder passes const values to layout(); Decoder does not.
template <class T, class Known>
concept Is = std::same_as<std::remove_const_t<T>, Known>;

namespace wire {

template <class Sink>
class Encoder {
 public:
  explicit Encoder(Sink& sink) : sink_(sink) {}

  void operator()(const char* /*name*/, const auto& value) { write(value); }
  [[nodiscard]] Sink& sink() { return sink_; }

 private:
  template <class Tag>
  void write(Ordinal<Tag> value) {
    sink_.number(value.value());
  }
  template <class Tag>
  void write(Identifier<Tag> value) {
    sink_.number(value.value());
  }
  void write(Duration time) { write(time.count()); }
  void write(std::string_view text) {
    sink_.number(text.size());
    sink_.raw(text);
  }
  void write(const std::string& text) { write(std::string_view{text}); }
  void write(const Bytes& bytes) { write(bytes.text()); }
  void write(std::monostate /*nothing*/) {}
  template <class Element>
  void write(const std::vector<Element>& elements) {
    sink_.number(elements.size());
    for (const Element& element : elements) {
      write(element);
    }
  }
  template <class... T>
  void write(const std::variant<T...>& choice) {
    sink_.number(choice.index());
    std::visit([this](const auto& value) { this->write(value); }, choice);
  }
  template <class T>
  void write(const T& value) {
    if constexpr (std::is_enum_v<T> || std::same_as<T, bool>) {
      sink_.byte(static_cast<std::uint8_t>(value));
    } else if constexpr (std::integral<T>) {
      sink_.number(static_cast<std::uint64_t>(value));
    } else {
      layout(*this, value);
    }
  }

  Sink& sink_;
};

// Appends the encoded values to `out`.
void append(std::string& out, const auto&... values) {
  Writer writer{out};
  Encoder encoder{writer};
  (encoder("", values), ...);
}

}  // namespace wire
}  // namespace quorate
