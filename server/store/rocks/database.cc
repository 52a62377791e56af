#include "server/store/rocks/database.h"

#include <fmt/format.h>
#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/flush_block_policy.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdarg>
#include <cstring>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>
#include <vector>

#include "env/path_alias.h"
#include "server/store/record_format.h"
#include "server/store/rocks/checkpointer.h"
#include "server/store/rocks/error_policy.h"
#include "server/store/rocks/flush_rate.h"
#include "server/store/rocks/table_files.h"

namespace quorate::kv {
namespace {

constexpr const char* kChangesFamily = "changes";
constexpr const char* kPagesFamily = "summaries";
// An upper bound for the memory of an entry in a write buffer, apart from its key and value.
constexpr std::size_t kBufferBytesPerEntry = 64;
// MultiGet() keeps the block of each value in memory, so it gets only a few keys at a time.
constexpr std::size_t kKeysPerCall = 32;
// The blocks of a table are small, because a list reads a block for each of its values.
constexpr std::size_t kBlockBytes = std::size_t{4} << 10U;

rocksdb::Slice slice(std::string_view text) { return {text.data(), text.size()}; }
std::string_view text(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }

// Disables RocksDB's log file, because Debian's build of RocksDB ends the process if it cannot
// write a line to a full disk. All errors are also in the returned statuses.
class SilentLogger final : public rocksdb::Logger {
 public:
  using rocksdb::Logger::Logv;
  void Logv(const char* /*format*/, va_list /*arguments*/) override {}
};

// Ends a lock as soon as its own thread has begun to switch to new write buffers. At this point,
// RocksDB itself makes writers wait until all buffers are switched.
class UnlockAtSwitch final : public rocksdb::EventListener {
 public:
  static void set_lock_of_this_thread(std::optional<MutexLock>* lock) { lock_ = lock; }

  void OnMemTableSealed(const rocksdb::MemTableInfo& /*table*/) override {
    if (lock_ != nullptr) {
      lock_->reset();
    }
  }

 private:
  static inline thread_local std::optional<MutexLock>* lock_ = nullptr;
};

// Gives each large value its own block of a table. RocksDB would append it to the current block,
// and each read of a small value in this block would then read the large one, too.
class SeparateLargeValues final : public rocksdb::FlushBlockBySizePolicyFactory {
 public:
  [[nodiscard]] rocksdb::FlushBlockPolicy* NewFlushBlockPolicy(
      const rocksdb::BlockBasedTableOptions& options,
      const rocksdb::BlockBuilder& block) const override {
    return new Policy{FlushBlockBySizePolicyFactory::NewFlushBlockPolicy(options, block)};
  }

 private:
  class Policy final : public rocksdb::FlushBlockPolicy {
   public:
    explicit Policy(rocksdb::FlushBlockPolicy* by_size) : by_size_(by_size) {}

    // Returns whether this entry begins a new block. The first entry of a table must not.
    bool Update(const rocksdb::Slice& key, const rocksdb::Slice& value) override {
      const bool is_first = std::exchange(is_table_empty_, false);
      return by_size_->Update(key, value) || (value.size() > kBlockBytes && !is_first);
    }

