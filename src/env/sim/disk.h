// SimulatedDisk: a disk in memory that can crash, tear writes, corrupt data, fill up and fail. All
// random decisions derive from one seed.
//
// Tests of code that writes files can use a disk alone:
//
//   SimulatedDisk disk{seed};
//   write_things(disk.files());
//   disk.crash(Survival::kAny);          // files that were open return errors from now on
//   recover(disk.files());
//
// Each machine of a simulation (world.h) has such a disk. There, every call takes simulated time.
//
// The disk guarantees only what env/files.h promises. sync() makes the content of a file durable,
// but not its name. sync_directory() makes the names in one directory durable, but not the
// contents. Survival selects the other changes that survive a power failure. A change of a name
// survives only if all earlier changes of the same name survive. A rename is one change.
//
// Operations are the calls that change the disk or make a change durable: write, sync, resize, an
// open that creates or truncates a file, make_directory, rename, remove, link, sync_directory, and
// a lock that creates its file. They are numbered from 1, including those that fail. So a test can
// crash the disk before or after each operation.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/fingerprint.h"
#include "base/random.h"
#include "base/result.h"
#include "base/time.h"
#include "env/files.h"
#include "env/sim/crash_survival.h"
#include "env/sim/directory_tree.h"
#include "env/sim/latency.h"

namespace quorate::simenv {

enum class Call : std::uint8_t {
  kOpen,
  kRead,
  kWrite,
  kSync,
  kResize,
  kList,
  kMakeDirectory,
  kRename,
  kRemove,
  kLink,
  kSyncDirectory,
  kLock,
};
std::string_view name_of(Call call);

// An exception that simulates a power failure at a crash point: the code after the operation does
// not run. It is not a std::exception, so that only the code that requested the crash catches it.
// Until then, all calls of the disk fail. Destructors should not use the disk, because they cannot
// throw.
struct PowerCut {
  std::uint64_t operation = 0;
  std::string what;  // "before operation 17: rename /a"
};

// Makes calls fail if their path contains `path`, but only `times` of them, after `skip` others.
struct DiskFault {
  Call call = Call::kWrite;
  std::string path = {};
  ErrorCode code = ErrorCode::kIo;
  std::uint32_t skip = 0;
  std::uint32_t times = 1;
};

// The duration of calls.
struct DiskBehavior {
  Latency read{Duration{20}, Duration{120}, 200};
  Latency write{Duration{2}, Duration{15}, 500};
  Latency sync{Duration{200}, Duration{1500}, 200};
  Latency name{Duration{3}, Duration{30}, 500};
  std::uint64_t bytes_per_us = 500;  // throughput of reads, and of syncs with unsynced data
  std::uint32_t slowness = 1;        // a factor for the duration of all calls
  Duration sync_delay{0};            // added to each sync
  bool ignores_syncs = false;        // sync() of a file returns success, but makes nothing durable
};

enum class DamageKind : std::uint8_t {
  kBit,     // one bit is flipped
  kSector,  // the sector of 512 bytes is zero
  kPage,    // the page of 4 KiB is zero
  kDead,    // the page cannot be read until it is overwritten completely
};

class DiskFiles;

// Implemented by the machine that contains the disk.
class DiskHost {
 public:
  DiskHost() = default;
  DiskHost(const DiskHost&) = delete;
  DiskHost& operator=(const DiskHost&) = delete;
  virtual ~DiskHost() = default;
  // Suspends the caller for this duration, or longer if the disk hangs.
  virtual void busy(Duration duration) = 0;
  // Crashes the machine at a crash point. Returns false if the running code must not receive the
  // exception PowerCut. Its call then fails instead.
  virtual bool power_cut(const PowerCut& cut) = 0;
};

class SimulatedDisk {
 public:
  explicit SimulatedDisk(std::uint64_t seed, DiskHost* host = nullptr);
  ~SimulatedDisk();

  // Returns the files of the disk, always as the same object. After a crash, files and locks that
  // were opened before return errors.
  env::Files& files();
  DiskBehavior& behavior() { return behavior_; }

  // ---- Crashes

  // Simulates a power failure and a restart. `survival` selects the unsynced changes that remain.
  void crash(Survival survival = Survival::kAny);
  // Simulates the end of the process. All changes remain, also unsynced ones.
  void kill();
  // Makes all calls fail until crash() or kill() is called.
  void power_off() { on_ = false; }
  // Simulates a power failure (PowerCut) before or after the operation with this number. There is
  // only one such crash point. 0 removes it.
  void crash_before(std::uint64_t operation) { set_crash_point(operation, true); }
  void crash_after(std::uint64_t operation) { set_crash_point(operation, false); }
  [[nodiscard]] std::uint64_t operations() const { return operations_; }
  // Returns the last operation as text, such as "rename /a".
  [[nodiscard]] std::string last_operation() const;

  // ---- Faults

