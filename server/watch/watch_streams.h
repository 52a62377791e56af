// WatchStreams: the protocol of the clients' watch streams. It creates and ends watches, and sends
// all responses, so a progress notification never overtakes events.
//
// Clients match responses to their create requests by order. A new watch is confirmed only after a
// read of the store has checked its permission. So refusals wait in the same queue as the watches
// that need such a read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "env/env.h"
#include "server/calls/service_context.h"
#include "server/grpc/async_reply.h"
#include "server/proto/watch.pb.h"
#include "server/watch/event_feed.h"
#include "server/watch/watch_reads.h"
#include "server/watch/watch_set.h"

namespace quorate::server {

class WatchStreams {
 public:
  struct Request {
    WatchStreamId stream = 0;
    ClientIdentity identity;
    std::optional<pb::WatchRequest> message;  // nullopt: the client has closed its sending side
    rpc::Reply reply = {};                    // makes the request count as pending while it waits
  };

  WatchStreams(env::Env& env, const ServiceContext& context, const WatchLimits& limits,
               WatchSet& watches, EventFeed& feed)
      : env_(env), context_(context), limits_(limits), watches_(watches), feed_(feed) {}

  // ---- Streams. Except for contains(), the functions require that the stream exists.

  WatchStreamId open(rpc::Reply reply);
  void handle_request(Request& request);
  // Removes at most `max_watches` watches of a closed stream. If none remain, also removes the
  // stream, and returns true.
  bool remove(WatchStreamId id, std::size_t max_watches);
  void finish(WatchStreamId id, const rpc::Status& why) { streams_.at(id).reply.finish(why); }
  // Finishes all streams, and removes their watches.
  void end_all(const rpc::Status& why);
  [[nodiscard]] bool contains(WatchStreamId id) const { return streams_.contains(id); }
  [[nodiscard]] std::size_t size() const { return streams_.size(); }
  // Returns whether the client must read more before it may receive events.
  [[nodiscard]] bool is_slow(WatchStreamId id) const { return !reply_of(id).has_room(); }
  [[nodiscard]] const rpc::Reply& reply_of(WatchStreamId id) const { return streams_.at(id).reply; }
  // What the blocked watches of a stream wait for. WatchCatchUp sets these flags.
  struct Waits {
    bool for_room = false;
    bool for_permit = false;
  };
  [[nodiscard]] Waits& waits_of(WatchStreamId id) { return streams_.at(id).waits; }
  [[nodiscard]] const std::string& user_of(WatchStreamId id) const {
    return streams_.at(id).identity.user;
  }

  // ---- The queue for reads of the store

  // Adds a watch that has fallen behind.
  void request_snapshot(Watch& watch);
  [[nodiscard]] std::size_t waiting() const { return waiting_.size(); }
  // Returns the input of a read for the first elements of the queue.
  [[nodiscard]] std::vector<WaitingWatch> first_waiting() const;
  // Answers these elements, and starts their watches. If the read has failed, ends all streams.
  void on_snapshot(const WatchSnapshot& snapshot, bool may_be_live);

  // ---- Responses

  [[nodiscard]] WatchFormat format_of(const Watch& watch) const;
  // Sends messages that contain this number of events. If `permit` is null and they need one,
  // sets it. Sends nothing and returns false if they are large, or would have to wait. Requires:
  // the caller has checked is_slow().
  [[nodiscard]] bool send_events(Watch& watch, const std::vector<Bytes>& messages,
                                 std::size_t events, rpc::Permit& permit);
  [[nodiscard]] std::uint64_t events_sent() const { return events_sent_; }
  // Cancels and removes a watch, but not before the client was notified of its creation.
  void cancel(Watch& watch, const std::string& reason);
  void cancel_compacted(Watch& watch, std::int64_t compacted);
  // Sends the progress notifications that are due, and finishes the streams that are done.
  void end_turn(Instant now);
  // Returns the time by which end_turn() must be called again.
  [[nodiscard]] Instant next_notice() const { return watches_.size() == 0 ? kNever : next_notice_; }

  // Asserts that the streams and the queue agree with the watches and their states.
  void check_invariants() const;

 private:
  struct Stream {
    rpc::Reply reply;
    ClientIdentity identity;  // the user who created the newest accepted watch
    std::map<std::int64_t, WatchKey> watches;
    std::int64_t last_id = 0;
    // Set while progress requests wait: the store's revision when the first one arrived.
    std::optional<std::int64_t> progress_wanted;
    std::int64_t last_progress_wanted = 0;  // the same for the last one
    WatchKey delays_progress = 0;  // the watch for which the progress request has last waited
    std::size_t refusals = 0;      // refused requests in `waiting_`
    bool was_cancelled = false;    // the client has canceled a watch
    bool half_closed = false;
    Waits waits;
  };
  // A watch or a refused request that waits for a read of the store.
  struct PendingResponse {
    WatchStreamId stream = 0;
    WatchKey watch = 0;  // 0: the request was refused
    std::string reason;  // why the request was refused
    rpc::Reply reply = {};
  };

  void on_create_request(Stream& stream, Request& request);
  [[nodiscard]] std::optional<std::string> refusal_of(const Stream& stream,
                                                      const pb::WatchCreateRequest& request) const;
  WatchKey create(WatchStreamId id, Stream& stream, const pb::WatchCreateRequest& request);
  bool confirm(Watch& watch, const rpc::Status& permission);
  void refuse(const Stream& stream, const std::string& reason) const;
  void forget(Watch& watch);
  [[nodiscard]] pb::WatchResponse response_of(std::int64_t id) const;
  void respond(const Watch& watch, const pb::WatchResponse& response) const;
  [[nodiscard]] bool may_report_progress(const Watch& watch) const;
  void report_progress(Stream& stream);
  static void finish_if_done(Stream& stream);
  void notify_idle(Instant now);

  env::Env& env_;
  const ServiceContext& context_;
  const WatchLimits& limits_;
  WatchSet& watches_;
  EventFeed& feed_;

  std::map<WatchStreamId, Stream> streams_;
  WatchStreamId last_stream_ = 0;
  std::set<WatchStreamId> changed_streams_;  // they may need a progress response, or have to end
  std::deque<PendingResponse> waiting_;
  Instant next_notice_ = Instant::min();
  std::uint64_t events_sent_ = 0;
};

}  // namespace quorate::server
