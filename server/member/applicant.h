// Applicant: a member with an empty data directory, until it may found or join a cluster
// (application.h). It answers at its peer port, so that other applicants can confirm that it holds
// no data, and so that the leader can check who is at this address.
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
#include "server/log/logger.h"
#include "server/member/application.h"

namespace quorate::server {

// All functions and callbacks run on `actor`.
class Applicant {
 public:
  using OnAnswered = std::function<void(const std::optional<ServerConfig>&)>;

  // The arguments that are references must outlive this object. `layer` adds TLS.
  Applicant(env::Env& env, env::Worker& actor, Logger& log, const ServeOptions& options,
            const ServerConfig& planned, env::StreamLayer layer);

  // Sends the application once. `done` receives the configuration with which the member may start,
  // or nullopt if it must ask again. Fails if the peer port cannot be opened.
  Result<void> ask(const OnAnswered& done);
  // Returns whether the cluster had an earlier member at this member's peer URLs.
  [[nodiscard]] bool has_predecessor() const { return has_predecessor_; }

 private:
  std::optional<ServerConfig> evaluate(const std::vector<DiscoveryAnswer>& answers);
  void learn_members(const std::vector<DiscoveryAnswer>& answers);
  void log_wait(const std::string& reason);

  env::Env& env_;
  env::Worker& actor_;
  Logger& log_;
  const ServerConfig& planned_;
  const env::StreamLayer layer_;
  const Application application_;
  std::vector<env::Address> addresses_;  // the members that the next request goes to
  bool has_predecessor_ = false;
  std::string logged_reason_;
  Instant logged_at_;
  DiscoveryPort port_;
  std::unique_ptr<Discovery> running_query_;
};

}  // namespace quorate::server
