#include "runtime/common/pending_proposals.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace quorate {
namespace {

bool is_joint(const Entry& entry) {
  return entry.kind == EntryKind::kConfiguration && Configuration::decode(entry.payload)->joint();
}

}  // namespace

void PendingProposals::wait(LogPosition position, Instant deadline, ResultCallback callback) {
  QUORATE_ASSERT(position.index > Index{});
  deadline_ = waiting_.empty() ? deadline : std::min(deadline_, deadline);
  waiting_.push_back({position, deadline, std::move(callback)});
  // Keeps the order by index. The index can be lower than before, if this member has lost and
  // regained leadership.
  for (std::size_t at = waiting_.size() - 1;
       at > 0 && waiting_[at - 1].position.index > position.index; --at) {
    std::swap(waiting_[at - 1], waiting_[at]);
  }
}

void PendingProposals::take_applied(std::span<const Entry> entries,
                                    std::vector<AppliedProposal>& due) {
  due.reserve(std::min(entries.size(), size()));
  for (std::size_t place = 0; place < entries.size() && !empty(); ++place) {
    const Entry& entry = entries[place];
    const LogPosition applied = entry.position();
    QUORATE_ASSERT(waiting_.empty() || waiting_.front().position.index >= applied.index);
    if (change_ && entry.kind == EntryKind::kConfiguration) {
      due.push_back({applied, std::move(change_->callback)});
      change_.reset();
    }
    while (!waiting_.empty() && waiting_.front().position.index == applied.index) {
      WaitingProposal waiting = std::move(waiting_.front());
      waiting_.pop_front();
      if (waiting.position != applied) {
        waiting.callback(
            failed_at(waiting.position, "another leader's entry was committed in its place"),
            nullptr);
      } else if (is_joint(entry)) {
        change_ = std::move(waiting);
      } else {
        due.push_back({applied, std::move(waiting.callback)});
      }
    }
  }
}

void PendingProposals::on_removed() {
  if (change_) {
    change_->callback(done_at(change_->position), nullptr);
    change_.reset();
  }
}

void PendingProposals::on_snapshot(Index index) {
  end_change_unknown("a snapshot covers the end of the change");
  while (!waiting_.empty() && waiting_.front().position.index <= index) {
    end_unknown(waiting_.front(), "a snapshot covers the entry");
    waiting_.pop_front();
  }
}

void PendingProposals::expire(Instant now, Index ready, bool over) {
  if (!waiting_.empty() && deadline_ <= now) {
    deadline_ = kNever;
    Ring<WaitingProposal> kept;
    for (std::size_t i = 0; i < waiting_.size(); ++i) {
      const bool is_ready = waiting_[i].position.index <= ready;
      if (!is_ready && waiting_[i].deadline <= now) {
        end_unknown(waiting_[i], "no majority answered in time");
        continue;
      }
      deadline_ = is_ready ? deadline_ : std::min(deadline_, waiting_[i].deadline);
      kept.push_back(std::move(waiting_[i]));
    }
    waiting_ = std::move(kept);
  }
  if (change_ && over) {
    change_->deadline = kNever;
  } else if (change_ && change_->deadline <= now) {
    end_change_unknown(
        "the change has begun, but has not ended in time, so the old voters are still needed");
  }
}

Instant PendingProposals::deadline() const {
  return std::min(waiting_.empty() ? kNever : deadline_, change_ ? change_->deadline : kNever);
}

void PendingProposals::abandon(const std::string& why) {
  end_change_unknown(why);
  for (std::size_t i = 0; i < waiting_.size(); ++i) {
    end_unknown(waiting_[i], why);
  }
  waiting_.clear();
}

void PendingProposals::end_unknown(WaitingProposal& waiting, std::string why) {
  waiting.callback(unknown(std::move(why), waiting.position), nullptr);
}

void PendingProposals::end_change_unknown(std::string why) {
  if (change_) {
    end_unknown(*change_, std::move(why));
    change_.reset();
  }
}

}  // namespace quorate
