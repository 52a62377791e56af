// UserAction: something that the user of the playground does to the cluster.
//
//   crash 1, restart 1, campaign 1, snapshot 1,     are steps of the explorer
//   propose 1 x, transfer 1->2, change 1 {1,2,4}    (lab/explorer/step.h)
//   freeze 1, unfreeze 1                            stops and continues a process, like SIGSTOP
//   slow-disk 1, repair-disk 1                      changes the duration of future writes
//   cut 1 2, slow-link 1 2, repair-link 1 2         changes a link in both directions
//   cut-one-way 1 2                                 loses only the messages from 1 to 2
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "base/result.h"
#include "lab/explorer/step.h"
#include "quorate/types.h"

namespace quorate::playground {

// The nodes have the ids 1 to kMaxNodes.
inline constexpr std::uint64_t kMaxNodes = 9;

struct Fault {
  enum class Kind : std::uint8_t { kFrozen, kSlowDisk, kSlowLink, kCutLink, kOneWayCut };
  Kind kind = Kind::kFrozen;
  NodeId node;
  NodeId peer;  // kNoNode unless the fault affects a link
  friend bool operator==(const Fault&, const Fault&) = default;
};

// Begins or ends a fault. A link has at most one fault, so a new one replaces the old one.
struct SetFault {
  Fault fault;
  bool begins = true;
};

struct UserAction {
  std::string text;
  NodeId node;
  std::variant<sim::Action, SetFault> effect;
};

// Parses one action. The text may come from a URL, so it may be arbitrary.
Result<UserAction> parse_action(std::string_view text);

// Removes the first word from `text`, and returns it.
std::string_view take_word(std::string_view& text);

}  // namespace quorate::playground
