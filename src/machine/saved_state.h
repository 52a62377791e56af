// The files of a snapshot that consists of one string: the state, and its checksum.
//
// The node's own checksums of a snapshot miss damage that occurs before the node computes them, or
// after it verifies them. This checksum detects such damage, because it is computed from the state
// in memory.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/files.h"
#include "wire/checksum.h"

namespace quorate {

inline constexpr const char* kStateFile = "state";
inline constexpr const char* kChecksumFile = "checksum";

inline Result<void> write_state_checksum(env::Files& files, const std::string& folder,
                                         std::uint64_t checksum) {
  return env::write_all(files, env::join(folder, kChecksumFile), std::to_string(checksum));
}

inline Result<void> write_state(env::Files& files, const std::string& folder,
                                std::string_view state) {
  QUORATE_RETURN_IF_ERROR(env::write_all(files, env::join(folder, kStateFile), state));
  return write_state_checksum(files, folder, wire::checksum_of(state));
}

// Returns the state, or kCorrupt if it does not match its checksum.
inline Result<std::string> read_state(env::Files& files, const std::string& folder) {
  constexpr std::uint64_t kMaxFile = std::uint64_t{1} << 40U;
  auto state = env::read_all(files, env::join(folder, kStateFile), kMaxFile);
  const std::string path = env::join(folder, kChecksumFile);
  QUORATE_RETURN_IF_ERROR(state);
  if (!files.exists(path)) {
    return corrupt(path + " is missing");
  }
  const auto checksum = env::read_all(files, path, kMaxFile);
  if (checksum && *checksum != std::to_string(wire::checksum_of(*state))) {
    return corrupt("the state does not match " + path);
  }
  QUORATE_RETURN_IF_ERROR(checksum);
  return state;
}

}  // namespace quorate
