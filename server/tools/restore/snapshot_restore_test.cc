#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "env/posix/env.h"
#include "runtime/runtime.h"
#include "server/auth/sha256.h"
#include "server/config/server_config.h"
#include "server/etcd_snapshot/snapshot_bytes_test.h"
#include "server/store/command_codec.h"
#include "server/store/rocks/rocks_engine.h"
#include "server/store/store.h"
#include "server/tools/restore/snapshot_restore.h"
#include "wal/data_directory.h"
#include "wal/snapshot_store.h"

namespace quorate::server {
namespace {

using testing::HasSubstr;

class SnapshotTest : public testing::Test {
 protected:
  SnapshotTest() {
    std::string path =
        (std::filesystem::temp_directory_path() / "quorate-snapshot-XXXXXX").string();
    folder = ::mkdtemp(path.data());
    file = folder / "saved";
    save(database());
  }
  ~SnapshotTest() override { std::filesystem::remove_all(folder); }

  // Returns the database of a store at revision 2, with `a=1` and an attribute that a member has
  // published.
  std::string database() const {
    kv::Store store{std::make_unique<kv::RocksEngine>((folder / "source").string())};
    EXPECT_TRUE(store.open().has_value());
    kv::PutRequest put;
    put.key = "a";
    put.value = "1";
    kv::Caller server;
    server.server = true;
    std::vector<kv::StoreOutcome> outcomes;
    const std::vector<std::string> commands{
        encode(kv::StoreCommand{{}, put}),
        encode(kv::StoreCommand{server, kv::FactRequest{"member/1", "x"}})};
    const std::vector<std::string_view> views{commands.begin(), commands.end()};
    EXPECT_TRUE(store.execute_batch(views, "at", outcomes).has_value());
    const std::string all = snapshot_of(store.view().value());
    return all.substr(0, all.size() - kDigestBytes);
  }
  void save(const std::string& database, bool with_digest = true) const {
    Sha256 digest;
    digest.add(database);
    std::ofstream out{file, std::ios::binary | std::ios::trunc};
    out << database << (with_digest ? digest.finish() : std::string{});
  }
  std::string saved() const {
    std::ostringstream text;
    text << std::ifstream{file, std::ios::binary}.rdbuf();
    return text.str();
  }
  RestoreOptions options(const std::string& name = "default") const {
    RestoreOptions options;
    options.file = file.string();
    options.name = name;
    options.data_dir = (folder / name).string();
    return options;
  }
  // Returns the error of a restore that must fail. Checks that it leaves no directory.
  std::string refusal(const RestoreOptions& options) {
    const auto restored = restore_snapshot(env, options);
    EXPECT_FALSE(restored.has_value());
    EXPECT_FALSE(std::filesystem::exists(options.data_dir));
    return restored.has_value() ? "" : restored.error().message;
  }