   private:
    const std::unique_ptr<rocksdb::FlushBlockPolicy> by_size_;
    bool is_table_empty_ = true;
  };
};

rocksdb::WriteOptions without_log() {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  return options;
}

rocksdb::DBOptions database_options() {
  rocksdb::DBOptions options;
  options.info_log = std::make_shared<SilentLogger>();
  options.create_missing_column_families = true;
  options.atomic_flush = true;  // without RocksDB's WAL, this keeps the column families consistent
  options.avoid_flush_during_shutdown = true;
  options.allow_fallocate = false;  // even a tiny table would occupy up to 70 MB at first
  // One flush and one compaction run at a time. RocksDB 7.8 has several bugs with more (ADR 29).
  options.max_background_jobs = 2;
  options.max_bgerror_resume_count = 0;  // see ErrorPolicy
  // Otherwise, the last reader of a file or a write buffer would delete it, and delay the applier.
  options.avoid_unnecessary_blocking_io = true;
  options.max_manifest_file_size = std::size_t{2} << 20U;  // each checkpoint copies this file
  // New files are synced in small pieces, because the Raft log syncs to the same disk. So a sync of
  // the Raft log waits for at most one piece.
  options.bytes_per_sync = std::size_t{512} << 10U;
  options.strict_bytes_per_sync = true;
  return options;
}

rocksdb::ColumnFamilyOptions family_options(std::string_view family, const RocksOptions& tuning,
                                            const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::BlockBasedTableOptions table;
  if (family == kPagesFamily) {
    // The cleaner scans a few pages at a time on the applier. Each scan prefetches the pages of the
    // next ones, so that writes do not wait for the disk.
    table.num_file_reads_for_auto_readahead = 0;
    table.initial_auto_readahead_size = table.max_auto_readahead_size;
  }
  table.block_cache = cache;
  table.block_size = kBlockBytes;
  table.flush_block_policy_factory = std::make_shared<SeparateLargeValues>();
  // After a compaction, the tables with removals overlap all others. Filters let reads skip them.
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  table.format_version = 5;
  table.checksum = rocksdb::kXXH3;
  rocksdb::ColumnFamilyOptions options;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  options.write_buffer_size = tuning.write_buffer_bytes;
  options.max_write_buffer_number = 3;
  options.compression = rocksdb::kLZ4Compression;
  options.disable_auto_compactions = tuning.tolerates_damage;
  options.optimize_filters_for_hits = true;  // the last level needs no filters
  // This limit makes RocksDB put scattered removals into other tables than new changes. It then
  // rewrites an old table only when enough of it is removed.
  options.max_compaction_bytes = 4 * options.target_file_size_base;
  options.level_compaction_dynamic_level_bytes = true;
  return options;
}

bool mentions(const rocksdb::Status& status, int error) {
  return status.ToString().contains(std::strerror(error));
}

// While it opens a database, RocksDB reports some errors of the disk as corruption.
ErrorCode code_of(const rocksdb::Status& status) {
  if (is_disk_error({ErrorCode::kIo, status.ToString()})) {
    return ErrorCode::kIo;
  }
  if (status.IsCorruption() || mentions(status, ENOENT)) {
    return ErrorCode::kCorrupt;
  }
  return status.IsNoSpace() ? ErrorCode::kExhausted : ErrorCode::kIo;
}

Error error_of(const char* what, const std::string& folder, const rocksdb::Status& status) {
  std::string why = status.ToString();
  std::ranges::replace(why, '\n', ' ');
  return {code_of(status), env::with_configured_paths(fmt::format("{} {}: {}", what, folder, why))};
}

// Checks the checksums of all tables in `folder`, except for files that are also in `known`. A
// large store takes minutes, so the function stops between two tables if the process is ending.
rocksdb::Status verify_tables(const std::string& folder, const std::string& known,
                              const std::stop_token& stop_token) {
  const rocksdb::Options options;  // each table contains its own checksum type
  std::error_code error;
  rocksdb::Status status;
  for (std::filesystem::directory_iterator at{folder, error}, end;
       status.ok() && !error && at != end; at.increment(error)) {
    if (stop_token.stop_requested()) {
      return rocksdb::Status::Aborted("the process is ending");
    }
    std::error_code missing;
    const std::filesystem::path old = std::filesystem::path{known} / at->path().filename();
    if (at->path().extension() == ".sst" &&
        (known.empty() || !std::filesystem::equivalent(at->path(), old, missing))) {
      status = rocksdb::VerifySstFileChecksum(options, rocksdb::EnvOptions{}, at->path().string());
    }
  }
  return error ? rocksdb::Status::IOError(folder, error.message()) : status;
}

}  // namespace

Database::Database(std::string folder, bool verified, const RocksOptions& tuning)
    : folder_(std::move(folder)),
      verified_(verified),
      on_fault_(tuning.on_fault),
      flush_rate_(std::make_shared<FlushRate>()) {}

Result<std::unique_ptr<Database>> Database::open(const std::string& folder,
                                                 const RocksOptions& tuning, bool verify,
                                                 const std::stop_token& stop_token) {
  std::stop_source no_waits;
  no_waits.request_stop();
  std::unique_ptr<Database> opened{new Database{folder, verify, tuning}};
  opened->errors_ = std::make_shared<ErrorPolicy>(
      folder, *tuning.env, tuning.waits_for_room ? stop_token : no_waits.get_token(),
      ErrorPolicy::Callbacks{tuning.disk_is_full,
                             std::bind_front(&Database::failed, opened.get(), "cannot compact")});
  opened->checkpointer_ = std::make_shared<Checkpointer>(stop_token);
  opened->write_buffer_bytes_ = tuning.write_buffer_bytes;
  if (verify) {  // before RocksDB rewrites any table
    if (const auto status = verify_tables(folder, {}, stop_token); !status.ok()) {
      return opened->failed("cannot verify", status);
    }
  }
  const auto cache = rocksdb::NewLRUCache(tuning.block_cache_bytes);
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (const char* name :
       {rocksdb::kDefaultColumnFamilyName.c_str(), kChangesFamily, kPagesFamily}) {
    families.emplace_back(name, family_options(name, tuning, cache));
  }
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
#if ROCKSDB_MAJOR >= 10
  std::unique_ptr<rocksdb::DB> database;
#else
  rocksdb::DB* database = nullptr;
#endif
  rocksdb::DBOptions options = database_options();
  options.create_if_missing = !verify;  // a staged snapshot must contain a database
  // The checkpointer must see only the errors that the ErrorPolicy has left.
  options.listeners = {opened->errors_, opened->flush_rate_, opened->checkpointer_,
                       std::make_shared<UnlockAtSwitch>()};
  options.env = opened->errors_->env();
  options.max_open_files = tuning.max_open_files;
  options.paranoid_checks = !tuning.tolerates_damage;
  if (tuning.throttles_flushes) {
    options.rate_limiter = opened->flush_rate_->limiter();
  } else {
    options.strict_bytes_per_sync = false;
  }
  const rocksdb::Status status = rocksdb::DB::Open(options, folder, families, &handles, &database);
  if (!status.ok()) {
    return opened->failed("cannot open", status);
  }
  opened->database_ = std::unique_ptr<rocksdb::DB>{std::exchange(database, nullptr)};
  opened->default_family_ = handles[0];
  opened->changes_family_ = handles[1];
  opened->pages_family_ = handles[2];
  opened->renew_oldest_snapshot();
  opened->errors_->begin_waiting();
  return opened;
}

Database::~Database() {
  const FlushRate::FullSpeed full_speed{*flush_rate_};
  if (database_ != nullptr) {
    checkpointer_->wait();
    release_snapshot(oldest_snapshot_);
    for (rocksdb::ColumnFamilyHandle* family : families()) {
      database_->DestroyColumnFamilyHandle(family);
    }
    database_.reset();
  }
  if (deletes_folder_) {
    // If this fails, the next start removes the remaining files.
    std::error_code ignored;
    std::filesystem::remove_all(folder_, ignored);
  }
}

Result<void> Database::write(const EngineBatch& batch) {
  batch_.Clear();
  bool removes = false;
  for (const EngineBatch::Operation& each : batch.operations()) {
    rocksdb::ColumnFamilyHandle* family = family_of(each.key);
    const rocksdb::Status status = each.removes
                                       ? batch_.Delete(family, each.key)
                                       : batch_.Put(family, each.key, slice(each.value.text()));
    if (!status.ok()) {
      return failed("cannot write to", status);
    }
    removes = removes || (each.removes && family != default_family_);
  }
  protect_checkpoint();
  const MutexLock lock{write_mutex_};
  if (errors_->take_damaged_compaction()) {
    // RocksDB would repeat the compaction forever, and would finally make writes wait for it.
    for (rocksdb::ColumnFamilyHandle* family : families()) {
      database_->SetOptions(family, {{"disable_auto_compactions", "true"}}).PermitUncheckedError();
    }
  }
  if (const rocksdb::Status status = database_->Write(without_log(), &batch_); !status.ok()) {
    return failed("cannot write to", status);
  }
  if (removes) {
    renew_oldest_snapshot();
  }
  return {};
}

// Waits for the last checkpoint if `batch_` could fill a write buffer. Usually, the checkpoint is
// complete long before.
void Database::protect_checkpoint() {
  if (!checkpoint_headroom_) {
    return;
  }
  const std::size_t bytes = batch_.GetDataSize() + batch_.Count() * kBufferBytesPerEntry;
  if (bytes < *checkpoint_headroom_) {
    *checkpoint_headroom_ -= bytes;
    return;
  }
  const FlushRate::FullSpeed full_speed{*flush_rate_};
  checkpointer_->wait();
  checkpoint_headroom_.reset();
}

void Database::renew_oldest_snapshot() {
  const rocksdb::Snapshot* const renewed = get_snapshot();
  if (oldest_snapshot_ != nullptr) {
    release_snapshot(oldest_snapshot_);
  }
  oldest_snapshot_ = renewed;
}

Result<void> Database::flush() {
  const FlushRate::FullSpeed full_speed{*flush_rate_};
  return switch_and_flush(/*waits=*/true);
}

Result<void> Database::begin_flush() { return switch_and_flush(/*waits=*/false); }

Result<void> Database::switch_and_flush(bool waits) {
  checkpointer_->wait();
  const MutexLock lock{write_mutex_};
  overlap_small_table(changes_family_);
  overlap_small_table(pages_family_);
  rocksdb::FlushOptions options;
  options.wait = waits;
  // Without allow_write_stall, the flush would wait for compactions, which may not fit on the disk.
  options.allow_write_stall = true;
  const rocksdb::Status status = database_->Flush(options, families());
  // TryAgain means that RocksDB has stopped all writes, because it is flushing already.
  if (!status.ok() && (waits || !status.IsTryAgain())) {
    return failed("cannot flush", status);
  }
  return {};
}

// The keys of these families arrive in order, and RocksDB never merges tables that do not overlap.
// So the timed flushes of a quiet member would leave hundreds of tiny tables a day. This function
// writes the last entry of a small table again, so that the next table overlaps it.
void Database::overlap_small_table(rocksdb::ColumnFamilyHandle* family) {
  constexpr std::uint64_t kSmallTableBytes = std::uint64_t{4} << 20U;
  std::uint64_t unflushed = 0;
  database_->GetIntProperty(family, rocksdb::DB::Properties::kNumEntriesActiveMemTable, &unflushed);
  if (unflushed == 0) {
    return;
  }
  rocksdb::ColumnFamilyMetaData tables;
  database_->GetColumnFamilyMetaData(family, &tables);
  const rocksdb::SstFileMetaData* last = nullptr;
  for (const rocksdb::LevelMetaData& level : tables.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      last = last == nullptr || table.largestkey > last->largestkey ? &table : last;
    }
  }
  std::string value;
  if (last != nullptr && last->size < kSmallTableBytes &&
      database_->Get({}, family, last->largestkey, &value).ok()) {
    database_->Put(without_log(), family, last->largestkey, value).PermitUncheckedError();
  }
}

