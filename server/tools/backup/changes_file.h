// A file of changes contains consecutive revisions (recording.proto).
//
// The recorder appends to `changes-<first>.open`. Then it renames the file to
// `changes-<first>-<last>-<time>.zst`, and never changes it again. A file can be without a
// revision, and only show until when nothing has changed. Then `last` is `first` minus one.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/files.h"
#include "server/proto/recording.pb.h"
#include "server/store/store_transfer.h"
#include "server/tools/backup/moment.h"
#include "server/tools/backup/zstd_frames.h"

namespace quorate::backup {

struct ChangesFile {
  std::string path;
  Time history;
  std::int64_t first = 0;
  // For an open file, the next three fields describe only the part that ends with a whole revision.
  std::int64_t last = 0;
  Time time = {};  // the latest time in the file
  std::uint64_t bytes = 0;
  // Set only for an open file. It remains readable when the recorder renames the file.
  std::shared_ptr<env::File> open = {};
  std::string damage = {};  // set if the rest of an open file is damaged, and not just unfinished
};

// Returns the file that the name describes, or nullopt if it is no file of changes.
std::optional<ChangesFile> parse_changes_name(const std::string& folder, std::string_view name,
                                              Time history);
[[nodiscard]] inline bool is_open(const ChangesFile& file) { return file.path.ends_with(".open"); }
// Reads an open file, and sets the fields that its name lacks.
Result<void> scan_open_file(env::Files& files, ChangesFile& file);
// Cuts an open file after its last whole revision, and renames it. Returns the finished file, or
// nullopt if it was empty or a duplicate, and is deleted.
Result<std::optional<ChangesFile>> finish_open_file(env::Files& files, const ChangesFile& file);

// How far a reader has come.
struct Reached {
  std::int64_t revision = 0;
  Time complete_until = {};  // all changes that were made before this time have been read
};

struct ChangeVisitor {
  // Receives each change with the time of its arrival, or kUnknownTime. An error ends the reading.
  std::function<Result<void>(const kv::KeyChange&, Time)> on_change;
  // Receives each block before its changes. May be empty.
  std::function<void(const recordingpb::Block&)> on_block = {};
};

// Visits the changes after `reached` and up to `until`, and updates `reached`. After an error,
// `reached` has the last revision that was visited whole.
// Requires: no revision is missing between `reached` and the file.
Result<void> read_changes(env::Files& files, const ChangesFile& file, const Moment& until,
                          Reached& reached, const ChangeVisitor& visitor);

// Checks that the events of a watch, or of a file, are valid and omit no revision.
class EventChecker {
 public:
  explicit EventChecker(std::int64_t after) : revision_(after), whole_revision_(after) {}

  Result<void> add(const mvccpb::Event& event);
  // Notes that the last revision has no further events.
  void end_revision() { whole_revision_ = revision_; }
  [[nodiscard]] std::int64_t whole_revision() const { return whole_revision_; }
  [[nodiscard]] bool is_inside_revision() const { return whole_revision_ < revision_; }

 private:
  std::int64_t revision_;
  std::int64_t whole_revision_;
};

class ChangesWriter {
 public:
  // Creates the open file for the revisions after the sample.
  static Result<ChangesWriter> create(env::Files& files, const std::string& folder, Time history,
                                      const recordingpb::Sample& sample);

  // Appends the block, and syncs it if it has events. Requires: no earlier call has failed.
  Result<void> append(recordingpb::Block& block);
  // Returns the part of the file that ends with a whole revision.
  [[nodiscard]] const ChangesFile& whole() const { return whole_; }

 private:
  explicit ChangesWriter(ChangesFile file) : whole_(file), written_(std::move(file)) {}

  ChangesFile whole_;
  ChangesFile written_;
  std::uint64_t synced_bytes_ = 0;
  FrameCompressor compressor_;
};

}  // namespace quorate::backup
