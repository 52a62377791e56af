#include "server/services/read_call.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "server/api/etcd_conversion.h"
#include "server/api/range_encoding.h"
#include "server/api/request_description.h"

namespace quorate::server {
namespace {

// Returns whether the transaction may read old data, because all its operations are serializable
// ranges. A transaction without operations needs current data, because its comparisons may check
// whether the client still holds a lock.
bool is_serializable(const pb::TxnRequest& message) {
  const auto serializable = [](const pb::RequestOp& each) {
    return each.has_request_txn() ? is_serializable(each.request_txn())
                                  : each.request_range().serializable();
  };
  return message.success_size() + message.failure_size() > 0 &&
         std::ranges::all_of(message.success(), serializable) &&
         std::ranges::all_of(message.failure(), serializable);
}

// A range waits in its parsed form, which is hardly larger than its encoding.
class WaitingRange {
 public:
  static constexpr const char* kName = "read-only range ";

  explicit WaitingRange(pb::RangeRequest message) : message_(std::move(message)) {}
  [[nodiscard]] const pb::RangeRequest* parse() const { return &message_; }
  [[nodiscard]] static std::size_t parsed_bytes(const rpc::MessageLimits& /*limits*/) { return 0; }

 private:
  const pb::RangeRequest message_;
};

// A parsed transaction can be fifty times as large as the encoding that its ticket counts. So it
// waits in encoded form, and needs a permit to stay parsed.
class WaitingTxn {
 public:
  static constexpr const char* kName = "read-only txn ";

  explicit WaitingTxn(const pb::TxnRequest& message) : encoded_(rpc::encode(message)) {}
  [[nodiscard]] std::shared_ptr<const pb::TxnRequest> parse() const {
    auto message = std::make_shared<pb::TxnRequest>();
    const bool is_valid = rpc::decode(encoded_.text(), *message);
    QUORATE_ASSERT(is_valid);
    return message;
  }
  // Returns the size of that permit. A longer encoding has longer strings rather than more fields.
  [[nodiscard]] std::size_t parsed_bytes(const rpc::MessageLimits& limits) const {
    constexpr std::size_t kGrowth = 50;
    return limits.small_bytes + encoded_.size() +
           kGrowth * std::min(encoded_.size(), limits.small_bytes);
  }

 private:
  const Bytes encoded_;
};

Result<kv::StoreOutcome> read(kv::Store& store, const kv::Caller& caller,
                              const pb::RangeRequest& message) {
  return store.range(caller, to_request(message), store.keys().limits().read_budget);
}

Result<kv::StoreOutcome> read(kv::Store& store, const kv::Caller& caller,
                              const pb::TxnRequest& message) {
  return store.read(caller, to_request(message));
}

template <class WaitingRequest>
class ReadCall : public std::enable_shared_from_this<ReadCall<WaitingRequest>> {
 public:
  ReadCall(ServiceContext& context, LongReads& long_reads, const auto& message,
           bool is_serializable, std::shared_ptr<const ClientIdentity> identity, rpc::Reply reply)
      : context_(context),
        long_reads_(long_reads),
        request_(message),
        freshness_(is_serializable ? Freshness::kLocal : Freshness::kLinearizable),
        identity_(std::move(identity)),
        reply_(std::move(reply)) {}

  void start(rpc::Permit permit = nullptr) {
    permit_ = std::move(permit);
    began_ = context_.now();
    read_store_as(context_, freshness_, identity_,
                  [self = this->shared_from_this()](
                      const rpc::Status& status, const ClientIdentity& identity, kv::Store* store) {
                    if (status.ok()) {
                      self->execute(identity, *store);
                    } else {
                      self->reply_.finish(status);
                    }
                  });
  }

