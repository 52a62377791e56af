// Shows the progress of a long command as one line on the terminal, which it updates in place.
// Writes nothing if standard error is not a terminal. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::cli {

class Progress {
 public:
  // `unit` is the plural of the counted things, such as "seeds".
  explicit Progress(std::string_view unit = {});

  // Shows a line such as "3 of 10 seeds, 2 a second, 4 s left, DETAIL". Ignores calls that follow
  // each other too fast, so it can be called at any rate.
  void show(std::uint64_t done, std::uint64_t all, std::string_view detail = {});
  // Shows a text. Use this if the amount of work is unknown.
  void say(std::string_view line);
  // Removes the line. Call this before anything else is printed, and at the end.
  void clear();

  // Returns the time since the constructor.
  [[nodiscard]] double seconds() const;

 private:
  using Clock = std::chrono::steady_clock;

  [[nodiscard]] bool is_time() const;
  void write(std::string_view line);

  std::string unit_;
  bool terminal_;
  bool shown_ = false;
  Clock::time_point began_ = Clock::now();
  Clock::time_point written_{};
};

}  // namespace quorate::cli
