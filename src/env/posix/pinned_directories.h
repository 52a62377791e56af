// PinnedDirectories: the open descriptors behind Files::pin(). It converts a path to the arguments
// of openat(2) and similar calls. Thread-safe.
#pragma once

#include <fcntl.h>

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/result.h"
#include "env/files.h"
#include "env/mutex.h"

namespace quorate::env {

class PinnedDirectories {
  struct Opened;

 public:
  // A path as a descriptor of a directory, and a name relative to it.
  struct Location {
    int directory = AT_FDCWD;
    std::string name;
    std::shared_ptr<const Opened> opened;  // keeps `directory` open
  };
  using Change = std::function<Result<void>(const Location& from, const Location& to)>;

  // See Files.
  Result<Files::Pin> pin(const std::string& directory);
  Result<void> check(const std::string& directory);
  [[nodiscard]] std::string resolve(const std::string& path);

  // Returns `path` relative to the innermost pinned directory that contains it. If that directory
  // does not exist, the name is empty, so that each system call fails with ENOENT.
  [[nodiscard]] Location locate(const std::string& path);
  // Calls `change`, which creates, renames or deletes the names `from` and `to`. If one of them is
  // itself pinned, it is checked before, and opened again afterwards.
  Result<void> change_names(const std::string& from, const std::string& to, const Change& change);

 private:
  struct Entry {
    int pins = 0;
    std::shared_ptr<const Opened> opened;  // null if the directory does not exist
  };

  [[nodiscard]] bool is_pinned(const std::string& directory);
  // Like locate(), but ignores the pin of `path` itself if `in_parent` is true.
  [[nodiscard]] Location find(const std::string& path, bool in_parent);
  Result<std::shared_ptr<const Opened>> open(const std::string& directory);
  Result<void> compare_with_paths(const std::string& directory);
  void unpin(const std::string& directory);

  // Held while this process opens a pinned directory or changes its name. Locked before `mutex_`.
  Mutex change_mutex_;
  Mutex mutex_;                                                      // never held in a system call
  std::map<std::string, Entry> entries_ QUORATE_GUARDED_BY(mutex_);  // by path
};

}  // namespace quorate::env
