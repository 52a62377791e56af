// WatchHub: the actor that runs all watches of this member, on the event loop. It gives its parts
// their turns, and passes all messages between them and other actors.
//
//     other actors                   event loop
//     EventFeed ------- batches ---> LiveDelivery --+
//     watch_reads.h --- chunks ----> WatchCatchUp --+--> WatchStreams <--> clients
//                 `---- snapshots ------------------+
//
// The three parts on the event loop share a WatchSet. Read watch_set.h first, which shows the
// states of a watch.
//
// If previous values of a batch are not cached, a pool of threads reads them, for several batches
// at a time. All later messages of other actors wait behind such a batch, so they keep their order.
//
// When the auth rules change, all watches pause until the hub has checked their permissions again.
// So a client never receives changes that were made after it lost its read permission.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "env/worker.h"
#include "runtime/workers/actor_pool.h"
#include "server/calls/service_context.h"
#include "server/watch/early_requests.h"
#include "server/watch/event_feed.h"
#include "server/watch/live_delivery.h"
#include "server/watch/watch_catch_up.h"
#include "server/watch/watch_set.h"
#include "server/watch/watch_streams.h"

namespace quorate::server {

class WatchHub {
 public:
  // Reads history on `reader`. Requires: `context` and `reader` outlive this object.
  WatchHub(env::Env& env, ServiceContext& context, env::Worker& reader);
  ~WatchHub();
  WatchHub(const WatchHub&) = delete;
  WatchHub& operator=(const WatchHub&) = delete;

  void end_actor();

  // ---- Only from the applier. These functions use only the EventFeed, the pool and the mailbox.

  void begin(kv::Store& store) { feed_.begin(store); }
  void applied(kv::AppliedBatch& applied);

  // ---- Only from the event loop

  WatchStreamId open(rpc::Reply reply);
  // Handles a request of the client. `identity` is the client as identified when the request
  // arrived. If its token is no longer valid, the hub refuses a new watch, but the stream stays
  // open. The hub keeps `reply` while the request waits, so that it counts as pending for its
  // client.
  void handle_request(WatchStreamId stream, ClientIdentity identity,
                      const pb::WatchRequest& request, rpc::Reply reply = {});
  // Called when the client has closed its sending side. The stream ends when it has no watch left.
  void half_close(WatchStreamId stream);
  // Removes the stream of a client that has left. This must be the last call for the stream.
  void close(WatchStreamId stream);
  // Ends all streams, because this member stops, has had no leader for too long, or cannot read its
  // store. Clients then continue their watches on another member. If only the watches were
  // canceled, clients would not change to another member.
  void end_all(const rpc::Status& why);
  struct Sizes {
    std::size_t streams = 0;
    std::size_t watches = 0;
    std::size_t behind = 0;     // watches that are not live
    std::uint64_t events = 0;   // events sent so far, counted for each watch
    std::uint64_t pending = 0;  // events received from the store, but not sent yet
  };
  [[nodiscard]] Sizes sizes() const;

 private:
  // Records whether the store contains all changes from before the restart. The state is kReady
  // only when all early requests have been handled, so that no new request overtakes them.
  enum class StoreState : std::uint8_t { kUnknown, kChecking, kReady };
  struct Task {
    std::function<void()> run;
    std::shared_ptr<const std::atomic<bool>> is_ready;  // null if the task waits for nothing
  };

  // Runs a task on the event loop, after those that were posted before. Thread-safe.
  void post(std::function<void()> task);
  void work();
  bool run_tasks();
  void check_invariants();
  void on_feed(EventFeed::Item& item);
  void enqueue(WatchStreams::Request request);
  bool remove_stream(WatchStreamId stream, std::size_t max_watches);

  // ---- Requests to other actors, and their results
  void wait_for_store();
  void on_store_ready(const rpc::Status& status);
  void read_history();
  void request_snapshot();
  void on_snapshot(const WatchSnapshot& snapshot);
  void check_permissions();
  void on_permissions_checked(const rpc::Status& status, const std::vector<WatchKey>& denied);
  [[nodiscard]] bool knows_permissions() const {
    return !rules_changed_ && permission_checks_ == 0;
  }

  env::Env& env_;
  Backend& backend_;
  env::Worker& reader_;
  const WatchLimits& limits_;

  EventFeed feed_{env_, limits_};
  WatchSet watches_;
  WatchStreams streams_;
  LiveDelivery live_{limits_, watches_, streams_, feed_};
  WatchCatchUp catch_up_;
  EarlyRequests early_requests_;

  std::deque<WatchStreamId> closed_streams_;  // their watches are not all removed yet
  StoreState store_state_ = StoreState::kUnknown;
  bool is_taking_snapshot_ = false;
  bool rules_changed_ = false;         // the auth rules may have changed since the last check began
  std::size_t permission_checks_ = 0;  // the number of running checks
  // The earliest time of the next read of the store. Set when the member was too busy.
  Instant next_store_read_ = Instant::min();

  env::Mailbox<Task> mailbox_;
  std::vector<Task> arrived_;
  std::deque<Task> tasks_;
  std::unique_ptr<env::Actor> actor_;
  ActorPool previous_readers_{env_, "previous", limits_.previous_readers};
};

}  // namespace quorate::server
