// ServerStats: statistics about this member's disk, store and peers since its start, for /metrics.
// It also reports slow operations for the log. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/histogram.h"
#include "base/time.h"
#include "env/env.h"
#include "env/mutex.h"
#include "env/tls/expiry.h"
#include "quorate/types.h"
#include "runtime/common/runtime_observer.h"
#include "server/grpc/router.h"
#include "server/stats/leader_history.h"
#include "server/stats/repair.h"

namespace quorate::server {

// A report of a slow operation, for the log.
struct SlowOperation {
  std::string text;
  Duration took{0};
  Duration expected{0};  // the limit that was exceeded
  std::string prefix;    // more details, such as the kind of a read
  std::string request;   // the request that was slow; may be empty
};

// Limits above which an operation counts as slow.
struct SlowLimits {
  // The limit for applying a command or answering a read.
  Duration request = std::chrono::milliseconds{100};
  Duration sync = std::chrono::seconds{1};
  // The limit for the delay of a leader's heartbeat.
  Duration heartbeat = std::chrono::milliseconds{100};
  // Called for each slow operation, from any thread.
  std::function<void(const SlowOperation&)> report;
};

// Returns an empty histogram for one sample of the console. Its buckets range from 16 µs to 8 s.
inline Histogram sample_histogram() { return {std::chrono::microseconds{16}, 20}; }

// A member that was refused, because it uses a peer URL that is not registered (ADR 45).
struct RefusedMember {
  NodeId id;
  std::string url;
  Instant time;

  // Returns the warning and the remedies, as whole sentences.
  [[nodiscard]] std::string advice() const;
};

class ServerStats {
 public:
  struct PeerStats {
    Histogram round_trips{std::chrono::microseconds{100}, 16};
    Traffic traffic;
    bool reached = false;
    std::uint64_t losses = 0;  // how often the connection was lost
  };
  // The values that the member measures once a second.
  struct Resources {
    std::map<std::string, std::uint64_t> free_bytes;  // of the disks of `store` and `log`
    std::vector<tls::Expiry> certificates;
  };
  struct Values {
    Resources resources;
    Histogram syncs{std::chrono::milliseconds{1}, 14};   // fdatasync of the log
    Histogram writes{std::chrono::milliseconds{1}, 14};  // writes of batches to the store
    std::vector<Histogram> machine_work = std::vector(kMachineWork.size(), sample_histogram());
    // All peers that were ever connected. values() returns only those that are members.
    std::map<NodeId, PeerStats> peers;
    std::uint64_t logged_bytes = 0;
    std::uint64_t late_heartbeats = 0;
    std::uint64_t slow_requests = 0;
    std::uint64_t failed_proposals = 0;
    std::uint64_t late_reads = 0;    // reads that were not confirmed in time
    std::uint64_t failed_reads = 0;  // all reads that were not confirmed
    std::uint64_t healthy = 0;       // health checks with a good result
    std::uint64_t unhealthy = 0;
    std::uint64_t leases_granted = 0;
    std::uint64_t leases_revoked = 0;
    std::uint64_t leases_ended = 0;  // expired leases that this leader has revoked
    std::uint64_t leases_renewed = 0;
    std::map<std::pair<NodeId, raft::Symptom>, std::uint64_t> slow_leaders;  // their handovers
    bool disk_is_low = false;    // the store is near this member's own limit, or above it
    bool memory_is_low = false;  // the index is near its share of the memory budget, or above it
    std::vector<std::string> quarantined_stores;  // the folders that wait for an operator
    std::vector<Repair> repairs;                  // also those before the start, the oldest first
  };

  explicit ServerStats(SlowLimits limits = {}) : limits_(std::move(limits)) {}

