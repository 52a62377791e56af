#include "diagnosis/shrink.h"

#include <algorithm>
#include <cctype>
#include <utility>

namespace quorate::sim {

std::string kind_of(std::string_view violation) {
  std::string kind;
  for (const char letter : violation) {
    if (std::isdigit(static_cast<unsigned char>(letter)) == 0) {
      kind += letter;
    } else if (kind.empty() || kind.back() != '#') {
      kind += '#';
    }
  }
  return kind;
}

bool leave_out_blocks(const std::function<std::size_t()>& size,
                      const std::function<bool(std::size_t begin, std::size_t end)>& without,
                      const std::function<bool()>& out_of_time) {
  std::size_t block = size();
  while (block > 0) {
    bool shorter = false;
    for (std::size_t end = size(); end > 0;) {
      if (out_of_time()) {
        return false;
      }
      end = std::min(end, size());
      const std::size_t begin = end > block ? end - block : 0;
      shorter = without(begin, end) || shorter;
      end = begin;
    }
    // After an element was left out, repeats the search with large blocks, because other elements
    // may have become unnecessary.
    block = block == 1 && shorter ? std::max<std::size_t>(size() / 2, 1) : block / 2;
  }
  return true;
}

Selection shrink(Selection all, const RunSelection& run, const ShrinkLimits& limits) {
  const auto kind_of_run = [&run](const Selection& selection) {
    const std::string wrong = run(selection);
    return kind_of(std::string_view{wrong}.substr(0, wrong.find(':')));
  };
  const std::string kind = kind_of_run(all);
  std::uint64_t runs = 1;
  for (std::vector<std::uint64_t> Selection::* list : {&Selection::requests, &Selection::faults}) {
    const auto without = [&](std::size_t begin, std::size_t end) {
      Selection fewer = all;
      const auto first = (fewer.*list).begin();
      (fewer.*list)
          .erase(first + static_cast<std::ptrdiff_t>(begin),
                 first + static_cast<std::ptrdiff_t>(end));
      limits.progress(all.faults.size() + all.requests.size(), ++runs);
      if (kind_of_run(fewer) != kind) {
        return false;
      }
      all = std::move(fewer);
      return true;
    };
    leave_out_blocks([&] { return (all.*list).size(); }, without, limits.out_of_time);
  }
  return all;
}

}  // namespace quorate::sim
