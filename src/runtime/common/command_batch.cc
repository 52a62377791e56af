#include "runtime/common/command_batch.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/spare_references.h"
#include "base/vector_reuse.h"
#include "runtime/common/user_callback.h"

namespace quorate {
namespace {

// Returns `count` elements of `from`, which are moved out of it.
template <class T>
std::vector<T> move_out_of(std::vector<T>& from, std::size_t first, std::size_t count) {
  const std::span<T> moved = std::span{from}.subspan(first, count);
  return {std::make_move_iterator(moved.begin()), std::make_move_iterator(moved.end())};
}

}  // namespace

CommandBatch::~CommandBatch() {
  if (key_.observer != nullptr && !empty()) {
    end(unknown("the node was closed before the request had an outcome"));
  }
}

std::span<const Proposal> CommandBatch::proposals() const {
  return empty() ? std::span<const Proposal>{} : std::span{proposals_}.subspan(first_);
}

std::span<const Bytes> CommandBatch::commands() const {
  QUORATE_ASSERT(commands_.size() == proposals_.size());
  return std::span{commands_}.last(size());
}

Instant CommandBatch::earliest_deadline() const {
  Instant earliest = kNever;
  for (const Proposal& proposal : proposals()) {
    earliest = std::min(earliest, proposal.deadline);
  }
  return earliest;
}

Instant CommandBatch::latest_deadline() const {
  Instant latest = Instant::min();
  for (const Proposal& proposal : proposals()) {
    latest = std::max(latest, proposal.deadline);
  }
  return latest;
}

CommandBatch CommandBatch::take_first(std::size_t count) {
  QUORATE_ASSERT(count <= size());
  if (count == size()) {
    return std::exchange(*this, CommandBatch{key_});
  }
  CommandBatch taken{key_};
  taken.position_ = position_;
  taken.proposals_ = move_out_of(proposals_, first_, count);
  if (!commands_.empty()) {
    taken.commands_ = move_out_of(commands_, first_, count);
    for (const Bytes& command : taken.commands_) {
      taken.bytes_ += command.size();
    }
    bytes_ -= taken.bytes_;
  }
  remove_first(count);
  return taken;
}

void CommandBatch::remove_first(std::size_t count) {
  position_ = position_of(count);
  first_ += count;
}

// ---- Before the commands are in a log

// Each block is at most as large as the earlier commands together, so that the log keeps little
// unused memory alive.
Bytes CommandBatch::copy(std::string_view command) {
  constexpr std::uint64_t kMaxBlockBytes = 8 * kMaxSharedBytes;
  QUORATE_ASSERT(command.size() <= kMaxSharedBytes);
  if (memory_.room() < command.size()) {
    memory_ = BytesBuilder{std::clamp<std::uint64_t>(bytes_, command.size(), kMaxBlockBytes)};
  }
  memory_.append(command);
  return memory_.take();
}

void CommandBatch::add(Bytes&& command, Proposal&& proposal) {
  QUORATE_ASSERT(position_.index == Index{});
  // Reserves both vectors first, so that an allocation failure can't leave a command without its
  // proposal. Most batches hold either one command or many, so the capacity grows quickly.
  if (commands_.size() == std::min(commands_.capacity(), proposals_.capacity())) {
    const std::size_t capacity = std::max<std::size_t>(4 * commands_.size(), 1);
    commands_.reserve(capacity);
    proposals_.reserve(capacity);
  }
  bytes_ += command.size();
  commands_.push_back(std::move(command));
  proposals_.push_back(std::move(proposal));
}

void CommandBatch::add_all(CommandBatch& later) {
  QUORATE_ASSERT(later.key_ == key_);
  for (std::size_t i = later.first_; i < later.proposals_.size(); ++i) {
    add(std::move(later.commands_[i]), std::move(later.proposals_[i]));
  }
  later = CommandBatch{key_};
}

void CommandBatch::drop_abandoned(Instant now) {
  const auto is_abandoned = [&](const Proposal& proposal) {
    return !proposal.done || proposal.cancel.stop_requested() ||
           (key_.route == RequestRoute::kThroughLeader && proposal.deadline <= now);
  };
  if (std::ranges::none_of(proposals(), is_abandoned)) {
    return;
  }
  CommandBatch kept{key_};
  for (std::size_t place = 0; place < size(); ++place) {
    Proposal& proposal = proposals_[first_ + place];
    if (is_abandoned(proposal)) {
      answer(place, 1, OutcomeStatus::kRefused, [&](std::size_t /*place*/) {
        return proposal.cancel.stop_requested() ? cancelled() : no_leader();
      });
    } else {
      kept.add(std::move(commands_[first_ + place]), std::move(proposal));
    }
  }
  *this = std::move(kept);
}

// ---- When they are in a log

void CommandBatch::set_position(LogPosition first) {
  QUORATE_ASSERT(first.index > Index{});
  position_ = first;
  SpareReferences references;
  for (Bytes& command : commands_) {
    references.release(command);
  }
  release(commands_);
  memory_ = {};
  bytes_ = 0;
}

LogPosition CommandBatch::position_of(std::size_t place) const {
  return position_.index == Index{} ? position_
                                    : LogPosition{position_.index + place, position_.term};
}

// ---- Outcomes

// Calls the callbacks of `count` commands from `place` on, unless they were called before.
// `make_outcome` receives the place of a command, and returns an outcome with this outcome.
template <class MakeOutcome>
void CommandBatch::answer(std::size_t place, std::size_t count, OutcomeStatus status,
                          const MakeOutcome& make_outcome) {
  const std::span<Proposal> answered = std::span{proposals_}.subspan(first_ + place, count);
  if (key_.observer != nullptr) {
    key_.observer->on_outcomes(answered, status);
  }
  for (std::size_t i = 0; i < count; ++i) {
    if (!answered[i].done) {
      continue;
    }
    // The callback is also destroyed here, because its captures can run user code.
    const auto call = [&] {
      std::exchange(answered[i].done, nullptr)(make_outcome(place + i));
      return Result<void>{};
    };
    if (key_.observer == nullptr) {
      static_cast<void>(call());
    } else if (const auto called = call_user_code("a callback", call); !called) {
      key_.observer->on_callback_error(called.error());
    }
  }
}

void CommandBatch::complete(std::span<Result<std::string>> results) {
  QUORATE_ASSERT(results.size() <= size());
  const auto make_outcome = [&](std::size_t place) {
    Result<std::string>& result = results[place];
    return result ? done_at(position_of(place), std::move(*result))
                  : rejected_at(position_of(place), result.error());
  };
  for (std::size_t place = 0; place < results.size();) {
    const bool is_done = results[place].has_value();
    std::size_t count = 1;
    while (place + count < results.size() && results[place + count].has_value() == is_done) {
      ++count;
    }
    answer(place, count, is_done ? OutcomeStatus::kDone : OutcomeStatus::kRefused, make_outcome);
    place += count;
  }
  remove_first(results.size());
}

void CommandBatch::end(const Outcome& outcome) {
  if (empty()) {
    return;
  }
  answer(0, size(), outcome.status, [&](std::size_t place) {
    Outcome own = outcome;
    own.position = position_of(place);
    return own;
  });
  *this = CommandBatch{key_};
}

Instant CommandBatch::expire(Instant now, std::size_t spared, const char* why) {
  Instant next = kNever;
  for (std::size_t place = spared; place < size(); ++place) {
    const Proposal& proposal = proposals_[first_ + place];
    if (proposal.deadline > now) {
      next = std::min(next, proposal.deadline);
    } else if (proposal.done) {
      answer(place, 1, OutcomeStatus::kUnknown,
             [&](std::size_t /*place*/) { return unknown(why, position_of(place)); });
    }
  }
  return next;
}

}  // namespace quorate
