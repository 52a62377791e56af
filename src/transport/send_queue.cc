#include "transport/send_queue.h"

#include <algorithm>
#include <span>
#include <utility>

namespace quorate::net {
namespace {

constexpr std::size_t kBlock = std::size_t{64} << 10U;
// Frames up to this size are copied, which is cheaper than sharing their memory.
constexpr std::size_t kSmallFrame = 4096;

}  // namespace

bool SendQueue::add(FrameType type, bool skippable, FrameBody body) {
  if (bytes_ + kFrameHead + body.size() > limit_ && !empty()) {
    return false;
  }
  push(type, skippable, body);
  return true;
}

std::size_t SendQueue::add_dropping_oldest(FrameType type, bool skippable, FrameBody body) {
  std::size_t dropped = 0;
  for (; bytes_ + kFrameHead + body.size() > limit_ && !empty(); ++dropped) {
    drop_oldest();
  }
  push(type, skippable, body);
  return dropped;
}

void SendQueue::push(FrameType type, bool skippable, FrameBody body) {
  const std::size_t size = kFrameHead + body.size();
  if (frames_.empty()) {
    copied_.recycle();
  }
  if (copied_.room() < kSmallFrame) {
    copied_ = BytesBuilder{kBlock};
  }
  if (size <= kSmallFrame) {
    const std::span<std::byte> frame = copied_.extend(size);
    std::byte* next = frame.data() + kFrameHead;
    for (const Bytes& part : body.parts()) {
      next = std::ranges::copy(part.span(), next).out;
    }
    seal_frame(frame, type, skippable);
    pieces_.push_back(copied_.take());
    frames_.push_back({1, size});
  } else {
    const auto head = frame_head(type, skippable, body);
    copied_.append({head.data(), head.size()});
    pieces_.push_back(copied_.take());
    for (const Bytes& part : body.parts()) {
      pieces_.push_back(part);
    }
    frames_.push_back({static_cast<std::uint32_t>(1 + body.parts().size()), size});
  }
  bytes_ += size;
}

void SendQueue::drop_oldest() {
  const Waiting oldest = frames_.front();
  frames_.pop_front();
  for (std::uint32_t i = 0; i < oldest.pieces; ++i) {
    pieces_.pop_front();
  }
  bytes_ -= oldest.bytes;
}

void SendQueue::take(std::size_t max_bytes, std::vector<Bytes>& into) {
  std::size_t taken = 0;
  while (!frames_.empty() && taken < max_bytes) {
    const Waiting frame = frames_.front();
    frames_.pop_front();
    for (std::uint32_t i = 0; i < frame.pieces; ++i) {
      if (into.empty() || !into.back().append_adjacent(pieces_.front())) {
        into.push_back(std::move(pieces_.front()));
      }
      pieces_.pop_front();
    }
    bytes_ -= frame.bytes;
    taken += frame.bytes;
  }
}

void SendQueue::clear() {
  frames_.clear();
  pieces_.clear();
  bytes_ = 0;
  copied_ = BytesBuilder{};
}

}  // namespace quorate::net
