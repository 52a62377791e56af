// Encodes commands as bytes, and decodes them. docs/internals/store.md shows an example.
//
// The first byte of a command is its version. The version defines both the encoding and the
// behaviour of the command. To change one of them, add a new version and keep the old one for
// commands that are already in the log.
//
// A member may propose commands of a new version only when the cluster version (cluster_settings.h)
// includes it, because every member then supports it. Until then, all members refuse such commands,
// including the members that support them. An older binary stops as soon as it sees a cluster
// version that it doesn't support, in its store, in the log or in a snapshot.
//
// Bytes that are not a valid command are refused by all members.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "quorate/raft/bytes.h"
#include "server/store/command.h"

namespace quorate::kv {

// The newest version that this build supports.
inline constexpr std::uint8_t kCommandVersion = 1;

[[nodiscard]] std::string encode(const StoreCommand& command);
// Does the same in the form in which the log shares a command, which saves a copy.
[[nodiscard]] Bytes encode_shared(const StoreCommand& command);
// Returns kCorrupt if this member does not support the command's version, and kInvalid if the bytes
// are not a valid command. The strings of the command refer to `bytes`.
Result<StoreCommand> decode_command(std::string_view bytes, std::uint8_t newest = kCommandVersion);
// Returns the lease that the command revokes, if any. Does not decode other requests.
[[nodiscard]] std::optional<std::int64_t> revoked_lease(std::string_view command);
// Returns 0 if the command is empty.
[[nodiscard]] inline std::uint8_t version_of(std::string_view command) {
  return command.empty() ? 0 : static_cast<std::uint8_t>(command.front());
}

}  // namespace quorate::kv
