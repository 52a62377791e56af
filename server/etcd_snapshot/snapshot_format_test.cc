// tests/server/snapshots_test.py checks the format with the real etcd. These tests cover damaged
// files, and states of the store that clients cannot cause on purpose.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include <fmt/format.h>

#include "env/posix/files.h"
#include "server/etcd_snapshot/content_summary.h"
#include "server/etcd_snapshot/crc32c.h"
#include "server/etcd_snapshot/snapshot_bytes_test.h"
#include "server/store/store_fixture_test.h"

namespace quorate::server {
namespace {

using testing::HasSubstr;

class SnapshotFormat : public testing::Test {
 protected:
  static constexpr std::size_t kPage = BoltLayout::kPageBytes;

  ~SnapshotFormat() override { (void)files.remove(path); }

  static std::string file_of(const EtcdBuckets& content) {
    BoltWriter writer;
    const auto pass = [&] {
      for (const auto& [name, pairs] : content) {
        for (const auto& [key, value] : pairs) {
          writer.add(key, value, value.size());
        }
        writer.end_bucket(name);
      }
      return writer.finish();
    };
    writer = BoltWriter{pass()};
    pass();
    std::string file;
    writer.take_output(file);
    return file;
  }
  static std::string file_with(const std::vector<kv::KeyChange>& changes,
                               const kv::StoreMetadata& metadata = {}) {
    EtcdBuckets content = encode_metadata(metadata);
    BucketPairs& keys = content[kKeyBucket];
    EtcdRecordCodec codec;
    for (const kv::KeyChange& change : changes) {
      const EtcdRecord record = codec.encode(change);
      keys.emplace(record.key, record.value);
    }
    return file_of(content);
  }
  static kv::KeyChange put_at(std::int64_t revision, std::int64_t version = 1) {
    return {.revision = {revision, 0}, .create_revision = revision, .version = version, .key = "k"};
  }
  Result<SnapshotReader> open(std::string_view file) {
    env::write_all(files, path, file).value();
    return SnapshotReader::open(files, path, DigestCheck::kSkipped);
  }
  std::string refusal(std::string_view file) {
    const auto snapshot = open(file);
    return (snapshot ? store_from(*snapshot) : snapshot.error()).error_or({}).message;
  }

