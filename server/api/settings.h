// ServiceSettings: the one value that holds the switches, budgets and thresholds of a member's
// services and of its store.
//
// A setting and its default are declared only here. A row in server/config/flag_table.cc gives it a
// flag, and the services read it from ServiceContext::settings.
//
// A number belongs here if the server takes another path when it is reached. The simulator draws
// small values (lab/sim/server/draw_limits.cc), so that its few keys reach these paths.
//
// The member's memory budget replaces the defaults of the large sizes
// (server/config/memory_shares.h).
//
// All these limits are local, and members may differ in them. A limit that changes the effect of a
// command must be a constant instead, or be replicated.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "server/grpc/message_limits.h"
#include "server/store/store_limits.h"

namespace quorate::server {

// For ranges and transactions that exceed the read budget (long_reads.h).
struct LongReadLimits {
  std::size_t interleaved_comparisons = 32;  // how many costly transactions take turns
  // The values of one piece stay in the processor's cache until they are encoded.
  std::size_t piece_bytes = std::size_t{512} << 10U;
  std::size_t short_readers = 16;  // how many short reads can wait for the disk at the same time
  std::size_t large_readers = 4;   // how many large responses are built at the same time
};

// For KV.RangeStream.
struct RangeStreamLimits {
  // A part ends soon after it has reached one of these two limits.
  std::size_t part_keys = 1000;
  std::size_t part_bytes = std::size_t{1} << 20U;
};

// For Maintenance.Snapshot.
struct BackupLimits {
  std::size_t message_bytes = std::size_t{32} << 10U;  // as in etcd
  std::size_t streams = 16;  // each needs a few megabytes, so further ones are refused
};

// For the cache of previous values (server/watch/recent_values.h).
struct RecentValueLimits {
  Duration age = std::chrono::seconds{12};
  std::size_t bytes = std::size_t{128} << 20U;
  // Larger objects, such as pods, seldom change again so soon.
  std::size_t value_bytes = 2048;
};

struct WatchLimits {
  std::size_t max_watches = 1'000'000;  // further watches are refused
  // Interval of the progress notifications for idle watches that requested them.
  Duration between_notices = std::chrono::minutes{10};
  // If the events in the hub's mailbox exceed this size, the store sends no more events, and all
  // watches read history.
  std::size_t max_pending_bytes = std::size_t{128} << 20U;
  // The most requests that wait for the store after a restart.
  std::size_t early_requests = 1'000'000;
  // The size of a chunk of history (HistoryRequest).
  std::size_t chunk_bytes = std::size_t{1} << 20U;
  std::size_t chunk_changes = 10'000;
  // The worker reads chunks for this number of watches, or until their messages have this size.
  // Then it waits until the hub has sent them.
  std::size_t round_watches = 64;
  std::size_t round_bytes = std::size_t{4} << 20U;
  kv::PreviousBudget previous = {};
  std::size_t previous_readers = 16;  // how many batches can wait for the disk at the same time
  RecentValueLimits recent_values = {};
  // The size of the recent batches that the hub keeps. Watches read a larger batch as history, so
  // that the event loop does not encode it.
  std::size_t recent_batch_bytes = std::size_t{8} << 20U;
  // When a response exceeds this size, the next revision begins a new response.
  std::size_t response_bytes = std::size_t{1} << 20U;
  std::size_t fragment_bytes = std::size_t{1536} << 10U;

  // ---- The most work in one turn of the hub. Other work can run between two turns.
  std::size_t watches_per_turn = 1'000;        // or requests
  std::size_t waiting_tasks_per_turn = 16;     // in addition to those that have just arrived
  std::size_t comparisons_per_turn = 100'000;  // of a batch's events with watches
  std::size_t encoded_bytes_per_turn = std::size_t{1} << 20U;
  Duration catch_up_per_turn = std::chrono::milliseconds{1};  // for watches that are behind

  // If true, the hub checks the states of all watches after each turn. This is too slow for a real
  // server, so only the simulator and tests enable it.
  bool checks_invariants = false;
};

// For the removal of compacted changes. A step examines this number of changes between two batches.
struct CleanupLimits {
  Duration sweep_interval = std::chrono::seconds{10};  // of the CompactionCleaner
  std::size_t sweep_step = 250;                        // takes less than a millisecond
  std::size_t physical_step = 1000;                    // of a compaction whose client waits
  std::size_t defragment_step = 4096;                  // takes a few milliseconds
  // A member rewrites its files by itself only if this frees at least so many bytes.
  std::uint64_t rewrite_bytes = std::uint64_t{8} << 20U;
};

// For the console's lists of keys and changes. A call ends when it has reached one of these limits.
// So it occupies the applier for a few milliseconds at most.
struct ListingLimits {
  std::size_t examined_keys = 10'000;
  std::size_t examined_bytes = std::size_t{1} << 20U;
  int entries = 200;
};

struct LeaseLimits {
  // If a lease lasts longer, a command stores its remaining TTL at this interval, so that a new
  // leader continues with it. 0 disables these checkpoints.
  Duration checkpoint_interval{0};
  std::size_t scan_step = 500;  // the most leases that are extended or checkpointed at once
};

// Which old revisions are kept. At most one of the fields is set. If none is, all revisions are
// kept.
struct Retention {
  Duration period{0};          // the age up to which revisions are kept
  std::int64_t revisions = 0;  // how many of the newest revisions are kept
  friend bool operator==(const Retention&, const Retention&) = default;
};

struct ServiceSettings {
  // ---- The cluster
  std::string emulated_etcd_version = "3.7.1";  // the version that clients see
  std::chrono::milliseconds election_timeout{1000};
  // If true, the leader refuses to add or remove a member when the cluster could lose its quorum.
  bool strict_reconfig_check = true;
  std::size_t max_learners = 1;

  // ---- Authentication
  std::uint64_t auth_token_ttl_seconds = 300;
  unsigned bcrypt_cost = 10;
  // Some clients, such as Patroni 3.0, call MemberList and LeaseKeepAlive without a valid token.
  bool anonymous_member_list_and_keepalive = false;
  std::vector<std::string> audit_keys = {};  // prefixes of keys whose use is recorded

  // ---- Maintenance and monitoring
  std::optional<std::uint64_t> quota_bytes = {};  // 0: no limit; nullopt: follows the disk
  std::uint64_t memory_budget = 0;                // 0: not chosen yet
  std::uint64_t index_share = UINT64_MAX;         // the part of the budget that the index may use
  Retention auto_compaction = {};
  Duration corrupt_check_time{0};  // the interval of the CorruptionChecker; 0 disables it
  bool extensive_metrics = false;  // whether /metrics contains the durations of all methods

  // ---- Limits. docs/server/limits.md describes what happens when a request exceeds one.
  std::size_t max_request_bytes = std::size_t{1536} << 10U;  // of one request
  std::size_t max_txn_ops = 128;
  std::size_t usage_candidates = 8192;  // the most prefixes that Console.Usage counts at once

  kv::StoreLimits store = {};
  rpc::MessageLimits messages = {};
  LongReadLimits long_reads = {};
  RangeStreamLimits range_streams = {};
  BackupLimits backups = {};
  WatchLimits watches = {};
  CleanupLimits cleanup = {};
  ListingLimits listings = {};
  LeaseLimits leases = {};
};

}  // namespace quorate::server
