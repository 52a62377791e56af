// Describes requests for the log of slow requests, similar to etcd:
//
//     put:<key:"foo" value_size:3 >
//
// Only keys, the sizes of values and the number of operations are shown, so that no password or
// token gets into the log.
#pragma once

#include <string>

#include "server/store/command.h"

namespace quorate::server {

std::string describe(const kv::RangeRequest& request);
std::string describe(const kv::TxnRequest& request);
std::string describe(const kv::StoreCommand& command);

}  // namespace quorate::server
