// SimulatedServer: the process of `quorate serve` on a simulated machine. It runs the real Member,
// but neither RocksDB nor HTTP. Its store is in memory, with an image on the simulated disk.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/trace_record.h"
#include "env/notification.h"
#include "env/sim/world.h"
#include "lab/sim/server/client_environment.h"
#include "lab/sim/server/history.h"
#include "lab/sim/server/simulated_connection.h"
#include "raft/trace.h"
#include "server/member/member.h"
#include "server/store/apply_listener.h"
#include "server/store/memory_engine.h"
#include "server/store/store.h"

namespace quorate::storesim {

class SimulatedServer;

Pair pair_in(const kv::KeyValue& kv);
kv::ImageFiles image_files(env::Files& files);

// The information that all members of a run share.
struct Shared {
  Ledger ledger;
  std::string wrong;            // the first problem that a member noticed
  bool disks_can_fail = false;  // while it is true, a member may fail to start
  std::size_t elections = 0;
  std::size_t snapshots_installed = 0;
  std::size_t unfinished_deletions = 0;  // whose slices a starting member has found
  std::size_t unanswered_calls = 0;      // calls that a stopping member has not answered
  std::map<const simenv::Machine*, SimulatedServer*> servers;  // including those that still start
  const simenv::Machine* stalled_store = nullptr;      // the machine whose store applies nothing
  const simenv::Machine* failing_store = nullptr;      // the machine whose next write finds damage
  std::set<std::string> may_reject_store;              // machines whose store may be faulty
  std::set<const simenv::Machine*> unreadable_stores;  // their disks fail reads of the store
  Instant fault_at = Instant::min();                   // when a fault has last affected a machine
  std::map<std::string, Instant> stalled_at;   // when the member on a machine was last stalled
  Instant leader_stalled_at = Instant::min();  // when a leader was last stalled
  std::size_t stores_rejected = 0;
  bool has_differing_store = false;     // a store has applied a command outside of the log
  std::set<std::string> had_no_volume;  // machines that have started with an empty mount point
  // Such a machine has founded the cluster again. Revisions and terms repeat from then on, so
  // note() ignores all further problems.
  bool has_second_founding = false;
  std::map<std::string, std::string> last_errors;  // with which the process on a machine has ended
  std::set<std::string> may_be_removed;  // machines whose removal an operator has requested
  std::set<std::string> have_left;       // machines whose member has stopped because of its removal
  std::set<std::string> have_published;  // machines whose member has caught up and published itself
  std::set<NodeId> have_had_a_term;      // members that may have voted
  std::map<std::string, Configuration> configurations;  // the latest one that each machine knows
  std::map<Term, NodeId> leaders;
  // Receives the id of a member that heals itself, at each start. May be empty.
  std::function<void(const std::string& machine, NodeId id)> on_identity;
  std::function<void(const std::string&)> trace;  // receives each step of each core; may be empty
  TraceFormat trace_format = TraceFormat::kText;

