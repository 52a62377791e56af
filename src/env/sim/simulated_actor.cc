#include "env/sim/simulated_actor.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/assert.h"
#include "env/sim/latency.h"
#include "env/sim/machine.h"
#include "env/sim/network.h"

namespace quorate::simenv {

SimulatedThread::SimulatedThread(Machine& machine, std::string name)
    : machine_(machine), name_(std::move(name)), life_(machine.life()) {}

bool SimulatedThread::alive() const { return machine_.life() == life_; }

bool SimulatedThread::runs_now() const { return event_queue().running == this; }

EventQueue& SimulatedThread::event_queue() const { return machine_.event_queue(); }

void SimulatedThread::run() {
  QUORATE_ASSERT(!busy());
  calls_ = 0;
  fiber_ = event_queue().take_fiber();
  fiber_->start([this] { guarded_body(); });
  continue_work();
}

void SimulatedThread::continue_work() {
  const auto self = shared_from_this();  // The task may release the last other reference.
  SimulatedThread* const outer = std::exchange(event_queue().running, this);
  fiber_->resume();
  event_queue().running = outer;
  if (fiber_->idle()) {
    event_queue().return_fiber(std::move(fiber_));
    if (alive()) {
      ended();
    }
  }
  if (outer == nullptr) {
    event_queue().run_deferred();
  }
}

void SimulatedThread::guarded_body() {
  try {
    body();
  } catch (const PowerCut&) {  // NOLINT(bugprone-empty-catch)
    // The process has ended, so the task ends, too.
  } catch (const std::exception& failure) {
    machine_.on_uncaught_exception(*this, failure.what());
  } catch (...) {
    machine_.on_uncaught_exception(*this, "an exception of unknown kind");
  }
}

void SimulatedThread::pause() { fiber_->pause(); }

void SimulatedThread::unwind() {
  QUORATE_ASSERT(!alive());
  if (busy() && !runs_now()) {
    continue_work();
    QUORATE_ASSERT(!busy(), name_ + " goes on after its machine died");
  }
}

void SimulatedThread::pass_time(Duration duration) {
  count_call();
  in_file_call_ = true;
  event_queue().schedule(event_queue().now() + duration, shared_from_this(), kContinue);
  pause();
  in_file_call_ = false;
  throw_if_dead();
}

void SimulatedThread::throw_if_dead() const {
  if (!alive() && may_throw() && std::uncaught_exceptions() == 0) {
    throw PowerCut{};
  }
}

void SimulatedThread::wait() { pause(); }

void SimulatedThread::wake_up() {
  event_queue().schedule(event_queue().now(), shared_from_this(), kContinue);
}

void SimulatedThread::on_event(std::uint32_t what) {
  if (!alive() || machine_.postpones(*this, what, what == kContinue && in_file_call_)) {
    return;
  }
  if (what == kContinue) {
    continue_work();
  } else {
    on_thread_event(what);
  }
}

void SimulatedThread::count_call() {
  if (++calls_ > kMaxCalls) {
    calls_ = 0;
    throw AssertionFailed{machine_.name() + "/" + name_ + " never yields: more than " +
                          std::to_string(kMaxCalls) + " calls in one piece of work"};
  }
}

namespace {

// The time between the wake-up of an actor and its turn. Sometimes it is much longer, as if the
// processor were busy.
constexpr Latency kDelay{Duration{1}, Duration{20}, 500, 50};
constexpr Duration kPast{10};  // An alarm that is not further away than this counts as due.
constexpr std::size_t kMaxName = 15;

class ActorHandle final : public env::Actor {
 public:
  explicit ActorHandle(std::shared_ptr<SimulatedActor> thread) : thread_(std::move(thread)) {}
  ~ActorHandle() override { end({}); }

  void end(const Work& last) override {
    if (!std::exchange(ended_, true)) {
      thread_->end();
      thread_->machine().network().actor_ended(*thread_);
    }
    if (last) {
      last();
    }
  }
  void wake() override { thread_->wake(); }
  void alarm(Instant at) override {
    check();
    thread_->alarm(at);
  }
  std::unique_ptr<env::Stream> connect(const env::Address& to) override {
    check();
    return thread_->machine().network().connect(thread_, to);
  }
  Result<std::unique_ptr<env::Listener>> listen(const env::Address& at, Accept accept) override {
    check();
    return thread_->machine().network().listen(thread_, at, std::move(accept));
  }

 private:
  void check() const {
    QUORATE_ASSERT(thread_->runs_now() || !thread_->alive(),
                   thread_->name() + ": called from outside of its own work");
    if (thread_->alive()) {
      thread_->count_call();
    }
  }

  std::shared_ptr<SimulatedActor> thread_;
  bool ended_ = false;
};

class SimulatedNotification final : public env::Notification {
 public:
  explicit SimulatedNotification(Machine& machine) : machine_(machine) {}

  void notify() override {
    is_notified_ = true;
    for (const auto& thread : std::exchange(waiting_, {})) {
      thread->wake_up();
    }
  }
  void wait() override {
    SimulatedThread* const running = machine_.event_queue().running;
    if (!is_notified_ && !machine_.down()) {
      QUORATE_ASSERT(running != nullptr, machine_.name() + ": only its own threads can wait");
      waiting_.push_back(running->shared_from_this());
      running->wait();
    }
    if (running != nullptr) {
      running->throw_if_dead();
    }
  }

