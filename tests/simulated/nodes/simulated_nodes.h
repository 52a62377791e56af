// SimulatedNodes: a test fixture with three nodes on simulated machines. The real runtime, log and
// transport run in virtual time.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/identity.h"
#include "env/sim/world.h"
#include "lab/sim/runtime/registers.h"
#include "runtime/runtime.h"

namespace quorate::testing {

using namespace std::chrono_literals;

// Returns options with which idle groups become quiescent soon.
inline Options with_quiescence() {
  Options core;
  core.quiesce_after = 500ms;
  return core;
}

// Returns options with which leaders serve reads from their lease.
inline Options with_leases() {
  Options core;
  core.lease_reads = true;
  return core;
}

class SimulatedNodes : public ::testing::Test, private RuntimeObserver {
 protected:
  static constexpr GroupId kGroup{1};
  static constexpr std::size_t kCount = 3;
  static constexpr Duration kWaitTimeout = 20s;

  // The outcome of a request, or nullopt as long as the request is pending.
  using Answer = std::shared_ptr<std::optional<Outcome>>;
  // The value that a read has found, or why it was refused. Nullopt while the read is pending.
  using Found = std::shared_ptr<std::optional<std::string>>;

  // If `persistence` names a file, the state machines write their state to it.
  explicit SimulatedNodes(Options core = {}, simenv::Registers::Persistence persistence = {},
                          SnapshotPolicy snapshots = {})
      : core_(core), persistence_(std::move(persistence)), snapshots_(snapshots) {
    for (std::size_t i = 0; i < kCount; ++i) {
      members_.set(location(i));
    }
    for (std::size_t i = 0; i < kCount; ++i) {
      add_machine(i);
    }
  }
  ~SimulatedNodes() override { EXPECT_TRUE(world.violations().empty()); }

  // Creates the state machine of one replica.
  virtual std::unique_ptr<simenv::Registers> make_registers(
      env::Env& env, simenv::Registers::Persistence persistence) {
    return std::make_unique<simenv::Registers>(env.files(), std::move(persistence));
  }
  virtual std::unique_ptr<StateMachine> make_machine(env::Env& env, NodeId /*node*/,
                                                     GroupId /*group*/) {
    return make_registers(env, persistence_);
  }
  // Changes the options of a node before each restart.
  virtual void configure(RuntimeOptions& /*options*/) {}

  simenv::Machine& machine(std::size_t i) { return *world.machines()[i]; }
  [[nodiscard]] const Members& members() const { return members_; }
  bool up(std::size_t i) { return machine(i).program() != nullptr; }
  Runtime& node(std::size_t i) { return dynamic_cast<OneNode&>(*machine(i).program()).node(); }
  // Starts a fourth machine. Its node is in no group until a configuration includes it.
  std::size_t add_newcomer() {
    const std::size_t i = world.machines().size();
    add_machine(i);
    EXPECT_TRUE(world.run_until([&] { return up(i); }, kWaitTimeout));
    return i;
  }
  static Location location(std::size_t i) { return {NodeId{i + 1}, {name_of(i), kPort}, false}; }
  // Waits until a node leads, and returns its number.
  std::size_t leader() {
    std::size_t found = kNone;
    EXPECT_TRUE(world.run_until([&] { return (found = led_by()) != kNone; }, kWaitTimeout));
    return found;
  }
  std::size_t other_than(std::size_t a) { return (a + 1) % kCount; }
  std::size_t third(std::size_t a, std::size_t b) { return kCount - a - b; }

  Answer put(std::size_t i, const std::string& key, const std::string& value,
             RequestRoute route = RequestRoute::kThisMember) {
    auto answer = std::make_shared<std::optional<Outcome>>();
    node(i).propose(kGroup, simenv::Registers::command(sim::Act::kPut, key, value).text(), route,
                    [answer](const Outcome& outcome) { *answer = outcome; });
    return answer;
  }
  // Waits for the outcome of a request. Returns kUnknown if none arrives in time.
  OutcomeStatus status_in(const Answer& answer) {
    EXPECT_TRUE(world.run_until([&] { return answer->has_value(); }, kWaitTimeout));
    return *answer ? (*answer)->status : OutcomeStatus::kUnknown;
  }
  // Proposes a command at the current leader, and repeats this until it succeeds.
  void put_until_done(const std::string& key, const std::string& value) {
    for (int left = 50; left > 0; --left) {
      if (status_in(put(leader(), key, value)) == OutcomeStatus::kDone) {
        return;
      }
      world.run_for(100ms);
    }
    FAIL() << "nobody takes " << key;
  }
  Found read(std::size_t i, const std::string& key, ReadKind kind = ReadKind::kLinearizable) {
    auto found = std::make_shared<std::optional<std::string>>();
    const auto query = [found, key](const Outcome& outcome, StateMachine* machine) {
      *found = machine != nullptr ? dynamic_cast<simenv::Registers&>(*machine).get(key)
                                  : describe(outcome);
    };
    node(i).read(kGroup, kind, RequestRoute::kThisMember, query);
    return found;
  }
  std::string get(std::size_t i, const std::string& key, ReadKind kind = ReadKind::kLinearizable) {
    std::string refusal;
    for (int left = 50; left > 0; --left) {
      const Found got = read(i, key, kind);
      EXPECT_TRUE(world.run_until([&] { return got->has_value(); }, kWaitTimeout));
      if (*got && !(*got)->starts_with("refused")) {
        return **got;
      }
      refusal = got->value_or("no answer");
      world.run_for(100ms);
    }
    return refusal;
  }
  // Waits until no write is in progress. A disk that hangs later then delays only new writes.
  void wait_for_idle_disks() { world.run_for(300ms); }
  // Cuts the power of all machines at once, and restarts them.
  void power_cut(simenv::Survival survival) {
    for (std::size_t i = 0; i < kCount; ++i) {
      machine(i).crash(survival);
    }
    for (std::size_t i = 0; i < kCount; ++i) {
      machine(i).start();
    }
    world.run_for(10ms);
    EXPECT_TRUE(world.run_until([&] { return up(0) && up(1) && up(2); }, kWaitTimeout));
  }
  // Starts a machine, and waits until its node runs.
  void start(std::size_t i) {
    machine(i).start();
    EXPECT_TRUE(world.run_until([&] { return up(i); }, kWaitTimeout));
  }
  bool noted(const std::string& text) const { return times_noted(text) > 0; }
  std::size_t times_noted(const std::string& text) const {
    std::size_t times = 0;
    for (auto at = notes_.find(text); at != std::string::npos; at = notes_.find(text, at + 1)) {
      ++times;
    }
    return times;
  }
  // Returns the longest delay of a leader's heartbeats.
  [[nodiscard]] Duration longest_timer_delay() const { return longest_timer_delay_; }
  // Returns whether this node considers itself the leader.
  bool is_leader(std::size_t i) {
    auto answer = std::make_shared<std::optional<bool>>();
    node(i).status(kGroup, [answer](const Result<Status>& status) {
      *answer = status && status.value().at.role == Role::kLeader;
    });
    EXPECT_TRUE(world.run_until([&] { return answer->has_value(); }, kWaitTimeout));
    return answer->value_or(false);
  }

