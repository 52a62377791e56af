#include "raft/fail_stop.h"

#include <algorithm>
#include <exception>
#include <optional>
#include <span>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "raft/invariants.h"
#include "raft/shared_entries.h"

namespace quorate::raft {
namespace {

// If QUORATE_EVERY_STEP is defined, every core checks its invariants after each step, even inside a
// node. Debug builds define it.
#ifdef QUORATE_EVERY_STEP
constexpr bool kEveryStep = true;
#else
constexpr bool kEveryStep = false;
#endif

[[maybe_unused]] void demand(const std::optional<std::string>& breach) {
  QUORATE_ASSERT(!breach, *breach);
}

void check_step(const BasicStatus& before, const Raft& raft,
                std::span<const Message> leaving = {}) {
  if constexpr (kEveryStep) {
    const BasicStatus after = raft.basic_status();
    demand(check_invariants(before, after));
    for (const Message& message : leaving) {
      demand(check_may_send(after, message));
    }
  }
}

// Returns the id of the request, or nullopt if the event is not a request.
std::optional<RequestId> request_of(const Event& event) {
  return std::visit(
      [](const auto& e) -> std::optional<RequestId> {
        if constexpr (requires { e.id; }) {
          return e.id;
        } else {
          return std::nullopt;
        }
      },
      event);
}

Answer poisoned_answer(RequestId id) {
  return {id, Refused{Refusal::kInternalError, kNoNode,
                      "this member has stopped because of a bug in Quorate"}};
}

}  // namespace

// ---- FlightRecorder

void FlightRecorder::record(std::uint64_t core_id, Instant now, Event event) {
  if (next_ == recent_.size() && recent_.size() < places_) {
    recent_.emplace_back();
  }
  Remembered& slot = recent_[next_];
  next_ = (next_ + 1) % places_;
  slot.core_id = core_id;
  slot.at = now;
  slot.entries = 0;
  if (auto* received = std::get_if<Received>(&event)) {
    if (auto* append = std::get_if<Append>(&received->message.body)) {
      slot.entries = append->entries.size();
      clear_entries(append->entries);
    }
  } else if (auto* proposed = std::get_if<Propose>(&event)) {
    slot.entries = proposed->following.empty() ? 0 : 1 + proposed->following.size();
    proposed->payload = Bytes{};
    proposed->following = {};
  }
  slot.event = std::move(event);
}

std::string FlightRecorder::of(std::uint64_t core_id) const {
  std::string lines;
  const std::size_t oldest = recent_.size() < places_ ? 0 : next_;
  for (std::size_t i = 0; i < recent_.size(); ++i) {
    const Remembered& slot = recent_[(oldest + i) % recent_.size()];
    if (slot.core_id == core_id) {
      lines += "  @" + std::to_string(micros(slot.at)) + " " + describe(slot.event);
      lines += slot.entries > 0 ? " (" + std::to_string(slot.entries) + " entries)\n" : "\n";
    }
  }
  return lines;
}

// ---- FailStopRaft

Result<void> FailStopRaft::step(Instant now, Event event, Output& output) {
  const std::optional<RequestId> request = request_of(event);
  if (poisoned()) {
    if (request) {
      output.answers.push_back(poisoned_answer(*request));
    }
    return {};
  }
  const BasicStatus before = raft_.basic_status();
  const std::size_t answered = output.answers.size();
  Result<void> result;
  try {
    result = raft_.step(now, event, output);
    check_step(before, raft_);
  } catch (const std::exception& bug) {
    history_->record(name_, now, std::move(event));
    poison(bug.what(), before, answered, request, output);
    return {};
  }
  history_->record(name_, now, std::move(event));
  return result;
}

void FailStopRaft::collect(Instant now, Output& output) {
  if (poisoned()) {
    output.wake_at = kNever;
    return;
  }
  const BasicStatus before = raft_.basic_status();
  const std::size_t answered = output.answers.size();
  try {
    raft_.collect(now, output);
    check_step(before, raft_, output.send_now);
  } catch (const std::exception& bug) {
    poison(bug.what(), before, answered, std::nullopt, output);
    return;
  }
}

// Stops the member after a bug. The output of the failed step is dropped, because it may be wrong.
// Answers of earlier steps remain. Every other pending request gets one answer as well.
void FailStopRaft::poison(const std::string& what, const BasicStatus& before, std::size_t answered,
                          std::optional<RequestId> request, Output& output) {
  std::vector<Answer> answers = std::move(output.answers);
  const std::string broken = raft_.describe();
  output.clear();
  raft_.abandon(Refusal::kInternalError, output);
  for (std::size_t i = answered; i < answers.size(); ++i) {
    answers[i] = poisoned_answer(answers[i].id);
  }
  answers.insert(answers.end(), output.answers.begin(), output.answers.end());
  const auto of_request = [&request](const Answer& each) { return each.id == *request; };
  if (request && std::ranges::none_of(answers, of_request)) {
    answers.push_back(poisoned_answer(*request));
  }
  output.clear();
  output.answers = std::move(answers);
  report_ = std::make_unique<const std::string>(
      what + "\nat " + describe(before) + "\nstate after the bug: " + broken +
      "\nlast events, oldest first:\n" + history_->of(name_));
}

}  // namespace quorate::raft
