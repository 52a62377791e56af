#include "runtime/common/pending_proposals.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace quorate {
namespace {

bool is_joint(const Entry& entry) {
  return entry.kind == EntryKind::kConfiguration && Configuration::decode(entry.payload)->joint();
}

// Returns how many proposals of the batch have an index up to `last`.
std::size_t count_up_to(const CommandBatch& batch, Index last) {
  const Index first = batch.position().index;
  return last < first ? 0 : std::min<std::size_t>(batch.size(), last - first + 1);
}

}  // namespace

void PendingProposals::wait(CommandBatch batch) {
  const Index first = batch.position().index;
  QUORATE_ASSERT(first > Index{} && !batch.empty());
  deadline_ = std::min(waiting_.empty() ? kNever : deadline_, batch.earliest_deadline());
  count_ += batch.size();
  waiting_.push_back(std::move(batch));
  // Keeps the order by index. The index can be lower than before after a change of the leader.
  for (std::size_t at = waiting_.size() - 1; at > 0 && waiting_[at - 1].position().index > first;
       --at) {
    std::swap(waiting_[at - 1], waiting_[at]);
  }
}

template <class Take>
void PendingProposals::take_up_to(Index last, const Take& take) {
  while (!waiting_.empty() && waiting_.front().position().index <= last) {
    CommandBatch taken = waiting_.front().take_first(count_up_to(waiting_.front(), last));
    count_ -= taken.size();
    if (waiting_.front().empty()) {
      waiting_.pop_front();
    } else {
      // The rest begins after `last`, so it belongs behind the batches that overlap with it.
      for (std::size_t at = 1; at < waiting_.size() && waiting_[at].position().index <= last;
           ++at) {
        std::swap(waiting_[at - 1], waiting_[at]);
      }
    }
    take(taken);
  }
}

void PendingProposals::take_applied(std::span<const Entry> entries,
                                    std::vector<CommandBatch>& due) {
  QUORATE_ASSERT(!entries.empty());
  take_change(entries, due);
  take_up_to(entries.back().index, [&](CommandBatch& batch) {
    const LogPosition first = batch.position();
    QUORATE_ASSERT(first.index >= entries.front().index);
    const std::span<const Entry> rest = entries.subspan(first.index - entries.front().index);
    // A new leader may have kept only the first entries of the batch.
    std::size_t kept = 0;
    while (kept < batch.size() && rest[kept].term == first.term) {
      ++kept;
    }
    if (kept > 0 && is_joint(rest.front())) {
      change_ = batch.take_first(1);
      change_deadline_ = change_.earliest_deadline();
      take_change(rest.subspan(1), due);
    } else if (kept > 0) {
      due.push_back(batch.take_first(kept));
    }
    if (!batch.empty()) {
      batch.end(refused(Refusal::kSuperseded, "another leader's entry was committed in its place"));
    }
  });
  // Only a membership change can be out of place.
  std::ranges::sort(due, {}, [](const CommandBatch& batch) { return batch.position().index; });
}

// Moves the membership change to `due` if the entries contain its final configuration.
void PendingProposals::take_change(std::span<const Entry> entries, std::vector<CommandBatch>& due) {
  if (change_.empty()) {
    return;
  }
  const auto last = std::ranges::find(entries, EntryKind::kConfiguration, &Entry::kind);
  if (last != entries.end()) {
    change_.set_position(last->position());
    due.push_back(change_.take_first(1));
  }
}

void PendingProposals::on_snapshot(Index index) {
  change_.end(unknown("a snapshot covers the end of the change"));
  take_up_to(index, [](CommandBatch& batch) { batch.end(unknown("a snapshot covers the entry")); });
}

void PendingProposals::expire(Instant now, Index ready, bool over) {
  if (!waiting_.empty() && deadline_ <= now) {
    deadline_ = kNever;
    Ring<CommandBatch> kept;
    for (std::size_t i = 0; i < waiting_.size(); ++i) {
      CommandBatch& batch = waiting_[i];
      const std::size_t committed = count_up_to(batch, ready);
      const Instant next = batch.expire(now, committed, "no majority responded in time");
      deadline_ = std::min(deadline_, next);
      if (committed == 0 && batch.latest_deadline() <= now) {
        count_ -= batch.size();
      } else {
        kept.push_back(std::move(batch));
      }
    }
    waiting_ = std::move(kept);
  }
  if (over) {
    change_deadline_ = kNever;
  } else if (!change_.empty() && change_deadline_ <= now) {
    change_.end(unknown(
        "the change has begun, but has not ended in time, so the old voters are still needed"));
  }
}

Instant PendingProposals::deadline() const {
  return std::min(waiting_.empty() ? kNever : deadline_,
                  change_.empty() ? kNever : change_deadline_);
}

void PendingProposals::abandon(const std::string& why) {
  change_.end(unknown(why));
  for (; !waiting_.empty(); waiting_.pop_front()) {
    waiting_.front().end(unknown(why));
  }
  count_ = 0;
}

}  // namespace quorate
