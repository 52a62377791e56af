// WatchSet: all watches of a member, and their states. Only this class changes the state of a
// watch. It neither sends responses nor reads the store.
//
//     Creating --> AwaitingSnapshot --> BetweenChunks <--> ReadingChunk
//                    |         ^              |                 |
//              lacks |         | cannot       v slow client     | last
//            nothing |         | join      Blocked              | chunk
//                    |         |              ^                 |
//                    v         |              v                 |
//                  Live <--> [             Behind            ] <+
//
// A watch is also blocked while there is no memory for its next revision.
//
// A watch that is not live keeps no events, but only the revision at which it continues. So it
// receives each event once and in order. A watch can be removed in any state.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "base/time.h"
#include "server/grpc/message_memory.h"
#include "server/store/watch_history.h"
#include "server/watch/watch_table.h"

namespace quorate::server {

using WatchKey = WatchTable::WatchKey;  // unique in the member, and never 0
using WatchStreamId = std::uint64_t;

// The keys and the options of a watch, from the client's request.
struct WatchSpec {
  WatchStreamId stream = 0;
  std::int64_t id = 0;  // unique in the stream
  std::string key = {};
  std::string range_end = {};
  bool no_put = false;
  bool no_delete = false;
  bool prev_kv = false;
  bool fragment = false;
  bool notify = false;

  [[nodiscard]] kv::KeyRange range() const { return {key, range_end}; }
  [[nodiscard]] std::size_t key_bytes() const { return key.size() + range_end.size(); }
};

// A watch that has fallen behind first looks for its missing events in one of these places.
enum class ResumeFrom : std::uint8_t { kRecentBatches, kHistory };

class Watch {
 public:
  // The client does not know yet that the watch exists.
  struct Creating {
    std::optional<std::string> end_reason;  // set if the watch must end right after its creation
  };
  // The watch waits for a snapshot of the store.
  struct AwaitingSnapshot {};
  // The watch has a snapshot, and waits for its turn to read the next chunk of history.
  struct BetweenChunks {
    kv::StoreView view;
  };
  // The watch waits until the worker has read a chunk.
  struct ReadingChunk {
    kv::StoreView view;
  };
  // The watch waits for its turn to join the live watches, or to request a snapshot.
  struct Behind {
    ResumeFrom from;
  };
  // The watch causes no work until its client has read more, or until there is memory for its next
  // revision. It has no snapshot, because this may take long, and a snapshot keeps compacted data.
  struct Blocked {
    ResumeFrom from;
  };
  // The watch has received all changes up to WatchSet::revision(), and receives each new batch.
  struct Live {};

  Watch(WatchKey unique_key, WatchSpec requested, std::int64_t start_revision)
      : key(unique_key), spec(std::move(requested)), next_{start_revision, 0} {}

  template <class State>
  [[nodiscard]] bool is() const {
    return std::holds_alternative<State>(state_);
  }
  // Returns the data of the state. Requires: the watch is in this state.
  template <class State>
  [[nodiscard]] const State& as() const {
    return std::get<State>(state_);
  }
  // Returns the first change that the watch may lack. It does not advance while the watch is live.
  [[nodiscard]] kv::Revision next() const { return next_; }
  [[nodiscard]] bool wants(const kv::ChangeEvent& event) const {
    const bool wanted = event.kind == kv::EventKind::kPut ? !spec.no_put : !spec.no_delete;
    return wanted && event.revision >= next_ && spec.range().contains(event.kv.key.text());
  }

  const WatchKey key;
  const WatchSpec spec;
  Instant last_sent;  // used only by WatchStreams
  // If the next chunk of history has not fitted, WatchCatchUp reserves memory before it reads the
  // chunk again.
  struct Reservation {
    std::size_t bytes = 0;
    bool is_unlimited = false;  // the chunk is large, so it is read without a size limit
    rpc::Permit permit = nullptr;
  };
  Reservation reservation;

 private:
  friend class WatchSet;

