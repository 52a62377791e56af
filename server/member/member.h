// ServeMember: a running member of a cluster. It creates the runtime, the store on RocksDB, the
// services and the client port. It starts them in order, and stops them in reverse order.
//
// The member runs in threads of its own. The main thread calls start(), run_periodic_checks() and
// stop().
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/executor.h"
#include "env/tls/stream.h"
#include "env/worker.h"
#include "runtime/runtime.h"
#include "server/backend/cluster_backend.h"
#include "server/config/serve_options.h"
#include "server/config/server_config.h"
#include "server/grpc/router.h"
#include "server/http/server.h"
#include "server/log/server_log.h"
#include "server/member/apply_stall_detector.h"
#include "server/services/services.h"

namespace quorate::server {

// Limits the number of similar log lines. Thread-safe.
class LogLimit {
 public:
  // Returns false if ten lines were already admitted in this second.
  bool admits(Instant now) {
    constexpr int kLinesPerSecond = 10;
    const std::int64_t second = micros(now) / 1'000'000;
    if (second_.exchange(second) != second) {
      lines_.store(0);
    }
    return lines_.fetch_add(1) < kLinesPerSecond;
  }

 private:
  std::atomic<std::int64_t> second_{0};
  std::atomic<int> lines_{0};  // the number of lines in the current second
};

class ServeMember {
 public:
  // Any thread may call these functions.
  struct Callbacks {
    std::function<void()> serving;        // this member serves clients, and has published its name
    std::function<void()> removed;        // this member was removed from its cluster
    const ServeLog* audit_log = nullptr;  // null: nothing is audited
    // Writes lines to the file of --trace-file. May be empty.
    std::function<void(const std::vector<std::string>&)> trace;
    // Returns whether the process should end. Called repeatedly during a long start.
    std::function<bool()> should_stop = [] { return false; };
  };

  // Starts a member. The arguments that are references must outlive it. If the start fails, no
  // thread keeps running, and the error suggests a correction.
  static Result<std::unique_ptr<ServeMember>> start(env::Env& env, const ServeLog& log,
                                                    const ServeOptions& options,
                                                    const ServerConfig& config,
                                                    Callbacks callbacks);
  ServeMember(const ServeMember&) = delete;
  ServeMember& operator=(const ServeMember&) = delete;
  ~ServeMember();

  // Does the member's periodic work. Must be called about once a second.
  //
  // - Publishes this member again if an earlier attempt failed.
  // - If this member leads, raises the cluster version when all members support a newer one.
  // - If this member leads and its store has stalled, transfers leadership.
  // - If a certificate file has changed, loads all certificates again.
  // - If no leader has been known for a while, queries the other members and waits for
  //   their replies: this member may have been removed, or may belong to another cluster.
  //
  // Returns an error if the member must end: it belongs to another cluster, or its log or its store
  // has failed permanently.
  Result<void> run_periodic_checks();
  // Loads all certificate files again. Existing connections continue, unless their certificate is
  // revoked.
  void reload_certificates();
  // Called when the disk of the store becomes full, and when it has room again.
  void on_store_disk_full(bool full);

  // Transfers leadership, completes the pending requests, and closes the client port. Returns when
  // this is done.
  void stop();

 private:
  ServeMember(env::Env& env, const ServeLog& log, const ServeOptions& options,
              const ServerConfig& config, Callbacks callbacks);
  // Runs the function on the event loop, and waits for it.
  void run_on_loop(const std::function<void()>& what);
  void make_backend();
  void make_services();
  void trace_call(std::string_view method, rpc::Call& call);
  void log_event(const NodeEvent& event);
  void audit(const AuditRecord& record);
  void write_audit_lines();
  void log_slow_request(const SlowOperation& slow);
  void transfer_leadership();
  Outcome create_or_join_group();
  Result<void> open_runtime();
  Result<void> open_port();
  Result<void> check_keys();
  Result<Status> standing();
  Result<void> check_membership(const Status& standing);
  void publish();
  void log_attributes();
  void raise_version(std::function<void(const rpc::Status&)> done);
  void log_quota();
  void retry_publishing(const rpc::Status& why);
  void announce_ready();
  [[nodiscard]] std::shared_ptr<tls::TlsPort> make_tls_port(
      const std::shared_ptr<const tls::Credentials>& credentials, env::Worker& handshakes);
  [[nodiscard]] RuntimeOptions runtime_options();

  env::Env& env_;
  const ServeLog& log_;
  const ServeOptions& options_;
  const ServerConfig& config_;
  const Callbacks callbacks_;
  Instant leaderless_since_ = kNever;  // used only by check_membership()
  bool repeats_key_check_ = false;     // run_periodic_checks() must call check_keys() again
  int failed_key_checks_ = 0;
  ApplyStallDetector stall_detector_;  // used only by run_periodic_checks()

  std::atomic<bool> attached_{false};  // the backend can use the runtime
  std::atomic<bool> stopping_{false};
  std::atomic<bool> failed_{false};  // the log or the store has failed permanently
  std::stop_source ending_;          // a stop request ends the store's wait for room on its disk
  std::atomic<bool> unpublished_{false};
  std::atomic<bool> raises_version_{false};
  LogLimit slow_requests_;
  LogLimit tls_events_;
  ServerConfig reloaded_ = config_;     // has the newest certificates; used only by the main thread
  Instant retries_reload_at_ = kNever;  // used only by the main thread
  std::string certificate_files_;       // used only by run_periodic_checks()
  std::string audit_lines_;             // not written yet; used only by the event loop
  std::uint64_t traced_calls_ = 0;      // used only by the event loop
  bool audit_fails_ = false;            // the latest write of audit_lines_ has failed
  // Each of the following members uses those above it, so they must be destroyed in reverse order.
  env::Executor loop_;  // event loop of the services
  // These workers run the TLS handshakes. Members have their own, so clients cannot delay them.
  env::Worker client_handshakes_;
  env::Worker peer_handshakes_;
  std::shared_ptr<tls::TlsPort> client_tls_;  // null: no listen URL uses TLS
  std::shared_ptr<tls::TlsPort> peer_tls_;    // null: members connect without TLS
  rpc::Router router_;
  std::unique_ptr<ClusterBackend> backend_;
  std::unique_ptr<Services> services_;
  std::unique_ptr<http::Server> port_;
  std::unique_ptr<Runtime> runtime_;
};

}  // namespace quorate::server
