// BatchChanges: the changes of the current batch, which are not yet in the storage engine. Later
// commands of the same batch can read them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "quorate/bytes.h"
#include "server/store/key_value.h"
#include "server/store/record_format.h"
#include "server/store/storage_engine.h"

namespace quorate::kv {

class BatchChanges {
 public:
  void add_change(Revision revision, Bytes record) {
    records_.emplace_back(revision, record);
    batch_.put(change_key(revision), std::move(record));
  }
  void put(std::string key, std::string_view value) {
    batch_.put(std::move(key), Bytes::copy_of(value));
  }
  void remove(std::string key) { batch_.remove(std::move(key)); }

  // Returns null if the change is not part of this batch.
  [[nodiscard]] const Bytes* find(Revision revision) const {
    const auto at =
        std::lower_bound(records_.begin(), records_.end(), revision,
                         [](const auto& record, Revision target) { return record.first < target; });
    return at != records_.end() && at->first == revision ? &at->second : nullptr;
  }
  [[nodiscard]] std::size_t changes() const { return records_.size(); }
  [[nodiscard]] EngineBatch& batch() { return batch_; }
  void clear() {
    records_.clear();
    batch_.clear();
  }

 private:
  std::vector<std::pair<Revision, Bytes>> records_;
  EngineBatch batch_;
};

}  // namespace quorate::kv
