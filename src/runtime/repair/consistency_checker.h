// ConsistencyChecker: finds out whether the state machines of a group's members are in the same
// state.
//
// Every member computes the hash of its state machine after the same entries
// (RuntimeOptions::hashes), and sends the hash to all others. The receiver compares it with its own
// hash after that entry. Both members report the first entry after which they differ.
//
// The messages also contain the result of earlier comparisons between sender and receiver, so that
// a restarted member learns it again. A difference does not show which of the two members is wrong.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "env/mutex.h"
#include "quorate/raft/configuration.h"
#include "quorate/types.h"
#include "raft/using_raft.h"
#include "runtime/peers/peer_requests.h"

namespace quorate {

// The result of all comparisons between two members.
struct Difference {
  Index differ;  // the first entry after which their hashes differed; 0: none
  Index agreed;  // the last entry after which their hashes were equal; 0: none
};
void layout(auto& io, Is<Difference> auto& v) {
  io("differ", v.differ);
  io("agreed", v.agreed);
}

// A request to another member to compare this hash with its own (peer_requests.h).
struct CompareHash {
  using Response = Difference;
  static constexpr std::uint64_t kKind = kCompareHash;
  static constexpr bool kRepeatable = true;

  GroupId group;
  Index applied;  // the last entry that the state machine had applied
  std::uint64_t hash = 0;
  Difference known;  // the result of earlier comparisons with the receiver
};
void layout(auto& io, Is<CompareHash> auto& v) {
  io("group", v.group);
  io("applied", v.applied);
  io("hash", v.hash);
  io("known", v.known);
}

class ConsistencyChecker {
 public:
  struct CheckerCallbacks {
    NodeId self;
    // Calls `done` with the members of the group, possibly later and on another thread.
    std::function<void(GroupId, std::function<void(const std::vector<NodeId>&)> done)> members;
    // Sends the request. `done` receives the response, if one arrives.
    std::function<void(NodeId, const CompareHash&, std::function<void(const Difference&)> done)>
        send;
    // Reports that the states of this member and of `other` differ.
    std::function<void(GroupId, NodeId other, const Difference&)> report_difference;
  };
  // The number of recent hashes of this member that are kept for each group.
  static constexpr std::size_t kMaxHashes = 256;

  explicit ConsistencyChecker(CheckerCallbacks callbacks) : callbacks_(std::move(callbacks)) {}

  // ---- Thread-safe

  // Sends the hash after the entry `applied` to the other members. Does nothing if `hash` is 0.
  void on_hash(GroupId group, Index applied, std::uint64_t hash);
  // Compares the hash of another member with the hash of this member. Returns the result of all
  // comparisons with that member.
  Difference compare(NodeId from, const CompareHash& theirs);
  // Returns the first entry after which this member was found to differ from another one, or 0. If
  // `members` is set, only nodes in this configuration count.
  [[nodiscard]] Index diverged_at(GroupId group, const Configuration* members = nullptr) const;
  // Deletes the hashes and results of a group that has left this node.
  void forget(GroupId group) {
    const MutexLock lock{mutex_};
    groups_.erase(group);
  }

 private:
  struct ComparedMember {
    Difference known;
    Index reported;  // the difference that was reported last
  };
  struct ComparedGroup {
    std::map<Index, std::uint64_t> own;  // the hashes of this member, by the last applied entry
    std::map<NodeId, ComparedMember> others;
  };
  static void record_equal(Difference& known, Index at);
  static void record_difference(Difference& known, Index at);
  Difference merge_results(GroupId group, NodeId from, const Difference& theirs,
                           const CompareHash* hash);

  CheckerCallbacks callbacks_;
  mutable Mutex mutex_;
  std::map<GroupId, ComparedGroup> groups_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate
