#include "server/tools/backup/change_log.h"

#include <algorithm>
#include <utility>

#include "server/tools/backup/sample.h"

namespace quorate::backup {

ChangeLog::ChangeLog(env::Files& files, const History& history, recordingpb::Sample sample)
    : files_(files),
      folder_(history.path),
      history_(history.began),
      sample_(std::move(sample)),
      sample_at_start_(sample_),
      checker_(sample_.revision()),
      collected_{sample_.revision()},
      written_(collected_) {}

Result<void> ChangeLog::add(mvccpb::Event event, Time time, bool precedes_recording) {
  QUORATE_RETURN_IF_ERROR(checker_.add(event));
  const kv::KeyChange change = change_of(event);
  add_to_sample(sample_, change);
  constexpr std::size_t kEventOverheadBytes = 200;
  collected_bytes_ += kEventOverheadBytes + change.key.size() + change.value_size;
  // A client can grant an ended lease again with another TTL, and then creates its keys anew.
  if (change.lease != 0 && (mentioned_leases_.insert(change.lease).second || change.version == 1)) {
    new_leases_.insert(change.lease);
  }
  auto& arrivals = *block_.mutable_arrivals();
  if (arrivals.empty() || arrivals.rbegin()->time() != milliseconds_of(time) ||
      arrivals.rbegin()->precedes_recording() != precedes_recording) {
    arrivals.Add()->set_time(milliseconds_of(time));
    arrivals.rbegin()->set_precedes_recording(precedes_recording);
  }
  *arrivals.rbegin()->add_events() = std::move(event);
  return {};
}

void ChangeLog::end_revision() {
  checker_.end_revision();
  collected_.revision = checker_.whole_revision();
  note_completeness();
}

void ChangeLog::add_probe(std::int64_t revision, Time time) {
  probes_.push_back({revision, time});
  if (!is_inside_revision()) {
    note_completeness();
  }
}

void ChangeLog::note_completeness() {
  std::optional<Time> complete_until;
  for (; !probes_.empty() && probes_.front().revision <= collected_.revision; probes_.pop_front()) {
    complete_until = probes_.front().complete_until;
  }
  if (complete_until) {
    collected_.complete_until = *complete_until;
    block_.add_arrivals()->set_complete_until(milliseconds_of(*complete_until));
  }
}

void ChangeLog::add_lease(std::int64_t lease, std::int64_t ttl) {
  leasepb::Lease& added = *block_.add_leases();
  added.set_id(lease);
  added.set_granted_ttl(std::min(ttl, kv::kMaxTtl));
}

Result<void> ChangeLog::flush() {
  if (block_.arrivals().empty() && block_.leases().empty()) {
    return {};
  }
  if (!writer_) {
    auto created = ChangesWriter::create(files_, folder_, history_, sample_at_start_);
    QUORATE_RETURN_IF_ERROR(created);
    writer_.emplace(std::move(*created));
  }
  block_.set_is_continued(is_inside_revision());
  QUORATE_RETURN_IF_ERROR(writer_->append(block_));
  sample_.set_raft_index(std::max(sample_.raft_index(), block_.raft_index()));
  if (!is_inside_revision()) {
    written_ = collected_;
  }
  block_ = {};
  collected_bytes_ = 0;
  return {};
}

Result<std::optional<ChangesFile>> ChangeLog::finish_file() {
  QUORATE_ASSERT(!is_inside_revision());
  QUORATE_RETURN_IF_ERROR(flush());
  auto finished =
      writer_ ? finish_open_file(files_, writer_->whole()) : std::optional<ChangesFile>{};
  QUORATE_RETURN_IF_ERROR(finished);
  writer_.reset();
  sample_at_start_ = sample_;
  // Each file has the TTLs for its own puts, because the earlier files may be deleted.
  mentioned_leases_.clear();
  return finished;
}

}  // namespace quorate::backup
