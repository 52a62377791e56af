// VirtualCluster: a cluster of real cores in virtual time, with a network that behaves like labrpc
// of the MIT labs. The same seed gives the same run.
//
// labrpc transmits calls, not messages. A call fails if the peers are not connected, if the request
// or the reply is lost, or if the receiver crashes. Here, a request of a core is a call, and the
// other core's answer is the reply. A message without an answer is a call with an empty reply.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "base/trace_record.h"
#include "lab/course/applied.h"
#include "lab/course/server.h"
#include "lab/course/virtual_time.h"
#include "quorate/raft/options.h"

namespace quorate::lab {

// The options of the cores. Their times are those of the course: a heartbeat every 100 ms, and
// elections after 300 to 600 ms.
struct Settings {
  bool pre_vote = false;
  bool empty_entry = false;
  bool check_quorum = true;
  // The scenario Figure8Unreliable2C, in which two of three answers are late, passes all of
  // 10,000 seeds with this value. With 200 ms, it fails with three of them.
  Duration resend_timeout = std::chrono::milliseconds{150};
  raft::TraceFormat trace_format = raft::TraceFormat::kText;

  [[nodiscard]] TestOptions options() const;
};

class VirtualCluster final : public VirtualTimeCluster {
 public:
  using Trace = std::function<void(const std::string&)>;

  // Starts and connects all peers.
  VirtualCluster(const Shape& shape, const Settings& settings, std::uint64_t seed,
                 Trace trace = {});

  [[nodiscard]] std::size_t size() const override { return peers_.size(); }

  std::optional<Placed> start(Peer peer, Command command) override;
  [[nodiscard]] PeerState state(Peer peer) const override { return peers_[peer].server->state(); }
  [[nodiscard]] bool alive(Peer peer) const override { return peers_[peer].server != nullptr; }
  void crash(Peer peer) override;
  void restart(Peer peer) override;

  [[nodiscard]] bool connected(Peer peer) const override { return peers_[peer].connected; }
  void connect(Peer peer) override;
  void disconnect(Peer peer) override;
  void set_reliable(bool reliable) override;
  void set_long_reordering(bool on) override;

  [[nodiscard]] std::uint64_t rpc_total() const override { return rpc_total_; }
  [[nodiscard]] std::uint64_t rpc_count(Peer to) const override { return peers_[to].handled; }
  [[nodiscard]] std::uint64_t bytes_total() const override { return bytes_total_; }
  [[nodiscard]] std::size_t state_size(Peer peer) const override;

  [[nodiscard]] Agreement applied_at(Index index) const override { return logs_.at(index); }
  [[nodiscard]] Index highest_applied() const override { return logs_.highest(); }
  [[nodiscard]] std::uint64_t empty_entries(Index upto) const override;

 private:
  // A request in flight. `reliable` and `reordering` describe the network when it was sent.
  struct Call {
    std::uint64_t id = 0;
    Peer from = 0;
    Peer to = 0;
    std::uint64_t from_life = 0;
    std::uint64_t to_life = 0;
    bool reliable = true;
    bool reordering = false;
    bool notice = false;  // the message has no answer
  };
  struct PeerSlot {
    explicit PeerSlot(PersistentParts persistent) : own(std::move(persistent)) {}

    PersistentParts own;  // the server refers to it
    std::unique_ptr<Server> server;
    std::uint64_t life = 0;  // the number of starts
    bool connected = false;
    std::vector<bool> reaches;    // whether requests to each peer are delivered
    std::uint64_t handled = 0;    // requests since the last start
    std::deque<Call> unanswered;  // handled requests without an answer, the oldest first
    bool settling = false;        // settle() is on the timeline
    Instant timer = kNever;       // the earliest wake-up on the timeline
  };

  // Returns whether the peer has run without interruption since its start number `life`.
  [[nodiscard]] bool lives(Peer peer, std::uint64_t life) const;
  void settle_soon(Peer peer);
  void settle(Peer peer, std::optional<std::uint64_t> handling = std::nullopt);
  void arm(Peer peer);
  void wake(Peer peer);
  // ---- The steps of a call
  void send_request(Peer from, Message message);
  void arrive(const Call& call, const Message& message, const Bytes& files);
  void send_answer(Peer from, Message message, std::optional<std::uint64_t> handling);
  void reply_arrives(const Call& call, const Message& message);
  void call_failed(const Call& call);

  Duration hop() { return random_.between(kHopMin, kHopMax); }
  Duration up_to(std::uint64_t ms) { return std::chrono::milliseconds{random_.below(ms + 1)}; }
  // Adds a line to a trace in text format.
  void note(const std::string& what) const;
  // Adds a record to a trace in JSON format.
  void record(const TraceRecord& what) const;
  void record(const char* kind, const char* name, Peer peer) const;
  void note_message(const char* what, const Message& message) const;

  // The limits of the random delay of a message. Messages can overtake each other.
  static constexpr Duration kHopMin{20};
  static constexpr Duration kHopMax{300};

  Settings settings_;
  Random random_;
  AppliedLogs logs_;
  std::deque<PeerSlot> peers_;
  bool reliable_;
  bool long_reordering_ = false;
  std::uint64_t calls_ = 0;
  std::uint64_t rpc_total_ = 0;
  std::uint64_t bytes_total_ = 0;
  Trace trace_;
};

}  // namespace quorate::lab
