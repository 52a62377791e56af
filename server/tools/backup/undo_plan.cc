#include "server/tools/backup/undo_plan.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "server/tools/backup/backup_commands.h"
#include "server/tools/backup/write_order.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::backup {
namespace {

using kubernetes::Parent;
using kubernetes::Resource;

// Returns the prefixes under which API servers keep their namespaces and definitions. Other objects
// can have keys of the same form, but these lie inside of a real root. Another application's key,
// such as /namespaces/a, must not hide the default root.
std::set<std::string> find_roots(const Replay& state) {
  std::set<std::string> candidates;
  for (const auto& [key, put] : state.keys()) {
    if (const auto parent = kubernetes::parent_with_key(key)) {
      candidates.insert(parent->root);
    }
  }
  if (const std::string usual{kubernetes::kDefaultRoot}; candidates.contains(usual)) {
    std::erase_if(candidates, [&](const std::string& each) {
      return each != usual && usual.starts_with(each);
    });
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
                    "state from before the deletion, which `quorate backup deletions` finds",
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
                    "from before its deletion, which `quorate backup deletions` finds",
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

// ---- The time after the moment

void UndoPlan::add_later_change(const kv::KeyChange& change, Time time) {
  if (!is_selected(change.key)) {
    return;
  }
  later_bursts_.add(change, time);
  const auto found = keys_.find(change.key);
  if (found == keys_.end()) {
    if (change.tombstone) {
      created_later_.emplace(change.key);
    }
    return;
  }
  Key& planned = found->second;
  planned.next_revision = std::min(planned.next_revision, change.revision.main);
  if (change.tombstone) {
    planned.deletion = {change.revision.main, time};
  } else if (!planned.has_changed && !kubernetes::is_marked_for_deletion(change.value)) {
    planned.has_changed = true;
  }
}

void UndoPlan::keep_only_deleted() {
  std::erase_if(keys_, [](const auto& each) { return !each.second.deletion; });
}

// Returns the largest burst after the moment, which is taken for the mistake.
std::optional<Burst> UndoPlan::take_deletion() {
  std::vector<Burst> bursts = std::move(later_bursts_).finish();
  const auto largest = std::ranges::max_element(bursts, {}, &Burst::deletions);
  return largest == bursts.end() ? std::nullopt : std::optional{std::move(*largest)};
}

// Returns whether the history proves that nothing happened to the keys between the moment and their
// deletion.
bool UndoPlan::is_just_before(const Burst& deletion) const {
  return !deletion.may_be_several() && std::ranges::all_of(keys_, [&](const auto& each) {
    const Key& planned = each.second;
    return planned.next_revision >= deletion.first_revision &&
           (planned.deletion || !deletion.is_finished);
  });
}

// ---- The comparison with the cluster

void UndoPlan::complete(env::Files& files, const Interval& interval, Connection& connection,
                        bool with_leases) {
  Keys created_again = take_existing(connection);
  // After an earlier undo, someone may have deleted the missing keys on purpose.
  const bool may_be_repeated = !left_out_.empty();
  if (!with_leases) {
    leased_ = std::erase_if(keys_, [](const auto& each) { return each.second.put.lease != 0; });
  }
  check_parents(connection);
  load_values(files, interval, created_again);
  find_replaced(connection, created_again);
  leave_out_unknown_versions(connection);
  leave_out_controlled_pods();
  const std::optional<Burst> deletion = take_deletion();
  const bool is_older = !deletion || !is_just_before(*deletion);
  if (is_older) {
    leave_out_jobs();
  }
  if (is_older || may_be_repeated) {
    warn_of_access();
  }
  if (deletion && deletion->may_be_several()) {
    warnings_.push_back(fmt::format(
        "the revisions {} to {} have no times, so they may include earlier deletions that were "
        "intended; if the plan shows any, raise --as-of to the revision before the mistake",
        deletion->first_revision, deletion->last_revision));
  }
  warn_of_deletions(interval.first_revision);
  warn_of_encryption();
  if (const auto counts = count_by_namespace(); counts.size() > 1) {
    warnings_.push_back(
        fmt::format("the plan has objects of {} namespaces; check that none of them were deleted "
                    "on purpose, or add --namespace",
                    counts.size()));
  }
}

// Removes the keys that exist. Returns the claims and Secrets among them that were created again.
UndoPlan::Keys UndoPlan::take_existing(Connection& connection) {
  std::vector<etcdserverpb::RangeRequest> requests;
  for (const auto& [key, planned] : keys_) {
    requests.emplace_back().set_key(key);
    requests.back().set_keys_only(true);
  }
  const auto responses =
      value_or_fail(connection.call_all<etcdserverpb::RangeResponse>(kRangePath, requests));
  Keys created_again;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    if (responses[i].kvs().empty()) {
      continue;
    }
    auto existing = keys_.extract(requests[i].key());
    ++existing_;
    if (responses[i].kvs(0).create_revision() == existing.mapped().put.create_revision) {
      continue;
    }
    left_out_[existing.key()] = "it exists again";
    if (const Resource resource = resource_of(existing.key());
        resource == Resource::kClaim || resource == Resource::kSecret) {
      created_again.insert(std::move(existing));
    }
  }
  return created_again;
}

void UndoPlan::check_parents(Connection& connection) {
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
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const std::string parent = kubernetes::parent_with_key(keys[i])->describe();
    const std::optional<mvccpb::KeyValue>& pair = pairs[i];
    if (pair && kubernetes::is_marked_for_deletion(pair->value())) {
      throw ctl::CommandError{
          ctl::kExitError,
          fmt::format("Kubernetes is still deleting the {}, and would delete its objects again; "
                      "wait until it is gone, and repeat the command. If it stays, `kubectl "
                      "describe` names the finalizers that hold it",
                      parent)};
    }
    const KeyState& put = state_.keys().at(keys[i]);
    if (pair && kubernetes::encryption_key_of(pair->value()) && pair->version() > 1 &&
        pair->mod_revision() != put.revision.main) {
      warnings_.push_back(fmt::format(
          "the {} has changed, and is encrypted; if `kubectl get` shows that Kubernetes "
          "is still deleting it, wait until it is gone",
          parent));
    }
    if (!pair && of_keys.contains(keys[i]) && !keys_.contains(keys[i])) {
      warnings_.push_back(fmt::format(
          "the plan has objects of the {}, which no longer exists; bring it back first", parent));
    }
  }
}

// The files have the values in the order of their last change, but the undo needs them in the order
// of their creation. So they are copied into a temporary file.
void UndoPlan::load_values(env::Files& files, const Interval& interval, Keys& created_again) {
  values_ = value_or_fail(TemporaryFile::create_unnamed(files, scratch_path()));
  std::vector<kv::Revision> revisions;
  for (const Keys* keys : {&keys_, &created_again}) {
    for (const auto& [key, planned] : *keys) {
      revisions.push_back(planned.put.revision);
    }
  }
  succeed_or_fail(state_.visit_puts(interval, std::move(revisions), [&](const kv::KeyChange& put) {
    Key& planned = (keys_.contains(put.key) ? keys_ : created_again).at(std::string{put.key});
    planned.offset = values_->bytes();
    planned.is_marked = kubernetes::is_marked_for_deletion(put.value);
    planned.ownership = kubernetes::ownership_of(put.value);
    planned.encryption_key = kubernetes::encryption_key_of(put.value);
    return values_->append(put.value);
  }));
}

// An earlier undo also creates a key again, but with the old object.
void UndoPlan::find_replaced(Connection& connection, const Keys& created_again) {
  for (const auto& [key, planned] : created_again) {
    const auto live = read_keys(connection, {key}).front();
    if (!live || !planned.is_object()) {
      continue;
    }
    const auto identity =
        kubernetes::compare_objects(value_of(planned), live->value(), live->version() > 1);
    if (identity == kubernetes::Identity::kOtherObject) {
      left_out_[key] = "someone has created another object in its place";
      replaced_.push_back(key);
    } else if (identity == kubernetes::Identity::kUnknown) {
      warnings_.push_back(fmt::format(
          "{} exists again, and is encrypted; an earlier undo may have written it, or else it "
          "lacks its old content",
          printable(key)));
    }
  }
  if (!replaced_.empty()) {
    warnings_.push_back(
        "someone has created these claims or Secrets anew, so their old content "
        "does not come back:" +
        lines_of(replaced_));
  }
}

// ---- Objects that must not return

void UndoPlan::leave_out(
    absl::FunctionRef<std::string(const std::string&, const Key&)> reason_for) {
  std::set<std::string> uids;
  const auto lacks_owners = [&uids](const Key& planned) {
    return planned.ownership && !planned.ownership->owner_uids.empty() &&
           std::ranges::all_of(planned.ownership->owner_uids,
                               [&](const std::string& owner) { return uids.contains(owner); });
  };
  const auto remove = [&](const Keys::value_type& each, const std::string& reason) {
    if (reason.empty()) {
      return false;
    }
    left_out_[each.first] = reason;
    if (each.second.ownership) {
      uids.insert(each.second.ownership->uid);
    }
    return true;
  };
  auto removed = std::erase_if(
      keys_, [&](const auto& each) { return remove(each, reason_for(each.first, each.second)); });
  while (removed > 0) {  // the garbage collector would delete these objects at once
    removed = std::erase_if(keys_, [&](const auto& each) {
      return remove(each, lacks_owners(each.second) ? "its owner is left out" : "");
    });
  }
}

// The live definition counts, and otherwise the one that this plan restores.
void UndoPlan::leave_out_unknown_versions(Connection& connection) {
  std::map<std::string, std::optional<std::vector<std::string>>> versions;  // by definition
  const auto versions_of = [&](const std::string& definition) -> const auto& {
    const auto [found, is_new] = versions.try_emplace(definition);
    if (is_new) {
      const auto live = read_keys(connection, {definition}).front();
      const auto planned = keys_.find(definition);
      found->second = kubernetes::versions_in(live                     ? live->value()
                                              : planned != keys_.end() ? value_of(planned->second)
                                                                       : "");
    }
    return found->second;
  };
  std::set<std::string> missing;
  leave_out([&](const std::string& key, const Key& planned) -> std::string {
    for (const std::string& root : roots_) {
      for (const std::string& parent_key : kubernetes::parent_keys_of(root, key)) {
        const auto parent = kubernetes::parent_with_key(parent_key);
        if (!parent || parent->kind != Parent::Kind::kDefinition || !versions_of(parent_key)) {
          continue;
        }
        const std::string version = kubernetes::version_of(value_of(planned));
        if (!version.empty() && std::ranges::count(*versions_of(parent_key), version) == 0) {
          missing.insert(
              fmt::format("the {} lacks the version {}", parent->describe(), printable(version)));
          return fmt::format("its definition lacks the version {}", printable(version));
        }
      }
    }
    return {};
  });
  for (const std::string& each : missing) {
    warnings_.push_back(each +
                        ", so objects of this version are left out; add the version to the "
                        "definition, and repeat the command");
  }
}

// A controller would start a second pod before it sees the old one.
void UndoPlan::leave_out_controlled_pods() {
  leave_out([this](const std::string& key, const Key& planned) {
    const bool is_controlled = planned.ownership && planned.ownership->has_controller;
    return is_controlled && resource_of(key) == Resource::kPod ? "its controller creates a new pod"
                                                               : "";
  });
}

void UndoPlan::leave_out_jobs() {
  const std::size_t before = keys_.size();
  leave_out([this](const std::string& key, const Key& planned) {
    const auto names_it = [&](const std::string& prefix) {
      return key.starts_with(prefix) && resource_of(prefix) == Resource::kJob;
    };
    return planned.is_object() && resource_of(key) == Resource::kJob &&
                   std::ranges::none_of(prefixes_, names_it)
               ? "it may have run since, and would run again"
               : "";
  });
  if (keys_.size() < before) {
    warnings_.push_back(fmt::format(
        "Jobs and CronJobs are left out, because this state may be older than the one just before "
        "the deletion; to bring them back, give the prefix {0}cronjobs/ or {0}jobs/",
        namespace_ ? namespace_->root : *roots_.begin()));
  }
}

// ---- Warnings

void UndoPlan::warn_of_access() {
  std::vector<std::string> keys;
  for (const auto& [key, planned] : keys_) {
    if (planned.is_object() && grants_access(resource_of(key))) {
      keys.push_back(key);
    }
  }
  if (!keys.empty()) {
    warnings_.push_back(
        "these credentials and permissions become valid again, even if they were changed or "
        "revoked after this state:" +
        lines_of(keys));
  }
}

void UndoPlan::warn_of_deletions(std::int64_t oldest) {
  std::int64_t first_deletion = INT64_MAX;
  bool has_intact_parent = false;
  std::vector<std::string_view> marked;
  for (const auto& [key, planned] : keys_) {
    first_deletion =
        std::min(first_deletion, planned.deletion ? planned.deletion->first : INT64_MAX);
    has_intact_parent |=
        kubernetes::parent_with_key(key) && planned.ownership && !planned.is_marked;
    if (planned.is_marked) {
      marked.push_back(key);
    }
  }
  if (!marked.empty()) {
    warnings_.push_back(fmt::format(
        "Kubernetes had marked {} of these objects for deletion, such as {}, and will delete them "
        "again with everything in them; to keep them, use an earlier state",
        marked.size(), printable(marked.front())));
  }
  if (!has_intact_parent && may_have_begun_before(oldest, first_deletion)) {
    warnings_.push_back(warning_of_earlier_start(oldest));
  }
}

void UndoPlan::warn_of_encryption() {
  std::map<std::string, std::size_t> by_encryption_key;
  std::set<std::string_view> unchecked;
  for (const auto& [key, planned] : keys_) {
    if (!planned.encryption_key) {
      continue;
    }
    ++by_encryption_key[*planned.encryption_key];
    unchecked.insert("whether they are marked for deletion, and who owns them");
    if (resource_of(key) == Resource::kPod) {
      unchecked.insert("whether a controller starts a second pod beside each restored one");
    }
    if (std::ranges::any_of(roots_, [&key = key](const std::string& root) {
          return kubernetes::is_custom_resource(root, key);
        })) {
      unchecked.insert("whether their definitions still have their versions");
    }
  }
  for (const auto& [name, count] : by_encryption_key) {
    warnings_.push_back(fmt::format(
        "{} of these values are encrypted with {}; make sure that the API servers still have this "
        "key, because one unreadable value breaks all lists of its kind",
        count, printable(name)));
  }
  if (!unchecked.empty()) {
    warnings_.push_back(fmt::format("the plan could not check for the encrypted values:\n  {}",
                                    fmt::join(unchecked, "\n  ")));
  }
}

// ---- The result

std::vector<std::vector<std::string_view>> UndoPlan::groups() const {
  std::vector<KeyToWrite> keys;
  for (const auto& [key, planned] : keys_) {
    keys.push_back({key, planned.put.create_revision, planned.ownership});
  }
  return write_order(std::move(keys), roots_);
}

Resource UndoPlan::resource_of(std::string_view key) const {
  for (const std::string& root : roots_) {
    if (key.starts_with(root)) {
      return kubernetes::resource_of(root, key);
    }
  }
  return Resource::kOther;
}

std::map<std::string, std::int64_t> UndoPlan::count_by_namespace() const {
  std::map<std::string, std::int64_t> counts;
  for (const auto& [key, planned] : keys_) {
    for (const std::string& root : roots_) {
      if (const std::string name = kubernetes::namespace_of(root, key); !name.empty()) {
        ++counts[name];
      }
    }
  }
  return counts;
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
    if (const auto& deletion = planned.deletion; deletion && deletion->second == kUnknownTime) {
      text += fmt::format(", deleted at revision {}", deletion->first);
    } else if (deletion) {
      text += fmt::format(", deleted at {} (revision {})", backup::describe(deletion->second),
                          deletion->first);
    }
    text += planned.has_changed ? ", changed later" : "";
    text += planned.is_marked ? ", marked for deletion\n" : "\n";
    ++folders[folder_of(key)];
    changed += planned.has_changed ? 1 : 0;
  }
  for (const auto& [key, reason] : left_out_) {
    text += fmt::format("  Left out: {}, because {}\n", printable(key), reason);
  }
  const std::string by_namespace = largest_folders(count_by_namespace(), SIZE_MAX);
  return fmt::format(
      "{}Keys to bring back, as of revision {}: {}\n{}{}{}{}{}{}", text, state_.reached().revision,
      keys_.size(), largest_folders(folders, kShownFolders),
      by_namespace.empty() ? "" : "By namespace:\n" + by_namespace,
      summary_line("Keys that were changed later, and get their older value", changed),
      summary_line("Keys that were created later, and are not brought back", created_later_.size()),
      summary_line("Keys that exist, and stay unchanged", existing_),
      summary_line("Keys that had a lease, and need --with-leases", leased_));
}

std::string lines_of(const std::vector<std::string>& keys) {
  std::string lines;
  for (const std::string& key : keys) {
    lines += "\n  " + printable(key);
  }
  return lines;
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
