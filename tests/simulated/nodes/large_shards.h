// LargeShards: a test fixture with state machines that can be slow, hang or fail.
#pragma once

#include <map>
#include <set>

#include "tests/simulated/nodes/library_cluster.h"

namespace quorate::simenv {

// Three nodes with two groups on disk. The tests disturb the first group.
class LargeShards : public ::testing::Test {
 protected:
  static constexpr NodeId kFirst{1};
  static constexpr NodeId kSecond{2};
  static constexpr NodeId kThird{3};
  static constexpr GroupId kOtherGroup{2};
  using Kind = NodeEvent::Kind;

  class Shard final : public Registers {
   public:
    Shard(LargeShards& test, NodeId node, env::Files& files)
        : Registers(files, {"/shard", 1'000'000}), test_(test), node_(node) {}
    Result<std::string> open() override {
      return test_.failing_opens_.contains(node_) ? invalid("open() fails") : Registers::open();
    }
    Result<void> apply(std::span<const Command> batch, std::string_view position,
                       std::vector<Result<std::string>>& results) override {
      wait_while_hanging();
      for (std::size_t i = 0; i < batch.size() && test_.slow_.contains(node_); ++i) {
        test_.machine(node_).busy(test_.slow_command_);
      }
      if (test_.failing_applies_.contains(node_)) {
        return invalid("apply() fails");
      }
      return Registers::apply(batch, position, results);
    }
    Result<void> restore(const std::string& folder, std::string_view position) override {
      if (test_.restores_hang_too_) {
        wait_while_hanging();
      }
      while (test_.hanging_restores_.contains(node_) && test_.machine(node_).up()) {
        test_.machine(node_).busy(50ms);
      }
      test_.restored_.insert(node_);
      return test_.failing_restores_.contains(node_) ? invalid("restore() fails")
                                                     : Registers::restore(folder, position);
    }
    Result<FinishSnapshot> snapshot(const std::string& folder) override {
      if (test_.failing_snapshots_.contains(node_)) {
        return invalid("snapshot() fails");
      }
      return Registers::snapshot(folder);
    }
    Result<void> flush() override {
      return test_.failing_flushes_.contains(node_) ? invalid("flush() fails") : Registers::flush();
    }

   private:
    void wait_while_hanging() {
      while (test_.hanging_.contains(node_) && test_.machine(node_).up()) {
        test_.machine(node_).busy(50ms);
      }
    }

    LargeShards& test_;
    NodeId node_;
  };

  ~LargeShards() override {
    hanging_.clear();
    hanging_restores_.clear();
    slow_.clear();
  }

  void begin(const std::function<void(NodeOptions&)>& adjust = [](NodeOptions&) {}) {
    cluster_.emplace(seed_, [this, adjust](NodeId id, NodeOptions& options, env::Files& files) {
      options.groups = {kFirstGroup, kOtherGroup};
      options.snapshot_after_bytes = 0;
      options.apply_threads = 2;
      options.on_event = [this, notify = options.on_event](const NodeEvent& event) {
        if (event.group == kFirstGroup || event.group == GroupId{}) {
          ++events_[event.kind];
        }
        if (event.group == kFirstGroup) {
          notify(event);
        }
      };
      adjust(options);
      return Node::Machines{[this, id, &files](GroupId group) -> std::unique_ptr<StateMachine> {
        if (group == kFirstGroup) {
          return std::make_unique<Shard>(*this, id, files);
        }
        return std::make_unique<Registers>(
            files, Registers::Persistence{"/group" + std::to_string(group.value())});
      }};
    });
    run_for(3s);
    cluster_->start = Start::kRestart;
  }
  static void prefer_third(NodeOptions& options) {
    options.members[2].priority = 1;
    options.log_bytes = 4 * options.segment_bytes;
  }

  static void limit_log(NodeOptions& options) { options.log_bytes = 4 * options.segment_bytes; }

