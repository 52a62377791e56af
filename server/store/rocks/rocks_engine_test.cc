#include "server/store/rocks/rocks_engine.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>

#include <algorithm>
#include <climits>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "env/posix/descriptor.h"
#include "server/store/differential_test.h"
#include "server/store/record_format.h"
#include "server/store/rocks/crashing_disk_test.h"
#include "server/store/rocks/rocks_fixture_test.h"

namespace quorate::kv {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;

EngineBatch batch_of(std::string key, std::string_view value) {
  EngineBatch batch;
  batch.put(std::move(key), Bytes::copy_of(value));
  return batch;
}

std::string value_of(const Result<std::optional<Bytes>>& found) {
  EXPECT_TRUE(found.has_value());
  return found.value() ? std::string{found.value()->text()} : "nothing";
}

std::vector<std::string> tables_in(const std::string& folder) {
  std::vector<std::string> names = names_in(folder);
  std::erase_if(names, [](const std::string& name) { return !name.ends_with(".sst"); });
  return names;
}

TEST(RocksEngine, KeepsFlushedWritesAndLosesTheOthers) {
  const TestFolder location;
  {
    RocksEngine engine{location / "map"};
    ASSERT_TRUE(engine.open().has_value());
    ASSERT_TRUE(engine.write(batch_of("a", "1")).has_value());
    ASSERT_TRUE(engine.flush().has_value());
    ASSERT_TRUE(engine.write(batch_of("a", "2")).has_value());
    EXPECT_EQ(value_of(engine.get("a")), "2");
    EXPECT_EQ(value_of(engine.persisted("a")), "1");
  }
  RocksEngine again{location / "map"};
  ASSERT_TRUE(again.open().has_value());
  EXPECT_EQ(value_of(again.get("a")), "1");
}

TEST(RocksEngine, AFlushInTheBackgroundMakesTheEarlierWritesDurable) {
  const TestFolder location;
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open() && engine.write(batch_of("a", "1")) && engine.begin_flush());
  while (value_of(engine.persisted("a")) != "1") {
    std::this_thread::yield();
  }
}

TEST(RocksEngine, ManySmallFlushesLeaveFewTables) {
  constexpr std::int64_t kFlushes = 100;
  const TestFolder location;
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open());
  for (std::int64_t revision = 1; revision <= kFlushes; ++revision) {
    ASSERT_TRUE(engine.write(batch_of(change_key({revision, 0}), "value")) && engine.flush());
  }
  std::int64_t found = 0;
  ASSERT_TRUE(engine.scan(change_key({}), page_key({}), [&](auto, auto) { return ++found > 0; }));
  EXPECT_EQ(found, kFlushes);
  std::size_t tables = 0;
  for (const auto& file : fs::recursive_directory_iterator{location / "map"}) {
    tables += file.path().extension() == ".sst" ? 1U : 0U;
  }
  EXPECT_LT(tables, 50U) << "RocksDB stops all writes before 37 tables wait for a merge";
}

void evict_from_page_cache(const std::string& folder) {
  for (const std::string& name : tables_in(folder)) {
    const auto file = env::open_descriptor(folder + "/" + name, O_RDONLY, "open");
    ASSERT_EQ(::posix_fadvise(file.value().number(), 0, 0, POSIX_FADV_DONTNEED), 0);
  }
}

// Checks that RocksDB passes the timeout of a read to the file system, and treats its failure
// neither as a missing key nor as damage.
TEST(RocksEngine, AValueOnTheDiskIsReturnedOnlyByReadsThatMayWait) {
  const TestFolder location;
  RocksEngine engine{location / "map", {.on_fault = [](const Error&) { ADD_FAILURE(); }}};
  ASSERT_TRUE(engine.open().has_value());
  const std::string value = incompressible(20'000);
  std::vector<std::string> keys;
  for (int i = 0; i < 100; ++i) {
    keys.push_back("r" + std::to_string(i));
    ASSERT_TRUE(engine.write(batch_of(keys.back(), keys.back() + value)).has_value());
  }
  const auto is_cached = [&](const std::string& key) {
    const auto found = engine.get_cached(key);
    EXPECT_TRUE(!found || found->text() == key + value);
    return found.has_value();
  };
  EXPECT_TRUE(std::ranges::all_of(keys, is_cached));
  ASSERT_TRUE(engine.flush().has_value());
  evict_from_page_cache(location / "map/state-1");
  EXPECT_FALSE(std::ranges::all_of(keys, is_cached));

  evict_from_page_cache(location / "map/state-1");
  const auto values = engine.get_many(keys);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    EXPECT_TRUE(value_of(values.value().at(i)) == keys[i] + value);
    EXPECT_TRUE(value_of(engine.get(keys[i])) == keys[i] + value);
  }
  EXPECT_TRUE(std::ranges::all_of(keys, is_cached));
}

