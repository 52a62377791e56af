#include "server/services/services.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>
#include <variant>

#include "server/api/etcd_conversion.h"
#include "server/api/range_encoding.h"
#include "server/api/request_description.h"
#include "server/backend/cluster_version.h"
#include "server/store/request_check.h"

namespace quorate::server {
namespace {

using AnswerRange = rpc::TypedReply<pb::RangeResponse>;

struct RangeCall {
  std::shared_ptr<const pb::RangeRequest> message;
  std::shared_ptr<const ClientIdentity> identity;
  AnswerRange answer;
  Instant began;
};

void answer_range(ServiceContext& context, const RangeCall& range_call,
                  Result<kv::RangeResponse> found) {
  const AnswerRange& answer = range_call.answer;
  context.backend.stats().served(context.now() - range_call.began, "read-only range ",
                                 [&] { return describe(to_request(*range_call.message)); });
  if (!found) {
    answer(context.backend.report_store_failure(found.error()));
    return;
  }
  pb::ResponseHeader header;
  context.fill(header, found->revision);
  auto encoded = encode_range(header, std::move(*found), context.limits.max_answer_bytes);
  if (encoded) {
    answer.encoded(std::move(*encoded));
  } else {
    answer(rpc::answer_too_large());
  }
}

void read_range(ServiceContext& context, env::Worker* worker, const RangeCall& range_call);

// Reads the range when the client has read its earlier answers. Otherwise large answers would
// accumulate in memory.
void read_range_when_room(ServiceContext& context, env::Worker* worker,
                          const RangeCall& range_call) {
  range_call.answer.when_room([&context, worker, range_call] {
    read_range(context, worker,
               {range_call.message, range_call.identity, range_call.answer, context.now()});
  });
}

void read_plan(ServiceContext& context, env::Worker* worker, kv::Store& store, kv::RangePlan plan,
               const RangeCall& range_call) {
  if (!range_call.answer.has_room()) {
    read_range_when_room(context, worker, range_call);
    return;
  }
  kv::ReadBudget budget;
  const auto all = store.fetch_first(plan, budget);
  if (!all) {
    answer_range(context, range_call, all.error());
    return;
  }
  if (all.value() || worker == nullptr) {
    answer_range(context, range_call, store.fetch(std::move(plan)));
    return;
  }
  auto snapshot = store.view();
  if (!snapshot) {
    range_call.answer(context.backend.report_store_failure(snapshot.error()));
    return;
  }
  const auto kept = std::make_shared<kv::RangePlan>(std::move(plan));
  worker->run([&context, worker, range_call, kept, view = std::move(*snapshot)] {
    if (range_call.answer.over()) {
      return;
    }
    if (!range_call.answer.has_room()) {
      read_range_when_room(context, worker, range_call);
      return;
    }
    answer_range(context, range_call, kv::fetch_range(std::move(*kept), [&](kv::Revision revision) {
                   return kv::read_record(*view.engine, revision);
                 }));
  });
}

void read_range(ServiceContext& context, env::Worker* worker, const RangeCall& range_call) {
  const auto freshness =
      range_call.message->serializable() ? Freshness::kLocal : Freshness::kLinearizable;
  read_store_as(context, freshness, range_call.identity,
                [&context, worker, range_call](const rpc::Status& status,
                                               const ClientIdentity& identity, kv::Store* store) {
                  if (!status.ok()) {
                    range_call.answer(status);
                    return;
                  }
                  kv::RangePlan plan;
                  const auto refusal =
                      store->plan(identity.caller(), to_request(*range_call.message), plan);
                  if (refusal == kv::StoreRefusal::kNone) {
                    read_plan(context, worker, *store, std::move(plan), range_call);
                  } else {
                    range_call.answer(status_of(refusal));
                  }
                });
}

void range(ServiceContext& context, env::Worker* worker, rpc::Call& call,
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
    read_range(
        context, worker,
        {std::make_shared<const pb::RangeRequest>(message), identity, answer, context.now()});
  }
}

void put(ServiceContext& context, rpc::Call& call, const pb::PutRequest& message,
         const rpc::TypedReply<pb::PutResponse>& answer) {
  const kv::PutRequest request = to_request(message);
  if (const auto refusal = kv::check(request); refusal != kv::StoreRefusal::kNone) {
    answer(status_of(refusal));
    return;
  }
  if (const auto identity = identify(context, call, answer)) {
    propose(context, identity, request, answer,
            [](pb::PutResponse& response, const kv::StoreOutcome& outcome) {
              fill(response, std::get<kv::PutResponse>(outcome.response));
            });
  }
}

void delete_range(ServiceContext& context, rpc::Call& call, const pb::DeleteRangeRequest& message,
                  const rpc::TypedReply<pb::DeleteRangeResponse>& answer) {
  const kv::DeleteRangeRequest request = to_request(message);
  if (const auto refusal = kv::check(request); refusal != kv::StoreRefusal::kNone) {
    answer(status_of(refusal));
    return;
  }
  if (const auto identity = identify(context, call, answer)) {
    propose(context, identity, request, answer,
            [](pb::DeleteRangeResponse& response, const kv::StoreOutcome& outcome) {
              fill(response, std::get<kv::DeleteRangeResponse>(outcome.response));
            });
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

using AnswerTxn = rpc::TypedReply<pb::TxnResponse>;

void answer_txn(ServiceContext& context, const AnswerTxn& answer, kv::StoreOutcome& outcome) {
  if (const auto completed = kv::read_unread_ranges(outcome); !completed) {
    answer(context.backend.report_store_failure(completed.error()));
    return;
  }
  pb::TxnResponse response;
  context.fill(*response.mutable_header(), outcome.revision);
  fill(response, std::get<kv::TxnResponse>(outcome.response));
  answer(response);
}

// Calls `finish`. If it has to read large results, the worker calls it, so that writes do not wait.
void finish_txn(env::Worker* worker, kv::StoreOutcome outcome,
                std::function<void(kv::StoreOutcome&)> finish) {
  if (!outcome.view || worker == nullptr) {
    finish(outcome);
    return;
  }
  worker->run([finish = std::move(finish),
               kept = std::make_shared<kv::StoreOutcome>(std::move(outcome))] { finish(*kept); });
}

// A transaction that changes nothing. It is not written to the log.
struct TxnCall {
  std::shared_ptr<const pb::TxnRequest> message;
  std::shared_ptr<const ClientIdentity> identity;
  AnswerTxn answer;
};

void read_txn(ServiceContext& context, env::Worker* worker, const TxnCall& txn_call);

// If the client must read its earlier answers first, returns true, and repeats the transaction when
// the client has read them.
bool waits_for_room(ServiceContext& context, env::Worker* worker, const TxnCall& txn_call) {
  const bool waits = !txn_call.answer.has_room();
  if (waits) {
    txn_call.answer.when_room(
        [&context, worker, txn_call] { read_txn(context, worker, txn_call); });
  }
  return waits;
}

void read_txn(ServiceContext& context, env::Worker* worker, const TxnCall& txn_call) {
  const auto freshness =
      is_serializable(*txn_call.message) ? Freshness::kLocal : Freshness::kLinearizable;
  read_store_as(
      context, freshness, txn_call.identity,
      [&context, worker, txn_call](const rpc::Status& status, const ClientIdentity& identity,
                                   kv::Store* store) {
        if (!status.ok()) {
          txn_call.answer(status);
          return;
        }
        if (waits_for_room(context, worker, txn_call)) {
          return;
        }
        if (txn_call.answer.over()) {
          return;
        }
        const Instant began = context.now();
        auto outcome = store->read(identity.caller(), to_request(*txn_call.message));
        if (!outcome || !outcome->ok()) {
          txn_call.answer(outcome ? status_of(outcome->refusal)
                                  : context.backend.report_store_failure(outcome.error()));
          return;
        }
        finish_txn(worker, std::move(*outcome),
                   [&context, worker, txn_call, began](kv::StoreOutcome& read) {
                     if (read.view && waits_for_room(context, worker, txn_call)) {
                       return;
                     }
                     answer_txn(context, txn_call.answer, read);
                     context.backend.stats().served(context.now() - began, "read-only txn ", [&] {
                       return describe(to_request(*txn_call.message));
                     });
                   });
      });
}

void txn(ServiceContext& context, env::Worker* worker, rpc::Call& call,
         const pb::TxnRequest& message, const AnswerTxn& answer) {
  const kv::TxnRequest request = to_request(message);
  if (const auto refusal = kv::check(request, context.limits.max_txn_operations);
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
    read_txn(context, worker,
             {std::make_shared<const pb::TxnRequest>(message), std::move(identity), answer});
    return;
  }
  propose_as(context, identity, request,
             [&context, worker, answer](const rpc::Status& status, kv::StoreOutcome outcome) {
               if (outcome.refusal == kv::StoreRefusal::kNoSpace) {
                 raise_no_space_alarm(context);
               }
               if (!status.ok()) {
                 answer(status);
                 return;
               }
               finish_txn(worker, std::move(outcome), [&context, answer](kv::StoreOutcome& done) {
                 answer_txn(context, answer, done);
               });
             });
}

// Deletes the data that the compaction has made unnecessary, in small steps, and then answers.
void clean_up(ServiceContext& context, const pb::CompactionResponse& response,
              const rpc::TypedReply<pb::CompactionResponse>& answer) {
  constexpr std::size_t kChangesPerStep = 1000;
  context.backend.read_store(
      Freshness::kLocal, [&context, response, answer](const rpc::Status& status, kv::Store* store) {
        if (!status.ok()) {
          answer(status);
          return;
        }
        const auto more = store->clean(kChangesPerStep);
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

void add_kv_service(rpc::Router& router, ServiceContext& context, env::Worker* worker) {
  add_unary(router, context, "/etcdserverpb.KV/Range", range, worker);
  add_unary(router, context, "/etcdserverpb.KV/Put", put);
  add_unary(router, context, "/etcdserverpb.KV/DeleteRange", delete_range);
  add_unary(router, context, "/etcdserverpb.KV/Txn", txn, worker);
  add_unary(router, context, "/etcdserverpb.KV/Compact", compact);
}

}  // namespace quorate::server
