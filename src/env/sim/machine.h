// Machine: a simulated computer that runs one process. It has its own clock, disk and network
// connection. The process uses them through an env::Env.
//
//   machine.run([&](env::Env& env) { return std::make_unique<MyNode>(env, ...); });
//   machine.start();
//   world.run_for(1s);
//   machine.crash(Survival::kAny);
//   machine.start();                     // a new process, with the files that survived
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "env/env.h"
#include "env/sim/clock.h"
#include "env/sim/disk.h"
#include "env/sim/event_queue.h"
#include "env/sim/sickness.h"
#include "env/sim/simulated_actor.h"

namespace quorate::simenv {

class Network;

// The program that a process runs. It owns the node and all of its actors. The machine creates and
// destroys it on the main thread of the process. stop() ends it in order. After a crash, the
// machine also destroys the program, but its destructors have no effect: file calls fail, and
// streams send nothing.
class Program {
 public:
  Program() = default;
  Program(const Program&) = delete;
  Program& operator=(const Program&) = delete;
  virtual ~Program() = default;
};

class Machine final : public DiskHost {
 public:
  // Creates the program. Returns null if the program refuses to start.
  using Factory = std::function<std::unique_ptr<Program>(env::Env&)>;

  Machine(EventQueue& event_queue, Network& network, std::string name, std::size_t index,
          std::uint64_t seed);
  // Crashes the machine before its destruction.
  ~Machine() override;

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] std::size_t index() const { return index_; }
  SimulatedDisk& disk() { return disk_; }
  [[nodiscard]] const SimulatedDisk& disk() const { return disk_; }

  // ---- The process (these functions must not be called by the process itself)

  // Sets the program for the next start().
  void run(Factory factory) { factory_ = std::move(factory); }
  // Turns the power on, if necessary, and starts a process. The program may still be starting when
  // this function returns, because file calls take time.
  void start();
  // Begins to stop the process in order. When it has ended, down() returns true.
  void stop();
  // Simulates a power failure, without notice to other machines. `survival` selects the unsynced
  // changes that the disk keeps.
  void crash(Survival survival = Survival::kAny);
  // Kills the process, as kill -9 does: the operating system closes its connections, and the disk
  // keeps all data.
  void kill();
  // Stops the process until resume(), as SIGSTOP does. Meanwhile, time passes, and the operating
  // system stores received data.
  void pause();
  void resume();
  [[nodiscard]] bool paused() const { return paused_; }
  // Returns whether the process has started completely and is not stopping.
  [[nodiscard]] bool up() const { return state_ == State::kUp; }
  // Returns whether the process is up and neither paused nor sick, and no fault affects its disk.
  [[nodiscard]] bool is_healthy() const {
    return up() && !paused_ && !disk_hung_ && !disk_.has_faults() && sickness_ == Sickness::kNone;
  }
  // Makes the machine sick, or cures it. A sickness outlasts restarts.
  void set_sickness(Sickness sickness);
  [[nodiscard]] Sickness sickness() const { return sickness_; }
  // Returns whether there is no process.
  [[nodiscard]] bool down() const { return state_ == State::kDown; }
  // Returns whether the machine has power. Without power, it does not answer connection attempts.
  [[nodiscard]] bool powered() const { return powered_; }
  // Returns null unless the machine is up().
  [[nodiscard]] Program* program() const { return up() ? program_.get() : nullptr; }

  // ---- The disk and the clock

  // Lets all file calls hang (`true`), or continue (`false`).
  void hang_disk(bool hung);
  // Deletes all files. Requires: down().
  void wipe();
  // Sets the unsynced changes that survive a crash point (disk().crash_before(), crash_after()).
  void set_survival(Survival survival) { survival_ = survival; }
  // Returns the last crash point that was reached.
  [[nodiscard]] const std::optional<PowerCut>& last_cut() const { return last_cut_; }
  [[nodiscard]] Instant now() const { return clock_.read(event_queue_.now()); }
  // Returns or sets the date. It advances, jumps and drifts together with now().
  [[nodiscard]] Timestamp wall_clock() const { return wall_origin_ + now().time_since_epoch(); }
  void set_wall_clock(Timestamp date) { wall_origin_ = date - now().time_since_epoch(); }
  void jump_clock(Duration ahead);
  void drift_clock(std::int64_t ppm);

  // ---- Functions for the threads and the disk of this machine

  EventQueue& event_queue() const { return event_queue_; }
  Network& network() const { return network_; }
  // Returns the number of processes that have ended on this machine.
  [[nodiscard]] std::uint64_t life() const { return life_; }
  [[nodiscard]] Instant world_time(Instant local) const { return clock_.when(local); }
  Random& random() { return random_; }
  void add_thread(const std::shared_ptr<SimulatedThread>& thread);
  // If the machine is paused or its disk hangs, stores the event until it continues, and returns
  // true. If this returns false, the thread must handle the event.
  bool postpones(SimulatedThread& thread, std::uint32_t what, bool file_call);
  // Records an exception that a thread did not catch, and ends the process.
  void on_uncaught_exception(const SimulatedThread& thread, const std::string& what);
  void busy(Duration duration) override;
  bool power_cut(const PowerCut& cut) override;

 private:
  class Main;
  class View;
  enum class State : std::uint8_t { kDown, kStarting, kUp, kStopping };
  using Held = std::vector<std::pair<std::shared_ptr<SimulatedThread>, std::uint32_t>>;

  void construct();
  void constructed();
  void destroy();
  void destroyed();
  void die(bool power_loss, Survival survival);
  void clean_up(bool power_loss, Survival survival);
  void release(Held& held);
  void starve(std::uint64_t sickness_number);
  void clock_changed();

  EventQueue& event_queue_;
  Network& network_;
  std::string name_;
  std::size_t index_;
  Random random_;
  SimulatedDisk disk_;
  Clock clock_;
  Timestamp wall_origin_;
  Survival survival_ = Survival::kAny;
  Factory factory_;
  State state_ = State::kDown;
  bool powered_ = false;
  bool paused_ = false;
  bool disk_hung_ = false;
  bool is_starving_ = false;  // Sickness::kStarved keeps the process from running now
  Sickness sickness_ = Sickness::kNone;
  std::uint64_t sicknesses_ = 0;  // how often `sickness_` has changed
  std::uint64_t life_ = 1;
  std::optional<PowerCut> last_cut_;
  Held held_;       // events that wait until the machine continues
  Held disk_held_;  // events that wait until the disk continues
  std::vector<std::weak_ptr<SimulatedThread>>
      threads_;  // threads of this process; the main thread is the first
  std::shared_ptr<Main> main_;
  std::unique_ptr<View> env_;
  std::unique_ptr<Program> program_;
};

}  // namespace quorate::simenv
