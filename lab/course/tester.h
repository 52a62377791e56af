// Tester: the functions that all scenarios use, such as one_leader(). They correspond to those in
// config.go of the MIT labs. A check that fails throws Failed.
#pragma once

#include <string>
#include <vector>

#include "base/random.h"
#include "lab/course/cluster.h"

namespace quorate::lab {

using std::chrono::milliseconds;
using std::chrono::seconds;

// A pause of this length is enough for an election.
inline constexpr Duration kElectionTimeout = milliseconds{1000};

enum class Retry : bool { kNo, kYes };

// The result of wait_applied().
struct Waited {
  bool term_moved = false;  // a peer has a higher term, so the entry may never be applied
  std::optional<Command> command;
};

class Tester {
 public:
  Tester(Cluster& cluster, std::uint64_t seed) : cluster_(cluster), random_(seed) {}

  // ---- The peers
  [[nodiscard]] std::size_t size() const { return cluster_.size(); }
  // Returns the peer `steps` places after this one. After the last peer comes the first one.
  [[nodiscard]] Peer after(Peer peer, std::size_t steps) const { return (peer + steps) % size(); }
  std::optional<Placed> start(Peer peer, Command command) { return cluster_.start(peer, command); }
  [[nodiscard]] PeerState state(Peer peer) const { return cluster_.state(peer); }
  [[nodiscard]] bool alive(Peer peer) const { return cluster_.alive(peer); }
  [[nodiscard]] bool connected(Peer peer) const { return cluster_.connected(peer); }
  void connect(Peer peer) { cluster_.connect(peer); }
  void disconnect(Peer peer) { cluster_.disconnect(peer); }
  void crash(Peer peer) { cluster_.crash(peer); }
  void restart(Peer peer) { cluster_.restart(peer); }
  void restart_and_connect(Peer peer) {
    restart(peer);
    connect(peer);
  }
  void connect_all();
  void restart_and_connect_all();
  void set_reliable(bool reliable) { cluster_.set_reliable(reliable); }
  void set_long_reordering(bool on) { cluster_.set_long_reordering(on); }
  // Proposes `count` random commands. Does not wait for them, or check that they are accepted.
  void start_many(Peer peer, std::size_t count);

  // ---- Random numbers
  Command random_command() { return Command{random_.next() >> 1U}; }
  Peer random_peer() { return random_.below(size()); }
  // Returns a number from 0 to bound - 1.
  std::uint64_t below(std::uint64_t bound) { return random_.below(bound); }
  bool chance(double probability) { return random_.chance(probability); }

  // ---- Time
  struct Pause {
    Cluster& cluster;
    Duration length;
    [[nodiscard]] bool await_ready() const { return false; }
    void await_suspend(std::coroutine_handle<> who) const {
      cluster.resume_at(cluster.now() + length, who);
    }
    void await_resume() const {}
  };
  [[nodiscard]] Pause pause(Duration length) const { return {cluster_, length}; }
  [[nodiscard]] Instant now() const { return cluster_.now(); }

  // ---- Counters
  [[nodiscard]] std::uint64_t rpcs_handled() const;  // the sum over all peers
  [[nodiscard]] std::uint64_t bytes_total() const { return cluster_.bytes_total(); }

  // ---- Leaders and terms
  // Waits for a connected leader, and returns the one with the highest term. Fails if a term has
  // two leaders, or after 5 s without a leader.
  Task<Peer> one_leader();
  // Fails if the connected peers have different terms. Returns their term.
  Term expect_same_term() const;
  void expect_no_leader() const;

  // ---- Agreement
  // Proposes a command, waits until `want` peers have applied it, and returns its index. Fails
  // after 2 s. With Retry::kYes, it proposes again, and fails after 10 s. The command can then be
  // in the log twice.
  Task<Index> one(Command command, std::size_t want, Retry retry = Retry::kYes);
  // Waits until `want` peers have applied the index, for at most 25 s. If `term` is set, the
  // function stops waiting when a peer has a higher term.
  Task<Waited> wait_applied(Index index, std::size_t want, std::optional<Term> term);
  [[nodiscard]] Agreement applied_at(Index index) const { return cluster_.applied_at(index); }
  void expect_not_applied(Index index) const;
  // Fails if the persistent state of any peer, without its snapshot, has `bytes` or more.
  void expect_state_below(std::size_t bytes) const;

  // ---- Numbers of commands
  // The tests of the course expect that the first command has index 1. Here, new leaders may append
  // empty entries. number_of() does not count them, so it returns 1 for the first command.
  [[nodiscard]] std::uint64_t number_of(Index index) const {
    return index.value() - cluster_.empty_entries(index);
  }
  // Returns the index that the command with this number gets if no new leader is elected before.
  [[nodiscard]] Index place_of(std::uint64_t number) const {
    return Index{number + cluster_.empty_entries(cluster_.highest_applied())};
  }
  [[nodiscard]] bool leaders_add_entries() const {
    return cluster_.empty_entries(cluster_.highest_applied()) > 0;
  }

  [[noreturn]] static void fail(const std::string& why) { throw Failed{why}; }
  static void expect(bool holds, const std::string& why) {
    if (!holds) {
      fail(why);
    }
  }

 private:
  // Proposes the command to one connected peer after another, beginning after `last_asked`, until
  // one of them accepts it. Returns its index.
  std::optional<Index> offer(Command command, Peer& last_asked);

  Cluster& cluster_;
  Random random_;
};

std::string text(Peer peer);
std::string text(Index index);
std::string text(Term term);

}  // namespace quorate::lab
