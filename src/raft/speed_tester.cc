#include "raft/speed_tester.h"

#include <algorithm>
#include <string>
#include <utility>

#include "raft/core.h"

namespace quorate::raft {
namespace {

// The writes are spread over half of persist_timeout, so that they meet occasional delays, too.
constexpr int kTestWrites = 16;

Duration between_test_writes(const Core& core) {
  return core.options.persist_timeout / 2 / kTestWrites;
}

// Returns whether this member would acknowledge entries now.
bool accepts_entries(const Core& core) {
  return core.installing == nullptr && !core.is_paused() && !core.disk_hangs();
}

bool has_failed(const Core& core, const RunningSpeedTest& test) {
  return core.now - test.due > test.request.limit;
}

std::uint64_t id_of_write(Instant sent) { return static_cast<std::uint64_t>(micros(sent)); }

Bytes padding_of(std::uint64_t size) { return Bytes::copy_of(std::string(size, '\0')); }

// Sends the current write to the voters that have not synced it yet. The leader receives it without
// padding, and answers at once, which shows its distance.
void send_test_write(Core& core, const Follower& follower, Output& output) {
  const RunningSpeedTest& test = *follower.speed_test;
  const Bytes padding = padding_of(test.result.bytes);
  for (const NodeId id : core.configuration().members()) {
    if (id != core.self() && id != follower.leader && core.configuration().is_voter(id) &&
        std::ranges::count(test.synced_by, id) == 0) {
      send(core, output, id, TestWrite{id_of_write(test.sent), padding});
    }
  }
  send(core, output, follower.leader, TestWrite{id_of_write(core.now), {}});
}

bool is_write_complete(const Core& core, const RunningSpeedTest& test) {
  const auto is_majority_of = [&](const std::vector<NodeId>& voters) {
    const auto synced = std::ranges::count_if(voters, [&](NodeId id) {
      return id == core.self() || std::ranges::count(test.synced_by, id) > 0;
    });
    return std::cmp_greater_equal(synced, quorum::majority(voters.size()));
  };
  const Configuration& configuration = core.configuration();
  return test.sent != kNever && core.persistence.durable() >= test.own_write &&
         is_majority_of(configuration.voters) &&
         (!configuration.joint() || is_majority_of(configuration.old_voters));
}

// Counts the current write, and returns whether it was the last one. The writes grow step by step,
// so that a test does not flood a narrow link. If they are slow, fewer of them suffice.
bool complete_write(const Core& core, RunningSpeedTest& test) {
  test.result.slowest = std::max(test.result.slowest, core.now - test.due);
  ++test.writes;
  const bool has_lasted = test.began + 2 * core.options.persist_timeout <= core.now;
  if (test.result.bytes >= test.request.bytes && (test.writes >= kTestWrites || has_lasted)) {
    return true;
  }
  test.result.bytes = std::min(4 * test.result.bytes, test.request.bytes);
  test.due = std::max(test.due + between_test_writes(core), core.now);
  test.sent = kNever;
  test.synced_by.clear();
  return false;
}

}  // namespace

// If a test is running, its current write is sent again, because it may be lost.
void on_speed_test(const MessageContext& context, Follower& follower, const SpeedTest& request) {
  Core& core = context.core;
  if (follower.leader != context.message.from || !core.options.may_lead || !accepts_entries(core)) {
    return;
  }
  if (!follower.speed_test || has_failed(core, *follower.speed_test)) {
    follower.speed_test = {.request = request,
                           .began = core.now,
                           .result = {kMinTestBytes, Duration{0}, Duration::max()},
                           .due = core.now + between_test_writes(core)};
  } else if (follower.speed_test->sent != kNever) {
    send_test_write(core, follower, context.output);
  }
}

[[gnu::noinline]] void continue_speed_test(Core& core, Follower& follower, Output& output) {
  RunningSpeedTest& test = *follower.speed_test;
  if (has_failed(core, test) || !accepts_entries(core)) {
    follower.speed_test.reset();
    return;
  }
  if (is_write_complete(core, test) && complete_write(core, test)) {
    // If the leader has not answered yet, the round trip takes at least as long as the test.
    test.result.round_trip = std::min(test.result.round_trip, core.now - test.began);
    send(core, output, follower.leader, test.result);
    follower.speed_test.reset();
    return;
  }
  if (test.wake_at() <= core.now) {
    test.sent = core.now;
    test.own_write = core.persistence.request_sync();
    send_test_write(core, follower, output);
  }
}

void on_test_write(const MessageContext& context, const TestWrite& write) {
  Core& core = context.core;
  if (write.padding.empty()) {
    reply(context, TestWriteDone{write.id});
  } else if (accepts_entries(core)) {
    context.output.send_after_persist.emplace_back(
        core.persistence.request_sync(), core.self(), context.message.from, core.term(),
        TestWriteDone{write.id, padding_of(kMinTestBytes)});
  }
}

void on_test_write_done(const MessageContext& context, Follower& follower,
                        const TestWriteDone& done) {
  if (!follower.speed_test) {
    return;
  }
  RunningSpeedTest& test = *follower.speed_test;
  const Instant now = context.core.now;
  const Instant sent = instant(static_cast<std::int64_t>(done.id));
  if (context.message.from != follower.leader) {
    if (sent == test.sent) {
      test.synced_by.push_back(context.message.from);
    }
  } else if (test.began <= sent && sent <= now) {
    test.result.round_trip = std::min(test.result.round_trip, now - sent);
  }
}

}  // namespace quorate::raft
