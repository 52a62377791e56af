#include "server/store/summary_pages.h"

#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/assert.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::kv {
namespace {

// The pages are pruned if one of this many summaries is stale.
constexpr std::size_t kSummariesPerStale = 4;

Revision successor_of(Revision revision) { return {revision.main, revision.sub + 1}; }

void append_summary(std::string& page, const Summary& summary) {
  const ChangeInfo& info = summary.info;
  wire::append(page, info.main, info.sub, info.create_revision, info.version, summary.lease,
               info.record_size, summary.key);
}

// Visits the summaries of one page. Returns false if `visit` has ended the scan.
Result<bool> visit_page(std::string_view page, VisitSummary visit) {
  wire::Decoder in{page, "page of summaries"};
  while (!in.rest().empty()) {
    Summary summary;
    in("main", summary.info.main);
    in("sub", summary.info.sub);
    in("create_revision", summary.info.create_revision);
    in("version", summary.info.version);
    in("lease", summary.lease);
    in("record_size", summary.info.record_size);
    in("key", summary.key);
    if (in.failed()) {
      return corrupt(fmt::format("{}; replace this member", in.error().message));
    }
    if (!visit(summary)) {
      return false;
    }
  }
  return true;
}

// Visits the records from the key `from` to the last key of the same type. Returns false if `visit`
// has ended the scan.
Result<bool> scan_rest(
    const EngineReader& engine, const std::string& from,
    absl::FunctionRef<Result<bool>(std::string_view key, std::string_view value)> visit) {
  Result<bool> continues{true};
  const std::string to(1, static_cast<char>(from.front() + 1));
  const auto scanned = engine.scan(from, to, [&](std::string_view key, std::string_view value) {
    continues = visit(key, value);
    return continues && continues.value();
  });
  QUORATE_RETURN_IF_ERROR(scanned);
  return continues;
}

// These two functions visit summaries from `next` on, and advance `next`. They return false if
// `visit` has ended the scan.
Result<bool> scan_pages(const EngineReader& engine, Revision& next, VisitSummary visit) {
  return scan_rest(engine, page_key(next), [&](std::string_view /*key*/, std::string_view page) {
    return visit_page(page, [&](const Summary& summary) {
      if (summary.info.revision() < next) {
        return true;
      }
      next = successor_of(summary.info.revision());
      return visit(summary);
    });
  });
}

Result<bool> summarize_records(const EngineReader& engine, Revision& next, VisitSummary visit) {
  return scan_rest(engine, change_key(next),
                   [&](std::string_view key, std::string_view record) -> Result<bool> {
                     const auto stored = decode_stored_change(key, record);
                     QUORATE_RETURN_IF_ERROR(stored);
                     next = successor_of(stored->revision);
                     return visit(summary_of(stored->revision, stored->change, record.size()));
                   });
}

// Returns whether the index contains the change. Requires: the cleaner has examined its whole
// revision, so that at most one change of the key remains in it.
bool is_indexed(const KeyIndex& index, const Summary& summary) {
  const IndexedKey* key = index.find(summary.key);
  const ChangeInfo* info = key != nullptr ? key->newest_until(summary.info.main) : nullptr;
  return info != nullptr && info->revision() == summary.info.revision();
}

}  // namespace

Summary summary_of(Revision revision, const Change& change, std::size_t record_size) {
  return {.info = {.main = revision.main,
                   .create_revision = change.create_revision,
                   .version = change.version,
                   .sub = revision.sub,
                   .record_size = static_cast<std::uint32_t>(record_size)},
          .lease = change.lease,
          .key = change.key};
}

Result<void> scan_summaries(const EngineReader& engine, Revision from, VisitSummary visit) {
  const auto continues = scan_pages(engine, from, visit);
  QUORATE_RETURN_IF_ERROR(continues);
  if (continues.value()) {
    QUORATE_RETURN_IF_ERROR(summarize_records(engine, from, visit));
  }
  return {};
}

