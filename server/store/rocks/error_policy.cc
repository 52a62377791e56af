#include "server/store/rocks/error_policy.h"

#include <rocksdb/env.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/store/rocks/table_files.h"

namespace quorate::kv {
namespace {

using rocksdb::IOStatus;

constexpr std::chrono::milliseconds kFullDiskPause{50};

// Replaces the file system of an environment, and keeps its threads and its clock.
class EnvWithFileSystem final : public rocksdb::EnvWrapper {
 public:
  EnvWithFileSystem(rocksdb::Env& base, std::shared_ptr<rocksdb::FileSystem> files)
      : EnvWrapper(&base) {
    file_system_ = std::move(files);
    system_clock_ = base.GetSystemClock();
  }
};

}  // namespace

// A failed sync is not repeated, because the kernel may have dropped the data.
class ErrorPolicy::WaitingFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  WaitingFile(ErrorPolicy& policy, std::unique_ptr<FSWritableFile> file)
      : FSWritableFileOwnerWrapper(std::move(file)), policy_(policy) {}

  // Writes at a position, because a failed attempt may have written a part of the data.
  IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                  rocksdb::IODebugContext* debug) override {
    const std::uint64_t offset = std::exchange(size_, size_ + data.size());
    return policy_.wait_for_room(
        [&] { return target()->PositionedAppend(data, offset, options, debug); });
  }
  IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                  const rocksdb::DataVerificationInfo& /*checksum*/,
                  rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }

 private:
  ErrorPolicy& policy_;
  std::uint64_t size_ = 0;
};

class ErrorPolicy::WaitingFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  WaitingFileSystem(ErrorPolicy& policy, const std::shared_ptr<FileSystem>& base)
      : FileSystemWrapper(base), policy_(policy) {}

  [[nodiscard]] const char* Name() const override { return "WaitingFileSystem"; }

  // Compactions and checkpoints do not wait, because their files may be what fills the disk.
  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file,
                           rocksdb::IODebugContext* debug) override {
    const auto create = [&] { return target()->NewWritableFile(path, options, file, debug); };
    MutexLock lock{policy_.mutex_};
    const bool is_compaction = path == policy_.compaction_output_;
    if (is_compaction && policy_.postpones_compaction_) {
      return IOStatus::NoSpace(path);
    }
    lock.unlock();
    if (is_compaction || !is_in_database(path)) {
      return create();
    }
    IOStatus status = policy_.wait_for_room(create);
    if (status.ok()) {
      *file = std::make_unique<WaitingFile>(policy_, std::move(*file));
    }
    return status;
  }

  IOStatus RenameFile(const std::string& from, const std::string& to,
                      const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    const auto rename = [&] { return target()->RenameFile(from, to, options, debug); };
    return is_in_database(to) ? policy_.wait_for_room(rename) : rename();
  }

 private:
  [[nodiscard]] bool is_in_database(const std::string& path) const {
    return path.starts_with(policy_.folder_ + "/");
  }

  ErrorPolicy& policy_;
};

ErrorPolicy::ErrorPolicy(std::string folder, rocksdb::Env& base, std::stop_token stop_token,
                         Callbacks callbacks)
    : folder_(std::move(folder)),
      stop_token_(std::move(stop_token)),
      callbacks_(std::move(callbacks)),
      env_(std::make_unique<EnvWithFileSystem>(
          base,
          std::make_shared<WaitingFileSystem>(*this, with_table_files(base.GetFileSystem())))) {}

// A snapshot can replace a database that has stopped its writes.
ErrorPolicy::~ErrorPolicy() {
  const MutexLock lock{mutex_};
  stopped_.clear();
  report_disk();
}

IOStatus ErrorPolicy::wait_for_room(absl::FunctionRef<IOStatus()> write) {
  IOStatus status = write();
  if (!status.IsNoSpace() || !waits_) {
    return status;
  }
  MutexLock lock{mutex_};
  ++waiting_writes_;
  report_disk();
  while (status.IsNoSpace() && !stop_token_.stop_requested()) {
    pause_.wait_for(lock, stop_token_, kFullDiskPause, [] { return false; });
    lock.unlock();
    status = write();
    lock.lock();
  }
  --waiting_writes_;
  report_disk();
  return status;
}

// Reports nothing while the process ends, because writes then give up although the disk is full.
void ErrorPolicy::report_disk() {
  const bool waits_for_compaction =
      std::ranges::find_first_of(stopped_, without_room_) != stopped_.end();
  const bool is_full = waiting_writes_ > 0 || waits_for_compaction;
  if (std::exchange(is_reported_full_, is_full) != is_full && !stop_token_.stop_requested()) {
    callbacks_.on_disk_full(is_full);
  }
}

// RocksDB repeats a failed compaction each second. This function lets it fail at once until a copy
// of its input fits. Otherwise, it would take the room of the Raft log again and again.
void ErrorPolicy::OnCompactionBegin(rocksdb::DB* /*database*/,
                                    const rocksdb::CompactionJobInfo& compaction) {
  MutexLock lock{mutex_};
  postpones_compaction_ = false;
  if (!without_room_.contains(compaction.cf_name) ||
      compaction.compaction_reason == rocksdb::CompactionReason::kManualCompaction) {
    return;
  }
  lock.unlock();
  std::uint64_t needed = 0;
  for (const std::string& path : compaction.input_files) {
    std::uint64_t size = 0;
    needed += env_->GetFileSize(path, &size).ok() ? size : 0;
  }
  std::uint64_t free = 0;
  const bool is_known = env_->GetFreeSpace(folder_, &free).ok();
  lock.lock();
  postpones_compaction_ = is_known && free < needed;
}

void ErrorPolicy::OnCompactionCompleted(rocksdb::DB* /*database*/,
                                        const rocksdb::CompactionJobInfo& compaction) {
  const MutexLock lock{mutex_};
  if (compaction.status.IsNoSpace()) {
    without_room_.insert(compaction.cf_name);
  } else {
    without_room_.erase(compaction.cf_name);
  }
  report_disk();
}

void ErrorPolicy::OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& table) {
  if (table.reason == rocksdb::TableFileCreationReason::kCompaction) {
    const MutexLock lock{mutex_};
    compaction_output_ = table.file_path;
  }
}

void ErrorPolicy::OnStallConditionsChanged(const rocksdb::WriteStallInfo& stall) {
  const MutexLock lock{mutex_};
  if (stall.condition.cur == rocksdb::WriteStallCondition::kStopped) {
    stopped_.insert(stall.cf_name);
  } else {
    stopped_.erase(stall.cf_name);
  }
  report_disk();
}

// RocksDB reports a failed write of the manifest with another reason, also in a compaction.
void ErrorPolicy::OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) {
  const bool may_continue =
      reason == rocksdb::BackgroundErrorReason::kCompaction && !stop_token_.stop_requested();
  if (may_continue && error->IsNoSpace()) {
    *error = {};
  } else if (may_continue && error->IsCorruption()) {
    has_damaged_compaction_ = true;
    callbacks_.on_damage(std::exchange(*error, {}));
  } else {
    *error = {*error, rocksdb::Status::kFatalError};
  }
}

void ErrorPolicy::OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason /*reason*/,
                                       rocksdb::Status /*error*/, bool* recovers) {
  *recovers = false;
}

}  // namespace quorate::kv
