#include "server/tools/continuous_backup/undo_plan.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "server/tools/continuous_backup/backup_commands.h"
#include "server/tools/continuous_backup/deletion_bursts.h"
#include "server/tools/continuous_backup/write_order.h"
#include "server/tools/ctl/progress_line.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::backup {
namespace {

using kubernetes::Parent;

// Returns the prefixes under which API servers keep their namespaces and definitions. Other objects
// can have keys of the same form, but these lie inside of a real root.
std::set<std::string> find_roots(const Replay& state) {
  std::set<std::string> candidates;
  for (const auto& [key, put] : state.keys()) {
    if (const auto parent = kubernetes::parent_with_key(key)) {
      candidates.insert(parent->root);
    }
  }
  std::set<std::string> roots;
  for (const std::string& candidate : candidates) {
    if (roots.empty() || !candidate.starts_with(*roots.rbegin())) {
      roots.insert(candidate);
    }
  }
  return roots;
}

bool belongs_to(const Parent& parent, std::string_view key) {
  const std::string parent_key = parent.key();
  return key == parent_key ||
         std::ranges::count(kubernetes::parent_keys_of(parent.root, key), parent_key) > 0;
}

// Returns a line of the summary, or nothing if the number is zero.
std::string summary_line(std::string_view label, std::size_t number) {
  return number == 0 ? "" : fmt::format("{}: {}\n", label, number);
}

}  // namespace

UndoPlan::UndoPlan(const Replay& state, std::vector<std::string> prefixes, const std::string& space)
    : state_(state), prefixes_(std::move(prefixes)), roots_(find_roots(state)) {
  if (!space.empty()) {
    find_namespace(space);
  }
  for (const auto& [key, put] : state.keys()) {
    if (is_selected(key)) {
      keys_.emplace(key, Key{put});
    }
  }
  if (keys_.empty()) {
    throw ctl::CommandError{
        ctl::kExitError,
        fmt::format("no key with such a prefix existed at revision {}; check the prefix, or use a "
                    "state from before the deletion",
                    state.reached().revision)};
  }
}

void UndoPlan::find_namespace(const std::string& name) {
  std::vector<std::string> roots;
  for (const std::string& root : roots_) {
    const Parent parent{Parent::Kind::kNamespace, root, name};
    const auto lies_in_root = [&](const std::string& prefix) { return prefix.starts_with(root); };
    if (state_.keys().contains(parent.key()) &&
        (has_prefix(root) || std::ranges::any_of(prefixes_, lies_in_root))) {
      namespace_ = parent;
      roots.push_back(printable(root));
    }
  }
  if (roots.empty()) {
    throw ctl::CommandError{
        ctl::kExitError,
        fmt::format("the namespace {} did not exist at revision {}; check its name, or use a state "
                    "from before its deletion",
                    printable(name), state_.reached().revision)};
  }
  if (roots.size() > 1) {
    throw ctl::CommandError{
        ctl::kExitError,
        fmt::format("several Kubernetes clusters have the namespace {}; add the prefix {}",
                    printable(name), fmt::join(roots, " or "))};
  }
}

bool UndoPlan::has_prefix(std::string_view key) const {
  return prefixes_.empty() || std::ranges::any_of(prefixes_, [&](const std::string& prefix) {
           return key.starts_with(prefix);
         });
}

bool UndoPlan::is_selected(std::string_view key) const {
  return has_prefix(key) && (!namespace_ || belongs_to(*namespace_, key));
}

void UndoPlan::read_later_changes(env::Files& files, const Interval& interval, const Moment& to) {
  std::set<std::string> created_later;
  const auto visit = [&](const kv::KeyChange& change, Time time) -> Result<void> {
    const auto found = keys_.find(change.key);
    if (found == keys_.end()) {
      if (change.tombstone && is_selected(change.key)) {
        created_later.emplace(change.key);
      }
    } else if (change.tombstone) {
      found->second.deletion = {change.revision.main, time};
    } else if (!found->second.has_changed && !kubernetes::is_marked_for_deletion(change.value)) {
      found->second.has_changed = true;
    }
    return {};
  };
  Reached reached = state_.reached();
  succeed_or_fail(read_changes(files, interval, to, reached, {visit}, ctl::ProgressLine{}));
  created_later_ = created_later.size();
  if (to.revision || to.time) {
    warn_if_behind(to, reached);
    std::erase_if(keys_, [](const auto& each) { return !each.second.deletion; });
  }
}