Result<void> SummaryPages::load(StorageEngine& engine,
                                absl::FunctionRef<void(std::span<const Summary>)> visit) {
  QUORATE_ASSERT(count_ == 0);
  Revision next;
  std::vector<Summary> summaries;
  const auto scanned =
      scan_rest(engine, page_key(next), [&](std::string_view /*key*/, std::string_view page) {
        summaries.clear();
        auto decoded = visit_page(page, [&](const Summary& summary) {
          summaries.push_back(summary);
          next = successor_of(summary.info.revision());
          return true;
        });
        count_ += summaries.size();
        visit(summaries);
        return decoded;
      });
  QUORATE_RETURN_IF_ERROR(scanned);
  while (true) {
    EngineBatch batch;
    const auto summarized = summarize_records(engine, next, [&](const Summary& summary) {
      visit({&summary, 1});
      return !add(summary, batch);
    });
    QUORATE_RETURN_IF_ERROR(summarized);
    if (batch.empty()) {
      return {};
    }
    QUORATE_RETURN_IF_ERROR(engine.write(batch));
  }
}

bool SummaryPages::add(const Summary& summary, EngineBatch& batch) {
  if (open_.bytes.empty()) {
    open_.first = summary.info.revision();
  }
  open_.last = summary.info.revision();
  open_.record_bytes += summary.info.record_size;
  append_summary(open_.bytes, summary);
  ++count_;
  if (open_.bytes.size() >= limits_.summary_bytes || open_.record_bytes >= limits_.record_bytes) {
    close_page(batch);
  }
  return open_.bytes.empty();
}

void SummaryPages::close_page(EngineBatch& batch) {
  batch.put(page_key(open_.last), Bytes::copy_of(std::string_view{open_.bytes}));
  open_ = {};
}

Result<void> SummaryPages::store_until(std::int64_t main, StorageEngine& engine) {
  if (open_.bytes.empty() || open_.first.main > main) {
    return {};
  }
  EngineBatch batch;
  close_page(batch);
  return engine.write(batch);
}

void SummaryPages::prune_if_due(std::int64_t cleaned) {
  if (!is_pruning() && stale_ * kSummariesPerStale > count_) {
    pruning_ = Pruning{.next = {}, .end = cleaned};
    stale_ = 0;
  }
}

Result<void> SummaryPages::prune(const KeyIndex& index, StorageEngine& engine, std::size_t budget) {
  QUORATE_ASSERT(is_pruning());
  Pruning& pruning = *pruning_;
  std::size_t examined = 0;
  std::string kept;  // the next page
  Revision last_kept;
  const auto examine = [&](const Summary& summary) {
    ++examined;
    pruning.next = successor_of(summary.info.revision());
    if (summary.info.main >= pruning.end || is_indexed(index, summary)) {
      append_summary(kept, summary);
      last_kept = summary.info.revision();
    } else {
      --count_;
    }
    return true;
  };
  EngineBatch batch;
  const auto store_kept = [&] {
    batch.put(page_key(last_kept), Bytes::copy_of(std::string_view{kept}));
    kept.clear();
  };
  const auto prune_page = [&](std::string_view key, std::string_view page) -> Result<bool> {
    QUORATE_RETURN_IF_ERROR(visit_page(page, examine));
    const bool is_large = 2 * kept.size() >= limits_.summary_bytes;
    if (is_large && kept == page) {
      kept.clear();
    } else {
      batch.remove(std::string{key});
      if (is_large) {
        store_kept();
      }
    }
    return examined < budget && pruning.next.main < pruning.end;
  };
  const auto has_read_all = scan_rest(engine, page_key(pruning.next), prune_page);
  QUORATE_RETURN_IF_ERROR(has_read_all);
  if (!kept.empty()) {
    store_kept();
  }
  if (has_read_all.value() || pruning.next.main >= pruning.end) {
    pruning_.reset();
  }
  return engine.write(batch);
}

}  // namespace quorate::kv
