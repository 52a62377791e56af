#include "server/member/event_log.h"

#include "base/text.h"
#include "server/backend/member_id.h"

namespace quorate::server {

namespace {

// Returns a higher severity for events that need an operator's attention.
Severity severity_of(NodeEvent::Kind kind) {
  switch (kind) {
    case NodeEvent::Kind::kPeerDown:
    case NodeEvent::Kind::kDiskFull:
    case NodeEvent::Kind::kRemoved:
    case NodeEvent::Kind::kNote:  // for example, a refused handshake
      return Severity::kWarn;
    case NodeEvent::Kind::kFenced:
    case NodeEvent::Kind::kDiskFailed:
    case NodeEvent::Kind::kMachineFailed:
    case NodeEvent::Kind::kInternalError:
    case NodeEvent::Kind::kDiverged:
      return Severity::kError;
    default:
      return Severity::kInfo;
  }
}

}  // namespace

void EventLog::starting(const ServeOptions& options, const ServerConfig& config) {
  log_.info("starting", {{"name", options.name},
                         {"data-dir", options.data_dir},
                         {"quorate-version", QUORATE_VERSION},
                         {"local-member-id", hex_of_number(config.self.value())},
                         {"cluster-id", hex_of_number(config.cluster.value())}});
  if (options.anonymous_member_list_and_keepalive) {
    log_.warn(
        "--anonymous-member-list-and-keepalive is set, so every client can list the members "
        "and renew any lease without a login");
  }
}

// Tools that start etcd wait for these messages.
void EventLog::ready(const ServeOptions& options, const ServerConfig& config) {
  log_.info("published local member to cluster through raft",
            {{"local-member-id", hex_of_number(config.self.value())},
             {"cluster-id", hex_of_number(config.cluster.value())}});
  log_.info("enabled capabilities for version",
            {{"cluster-version", options.emulated_etcd_version}});
  log_.info("ready to serve client requests");
}

void EventLog::failure(const Error& error, bool has_started) {
  if (has_started) {
    log_.error("the member cannot continue", {{"error", error.message}});
  } else {
    log_.error("the member cannot start", {{"error", with_hexadecimal_ids(error.message)}});
  }
}

void EventLog::runtime_event(const NodeEvent& event) {
  log_.write(severity_of(event.kind), with_hexadecimal_ids(event.text), {});
}

void EventLog::leader_change(NodeId leader, Term term) {
  if (leader == kNoNode) {
    log_.info("no leader is known", {{"term", term.value()}});
  } else {
    log_.info("a leader is known", {{"leader", leader}, {"term", term.value()}});
  }
}

void EventLog::slow_operation(const SlowOperation& slow) {
  if (slow_operations_.admits(env_.now())) {
    log_.write(Severity::kWarn, slow.text,
               Logger::Fields{{"took", slow.took},
                              {"expected-duration", slow.expected},
                              {"prefix", slow.prefix},
                              {"request", slow.request}});
  }
}

void EventLog::anonymous_call_refused() {
  if (!has_logged_anonymous_call_.exchange(true)) {
    log_.warn(
        "refused MemberList or LeaseKeepAlive without a login; if a client such as Patroni "
        "needs this, set --anonymous-member-list-and-keepalive");
  }
}

void EventLog::rejected_connection(const std::string& peer, const std::string& reason) {
  if (connections_.admits(env_.now())) {
    log_.warn("rejected connection", {{"remote-addr", peer}, {"error", reason}});
  }
}

void EventLog::plain_text_connection(const std::string& peer) {
  if (connections_.admits(env_.now())) {
    log_.info("accepted a connection without TLS", {{"remote-addr", peer}});
  }
}

void EventLog::certificate_reload(const std::vector<tls::Reloader::Failure>& failures) {
  if (failures.empty()) {
    log_.info("reloaded the certificates");
  }
  for (const auto& failure : failures) {
    if (failure.has_reloaded_other_files) {
      log_.error("a port keeps its previous certificate, but has reloaded its other TLS files",
                 {{"port", failure.port}, {"error", failure.error}});
    } else {
      log_.error("a port keeps all its previous TLS files",
                 {{"port", failure.port}, {"error", failure.error}});
    }
  }
}

}  // namespace quorate::server
