// EventLog: turns the events of a member's parts into log lines.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "env/env.h"
#include "env/tls/reloader.h"
#include "server/config/server_config.h"
#include "server/logging/logger.h"
#include "server/stats/server_stats.h"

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

// All functions are thread-safe.
class EventLog {
 public:
  EventLog(env::Env& env, Logger& log) : env_(env), log_(log) {}

  void starting(const ServeOptions& options, const ServerConfig& config);
  void ready(const ServeOptions& options, const ServerConfig& config);
  void failure(const Error& error, bool has_started);
  void stores_differ(NodeId other, bool is_undecidable);
  void damaged_store_is_kept(const std::string& why);
  void publishing_failed(const rpc::Status& status, bool is_expected);
  // Logs the events of the client port, and failed calls at the debug level. Requires: the port
  // isn't open yet.
  void observe(rpc::Router& router);
  void leader_change(NodeId leader, Term term);
  void slow_operation(const SlowOperation& slow);
  // These two functions log the beginning or the end of a shortage.
  void low_space(const ServeOptions& options, bool is_low, std::uint64_t free_bytes);
  void low_memory(const ServeOptions& options, bool is_low, std::uint64_t index_bytes);
  void slow_client(const std::string& client, std::size_t bytes, std::size_t waiting);
  void anonymous_call_refused();
  void rejected_connection(const std::string& peer, const std::string& reason);
  void plain_text_connection(const std::string& peer);
  void certificate_reload(const std::vector<tls::Reloader::Failure>& failures);
  void certificate_expiring(const tls::Expiry& expiry);

 private:
  void cut_off(const std::string& client, rpc::CutOff why);
  void full_port(const rpc::FullPort& port);

  env::Env& env_;
  Logger& log_;
  LogLimit slow_operations_;
  LogLimit slow_clients_;
  std::array<LogLimit, rpc::kCutOffs.size()> cut_offs_;
  LogLimit connections_;
  std::atomic<bool> has_logged_anonymous_call_{false};
};

}  // namespace quorate::server