  Machine& machine(NodeId id) { return cluster_->machine(id); }
  void run_for(Duration time) { cluster_->world.run_for(time); }
  GroupStatus status(NodeId id) { return *cluster_->await(cluster_->group(id).status()); }
  Term term() { return std::max({status(kFirst).term, status(kSecond).term}); }
  void lead(NodeId id) {
    ASSERT_TRUE(cluster_->await(cluster_->group(cluster_->leader()).transfer(id)).done());
    run_for(500ms);
  }
  void stop(NodeId id) {
    machine(id).kill();
    run_for(2s);
  }
  void start(NodeId id) {
    machine(id).start();
    run_for(3s);
  }
  void write(int commands, std::size_t bytes = 1) {
    const Bytes command = Registers::command(sim::Act::kPut, "filler", std::string(bytes, 'x'));
    for (int i = 0; i < commands; ++i) {
      ASSERT_TRUE(
          cluster_->await(cluster_->group(cluster_->leader()).propose(command.text())).done());
      run_for(10ms);
    }
  }
  // Stops the third node until the others have compacted the entries that it lacks.
  void leave_third_behind() {
    stop(kThird);
    write(100, 10'000);
  }
  Outcome on_runtime(NodeId id, const std::function<void(Runtime&, const Done&)>& call) {
    return cluster_->await(Future<Outcome>::of([&](const Done& done) {
      cluster_->node(id).with_runtime([&](Runtime& runtime) { call(runtime, done); });
    }));
  }
  Outcome remove_replica(NodeId id) {
    return on_runtime(
        id, [](Runtime& runtime, const Done& done) { runtime.remove(kFirstGroup, false, done); });
  }
  Outcome join(NodeId id) {
    return on_runtime(id,
                      [](Runtime& runtime, const Done& done) { runtime.join(kFirstGroup, done); });
  }
  Group leader() { return cluster_->group(cluster_->leader()); }
  // Takes the replica of the third node out of the group, and leaves an empty one there.
  void empty_third() {
    ASSERT_TRUE(cluster_->await(leader().remove(kThird)).done());
    ASSERT_TRUE(remove_replica(kThird).done());
    static_cast<void>(cluster_->envs.at(kThird)->files().remove("/shard"));
    ASSERT_TRUE(join(kThird).done());
  }
  // Proposes a command every 10 ms at a random node, without waiting for the outcomes.
  void start_load(std::size_t bytes) {
    cluster_->world.after(10ms, [this, bytes] {
      if (const NodeId id{cluster_->world.random().between(1, 3)}; machine(id).up()) {
        const Bytes command = Registers::command(sim::Act::kPut, "filler", std::string(bytes, 'x'));
        cluster_->group(id).propose(command.text(), [](auto) {});
      }
      if (has_load_) {
        start_load(bytes);
      }
    });
    has_load_ = true;
  }
  void stop_load() {
    has_load_ = false;
    run_for(5s);
  }
  std::ptrdiff_t segments_of(NodeId id) { return files_in(id, "/data/log/"); }
  std::ptrdiff_t files_in(NodeId id, std::string_view folder) {
    return std::ranges::count_if(machine(id).disk().paths(), [&](const std::string& path) {
      return path.starts_with(folder) && (path.ends_with("/registers") || path.ends_with(".log"));
    });
  }

  // The budget of limit_log(), and the four segments by which the log may exceed it.
  static constexpr std::ptrdiff_t kMaxSegments = 8;

  std::uint64_t seed_ = 1;
  bool has_load_ = false;
  std::set<NodeId> hanging_;
  std::set<NodeId> hanging_restores_;
  bool restores_hang_too_ = true;
  std::set<NodeId> restored_;
  std::set<NodeId> slow_;
  Duration slow_command_ = 20ms;
  std::set<NodeId> failing_applies_;
  std::set<NodeId> failing_opens_;
  std::set<NodeId> failing_restores_;
  std::set<NodeId> failing_flushes_;
  std::set<NodeId> failing_snapshots_;
  std::map<Kind, int> events_;
  std::optional<LibraryCluster> cluster_;
};

}  // namespace quorate::simenv
