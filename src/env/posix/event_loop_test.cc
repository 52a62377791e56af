// Tests which thread runs which actor, and that a blocked actor delays no other actor. Run this
// file with the preset `tsan` after each change of event_loop.cc.
#include "env/posix/event_loop.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <csignal>
#include <future>
#include <latch>
#include <memory>
#include <optional>
#include <thread>
#include <vector>

#include "env/mailbox.h"
#include "env/posix/env.h"

namespace quorate::env {
namespace {

// An event that happens once, and that threads can wait for.
class Event {
 public:
  void set() { promise_.set_value(); }
  void wait() const { future_.wait(); }

 private:
  std::promise<void> promise_;
  std::shared_future<void> future_ = promise_.get_future().share();
};

// Wakes the actor and waits until its function has been called.
void call(Actor& actor, std::atomic<int>& calls) {
  const int before = calls;
  actor.wake();
  calls.wait(before);
}

class EventLoopTest : public ::testing::Test {
 protected:
  // Starts an actor that counts its calls.
  std::unique_ptr<Actor> start_counting(std::atomic<int>& calls) {
    return env_.start_actor("counts", [&calls] {
      ++calls;
      calls.notify_all();
    });
  }

  PosixEnv env_;
};

// Runs three actors, of which each wakes the next, and returns their threads. Returns nullopt if
// the chain took 5 ms or more, because a helper thread may then have taken over the loop.
std::optional<std::array<std::thread::id, 3>> threads_of_a_quick_chain() {
  PosixEnv env;
  std::array<std::thread::id, 3> threads;
  Instant ended;
  Event done;
  const auto last = env.start_actor("last", [&] {
    threads[2] = std::this_thread::get_id();
    ended = env.now();
    done.set();
  });
  const auto log = env.start_blocking_actor("log", [&] {
    threads[1] = std::this_thread::get_id();
    last->wake();
  });
  const auto first = env.start_actor("first", [&] {
    threads[0] = std::this_thread::get_id();
    log->wake();
  });
  const Instant began = env.now();
  first->wake();
  done.wait();
  return ended - began < std::chrono::milliseconds{5} ? std::optional{threads} : std::nullopt;
}

TEST_F(EventLoopTest, OneThreadRunsAllActorsWhileNoneBlocks) {
  auto threads = threads_of_a_quick_chain();
  for (int attempt = 0; !threads && attempt < 1000; ++attempt) {
    threads = threads_of_a_quick_chain();
  }
  ASSERT_TRUE(threads.has_value());
  EXPECT_THAT(*threads, ::testing::Each(threads->front()));
}

TEST_F(EventLoopTest, ItsThreadsBlockAllSignalsExceptFaultsAndThatOfProfilers) {
  sigset_t blocked;
  Event done;
  const auto actor = env_.start_actor("test", [&] {
    ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
    done.set();
  });
  actor->wake();
  done.wait();
  for (const int signal : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT, SIGPROF}) {
    EXPECT_EQ(::sigismember(&blocked, signal), 0) << signal;
  }
  for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGCHLD, SIGUSR1}) {
    EXPECT_EQ(::sigismember(&blocked, signal), 1) << signal;
  }
}

TEST_F(EventLoopTest, TheLoopContinuesWhileTwoActorsBlock) {
  std::atomic<int> calls{0};
  const auto loop = start_counting(calls);
  std::array<Event, 2> inside;
  Event go_on;
  std::vector<std::unique_ptr<Actor>> blocked;
  for (Event& each : inside) {
    blocked.push_back(env_.start_blocking_actor("blocked", [&each, &go_on] {
      each.set();
      go_on.wait();
    }));
  }
  for (std::size_t i = 0; i < blocked.size(); ++i) {
    blocked[i]->wake();
    inside.at(i).wait();
    call(*loop, calls);
    call(*loop, calls);
  }
  go_on.set();
}

