#include "lab/sim/runtime/session_client.h"

#include <utility>

#include "base/assert.h"

namespace quorate::simenv {

void SessionClient::run(std::string payload, Ended ended) {
  payload_ = std::move(payload);
  ended_ = std::move(ended);
  if (session_) {
    send();
  } else {
    open();
  }
}

void SessionClient::open() {
  until_answered(Session::open_command(lifetime_), [this](const std::string& result) {
    ++counts_.opened;
    session_ = std::move(Session::from_result(result).value());
    send();
  });
}

void SessionClient::send() {
  const Session::NumberedCommand command = session_->command(payload_);
  until_answered(command.bytes, [this, sequence = command.sequence](const std::string& answer) {
    auto result = session_->result(sequence, answer);
    if (!result) {
      QUORATE_ASSERT(result.error().code == ErrorCode::kNotFound);
      ++counts_.ended;
      session_.reset();
    }
    std::exchange(ended_, {})(result ? std::optional{std::move(result.value())} : std::nullopt);
  });
}

void SessionClient::until_answered(const std::string& bytes, const Answered& answered) {
  repeat_until_answered(++task_, bytes, answered);
}

void SessionClient::repeat_until_answered(std::uint64_t task, const std::string& bytes,
                                          const Answered& answered) {
  if (task != task_) {
    return;
  }
  // Loses one result in five. The client then repeats a command that was already applied.
  const bool lost = random_.one_in(5);
  propose_(bytes, [this, task, answered, lost](const std::string& result) {
    if (task == task_ && !lost) {
      ++task_;
      answered(result);
    }
  });
  // In one of ten cases, the client repeats the command before an answer can arrive.
  const Duration timeout = random_.one_in(10) ? Duration{500} : Duration{300'000};
  world_.after(random_.between(timeout, 2 * timeout), [this, task, bytes, answered] {
    counts_.again += task == task_ ? 1 : 0;
    repeat_until_answered(task, bytes, answered);
  });
}

}  // namespace quorate::simenv
