#include "server/store/batch_changes.h"

#include <xxhash.h>

namespace quorate::kv {

void BatchChanges::add_change(Revision revision, Bytes record) {
  std::string key = change_key(revision);
  add_to_digest(key);
  add_to_digest(record.text());
  records_.emplace_back(revision, record);
  batch_.put(std::move(key), std::move(record));
}

void BatchChanges::put(std::string key, std::string_view value) {
  add_to_digest(key);
  add_to_digest(value);
  put_local(std::move(key), value);
}

void BatchChanges::remove(std::string key) {
  add_to_digest(key);
  batch_.remove(std::move(key));
}

void BatchChanges::clear() {
  constexpr std::size_t kMaxReusedChanges = 16'384;
  const bool was_large = records_.size() > kMaxReusedChanges;
  records_.clear();
  batch_.clear();
  if (was_large) {
    records_.shrink_to_fit();
    batch_ = EngineBatch{};
  }
}

void BatchChanges::add_to_digest(std::string_view bytes) {
  digest_ = XXH3_64bits_withSeed(bytes.data(), bytes.size(), digest_);
}

}  // namespace quorate::kv
