#include "server/member/store_repair.h"

#include <algorithm>
#include <array>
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

using FaultKind = StoreFault::Kind;

// A file counts as damaged if it has been unreadable for this many seconds.
constexpr std::int64_t kMaxReadErrorSeconds = 60;
// A member that has replaced its store this often within a day needs an operator for the next time.
constexpr std::int64_t kMaxRepairsPerDay = 3;
constexpr std::int64_t kSecondsPerDay = 86'400;

constexpr std::array<std::string_view, 3> kFaultNames{"unreadable", "damaged", "outvoted"};
constexpr std::string_view kDamagedPrefix = "store.damaged";
constexpr std::string_view kOutvotedPrefix = "store.outvoted-";

// The marker of a fault contains its date, its kind and its reason, separated by spaces. An invalid
// one is ignored, because the member finds a lasting fault again.
std::optional<StoreFault> recorded_fault(const Markers& markers) {
  if (!markers.contains(marker::kStoreFault)) {
    return std::nullopt;
  }
  const std::vector<std::string> fields =
      absl::StrSplit(markers.at(marker::kStoreFault), absl::MaxSplits(' ', 2));
  if (fields.size() != 3) {
    return std::nullopt;
  }
  const auto date = parse_integer<std::int64_t>(fields[0]);
  const auto* const kind = std::ranges::find(kFaultNames, fields[1]);
  if (!date || kind == kFaultNames.end()) {
    return std::nullopt;
  }
  return StoreFault{static_cast<FaultKind>(kind - kFaultNames.begin()), *date, fields[2]};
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

// Returns whether the disk still fails to list the store, or to read a file that `error` names. It
// compares only the last part of the path, because a checkpoint has hard links to the same tables.
bool is_still_unreadable(env::Files& files, const std::string& store, const std::string& error) {
  std::vector<std::string> paths;
  if (const auto listed = list_files(files, store, paths);
      !listed && kv::is_disk_error(listed.error())) {
    return true;
  }
  return std::ranges::any_of(paths, [&](const std::string& path) {
    if (error.find(path.substr(path.rfind('/'))) == std::string::npos) {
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
  if (std::ranges::count(opened->groups, kStoreGroup) > 0) {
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

// ---- Before the runtime is open

Result<void> StoreRepair::inspect(LocalState& local, const wal::WalOptions& options) {
  is_under_repair_ = local.markers.contains(marker::kStoreRepair);
  is_fault_recorded_ = local.markers.contains(marker::kStoreFault);
  fault_ = recorded_fault(local.markers);
  retry_read();
  local.store.is_outvoted = fault_ && fault_->kind == FaultKind::kOutvoted;
  if (health() != StoreHealth::kDamaged) {
    return {};
  }
  was_damaged_at_start_ = true;
  if (const auto possible = check_can_set_aside(); !possible) {
    local.store.obstacle = possible.error().message;
  }
  local.store.is_damaged = !local.store.is_outvoted;
  const auto log = inspect_log(env_.files(), config_.node_directory, options,
                               /*verifies_snapshot=*/local.store.is_damaged);
  QUORATE_RETURN_IF_ERROR(log);
  local.configuration = log->configuration;
  local.store.has_own_copy = log->can_rebuild_store;
  local.store.snapshot = log->snapshot;
  return {};
}

// The member's own snapshots repeat a difference, and contain nothing that the outvoted store
// lacks.
Result<void> StoreRepair::set_store_aside() {
  QUORATE_ASSERT(health() == StoreHealth::kDamaged && is_fault_recorded_);
  env::Files& files = env_.files();
  const std::string& node = config_.node_directory;
  const auto lock = wal::DataDirectory::open(files, node, config_.cluster, config_.self);
  QUORATE_RETURN_IF_ERROR(lock);
  QUORATE_RETURN_IF_ERROR(add_to_repair_history(files, config_, as_repair()));
  QUORATE_RETURN_IF_ERROR(write_marker(files, node, marker::kStoreRepair, ""));
  std::string name{kDamagedPrefix};
  if (fault_->kind == FaultKind::kOutvoted) {
    name = fmt::format("{}{}", kOutvotedPrefix, fault_->date);
    QUORATE_RETURN_IF_ERROR(discard_folder(files, lock->snapshots()));
  }
  const std::string member = env::parent_of(config_.store_directory);
  const std::string aside = unused_path(files, env::join(member, name));
  if (files.exists(config_.store_directory)) {
    QUORATE_RETURN_IF_ERROR(files.rename(config_.store_directory, aside));
  }
  QUORATE_RETURN_IF_ERROR(files.sync_directory(member));
  QUORATE_RETURN_IF_ERROR(remove_marker(files, node, marker::kStoreFault));
  log_.warn("this member has set its store aside, and builds a new one",
            {{"reason", fault_->reason}, {"old-store", aside}});
  fault_.reset();
  is_fault_recorded_ = was_damaged_at_start_ = false;
  is_under_repair_ = true;
  return {};
}

Result<void> check_has_store(env::Files& files, const std::string& node_directory) {
  const auto markers = read_markers(files, node_directory);
  QUORATE_RETURN_IF_ERROR(markers);
  if (recorded_fault(*markers).value_or(StoreFault{}).kind == FaultKind::kOutvoted) {
    return invalid(
        "the store of this member is outvoted. Force another member, or restore the snapshot that "
        "`quorate snapshot extract` writes from this store");
  }
  if (!markers->contains(marker::kStoreRepair)) {
    return {};
  }
  const auto log = inspect_log(files, node_directory, {}, /*verifies_snapshot=*/true);
  QUORATE_RETURN_IF_ERROR(log);
  if (!log->can_rebuild_store) {
    return invalid(
        "this member is replacing its store, and needs a copy from the others. Force another "
        "member, or first return to the old store (docs/server/troubleshooting.md)");
  }
  return {};
}

// ---- While the member runs

void StoreRepair::on_error(const Error& error) {
  if (error.code == ErrorCode::kCorrupt) {
    note(FaultKind::kDamaged, error.message);
  } else if (kv::is_disk_error(error)) {
    note(FaultKind::kReadError, error.message);
  }
}

void StoreRepair::on_outvoted(const std::string& why) { note(FaultKind::kOutvoted, why); }

// Keeps the date of the first fault, unless the new one is more serious.
void StoreRepair::note(FaultKind kind, const std::string& reason) {
  has_fault_recurred_ = true;
  if (fault_ && fault_->kind >= kind) {
    return;
  }
  fault_ = StoreFault{kind, date_now(), reason};
  if (kind == FaultKind::kReadError) {
    log_.error("the disk of the store reports an error", {{"error", reason}});
  } else if (kind == FaultKind::kDamaged) {
    log_.error("the store is damaged", {{"error", reason}});
  }
}

void StoreRepair::retry_read() {
  if (fault_ && fault_->kind == FaultKind::kReadError &&
      !is_still_unreadable(env_.files(), config_.store_directory, fault_->reason)) {
    log_.info("the store is readable again");
    forget_fault();
  }
}

// If the marker cannot be removed, the next start examines the fault again.
void StoreRepair::forget_fault() {
  fault_.reset();
  was_damaged_at_start_ = false;
  if (std::exchange(is_fault_recorded_, false)) {
    static_cast<void>(remove_marker(env_.files(), config_.node_directory, marker::kStoreFault));
  }
}

// Uses the date of the fault instead of the present one, so that waiting does not permit a repair.
Result<void> StoreRepair::check_can_set_aside() {
  QUORATE_ASSERT(fault_.has_value());
  const auto history = read_repair_history(env_.files(), config_);
  QUORATE_RETURN_IF_ERROR(history);
  const auto recent = std::ranges::count_if(*history, [&](const Repair& each) {
    return each.kind == RepairKind::kStore && each != as_repair() &&
           each.date > fault_->date - kSecondsPerDay;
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
        "the disk has no room for a new store beside the old one, which may have the only copy of "
        "some writes. Free {} bytes, or stop this member and move {} to another disk",
        needed, config_.store_directory));
  }
  return {};
}

Result<void> StoreRepair::record_fault() {
  if (!fault_) {
    return {};
  }
  is_fault_recorded_ = true;
  const std::string_view kind = kFaultNames.at(static_cast<std::size_t>(fault_->kind));
  return write_marker(env_.files(), config_.node_directory, marker::kStoreFault,
                      fmt::format("{} {} {}", fault_->date, kind, fault_->reason));
}

// Recorded damage that has not recurred may have been a passing error, for example of the memory.
void StoreRepair::on_caught_up() {
  if (fault_ && fault_->kind == FaultKind::kDamaged && !has_fault_recurred_) {
    forget_fault();
  }
  if (!std::exchange(is_under_repair_, false)) {
    return;
  }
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

StoreHealth StoreRepair::health() const {
  if (!fault_) {
    return StoreHealth::kIntact;
  }
  const bool may_pass =
      fault_->kind == FaultKind::kReadError && date_now() - fault_->date < kMaxReadErrorSeconds;
  return may_pass ? StoreHealth::kReadError : StoreHealth::kDamaged;
}

std::vector<std::string> StoreRepair::outvoted_stores() {
  if (!may_have_outvoted_stores_) {
    return {};
  }
  const auto folders = old_stores(env_.files(), config_, kOutvotedPrefix);
  may_have_outvoted_stores_ = !folders || !folders->empty();
  return folders.value_or(std::vector<std::string>{});
}

std::int64_t StoreRepair::date_now() const {
  return env_.wall_clock().time_since_epoch() / std::chrono::seconds{1};
}

// Every user may read the history, so it contains no paths.
Repair StoreRepair::as_repair() const {
  QUORATE_ASSERT(fault_.has_value());
  Repair repair{RepairKind::kStore, fault_->date, fault_->reason};
  if (fault_->kind == FaultKind::kReadError) {
    repair.reason = "A file of the store has been unreadable for a minute.";
  } else if (fault_->kind == FaultKind::kDamaged) {
    repair.reason = "A file of the store is damaged.";
  }
  return repair;
}

}  // namespace quorate::server
