// Converts messages of etcd's API to requests for the store, and the store's responses to messages.
// Requests refer to the strings of the message. Requires: the message outlives the request.
#pragma once

#include "server/grpc/status.h"
#include "server/proto/kv.pb.h"
#include "server/proto/mvcc.pb.h"
#include "server/store/command.h"
#include "server/store/response.h"

namespace quorate::server {

namespace pb = etcdserverpb;

// Refuses a transaction that contains an empty operation, because a request for the store cannot
// contain one.
rpc::Status check_operations(const pb::TxnRequest& message);

kv::RangeRequest to_request(const pb::RangeRequest& message);
kv::PutRequest to_request(const pb::PutRequest& message);
kv::DeleteRangeRequest to_request(const pb::DeleteRangeRequest& message);
kv::TxnRequest to_request(const pb::TxnRequest& message);

// These functions fill in everything except the header.
void fill(mvccpb::KeyValue& message, const kv::KeyValue& pair);
void fill(pb::RangeResponse& message, const kv::RangeResponse& response);
void fill(pb::PutResponse& message, const kv::PutResponse& response);
void fill(pb::DeleteRangeResponse& message, const kv::DeleteRangeResponse& response);
// The header of each operation's response has only the revision, as in etcd.
void fill(pb::ResponseOp& message, const kv::ResponseOp& response);
void fill(pb::TxnResponse& message, const kv::TxnResponse& response);

}  // namespace quorate::server
