// tests/server/migrate_test.py tests whole migrations with the real etcd.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <fmt/format.h>

#include "env/posix/files.h"
#include "server/tools/migrate/etcd_log.h"
#include "server/tools/migrate/member_state.h"

namespace quorate::migrate {
namespace {

using testing::HasSubstr;

class EtcdLogTest : public testing::Test {
 protected:
  // Requests with only the field of their kind.
  static constexpr std::string_view kPut = "\x22\x01x";
  static constexpr std::string_view kTxn = "\x32\x01x";

  void SetUp() override { ASSERT_TRUE(files_.make_directory(folder_)); }
  void TearDown() override { ASSERT_TRUE(env::remove_all(files_, folder_)); }

  void append(std::uint64_t index, std::string_view request) {
    migrationpb::EtcdEntry entry;
    entry.set_index(index);
    entry.set_data(std::string{request});
    log_.add(EtcdRecordType::kEntry, entry.SerializeAsString());
  }
  void commit(std::uint64_t index) {
    migrationpb::EtcdHardState state;
    state.set_commit(index);
    log_.add(EtcdRecordType::kHardState, state.SerializeAsString());
  }
  void write(const char* name, std::string_view bytes) {
    ASSERT_TRUE(env::write_all(files_, env::join(folder_, name), bytes));
  }
  void mark_as_killed() { write("0.tmp", ""); }
  Result<EtcdLog> read(std::string_view last_file) {
    write("9.wal", last_file);
    return read_etcd_log(files_, folder_);
  }
  MemberState state(std::uint64_t consistent_index, bool is_version_3_4 = false) {
    return state_of_etcd(read(log_.bytes()).value(), consistent_index, is_version_3_4);
  }

  env::PosixFiles files_;
  const std::string folder_ = fmt::format("{}/etcd-log-{}", testing::TempDir(), ::getpid());
  EtcdLogBuilder log_;
};

TEST_F(EtcdLogTest, AnEntryReplacesTheSuffixFromItsIndexOn) {
  append(1, kPut);
  append(2, kPut);
  append(3, kPut);
  append(2, "");
  commit(2);
  EXPECT_EQ(state(1).last_index, 2U);
  EXPECT_EQ(state(1).acknowledged, 1U);
}

TEST_F(EtcdLogTest, OnlyATornEndAfterAKillIsIgnored) {
  append(1, kPut);
  append(2, std::string(2000, 'x'));
  const std::string torn = std::string{log_.bytes()}.replace(512, 512, 512, '\0');
  EXPECT_FALSE(read(torn));
  mark_as_killed();
  EXPECT_EQ(read(torn).value().last_index(), 1U);
  EXPECT_EQ(read(log_.bytes().substr(0, 600)).value().last_index(), 1U);
  EXPECT_FALSE(read(std::string{log_.bytes()}.replace(600, 1, "y")));
}

TEST_F(EtcdLogTest, TheCrcRevealsAMissingFile) {
  log_ = EtcdLogBuilder{1234};
  append(1, kPut);
  write("1.wal", log_.bytes());
  log_ = EtcdLogBuilder{log_.crc()};
  append(2, kPut);
  const std::string last = EtcdLogBuilder{log_.crc()}.bytes();
  EXPECT_FALSE(read(last));
  write("2.wal", log_.bytes());
  EXPECT_EQ(read(last).value().last_index(), 2U);
}

TEST_F(EtcdLogTest, AKilledMemberMayHaveAcknowledgedItsWholeLog) {
  append(1, kPut);
  commit(1);
  append(2, kPut);
  const std::vector<migrationpb::Member> members(1);
  EXPECT_TRUE(check_source(state(1), std::vector{state(1)}, members));
  mark_as_killed();
  EXPECT_FALSE(check_source(state(1), std::vector{state(1)}, members));
}

TEST_F(EtcdLogTest, OnlyAStoppedEtcd34ContainsWritesAfterItsIndex) {
  append(1, kPut);
  append(2, kTxn);
  append(3, kPut);
  append(4, kTxn);
  commit(4);
  EXPECT_EQ(state(1, true).contained, 2U);
  EXPECT_EQ(state(1, false).contained, 1U);
  mark_as_killed();
  EXPECT_EQ(state(1, true).contained, 1U);
}

TEST(MemberState, AWordIsRefusedAfterATypoOrInAnotherCluster) {
  const MemberState state{"m1", 1, 2, 3, 4, 5, 6};
  const std::string word = encode_state(state, 7);
  EXPECT_EQ(decode_state(word, 7).value(), state);
  EXPECT_FALSE(decode_state(word, 8));
  for (std::size_t i = 0; i < word.size(); ++i) {
    std::string changed = word;
    ++changed[i];
    EXPECT_FALSE(decode_state(changed, 7));
    EXPECT_FALSE(decode_state(word.substr(0, i), 7));
  }
}

TEST(MemberState, AHigherTermIsAheadOfALongerLog) {
  const std::vector<MemberState> states{{.name = "long", .id = 1, .term = 2, .index = 9},
                                        {.name = "new", .id = 2, .term = 3, .index = 5}};
  EXPECT_EQ(most_advanced(states[0], states).name, "new");
}

TEST(MemberState, AMajorityOfStatesIsNotEnough) {
  const std::vector<MemberState> states{{.name = "a", .id = 0}, {.name = "b", .id = 1}};
  std::vector<migrationpb::Member> members(3);
  members[1].set_id(1);
  members[2].set_id(2);
  const auto checked = check_source(states[0], states, members);
  ASSERT_FALSE(checked);
  EXPECT_THAT(checked.error().message, HasSubstr("member remove 2"));
}

}  // namespace
}  // namespace quorate::migrate
