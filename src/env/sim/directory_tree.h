// DirectoryTree: the file names on a simulated disk. It can undo all changes of names since the
// last sync of their directories.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "env/sim/crash_survival.h"
#include "env/sim/file_content.h"

namespace quorate::simenv {

// A file or a directory, which can have several names.
struct Inode {
  std::uint64_t number = 0;
  bool directory = false;
  bool locked = false;
  FileContent content;                                  // empty for a directory
  std::map<std::string, std::shared_ptr<Inode>> names;  // empty for a file
};
using InodePtr = std::shared_ptr<Inode>;

// Returns the disk space that a file of this size uses. It is a multiple of the block size.
std::uint64_t blocks(std::uint64_t size);

class DirectoryTree {
 public:
  DirectoryTree();
  DirectoryTree(const DirectoryTree&) = delete;
  DirectoryTree& operator=(const DirectoryTree&) = delete;

  // The result of a lookup: the directory that contains the last name of the path, this name, and
  // its inode. The inode is null if the name does not exist. The directory is null for the root.
  struct PathLookup {
    InodePtr directory;
    std::string name;
    InodePtr inode;
  };
  // Finds a path. Returns kNotFound if one of its directories is missing, kInvalid if it is a file.
  [[nodiscard]] Result<PathLookup> find(const std::string& path) const;

  InodePtr make(bool directory);
  // Lets a name refer to another inode, or removes the name if `to` is null. A crash keeps all
  // changes of one call of change(), or none.
  struct Change {
    PathLookup place;
    InodePtr to;
  };
  void change(std::uint64_t operation, std::vector<Change> changes);
  // Makes the changes of this directory durable that operations before `end` have made. Earlier
  // changes of the same names, also in other directories, become durable as well.
  void sync(const InodePtr& directory, std::uint64_t end);
  // Simulates a failed sync. The changes that it should have made durable do not survive a crash,
  // even if a later sync succeeds.
  void forget(const InodePtr& directory, std::uint64_t end);
  // Removes the name, as if this had always been durable.
  void lose(const PathLookup& place);
  // Simulates a power failure. A change of a name survives only if all earlier changes of the same
  // name survive.
  void crash(CrashOutcome& crash_outcome);

  // Returns the first unsynced operation on a name or a file.
  [[nodiscard]] std::optional<std::uint64_t> oldest() const;
  // Returns the disk space that all files use. A file with several names counts once.
  [[nodiscard]] std::uint64_t used_bytes() const;
  // Returns the paths of all files, in order.
  [[nodiscard]] std::vector<std::string> files() const;

  void unlock_all();
  // Replaces the tree by a copy of the present state of `other`. The copy is durable.
  void copy_from(const DirectoryTree& other);

 private:
  struct Pending {
    std::uint64_t operation = 0;
    std::vector<Change> changes;  // `place.inode` is the previous inode
    bool forgotten = false;
  };
  using Slot = std::pair<std::uint64_t, std::string>;  // a directory's number, and a name in it
  using Slots = std::set<Slot>;

  static void add_slots(const Pending& pending, Slots& slots);
  static bool touches(const Pending& pending, const Slots& slots);
  static bool touches(const Pending& pending, const Inode& directory);
  [[nodiscard]] std::vector<bool> needed_for(const Inode& directory, std::uint64_t end) const;
  static void set(const PathLookup& place, const InodePtr& to);

  InodePtr root_;
  std::uint64_t next_ = 0;
  std::vector<Pending> pending_;             // in the order of the changes
  std::vector<std::weak_ptr<Inode>> files_;  // in the order of their creation
};

}  // namespace quorate::simenv
