// Records and checks the entries that the peers apply, like AppliedLogs. All functions are
// thread-safe.
//
// Each peer has its own process with a ledger. The test process copies its lines to a ledger for
// all peers:
//
//     r                    The peer has restarted.
//     a INDEX PAYLOAD      The peer has applied a command. An empty entry has no payload.
//     s LABEL HEX          The peer has installed a snapshot that ends at the index LABEL.
//     p TEXT               The peer has found an error.
#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "lab/course/applied.h"

namespace quorate::lab {

class Ledger {
 public:
  // With `snapshots`, the index of each applied entry must follow the last one.
  Ledger(std::size_t peers, bool snapshots) : logs_(peers), snapshots_(snapshots) {}

  // Keeps a journal of all calls, for take_journal().
  void keep_journal() { keeps_journal_ = true; }

  // ---- Called by the state machines
  void restarted(Peer peer);
  void apply(Peer peer, Index index, const std::optional<Command>& command);
  // Returns a snapshot of the entries that the peer has applied.
  [[nodiscard]] Bytes snapshot(Peer peer) const;
  void install(Peer peer, const Bytes& snapshot, Index label);
  // Records an error of a peer, such as a failed assertion. The test then fails.
  void trouble(const std::string& what);

  // ---- The lines with which one ledger copies another
  // Returns the new lines since the last call.
  std::vector<std::string> take_journal();
  // Executes the call that a line describes.
  void enter(Peer peer, const std::string& line);

  // ---- Functions for the test
  // Returns the first error, or nullopt.
  [[nodiscard]] AppliedLogs::Problem problem() const;
  [[nodiscard]] Agreement at(Index index) const;
  [[nodiscard]] Index highest() const;
  [[nodiscard]] Index last_applied(Peer peer) const;
  [[nodiscard]] std::uint64_t empty_entries(Index upto) const;
  // Returns the encoded size of the entries after `from`, including `upto`.
  [[nodiscard]] std::size_t log_bytes(Index from, Index upto) const;

 private:
  void check(AppliedLogs::Problem problem);
  void journal(std::string line);

  mutable std::mutex mutex_;
  AppliedLogs logs_;
  bool snapshots_;
  AppliedLogs::Problem problem_;
  bool keeps_journal_ = false;
  std::vector<std::string> journal_;
};

}  // namespace quorate::lab