  // Returns whether the group is quiescent on this node.
  bool asleep(std::size_t i) {
    auto answer = std::make_shared<std::optional<bool>>();
    node(i).status(kGroup, [answer](const Result<Status>& status) {
      *answer = status && status.value().at.quiescent;
    });
    EXPECT_TRUE(world.run_until([&] { return answer->has_value(); }, kWaitTimeout));
    return answer->value_or(false);
  }

 private:
  static constexpr std::uint16_t kPort = 7000;
  static constexpr std::size_t kNone = static_cast<std::size_t>(-1);

  class OneNode final : public simenv::Program {
   public:
    explicit OneNode(std::unique_ptr<Runtime> node) : node_(std::move(node)) {}
    Runtime& node() { return *node_; }

   private:
    std::unique_ptr<Runtime> node_;
  };

  static std::string name_of(std::size_t i) { return "n" + std::to_string(i + 1); }

  void add_machine(std::size_t i) {
    simenv::Machine& machine = world.add(name_of(i));
    machine.run([this, i](env::Env& env) -> std::unique_ptr<simenv::Program> {
      RuntimeOptions mine;
      mine.core = core_;
      mine.cluster = ClusterId{1};
      mine.id = NodeId{i + 1};
      mine.directory = "/data";
      mine.create = true;
      mine.listen = {name_of(i), kPort};
      mine.log.segment_bytes = 64U << 10U;
      mine.snapshots = snapshots_;
      for (const Location& member : members_.all()) {
        mine.contacts[member.id] = member.address;
      }
      configure(mine);
      auto node = Runtime::open(
          env, mine,
          [this, &env, id = mine.id](GroupId group) { return make_machine(env, id, group); }, this);
      if (!node) {
        notes_ += node.error().message + "\n";
        return nullptr;
      }
      if (node.value()->groups().empty() && i < kCount) {
        node.value()->create(kGroup, members_, [](const Outcome&) {});
      } else if (node.value()->groups().empty()) {
        node.value()->join(kGroup, [](const Outcome&) {});
      }
      return std::make_unique<OneNode>(std::move(node.value()));
    });
    machine.start();
  }

  // Returns the leader with the highest term, or kNone.
  std::size_t led_by() {
    const Instant now = world.now();
    if (now < looked_ + 10ms) {
      return led_by_;
    }
    leads_.resize(world.machines().size());
    if (now > looked_ + 50ms) {  // the answers of the nodes are too old
      std::ranges::fill(leads_, Term{});
    }
    looked_ = now;
    for (std::size_t i = 0; i < leads_.size(); ++i) {
      if (up(i)) {
        node(i).status(kGroup, [this, i](const Result<Status>& status) {
          leads_[i] =
              status && status.value().at.role == Role::kLeader ? status.value().at.term : Term{};
        });
      } else {
        leads_[i] = Term{};
      }
    }
    led_by_ = kNone;
    for (std::size_t i = 0; i < leads_.size(); ++i) {
      if (leads_[i] > Term{} && (led_by_ == kNone || leads_[i] > leads_[led_by_])) {
        led_by_ = i;
      }
    }
    return led_by_;
  }

  void on_state_change(GroupId /*group*/, const BasicStatus& /*at*/,
                       StateChange /*what*/) override {}
  void on_runtime_event(const RuntimeEvent& event) override {
    if (!event.is_progress()) {
      notes_ += event.text() + "\n";
    }
  }
  void on_timer_delay(Duration late) override {
    longest_timer_delay_ = std::max(longest_timer_delay_, late);
  }
  Duration pause_after_transfer(std::uint64_t bytes) override {
    return static_cast<Duration::rep>(bytes) * pause_per_byte;
  }

  Options core_;
  simenv::Registers::Persistence persistence_;
  SnapshotPolicy snapshots_;
  Members members_;
  std::string notes_;
  Duration longest_timer_delay_{0};
  std::vector<Term> leads_;
  std::size_t led_by_ = kNone;
  Instant looked_;

 protected:
  Duration pause_per_byte{0};  // of the transfers of snapshots and old entries
  simenv::World world{7};      // destroyed first, because its nodes use the other members
};

}  // namespace quorate::testing
