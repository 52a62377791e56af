#include "wal/recovery.h"

#include <algorithm>
#include <array>
#include <limits>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "wal/little_endian.h"

namespace quorate::wal {
namespace {

// The end of error messages: a remedy that always works.
constexpr const char* kStartAnew =
    "or remove the node from its groups and add it as a new one with an empty directory. Keep this "
    "one, which may have the only copy of some writes";

std::string missing(const std::string& log, std::uint32_t number, const std::string& proof) {
  return env::join(log, segment_name(number)) + " is missing: " + proof +
         ". Move the file back if it was moved, " + kStartAnew;
}

// Returns the error for a file that is shorter than the segment. Zeros fill the unused part of a
// segment, so even a file that ends between two batches may have lost durable ones.
Error truncated(const std::string& path, std::uint64_t size, std::uint64_t expected) {
  return corrupt(path + " is truncated: it has " + std::to_string(size) + " bytes instead of " +
                 std::to_string(expected) +
                 ", so durable entries may be missing. Copy the file again if this directory is an "
                 "incomplete copy, " +
                 kStartAnew);
}

void advance(LogEnd& tip, const FoundBatch& batch) {
  const BatchHead& head = batch.control.head;
  tip.offset = head.offset + head.size;
  tip.sequence = head.sequence + 1;
  tip.chain = batch.control.checksum;
  tip.proved = std::max(tip.proved, head.synced);
  tip.state = head.state;
  if (std::ranges::any_of(batch.control.records,
                          [](const Record& record) { return is_state(record.kind); })) {
    tip.state = head.sequence;
  }
}

void advance(LogEnd& tip, const SegmentScanner& scanner, const Hole& hole) {
  tip.offset = hole.to;
  tip.sequence = hole.next_sequence;
  tip.chain = scanner.chain();
  tip.state = std::max(tip.state, hole.state);
}

void enter(LogEnd& tip, const SegmentHeader& header) {
  tip.sequence = header.last_sequence + 1;
  tip.chain = header.last_checksum;
  tip.state = header.last_state;
  tip.proved = std::max(tip.proved, header.last_sequence);
}

std::uint32_t second_copy_of(const BatchHead& head) {
  return head.offset + head.size - static_cast<std::uint32_t>(round_up(head.control, kAlignment));
}

}  // namespace

// ---- Opening the segments

Result<Recovery> Recovery::read(env::Files& files, const std::string& log, const Identity& identity,
                                env::OpenMode how, const Witness& witness) {
  Recovery recovery;
  auto done = recovery.open_segments(files, log, identity, how);
  for (std::size_t i = 0; done && i + 1 < recovery.segments_.size(); ++i) {
    done = recovery.read_closed(i, witness);
  }
  if (done) {
    done = recovery.read_newest(witness);
  }
  if (done) {
    if (const auto finished = recovery.replay_.finish(); !finished) {
      done = Error{finished.error().code, log + ": " + finished.error().message};
    }
  }
  // Pages that could not be read were treated as corrupt. If one of them can be read now, the
  // result is wrong, and recovery fails.
  QUORATE_RETURN_IF_ERROR(recovery.retry_unreadable_pages());
  QUORATE_RETURN_IF_ERROR(done);
  return recovery;
}

void Recovery::note_unreadable(Segment& segment, const FileWindow& view) {
  for (const std::uint64_t page : view.unreadable()) {
    segment.has_read_errors = true;
    unreadable_.push_back({segment.number, page});
  }
}

Result<void> Recovery::retry_unreadable_pages() const {
  for (const Unreadable& each : unreadable_) {
    const auto segment = std::ranges::find(segments_, each.segment, &Segment::number);
    std::string page(kPage, '\0');
    if (segment != segments_.end() &&
        segment->file->read(each.page, std::as_writable_bytes(std::span{page}))) {
      return Error{ErrorCode::kIo, segment->path + " has a temporary read error at offset " +
                                       std::to_string(each.page) + "; start the node again"};
    }
  }
  return {};
}

Result<void> Recovery::open_segments(env::Files& files, const std::string& log,
                                     const Identity& identity, env::OpenMode how) {
  const auto entries = files.list(log);
  if (!entries && !files.exists(log)) {
    return corrupt(log + " is missing: the log of the node. Move it back if it was moved, " +
                   kStartAnew);
  }
  QUORATE_RETURN_IF_ERROR(entries);
  std::set<std::uint32_t> numbers;
  for (const env::DirectoryEntry& entry : entries.value()) {
    if (const auto number = segment_number(entry.name)) {
      numbers.insert(*number);
    }
  }
  if (numbers.empty()) {
    return corrupt(log +
                   " contains no segment, although a log has at least one. Move the files back if "
                   "they were moved, " +
                   kStartAnew);
  }
  for (const std::uint32_t number : numbers) {
    if (!segments_.empty() && number != segments_.back().number + 1) {
      return corrupt(
          missing(log, segments_.back().number + 1, "there are older and newer segments"));
    }
    QUORATE_RETURN_IF_ERROR(open_segment(files, log, number, identity, how));
  }
  if (newest_sealed_) {
    return corrupt(missing(log, segments_.back().number + 1,
                           "segment " + std::to_string(segments_.back().number) + " refers to it"));
  }
  if (headers_.front()) {
    enter(tip_, *headers_.front());
  }
  return {};
}

Result<void> Recovery::open_segment(env::Files& files, const std::string& log, std::uint32_t number,
                                    const Identity& identity, env::OpenMode how) {
  Segment segment;
  segment.number = number;
  segment.path = env::join(log, segment_name(number));
  auto file = files.open(segment.path, how);
  QUORATE_RETURN_IF_ERROR(file);
  segment.file = std::move(*file);
  segment.key = key_of(identity, number);
  QUORATE_RETURN_IF_ERROR(read_headers(identity, segment));
  segments_.push_back(std::move(segment));
  return {};
}

Result<void> Recovery::read_headers(const Identity& identity, Segment& segment) {
  FileWindow view{*segment.file};
  const auto pages = view.at(0, kFirstBatch);
  const auto size = segment.file->size();
  QUORATE_RETURN_IF_ERROR(pages);
  QUORATE_RETURN_IF_ERROR(size);
  note_unreadable(segment, view);
  const auto found = decode_header(pages.value());
  const std::uint64_t max_size = std::numeric_limits<std::uint32_t>::max() / kPage * kPage;
  segment.size = static_cast<std::uint32_t>(std::min(size.value(), max_size));
  newest_sealed_ = sealed(pages.value(), segment.key);
  headers_.emplace_back();
  if (!found || found->first_broken || found->second_broken) {
    broken_headers_.push_back(
        {segment.number, !found || found->first_broken, !found || found->second_broken});
  }
  if (!found) {
    return size.value() < kMinSegment ? truncated(segment.path, size.value(), kMinSegment)
                                      : rebuild_header(identity, segment);
  }
  const SegmentHeader& header = found->header;
  if (found->version != kFormatVersion) {
    return invalid(segment.path + " has format " + std::to_string(found->version) +
                   ", but this version of Quorate reads " + std::to_string(kFormatVersion) +
                   "; use the version that wrote it");
  }
  if (header.identity != identity) {
    return invalid(segment.path + " belongs to " + describe(header.identity) +
                   ", but this is the directory of " + describe(identity) +
                   "; move the file back to its own directory");
  }
  if (header.segment != segment.number) {
    return corrupt(segment.path + " is segment " + std::to_string(header.segment) +
                   " according to its header; restore its name");
  }
  if (size.value() < header.size) {
    return truncated(segment.path, size.value(), header.size);
  }
  segment.size = header.size;
  headers_.back() = header;
  return {};
}

// Restores the header of a segment if both copies are damaged. The header describes the previous
// segment, and the segment's first batch repeats this description.
Result<void> Recovery::rebuild_header(const Identity& identity, const Segment& segment) {
  SegmentScanner scanner{*segment.file, segment.key, segment.size};
  const auto there = scanner.read_batch_at(kFirstBatch);
  QUORATE_RETURN_IF_ERROR(there);
  if (there.value()) {
    const BatchHead& first = scanner.batch().control.head;
    headers_.back() = {identity,    segment.number, first.sequence - 1,
                       first.chain, first.state,    segment.size};
  }
  return {};
}

// ---- Reading the batches

SegmentScanner Recovery::scanner_of(std::size_t at) {
  if (headers_[at]) {
    enter(tip_, *headers_[at]);
  }
  tip_.offset = kFirstBatch;
  return SegmentScanner{*segments_[at].file, segments_[at].key, segments_[at].size, tip_.sequence,
                        tip_.chain};
}

void Recovery::add_batch(const Segment& segment, const FoundBatch& batch, const Witness& witness) {
  const BatchHead& head = batch.control.head;
  if (batch.first_broken) {
    damaged_copies_.push_back({segment.number, head.offset, head.offset, head.sequence});
  }
  if (batch.second_broken) {
    damaged_copies_.push_back({segment.number, second_copy_of(head), head.offset, head.sequence});
  }
  advance(tip_, batch);
  replay_.apply_batch(batch, segment.number);
  if (witness) {
    witness(segment, batch);
  }
}

void Recovery::add_hole(const Segment& segment, const Hole& hole) {
  const bool beginning_unknown = hole.from == hole.to && &segment == &segments_.front();
  if (!beginning_unknown) {
    replay_.lost({segment.number, hole.from, hole.to, hole.sequence, hole.next_sequence - 1},
                 hole.state);
  }
}

// Reads a segment that is not the newest, up to the last batch that the next segment's header
// names. All these batches were durable, so any damage is corruption.
Result<void> Recovery::read_closed(std::size_t at, const Witness& witness) {
  Segment& segment = segments_[at];
  const std::optional<SegmentHeader>& next = headers_[at + 1];
  SegmentScanner scanner = scanner_of(at);
  while (!next || scanner.sequence() <= next->last_sequence) {
    const std::uint64_t expected = scanner.sequence();
    const auto step = scanner.next();
    QUORATE_RETURN_IF_ERROR(step);
    const auto* hole = std::get_if<Hole>(&step.value());
    if (std::holds_alternative<SegmentScanner::InBatch>(step.value())) {
      add_batch(segment, scanner.batch(), witness);
    } else if (hole != nullptr && (!next || hole->next_sequence <= next->last_sequence)) {
      add_hole(segment, *hole);
      advance(tip_, scanner, *hole);
    } else {
      if (next) {
        add_hole(segment, {scanner.offset(), segment.size, expected, next->last_sequence + 1,
                           next->last_state});
      }
      break;
    }
  }
  note_unreadable(segment, scanner.view());
  return {};
}

// ---- Reading the newest segment

Result<void> Recovery::find_end() {
  SegmentScanner scanner = scanner_of(segments_.size() - 1);
  LogEnd tip = tip_;
  std::vector<Seen> window;  // batches and holes that are not proved to be durable
  for (;;) {
    const auto step = scanner.next();
    QUORATE_RETURN_IF_ERROR(step);
    if (std::holds_alternative<End>(step.value())) {
      break;
    }
    Seen seen;
    seen.before = tip;
    if (const auto* hole = std::get_if<Hole>(&step.value())) {
      seen.offset = hole->from;
      seen.last = hole->next_sequence - 1;
      advance(tip, scanner, *hole);
    } else {
      const BatchHead& head = scanner.batch().control.head;
      seen.offset = head.offset;
      seen.size = head.size;
      seen.control = head.control;
      seen.last = head.sequence;
      seen.whole = scanner.batch().whole();
      advance(tip, scanner.batch());
    }
    window.push_back(seen);
    std::erase_if(window, [&](const Seen& old) { return old.last <= tip.proved; });
  }
  unproved_from_ = window.empty() ? tip.offset : window.front().offset;
  Seen end;
  end.before = tip;
  window.push_back(end);
  cut(window);
  note_unreadable(segments_.back(), scanner.view());
  const auto hidden = scanner.may_be_unreadable_at(tip_.offset);
  // Unreadable pages at the end of the log may contain durable data. So recovery must neither cut
  // them off nor overwrite them.
  if (hidden && (hidden.value() || scanner.view().unreadable(unproved_from_, tip_.offset))) {
    return unreadable_end();
  }
  QUORATE_RETURN_IF_ERROR(hidden);
  return {};
}

Error Recovery::unreadable_end() const {
  return {ErrorCode::kIo,
          segments_.back().path + " cannot be read at offset " + std::to_string(tip_.offset) +
              ", where the log ends, so it is unknown whether durable data is there. "
              "Start the node again if the disk may recover, " +
              kStartAnew};
}

void Recovery::cut(std::vector<Seen>& window) {
  auto end = std::ranges::find(window, false, &Seen::whole);
  const LogEnd& tip = std::prev(window.end())->before;
  if (std::next(end) != window.end() && end->size == 0 && end->before.sequence <= tip.proved) {
    ++end;  // part of this hole was durable, so it is corruption, and the log ends after it
  }
  if (std::next(end) != window.end()) {
    torn_ = {segments_.back().number, end->before.offset, end->before.sequence};
    cut_off_.assign(end, std::prev(window.end()));
    std::erase_if(cut_off_, [](const Seen& seen) { return seen.size == 0; });
  }
  tip_ = end->before;
  unproved_from_ = std::min(unproved_from_, tip_.offset);
}

Result<void> Recovery::read_newest(const Witness& witness) {
  const LogEnd beginning = tip_;
  QUORATE_RETURN_IF_ERROR(find_end());
  const LogEnd end = tip_;
  tip_ = beginning;
  Segment& segment = segments_.back();
  SegmentScanner scanner = scanner_of(segments_.size() - 1);
  std::uint64_t broken = 0;  // the newest batch with damage
  while (scanner.sequence() < end.sequence) {
    const auto step = scanner.next();
    QUORATE_RETURN_IF_ERROR(step);
    if (const auto* hole = std::get_if<Hole>(&step.value())) {
      add_hole(segment, *hole);
      broken = hole->next_sequence - 1;
    } else if (std::holds_alternative<SegmentScanner::InBatch>(step.value())) {
      broken = scanner.batch().whole() ? broken : scanner.batch().control.head.sequence;
      add_batch(segment, scanner.batch(), witness);
    } else {
      return corrupt(segment.path + " changed while it was read");
    }
  }
  const std::uint64_t proved = tip_.proved;  // without the proof in the torn tail
  tail_is_proof_ = broken > proved;
  tip_ = end;
  tip_.proved = proved;
  note_unreadable(segment, scanner.view());
  if (scanner.view().unreadable(unproved_from_, tip_.offset)) {
    return unreadable_end();
  }
  return {};
}

// ---- Repairing the log on disk

Result<void> Recovery::repair_disk() {
  Segment& newest = segments_.back();
  // The files to sync, in a fixed order, so that simulated runs are repeatable.
  std::map<std::uint64_t, env::File*> touched{{newest.number, newest.file.get()}};
  const auto touch = [&](std::uint64_t segment) {
    touched.emplace(segment, segments_[segment - segments_.front().number].file.get());
  };
  // Fills unreadable pages after the end of the log with zeros. Later writes may cover only a part
  // of a page, but a disk can replace an unreadable page only as a whole.
  for (const Unreadable& each : unreadable_) {
    if (each.segment == newest.number && each.page > tip_.offset) {
      QUORATE_RETURN_IF_ERROR(newest.file->write(each.page, std::string(kPage, '\0')));
    }
  }
  if (!tail_is_proof_) {
    QUORATE_RETURN_IF_ERROR(erase_torn_tail(newest));
  }
  QUORATE_RETURN_IF_ERROR(rewrite_unproved(newest));
  for (const DamagedCopy& damaged : damaged_copies_) {
    touch(damaged.segment);
    QUORATE_RETURN_IF_ERROR(repair_copy(damaged));
  }
  for (const BrokenHeader& broken : broken_headers_) {
    touch(broken.segment);
    QUORATE_RETURN_IF_ERROR(repair_header(broken));
  }
  for (const auto& [segment, file] : touched) {
    QUORATE_RETURN_IF_ERROR(file->sync());
  }
  return {};
}

Result<void> Recovery::erase_torn_tail(const Segment& newest) {
  const std::string nothing(kHeadBytes, '\0');
  for (const Seen& seen : cut_off_) {
    const auto second =
        seen.offset + seen.size - static_cast<std::uint32_t>(round_up(seen.control, kAlignment));
    for (const std::uint32_t at : {seen.offset, second}) {
      QUORATE_RETURN_IF_ERROR(newest.file->write(at, nothing));
    }
  }
  return {};
}

Result<void> Recovery::rewrite_unproved(const Segment& newest) {
  constexpr std::uint32_t kChunk = 1U << 20U;
  FileWindow view{*newest.file};
  for (std::uint32_t at = unproved_from_; at < tip_.offset; at += kChunk) {
    const auto bytes = view.at(at, std::min(kChunk, tip_.offset - at));
    QUORATE_RETURN_IF_ERROR(bytes);
    if (!view.unreadable().empty()) {
      return unreadable_end();
    }
    QUORATE_RETURN_IF_ERROR(newest.file->write(at, bytes.value()));
  }
  return {};
}

Result<void> Recovery::repair_copy(const DamagedCopy& damaged) {
  const Segment& segment = segments_[damaged.segment - segments_.front().number];
  SegmentScanner scanner{*segment.file, segment.key, segment.size};
  const auto there = scanner.read_batch_at(damaged.batch);
  QUORATE_RETURN_IF_ERROR(there);
  if (!there.value()) {
    return {};  // both copies are damaged by now; the next recovery reports it
  }
  if (scanner.view().unreadable(damaged.offset, damaged.offset + scanner.batch().bytes.size())) {
    return {};  // the page can only be overwritten as a whole, and the rest of it is unknown
  }
  std::string control{scanner.batch().bytes};
  patch64(control, 0, damaged.offset == damaged.batch ? segment.key : ~segment.key);
  return segment.file->write(damaged.offset, control);
}

Result<void> Recovery::repair_header(const BrokenHeader& broken) {
  const std::size_t at = broken.segment - segments_.front().number;
  if (!headers_[at]) {
    return {};
  }
  std::string page = encode(*headers_[at]).substr(0, kPage);
  if (at + 1 < segments_.size()) {
    const std::string seal = encode_seal(segments_[at].key);
    page.replace(kSealAt[0], seal.size(), seal);
  }
  if (broken.first) {
    QUORATE_RETURN_IF_ERROR(segments_[at].file->write(0, page));
  }
  if (broken.second) {
    QUORATE_RETURN_IF_ERROR(segments_[at].file->write(kPage, page));
  }
  return {};
}

}  // namespace quorate::wal
