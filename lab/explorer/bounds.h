// Bounds: the situations that the explorer checks completely. Each bound is a cluster of real cores
// in a prepared state, and a limit for events such as timeouts, crashes and requests.
// docs/learning/explorer.md describes all bounds.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "lab/explorer/core_cluster.h"
#include "lab/explorer/step.h"
#include "quorate/raft/configuration.h"

namespace quorate::sim {

// Events that are limited within a bound. Events of the kind kFree have no limit: messages that
// arrive in order, restarts, and the completion of writes and batches.
enum class EventKind : std::uint8_t {
  kFree,
  kTimeout,  // the timer of a follower or candidate fires, so it campaigns
  kBeat,     // the timer of a leader fires: it sends heartbeats, resends messages, or steps down
  kCrash,
  kLoss,       // a message overtakes older ones on its link, which are lost; each loss counts
  kOvertake,   // a message is delivered before older ones on its link, which stay in flight
  kDuplicate,  // a message is delivered and stays in flight
  kProposal,
  kRead,
  kChange,
  kTransfer,
  kSnapshot,     // a node takes a snapshot
  kFailedRead,   // loading entries from the disk fails
  kUnreachable,  // a leader is notified that a message to a peer was lost
  kWake,         // a quiescent node is notified that its leader's node is lost
};
inline constexpr std::size_t kEventKinds = 15;
std::string_view name_of(EventKind event_kind);  // such as `crashes`; empty for kFree

// Budget: how many events of each kind may still happen. It is a part of the state, because
// clusters with different budgets have different futures.
class Budget {
 public:
  static constexpr std::uint8_t kUnlimited = 255;

  Budget() = default;
  Budget(std::initializer_list<std::pair<EventKind, std::uint8_t>> rations) {
    for (const auto& [event_kind, count] : rations) {
      left_[static_cast<std::size_t>(event_kind)] = count;
    }
  }
  [[nodiscard]] std::uint8_t left(EventKind event_kind) const {
    return left_[static_cast<std::size_t>(event_kind)];
  }
  [[nodiscard]] bool allows(EventKind event_kind, std::size_t count = 1) const {
    return event_kind == EventKind::kFree || left(event_kind) == kUnlimited ||
           left(event_kind) >= count;
  }
  void spend(EventKind event_kind, std::size_t count = 1) {
    if (event_kind != EventKind::kFree && left(event_kind) != kUnlimited) {
      left_[static_cast<std::size_t>(event_kind)] =
          static_cast<std::uint8_t>(left(event_kind) - count);
    }
  }
  void fingerprint(Fingerprint& into) const;
  [[nodiscard]] std::string describe() const;  // such as `timeouts: 3, crashes: 1`

 private:
  std::array<std::uint8_t, kEventKinds> left_{};
};

// A check for the states of one bound only. Returns a description of the violation, or nullopt.
using ExtraCheck = std::optional<std::string> (*)(const CoreCluster& cluster);

struct Bound {
  std::string_view name;
  std::string_view covers;  // a description in one line
  CoreCluster::Setup setup;
  // Steps that lead to the first state, as text (step.h), and two more commands: `settle [node...]`
  // delivers all messages between these nodes and completes all of their operations, until nothing
  // is left. `lose` loses all messages in flight.
  std::vector<std::string_view> prelude;
  // The approximate number of states with the small budget, to estimate the remaining time.
  std::uint64_t states = 0;
  Budget small;
  Budget large;  // for the nightly tests
  // If all nodes are alike at first, only this node may make the first move. The runs that begin at
  // other nodes differ only in the ids of the nodes.
  NodeId first_mover;
  // The nodes with timers that may fire. Empty: all nodes. Some values of `extra_check` are only
  // valid while the other clocks stand still.
  std::vector<NodeId> clocks;
  std::vector<NodeId> crashing_nodes;    // nodes that may crash; empty: all nodes
  std::vector<NodeId> readers;           // nodes that receive reads; empty: all nodes
  std::vector<NodeId> snapshot_nodes;    // nodes that may take a snapshot; empty: all nodes
  std::vector<Configuration> targets;    // possible results of a membership change
  std::vector<NodeId> transfer_targets;  // possible targets of a leadership transfer
  ExtraCheck extra_check = nullptr;
};

enum class Size : std::uint8_t { kSmall, kLarge };

std::span<const Bound> bounds();
const Bound* find_bound(std::string_view name);

// Executes the prelude of a bound on a new cluster. Returns an error that names the line if a step
// is impossible.
struct Prepared {
  CoreCluster cluster;
  std::vector<Step> steps;
};
Result<Prepared> prepare(const Bound& bound);

}  // namespace quorate::sim
