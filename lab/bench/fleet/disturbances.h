// Disturbances: what other clients and operators do to a cluster while the load runs. Each function
// blocks until its work is complete. A wrong result is an error with the code kCorrupt.
#pragma once

#include <cstdint>
#include <memory>

#include "base/random.h"
#include "lab/bench/fleet/calls.h"
#include "lab/bench/fleet/load.h"
#include "lab/bench/fleet/server_cluster.h"

namespace quorate::bench {

class Disturbances {
 public:
  Disturbances(const Setting& setting, ServerCluster& cluster, FleetLoad& load,
               const Resources& resources, std::int64_t revision)
      : setting_(setting),
        cluster_(cluster),
        load_(load),
        resources_(resources),
        pods_(resources[kPods]),
        history_start_(revision) {}

  // Finds the leader, which receives the requests of the next disturbance.
  Result<void> prepare();
  // Closes the connections of the last disturbance, removes its learner, and lets the clients
  // return to a restarted member.
  Result<void> clean_up();

  // Reads random pods or large objects, as the step says, and adds each read to `reads`.
  Result<void> read_objects(const FleetStep& step, ReadCounts& reads);

  Result<void> compact(std::int64_t revision, bool physical);
  Result<void> count();
  // Lists all pods. A `page_size` of 0 requests them at once.
  Result<void> list(std::uint32_t page_size);
  Result<void> stream();
  // Reads all changes of the Lease objects since the last compaction.
  Result<void> watch_history();
  Result<void> compare_hashes();
  Result<void> backup();

  // Adds a learner, and waits until it is less than a second behind.
  Result<void> join();
  // Kills a follower or the only member, starts it, and waits until it answers a linearizable read.
  Result<void> restart();
  // Kills the leader, and waits until the other members have elected a new one.
  Result<void> kill_leader();
  // Stops the leader gracefully, starts it, and waits until it answers a linearizable read.
  Result<void> stop_leader();

  Result<void> open_connections(std::uint32_t count);
  Result<void> open_watches(std::uint32_t count);
  // Waits, and meanwhile reads the events of these watches.
  Result<void> keep_open(Duration time);
  // Grants leases with one key each, which expire together at expiry_time().
  Result<void> grant_leases(std::uint32_t count);
  [[nodiscard]] Instant expiry_time() const { return expiry_time_; }
  Result<void> await_expiry();

 private:
  // Many clients that stay connected until clean_up().
  struct Crowd {
    std::uint32_t answered = 0;
    std::unique_ptr<Responses> responses;
    ClientLoop loop;
  };

  [[nodiscard]] BlockingClient leader_client() const { return {setting_, cluster_.port(leader_)}; }
  Result<void> check_count(std::size_t member, bool linearizable);
  Result<void> start_killed_member();

  const Setting& setting_;
  ServerCluster& cluster_;
  FleetLoad& load_;
  const Resources& resources_;
  const Resource& pods_;
  Random random_{1};
  std::size_t leader_ = 0;
  std::int64_t history_start_;  // the revision of the last compaction, or of the start of the load
  std::optional<std::size_t> killed_;
  std::optional<std::uint64_t> learner_id_;
  std::unique_ptr<Crowd> crowd_;
  std::int64_t next_lease_ = 1000;
  Instant expiry_time_;
};

}  // namespace quorate::bench
