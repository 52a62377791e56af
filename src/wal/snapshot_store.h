// SnapshotStore: stores snapshots as folders of files, which the state machines write.
//
//     DIR/snapshots/7/300-4/            group 7, last entry: index 300, term 4
//       manifest                        the list of files, see below
//       files/...                       the files of the state machine, also in subfolders
//     DIR/snapshots/7/staging-300-4/    being written by this node
//       before/                         hard links to the files of the newest finished snapshot
//     DIR/snapshots/7/arriving-300-4/   being received from a peer
//
// A snapshot is written to a temporary folder. When it is complete, its files are synced, and the
// manifest with their sizes and checksums is written. Then the folder gets its final name, and the
// log records the snapshot. So a folder with a final name is complete. At the start of the node,
// sweep() deletes temporary folders, and snapshots that the log does not record.
//
// The manifest is text with a checksum:
//
//     quorate snapshot, version 1
//     group 7
//     meta 01ac02...                    the encoded SnapshotMeta in hex
//     file 1048576 9f3c... name         size, and XXH3 in hex
//     file 20 81ab... index/name        a file in a subfolder
//     file 0 0 archive/                 an empty subfolder
//     checksum 1234...
//
// Files are processed in pieces, never in memory as a whole. All calls block. For each group, one
// actor may take snapshots (begin), while another one receives, seals and removes them, and others
// read. A snapshot is not removed while it is sent. Other readers get an error if it is removed.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "env/files.h"
#include "env/mutex.h"
#include "quorate/raft/configuration.h"
#include "quorate/types.h"
#include "raft/using_raft.h"
#include "wire/checksum.h"

namespace quorate::wal {

struct ManifestFile {
  std::string name;
  std::uint64_t size = 0;
  std::uint64_t checksum = 0;

  friend bool operator==(const ManifestFile&, const ManifestFile&) = default;
};

// The list of files in a snapshot, ordered by name.
struct Manifest {
  GroupId group;
  SnapshotMeta meta;
  std::vector<ManifestFile> files;

  [[nodiscard]] std::string encode() const;
  // Decodes and checks a manifest, which may come from a peer. Returns kCorrupt if it is damaged,
  // and kInvalid if it has another version or contains unsafe file names.
  static Result<Manifest> decode(std::string_view text);

  friend bool operator==(const Manifest&, const Manifest&) = default;
};

// A snapshot that is being received. An interrupted transfer can continue later.
class IncomingSnapshot {
 public:
  // Returns how many bytes of this file have been received. The next piece begins there.
  [[nodiscard]] std::uint64_t received(std::size_t file) const { return received_[file]; }
  // Writes the next piece of a file. Returns kInvalid if `offset` is not received(file), or if the
  // file would exceed its size in the manifest. Syncs from time to time, so that seal() takes less
  // time.
  Result<void> write(std::size_t file, std::uint64_t offset, std::string_view bytes);
  [[nodiscard]] bool complete() const;
  [[nodiscard]] const Manifest& manifest() const { return manifest_; }

 private:
  friend class SnapshotStore;
  IncomingSnapshot(env::Files& files, std::string folder, Manifest manifest)
      : files_(&files), folder_(std::move(folder)), manifest_(std::move(manifest)) {}

  env::Files* files_;
  std::string folder_;
  Manifest manifest_;
  std::vector<std::uint64_t> received_;
  std::unique_ptr<env::File> open_;  // the file that is currently received
  std::size_t open_number_ = 0;
  std::uint64_t unsynced_ = 0;  // bytes of `open_` that are not synced yet
};

class SnapshotStore;

// A snapshot that is read in pieces, to send it to a peer or to verify it. It is not deleted while
// this object exists.
class OutgoingSnapshot {
 public:
  // Reads at most `size` bytes of a file. The call for the last piece also verifies the checksum of
  // the whole file, and may return kCorrupt. For this, it must read the bytes that the caller has
  // skipped, for example after an interrupted transfer. If they are many, it reads only some of
  // them and returns an empty string. The caller then repeats the call.
  Result<std::string> read(std::size_t file, std::uint64_t offset, std::size_t size);
  [[nodiscard]] const Manifest& manifest() const { return manifest_; }

