#include "server/member/event_log.h"

#include <fmt/ranges.h>

#include <map>

#include "base/text.h"
#include "server/config/flag_table.h"

namespace quorate::server {

namespace {

// Logs all flags that are set and have an effect, and the defaults of the most important ones.
void log_configuration(Logger& log, const ServeOptions& options) {
  std::map<std::string, std::string> flags = options.given;
  // This also removes --discovery-password.
  std::erase_if(flags, [](const auto& flag) {
    return find_flag(flag.first)->kind != ServeFlag::FlagType::kSupported;
  });
  if (const auto token = flags.find("initial-cluster-token"); token != flags.end()) {
    token->second = "(hidden)";
  }
  flags["auth-token"] = options.signed_tokens.method.empty() ? "simple" : "jwt";
  flags["listen-client-urls"] = fmt::format("{}", fmt::join(options.listen_client_urls, ","));
  flags["listen-peer-urls"] = fmt::format("{}", fmt::join(options.listen_peer_urls, ","));
  flags["heartbeat-interval"] = fmt::to_string(options.heartbeat_interval.count());
  flags["election-timeout"] = fmt::to_string(options.election_timeout.count());
  std::vector<LogField> fields;
  fields.reserve(flags.size());
  for (const auto& [name, value] : flags) {
    fields.emplace_back(name, value);
  }
  log.write(Severity::kInfo, "configuration", fields);
}

}  // namespace

void EventLog::starting(const ServeOptions& options, const ServerConfig& config) {
  for (const auto& [member, name] : config.initial_names) {
    log_.set_member_name(member, name);
  }
  log_.set_member_name(config.self, options.name);
  log_.info("starting", {{"name", options.name},
                         {"data-dir", options.data_dir},
                         {"quorate-version", QUORATE_VERSION},
                         {"local-member-id", config.self},
                         {"cluster-id", hex_of_number(config.cluster.value())}});
  log_configuration(log_, options);
  if (options.anonymous_member_list_and_keepalive) {
    log_.warn(
        "--anonymous-member-list-and-keepalive is set, so every client can list the members "
        "and renew any lease without a login");
  }
}

// Tools that start etcd wait for these messages, or only for the word "published". So no earlier
// message may contain this word.
void EventLog::ready(const ServeOptions& options, const ServerConfig& config) {
  log_.info(
      "published local member to cluster through raft",
      {{"local-member-id", config.self}, {"cluster-id", hex_of_number(config.cluster.value())}});
  log_.info("enabled capabilities for version",
            {{"cluster-version", options.emulated_etcd_version}});
  log_.info("ready to serve client requests");
}

void EventLog::failure(const Error& error, bool has_started) {
  if (has_started) {
    log_.error("the member cannot continue", {{"error", error.message}});
  } else {
    log_.error("the member cannot start", {{"error", error.message}});
  }
}

void EventLog::damaged_store_is_kept(const std::string& why) {
  log_.error("keeping the damaged store and serving its intact keys", {{"reason", why}});
}

void EventLog::publishing_failed(const rpc::Status& status, bool is_expected) {
  // A new cluster has no leader until the majority of its members has started.
  const Severity severity = is_expected ? Severity::kInfo : Severity::kWarn;
  log_.write(severity, "cannot publish this member yet", Logger::Fields{{"error", status.message}});
}

void EventLog::observe(rpc::Router& router) {
  router.observe_cut_offs(std::bind_front(&EventLog::cut_off, this));
  router.observe_full_port(std::bind_front(&EventLog::full_port, this));
  for (const auto& [path, method] : router.methods()) {
    method.counts->on_failure = [this, name = path](const rpc::Call& call,
                                                    const rpc::Status& status) {
      if (!log_.is_enabled(Severity::kDebug)) {
        return;
      }
      // The error of a parser can quote the request, which may contain a password.
      const bool may_quote =
          status.code == rpc::Code::kInvalidArgument && !status.message.starts_with("etcdserver: ");
      log_.debug("a call has failed",
                 {{"method", name},
                  {"remote-addr", call.peer()},
                  {"code", rpc::name_of(status.code)},
                  {"error", may_quote ? "the request is invalid" : status.message}});
    };
  }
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

void EventLog::slow_client(const std::string& client, std::size_t bytes, std::size_t waiting) {
  if (slow_clients_.admits(env_.now())) {
    log_.warn("responses wait for a slow client",
              {{"client", client}, {"response-bytes", bytes}, {"waiting-responses", waiting}});
  }
}

void EventLog::low_space(const ServeOptions& options, bool is_low, std::uint64_t free_bytes) {
  if (is_low) {
    log_.warn("disk space is low; delete keys and compact the history, or grow the disk",
              {{"data-dir", options.data_dir}, {"free-bytes", free_bytes}});
  } else {
    log_.info("disk space is no longer low", {{"free-bytes", free_bytes}});
  }
}

void EventLog::low_memory(const ServeOptions& options, bool is_low, std::uint64_t index_bytes) {
  if (is_low) {
    log_.warn(
        "memory is low for the key index; compact the history, delete keys, or give this member "
        "more memory",
        {{"index-bytes", index_bytes},
         {"share-bytes", options.index_share},
         {"memory-budget", options.memory_budget}});
  } else {
    log_.info("memory is no longer low", {{"index-bytes", index_bytes}});
  }
}

void EventLog::stores_differ(NodeId other, bool is_undecidable) {
  if (is_undecidable) {
    log_.error("the stores of the voters differ, and no majority agrees; raising the CORRUPT alarm",
               {{"member", other}});
  } else {
    log_.error(
        "the store of another voter differs from this member's, and no majority has decided; "
        "start the other members",
        {{"member", other}});
  }
}

void EventLog::cut_off(const std::string& client, rpc::CutOff why) {
  const auto index = static_cast<std::size_t>(why);
  if (!cut_offs_.at(index).admits(env_.now())) {
    return;
  }
  const rpc::CutOffText& text = rpc::kCutOffs.at(index);
  log_.write(why == rpc::CutOff::kIdle ? Severity::kDebug : Severity::kWarn,
             "closed a client connection or call",
             std::vector<LogField>{
                 {"remote-addr", client}, {"reason", text.name}, {"error", text.explanation}});
}

void EventLog::full_port(const rpc::FullPort& port) {
  log_.warn(
      "client connection limit reached; look for a connection leak at the top address, or raise "
      "--memory-budget or --max-connections",
      {{"limit", port.limit},
       {"top-address", port.top_address},
       {"top-address-connections", port.top_connections}});
}

void EventLog::anonymous_call_refused() {
  if (!has_logged_anonymous_call_.exchange(true)) {
    log_.warn(
        "rejected MemberList or LeaseKeepAlive without a login; if a client such as Patroni needs "
        "this, set --anonymous-member-list-and-keepalive");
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

void EventLog::certificate_expiring(const tls::Expiry& expiry) {
  log_.warn(expiry.remaining_seconds() < 0 ? Logger::Constant{"a certificate has expired"}
                                           : Logger::Constant{"a certificate expires soon"},
            {{"port", expiry.port},
             {expiry.is_ca ? "ca" : "certificate", expiry.name},
             {"advice", "renew it, because new connections fail after that date"}});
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
