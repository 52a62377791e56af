// Keeps a recordingpb::Sample up to date, and compares versions of keys by their digests.
#pragma once

#include <cstdint>

#include "server/proto/recording.pb.h"
#include "server/store/store_transfer.h"

namespace quorate::backup {

// The results refer to the key and the value of the argument.
kv::KeyChange change_of(const mvccpb::KeyValue& pair);
kv::KeyChange change_of(const mvccpb::Event& event);
mvccpb::Event event_of(const kv::KeyChange& change);

// Returns a hash of the value, the revisions, the version and the lease of a put.
std::uint64_t digest_of(const kv::KeyChange& put);

// Updates the sample with the next change.
void add_to_sample(recordingpb::Sample& sample, const kv::KeyChange& change);

}  // namespace quorate::backup
