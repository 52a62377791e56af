// Changes the input of targets that have checksums. It uses libFuzzer's random changes, and then
// corrects the checksums in three of four cases, because random changes would never find correct
// ones.
#include <algorithm>

#include "harness.h"

extern "C" std::size_t LLVMFuzzerMutate(std::uint8_t* data, std::size_t size, std::size_t most);

extern "C" std::size_t LLVMFuzzerCustomMutator(std::uint8_t* data, std::size_t size,
                                               std::size_t most, unsigned seed) {
  const std::size_t mutated = LLVMFuzzerMutate(data, size, most);
  if (seed % 4 == 0) {
    return mutated;
  }
  std::string bytes{quorate::fuzz::text_of(data, mutated)};
  quorate::fuzz::seal(bytes);
  bytes.resize(std::min(bytes.size(), most));
  std::ranges::copy(bytes, data);
  return bytes.size();
}
