#include "server/store/txn_read.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/assert.h"

namespace quorate::kv {

TxnReader::TxnReader(const Keyspace& keys, TxnRequest request)
    : request_(std::move(request)),
      pin_(keys.pin()),
      slice_(keys.limits().read_slice),
      revision_(keys.revision()) {}

Result<void> TxnReader::step(const EngineReader& view, std::size_t max_bytes) {
  QUORATE_ASSERT(!is_decided());
  if (undecided_.back()->compare.empty()) {
    end_comparison(true);
    return {};
  }
  const Compare& compare = undecided_.back()->compare[comparison_];
  if (!range_) {
    range_ = reader_of({.key = compare.key,
                        .range_end = compare.range_end,
                        .keys_only = compare.target != CompareTarget::kValue});
  }
  if (range_->unread_pairs() == 0) {
    range_->find(slice_.pairs);
  }
  const auto pairs = range_->read(view, max_bytes);
  QUORATE_RETURN_IF_ERROR(pairs);
  if (!std::ranges::all_of(*pairs,
                           [&](const KeyValue& pair) { return holds_for(compare, pair); })) {
    end_comparison(false);
  } else if (range_->has_found_all() && range_->unread_pairs() == 0) {
    end_comparison(range_->count() > 0 || holds_without_keys(compare));
  }
  return {};
}

// Advances to the next comparison. If the branch is known now, it is that of a nested transaction.
void TxnReader::end_comparison(bool holds) {
  const TxnRequest& txn = *undecided_.back();
  range_.reset();
  if (holds && ++comparison_ < txn.compare.size()) {
    return;
  }
  comparison_ = 0;
  path_.push_back(holds);
  undecided_.pop_back();
  const std::vector<RequestOp>& branch = holds ? txn.success : txn.failure;
  for (std::size_t i = branch.size(); i > 0; --i) {
    if (const auto* nested = std::get_if<TxnRequest>(&branch[i - 1].request)) {
      undecided_.push_back(nested);
    }
  }
}

StoreOutcome TxnReader::outcome(std::shared_ptr<const EngineReader> view) const {
  QUORATE_ASSERT(is_decided());
  const StoreRefusal refusal = check_revisions(request_, path_, revision_, pin_->compacted);
  if (refusal != StoreRefusal::kNone) {
    return {.refusal = refusal, .revision = revision_, .response = {}};
  }
  auto branch = path_.begin();
  TxnResponse response = response_of(request_, branch);
  response.revision = revision_;
  return {.revision = revision_, .response = std::move(response), .view = std::move(view)};
}

TxnResponse TxnReader::response_of(const TxnRequest& request,
                                   TxnPath::const_iterator& branch) const {
  TxnResponse response;
  response.succeeded = *branch++;
  for (const RequestOp& each : response.succeeded ? request.success : request.failure) {
    if (const auto* range = std::get_if<RangeRequest>(&each.request)) {
      response.responses.push_back(
          {RangeResponse{.revision = revision_, .kvs = {}, .unread = reader_of(*range)}});
    } else {
      response.responses.push_back({response_of(std::get<TxnRequest>(each.request), branch)});
    }
  }
  return response;
}

std::shared_ptr<RangeReader> TxnReader::reader_of(const RangeRequest& request) const {
  return RangeReader::pinned(pin_, slice_, request, {revision_ + 1, 0});
}

}  // namespace quorate::kv
