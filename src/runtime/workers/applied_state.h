// The blob that a state machine stores together with its state. It contains the last applied entry
// and the configuration that was in effect after it.
//
//     blob = version index term configuration_index size configuration
//
// The version is one byte, 1. The other numbers are varints. The configuration is encoded by
// Configuration::encode(), and `size` is its length. The blob is empty if no entry was applied.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "quorate/raft/configuration.h"
#include "raft/using_raft.h"

namespace quorate {

// The version of the blob. If you change it, also change wal::kFormatVersion, because a node checks
// only the latter before it changes its directory.
inline constexpr char kAppliedStateVersion = 1;

std::string encode_applied_state(const SnapshotMeta& at);
Result<SnapshotMeta> decode_applied_state(std::string_view bytes);

}  // namespace quorate