// A large store has more tables than it may keep open. A read that may not open a table must not
// continue with an older one.
TEST(RocksEngine, AValueInAClosedTableIsReturnedOnlyByReadsThatMayWait) {
  const TestFolder location;
  RocksEngine engine{location / "map",
                     {.max_open_files = 20, .on_fault = [](const Error&) { ADD_FAILURE(); }}};
  ASSERT_TRUE(engine.open().has_value());
  std::vector<std::string> keys;
  for (int i = 100; i < 200; ++i) {
    keys.push_back("a" + std::to_string(i));  // small tables of changes would be merged
    ASSERT_TRUE(engine.write(batch_of(keys.back(), keys.back())).has_value());
    ASSERT_TRUE(engine.flush().has_value());
  }
  ASSERT_TRUE(engine.write(batch_of(keys.front(), "new")).has_value());
  ASSERT_TRUE(engine.flush().has_value());
  const auto expected = [&](const std::string& key) { return key == keys.front() ? "new" : key; };

  const auto values = engine.get_many(keys);
  int closed = 0;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    EXPECT_EQ(value_of(values.value().at(i)), expected(keys[i]));
    const auto cached = engine.get_cached(keys[i]);
    EXPECT_TRUE(!cached || cached->text() == expected(keys[i]));
    closed += cached ? 0 : 1;
  }
  EXPECT_GT(closed, 0);
}

TEST(RocksEngine, ReadingASmallValueDoesNotReadItsLargeNeighbours) {
  const TestFolder location;
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open().has_value());
  const std::string large = incompressible(100'000);
  std::vector<std::string> small_keys;
  for (int i = 100; i < 120; ++i) {
    ASSERT_TRUE(engine.write(batch_of("r" + std::to_string(i) + "a", large)).has_value());
    small_keys.push_back("r" + std::to_string(i) + "b");
    ASSERT_TRUE(engine.write(batch_of(small_keys.back(), "small")).has_value());
  }
  ASSERT_TRUE(engine.flush().has_value());
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
  rocksdb::get_perf_context()->Reset();
  const auto values = engine.get_many(small_keys).value();
  EXPECT_THAT(values, ::testing::Each(::testing::Optional(Bytes::copy_of("small"))));
  EXPECT_GT(rocksdb::get_perf_context()->block_read_byte, 0U);
  EXPECT_LT(rocksdb::get_perf_context()->block_read_byte, large.size());
}

std::uintmax_t bytes_in(const std::string& folder) {
  std::uintmax_t bytes = 0;
  for (const auto& entry : fs::recursive_directory_iterator{folder}) {
    bytes += entry.is_regular_file() ? entry.file_size() : 0;
  }
  return bytes;
}

TEST(RocksEngine, ShrinkingFreesTheSpaceOfRemovedKeys) {
  const TestFolder location;
  const std::string value = incompressible(std::size_t{1} << 20U);
  EngineBatch removal;
  {
    RocksEngine engine{location / "map"};
    ASSERT_TRUE(engine.open().has_value());
    for (int i = 0; i < 8; ++i) {
      const std::string key = kChangeSpace + std::to_string(i);
      ASSERT_TRUE(engine.write(batch_of(key, value)).has_value());
      removal.remove(key);
    }
    ASSERT_TRUE(engine.flush().has_value());
  }
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open().has_value());
  ASSERT_TRUE(engine.write(removal).has_value());
  ASSERT_TRUE(engine.flush().has_value());
  EXPECT_GT(bytes_in(location / "map"), 8 * value.size());
  std::atomic<bool> cancelled{false};
  ASSERT_TRUE(engine.shrink()(cancelled).has_value());
  EXPECT_LT(bytes_in(location / "map"), value.size());
}