 private:
  friend class SnapshotStore;
  OutgoingSnapshot(SnapshotStore& snapshots, Manifest manifest, std::shared_ptr<void> hold)
      : snapshots_(&snapshots), manifest_(std::move(manifest)), hold_(std::move(hold)) {}
  // The part of a file that has been read so far: its size and its checksum.
  struct Summed {
    std::uint64_t size = 0;
    wire::RunningChecksum checksum;

    void add(std::string_view bytes) {
      size += bytes.size();
      checksum.add(bytes);
    }
  };
  Result<bool> sum_up(env::File& file, std::uint64_t size, Summed& summed);

  SnapshotStore* snapshots_;
  Manifest manifest_;
  std::shared_ptr<void> hold_;
  std::map<std::size_t, Summed> summed_;  // by position of the file in the manifest
};

class SnapshotStore {
 public:
  SnapshotStore(env::Files& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  // Makes all current and later calls that read a snapshot return kIo, so that a node with large
  // snapshots can stop quickly. The next start deletes incomplete snapshots. Thread-safe.
  void end() { ending_ = true; }
  [[nodiscard]] bool is_ending() const { return ending_; }

  // ---- Taking a snapshot

  // Creates an empty folder for the files of the state machine.
  Result<std::string> begin(GroupId group, const LogPosition& last);
  // Creates the folder `before` next to that of begin(), with hard links to the files of the newest
  // snapshot, which the new one can reuse. The caller omits this if that snapshot may be corrupt.
  void link_newest(GroupId group, const LogPosition& last);
  // Completes the snapshot and makes it durable. The caller then records it in the log. If a file
  // is a hard link to a file of the newest snapshot, its checksum is not computed again.
  Result<Manifest> seal(GroupId group, const SnapshotMeta& meta);
  // Deletes an unfinished snapshot, which may have filled the disk.
  void discard(GroupId group, const LogPosition& last);

  // ---- Copying a snapshot from or to a folder of the user. These calls end early with kIo when
  // `cancelled` becomes true.

  // Copies the files in `from` to a new snapshot at `last`, and deletes all other snapshots of the
  // group. `meta_of` receives a checksum of all names and contents, which is never 0. A witness
  // passes `keeps_files` = false, and only computes this checksum. Requires: the group is not on
  // this node.
  Result<Manifest> copy_in(GroupId group, const LogPosition& last, const std::string& from,
                           bool keeps_files,
                           const std::function<SnapshotMeta(std::uint64_t checksum)>& meta_of,
                           const std::atomic<bool>& cancelled);
  // Copies the files of a snapshot to the new folder `to`, and verifies them. The folder gets its
  // name only when it is complete and durable.
  Result<void> copy_out(GroupId group, const LogPosition& last, std::string to,
                        const std::atomic<bool>& cancelled);
  // Deletes all snapshots of a group that is not on this node.
  Result<void> remove_group(GroupId group) { return remove_all(files_, folder_of(group)); }

  // ---- Receiving a snapshot

  // Starts to receive a snapshot, or continues an earlier attempt with the same manifest. Deletes
  // other unfinished transfers of the group.
  Result<IncomingSnapshot> receive(const Manifest& manifest);
  // Compares all files with the manifest and completes the snapshot. Returns kCorrupt if a file
  // does not match. After any error, deletes the received files. Calls `on_progress` regularly
  // while it reads the files, so that the caller can report progress.
  Result<void> seal(IncomingSnapshot incoming, const std::function<void()>& on_progress = {});
  // Deletes unfinished transfers of a group, except for the folder `except`.
  Result<void> remove_unfinished(GroupId group, const std::string& except = {});

  // ---- Sending a snapshot

  // Postpones the removal of a snapshot while the result exists. Does not wait for the disk.
  std::shared_ptr<void> hold(GroupId group, const LogPosition& last);
  // Opens a snapshot to send it. Returns kNotFound if it does not exist or was deleted.
  Result<OutgoingSnapshot> send(GroupId group, const LogPosition& last);

  // ---- Existing snapshots

  // Returns kInvalid if a snapshot has an unknown format version. Ignores damage, which is noticed
  // when a snapshot is used.
  Result<void> check_versions();
  // Returns the groups that may have snapshots, in order.
  Result<std::vector<GroupId>> groups();
  // Returns the snapshots of a group, ordered by index.
  Result<std::vector<LogPosition>> list(GroupId group);
  Result<Manifest> manifest(GroupId group, const LogPosition& last);
  // Reads the whole snapshot. Returns kCorrupt with the name of the first corrupt file.
  Result<Manifest> verify(GroupId group, const LogPosition& last);
  // Marks a snapshot as corrupt because the state machine cannot restore it, although its checksums
  // match. The mark lasts until another snapshot replaces this one or the node restarts. Until
  // then, receive() refuses a snapshot with the same files.
  void mark_corrupt(GroupId group, const LogPosition& last, const std::string& why);
  // Returns the folder with the files. The caller must verify() them before it restores them.
  [[nodiscard]] std::string files_of(GroupId group, const LogPosition& last) const;
  // Returns the path with which a state machine reaches a folder of begin() or files_of().
  [[nodiscard]] std::string resolve(const std::string& folder) const {
    return files_.resolve(folder);
  }
  // Deletes a snapshot durably. Succeeds if it does not exist. A snapshot that is being sent is
  // deleted by a later call of finish_removals(), or at the next start.
  Result<void> remove(GroupId group, const LogPosition& last);
  Result<void> finish_removals();

  // Deletes everything except the snapshots that the log records: temporary folders, other
  // snapshots, and the folders of other groups. Returns the deleted paths.
  Result<std::vector<std::string>> sweep(const std::map<GroupId, LogPosition>& recorded);

 private:
  [[nodiscard]] std::string folder_of(GroupId group) const;
  [[nodiscard]] std::string path_of(GroupId group, const LogPosition& last) const;
  [[nodiscard]] std::string staging_of(GroupId group, const LogPosition& last) const;
  [[nodiscard]] std::string arriving_of(GroupId group, const LogPosition& last) const;
  Result<void> may_begin();
  Result<std::string> empty_folder(GroupId group, const std::string& path);
  Result<void> finish(const Manifest& manifest, const std::string& staging);
  Result<void> sync_names(const std::string& path, const std::string& from);
  Result<void> check_arrived(const IncomingSnapshot& incoming,
                             const std::function<void()>& on_progress);
  Result<void> check_file(const ManifestFile& file, const std::string& folder);
  Result<void> check_files(const Manifest& manifest, const std::string& folder);
  Result<void> remove_now(const std::string& path, const std::string& trash);

  friend class OutgoingSnapshot;
  struct Sent {
    std::weak_ptr<void> by;  // expires when no OutgoingSnapshot refers to the snapshot
    // If this path is set, the snapshot must be deleted when sending has ended. Its folder is first
    // renamed to this path.
    std::string remove_to;
  };

  struct MarkedCorrupt {
    std::string why;
    std::vector<ManifestFile> files;
  };

  env::Files& files_;
  std::string directory_;
  std::atomic<bool> ending_ = false;
  Mutex mutex_;
  std::map<std::string, Sent> sent_ QUORATE_GUARDED_BY(mutex_);                     // by path
  std::map<std::string, MarkedCorrupt> marked_corrupt_ QUORATE_GUARDED_BY(mutex_);  // by path
  // Why no snapshot can be created: the sync of a directory has failed.
  std::string broken_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::wal
