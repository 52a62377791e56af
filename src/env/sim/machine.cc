#include "env/sim/machine.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/assert.h"
#include "env/sim/network.h"
#include "env/sim/simulated_actor.h"

namespace quorate::simenv {

// The main thread of the process, which creates and destroys the program.
class Machine::Main final : public SimulatedThread {
 public:
  explicit Main(Machine& machine) : SimulatedThread(machine, "main"), machine_(machine) {}

  void begin() { run(); }
  void end() {
    ending_ = true;
    run();
  }
  // Returns false while the program is destroyed, because destructors must not throw.
  [[nodiscard]] bool may_throw() const override { return !ending_; }

 private:
  void body() override {
    if (ending_) {
      machine_.destroy();
    } else {
      machine_.construct();
    }
  }
  void ended() override {
    if (ending_) {
      machine_.destroyed();
    } else {
      machine_.constructed();
    }
  }
  void on_thread_event(std::uint32_t /*what*/) override {}

  Machine& machine_;
  bool ending_ = false;
};

// The env::Env that the process uses.
class Machine::View final : public env::Env {
 public:
  explicit View(Machine& machine) : machine_(machine) {}

  env::Files& files() override { return machine_.disk_.files(); }
  Instant now() override {
    count_call();
    return machine_.now();
  }
  Timestamp wall_clock() override {
    count_call();
    return machine_.wall_clock();
  }
  std::uint64_t random() override { return machine_.random_.next(); }
  std::unique_ptr<env::Actor> start_actor(const std::string& name, env::Actor::Work work) override {
    return simenv::start_actor(machine_, name, std::move(work), /*may_block=*/false);
  }
  std::unique_ptr<env::Actor> start_blocking_actor(const std::string& name,
                                                   env::Actor::Work work) override {
    return simenv::start_actor(machine_, name, std::move(work), /*may_block=*/true);
  }
  std::unique_ptr<env::Actor> start_long_actor(const std::string& name,
                                               env::Actor::Work work) override {
    return start_blocking_actor(name, std::move(work));
  }
  std::shared_ptr<env::Notification> make_notification() override {
    return simenv::make_notification(machine_);
  }