// The test waits until RocksDB has compacted the default column family. By then, RocksDB would also
// have rewritten the table of the changes, if the released view were a reason to do so.
TEST(RocksEngine, ReleasingAViewDoesNotRewriteFiles) {
  const TestFolder location;
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open().has_value());
  ASSERT_TRUE(engine.write(batch_of("r1", "change")).has_value());
  ASSERT_TRUE(engine.flush().has_value());
  const std::vector<std::string> tables = tables_in(location / "map/state-1");
  ASSERT_EQ(tables.size(), 1U);
  ASSERT_TRUE(engine.write(batch_of("r2", "later")).has_value());
  ASSERT_TRUE(engine.view().has_value());
  EngineBatch others = batch_of("o", "same");
  others.put("p", Bytes::copy_of("range"));
  for (int i = 0; i < 4; ++i) {
    ASSERT_TRUE(engine.write(others).has_value());
    ASSERT_TRUE(engine.flush().has_value());
  }
  while (tables_in(location / "map/state-1").size() > 3) {
    std::this_thread::yield();
  }
  EXPECT_THAT(tables_in(location / "map/state-1"), ::testing::Contains(tables.front()));
}

TEST(RocksEngine, ScansTheKeysOfAllColumnFamiliesInOrder) {
  const TestFolder location;
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open().has_value());
  for (const std::string key : {"z", "!a", "r2", "r1", "s1", "o", "u"}) {
    ASSERT_TRUE(engine.write(batch_of(key, "v")).has_value());
  }
  std::string seen;
  const auto all = engine.scan("", "\xff", [&](std::string_view key, std::string_view) {
    seen.append(key).append(" ");
    return true;
  });
  ASSERT_TRUE(all.has_value());
  EXPECT_EQ(seen, "!a o r1 r2 s1 u z ");
}

TEST(RocksEngine, OnlyTheOwnerMayAccessItsFolder) {
  const TestFolder location;
  for (const char* start : {"first start", "restart"}) {
    RocksEngine engine{location / "map"};
    ASSERT_TRUE(engine.open().has_value()) << start;
    EXPECT_EQ(fs::status(location / "map").permissions(), fs::perms::owner_all) << start;
    fs::permissions(location / "map", fs::perms::all);
  }
}

TEST(RocksEngine, AViewReturnsManyValuesInTheRequestedOrderAfterTheirRemoval) {
  const TestFolder location;
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open().has_value());
  std::vector<std::string> keys;
  EngineBatch removal;
  for (int i = 0; i < 100; ++i) {
    keys.push_back("rsu"[i % 3] + std::to_string(i * 7 % 15));  // some keys occur several times
    ASSERT_TRUE(engine.write(batch_of(keys.back(), keys.back())).has_value());
    removal.remove(keys.back());
  }
  const auto view = engine.view().value();
  ASSERT_TRUE(engine.write(removal).has_value());
  std::atomic<bool> cancelled{false};
  ASSERT_TRUE(engine.shrink()(cancelled).has_value());
  const auto values = view->get_many(keys).value();
  ASSERT_EQ(values.size(), keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    EXPECT_EQ(value_of(values[i]), keys[i]);
  }
  EXPECT_THAT(engine.get_many(keys).value(), ::testing::Each(std::nullopt));
}

// Occupies RocksDB's thread for flushes while it exists.
class BlockedFlushes {
 public:
  BlockedFlushes() {
    const auto block = [](void* argument) {
      const std::unique_ptr<std::future<void>> end{static_cast<std::future<void>*>(argument)};
      end->wait();
    };
    rocksdb::Env::Default()->Schedule(block, new std::future<void>{end_.get_future()},
                                      rocksdb::Env::HIGH);
  }

 private:
  std::promise<void> end_;
};

