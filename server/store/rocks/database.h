// Database: one RocksDB database. RocksEngine has two of them while it installs a snapshot.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/write_batch.h>

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "env/files.h"
#include "env/mutex.h"
#include "server/store/storage_engine.h"

namespace quorate::kv {

// Memory limits, and the behaviour when the disk is full.
struct RocksOptions {
  // The size of a write buffer. Each column family has up to three.
  std::size_t write_buffer_bytes = std::size_t{32} << 20U;
  std::size_t block_cache_bytes = std::size_t{32} << 20U;
  // Reading from a table that is not open is slow, because its index must be loaded first.
  int max_open_files = 512;
  // Called when the disk becomes full and writes start to wait, and again when there is space. It
  // can be called on any thread.
  std::function<void(bool full)> disk_is_full = [](bool /*full*/) {};
  // Called on any thread with each error of the live state: kCorrupt for a wrong checksum or a
  // missing file. The message names the file. After a failed read, the other tables stay readable.
  std::function<void(const Error&)> on_fault = [](const Error& /*error*/) {};
  // If true, writes to a full disk wait until there is space. If false, they fail.
  bool waits_for_room = true;
  // If true, files are written slowly and in small pieces, so that they do not delay the Raft log.
  bool throttles_flushes = true;
  // If true, the database opens although tables are damaged or missing. It must only be read.
  bool tolerates_damage = false;
  // The files in which the folder of the engine is pinned, or null.
  env::Files* pinned_in = nullptr;
  // RocksDB's interface to the operating system. Only the crash tests replace it.
  rocksdb::Env* env = rocksdb::Env::Default();
};

class Checkpointer;
class ErrorPolicy;
class FlushRate;

class Database {
 public:
  // Opens the database in `folder`, or creates it. If `verify` is true, the database must exist,
  // and all of its tables are checked first.
  static Result<std::unique_ptr<Database>> open(const std::string& folder,
                                                const RocksOptions& tuning, bool verify,
                                                const std::stop_token& stop_token);
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;
  // Does not flush. Deletes the folder if delete_on_close() was called.
  ~Database();

  // If the disk is full, write() and flush() wait until there is space, or until a stop is
  // requested through `stop_token`.
  Result<void> write(const EngineBatch& batch);
  Result<void> flush();
  // Switches the write buffers, which RocksDB then flushes at its usual rate.
  Result<void> begin_flush();
  // Returns the size of the current tables of changes.
  [[nodiscard]] std::uint64_t file_bytes() const;
  // Rewrites all files to free the space of removed keys. This takes long. Any thread may call it.
  Result<void> shrink(std::atomic<bool>& cancelled);
  // Begins to flush, and to create hard links in `folder` to the files with the current content.
  // Returns a function that waits for the result. Requires: `folder` does not exist.
  std::function<Result<void>()> checkpoint(const std::string& folder);
  // Verifies the tables of a checkpoint of the database in `folder`, except for those that are also
  // in the older checkpoint `known`. A checkpoint shares its files with the database, so kCorrupt
  // means that the database itself is damaged.
  static Result<void> verify_checkpoint(const std::string& checkpoint, const std::string& known,
                                        const std::string& folder,
                                        const std::stop_token& stop_token);
  Result<std::optional<Bytes>> get(const rocksdb::ReadOptions& options, std::string_view key) const;
  [[nodiscard]] std::optional<Bytes> get_cached(const rocksdb::ReadOptions& options,
                                                std::string_view key) const;
  Result<std::vector<std::optional<Bytes>>> get_many(rocksdb::ReadOptions options,
                                                     std::span<const std::string> keys) const;
  Result<void> scan(const rocksdb::ReadOptions& options, std::string_view from, std::string_view to,
                    EngineReader::Visit visit) const;
  [[nodiscard]] const rocksdb::Snapshot* get_snapshot() const { return database_->GetSnapshot(); }
  void release_snapshot(const rocksdb::Snapshot* snapshot) const {
    database_->ReleaseSnapshot(snapshot);
  }
  // Makes the destructor delete the folder.
  void delete_on_close() { deletes_folder_ = true; }

 private:
  Database(std::string folder, bool verified, const RocksOptions& tuning);
  [[nodiscard]] rocksdb::ColumnFamilyHandle* family_of(std::string_view key) const;
  // Returns the error, and reports it through RocksOptions::on_fault.
  Error failed(const char* what, const rocksdb::Status& status) const;
  rocksdb::Status compact_family(const rocksdb::CompactRangeOptions& options,
                                 rocksdb::ColumnFamilyHandle* family);
  void renew_oldest_snapshot();
  [[nodiscard]] std::vector<rocksdb::ColumnFamilyHandle*> families() const {
    return {default_family_, changes_family_, pages_family_};
  }
  Result<void> switch_and_flush(bool waits);
  void overlap_small_table(rocksdb::ColumnFamilyHandle* family) QUORATE_REQUIRES(write_mutex_);
  void protect_checkpoint();
  void append_cached(const rocksdb::ReadOptions& options, std::span<const std::string> keys,
                     std::vector<std::optional<Bytes>>& values) const;
  // Returns false if `visit` ended the scan.
  Result<bool> scan_family(rocksdb::ColumnFamilyHandle* family, rocksdb::ReadOptions options,
                           std::string_view from, std::string_view to,
                           EngineReader::Visit visit) const;

  std::string folder_;
  bool verified_;  // true for a staged snapshot, whose damage does not affect the live state
  std::function<void(const Error&)> on_fault_;
  // Held by each call that writes or that switches to new write buffers (see compact_family).
  Mutex write_mutex_;
  std::shared_ptr<ErrorPolicy> errors_;
  std::shared_ptr<FlushRate> flush_rate_;
  std::shared_ptr<Checkpointer> checkpointer_;
  std::size_t write_buffer_bytes_ = 0;
  // How many more bytes can be written before the last checkpoint must be complete.
  std::optional<std::size_t> checkpoint_headroom_;
  std::atomic<bool> deletes_folder_ = false;
  rocksdb::ColumnFamilyHandle* default_family_ = nullptr;
  rocksdb::ColumnFamilyHandle* changes_family_ = nullptr;
  rocksdb::ColumnFamilyHandle* pages_family_ = nullptr;
  std::unique_ptr<rocksdb::DB> database_;
  // RocksDB rewrites all older files when its oldest snapshot is released, usually without any
  // benefit. So the database always holds a snapshot that is older than any view, and renews it
  // only when changes are removed.
  const rocksdb::Snapshot* oldest_snapshot_ = nullptr;
  rocksdb::WriteBatch batch_;  // reused, to avoid allocations
};

}  // namespace quorate::kv