  // Records an fdatasync of the log. `written` is the size of all log writes since the start.
  // `first` returns the first request of this write, and is called only if the write was slow.
  void synced(Duration took, std::uint64_t written, const std::function<std::string()>& first);
  void wrote(Duration took);
  void worked(MachineWork what, Duration took);
  // Records how late this leader has sent its heartbeats.
  void heartbeat_delayed(Duration late);
  void set_disk_low(bool is_low);
  void set_memory_low(bool is_low);
  void count_slow_leader(NodeId member, raft::Symptom symptom) {
    const MutexLock lock{mutex_};
    ++values_.slow_leaders[{member, symptom}];
  }
  // Records the refusal. Returns false if it repeats a recent one.
  bool add_refused(const RefusedMember& member);
  // Returns the members that were refused during the last seconds.
  [[nodiscard]] std::vector<RefusedMember> refused_members(Instant now) const;
  void set_quarantined_stores(std::vector<std::string> folders);
  void set_repairs(std::vector<Repair> repairs);
  void set_resources(Resources resources) {
    const MutexLock lock{mutex_};
    values_.resources = std::move(resources);
  }
  // Sets the members of the cluster. values() omits all other peers. They are measured
  // nevertheless, because this member may not know yet that they were added.
  void set_members(std::vector<NodeId> members);
  void measured(NodeId peer, const Traffic& traffic);
  // Sets whether a peer is connected.
  void reached(NodeId peer, bool reached);
  // Counts a read that could not be confirmed. `late` means that it timed out.
  void read_failed(bool late);
  void count(std::uint64_t Values::* what) {
    const MutexLock lock{mutex_};
    ++(values_.*what);
  }
  // Records the duration of a request. `describe` returns the request as text, and is called only
  // if the request was slow.
  template <class Describe>
  void served(Duration took, const char* prefix, Describe describe) {
    if (took > limits_.request) {
      was_slow(took, prefix, describe());
    }
  }

  [[nodiscard]] Values values() const;
  // Returns the durations of the log's fdatasync calls since the last call of this function.
  Histogram take_recent_syncs();
  // Returns the history of leader changes. Only the event loop may use it.
  [[nodiscard]] LeaderHistory& leaders() { return leaders_; }

 private:
  // A refused member calls again after five seconds.
  static constexpr Duration kRefusalLifetime = std::chrono::seconds{20};

  void was_slow(Duration took, const char* prefix, std::string request);

  const SlowLimits limits_;
  mutable Mutex mutex_;
  Values values_ QUORATE_GUARDED_BY(mutex_);
  Histogram recent_syncs_ QUORATE_GUARDED_BY(mutex_) = sample_histogram();
  LeaderHistory leaders_;
  std::map<NodeId, RefusedMember> refused_ QUORATE_GUARDED_BY(mutex_);
  std::vector<NodeId> members_ QUORATE_GUARDED_BY(mutex_);  // empty if they are unknown
};

// ApplyTimes: measures how long each command of a batch takes, and how long the write to the store
// takes. The applier calls all functions, in the order of the events in
// server/store/apply_listener.h.
class ApplyTimes {
 public:
  ApplyTimes(env::Env& env, ServerStats& stats) : env_(env), stats_(stats) {}

  void begins(std::string_view command);
  void applied();

 private:
  env::Env& env_;
  ServerStats& stats_;
  std::string_view command_;  // the command that is being executed, or empty
  Instant since_;             // when it has begun
  bool is_writing_ = false;
};

// CallTimes: histograms of the durations of calls.
class CallTimes {
 public:
  // Durations by the path of the method.
  using Times = std::map<std::string, Histogram>;
  // Durations by etcd's name for the type of request, and by whether the request has succeeded.
  using RequestTimes = std::map<std::pair<std::string, bool>, Histogram>;

  // Starts to measure the requests to the store. With `all_methods`, also measures each method of
  // the router. Requires: no call has started yet, and this object outlives the router.
  void measure(const rpc::Router& router, bool all_methods);
  [[nodiscard]] const Times& times() const { return times_; }
  [[nodiscard]] const RequestTimes& request_times() const { return request_times_; }

 private:
  Times times_;
  RequestTimes request_times_;
};

}  // namespace quorate::server