 private:
  void count_call() {
    if (SimulatedThread* running = machine_.event_queue_.running; running != nullptr) {
      running->count_call();
    }
  }
  Machine& machine_;
};

Machine::Machine(EventQueue& event_queue, Network& network, std::string name, std::size_t index,
                 std::uint64_t seed)
    : event_queue_(event_queue),
      network_(network),
      name_(std::move(name)),
      index_(index),
      random_(seed * 0x9e3779b97f4a7c15U + 21),
      disk_(seed, this) {}

Machine::~Machine() {
  if (!down()) {
    die(true, Survival::kNone);
  }
}

// ---- Start and end of the process

void Machine::start() {
  QUORATE_ASSERT(down(), name_ + " runs already");
  QUORATE_ASSERT(factory_ != nullptr, name_ + " has nothing to run");
  powered_ = true;
  state_ = State::kStarting;
  env_ = std::make_unique<View>(*this);
  main_ = std::make_shared<Main>(*this);
  threads_.assign(1, main_);
  main_->begin();
}

void Machine::construct() { program_ = factory_(*env_); }

void Machine::constructed() {
  if (program_ != nullptr) {
    state_ = State::kUp;
  } else {
    die(false, Survival::kAll);
  }
}

void Machine::stop() {
  QUORATE_ASSERT(up(), name_ + " does not run");
  state_ = State::kStopping;
  main_->end();
}

void Machine::destroy() { program_.reset(); }

void Machine::destroyed() { die(false, Survival::kAll); }

void Machine::crash(Survival survival) { die(true, survival); }

void Machine::kill() { die(false, Survival::kAll); }

bool Machine::power_cut(const PowerCut& cut) {
  const SimulatedThread* running = event_queue_.running;
  last_cut_ = cut;
  die(true, survival_);
  return running == nullptr || running->may_throw();
}

void Machine::on_uncaught_exception(const SimulatedThread& thread, const std::string& what) {
  if (thread.alive()) {
    event_queue_.violations.push_back(Violation{event_queue_.now(), name_, thread.name(), what});
    die(false, Survival::kAll);
  }
}

// Ends the process. From now on, its calls have no effect. If one of its threads is running, the
// threads end only after this one is suspended or has ended.
void Machine::die(bool power_loss, Survival survival) {
  if (down()) {
    if (power_loss && powered_) {
      powered_ = false;
      disk_.crash(survival);
    }
    return;
  }
  state_ = State::kDown;
  ++life_;
  disk_.power_off();
  event_queue_.hash.add(index_);
  event_queue_.hash.add(static_cast<std::uint64_t>(event_queue_.now().time_since_epoch().count()));
  event_queue_.defer([this, power_loss, survival] { clean_up(power_loss, survival); });
}

void Machine::clean_up(bool power_loss, Survival survival) {
  if (power_loss) {
    powered_ = false;
    network_.vanish(*this);
  } else {
    network_.close_all(*this);
  }
  const auto threads = std::exchange(threads_, {});
  // Ends the main thread last, because it owns the objects that the other threads use.
  for (const auto& thread : std::views::reverse(threads)) {
    if (const auto one = thread.lock()) {
      one->unwind();
    }
  }
  program_.reset();
  env_.reset();
  main_.reset();
  held_.clear();
  disk_held_.clear();
  paused_ = false;
  if (power_loss) {
    disk_hung_ = false;
    disk_.crash(survival);
  } else {
    disk_.kill();
  }
}

void Machine::add_thread(const std::shared_ptr<SimulatedThread>& thread) {
  if (threads_.size() == threads_.capacity()) {
    std::erase_if(threads_, [](const auto& one) { return one.expired(); });
  }
  threads_.push_back(thread);
}

// ---- Pauses

void Machine::pause() { paused_ = true; }

void Machine::resume() {
  paused_ = false;
  release(held_);
}

void Machine::hang_disk(bool hung) {
  disk_hung_ = hung;
  if (!hung) {
    release(disk_held_);
  }
}

void Machine::set_sickness(Sickness sickness) {
  if (std::exchange(sickness_, sickness) == sickness) {
    return;
  }
  ++sicknesses_;
  disk_.behavior().sync_delay = sickness == Sickness::kSlowDisk ? kSickSync : Duration{0};
  network_.mended();
  if (is_starving_ || sickness == Sickness::kStarved) {
    starve(sicknesses_);
  }
}

// Begins or ends a pause, and schedules the next call, unless the sickness has changed since then.
void Machine::starve(std::uint64_t sickness_number) {
  if (sickness_number != sicknesses_) {
    return;
  }
  is_starving_ = !is_starving_;
  if (!is_starving_) {
    release(held_);
  }
  if (sickness_ == Sickness::kStarved) {
    const Duration longest = is_starving_ ? kStarvedPause : kStarvedRun;
    event_queue_.schedule(event_queue_.now() + random_.between(longest * 9 / 10, longest),
                          [this, sickness_number] { starve(sickness_number); });
  }
}

bool Machine::postpones(SimulatedThread& thread, std::uint32_t what, bool file_call) {
  if (file_call && disk_hung_) {
    disk_held_.emplace_back(thread.shared_from_this(), what);
    return true;
  }
  if (paused_ || is_starving_) {
    held_.emplace_back(thread.shared_from_this(), what);
    return true;
  }
  return false;
}

void Machine::release(Held& held) {
  for (auto& [thread, what] : std::exchange(held, {})) {
    event_queue_.schedule(event_queue_.now(), std::move(thread), what);
  }
}

void Machine::busy(Duration duration) {
  SimulatedThread* running = event_queue_.running;
  if (running != nullptr && &running->machine() == this && running->alive()) {
    running->pass_time(duration);
  }
}

void Machine::wipe() {
  QUORATE_ASSERT(down(), name_ + " runs");
  disk_.wipe();
}

// ---- The clock

void Machine::jump_clock(Duration ahead) {
  clock_.jump(event_queue_.now(), ahead);
  clock_changed();
}

void Machine::drift_clock(std::int64_t ppm) {
  clock_.drift(event_queue_.now(), ppm);
  clock_changed();
}

void Machine::clock_changed() {
  for (const auto& thread : threads_) {
    if (const auto one = thread.lock()) {
      one->clock_changed();
    }
  }
}

}  // namespace quorate::simenv
