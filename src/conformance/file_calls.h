// FileCallObserver: reports the calls with which any thread of this process changes files.
#pragma once

#include <functional>

namespace quorate::conformance {

// Only one observer exists at a time. The constructor of another one waits.
class FileCallObserver {
 public:
  // Runs before and after each call, on the calling thread. `moment` is a text like
  // "before write()". Other threads wait at their next call until the function has returned.
  using Function = std::function<void(const char* moment)>;

  explicit FileCallObserver(Function function);
  FileCallObserver(const FileCallObserver&) = delete;
  FileCallObserver& operator=(const FileCallObserver&) = delete;
  ~FileCallObserver();

  // Runs `action` so that it does not overlap with the observer's function.
  static void exclusively(const std::function<void()>& action);

 private:
  Function function_;
};

}  // namespace quorate::conformance
