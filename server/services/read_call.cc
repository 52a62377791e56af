#include "server/services/read_call.h"

#include <algorithm>
#include <type_traits>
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

template <class Request>
class ReadCall : public std::enable_shared_from_this<ReadCall<Request>> {
 public:
  ReadCall(ServiceContext& context, LongReads& long_reads, Request message, bool is_serializable,
           std::shared_ptr<const ClientIdentity> identity, rpc::Reply reply)
      : context_(context),
        long_reads_(long_reads),
        message_(std::move(message)),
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
  static constexpr bool kIsRange = std::is_same_v<Request, pb::RangeRequest>;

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
    auto outcome = read(identity.caller(), store);
    if (!outcome) {
      reply_.finish(context_.backend.report_store_failure(outcome.error()));
    } else if (!outcome->ok()) {
      reply_.finish(status_of(outcome->refusal));
    } else if (is_long(*outcome, reply_)) {
      long_reads_.add({std::move(*outcome), reply_, repeat,
                       [self = this->shared_from_this()] { self->report_duration(); },
                       std::move(permit)});
    } else if (const std::size_t bytes = max_size_without_unread(outcome->response);
               reply_.try_reserve(bytes, permit)) {
      report_duration();
      send_outcome(context_, reply_, *outcome, std::move(permit));
    } else {
      reply_.reserve(bytes, repeat);
    }
  }

  Result<kv::StoreOutcome> read(const kv::Caller& caller, kv::Store& store) const {
    if constexpr (kIsRange) {
      return store.range(caller, to_request(message_), store.keys().limits().read_budget);
    } else {
      return store.read(caller, to_request(message_));
    }
  }

  void report_duration() const {
    context_.backend.stats().served(context_.now() - began_,
                                    kIsRange ? "read-only range " : "read-only txn ",
                                    [this] { return describe(to_request(message_)); });
  }

  ServiceContext& context_;
  LongReads& long_reads_;
  const Request message_;
  Freshness freshness_;
  const std::shared_ptr<const ClientIdentity> identity_;
  const rpc::Reply reply_;
  Instant began_;
  rpc::Permit permit_;  // from the end of a wait until the next execution
};

}  // namespace

void start_read(ServiceContext& context, LongReads& long_reads, const pb::RangeRequest& message,
                std::shared_ptr<const ClientIdentity> identity, rpc::Reply reply) {
  std::make_shared<ReadCall<pb::RangeRequest>>(context, long_reads, message, message.serializable(),
                                               std::move(identity), std::move(reply))
      ->start();
}

void start_read(ServiceContext& context, LongReads& long_reads, const pb::TxnRequest& message,
                std::shared_ptr<const ClientIdentity> identity, rpc::Reply reply) {
  std::make_shared<ReadCall<pb::TxnRequest>>(context, long_reads, message, is_serializable(message),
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