  env::PosixFiles files;
  std::string path = fmt::format("{}/quorate-snapshot-{}", testing::TempDir(), ::getpid());
  kv::StoreFixture source;
};

TEST(Crc32c, HasTheStandardValueHoweverTheInputIsSplit) {
  const std::string_view text = "123456789";
  for (std::size_t at = 0; at <= text.size(); ++at) {
    EXPECT_EQ(crc32c(crc32c(0, text.substr(0, at)), text.substr(at)), 0xE3069283);
  }
}

// With such long keys, few pairs make a deep tree.
TEST_F(SnapshotFormat, TreesOfEverySizeAreCompleteAndHaveNoBranchWithOneChild) {
  BucketPairs pairs;
  for (int count = 0; count < 70; ++count) {
    const std::string file = file_of({{"b", pairs}});
    for (std::size_t at = 0; at < file.size(); at += kPage) {
      const auto header = bolt::load<bolt::PageHeader>(file, at);
      EXPECT_TRUE(header.kind != bolt::PageKind::kBranch || header.elements >= 2) << count;
    }
    env::write_all(files, path, file).value();
    BucketPairs found;
    const auto add = [&](std::string_view key, std::string_view value) {
      found.emplace(key, value);
      return Result<void>{};
    };
    BoltReader::open(files, path)->scan("b", add).value();
    ASSERT_TRUE(found == pairs) << count;
    pairs[fmt::format("{:900}", count)] = std::string(3000, 'v');
  }
}

TEST_F(SnapshotFormat, DoesNotDependOnTheProgressOfTheCleaner) {
  std::mt19937 random{1};
  for (int round = 0; round < 6; ++round) {
    for (int i = 0; i < 60; ++i) {
      source.put(std::to_string(random() % 40), std::string(random() % 80'000, 'v'));
      source.erase(std::to_string(random() % 120));
    }
    source.apply(kv::CompactRequest{source.revision() - round});
    const std::string file = snapshot_of(*source.store().view());
    while (source.store().clean(30).value()) {
      ASSERT_TRUE(snapshot_of(*source.store().view()) == file);
    }
    const auto snapshot = open(file);
    const auto copy = store_from(*snapshot).value();
    EXPECT_EQ(*summarize(*snapshot), *summarize(*source.store().view()));
    EXPECT_TRUE(snapshot_of(*copy->view()) == file);
  }
}

TEST_F(SnapshotFormat, OmitsACompactedKeyThatOneTransactionHasPutAndDeleted) {
  kv::TxnRequest put_and_delete;
  put_and_delete.success = {{kv::PutRequest{.key = "z", .value = "v"}},
                            {kv::DeleteRangeRequest{"y", std::string_view{"\0", 1}}}};
  ASSERT_TRUE(source.apply(put_and_delete).ok());
  source.put("a", "1");
  source.apply(kv::CompactRequest{source.revision()});
  const std::string file = snapshot_of(*source.store().view());
  EXPECT_EQ(store_from(*open(file)).value()->keys().live_keys(), 1U);
  EXPECT_FALSE(source.store().clean(10).value());
  EXPECT_TRUE(snapshot_of(*source.store().view()) == file);
}

TEST_F(SnapshotFormat, ACompactionThatEtcdHasNotFinishedIsCompleted) {
  kv::StoreMetadata metadata;
  metadata.compacted = 4;
  const auto snapshot = open(file_with({put_at(2), put_at(4)}, metadata));
  const auto store = store_from(*snapshot).value();
  EXPECT_EQ(*summarize(*snapshot), *summarize(*store->view()));
  EXPECT_FALSE(store->clean(10).value());
  EXPECT_EQ(store->keys().tally().cleaned, 1U);
}

TEST_F(SnapshotFormat, OmitsWritesThatHappenWhileItIsWritten) {
  source.put("a", "1");
  const kv::StoreView view = *source.store().view();
  const std::string before = snapshot_of(view);
  source.put("a", "2");
  source.apply(kv::LeaseGrantRequest{7, 60});
  EXPECT_TRUE(snapshot_of(view) == before);
}

TEST_F(SnapshotFormat, ValuesOfHalfAPageWasteLittleSpace) {
  for (int i = 0; i < 500; ++i) {
    source.put("k", std::string(2100, 'v'));
  }
  EXPECT_LT(snapshot_of(*source.store().view()).size(), 500U * 2600);
}

TEST_F(SnapshotFormat, TheSummaryCoversLeasesUsersAndRoles) {
  kv::StoreMetadata metadata;
  metadata.leases[-7] = {60, 20};
  metadata.auth = {
      true, 9, {{"ann", {"hash", false, {"r"}}}}, {{"r", {{kv::PermissionKind::kRead, "a", "b"}}}}};
  const auto summary = [&] {
    const auto snapshot = open(file_with({}, metadata));
    EXPECT_EQ(*summarize(*snapshot), *summarize(*store_from(*snapshot).value()->view()));
    return *summarize(*snapshot);
  };
  const ContentSummary before = summary();
  metadata.leases[-7].remaining_ttl = 21;
  metadata.auth.users["ann"].no_password = true;
  metadata.auth.roles["r"][0].kind = kv::PermissionKind::kWrite;
  EXPECT_NE(summary().leases, before.leases);
  EXPECT_NE(summary().users, before.users);
  EXPECT_NE(summary().roles, before.roles);
  EXPECT_EQ(before.auth_revision, 9);
}

TEST_F(SnapshotFormat, HostilePagesAreRefused) {
  source.put("a", std::string(3900, 'v'));  // page 3
  source.put("b", std::string(3900, 'v'));  // page 4; page 5 is their branch
  const std::string file = snapshot_of(*source.store().view());
  const auto with = [&](std::size_t at, const auto& value) {
    return refusal(std::string{file}.replace(at, sizeof value, bolt::bytes_of(value)));
  };
  const std::size_t child = 5 * kPage + bolt::element_at(0);
  EXPECT_THAT(with(child, bolt::BranchElement{.child = 5}), HasSubstr("page 5 is used twice"));
  EXPECT_THAT(with(child, bolt::BranchElement{.child = UINT64_MAX}), HasSubstr("outside"));
  EXPECT_THAT(with(child, bolt::BranchElement{.child = 1}), HasSubstr("neither a leaf"));
  EXPECT_THAT(with(3 * kPage, bolt::PageHeader{.page = 3, .further_pages = UINT32_MAX}),
              HasSubstr("too large"));
  EXPECT_THAT(with(3 * kPage, bolt::PageHeader{.page = 3, .elements = 256}), HasSubstr("too many"));
  const std::size_t pair = 3 * kPage + bolt::element_at(0);
  EXPECT_THAT(with(pair, bolt::LeafElement{0, 16, 17, UINT32_MAX}), HasSubstr("position or size"));
  EXPECT_THAT(with(pair, bolt::LeafElement{0, 0, 17, 0}), HasSubstr("position or size"));
  EXPECT_THAT(refusal(file.substr(0, 6 * kPage)), HasSubstr("cut short"));
  EXPECT_EQ(with(sizeof(bolt::PageHeader), bolt::Meta{}), "");  // the second meta page is intact
}

TEST_F(SnapshotFormat, HostileRecordsAreRefused) {
  EXPECT_EQ(refusal(file_with({put_at(2)})), "");
  EXPECT_THAT(refusal(file_with({put_at(2, 0)})), HasSubstr("revision 2.0 is invalid"));
  EXPECT_THAT(refusal(file_with({put_at(INT64_MAX)})), HasSubstr("bucket `key` is invalid"));
  EXPECT_THAT(refusal(file_with({put_at(2), {.revision = {2, 0}, .tombstone = true, .key = "k"}})),
              HasSubstr("out of order"));
  EXPECT_THAT(refusal(file_with({{.revision = {2, 0}}})), HasSubstr("has no key"));
  kv::StoreMetadata metadata;
  metadata.leases[1] = {INT64_MAX, 0};
  EXPECT_THAT(refusal(file_with({}, metadata)), HasSubstr("bucket `lease` is invalid"));
  EXPECT_THAT(refusal(file_of({{"other", {}}})), HasSubstr("is missing etcd's bucket"));
}

TEST_F(SnapshotFormat, OnlyKnownStorageVersionsAreAccepted) {
  EtcdBuckets content{{kKeyBucket, {}}};
  for (const char* version : {"3.6.0", "3.7.0"}) {
    content[kMetaBucket]["storageVersion"] = version;
    const SnapshotStatus status = *open(file_of(content))->status();
    EXPECT_EQ(status.version, version);
    EXPECT_EQ(status.total_keys, 0U);
  }
  content[kMetaBucket]["storageVersion"] = "3.8.0";
  EXPECT_THAT(refusal(file_of(content)), HasSubstr("format of etcd 3.8.0"));
}

TEST(RestoredRole, LosesAllDuplicatesOfARevokedPermission) {
  kv::BatchChanges pending;
  kv::Auth auth{pending};
  kv::Auth::Rules rules;
  rules.roles["r"] = {{kv::PermissionKind::kRead, "a", "b"},
                      {kv::PermissionKind::kWrite, "a", "b"}};
  auth.import_rules(rules);
  auth.change(kv::RoleRevokePermissionRequest{"r", "a", "b"});
  EXPECT_TRUE(auth.role("r")->empty());
}

}  // namespace
}  // namespace quorate::server
