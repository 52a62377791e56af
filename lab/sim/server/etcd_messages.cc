#include "lab/sim/server/etcd_messages.h"

namespace quorate::storesim {
namespace {

namespace pb = etcdserverpb;

void fill_step(pb::RangeRequest& message, const Step& step) {
  message.set_key(step.key);
  message.set_range_end(step.end);
  message.set_revision(step.revision);
  message.set_serializable(step.serializable);
  message.set_limit(step.limit);
  message.set_sort_target(static_cast<pb::RangeRequest::SortTarget>(step.sort_by));
  if (step.descending || step.sort_by != Step::SortBy::kKey) {
    message.set_sort_order(step.descending ? pb::RangeRequest::DESCEND : pb::RangeRequest::ASCEND);
  }
  message.set_keys_only(step.keys_only);
  message.set_count_only(step.count_only);
  message.set_min_mod_revision(step.min_modified);
}
void fill_step(pb::PutRequest& message, const Step& step) {
  message.set_key(step.key);
  message.set_value(step.value);
  message.set_lease(step.lease);
  message.set_prev_kv(true);
}
void fill_step(pb::DeleteRangeRequest& message, const Step& step) {
  message.set_key(step.key);
  message.set_range_end(step.end);
  message.set_prev_kv(true);
}

template <class Message>
EtcdRequest one(const char* path, const Step& step) {
  auto message = std::make_unique<Message>();
  fill_step(*message, step);
  return {path, std::move(message)};
}

void fill_condition(pb::Compare& message, const Condition& condition) {
  message.set_key(condition.key);
  message.set_range_end(condition.end);
  message.set_result(static_cast<pb::Compare::CompareResult>(condition.is));
  switch (condition.of) {
    case Condition::Of::kVersion:
      message.set_target(pb::Compare::VERSION);
      return message.set_version(condition.number);
    case Condition::Of::kCreated:
      message.set_target(pb::Compare::CREATE);
      return message.set_create_revision(condition.number);
    case Condition::Of::kModified:
      message.set_target(pb::Compare::MOD);
      return message.set_mod_revision(condition.number);
    case Condition::Of::kValue:
      message.set_target(pb::Compare::VALUE);
      return message.set_value(condition.value);
  }
}

void fill_branch(google::protobuf::RepeatedPtrField<pb::RequestOp>& branch,
                 const std::vector<Step>& steps) {
  for (const Step& step : steps) {
    pb::RequestOp& operation = *branch.Add();
    switch (step.kind) {
      case Step::Kind::kGet:
        fill_step(*operation.mutable_request_range(), step);
        break;
      case Step::Kind::kPut:
        fill_step(*operation.mutable_request_put(), step);
        break;
      case Step::Kind::kDelete:
        fill_step(*operation.mutable_request_delete_range(), step);
        break;
    }
  }
}

StepResult found_in(const pb::RangeResponse& response) {
  StepResult found{{}, response.count(), response.more()};
  for (const auto& kv : response.kvs()) {
    found.pairs.push_back(pair_of(kv));
  }
  return found;
}
StepResult found_in(const pb::PutResponse& response) {
  StepResult found;
  if (response.has_prev_kv()) {
    found.pairs.push_back(pair_of(response.prev_kv()));
  }
  return found;
}
StepResult found_in(const pb::DeleteRangeResponse& response) {
  StepResult found{{}, response.deleted()};
  for (const auto& kv : response.prev_kvs()) {
    found.pairs.push_back(pair_of(kv));
  }
  return found;
}
StepResult found_in(const pb::ResponseOp& response) {
  return response.has_response_range() ? found_in(response.response_range())
         : response.has_response_put() ? found_in(response.response_put())
                                       : found_in(response.response_delete_range());
}

template <class Message>
OperationResult result_in(std::string_view answer) {
  const auto response = parse_answer<Message>(answer);
  return {response.header().revision(), true, {found_in(response)}};
}

}  // namespace

Pair pair_of(const mvccpb::KeyValue& kv) {
  return {kv.key(), kv.value(), kv.create_revision(), kv.mod_revision(), kv.version(), kv.lease()};
}

Change change_of(const mvccpb::Event& event) {
  return {event.type() == mvccpb::Event::DELETE, pair_of(event.kv())};
}

WatchEvent watch_event_of(const mvccpb::Event& event) {
  return {change_of(event),
          event.has_prev_kv() ? std::optional{pair_of(event.prev_kv())} : std::nullopt};
}

EtcdRequest etcd_request_of(const OperationRequest& asked) {
  if (asked.alone) {
    const Step& step = asked.then[0];
    switch (step.kind) {
      case Step::Kind::kGet:
        return one<pb::RangeRequest>(
            step.streamed ? "/etcdserverpb.KV/RangeStream" : "/etcdserverpb.KV/Range", step);
      case Step::Kind::kPut:
        return one<pb::PutRequest>("/etcdserverpb.KV/Put", step);
      case Step::Kind::kDelete:
        return one<pb::DeleteRangeRequest>("/etcdserverpb.KV/DeleteRange", step);
    }
  }
  auto message = std::make_unique<pb::TxnRequest>();
  pb::TxnRequest& txn = asked.is_nested ? *message->add_success()->mutable_request_txn() : *message;
  for (const Condition& condition : asked.conditions) {
    fill_condition(*txn.add_compare(), condition);
  }
  fill_branch(*txn.mutable_success(), asked.then);
  fill_branch(*txn.mutable_failure(), asked.otherwise);
  return {"/etcdserverpb.KV/Txn", std::move(message)};
}

OperationResult result_of(const OperationRequest& asked, std::string_view answer) {
  if (asked.alone) {
    switch (asked.then[0].kind) {
      case Step::Kind::kGet:
        if (asked.then[0].streamed) {  // parsing merges the parts
          const auto all = parse_answer<pb::RangeStreamResponse>(answer).range_response();
          return {all.header().revision(), true, {found_in(all)}};
        }
        return result_in<pb::RangeResponse>(answer);
      case Step::Kind::kPut:
        return result_in<pb::PutResponse>(answer);
      case Step::Kind::kDelete:
        return result_in<pb::DeleteRangeResponse>(answer);
    }
  }
  const auto outer = parse_answer<pb::TxnResponse>(answer);
  const pb::TxnResponse& response =
      asked.is_nested ? outer.responses().at(0).response_txn() : outer;
  OperationResult reported{outer.header().revision(), response.succeeded(), {}};
  for (const pb::ResponseOp& each : response.responses()) {
    reported.found.push_back(found_in(each));
  }
  return reported;
}

}  // namespace quorate::storesim
