// ChangeLog: turns the events of a cluster into files of changes. It uses no network and no clock.
//
// An arrival time shows that a change was made before it, but not that nothing else was. So the
// log also receives probes. When it has the revision of a probe, it notes that it is complete until
// the time of this probe.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>

#include <absl/container/flat_hash_set.h>

#include "server/tools/backup/folder.h"

namespace quorate::backup {

class ChangeLog {
 public:
  // Continues the history after the sample. Requires: the history has no open file.
  ChangeLog(env::Files& files, const History& history, recordingpb::Sample sample);

  // ---- These functions only collect the next block.

  // Adds an event of the current revision, or of the next one. Fails if a revision is missing.
  Result<void> add(mvccpb::Event event, Time time, bool precedes_recording = false);
  // Notes that the current revision has no further events.
  void end_revision();
  // Notes that all changes that were made before `time` have at most this revision.
  void add_probe(std::int64_t revision, Time time);
  void add_lease(std::int64_t lease, std::int64_t ttl);
  void set_raft_index(std::uint64_t index) { block_.set_raft_index(index); }
  // Returns the leases of the collected puts whose TTLs the open file may lack.
  std::set<std::int64_t> take_new_leases() { return std::exchange(new_leases_, {}); }
  [[nodiscard]] std::size_t collected_bytes() const { return collected_bytes_; }

  // ---- The files. After an error, the caller must destroy the log, and finish its open file.

  // Writes the collected block.
  Result<void> flush();
  // Writes the collected block, and finishes the open file, if there is one. Returns this file.
  // Requires: not is_inside_revision().
  Result<std::optional<ChangesFile>> finish_file();
  // Returns the part of the open file that ends with a whole revision, or null if there is none.
  [[nodiscard]] const ChangesFile* open_file() const {
    return writer_ ? &writer_->whole() : nullptr;
  }

  // Returns the last whole revision, which may be only collected.
  [[nodiscard]] std::int64_t revision() const { return checker_.whole_revision(); }
  [[nodiscard]] bool is_inside_revision() const { return checker_.is_inside_revision(); }
  // Returns whether the log lacks the revision of a probe.
  [[nodiscard]] bool is_behind() const { return !probes_.empty(); }
  // Returns what the files contain.
  [[nodiscard]] const Reached& written() const { return written_; }

 private:
  void note_completeness();

  env::Files& files_;
  const std::string folder_;
  const Time history_;
  recordingpb::Sample sample_;           // includes the collected block
  recordingpb::Sample sample_at_start_;  // of the open file, or of the next one
  EventChecker checker_;
  std::deque<Reached> probes_;  // that are ahead of the events
  Reached collected_;
  Reached written_;
  recordingpb::Block block_;
  std::size_t collected_bytes_ = 0;
  absl::flat_hash_set<std::int64_t> mentioned_leases_;
  std::set<std::int64_t> new_leases_;
  std::optional<ChangesWriter> writer_;
};

}  // namespace quorate::backup
