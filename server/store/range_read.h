// Reads a range of keys in two steps.
//
//     plan_range()    index -> RangePlan     counts, filters, limits, and sorts except by value
//     fetch_range()   RangePlan -> response  reads the missing values from the storage engine
//
// The applier makes the plan. Another thread may fetch the values, from a view that was created
// together with the plan.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <absl/functional/function_ref.h>
#include "base/result.h"
#include "server/store/command.h"
#include "server/store/key_index.h"
#include "server/store/key_value.h"
#include "server/store/response.h"

namespace quorate::kv {

struct RangePlan {
  RangeResponse response;         // complete except for the values in `missing`
  std::vector<Revision> missing;  // changes to read, in the order of the response
  bool drop_values = false;       // the request wants only keys
  // If the request sorts by value, fetch_range() sorts and limits the response.
  SortOrder by_value = SortOrder::kNone;
  std::int64_t limit = 0;
  // If more keys follow this page in key order: the start of the next page, and their number.
  std::string rest;
  std::int64_t rest_count = 0;
};

// Plans a read. `now` is the current revision. If the caller knows the number of keys in the range,
// it passes this `count`, so that the function need not scan the whole range. Requires:
// check_readable() allows the revision of the request.
RangePlan plan_range(const KeyIndex& index, const RangeRequest& request, std::int64_t now,
                     std::optional<std::int64_t> count = std::nullopt);

using ReadRecord = absl::FunctionRef<Result<Bytes>(Revision)>;
// How much data the applier may read for one request, while other commands wait.
struct ReadBudget {
  std::size_t values = 64;
  std::size_t bytes = std::size_t{256} << 10U;
};
// Reads the missing values. If there are more than `budget.values`, reads none of them. Stops when
// `budget.bytes` is used up. Returns true if it has read all values and bytes are left in the
// budget.
Result<bool> fetch_first(RangePlan& plan, ReadBudget& budget, ReadRecord read);
// Reads all remaining values of the plan.
Result<RangeResponse> fetch_range(RangePlan plan, ReadRecord read);
// Returns true if the transaction contains ranges that the applier has planned, but not read.
bool has_unread_ranges(const TxnResponse& response);
// Reads the ranges that the applier has planned, but not read. Any thread may call it.
Result<void> read_unread_ranges(StoreOutcome& outcome);

// RangeCountCache: a cache of key counts, for clients that read a long list page by page.
//
// Every page reports how many keys its range contains, including those beyond its limit. Without
// the cache, the store would count all remaining keys again for each page. add() stores the count
// for the next page of the same list at the same revision.
class RangeCountCache {
 public:
  // Returns the number of keys in the range if the cache contains it. `now` is the revision for
  // requests that do not specify one.
  [[nodiscard]] std::optional<std::int64_t> find(const RangeRequest& request,
                                                 std::int64_t now) const;
  // Stores how many keys follow this page. Replaces the oldest entry if the cache is full.
  void add(const RangeRequest& request, const RangePlan& plan);

 private:
  struct CachedCount {
    std::string first;
    std::string end;
    std::int64_t revision = 0;  // 0: unused
    std::int64_t count = 0;
  };
  static constexpr std::size_t kLists = 32;

  std::array<CachedCount, kLists> entries_;
  std::size_t next_ = 0;
};

}  // namespace quorate::kv
