// RecentValues: the key-value pairs of the last few seconds, for watches that want previous values.
//
// Most writes of Kubernetes replace a Lease object that is ten seconds old. Reading it from the
// storage engine would cost more than the write itself. A pair is dropped as soon as it is
// replaced, so the memory depends on the number of busy keys, and not on the size of the store.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>

#include "base/time.h"
#include "server/api/settings.h"
#include "server/store/key_value.h"

namespace quorate::server {

class RecentValues {
 public:
  explicit RecentValues(const RecentValueLimits& limits = {}) : limits_(limits) {}

  // Sets `previous` of the events that replace a recent pair, and keeps the new pairs. `compacted`
  // is the compacted revision. Requires: the events are newer than those of earlier calls.
  void exchange(std::span<kv::ChangeEvent> events, std::int64_t compacted, Instant now);
  void clear();
  [[nodiscard]] std::size_t bytes() const { return pair_bytes_ + puts_.size() * sizeof(RecentPut); }

 private:
  struct RecentPut {
    kv::Revision revision;
    Instant time;
    std::optional<kv::KeyValue> pair;  // empty if a later change has replaced it
  };
  std::optional<kv::KeyValue> take(RecentPut& put);

  const RecentValueLimits limits_;
  std::deque<RecentPut> puts_;  // sorted by revision
  std::size_t pair_bytes_ = 0;
};

}  // namespace quorate::server
