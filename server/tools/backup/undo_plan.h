// UndoPlan: the keys that `quorate backup undo` writes, with their values.
//
// These are the selected keys that existed at one moment, and are missing in the cluster now. The
// plan leaves out objects of Kubernetes that would do harm, and says why. The functions end the
// command after an error.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <absl/functional/function_ref.h>

#include "server/tools/backup/connection.h"
#include "server/tools/backup/deletion_bursts.h"
#include "server/tools/backup/kubernetes.h"
#include "server/tools/backup/replay.h"

namespace quorate::backup {

class UndoPlan {
 public:
  struct Key {
    KeyState put;
    std::uint64_t offset = 0;  // of the value in the temporary file
    bool is_marked = false;    // Kubernetes has marked the value for deletion
    std::optional<kubernetes::Ownership> ownership = {};
    std::optional<std::string> encryption_key = {};
    // The history shows these facts about the time after the moment.
    std::int64_t next_revision = INT64_MAX;  // of its first change or deletion
    bool has_changed = false;
    std::optional<std::pair<std::int64_t, Time>> deletion = {};

    // Returns whether Kubernetes has written the value.
    [[nodiscard]] bool is_object() const { return ownership || encryption_key; }
  };
  using Keys = std::map<std::string, Key, std::less<>>;

  // Selects the keys that have one of the prefixes, and belong to the namespace. An empty list or
  // name does not restrict them. `state` has the keys of the moment, and must outlive the plan.
  UndoPlan(const Replay& state, std::vector<std::string> prefixes, const std::string& space);

  // ---- These steps complete the plan, in this order

  // Notes a change after the moment. `time` can be kUnknownTime.
  void add_later_change(const kv::KeyChange& change, Time time);
  // Removes the keys that none of these changes has deleted.
  void keep_only_deleted();
  // Compares the keys with the cluster, reads their values, and leaves out what must not return.
  // Refuses the plan if Kubernetes is still deleting a parent of its keys.
  void complete(env::Files& files, const Interval& interval, Connection& connection,
                bool with_leases);

  // ---- The result

  // Returns each key, followed by the numbers.
  [[nodiscard]] std::string describe() const;
  [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }
  // Returns the claims and Secrets in whose place someone has created other ones.
  [[nodiscard]] const std::vector<std::string>& replaced() const { return replaced_; }

  [[nodiscard]] std::vector<std::vector<std::string_view>> groups() const;  // see write_order()
  [[nodiscard]] kubernetes::Resource resource_of(std::string_view key) const;
  [[nodiscard]] const Keys& keys() const { return keys_; }
  [[nodiscard]] std::string value_of(const Key& key) const;

 private:
  [[nodiscard]] bool has_prefix(std::string_view key) const;
  [[nodiscard]] bool is_selected(std::string_view key) const;
  void find_namespace(const std::string& name);

  Keys take_existing(Connection& connection);
  void load_values(env::Files& files, const Interval& interval, Keys& created_again);
  void find_replaced(Connection& connection, const Keys& created_again);
  void check_parents(Connection& connection);
  std::optional<Burst> take_deletion();
  [[nodiscard]] bool is_just_before(const Burst& deletion) const;
  // Leaves out each key for which `reason_for` returns a text, and the objects that only it owns.
  void leave_out(absl::FunctionRef<std::string(const std::string&, const Key&)> reason_for);
  void leave_out_unknown_versions(Connection& connection);
  void leave_out_controlled_pods();
  void leave_out_jobs();
  void warn_of_access();
  void warn_of_deletions(std::int64_t oldest);
  void warn_of_encryption();
  [[nodiscard]] std::map<std::string, std::int64_t> count_by_namespace() const;

  const Replay& state_;
  const std::vector<std::string> prefixes_;
  std::set<std::string> roots_;  // of Kubernetes' keys
  std::optional<kubernetes::Parent> namespace_;
  Keys keys_;
  std::unique_ptr<TemporaryFile> values_;
  BurstFinder later_bursts_{1};
  std::set<std::string> created_later_;
  std::map<std::string, std::string> left_out_;  // with the reasons
  std::size_t existing_ = 0;
  std::size_t leased_ = 0;
  std::vector<std::string> replaced_;
  std::vector<std::string> warnings_;
};

// Returns each key on a new line.
std::string lines_of(const std::vector<std::string>& keys);
// Returns the pair of each key in the cluster, or nullopt if it does not exist.
std::vector<std::optional<mvccpb::KeyValue>> read_keys(Connection& connection,
                                                       const std::vector<std::string>& keys);

}  // namespace quorate::backup
