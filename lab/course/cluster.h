// The interface through which the scenarios of the MIT labs control a group of Raft peers. There
// are two implementations: a cluster in virtual time (virtual_cluster.h), and one without Raft,
// which tests the checks of the scenarios (fake_cluster.h).
//
// Peers are numbered from 0. If a check fails or a scenario takes too long, the functions throw
// `Failed`.
#pragma once

#include <coroutine>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <stdexcept>

#include "base/time.h"
#include "lab/course/applied.h"
#include "lab/course/command.h"
#include "lab/course/task.h"
#include "quorate/types.h"

namespace quorate::lab {

class Failed : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

// The position that the leader has given to a command. The command is not committed yet.
struct Placed {
  Index index;
  Term term;
};

struct PeerState {
  Term term;
  bool leader = false;
};

// The cluster that a scenario needs.
struct Shape {
  std::size_t peers = 3;
  bool reliable = true;    // false: the network loses, delays and reorders messages
  bool snapshots = false;  // the peers take a snapshot after every tenth entry
};

class Cluster {
 public:
  // The maximum duration of a scenario.
  static constexpr Duration kTimeLimit = std::chrono::seconds{120};

  Cluster() = default;
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;
  virtual ~Cluster() = default;

  [[nodiscard]] virtual std::size_t size() const = 0;

  // ---- Time
  [[nodiscard]] virtual Instant now() const = 0;
  // Resumes the coroutine at this time, on the thread that has called run().
  virtual void resume_at(Instant at, std::coroutine_handle<> who) = 0;
  // Runs the cluster until the scenario is done. Requires: the task was started. Throws Failed if
  // the peers apply different commands.
  virtual void run(const Task<>& scenario) = 0;

  // ---- The peers
  // Proposes a command. Returns nullopt if the peer is down or is not the leader.
  virtual std::optional<Placed> start(Peer peer, Command command) = 0;
  // Requires: alive(peer).
  [[nodiscard]] virtual PeerState state(Peer peer) const = 0;
  [[nodiscard]] virtual bool alive(Peer peer) const = 0;
  // Disconnects and kills a peer. It keeps its persistent state.
  virtual void crash(Peer peer) = 0;
  // Restarts a peer with its persistent state, but does not connect it. Crashes it first if it
  // runs.
  virtual void restart(Peer peer) = 0;

  // ---- The network
  [[nodiscard]] virtual bool connected(Peer peer) const = 0;
  virtual void connect(Peer peer) = 0;
  virtual void disconnect(Peer peer) = 0;
  virtual void set_reliable(bool reliable) = 0;
  virtual void set_long_reordering(bool on) = 0;

  // ---- Counters
  // Returns the number of requests that all peers have sent, including lost ones.
  [[nodiscard]] virtual std::uint64_t rpc_total() const = 0;
  // Returns the number of requests that a peer has handled since its last start.
  [[nodiscard]] virtual std::uint64_t rpc_count(Peer to) const = 0;
  // Returns the number of bytes in all requests, and in all answers that have arrived.
  [[nodiscard]] virtual std::uint64_t bytes_total() const = 0;
  // Returns the size of a peer's persistent state, without its snapshot.
  [[nodiscard]] virtual std::size_t state_size(Peer peer) const = 0;

  // ---- Applied entries, since the beginning of the test
  [[nodiscard]] virtual Agreement applied_at(Index index) const = 0;
  [[nodiscard]] virtual Index highest_applied() const = 0;
  // Returns the number of empty entries up to the index. New leaders append them only with the
  // setting `empty_entry`.
  [[nodiscard]] virtual std::uint64_t empty_entries(Index upto) const = 0;
};

}  // namespace quorate::lab
