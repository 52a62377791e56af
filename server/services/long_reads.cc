#include "server/services/long_reads.h"

#include <algorithm>
#include <utility>

#include "server/api/range_encoding.h"
#include "server/store/range_read.h"
#include "server/store/txn_read.h"

namespace quorate::server {
namespace {

// The response to a write waits for at most this many stall timeouts.
constexpr int kTimeoutsUntilExpiry = 4;

// Finds the keys of all ranges. Returns false if the call has ended.
bool find_keys(const LongRead& read) {
  const std::size_t limit = read.reply.max_message_bytes();
  std::size_t bytes = 0;
  for (kv::RangeReader* reader : kv::unread_ranges(read.outcome.response)) {
    while (!reader->has_found_all()) {
      if (read.reply.over()) {
        return false;
      }
      reader->find();
    }
    bytes += max_encoded_size(*reader);
    if (bytes > limit) {
      read.reply.finish(rpc::answer_too_large(limit));
      return false;
    }
  }
  return true;
}

}  // namespace

LongReads::LongReads(env::Env& env, ServiceContext& context)
    : env_(env), context_(context), actor_(env.start_long_actor("reads", [this] { turn(); })) {}

void LongReads::end_actor() {
  short_readers_.end();
  large_readers_.end();
  actor_->end();
}

void LongReads::add(LongRead read) {
  if (!is_short(read)) {
    mailbox_.put(std::move(read), *actor_);
    return;
  }
  short_readers_.run([this, read = std::move(read)]() mutable {
    if (read.reply.over() || !read.reply.has_room() ||
        !read.reply.try_reserve(max_encoded_size(read.outcome.response), read.permit)) {
      mailbox_.put(std::move(read), *actor_);
    } else if (find_keys(read)) {
      answer(read);
    }
  });
}

// Returns whether the unread pairs would fit into the applier's budget, or are only one pair.
bool LongReads::is_short(const LongRead& read) const {
  const kv::StoreOutcome& outcome = read.outcome;
  std::size_t pairs = 0;
  for (const kv::RangeReader* reader : kv::unread_ranges(outcome.response)) {
    if (!reader->has_found_all()) {
      return false;
    }
    pairs += reader->unread_pairs();
  }
  const kv::ReadBudget& budget = context_.settings.store.read_budget;
  const std::size_t bytes = max_encoded_size(outcome.response);
  return pairs > 0 && !read.reply.memory().is_large(bytes) &&
         (pairs == 1 || (pairs <= budget.values && bytes <= budget.bytes));
}

void LongReads::turn() {
  std::vector<LongRead> incoming;
  mailbox_.take(incoming);
  for (LongRead& read : incoming) {
    if (read.outcome.undecided) {
      undecided_.push_back(std::move(read));
    } else {
      enqueue(std::move(read));
    }
  }
  if (!undecided_.empty()) {
    compare_some();
    actor_->wake();
  }
  if (!new_reads_.empty()) {
    begin_next();
    actor_->wake();
  }
  expire_responses();
}

void LongReads::enqueue(LongRead read) {
  const auto own = std::ranges::find(new_reads_, read.reply.connection(), [](const auto& queue) {
    return queue.front().reply.connection();
  });
  (own != new_reads_.end() ? *own : new_reads_.emplace_back()).push_back(std::move(read));
}

void LongReads::begin_next() {
  std::deque<LongRead> queue = std::move(new_reads_.front());
  new_reads_.pop_front();
  begin(std::move(queue.front()));
  queue.pop_front();
  if (!queue.empty()) {
    new_reads_.push_back(std::move(queue));
  }
}

// Does one step of one transaction. So costly comparisons hardly delay cheaper ones, or ranges.
void LongReads::compare_some() {
  LongRead read = std::move(undecided_.front());
  undecided_.pop_front();
  if (read.reply.over()) {
    return;
  }
  kv::TxnReader& reader = *read.outcome.undecided;
  if (const auto compared = reader.step(*read.outcome.view, limits_.piece_bytes); !compared) {
    read.reply.finish(context_.backend.report_store_failure(compared.error()));
    return;
  }
  if (!reader.is_decided()) {
    // Only the first few take turns, because each begun comparison holds a copy of a stored key.
    const std::size_t turn = std::min(undecided_.size(), limits_.interleaved_comparisons);
    undecided_.insert(undecided_.begin() + static_cast<std::ptrdiff_t>(turn), std::move(read));
    return;
  }
  read.outcome = reader.outcome(read.outcome.view);
  if (read.outcome.ok()) {
    enqueue(std::move(read));
  } else {
    read.reply.finish(status_of(read.outcome.refusal));
  }
}

// Answers the call, or lets it wait until its client has room, or until it has a permit.
void LongReads::begin(LongRead read) {
  const rpc::Reply reply = read.reply;
  if (reply.over()) {
    return;
  }
  if (!read.permit && !reply.has_room()) {
    reply.when_room(std::bind_front(put_aside(std::move(read)), nullptr));
    return;
  }
  std::vector<std::pair<kv::RangeReader*, kv::RangeReader>> initial_states;
  for (kv::RangeReader* reader : kv::unread_ranges(read.outcome.response)) {
    initial_states.emplace_back(reader, *reader);
  }
  if (!find_keys(read)) {
    return;
  }
  const std::size_t bytes = max_encoded_size(read.outcome.response);
  if (reply.try_reserve(bytes, read.permit)) {
    if (reply.memory().is_large(bytes)) {  // the permits bound the queue of this pool
      large_readers_.run([this, read = std::move(read)] { answer(read); });
    } else {
      answer(read);
    }
    return;
  }
  // A waiting write forgets its keys, because many such lists would exhaust the memory.
  for (auto& [reader, initial] : initial_states) {
    *reader = std::move(initial);
  }
  reply.reserve(bytes, put_aside(std::move(read)));
}

// Returns the function that continues the call after a wait.
std::function<void(rpc::Permit)> LongReads::put_aside(LongRead read) {
  if (read.repeat) {
    return std::move(read.repeat);
  }
  if (!read.expiring) {
    // The write has been applied, so it must not hold up further writes. But it still holds a view,
    // so very many of them must.
    constexpr std::size_t kMaxUncountedWrites = 1000;
    if (expiries_.size() < kMaxUncountedWrites) {
      read.reply.release_ticket();
    }
    read.expiring = std::make_shared<const rpc::Reply>(read.reply);
    const Duration stall_timeout = read.reply.memory().limits().stall_timeout;
    expiries_.emplace_back(env_.now() + kTimeoutsUntilExpiry * stall_timeout, read.expiring);
  }
  return [this, read = std::move(read)](rpc::Permit permit) {
    LongRead resumed = read;
    resumed.permit = std::move(permit);
    mailbox_.put(std::move(resumed), *actor_);
  };
}

void LongReads::expire_responses() {
  for (; !expiries_.empty(); expiries_.pop_front()) {
    const auto& [time, expiring] = expiries_.front();
    const auto reply = expiring.lock();
    if (reply && env_.now() < time) {
      actor_->alarm(time);
      return;
    }
    if (reply) {
      reply->finish(rpc::response_expired());
    }
  }
}

// Reads the unread pairs, and ends the call. Requires: the keys are found.
void LongReads::answer(const LongRead& read) const {
  if (read.reply.over()) {
    return;
  }
  const std::size_t capacity = max_encoded_size(read.outcome.response);
  if (capacity > read.reply.memory().limits().large_memory) {
    env_.release_memory();  // the allocator may still hold the previous huge response
  }
  BytesBuilder buffer{capacity};
  pb::ResponseHeader header;
  context_.fill(header, read.outcome.revision);
  if (const auto encoded = encode_read(header, read.outcome, limits_.piece_bytes, buffer);
      !encoded) {
    read.reply.finish(context_.backend.report_store_failure(encoded.error()));
    return;
  }
  read.on_read();
  read.reply.send(buffer.finish(), read.permit);
  read.reply.finish({});
}

}  // namespace quorate::server