  env::PosixEnv env;
  std::filesystem::path folder;
  std::filesystem::path file;
};

TEST_F(SnapshotTest, ARestoredDirectoryHoldsTheKeysAndNoFormerMembers) {
  const auto restored = restore_snapshot(env, options());
  ASSERT_TRUE(restored.has_value()) << restored.error().message;
  EXPECT_EQ(restored.value().revision, 2);
  const std::string node = (folder / "default/member/node").string();
  const auto identity = wal::DataDirectory::read_identity(env.files(), node);
  ASSERT_TRUE(identity.has_value());
  EXPECT_EQ(identity.value().node, restored.value().member);
  EXPECT_EQ(identity.value().cluster, restored.value().cluster);
  kv::Store store{std::make_unique<kv::RocksEngine>((folder / "store").string())};
  ASSERT_TRUE(store.open().has_value());
  ASSERT_TRUE(store.restore(node + "/snapshots/1/1-1/files", "at").has_value());
  EXPECT_EQ(store.keys().revision(), 2);
  EXPECT_NE(store.keys().index().find("a"), nullptr);
  EXPECT_TRUE(store.settings().facts().empty());
}

// A new snapshot does not read the tables that an earlier one contains, because this would keep the
// disk busy. Corruption is found when the snapshot is read.
TEST_F(SnapshotTest, ASnapshotDoesNotReadTheTablesOfThePreviousOne) {
  kv::RocksEngine map{(folder / "map").string()};
  ASSERT_TRUE(map.open().has_value());
  kv::EngineBatch batch;
  batch.put("a", Bytes::copy_of(std::string(5000, 'x')));
  ASSERT_TRUE(map.write(batch).has_value());
  std::filesystem::create_directory(folder / "snapshots");
  wal::SnapshotStore snapshots{env.files(), (folder / "snapshots").string()};
  const auto take = [&](const LogPosition& last) {
    SnapshotMeta meta;
    meta.last = last;
    const auto finish = map.checkpoint(snapshots.begin(GroupId{1}, last).value());
    snapshots.link_newest(GroupId{1}, last);
    const auto made = finish.value()();
    return made ? snapshots.seal(GroupId{1}, meta) : made.error();
  };
  const LogPosition first{Index{1}, Term{1}};
  const LogPosition second{Index{2}, Term{1}};
  ASSERT_TRUE(take(first).has_value());
  for (const auto& entry : std::filesystem::directory_iterator{folder / "map/state-1"}) {
    if (entry.path().extension() == ".sst") {
      std::fstream{entry.path(), std::ios::in | std::ios::out}.seekp(100) << "rot";
    }
  }
  const auto again = take(second);
  ASSERT_TRUE(again.has_value()) << again.error().message;
  EXPECT_THAT(snapshots.verify(GroupId{1}, second).error().message, HasSubstr("is corrupt"));
}

TEST_F(SnapshotTest, OnlyMembersOfTheSameRestoreFormACluster) {
  auto first = options("a");
  first.initial_cluster = "a=http://localhost:2380,b=http://localhost:2480";
  auto second = options("b");
  second.initial_cluster = first.initial_cluster;
  second.initial_advertise_peer_urls = {"http://localhost:2480"};
  const auto a = restore_snapshot(env, first);
  const auto b = restore_snapshot(env, second);
  ASSERT_TRUE(a.has_value() && b.has_value());
  EXPECT_EQ(a.value().cluster, b.value().cluster);
  EXPECT_NE(a.value().member, b.value().member);
  save(database(), false);
  auto third = options("c");
  third.initial_cluster_token = "other";
  third.skip_hash_check = true;
  const auto c = restore_snapshot(env, third);
  ASSERT_TRUE(c.has_value()) << c.error().message;
  EXPECT_NE(c.value().cluster, a.value().cluster);
}

// Members with different contents must not form one cluster.
TEST_F(SnapshotTest, MembersWithDifferentRevisionsDoNotFormACluster) {
  auto raised = options("b");
  raised.bump_revision = 1000;
  raised.mark_compacted = true;
  const auto a = restore_snapshot(env, options("a"));
  const auto b = restore_snapshot(env, raised);
  ASSERT_TRUE(a.has_value() && b.has_value());
  EXPECT_NE(a.value().cluster, b.value().cluster);
}

TEST_F(SnapshotTest, AHigherRevisionRequiresCompaction) {
  auto raised = options();
  raised.bump_revision = 1000;
  EXPECT_THAT(refusal(raised), HasSubstr("go together"));
  raised.mark_compacted = true;
  const auto restored = restore_snapshot(env, raised);
  ASSERT_TRUE(restored.has_value()) << restored.error().message;
  EXPECT_EQ(restored.value().revision, 1002);
}

TEST_F(SnapshotTest, ARevisionThatLeavesTooFewForChangesIsRefused) {
  auto raised = options();
  raised.mark_compacted = true;
  for (const std::int64_t much : {std::int64_t{1} << 62U, std::int64_t{INT64_MAX}}) {
    raised.bump_revision = much;
    EXPECT_THAT(refusal(raised), HasSubstr("--bump-revision"));
  }
}

TEST_F(SnapshotTest, ADamagedFileIsRefusedAndLeavesNoDirectory) {
  const std::string whole = saved();
  const auto with = [&](const std::string& text) {
    std::ofstream{file, std::ios::binary | std::ios::trunc} << text;
    return refusal(options());
  };
  EXPECT_THAT(with(whole.substr(0, 300)), HasSubstr("cut short"));
  EXPECT_THAT(with(whole.substr(0, whole.size() - kDigestBytes)), HasSubstr("no SHA-256"));
  std::string other = whole;
  other[100] = static_cast<char>(other[100] ^ 1);
  EXPECT_THAT(with(other), HasSubstr("was altered"));
  EXPECT_THAT(with(whole + "x"), HasSubstr("data was added"));
  EXPECT_THAT(with(""), HasSubstr("is not a snapshot"));
  std::filesystem::remove(file);
  EXPECT_THAT(refusal(options()), HasSubstr("saved"));
}

TEST_F(SnapshotTest, AFileWithoutADigestIsAcceptedOnRequestAndStillChecked) {
  save(database(), false);
  auto skipping = options();
  EXPECT_THAT(refusal(skipping), HasSubstr("--skip-hash-check"));
  skipping.skip_hash_check = true;
  std::string altered = database();
  altered[3 * BoltLayout::kPageBytes] = 0;
  save(altered, false);
  EXPECT_THAT(refusal(skipping), HasSubstr("page 3"));
  save(database(), false);
  EXPECT_TRUE(restore_snapshot(env, skipping).has_value());
}

TEST_F(SnapshotTest, AnEmptyMountPointIsFilledButNotOverwritten) {
  std::filesystem::create_directories(folder / "default/lost+found");
  ASSERT_TRUE(restore_snapshot(env, options()).has_value());
  EXPECT_THAT(restore_snapshot(env, options()).error().message, HasSubstr("is not empty"));
  EXPECT_TRUE(std::filesystem::exists(folder / "default/member/node/identity"));
}

TEST_F(SnapshotTest, OnlyTheFilesOfAMigrationMayRemainInTheDirectory) {
  std::filesystem::create_directories(folder / "default/before-migration-1/member");
  std::ofstream{folder / "default/migration"} << "phase: CONVERTED";
  std::ofstream{folder / "default/other"} << "text";
  EXPECT_THAT(restore_snapshot(env, options()).error().message, HasSubstr("contains 'other'"));
  EXPECT_FALSE(std::filesystem::exists(folder / "default/member"));
  std::filesystem::remove(folder / "default/other");
  EXPECT_TRUE(restore_snapshot(env, options()).has_value());
}

TEST_F(SnapshotTest, ARunningRestoreExcludesServersAndOtherRestores) {
  auto first = options();
  ServeOptions serving;
  serving.data_dir = first.data_dir;
  int calls = 0;
  first.progress = [&](auto&&...) {
    ++calls;
    EXPECT_FALSE(restore_snapshot(env, options()).has_value());
    EXPECT_THAT(make_server_config(serving, env).error().message, HasSubstr("has not finished"));
  };
  ASSERT_TRUE(restore_snapshot(env, first).has_value());
  EXPECT_GT(calls, 0);
  EXPECT_FALSE(make_server_config(serving, env).value().is_first_start);
}

TEST_F(SnapshotTest, AMemberWithItsLogElsewhereStartsOnlyWithThisLog) {
  auto apart = options();
  apart.wal_dir = (folder / "other/log").string();
  ASSERT_TRUE(restore_snapshot(env, apart).has_value());
  ServeOptions serving;
  serving.data_dir = apart.data_dir;
  EXPECT_THAT(make_server_config(serving, env).error().message, HasSubstr("--wal-dir"));
  serving.wal_dir = apart.wal_dir;
  EXPECT_FALSE(make_server_config(serving, env).value().is_first_start);

  // A second restore has the same ids.
  std::filesystem::remove_all(folder / "default/member");
  apart.wal_dir = (folder / "other/second-log").string();
  ASSERT_TRUE(restore_snapshot(env, apart).has_value());
  const auto mixed = make_server_config(serving, env);
  ASSERT_FALSE(mixed.has_value());
  EXPECT_THAT(mixed.error().message, HasSubstr("different origins"));
}

}  // namespace
}  // namespace quorate::server
