// LongReads: an actor that finishes the responses that are too large for the applier.
//
// The index shows the size of a response before any value is read. A large response then waits for
// its permit (server/grpc/message_memory.h). Small ones, such as counts and pages, do not.
//
// An unfinished response pins the index, so that no compaction frees memory. Therefore a read that
// must wait is dropped, and executed again later. A write cannot be repeated, so its response
// expires.
//
// The actor finds the keys and builds ordinary responses. Two thread pools keep the extremes from
// delaying them and each other: one builds large responses, and one answers short reads whose
// values aren't cached, which spend their time waiting for the disk.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <utility>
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
  // Executes the request again, with a permit if it has got one. Null if it has changed the store.
  std::function<void(rpc::Permit)> repeat = nullptr;
  std::function<void()> on_read = [] {};
  rpc::Permit permit = nullptr;
  std::shared_ptr<const rpc::Reply> expiring = nullptr;  // set once the response to a write waits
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
  // ---- These functions are thread-safe
  [[nodiscard]] bool is_short(const LongRead& read) const;
  void answer(const LongRead& read) const;

  // ---- Only for the actor
  void turn();
  void enqueue(LongRead read);
  void begin_next();
  void compare_some();
  void begin(LongRead read);
  std::function<void(rpc::Permit)> put_aside(LongRead read);
  void expire_responses();

  env::Env& env_;
  ServiceContext& context_;
  const LongReadLimits& limits_ = context_.settings.long_reads;
  env::Mailbox<LongRead> mailbox_;
  std::deque<std::deque<LongRead>> new_reads_;  // one queue per connection; they take turns
  std::deque<LongRead> undecided_;
  std::deque<std::pair<Instant, std::weak_ptr<const rpc::Reply>>> expiries_;  // the earliest first
  ActorPool short_readers_{env_, "short reads", limits_.short_readers};
  ActorPool large_readers_{env_, "large reads", limits_.large_readers};
  std::unique_ptr<env::Actor> actor_;
};

}  // namespace quorate::server
