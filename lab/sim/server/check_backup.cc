#include "lab/sim/server/check_backup.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "env/sim/disk.h"
#include "lab/sim/server/simulated_server.h"
#include "server/store/memory_engine.h"

namespace quorate::storesim {
namespace {

// Returns the changes up to `revision` that a compaction leaves, sorted by their keys.
Changes changes_left(const Ledger& ledger, std::int64_t compacted, std::int64_t revision) {
  Changes left;
  for (const auto& [key, changes] : ledger.changes_by_key()) {
    const auto first = changes.upper_bound(compacted);
    if (first != changes.begin()) {
      const Change& visible = std::prev(first)->second;
      if (!visible.deletes || visible.pair.modified == compacted) {
        left.push_back(visible);
      }
    }
    for (auto at = first; at != changes.end() && at->first <= revision; ++at) {
      left.push_back(at->second);
    }
  }
  return left;
}

Result<void> check_records(const server::SnapshotReader& backup, const Changes& expected) {
  Changes found;
  const auto add = [&found](const server::EtcdRecord& record) {
    const kv::KeyChange& change = record.change;
    found.push_back({change.tombstone,
                     {std::string{change.key}, std::string{change.value}, change.create_revision,
                      change.revision.main, change.version, change.lease}});
    return Result<void>{};
  };
  QUORATE_RETURN_IF_ERROR(backup.scan("checking", add));
  std::ranges::stable_sort(found, {}, [](const Change& change) { return change.pair.key; });
  if (found == expected) {
    return {};
  }
  const auto [is, should] = std::ranges::mismatch(found, expected);
  return invalid("it contains " + describe(is != found.end() ? Changes{*is} : Changes{}) +
                 " instead of " +
                 describe(should != expected.end() ? Changes{*should} : Changes{}));
}

Result<void> check_restore(const server::SnapshotReader& backup, env::Files& files,
                           const std::vector<Pair>& expected) {
  auto engine = std::make_unique<kv::MemoryEngine>(image_files(files), "/image");
  QUORATE_RETURN_IF_ERROR(backup.import_into(*engine));
  kv::Store store{std::move(engine)};
  QUORATE_RETURN_IF_ERROR(store.open());
  kv::RangeRequest all;
  all.key = all.range_end = std::string_view{"\0", 1};
  const auto outcome = store.range(server::server_caller(), all);
  QUORATE_RETURN_IF_ERROR(outcome);
  const auto& restored = std::get<kv::RangeResponse>(outcome->response).kvs;
  if (!std::ranges::equal(restored, expected, {}, pair_in)) {
    return invalid("the restored store has other keys");
  }
  for (const Pair& pair : expected) {
    if (pair.lease != 0 && store.leases().find(pair.lease) == nullptr) {
      return invalid("it lacks the lease of " + describe(pair));
    }
  }
  return {};
}

}  // namespace

Result<server::ContentSummary> check_backup(std::string_view file, const Ledger& ledger) {
  simenv::SimulatedDisk disk{1};
  QUORATE_RETURN_IF_ERROR(env::write_all(disk.files(), "/backup", file));
  const auto backup =
      server::SnapshotReader::open(disk.files(), "/backup", server::DigestCheck::kRequired);
  QUORATE_RETURN_IF_ERROR(backup);
  auto summary = server::summarize(*backup);
  QUORATE_RETURN_IF_ERROR(summary);
  if (summary->compacted > ledger.compacted()) {
    return invalid("no member has made its compaction");
  }
  QUORATE_RETURN_IF_ERROR(
      check_records(*backup, changes_left(ledger, summary->compacted, summary->revision)));
  QUORATE_RETURN_IF_ERROR(check_restore(*backup, disk.files(), ledger.pairs_at(summary->revision)));
  return summary;
}

}  // namespace quorate::storesim
