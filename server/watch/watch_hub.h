// WatchHub: manages all open watches of this member. It runs on the event loop.
//
//     created -> catching up (a worker reads history, chunk by chunk) -> live
//                   ^----------- the client reads too slowly -----------'
//
// While a stream is open, the store sends each applied batch to the hub, and the hub sends the
// events of the batch to the live watches.
//
// A new watch first reads history from a snapshot of the store, in chunks of limited size. Then it
// needs the changes since the snapshot. The hub keeps recent batches for a short time, and sends
// them to the watch. If they are not sufficient, the watch reads another snapshot. The worker
// reads and encodes only a few chunks before the hub sends them, however many watches are behind.
//
// If a client reads too slowly, its watch falls behind. The hub then keeps no events for it, but
// only the revision at which the watch continues later. If the hub cannot keep up with the store,
// all watches fall behind. So each watch receives each event once and in order, and the events of
// one revision together.
//
// Watches also fall behind if one batch has too many events for too many watches. They then receive
// it over several turns, so that other work can run in between.
//
// When the auth rules change, all watches pause until their permissions have been checked again. So
// a client never receives changes that were made after it lost its read permission.
//
// The hub sends all responses of a stream, so a progress notification never overtakes events.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/assert.h"
#include "env/env.h"
#include "env/mailbox.h"
#include "env/worker.h"
#include "server/calls/service_context.h"
#include "server/grpc/async_reply.h"
#include "server/proto/watch.pb.h"
#include "server/store/apply_listener.h"
#include "server/store/watch_history.h"
#include "server/watch/recent_values.h"
#include "server/watch/watch_encoding.h"
#include "server/watch/watch_table.h"

namespace quorate::server {

class WatchHub {
 public:
  // A client's stream of watch requests.
  struct Stream {
    rpc::Reply reply;
    ClientIdentity identity;  // the user who created the newest accepted watch
  };
  using StreamId = std::uint64_t;

  // Reads history on `reader`. Requires: `context` and `reader` outlive this object.
  WatchHub(env::Env& env, ServiceContext& context, env::Worker& reader);
  ~WatchHub();
  WatchHub(const WatchHub&) = delete;
  WatchHub& operator=(const WatchHub&) = delete;

  void end_actor() { actor_->end(); }

  // Receives the effects of a batch, and reads the previous values if a watch needs them. Called by
  // the applier.
  void applied(kv::AppliedBatch& applied);
  // Sets the store from which applied() reads previous values. Called by the applier.
  void begin(kv::Store& store);

  // ---- Only from the event loop

  StreamId open(Stream stream);
  // Handles a request of the client. `identity` is the client as identified when the request
  // arrived. If its token is no longer valid, the hub refuses a new watch, but the stream stays
  // open. The hub keeps `reply` while the request waits, so that it counts as pending for its
  // client.
  void handle_request(StreamId stream, ClientIdentity identity, const pb::WatchRequest& request,
                      rpc::Reply reply = {});
  // Called when the client has closed its sending side. The stream ends when it has no watch left.
  void half_close(StreamId stream);
  // Removes the stream of a client that has left.
  void close(StreamId stream);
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
  [[nodiscard]] Sizes sizes() const {
    QUORATE_ASSERT(env_.is_on_loop());
    return {streams_.size(), watches_.size(),
            behind_.size() + waiting_.size() + reading_.size() + blocked_, events_sent_,
            events_pending_.load()};
  }

 private:
  struct Watch {
    StreamId stream = 0;
    std::int64_t id = 0;
    std::string key;
    std::string range_end;
    kv::Revision next;  // the first change that was not sent yet
    bool no_put = false;
    bool no_delete = false;
    bool prev_kv = false;
    bool fragment = false;
    bool notify = false;
    bool live = false;
    bool is_in_table = false;
    bool may_join = false;                  // `recent_` may contain all that the watch lacks
    bool announced = false;                 // the client knows that the watch exists
    std::optional<std::string> end_reason;  // the reason, if the watch ended before `announced`
    std::optional<kv::StoreView> view;
    Instant last_sent;
  };
  using WatchKey = WatchTable::WatchKey;  // unique in the hub
  using Events = std::vector<const kv::ChangeEvent*>;
  static constexpr std::int64_t kNoWatch = -1;  // the id in responses that belong to no watch

