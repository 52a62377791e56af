// Lists and syncs the files of a snapshot, which may be in subfolders. A name is a path
// relative to the snapshot's folder. A name that ends in '/' stands for an empty subfolder.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "env/files.h"

namespace quorate::wal {

// Returns whether a manifest can contain this name. Such a name never leaves its folder.
bool is_safe_name(std::string_view name);
inline bool is_empty_folder(std::string_view name) { return name.ends_with('/'); }

// Returns the sorted names of all files and empty subfolders. Returns kInvalid for a symbolic link,
// a special file, or a name that a manifest cannot contain.
Result<std::vector<std::string>> list_snapshot_files(env::Files& files, const std::string& folder);
// Creates the subfolders of `folder` that are part of `name`.
Result<void> make_subfolders(env::Files& files, const std::string& folder, std::string_view name);
// Makes the names in `folder` and in all its subfolders durable.
Result<void> sync_folders(env::Files& files, const std::string& folder);

}  // namespace quorate::wal
