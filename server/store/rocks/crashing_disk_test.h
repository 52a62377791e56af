// CrashingDisk: a file system for RocksDB that records what a crash would leave.
//
// It passes all calls except syncs to the real file system. After each change of a manifest, it
// copies the live state of a RocksEngine twice: as the end of the process would leave it, and as a
// power failure would. Files that RocksDB has not written itself count as synced.
#pragma once

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <utility>

namespace quorate::kv {

// The contents of the files in a folder, by their names.
using FolderImage = std::map<std::string, std::string>;

inline FolderImage image_of(const std::filesystem::path& folder) {
  FolderImage image;
  for (const auto& entry : std::filesystem::directory_iterator{folder}) {
    std::ostringstream content;
    content << std::ifstream{entry.path(), std::ios::binary}.rdbuf();
    image[entry.path().filename()] = std::move(content).str();
  }
  return image;
}

class CrashingDisk final : public rocksdb::FileSystemWrapper {
 public:
  using IOStatus = rocksdb::IOStatus;
  using IOOptions = rocksdb::IOOptions;
  using Debug = rocksdb::IODebugContext;

  // `store` is the folder of the engine whose crashes are recorded. It need not exist.
  explicit CrashingDisk(std::filesystem::path store)
      : FileSystemWrapper(Default()), store_(std::move(store)) {}

  // Makes the next `writes` writes fail after half of their bytes.
  void fill(int writes) { failing_writes_ = writes; }
  // Lets the disk have room only for tables up to this size.
  void limit_tables(std::size_t bytes) { room_ = bytes; }
  [[nodiscard]] int failed_writes() const { return failed_writes_; }
  // Notes that the store has reported this position as durable.
  void promise(std::size_t position) { promised_ = position; }
  // Returns the recorded images, each with the position that was promised at its time.
  std::map<FolderImage, std::size_t> take_images() {
    const std::scoped_lock lock{mutex_};
    return std::exchange(images_, {});
  }

