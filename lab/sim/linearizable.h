// Checks whether the results that clients received are linearizable (Herlihy and Wing, 1990): one
// order of all operations must explain their results, and each operation must take effect between
// its call and its return. The search is that of Wing and Gong, with Lowe's cache of visited
// states.
//
// Each key is checked separately. An operation with an unknown outcome may take effect at any time
// after its call, or never. Operations that have failed are not part of the history.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/time.h"

namespace quorate::sim {

enum class Act : std::uint8_t {
  kGet,     // returns the value, which is empty if the key does not exist
  kPut,     // replaces the value by `argument`
  kAppend,  // appends `argument` to the value
  kSwap,    // replaces the value by `argument`, and returns the old value
};

struct Operation {
  std::uint64_t client = 0;
  Act act = Act::kGet;
  std::string key;
  std::string argument;
  std::string result;
  Instant call;
  Instant back = kNever;  // the time of the return; kNever: the outcome is unknown
};
std::string describe(const Operation& operation);

struct Linearizability {
  enum class Verdict : std::uint8_t { kYes, kNo, kOpen };
  Verdict verdict = Verdict::kYes;
  std::string key;  // the first key without an explanation
  std::string why;  // the longest order that was found, and the operation that has no place in it
  std::uint64_t steps = 0;  // steps of the search, for all keys together
};

// Checks a history. After `limit` steps for a key, the verdict is kOpen, which proves nothing.
Linearizability check_linearizable(std::span<const Operation> history,
                                   std::uint64_t limit = 50'000'000);

}  // namespace quorate::sim
