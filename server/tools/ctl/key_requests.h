// Creates the requests of get, put and del, for the command line and for the lines of a
// transaction.
#pragma once

#include "server/proto/kv.pb.h"
#include "server/tools/ctl/arguments.h"

namespace quorate::ctl {

// Returns whether --consistency permits a read without the leader.
bool is_serializable(const Arguments& arguments);

// Each function throws CommandError if the arguments are invalid.
etcdserverpb::RangeRequest range_request(const Arguments& arguments);
// Reads the value from standard input if the arguments do not contain it.
etcdserverpb::PutRequest put_request(const Arguments& arguments);
etcdserverpb::DeleteRangeRequest delete_request(const Arguments& arguments);

}  // namespace quorate::ctl
