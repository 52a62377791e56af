// UndoPlan: the keys that `quorate backup undo` writes, with their values.
//
// These are the selected keys that existed at one moment, and are missing in the cluster now. The
// functions end the command after an error.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/tools/continuous_backup/connection.h"
#include "server/tools/continuous_backup/kubernetes.h"
#include "server/tools/continuous_backup/replay.h"

namespace quorate::backup {

class UndoPlan {
 public:
  struct Key {
    KeyState put;
    std::uint64_t offset = 0;  // of the value in the temporary file
    bool is_marked = false;    // Kubernetes has marked the value for deletion
    std::optional<kubernetes::Ownership> ownership = {};
    // The recording shows these two facts about the time after the moment.
    bool has_changed = false;
    std::optional<std::pair<std::int64_t, Time>> deletion = {};
  };
  using Keys = std::map<std::string, Key, std::less<>>;

  // Selects the keys that have one of the prefixes, and belong to the namespace. An empty list or
  // name does not restrict them. `state` has the keys of the moment, and must outlive the plan.
  UndoPlan(const Replay& state, std::vector<std::string> prefixes, const std::string& space);

  // Reads what has happened to the keys after the moment. If `to` sets a limit, the plan keeps only
  // the keys that were deleted until then.
  void read_later_changes(env::Files& files, const Interval& interval, const Moment& to);
  void remove_existing(Connection& connection);
  void remove_leased();
  // Refuses the plan if Kubernetes is still deleting a parent of its keys. Returns warnings.
  std::vector<std::string> check_parents(Connection& connection) const;
  void load_values(env::Files& files, const Interval& interval);

  // Returns each key, followed by the numbers.
  [[nodiscard]] std::string describe() const;
  // Returns warnings about marked, encrypted and replaced objects.
  [[nodiscard]] std::vector<std::string> check_values() const;

  [[nodiscard]] std::vector<std::vector<std::string_view>> groups() const;  // see write_order()
  // Returns whether the key is that of an object for which a new one is no substitute.
  [[nodiscard]] bool holds_state(std::string_view key) const;
  [[nodiscard]] const Keys& keys() const { return keys_; }
  [[nodiscard]] std::string value_of(const Key& key) const;

 private:
  [[nodiscard]] bool has_prefix(std::string_view key) const;
  [[nodiscard]] bool is_selected(std::string_view key) const;
  void find_namespace(const std::string& name);

  const Replay& state_;
  const std::vector<std::string> prefixes_;
  std::set<std::string> roots_;  // of Kubernetes' keys
  std::optional<kubernetes::Parent> namespace_;
  Keys keys_;
  std::unique_ptr<TemporaryFile> values_;
  std::map<std::string, std::size_t> encryption_keys_;  // with the number of their values
  std::size_t existing_ = 0;
  std::vector<std::string> created_again_;  // a part of the existing keys
  std::size_t leased_ = 0;
  std::size_t created_later_ = 0;
};

// Returns the pair of each key in the cluster, or nullopt if it does not exist.
std::vector<std::optional<mvccpb::KeyValue>> read_keys(Connection& connection,
                                                       const std::vector<std::string>& keys);

}  // namespace quorate::backup
