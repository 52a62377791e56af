// OutputMark: remembers how much an output contains, so that a trace can show what one call of the
// core adds.
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

#include "quorate/raft/output.h"
#include "raft/using_raft.h"

namespace quorate {

class OutputMark {
 public:
  explicit OutputMark(const Output& output)
      : state_changes_(output.state_changes.size()),
        send_now_(output.send_now.size()),
        send_after_persist_(output.send_after_persist.size()) {}

  // Returns `result`, but with the state changes and messages that were added to `output` after the
  // mark.
  [[nodiscard]] Output additions(const Output& output, Output result) const {
    result.state_changes = after(state_changes_, output.state_changes);
    result.send_now = after(send_now_, output.send_now);
    result.send_after_persist = after(send_after_persist_, output.send_after_persist);
    return result;
  }

 private:
  template <class T>
  static std::vector<T> after(std::size_t count, const std::vector<T>& all) {
    return {all.begin() + static_cast<std::ptrdiff_t>(std::min(count, all.size())), all.end()};
  }

  std::size_t state_changes_;
  std::size_t send_now_;
  std::size_t send_after_persist_;
};

}  // namespace quorate
