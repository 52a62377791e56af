// Members: the addresses of the members of a configuration, which learners become voters
// automatically, which commands the group skips, and whether it is read-only. They are stored in
// Configuration::context, and so replicated with the configuration.
//
//     members = version count member... count (index term)... read_only
//     member  = id flags port host count (port host)... priority data
//
// The version is the byte 5, and read_only is the byte 0 or 1. Numbers are varints. A host and the
// data consist of their size and their bytes. Members are sorted by id. Flag 1 means that the
// learner is promoted when it has caught up, and flag 2 marks a witness. Each index and term is the
// position of a skipped command.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/actor.h"
#include "quorate/bytes.h"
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

  friend bool operator==(const Location&, const Location&) = default;
};

class Members {
 public:
  // Decodes the context of a configuration. An empty context has no members.
  static Result<Members> decode(const Bytes& context);
  [[nodiscard]] Bytes encode() const;

  [[nodiscard]] std::vector<NodeId> witnesses() const;

  void set(Location member);
  void remove(NodeId id);
  [[nodiscard]] const Location* find(NodeId id) const;
  [[nodiscard]] const std::vector<Location>& all() const { return members_; }

  // The commands that no member executes (Group::skip_failed_command).
  [[nodiscard]] const std::vector<LogPosition>& skipped_commands() const { return skipped_; }
  void skip_command(LogPosition command) { skipped_.push_back(command); }

  // Returns whether the group is read-only. The leader of a read-only group appends no commands to
  // the log (Group::set_read_only).
  [[nodiscard]] bool is_read_only() const { return is_read_only_; }
  void set_read_only(bool read_only) { is_read_only_ = read_only; }

  friend bool operator==(const Members&, const Members&) = default;

 private:
  std::vector<Location> members_;  // sorted by id
  std::vector<LogPosition> skipped_;
  bool is_read_only_ = false;
};

// Returns the final form of `now`, with the changes that `revise` makes to its Members.
Result<Configuration> with_revised_members(const Configuration& now,
                                           const std::function<void(Members&)>& revise);

}  // namespace quorate