// Each time, another thread takes the loop over before the call of the actor `log` returns.
TEST_F(EventLoopTest, AnActorMayBlockRepeatedly) {
  constexpr int kTimes = 50;
  std::atomic<int> calls{0};
  const auto loop = start_counting(calls);
  std::atomic<int> inside{0};
  std::atomic<int> released{0};
  const auto log = env_.start_blocking_actor("log", [&] {
    const int time = ++inside;
    inside.notify_all();
    for (int now = released; now < time; now = released) {
      released.wait(now);
    }
  });
  for (int time = 1; time <= kTimes; ++time) {
    log->wake();
    for (int now = inside; now < time; now = inside) {
      inside.wait(now);
    }
    call(*loop, calls);
    released = time;
    released.notify_all();
    call(*loop, calls);
  }
  EXPECT_EQ(inside, kTimes);
}

// The actor `log` blocks the loop's thread, so a helper thread takes the loop over and runs the
// actor `first`. While `first` runs, `log` returns. The thread that ran `log` must then run neither
// the actor `prompt` nor the actor `blocking`.
TEST_F(EventLoopTest, AThreadThatHasLostTheLoopLeavesItAlone) {
  Event inside;
  Event go_on;
  std::latch done{2};
  std::atomic<bool> has_left{false};
  const auto log = env_.start_blocking_actor("log", [&] {
    inside.set();
    go_on.wait();
    has_left = true;
  });
  std::atomic<bool> has_first_ended{false};
  const auto run_after_first = [&] {
    EXPECT_TRUE(has_first_ended);
    done.count_down();
  };
  const auto prompt = env_.start_actor("prompt", run_after_first);
  const auto blocking = env_.start_blocking_actor("blocking", run_after_first);
  const auto first = env_.start_actor("first", [&] {
    prompt->wake();
    blocking->wake();
    go_on.set();
    while (!has_left) {
      std::this_thread::yield();
    }
    for (int yields = 0; yields < 200; ++yields) {
      std::this_thread::yield();
    }
    has_first_ended = true;
  });
  log->wake();
  inside.wait();
  first->wake();
  done.wait();
}

// Both actors write `shared` without a lock. If two threads ran the loop at the same time,
// ThreadSanitizer would report a data race. Accesses to `turns` are relaxed, so that they do not
// synchronize the threads.
TEST_F(EventLoopTest, PromptActorsShareStateWithoutALockWhileTheLoopChangesItsThread) {
  constexpr int kTimes = 2000;
  constexpr auto kRelaxed = std::memory_order_relaxed;
  int shared = 0;
  std::atomic<int> turns{0};
  std::atomic<bool> over{false};
  Event done;
  int calls = 0;
  const auto log = env_.start_blocking_actor("log", [&] {
    const int now = turns.load(kRelaxed);
    while (++calls % 20 == 0 && !over && turns.load(kRelaxed) == now) {
      turns.wait(now, kRelaxed);
    }
  });
  std::array<std::unique_ptr<Actor>, 2> actors;
  for (std::size_t i = 0; i < actors.size(); ++i) {
    actors.at(i) = env_.start_actor("writes", [&, i] {
      turns.fetch_add(1, kRelaxed);
      turns.notify_all();
      if (++shared == kTimes) {
        done.set();
        return;
      }
      log->wake();
      actors.at(1 - i)->wake();
    });
  }
  actors[0]->wake();
  done.wait();
  over = true;
  turns.fetch_add(1, kRelaxed);
  turns.notify_all();
  for (const auto& actor : actors) {
    actor->end();
  }
  EXPECT_EQ(shared, kTimes);
}

