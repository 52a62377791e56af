#include "lab/sim/runtime/checked_machines.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lab/sim/runtime/registers.h"
#include "lab/sim/runtime/side_groups.h"

namespace quorate::simenv {
namespace {

// With side groups, each call takes up to this long, so that other threads run meanwhile.
constexpr Duration kMaxCallDuration{2000};
// A side group needs up to this long for a restore. The main group must stay available meanwhile.
constexpr Duration kMaxRestoreDuration = std::chrono::seconds{10};
constexpr Duration kRestoreStep = std::chrono::milliseconds{50};

// Counts a running call. A crash ends the call with an exception.
class RunningCall {
 public:
  explicit RunningCall(std::size_t& count) : count_(++count) {}
  RunningCall(const RunningCall&) = delete;
  RunningCall& operator=(const RunningCall&) = delete;
  ~RunningCall() { --count_; }

 private:
  std::size_t& count_;
};

}  // namespace

class CheckedMachines::Checked final : public StateMachine,
                                       public detail::TimedMachine,
                                       public Readable {
 private:
  // Checks that no other call of this state machine runs, and then calls `function`.
  template <class Function>
  auto call(const char* name, const Function& function) const {
    const RunningCall running{calls_};
    if (calls_ > 1) {
      report(std::string{name} + " overlaps another call of the same state machine");
    }
    if (all_.setup_.side_groups) {
      host_.busy(host_.random().between(Duration{1}, kMaxCallDuration));
    }
    return function();
  }
  // Does the same as call(), for the functions that count against `apply_threads`.
  template <class Function>
  auto call_on_applier(const char* name, const Function& function) const {
    const RunningCall running{node_.applying};
    if (node_.applying > all_.setup_.apply_threads) {
      report(std::string{name} + " overlaps more calls than apply_threads permits");
    } else if (node_.applying > 1) {
      ++all_.report_.counts["call beside that of another group"];
    }
    return call(name, function);
  }

 public:
  Checked(CheckedMachines& all, Machine& host, GroupId group, std::unique_ptr<StateMachine> inner)
      : all_(all),
        host_(host),
        node_(all.nodes_[host.index()]),
        group_(group),
        inner_(std::move(inner)) {}
  ~Checked() override {
    if (calls_ > 0) {
      report("the state machine is destroyed during a call");
    }
  }

  Result<std::string> open() override {
    QUORATE_RETURN_IF_ERROR(fail_if_broken());
    return call("open()", [&] { return inner_->open(); });
  }
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override {
    return call_on_applier("apply()", [&] {
      delay_main_group();
      if (group_ == kSimulatedGroup) {
        all_.on_apply_(batch);
        for (std::size_t i = 0; i < batch.size() && node_.command_delay > Duration{0} && host_.up();
             ++i) {
          host_.busy(node_.command_delay);
        }
      }
      for (std::size_t i = 0; i < batch.size() && is_slow_side_group(); ++i) {
        host_.busy(node_.side_delay);
      }
      return inner_->apply(batch, position, results).and_then([&] { return fail_if_broken(); });
    });
  }
  Result<FinishSnapshot> snapshot(const std::string& folder) override {
    return call_on_applier("snapshot()", [&] { return inner_->snapshot(folder); });
  }
  Result<void> restore(const std::string& folder, std::string_view position) override {
    QUORATE_RETURN_IF_ERROR(fail_if_broken());
    return call("restore()", [&] {
      delay_main_group();
      delay_side_group();
      return inner_->restore(folder, position);
    });
  }
  Result<std::string> persisted() override {
    return call("persisted()", [&] { return inner_->persisted(); });
  }
  Result<void> flush() override {
    ++all_.report_.counts["flushed state machine"];
    return call("flush()", [&] { return inner_->flush(); });
  }
  std::uint64_t hash() override {
    return call_on_applier("hash()", [&] { return inner_->hash(); });
  }
  [[nodiscard]] std::string get(const std::string& key) const override {
    return call_on_applier("a query", [&] { return dynamic_cast<Readable&>(*inner_).get(key); });
  }
  [[nodiscard]] std::optional<Timestamp> next_timer() const override {
    return detail::timers_of(*inner_).next_timer();
  }

 private:
  void report(const std::string& what) const {
    all_.observer_.bug(host_.name() + ", " + describe(group_) + ": " + what);
  }
  void delay_main_group() {
    if (group_ == kSimulatedGroup && node_.delay > Duration{0}) {
      host_.busy(node_.delay);
    }
    while (group_ == kSimulatedGroup && node_.hangs && host_.up()) {
      host_.busy(kRestoreStep);
    }
  }
  [[nodiscard]] bool is_slow_side_group() const {
    return group_ == kSideGroups.front() && node_.side_delay > Duration{0} && host_.up();
  }
  Result<void> fail_if_broken() {
    if (group_ != kSimulatedGroup || !node_.is_broken) {
      return {};
    }
    node_.has_failed = true;
    return invalid("the state machine is broken");
  }
  // Delays neither the start nor the stop of a node, because these wait for all groups.
  void delay_side_group() {
    if (!is_side_group(group_) || !host_.up()) {
      return;
    }
    ++all_.report_.counts["slow restore"];
    for (Duration left = host_.random().between(kRestoreStep, kMaxRestoreDuration);
         left > Duration{0} && host_.up() && !all_.is_healed_; left -= kRestoreStep) {
      host_.busy(kRestoreStep);
    }
  }

  CheckedMachines& all_;
  Machine& host_;
  NodeState& node_;
  const GroupId group_;
  const std::unique_ptr<StateMachine> inner_;
  mutable std::size_t calls_ = 0;
};

std::unique_ptr<StateMachine> CheckedMachines::make(Machine& host, env::Files& files,
                                                    GroupId group) {
  return std::make_unique<Checked>(*this, host, group, make_unchecked(files, group));
}

std::unique_ptr<StateMachine> CheckedMachines::make_unchecked(env::Files& files, GroupId group) {
  if (group != kSimulatedGroup) {
    return std::make_unique<Registers>(
        files, Registers::Persistence{.file = group == kFlushedSideGroup ? "/side" : "",
                                      .every_batches = 1000});
  }
  if (setup_.typed) {
    return MemoryRegisters::typed(files, [this](const std::string& bug) { observer_.bug(bug); });
  }
  return std::make_unique<Registers>(
      files, Registers::Persistence{.file = setup_.durable_machine ? "/registers" : "",
                                    .every_batches = 20,
                                    .sessions = setup_.sessions});
}

void CheckedMachines::add_to(Faults& faults, World& world) {
  faults.add("slow state machine", 1, [this, &world](Faults::Fault& fault) {
    Duration& delay = nodes_[fault.victim->index()].delay;
    delay = fault.random.between(Duration{1000}, Duration{50'000});
    world.after(fault.length, [&delay] { delay = Duration{0}; });
  });
  // With one apply thread, a slow replica would delay the main group beyond its time limits.
  if (setup_.side_groups && setup_.apply_threads > 1) {
    faults.add("slow replica", 4, [this](Faults::Fault& fault) {
      nodes_[fault.victim->index()].side_delay =
          fault.random.between(kRestoreStep, 6 * kRestoreStep);
    });
  }
  if (setup_.priorities) {
    faults.add("hanging state machine", 2, [this, &world](Faults::Fault& fault) {
      const std::size_t i = fault.victim->index();
      set_hanging(i, true);
      world.after(fault.random.between(fault.length, fault.length + kMaxRestoreDuration),
                  [this, i] { nodes_[i].hangs &= is_healed_; });  // a later check may hang it
    });
  }
}

bool CheckedMachines::does_any_hang() const {
  return std::ranges::any_of(nodes_, &NodeState::hangs);
}

void CheckedMachines::on_replaced(std::size_t machine) {
  nodes_[machine].is_broken = false;
  ++report_.counts[std::exchange(nodes_[machine].has_failed, false) ? "failed replica removed"
                                                                    : "healthy replica removed"];
}

void CheckedMachines::repair(World& world, std::size_t machine) {
  nodes_[machine].is_broken = false;
  if (std::exchange(nodes_[machine].has_failed, false)) {
    Machine& host = *world.machines()[machine];
    host.kill();
    world.start_after(kRestoreStep, host);
  }
}

void CheckedMachines::heal(World& world) {
  is_healed_ = true;
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    nodes_[i].delay = nodes_[i].command_delay = nodes_[i].side_delay = Duration{0};
    nodes_[i].hangs = false;
    repair(world, i);
  }
}

}  // namespace quorate::simenv
