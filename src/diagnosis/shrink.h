// Shrinking: removes everything from a failing run that the failure does not need. A run of whole
// nodes or servers is repeated from its seed, with fewer faults and requests.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::sim {

// Returns the text without its numbers. For example, "n1 and n2 lead term 7" and "n3 and n1 lead
// term 5" are the same kind of violation.
std::string kind_of(std::string_view violation);

// Leaves out blocks of a list, with smaller and smaller blocks, until no single element can be left
// out. `size` returns the length of the list. `without` tries to leave out the elements from
// `begin` to `end`, and returns whether this was possible. Returns false if it runs out of time.
bool leave_out_blocks(const std::function<std::size_t()>& size,
                      const std::function<bool(std::size_t begin, std::size_t end)>& without,
                      const std::function<bool()>& out_of_time);

struct ShrinkLimits {
  std::function<bool()> out_of_time = [] { return false; };
  std::function<void(std::size_t left, std::uint64_t replays)> progress = [](std::size_t,
                                                                             std::uint64_t) {};
};

// The faults and requests of a run of whole nodes, by their numbers.
struct Selection {
  std::vector<std::uint64_t> faults;
  std::vector<std::uint64_t> requests;

  bool operator==(const Selection&) const = default;
};
// Repeats the run with only these faults and requests. Returns its first error, or an empty string.
using RunSelection = std::function<std::string(const Selection&)>;

// Returns a small part of `all` with which the run still fails in the same way.
Selection shrink(Selection all, const RunSelection& run, const ShrinkLimits& limits = {});

}  // namespace quorate::sim
