#include "wal/corruption.h"

namespace quorate::wal {
namespace {

std::string place(std::uint32_t segment, std::uint32_t offset) {
  return "segment " + std::to_string(segment) + " offset " + std::to_string(offset);
}

}  // namespace

std::string describe(const LostEntry& lost) {
  return place(lost.segment, lost.offset) + ": corrupt: entry " + describe(lost.position) +
         " of group " + std::to_string(lost.group.value()) + " (" + std::to_string(lost.size) +
         " bytes, checksum " + std::to_string(lost.checksum) + ")";
}

std::string describe(const UnknownLoss& unknown) {
  const std::string where = unknown.segment == 0 ? "a deleted segment"
                                                 : place(unknown.segment, unknown.from) + " to " +
                                                       std::to_string(unknown.to);
  return where + ": corrupt: batches " + std::to_string(unknown.first_sequence) + " to " +
         std::to_string(unknown.last_sequence) + "; their content is unknown";
}

std::string describe(const DamagedCopy& damaged) {
  return place(damaged.segment, damaged.offset) +
         ": corrupt: one of the two control sections of batch " + std::to_string(damaged.sequence) +
         "; nothing is lost";
}

std::string describe(const TornWrite& tail) {
  return place(tail.segment, tail.offset) + ": torn: batch " + std::to_string(tail.sequence) +
         " is unreadable, and nothing shows whether it or later ones were durable";
}

}  // namespace quorate::wal
