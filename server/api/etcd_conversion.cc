#include "server/api/etcd_conversion.h"

#include <string>
#include <string_view>
#include <variant>

#include "base/assert.h"
#include "server/api/client_errors.h"

namespace quorate::server {
namespace {

void set(std::string* to, const Bytes& bytes) { to->assign(bytes.text()); }

// Converts the number of an enumerator. A number that only newer clients know becomes the value 0.
template <class Choice>
Choice choice_of(int number, Choice last) {
  return number >= 0 && number <= static_cast<int>(last) ? static_cast<Choice>(number) : Choice{};
}

kv::Compare to_compare(const pb::Compare& message) {
  kv::Compare compare;
  compare.key = message.key();
  compare.range_end = message.range_end();
  compare.result = choice_of(message.result(), kv::CompareResult::kNotEqual);
  compare.target = choice_of(message.target(), kv::CompareTarget::kLease);
  switch (compare.target) {
    case kv::CompareTarget::kVersion:
      compare.number = message.version();
      break;
    case kv::CompareTarget::kCreate:
      compare.number = message.create_revision();
      break;
    case kv::CompareTarget::kMod:
      compare.number = message.mod_revision();
      break;
    case kv::CompareTarget::kValue:
      compare.value = message.value();
      break;
    case kv::CompareTarget::kLease:
      compare.number = message.lease();
      break;
  }
  return compare;
}

void add(std::vector<kv::RequestOp>& to, const pb::RequestOp& message) {
  switch (message.request_case()) {
    case pb::RequestOp::kRequestRange:
      to.push_back({to_request(message.request_range())});
      break;
    case pb::RequestOp::kRequestPut:
      to.push_back({to_request(message.request_put())});
      break;
    case pb::RequestOp::kRequestDeleteRange:
      to.push_back({to_request(message.request_delete_range())});
      break;
    case pb::RequestOp::kRequestTxn:
      to.push_back({to_request(message.request_txn())});
      break;
    case pb::RequestOp::REQUEST_NOT_SET:
      break;  // check_operations has refused it
  }
}

struct FillOne {
  pb::ResponseOp& message;

  void operator()(const kv::RangeResponse& response) const {
    message.mutable_response_range()->mutable_header()->set_revision(response.revision);
    fill(*message.mutable_response_range(), response);
  }
  void operator()(const kv::PutResponse& response) const {
    message.mutable_response_put()->mutable_header()->set_revision(response.revision);
    fill(*message.mutable_response_put(), response);
  }
  void operator()(const kv::DeleteRangeResponse& response) const {
    message.mutable_response_delete_range()->mutable_header()->set_revision(response.revision);
    fill(*message.mutable_response_delete_range(), response);
  }
  void operator()(const kv::TxnResponse& response) const {
    message.mutable_response_txn()->mutable_header()->set_revision(response.revision);
    fill(*message.mutable_response_txn(), response);
  }
};

}  // namespace

rpc::Status check_operations(const pb::TxnRequest& message) {
  for (const auto* operations : {&message.success(), &message.failure()}) {
    for (const pb::RequestOp& each : *operations) {
      if (each.request_case() == pb::RequestOp::REQUEST_NOT_SET) {
        return status_of(kv::StoreRefusal::kKeyNotFound);  // as etcd does
      }
      if (rpc::Status status = check_operations(each.request_txn()); !status.ok()) {
        return status;
      }
    }
  }
  return {};
}

kv::RangeRequest to_request(const pb::RangeRequest& message) {
  kv::RangeRequest request;
  request.key = message.key();
  request.range_end = message.range_end();
  request.limit = message.limit();
  request.revision = message.revision();
  request.sort_order = choice_of(message.sort_order(), kv::SortOrder::kDescend);
  request.sort_target = choice_of(message.sort_target(), kv::SortTarget::kValue);
  request.keys_only = message.keys_only();
  request.count_only = message.count_only();
  request.min_mod_revision = message.min_mod_revision();
  request.max_mod_revision = message.max_mod_revision();
  request.min_create_revision = message.min_create_revision();
  request.max_create_revision = message.max_create_revision();
  return request;
}

kv::PutRequest to_request(const pb::PutRequest& message) {
  kv::PutRequest request;
  request.key = message.key();
  request.value = message.value();
  request.lease = message.lease();
  request.prev_kv = message.prev_kv();
  request.ignore_value = message.ignore_value();
  request.ignore_lease = message.ignore_lease();
  return request;
}

kv::DeleteRangeRequest to_request(const pb::DeleteRangeRequest& message) {
  return {message.key(), message.range_end(), message.prev_kv()};
}

kv::TxnRequest to_request(const pb::TxnRequest& message) {
  kv::TxnRequest request;
  for (const pb::Compare& each : message.compare()) {
    request.compare.push_back(to_compare(each));
  }
  for (const pb::RequestOp& each : message.success()) {
    add(request.success, each);
  }
  for (const pb::RequestOp& each : message.failure()) {
    add(request.failure, each);
  }
  return request;
}

void fill(mvccpb::KeyValue& message, const kv::KeyValue& pair) {
  set(message.mutable_key(), pair.key);
  message.set_create_revision(pair.create_revision);
  message.set_mod_revision(pair.mod_revision);
  message.set_version(pair.version);
  set(message.mutable_value(), pair.value);
  message.set_lease(pair.lease);
}

void fill(pb::RangeResponse& message, const kv::RangeResponse& response) {
  QUORATE_ASSERT(response.unread == nullptr);
  for (const kv::KeyValue& each : response.kvs) {
    fill(*message.add_kvs(), each);
  }
  message.set_more(response.more);
  message.set_count(response.count);
}

void fill(pb::PutResponse& message, const kv::PutResponse& response) {
  QUORATE_ASSERT(response.unread == nullptr);
  if (response.previous) {
    fill(*message.mutable_prev_kv(), *response.previous);
  }
}

void fill(pb::DeleteRangeResponse& message, const kv::DeleteRangeResponse& response) {
  QUORATE_ASSERT(response.unread == nullptr);
  message.set_deleted(response.deleted);
  for (const kv::KeyValue& each : response.previous) {
    fill(*message.add_prev_kvs(), each);
  }
}

void fill(pb::ResponseOp& message, const kv::ResponseOp& response) {
  std::visit(FillOne{message}, response.response);
}

void fill(pb::TxnResponse& message, const kv::TxnResponse& response) {
  message.set_succeeded(response.succeeded);
  for (const kv::ResponseOp& each : response.responses) {
    fill(*message.add_responses(), each);
  }
}

}  // namespace quorate::server
