#include "server/services/services.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>
#include <variant>

#include "server/api/etcd_conversion.h"
#include "server/api/request_description.h"
#include "server/cluster/cluster_version.h"
#include "server/store/request_check.h"

namespace quorate::server {
namespace {

using AnswerRange = rpc::TypedReply<pb::RangeResponse>;
using AnswerTxn = rpc::TypedReply<pb::TxnResponse>;

// Sends the complete response to a request on keys.
void send_outcome(ServiceContext& context, const rpc::Reply& reply,
                  const kv::StoreOutcome& outcome) {
  const auto send = [&](auto message, const auto& response) {
    context.fill(*message.mutable_header(), outcome.revision);
    fill(message, response);
    reply.send(rpc::encode(message));
    reply.finish({});
  };
  if (const auto* range = std::get_if<kv::RangeResponse>(&outcome.response)) {
    send(pb::RangeResponse{}, *range);
  } else if (const auto* put = std::get_if<kv::PutResponse>(&outcome.response)) {
    send(pb::PutResponse{}, *put);
  } else if (const auto* deletion = std::get_if<kv::DeleteRangeResponse>(&outcome.response)) {
    send(pb::DeleteRangeResponse{}, *deletion);
  } else {
    send(pb::TxnResponse{}, std::get<kv::TxnResponse>(outcome.response));
  }
}

// A range, or a transaction that changes nothing. It is not written to the log.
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

