// SendQueue: a queue of frames for one connection. Its size in bytes is limited.
//
// Small frames are copied into one memory block, so that many of them leave as one piece. The body
// of a large frame is shared without copying.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/ring.h"
#include "quorate/raft/bytes.h"
#include "transport/frame.h"

namespace quorate::net {

class SendQueue {
 public:
  explicit SendQueue(std::size_t limit) : limit_(limit) {}

  // Adds a frame. Returns false if the queue would exceed its limit. An empty queue accepts any
  // frame.
  bool add(FrameType type, bool skippable, FrameBody body);
  // Adds a frame, and drops the oldest frames if there is no room. Returns the number of dropped
  // frames.
  std::size_t add_dropping_oldest(FrameType type, bool skippable, FrameBody body);

  // Moves frames into `into` until their size reaches `max_bytes`. Frames are not split.
  void take(std::size_t max_bytes, std::vector<Bytes>& into);
  void clear();

  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  [[nodiscard]] bool empty() const { return frames_.empty(); }

 private:
  struct Waiting {
    std::uint32_t pieces = 0;
    std::size_t bytes = 0;
  };

  void push(FrameType type, bool skippable, FrameBody body);
  void drop_oldest();

  std::size_t limit_;
  std::size_t bytes_ = 0;
  Ring<Waiting> frames_;
  Ring<Bytes> pieces_;
  BytesBuilder copied_;  // the memory block for small frames, and for the heads of large ones
};

}  // namespace quorate::net
