// UndoPlan: the keys that `quorate backup undo` writes, with their values.
//
// These are the selected keys that existed at one moment, and are missing in the cluster now. The
// plan leaves out objects of Kubernetes that would do harm, and says why. The functions end the
// command after an error.
//
// The mistake is the deletion of the selected namespace. Otherwise, it is the largest burst of
// deletions soon after the moment, or else the first one. The keys that went away after it are
// "later", unless their namespace or their owner belongs to it.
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

// An undo also reports the claims and Secrets that its namespaces lost within this time before its
// moment. A snapshot of Kubernetes has about as much history.
inline constexpr auto kTimeBeforeMistake = std::chrono::minutes{10};

class UndoPlan {
 public:
  struct Key {
    KeyState put;
    std::uint64_t offset = 0;  // of the value in the temporary file
    bool is_marked = false;    // Kubernetes has marked the value for deletion
    std::optional<kubernetes::Ownership> ownership = {};
    std::optional<std::string> encryption_key = {};
    // The history shows these facts about the time after the moment.
    std::int64_t next_revision = INT64_MAX;                      // of its first change or deletion
    std::int64_t next_put = INT64_MAX;                           // that is no marking
    std::optional<std::pair<std::int64_t, Time>> deletion = {};  // the last one, or its marking
    bool is_later = false;

    // Returns whether Kubernetes has written the value.
    [[nodiscard]] bool is_object() const { return ownership || encryption_key; }
  };
  using Keys = std::map<std::string, Key, std::less<>>;

  // A claim or Secret of a selected Kubernetes cluster, or a ServiceAccount of the plan.
  struct Watched {
    bool is_expected = false;     // it must exist after the undo
    std::int64_t deleted_at = 0;  // 0 if the history does not show it
  };
  // Each part restricts the keys, unless it is empty or false.
  struct Selection {
    std::vector<std::string> prefixes;
    std::string space;
    bool is_cluster_scoped = false;
  };

  // `state` has the keys of the moment, and must outlive the plan.
  UndoPlan(const Replay& state, Selection selection);

  // ---- These steps complete the plan, in this order

  // Notes a change shortly before the moment, or after it. `time` can be kUnknownTime.
  void add_change(const kv::KeyChange& change, Time time);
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
  [[nodiscard]] const std::map<std::string, Watched>& watched() const { return watched_; }
  // Returns the roots of the selected keys.
  [[nodiscard]] const std::set<std::string>& selected_roots() const { return selected_roots_; }
  // Returns whether the key is a claim or Secret in a namespace with selected keys.
  [[nodiscard]] bool is_nearby(std::string_view key) const;
  // Returns whether the history was read to its end, and includes the mistake.
  [[nodiscard]] bool has_recent_history() const { return mistake_ && !is_history_cut_; }
  // Returns the key of the volume, if the object is a claim whose volume existed at the moment.
  [[nodiscard]] std::optional<std::string> volume_of(std::string_view key,
                                                     std::string_view value) const;

  [[nodiscard]] std::vector<std::vector<std::string_view>> groups() const;  // see write_order()
  [[nodiscard]] kubernetes::Resource resource_of(std::string_view key) const;
  [[nodiscard]] const Keys& keys() const { return keys_; }
  [[nodiscard]] std::string value_of(const Key& key) const;

 private:
  [[nodiscard]] bool has_prefix(std::string_view key) const;
  [[nodiscard]] bool is_selected(std::string_view key) const;
  [[nodiscard]] std::string namespace_of(std::string_view key) const;
  [[nodiscard]] bool is_claim_or_secret(std::string_view key) const;
  void find_namespace(const std::string& name);

  Keys take_existing(Connection& connection);
  void load_values(env::Files& files, const Interval& interval, Keys& created_again);
  void find_replaced(Connection& connection, const Keys& created_again);
  void check_parents(Connection& connection);
  void check_volumes(Connection& connection) const;
  void find_mistake();
  void find_later_keys();
  [[nodiscard]] bool has_changed(const Key& planned) const;
  [[nodiscard]] bool may_be_outdated(const Key& planned) const;
  [[nodiscard]] std::string reason_to_ask(const std::string& key, const Key& planned) const;
  // Leaves out each key for which `reason_for` returns a text, and the objects that only it owns.
  void leave_out(absl::FunctionRef<std::string(const std::string&, const Key&)> reason_for);
  void leave_out_unknown_versions(Connection& connection);
  void leave_out_recreated_objects();
  void leave_out_unless_named();
  void warn_of_access(bool may_be_repeated);
  void warn_of_deletions(std::int64_t oldest);
  void warn_of_encryption();
  [[nodiscard]] std::map<std::string, std::int64_t> count_by_namespace() const;
  [[nodiscard]] std::string describe_keys(bool later) const;

  const Replay& state_;
  const std::vector<std::string> prefixes_;
  const bool is_cluster_scoped_;
  const std::set<std::string> roots_;  // of Kubernetes' keys
  std::optional<kubernetes::Parent> namespace_;
  std::set<std::string> selected_roots_;
  std::set<std::string> namespaces_;  // of the selected keys, each after its root
  Keys keys_;
  std::unique_ptr<TemporaryFile> values_;
  BurstFinder later_bursts_{1, "", roots_};
  std::optional<Burst> mistake_;
  bool is_history_cut_ = false;
  std::map<std::string, Watched> watched_;
  std::set<std::string> created_later_;
  std::map<std::string, std::string> left_out_;  // with the reasons
  std::size_t existing_ = 0;
  std::size_t leased_ = 0;
  std::vector<std::string> replaced_;
  std::vector<std::string> warnings_;
};

// Returns each key on a new line.
std::string lines_of(const std::vector<std::string>& keys);

}  // namespace quorate::backup