  struct OpenStream {
    Stream stream;
    std::map<std::int64_t, WatchKey> watches;
    std::int64_t last_id = 0;
    bool progress_wanted = false;
    WatchKey delays_progress = 0;  // the watch for which the progress request has last waited
    std::size_t refusals = 0;      // refused requests in `waiting_`
    bool was_cancelled = false;    // the client has canceled a watch
    bool half_closed = false;
    std::size_t early_requests = 0;  // its requests in `early_requests_`
    std::set<WatchKey> blocked;      // watches that wait until the client has read more
    Instant slow_since = kNever;     // kNever: the stream is not in `slow_streams_`
  };

  struct Batch {
    std::int64_t before = 0;  // the store's revision before the batch
    std::int64_t revision = 0;
    bool with_previous = false;
    bool auth_changed = false;
    bool replaced = false;
    std::size_t bytes = 0;
    std::vector<kv::ChangeEvent> events;
  };

  // A watch or a refused request that waits for a read of the store. The responses are sent in the
  // order of `waiting_`.
  struct PendingResponse {
    StreamId stream{};
    WatchKey watch{};    // 0: the request was refused
    std::string reason;  // why the request was refused
    rpc::Reply reply = {};
  };
  // A waiting watch for which the applier reads the store.
  struct WaitingWatch {
    ClientIdentity identity;
    std::string first;
    std::string end;
    kv::Revision next;   // the first change that the watch may lack
    rpc::Status status;  // whether the user may read the range
  };

  struct EarlyRequest {
    StreamId id{};
    ClientIdentity identity;
    std::optional<pb::WatchRequest> request;  // nullopt: the client has closed its sending side
    rpc::Reply reply = {};
  };

  // ---- Results of the applier and of the reader

  // The result of a read of the store for waiting watches.
  struct SnapshotResult {
    rpc::Status status;
    kv::StoreView view;
    std::vector<WaitingWatch> waiters;  // for the first elements of `waiting_`, in order
  };
  // The result of a check of the permissions of all watches.
  struct PermissionResult {
    rpc::Status status;
    std::vector<WatchKey> denied;
  };
  // A read of history for a watch.
  struct HistoryRead {
    WatchFormat format;
    kv::StoreView view;
    kv::HistoryRequest request;
    std::size_t max_response_bytes = 0;
  };
  // The chunks for the first watches of `reading_`, in order.
  using HistoryResults = std::vector<Result<EncodedChunk>>;

  // Runs a task on the event loop, after those that were posted before. Thread-safe.
  using Task = std::function<void()>;
  void post(Task task);
  void work();
  // Starts reads of the store, unless the member was too busy a moment ago.
  void send_store_requests();
  bool catch_up_some();
  void check_slow_streams(Instant now);
  void check_changed_streams();
  // Handles the first read of the store after the start. `status` is ok if the store has recovered
  // all changes from before the restart.
  void on_store_ready(const rpc::Status& status);
  void on_snapshot(const SnapshotResult& result);
  void on_permissions_checked(const PermissionResult& checked);
  void on_history_read(const HistoryResults& chunks);
  void send_chunk(WatchKey key, Watch& watch, const Result<EncodedChunk>& chunk);
  void on_batch(Batch& batch);
  void on_large_batch(Batch& batch, std::string_view first, std::string_view last);
  // Called when the hub was so far behind that the store has stopped sending batches.
  void on_batches_skipped();

