// SimulatedActor: implements env::Actor for a simulated machine.
//
// A turn of an actor begins shortly after the actor was woken, its alarm was due, or network data
// arrived. The turn handles everything that has happened until then. File calls in a turn delay the
// next turn of this actor, but not those of other actors.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/time.h"
#include "env/actor.h"
#include "env/notification.h"
#include "env/sim/event_queue.h"
#include "env/sim/fiber.h"

namespace quorate::simenv {

class Machine;

// SimulatedThread: a thread of a simulated machine. It executes one task at a time, on a fiber. A
// file call suspends the thread for its simulated duration. If the process ends meanwhile, the
// thread receives the exception PowerCut.
class SimulatedThread : public EventHandler, public std::enable_shared_from_this<SimulatedThread> {
 public:
  // If one task calls the simulation more often than this, it counts as an infinite loop.
  static constexpr std::uint32_t kMaxCalls = 1'000'000;

  SimulatedThread(Machine& machine, std::string name);

  [[nodiscard]] Machine& machine() const { return machine_; }
  [[nodiscard]] const std::string& name() const { return name_; }
  // Returns whether the thread executes a task, which may be suspended.
  [[nodiscard]] bool busy() const { return fiber_ != nullptr; }
  // Returns whether the process of this thread still runs.
  [[nodiscard]] bool alive() const;
  [[nodiscard]] bool runs_now() const;
  // Returns whether this is an actor that shares the thread of the event loop on a real machine.
  [[nodiscard]] virtual bool is_loop_actor() const { return false; }

  // ---- Functions for the simulation

  // Ends a suspended task by an exception. Requires: the process has ended.
  void unwind();
  void on_event(std::uint32_t what) override;
  // Called when the machine's clock has jumped or changed its speed.
  virtual void clock_changed() {}

  // ---- Functions for the task of this thread

  // Suspends the thread for the duration of a file call, or longer if the disk hangs. Throws
  // PowerCut if the process ends meanwhile.
  void pass_time(Duration duration);
  // Suspends the thread until wake_up() is called or the process ends.
  void wait();
  void wake_up();
  // Throws PowerCut if the process has ended, unless a destructor is running.
  void throw_if_dead() const;
  // Counts the calls to the simulation. Throws AssertionFailed if there are more than kMaxCalls.
  void count_call();
  // Returns whether the running code may receive the exception PowerCut.
  [[nodiscard]] virtual bool may_throw() const { return true; }

 protected:
  // Starts body(). Returns when it has ended or is suspended.
  void run();
  virtual void body() = 0;
  // Called after body() has ended, but not after the end of the process.
  virtual void ended() = 0;
  // Handles the events of the derived class.
  virtual void on_thread_event(std::uint32_t what) = 0;
  [[nodiscard]] EventQueue& event_queue() const;

 private:
  static constexpr std::uint32_t kContinue = ~std::uint32_t{0};

  void continue_work();
  void guarded_body();
  void pause();

  Machine& machine_;
  std::string name_;
  std::uint64_t life_;
  std::unique_ptr<Fiber> fiber_;
  bool in_file_call_ = false;
  std::uint32_t calls_ = 0;
};

// The base class of streams and ports, which pass events to their actor.
class EventSource {
 public:
  EventSource() = default;
  EventSource(const EventSource&) = delete;
  EventSource& operator=(const EventSource&) = delete;
  virtual ~EventSource() = default;
  // Delivers the events. Called in a turn of the actor.
  virtual void deliver_events() = 0;
  // Called at the end of a turn if at_turn_end() was called during it.
  virtual void turn_ended() {}
};

class SimulatedActor final : public SimulatedThread {
 public:
  SimulatedActor(Machine& machine, std::string name, env::Actor::Work work, bool may_block);

  void wake();
  void alarm(Instant at);
  void add_event_source(std::shared_ptr<EventSource> ready);
  void at_turn_end(std::shared_ptr<EventSource> ready) { at_turn_end_.push_back(std::move(ready)); }
  // Ends the actor. If a turn is running, waits until it ends.
  void end();
  // Returns whether the actor and its process are still running.
  [[nodiscard]] bool open() const { return !ended_ && alive(); }
  [[nodiscard]] bool is_loop_actor() const override { return !may_block_; }
  void clock_changed() override;

 private:
  enum What : std::uint32_t { kTurn, kAlarm };
  // If more consecutive turns than this begin with an alarm that was already due when it was set,
  // the actor counts as being in an infinite loop.
  static constexpr std::uint32_t kMaxAlarms = 10'000;

  void body() override;
  void ended() override;
  void on_thread_event(std::uint32_t what) override;
  void schedule_turn();
  void schedule_alarm();
  [[nodiscard]] bool due() const;
  void deliver_events();
  void work(bool due);
  void check_spinning(bool only_alarm);

  env::Actor::Work work_;
  const bool may_block_;
  bool ended_ = false;
  bool woken_ = false;
  bool turn_scheduled_ = false;
  Instant alarm_ = kNever;            // a time of the machine's clock
  Instant alarm_scheduled_ = kNever;  // the simulated time of the next alarm event in the queue
  std::vector<std::shared_ptr<EventSource>> ready_;
  std::vector<std::shared_ptr<EventSource>> dispatching_;
  std::vector<std::shared_ptr<EventSource>> at_turn_end_;
  std::shared_ptr<SimulatedThread> waits_for_end_;
  bool alarm_in_the_past_ = false;
  std::uint32_t alarms_in_a_row_ = 0;
};

std::unique_ptr<env::Actor> start_actor(Machine& machine, const std::string& name,
                                        env::Actor::Work work, bool may_block);

// Returns a notification that suspends simulated threads. If the process ends, a wait throws
// PowerCut, as a file call does. While the program is destroyed, the wait returns instead.
std::shared_ptr<env::Notification> make_notification(Machine& machine);

}  // namespace quorate::simenv
