// SplitGuard: prevents that a member serves a second cluster beside its real one (ADR 30). It asks
// the other members at the start, and after each refused handshake. split_rules.h judges their
// answers.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "env/executor.h"
#include "env/worker.h"
#include "runtime/peers/discovery.h"
#include "server/cluster/backend.h"
#include "server/config/server_config.h"
#include "server/config/split_markers.h"
#include "server/log/logger.h"

namespace quorate::server {

// All functions and callbacks run on `actor`.
class SplitGuard {
 public:
  using Done = std::function<void(const Result<void>&)>;

  // The arguments that are references must outlive this object. `layer` adds TLS.
  SplitGuard(env::Env& env, env::Worker& actor, Logger& log, const ServerConfig& config,
             env::StreamLayer layer);
  SplitGuard(const SplitGuard&) = delete;
  SplitGuard& operator=(const SplitGuard&) = delete;
  ~SplitGuard();

  // ---- Before the member opens its log

  // Returns whether --force-new-cluster acts at this start. Must be called at each start.
  Result<bool> must_force(const ServeOptions& options);
  // Makes this member the only one of its cluster, unless the cluster works without that.
  void force(const Done& done);

  // ---- While the member runs

  // Calls `done` with success when the member may serve clients. Calls it with an error, also
  // later, when the member must stop. Requires: the group exists.
  void begin(Backend& backend, Done done);
  // Notifies the guard that a handshake with the node at this address was refused by either side.
  void on_refusal(const env::Address& address);

 private:
  using OnAnswers = std::function<void(const std::vector<DiscoveryAnswer>&)>;

  [[nodiscard]] SplitMarkers markers() const { return {env_.files(), config_.node_directory}; }
  void query(const std::vector<env::Address>& addresses, Duration timeout, const OnAnswers& done);
  void request_status(const std::function<void(const Status&)>& done);
  Result<void> remove_other_members();
  void proceed();
  void ask(const Status& status);
  void judge(const Status& status, const std::vector<DiscoveryAnswer>& answers);
  void end_check();

  env::Env& env_;
  env::Worker& actor_;
  Logger& log_;
  const ServerConfig& config_;
  const env::StreamLayer layer_;
  Backend* backend_ = nullptr;  // null before begin()
  Done done_;
  std::vector<env::Address> suspects_;  // the next check asks these addresses
  bool is_checking_ = false;
  bool is_deciding_ = false;  // the running check decides whether the member begins to serve
  bool waits_for_callers_ = false;
  bool has_permitted_serving_ = false;
  std::unique_ptr<Discovery> running_query_;
  env::CallbackTimer callers_timer_;
  env::Executor timers_{env_, "split guard"};
};

}  // namespace quorate::server
