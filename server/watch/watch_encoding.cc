#include "server/watch/watch_encoding.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include <absl/container/inlined_vector.h>
#include "server/api/pair_encoding.h"
#include "server/grpc/typed_handlers.h"

namespace quorate::server {
namespace {

// Before a larger response is built, the allocator returns its freed memory to Linux. It may still
// hold the responses of other watches, and often cannot reuse their memory for this one.
constexpr std::size_t kHugeResponseBytes = std::size_t{8} << 20U;

// EventEncoder: receives all events twice, in the same order. plan() divides them into messages and
// learns their sizes, so that write() needs neither a growing buffer nor an object for each event.
class EventEncoder {
 public:
  EventEncoder(WatchFormat format, const WatchLimits& limits)
      : format_(std::move(format)), limits_(limits) {}

  // Returns an upper bound for the size of the event's response so far.
  std::size_t plan(const kv::ChangeEvent& event) {
    const std::size_t bytes =
        max_size_of(event.kv) + (has_previous(event) ? max_size_of(*event.previous) : 0);
    const bool begins_revision =
        std::exchange(revision_, event.revision.main) != event.revision.main;
    if (plans_.empty() || (begins_revision && response_bytes_ > limits_.response_bytes)) {
      response_bytes_ = 0;
      plans_.push_back({});
    } else if (format_.fragment && plans_.back().bytes + bytes > limits_.fragment_bytes) {
      plans_.back().is_continued = true;
      plans_.push_back({});
    }
    ++plans_.back().events;
    plans_.back().bytes += bytes;
    response_bytes_ += bytes;
    return kMaxHeadBytes + response_bytes_;
  }

  void write(const kv::ChangeEvent& event) {
    MessagePlan& plan = plans_.at(messages_.size());
    if (out_.size() == 0) {
      format_.head.set_fragment(plan.is_continued);
      out_ = BytesBuilder{format_.head.ByteSizeLong() + plan.bytes};
      rpc::append_encoded(format_.head, out_);
    }
    append_event(etcdserverpb::WatchResponse::kEventsFieldNumber, event, format_.prev_kv, out_);
    if (--plan.events == 0) {
      messages_.push_back(std::exchange(out_, {}).finish());
    }
  }

  std::vector<Bytes> take_messages() { return std::move(messages_); }

 private:
  static constexpr std::size_t kMaxHeadBytes = 64;

  struct MessagePlan {
    std::size_t events;
    std::size_t bytes;
    bool is_continued;  // the next message is another fragment of the same response
  };

  static std::size_t max_size_of(const kv::KeyValue& pair) {
    constexpr std::size_t kNumbersAndTags = 72;  // including those of the event
    return kNumbersAndTags + pair.key.size() + pair.value.size();
  }
  [[nodiscard]] bool has_previous(const kv::ChangeEvent& event) const {
    return format_.prev_kv && event.previous;
  }

  WatchFormat format_;
  const WatchLimits& limits_;
  absl::InlinedVector<MessagePlan, 1> plans_;
  std::int64_t revision_ = 0;  // of the last planned event
  std::size_t response_bytes_ = 0;
  BytesBuilder out_;
  std::vector<Bytes> messages_;
};

}  // namespace

std::vector<Bytes> encode_events(WatchFormat format, const WatchLimits& limits,
                                 std::span<const kv::ChangeEvent* const> events) {
  EventEncoder encoder{std::move(format), limits};
  for (const kv::ChangeEvent* event : events) {
    encoder.plan(*event);
  }
  for (const kv::ChangeEvent* event : events) {
    encoder.write(*event);
  }
  return encoder.take_messages();
}

std::size_t EncodedChunk::bytes() const {
  std::size_t sum = 0;
  for (const Bytes& message : messages) {
    sum += message.size();
  }
  return sum;
}

Result<EncodedChunk> encode_history(env::Env& env, WatchFormat format, const WatchLimits& limits,
                                    const kv::StoreView& view, const kv::HistoryRequest& request,
                                    std::size_t max_response_bytes) {
  const auto chunk = kv::read_history(view, request);
  QUORATE_RETURN_IF_ERROR(chunk);
  EncodedChunk encoded{chunk->compacted, chunk->next, chunk->done};
  EventEncoder encoder{std::move(format), limits};
  std::size_t largest = 0;
  const auto plan = [&](const kv::ChangeEvent& event) {
    largest = std::max(largest, encoder.plan(event));
    return largest <= max_response_bytes;
  };
  const auto write = [&](const kv::ChangeEvent& event) {
    encoder.write(event);
    ++encoded.events;
    return true;
  };
  QUORATE_RETURN_IF_ERROR(kv::visit_events(view, request, *chunk, plan));
  encoded.largest_response = largest;
  encoded.is_too_large = largest > max_response_bytes;
  if (!encoded.is_too_large) {
    if (largest > kHugeResponseBytes) {
      env.release_memory();
    }
    QUORATE_RETURN_IF_ERROR(kv::visit_events(view, request, *chunk, write));
    encoded.messages = encoder.take_messages();
  }
  return encoded;
}

}  // namespace quorate::server
