// PeerUrls: finds out who answers at the registered peer URLs, for the two cases in which the log
// alone would shut out a real member (ADR 45).
//
// - `member update` has changed this member's own URL while it runs. A copy receives no such entry.
//   But an old host does, so the member advertises the new URL only once it has reached itself
//   there.
// - An operator has given --accept-peer-url. The flag has effect while the named member does not
//   answer at its registered URL, and ends for good when the log changes that URL.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "env/worker.h"
#include "runtime/peers/discovery.h"
#include "runtime/runtime.h"
#include "server/config/server_config.h"
#include "server/logging/logger.h"

namespace quorate::server {

// All functions but answer() run on `actor`.
class PeerUrls {
 public:
  // The arguments that are references must outlive this object. `layer` adds TLS.
  PeerUrls(env::Env& env, env::Worker& actor, Logger& log, const ServerConfig& config,
           env::StreamLayer layer);

  // Notes the configuration with which the member begins to serve, and reads the marker, so that a
  // hanging disk cannot block check() and thereby the member's health checks.
  Result<void> begin(const Configuration& configuration);
  // Must be called about once a second. `runtime` must exist until `actor` has ended.
  void check(const Configuration& configuration, Runtime& runtime);
  // Returns the data for the report, if the data of a discovery request comes from this class.
  [[nodiscard]] std::optional<std::string> answer(const std::string& data) const;

 private:
  Result<void> update_marker();
  [[nodiscard]] bool is_valid(NodeId member) const;
  [[nodiscard]] std::vector<env::Address> addresses_to_ask() const;
  void on_answers(const std::vector<DiscoveryAnswer>& answers, Runtime& runtime);
  void set_accepted(NodeId member, bool is_accepted, Runtime& runtime);

  env::Env& env_;
  env::Worker& actor_;
  Logger& log_;
  const ServerConfig& config_;
  const env::StreamLayer layer_;
  const std::string process_id_;  // distinguishes this process from a copy with the same member id
  Members members_;
  bool has_new_url_ = false;  // at which this member has not reached itself yet
  // The content of the marker: for each flag, the registered addresses that it replaces.
  std::map<std::string, std::string> replaced_;
  std::map<NodeId, bool> is_accepted_;
  bool has_logged_marker_error_ = false;
  std::unique_ptr<Discovery> running_query_;
};

}  // namespace quorate::server
