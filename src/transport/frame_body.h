// FrameBody: a view of the parts that together form the body of a frame. Large parts reach the
// socket without a copy, so the frames for all peers can refer to the same entries.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "quorate/raft/bytes.h"

namespace quorate::net {

class FrameBody {
 public:
  // The argument must outlive the view.
  FrameBody(const Bytes& whole) : parts_(&whole, 1) {}  // NOLINT(google-explicit-constructor)
  // NOLINTNEXTLINE(google-explicit-constructor)
  FrameBody(const std::vector<Bytes>& parts) : parts_(parts) {}

  [[nodiscard]] std::span<const Bytes> parts() const { return parts_; }
  [[nodiscard]] std::size_t size() const {
    std::size_t size = 0;
    for (const Bytes& part : parts_) {
      size += part.size();
    }
    return size;
  }
  // Returns a copy of the body in one piece, as its receiver gets it.
  [[nodiscard]] Bytes joined() const {
    BytesBuilder whole{size()};
    for (const Bytes& part : parts_) {
      whole.append(part.text());
    }
    return whole.finish();
  }

 private:
  std::span<const Bytes> parts_;
};

}  // namespace quorate::net
