// FingerprintSet: the set of states that a search has visited, as a hash table of 64-bit
// fingerprints.
//
// If two different states have the same fingerprint, the search misses the states that follow the
// second one. For n states, the probability of this is about n^2 / 2^65, which is 3e-6 for ten
// million.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace quorate::sim {

class FingerprintSet {
 public:
  // Returns false if the set already contains the fingerprint.
  bool insert(std::uint64_t fingerprint) {
    if (10 * (size_ + 1) > 7 * slots_.size()) {
      grow();
    }
    if (!place(fingerprint == kEmpty ? kStandIn : fingerprint)) {
      return false;
    }
    ++size_;
    return true;
  }
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] std::size_t memory() const { return slots_.capacity() * sizeof(std::uint64_t); }

 private:
  static constexpr std::uint64_t kEmpty = 0;
  // Replaces the fingerprint 0, because a slot with 0 is empty.
  static constexpr std::uint64_t kStandIn = 0x9e3779b97f4a7c15U;

  // The low bits of a fingerprint are its hash, because fingerprints are evenly distributed.
  bool place(std::uint64_t fingerprint) {
    const std::size_t mask = slots_.size() - 1;
    for (std::size_t at = fingerprint & mask;; at = (at + 1) & mask) {
      if (slots_[at] == kEmpty) {
        slots_[at] = fingerprint;
        return true;
      }
      if (slots_[at] == fingerprint) {
        return false;
      }
    }
  }
  void grow() {
    std::vector<std::uint64_t> old(slots_.empty() ? 1024 : slots_.size() * 2, kEmpty);
    std::swap(old, slots_);
    for (const std::uint64_t fingerprint : old) {
      if (fingerprint != kEmpty) {
        place(fingerprint);
      }
    }
  }

  std::vector<std::uint64_t> slots_;  // the size is a power of two, or 0
  std::size_t size_ = 0;
};

}  // namespace quorate::sim
