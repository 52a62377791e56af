#include "server/store/backup_archive.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "server/store/store_fixture_test.h"

namespace quorate::kv {
namespace {

using testing::HasSubstr;

std::string archive_of(Store& store) {
  ArchiveWriter writer{store.view().value(), "3.5.21"};
  std::string all;
  for (;;) {
    const auto piece = writer.next();
    EXPECT_TRUE(piece.has_value());
    if (piece.value().empty()) {
      break;
    }
    all += piece.value();
  }
  return all;
}

ArchiveReader::ReadFunction reading(const std::string& text) {
  return [&text, at = std::size_t{0}](std::size_t bytes) mutable -> Result<std::string> {
    std::string part = text.substr(std::min(at, text.size()), bytes);
    at += part.size();
    return part;
  };
}

// Reads the archive and writes its pairs into `engine`. Returns the error message, or an empty
// string.
std::string read_into(const std::string& archive, StorageEngine* engine) {
  auto reader = ArchiveReader::open(archive.size(), reading(archive));
  if (!reader) {
    return reader.error().message;
  }
  EngineBatch batch;
  for (;;) {
    const auto more = reader.value().next(batch);
    if (!more) {
      return more.error().message;
    }
    if (!more.value()) {
      return {};
    }
    EXPECT_TRUE(engine == nullptr || engine->write(batch).has_value());
  }
}

// Returns file access for a MemoryEngine that starts empty and never flushes.
ImageFiles no_files() {
  ImageFiles files;
  files.read = [](const std::string& path) -> Result<std::string> {
    return Error{ErrorCode::kNotFound, path + ": no such file"};
  };
  return files;
}

void fill(StoreFixture& fixture, int keys) {
  for (int i = 0; i < keys; ++i) {
    fixture.put("key" + std::to_string(i % 50), std::string(1000, static_cast<char>('a' + i % 26)));
  }
}

TEST(Archive, ContainsTheWholeStore) {
  StoreFixture fixture;
  fixture.apply(LeaseGrantRequest{7, 60});
  fixture.put("hangs", "v", 7);
  fill(fixture, 300);
  fixture.apply(CompactRequest{20});
  const std::string archive = archive_of(fixture.store());
  EXPECT_EQ(archive.size() % 512, 0U);

  auto engine = std::make_unique<MemoryEngine>(no_files(), "image");
  ASSERT_EQ(read_into(archive, engine.get()), "");
  Store again{std::move(engine)};
  const auto position = again.open();
  ASSERT_TRUE(position.has_value()) << position.error().message;
  EXPECT_EQ(position.value(), "");  // a restored cluster starts a new log
  EXPECT_EQ(again.keys().revision(), fixture.store().keys().revision());
  EXPECT_EQ(again.keys().compacted(), 20);
  EXPECT_EQ(again.keys().bytes(), fixture.store().keys().bytes());
  EXPECT_EQ(again.leases().keys(7), std::vector<std::string>{"hangs"});
  EXPECT_EQ(hash_all(again.view().value()).value(),
            hash_all(fixture.store().view().value()).value());
}

TEST(Archive, DoesNotContainLaterWrites) {
  StoreFixture fixture;
  fill(fixture, 200);
  const std::string before = archive_of(fixture.store());
  ArchiveWriter writer{fixture.store().view().value(), "3.5.21"};
  fixture.put("later", "v");
  std::string all;
  for (std::string piece = writer.next().value(); !piece.empty(); piece = writer.next().value()) {
    all += piece;
  }
  EXPECT_EQ(all, before);
}

TEST(Archive, OfAnEmptyStoreIsValid) {
  StoreFixture fixture;
  const std::string archive = archive_of(fixture.store());
  EXPECT_EQ(archive.size(), 512U);
  EXPECT_EQ(read_into(archive, nullptr), "");
  const auto reader = ArchiveReader::open(archive.size(), reading(archive));
  EXPECT_EQ(reader.value().head(), (ArchiveHead{1, kNeverCompacted, "3.5.21"}));
}

TEST(Archive, IsRefusedIfItIsTruncated) {
  StoreFixture fixture;
  fill(fixture, 90);
  const std::string archive = archive_of(fixture.store());
  for (std::size_t size = 0; size < archive.size(); size += 61) {
    const std::string what = read_into(archive.substr(0, size), nullptr);
    EXPECT_NE(what, "") << "cut at " << size;
  }
  EXPECT_THAT(read_into(archive.substr(0, 600), nullptr), HasSubstr("cut short"));
  EXPECT_NE(read_into(archive + std::string(512, '\0'), nullptr), "");
}

TEST(Archive, IsRefusedIfOneBitIsChanged) {
  StoreFixture fixture;
  fill(fixture, 90);
  const std::string archive = archive_of(fixture.store());
  for (std::size_t at = 0; at < archive.size(); at += 61) {
    std::string other = archive;
    other[at] = static_cast<char>(other[at] ^ 1);
    EXPECT_NE(read_into(other, nullptr), "") << "altered at " << at;
  }
}

TEST(Archive, OtherFilesAreRefused) {
  EXPECT_THAT(read_into(std::string(1024, 'x'), nullptr), HasSubstr("not a snapshot of Quorate"));
}

TEST(Archive, RaisingTheRevisionCompactsAllOlderOnes) {
  StoreFixture fixture;
  fixture.put("a", "1");
  fixture.put("a", "2");
  const std::string archive = archive_of(fixture.store());
  auto engine = std::make_unique<MemoryEngine>(no_files(), "image");
  ASSERT_EQ(read_into(archive, engine.get()), "");
  EngineBatch amend;
  raise_revision({3, kNeverCompacted, ""}, 1000, amend);
  ASSERT_TRUE(engine->write(amend).has_value());
  Store again{std::move(engine)};
  ASSERT_TRUE(again.open().has_value());
  EXPECT_EQ(again.keys().revision(), 1003);
  EXPECT_EQ(again.keys().check_readable(1002), StoreRefusal::kCompacted);
  RangeRequest request;
  request.key = "a";
  const auto outcome = again.range({}, request);
  EXPECT_EQ(std::get<RangeResponse>(outcome.value().response).kvs.at(0).value.text(), "2");
}

}  // namespace
}  // namespace quorate::kv
