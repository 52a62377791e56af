// Admissions: how the leader admits members with an empty data directory (application.h). It
// handles one application at a time:
//
//     ask who answers at the peer URL  ->  look for a member at this URL  ->  replace it, or add
//     one
//
// The applicant repeats its request until it finds its id in the configuration. So after a failed
// step or a change of the leader, the admission simply begins again.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "env/env.h"
#include "env/mutex.h"
#include "env/worker.h"
#include "runtime/peers/discovery.h"
#include "server/cluster/backend.h"
#include "server/logging/logger.h"
#include "server/member/application.h"

namespace quorate::server {

class Admissions {
 public:
  // The arguments that are references must outlive this object. `layer` adds TLS.
  Admissions(env::Env& env, env::Worker& actor, Logger& log, const ServeOptions& options,
             Backend& backend, env::StreamLayer layer)
      : env_(env),
        actor_(actor),
        log_(log),
        options_(options),
        backend_(backend),
        layer_(std::move(layer)) {}

  // Begins an admission if this member leads. Returns why this applicant was refused the last time,
  // or an empty text. Thread-safe.
  std::string on_application(const std::string& data);

 private:
  void call_back(const Application& application);
  void on_call_answered(const Application& application, const DiscoveryAnswer& answer);
  void change_members(const Application& application, const Configuration& now);
  void report_admission(const Application& application, NodeId predecessor);
  void finish(NodeId applicant, const std::string& refusal);

  env::Env& env_;
  env::Worker& actor_;
  Logger& log_;
  const ServeOptions& options_;
  Backend& backend_;
  const env::StreamLayer layer_;
  std::unique_ptr<Discovery> running_query_;  // only used by `actor_`

  Mutex mutex_;
  bool is_busy_ QUORATE_GUARDED_BY(mutex_) = false;
  std::map<NodeId, std::string> refusals_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::server