 private:
  // Runs on the applier.
  void execute(const ClientIdentity& identity, kv::Store& store) {
    rpc::Permit permit = std::move(permit_);
    if (reply_.over()) {
      return;
    }
    freshness_ = Freshness::kLocal;  // the store has caught up, so a repetition need not ask again
    const auto repeat = [self = this->shared_from_this()](rpc::Permit granted) {
      self->start(std::move(granted));
    };
    if (!permit && !reply_.has_room()) {  // otherwise responses for a slow client would accumulate
      reply_.when_room([repeat] { repeat(nullptr); });
      return;
    }
    const auto message = request_.parse();
    auto outcome = read(store, identity.caller(), *message);
    if (!outcome) {
      reply_.finish(context_.backend.report_store_failure(outcome.error()));
      return;
    }
    if (!outcome->ok()) {
      reply_.finish(status_of(outcome->refusal));
      return;
    }
    // A long read reserves the memory for its response later, when it knows the size.
    const bool is_long_read = is_long(*outcome, reply_);
    const std::size_t bytes = is_long_read
                                  ? std::max(request_.parsed_bytes(reply_.memory().limits()),
                                             permit ? permit->bytes() : 0)
                                  : max_size_without_unread(outcome->response);
    if (!reply_.try_reserve(bytes, permit)) {
      reply_.reserve(bytes, repeat);
    } else if (is_long_read) {
      const auto on_done = [self = this->shared_from_this(), message] {
        static_cast<void>(message);  // the outcome refers to its strings until now
        self->report_duration();
      };
      long_reads_.add({std::move(*outcome), reply_, repeat, on_done, std::move(permit)});
    } else {
      report_duration();
      send_outcome(context_, reply_, *outcome, std::move(permit));
    }
  }

  void report_duration() const {
    context_.backend.stats().served(context_.now() - began_, WaitingRequest::kName,
                                    [this] { return describe(to_request(*request_.parse())); });
  }

  ServiceContext& context_;
  LongReads& long_reads_;
  const WaitingRequest request_;
  Freshness freshness_;
  const std::shared_ptr<const ClientIdentity> identity_;
  const rpc::Reply reply_;
  Instant began_;
  rpc::Permit permit_;  // from the end of a wait until the next execution
};

}  // namespace

void start_read(ServiceContext& context, LongReads& long_reads, const pb::RangeRequest& message,
                std::shared_ptr<const ClientIdentity> identity, rpc::Reply reply) {
  std::make_shared<ReadCall<WaitingRange>>(context, long_reads, message, message.serializable(),
                                           std::move(identity), std::move(reply))
      ->start();
}

void start_read(ServiceContext& context, LongReads& long_reads, const pb::TxnRequest& message,
                std::shared_ptr<const ClientIdentity> identity, rpc::Reply reply) {
  std::make_shared<ReadCall<WaitingTxn>>(context, long_reads, message, is_serializable(message),
                                         std::move(identity), std::move(reply))
      ->start();
}

bool is_long(const kv::StoreOutcome& outcome, const rpc::Reply& reply) {
  return outcome.view || reply.memory().is_large(max_size_without_unread(outcome.response));
}

void send_outcome(ServiceContext& context, const rpc::Reply& reply, const kv::StoreOutcome& outcome,
                  rpc::Permit permit) {
  QUORATE_ASSERT(outcome.ok() && outcome.view == nullptr);
  const auto send = [&](auto message, const auto& response) {
    context.fill(*message.mutable_header(), outcome.revision);
    fill(message, response);
    reply.send(rpc::encode(message), std::move(permit));
    reply.finish({});
  };
  if (std::holds_alternative<kv::RangeResponse>(outcome.response)) {
    pb::ResponseHeader header;
    context.fill(header, outcome.revision);
    BytesBuilder buffer{max_encoded_size(outcome.response)};
    const auto encoded = encode_read(header, outcome, SIZE_MAX, buffer);
    QUORATE_ASSERT(encoded.has_value());
    reply.send(buffer.finish(), std::move(permit));
    reply.finish({});
  } else if (const auto* put = std::get_if<kv::PutResponse>(&outcome.response)) {
    send(pb::PutResponse{}, *put);
  } else if (const auto* deletion = std::get_if<kv::DeleteRangeResponse>(&outcome.response)) {
    send(pb::DeleteRangeResponse{}, *deletion);
  } else {
    send(pb::TxnResponse{}, std::get<kv::TxnResponse>(outcome.response));
  }
}

}  // namespace quorate::server
