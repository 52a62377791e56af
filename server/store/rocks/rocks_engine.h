// RocksEngine: the storage engine on RocksDB.
//
// The Raft log makes commands durable, so RocksDB's write-ahead log is disabled. A crash loses the
// writes after the last flush. Changes and pages of summaries have their own column families,
// because they arrive in order, and are read separately. All column families are flushed together
// (ADR 29).
//
// The folder contains:
//
//     state-4     the live state, a RocksDB database
//     live        a file with the name of the live state
//     staged-5    a snapshot that is being installed
//     copy-1      a checkpoint that is being created
//
// A snapshot is opened, verified and made durable in its staging folder, which is then renamed to
// `state-5`. It becomes the live state when the file `live` names it. At start, everything else is
// removed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>

#include "server/store/rocks/database.h"
#include "server/store/storage_engine.h"

namespace quorate::kv {

class RocksEngine : public StorageEngine {
 public:
  // Does not access the folder before open(). The destructor does not flush, because the Raft log
  // contains the lost writes. If the disk is full, writes wait until there is space, and fail when
  // a stop is requested through `stop_token`.
  explicit RocksEngine(std::string folder, RocksOptions tuning = {},
                       std::stop_token stop_token = {})
      : folder_(std::move(folder)),
        tuning_(std::move(tuning)),
        stop_token_(std::move(stop_token)) {}

  Result<void> open() override;
  [[nodiscard]] Result<std::optional<Bytes>> get(std::string_view key) const override;
  [[nodiscard]] Result<void> scan(std::string_view from, std::string_view to,
                                  Visit visit) const override;
  [[nodiscard]] Result<std::vector<std::optional<Bytes>>> get_many(
      std::span<const std::string> keys) const override;
  [[nodiscard]] std::optional<Bytes> get_cached(std::string_view key) const override {
    return database_->get_cached({}, key);
  }
  Result<void> write(const EngineBatch& batch) override;
  Result<std::shared_ptr<const EngineReader>> view() override;
  Result<std::optional<Bytes>> persisted(std::string_view key) override;
  Result<void> flush() override;
  Result<void> begin_flush() override;
  [[nodiscard]] std::uint64_t file_bytes() const override { return database_->file_bytes(); }
  Shrink shrink() override;
  Result<std::function<Result<void>()>> checkpoint(const std::string& folder) override;
  // Existing views keep the old state on the disk.
  Result<void> install(const std::string& folder, const EngineBatch& amend) override;

 private:
  Result<void> find_live();
  Result<void> remove_obsolete_files();
  Result<void> stage(const std::string& from, const std::string& staged, const EngineBatch& amend);
  [[nodiscard]] std::string path_of(std::string_view kind, std::uint64_t number) const;

  std::string folder_;
  RocksOptions tuning_;
  std::stop_token stop_token_;
  std::uint64_t live_ = 0;
  std::uint64_t copies_ = 0;  // number of checkpoints since the start
  std::shared_ptr<Database> database_;
};

}  // namespace quorate::kv
