// Summaries: the changes without their values. A restart, the cleaner and watches from old
// revisions read them instead of the much larger records.
//
// One record of the storage engine, a page, holds about a hundred summaries in the order of their
// revisions. The newest changes are in no stored page yet, so readers summarize their records.
//
// A summary stays in its page when the cleaner removes the change. Such a stale summary is
// harmless, because the summary of a later change shows that it is obsolete. When many are stale,
// all pages are pruned. Pruning begins with the oldest page, so that the summary of a put never
// outlives that of the key's deletion.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include <absl/functional/function_ref.h>
#include "base/result.h"
#include "server/store/key_index.h"
#include "server/store/record_format.h"
#include "server/store/storage_engine.h"
#include "server/store/store_limits.h"

namespace quorate::kv {

struct Summary {
  ChangeInfo info;
  std::int64_t lease = 0;
  std::string_view key;
};

Summary summary_of(Revision revision, const Change& change, std::size_t record_size);

// Returns false to end the scan. The key of the summary is valid during the call.
using VisitSummary = absl::FunctionRef<bool(const Summary& summary)>;

// Visits the summaries from revision `from` on, in order. Some of them may be stale.
Result<void> scan_summaries(const EngineReader& engine, Revision from, VisitSummary visit);

// SummaryPages: writes and prunes the pages.
class SummaryPages {
 public:
  explicit SummaryPages(PageLimits limits = {}) : limits_(limits) {}

  // Visits all summaries in order, a page at a time. Writes pages for the records that have none.
  // Requires: this is the first call.
  Result<void> load(StorageEngine& engine, absl::FunctionRef<void(std::span<const Summary>)> visit);

  // Adds the summary of the newest change. If this fills the open page, adds the page to `batch`,
  // and returns true.
  bool add(const Summary& summary, EngineBatch& batch);
  // Ensures that all summaries up to revision `main` are in stored pages. The cleaner needs this
  // before it removes the record of a deletion, or the key would exist again after a restart.
  Result<void> store_until(std::int64_t main, StorageEngine& engine);

  // Counts changes that were removed.
  void add_stale(std::size_t count) { stale_ += count; }
  // Begins to prune if enough summaries are stale. Requires: the cleaner has examined all changes
  // before revision `cleaned`.
  void prune_if_due(std::int64_t cleaned);
  [[nodiscard]] bool is_pruning() const { return pruning_.has_value(); }
  // Examines about `budget` summaries, and drops those whose changes are not in the index. Joins
  // small pages. Requires: is_pruning().
  Result<void> prune(const KeyIndex& index, StorageEngine& engine, std::size_t budget);

 private:
  struct OpenPage {
    std::string bytes;
    Revision first;
    Revision last;
    std::size_t record_bytes = 0;
  };
  struct Pruning {
    Revision next;
    std::int64_t end = 0;  // all summaries from this revision on are kept
  };
  void close_page(EngineBatch& batch);

  PageLimits limits_;
  OpenPage open_;
  std::size_t count_ = 0;  // of all summaries
  std::size_t stale_ = 0;  // of those that have become stale since the last pruning began
  std::optional<Pruning> pruning_;
};

}  // namespace quorate::kv
