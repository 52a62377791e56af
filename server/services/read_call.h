// Answers ranges, and transactions that change nothing. They are not written to the log. The
// applier answers a short one itself if its values are cached, and passes all others to LongReads.
#pragma once

#include <memory>

#include "server/calls/service_context.h"
#include "server/proto/kv.pb.h"
#include "server/services/long_reads.h"

namespace quorate::server {

// These functions read the store for a client, and answer its call. Requires: the request is valid,
// and changes nothing.
void start_read(ServiceContext& context, LongReads& long_reads, const pb::RangeRequest& message,
                std::shared_ptr<const ClientIdentity> identity, rpc::Reply reply);
void start_read(ServiceContext& context, LongReads& long_reads, const pb::TxnRequest& message,
                std::shared_ptr<const ClientIdentity> identity, rpc::Reply reply);

// Returns whether LongReads must send the response, because it is incomplete or large.
bool is_long(const kv::StoreOutcome& outcome, const rpc::Reply& reply);
// Sends the response to a request on keys. Requires: the outcome is successful, and not long.
void send_outcome(ServiceContext& context, const rpc::Reply& reply, const kv::StoreOutcome& outcome,
                  rpc::Permit permit);

}  // namespace quorate::server
