#include "lab/playground/action.h"

#include <algorithm>
#include <array>

namespace quorate::playground {
namespace {

constexpr std::size_t kMaxAction = 80;
constexpr std::array<std::string_view, 7> kVerbsOfSteps = {
    "crash", "restart", "campaign", "snapshot", "propose", "transfer", "change"};

struct FaultVerb {
  std::string_view name;
  Fault::Kind kind;
  bool begins;
  bool has_peer;
};
constexpr std::array kVerbsOfFaults = {
    FaultVerb{"freeze", Fault::Kind::kFrozen, true, false},
    FaultVerb{"unfreeze", Fault::Kind::kFrozen, false, false},
    FaultVerb{"slow-disk", Fault::Kind::kSlowDisk, true, false},
    FaultVerb{"repair-disk", Fault::Kind::kSlowDisk, false, false},
    FaultVerb{"slow-link", Fault::Kind::kSlowLink, true, true},
    FaultVerb{"cut", Fault::Kind::kCutLink, true, true},
    FaultVerb{"cut-one-way", Fault::Kind::kOneWayCut, true, true},
    FaultVerb{"repair-link", Fault::Kind::kCutLink, false, true},
};

// Returns the node at the beginning of a word such as `1` or `1->2`, or kNoNode.
NodeId node_of(std::string_view word) {
  const std::uint64_t id = sim::parse_number(word.substr(0, word.find("->"))).value_or(0);
  return id <= kMaxNodes ? NodeId{id} : kNoNode;
}

}  // namespace

Result<UserAction> parse_action(std::string_view text) {
  const Error unknown =
      invalid("'" + std::string{text.substr(0, kMaxAction)} +
              "' is not an action; docs/learning/playground.md lists the actions");
  std::string_view rest = text;
  const std::string_view verb = take_word(rest);
  const NodeId node = node_of(take_word(rest));
  // The options of steps are not allowed, because `bytes=` could exhaust the memory.
  if (node == kNoNode || text.size() > kMaxAction || text.contains('=')) {
    return unknown;
  }
  if (std::ranges::contains(kVerbsOfSteps, verb)) {
    const Result<sim::Step> step = sim::parse_step(text);
    if (!step) {
      return step.error();
    }
    return UserAction{std::string{text}, node, step.value().action};
  }
  const auto known = std::ranges::find(kVerbsOfFaults, verb, &FaultVerb::name);
  const NodeId peer = node_of(rest);
  if (known == kVerbsOfFaults.end() ||
      (known->has_peer ? peer == kNoNode || peer == node : !rest.empty())) {
    return unknown;
  }
  return UserAction{std::string{text}, node, SetFault{{known->kind, node, peer}, known->begins}};
}

std::string_view take_word(std::string_view& text) {
  const std::string_view word = text.substr(0, text.find(' '));
  text.remove_prefix(std::min(word.size() + 1, text.size()));
  return word;
}

}  // namespace quorate::playground