void UndoPlan::remove_existing(Connection& connection) {
  std::vector<etcdserverpb::RangeRequest> requests;
  for (const auto& [key, planned] : keys_) {
    requests.emplace_back().set_key(key);
    requests.back().set_keys_only(true);
  }
  const auto responses =
      value_or_fail(connection.call_all<etcdserverpb::RangeResponse>(kRangePath, requests));
  for (std::size_t i = 0; i < requests.size(); ++i) {
    if (responses[i].kvs().empty()) {
      continue;
    }
    const auto existing = keys_.extract(requests[i].key());
    ++existing_;
    if (responses[i].kvs(0).create_revision() != existing.mapped().put.create_revision) {
      created_again_.push_back(existing.key());
    }
  }
}

void UndoPlan::remove_leased() {
  leased_ = std::erase_if(keys_, [](const auto& each) { return each.second.put.lease != 0; });
}

std::vector<std::string> UndoPlan::check_parents(Connection& connection) const {
  std::set<std::string> of_keys;
  for (const auto& [key, planned] : keys_) {
    for (const std::string& root : roots_) {
      std::ranges::move(kubernetes::parent_keys_of(root, key),
                        std::inserter(of_keys, of_keys.end()));
    }
  }
  // A parent that the operator has named counts even before it has lost an object.
  std::set<std::string> all = of_keys;
  all.insert(prefixes_.begin(), prefixes_.end());
  all.insert(namespace_ ? namespace_->key() : "");
  std::erase_if(all, [&](const std::string& key) {
    return !kubernetes::parent_with_key(key) || !state_.keys().contains(key);
  });
  const std::vector<std::string> keys{all.begin(), all.end()};
  const auto pairs = read_keys(connection, keys);
  std::vector<std::string> warnings;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const std::string parent = kubernetes::parent_with_key(keys[i])->describe();
    const std::optional<mvccpb::KeyValue>& pair = pairs[i];
    if (pair && kubernetes::is_marked_for_deletion(pair->value())) {
      throw ctl::CommandError{
          ctl::kExitError,
          fmt::format("Kubernetes is still deleting the {}, and would delete its objects again; "
                      "wait until it is gone, and repeat the command",
                      parent)};
    }
    const KeyState& put = state_.keys().at(keys[i]);
    if (pair && kubernetes::encryption_key_of(pair->value()) && pair->version() > 1 &&
        pair->mod_revision() != put.revision.main) {
      warnings.push_back(fmt::format(
          "the {} has changed, and is encrypted; if `kubectl get` shows that Kubernetes "
          "is still deleting it, wait until it is gone",
          parent));
    }
    if (!pair && of_keys.contains(keys[i]) && !keys_.contains(keys[i])) {
      warnings.push_back(fmt::format(
          "the plan has objects of the {}, which no longer exists; bring it back first", parent));
    }
  }
  return warnings;
}

// The files have the values in the order of their last change, but the undo needs them in the order
// of their creation. So they are copied into a temporary file.
void UndoPlan::load_values(env::Files& files, const Interval& interval) {
  values_ = value_or_fail(TemporaryFile::create_unnamed(files, scratch_path()));
  std::vector<kv::Revision> revisions;
  for (const auto& [key, planned] : keys_) {
    revisions.push_back(planned.put.revision);
  }
  succeed_or_fail(state_.visit_puts(interval, std::move(revisions), [&](const kv::KeyChange& put) {
    Key& planned = keys_.at(std::string{put.key});
    planned.offset = values_->bytes();
    planned.is_marked = kubernetes::is_marked_for_deletion(put.value);
    planned.ownership = kubernetes::ownership_of(put.value);
    if (const auto name = kubernetes::encryption_key_of(put.value)) {
      ++encryption_keys_[*name];
    }
    return values_->append(put.value);
  }));
}

