// TxnReader: evaluates the comparisons of a transaction that only reads, if they are too costly for
// the applier. It works in short steps, and sees the keys as they were at its creation. One thread
// at a time may use it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/result.h"
#include "server/store/range_read.h"
#include "server/store/request_check.h"

namespace quorate::kv {

class TxnReader {
 public:
  // Requires: runs on the applier, and the strings of the request outlive the reader.
  TxnReader(const Keyspace& keys, TxnRequest request);
  TxnReader(const TxnReader&) = delete;
  TxnReader& operator=(const TxnReader&) = delete;

  // Compares the next few keys, up to the value that reaches `max_bytes`. Requires: !is_decided().
  Result<void> step(const EngineReader& view, std::size_t max_bytes);
  [[nodiscard]] bool is_decided() const { return undecided_.empty(); }
  // Returns a refusal, or the response, in which all ranges are unread. Requires: is_decided().
  [[nodiscard]] StoreOutcome outcome(std::shared_ptr<const EngineReader> view) const;

 private:
  void end_comparison(bool holds);
  [[nodiscard]] std::shared_ptr<RangeReader> reader_of(const RangeRequest& request) const;
  TxnResponse response_of(const TxnRequest& request, TxnPath::const_iterator& branch) const;

  const TxnRequest request_;
  const std::shared_ptr<const IndexPin> pin_;
  const ReadSlice slice_;
  const std::int64_t revision_;
  TxnPath path_;
  // The transactions on the path whose branch is unknown. The last one is being evaluated.
  std::vector<const TxnRequest*> undecided_{&request_};
  std::size_t comparison_ = 0;          // the position in the comparisons of this transaction
  std::shared_ptr<RangeReader> range_;  // of this comparison; null before its first step
};

}  // namespace quorate::kv
