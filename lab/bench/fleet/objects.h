// Creates all objects of a resource before the load, and reads them back after it.
#pragma once

#include "lab/bench/fleet/calls.h"
#include "lab/bench/fleet/resource.h"
#include "server/proto/kv.pb.h"

namespace quorate::bench {

// Returns the transaction with which Kubernetes writes an object, without keys and values. It has
// a comparison of the revision, a put, and a read for the case that the comparison fails.
etcdserverpb::TxnRequest empty_update();
// Lets a result of empty_update() write the next version of an object.
void set_update(const Resource& resource, std::uint32_t object, etcdserverpb::TxnRequest& request);
// Returns what a failed update has read. The result is empty if the key is missing.
const mvccpb::KeyValue& conflicting_object(const etcdserverpb::TxnResponse& response);

// Creates the objects in a random order, so that a list cannot read the disk sequentially.
Result<void> create_objects(const Setting& setting, const ClientPort& port, Resource& resource);
// Checks that a member has the acknowledged version of each object. Also checks the values of the
// first 100,000 objects, or of the first gigabyte.
Result<void> check_objects(const Setting& setting, const ClientPort& port, Resource& resource);

}  // namespace quorate::bench
