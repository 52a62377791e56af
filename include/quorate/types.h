// Types for terms, indexes and ids. All of them are 64-bit numbers, but each has a type of its own,
// so that an application that confuses them does not compile.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <string>

#include "quorate/export.h"

namespace quorate {

// A number of one kind, such as a term or an index. It can be compared and incremented.
template <class Tag>
class Ordinal {
 public:
  constexpr Ordinal() = default;
  constexpr explicit Ordinal(std::uint64_t value) : value_(value) {}

  [[nodiscard]] constexpr std::uint64_t value() const { return value_; }
  [[nodiscard]] constexpr Ordinal next() const { return Ordinal{value_ + 1}; }
  [[nodiscard]] constexpr Ordinal previous() const { return Ordinal{value_ - 1}; }

  friend constexpr auto operator<=>(const Ordinal&, const Ordinal&) = default;
  friend constexpr Ordinal operator+(Ordinal a, std::uint64_t n) { return Ordinal{a.value_ + n}; }
  friend constexpr Ordinal operator-(Ordinal a, std::uint64_t n) { return Ordinal{a.value_ - n}; }
  friend constexpr std::uint64_t operator-(Ordinal a, Ordinal b) { return a.value_ - b.value_; }

 private:
  std::uint64_t value_ = 0;
};

// An id. It can be compared, so that the order of a set of ids is deterministic, but it has no
// arithmetic.
template <class Tag>
class Identifier {
 public:
  constexpr Identifier() = default;
  constexpr explicit Identifier(std::uint64_t value) : value_(value) {}

  [[nodiscard]] constexpr std::uint64_t value() const { return value_; }
  friend constexpr auto operator<=>(const Identifier&, const Identifier&) = default;

 private:
  std::uint64_t value_ = 0;
};

// Prints the number. quorate/fmt.h does the same for the {fmt} library.
template <class Char, class Traits, class Tag>
auto& operator<<(std::basic_ostream<Char, Traits>& out, Ordinal<Tag> number) {
  return out << number.value();
}
template <class Char, class Traits, class Tag>
auto& operator<<(std::basic_ostream<Char, Traits>& out, Identifier<Tag> id) {
  return out << id.value();
}

// A Raft term. 0 is before the first election.
using Term = Ordinal<struct TermTag>;
// The index of an entry in the log. The first entry has index 1. 0 is the index before it.
using Index = Ordinal<struct IndexTag>;

// Identifies a node. An id is never reused for another machine or another disk.
using NodeId = Identifier<struct NodeTag>;
inline constexpr NodeId kNoNode{};

// Identifies a group, which replicates one state machine. A node can take part in many groups. 0
// means no group.
using GroupId = Identifier<struct GroupTag>;

// The index and the term of an entry. Two logs that contain the same position contain the same
// entries up to it (Log Matching, Raft paper 5.3).
struct LogPosition {
  Index index;
  Term term;

  friend bool operator==(const LogPosition&, const LogPosition&) = default;
};
// Returns `index/term`, such as `300/4`.
QUORATE_API std::string describe(const LogPosition& position);

// Prints each type that has a function describe(), such as Outcome, GroupStatus, Health or
// NodeEvent.
template <class Char, class Traits, class T>
  requires requires(const T& value) { describe(value); }
auto& operator<<(std::basic_ostream<Char, Traits>& out, const T& value) {
  return out << describe(value);
}

}  // namespace quorate

// Hash functions for unordered containers.
template <class Tag>
struct std::hash<quorate::Ordinal<Tag>> {
  std::size_t operator()(quorate::Ordinal<Tag> number) const noexcept { return number.value(); }
};
template <class Tag>
struct std::hash<quorate::Identifier<Tag>> {
  std::size_t operator()(quorate::Identifier<Tag> id) const noexcept { return id.value(); }
};
