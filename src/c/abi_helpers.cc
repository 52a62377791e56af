#include "c/abi_helpers.h"

#include <cstddef>
#include <limits>

namespace quorate::abi {

void fill(quorate_error* error, std::string_view message, std::uint64_t leader,
          std::uint64_t index) {
  if (error != nullptr) {
    error->leader = leader;
    error->index = index;
    error->message[message.copy(error->message, sizeof error->message - 1)] = '\0';
  }
}

AbiOutcome check_layout(const char* field, const char* struct_name, std::uint32_t version,
                        std::size_t size, std::size_t expected_size) {
  if (version != QUORATE_ABI_VERSION) {
    return refused(QUORATE_VERSION_MISMATCH,
                   std::string{field} + ".version: " + std::to_string(version) +
                       ", but this library has version " + std::to_string(QUORATE_ABI_VERSION) +
                       "; set QUORATE_ABI_VERSION, and compile with the header of the library");
  }
  if (size != expected_size) {
    return refused(QUORATE_VERSION_MISMATCH, std::string{field} + ".size: " + std::to_string(size) +
                                                 ", but this library expects " +
                                                 std::to_string(expected_size) + "; set sizeof(" +
                                                 struct_name +
                                                 "), and compile with the header of the library");
  }
  return {};
}

Result<void> check_list(const char* name, const void* list, std::size_t count, std::size_t size) {
  if (list == nullptr && count > 0) {
    return invalid(std::string{name} + ": NULL, but its count is " + std::to_string(count));
  }
  if (count > std::numeric_limits<std::ptrdiff_t>::max() / size) {
    return invalid(std::string{name} + ": its count is " + std::to_string(count) +
                   ", which is more than any memory; maybe it is the -1 of a call that failed");
  }
  return {};
}

Result<void> check_bytes(const char* name, const void* bytes, std::size_t size) {
  if (bytes == nullptr && size > 0) {
    return invalid(std::string{name} + ": NULL, but its size is " + std::to_string(size));
  }
  if (size > std::numeric_limits<std::ptrdiff_t>::max()) {
    return invalid(std::string{name} + ": its size is " + std::to_string(size) +
                   ", which is more than any memory; maybe it is the -1 of a call that failed");
  }
  return {};
}

}  // namespace quorate::abi
