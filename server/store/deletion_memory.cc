#include "server/store/deletion_memory.h"

#include <algorithm>
#include <string_view>
#include <variant>

namespace quorate::kv {
namespace {

// A deleted key has an event, a change in the index, and entries in the batch and in the engine.
constexpr std::uint64_t kBytesPerDeletedKey = 700;
// The key is in its record and in its summary. RocksDB copies both to its batch and its buffer.
constexpr std::uint64_t kCopiesOfDeletedKey = 6;

struct AddDeletedRanges {
  std::vector<KeyRange>& ranges;

  void operator()(const DeleteRangeRequest& request) const {
    if (!request.range_end.empty()) {
      ranges.push_back({request.key, request.range_end});
    }
  }
  void operator()(const TxnRequest& request) const {
    for (const auto* branch : {&request.success, &request.failure}) {
      for (const RequestOp& each : *branch) {
        std::visit(*this, each.request);
      }
    }
  }
  void operator()(const auto& /*request*/) const {}
};

}  // namespace

std::vector<KeyRange> deleted_ranges(const Request& request) {
  std::vector<KeyRange> ranges;
  std::visit(AddDeletedRanges{ranges}, request);
  return ranges;
}

std::uint64_t memory_to_delete(std::uint64_t keys, std::uint64_t key_bytes) {
  return keys * kBytesPerDeletedKey + key_bytes * kCopiesOfDeletedKey;
}

std::uint64_t memory_to_delete_all(const KeyIndex& index) {
  return memory_to_delete(index.size(), index.memory());
}

std::uint64_t memory_of_deletions(std::span<const ChangeEvent> events) {
  std::uint64_t bytes = 0;
  for (const ChangeEvent& event : events) {
    bytes += event.kind == EventKind::kDelete ? memory_to_delete(1, event.kv.key.size()) : 0;
  }
  return bytes;
}

std::optional<std::uint64_t> exceeded_key_limit(const KeyIndex& index, std::vector<KeyRange> ranges,
                                                std::uint64_t max_bytes) {
  std::ranges::sort(ranges, {}, &KeyRange::first);
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;
  std::string_view last_key;
  for (const KeyRange& range : ranges) {
    index.scan({std::max(range.first, last_key), range.end}, [&](const IndexedKey& key) {
      if (key.is_live() && key.key() != last_key) {
        ++keys;
        bytes += memory_to_delete(1, key.key().size());
      }
      last_key = key.key();
      return bytes <= max_bytes;
    });
    if (bytes > max_bytes) {
      return keys - 1;
    }
  }
  return std::nullopt;
}

}  // namespace quorate::kv
