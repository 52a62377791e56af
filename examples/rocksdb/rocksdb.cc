// A state machine on disk: a map in RocksDB, which can be larger than the memory.
//
//     rocksdb DIRECTORY ADDRESS [--new] MEMBER...
//
// Every member accepts these lines on standard input: `append KEY TEXT`, `get KEY` and `snapshot`.
//
// Each write to RocksDB also stores the log position of its last command. After a crash, the node
// continues after the stored position, so it applies each command once. Quorate's log makes the
// commands durable, so RocksDB needs no log of its own.
#include <quorate/node.h>
#include <rocksdb/db.h>
#include <rocksdb/utilities/checkpoint.h>
#include <rocksdb/utilities/write_batch_with_index.h>

#include <filesystem>
#include <iostream>

namespace fs = std::filesystem;
using quorate::Result;

// The key under which the log position is stored. No user's key contains a space.
constexpr std::string_view kPosition = "quorate position";

// Throws if RocksDB has failed. Quorate then stops the state machine on this member.
void check(const rocksdb::Status& status) {
  if (!status.ok() && !status.IsNotFound()) {
    throw std::runtime_error{status.ToString()};
  }
}

std::unique_ptr<rocksdb::DB> open_database(const fs::path& folder) {
  rocksdb::Options options;
  options.create_if_missing = true;
#if ROCKSDB_MAJOR >= 10
  std::unique_ptr<rocksdb::DB> db;
  check(rocksdb::DB::Open(options, folder, &db));
  return db;
#else
  rocksdb::DB* db = nullptr;
  check(rocksdb::DB::Open(options, folder, &db));
  return std::unique_ptr<rocksdb::DB>{db};
#endif
}

void move_files(const fs::path& from, const fs::path& to) {
  for (const auto& file : fs::directory_iterator{from}) {
    fs::rename(file, to / file.path().filename());
  }
}

class Store : public quorate::StateMachine {
 public:
  explicit Store(const fs::path& folder)
      : current_(folder / "rocksdb"), temporary_(folder / "rocksdb.temporary") {
    without_log_.disableWAL = true;
  }

  Result<std::string> open() override {
    db_ = open_database(current_);
    return get(kPosition);
  }

  // Executes commands of the form `KEY TEXT`. The result is the new length of the value.
  Result<void> apply(std::span<const quorate::Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override {
    rocksdb::WriteBatchWithIndex writes{rocksdb::BytewiseComparator(), 0, /*overwrite_key=*/true};
    for (const quorate::Command& command : batch) {
      const std::size_t space = command.payload.find(' ');
      if (space == std::string_view::npos) {
        results.push_back(quorate::Error{.message = "write `append KEY TEXT`"});
        continue;
      }
      const std::string_view key = command.payload.substr(0, space);
      std::string value;  // an earlier command of this batch may have changed it
      check(writes.GetFromBatchAndDB(db_.get(), {}, key, &value));
      check(writes.Put(key, value.append(command.payload.substr(space + 1))));
      results.push_back(std::to_string(value.size()));
    }
    check(writes.Put(kPosition, position));
    check(db_->Write(without_log_, writes.GetWriteBatch()));
    return {};
  }

  Result<std::string> persisted() override { return get(kPosition, rocksdb::kPersistedTier); }
  Result<void> flush() override {
    check(db_->Flush({}));
    return {};
  }

  // Creates a checkpoint. It consists mostly of hard links, so no work remains for another thread.
  Result<FinishSnapshot> snapshot(const std::string& folder) override {
    rocksdb::Checkpoint* created = nullptr;
    check(rocksdb::Checkpoint::Create(db_.get(), &created));
    const std::unique_ptr<rocksdb::Checkpoint> checkpoint{created};
    fs::remove_all(temporary_);  // RocksDB requires a folder that does not exist
    check(db_->Flush({}));
    check(checkpoint->CreateCheckpoint(temporary_));
    move_files(temporary_, folder);
    return FinishSnapshot{[] { return Result<void>{}; }};
  }
  bool snapshot_links_are_final() const override { return true; }

  // Prepares the new database in another folder. A crash thus leaves the old database, the new one,
  // or none. Without a database, open() returns no position, and the node calls restore() again.
  Result<void> restore(const std::string& folder, std::string_view position) override {
    fs::remove_all(temporary_);
    db_.reset();
    fs::rename(current_, temporary_);
    fs::remove_all(temporary_);
    fs::create_directory(temporary_);
    move_files(folder, temporary_);
    db_ = open_database(temporary_);
    check(db_->Put(without_log_, kPosition, position));
    check(db_->Flush({}));
    db_.reset();
    fs::rename(temporary_, current_);
    std::unique_ptr<rocksdb::Directory> parent;
    check(rocksdb::Env::Default()->NewDirectory(current_.parent_path(), &parent));
    check(parent->Fsync());
    db_ = open_database(current_);
    return {};
  }

  // Returns the value of a key, or an empty string if there is none.
  std::string get(std::string_view key, rocksdb::ReadTier tier = rocksdb::kReadAllTier) const {
    rocksdb::ReadOptions options;
    options.read_tier = tier;
    std::string value;
    check(db_->Get(options, key, &value));
    return value;
  }

 private:
  fs::path current_;
  fs::path temporary_;
  rocksdb::WriteOptions without_log_;
  std::unique_ptr<rocksdb::DB> db_;
};

std::string answer(const quorate::Group& group, const std::string& line) {
  if (line.starts_with("append ")) {
    const quorate::Outcome outcome = group.propose(line.substr(7)).get();
    return outcome.done() ? outcome.result : describe(outcome);
  }
  if (line.starts_with("get ")) {
    const auto value =
        group.read([&](const Store& store) { return store.get(line.substr(4)); }).get();
    return value ? *value : describe(value.outcome);
  }
  if (line == "snapshot") {
    const quorate::Outcome outcome = group.snapshot().get();
    return outcome.done() ? "ok" : describe(outcome);
  }
  return "write `append KEY TEXT`, `get KEY` or `snapshot`";
}

int main(int argc, char** argv) {
  const auto options = quorate::options_from_arguments(argc, argv);
  const auto machine = [&](auto) { return std::make_unique<Store>(options->directory); };
  const auto node = options ? quorate::Node::open(options.value(), machine) : options.error();
  if (!node) {
    std::cerr << node.error().message << '\n';
    return 1;
  }
  for (std::string line; std::getline(std::cin, line);) {
    std::cout << answer(node->group(), line) << std::endl;
  }
  return 0;
}
