// LongReads: an actor that finishes the responses that are too large for the applier.
//
// The index shows the size of a response before any value is read. If the large responses that
// clients are still receiving leave no room for it, the read waits (response_memory.h). Small
// responses, such as counts and pages, do not wait for memory.
//
// The applier also passes on short reads whose values are not cached. They spend their time waiting
// for the disk, so a pool of threads answers several of them at a time, beside the long ones.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "runtime/workers/actor_pool.h"
#include "server/calls/service_context.h"
#include "server/store/response.h"

namespace quorate::server {

struct LongRead {
  kv::StoreOutcome outcome;  // usually with unread ranges, or undecided
  rpc::Reply reply;
  // Executes the request again. Null if it has changed the store, so that it must be answered.
  std::function<void()> repeat = nullptr;
  std::function<void()> on_read = [] {};
};

class LongReads {
 public:
  LongReads(env::Env& env, ServiceContext& context);
  ~LongReads() { end_actor(); }
  LongReads(const LongReads&) = delete;
  LongReads& operator=(const LongReads&) = delete;

  void end_actor();
  // Reads the rest of the response, and answers the call. Thread-safe.
  void add(LongRead read);

 private:
  // A large response that the client is receiving.
  struct SentResponse {
    std::unique_ptr<Reservation> reservation;
    rpc::Reply reply;
    BytesBuilder buffer;
    std::size_t capacity = 0;  // 0 when the buffer is freed
  };

  // A read that waits for memory.
  struct WaitingRead {
    LongRead read;
    std::size_t response_bytes = 0;
    // Only the first read has a reservation, so that reads and watches take turns.
    std::unique_ptr<Reservation> reservation = nullptr;
  };

  // The response to a write whose client has no room for it yet.
  struct BlockedRead {
    LongRead read;
    Instant deadline;
  };

  // ---- These functions are thread-safe
  [[nodiscard]] bool is_short(const kv::StoreOutcome& outcome) const;
  [[nodiscard]] bool find_keys(const LongRead& read) const;
  void answer(const LongRead& read, BytesBuilder& buffer) const;

  // ---- Only for the actor
  void turn();
  [[nodiscard]] bool client_is_ready(const LongRead& read);
  void check_blocked();
  void compare_some();
  void begin(LongRead read);
  [[nodiscard]] bool try_reserve(WaitingRead& waiting);
  void send_large_response(WaitingRead& waiting);
  void free_sent_responses();

  env::Env& env_;
  ServiceContext& context_;
  const LongReadLimits& limits_ = context_.settings.long_reads;
  env::Mailbox<LongRead> mailbox_;
  std::deque<LongRead> new_reads_;
  std::deque<LongRead> undecided_;
  std::deque<WaitingRead> waiting_;
  std::vector<BlockedRead> blocked_;
  Instant next_blocked_check_ = Instant::min();
  std::vector<SentResponse> sent_;
  std::size_t freed_bytes_ = 0;  // that the allocator may still hold
  ActorPool short_readers_{env_, "short reads", limits_.short_readers};
  std::unique_ptr<env::Actor> actor_;
};

}  // namespace quorate::server
