#include "env/posix/pinned_directories.h"

#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <ranges>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/assert.h"
#include "env/path_alias.h"
#include "env/posix/descriptor.h"

namespace quorate::env {
namespace {

std::string without_final_slashes(const std::string& path) {
  const std::size_t last = path.find_last_not_of('/');
  return last == std::string::npos ? path : path.substr(0, last + 1);
}

bool is_within(std::string_view path, std::string_view directory) {
  return path.starts_with(directory) &&
         (path.size() == directory.size() || path[directory.size()] == '/');
}

bool means_no_directory(int error) { return error == ENOENT || error == ENOTDIR; }

bool is_same_file(const struct stat& status, const Descriptor& descriptor) {
  struct stat own{};
  return ::fstat(descriptor.number(), &own) != 0 ||
         (own.st_dev == status.st_dev && own.st_ino == status.st_ino);
}

// Returns the path of a descriptor in /proc. It does not contain `self`, so that it is also valid
// in a child process. getpid() would be wrong if /proc belongs to another PID namespace.
std::string path_in_proc(const Descriptor& descriptor) {
  std::error_code not_mounted;
  const std::string process = std::filesystem::read_symlink("/proc/self", not_mounted);
  return "/proc/" + process + "/fd/" + std::to_string(descriptor.number());
}

Error leads_elsewhere(const std::string& directory) {
  return {ErrorCode::kIo,
          directory +
              " is no longer the directory that this process has opened: a file system was mounted "
              "or unmounted, or a directory was moved or deleted. All writes since the start went "
              "to the old directory, which a mount may now hide. Point this path at the data that "
              "you want to use and restart"};
}

Error has_appeared(const std::string& directory) {
  return {ErrorCode::kIo,
          directory +
              " has appeared since this process has started: a file system was mounted, or a "
              "directory was moved there. This process has not changed it. Start again to use it"};
}

}  // namespace

struct PinnedDirectories::Opened {
  Opened(Descriptor opened, const std::string& path)
      : descriptor(std::move(opened)), alias(path_in_proc(descriptor), path) {}

  Descriptor descriptor;
  PathAlias alias;
};

Result<Files::Pin> PinnedDirectories::pin(const std::string& directory) {
  const std::string path = without_final_slashes(directory);
  const MutexLock changing{change_mutex_};
  auto opened = open(path);
  QUORATE_RETURN_IF_ERROR(opened);
  const MutexLock lock{mutex_};
  ++entries_.try_emplace(path, Entry{0, *opened}).first->second.pins;
  return Files::Pin{this, [this, path](const void* /*pin*/) { unpin(path); }};
}

void PinnedDirectories::unpin(const std::string& directory) {
  std::shared_ptr<const Opened> closed_after_unlock;
  const MutexLock lock{mutex_};
  Entry& entry = entries_.at(directory);
  if (--entry.pins == 0) {
    closed_after_unlock = entry.opened;
    entries_.erase(directory);
  }
}

// Returns null if the directory does not exist.
auto PinnedDirectories::open(const std::string& directory)
    -> Result<std::shared_ptr<const Opened>> {
  const Location at = find(directory, /*in_parent=*/true);
  Descriptor descriptor{::openat(at.directory, at.name.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)};
  if (descriptor.valid()) {
    return std::make_shared<const Opened>(std::move(descriptor), directory);
  }
  if (means_no_directory(errno)) {
    return std::shared_ptr<const Opened>{};
  }
  return refused("open the directory", directory, errno);
}

// Repeats a failed comparison, because it may have overlapped with change_names().
Result<void> PinnedDirectories::check(const std::string& directory) {
  const std::string path = without_final_slashes(directory);
  if (compare_with_paths(path)) {
    return {};
  }
  const MutexLock changing{change_mutex_};
  return compare_with_paths(path);
}

// Ignores errors such as EIO, which do not show where a path leads.
Result<void> PinnedDirectories::compare_with_paths(const std::string& directory) {
  MutexLock lock{mutex_};
  const std::map<std::string, Entry> entries = entries_;
  lock.unlock();
  for (const auto& [path, entry] : entries) {
    if (!is_within(path, directory)) {
      continue;
    }
    struct stat status{};
    if (::stat(path.c_str(), &status) != 0) {
      if (entry.opened && means_no_directory(errno)) {
        return leads_elsewhere(path);
      }
    } else if (entry.opened && !is_same_file(status, entry.opened->descriptor)) {
      return leads_elsewhere(path);
    } else if (!entry.opened && S_ISDIR(status.st_mode)) {
      return has_appeared(path);
    }
  }
  return {};
}

std::string PinnedDirectories::resolve(const std::string& path) {
  const Location at = locate(path);
  QUORATE_ASSERT(!at.name.empty());
  struct stat status{};
  if (!at.opened || ::lstat(at.opened->alias.path().c_str(), &status) != 0) {
    return path;
  }
  return at.name == "." ? at.opened->alias.path() : join(at.opened->alias.path(), at.name);
}

PinnedDirectories::Location PinnedDirectories::locate(const std::string& path) {
  return find(path, /*in_parent=*/false);
}

// The map orders a directory before its subfolders, so the last match is the innermost one.
PinnedDirectories::Location PinnedDirectories::find(const std::string& path, bool in_parent) {
  const MutexLock lock{mutex_};
  for (const auto& [directory, entry] : std::views::reverse(entries_)) {
    if (!is_within(path, directory)) {
      continue;
    }
    const std::size_t name = path.find_first_not_of('/', directory.size());
    const bool is_directory_itself = name == std::string::npos;
    if (is_directory_itself && in_parent) {
      continue;
    }
    if (!entry.opened) {
      return {};
    }
    return {entry.opened->descriptor.number(), is_directory_itself ? "." : path.substr(name),
            entry.opened};
  }
  return {AT_FDCWD, path, nullptr};
}

bool PinnedDirectories::is_pinned(const std::string& directory) {
  const MutexLock lock{mutex_};
  return entries_.contains(directory);
}

Result<void> PinnedDirectories::change_names(const std::string& from, const std::string& to,
                                             const Change& change) {
  const std::string paths[] = {without_final_slashes(from), without_final_slashes(to)};
  if (!is_pinned(paths[0]) && !is_pinned(paths[1])) {
    return change(locate(from), locate(to));
  }
  const MutexLock changing{change_mutex_};
  for (const std::string& path : paths) {
    QUORATE_RETURN_IF_ERROR(compare_with_paths(path));
  }
  QUORATE_RETURN_IF_ERROR(change(find(from, /*in_parent=*/true), find(to, /*in_parent=*/true)));
  for (const std::string& path : paths) {
    auto opened = open(path);
    QUORATE_RETURN_IF_ERROR(opened);
    const MutexLock lock{mutex_};
    if (const auto entry = entries_.find(path); entry != entries_.end()) {
      entry->second.opened.swap(*opened);
    }
  }
  return {};
}

}  // namespace quorate::env
