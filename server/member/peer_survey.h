// PeerSurvey: the loop in which a member asks the others whether it may start or go on. A round
// runs plan_query(), collects the answers, and passes the result of decide() on (start_rules.h).
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "env/worker.h"
#include "runtime/peers/discovery.h"
#include "runtime/peers/discovery_port.h"
#include "server/cluster/backend.h"
#include "server/logging/logger.h"
#include "server/member/start_rules.h"

namespace quorate::server {

// All functions and callbacks run on `actor`.
class PeerSurvey {
 public:
  using OnDecision = std::function<void(const Decision&)>;

  // The arguments that are references must outlive this object. `layer` adds TLS. Once the member
  // serves, `on_decision` receives only the decisions that end it.
  PeerSurvey(env::Env& env, env::Worker& actor, Logger& log, const ServeOptions& options,
             const ServerConfig& config, env::StreamLayer layer, OnDecision on_decision);

  // Begins the first round, before the member opens its log.
  Result<void> begin(LocalState local);
  // Begins the round that decides whether the member may serve. Requires: the group exists.
  void continue_with(Backend& backend);
  // Begins another round, unless one is running. The member calls it soon after kWait.
  void ask();
  // Notifies the survey that a handshake with the node at this address was refused by either side.
  void on_refusal(const env::Address& address);
  // Must be called about once a second. Begins a round after some seconds without a leader.
  void check_leader(const Status& status, bool has_leader);
  // Returns whether the cluster had an earlier member at the peer URLs of this applicant.
  [[nodiscard]] bool has_predecessor() const { return has_predecessor_; }
  // Returns the configuration of the log, as of the last round.
  [[nodiscard]] const Configuration& configuration() const { return local_.configuration; }

 private:
  // Updates `local_`, and then calls `next`.
  void refresh(const std::function<void()>& next);
  void send_query();
  void finish_round(const std::vector<DiscoveryAnswer>& answers);
  void learn_members(const std::vector<DiscoveryAnswer>& answers);
  void log_wait(const std::string& reason);

  env::Env& env_;
  env::Worker& actor_;
  Logger& log_;
  const ServeOptions& options_;
  const ServerConfig& config_;
  const env::StreamLayer layer_;
  const OnDecision on_decision_;
  Backend* backend_ = nullptr;  // null before continue_with()
  LocalState local_;
  bool is_asking_ = false;
  std::vector<env::Address> next_addresses_;  // LocalState::more_addresses of the next round
  Instant opened_at_;
  Instant leaderless_since_ = kNever;
  bool has_predecessor_ = false;
  std::string logged_reason_;
  Instant logged_at_;
  // An applicant answers at its peer port, so that other applicants can confirm that it holds no
  // data, and so that the leader can check who is at this address.
  std::optional<DiscoveryPort> applicant_port_;
  std::unique_ptr<Discovery> running_query_;
};

}  // namespace quorate::server