 private:
  Machine& machine_;
  bool is_notified_ = false;
  std::vector<std::shared_ptr<SimulatedThread>> waiting_;
};

}  // namespace

std::shared_ptr<env::Notification> make_notification(Machine& machine) {
  return std::make_shared<SimulatedNotification>(machine);
}

std::unique_ptr<env::Actor> start_actor(Machine& machine, const std::string& name,
                                        env::Actor::Work work, bool may_block) {
  QUORATE_ASSERT(name.size() <= kMaxName, name);
  auto thread = std::make_shared<SimulatedActor>(machine, name, std::move(work), may_block);
  machine.add_thread(thread);
  return std::make_unique<ActorHandle>(std::move(thread));
}

SimulatedActor::SimulatedActor(Machine& machine, std::string name, env::Actor::Work work,
                               bool may_block)
    : SimulatedThread(machine, std::move(name)), work_(std::move(work)), may_block_(may_block) {}

// ---- Events that begin a turn

void SimulatedActor::wake() {
  if (!open()) {
    return;
  }
  if (SimulatedThread* running = event_queue().running; running != nullptr && running->alive()) {
    running->count_call();
  }
  woken_ = true;
  schedule_turn();
}

void SimulatedActor::add_event_source(std::shared_ptr<EventSource> ready) {
  if (open()) {
    ready_.push_back(std::move(ready));
    schedule_turn();
  }
}

void SimulatedActor::alarm(Instant at) {
  alarm_ = at;
  alarm_in_the_past_ = at <= machine().now() + kPast;
  schedule_alarm();
}

void SimulatedActor::clock_changed() { schedule_alarm(); }

// Does not remove the event of an earlier alarm from the queue, because most alarms are postponed
// several times. Such an event only schedules the event of the later time.
void SimulatedActor::schedule_alarm() {
  const Instant at = alarm_ == kNever ? kNever : machine().world_time(alarm_);
  if (open() && at < alarm_scheduled_) {
    alarm_scheduled_ = std::max(at, event_queue().now());
    event_queue().schedule(at, shared_from_this(), kAlarm);
  }
}

bool SimulatedActor::due() const { return alarm_ != kNever && alarm_ <= machine().now(); }

void SimulatedActor::schedule_turn() {
  if (!turn_scheduled_ && !busy()) {
    turn_scheduled_ = true;
    event_queue().schedule(event_queue().now() + kDelay.draw(event_queue().scheduling),
                           shared_from_this(), kTurn);
  }
}

void SimulatedActor::on_thread_event(std::uint32_t what) {
  if (!open()) {
    return;
  }
  if (what == kTurn) {
    turn_scheduled_ = false;
    event_queue().hash.add(machine().index() + 1);
    event_queue().hash.add(name());
    event_queue().hash.add(static_cast<std::uint64_t>(micros(event_queue().now())));
    run();
    return;
  }
  if (event_queue().now() >= alarm_scheduled_) {
    alarm_scheduled_ = kNever;
  }
  if (due()) {
    schedule_turn();
  } else {
    schedule_alarm();
  }
}

// ---- The turn

void SimulatedActor::body() {
  const bool due = this->due();
  check_spinning(due && !woken_ && ready_.empty());
  if (!ready_.empty() && (woken_ || due) && event_queue().scheduling.one_in(2)) {
    deliver_events();
    work(due);
  } else {
    work(due);
    deliver_events();
  }
  while (!at_turn_end_.empty() && open()) {
    std::swap(dispatching_, at_turn_end_);
    for (const auto& ready : dispatching_) {
      count_call();
      ready->turn_ended();
    }
    dispatching_.clear();
  }
}

void SimulatedActor::work(bool due) {
  if (due) {
    alarm_ = kNever;
  }
  if (std::exchange(woken_, false) || due) {
    work_();
  }
}

void SimulatedActor::deliver_events() {
  std::swap(dispatching_, ready_);
  for (const auto& ready : dispatching_) {
    count_call();
    ready->deliver_events();
  }
  dispatching_.clear();
}

void SimulatedActor::ended() {
  dispatching_.clear();
  if (const auto waiting = std::exchange(waits_for_end_, nullptr)) {
    waiting->wake_up();
  }
  if (open() && (woken_ || !ready_.empty() || due())) {
    schedule_turn();
  }
}

void SimulatedActor::check_spinning(bool only_alarm) {
  alarms_in_a_row_ = only_alarm && alarm_in_the_past_ ? alarms_in_a_row_ + 1 : 0;
  if (alarms_in_a_row_ > kMaxAlarms) {
    throw AssertionFailed{machine().name() + "/" + name() +
                          " spins: its alarm is always in the past"};
  }
}

void SimulatedActor::end() {
  ended_ = true;
  QUORATE_ASSERT(!runs_now(), name() + ": an actor must not be destroyed by its own function");
  if (busy() && alive()) {
    SimulatedThread* running = event_queue().running;
    QUORATE_ASSERT(running != nullptr, name() + ": destroyed from outside while it works");
    waits_for_end_ = running->shared_from_this();
    running->wait();
  }
  if (busy()) {
    unwind();
  }
  ready_.clear();
  dispatching_.clear();
  at_turn_end_.clear();
  work_ = nullptr;
}

}  // namespace quorate::simenv
