#include "server/member/store_repair.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "server/cluster/backend.h"
#include "server/member/repair_history.h"
#include "wal/data_directory.h"

namespace quorate::server {
namespace {

// A member that has replaced its store this often within a day needs an operator for the next time.
constexpr std::int64_t kMaxRepairsPerDay = 3;
constexpr std::int64_t kSecondsPerDay = 86'400;

// This file in the store contains the line of the repair, and then `kExpendable` or nothing.
constexpr std::string_view kRejectionFile = "rejected";
constexpr std::string_view kExpendable = "\nexpendable";

struct Rejection {
  Repair repair;
  bool is_expendable = false;
};

std::string aside_of(const std::string& folder) { return folder + ".rejected"; }
std::string trash_beside(const std::string& folder) {
  return env::join(env::parent_of(folder), "trash");
}
std::string own_snapshots(const ServerConfig& config) {
  return wal::DataDirectory::snapshots_of(config.node_directory);
}

Result<wal::DataDirectory> lock_node_directory(env::Files& files, const ServerConfig& config) {
  return wal::DataDirectory::open(files, config.node_directory, config.cluster, config.self);
}

// A file with an invalid content also rejects the store.
Result<Rejection> read_rejection(env::Files& files, const std::string& store) {
  constexpr std::uint64_t kMaxRejectionBytes = 1U << 16U;
  const auto text = env::read_all(files, env::join(store, kRejectionFile), kMaxRejectionBytes);
  QUORATE_RETURN_IF_ERROR(text);
  return Rejection{parse_repair(text->substr(0, text->find('\n'))).value_or(Repair{}),
                   text->ends_with(kExpendable)};
}

Result<void> rename_durably(env::Files& files, const std::string& from, const std::string& to) {
  QUORATE_RETURN_IF_ERROR(files.rename(from, to));
  return files.sync_directory(env::parent_of(to));
}

// Deletes a folder, so that a crash leaves either all of it or nothing under its name.
Result<void> discard_folder(env::Files& files, const std::string& folder) {
  QUORATE_RETURN_IF_ERROR(env::remove_all(files, trash_beside(folder)));
  if (files.exists(folder)) {
    QUORATE_RETURN_IF_ERROR(rename_durably(files, folder, trash_beside(folder)));
  }
  return env::remove_all(files, trash_beside(folder));
}

// If an unfinished repair has set a folder aside already, that one is the original and stays.
Result<void> set_aside(env::Files& files, const std::string& folder) {
  if (files.exists(aside_of(folder))) {
    return discard_folder(files, folder);
  }
  return rename_durably(files, folder, aside_of(folder));
}

// Uses the date of the rejection instead of the present one, so that waiting does not end the stop.
Result<void> check_recurrence(env::Files& files, const ServerConfig& config, const Repair& repair) {
  const auto history = read_repair_history(files, config);
  QUORATE_RETURN_IF_ERROR(history);
  const auto recent = std::ranges::count_if(*history, [&](const Repair& each) {
    return each.kind == RepairKind::kStore && each != repair &&
           each.date > repair.date - kSecondsPerDay;
  });
  if (recent < kMaxRepairsPerDay) {
    return {};
  }
  return corrupt(fmt::format(
      "this member does not use its store. {} It has already replaced its store {} times within a "
      "day, so check the disk and the memory of its host. To permit another repair, delete the "
      "file {}, and start the member again",
      repair.reason, recent, repair_history_path(config)));
}

// Moves the snapshots first. They are copies of the store, so the runtime must not restore them.
Result<void> begin_store_repair(env::Files& files, const ServerConfig& config) {
  const auto lock = lock_node_directory(files, config);
  QUORATE_RETURN_IF_ERROR(lock);
  const auto rejection = read_rejection(files, config.store_directory);
  QUORATE_RETURN_IF_ERROR(rejection);
  QUORATE_RETURN_IF_ERROR(check_recurrence(files, config, rejection->repair));
  QUORATE_RETURN_IF_ERROR(add_to_repair_history(files, config, rejection->repair));
  QUORATE_RETURN_IF_ERROR(set_aside(files, own_snapshots(config)));
  return set_aside(files, config.store_directory);
}

// Frees the space of the old store. Its folder stays, because it marks the unfinished repair.
Result<void> delete_old_data(env::Files& files, const ServerConfig& config) {
  QUORATE_RETURN_IF_ERROR(discard_folder(files, aside_of(own_snapshots(config))));
  const std::string old_store = aside_of(config.store_directory);
  const auto entries = files.list(old_store);
  QUORATE_RETURN_IF_ERROR(entries);
  for (const env::DirectoryEntry& entry : *entries) {
    const std::string path = env::join(old_store, entry.name);
    if (entry.name != kRejectionFile) {
      QUORATE_RETURN_IF_ERROR(entry.directory ? env::remove_all(files, path) : files.remove(path));
    }
  }
  return {};
}

}  // namespace

Result<bool> has_other_voters(env::Files& files, const ServerConfig& config,
                              const wal::WalOptions& options) {
  auto directory = lock_node_directory(files, config);
  QUORATE_RETURN_IF_ERROR(directory);
  const auto opened = wal::Wal::open(files, std::move(*directory), options);
  QUORATE_RETURN_IF_ERROR(opened);
  const auto outline = opened->wal->outline(kStoreGroup);
  QUORATE_RETURN_IF_ERROR(outline);
  if (outline->configurations.empty()) {
    return false;
  }
  const Configuration& latest = outline->configurations.rbegin()->second;
  return std::ranges::any_of(latest.voters, [&](NodeId voter) { return voter != config.self; });
}

Result<void> reject_store(env::Files& files, const ServerConfig& config, const Repair& repair,
                          bool is_expendable) {
  return env::replace(files, env::join(config.store_directory, kRejectionFile),
                      line_of(repair).append(is_expendable ? kExpendable : ""));
}

Result<void> set_rejected_store_aside(env::Files& files, const ServerConfig& config, Logger& log) {
  for (const std::string& folder : {config.store_directory, own_snapshots(config)}) {
    QUORATE_RETURN_IF_ERROR(env::remove_all(files, trash_beside(folder)));
  }
  if (files.exists(env::join(config.store_directory, kRejectionFile))) {
    QUORATE_RETURN_IF_ERROR(begin_store_repair(files, config));
  }
  if (!is_store_under_repair(files, config)) {
    return {};
  }
  const std::string old_store = aside_of(config.store_directory);
  log.warn("this member has set its store aside, and fetches the data from the other members",
           {{"old-store", old_store}});
  if (const auto old = read_rejection(files, old_store); old && old->is_expendable) {
    log.warn("the old store is deleted to make room; a healthy majority has its data");
    return delete_old_data(files, config);
  }
  return {};
}

bool is_store_under_repair(env::Files& files, const ServerConfig& config) {
  return files.exists(aside_of(config.store_directory));
}

Result<void> finish_store_repair(env::Files& files, const ServerConfig& config) {
  QUORATE_RETURN_IF_ERROR(discard_folder(files, aside_of(own_snapshots(config))));
  return discard_folder(files, aside_of(config.store_directory));
}

}  // namespace quorate::server
