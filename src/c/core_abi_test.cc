// Tests what the C tests (tests/packages/c) do not cover: the lifetime of outputs, deadlines,
// bugs in the core, and threads. Uses only quorate/c.h.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "quorate/c.h"

// All sanitizers define this function. Without a sanitizer, its address is null.
extern "C" [[gnu::weak]] void __sanitizer_set_report_path(const char* path);

namespace quorate::abi {
namespace {

using ::testing::HasSubstr;

constexpr std::array<std::uint64_t, 3> kPeers{1, 2, 3};

struct Envelope {
  std::uint64_t from;
  std::uint64_t to;
  std::string bytes;
};

thread_local quorate_error error;  // of this thread's last call

std::string text_of(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

quorate_core_config config_of(std::uint64_t id) {
  quorate_core_config config;
  EXPECT_EQ(quorate_core_config_init(&config), QUORATE_OK);
  config.id = id;
  config.peers = kPeers.data();
  config.peer_count = kPeers.size();
  return config;
}

// A core whose messages are collected in `sent`, and whose state is not persisted.
class TestCore {
 public:
  explicit TestCore(const quorate_core_config& config) : id(config.id) {
    EXPECT_EQ(quorate_core_create(&config, &core, &error), QUORATE_OK) << error.message;
    take();
  }
  explicit TestCore(std::uint64_t member) : TestCore(config_of(member)) {}
  TestCore(const TestCore&) = delete;
  TestCore& operator=(const TestCore&) = delete;
  ~TestCore() { quorate_core_destroy(core, &error); }

  const quorate_output& take() {
    quorate_output* output = nullptr;
    EXPECT_EQ(quorate_core_take(core, &output, &error), QUORATE_OK) << error.message;
    outputs_.emplace_back(output, quorate_output_free);
    for (std::size_t i = 0; i < output->message_count; ++i) {
      const quorate_message& each = output->messages[i];
      sent.push_back({id, each.to, text_of(each.bytes, each.size)});
    }
    return *output;
  }
  quorate_status tick(std::uint64_t now) { return quorate_core_tick(core, now, &error); }
  quorate_status step(std::uint64_t now, const Envelope& letter) {
    return quorate_core_step(core, now, letter.from, letter.bytes.data(), letter.bytes.size(),
                             nullptr, &error);
  }
  [[nodiscard]] std::uint64_t deadline() const {
    std::uint64_t at = 0;
    EXPECT_EQ(quorate_core_deadline(core, &at, &error), QUORATE_OK);
    return at;
  }
  [[nodiscard]] quorate_state state() const {
    quorate_state state{};
    EXPECT_EQ(quorate_core_state(core, &state, &error), QUORATE_OK);
    return state;
  }

  std::uint64_t id;
  quorate_core core{};
  std::vector<Envelope> sent;

 private:
  std::vector<std::unique_ptr<quorate_output, decltype(&quorate_output_free)>> outputs_;
};

// A garbage collector may reject a pointer with an invalid address.
TEST(CoreAbi, HandlesAreIntegers) {
  EXPECT_TRUE(std::is_integral_v<decltype(quorate_core::handle)>);
  EXPECT_TRUE(std::is_integral_v<decltype(quorate_node::handle)>);
  EXPECT_TRUE(std::is_integral_v<decltype(quorate_sink::handle)>);
}

// Makes `candidate` the leader of term 1, with the vote of `voter`. Returns the time of the
// election.
std::uint64_t elect(TestCore& candidate, TestCore& voter) {
  const std::uint64_t now = candidate.deadline();
  EXPECT_EQ(candidate.tick(now), QUORATE_OK);
  candidate.take();
  for (int round = 0; round < 2; ++round) {  // PreVotes, and then votes
    for (const Envelope& letter : std::exchange(candidate.sent, {})) {
      if (letter.to == voter.id) {
        EXPECT_EQ(voter.step(now, letter), QUORATE_OK);
      }
    }
    voter.take();
    for (const Envelope& letter : std::exchange(voter.sent, {})) {
      EXPECT_EQ(candidate.step(now, letter), QUORATE_OK);
    }
    candidate.take();
  }
  EXPECT_EQ(candidate.state().role, QUORATE_LEADER);
  EXPECT_EQ(candidate.state().term, 1U);
  return now;
}

quorate_core_config alone() {
  quorate_core_config config = config_of(1);
  config.peer_count = 1;
  return config;
}

TEST(CoreAbi, OnlyTheSettingsOfTheCourseSwitchPreVoteOff) {
  quorate_core_config config = config_of(1);
  config.pre_vote = 0;
  quorate_core refused{};
  EXPECT_EQ(quorate_core_create(&config, &refused, &error), QUORATE_INVALID);
  config.empty_entry = 0;
  TestCore core{config};
  core.tick(core.deadline());
  EXPECT_EQ(core.state().term, 1U);
}

TEST(CoreAbi, ASingleMemberCommitsAlone) {
  TestCore core{alone()};
  core.tick(core.deadline());
  core.take();
  ASSERT_EQ(core.state().role, QUORATE_LEADER);
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  ASSERT_EQ(quorate_core_propose(core.core, 0, "x", 1, &index, &term, &error), QUORATE_OK);
  const quorate_output& output = core.take();
  EXPECT_NE(output.state, nullptr);
  ASSERT_EQ(output.apply_count, 1U);
  EXPECT_EQ(output.applies[0].kind, static_cast<std::uint32_t>(QUORATE_APPLY_COMMAND));
  EXPECT_EQ(output.applies[0].index, index);
  EXPECT_EQ(output.applies[0].term, term);
  EXPECT_EQ(text_of(output.applies[0].bytes, output.applies[0].size), "x");
}

TEST(CoreAbi, AnOutputStaysValidDuringOtherCalls) {
  TestCore core{alone()};
  core.tick(core.deadline());
  core.take();
  ASSERT_EQ(quorate_core_propose(core.core, 0, "first", 5, nullptr, nullptr, &error), QUORATE_OK);
  const quorate_output& output = core.take();
  const std::string state = text_of(output.state, output.state_size);
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(quorate_core_propose(core.core, 0, "more", 4, nullptr, nullptr, &error), QUORATE_OK);
  }
  ASSERT_EQ(quorate_core_snapshot(core.core, 2, "s", 1, &error), QUORATE_OK);
  EXPECT_EQ(text_of(output.state, output.state_size), state);
  EXPECT_EQ(text_of(output.applies[0].bytes, output.applies[0].size), "first");
}

TEST(CoreAbi, InputsAreCopied) {
  TestCore core{alone()};
  core.tick(core.deadline());
  core.take();
  std::string command = "as it was";
  ASSERT_EQ(
      quorate_core_propose(core.core, 0, command.data(), command.size(), nullptr, nullptr, &error),
      QUORATE_OK);
  command.assign(command.size(), '!');
  const quorate_output& output = core.take();
  EXPECT_EQ(text_of(output.applies[0].bytes, output.applies[0].size), "as it was");
}

TEST(CoreAbi, WithoutAnEventTheOutputIsEmpty) {
  TestCore core{1};
  const quorate_output& output = core.take();
  EXPECT_EQ(output.state, nullptr);
  EXPECT_EQ(output.snapshot, nullptr);
  EXPECT_EQ(output.messages, nullptr);
  EXPECT_EQ(output.applies, nullptr);
  EXPECT_EQ(output.deadline, core.deadline());
}

TEST(CoreAbi, TheFirstOutputOfANewMemberContainsItsState) {
  quorate_core core{};
  const quorate_core_config config = config_of(1);
  ASSERT_EQ(quorate_core_create(&config, &core, &error), QUORATE_OK);
  quorate_output* output = nullptr;
  ASSERT_EQ(quorate_core_take(core, &output, &error), QUORATE_OK);
  EXPECT_NE(output->state, nullptr);
  quorate_output_free(output);
  quorate_core_destroy(core, &error);
}

TEST(CoreAbi, ASnapshotMayBeEmpty) {
  TestCore core{alone()};
  core.tick(core.deadline());
  core.take();
  ASSERT_EQ(quorate_core_snapshot(core.core, 1, nullptr, 0, &error), QUORATE_OK);
  const quorate_output& output = core.take();
  EXPECT_NE(output.snapshot, nullptr);
  EXPECT_EQ(output.snapshot_size, 0U);
  EXPECT_EQ(output.snapshot_index, 1U);
}

TEST(CoreAbi, TheDeadlineIsNowWhileThereIsOutput) {
  TestCore core{alone()};
  const std::uint64_t now = core.deadline();
  EXPECT_GE(now, 250'000U);
  EXPECT_LT(now, 500'000U);
  core.tick(now);
  EXPECT_EQ(core.deadline(), now);
  core.take();
  EXPECT_GT(core.deadline(), now);
}

// A caller may repeat take() until the deadline is in the future, so this loop must end.
TEST(CoreAbi, TakeHandlesADeadlineThatHasPassed) {
  TestCore one{1};
  const std::uint64_t due = one.deadline();
  EXPECT_EQ(quorate_core_unreachable(one.core, due, 2, &error), QUORATE_OK);
  one.take();
  EXPECT_EQ(one.state().role, QUORATE_PRE_CANDIDATE);
  EXPECT_GT(one.deadline(), due);
}

TEST(CoreAbi, ARefusedProposalDoesNotChangeTheDeadline) {
  TestCore core{1};
  const std::uint64_t deadline = core.deadline();
  EXPECT_EQ(quorate_core_propose(core.core, 1000, "x", 1, nullptr, nullptr, &error),
            QUORATE_NOT_LEADER);
  EXPECT_EQ(core.deadline(), deadline);
}

TEST(CoreAbi, TheErrorForAnImpossibleSizeNamesTheArgument) {
  const TestCore core{1};
  for (const std::size_t size : {SIZE_MAX, SIZE_MAX / 2 + 1}) {
    EXPECT_EQ(quorate_core_step(core.core, 0, 2, "x", size, nullptr, &error), QUORATE_INVALID);
    EXPECT_THAT(error.message, HasSubstr("bytes: its size is"));
  }
  EXPECT_EQ(quorate_core_tick(core.core, 0, &error), QUORATE_OK);
}

TEST(CoreAbi, TheErrorForAnImpossibleCountNamesTheArgument) {
  quorate_core_config config = config_of(1);
  config.peer_count = SIZE_MAX;
  quorate_core core{};
  EXPECT_EQ(quorate_core_create(&config, &core, &error), QUORATE_INVALID);
  EXPECT_THAT(error.message, HasSubstr("peers: its count is"));
}

// Groups may share a network, so a message can reach a member of another group.
TEST(CoreAbi, AMessageFromAnotherGroupIsRefused) {
  constexpr std::array<std::uint64_t, 3> kOthers{1, 8, 9};
  quorate_core_config config = config_of(9);
  config.peers = kOthers.data();
  TestCore stranger{config};
  ASSERT_EQ(stranger.tick(stranger.deadline()), QUORATE_OK);
  stranger.take();
  TestCore one{1};
  ASSERT_FALSE(stranger.sent.empty());
  for (const Envelope& letter : stranger.sent) {
    EXPECT_EQ(one.step(1000, letter), QUORATE_INVALID);
    EXPECT_THAT(error.message, HasSubstr("9 is not a member of this group"));
  }
  EXPECT_EQ(one.state().term, 0U);
}

TEST(CoreAbi, WithoutMemoryForTheInputTheCallChangesNothing) {
  if (__sanitizer_set_report_path != nullptr) {
    GTEST_SKIP() << "sanitizers end a program that asks for so much";
  }
  constexpr std::size_t kMoreThanThereIs = std::size_t{1} << 46U;
  const TestCore core{1};
  EXPECT_EQ(quorate_core_propose(core.core, 0, "x", kMoreThanThereIs, nullptr, nullptr, &error),
            QUORATE_NO_MEMORY);
  EXPECT_EQ(quorate_core_step(core.core, 0, 2, "x", kMoreThanThereIs, nullptr, &error),
            QUORATE_NO_MEMORY);
  EXPECT_EQ(quorate_core_snapshot(core.core, 1, "x", kMoreThanThereIs, &error), QUORATE_NO_MEMORY);
  EXPECT_THAT(error.message, HasSubstr("memory"));
  EXPECT_EQ(quorate_core_tick(core.core, 0, &error), QUORATE_OK);
}

TEST(CoreAbi, AFailedCallClearsItsOutputStruct) {
  quorate_state state{};
  state.term = 7;
  EXPECT_EQ(quorate_core_state({}, &state, &error), QUORATE_BAD_HANDLE);
  EXPECT_EQ(state.term, 0);
  quorate_persisted persisted{};
  persisted.term = 7;
  EXPECT_EQ(quorate_inspect_state("abc", 3, &persisted, &error), QUORATE_CORRUPT);
  EXPECT_EQ(persisted.term, 0);
}

TEST(CoreAbi, ACoreAcceptsItsOwnDeadlineEvenAtTheLatestStart) {
  quorate_core_config config = config_of(1);
  config.now = std::uint64_t{1} << 61U;
  TestCore core{config};
  EXPECT_GT(core.deadline(), config.now);
  EXPECT_EQ(core.tick(core.deadline()), QUORATE_OK) << error.message;
  config.now = std::uint64_t{1} << 62U;
  quorate_core late{};
  EXPECT_EQ(quorate_core_create(&config, &late, &error), QUORATE_INVALID);
  EXPECT_THAT(error.message, HasSubstr("config.now"));
}

TEST(CoreAbi, TooManyUncommittedBytesCauseBusy) {
  quorate_core_config config = config_of(1);
  config.max_uncommitted_bytes = 100;
  TestCore leader{config};
  TestCore voter{2};
  const std::uint64_t now = elect(leader, voter);
  const std::string command(60, 'c');
  EXPECT_EQ(quorate_core_propose(leader.core, now, command.data(), 60, nullptr, nullptr, &error),
            QUORATE_OK);
  EXPECT_EQ(quorate_core_propose(leader.core, now, command.data(), 60, nullptr, nullptr, &error),
            QUORATE_BUSY);
  EXPECT_THAT(error.message, HasSubstr("max_uncommitted_bytes"));
}

// If each send fails immediately, the caller reports the peer very often. Most reports must cause
// no new message, or sending would never end.
TEST(CoreAbi, FrequentReportsOfAnUnreachablePeerCountOnce) {
  TestCore leader{config_of(1)};
  TestCore voter{2};
  std::uint64_t now = elect(leader, voter);
  leader.sent.clear();
  for (int i = 0; i < 1000; ++i, now += 10) {
    ASSERT_EQ(quorate_core_unreachable(leader.core, now, 3, &error), QUORATE_OK);
    leader.take();
  }
  EXPECT_LE(leader.sent.size(), 3U);
  EXPECT_GE(leader.sent.size(), 1U);
}

// quorate/c.h promises that the leader sends a snapshot again only after snapshot_resend_us.
TEST(CoreAbi, ALostMessageDoesNotRepeatTheSnapshot) {
  quorate_core_config config = config_of(1);
  config.snapshot_resend_us = 60'000'000;
  config.entries_behind_snapshot = 0;
  TestCore leader{config};
  TestCore voter{2};
  const std::uint64_t elected = elect(leader, voter);
  std::size_t snapshots = 0;
  for (std::uint64_t now = elected; now < elected + 1'000'000; now += 20'000) {
    EXPECT_EQ(leader.tick(now), QUORATE_OK);
    leader.take();
    for (const Envelope& letter : std::exchange(leader.sent, {})) {
      if (letter.to == voter.id) {
        EXPECT_EQ(voter.step(now, letter), QUORATE_OK);
      } else {
        snapshots += letter.bytes.find("the whole state") != std::string::npos ? 1 : 0;
        EXPECT_EQ(quorate_core_unreachable(leader.core, now, letter.to, &error), QUORATE_OK);
      }
    }
    voter.take();
    for (const Envelope& letter : std::exchange(voter.sent, {})) {
      EXPECT_EQ(leader.step(now, letter), QUORATE_OK);
    }
    leader.take();
    const std::uint64_t applied = leader.state().applied;
    EXPECT_EQ(quorate_core_snapshot(leader.core, applied, "the whole state", 15, &error),
              QUORATE_OK);
  }
  EXPECT_EQ(snapshots, 1U);
}

TEST(CoreAbi, ABugStopsTheCoreAndTheReportDescribesIt) {
  TestCore one{config_of(1)};
  TestCore two{config_of(2)};
  TestCore three{3};
  TestCore three_elsewhere{3};
  const std::uint64_t now = std::max(elect(one, three), elect(two, three_elsewhere));
  EXPECT_EQ(quorate_core_report(one.core, nullptr, 0), 0U);
  const quorate_output& before = one.take();
  EXPECT_EQ(before.message_count, 0U);
  for (const Envelope& letter : two.sent) {
    if (letter.to == 1) {
      EXPECT_EQ(one.step(now, letter), QUORATE_INTERNAL_ERROR);
    }
  }
  EXPECT_THAT(error.message, HasSubstr("one leader a term"));
  std::string report(quorate_core_report(one.core, nullptr, 0), '\0');
  EXPECT_EQ(quorate_core_report(one.core, report.data(), report.size() + 1), report.size());
  EXPECT_THAT(report, HasSubstr("last events, oldest first"));
  EXPECT_EQ(report.find('\0'), std::string::npos);
  quorate_output* output = nullptr;
  quorate_state state{};
  std::uint64_t deadline = 0;
  EXPECT_EQ(quorate_core_take(one.core, &output, &error), QUORATE_INTERNAL_ERROR);
  EXPECT_EQ(output, nullptr);
  EXPECT_EQ(one.tick(now), QUORATE_INTERNAL_ERROR);
  EXPECT_EQ(quorate_core_propose(one.core, now, "x", 1, nullptr, nullptr, &error),
            QUORATE_INTERNAL_ERROR);
  EXPECT_EQ(quorate_core_snapshot(one.core, 1, "x", 1, &error), QUORATE_INTERNAL_ERROR);
  EXPECT_EQ(quorate_core_unreachable(one.core, now, 2, &error), QUORATE_INTERNAL_ERROR);
  EXPECT_EQ(quorate_core_state(one.core, &state, &error), QUORATE_INTERNAL_ERROR);
  EXPECT_EQ(quorate_core_deadline(one.core, &deadline, &error), QUORATE_INTERNAL_ERROR);
  EXPECT_EQ(quorate_core_destroy(one.core, &error), QUORATE_OK);
}

TEST(CoreAbi, ThreadsCanUseDifferentCores) {
  std::vector<std::jthread> threads;
  for (int i = 0; i < 4; ++i) {
    threads.emplace_back([] {
      for (int life = 0; life < 20; ++life) {
        TestCore core{alone()};
        core.tick(core.deadline());
        core.take();
        EXPECT_EQ(core.state().role, QUORATE_LEADER);
        EXPECT_EQ(quorate_core_tick({}, 0, &error), QUORATE_BAD_HANDLE);
        EXPECT_THAT(error.message, HasSubstr("core: the handle is 0"));
      }
    });
  }
}

TEST(CoreAbi, ThreadsCanShareACore) {
  TestCore core{alone()};
  core.tick(core.deadline());
  core.take();
  const std::uint64_t before = core.state().last;
  {
    std::vector<std::jthread> threads;
    for (int i = 0; i < 4; ++i) {
      threads.emplace_back([&core] {
        for (int n = 0; n < 100; ++n) {
          EXPECT_EQ(quorate_core_propose(core.core, 0, "x", 1, nullptr, nullptr, &error),
                    QUORATE_OK);
          EXPECT_EQ(core.state().role, QUORATE_LEADER);
        }
      });
    }
  }
  EXPECT_EQ(core.state().last, before + 400);
}

}  // namespace
}  // namespace quorate::abi
