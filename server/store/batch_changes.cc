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

EngineBatch BatchChanges::take_slice() {
  records_.clear();
  return batch_.extract([](std::string_view key) {
    return key.starts_with(kChangeSpace) || key.starts_with(kPageSpace) || key == kKeyCountKey;
  });
}

void BatchChanges::clear() {
  records_.clear();
  batch_.clear();
}

void BatchChanges::add_to_digest(std::string_view bytes) {
  digest_ = XXH3_64bits_withSeed(bytes.data(), bytes.size(), digest_);
}

}  // namespace quorate::kv
