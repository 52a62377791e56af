// The input and the output of a turn of the Raft driver, which all replicas share.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/vector_reuse.h"
#include "env/env.h"
#include "quorate/raft/codec.h"
#include "quorate/raft/output.h"
#include "runtime/peers/peer_messages.h"
#include "runtime/replica/shared_speed_tests.h"
#include "runtime/workers/actor_tasks.h"
#include "wal/wal.h"

namespace quorate {

// The callback of a request, and its deadline.
struct Completion {
  ResultCallback callback;
  Instant deadline;
  bool needs_machine = true;  // false: a read that ends as soon as the core has confirmed it
};
// An event for the core, with the arguments of Replica::add_event().
struct ReplicaEvent {
  Event event;
  Completion completion{};
  Bytes entries = {};  // the encoded entries of a received append
  Term term = {};      // RequestConditions::term
};

// EventQueues: a queue of events for each group. All queues share one piece of memory, and are
// emptied together at the end of a turn.
//
// The events of ten thousand groups wait here. If each group had a queue with memory of its own,
// idle groups would leave the heap fragmented.
class EventQueues {
 public:
  static constexpr std::uint32_t kNone = ~std::uint32_t{0};

  // The state of one queue. It is invalid after clear().
  struct Queue {
    std::uint32_t first = kNone;
    std::uint32_t last = kNone;
  };

  void add(Queue& queue, ReplicaEvent&& event) {
    const auto at = static_cast<std::uint32_t>(links_.size());
    links_.emplace_back(std::move(event));
    (queue.first == kNone ? queue.first : links_[queue.last].next) = at;
    queue.last = at;
  }
  // Calls `take` with each event of a queue, in order. Requires: nothing is added meanwhile.
  template <class Take>
  void each(const Queue& queue, Take take) {
    const std::size_t count = links_.size();
    for (std::uint32_t at = queue.first; at != kNone; at = links_[at].next) {
      take(links_[at].event);
      QUORATE_ASSERT(links_.size() == count);
    }
  }
  void clear() { recycle(links_); }

 private:
  struct QueuedEvent {
    explicit QueuedEvent(ReplicaEvent&& queued) : event(std::move(queued)) {}
    ReplicaEvent event;
    std::uint32_t next = kNone;
  };
  std::vector<QueuedEvent> links_;
};

// EncodedEntries: consecutive entries of one group in encoded form. Messages and the log use the
// same encoding (quorate/raft/codec.h). So the Raft driver encodes entries at most once in a turn.
// For received entries, it uses the received bytes.
class EncodedEntries {
 public:
  void clear() { *this = {}; }
  // Stores the encoded form of these entries, in place of earlier ones.
  void set(std::span<const Entry> entries, Bytes bytes) {
    QUORATE_ASSERT(!entries.empty());
    first_ = entries.front().index;
    last_ = entries.back().position();
    bytes_ = std::move(bytes);
  }
  // Returns the encoded form if it is stored, and otherwise no bytes. The first index and the last
  // position identify the entries, because of Raft's log matching property (section 5.3 of the
  // paper).
  [[nodiscard]] Bytes find(std::span<const Entry> entries) const {
    const bool same = !entries.empty() && !bytes_.empty() && entries.front().index == first_ &&
                      entries.back().position() == last_;
    return same ? bytes_ : Bytes{};
  }
  // Returns the encoded form of the entries. Encodes them only if no encoded form is stored.
  [[nodiscard]] Bytes encode(std::span<const Entry> entries) {
    Bytes bytes = find(entries);
    if (bytes.empty() && !entries.empty()) {
      bytes = raft::encode(entries);
      set(entries, bytes);
    }
    return bytes;
  }

 private:
  Index first_;
  LogPosition last_;
  Bytes bytes_;
};

// The events that wait for the driver's turn, and the results of the turn, for all groups.
struct DriverTurn {
  // Returns the time of day. Reads the clock only once in a turn.
  Timestamp wall_clock() { return timestamp ? *timestamp : timestamp.emplace(env->wall_clock()); }

  env::Env* env = nullptr;
  // True during a turn. Also true before the first turn, because no group exists yet.
  bool is_running = true;
  Instant now;
  std::optional<Timestamp> timestamp;
  EventQueues event_queues;
  Output output;           // reused for each group
  EncodedEntries encoded;  // reused for each group
  Outbox outbox;
  SharedSpeedTests speed_tests;  // lasts longer than a turn
  std::vector<wal::GroupWrite> writes;
  std::vector<RepairTask> repairs;
  std::vector<ApplierTask> applier;
  std::vector<DiskReaderTask> reader;
  std::vector<SnapshotterTask> snapshots;
  std::vector<PeerResponseTask> responses;  // sent before the messages that contain the entries
};

}  // namespace quorate