TEST(RocksEngine, WritesDoNotWaitForTheFlushOfASnapshotAndAreNotPartOfIt) {
  const TestFolder location;
  RocksEngine engine{location / "map", {.write_buffer_bytes = std::size_t{64} << 10U}};
  ASSERT_TRUE(engine.open().has_value());
  ASSERT_TRUE(engine.write(batch_of("r1", "old")).has_value());
  fs::create_directory(location / "snapshot");
  auto blocked = std::make_unique<BlockedFlushes>();
  const auto finish = engine.checkpoint(location / "snapshot");
  ASSERT_TRUE(engine.write(batch_of("r1", "new")).has_value());
  EXPECT_EQ(value_of(engine.persisted("r1")), "nothing");
  blocked.reset();
  for (int i = 0; i < 20; ++i) {  // these writes fill several buffers
    ASSERT_TRUE(engine.write(batch_of("r1", std::string(30'000, 'x'))).has_value());
  }
  const auto made = finish.value()();
  ASSERT_TRUE(made.has_value()) << made.error().message;
  ASSERT_TRUE(engine.install(location / "snapshot", {}).has_value());
  EXPECT_EQ(value_of(engine.get("r1")), "old");
}

TEST(RocksEngine, AViewDoesNotChangeWhenASnapshotIsInstalled) {
  const TestFolder location;
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open().has_value());
  ASSERT_TRUE(engine.write(batch_of("r1", "old")).has_value());
  fs::create_directory(location / "snapshot");
  const auto finish = engine.checkpoint(location / "snapshot");
  ASSERT_TRUE(finish.has_value()) << finish.error().message;
  ASSERT_TRUE(engine.write(batch_of("r1", "new")).has_value());
  ASSERT_TRUE(finish.value()().has_value());
  {
    const auto view = engine.view();
    ASSERT_TRUE(engine.install(location / "snapshot", batch_of("!position", "p")).has_value());
    EXPECT_EQ(value_of(view.value()->get("r1")), "new");
    EXPECT_EQ(value_of(engine.get("r1")), "old");
    EXPECT_EQ(value_of(engine.persisted("!position")), "p");
    EXPECT_THAT(names_in(location / "map"),
                ::testing::UnorderedElementsAre("live", "state-1", "state-2"));
  }
  EXPECT_THAT(names_in(location / "map"), ::testing::UnorderedElementsAre("live", "state-2"));
}

void rot(const std::string& path) {
  std::fstream file{path, std::ios::in | std::ios::out | std::ios::binary};
  file.seekp(100);
  file << "rot";
}

// A member that receives a snapshot with a damaged table could not start.
TEST(RocksEngine, ADamagedTableIsFoundWhenASnapshotIsCreated) {
  const TestFolder location;
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open().has_value());
  ASSERT_TRUE(engine.write(batch_of("r1", incompressible(5000))).has_value());
  ASSERT_TRUE(engine.flush().has_value());
  for (const std::string& name : tables_in(location / "map/state-1")) {
    rot((location / "map/state-1/") + name);
  }
  fs::create_directory(location / "snapshot");
  const auto made = engine.checkpoint(location / "snapshot").value()();
  ASSERT_FALSE(made.has_value());
  EXPECT_EQ(made.error().code, ErrorCode::kCorrupt);
  EXPECT_THAT(made.error().message, HasSubstr(".sst"));
  EXPECT_THAT(names_in(location / "snapshot"), ::testing::IsEmpty());
  EXPECT_THAT(names_in(location / "map"), ::testing::UnorderedElementsAre("live", "state-1"));
}

// By default, RocksDB 7.8 ends a scan without an error if it cannot read the first block of a table
// that follows another one in its level. A backup would then lack all later changes.
TEST(RocksEngine, AScanReportsDamageAtTheBeginningOfATable) {
  const TestFolder location;
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open().has_value());
  std::atomic<bool> cancelled{false};
  for (const char* key : {"r1", "r2"}) {
    ASSERT_TRUE(engine.write(batch_of(key, incompressible(5000))).has_value());
    ASSERT_TRUE(engine.shrink()(cancelled).has_value());
  }
  std::string newest;
  for (const std::string& name : tables_in(location / "map/state-1")) {
    const std::string path = (location / "map/state-1/") + name;
    if (std::error_code deleted; fs::file_size(path, deleted) > 5000 && !deleted) {
      newest = std::max(newest, path);
    }
  }
  rot(newest);
  EXPECT_TRUE(engine.get("r1").has_value());
  EXPECT_FALSE(engine.scan("r", "s", [](auto, auto) { return true; }).has_value());
}

// An engine whose disk the test can fill, and whose reports it can see.
class RocksFaults : public testing::Test {
 protected:
  RocksFaults() { EXPECT_TRUE(engine.open().has_value()); }

  RocksOptions options() {
    RocksOptions options;
    options.env = &env;
    options.disk_is_full = [this](bool full) { is_full = full; };
    options.on_fault = [this](const Error& error) {
      is_damaged = is_damaged || error.code == ErrorCode::kCorrupt;
    };
    return options;
  }
  // Adds a table that overlaps all others, so that a compaction must read them.
  bool add_table(const std::string& key) {
    return engine.write(batch_of("r", "")) && engine.write(batch_of(key, incompressible(5000))) &&
           engine.flush();
  }
  static void wait_until(const std::function<bool()>& holds) {
    while (!holds()) {
      std::this_thread::yield();
    }
  }
  void damage_tables() {
    for (const std::string& name : tables_in(location / "map/state-1")) {
      rot((location / "map/state-1/") + name);
    }
  }

  const TestFolder location;
  const std::shared_ptr<CrashingDisk> disk = std::make_shared<CrashingDisk>(location / "none");
  ImpatientEnv env{disk};
  std::atomic<bool> is_full = false;
  std::atomic<bool> is_damaged = false;
  std::atomic<bool> cancelled = false;
  std::stop_source ending;
  RocksEngine engine{location / "map", options(), ending.get_token()};
};

TEST_F(RocksFaults, AFlushWaitsUntilTheDiskHasRoom) {
  disk->fill(INT_MAX);
  auto added = std::async(std::launch::async, [this] { return add_table("r1"); });
  wait_until([this] { return is_full.load(); });
  disk->fill(0);
  EXPECT_TRUE(added.get());
  EXPECT_FALSE(is_full);
  EXPECT_EQ(value_of(engine.persisted("r1")), incompressible(5000));
}

TEST_F(RocksFaults, AStopRequestEndsTheWaitForRoom) {
  disk->fill(INT_MAX);
  auto added = std::async(std::launch::async, [this] { return add_table("r1"); });
  wait_until([this] { return is_full.load(); });
  ending.request_stop();
  EXPECT_FALSE(added.get());
  EXPECT_TRUE(is_full);
}

// With RocksDB 7.8's own handling of errors, a flush after a failed compaction can hang forever.
TEST_F(RocksFaults, ACompactionWaitsUntilItFitsAndWritesContinueAsLongAsTheyCan) {
  disk->limit_tables(15'000);  // a flush writes at most two values, and a compaction at least four
  auto added = std::async(std::launch::async, [this] {
    int tables = 0;
    while (tables < 50 && add_table("r" + std::to_string(tables))) {
      ++tables;
    }
    return tables;
  });
  wait_until([this] { return is_full.load(); });
  EXPECT_GT(tables_in(location / "map/state-1").size(), 30U);
  EXPECT_EQ(disk->failed_writes(), 1);
  disk->limit_tables(SIZE_MAX);
  EXPECT_EQ(added.get(), 50);
  wait_until([this] { return !is_full; });
}

TEST_F(RocksFaults, AReadOfADamagedTableIsReported) {
  ASSERT_TRUE(add_table("r1"));
  damage_tables();
  EXPECT_FALSE(engine.view().value()->get("r1").has_value());
  EXPECT_TRUE(is_damaged);
}

TEST_F(RocksFaults, ASnapshotOfADamagedTableIsReported) {
  ASSERT_TRUE(add_table("r1"));
  damage_tables();
  fs::create_directory(location / "snapshot");
  EXPECT_FALSE(engine.checkpoint(location / "snapshot").value()().has_value());
  EXPECT_TRUE(is_damaged);
}

TEST_F(RocksFaults, WritesContinueAfterACompactionHasReadADamagedTable) {
  ASSERT_TRUE(add_table("r1"));
  damage_tables();
  ASSERT_TRUE(add_table("r1"));
  EXPECT_FALSE(engine.shrink()(cancelled).has_value());
  EXPECT_TRUE(is_damaged);
  for (int i = 0; i < 50; ++i) {  // RocksDB usually stops writes at 36 tables
    ASSERT_TRUE(add_table("r1"));
  }
}

// A member that creates a snapshot every minute must not read its whole store every minute.
TEST(RocksEngine, TablesOfTheNewestSnapshotAreNotVerifiedAgain) {
  const TestFolder location;
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open().has_value());
  ASSERT_TRUE(engine.write(batch_of("r1", incompressible(5000))).has_value());
  ASSERT_TRUE(engine.flush().has_value());
  fs::create_directories(location / "before/files");
  fs::create_directory(location / "files");
  for (const std::string& name : tables_in(location / "map/state-1")) {
    const std::string path = (location / "map/state-1/") + name;
    fs::create_hard_link(path, (location / "before/files/") + name);
    rot(path);  // verification would fail if it read this table
  }
  const auto made = engine.checkpoint(location / "files").value()();
  EXPECT_TRUE(made.has_value()) << made.error().message;
}

TEST(RocksEngine, ADamagedSnapshotIsNotInstalled) {
  const TestFolder location;
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open().has_value());
  ASSERT_TRUE(engine.write(batch_of("r1", incompressible(5000))).has_value());
  fs::create_directory(location / "snapshot");
  ASSERT_TRUE(engine.checkpoint(location / "snapshot").value()().has_value());
  ASSERT_TRUE(engine.write(batch_of("r2", "kept")).has_value());
  for (const std::string& name : names_in(location / "snapshot")) {
    if (name.ends_with(".sst")) {
      // The file is a hard link to a table of the live state, which must stay intact. So the test
      // replaces the link with a copy, and damages the copy.
      const std::string path = (location / "snapshot") + "/" + name;
      fs::copy_file(path, path + ".copy");
      fs::rename(path + ".copy", path);
      rot(path);
    }
  }
  const auto installed = engine.install(location / "snapshot", {});
  ASSERT_FALSE(installed.has_value());
  EXPECT_EQ(installed.error().code, ErrorCode::kCorrupt) << installed.error().message;
  EXPECT_THAT(installed.error().message, ::testing::Not(HasSubstr("away")));
  EXPECT_EQ(value_of(engine.get("r2")), "kept");
  EXPECT_THAT(names_in(location / "map"), ::testing::UnorderedElementsAre("live", "state-1"));
}