  [[nodiscard]] const char* Name() const override { return "CrashingDisk"; }
  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file, Debug* debug) override {
    const std::scoped_lock lock{mutex_};
    IOStatus status = target()->NewWritableFile(path, options, file, debug);
    if (status.ok()) {
      *file = std::make_unique<File>(*this, path, std::move(*file));
      synced_bytes_[path] = 0;
      unsynced_names_.try_emplace(path);
    }
    return status;
  }
  IOStatus NewDirectory(const std::string& path, const IOOptions& /*options*/,
                        std::unique_ptr<rocksdb::FSDirectory>* folder, Debug* /*debug*/) override {
    *folder = std::make_unique<Folder>(*this, path);
    return {};
  }
  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      Debug* debug) override {
    const std::scoped_lock lock{mutex_};
    std::string replaced;
    const bool replaces = rocksdb::ReadFileToString(target(), to, &replaced).ok();
    unsynced_names_.try_emplace(to, replaces ? std::optional{replaced} : std::nullopt);
    synced_bytes_[to] = synced_bytes_[from];
    IOStatus status = target()->RenameFile(from, to, options, debug);
    record_if_manifest(to);
    return status;
  }
  IOStatus GetFreeSpace(const std::string& /*path*/, const IOOptions& /*options*/,
                        std::uint64_t* free, Debug* /*debug*/) override {
    *free = room_;
    return {};
  }
  IOStatus DeleteFile(const std::string& path, const IOOptions& options, Debug* debug) override {
    const std::scoped_lock lock{mutex_};
    IOStatus status = target()->DeleteFile(path, options, debug);
    record_if_manifest(path);
    return status;
  }

 private:
  class File final : public rocksdb::FSWritableFileOwnerWrapper {
   public:
    File(CrashingDisk& disk, std::string path, std::unique_ptr<FSWritableFile> file)
        : FSWritableFileOwnerWrapper(std::move(file)), disk_(disk), path_(std::move(path)) {}

    using FSWritableFileOwnerWrapper::Append;
    using FSWritableFileOwnerWrapper::PositionedAppend;
    IOStatus Append(const rocksdb::Slice& data, const IOOptions& options, Debug* debug) override {
      return PositionedAppend(data, GetFileSize(options, debug), options, debug);
    }
    IOStatus PositionedAppend(const rocksdb::Slice& data, std::uint64_t offset,
                              const IOOptions& options, Debug* debug) override {
      const std::scoped_lock lock{disk_.mutex_};
      const bool fails = disk_.failing_writes_ > 0 ||
                         (path_.ends_with(".sst") && offset + data.size() > disk_.room_);
      IOStatus status = target()->PositionedAppend(
          {data.data(), fails ? data.size() / 2 : data.size()}, offset, options, debug);
      if (fails) {
        --disk_.failing_writes_;
        ++disk_.failed_writes_;
        status = IOStatus::NoSpace(path_);
        status.SetRetryable(true);  // like the real file system
      }
      disk_.record_if_manifest(path_);
      return status;
    }
    IOStatus Sync(const IOOptions& options, Debug* debug) override {
      const std::scoped_lock lock{disk_.mutex_};
      disk_.synced_bytes_[path_] = GetFileSize(options, debug);
      disk_.record_if_manifest(path_);
      return {};
    }
    IOStatus Fsync(const IOOptions& options, Debug* debug) override { return Sync(options, debug); }

   private:
    CrashingDisk& disk_;
    const std::string path_;
  };

  class Folder final : public rocksdb::FSDirectory {
   public:
    Folder(CrashingDisk& disk, const std::string& path) : disk_(disk), prefix_(path + "/") {}

    IOStatus Fsync(const IOOptions& /*options*/, Debug* /*debug*/) override {
      const std::scoped_lock lock{disk_.mutex_};
      std::erase_if(disk_.unsynced_names_,
                    [this](const auto& name) { return name.first.starts_with(prefix_); });
      return {};
    }
    IOStatus Close(const IOOptions& /*options*/, Debug* /*debug*/) override { return {}; }

   private:
    CrashingDisk& disk_;
    const std::string prefix_;
  };

  // Records both images if the path is that of a manifest, or of the file that names the manifest.
  void record_if_manifest(const std::string& path) {
    if (path.find("/MANIFEST") == std::string::npos && !path.ends_with("/CURRENT")) {
      return;
    }
    const std::size_t promised = promised_;
    std::string live;
    if (!(std::ifstream{store_ / "live"} >> live)) {
      return;
    }
    FolderImage written = image_of(store_ / live);
    FolderImage synced;
    for (const auto& [name, content] : written) {
      const std::string file = store_ / live / name;
      if (const auto old = unsynced_names_.find(file); old == unsynced_names_.end()) {
        synced[name] = content.substr(0, synced_bytes_.try_emplace(file, SIZE_MAX).first->second);
      } else if (old->second) {
        synced[name] = *old->second;
      }
    }
    images_[std::move(written)] = promised;
    images_[std::move(synced)] = promised;
  }

  const std::filesystem::path store_;
  std::atomic<int> failing_writes_ = 0;
  std::atomic<std::size_t> room_ = SIZE_MAX;
  std::atomic<int> failed_writes_ = 0;
  std::atomic<std::size_t> promised_ = 0;
  std::mutex mutex_;  // no file changes while an image is recorded
  std::map<std::string, std::size_t> synced_bytes_;
  // The paths that were created since the last sync of their folder, with the content that they
  // had.
  std::map<std::string, std::optional<std::string>> unsynced_names_;
  std::map<FolderImage, std::size_t> images_;
};

// Shortens RocksDB's pauses after an error.
class ImpatientEnv final : public rocksdb::EnvWrapper {
 public:
  explicit ImpatientEnv(const std::shared_ptr<CrashingDisk>& disk)
      : EnvWrapper(rocksdb::NewCompositeEnv(disk)) {
    file_system_ = disk;
  }

  void SleepForMicroseconds(int micros) override { target()->SleepForMicroseconds(micros / 100); }
};

}  // namespace quorate::kv
