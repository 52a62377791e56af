#include "server/store/store_progress.h"

#include <string>

#include <fmt/format.h>

#include "server/store/record_format.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::kv {
namespace {

Error disagreement(const std::string& what) {
  return corrupt(fmt::format(
      "the data of the store does not belong to its log position: {}; move the `store` "
      "subdirectory out of the data directory and restart this member to rebuild the store",
      what));
}

}  // namespace

Result<StoreProgress> StoreProgress::read(const EngineReader& engine) {
  const auto record = engine.get(kProgressKey);
  QUORATE_RETURN_IF_ERROR(record);
  StoreProgress stored;
  if (record->has_value()) {
    wire::Decoder in{**record, kProgressKey};
    in("revision", stored.revision);
    in("live_keys", stored.live_keys);
    in("digest", stored.digest);
    in("index_growth", stored.index_growth);
    in.expect_end();
    if (in.failed()) {
      return disagreement(in.error().message);
    }
  }
  return stored;
}

Result<StoreProgress> StoreProgress::load(const EngineReader& engine, const Keyspace& keys) {
  const auto progress = read(engine);
  QUORATE_RETURN_IF_ERROR(progress);
  const StoreProgress& stored = *progress;
  if (stored.revision != keys.revision() || stored.live_keys != keys.live_keys()) {
    return disagreement(fmt::format("it has {} keys at revision {} instead of {} at revision {}",
                                    keys.live_keys(), keys.revision(), stored.live_keys,
                                    stored.revision));
  }
  // The keys were loaded from their summaries, which could exist without the changes.
  bool has_newest = stored.revision == kFirstRevision || stored.revision == keys.compacted();
  QUORATE_RETURN_IF_ERROR(engine.scan(change_key({stored.revision, 0}), page_key({}),
                                      [&](std::string_view /*key*/, std::string_view /*value*/) {
                                        has_newest = true;
                                        return false;
                                      }));
  if (!has_newest) {
    return disagreement(fmt::format("the changes of revision {} are missing", stored.revision));
  }
  return stored;
}

void StoreProgress::add_to(EngineBatch& batch) const {
  std::string record;
  wire::append(record, revision, live_keys, digest, index_growth);
  batch.put(std::string{kProgressKey}, Bytes::copy_of(std::string_view{record}));
}

}  // namespace quorate::kv