std::vector<std::vector<std::string_view>> UndoPlan::groups() const {
  std::vector<KeyToWrite> keys;
  for (const auto& [key, planned] : keys_) {
    keys.push_back({key, planned.put.create_revision, planned.ownership});
  }
  return write_order(std::move(keys), roots_);
}

bool UndoPlan::holds_state(std::string_view key) const {
  return std::ranges::any_of(
      roots_, [&](const std::string& root) { return kubernetes::holds_state(root, key); });
}

std::string UndoPlan::value_of(const Key& key) const {
  return value_or_fail(values_->read(key.offset, key.put.value_size));
}

std::string UndoPlan::describe() const {
  constexpr std::size_t kShownFolders = 20;
  std::string text;
  std::map<std::string, std::int64_t> folders;
  std::size_t changed = 0;
  for (const auto& [key, planned] : keys_) {
    text += fmt::format("  {}  {}", printable(key), ctl::human_bytes(planned.put.value_size));
    if (const auto& deletion = planned.deletion) {
      text += fmt::format(", deleted at {} (revision {})", backup::describe(deletion->second),
                          deletion->first);
    }
    text += planned.has_changed ? ", changed later" : "";
    text += planned.is_marked ? ", marked for deletion\n" : "\n";
    ++folders[folder_of(key)];
    changed += planned.has_changed ? 1 : 0;
  }
  for (const std::string& key : created_again_) {
    text += fmt::format("  (not {}, which was created again)\n", printable(key));
  }
  return fmt::format(
      "{}Keys to bring back, as of revision {}: {}\n{}{}{}{}{}", text, state_.reached().revision,
      keys_.size(), largest_folders(folders, kShownFolders),
      summary_line("Keys that were changed later, and get their older value", changed),
      summary_line("Keys that were created later, and are not brought back", created_later_),
      summary_line("Keys that exist, and stay unchanged", existing_),
      summary_line("Keys that had a lease, and need --with-leases", leased_));
}

std::vector<std::string> UndoPlan::check_values() const {
  std::vector<std::string> warnings;
  const auto is_marked = [](const auto& each) { return each.second.is_marked; };
  if (const auto first = std::ranges::find_if(keys_, is_marked); first != keys_.end()) {
    warnings.push_back(fmt::format(
        "Kubernetes had marked {} of these objects for deletion, such as {}, and will delete them "
        "again with everything in them; to keep them, use an earlier state",
        std::ranges::count_if(keys_, is_marked), printable(first->first)));
  }
  for (const std::string& key : created_again_) {
    if (holds_state(key) && !key.ends_with("/default")) {
      warnings.push_back(
          fmt::format("{} was created again; unless an earlier undo did this, it lacks the old "
                      "content, so delete "
                      "it with the workload that has created it, and repeat the command",
                      printable(key)));
    }
  }
  for (const auto& [name, count] : encryption_keys_) {
    warnings.push_back(fmt::format(
        "{} of these values are encrypted with {}; make sure that the API servers still have this "
        "key, because one unreadable value breaks all lists of its kind",
        count, printable(name)));
  }
  return warnings;
}

std::vector<std::optional<mvccpb::KeyValue>> read_keys(Connection& connection,
                                                       const std::vector<std::string>& keys) {
  std::vector<etcdserverpb::RangeRequest> requests;
  for (const std::string& key : keys) {
    requests.emplace_back().set_key(key);
  }
  std::vector<std::optional<mvccpb::KeyValue>> pairs;
  for (const auto& response :
       value_or_fail(connection.call_all<etcdserverpb::RangeResponse>(kRangePath, requests))) {
    pairs.push_back(response.kvs().empty() ? std::nullopt : std::optional{response.kvs(0)});
  }
  return pairs;
}

}  // namespace quorate::backup
