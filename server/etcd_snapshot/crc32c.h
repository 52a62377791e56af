// CRC-32C, the checksum of etcd's hashes and log.
#pragma once

#include <cstdint>
#include <string_view>

namespace quorate::server {

// Returns the checksum of some data followed by `bytes`. `crc` is the checksum of this data, or 0
// if there is none. Uses the instructions of the processor if it has them.
std::uint32_t crc32c(std::uint32_t crc, std::string_view bytes);

}  // namespace quorate::server
