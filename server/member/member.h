// Member: the life cycle of one server. It creates the runtime, the services and the client port,
// watches over them, and stops them in order. `quorate serve` and the simulator both run this
// class.
//
// The member is an actor that may wait for the disk. It never waits for another actor. Instead,
// each state starts some work, and a callback of this work leads to the next state:
//
//     discovering -> opening -> checking keys -> publishing -> serving
//          |            |             |               |           |
//          +------------+-------------+---------------+-----------+
//                                  stop(), a removal or a failure |
//                                                                 v
//                          stopped <- closing <- handing over <- draining
//
// A member that must replace its store also stops. The next one repairs it (store_repair.h).
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <utility>

#include "base/result.h"
#include "env/executor.h"
#include "env/worker.h"
#include "runtime/runtime.h"
#include "server/cluster/cluster_backend.h"
#include "server/config/serve_options.h"
#include "server/config/server_config.h"
#include "server/logging/logger.h"
#include "server/member/admissions.h"
#include "server/member/commit_watch.h"
#include "server/member/event_log.h"
#include "server/member/flush_schedule.h"
#include "server/member/member_host.h"
#include "server/member/member_tls.h"
#include "server/member/peer_survey.h"
#include "server/member/peer_urls.h"
#include "server/member/runtime_log.h"
#include "server/member/store_log.h"
#include "server/member/store_repair.h"
#include "server/services/services.h"

namespace quorate::server {

class Member {
 public:
  // Starts the member. `env`, `log` and `host` must outlive it.
  Member(env::Env& env, Logger& log, MemberHost& host, ServeOptions options, ServerConfig config);
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;
  // Before MemberHost::on_stopped(), this is like a crash: no acknowledged write is lost.
  ~Member();

  enum class Flush : std::uint8_t { kYes, kNo };
  // Completes the pending requests, transfers leadership, flushes the store, and closes the client
  // port. Thread-safe.
  void stop(Flush flush = Flush::kYes);
  // Loads all certificate files again. Thread-safe.
  void reload_certificates() { tls_.request_reload(); }
  // Requires: the member has opened its client port.
  [[nodiscard]] Backend& backend();

 private:
  enum class State : std::uint8_t {
    kDiscovering,   // asks the other members whether it may start, and with which id
    kOpening,       // opens the log, the store and the peer port, and creates or joins the group
    kCheckingKeys,  // compares its keys with those of the others (InitialCorruptCheck)
    kPublishing,    // serves clients, and writes its name and its URLs to the log
    kServing,
    kDraining,     // accepts no new calls, and completes the running ones
    kHandingOver,  // transfers leadership, and stops the runtime
    kClosing,      // ends the remaining calls with an error, and flushes the store
    kStopped,
  };

  void enter(State next);
  [[nodiscard]] bool is_stopping() const { return state_ >= State::kDraining; }
  // Returns a callback that any thread may call. It runs `step` on the member's actor.
  template <class... Arguments>
  auto on_actor(void (Member::*step)(Arguments...));
  // Returns a callback like on_actor(), which skips `step` if the member is stopping by then. If
  // `step` returns an error, the member stops.
  template <class... Arguments>
  auto while_running(Result<void> (Member::*step)(Arguments...));
  void set_timer(env::Timer& timer, Duration delay);

  // ---- Starting, in this order
  Result<void> discover();
  Result<void> ask_again();
  Result<void> on_decision(const Decision& decision);
  Result<void> begin_as(const ServerConfig& config);
  void record(const std::string& name, const std::string& text);
  Result<void> open();
  void make_backend(Duration request_timeout, const MemberHost::TraceWriter& trace);
  void make_services(const MemberHost::TraceWriter& trace);
  Result<void> open_runtime(RuntimeOptions options);
  Result<void> on_open_failed(const Error& error);
  Result<void> on_listening(const Result<env::Address>& address);
  Result<void> on_group_created(const Outcome& outcome);
  Result<void> check_keys_and_serve();
  Result<void> on_keys_compared(const KeyComparison& comparison);
  Result<void> on_key_check_timeout();
  Result<void> begin_serving();
  Result<void> open_port();
  void publish();
  Result<void> on_root_password_published(const rpc::Status& status);
  Result<void> on_published(const rpc::Status& status);

