// Fingerprint: a 64-bit hash of a sequence of values. It is the same on every machine and in every
// run. The explorer uses it to compare states, and the simulator to compare runs. It is not
// cryptographic.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "base/time.h"
#include "quorate/raft/bytes.h"
#include "quorate/types.h"

namespace quorate {

class Fingerprint {
 public:
  [[nodiscard]] std::uint64_t value() const { return mix(state_ ^ length_); }

  void add(std::uint64_t word) {
    state_ = mix(state_ ^ word) + 0x9e3779b97f4a7c15U;
    ++length_;
  }
  void add(bool flag) { add(static_cast<std::uint64_t>(flag)); }
  template <class Tag>
  void add(Ordinal<Tag> ordinal) {
    add(ordinal.value());
  }
  template <class Tag>
  void add(Identifier<Tag> id) {
    add(id.value());
  }
  void add(std::string_view text) {
    add(static_cast<std::uint64_t>(text.size()));
    while (!text.empty()) {
      std::uint64_t word = 0;
      const std::size_t n = text.size() < sizeof word ? text.size() : sizeof word;
      std::memcpy(&word, text.data(), n);
      add(word);
      text.remove_prefix(n);
    }
  }
  void add(const Bytes& bytes) { add(bytes.text()); }
  void add(const char*) = delete;
  // Adds the time until the deadline, or 0 if the deadline has passed. So the fingerprint does not
  // depend on the current time.
  void add_deadline(Instant deadline, Instant now) {
    if (deadline == kNever) {
      add(~std::uint64_t{0});
    } else {
      add(deadline <= now ? std::uint64_t{0}
                          : static_cast<std::uint64_t>((deadline - now).count()));
    }
  }
  // Adds the time since `at`, but at most `reach`. Requires: the hashed object behaves in the same
  // way for all ages above `reach`.
  void add_age(Instant at, Instant now, Duration reach) {
    const Duration age = now - at < reach ? now - at : reach;
    add(static_cast<std::uint64_t>(age.count()));
  }

 private:
  static constexpr std::uint64_t mix(std::uint64_t z) {
    z = (z ^ (z >> 32U)) * 0xd6e8feb86659fd93U;
    z = (z ^ (z >> 32U)) * 0xd6e8feb86659fd93U;
    return z ^ (z >> 32U);
  }
  std::uint64_t state_ = 0x51ab9f3c70d2e846U;
  std::uint64_t length_ = 0;
};

}  // namespace quorate