TEST_F(EventLoopTest, AnActorThatEndsWhileItBlocksIsNotCalledAgain) {
  std::atomic<int> calls{0};
  const auto loop = start_counting(calls);
  Event inside;
  Event go_on;
  int blocked = 0;
  const auto log = env_.start_blocking_actor("log", [&] {
    ++blocked;
    inside.set();
    go_on.wait();
  });
  log->wake();
  inside.wait();
  std::thread ends{[&] { log->end(); }};
  call(*loop, calls);
  go_on.set();
  ends.join();
  log->wake();
  call(*loop, calls);
  EXPECT_EQ(blocked, 1);
}

TEST(EventLoop, AnEnvironmentMayEndDirectlyAfterABlockedActor) {
  for (const bool is_taken_over : {false, true, false, true}) {
    auto env = std::make_unique<PosixEnv>();
    std::atomic<int> calls{0};
    auto loop = env->start_actor("counts", [&calls] {
      ++calls;
      calls.notify_all();
    });
    Event inside;
    Event go_on;
    auto log = env->start_blocking_actor("log", [&] {
      inside.set();
      go_on.wait();
    });
    log->wake();
    inside.wait();
    if (is_taken_over) {
      call(*loop, calls);
    }
    std::thread releases{[&] { go_on.set(); }};
    log.reset();
    loop.reset();
    env.reset();
    releases.join();
  }
}

TEST_F(EventLoopTest, EachLongActorRunsWhileAllOthersAreBusy) {
  constexpr std::size_t kActors = 9;
  std::array<Event, kActors> inside;
  Event go_on;
  std::vector<std::unique_ptr<Actor>> actors;
  for (Event& each : inside) {
    actors.push_back(env_.start_long_actor("long", [&each, &go_on] {
      each.set();
      go_on.wait();
    }));
  }
  for (std::size_t i = 0; i < kActors; ++i) {
    actors[i]->wake();
    inside.at(i).wait();
  }
  std::atomic<int> calls{0};
  const auto loop = start_counting(calls);
  call(*loop, calls);
  go_on.set();
}

TEST_F(EventLoopTest, TheAlarmOfABlockingActorIsDueOnAnyThread) {
  std::atomic<int> calls{0};
  const auto loop = start_counting(calls);
  Event done;
  int alarms = 0;
  std::unique_ptr<Actor> log;
  log = env_.start_blocking_actor("log", [&] {
    if (++alarms == 5) {
      done.set();
      return;
    }
    call(*loop, calls);  // another thread has to run this actor
    log->alarm(env_.now() + std::chrono::milliseconds{3});
  });
  log->wake();
  done.wait();
  log->end();
}

// Each actor passes values on to another one. Some of the actors never block, some may.
TEST_F(EventLoopTest, NoValueIsLostOrStuckWhileActorsPassValuesOn) {
  constexpr std::size_t kActors = 5;
  constexpr int kValues = 20;
  constexpr int kHops = 4000;
  std::array<Mailbox<int>, kActors> mailboxes;
  std::vector<std::unique_ptr<Actor>> actors;
  std::atomic<int> left{kValues};
  Event all;
  const auto hand_on = [&](std::size_t from) {
    std::vector<int> values;
    mailboxes.at(from).take(values);
    for (const int hops : values) {
      const std::size_t next = (from + 1 + static_cast<std::size_t>(hops % 2)) % kActors;
      if (hops == 0) {
        if (left.fetch_sub(1) == 1) {
          all.set();
        }
      } else {
        mailboxes.at(next).put(hops - 1, *actors[next]);
      }
    }
  };
  for (std::size_t i = 0; i < kActors; ++i) {
    const auto work = [&hand_on, i] { hand_on(i); };
    actors.push_back(i == 0   ? env_.start_long_actor("long", work)
                     : i == 1 ? env_.start_blocking_actor("blocking", work)
                              : env_.start_actor("prompt", work));
  }
  for (int value = 0; value < kValues; ++value) {
    mailboxes[0].put(kHops + value, *actors[0]);
  }
  all.wait();
  for (const auto& actor : actors) {
    actor->end();
  }
}

}  // namespace
}  // namespace quorate::env
