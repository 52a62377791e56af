#include "env/sim/world.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <stdexcept>
#include <string>
#include <vector>

#include "base/assert.h"
#include "env/sim/test_program.h"

namespace quorate::simenv {
namespace {

using env::OpenMode;
using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::HasSubstr;

struct WorldTest : testing::Test {
  World world{5};
  Box box{world, "n1"};

  // Runs a task on the first actor, and waits until it is done.
  void on_first(const Worker::Task& task) {
    bool done = false;
    box->first.post([&](env::Actor& actor) {
      task(actor);
      done = true;
    });
    EXPECT_TRUE(world.run_until([&] { return done; }, seconds{100}));
  }
  env::Files& files() const { return box.machine.disk().files(); }
};

// ---- Time and actors

TEST_F(WorldTest, AlarmsFollowTheClockOfTheirMachine) {
  Instant fired_at;
  box.machine.drift_clock(100'000);  // 10 % too fast
  const Instant begun = world.now();
  on_first([&](env::Actor& actor) { actor.alarm(box->env.now() + seconds{11}); });
  box->first.always = [&](env::Actor&) { fired_at = world.now(); };
  world.run_for(seconds{20});
  EXPECT_GE(fired_at - begun, milliseconds{9990});
  EXPECT_LE(fired_at - begun, milliseconds{10010});
}

TEST_F(WorldTest, AClockJumpMakesAnAlarmDue) {
  Instant fired_at;
  on_first([&](env::Actor& actor) { actor.alarm(box->env.now() + seconds{3600}); });
  box->first.always = [&](env::Actor&) { fired_at = world.now(); };
  world.run_for(seconds{1});
  EXPECT_EQ(fired_at, Instant{});
  box.machine.jump_clock(seconds{3600});
  world.run_for(seconds{1});
  EXPECT_NE(fired_at, Instant{});
}

TEST_F(WorldTest, ANewAlarmReplacesTheOldOne) {
  int fired_at = 0;
  on_first([&](env::Actor& actor) {
    actor.alarm(box->env.now() + milliseconds{1});
    actor.alarm(box->env.now() + milliseconds{5});
    actor.alarm(box->env.now() + milliseconds{3});
  });
  box->first.always = [&](env::Actor&) { ++fired_at; };
  world.run_for(seconds{1});
  EXPECT_EQ(fired_at, 1);
}

TEST_F(WorldTest, SeveralWakesMayLeadToOneCall) {
  int calls = 0;
  box->first.always = [&](env::Actor&) { ++calls; };
  for (int i = 0; i < 10; ++i) {
    box->first.post([](env::Actor&) {});
  }
  world.run_for(seconds{1});
  EXPECT_EQ(calls, 1);
}

TEST_F(WorldTest, FileCallsDelayOnlyTheirOwnActor) {
  box.machine.disk().behavior().sync = {milliseconds{10}, milliseconds{10}};
  Instant synced;
  Instant woken;
  Instant second;
  bool heard = false;
  box->first.post([&](env::Actor&) {
    auto file = std::move(box->env.files().open("/a", OpenMode::kCreate).value());
    EXPECT_TRUE(file->write(0, "x").has_value());
    const Instant before = box->env.now();
    EXPECT_TRUE(file->sync().has_value());
    EXPECT_GE(box->env.now() - before, milliseconds{10});
    synced = world.now();
    // The second actor receives this task only now, 10 ms after this function began.
    box->second.post([&](env::Actor&) { heard = true; });
  });
  box->first.post([&](env::Actor&) { woken = world.now(); });
  world.after(milliseconds{5}, [&] {
    box->second.post([&](env::Actor&) {
      second = world.now();
      EXPECT_FALSE(heard);
    });
  });
  world.run_for(seconds{1});
  EXPECT_GE(woken, synced);
  EXPECT_LT(second, synced);
  EXPECT_TRUE(heard);
}

TEST_F(WorldTest, AnActorIsNotCalledDuringItsFileCall) {
  box.machine.disk().behavior().sync = {milliseconds{10}, milliseconds{10}};
  bool inside = false;
  for (int i = 0; i < 5; ++i) {
    world.after(milliseconds{3 * i}, [&] {
      box->first.post([&](env::Actor&) {
        EXPECT_FALSE(inside);
        inside = true;
        EXPECT_TRUE(box->env.files().sync_directory("/").has_value());
        inside = false;
      });
    });
  }
  world.run_for(seconds{1});
  EXPECT_FALSE(inside);
}

TEST_F(WorldTest, AnActorInAnInfiniteLoopIsReported) {
  box->first.post([&](env::Actor&) {
    while (true) {
      (void)box->env.now();
    }
  });
  world.run_for(seconds{1});
  ASSERT_EQ(world.violations().size(), 1U);
  EXPECT_EQ(world.violations()[0].machine, "n1");
  EXPECT_EQ(world.violations()[0].actor, "first");
  EXPECT_THAT(world.violations()[0].what, HasSubstr("never yields"));
  EXPECT_TRUE(box.machine.down());
}

TEST_F(WorldTest, AnActorWithAnAlarmThatIsAlwaysDueIsReported) {
  box->first.post([](env::Actor&) {});
  box->first.always = [](env::Actor& actor) { actor.alarm(instant(1)); };
  world.run_for(seconds{10});
  ASSERT_EQ(world.violations().size(), 1U);
  EXPECT_THAT(world.violations()[0].what, HasSubstr("spins"));
}

TEST_F(WorldTest, AnUncaughtExceptionIsAViolationAndEndsTheProcess) {
  Box other{world, "n2"};
  other->second.post([](env::Actor&) { QUORATE_ASSERT(1 == 2); });
  box->first.post([](env::Actor&) { throw std::runtime_error{"lost"}; });
  world.run_for(seconds{1});
  ASSERT_EQ(world.violations().size(), 2U);
  std::string all = world.violations()[0].what + world.violations()[1].what;
  EXPECT_THAT(all, HasSubstr("1 == 2"));
  EXPECT_THAT(all, HasSubstr("lost"));
  EXPECT_TRUE(box.machine.down());
  EXPECT_TRUE(other.machine.down());
}

TEST_F(WorldTest, AnActorCanOnlyBeUsedByItsOwnFunction) {
  env::Actor* actor = nullptr;
  on_first([&](env::Actor& one) { actor = &one; });
  EXPECT_THROW(actor->alarm(instant(1)), AssertionFailed);
}

// ---- Start and end of processes

TEST_F(WorldTest, ACrashEndsARunningFunction) {
  box.machine.disk().behavior().sync = {milliseconds{10}, milliseconds{10}};
  std::string done;
  struct Witness {
    std::string& done;
    ~Witness() { done += "unwound "; }
  };
  box->first.post([&](env::Actor&) {
    const Witness witness{done};
    auto file = std::move(box->env.files().open("/a", OpenMode::kCreate).value());
    (void)file->write(0, "x");
    done += "written ";
    (void)file->sync();
    done += "synced ";
  });
  world.after(milliseconds{5}, [&] { box.machine.crash(Survival::kNone); });
  world.run_for(seconds{1});
  EXPECT_EQ(done, "written unwound ");
  EXPECT_TRUE(world.violations().empty());
  EXPECT_FALSE(files().exists("/a"));
  box.machine.start();
  EXPECT_TRUE(box.machine.up());
}

TEST_F(WorldTest, ACrashPointStopsTheMachineAtItsOperation) {
  box.machine.set_survival(Survival::kAll);
  box.machine.disk().crash_after(2);
  box->first.post([&](env::Actor&) {
    auto file = std::move(box->env.files().open("/a", OpenMode::kCreate).value());
    (void)file->write(0, "x");
    (void)file->write(1, "y");
    ADD_FAILURE() << "went on";
  });
  world.run_for(seconds{1});
  EXPECT_TRUE(box.machine.down());
  ASSERT_TRUE(box.machine.last_cut().has_value());
  EXPECT_EQ(box.machine.last_cut()->what, "after operation 2: write /a");
  auto file = std::move(files().open("/a", OpenMode::kRead).value());
  EXPECT_EQ(file->size().value(), 1U);
}

// A program that writes to its disk in its constructor and in its destructor.
struct Careful final : Program {
  explicit Careful(env::Env& given) : env(given) {
    file = std::move(env.files().open("/a", OpenMode::kOverwrite).value());
    for (std::uint64_t i = 0; i < 5; ++i) {
      (void)file->write(i, "x");
      (void)file->sync();
    }
  }
  ~Careful() override {
    (void)file->write(5, "end");
    (void)file->sync();
    (void)env.files().sync_directory("/");
  }
  env::Env& env;
  std::unique_ptr<env::File> file;
  Worker worker{env};
};

TEST(WorldLife, AMachineMayCrashWhileItStartsOrStops) {
  for (std::uint64_t operation = 1; operation <= 14; ++operation) {
    World world{operation};
    Machine& machine = world.add("n1");
    machine.run([](env::Env& env) { return std::make_unique<Careful>(env); });
    machine.disk().crash_before(operation);
    machine.start();
    if (world.run_until([&] { return machine.up(); }, seconds{1})) {
      machine.stop();
    }
    EXPECT_TRUE(world.run_until([&] { return machine.down(); }, seconds{1}));
    EXPECT_TRUE(machine.last_cut().has_value()) << operation;
    EXPECT_TRUE(world.violations().empty());
    machine.start();
    EXPECT_TRUE(world.run_until([&] { return machine.up(); }, seconds{1}));
  }
}

TEST(WorldLife, AProgramCanSyncItsDataDuringAnOrderlyStop) {
  World world{1};
  Machine& machine = world.add("n1");
  machine.run([](env::Env& env) { return std::make_unique<Careful>(env); });
  machine.start();
  EXPECT_FALSE(machine.up());
  EXPECT_TRUE(world.run_until([&] { return machine.up(); }, seconds{1}));
  machine.stop();
  EXPECT_FALSE(machine.down());
  EXPECT_TRUE(world.run_until([&] { return machine.down(); }, seconds{1}));
  machine.crash(Survival::kNone);
  auto file = std::move(machine.disk().files().open("/a", OpenMode::kRead).value());
  EXPECT_EQ(file->size().value(), 8U);
}

TEST(WorldLife, ACrashedProgramCannotChangeTheDisk) {
  World world{1};
  Machine& machine = world.add("n1");
  machine.run([](env::Env& env) { return std::make_unique<Careful>(env); });
  machine.start();
  EXPECT_TRUE(world.run_until([&] { return machine.up(); }, seconds{1}));
  machine.crash(Survival::kAll);
  auto file = std::move(machine.disk().files().open("/a", OpenMode::kRead).value());
  EXPECT_EQ(file->size().value(), 5U);
}

TEST(WorldLife, AMachineStaysDownIfItsProgramRefusesToStart) {
  World world{1};
  Machine& machine = world.add("n1");
  machine.run([](env::Env&) { return std::unique_ptr<Program>{}; });
  machine.start();
  EXPECT_TRUE(machine.down());
  EXPECT_TRUE(machine.powered());
}

TEST_F(WorldTest, AnOrderlyStopWaitsForARunningFunction) {
  box.machine.disk().behavior().sync = {milliseconds{10}, milliseconds{10}};
  bool done = false;
  box->first.post([&](env::Actor&) {
    EXPECT_TRUE(box->env.files().sync_directory("/").has_value());
    done = true;
  });
  world.run_for(milliseconds{5});
  box.machine.stop();
  EXPECT_TRUE(world.run_until([&] { return box.machine.down(); }, seconds{1}));
  EXPECT_TRUE(done);
}

TEST_F(WorldTest, AKilledProcessLosesNoWrites) {
  on_first([&](env::Actor&) {
    auto file = std::move(box->env.files().open("/a", OpenMode::kCreate).value());
    EXPECT_TRUE(file->write(0, "x").has_value());
  });
  box.machine.kill();
  EXPECT_TRUE(files().exists("/a"));
  box.machine.start();
  EXPECT_TRUE(box.machine.up());
  box.machine.crash(Survival::kNone);
  EXPECT_FALSE(files().exists("/a"));
}

TEST_F(WorldTest, APauseStopsActorsButNotTime) {
  Instant ran;
  const Instant begun = world.now();
  box.machine.pause();
  box->first.post([&](env::Actor&) { ran = world.now(); });
  world.run_for(seconds{5});
  EXPECT_EQ(ran, Instant{});
  box.machine.resume();
  world.run_for(seconds{1});
  EXPECT_GE(ran - begun, seconds{5});
}

TEST_F(WorldTest, AHangingDiskDoesNotStopOtherActors) {
  box.machine.hang_disk(true);
  bool synced = false;
  int ticks = 0;
  box->first.post([&](env::Actor&) {
    EXPECT_TRUE(box->env.files().sync_directory("/").has_value());
    synced = true;
  });
  box->second.always = [&](env::Actor& actor) {
    ++ticks;
    actor.alarm(box->env.now() + milliseconds{100});
  };
  box->second.post([](env::Actor&) {});
  world.run_for(seconds{10});
  EXPECT_FALSE(synced);
  EXPECT_GT(ticks, 90);
  box.machine.hang_disk(false);
  world.run_for(seconds{1});
  EXPECT_TRUE(synced);
}

TEST_F(WorldTest, AMachineWithAHangingDiskCanCrash) {
  box.machine.hang_disk(true);
  box->first.post([&](env::Actor&) { (void)box->env.files().sync_directory("/"); });
  world.run_for(seconds{1});
  box.machine.crash();
  box.machine.start();
  EXPECT_TRUE(box.machine.up());
  EXPECT_TRUE(world.violations().empty());
}

TEST_F(WorldTest, TheSlownessOfADiskMultipliesTheDurationOfCalls) {
  const auto time_of_sync = [&] {
    const Instant before = world.now();
    on_first([&](env::Actor&) { (void)box->env.files().sync_directory("/"); });
    return world.now() - before;
  };
  box.machine.disk().behavior().sync = {milliseconds{1}, milliseconds{1}};
  EXPECT_LT(time_of_sync(), milliseconds{3});
  box.machine.disk().behavior().slowness = 100;
  EXPECT_GT(time_of_sync(), milliseconds{99});
}

// ---- Determinism

std::uint64_t busy_run(std::uint64_t seed, bool draw_in_between) {
  World world{seed};
  std::vector<std::unique_ptr<Box>> boxes;
  for (const char* name : {"n1", "n2", "n3"}) {
    boxes.push_back(std::make_unique<Box>(world, name));
  }
  for (auto& box : boxes) {
    (*box)->first.always = [&](env::Actor& actor) {
      auto file = (*box)->env.files().open("/a", OpenMode::kOverwrite);
      if (file) {
        (void)file.value()->write(0, std::string(3000, 'x'));
        (void)file.value()->sync();
      }
      actor.alarm((*box)->env.now() + milliseconds{10});
    };
    (*box)->first.post([](env::Actor&) {});
  }
  for (int i = 0; i < 20; ++i) {
    world.run_for(milliseconds{50});
    if (draw_in_between) {
      world.random().next();
    }
  }
  boxes[1]->machine.crash();
  world.run_for(seconds{1});
  EXPECT_TRUE(world.violations().empty());
  return world.hash();
}

TEST(WorldSeeds, TheSameSeedLeadsToTheSameRun) {
  EXPECT_EQ(busy_run(1, false), busy_run(1, false));
  EXPECT_NE(busy_run(1, false), busy_run(2, false));
}

TEST(WorldSeeds, RandomNumbersOfTheTestDoNotChangeTheRun) {
  EXPECT_EQ(busy_run(1, false), busy_run(1, true));
}

// Simulates a minute in which an actor wakes up every millisecond.
TEST(WorldSpeed, AMinuteIsCheap) {
  World world{1};
  Box box{world, "n1"};
  std::uint64_t turns = 0;
  box->first.always = [&](env::Actor& actor) {
    ++turns;
    actor.alarm(box->env.now() + milliseconds{1});
  };
  box->first.post([](env::Actor&) {});
  world.run_for(seconds{60});
  EXPECT_GT(turns, 50'000U);
  EXPECT_TRUE(world.violations().empty());
}

}  // namespace
}  // namespace quorate::simenv