// Without the file CURRENT, RocksDB would create an empty database.
TEST(RocksEngine, AnIncompleteSnapshotIsNotInstalled) {
  const TestFolder location;
  RocksEngine engine{location / "map"};
  ASSERT_TRUE(engine.open().has_value());
  ASSERT_TRUE(engine.write(batch_of("r1", "kept")).has_value());
  fs::create_directory(location / "snapshot");
  ASSERT_TRUE(engine.checkpoint(location / "snapshot").value()().has_value());
  fs::remove((location / "snapshot") + "/CURRENT");
  EXPECT_FALSE(engine.install(location / "snapshot", {}).has_value());
  fs::create_directory((location / "snapshot") + "/CURRENT");  // copying a folder as a file fails
  EXPECT_FALSE(engine.install(location / "snapshot", {}).has_value());
  EXPECT_EQ(value_of(engine.get("r1")), "kept");
}

TEST(RocksEngine, TheErrorForAMissingTableNamesItInOneLine) {
  const TestFolder location;
  {
    RocksEngine engine{location / "map"};
    ASSERT_TRUE(engine.open().has_value());
    ASSERT_TRUE(engine.write(batch_of("r1", "kept")).has_value());
    ASSERT_TRUE(engine.flush().has_value());
  }
  for (const std::string& name : tables_in(location / "map/state-1")) {
    fs::remove((location / "map/state-1") + "/" + name);
  }
  const auto opened = RocksEngine{location / "map"}.open();
  ASSERT_FALSE(opened.has_value());
  EXPECT_EQ(opened.error().code, ErrorCode::kCorrupt);
  EXPECT_THAT(opened.error().message, HasSubstr(".sst"));
  EXPECT_THAT(opened.error().message, ::testing::Not(HasSubstr("\n")));
}