std::uint64_t Database::file_bytes() const {
  std::uint64_t bytes = 0;
  database_->GetIntProperty(changes_family_, rocksdb::DB::Properties::kLiveSstFilesSize, &bytes);
  return bytes;
}

Result<void> Database::shrink(std::atomic<bool>& cancelled) {
  const FlushRate::FullSpeed full_speed{*flush_rate_};
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  // The last level contains removed keys if a view has needed them during an earlier compaction.
  // Otherwise, rewriting it is useless, and needs room for one more copy of the data.
  std::vector<rocksdb::LiveFileMetaData> files;
  database_->GetLiveFilesMetaData(&files);
  const int last_level = database_->NumberLevels(changes_family_) - 1;
  if (std::ranges::any_of(files, [&](const rocksdb::LiveFileMetaData& file) {
        return file.column_family_name == kChangesFamily && file.level == last_level &&
               file.num_deletions > 0;
      })) {
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  }
  options.canceled = &cancelled;
  options.allow_write_stall = true;  // otherwise, compact_family() could wait with its lock
  for (rocksdb::ColumnFamilyHandle* family : families()) {
    if (const rocksdb::Status status = compact_family(options, family); !status.ok()) {
      return failed("cannot compact", status);
    }
  }
  return {};
}

// CompactRange() begins with a flush. RocksDB 7.8 first chooses the column families that are not
// empty, and only then stops the writers. It would flush only a part of a write in between, for
// example the position without the changes. So this function excludes writes until the switch of
// the buffers. It removes an unused key first, because empty buffers are not switched.
rocksdb::Status Database::compact_family(const rocksdb::CompactRangeOptions& options,
                                         rocksdb::ColumnFamilyHandle* family) {
  checkpointer_->wait();
  std::optional<MutexLock> lock{std::in_place, write_mutex_};
  checkpointer_->wait();  // another checkpoint may just have begun
  rocksdb::Status status = database_->Delete(without_log(), default_family_, {});
  if (status.ok()) {
    UnlockAtSwitch::set_lock_of_this_thread(&lock);
    status = database_->CompactRange(options, family, nullptr, nullptr);
    UnlockAtSwitch::set_lock_of_this_thread(nullptr);
  }
  return status;
}

