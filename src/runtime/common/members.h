// Members: the addresses of the members of a configuration, which learners become voters
// automatically, the group's version, and its origin. They are stored in Configuration::context,
// and so replicated with the configuration.
//
//     members = format count member... version origin
//     member  = id flags port host count (port host)... priority data
//
// The format is the byte 8, and numbers are varints. A host and the data consist of their size and
// their bytes. Members are sorted by id. Flag 1 means that the learner is promoted when it has
// caught up, and flag 2 marks a witness.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/actor.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/configuration.h"
#include "quorate/types.h"
#include "raft/using_raft.h"

namespace quorate {

struct Location {
  NodeId id;
  env::Address address;
  bool promote = false;                // the learner becomes a voter when it has caught up
  std::vector<env::Address> others{};  // further addresses of the member
  std::int32_t priority = 0;           // Member::priority
  std::string data{};                  // Member::data
  bool is_witness = false;             // Member::witness

  [[nodiscard]] bool is_at(const env::Address& at) const {
    return address == at || std::ranges::contains(others, at);
  }

  friend bool operator==(const Location&, const Location&) = default;
};

class Members {
 public:
  // Decodes the context of a configuration. An empty context has no members.
  static Result<Members> decode(const Bytes& context);
  // Returns the members of a configuration, or no members if its context is invalid.
  static Members of(const Configuration& configuration);
  [[nodiscard]] Bytes encode() const;

  [[nodiscard]] std::vector<NodeId> witnesses() const;

  void set(Location member);
  void remove(NodeId id);
  [[nodiscard]] const Location* find(NodeId id) const;
  [[nodiscard]] const std::vector<Location>& all() const { return members_; }

  // Returns the lowest version of the state machine that can run the group (machine_versions.h).
  [[nodiscard]] std::uint32_t version() const { return version_; }
  void set_version(std::uint32_t version) { version_ = version; }

  // Returns the checksum of the snapshot from which the group has started, or 0 if it has started
  // empty. It never changes. Replicas with different origins ignore each other's messages.
  [[nodiscard]] std::uint64_t origin() const { return origin_; }
  void set_origin(std::uint64_t origin) { origin_ = origin; }

  friend bool operator==(const Members&, const Members&) = default;

 private:
  std::vector<Location> members_;  // sorted by id
  std::uint32_t version_ = 0;
  std::uint64_t origin_ = 0;
};

// The position of the snapshot from which a group with an origin starts. The log begins after it,
// so a member that joins later always receives a snapshot.
inline constexpr LogPosition kInitialSnapshotPosition{Index{1}, Term{1}};
// Returns the state of a new group with these members: at index 0, or at kInitialSnapshotPosition.
SnapshotMeta first_snapshot_of(Configuration members);

// Returns the final form of `now`, with the changes that `revise` makes to its Members.
Result<Configuration> with_revised_members(const Configuration& now,
                                           const std::function<void(Members&)>& revise);

}  // namespace quorate
