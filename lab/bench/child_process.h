// A process that this program has started, such as a member of a benchmark. It reads requests from
// its standard input, one per line, and answers on its standard output. member.h lists the requests
// and describes the format.
//
//     auto child = Child::start({"quorate", "bench-member", ...}, interrupted);
//     Result<std::string> values = child.value()->ask("usage", std::chrono::seconds{1});
#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "env/posix/descriptor.h"

namespace quorate::bench {

// Calls `take` for each line of `in`, until it returns false or `in` ends.
void each_line(int in, const std::function<bool(const std::string&)>& take);

// Writes lines to a file descriptor. Several threads may use it at the same time.
class LineWriter {
 public:
  // Sets the file descriptor. Lines before this call are lost.
  void set_output(int out) { out_ = out; }
  void say(const std::string& line);

 private:
  int out_ = -1;
  std::mutex mutex_;
};

// Kills the process, waits until it has ended, and sets `process` to 0. 0 means no process.
void kill_and_wait(pid_t& process);

class Child {
 public:
  // Starts this program again with these arguments, and waits until the new process is ready. If
  // `interrupted` becomes true, all functions of Child that wait return an error.
  static Result<std::unique_ptr<Child>> start(const std::vector<std::string>& arguments,
                                              const std::atomic<bool>& interrupted);
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;
  // Kills the process, and waits until it has ended.
  ~Child();

  // Sends a request, and returns the values in the answer. A failed request returns an error.
  Result<std::string> ask(const std::string& request, Duration timeout);
  // Do the same as ask() in two steps. send() returns a tag, with which await() finds the answer.
  // Answers can arrive in any order.
  std::string send(const std::string& request);
  Result<std::string> await(const std::string& tag, Duration timeout);

  // Sends a request to all children. Returns the index of the first one that answers with success.
  static Result<std::size_t> first_to_answer(std::span<Child* const> children,
                                             const std::string& request, Duration timeout);

 private:
  Child(pid_t process, env::Descriptor in, env::Descriptor out,
        const std::atomic<bool>& interrupted);

  Result<void> read_some(Duration timeout);
  void take(const std::string& line);
  bool answered(const std::string& tag, Result<std::string>& answer);

  pid_t process_;
  env::Descriptor in_;
  env::Descriptor out_;
  const std::atomic<bool>& interrupted_;
  std::uint64_t tags_ = 0;
  std::string waiting_;                                       // output without the end of its line
  std::vector<std::pair<std::string, std::string>> answers_;  // tag, and the rest of the line
  std::vector<std::string> news_;                             // the last notices (lines with `*`)
};

}  // namespace quorate::bench
