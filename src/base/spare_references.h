// SpareReferences: copies and releases many Bytes of the same memory with few atomic operations.
// The payloads of a batch share their memory, and each entry is copied to the log, to the disk, to
// each peer and to the state machine.
//
// The object holds references to one block of memory that no Bytes uses. A copy uses one of them,
// and a release adds one. The block gets them back when the object moves on to another block, or is
// destroyed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/assert.h"
#include "quorate/raft/bytes.h"

namespace quorate {

class SpareReferences {
 public:
  SpareReferences() = default;
  SpareReferences(const SpareReferences&) = delete;
  SpareReferences& operator=(const SpareReferences&) = delete;
  ~SpareReferences() { give_back(); }

  // Does the same as `Bytes{bytes}`.
  [[nodiscard]] Bytes copy(const Bytes& bytes) {
    if (bytes.block_ != block_ || block_ == nullptr) {
      give_back();
      block_ = bytes.block_;
      return bytes;  // takes no spare references yet, because a block may have only one payload
    }
    if (spare_ == 0) {
      block_->references.fetch_add(kTakenAtOnce, std::memory_order_relaxed);
      spare_ = kTakenAtOnce;
    }
    --spare_;
    Bytes copy;
    copy.block_ = block_;
    copy.data_ = bytes.data_;
    copy.size_ = bytes.size_;
    return copy;
  }
  // Does the same as `bytes.part(offset, count)`.
  [[nodiscard]] Bytes part(const Bytes& bytes, std::size_t offset, std::size_t count) {
    QUORATE_ASSERT(offset <= bytes.size() && count <= bytes.size() - offset);
    Bytes part = copy(bytes);
    part.data_ += offset;
    part.size_ = count;
    return part;
  }
  // Does the same as `bytes = {}`.
  void release(Bytes& bytes) {
    if (bytes.block_ != block_) {
      give_back();
      block_ = bytes.block_;
    }
    spare_ += std::exchange(bytes.block_, nullptr) != nullptr ? 1 : 0;
    bytes = {};
  }

 private:
  static constexpr std::uint32_t kTakenAtOnce = 64;

  void give_back() {
    const std::uint32_t spare = std::exchange(spare_, 0);
    // NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): spare references imply a block
    if (spare > 0 && block_->references.fetch_sub(spare, std::memory_order_acq_rel) == spare) {
      Bytes::destroy(block_);
    }
  }

  Bytes::Block* block_ = nullptr;  // may have been freed if `spare_` is 0
  std::uint32_t spare_ = 0;
};

}  // namespace quorate