TEST(RocksEngine, TheErrorForADamagedStoreNamesTheFile) {
  const TestFolder location;
  const std::string store = location / "map";
  const auto expect_error = [&](const std::string& file) {
    const auto opened = RocksEngine{store}.open();
    ASSERT_FALSE(opened.has_value()) << file;
    EXPECT_EQ(opened.error().code, ErrorCode::kCorrupt);
    EXPECT_THAT(opened.error().message, HasSubstr(file));
  };
  ASSERT_TRUE(RocksEngine{store}.open().has_value());
  for (const std::string& name : names_in(store + "/state-1")) {
    if (name.starts_with("MANIFEST")) {
      fs::remove(store + "/state-1/" + name);
    }
  }
  expect_error("MANIFEST");
  std::ofstream{store + "/live"} << "damaged\n";
  expect_error(store + "/live");
  fs::remove(store + "/live");
  expect_error("map/live is missing");
}

TEST(RocksEngine, RemovesObsoleteFilesAtStartAndNeverGuessesTheLiveState) {
  const TestFolder location;
  {
    RocksEngine engine{location / "map"};
    ASSERT_TRUE(engine.open().has_value());
    ASSERT_TRUE(engine.write(batch_of("a", "1")).has_value());
    ASSERT_TRUE(engine.flush().has_value());
  }
  for (const char* orphan : {"state-2", "staged-2", "copy-1", "copy-2.tmp", "live.new"}) {
    fs::create_directory(location / ("map/" + std::string{orphan}));
  }
  {
    RocksEngine engine{location / "map"};
    ASSERT_TRUE(engine.open().has_value());
    EXPECT_EQ(value_of(engine.get("a")), "1");
    EXPECT_THAT(names_in(location / "map"), ::testing::UnorderedElementsAre("live", "state-1"));
  }
  std::ofstream{location / "map/live"} << "state-3\n";
  const auto misled = RocksEngine{location / "map"}.open();
  ASSERT_FALSE(misled.has_value());
  EXPECT_THAT(misled.error().message, HasSubstr("map/live names state-3"));
  EXPECT_TRUE(fs::exists(location / "map/state-1"));

  fs::remove(location / "map/live");
  RocksEngine engine{location / "map"};
  const auto opened = engine.open();
  ASSERT_FALSE(opened.has_value());
  EXPECT_THAT(opened.error().message, HasSubstr("live"));
}

