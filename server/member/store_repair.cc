#include "server/member/store_repair.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "base/assert.h"
#include "base/text.h"
#include "server/cluster/backend.h"
#include "server/member/repair_history.h"
#include "wal/data_directory.h"
#include "wal/snapshot_store.h"

namespace quorate::server {
namespace {

using Agreement = StoreCondition::Agreement;
using FileState = StoreCondition::Files;

// A file counts as damaged if it has been unreadable for this many seconds.
constexpr std::int64_t kMaxReadErrorSeconds = 60;
// A member that has replaced its store this often within a day needs an operator for the next time.
constexpr std::int64_t kMaxRepairsPerDay = 3;
constexpr std::int64_t kSecondsPerDay = 86'400;

constexpr std::string_view kDamagedPrefix = "store.damaged";
constexpr std::string_view kQuarantinedPrefix = "store.quarantined-";

// ---- Markers

// Returns the word for the most serious fault in its marker, or an empty text if there is none.
std::string_view fault_name(const StoreCondition& condition) {
  if (condition.is_outvoted()) {
    return "outvoted";
  }
  if (condition.files == FileState::kCorrupt) {
    return "damaged";
  }
  return condition.files == FileState::kReadable ? "" : "unreadable";
}

struct RecordedCondition {
  StoreCondition condition;
  std::int64_t fault_date = 0;
  std::string fault_reason;
};

// The marker of a fault contains its date, its name and its reason, separated by spaces. An invalid
// one is ignored, because the member finds a lasting fault again.
RecordedCondition recorded_in(const Markers& markers) {
  RecordedCondition recorded;
  StoreCondition& condition = recorded.condition;
  condition.is_rebuilding = markers.contains(marker::kStoreRepair);
  if (markers.contains(marker::kStoreDisputed)) {
    condition.agreement = Agreement::kDisputed;
  }
  if (!markers.contains(marker::kStoreFault)) {
    return recorded;
  }
  const std::vector<std::string> fields =
      absl::StrSplit(markers.at(marker::kStoreFault), absl::MaxSplits(' ', 2));
  const auto date = parse_integer<std::int64_t>(fields[0]);
  if (fields.size() != 3 || !date) {
    return recorded;
  }
  if (fields[1] == "outvoted") {
    condition.agreement = Agreement::kOutvoted;
  } else if (fields[1] == "damaged") {
    condition.files = FileState::kCorrupt;
  } else if (fields[1] == "unreadable") {
    condition.files = FileState::kReadError;
  }
  recorded.fault_date = *date;
  recorded.fault_reason = fields[2];
  return recorded;
}

// ---- Files

// Returns the stores that were set aside under a name with this prefix.
Result<std::vector<std::string>> old_stores(env::Files& files, const ServerConfig& config,
                                            std::string_view prefix) {
  const std::string member = env::parent_of(config.store_directory);
  const auto entries = files.list(member);
  QUORATE_RETURN_IF_ERROR(entries);
  std::vector<std::string> folders;
  for (const env::DirectoryEntry& entry : *entries) {
    if (entry.name.starts_with(prefix)) {
      folders.push_back(env::join(member, entry.name));
    }
  }
  return folders;
}

// Returns `path`, with a number at its end if it exists already.
std::string unused_path(env::Files& files, const std::string& path) {
  std::string unused = path;
  for (int number = 2; files.exists(unused); ++number) {
    unused = fmt::format("{}-{}", path, number);
  }
  return unused;
}

// Deletes a folder, so that a crash leaves either all of it or nothing under its name.
Result<void> discard_folder(env::Files& files, const std::string& folder) {
  const std::string trash = env::join(env::parent_of(folder), "trash");
  QUORATE_RETURN_IF_ERROR(env::remove_all(files, trash));
  if (files.exists(folder)) {
    QUORATE_RETURN_IF_ERROR(files.rename(folder, trash));
    QUORATE_RETURN_IF_ERROR(files.sync_directory(env::parent_of(folder)));
  }
  return env::remove_all(files, trash);
}

Result<void> delete_damaged_stores(env::Files& files, const ServerConfig& config) {
  const auto folders = old_stores(files, config, kDamagedPrefix);
  QUORATE_RETURN_IF_ERROR(folders);
  for (const std::string& folder : *folders) {
    QUORATE_RETURN_IF_ERROR(env::remove_all(files, folder));
  }
  return {};
}

// Appends the paths of all files below a folder, up to the first error.
Result<void> list_files(env::Files& files, const std::string& folder,
                        std::vector<std::string>& paths) {
  const auto entries = files.list(folder);
  QUORATE_RETURN_IF_ERROR(entries);
  for (const env::DirectoryEntry& entry : *entries) {
    if (entry.directory) {
      QUORATE_RETURN_IF_ERROR(list_files(files, env::join(folder, entry.name), paths));
    } else {
      paths.push_back(env::join(folder, entry.name));
    }
  }
  return {};
}

// Counts only the files that the disk can list and open.
std::uint64_t bytes_in(env::Files& files, const std::string& folder) {
  std::vector<std::string> paths;
  static_cast<void>(list_files(files, folder, paths));
  std::uint64_t bytes = 0;
  for (const std::string& path : paths) {
    if (const auto file = files.open(path, env::OpenMode::kRead)) {
      bytes += file.value()->size().value_or(0);
    }
  }
  return bytes;
}

Result<void> read_to_end(env::Files& files, const std::string& path) {
  const auto file = files.open(path, env::OpenMode::kRead);
  QUORATE_RETURN_IF_ERROR(file);
  std::vector<std::byte> buffer(std::size_t{1} << 18U);
  for (std::uint64_t offset = 0;; offset += buffer.size()) {
    const auto count = file.value()->read(offset, buffer);
    QUORATE_RETURN_IF_ERROR(count);
    if (*count < buffer.size()) {
      return {};
    }
  }
}

// Returns whether the disk still fails to list the store, or to read a file that `error` names.
bool is_still_unreadable(env::Files& files, const std::string& store, const std::string& error) {
  std::vector<std::string> paths;
  if (const auto listed = list_files(files, store, paths);
      !listed && kv::is_disk_error(listed.error())) {
    return true;
  }
  return std::ranges::any_of(paths, [&](const std::string& path) {
    if (!kv::is_about_file(error, path)) {
      return false;
    }
    const Result<void> read = read_to_end(files, path);
    return !read && kv::is_disk_error(read.error());
  });
}

// ---- The log of a member that is not open

struct StoppedLog {
  Configuration configuration;
  LogPosition snapshot;
  bool can_rebuild_store = false;  // the snapshot is verified, and the log has lost no entry
};

Result<StoppedLog> inspect_log(env::Files& files, const std::string& node_directory,
                               const wal::WalOptions& options, bool verifies_snapshot) {
  const auto identity = wal::DataDirectory::read_identity(files, node_directory);
  QUORATE_RETURN_IF_ERROR(identity);
  auto directory =
      wal::DataDirectory::open(files, node_directory, identity->cluster, identity->node);
  QUORATE_RETURN_IF_ERROR(directory);
  wal::SnapshotStore snapshots{files, directory->snapshots()};
  const auto opened = wal::Wal::open(files, std::move(*directory), options);
  QUORATE_RETURN_IF_ERROR(opened);
  StoppedLog log;
  if (std::ranges::contains(opened->groups, kStoreGroup)) {
    const auto outline = opened->wal->outline(kStoreGroup);
    QUORATE_RETURN_IF_ERROR(outline);
    log.snapshot = outline->snapshot.value_or(SnapshotMeta{}).last;
    if (!outline->configurations.empty()) {
      log.configuration = outline->configurations.rbegin()->second;
    }
  }
  log.can_rebuild_store =
      verifies_snapshot && opened->lost.empty() && opened->unknown.empty() &&
      (log.snapshot.index == Index{} || snapshots.verify(kStoreGroup, log.snapshot));
  return log;
}

}  // namespace

StoreCondition StoreRepair::condition() const {
  const MutexLock lock{mutex_};
  return condition_;
}

template <class Change>
void StoreRepair::update(Change change) {
  const MutexLock lock{mutex_};
  change(condition_);
}

// ---- Before the runtime is open

Result<void> StoreRepair::inspect(LocalState& local, const wal::WalOptions& options) {
  RecordedCondition recorded = recorded_in(local.markers);
  is_fault_recorded_ = local.markers.contains(marker::kStoreFault);
  is_dispute_recorded_ = local.markers.contains(marker::kStoreDisputed);
  if (recorded.condition.is_disputed()) {  // an operator may have moved the store away
    const auto entries = env_.files().list(config_.store_directory);
    if (!entries && entries.error().code == ErrorCode::kNotFound) {
      recorded.condition.agreement = Agreement::kAgreed;
    }
  }
  update([&](StoreCondition& condition) { condition = recorded.condition; });
  fault_date_ = recorded.fault_date;
  fault_reason_ = recorded.fault_reason;
  QUORATE_RETURN_IF_ERROR(record_dispute());
  retry_read();
  local.store.condition = condition();
  if (!local.store.condition.needs_replacement()) {
    return {};
  }
  was_damaged_at_start_ = true;
  if (const auto possible = check_can_set_aside(); !possible) {
    local.store.obstacle = possible.error().message;
  }
  const auto log = inspect_log(env_.files(), config_.node_directory, options,
                               /*verifies_snapshot=*/!local.store.condition.is_outvoted());
  QUORATE_RETURN_IF_ERROR(log);
  local.configuration = log->configuration;
  local.store.has_own_copy = log->can_rebuild_store;
  local.store.snapshot = log->snapshot;
  return {};
}

// The member's own snapshots repeat a difference, and contain nothing that the outvoted store
// lacks.
Result<void> StoreRepair::set_store_aside() {
  const StoreCondition old = condition();
  QUORATE_ASSERT(old.needs_replacement() && old.may_be_set_aside() && is_fault_recorded_);
  env::Files& files = env_.files();
  const std::string& node = config_.node_directory;
  const auto lock = wal::DataDirectory::open(files, node, config_.cluster, config_.self);
  QUORATE_RETURN_IF_ERROR(lock);
  QUORATE_RETURN_IF_ERROR(add_to_repair_history(files, config_, as_repair()));
  QUORATE_RETURN_IF_ERROR(write_marker(files, node, marker::kStoreRepair, ""));
  std::string name{kDamagedPrefix};
  if (!old.may_be_deleted()) {
    name = fmt::format("{}{}", kQuarantinedPrefix, fault_date_);
    QUORATE_RETURN_IF_ERROR(discard_folder(files, lock->snapshots()));
  }
  const std::string member = env::parent_of(config_.store_directory);
  const std::string aside = unused_path(files, env::join(member, name));
  if (files.exists(config_.store_directory)) {
    QUORATE_RETURN_IF_ERROR(files.rename(config_.store_directory, aside));
  }
  QUORATE_RETURN_IF_ERROR(files.sync_directory(member));
  QUORATE_RETURN_IF_ERROR(remove_marker(files, node, marker::kStoreFault));
  log_.warn("moved the store aside; building a new one",
            {{"reason", fault_reason_}, {"old-store", aside}});
  update([](StoreCondition& condition) { condition = {.is_rebuilding = true}; });
  is_fault_recorded_ = was_damaged_at_start_ = false;
  return record_dispute();
}

Result<void> check_has_store(env::Files& files, const std::string& node_directory) {
  const auto markers = read_markers(files, node_directory);
  QUORATE_RETURN_IF_ERROR(markers);
  const StoreCondition condition = recorded_in(*markers).condition;
  if (!condition.may_be_forced()) {
    return invalid(
        "the store of this member has diverged from the majority. Force a new cluster from another "
        "member, or restore the snapshot that `quorate snapshot extract` writes from this store");
  }
  if (!condition.is_rebuilding) {
    return {};
  }
  const auto log = inspect_log(files, node_directory, {}, /*verifies_snapshot=*/true);
  QUORATE_RETURN_IF_ERROR(log);
  if (!log->can_rebuild_store) {
    return invalid(
        "this member is replacing its store, and needs a copy from the others. Force a new cluster "
        "from another member, or first return to the old store (docs/server/troubleshooting.md)");
  }
  return {};
}

// ---- While the member runs

void StoreRepair::on_error(const Error& error) {
  if (error.code == ErrorCode::kCorrupt) {
    note(FileState::kCorrupt, error.message);
  } else if (kv::is_disk_error(error)) {
    note(FileState::kReadError, error.message);
  }
}

// Keeps the date of the first fault, unless the new one is more serious.
void StoreRepair::note(FileState files, const std::string& reason) {
  has_fault_recurred_ = true;
  if (const StoreCondition known = condition(); known.files >= files || known.is_outvoted()) {
    return;
  }
  update([files](StoreCondition& condition) { condition.files = files; });
  fault_date_ = date_now();
  fault_reason_ = reason;
  if (files == FileState::kReadError) {
    log_.error("the disk of the store reports an error", {{"error", reason}});
  } else {
    log_.error("the store is damaged", {{"error", reason}});
  }
}

void StoreRepair::on_outvoted(const std::string& why) {
  if (!condition().is_outvoted()) {
    update([](StoreCondition& condition) { condition.agreement = Agreement::kOutvoted; });
    fault_date_ = date_now();
    fault_reason_ = why;
  }
}

bool StoreRepair::on_store_change(const kv::Store& store) {
  const MutexLock lock{mutex_};
  condition_.is_copy = !store.copied_at().empty();
  const Agreement now = store.disputed_at().empty() ? Agreement::kAgreed : Agreement::kDisputed;
  return !condition_.is_outvoted() && std::exchange(condition_.agreement, now) != now;
}

// The marker of an outvoted store stays until the store is set aside.
Result<void> StoreRepair::record_dispute() {
  const StoreCondition now = condition();
  if (now.is_outvoted() || now.is_disputed() == is_dispute_recorded_) {
    return {};
  }
  const std::string& node = config_.node_directory;
  QUORATE_RETURN_IF_ERROR(now.is_disputed()
                              ? write_marker(env_.files(), node, marker::kStoreDisputed, "")
                              : remove_marker(env_.files(), node, marker::kStoreDisputed));
  is_dispute_recorded_ = now.is_disputed();
  return {};
}

void StoreRepair::retry_read() {
  const StoreCondition now = condition();
  if (now.files == FileState::kReadable || now.files == FileState::kCorrupt || now.is_outvoted()) {
    return;
  }
  if (!is_still_unreadable(env_.files(), config_.store_directory, fault_reason_)) {
    log_.info("the store is readable again");
    forget_fault();
  } else if (date_now() - fault_date_ >= kMaxReadErrorSeconds) {
    update([](StoreCondition& condition) { condition.files = FileState::kUnreadable; });
  }
}

// If the marker cannot be removed, the next start examines the fault again.
void StoreRepair::forget_fault() {
  update([](StoreCondition& condition) { condition.files = FileState::kReadable; });
  was_damaged_at_start_ = false;
  if (std::exchange(is_fault_recorded_, false)) {
    static_cast<void>(remove_marker(env_.files(), config_.node_directory, marker::kStoreFault));
  }
}

// Uses the date of the fault instead of the present one, so that waiting does not permit a repair.
Result<void> StoreRepair::check_can_set_aside() {
  if (!condition().may_be_set_aside()) {
    return invalid(
        fmt::format("the store is disputed: it has differed from another member's, so it may have "
                    "the only copy of some writes. Start the other members, so that a majority "
                    "decides. Or stop this member, "
                    "and move {} to a safe place",
                    config_.store_directory));
  }
  const auto history = read_repair_history(env_.files(), config_);
  QUORATE_RETURN_IF_ERROR(history);
  const auto recent = std::ranges::count_if(*history, [&](const Repair& each) {
    return each.kind == RepairKind::kStore && each != as_repair() &&
           each.date > fault_date_ - kSecondsPerDay;
  });
  if (recent >= kMaxRepairsPerDay) {
    return invalid(fmt::format(
        "this member has already replaced its store {} times within a day, so check the disk and "
        "the memory of its host. To permit another repair, delete the file {}",
        recent, repair_history_path(config_)));
  }
  const auto free = env_.files().free_bytes(env::parent_of(config_.store_directory));
  QUORATE_RETURN_IF_ERROR(free);
  if (const std::uint64_t needed = bytes_in(env_.files(), config_.store_directory);
      needed > *free) {
    return invalid(fmt::format(
        "not enough disk space for a new store beside the old one, which may have the only copy of "
        "some writes. Free {} bytes, or stop this member and move {} to another disk",
        needed, config_.store_directory));
  }
  return {};
}

// The dispute comes first, because a start would delete a damaged store without it.
Result<void> StoreRepair::record_fault() {
  QUORATE_RETURN_IF_ERROR(record_dispute());
  const std::string_view name = fault_name(condition());
  if (name.empty()) {
    return {};
  }
  is_fault_recorded_ = true;
  return write_marker(env_.files(), config_.node_directory, marker::kStoreFault,
                      fmt::format("{} {} {}", fault_date_, name, fault_reason_));
}

// Recorded damage that has not recurred may have been a passing error, for example of the memory.
void StoreRepair::on_caught_up() {
  const StoreCondition before = condition();
  if (before.files == FileState::kCorrupt && !before.is_outvoted() && !has_fault_recurred_) {
    forget_fault();
  }
  if (!before.is_rebuilding) {
    return;
  }
  update([](StoreCondition& condition) { condition.is_rebuilding = false; });
  for (const Result<void>& done :
       {delete_damaged_stores(env_.files(), config_),
        remove_marker(env_.files(), config_.node_directory, marker::kStoreRepair)}) {
    if (!done) {
      log_.warn("a file of the finished repair cannot be deleted",
                {{"error", done.error().message}});
    }
  }
  log_.info("the store is repaired");
}

std::vector<std::string> StoreRepair::quarantined_stores() {
  if (!may_have_quarantined_stores_) {
    return {};
  }
  const auto folders = old_stores(env_.files(), config_, kQuarantinedPrefix);
  may_have_quarantined_stores_ = !folders || !folders->empty();
  return folders.value_or(std::vector<std::string>{});
}

std::int64_t StoreRepair::date_now() const {
  return env_.wall_clock().time_since_epoch() / std::chrono::seconds{1};
}

// Every user may read the history, so it contains no paths.
Repair StoreRepair::as_repair() const {
  const StoreCondition now = condition();
  QUORATE_ASSERT(now.needs_replacement());
  if (now.is_outvoted()) {
    return {RepairKind::kStore, fault_date_, fault_reason_};
  }
  return {RepairKind::kStore, fault_date_,
          now.files == FileState::kCorrupt
              ? "A file of the store is damaged."
              : "A file of the store has been unreadable for a minute."};
}

}  // namespace quorate::server
