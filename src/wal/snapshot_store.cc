#include "wal/snapshot_store.h"

#include <algorithm>
#include <charconv>

#include "wal/snapshot_files.h"
#include "wire/checksum.h"

namespace quorate::wal {
namespace {

constexpr std::uint64_t kMaxManifest = std::uint64_t{64} << 20U;
constexpr std::size_t kPiece = std::size_t{1} << 20U;
// The maximum number of bytes of a received file that are not synced yet.
constexpr std::uint64_t kMaxUnsynced = std::uint64_t{8} << 20U;
// One call of OutgoingSnapshot::read() reads at most this many skipped bytes for the checksum.
constexpr std::uint64_t kMaxSummed = std::uint64_t{64} << 20U;
constexpr std::string_view kManifest = "manifest";
constexpr std::string_view kFiles = "files";
constexpr std::string_view kBefore = "before";       // state machines also use this name
constexpr std::string_view kStaging = "staging-";    // written by this node
constexpr std::string_view kArriving = "arriving-";  // received from a peer

std::string name_of(const LogPosition& last) {
  return std::to_string(last.index.value()) + "-" + std::to_string(last.term.value());
}

std::optional<LogPosition> position_of(std::string_view name) {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  const char* end = name.data() + name.size();
  const auto first = std::from_chars(name.data(), end, index);
  if (first.ec != std::errc{} || first.ptr == end) {
    return std::nullopt;
  }
  std::from_chars(first.ptr + 1, end, term);
  const LogPosition position{Index{index}, Term{term}};
  return name_of(position) == name ? std::optional{position} : std::nullopt;
}

Error broken_off() { return {ErrorCode::kIo, "this node is stopping"}; }

using OnPiece = std::function<Result<void>(std::uint64_t offset, std::string_view bytes)>;

// Computes the size and the checksum of a file, and optionally syncs it. Before the sync, it writes
// the file back piece by piece, because the syncs of the log would wait behind one large sync.
Result<ManifestFile> measure(env::Files& files, const std::atomic<bool>& ending,
                             const std::string& folder, const std::string& name, bool and_sync,
                             const OnPiece& on_piece = {}) {
  if (is_empty_folder(name)) {
    QUORATE_RETURN_IF_ERROR(files.list(env::join(folder, name.substr(0, name.size() - 1))));
    return ManifestFile{name, 0, 0};
  }
  auto file =
      files.open(env::join(folder, name), and_sync ? env::OpenMode::kWrite : env::OpenMode::kRead);
  QUORATE_RETURN_IF_ERROR(file);
  ManifestFile measured{name, 0, 0};
  wire::RunningChecksum checksum;
  std::string piece(kPiece, '\0');
  for (;;) {
    const auto read = (*file)->read(measured.size, std::as_writable_bytes(std::span{piece}));
    QUORATE_RETURN_IF_ERROR(read);
    const std::string_view bytes = std::string_view{piece}.substr(0, read.value());
    if (on_piece) {
      QUORATE_RETURN_IF_ERROR(on_piece(measured.size, bytes));
    }
    if (and_sync && bytes.size() == kPiece) {
      QUORATE_RETURN_IF_ERROR((*file)->write_back(measured.size, kPiece));
    }
    if (ending) {
      return broken_off();
    }
    checksum.add(bytes);
    measured.size += read.value();
    if (read.value() < piece.size()) {
      break;
    }
  }
  measured.checksum = checksum.value();
  if (and_sync) {
    QUORATE_RETURN_IF_ERROR((*file)->sync());
  }
  return measured;
}

// Copies a file durably, and returns its size and its checksum. Syncs in steps, because one large
// sync would delay the syncs of the log.
Result<ManifestFile> copy_file(env::Files& files, const std::atomic<bool>& ending,
                               const std::string& from, const std::string& to,
                               const std::string& name) {
  QUORATE_RETURN_IF_ERROR(make_subfolders(files, to, name));
  if (is_empty_folder(name)) {
    return measure(files, ending, from, name, false);
  }
  const auto copy = files.open(env::join(to, name), env::OpenMode::kCreate);
  QUORATE_RETURN_IF_ERROR(copy);
  const auto write = [&copy](std::uint64_t offset, std::string_view bytes) -> Result<void> {
    QUORATE_RETURN_IF_ERROR((*copy)->write(offset, bytes));
    const bool is_sync_due = bytes.size() < kPiece || (offset + kPiece) % kMaxUnsynced == 0;
    if (!is_sync_due) {
      return {};
    }
    return (*copy)->sync();
  };
  return measure(files, ending, from, name, false, write);
}

Error cannot_open(const std::string& path, const Error& why) {
  return why.code == ErrorCode::kNotFound
             ? corrupt(path + " is missing; fetch the snapshot from another member")
             : why;
}

Result<void> compare(const std::string& path, const ManifestFile& found, const ManifestFile& file) {
  if (found != file) {
    return corrupt(path + " is corrupt: it has " + std::to_string(found.size) + " of " +
                   std::to_string(file.size) +
                   " bytes, or a wrong checksum; fetch the snapshot from another member");
  }
  return {};
}

Result<void> write_manifest(env::Files& files, const std::string& folder,
                            const Manifest& manifest) {
  return write_all(files, env::join(folder, kManifest), manifest.encode());
}

Result<Manifest> read_manifest(env::Files& files, const std::string& folder) {
  const std::string path = env::join(folder, kManifest);
  const auto text = read_all(files, path, kMaxManifest);
  QUORATE_RETURN_IF_ERROR(text);
  auto manifest = Manifest::decode(text.value());
  if (!manifest) {
    return Error{manifest.error().code, path + ": " + manifest.error().message};
  }
  return manifest;
}

}  // namespace

// ---- Paths

std::string SnapshotStore::folder_of(GroupId group) const {
  return env::join(directory_, std::to_string(group.value()));
}
std::string SnapshotStore::path_of(GroupId group, const LogPosition& last) const {
  return env::join(folder_of(group), name_of(last));
}
std::string SnapshotStore::staging_of(GroupId group, const LogPosition& last) const {
  return env::join(folder_of(group), std::string{kStaging} + name_of(last));
}
std::string SnapshotStore::arriving_of(GroupId group, const LogPosition& last) const {
  return env::join(folder_of(group), std::string{kArriving} + name_of(last));
}
std::string SnapshotStore::files_of(GroupId group, const LogPosition& last) const {
  return env::join(path_of(group, last), kFiles);
}

// ---- Taking a snapshot

Result<void> SnapshotStore::may_begin() {
  const MutexLock lock{mutex_};
  if (!broken_.empty()) {
    return Error{ErrorCode::kIo, broken_};
  }
  return {};
}

Result<std::string> SnapshotStore::begin(GroupId group, const LogPosition& last) {
  QUORATE_RETURN_IF_ERROR(may_begin());
  return empty_folder(group, staging_of(group, last));
}

// Creates hard links to the files of the newest snapshot, so that seal() can use them even if the
// snapshot is deleted meanwhile. Ignores errors: without the links, seal() reads all files.
void SnapshotStore::link_newest(GroupId group, const LogPosition& last) {
  const std::string to = env::join(staging_of(group, last), kBefore);
  const auto there = list(group);
  if (!there || there->empty()) {
    return;
  }
  const LogPosition& newest = there->back();
  const auto known = manifest(group, newest);
  if (!known) {
    return;
  }
  const std::string inside = env::join(to, kFiles);
  auto done = files_.make_directory(to);
  if (done) {
    done = files_.make_directory(inside);
  }
  for (const ManifestFile& file : known->files) {
    if (done) {
      done = make_subfolders(files_, inside, file.name);
    }
    if (done && !is_empty_folder(file.name)) {
      done =
          files_.link(env::join(files_of(group, newest), file.name), env::join(inside, file.name));
    }
  }
  if (done) {
    done = files_.link(env::join(path_of(group, newest), kManifest), env::join(to, kManifest));
  }
  if (!done) {
    static_cast<void>(remove_all(files_, to));
  }
}

Result<std::string> SnapshotStore::empty_folder(GroupId group, const std::string& path) {
  std::string inside = env::join(path, kFiles);
  auto done = remove_all(files_, path);
  for (const std::string& folder : {folder_of(group), path, inside}) {
    if (done) {
      done = files_.make_directory(folder);
    }
  }
  QUORATE_RETURN_IF_ERROR(done);
  return inside;
}

Result<Manifest> SnapshotStore::seal(GroupId group, const SnapshotMeta& meta) {
  const std::string staging = staging_of(group, meta.last);
  const std::string inside = env::join(staging, kFiles);
  const auto names = list_snapshot_files(files_, inside);
  QUORATE_RETURN_IF_ERROR(names);
  const std::string before = env::join(staging, kBefore);
  const auto known =
      files_.exists(before) ? read_manifest(files_, before) : Result<Manifest>{Manifest{}};
  if (!known) {
    return known.error();  // the state machine may have linked files of the damaged snapshot
  }
  Manifest manifest{group, meta, {}};
  for (const std::string& name : *names) {
    const auto& files = known->files;
    const auto old = std::ranges::lower_bound(files, name, {}, &ManifestFile::name);
    if (old != files.end() && old->name == name && !is_empty_folder(name) &&
        files_.same(env::join(env::join(before, kFiles), name), env::join(inside, name))) {
      manifest.files.push_back(*old);
      continue;
    }
    auto measured = measure(files_, ending_, inside, name, true);
    QUORATE_RETURN_IF_ERROR(measured);
    manifest.files.push_back(std::move(*measured));
  }
  auto done = remove_all(files_, before);
  if (done) {
    done = write_manifest(files_, staging, manifest);
  }
  if (done) {
    done = finish(manifest, staging);
  }
  QUORATE_RETURN_IF_ERROR(done);
  return manifest;
}

void SnapshotStore::discard(GroupId group, const LogPosition& last) {
  // If this fails, the next start of the node deletes the folder.
  static_cast<void>(remove_all(files_, staging_of(group, last)));
}

// Gives a complete snapshot its final name. Requires: all files are written and synced.
Result<void> SnapshotStore::finish(const Manifest& manifest, const std::string& staging) {
  const LogPosition& last = manifest.meta.last;
  const std::string path = path_of(manifest.group, last);
  auto done = sync_folders(files_, env::join(staging, kFiles));
  if (done) {
    done = files_.sync_directory(staging);
  }
  // An existing snapshot of the same position has the same state, so it is kept unless it is
  // corrupt. Its name is synced too, because an earlier process may have been killed before that.
  const bool there = done && files_.exists(path);
  const bool serves = there && verify(manifest.group, last);
  if (there && !serves && ending_) {
    return broken_off();  // verify() was interrupted, so the result is unknown
  }
  if (there && !serves) {
    const std::string trash = env::join(folder_of(manifest.group), "rotten-" + name_of(last));
    done = remove_all(files_, trash);
    if (done) {
      done = files_.rename(path, trash);
    }
    if (done) {
      done = remove_all(files_, trash);
    }
  }
  if (done) {
    done = serves ? remove_all(files_, staging) : files_.rename(staging, path);
  }
  if (done) {
    const MutexLock lock{mutex_};
    marked_corrupt_.erase(path);
    if (const auto sent = sent_.find(path); sent != sent_.end()) {
      sent->second.remove_to.clear();  // the snapshot is needed again
    }
  }
  QUORATE_RETURN_IF_ERROR(done);
  return sync_names(path, serves ? path : staging);
}

// Makes the final name of a snapshot durable. If this fails, renames the snapshot back to `from`,
// and refuses all new snapshots until the node restarts, because the kernel may have lost the name.
// After kExhausted, new snapshots are accepted: only a file descriptor was missing.
Result<void> SnapshotStore::sync_names(const std::string& path, const std::string& from) {
  auto done = files_.sync_directory(path.substr(0, path.rfind('/')));
  if (done) {
    done = files_.sync_directory(directory_);
  }
  if (!done) {
    const MutexLock lock{mutex_};
    if (done.error().code != ErrorCode::kExhausted) {
      broken_ = "no snapshot can be stored until this node restarts: " + done.error().message;
    }
    static_cast<void>(files_.rename(path, from));
  }
  return done;
}

// ---- Copying a snapshot

Result<Manifest> SnapshotStore::copy_in(GroupId group, const LogPosition& last,
                                        const std::string& from, bool keeps_files,
                                        const std::function<SnapshotMeta(std::uint64_t)>& meta_of,
                                        const std::atomic<bool>& cancelled) {
  const auto names = list_snapshot_files(files_, from);
  QUORATE_RETURN_IF_ERROR(names);
  if (std::ranges::all_of(*names, is_empty_folder)) {
    return invalid(from + " contains no files; pass the directory of a snapshot or a backup");
  }
  QUORATE_RETURN_IF_ERROR(remove_group(group));  // finish() would keep an earlier attempt
  const auto inside = begin(group, last);
  QUORATE_RETURN_IF_ERROR(inside);
  Manifest manifest{group, {}, {}};
  wire::RunningChecksum checksum;
  for (const std::string& name : *names) {
    auto file = keeps_files ? copy_file(files_, cancelled, from, *inside, name)
                            : measure(files_, cancelled, from, name, false);
    QUORATE_RETURN_IF_ERROR(file);
    checksum.add(std::to_string(file->checksum) + " " + name + "\n");
    if (keeps_files) {
      manifest.files.push_back(std::move(*file));
    }
  }
  manifest.meta = meta_of(checksum.value() | 1U);
  QUORATE_RETURN_IF_ERROR(write_manifest(files_, staging_of(group, last), manifest));
  QUORATE_RETURN_IF_ERROR(finish(manifest, staging_of(group, last)));
  return manifest;
}

Result<void> SnapshotStore::copy_out(GroupId group, const LogPosition& last, std::string to,
                                     const std::atomic<bool>& cancelled) {
  while (to.size() > 1 && to.ends_with('/')) {
    to.pop_back();
  }
  if (to.empty() || files_.exists(to)) {
    return invalid("'" + to + "' is not a new name; choose a directory that does not exist yet");
  }
  const auto held = send(group, last);
  QUORATE_RETURN_IF_ERROR(held);
  const std::string from = files_of(group, last);
  const std::string partial = to + ".partial";
  const auto copy_all = [&]() -> Result<void> {
    QUORATE_RETURN_IF_ERROR(remove_all(files_, partial));
    QUORATE_RETURN_IF_ERROR(files_.make_directory(partial));
    for (const ManifestFile& file : held->manifest().files) {
      const auto copied = copy_file(files_, cancelled, from, partial, file.name);
      if (!copied) {
        return cannot_open(env::join(from, file.name), copied.error());
      }
      QUORATE_RETURN_IF_ERROR(compare(env::join(from, file.name), *copied, file));
    }
    QUORATE_RETURN_IF_ERROR(sync_folders(files_, partial));
    return files_.rename(partial, to);
  };
  if (auto copied = copy_all(); !copied) {
    static_cast<void>(remove_all(files_, partial));
    return copied;
  }
  return files_.sync_directory(env::parent_of(to));
}

// ---- Receiving a snapshot

Result<IncomingSnapshot> SnapshotStore::receive(const Manifest& manifest) {
  QUORATE_RETURN_IF_ERROR(may_begin());
  {
    const MutexLock lock{mutex_};
    const auto marked = marked_corrupt_.find(path_of(manifest.group, manifest.meta.last));
    if (marked != marked_corrupt_.end() && marked->second.files == manifest.files) {
      return corrupt("it is the same as the corrupt one on this node: " + marked->second.why);
    }
  }
  const std::string folder = arriving_of(manifest.group, manifest.meta.last);
  IncomingSnapshot incoming{files_, env::join(folder, kFiles), manifest};
  QUORATE_RETURN_IF_ERROR(remove_unfinished(manifest.group, folder));
  const auto earlier = read_manifest(files_, folder);
  if (!earlier || earlier.value() != manifest) {
    QUORATE_RETURN_IF_ERROR(empty_folder(manifest.group, folder));
    QUORATE_RETURN_IF_ERROR(write_manifest(files_, folder, manifest));
  }
  std::uint64_t missing = 0;
  for (const ManifestFile& file : manifest.files) {
    QUORATE_RETURN_IF_ERROR(make_subfolders(files_, incoming.folder_, file.name));
    if (is_empty_folder(file.name)) {
      incoming.received_.push_back(0);
      continue;
    }
    const auto there = files_.open(env::join(incoming.folder_, file.name), env::OpenMode::kRead);
    const auto size = there ? (*there)->size() : Result<std::uint64_t>{0};
    QUORATE_RETURN_IF_ERROR(size);
    incoming.received_.push_back(size.value());
    missing += file.size - std::min(file.size, size.value());
  }
  // Without this check, each attempt to transfer the snapshot would fill the disk and then fail.
  const auto room = files_.free_bytes(directory_);
  if (room && room.value() < missing) {
    return Error{ErrorCode::kExhausted, "it needs " + std::to_string(missing) +
                                            " more bytes, but only " +
                                            std::to_string(room.value()) + " are free"};
  }
  return incoming;
}

// Deletes abandoned transfers, which would fill the disk. `except` is the active one, if any.
Result<void> SnapshotStore::remove_unfinished(GroupId group, const std::string& except) {
  const auto entries = files_.list(folder_of(group));
  if (!entries) {
    if (entries.error().code == ErrorCode::kNotFound) {
      return {};
    }
    return entries.error();
  }
  Result<void> done;
  for (const env::DirectoryEntry& entry : entries.value()) {
    const std::string path = env::join(folder_of(group), entry.name);
    if (done && entry.name.starts_with(kArriving) && path != except) {
      done = remove_all(files_, path);
    }
  }
  return done;
}

Result<void> IncomingSnapshot::write(std::size_t file, std::uint64_t offset,
                                     std::string_view bytes) {
  if (file >= manifest_.files.size() || offset != received_[file] ||
      bytes.size() > manifest_.files[file].size - offset) {
    return invalid("unexpected piece of a snapshot: file " + std::to_string(file) + ", " +
                   std::to_string(bytes.size()) + " bytes at " + std::to_string(offset));
  }
  if (open_ == nullptr || open_number_ != file) {
    const std::string path = env::join(folder_, manifest_.files[file].name);
    auto opened =
        files_->open(path, received_[file] > 0 ? env::OpenMode::kWrite : env::OpenMode::kOverwrite);
    QUORATE_RETURN_IF_ERROR(opened);
    open_ = std::move(*opened);
    open_number_ = file;
    unsynced_ = 0;
  }
  auto written = open_->write(offset, bytes);
  unsynced_ += bytes.size();
  if (written && unsynced_ >= kMaxUnsynced) {
    unsynced_ = 0;
    written = open_->sync();
  }
  if (!written) {
    // Deletes the transfer. After a failed sync, its content is unknown. If the disk is full, other
    // writers need the space.
    open_.reset();
    static_cast<void>(remove_all(*files_, folder_.substr(0, folder_.rfind('/'))));
    return written;
  }
  received_[file] += bytes.size();
  return written;
}

bool IncomingSnapshot::complete() const {
  for (std::size_t i = 0; i < received_.size(); ++i) {
    if (received_[i] != manifest_.files[i].size) {
      return false;
    }
  }
  return true;
}

Result<void> SnapshotStore::seal(IncomingSnapshot incoming,
                                 const std::function<void()>& on_progress) {
  const Manifest& manifest = incoming.manifest();
  if (!incoming.complete()) {
    return invalid("a snapshot of group " + std::to_string(manifest.group.value()) +
                   " is incomplete");
  }
  incoming.open_.reset();
  const std::string folder = arriving_of(manifest.group, manifest.meta.last);
  auto done = check_arrived(incoming, on_progress);
  if (done) {
    done = finish(manifest, folder);
  }
  if (!done && !ending_) {
    static_cast<void>(remove_all(files_, folder));
  }
  return done;
}

Result<void> SnapshotStore::check_arrived(const IncomingSnapshot& incoming,
                                          const std::function<void()>& on_progress) {
  const auto on_piece = [&on_progress](std::uint64_t /*offset*/, std::string_view /*bytes*/) {
    if (on_progress) {
      on_progress();
    }
    return Result<void>{};
  };
  for (const ManifestFile& file : incoming.manifest().files) {
    const std::string path = env::join(incoming.folder_, file.name);
    if (file.size == 0 && !is_empty_folder(file.name)) {  // empty files have no pieces
      QUORATE_RETURN_IF_ERROR(files_.open(path, env::OpenMode::kOverwrite));
    }
    const auto measured = measure(files_, ending_, incoming.folder_, file.name, true, on_piece);
    QUORATE_RETURN_IF_ERROR(measured);
    if (measured.value() != file) {
      return corrupt(path +
                     " does not match the manifest: it was corrupted in transit or at its source");
    }
  }
  return {};
}

// ---- Sending a snapshot

std::shared_ptr<void> SnapshotStore::hold(GroupId group, const LogPosition& last) {
  const MutexLock lock{mutex_};
  Sent& sent = sent_[path_of(group, last)];
  std::shared_ptr<void> held = sent.by.lock();
  if (held == nullptr) {
    held = std::make_shared<char>();
    sent.by = held;
  }
  return held;
}

Result<OutgoingSnapshot> SnapshotStore::send(GroupId group, const LogPosition& last) {
  std::shared_ptr<void> held = hold(group, last);
  auto found = manifest(group, last);
  QUORATE_RETURN_IF_ERROR(found);
  return OutgoingSnapshot{*this, std::move(*found), std::move(held)};
}

// Continues the checksum of a file. Returns true at the end of the file. One call reads only a part
// of a large file, so that the actor can do other work, and the peer's request does not time out.
Result<bool> OutgoingSnapshot::sum_up(env::File& file, std::uint64_t size, Summed& summed) {
  const std::uint64_t until = std::min(size, summed.size + kMaxSummed);
  std::string piece(summed.size < until ? kPiece : 0, '\0');
  while (summed.size < until) {
    const auto read = file.read(summed.size, std::as_writable_bytes(std::span{piece}));
    QUORATE_RETURN_IF_ERROR(read);
    if (snapshots_->ending_) {
      return broken_off();
    }
    if (read.value() == 0) {
      return true;
    }
    summed.add(std::string_view{piece}.substr(0, read.value()));
  }
  return summed.size >= size;
}

Result<std::string> OutgoingSnapshot::read(std::size_t number, std::uint64_t offset,
                                           std::size_t size) {
  if (number >= manifest_.files.size()) {
    return invalid("the snapshot has no file " + std::to_string(number));
  }
  const ManifestFile& file = manifest_.files[number];
  if (is_empty_folder(file.name)) {
    return std::string{};
  }
  const std::string path =
      env::join(snapshots_->files_of(manifest_.group, manifest_.meta.last), file.name);
  const auto opened = snapshots_->files_.open(path, env::OpenMode::kRead);
  if (!opened) {
    return cannot_open(path, opened.error());
  }
  std::string bytes(size, '\0');
  const auto read = (*opened)->read(offset, std::as_writable_bytes(std::span{bytes}));
  QUORATE_RETURN_IF_ERROR(read);
  bytes.resize(read.value());
  Summed& summed = summed_[number];
  if (offset == summed.size) {
    summed.add(bytes);
  }
  if (bytes.size() == size && offset + size < file.size) {
    return bytes;
  }
  const auto whole = sum_up(*opened.value(), file.size, summed);
  QUORATE_RETURN_IF_ERROR(whole);
  if (!whole.value()) {
    return std::string{};
  }
  QUORATE_RETURN_IF_ERROR(compare(path, {file.name, summed.size, summed.checksum.value()}, file));
  return bytes;
}

// ---- Existing snapshots

Result<void> SnapshotStore::check_versions() {
  const auto found = groups();
  QUORATE_RETURN_IF_ERROR(found);
  for (const GroupId group : found.value()) {
    const auto snapshots = list(group);
    QUORATE_RETURN_IF_ERROR(snapshots);
    for (const LogPosition& last : snapshots.value()) {
      const auto read = manifest(group, last);
      if (!read && read.error().code == ErrorCode::kInvalid) {
        return read.error();
      }
    }
  }
  return {};
}

Result<std::vector<GroupId>> SnapshotStore::groups() {
  const auto entries = files_.list(directory_);
  QUORATE_RETURN_IF_ERROR(entries);
  std::vector<GroupId> found;
  for (const env::DirectoryEntry& entry : entries.value()) {
    std::uint64_t group = 0;
    std::from_chars(entry.name.data(), entry.name.data() + entry.name.size(), group);
    if (entry.name == std::to_string(group)) {
      found.emplace_back(group);
    }
  }
  std::ranges::sort(found);
  return found;
}

Result<std::vector<LogPosition>> SnapshotStore::list(GroupId group) {
  std::vector<LogPosition> found;
  const auto entries = files_.list(folder_of(group));
  if (!entries) {
    if (entries.error().code == ErrorCode::kNotFound) {
      return found;
    }
    return entries.error();
  }
  for (const env::DirectoryEntry& entry : entries.value()) {
    if (const auto position = position_of(entry.name); position && entry.directory) {
      found.push_back(*position);
    }
  }
  std::ranges::sort(found, {}, &LogPosition::index);
  return found;
}

Result<Manifest> SnapshotStore::manifest(GroupId group, const LogPosition& last) {
  {
    const MutexLock lock{mutex_};
    const auto marked = marked_corrupt_.find(path_of(group, last));
    if (marked != marked_corrupt_.end()) {
      return corrupt(marked->second.why);
    }
  }
  auto found = read_manifest(files_, path_of(group, last));
  if (found && (found->group != group || found->meta.last != last)) {
    return corrupt(path_of(group, last) + " contains another snapshot, according to its manifest");
  }
  return found;
}

Result<void> SnapshotStore::check_file(const ManifestFile& file, const std::string& folder) {
  const std::string path = env::join(folder, file.name);
  const auto measured = measure(files_, ending_, folder, file.name, false);
  if (!measured) {
    return cannot_open(path, measured.error());
  }
  return compare(path, measured.value(), file);
}

Result<void> SnapshotStore::check_files(const Manifest& manifest, const std::string& folder) {
  for (const ManifestFile& file : manifest.files) {
    QUORATE_RETURN_IF_ERROR(check_file(file, folder));
  }
  return {};
}

Result<Manifest> SnapshotStore::verify(GroupId group, const LogPosition& last) {
  auto found = manifest(group, last);
  if (found) {
    QUORATE_RETURN_IF_ERROR(check_files(found.value(), files_of(group, last)));
  }
  return found;
}

void SnapshotStore::mark_corrupt(GroupId group, const LogPosition& last, const std::string& why) {
  const std::string path = path_of(group, last);
  const auto manifest = read_manifest(files_, path);
  const MutexLock lock{mutex_};
  marked_corrupt_[path] = {why, manifest ? manifest->files : std::vector<ManifestFile>{}};
}

Result<void> SnapshotStore::remove(GroupId group, const LogPosition& last) {
  const std::string path = path_of(group, last);
  // This is not the staging folder, because a new snapshot can have the same position.
  const std::string trash = env::join(folder_of(group), "deleted-" + name_of(last));
  {
    const MutexLock lock{mutex_};
    const auto sent = sent_.find(path);
    if (sent != sent_.end() && !sent->second.by.expired()) {
      sent->second.remove_to = trash;
      return {};
    }
  }
  return remove_now(path, trash);
}

Result<void> SnapshotStore::finish_removals() {
  std::map<std::string, Sent> ended;
  {
    const MutexLock lock{mutex_};
    for (auto at = sent_.begin(); at != sent_.end();) {
      const auto here = at++;
      if (here->second.by.expired()) {
        ended.insert(sent_.extract(here));
      }
    }
  }
  Result<void> done;
  for (const auto& [path, sent] : ended) {
    if (done && !sent.remove_to.empty()) {
      done = remove_now(path, sent.remove_to);
    }
  }
  return done;
}

// Renames the folder before deleting its files, so that an incomplete snapshot never has a final
// name.
Result<void> SnapshotStore::remove_now(const std::string& path, const std::string& trash) {
  if (!files_.exists(path)) {
    return {};
  }
  auto done = remove_all(files_, trash);
  if (done) {
    done = files_.rename(path, trash);
  }
  if (done) {
    done = files_.sync_directory(path.substr(0, path.rfind('/')));
  }
  QUORATE_RETURN_IF_ERROR(done);
  return remove_all(files_, trash);
}

Result<std::vector<std::string>> SnapshotStore::sweep(
    const std::map<GroupId, LogPosition>& recorded) {
  std::vector<std::string> removed;
  const auto groups = files_.list(directory_);
  QUORATE_RETURN_IF_ERROR(groups);
  for (const env::DirectoryEntry& entry : groups.value()) {
    const std::string folder = env::join(directory_, entry.name);
    const auto known = std::ranges::find_if(
        recorded, [&](const auto& pair) { return folder_of(pair.first) == folder; });
    const auto inside = files_.list(folder);
    QUORATE_RETURN_IF_ERROR(inside);
    bool kept = false;
    for (const env::DirectoryEntry& snapshot : inside.value()) {
      if (known != recorded.end() && snapshot.name == name_of(known->second)) {
        kept = true;
        continue;
      }
      removed.push_back(env::join(folder, snapshot.name));
      auto done =
          snapshot.directory ? remove_all(files_, removed.back()) : files_.remove(removed.back());
      QUORATE_RETURN_IF_ERROR(done);
    }
    if (!kept) {
      QUORATE_RETURN_IF_ERROR(files_.remove(folder));
    }
  }
  return removed;
}

}  // namespace quorate::wal