// Closing a RocksEngine does not flush, so it has the same effect as a crash.
class RocksLocation final : public StorageLocation {
 public:
  explicit RocksLocation(std::shared_ptr<TestFolder> disk, std::shared_ptr<int> places)
      : disk_(std::move(disk)), places_(std::move(places)), number_(++*places_) {}
  std::unique_ptr<StorageEngine> engine() override {
    return std::make_unique<RocksEngine>(*disk_ / ("map" + std::to_string(number_)), kTinyBuffers);
  }
  std::unique_ptr<StorageLocation> other() override {
    return std::make_unique<RocksLocation>(disk_, places_);
  }
  std::string folder() override {
    const std::string name = *disk_ / ("snapshot" + std::to_string(++*places_));
    fs::create_directory(name);
    return name;
  }

 private:
  std::shared_ptr<TestFolder> disk_;
  std::shared_ptr<int> places_;
  int number_;
};

TEST(StoreDifferential, BehavesLikeTheReferenceImplementationOnRocksDb) {
  DifferentialTest::Tally all;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    DifferentialTest test{seed, std::make_unique<RocksLocation>(std::make_shared<TestFolder>(),
                                                                std::make_shared<int>(0))};
    for (int i = 0; i < 120 && !::testing::Test::HasFailure(); ++i) {
      test.step();
    }
    test.compare_with_replay();
    ASSERT_FALSE(::testing::Test::HasFailure());
    all.crashes += test.tally().crashes;
    all.replayed += test.tally().replayed;
    all.restores += test.tally().restores;
  }
  EXPECT_GT(all.crashes, 3);
  EXPECT_GT(all.replayed, 20);
  EXPECT_GT(all.restores, 3);
}

}  // namespace
}  // namespace quorate::kv