  // ---- Running
  Result<void> on_check_timer();
  Result<void> run_checks(const Result<Status>& status);
  void check_log_progress(const BasicStatus& at);
  void measure_resources();
  Result<void> on_runtime_event(const NodeEvent& event);
  Result<void> on_refusal(const env::Address& address);
  Result<void> on_unregistered_address(NodeId member, const env::Address& address);
  void flush_store_if_due();
  [[nodiscard]] bool has_room_to_flush() const;
  Result<void> on_store_disk_full();
  Result<void> check_store_resumes();
  Result<void> on_removed();
  void transfer_leadership();

  // ---- Repairing the store
  void record_dispute();
  Result<void> on_store_fault(const Error& error);
  Result<void> on_store_failed(const Error& error);
  Result<void> on_turn_to_repair();
  Result<void> on_outvoted(const std::string& why);
  Result<void> on_outvoted_store_flushed(const std::string& why, const Result<void>& flushed);
  Result<void> restart_for_repair();

  // ---- Stopping, in this order
  void fail(const Error& error);
  void drain();
  void on_drained();
  void hand_over();
  void close();
  void on_flushed(const Result<void>& flushed);
  void on_flush_timeout();
  void finish_if_closed();

  env::Env& env_;
  Logger& log_;
  MemberHost& host_;
  const ServeOptions options_;
  EventLog events_{env_, log_};
  // The store was created, but has not been loaded. The runtime's threads set this field.
  std::atomic<bool> is_store_opening_ = false;

  ServerConfig config_;  // does not change after kDiscovering
  StoreRepair repair_{env_, log_, config_};

  // ---- Only used by the member's actor
  State state_ = State::kDiscovering;
  Result<void> result_;              // the error that has stopped the member
  bool has_storage_failed_ = false;  // the log or the store has failed permanently
  bool is_publishing_ = false;       // publish() waits for its result
  bool is_drained_ = true;           // no client has a running call
  bool awaits_flush_ = false;        // the stop includes a flush of the store, which has not ended
  // After a first start, other members may not have started yet. Until this time, that is no
  // warning.
  Instant grace_ends_at_ = Instant::min();
  std::uint64_t disk_reserve_ = 0;  // see DiskSpace::reserve
  std::optional<DiskSpace> disk_;   // nullopt if the free space is unknown
  // Since this time, the store has waited for room although the disk has room.
  Instant store_blocked_since_ = kNever;
  CommitWatch commit_watch_;
  FlushSchedule flushes_;
  bool has_logged_kept_store_ = false;
  std::stop_source ending_;

  // Each of the following fields uses those above it, so they must be destroyed in reverse order.
  env::Worker actor_{env_, "member"};
  env::Executor loop_{env_, "services"};
  env::CallbackTimer survey_timer_;
  env::CallbackTimer check_timer_;
  env::CallbackTimer key_check_timer_;
  env::CallbackTimer drain_timer_;
  env::CallbackTimer flush_timer_;
  MemberTls tls_{env_, loop_, events_, options_, config_};
  PeerSurvey survey_;
  std::optional<PeerUrls> peer_urls_;
  std::unique_ptr<RuntimeLog> runtime_log_;
  StoreLog store_log_{log_};
  rpc::Router router_;
  std::unique_ptr<ClusterBackend> backend_;
  std::unique_ptr<Services> services_;
  std::unique_ptr<Admissions> admissions_;
  std::unique_ptr<Runtime> runtime_;
  std::unique_ptr<ClientPort> port_;
};

}  // namespace quorate::server
