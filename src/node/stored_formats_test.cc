// Tests that this version reads the data of all supported formats. For each release, tests/formats
// contains the data directory of a node (docs/internals/testing.md). The commands and snapshots in
// these directories have the types below, so change these types only as docs/library/upgrades.md
// permits.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <fstream>
#include <list>
#include <set>

#include "quorate/client.h"
#include "quorate/version.h"
#include "runtime/common/members.h"
#include "tests/support/typed_fixture.h"

namespace quorate::testing {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;

// A command with every kind of field.
struct Record {
  std::string name;
  std::tuple<std::int64_t, std::uint64_t, bool, char, float, double> numbers = {};
  std::tuple<OutcomeStatus, NodeId, std::chrono::seconds, Timestamp> wrapped_numbers = {};
  std::map<std::string, std::list<int>> map = {};
  std::tuple<std::vector<bool>, std::deque<short>, std::set<unsigned>> containers = {};
  std::variant<std::monostate, std::array<int, 2>> choice = {};
  std::optional<int> maybe = {};
  bool operator==(const Record&) const = default;
};
struct RecordLater {
  Record record;
};
struct Archive {
  using Commands = quorate::Commands<Record, RecordLater>;
  static constexpr int kVersion = 3;

  void apply(Record record, Timestamp now) {
    if (record.name.empty()) {
      throw Rejected{"the record has no name"};
    }
    records.push_back(std::move(record));
    last_change = now;
  }
  void apply(const RecordLater& later, Timers<Archive>& timers) { timers.start(2s, later.record); }

  std::vector<Record> records;
  Timestamp last_change;
};

Record full_record(std::string name) {
  return {std::move(name),
          {-300, std::uint64_t{1} << 63U, true, '\xff', 1.5F, -0.25},
          {OutcomeStatus::kUnknown, NodeId{7}, 90s, Timestamp{123456us}},
          {{"a\0b"s, {1, -2}}},
          {{true, false}, {-5}, {8, 9}},
          std::array{3, -4},
          0};
}

class StoredFormats : public TypedApiTest {
 protected:
  StoredFormats() {
    members_ = {new_member(1)};
    client_ports_ = {new_member(1).address};
    options_ = account_options(0);
    options_.segment_bytes = 128U << 10U;
  }

  // Checks the state that DISABLED_WriteTheCurrentFormat has left in the node's directory.
  void expect_written_state() {
    options_.start = Start::kRestart;
    const auto archive = quorate::open<Archive>(options_);
    ASSERT_TRUE(archive.has_value()) << archive.error().message;
    const auto state = archive->read([](const Archive& whole) { return whole; }).get();
    ASSERT_TRUE(state) << describe(state.outcome);
    const std::vector<Record> expected{full_record("in the snapshot"), Record{"timer"},
                                       full_record("in a session"), full_record("in the log")};
    EXPECT_TRUE(state->records == expected);
    EXPECT_GT(state->last_change, Timestamp{std::chrono::years{50}});
    const GroupStatus status = archive->group().status().get().value();
    EXPECT_GT(status.snapshot, Index{});
    EXPECT_EQ(status.members.at(0).data, "zone a");
    EXPECT_TRUE(archive->propose(Record{"new"}).get());
    EXPECT_THAT(describe(archive->node()->create(kRemovedGroup, members_).get()),
                ::testing::HasSubstr("has existed before"));
  }

  // Makes the node start from the backup of another one, so that its group has an origin (ADR 38).
  void start_from_a_backup() {
    NodeOptions source = options_;
    source.directory += "-source";
    options_.initial_snapshot = options_.directory + "-backup";
    const auto archive = quorate::open<Archive>(source).value();
    ASSERT_TRUE(archive.propose(full_record("in the snapshot")).get());
    ASSERT_TRUE(archive.group().backup(options_.initial_snapshot).get().done());
  }

  static constexpr GroupId kRemovedGroup{2};
  NodeOptions options_;
};

TEST_F(StoredFormats, TheSnapshotAndTheLogOfEachFormatAreReplayed) {
  ASSERT_TRUE(std::filesystem::exists("tests/formats/0.1.0"));
  for (const auto& stored : std::filesystem::directory_iterator{"tests/formats"}) {
    SCOPED_TRACE(stored.path());
    std::filesystem::remove_all(options_.directory);
    std::filesystem::copy(stored, options_.directory, std::filesystem::copy_options::recursive);
    expect_written_state();
  }
}

TEST_F(StoredFormats, ADirectoryOfAnotherFormatIsRefused) {
  std::filesystem::create_directories(options_.directory);
  std::ofstream{options_.directory + "/identity"} << "quorate directory, version 1\n";
  for (const Start start : {Start::kRestart, Start::kNewCluster, Start::kJoin}) {
    options_.start = start;
    EXPECT_THAT(quorate::open<Archive>(options_).error().message,
                ::testing::HasSubstr("identity has an unknown format"));
  }
}

// Writes tests/formats/VERSION. Its snapshot contains a timer and a session, and the commands in
// its log need both.
TEST_F(StoredFormats, DISABLED_WriteTheCurrentFormat) {
  start_from_a_backup();
  {
    const auto archive = quorate::open<Archive>(options_).value();
    const Client<Archive> client{client_ports_};
    ASSERT_TRUE(client.propose(RecordLater{{"timer"}}).get());
    ASSERT_TRUE(archive.group().snapshot().get().done());
    wait_until([&] { return archive.read(&Archive::records).get()->size() == 2; });
    ASSERT_TRUE(client.propose(full_record("in a session")).get());
    ASSERT_FALSE(archive.propose(Record{}).get());
    members_[0].data = "zone a";
    ASSERT_TRUE(archive.group().change({members_, {}}).get().done());
    ASSERT_TRUE(archive.propose(full_record("in the log")).get());
    ASSERT_TRUE(archive.node()->create(kRemovedGroup, members_).get().done());
    ASSERT_TRUE(archive.node()->remove(kRemovedGroup, Removal::kAllMembers).get().done());
  }
  std::filesystem::copy(options_.directory, "tests/formats/" + describe(kHeaderVersion),
                        std::filesystem::copy_options::recursive);
  expect_written_state();
}

// The directories use only some fields of this format (runtime/common/members.h).
TEST(StoredMembers, AllFieldsKeepTheirEncoding) {
  Members members;
  members.set({NodeId{7}, {"h", 80}, true, {{"i", 81}}, 5, "z"});
  members.set_version(3);
  members.set_origin(9);
  const std::string bytes =
      "\x08\x01"           // format 8, one member
      "\x07\x01\x50\x01h"  // n7, to be promoted, at h:80
      "\x01\x51\x01i"      // also at i:81
      "\x05\x01z"          // priority and data
      "\x03\x09";          // version and origin
  EXPECT_EQ(members.encode().text(), bytes);
  EXPECT_EQ(Members::decode(Bytes::copy_of(bytes)).value(), members);
}

}  // namespace
}  // namespace quorate::testing