std::function<Result<void>()> Database::checkpoint(const std::string& folder) {
  const MutexLock lock{write_mutex_};
  // RocksDB may waste a quarter of a write buffer, and replaces it before its last block is full.
  checkpoint_headroom_ = write_buffer_bytes_ / 8 * 5;
  return [result = checkpointer_->begin(*database_, families(), folder),
          source = folder_]() -> Result<void> {
    const rocksdb::Status& status = result.get();
    if (!status.ok()) {
      return error_of("cannot create a checkpoint of", source, status);
    }
    return {};
  };
}

Result<void> Database::verify_checkpoint(const std::string& checkpoint, const std::string& known,
                                         const std::string& folder,
                                         const std::stop_token& stop_token) {
  const rocksdb::Status status = verify_tables(checkpoint, known, stop_token);
  if (!status.ok()) {
    return error_of("cannot verify", folder, status);
  }
  return {};
}

Result<std::optional<Bytes>> Database::get(const rocksdb::ReadOptions& options,
                                           std::string_view key) const {
  rocksdb::PinnableSlice value;
  const rocksdb::Status status = database_->Get(options, family_of(key), slice(key), &value);
  if (status.IsNotFound()) {
    return std::optional<Bytes>{};
  }
  if (!status.ok()) {
    return failed("cannot read from", status);
  }
  return std::optional{Bytes::copy_of(text(value))};
}

