// Configuration: the members of a group. This file also has the two records that each member must
// store, SnapshotMeta and HardState.
#pragma once

#include <string>
#include <vector>

#include "quorate/export.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/entry.h"
#include "quorate/result.h"
#include "quorate/types.h"

namespace quorate::raft {

// The members of a group. All three lists are sorted and have no duplicates.
//
// While `old_voters` is not empty, the configuration is joint, and every decision needs a majority
// of `voters` and one of `old_voters` (dissertation, 4.3). Learners receive the log, but do not
// vote. A member that is changed from a voter to a learner is in `old_voters` and `learners`.
struct QUORATE_API Configuration {
  std::vector<NodeId> voters = {};
  std::vector<NodeId> old_voters = {};
  std::vector<NodeId> learners = {};
  // Data of the application about the members, such as their addresses. The core only replicates
  // it.
  Bytes context = {};

  [[nodiscard]] bool joint() const { return !old_voters.empty(); }
  // Returns whether the member is in `voters` or `old_voters`, and whether it is in any list.
  [[nodiscard]] bool is_voter(NodeId id) const;
  [[nodiscard]] bool contains(NodeId id) const;
  // Returns all members, sorted and without duplicates.
  [[nodiscard]] std::vector<NodeId> members() const;
  // Returns the configuration that follows this joint one: the same without `old_voters`.
  [[nodiscard]] Configuration final_form() const;
  // Returns an error that names the invalid field. A valid configuration has at least one voter. No
  // voter is also a learner. Each list is sorted, without duplicates and kNoNode.
  [[nodiscard]] Result<void> validate() const;

  // Returns the payload of a configuration entry: version 1; for each list, the number of ids and
  // the ids as varints; then the length and the bytes of the context.
  [[nodiscard]] Bytes encode() const;
  // Returns the configuration, or an error that names the invalid field.
  static Result<Configuration> decode(const Bytes& bytes);

  friend bool operator==(const Configuration&, const Configuration&) = default;
};

// Describes a snapshot: the state after all entries up to `last` were applied. The application
// keeps the content of the snapshot.
struct SnapshotMeta {
  LogPosition last;
  Configuration configuration;  // the configuration in effect at `last`
  Index configuration_index;    // the index of the entry with this configuration

  friend bool operator==(const SnapshotMeta&, const SnapshotMeta&) = default;
};

// The term, and the vote in this term. They must be durable before the member sends a message of
// the term (Raft paper, Figure 2).
struct HardState {
  Term term;
  NodeId vote;

  friend bool operator==(const HardState&, const HardState&) = default;
};

// Returns, for example, `{1,2,3}`, `{1,2,3}->{3,4,5}` if it is joint, or `{1,2}+{7}` with a
// learner.
QUORATE_API std::string describe(const Configuration& configuration);
QUORATE_API std::string describe(const SnapshotMeta& meta);
QUORATE_API std::string describe(const HardState& state);

}  // namespace quorate::raft
