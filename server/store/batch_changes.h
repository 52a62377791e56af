// BatchChanges: the changes of the current batch, which are not yet in the storage engine. Later
// commands of the same batch can read them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "quorate/raft/bytes.h"
#include "server/store/key_value.h"
#include "server/store/record_format.h"
#include "server/store/storage_engine.h"

namespace quorate::kv {

class BatchChanges {
 public:
  // These three functions add what all members write, in the same order and with the same bytes.
  void add_change(Revision revision, Bytes record);
  void put(std::string key, std::string_view value);
  void remove(std::string key);
  // Adds a record that may differ between the members.
  void put_local(std::string key, std::string_view value) {
    batch_.put(std::move(key), Bytes::copy_of(value));
  }

  // Returns the running digest of everything that commands have written since the cluster was
  // created or restored. It does not depend on where batches end.
  [[nodiscard]] std::uint64_t digest() const { return digest_; }
  void set_digest(std::uint64_t digest) { digest_ = digest; }

  // Returns null if the change is not part of this batch.
  [[nodiscard]] const Bytes* find(Revision revision) const {
    const auto at =
        std::lower_bound(records_.begin(), records_.end(), revision,
                         [](const auto& record, Revision target) { return record.first < target; });
    return at != records_.end() && at->first == revision ? &at->second : nullptr;
  }
  [[nodiscard]] std::size_t changes() const { return records_.size(); }
  [[nodiscard]] EngineBatch& batch() { return batch_; }
  // Removes and returns the changes of keys and their summaries. The other records stay.
  EngineBatch take_slice();
  // Removes all changes, but keeps the memory for the next batch.
  void clear();

 private:
  void add_to_digest(std::string_view bytes);

  std::uint64_t digest_ = 0;
  std::vector<std::pair<Revision, Bytes>> records_;
  EngineBatch batch_;
};

}  // namespace quorate::kv