// Reports no fault, because the caller repeats a failed read with get().
std::optional<Bytes> Database::get_cached(const rocksdb::ReadOptions& options,
                                          std::string_view key) const {
  rocksdb::PinnableSlice value;
  if (!database_->Get(without_waiting(options), family_of(key), slice(key), &value).ok()) {
    return std::nullopt;
  }
  return Bytes::copy_of(text(value));
}

// Requests the blocks of several keys from the disk before it waits for the first of them.
Result<std::vector<std::optional<Bytes>>> Database::get_many(
    rocksdb::ReadOptions options, std::span<const std::string> keys) const {
  options.fill_cache = false;
  std::vector<std::optional<Bytes>> values;
  values.reserve(keys.size());
  for (std::size_t first = 0; first < keys.size(); first = values.size()) {
    const auto some = keys.subspan(first, std::min(kKeysPerCall, keys.size() - first));
    if (some.size() > 1) {
      append_cached(options, some, values);
    }
    values.resize(first + some.size());
    for (std::size_t i = first; i < values.size(); ++i) {
      if (!values[i]) {
        auto value = get(options, keys[i]);
        QUORATE_RETURN_IF_ERROR(value);
        values[i] = std::move(*value);
      }
    }
  }
  return values;
}

// Appends the result of get_cached() for each key. MultiGet() is faster, but ends at the first
// block that is not cached. Requires: there are at most kKeysPerCall keys.
void Database::append_cached(const rocksdb::ReadOptions& options, std::span<const std::string> keys,
                             std::vector<std::optional<Bytes>>& values) const {
  std::array<rocksdb::ColumnFamilyHandle*, kKeysPerCall> handles{};
  std::array<rocksdb::Slice, kKeysPerCall> names;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    handles.at(i) = family_of(keys[i]);
    names.at(i) = keys[i];
  }
  std::vector<rocksdb::PinnableSlice> found(keys.size());
  std::vector<rocksdb::Status> statuses(keys.size());
  database_->MultiGet(without_waiting(options), keys.size(), handles.data(), names.data(),
                      found.data(), statuses.data());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    values.push_back(statuses[i].ok() ? Bytes::copy_of(text(found[i]))
                                      : get_cached(options, keys[i]));
  }
}

