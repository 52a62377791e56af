// ProcessCluster: a cluster for the MIT labs that consists of real processes, with files and TCP
// connections. A crash is kill -9. Each process loses and delays its own messages
// (network_faults.h).
//
// The coroutines of the scenario run on the thread that has called run().
#pragma once

#include <coroutine>
#include <cstdint>
#include <memory>
#include <queue>
#include <string>
#include <vector>

#include "lab/bench/child_process.h"
#include "lab/bench/local_cluster.h"
#include "lab/course/cluster.h"
#include "lab/live/lab_member.h"
#include "lab/live/ledger.h"

namespace quorate::lab {

class ProcessCluster final : public Cluster {
 public:
  // Starts and connects all peers. Their files are in a new directory under `parent`. Each peer is
  // a process of this program, with the command `lab-member`.
  ProcessCluster(const Shape& shape, const Settings& settings, std::uint64_t seed,
                 const std::string& parent);

  // Returns the time since the cluster was created.
  [[nodiscard]] Instant now() const override;
  void resume_at(Instant at, std::coroutine_handle<> who) override;
  void run(const Task<>& scenario) override;

  [[nodiscard]] std::size_t size() const override { return peers_.size(); }
  std::optional<Placed> start(Peer peer, Command command) override;
  [[nodiscard]] PeerState state(Peer peer) const override { return look(peer).state; }
  [[nodiscard]] bool alive(Peer peer) const override { return peers_[peer].child != nullptr; }
  void crash(Peer peer) override;
  void restart(Peer peer) override;

  [[nodiscard]] bool connected(Peer peer) const override { return peers_[peer].connected; }
  void connect(Peer peer) override;
  void disconnect(Peer peer) override;
  void set_reliable(bool reliable) override;
  void set_long_reordering(bool on) override;

  [[nodiscard]] std::uint64_t rpc_total() const override;
  [[nodiscard]] std::uint64_t rpc_count(Peer to) const override { return peers_[to].now.handled; }
  [[nodiscard]] std::uint64_t bytes_total() const override;
  [[nodiscard]] std::size_t state_size(Peer peer) const override;

  [[nodiscard]] Agreement applied_at(Index index) const override { return ledger_.at(index); }
  [[nodiscard]] Index highest_applied() const override { return ledger_.highest(); }
  [[nodiscard]] std::uint64_t empty_entries(Index upto) const override {
    return settings_.empty_entry ? ledger_.empty_entries(upto) : 0;
  }

 private:
  struct Sleeper {
    Instant at;
    std::uint64_t order = 0;
    std::coroutine_handle<> who;
    // std::priority_queue returns the greatest element, so the earliest time is the greatest.
    friend bool operator<(const Sleeper& a, const Sleeper& b) {
      return a.at != b.at ? a.at > b.at : a.order > b.order;
    }
  };
  struct Counts {
    std::uint64_t requests = 0;
    std::uint64_t bytes = 0;
    std::uint64_t handled = 0;
  };
  struct PeerSlot {
    std::unique_ptr<bench::Child> child;
    std::string address;
    bool connected = false;
    std::size_t left = 0;  // the size of its persistent state when it was killed
    Counts now;            // counters since the peer's last start
    Counts before;         // counters of the peer's earlier processes
  };

  // Fetches the applied entries and the counters of all peers. Throws Failed if a check has failed.
  void listen();
  // Fetches the applied entries and the counters of one peer.
  void pump(Peer peer);
  [[nodiscard]] PeerLook look(Peer peer) const;
  std::string ask(Peer peer, const std::string& request) const;
  // Sends the present state of the network to all processes.
  void announce();

  Instant begin_;
  std::priority_queue<Sleeper> sleepers_;
  std::uint64_t sleeps_ = 0;
  Shape shape_;
  Settings settings_;
  std::uint64_t seed_;
  std::unique_ptr<bench::TemporaryDirectory> directory_;
  Ledger ledger_;
  std::vector<PeerSlot> peers_;
  bool reliable_;
  bool long_reordering_ = false;
};

}  // namespace quorate::lab
