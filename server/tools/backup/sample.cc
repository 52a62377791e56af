#include "server/tools/backup/sample.h"

#include <algorithm>
#include <array>

#include "base/little_endian.h"
#include "wire/checksum.h"

namespace quorate::backup {

kv::KeyChange change_of(const mvccpb::KeyValue& pair) {
  return {.revision = {pair.mod_revision(), 0},
          .create_revision = pair.create_revision(),
          .version = pair.version(),
          .lease = pair.lease(),
          .key = pair.key(),
          .value = pair.value(),
          .value_size = pair.value().size()};
}

kv::KeyChange change_of(const mvccpb::Event& event) {
  if (event.type() == mvccpb::Event::DELETE) {
    return {.revision = {event.kv().mod_revision(), 0}, .tombstone = true, .key = event.kv().key()};
  }
  return change_of(event.kv());
}

mvccpb::Event event_of(const kv::KeyChange& change) {
  mvccpb::Event event;
  event.set_type(change.tombstone ? mvccpb::Event::DELETE : mvccpb::Event::PUT);
  mvccpb::KeyValue& pair = *event.mutable_kv();
  pair.mutable_key()->assign(change.key);
  pair.mutable_value()->assign(change.value);
  pair.set_mod_revision(change.revision.main);
  pair.set_create_revision(change.create_revision);
  pair.set_version(change.version);
  pair.set_lease(change.lease);
  return event;
}

std::uint64_t digest_of(const kv::KeyChange& put) {
  const std::array numbers{static_cast<std::int64_t>(wire::checksum_of(put.value)),
                           put.revision.main, put.create_revision, put.version, put.lease};
  std::array<char, sizeof numbers> bytes{};
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    write_little_endian(static_cast<std::uint64_t>(numbers.at(i)), 8, &bytes.at(8 * i));
  }
  return wire::checksum_of(std::string_view{bytes.data(), bytes.size()});
}

void add_to_sample(recordingpb::Sample& sample, const kv::KeyChange& change) {
  constexpr int kMaxPuts = 8;
  auto& puts = *sample.mutable_puts();
  const auto outdated = std::find_if(puts.begin(), puts.end(),
                                     [&](const auto& put) { return put.key() == change.key; });
  if (outdated != puts.end()) {
    puts.erase(outdated);
  }
  sample.set_revision(change.revision.main);
  if (change.tombstone) {
    sample.set_keys(sample.keys() - 1);
    sample.mutable_deleted_key()->assign(change.key);
    return;
  }
  sample.set_keys(sample.keys() + (change.version == 1 ? 1 : 0));
  sample.clear_deleted_key();
  if (puts.size() >= kMaxPuts) {
    puts.erase(puts.begin());
  }
  recordingpb::Sample::Put& put = *puts.Add();
  put.mutable_key()->assign(change.key);
  put.set_digest(digest_of(change));
}

}  // namespace quorate::backup