  void enqueue(EarlyRequest early);
  void wait_for_store();
  void answer(EarlyRequest& early, OpenStream& open);
  void create(StreamId stream, OpenStream& open, const pb::WatchCreateRequest& request);
  // Refuses a request after the responses to earlier requests, because clients match responses to
  // requests by their order.
  void refuse_in_turn(StreamId stream, std::string reason);
  void refuse(OpenStream& open, const std::string& reason);
  void cancel(WatchKey key, std::int64_t compacted, const std::string& reason);
  // Cancels a watch, but not before the client was notified of its creation.
  void end(WatchKey key, const std::string& reason);
  void forget(WatchKey key);
  bool remove_stream(StreamId stream, std::size_t max_watches);
  void request_snapshot(WatchKey key, Watch& watch);
  void read_store_for_waiting();
  SnapshotResult check_waiting(std::vector<WaitingWatch> waiters, const rpc::Status& status,
                               kv::Store* store);
  void start_watch(WatchKey key, const WaitingWatch& waiter, const kv::StoreView& view);
  void pause_live_watches(std::int64_t complete_revision);
  void pause_watches_of(const Batch& batch);
  void make_live(WatchKey key, Watch& watch);
  void remove_from_table(WatchKey key, Watch& watch);
  void block(WatchKey key, Watch& watch);
  void check_permissions();
  void catch_up(WatchKey key, Watch& watch);
  void read_history();
  [[nodiscard]] HistoryRead next_read_of(const Watch& watch) const;
  [[nodiscard]] HistoryResults read_chunks(std::span<const HistoryRead> reads) const;
  bool join(WatchKey key, Watch& watch);
  // Returns the approximate size of an event in memory.
  static std::size_t size_of(const kv::ChangeEvent& event);
  // Returns the events of a batch that each live watch should receive, or nullopt if this would
  // take too long.
  [[nodiscard]] std::optional<std::map<WatchKey, Events>> wanted_of(const Batch& batch) const;
  void deliver(const Batch& batch);
  void send(Watch& watch, const std::vector<Bytes>& answers, std::size_t events);
  [[nodiscard]] WatchFormat format_of(const Watch& watch) const;
  // Returns whether two watches receive the same bytes for the same events.
  static bool have_same_responses(const Watch& one, const Watch& other);
  // Makes all live watches read history, because the hub has not received the next changes.
  void make_all_fall_behind();
  void fall_behind(WatchKey key, Watch& watch, std::int64_t complete_revision);
  void remember(Batch batch);
  void forget_recent();
  [[nodiscard]] bool may_report_progress(const Watch& watch) const;
  void report_progress(OpenStream& open);
  static void finish_if_done(OpenStream& open);
  void notify_idle(Instant now);
  [[nodiscard]] bool is_slow(const Watch& watch) const;
  [[nodiscard]] bool matches(const Watch& watch, const kv::ChangeEvent& event) const;
  pb::WatchResponse response_of(std::int64_t id) const;

  env::Env& env_;
  ServiceContext& context_;
  env::Worker& reader_;
  const WatchLimits& limits_ = context_.limits.watches;
  kv::Store* store_ = nullptr;                         // used only by the applier
  RecentValues recent_values_{limits_.recent_values};  // used only by the applier
  std::atomic<std::int64_t> previous_wanted_{0};
  std::atomic<std::int64_t> reported_revision_{0};  // the last revision that the store has reported
  std::atomic<std::uint64_t> events_pending_{0};
  std::atomic<std::size_t> pending_bytes_{0};  // size of the events in `events_pending_`
  std::atomic<bool> skips_batches_{false};     // no batches are sent until on_batches_skipped()
  std::atomic<bool> is_open_{false};           // a stream is open; otherwise no batches are sent

  env::Mailbox<Task> mailbox_;
  std::vector<Task> tasks_;
  std::int64_t revision_ = 0;  // live watches have received all changes up to this one
  std::deque<Batch> recent_;
  std::size_t recent_bytes_ = 0;
  StreamId last_stream_ = 0;
  std::map<StreamId, OpenStream> streams_;
  std::deque<StreamId> closed_streams_;  // their watches are not all removed yet
  std::set<StreamId> changed_streams_;   // they may need a progress response, or may have to end
  std::multimap<Instant, StreamId> slow_streams_;  // by the time of their next check
  std::size_t blocked_ = 0;                        // the blocked watches of all streams
  std::uint64_t events_sent_ = 0;
  bool is_store_ready_ = false;              // the store was read successfully since the start
  bool is_checking_store_ = false;           // the first read of the store is running
  std::deque<EarlyRequest> early_requests_;  // requests that arrived before the store was ready
  std::size_t closed_early_requests_ = 0;    // those of them whose stream was removed
  WatchKey last_key_ = 0;
  std::map<WatchKey, Watch> watches_;
  std::size_t key_bytes_ = 0;            // of all watches
  WatchTable table_;                     // all live watches, and some that were live
  std::deque<WatchKey> behind_;          // watches that can read history now
  std::deque<WatchKey> reading_;         // watches that wait for a chunk of history
  bool is_reading_history_ = false;      // the worker reads chunks for the first of them
  std::deque<PendingResponse> waiting_;  // requests that wait for a read of the store
  bool is_reading_store_ = false;        // a read of the store for `waiting_` is running
  // The earliest time of the next read of the store. Set when the member was too busy.
  Instant next_store_read_ = Instant::min();
  bool rules_changed_ = false;     // the auth rules have changed, and permissions must be checked
  std::size_t rules_unknown_ = 0;  // number of running checks of permissions
  Instant next_notice_ = Instant::min();
  std::unique_ptr<env::Actor> actor_;
};

}  // namespace quorate::server