  [[nodiscard]] bool traces_json() const { return trace && trace_format == TraceFormat::kJson; }
  void note(const std::string& what) {
    if (wrong.empty() && !has_second_founding) {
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
  Recorder(simenv::World& world, std::string name, Shared& shared, kv::ApplyListener& next)
      : world_(world), name_(std::move(name)), shared_(shared), next_(next) {}
  void look_at(kv::Store& store) { store_ = &store; }
  [[nodiscard]] std::int64_t revision() const { return recorded_; }

 private:
  void begins(std::string_view command) override { next_.begins(command); }
  void opened(kv::Store& store) override {
    opened_at_ = store.keys().revision();
    next_.opened(store);
  }
  void applied(kv::AppliedBatch& applied) override;
  [[nodiscard]] std::vector<kv::ChangeEvent> all_events(const kv::AppliedBatch& applied) const;
  void note_events(const kv::AppliedBatch& applied);
  void note_hash(const kv::AppliedBatch& applied);

  simenv::World& world_;
  std::string name_;
  Shared& shared_;
  kv::ApplyListener& next_;
  kv::Store* store_ = nullptr;
  std::int64_t opened_at_ = 0;
  std::int64_t recorded_ = 0;  // the last recorded revision, or 0
  std::int64_t hashed_ = 0;    // the last revision whose hash was recorded, or 0
};

inline constexpr std::uint16_t kPeerPort = 7000;
inline constexpr const char* kImageFile = "image";  // in the folder of the store

inline std::string peer_url(const std::string& machine, bool uses_tls) {
  return (uses_tls ? "https://" : "http://") + machine + ":" + std::to_string(kPeerPort);
}

struct MemberSetup {
  NodeId id;
  std::string machine;  // the name of its machine
  bool joins = false;   // whether it joins an existing cluster
  Members members;      // for --initial-cluster
  std::uint64_t snapshot_after_bytes = 20'000;
  std::uint32_t segment_bytes = 256U << 10U;
  // Shorter than in a real server, so that more requests have an unknown outcome.
  Duration request_timeout = std::chrono::milliseconds{1500};
  bool uses_tls = false;
  bool self_heals = false;  // the member chooses its id itself
  bool checks_keys_at_start = false;
  bool forces_new_cluster = false;
  // After its first start, the member advertises a wrong URL, and --initial-cluster names these.
  std::optional<Members> stale_members = {};
  std::vector<std::string> accept_peer_urls = {};
  bool draws_settings = false;  // each process of the member has other ones (draw_limits.h)
  std::optional<std::uint64_t> quota_bytes = 0;  // see ServeOptions
  std::uint64_t index_share = UINT64_MAX;        // see ServeOptions
};

class SimulatedServer final : public simenv::Program,
                              private server::MemberHost,
                              private server::Logger,
                              private RuntimeObserver {
 public:
  // Returns when the member has opened its client port, or has stopped. Like systemd, starts the
  // process again after a failure.
  static std::unique_ptr<simenv::Program> start(env::Env& env, simenv::World& world,
                                                const MemberSetup& setup, Shared& shared);

  SimulatedServer(env::Env& env, simenv::World& world, MemberSetup setup, Shared& shared);
  ~SimulatedServer() override;

  // Stops the member as SIGTERM does. The process starts again `downtime` after its end.
  void restart(Duration downtime);
  // Lets the store apply a command that is not in the log, and changes no key.
  void apply_outside_of_log();
  // Returns false while the member has to repair its log before it opens a store.
  [[nodiscard]] bool has_store() const { return on_store_fault_ != nullptr; }
  // Lets a reader find a wrong checksum in the store. Requires: ready() and has_store().
  void report_damage() { on_store_fault_(corrupt("a simulated table is damaged")); }
  // Returns whether the member accepts requests. connection() and backend() require this.
  [[nodiscard]] bool ready() const { return connection_ != nullptr && !is_stopping_ && !downtime_; }
  [[nodiscard]] SimulatedConnection& connection() { return *connection_; }
  [[nodiscard]] server::Backend& backend() { return member_->backend(); }
  // Returns the last revision that this process has applied, or 0.
  [[nodiscard]] std::int64_t revision() const { return recorder_ ? recorder_->revision() : 0; }

 private:
  Result<void> start_member();
  void on_reused_id();
  // Tells Shared whether this machine has a fault, and whether this member is stalled.
  void note_condition();
  // Repeats note_condition() until this process ends.
  void poll_condition();
  void trace_note(const char* what) const;

  // ---- MemberHost
  std::unique_ptr<kv::Store> make_store(const StoreSettings& settings) override;
  Result<std::unique_ptr<server::ClientPort>> open_port(const server::ServerConfig& config,
                                                        const rpc::Router& router,
                                                        tls::TlsPort* tls) override;
  void adjust(RuntimeOptions& options) override;
  void adjust_settings(server::ServiceSettings& limits) override;
  RuntimeObserver* observer() override { return this; }
  void on_ready() override { shared_.have_published.insert(setup_.machine); }
  void will_restart() override;
  void on_stopping() override { is_stopping_ = true; }
  void on_stopped(const Result<void>& result) override;

  // ---- Logger
  [[nodiscard]] bool is_enabled(server::Severity severity) const override;
  void write(server::Severity severity, std::string_view message,
             std::span<const server::LogField> fields) override;

  // ---- RuntimeObserver
  void on_state_change(GroupId group, const BasicStatus& at, StateChange what) override;
  void on_configuration(GroupId group, const Configuration& configuration) override;
  void on_runtime_event(const RuntimeEvent& event) override;
  [[nodiscard]] bool traces() const override { return shared_.trace != nullptr; }
  void on_step(GroupId group, Instant now, const BasicStatus& before, const BasicStatus& after,
               const Event* event, const Output& output) override;

  env::Env& env_;
  simenv::World& world_;
  MemberSetup setup_;
  Shared& shared_;
  simenv::Machine& machine_ = world_.machine(setup_.machine);
  const bool disk_can_fail_ = shared_.disks_can_fail;
  const std::shared_ptr<env::Notification> started_ = env_.make_notification();
  bool needs_identity_ = false;  // the member joins, and no other member has reported its id yet
  bool is_stopping_ = false;
  bool is_stalled_ = false;  // from a reported stall, until the member has caught up
  bool leads_ = false;
  std::optional<Duration> downtime_;           // set by restart()
  SimulatedConnection* connection_ = nullptr;  // the member owns it
  std::function<void(const Error&)> on_store_fault_;
  std::unique_ptr<Recorder> recorder_;
  std::unique_ptr<server::Member> member_;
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
    SimulatedServer* ready = member(*machines_[i]);
    return ready != nullptr ? &ready->connection() : nullptr;
  }
  SimulatedServer* any_member() { return member(*machines_[random().below(members())]); }
  // Returns the member, or null if it is down, starts or stops.
  static SimulatedServer* member(const simenv::Machine& machine) {
    auto* member = dynamic_cast<SimulatedServer*>(machine.program());
    return member != nullptr && member->ready() ? member : nullptr;
  }

 private:
  simenv::World& world_;
  std::vector<const simenv::Machine*> machines_;
};

}  // namespace quorate::storesim
