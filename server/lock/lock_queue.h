// LockQueues: the queues of locks and elections. A client waits until all keys before its own are
// deleted, or observes the first key.
//
// A queue consists of the keys with one prefix, ordered by create revision. The first key belongs
// to the holder of the lock or the leader of the election. The applier reads the queues, and the
// results reach the event loop in the same order as the effects of applied batches. So no change is
// missed between a read and the next event. A waiting client is woken only when the key directly
// before its own is deleted.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "env/executor.h"
#include "server/auth/credentials.h"
#include "server/cluster/backend.h"
#include "server/grpc/async_reply.h"
#include "server/grpc/status.h"
#include "server/store/apply_listener.h"
#include "server/store/key_value.h"
#include "server/watch/watch_table.h"

namespace quorate::server {

class LockQueues {
 public:
  using WaitNumber = std::uint64_t;
  using OnFirst = std::function<void(const rpc::Status& status)>;
  // Receives a new value of the queue's first key, the store's revision, and the permit for the
  // response. Returns false to stop observing.
  using OnValue =
      std::function<bool(const kv::KeyValue& first, std::int64_t revision, rpc::Permit permit)>;

  // Requires: `loop` and `backend` outlive this object.
  LockQueues(env::Executor& loop, Backend& backend);

  // Returns whether applied() needs the events of a batch. Thread-safe.
  [[nodiscard]] bool wants_events() const { return count_.load() > 0; }
  // Handles the changes that an applied batch has made to the queues.
  void applied(const kv::AppliedBatch& applied);

  // Calls `on_first` once, when all keys of the queue with a create revision below `before` are
  // deleted.
  WaitNumber wait(std::string prefix, std::int64_t before, OnFirst on_first);
  // Observes the queue: reports each new value of its first key, also when another key becomes the
  // first. An observer that falls behind skips to the newest value. Ends the call when `identity`
  // may no longer read the queue.
  WaitNumber observe(std::string prefix, ClientIdentity identity, rpc::Reply reply,
                     OnValue on_value);
  // Ends a wait or an observation. Its callbacks are not called any more.
  void forget(WaitNumber number);
  // Reads the store like Backend::read(). If the member is too busy, repeats the read after a
  // pause, so that no client loses its place in a queue.
  void read(Freshness freshness, ContinuingStoreReader read);

 private:
  struct Wait {
    std::string prefix;
    std::int64_t before = 0;
    OnFirst on_first;
    std::string on;  // the key directly before the client's; empty while unknown
  };
  struct Observer {
    std::string prefix;
    ClientIdentity identity;
    rpc::Reply reply;
    OnValue on_value;
    // The first key, or an empty string if the queue is empty. nullopt while the observer is
    // behind.
    std::optional<std::string> first;
    std::int64_t reported_revision = 0;  // the mod revision of the last reported value
    rpc::Permit permit = nullptr;        // from the end of a wait until the next value
  };
  struct QueueEnd {
    rpc::Status status;
    std::optional<kv::KeyValue> pair;  // nullopt if the queue is empty
    std::int64_t revision = 0;         // the store's revision
  };

  void read_key_before(WaitNumber number);
  void on_key_before(WaitNumber number, const QueueEnd& last);
  // Makes the client wait until `key` is deleted. If `key` is empty, the client waits for no key.
  void wait_for_key(WaitNumber number, Wait& wait, std::string_view key);
  void set_first_key(WaitNumber number, Observer& observer, std::optional<std::string> first);
  void fall_behind(WaitNumber number);
  void read_first_key(WaitNumber number, Freshness freshness);
  void on_first_key(WaitNumber number, const QueueEnd& first);
  QueueEnd read_queue_end(kv::Store& store, const std::string& prefix, kv::SortOrder order,
                          std::int64_t before);
  void read_all_first_keys();
  void on_event(WaitNumber number, const kv::ChangeEvent& event, std::int64_t revision);
  void report(WaitNumber number, const kv::KeyValue& first, std::int64_t revision);
  void retry_reads();

  env::Executor& loop_;
  Backend& backend_;
  std::atomic<std::size_t> count_{0};  // size of `waits_` and `observers_` together
  WaitNumber last_ = 0;
  std::map<WaitNumber, Wait> waits_;
  std::map<WaitNumber, Observer> observers_;
  std::size_t values_in_turn_ = 0;  // how many values were reported in this turn of the loop
  WatchTable affected_;             // finds the waits and observers that a changed key concerns
  std::vector<std::pair<Freshness, ContinuingStoreReader>> refused_;  // reads to repeat
  env::CallbackTimer next_read_;                                      // repeats refused reads
};

}  // namespace quorate::server
