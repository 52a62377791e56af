#include "wal/snapshot_files.h"

#include <algorithm>
#include <cstddef>

namespace quorate::wal {
namespace {

constexpr std::size_t kMaxNameBytes = 1024;
constexpr std::size_t kMaxNamePartBytes = 255;

// Adds the names below `folder`/`prefix`. `prefix` is empty, or ends in '/'.
Result<void> add_names(env::Files& files, const std::string& folder, const std::string& prefix,
                       std::vector<std::string>& names) {
  const std::string path =
      prefix.empty() ? folder : env::join(folder, prefix.substr(0, prefix.size() - 1));
  const auto entries = files.list(path);
  QUORATE_RETURN_IF_ERROR(entries);
  if (entries->empty() && !prefix.empty()) {
    names.push_back(prefix);
  }
  for (const env::DirectoryEntry& entry : *entries) {
    const std::string name = prefix + entry.name + (entry.directory ? "/" : "");
    if (entry.special) {
      return invalid(env::join(folder, name) +
                     " is a symbolic link or a special file, which a snapshot cannot contain; "
                     "replace it by a copy or a hard link");
    }
    if (!is_safe_name(name)) {
      return invalid(env::join(folder, name) + ": a name in a snapshot may have " +
                     std::to_string(kMaxNameBytes) + " bytes and no line break; rename it");
    }
    if (entry.directory) {
      QUORATE_RETURN_IF_ERROR(add_names(files, folder, name, names));
    } else {
      names.push_back(name);
    }
  }
  return {};
}

}  // namespace

bool is_safe_name(std::string_view name) {
  if (name.empty() || name.size() > kMaxNameBytes || name.contains('\0') || name.contains('\n')) {
    return false;
  }
  while (!name.empty()) {
    const std::string_view part = name.substr(0, name.find('/'));
    if (part.empty() || part == "." || part == ".." || part.size() > kMaxNamePartBytes) {
      return false;
    }
    name.remove_prefix(std::min(part.size() + 1, name.size()));
  }
  return true;
}

Result<std::vector<std::string>> list_snapshot_files(env::Files& files, const std::string& folder) {
  std::vector<std::string> names;
  QUORATE_RETURN_IF_ERROR(add_names(files, folder, "", names));
  std::ranges::sort(names);
  return names;
}

Result<void> make_subfolders(env::Files& files, const std::string& folder, std::string_view name) {
  for (std::size_t end = name.find('/'); end != std::string_view::npos;
       end = name.find('/', end + 1)) {
    QUORATE_RETURN_IF_ERROR(files.make_directory(env::join(folder, name.substr(0, end))));
  }
  return {};
}

Result<void> sync_folders(env::Files& files, const std::string& folder) {
  const auto entries = files.list(folder);
  QUORATE_RETURN_IF_ERROR(entries);
  for (const env::DirectoryEntry& entry : *entries) {
    if (entry.directory) {
      QUORATE_RETURN_IF_ERROR(sync_folders(files, env::join(folder, entry.name)));
    }
  }
  return files.sync_directory(folder);
}

}  // namespace quorate::wal
