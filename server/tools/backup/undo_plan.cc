#include "server/tools/backup/undo_plan.h"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "server/tools/backup/backup_commands.h"
#include "server/tools/backup/pending_deletions.h"
#include "server/tools/backup/write_order.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::backup {
namespace {

using kubernetes::Parent;
using kubernetes::Resource;

// Returns the prefixes under which API servers keep their namespaces and definitions.
std::set<std::string> find_roots(const Replay& state) {
  std::set<std::string> candidates;
  for (const auto& [key, put] : state.keys()) {
    if (const auto parent = kubernetes::parent_with_key(key)) {
      candidates.insert(parent->root);
    }
  }
  return kubernetes::real_roots(std::move(candidates));
}

bool belongs_to(const Parent& parent, std::string_view key) {
  const std::string parent_key = parent.key();
  return key == parent_key ||
         std::ranges::contains(kubernetes::parent_keys_of(parent.root, key), parent_key);
}

// Returns a line of the summary, or nothing if the number is zero.
std::string summary_line(std::string_view label, std::size_t number) {
  return number == 0 ? "" : fmt::format("{}: {}\n", label, number);
}

}  // namespace

UndoPlan::UndoPlan(const Replay& state, Selection selection)
    : state_(state),
      prefixes_(std::move(selection.prefixes)),
      is_cluster_scoped_(selection.is_cluster_scoped),
      roots_(find_roots(state)) {
  if (!selection.space.empty()) {
    find_namespace(selection.space);
  }
  for (const auto& [key, put] : state.keys()) {
    if (is_selected(key)) {
      keys_.emplace(key, Key{put});
      const std::string root{kubernetes::root_of(roots_, key)};
      selected_roots_.insert(root);
      namespaces_.insert(root + namespace_of(key));
    }
  }
  selected_roots_.erase("");
  for (const auto& [key, put] : state.keys()) {
    if (is_claim_or_secret(key) &&
        selected_roots_.contains(std::string{kubernetes::root_of(roots_, key)})) {
      watched_[key] = {};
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
  return has_prefix(key) && (!namespace_ || belongs_to(*namespace_, key)) &&
         (!is_cluster_scoped_ ||
          (!kubernetes::root_of(roots_, key).empty() && namespace_of(key).empty()));
}

std::string UndoPlan::namespace_of(std::string_view key) const {
  const std::string_view root = kubernetes::root_of(roots_, key);
  return root.empty() ? "" : kubernetes::namespace_of(root, key);
}

bool UndoPlan::is_claim_or_secret(std::string_view key) const {
  const Resource resource = resource_of(key);
  return resource == Resource::kClaim || resource == Resource::kSecret;
}

bool UndoPlan::is_nearby(std::string_view key) const {
  return is_claim_or_secret(key) &&
         namespaces_.contains(std::string{kubernetes::root_of(roots_, key)} + namespace_of(key));
}

// ---- The history

void UndoPlan::add_change(const kv::KeyChange& change, Time time) {
  const std::int64_t revision = change.revision.main;
  if (is_nearby(change.key) || watched_.contains(std::string{change.key})) {
    const bool is_ending = change.tombstone || kubernetes::is_marked_for_deletion(change.value);
    std::int64_t& deleted_at = watched_[std::string{change.key}].deleted_at;
    deleted_at = !is_ending ? 0 : (deleted_at == 0 ? revision : deleted_at);
  }
  if (revision <= state_.reached().revision || !is_selected(change.key)) {
    return;
  }
  const bool is_deletion = later_bursts_.add(change, time);
  const auto found = keys_.find(change.key);
  if (found == keys_.end()) {
    if (change.tombstone) {
      created_later_.emplace(change.key);
    }
    return;
  }
  Key& planned = found->second;
  planned.next_revision = std::min(planned.next_revision, revision);
  if (is_deletion) {
    planned.deletion = {revision, time};
  } else if (!change.tombstone && !kubernetes::is_marked_for_deletion(change.value)) {
    planned.next_put = std::min(planned.next_put, revision);
  }
}

void UndoPlan::keep_only_deleted() {
  is_history_cut_ = true;
  std::erase_if(keys_, [](const auto& each) { return !each.second.deletion; });
}

void UndoPlan::find_mistake() {
  std::vector<Burst> bursts = later_bursts_.finish();
  const auto found = std::ranges::max_element(bursts, {}, [this](const Burst& burst) {
    const bool is_soon = is_soon_after(state_.reached().revision, burst.first_revision);
    return std::tuple{namespace_ && burst.parent, is_soon,
                      is_soon ? std::ssize(burst.keys) : -burst.first_revision};
  });
  if (found == bursts.end()) {
    return;
  }
  mistake_ = std::move(*found);
  // Objects that were created after the moment and outlived the mistake have nothing to do with it.
  std::erase_if(watched_, [this](const auto& each) {
    return !state_.keys().contains(each.first) && each.second.deleted_at > mistake_->last_revision;
  });
}

// Requires: the values are loaded, and `left_out_` has only the keys that exist again.
void UndoPlan::find_later_keys() {
  if (!mistake_) {
    return;
  }
  const auto is_gone = [this](const std::string& key) {
    return keys_.contains(key) || left_out_.contains(key);
  };
  std::multimap<std::string, Key*> by_owner;
  std::vector<const Key*> of_mistake;
  for (auto& [key, planned] : keys_) {
    planned.is_later =
        planned.deletion
            ? planned.deletion->first > mistake_->last_revision
            : std::ranges::none_of(
                  kubernetes::parent_keys_of(kubernetes::root_of(roots_, key), key), is_gone);
    if (!planned.is_later) {
      of_mistake.push_back(&planned);
    } else if (planned.ownership) {
      for (const std::string& owner : planned.ownership->owner_uids) {
        by_owner.emplace(owner, &planned);
      }
    }
  }
  for (std::size_t i = 0; i < of_mistake.size(); ++i) {
    const auto& ownership = of_mistake[i]->ownership;
    auto [owned, end] = by_owner.equal_range(ownership ? ownership->uid : "");
    for (; ownership && owned != end; ++owned) {
      if (std::exchange(owned->second->is_later, false)) {
        of_mistake.push_back(owned->second);
      }
    }
  }
}

// The puts with which Kubernetes winds an object down do not count.
bool UndoPlan::has_changed(const Key& planned) const {
  return planned.next_put < (mistake_ && !planned.is_later ? mistake_->first_revision : INT64_MAX);
}

// Returns false if the history proves that the key had this value when the mistake began.
bool UndoPlan::may_be_outdated(const Key& planned) const {
  return !mistake_ || mistake_->may_be_several() ||
         planned.next_revision < mistake_->first_revision ||
         (!planned.deletion && mistake_->is_finished);
}

// ---- The comparison with the cluster

void UndoPlan::complete(env::Files& files, const Interval& interval, Connection& connection,
                        bool with_leases) {
  find_mistake();
  Keys created_again = take_existing(connection);
  // After an earlier undo, someone may have deleted the missing keys on purpose.
  const bool may_be_repeated = !left_out_.empty();
  if (!with_leases) {
    std::erase_if(keys_, [this](const auto& each) {
      const bool has_lease = each.second.put.lease != 0;
      leased_ += has_lease && resource_of(each.first) != Resource::kTransient ? 1U : 0U;
      return has_lease;
    });
  }
  check_parents(connection);
  load_values(files, interval, created_again);
  find_later_keys();
  find_replaced(connection, created_again);
  leave_out_unknown_versions(connection);
  leave_out_recreated_objects();
  leave_out_unless_named();
  check_volumes(connection);
  for (const auto& [key, planned] : keys_) {
    if (holds_state(resource_of(key))) {
      watched_[key].is_expected = true;
    }
  }
  warn_of_access(may_be_repeated);
  if (!mistake_) {
    warnings_.emplace_back(
        "the history ends before the deletion, so the last changes of these keys may be missing, "
        "and keys that were deleted on purpose are restored as well");
  } else if (mistake_->may_be_several()) {
    warnings_.push_back(fmt::format(
        "the revisions {} to {} have no times, so they may include earlier deletions that were "
        "intended; if the plan shows any, raise --as-of to the revision before the mistake",
        mistake_->first_revision, mistake_->last_revision));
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
  for (const auto& [key, put] : state_.keys()) {
    if (keys_.contains(key) || watched_.contains(key)) {
      requests.emplace_back().set_key(key);
      requests.back().set_keys_only(true);
    }
  }
  const auto responses =
      value_or_fail(connection.call_all<etcdserverpb::RangeResponse>(kRangePath, requests));
  Keys created_again;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    if (responses[i].kvs().empty()) {
      continue;
    }
    const KeyState& put = state_.keys().at(requests[i].key());
    const bool is_same = responses[i].kvs(0).create_revision() == put.create_revision;
    auto existing = keys_.extract(requests[i].key());
    if (existing.empty()) {  // it isn't selected, so its replacement is only worth a warning
      if (!is_same) {
        created_again.emplace(requests[i].key(), Key{.put = put, .is_later = true});
      }
      continue;
    }
    ++existing_;
    // A marked object still exists, but not for long.
    Key& planned = existing.mapped();
    planned.is_later =
        mistake_ && planned.deletion && planned.deletion->first > mistake_->last_revision;
    if (is_nearby(existing.key()) && !planned.is_later && (!is_same || planned.deletion)) {
      watched_[existing.key()].is_expected = true;
    }
    if (is_same) {
      continue;
    }
    left_out_[existing.key()] = "it exists again";
    if (is_nearby(existing.key())) {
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
  for (const std::string& key : all) {
    const std::string parent = kubernetes::parent_with_key(key)->describe();
    const auto pair = read_key(connection, key);
    if (pair && kubernetes::is_marked_for_deletion(pair->value())) {
      throw ctl::CommandError{
          ctl::kExitError,
          fmt::format("Kubernetes is still deleting the {} and would delete its objects again. {}",
                      parent, kPendingDeletionAdvice)};
    }
    if (pair && kubernetes::encryption_key_of(pair->value()) && pair->version() > 1 &&
        pair->mod_revision() != state_.keys().at(key).revision.main) {
      warnings_.push_back(
          fmt::format("the {} has changed and is encrypted; check with `kubectl get` that "
                      "Kubernetes isn't still deleting it",
                      parent));
    }
    if (!pair && of_keys.contains(key) && !keys_.contains(key)) {
      warnings_.push_back(fmt::format(
          "the plan has objects of the {}, which no longer exists; restore it first", parent));
    }
  }
}

// Kubernetes destroys the data of a volume with the policy Delete as soon as it misses the claim.
void UndoPlan::check_volumes(Connection& connection) const {
  for (const auto& [key, planned] : keys_) {
    if (resource_of(key) != Resource::kVolume ||
        !kubernetes::deletes_its_storage(value_of(planned))) {
      continue;
    }
    const auto claim = kubernetes::claim_of(kubernetes::root_of(roots_, key), value_of(planned));
    const auto live = claim ? read_key(connection, claim->key) : std::nullopt;
    const auto ownership = live ? kubernetes::ownership_of(live->value()) : std::nullopt;
    if (claim && (!live || kubernetes::is_marked_for_deletion(live->value()) ||
                  (ownership && ownership->uid != claim->uid))) {
      throw ctl::CommandError{
          ctl::kExitError,
          fmt::format(
              "nothing was written, because Kubernetes would destroy the data of {}, whose "
              "reclaim policy is Delete; first restore its claim {} with a separate command",
              printable(key), printable(claim->key))};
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
    const auto live = read_key(connection, key);
    if (!live || !planned.is_object()) {
      continue;
    }
    const auto identity =
        kubernetes::compare_objects(value_of(planned), live->value(), live->version() > 1);
    if (identity == kubernetes::Identity::kOtherObject && planned.is_later) {
      warnings_.push_back(fmt::format(
          "{} was replaced by another object, and keeps its new content", printable(key)));
    } else if (identity == kubernetes::Identity::kOtherObject) {
      left_out_[key] = "someone has created another object in its place";
      replaced_.push_back(key);
    } else if (identity == kubernetes::Identity::kUnknown) {
      warnings_.push_back(
          fmt::format("{} exists again, and is encrypted; an earlier undo may have written it, or "
                      "else it doesn't have its old content",
                      printable(key)));
    }
  }
  if (!replaced_.empty()) {
    warnings_.push_back(
        "these claims or Secrets were recreated, so their old content is not restored:" +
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
      const auto live = read_key(connection, definition);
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
        if (!version.empty() && !std::ranges::contains(*versions_of(parent_key), version)) {
          missing.insert(
              fmt::format("the {} is missing version {}", parent->describe(), printable(version)));
          return fmt::format("its definition is missing version {}", printable(version));
        }
      }
    }
    return {};
  });
  for (const std::string& each : missing) {
    warnings_.push_back(each +
                        ", so objects of this version are left out; add the version to the "
                        "definition and rerun the command");
  }
}

// A controller would start a second pod before it sees the old one, and an old VolumeAttachment
// would claim that a detached disk is attached.
void UndoPlan::leave_out_recreated_objects() {
  leave_out([this](const std::string& key, const Key& planned) {
    if (planned.is_object() && resource_of(key) == Resource::kTransient) {
      return "Kubernetes creates a new one when needed";
    }
    const bool is_controlled = planned.ownership && planned.ownership->has_controller;
    return is_controlled && resource_of(key) == Resource::kPod ? "its controller creates a new pod"
                                                               : "";
  });
}

// Returns why the object should return only if the operator names it, or an empty text.
std::string UndoPlan::reason_to_ask(const std::string& key, const Key& planned) const {
  const Resource resource = planned.is_object() ? resource_of(key) : Resource::kOther;
  if (planned.is_later && (grants_access(resource) || resource == Resource::kJob)) {
    return "it was deleted after the mistake, perhaps on purpose";
  }
  if (resource == Resource::kJob && may_be_outdated(planned)) {
    return "it may have run since, and would run again";
  }
  if (resource == Resource::kVolume && kubernetes::deletes_its_storage(value_of(planned))) {
    return "its reclaim policy is Delete, so its storage is probably gone";
  }
  return {};
}

void UndoPlan::leave_out_unless_named() {
  std::string example;
  leave_out([&](const std::string& key, const Key& planned) {
    const auto names_it = [&](const std::string& prefix) {
      return key.starts_with(prefix) && resource_of(prefix) == resource_of(key);
    };
    std::string reason =
        std::ranges::any_of(prefixes_, names_it) ? "" : reason_to_ask(key, planned);
    example = reason.empty() ? example : key;
    return reason;
  });
  if (!example.empty()) {
    warnings_.push_back(
        fmt::format("the plan leaves out objects that could do harm, such as {}; to restore one, "
                    "rerun the command with its key, or with a prefix that includes its kind",
                    printable(example)));
  }
}

// ---- Warnings

void UndoPlan::warn_of_access(bool may_be_repeated) {
  std::vector<std::string> keys;
  for (const auto& [key, planned] : keys_) {
    if (planned.is_object() && grants_access(resource_of(key)) &&
        (may_be_repeated || may_be_outdated(planned))) {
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
    if (resource_of(key) == Resource::kClaim) {
      unchecked.insert("whether the volumes of the claims still exist");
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
  return kubernetes::resource_of(kubernetes::root_of(roots_, key), key);
}

std::optional<std::string> UndoPlan::volume_of(std::string_view key, std::string_view value) const {
  auto volume = resource_of(key) == Resource::kClaim
                    ? kubernetes::volume_of(kubernetes::root_of(roots_, key), value)
                    : std::nullopt;
  return volume && state_.keys().contains(*volume) ? volume : std::nullopt;
}

std::map<std::string, std::int64_t> UndoPlan::count_by_namespace() const {
  std::map<std::string, std::int64_t> counts;
  for (const auto& [key, planned] : keys_) {
    if (const std::string name = namespace_of(key); !name.empty()) {
      ++counts[name];
    }
  }
  return counts;
}

std::string UndoPlan::value_of(const Key& key) const {
  return value_or_fail(values_->read(key.offset, key.put.value_size));
}

std::string UndoPlan::describe_keys(bool later) const {
  std::string text;
  for (const auto& [key, planned] : keys_) {
    if (planned.is_later != later) {
      continue;
    }
    text += fmt::format("  {}  {}", printable(key), ctl::human_bytes(planned.put.value_size));
    if (const auto& deletion = planned.deletion; deletion && deletion->second == kUnknownTime) {
      text += fmt::format(", deleted at revision {}", deletion->first);
    } else if (deletion) {
      text += fmt::format(", deleted at {} (revision {})", backup::describe(deletion->second),
                          deletion->first);
    }
    text += has_changed(planned) ? ", changed later" : "";
    text += planned.is_marked ? ", marked for deletion\n" : "\n";
  }
  return text;
}

std::string UndoPlan::describe() const {
  constexpr std::size_t kShownFolders = 20;
  std::map<std::string, std::int64_t> folders;
  std::size_t changed = 0;
  std::size_t later = 0;
  for (const auto& [key, planned] : keys_) {
    ++folders[folder_of(key)];
    changed += has_changed(planned) ? 1U : 0U;
    later += planned.is_later ? 1U : 0U;
  }
  std::string text = describe_keys(/*later=*/false);
  if (later > 0) {
    text += "These keys were deleted after the mistake and are restored as well:\n" +
            describe_keys(/*later=*/true);
  }
  for (const auto& [key, reason] : left_out_) {
    text += fmt::format("  Left out: {}, because {}\n", printable(key), reason);
  }
  const std::string by_namespace = largest_folders(count_by_namespace(), SIZE_MAX);
  return fmt::format(
      "{}Keys to restore, as of revision {}: {}\n"
      "{}{}{}{}{}{}{}",
      text, state_.reached().revision, keys_.size(), largest_folders(folders, kShownFolders),
      by_namespace.empty() ? "" : "By namespace:\n" + by_namespace,
      summary_line("Keys that were deleted after the mistake, perhaps on purpose", later),
      summary_line("Keys that were changed later, and get their older value", changed),
      summary_line("Keys that were created later, and are not restored", created_later_.size()),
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

}  // namespace quorate::backup