// Changes and pages have their own column families, but sort between the other keys. So a scan may
// need four parts.
Result<void> Database::scan(const rocksdb::ReadOptions& options, std::string_view from,
                            std::string_view to, EngineReader::Visit visit) const {
  const std::string first(1, kChangeSpace);
  const std::string pages(1, kPageSpace);
  const std::string behind(1, static_cast<char>(kPageSpace + 1));
  struct FamilyRange {
    rocksdb::ColumnFamilyHandle* family;
    std::string_view from;
    std::string_view to;
  };
  const FamilyRange parts[] = {{default_family_, from, std::min<std::string_view>(to, first)},
                               {changes_family_, std::max<std::string_view>(from, first),
                                std::min<std::string_view>(to, pages)},
                               {pages_family_, std::max<std::string_view>(from, pages),
                                std::min<std::string_view>(to, behind)},
                               {default_family_, std::max<std::string_view>(from, behind), to}};
  for (const FamilyRange& part : parts) {
    if (part.from >= part.to) {
      continue;
    }
    const auto more = scan_family(part.family, options, part.from, part.to, visit);
    QUORATE_RETURN_IF_ERROR(more);
    if (!more.value()) {
      break;
    }
  }
  return {};
}

Result<bool> Database::scan_family(rocksdb::ColumnFamilyHandle* family,
                                   rocksdb::ReadOptions options, std::string_view from,
                                   std::string_view to, EngineReader::Visit visit) const {
  const rocksdb::Slice bound = slice(to);
  options.iterate_upper_bound = &bound;
  // The store deletes no ranges. RocksDB 7.8's code for them ignores an error at the beginning of a
  // table, and silently skips the rest of its level.
  options.ignore_range_deletions = true;
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> at{database_->NewIterator(options, family)};
  for (at->Seek(slice(from)); at->Valid(); at->Next()) {
    if (!visit(text(at->key()), text(at->value()))) {
      return false;
    }
  }
  if (at->status().ok()) {
    return true;
  }
  return failed("cannot read from", at->status());
}

rocksdb::ColumnFamilyHandle* Database::family_of(std::string_view key) const {
  if (key.starts_with(kChangeSpace)) {
    return changes_family_;
  }
  return key.starts_with(kPageSpace) ? pages_family_ : default_family_;
}

// A fault of a staged or a replaced database does not affect the live state.
Error Database::failed(const char* what, const rocksdb::Status& status) const {
  Error error = error_of(what, folder_, status);
  if (!verified_ && !deletes_folder_) {
    on_fault_(error);
  }
  return error;
}

}  // namespace quorate::kv
