// A peer of the MIT labs in its own process: a node of the runtime with real files, threads and
// connections. Its state machine records all applied commands in a ledger.
//
// The test controls it with lines on its standard input. Their format is that of
// lab/bench/member.h: `TAG VERB ARGUMENTS...`, answered by `TAG ok VALUES...`.
//
//     address                    Returns HOST:PORT, the address of this peer.
//     place PEER HOST:PORT       Sets the address of another peer.
//     network GOOD REORDERS UP   Sets the state of the network with the digits `1` and `0`: whether
//                                it is reliable, whether it reorders answers, and for each peer
//                                whether it is connected.
//     start PAYLOAD              Proposes a command. Returns INDEX TERM, or `-` if this peer is not
//                                the leader.
//     look                       Returns TERM LEADS BASE LAST (PeerLook).
//     pump                       Returns REQUESTS BYTES HANDLED LINES...: the counters of this
//                                process, and the lines of the ledger since the last `pump`, with
//                                a `;` before each line.
#pragma once

#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "env/files.h"
#include "env/posix/env.h"
#include "lab/course/cluster.h"
#include "lab/course/virtual_cluster.h"
#include "lab/live/ledger.h"
#include "lab/live/network_faults.h"
#include "quorate/state_machine.h"
#include "runtime/peers/known_peer_incarnations.h"
#include "runtime/runtime.h"

namespace quorate::lab {

// LabMachine: the state machine of a LabMember. It records all commands in a ledger. After a
// restart, it begins with the newest snapshot, or with index 1.
class LabMachine final : public StateMachine {
 public:
  // `empty_entries`: new leaders append empty entries, which a state machine does not receive. So
  // this machine records an empty entry for each missing index. Without `empty_entries`, a missing
  // index is an error.
  LabMachine(env::Files& files, Ledger& ledger, Peer self, bool empty_entries)
      : files_(files), ledger_(ledger), self_(self), empty_entries_(empty_entries) {}

  Result<std::string> open() override;
  Result<void> apply(std::span<const quorate::Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override;
  Result<FinishSnapshot> snapshot(const std::string& folder) override;
  Result<void> restore(const std::string& folder, std::string_view position) override;

 private:
  void fill_up_to(Index index);

  env::Files& files_;
  Ledger& ledger_;
  Peer self_;
  bool empty_entries_;
};

// The state of a peer.
struct PeerLook {
  PeerState state;
  Index base;  // the log begins after it
  Index last;
};

class LabMember final : private RuntimeObserver {
 public:
  struct Setup {
    Peer self = 0;
    std::size_t peers = 3;
    bool snapshots = false;
    std::string directory;  // data of this peer, which the next process continues to use
    std::uint64_t seed = 1;
    Settings settings{};
  };

  // Starts the node. Throws Failed if this is impossible.
  explicit LabMember(const Setup& setup);
  LabMember(const LabMember&) = delete;
  LabMember& operator=(const LabMember&) = delete;
  ~LabMember() override;

  // Answers requests until `in` ends.
  void run(int in, int out);

 private:
  Result<std::unique_ptr<PeerTransport>> carry(env::Actor& actor, PeerTransportEvents& events);
  void create_group();
  std::string answer(const std::string& request);
  // Proposes a command. Returns nullopt if this peer is not the leader.
  std::optional<Placed> start(const Command& command);
  [[nodiscard]] PeerLook look() const;
  std::string pump();

  void on_state_change(GroupId /*group*/, const BasicStatus& /*at*/,
                       StateChange /*what*/) override {}
  void note(const std::string& /*text*/) override {}
  void on_event(const NodeEvent& event) override;
  [[nodiscard]] std::string name() const { return "peer " + std::to_string(setup_.self); }

  Setup setup_;
  env::PosixEnv env_;
  NetworkFaults network_;
  Ledger ledger_;
  KnownPeers known_peers_;
  std::promise<Result<env::Address>> listening_;
  env::Address address_;
  std::unique_ptr<Runtime> node_;
};

}  // namespace quorate::lab
