// Member: one simulated member of the server. It has the real runtime and services, but neither
// RocksDB nor HTTP. Its store is in memory, with an image on the simulated disk.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/trace_record.h"
#include "lab/sim/env/world.h"
#include "lab/sim/store/client_environment.h"
#include "lab/sim/store/history.h"
#include "lab/sim/store/simulated_connection.h"
#include "raft/trace.h"
#include "runtime/runtime.h"
#include "server/backend/cluster_backend.h"
#include "server/grpc/router.h"
#include "server/services/services.h"
#include "server/store/apply_listener.h"
#include "server/store/store.h"

namespace quorate::storesim {

// The information that all members of a run share.
struct Shared {
  Ledger ledger;
  std::string wrong;            // the first problem that a member noticed
  bool disks_can_fail = false;  // while it is true, a member may fail to start
  std::size_t elections = 0;
  std::size_t snapshots_installed = 0;
  std::size_t compactions = 0;
  std::map<Term, NodeId> leaders;
  std::function<void(const std::string&)> trace;  // receives each step of each core; may be empty
  TraceFormat trace_format = TraceFormat::kText;

  [[nodiscard]] bool traces_json() const { return trace && trace_format == TraceFormat::kJson; }
  void note(const std::string& what) {
    if (wrong.empty()) {
      if (traces_json()) {
        trace(violation_record(what));
      }
      wrong = what;
    }
  }
};

// Records the changes that the store has applied, and passes them to the services.
class Recorder final : public kv::ApplyListener {
 public:
  Recorder(const simenv::World& world, std::string name, Shared& shared, kv::ApplyListener& next)
      : world_(world), name_(std::move(name)), shared_(shared), next_(next) {}
  void look_at(kv::Store& store) { store_ = &store; }

 private:
  void opened(kv::Store& store) override { next_.opened(store); }
  void applied(kv::AppliedBatch& applied) override;
  void note_events(const kv::AppliedBatch& applied);
  void note_hash(const kv::AppliedBatch& applied);

  const simenv::World& world_;
  std::string name_;
  Shared& shared_;
  kv::ApplyListener& next_;
  kv::Store* store_ = nullptr;
  std::int64_t told_ = 0;    // the last recorded revision, or 0
  std::int64_t hashed_ = 0;  // the last revision whose hash was recorded, or 0
};

inline constexpr std::uint16_t kPeerPort = 7000;

struct MemberSetup {
  NodeId id;
  std::string machine;  // the name of its machine
  bool joins = false;   // whether it joins an existing cluster
  Members members;
  std::uint64_t snapshot_after_bytes = 20'000;
  std::uint32_t segment_bytes = 256U << 10U;
  // Shorter than in a real server, so that more requests have an unknown outcome.
  Duration request_deadline = std::chrono::milliseconds{1500};
  bool uses_tls = false;
};

class Member final : public simenv::Program, private RuntimeObserver {
 public:
  // Starts a member. If it refuses to start, returns null and records the reason in `shared`.
  static std::unique_ptr<simenv::Program> start(env::Env& env, simenv::World& world,
                                                const MemberSetup& setup, Shared& shared);
  Member(env::Env& env, simenv::World& world, const MemberSetup& setup, Shared& shared);
  ~Member() override;

  [[nodiscard]] MemberConnection& connection() { return *connection_; }
  // Returns whether the member accepts requests.
  [[nodiscard]] bool ready() const { return *ready_; }
  [[nodiscard]] server::Backend& backend() { return *backend_; }
  // If this member leads, raises the cluster version when all members support the next one.
  void do_periodic_work();

 private:
  Result<void> open();
  std::unique_ptr<StateMachine> machine();
  void begin_group();
  void publish();
  void on_state_change(GroupId group, const BasicStatus& at, StateChange what) override;
  void note(const std::string& text) override;
  [[nodiscard]] bool traces() const override { return shared_.trace != nullptr; }
  void trace_note(const char* what) const;
  void on_step(GroupId group, Instant now, const BasicStatus& before, const BasicStatus& after,
               const Event* event, const Output& output) override;
  void on_event(const NodeEvent& event) override;  // calls note() through the backend
  void on_configuration(GroupId group, const Configuration& configuration) override;
  void on_leader_change(GroupId group, NodeId leader, Term term) override;
  void on_progress(GroupId group, Index committed, Index applied) override;

  env::Env& env_;
  simenv::World& world_;
  MemberSetup setup_;
  Shared& shared_;
  env::Executor loop_;  // runs the services
  rpc::Router router_;
  std::shared_ptr<bool> ready_ = std::make_shared<bool>(false);
  std::unique_ptr<server::ClusterBackend> backend_;
  std::unique_ptr<server::Services> services_;
  std::unique_ptr<Recorder> recorder_;
  std::unique_ptr<Runtime> runtime_;
  std::unique_ptr<SimulatedConnection> connection_;
};

// SimulatedEnvironment: implements ClientEnvironment for simulated members.
class SimulatedEnvironment final : public ClientEnvironment {
 public:
  SimulatedEnvironment(simenv::World& world, std::uint64_t seed, Duration timeout)
      : ClientEnvironment(seed, timeout), world_(world) {}

  [[nodiscard]] Instant now() const override { return world_.now(); }
  void after(Duration time, std::function<void()> what) override {
    world_.after(time, std::move(what));
  }
  // The clients send requests to the member on a machine from add() until remove().
  void add(const simenv::Machine& machine) { machines_.push_back(&machine); }
  void remove(const simenv::Machine& machine) { std::erase(machines_, &machine); }
  [[nodiscard]] std::size_t members() const override { return machines_.size(); }
  MemberConnection* connection(std::size_t i) override {
    Member* ready = member(*machines_[i]);
    return ready != nullptr ? &ready->connection() : nullptr;
  }
  // Returns the member, or null if it is down or still starting.
  static Member* member(const simenv::Machine& machine) {
    auto* member = dynamic_cast<Member*>(machine.program());
    return member != nullptr && member->ready() ? member : nullptr;
  }

 private:
  simenv::World& world_;
  std::vector<const simenv::Machine*> machines_;
};

}  // namespace quorate::storesim