  void start() {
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
    if (reply_.over()) {
      return;
    }
    const auto repeat = [self = this->shared_from_this()] { self->start(); };
    if (!reply_.has_room()) {  // otherwise the responses for a slow client would accumulate
      reply_.when_room(repeat);
      return;
    }
    auto outcome = read(identity.caller(), store);
    if (!outcome) {
      reply_.finish(context_.backend.report_store_failure(outcome.error()));
    } else if (!outcome->ok()) {
      reply_.finish(status_of(outcome->refusal));
    } else if (outcome->view) {
      long_reads_.add({std::move(*outcome), reply_, repeat,
                       [self = this->shared_from_this()] { self->report_duration(); }});
    } else {
      report_duration();
      send_outcome(context_, reply_, *outcome);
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
  const Freshness freshness_;
  const std::shared_ptr<const ClientIdentity> identity_;
  const rpc::Reply reply_;
  Instant began_;
};

void range(ServiceContext& context, LongReads* long_reads, rpc::Call& call,
           const pb::RangeRequest& message, const AnswerRange& answer) {
  if (context.backend.is_learner() && !message.serializable()) {
    answer(learner_refusal(call.metadata()));
    return;
  }
  if (const auto refusal = kv::check(to_request(message)); refusal != kv::StoreRefusal::kNone) {
    answer(status_of(refusal));
    return;
  }
  if (const auto identity = identify(context, call, answer)) {
    std::make_shared<ReadCall<pb::RangeRequest>>(context, *long_reads, message,
                                                 message.serializable(), identity, answer.untyped())
        ->start();
  }
}

// Proposes a put, a deletion or a transaction, and answers its call.
void propose_write(ServiceContext& context, LongReads& long_reads,
                   const std::shared_ptr<const ClientIdentity>& identity,
                   const kv::Request& request, const rpc::Reply& reply) {
  propose_as(context, identity, request,
             [&context, &long_reads, reply](const rpc::Status& status, kv::StoreOutcome outcome) {
               if (outcome.refusal == kv::StoreRefusal::kNoSpace) {
                 raise_no_space_alarm(context);
               }
               if (!status.ok()) {
                 reply.finish(status);
               } else if (outcome.view || (outcome.ticket && !reply.has_room())) {
                 long_reads.add({std::move(outcome), reply});
               } else {
                 send_outcome(context, reply, outcome);
               }
             });
}

void put(ServiceContext& context, LongReads* long_reads, rpc::Call& call,
         const pb::PutRequest& message, const rpc::TypedReply<pb::PutResponse>& answer) {
  const kv::PutRequest request = to_request(message);
  if (const auto refusal = kv::check(request); refusal != kv::StoreRefusal::kNone) {
    answer(status_of(refusal));
    return;
  }
  if (const auto identity = identify(context, call, answer)) {
    propose_write(context, *long_reads, identity, request, answer.untyped());
  }
}

void delete_range(ServiceContext& context, LongReads* long_reads, rpc::Call& call,
                  const pb::DeleteRangeRequest& message,
                  const rpc::TypedReply<pb::DeleteRangeResponse>& answer) {
  const kv::DeleteRangeRequest request = to_request(message);
  if (const auto refusal = kv::check(request); refusal != kv::StoreRefusal::kNone) {
    answer(status_of(refusal));
    return;
  }
  if (const auto identity = identify(context, call, answer)) {
    propose_write(context, *long_reads, identity, request, answer.untyped());
  }
}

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

void txn(ServiceContext& context, LongReads* long_reads, rpc::Call& call,
         const pb::TxnRequest& message, const AnswerTxn& answer) {
  const kv::TxnRequest request = to_request(message);
  if (const auto refusal = kv::check(request, context.settings.max_txn_ops);
      refusal != kv::StoreRefusal::kNone) {
    answer(status_of(refusal));
    return;
  }
  if (const rpc::Status status = check_operations(message); !status.ok()) {
    answer(status);
    return;
  }
  auto identity = identify(context, call, answer);
  if (!identity) {
    return;
  }
  if (kv::only_reads(request)) {
    std::make_shared<ReadCall<pb::TxnRequest>>(context, *long_reads, message,
                                               is_serializable(message), std::move(identity),
                                               answer.untyped())
        ->start();
    return;
  }
  propose_write(context, *long_reads, identity, request, answer.untyped());
}

// Deletes the data that the compaction has made unnecessary, in small steps, and then answers.
void clean_up(ServiceContext& context, const pb::CompactionResponse& response,
              const rpc::TypedReply<pb::CompactionResponse>& answer) {
  context.backend.read_store(
      Freshness::kLocal, [&context, response, answer](const rpc::Status& status, kv::Store* store) {
        if (!status.ok()) {
          answer(status);
          return;
        }
        const auto more = store->clean(context.settings.cleanup.physical_step);
        if (!more) {
          answer(context.backend.report_store_failure(more.error()));
          return;
        }
        if (more.value()) {
          clean_up(context, response, answer);
        } else {
          answer(response);
        }
      });
}

void compact(ServiceContext& context, rpc::Call& call, const pb::CompactionRequest& message,
             const rpc::TypedReply<pb::CompactionResponse>& answer) {
  const auto identity = identify(context, call, answer);
  if (!identity) {
    return;
  }
  const bool physical = message.physical();
  propose_as(
      context, identity, kv::CompactRequest{message.revision()},
      [&context, answer, physical](const rpc::Status& status, const kv::StoreOutcome& outcome) {
        if (!status.ok()) {
          answer(status);
          return;
        }
        pb::CompactionResponse response;
        context.fill(*response.mutable_header(), outcome.revision);
        if (physical) {
          clean_up(context, response, answer);
        } else {
          answer(response);
        }
      });
}

}  // namespace

void add_kv_service(rpc::Router& router, ServiceContext& context, LongReads& long_reads) {
  add_unary(router, context, "/etcdserverpb.KV/Range", range, &long_reads);
  add_unary(router, context, "/etcdserverpb.KV/Put", put, &long_reads);
  add_unary(router, context, "/etcdserverpb.KV/DeleteRange", delete_range, &long_reads);
  add_unary(router, context, "/etcdserverpb.KV/Txn", txn, &long_reads);
  add_unary(router, context, "/etcdserverpb.KV/Compact", compact);
}

}  // namespace quorate::server
