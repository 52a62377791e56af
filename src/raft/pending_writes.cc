#include "raft/pending_writes.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "base/assert.h"

namespace quorate::raft {

void PendingWrites::truncated_from(Index first) {
  const Index kept = first.previous();
  written_ = std::min(written_, kept);
  for (std::size_t i = 0; i < outstanding_.size(); ++i) {
    outstanding_[i].stable = std::min(outstanding_[i].stable, kept);
  }
}

void PendingWrites::snapshot_taken(SnapshotMeta meta, Index compact_to) {
  snapshot_ = std::move(meta);
  compact_to_ = compact_to;
}

void PendingWrites::log_replaced(Index last) {
  replacing_ = false;
  written_ = last;
  for (std::size_t i = 0; i < outstanding_.size(); ++i) {
    outstanding_[i].stable = std::min(outstanding_[i].stable, last);
  }
}

void PendingWrites::issue(Instant now, const HardState& hard_state, const Log& log,
                          Persist& persist) {
  const bool entries = has_pending_entries(log);
  const bool records = has_pending_records();
  if (!entries && !records) {
    return;
  }
  QUORATE_ASSERT(persist.number == WriteNumber{});
  last_issued_ = last_issued_.next();
  persist.number = last_issued_;
  if (entries) {
    const std::uint64_t cost =
        log.copy(written_.next(), log.last().index, ~std::uint64_t{0}, persist.entries);
    QUORATE_ASSERT(cost > 0);  // entries that are not durable never leave the memory
    written_ = log.last().index;
  }
  Write& write = outstanding_.emplace_back();
  write.number = last_issued_;
  write.stable = written_;
  write.issued = now;
  write.hard_state = hard_state;
  write.installs = install_.has_value();
  if (records || wants_sync_) {
    issue_records(hard_state, persist);
  }
}

void PendingWrites::issue_records(const HardState& hard_state, Persist& persist) {
  if (std::exchange(wants_sync_, false)) {
    persist.hard_state = hard_state;
  }
  if (std::exchange(hard_state_changed_, false)) {
    persist.hard_state = hard_state;
    hard_state_write_ = last_issued_;
  }
  if (install_) {
    persist.received_snapshot = std::exchange(install_, std::nullopt);
  }
  if (snapshot_) {
    persist.taken_snapshot = std::exchange(snapshot_, std::nullopt);
    persist.compact = compact_to_;
  }
}

void PendingWrites::adapt_hang_timeout(Duration of_write) {
  constexpr Duration kMaxHangTimeout = std::chrono::seconds{8};
  const Duration needed = std::min(4 * of_write, kMaxHangTimeout);
  // The timeout shrinks by 1/64 with each write, so about 200 fast writes make up for a slow one.
  hang_timeout_ = std::max(hang_timeout_ - (hang_timeout_ + 63) / 64,
                           static_cast<std::uint32_t>(needed.count()));
}

PendingWrites::Completed PendingWrites::complete(WriteNumber number, Instant now) {
  constexpr Duration kSlow = std::chrono::milliseconds{50};
  QUORATE_ASSERT(issued(number));
  Completed completed;
  if (!outstanding_.empty() && (now - outstanding_.front().issued > kSlow || hang_timeout_ > 0)) {
    adapt_hang_timeout(now - outstanding_.front().issued);
  }
  while (!outstanding_.empty() && outstanding_.front().number <= number) {
    const Write& write = outstanding_.front();
    completed.stable = std::max(completed.stable, write.stable);
    completed.installed = completed.installed || write.installs;
    durable_ = write.number;
    durable_state_ = write.hard_state;
    outstanding_.pop_front();
  }
  if (!outstanding_.empty()) {
    // The disk begins this write only now. The time before must not count towards persist_timeout.
    outstanding_.front().issued = std::max(outstanding_.front().issued, now);
  }
  return completed;
}

WriteNumber PendingWrites::write_of_entry(Index index) const {
  if (index > written_) {
    return last_issued_.next();
  }
  for (std::size_t i = 0; i < outstanding_.size(); ++i) {
    if (outstanding_[i].stable >= index) {
      return outstanding_[i].number;
    }
  }
  return durable_;
}

void PendingWrites::fingerprint(Fingerprint& into, Instant now) const {
  into.add(static_cast<std::uint64_t>(outstanding_.size()));
  for (std::size_t i = 0; i < outstanding_.size(); ++i) {
    const Write& write = outstanding_[i];
    into.add(write.stable);
    into.add_deadline(write.issued, now);
    into.add(write.hard_state.term);
    into.add(write.hard_state.vote);
    into.add(write.installs);
  }
  into.add(last_issued_ - write_of_hard_state());
  into.add(durable_state_.term);
  into.add(durable_state_.vote);
  into.add(written_);
  into.add(hard_state_changed_);
  into.add(replacing_);
  into.add(install_.has_value());
  into.add(snapshot_.has_value());
}

void PendingWrites::release_memory() {
  if (outstanding_.empty()) {
    outstanding_.release();
  }
}

}  // namespace quorate::raft
