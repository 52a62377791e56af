#include "server/read/long_reads.h"

#include <algorithm>
#include <utility>

#include "server/api/range_encoding.h"
#include "server/store/range_read.h"
#include "server/store/txn_read.h"

namespace quorate::server {
namespace {

// How often the actor looks for large responses that their clients have received.
constexpr Duration kSentCheckInterval = std::chrono::milliseconds{10};
constexpr Duration kStalledCheckInterval = std::chrono::seconds{1};  // if all clients are stalled

}  // namespace

LongReads::LongReads(env::Env& env, ServiceContext& context)
    : env_(env), context_(context), actor_(env.start_long_actor("reads", [this] { turn(); })) {}

void LongReads::end_actor() {
  short_readers_.end();
  actor_->end();
}

void LongReads::add(LongRead read) {
  if (!is_short(read.outcome)) {
    mailbox_.put(std::move(read), *actor_);
    return;
  }
  short_readers_.run([this, read = std::move(read)]() mutable {
    if (read.reply.over() || !read.reply.has_room()) {
      mailbox_.put(std::move(read), *actor_);
    } else if (find_keys(read)) {
      BytesBuilder buffer{max_encoded_size(read.outcome.response)};
      answer(read, buffer);
    }
  });
}

// Returns whether the unread pairs would fit into the applier's budget, or are only one pair.
bool LongReads::is_short(const kv::StoreOutcome& outcome) const {
  std::size_t pairs = 0;
  for (const kv::RangeReader* reader : kv::unread_ranges(outcome.response)) {
    if (!reader->has_found_all()) {
      return false;
    }
    pairs += reader->unread_pairs();
  }
  const kv::ReadBudget& budget = context_.settings.store.read_budget;
  const std::size_t bytes = max_encoded_size(outcome.response);
  return pairs > 0 && bytes <= limits_.small_response &&
         (pairs == 1 || (pairs <= budget.values && bytes <= budget.bytes));
}

void LongReads::turn() {
  std::vector<LongRead> incoming;
  mailbox_.take(incoming);
  for (LongRead& read : incoming) {
    auto& queue = read.outcome.undecided ? undecided_ : new_reads_;
    queue.push_back(std::move(read));
  }
  if (!undecided_.empty()) {
    compare_some();
    actor_->wake();
  }
  free_sent_responses();
  check_blocked();
  if (!new_reads_.empty()) {
    begin(std::move(new_reads_.front()));
    new_reads_.pop_front();
    actor_->wake();
  }
  std::erase_if(waiting_, [this](const WaitingRead& each) { return !client_is_ready(each.read); });
  if (!waiting_.empty() && try_reserve(waiting_.front())) {
    if (find_keys(waiting_.front().read)) {
      send_large_response(waiting_.front());
    }
    waiting_.pop_front();
    actor_->wake();
  }
  const Instant now = env_.now();
  const bool is_sending = std::ranges::any_of(
      sent_, [now](const SentResponse& each) { return !each.reservation->is_stalled(now); });
  if (is_sending || !waiting_.empty() || !blocked_.empty()) {
    actor_->alarm(now + kSentCheckInterval);
  } else {
    actor_->alarm(sent_.empty() ? kNever : now + kStalledCheckInterval);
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
    const std::size_t turn = std::min(undecided_.size(), limits_.waiting_reads);
    undecided_.insert(undecided_.begin() + static_cast<std::ptrdiff_t>(turn), std::move(read));
    return;
  }
  read.outcome = reader.outcome(read.outcome.view);
  if (read.outcome.ok()) {
    new_reads_.push_back(std::move(read));
  } else {
    read.reply.finish(status_of(read.outcome.refusal));
  }
}

// Returns false if the client has left, or must first receive its earlier responses. In the second
// case, a read is executed again later, so that it holds no view in the meantime. A write cannot be
// executed again, so it waits with its view.
bool LongReads::client_is_ready(const LongRead& read) {
  if (read.reply.over()) {
    return false;
  }
  if (read.reply.has_room()) {
    return true;
  }
  if (read.repeat) {
    read.reply.when_room(read.repeat);
  } else {
    blocked_.push_back({read, env_.now() + limits_.stall});
  }
  return false;
}

// Continues the blocked responses. They have a deadline, because their views keep compacted changes
// on the disk. After a timeout, clients know that their write may have been executed.
void LongReads::check_blocked() {
  const Instant now = env_.now();
  if (now < next_blocked_check_) {
    return;
  }
  for (BlockedRead& each : std::exchange(blocked_, {})) {
    if (each.read.reply.over() || each.read.reply.has_room()) {
      begin(std::move(each.read));
    } else if (now >= each.deadline) {
      each.read.reply.finish(status_of(fault::kTimedOut));
    } else {
      blocked_.push_back(std::move(each));
    }
  }
  next_blocked_check_ = env_.now() + kSentCheckInterval;
}

// Answers the call, or lets it wait. A waiting read forgets the keys that it has found, because the
// lists of many reads would exhaust the memory, too.
void LongReads::begin(LongRead read) {
  std::vector<std::pair<kv::RangeReader*, kv::RangeReader>> initial_states;
  for (kv::RangeReader* reader : kv::unread_ranges(read.outcome.response)) {
    initial_states.emplace_back(reader, *reader);
  }
  if (!client_is_ready(read) || !find_keys(read)) {
    return;
  }
  const std::size_t bytes = max_encoded_size(read.outcome.response);
  if (bytes <= limits_.small_response) {
    BytesBuilder buffer{bytes};
    answer(read, buffer);
    return;
  }
  WaitingRead large{std::move(read), bytes};
  if (waiting_.empty() && try_reserve(large)) {
    send_large_response(large);
  } else if (large.read.repeat && waiting_.size() >= limits_.waiting_reads) {
    large.read.reply.finish(status_of(fault::kTooManyRequests));
  } else {
    for (auto& [reader, initial] : initial_states) {
      *reader = std::move(initial);
    }
    waiting_.push_back(std::move(large));
  }
}

// Finds the keys of all ranges. Returns false if the call has ended.
bool LongReads::find_keys(const LongRead& read) const {
  std::size_t bytes = 0;
  for (kv::RangeReader* reader : kv::unread_ranges(read.outcome.response)) {
    while (!reader->has_found_all()) {
      if (read.reply.over()) {
        return false;
      }
      reader->find();
    }
    bytes += max_encoded_size(*reader);
    if (bytes > read.reply.max_message_bytes()) {
      read.reply.finish(rpc::answer_too_large(read.reply.max_message_bytes()));
      return false;
    }
  }
  return true;
}

bool LongReads::try_reserve(WaitingRead& waiting) {
  if (!waiting.reservation) {
    waiting.reservation =
        std::make_unique<Reservation>(context_.response_memory, waiting.response_bytes);
  }
  return waiting.reservation->try_acquire(env_.now());
}

// Reads the unread pairs, and ends the call. Requires: `buffer` has room for the response.
void LongReads::answer(const LongRead& read, BytesBuilder& buffer) const {
  pb::ResponseHeader header;
  context_.fill(header, read.outcome.revision);
  if (const auto encoded = encode_read(header, read.outcome, limits_.piece_bytes, buffer);
      !encoded) {
    read.reply.finish(context_.backend.report_store_failure(encoded.error()));
    return;
  }
  read.on_read();
  read.reply.send(buffer.take());
  read.reply.finish({});
}

// Answers the call. Requires: its keys are found, and its reservation is granted.
void LongReads::send_large_response(WaitingRead& waiting) {
  const LongRead& read = waiting.read;
  const std::size_t capacity = max_encoded_size(read.outcome.response);
  if (capacity > waiting.reservation->max_bytes(env_.now())) {
    // "Too many requests" would tell the client that its write was not executed.
    read.reply.finish(status_of(read.repeat ? fault::kTooManyRequests : fault::kTimedOut));
    return;
  }
  if (capacity > limits_.memory) {
    env_.release_memory();  // the allocator may still hold the large revision of a watch
  }
  BytesBuilder buffer{capacity};
  answer(read, buffer);
  waiting.reservation->begin_sending(capacity, env_.now());
  sent_.push_back({std::move(waiting.reservation), read.reply, std::move(buffer), capacity});
}

// Freeing a large buffer takes milliseconds, so this actor does it instead of the event loop.
void LongReads::free_sent_responses() {
  for (SentResponse& each : std::exchange(sent_, {})) {
    each.buffer.recycle();  // empties the buffer if the connection no longer refers to it
    if (each.buffer.room() == each.capacity) {
      each.buffer = {};
      freed_bytes_ += std::exchange(each.capacity, 0);
    }
    const std::size_t unsent = each.reply.unsent_bytes();  // a copy as JSON outlives the buffer
    if (each.capacity > 0 || unsent > 0) {
      each.reservation->record_unsent(unsent, env_.now());
      sent_.push_back(std::move(each));
    }
  }
  // The allocator keeps freed memory for a while, and the next response may not fit into it.
  if (freed_bytes_ > limits_.max_memory / 4) {
    env_.release_memory();
    freed_bytes_ = 0;
  }
}

}  // namespace quorate::server
