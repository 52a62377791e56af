// Shard: the state machine of one group. All shards of a node share one RocksDB. Shard 7 stores
// its values under `7:value:KEY`, and the position of its last command under `7:position`.
//
// Quorate's log makes the commands durable, so RocksDB needs no log of its own. A crash loses the
// newest writes, but never an earlier write without the later ones. This holds only within one
// column family, so all keys are in the same one.
#pragma once

#include <quorate/state_machine.h>
#include <rocksdb/db.h>
#include <rocksdb/utilities/write_batch_with_index.h>

#include <algorithm>
#include <fstream>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

using Database = std::shared_ptr<rocksdb::DB>;
using quorate::Result;

// Throws if RocksDB has failed. Quorate then stops the state machine on this member.
inline void check(const rocksdb::Status& status) {
  if (!status.ok() && !status.IsNotFound()) {
    throw std::runtime_error{status.ToString()};
  }
}

inline Database open_database(const std::string& folder) {
  rocksdb::Options options;
  options.create_if_missing = true;
#if ROCKSDB_MAJOR >= 10
  std::unique_ptr<rocksdb::DB> db;
#else
  rocksdb::DB* db = nullptr;
#endif
  check(rocksdb::DB::Open(options, folder, &db));
  return Database{std::move(db)};
}

class Shard : public quorate::StateMachine {
 public:
  Shard(Database db, quorate::GroupId id)
      : db_(std::move(db)), name_(std::to_string(id.value())), values_(name_ + ":value:") {
    without_log_.disableWAL = true;
  }

  // Returns the value of a key, or an empty string if there is none. Any thread may call this
  // function. During a restore, the shard is incomplete and has no position, so it returns nullopt.
  std::optional<std::string> get(const std::string& key) const {
    std::vector<std::string> found;  // MultiGet() reads both keys from the same state
    const auto statuses = db_->MultiGet({}, {position_key(), values_ + key}, &found);
    std::ranges::for_each(statuses, check);
    return statuses[0].ok() ? std::optional{found[1]} : std::nullopt;
  }

  // Deletes all keys of this shard durably, together with its position.
  void erase() {
    check(db_->DeleteRange(without_log_, db_->DefaultColumnFamily(), name_ + ":", name_ + ";"));
    check(db_->Flush({}));
  }

  Result<std::string> open() override {
    std::string position = read(position_key());
    if (position.empty() && scan()->Valid()) {
      erase();  // a crash has interrupted restore()
    }
    return position;
  }

  // Executes commands of the form `KEY TEXT`, which append the text to the value. The result is the
  // new length. One atomic write stores all effects and the position.
  Result<void> apply(std::span<const quorate::Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override {
    rocksdb::WriteBatchWithIndex writes{rocksdb::BytewiseComparator(), 0, /*overwrite_key=*/true};
    for (const quorate::Command& command : batch) {
      const std::size_t space = command.payload.find(' ');
      if (space == std::string::npos || command.payload.contains('\n')) {
        results.push_back(quorate::Rejected{"write KEY TEXT, in one line"});
        continue;
      }
      const std::string key = values_ + std::string{command.payload.substr(0, space)};
      std::string value;  // an earlier command of this batch may have changed it
      check(writes.GetFromBatchAndDB(db_.get(), {}, key, &value));
      check(writes.Put(key, value.append(command.payload.substr(space + 1))));
      results.push_back(std::to_string(value.size()));
    }
    check(writes.Put(position_key(), position));
    check(db_->Write(without_log_, writes.GetWriteBatch()));
    return {};
  }

  // Reads the position from RocksDB's files, because a crash would lose the one in its memory.
  Result<std::string> persisted() override { return read(position_key(), rocksdb::kPersistedTier); }
  Result<void> flush() override {
    check(db_->Flush({}));
    return {};
  }

  // Writes a line `KEY VALUE` for each key. The file does not name the shard, so any shard can
  // start from it. The iterator keeps the current state while further commands are applied.
  Result<FinishSnapshot> snapshot(const std::string& folder) override {
    return FinishSnapshot{[folder, rows = scan(), prefix = values_.size()]() -> Result<void> {
      std::ofstream file{folder + "/values", std::ios::binary};
      for (; rows->Valid(); rows->Next()) {
        file << rows->key().ToStringView().substr(prefix) << ' ' << rows->value().ToStringView()
             << '\n';
      }
      check(rows->status());
      file.close();
      return file ? Result<void>{} : quorate::Error{quorate::ErrorCode::kIo, "cannot write values"};
    }};
  }

  // Deletes the position first, and writes the new one last. After a crash in between, open()
  // returns no position, and the node calls this function again.
  Result<void> restore(const std::string& folder, std::string_view position) override {
    erase();
    std::ifstream file{folder + "/values", std::ios::binary};
    for (std::string line; std::getline(file, line);) {
      const std::size_t space = line.find(' ');
      if (space == std::string::npos) {
        return quorate::Error{quorate::ErrorCode::kCorrupt, "a line of values is not KEY VALUE"};
      }
      check(db_->Put(without_log_, values_ + line.substr(0, space), line.substr(space + 1)));
    }
    if (!file.eof()) {
      return quorate::Error{quorate::ErrorCode::kIo, "cannot read the file values"};
    }
    check(db_->Put(without_log_, position_key(), position));
    return flush();
  }

  // Hashes all keys and values on another thread, so that the members can compare their states.
  FinishHash begin_hash() override {
    return [rows = scan(), prefix = values_.size()] {
      std::uint64_t hash = 14695981039346656037U;  // FNV-1a, which is the same on all machines
      for (; rows->Valid(); rows->Next()) {
        const std::string key{rows->key().ToStringView().substr(prefix)};
        for (const char byte : key + ' ' + rows->value().ToString() + '\n') {
          hash = (hash ^ static_cast<unsigned char>(byte)) * 1099511628211U;
        }
      }
      check(rows->status());
      return hash;
    };
  }
  std::uint64_t hash() override { return begin_hash()(); }

 private:
  std::string position_key() const { return name_ + ":position"; }

  std::string read(const std::string& key, rocksdb::ReadTier tier = rocksdb::kReadAllTier) const {
    rocksdb::ReadOptions options;
    options.read_tier = tier;
    std::string value;
    check(db_->Get(options, key, &value));
    return value;
  }

  // Returns an iterator over the current values of this shard. It may outlive the shard.
  std::shared_ptr<rocksdb::Iterator> scan() const {
    struct Scan {
      Database db;
      std::string end;
      rocksdb::Slice bound{end};
      std::unique_ptr<rocksdb::Iterator> rows{};
    };
    const auto scan = std::shared_ptr<Scan>{new Scan{db_, name_ + ";"}};
    rocksdb::ReadOptions options;
    options.iterate_upper_bound = &scan->bound;
    scan->rows.reset(db_->NewIterator(options));
    scan->rows->Seek(values_);
    check(scan->rows->status());
    return {scan, scan->rows.get()};
  }

  Database db_;
  std::string name_;    // all keys of this shard lie between `name_:` and `name_;`
  std::string values_;  // the prefix of the keys of the values
  rocksdb::WriteOptions without_log_;
};
