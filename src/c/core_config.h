// Converts the configuration of the C ABI to the setup of a core.
#pragma once

#include "base/time.h"
#include "c/abi_helpers.h"
#include "c/memory_storage.h"
#include "quorate/c.h"
#include "raft/test_options.h"

namespace quorate::abi {

struct CoreSetup {
  TestOptions options;
  InitialState restored;
  MemoryStorage storage;
  Instant now;
};

// Checks that the caller was compiled with the header of this library. `size` is the size of the
// caller's quorate_core_config.
AbiOutcome check_config_version(std::uint32_t version, std::size_t size);

// Returns the setup, or an error that names the invalid field. Copies all data to which the fields
// point.
Result<CoreSetup> core_setup(const quorate_core_config& config);

// Converts a time to the clock of the core. Returns an error if it is too large.
Result<Instant> time_of(std::uint64_t microseconds);

// Copies bytes of the caller. Returns an error if the buffer is invalid, or if there is not enough
// memory.
Result<Bytes> copy_input(const char* name, const void* bytes, std::size_t size);

}  // namespace quorate::abi