  std::variant<Creating, AwaitingSnapshot, BetweenChunks, ReadingChunk, Behind, Blocked, Live>
      state_;
  kv::Revision next_;
  bool is_in_table_ = false;  // saves a lookup in WatchSet::table()
};

class WatchSet {
 public:
  // Adds a watch in the state Creating. With `start_revision` 0, it starts when it is announced.
  Watch& add(WatchSpec spec, std::int64_t start_revision);
  void remove(Watch& watch);
  // Returns null if the watch was removed.
  [[nodiscard]] Watch* find(WatchKey key);
  [[nodiscard]] Watch& at(WatchKey key) { return watches_.at(key); }
  [[nodiscard]] auto begin() { return watches_.begin(); }
  [[nodiscard]] auto end() { return watches_.end(); }
  [[nodiscard]] std::size_t size() const { return watches_.size(); }
  [[nodiscard]] std::size_t key_bytes() const { return key_bytes_; }
  [[nodiscard]] bool is_previous_wanted() const { return with_prev_kv_ > 0; }

  // Returns the revision up to which the live watches have received all changes.
  [[nodiscard]] std::int64_t revision() const { return revision_; }
  void advance_to(std::int64_t revision) { revision_ = std::max(revision_, revision); }

  // Returns a table of all live watches. A watch that falls behind stays in it, because it is
  // usually live again soon.
  [[nodiscard]] const WatchTable& table() const { return table_; }
  // Removes a watch from the table. Requires: it is not live.
  void remove_from_table(Watch& watch);

  // ---- Transitions. Each one asserts the state in which it begins.

  // Marks a watch in the state Creating, so that it ends right after its creation.
  static void end_after_creation(Watch& watch, const std::string& reason);
  // Records that the client knows of the watch (Creating -> AwaitingSnapshot).
  void announce(Watch& watch) const;
  // Lets the watch wait for a new snapshot (Behind -> AwaitingSnapshot).
  static void await_snapshot(Watch& watch);
  // Gives the watch its snapshot (AwaitingSnapshot -> BetweenChunks). If `may_be_live` and the
  // watch lacks nothing, it becomes live instead. Requires: it lacks no change before `next`.
  void start(Watch& watch, const kv::StoreView& view, kv::Revision next, bool may_be_live);
  // Queues the watch for the worker (BetweenChunks -> ReadingChunk).
  void begin_chunk(Watch& watch);
  // Postpones the read of reading_at(position) (ReadingChunk -> BetweenChunks).
  void postpone_chunk(std::size_t position);
  // Advances the watch to `next` (ReadingChunk -> BetweenChunks, or Behind after the last chunk).
  void end_chunk(Watch& watch, kv::Revision next, bool is_last);
  // Makes the watch live (Behind -> Live). Requires: it has received all changes up to revision().
  void join(Watch& watch);
  // Stops the live delivery (Live -> Behind). Requires: the watch has received all changes up to
  // `complete_revision`.
  void fall_behind(Watch& watch, std::int64_t complete_revision, ResumeFrom from);
  void all_fall_behind(std::int64_t complete_revision, ResumeFrom from);
  // Pauses the watch (Behind, BetweenChunks or ReadingChunk -> Blocked).
  void block(Watch& watch);
  // Resumes all blocked watches of the stream (Blocked -> Behind).
  void unblock(WatchStreamId stream);

  // ---- Queues. A removed watch keeps its place, for which these functions return null. A caller
  // that takes a watch from a queue must then change its state or remove it.

  // The runnable watches are those in the states Behind and BetweenChunks.
  [[nodiscard]] std::size_t runnable() const { return runnable_.size(); }
  [[nodiscard]] Watch* take_runnable() { return take_first(runnable_); }
  [[nodiscard]] std::size_t reading() const { return reading_.size(); }
  [[nodiscard]] Watch* reading_at(std::size_t position) { return find(reading_.at(position)); }
  [[nodiscard]] Watch* take_reading() { return take_first(reading_); }
  [[nodiscard]] std::size_t blocked() const { return blocked_.size(); }

  // Asserts that the queues, the table and the sums agree with the states of the watches.
  void check_invariants() const;

 private:
  Watch* take_first(std::deque<WatchKey>& queue);
  void make_live(Watch& watch);

  std::map<WatchKey, Watch> watches_;
  WatchKey last_key_ = 0;
  std::size_t key_bytes_ = 0;
  std::size_t with_prev_kv_ = 0;
  std::int64_t revision_ = 0;
  WatchTable table_;
  std::deque<WatchKey> runnable_;
  std::deque<WatchKey> reading_;
  std::set<std::pair<WatchStreamId, WatchKey>> blocked_;
};

}  // namespace quorate::server
