// Reads a range of keys in two steps.
//
//     find()   walks the index: counts, filters, sorts and limits the keys
//     read()   gets the values of these keys from the storage engine
//
// The applier does both steps if the range is small, and its values are cached. Otherwise it only
// creates a RangeReader, and another thread continues with it, so that writes do not wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <absl/functional/function_ref.h>
#include "base/result.h"
#include "env/mutex.h"
#include "server/store/command.h"
#include "server/store/key_index.h"
#include "server/store/key_value.h"
#include "server/store/keyspace.h"
#include "server/store/response.h"
#include "server/store/store_limits.h"

namespace quorate::kv {

// RangeCountCache: a cache of key counts, for clients that read a long list page by page.
//
// Every page reports how many keys its range contains, including those beyond its limit. Without
// the cache, the store would count all remaining keys again for each page. Thread-safe.
class RangeCountCache {
 public:
  explicit RangeCountCache(std::size_t capacity) : capacity_(capacity) {}

  // Returns the number of keys in the range, and removes it from the cache. So a long list occupies
  // only one entry.
  std::optional<std::int64_t> take(KeyRange range, std::int64_t revision);
  // Stores the number of keys in the range. Replaces the oldest entry if the cache is full.
  void add(KeyRange range, std::int64_t revision, std::int64_t count);

 private:
  struct CachedCount {
    std::string first;
    std::string end;
    std::int64_t revision = 0;
    std::int64_t count = 0;
  };

  const std::size_t capacity_;
  Mutex mutex_;
  std::vector<CachedCount> entries_ QUORATE_GUARDED_BY(mutex_);  // oldest first
};

// RangeReader: the progress of one read. It sees the keys as they were at its creation, whatever is
// written or compacted later. One thread at a time may use it.
class RangeReader {
 public:
  // Returns the complete response if the budget suffices, and otherwise a response with a reader in
  // `unread`. A request without a revision sees the changes before `next_change`. `counts` can be
  // null. Requires: runs on the applier, and check_readable() allows the request's revision.
  static Result<RangeResponse> begin(const Keyspace& keys, const RangeRequest& request,
                                     Revision next_change, ReadBudget& budget,
                                     const std::shared_ptr<RangeCountCache>& counts = nullptr);

  // Returns a reader that has read nothing yet. Any thread may call this function. Requires: the
  // request's revision and `next_change` were readable when the pin was taken.
  static std::shared_ptr<RangeReader> pinned(std::shared_ptr<const IndexPin> pin, ReadSlice slice,
                                             const RangeRequest& request, Revision next_change);

  // Examines the next keys of the range. The applier cannot execute commands during this call.
  void find(std::size_t max_keys);
  void find() { find(slice_.keys); }
  [[nodiscard]] bool has_found_all() const { return has_found_all_; }

  // Returns the next pairs of the response, up to the one that reaches `max_bytes`. A response that
  // is sorted by value comes in one piece. Requires: has_found_all(), unless the response is in
  // ascending order of keys.
  Result<std::vector<KeyValue>> read(const EngineReader& engine, std::size_t max_bytes);
  // These functions describe the pairs that find() has found and read() has not yet returned. The
  // number of bytes is an upper bound for their keys and values.
  [[nodiscard]] std::size_t unread_pairs() const { return found_.size() - next_; }
  [[nodiscard]] std::size_t unread_bytes() const { return unread_bytes_; }

  // Lets compactions free the index while the reader pauses. find() will find the unread pairs
  // again. Requires: the response is in ascending order of keys, and has no filters.
  void unpin();
  // Continues after unpin(). Requires: revision() was readable when the pin was taken.
  void repin(std::shared_ptr<const IndexPin> pin);
  [[nodiscard]] std::int64_t revision() const { return next_change_.main - 1; }

  // These functions return the fields of RangeResponse. Requires: has_found_all().
  [[nodiscard]] bool more() const { return more_; }
  [[nodiscard]] std::int64_t count() const { return known_count_.value_or(count_); }

 private:
  struct FoundKey {
    const IndexedKey* key;
    std::int64_t rank;  // the number by which the request sorts
    std::uint32_t bytes;
  };
  using ReadRecords = absl::FunctionRef<Result<std::vector<Bytes>>(std::span<const Revision>)>;

  RangeReader(const KeyIndex& index, ReadSlice slice, const RangeRequest& request,
              Revision next_change);
  [[nodiscard]] IndexLock lock_index() const;
  bool charge(ReadBudget& budget) const;
  void examine(const IndexedKey& key);
  void finish_finding();
  Result<std::vector<KeyValue>> read_with(ReadRecords read_records, std::size_t max_bytes);
  Result<void> read_slice(ReadRecords read_records, std::size_t& max_bytes,
                          std::vector<KeyValue>& pairs);
  [[nodiscard]] bool needs_values() const;

  const KeyIndex* index_;
  ReadSlice slice_;
  std::shared_ptr<const IndexPin> pin_;  // null while the applier reads
  std::shared_ptr<RangeCountCache> counts_;
  RangeRequest request_;  // without its strings
  std::string from_;      // find() continues at this key
  std::string end_;
  Revision next_change_;      // the first change that the read does not see
  std::size_t wanted_keys_;   // how many more keys find() adds to `found_`
  std::size_t examined_ = 0;  // the number of keys that find() has examined
  std::vector<FoundKey> found_;
  std::size_t next_ = 0;  // read() continues at this position of `found_`
  std::size_t unread_bytes_ = 0;
  std::optional<std::int64_t> known_count_;
  std::int64_t count_ = 0;
  bool more_ = false;
  bool has_found_all_ = false;
};

// Returns the readers of all ranges that the applier has left to another thread.
std::vector<RangeReader*> unread_ranges(const Response& response);

}  // namespace quorate::kv
