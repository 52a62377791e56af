#include "server/services/services.h"

#include <memory>
#include <utility>

#include "base/assert.h"
#include "server/api/etcd_conversion.h"
#include "server/cluster/cluster_version.h"
#include "server/services/read_call.h"
#include "server/store/request_check.h"

namespace quorate::server {
namespace {

using AnswerRange = rpc::TypedReply<pb::RangeResponse>;
using AnswerTxn = rpc::TypedReply<pb::TxnResponse>;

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
    start_read(context, *long_reads, message, identity, answer.untyped());
  }
}

// Proposes a put, a deletion or a transaction, and answers its call.
void propose_write(ServiceContext& context, LongReads& long_reads,
                   const std::shared_ptr<const ClientIdentity>& identity,
                   const kv::Request& request, const rpc::Reply& reply) {
  QUORATE_ASSERT(identity != nullptr && identity->status.ok());
  propose_as(context, identity, request,
             [&context, &long_reads, reply](const rpc::Status& status, kv::StoreOutcome outcome) {
               if (outcome.refusal == kv::StoreRefusal::kNoSpace) {
                 raise_no_space_alarm(context);
               }
               if (!status.ok()) {
                 reply.finish(status);
               } else if (is_long(outcome, reply)) {
                 long_reads.add({std::move(outcome), reply});
               } else {
                 // The response is in memory already, so waiting would save none. Without a
                 // permit, it counts towards the memory of its connection.
                 send_outcome(context, reply, outcome, nullptr);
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
    // A read can wait for a slow client indefinitely, so it must not stay in the write queue.
    if (call.readmit_as_read()) {
      start_read(context, *long_reads, message, std::move(identity), call.reply());
    }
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
