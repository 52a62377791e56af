// StoreOutcome: the result of a command or of a read.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <variant>
#include <vector>

#include "server/store/command.h"
#include "server/store/key_value.h"
#include "server/store/refusal.h"
#include "server/store/storage_engine.h"

namespace quorate::kv {

class RangeReader;
class TxnReader;

// `revision` is the revision in the response header. For an operation in a transaction, it is the
// revision after this operation.
struct PutResponse {
  std::int64_t revision = 0;
  std::optional<KeyValue> previous;               // if requested, and if the key existed
  std::shared_ptr<RangeReader> unread = nullptr;  // replaces `previous`, as in RangeResponse
  friend bool operator==(const PutResponse&, const PutResponse&) = default;
};
struct DeleteRangeResponse {
  std::int64_t revision = 0;
  std::int64_t deleted = 0;
  std::vector<KeyValue> previous;                 // if requested
  std::shared_ptr<RangeReader> unread = nullptr;  // replaces `previous`, as in RangeResponse
  friend bool operator==(const DeleteRangeResponse&, const DeleteRangeResponse&) = default;
};
struct RangeResponse {
  std::int64_t revision = 0;
  std::vector<KeyValue> kvs;
  bool more = false;       // the limit has cut off some pairs
  std::int64_t count = 0;  // number of all keys in the range, ignoring limit and filters
  // Set if other commands would have to wait for the range, because it is large or not cached. Then
  // another thread gets `kvs`, `more` and `count` from this reader (range_read.h).
  std::shared_ptr<RangeReader> unread = nullptr;
  friend bool operator==(const RangeResponse&, const RangeResponse&) = default;
};

struct ResponseOp;
struct TxnResponse {
  std::int64_t revision = 0;  // 0 in a nested transaction
  bool succeeded = false;
  std::vector<ResponseOp> responses;  // one for each operation of the executed branch
  bool operator==(const TxnResponse& other) const;
};
struct ResponseOp {
  std::variant<RangeResponse, PutResponse, DeleteRangeResponse, TxnResponse> response;
  friend bool operator==(const ResponseOp&, const ResponseOp&) = default;
};
// NOLINTNEXTLINE(readability-redundant-inline-specifier): a definition outside the class needs it
inline bool TxnResponse::operator==(const TxnResponse& other) const = default;

struct LeaseGrantResponse {
  std::int64_t id = 0;
  std::int64_t ttl = 0;
  friend bool operator==(const LeaseGrantResponse&, const LeaseGrantResponse&) = default;
};
// Contains the alarm that was activated or deactivated. Empty if the alarm to deactivate was not
// active.
struct AlarmResponse {
  std::vector<Alarm> alarms;
  friend bool operator==(const AlarmResponse&, const AlarmResponse&) = default;
};

using Response = std::variant<std::monostate, PutResponse, DeleteRangeResponse, TxnResponse,
                              RangeResponse, LeaseGrantResponse, AlarmResponse>;

// If the request was refused, `response` is empty. `revision` is the revision of the store after
// the request.
struct StoreOutcome {
  StoreRefusal refusal = StoreRefusal::kNone;
  std::int64_t revision = 0;
  Response response;
  // The view for the readers of unread ranges. Null if the response is complete.
  std::shared_ptr<const EngineReader> view = nullptr;
  // Set if another thread must evaluate the comparisons of a transaction that only reads
  // (txn_read.h). `response` is empty until then.
  std::shared_ptr<TxnReader> undecided = nullptr;
  friend bool operator==(const StoreOutcome&, const StoreOutcome&) = default;

  [[nodiscard]] bool ok() const { return refusal == StoreRefusal::kNone; }
};

}  // namespace quorate::kv
