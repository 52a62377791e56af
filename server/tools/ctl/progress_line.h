// ProgressLine: shows the progress of reading or writing a snapshot on standard error. On a
// terminal, it updates one line. Otherwise, it prints a line for every 500 MB.
#pragma once

#include <cstdint>
#include <string_view>

namespace quorate::ctl {

class ProgressLine {
 public:
  // `done` and `total` are bytes. The step ends when they are equal.
  void operator()(std::string_view step, std::uint64_t done, std::uint64_t total);

 private:
  std::uint64_t shown_ = 0;  // the last `done` that was printed in this step
};

}  // namespace quorate::ctl
