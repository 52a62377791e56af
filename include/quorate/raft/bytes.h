// Bytes: immutable memory that is shared instead of copied.
//
// A payload is copied once, when it enters the process. The log, the disk and the network then
// refer to this copy. Copying a Bytes only increments an atomic reference counter.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>

#include "quorate/export.h"

namespace quorate {

// A reference to immutable memory, or to a part of it.
class QUORATE_API Bytes {
 public:
  Bytes() = default;
  // Allocates memory and copies the data into it.
  static Bytes copy_of(std::span<const std::byte> data);
  static Bytes copy_of(std::string_view text);

  Bytes(const Bytes& other) : block_(other.block_), data_(other.data_), size_(other.size_) {
    retain();
  }
  Bytes(Bytes&& other) noexcept
      : block_(std::exchange(other.block_, nullptr)),
        data_(std::exchange(other.data_, nullptr)),
        size_(std::exchange(other.size_, 0)) {}
  Bytes& operator=(const Bytes& other) {  // NOLINT: safe for self-assignment
    other.retain();
    release();
    block_ = other.block_;
    data_ = other.data_;
    size_ = other.size_;
    return *this;
  }
  Bytes& operator=(Bytes&& other) noexcept {
    if (this != &other) {
      release();
      block_ = std::exchange(other.block_, nullptr);
      data_ = std::exchange(other.data_, nullptr);
      size_ = std::exchange(other.size_, 0);
    }
    return *this;
  }
  ~Bytes() { release(); }

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] std::span<const std::byte> span() const { return {data_, size_}; }
  [[nodiscard]] std::string_view text() const {
    return {reinterpret_cast<const char*>(data_), size_};
  }
  // Returns `count` bytes from `offset` on, without a copy. Requires: `offset + count <= size()`.
  [[nodiscard]] Bytes part(std::size_t offset, std::size_t count) const;

  // Extends this reference by `next`, if `next` directly follows it in the same memory. Otherwise
  // returns false and changes nothing.
  bool append_adjacent(const Bytes& next) {
    if (block_ == nullptr || block_ != next.block_ || data_ + size_ != next.data_) {
      return false;
    }
    size_ += next.size_;
    return true;
  }

  friend bool operator==(const Bytes& a, const Bytes& b) { return a.text() == b.text(); }

 private:
  friend class BytesBuilder;
  friend class SpareReferences;
  // The reference counter of an allocation. The data follows it.
  struct Block {
    std::atomic<std::uint32_t> references{1};
  };

  void retain() const {
    if (block_ != nullptr) {
      block_->references.fetch_add(1, std::memory_order_relaxed);
    }
  }
  void release() {
    if (block_ != nullptr && block_->references.fetch_sub(1, std::memory_order_acq_rel) == 1) {
      destroy(block_);
    }
  }
  static void destroy(Block* block);

  Block* block_ = nullptr;
  const std::byte* data_ = nullptr;
  std::size_t size_ = 0;
};

// A buffer that is filled from the front. take() returns the bytes that were added since the last
// take(), without a copy. The memory is freed when neither the builder nor any Bytes refers to it.
class QUORATE_API BytesBuilder {
 public:
  BytesBuilder() = default;  // with a capacity of 0
  explicit BytesBuilder(std::size_t capacity);
  BytesBuilder(BytesBuilder&& other) noexcept { swap(other); }
  BytesBuilder& operator=(BytesBuilder&& other) noexcept {
    swap(other);
    return *this;
  }
  ~BytesBuilder();

  [[nodiscard]] std::size_t room() const { return capacity_ - filled_; }
  // size() and text() describe the bytes that were added since the last take().
  [[nodiscard]] std::size_t size() const { return filled_ - taken_; }
  [[nodiscard]] std::string_view text() const;
  // Appends the text. Requires: `text.size() <= room()`.
  void append(std::string_view text);
  // Adds `size` bytes, which the caller must fill, and returns them. Requires: `size <= room()`.
  std::span<std::byte> extend(std::size_t size);
  // Returns the bytes that were added since the last take().
  Bytes take();
  // Like take(), but also gives up the buffer, so that room() is 0 afterwards.
  Bytes finish();
  // Empties the buffer for reuse, if take() has returned all bytes and no Bytes refers to them.
  void recycle();

 private:
  void swap(BytesBuilder& other) noexcept {
    std::swap(block_, other.block_);
    std::swap(capacity_, other.capacity_);
    std::swap(filled_, other.filled_);
    std::swap(taken_, other.taken_);
  }
  [[nodiscard]] std::byte* payload() const;

  Bytes::Block* block_ = nullptr;
  std::size_t capacity_ = 0;
  std::size_t filled_ = 0;
  std::size_t taken_ = 0;
};

}  // namespace quorate
