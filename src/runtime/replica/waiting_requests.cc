#include "runtime/replica/waiting_requests.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace quorate {
namespace {

Outcome refused(const Refused& refusal) {
  return refused(refusal.refusal, refusal.detail, refusal.leader);
}

// Returns a batch of one for an entry that the core has appended on a request.
CommandBatch batch_at(LogPosition position, Completion completion, Instant now) {
  CommandBatch batch;
  const auto done = [callback = std::move(completion.callback)](Outcome outcome) {
    callback(std::move(outcome), nullptr);
  };
  batch.add({}, {done, now, completion.deadline});
  batch.set_position(position);
  return batch;
}

}  // namespace

void WaitingRequests::handle_answers(ReplicaEvent& pending, RequestId current,
                                     const std::string* end_reason, DriverTurn& turn) {
  bool answered = false;
  for (Answer& answer : turn.output.answers) {
    if (answer.id == current) {
      answered = true;
      handle_answer(answer, pending.completion, end_reason, turn);
    } else if (const auto open = open_.find(answer.id); open != open_.end()) {
      handle_answer(answer, open->second, end_reason, turn);
      open_.erase(open);
    }
  }
  turn.output.answers.clear();
  if (current != RequestId{} && !answered) {
    open_.emplace(current, std::move(pending.completion));
  }
}

void WaitingRequests::handle_answer(Answer& answer, Completion& completion,
                                    const std::string* end_reason, DriverTurn& turn) {
  const ResultCallback& callback = completion.callback;
  if (const auto* appended = std::get_if<Appended>(&answer.outcome)) {
    proposals_.wait(batch_at(appended->position, std::move(completion), turn.now));
  } else if (const auto* ready = std::get_if<ReadReady>(&answer.outcome)) {
    if (completion.needs_machine) {
      serve_read(std::move(completion), ready->index, turn);
    } else {
      callback(done_at({}), nullptr);
    }
  } else if (auto* refusal = std::get_if<Refused>(&answer.outcome)) {
    if (end_reason != nullptr && refusal->refusal == Refusal::kShutDown) {
      refusal->detail = *end_reason;
      refusal->leader = kNoNode;  // a stopped replica does not know the current leader
    }
    callback(refused(*refusal), nullptr);
  } else if (std::holds_alternative<TransferUnconfirmed>(answer.outcome)) {
    callback(unknown("the other member was asked to take over, but has not confirmed it yet"),
             nullptr);
  } else {
    callback(done_at({}), nullptr);  // leadership was transferred
  }
}

void WaitingRequests::serve_read(Completion completion, Index index, DriverTurn& turn) {
  if (index > delivered_) {
    reads_.emplace(index, std::move(completion));
    return;
  }
  turn.applier.push_back({group_, RunQuery{std::move(completion.callback)}});
}

void WaitingRequests::on_delivered(Index delivered, DriverTurn& turn) {
  QUORATE_ASSERT(delivered >= delivered_);
  delivered_ = delivered;
  while (!reads_.empty() && reads_.begin()->first <= delivered_) {
    auto node = reads_.extract(reads_.begin());
    serve_read(std::move(node.mapped()), node.key(), turn);
  }
}

void WaitingRequests::expire(const BasicStatus& at, Instant now) {
  ready_ = std::min(at.committed, at.stable);
  proposals_.expire(now, ready_, !at.joint && at.configuration_index <= ready_);
  while (reads_until() <= now) {
    auto node = reads_.extract(next_read());
    const std::string why = "entry " + std::to_string(node.key().value()) +
                            ", which the read must include, did not arrive in time";
    node.mapped().callback(refused(Refusal::kTimedOut, why), nullptr);
  }
}

Instant WaitingRequests::deadline() const { return std::min(proposals_.deadline(), reads_until()); }

void WaitingRequests::abandon(const std::string& why) {
  proposals_.abandon(why);
  for (const auto& [id, open] : open_) {
    open.callback(unknown(why), nullptr);
  }
  open_.clear();
  for (const auto& [index, read] : reads_) {
    read.callback(unknown(why), nullptr);
  }
  reads_.clear();
}

}  // namespace quorate
