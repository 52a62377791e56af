// CoreDriver: runs a Raft core for the C ABI. It does the work that quorate/raft/output.h requires
// from the program around a core.
//
// Each input function passes its event to the core immediately. take() collects the core's output,
// copies its writes to a MemoryStorage, and then tells the core that the writes are durable and the
// committed entries applied. It repeats this until the core has no more output. This is safe
// because the caller must persist the returned state before it sends the messages or applies the
// entries.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "c/abi_helpers.h"
#include "c/core_config.h"
#include "c/memory_storage.h"
#include "quorate/c.h"
#include "raft/fail_stop.h"

namespace quorate::abi {

// The output of a take(), which the caller owns, and the data to which it points.
struct OwnedOutput : quorate_output {
  std::string state_bytes;
  Bytes snapshot_bytes;
  std::string packets;
  std::vector<Bytes> payloads;
  std::vector<quorate_message> sends;
  std::vector<quorate_apply> entries;
};

class CoreDriver {
 public:
  CoreDriver(CoreSetup setup, Raft raft);

  AbiOutcome tick(Instant now);
  // Passes a message to the core. Sets `request` to the number that identifies the answer, or to 0
  // if the message needs no answer.
  AbiOutcome step(Instant now, NodeId from, const Bytes& bytes, std::uint64_t& request);
  AbiOutcome propose(Instant now, Bytes command, LogPosition& place);
  AbiOutcome snapshot(Index index, Bytes content);
  AbiOutcome unreachable(Instant now, NodeId peer);
  AbiOutcome take(std::unique_ptr<OwnedOutput>& output);

  [[nodiscard]] quorate_state state() const;
  // Returns the next deadline in microseconds, or QUORATE_NEVER.
  [[nodiscard]] std::uint64_t deadline() const;

  [[nodiscard]] bool poisoned() const { return !report_.empty(); }
  [[nodiscard]] const std::string& report() const { return report_; }
  [[nodiscard]] AbiOutcome poisoned_outcome() const;
  // Stops the core after an exception in the code around it. FailStopRaft catches exceptions of the
  // core itself.
  void poison(const std::string& what);

 private:
  struct Outgoing {
    Message message;
    std::uint64_t answers = 0;
  };
  struct CoreRequest {
    std::uint64_t number = 0;
    NodeId from;
  };

  AbiOutcome pass_event(Instant now, Event event);
  [[nodiscard]] bool has_failed();
  void collect() { collect(CoreRequest{}); }
  void collect(CoreRequest request);
  [[nodiscard]] std::uint64_t request_answered_by(const Message& message, CoreRequest& request);

  void run_until_idle();
  void carry_out();
  void add_apply(std::uint32_t kind, LogPosition at, const Bytes& payload);
  void add_committed_entries();
  void pack();
  void pack_state();
  void pack_messages();

  NodeId self_;
  Duration min_report_interval_;
  FailStopRaft core_;
  MemoryStorage storage_;
  Instant now_;
  Instant deadline_;
  bool is_idle_ = false;  // there was no input since the last take()
  Output output_;
  std::vector<Outgoing> outbox_;
  std::deque<CoreRequest> waiting_;  // requests whose answer waits for a write
  std::uint64_t requests_ = 0;
  std::uint64_t proposals_ = 0;
  std::map<NodeId, Instant> reported_;  // when each peer was last reported as unreachable
  std::vector<Event> completions_;
  std::unique_ptr<OwnedOutput> taken_;  // during a take()
  std::string report_;
};

}  // namespace quorate::abi
