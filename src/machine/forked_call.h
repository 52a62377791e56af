// ForkedCall: calls a function in a forked child process. The child has a copy of the memory as of
// the fork, so this process can change its data at the same time.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/posix/descriptor.h"

namespace quorate {

class ForkedCall {
 public:
  // A Function runs in the child, and passes its result to `send` in any number of pieces.
  using Send = std::function<void(std::string_view piece)>;
  using Function = std::function<void(const Send& send)>;
  using Receive = std::function<Result<void>(std::string_view piece)>;

  // Forks the child, which has only one thread. The child is killed if the function runs longer
  // than `limit` without sending a piece.
  static Result<std::shared_ptr<ForkedCall>> begin(const Function& function,
                                                   std::chrono::seconds limit);
  ForkedCall(const ForkedCall&) = delete;
  ForkedCall& operator=(const ForkedCall&) = delete;
  // Ends the child.
  ~ForkedCall();

  // Makes the child call the function, and passes the result to `receive` in pieces. The call
  // happens only now, so that several children do not need memory and processors at the same time.
  // Returns an error if the function throws, if the child ends early, or if `receive` fails.
  // Requires: called only once.
  Result<void> finish(const Receive& receive);

 private:
  ForkedCall(env::Descriptor socket, pid_t child, std::chrono::seconds limit)
      : socket_(std::move(socket)), child_(child), limit_(limit) {}
  Error reason_of_end();

  env::Descriptor socket_;
  pid_t child_;  // 0 if its end was noticed
  std::chrono::seconds limit_;
};

}  // namespace quorate