  void inject(DiskFault fault) { faults_.push_back(std::move(fault)); }
  // Removes all faults, also misdirections that have not happened yet.
  void clear_faults() {
    faults_.clear();
    misdirections_.clear();
  }
  // Limits the disk space. Files use whole blocks of 4 KiB. A call that needs too much space
  // returns kExhausted. 0 removes the limit.
  void set_quota(std::uint64_t bytes) { quota_ = bytes; }
  // Returns whether calls may fail or are slow, because of inject(), set_quota() or `slowness`.
  [[nodiscard]] bool has_faults() const {
    return !faults_.empty() || quota_ != 0 || behavior_.slowness > 1;
  }
  // Returns the bytes of all calls of File::write_back(), which has no other effect here.
  [[nodiscard]] std::uint64_t written_back() const { return written_back_; }
  [[nodiscard]] std::uint64_t used_bytes() const { return tree_.used_bytes(); }
  // Writes the data of the next write to a wrong place. This affects a file whose path contains
  // `path`. The data goes to the file `to` (empty: the same file), `by` bytes behind the correct
  // offset. The write returns success.
  void misdirect(std::string path, std::string to, std::int64_t by);
  // Returns the number of misdirections that have not happened yet.
  [[nodiscard]] std::size_t misdirections() const { return misdirections_.size(); }
  // Corrupts durable data at `offset`. Returns false if the file does not exist or is shorter.
  bool damage(const std::string& path, std::uint64_t offset, DamageKind damage_kind);
  struct Damage {
    std::string path;
    std::uint64_t offset = 0;
    DamageKind damage_kind = DamageKind::kBit;
  };
  // Corrupts a random place in the files whose paths contain `path`. Nullopt: they are empty.
  std::optional<Damage> damage_somewhere(const std::string& path = {});
  // Removes the file durably. Returns false if it does not exist.
  bool lose(const std::string& path);
  // Deletes everything.
  void wipe();
  // Replaces all files by a durable copy of those on `other`, for example to restore a backup.
  void copy_from(const SimulatedDisk& other);

  // Returns the paths of all files, in order.
  [[nodiscard]] std::vector<std::string> paths() const { return tree_.files(); }
  // Returns a fingerprint of all calls and their results.
  [[nodiscard]] std::uint64_t hash() const { return hash_.value(); }

 private:
  friend class DiskFiles;  // uses the following functions to implement env::Files

  [[nodiscard]] Result<DirectoryTree::PathLookup> find(const std::string& path) const;
  // Begins a call that does not change the disk.
  Result<void> begin_query(Call call, const std::string& path);
  Result<std::size_t> read(const std::string& path, const Inode& inode, std::uint64_t offset,
                           std::span<std::byte> into);
  Result<void> write(const std::string& path, Inode& inode, std::uint64_t offset,
                     std::span<const std::string_view> parts);
  Result<void> sync(const std::string& path, Inode& inode);
  Result<void> resize(const std::string& path, Inode& inode, std::uint64_t size);
  Result<void> change_names(Call call, const std::string& path,
                            std::vector<DirectoryTree::Change> changes);
  Result<void> sync_names(const std::string& path, const InodePtr& directory);
  [[nodiscard]] std::uint64_t free_bytes() const;

  // Begins any call. Returns an error if the disk is off, or if a fault makes the call fail.
  Result<void> begin(Call call, const std::string& path);
  // Begins a call that changes the disk. Returns the number of this operation.
  Result<std::uint64_t> begin_operation(Call call, const std::string& path);
  // Ends an operation. Crashes the disk if the crash point is here.
  void finish(std::uint64_t operation);
  // Suspends the caller for the duration of the call.
  void wait(Call call, std::uint64_t bytes = 0);
  void note(Call call, const std::string& path, std::uint64_t detail);

  void set_crash_point(std::uint64_t operation, bool before) {
    crash_point_ = operation;
    crash_before_ = before;
  }
  void cut(bool before);
  void restart();
  [[nodiscard]] std::optional<ErrorCode> injected_error(Call call, const std::string& path);
  [[nodiscard]] bool fits(const FileContent& content, std::uint64_t size) const;

  // The file and offset that a write really changes, which a misdirection can replace.
  struct Target {
    Inode* inode = nullptr;
    std::uint64_t offset = 0;
  };
  Target resolve_target(const std::string& path, Inode& inode, std::uint64_t offset);
  struct Misdirection {
    std::string path;
    std::string to;
    std::int64_t by = 0;
  };

  DiskHost* host_;
  DiskBehavior behavior_;
  Random latencies_;
  Random failures_;
  Random crash_random_;
  Random corruption_random_;
  DirectoryTree tree_;
  std::unique_ptr<DiskFiles> files_;
  bool on_ = true;
  std::uint64_t boot_ = 1;
  std::uint64_t written_back_ = 0;
  std::uint64_t operations_ = 0;
  std::uint64_t crash_point_ = 0;
  bool crash_before_ = true;
  Call last_call_ = Call::kOpen;
  std::string last_path_;
  std::vector<DiskFault> faults_;
  std::vector<Misdirection> misdirections_;
  std::uint64_t quota_ = 0;
  Fingerprint hash_;
};

}  // namespace quorate::simenv
