// FolderCopy: the files of a folder and of its subfolders at one moment, in memory.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <unordered_set>

namespace quorate::conformance {

// The contents of files, in blocks. Copies share their equal blocks, so they need little memory.
using Blocks = std::unordered_set<std::string>;

struct FileCopy {
  std::filesystem::file_type type{};
  std::filesystem::perms permissions{};
  std::filesystem::path target;  // of a symbolic link
  std::uintmax_t size = 0;
  std::map<std::int64_t, const std::string*> blocks;  // by offset; blocks of zeros are omitted

  bool operator==(const FileCopy&) const = default;
};

// The keys are relative paths.
using FolderCopy = std::map<std::filesystem::path, FileCopy>;

// Copies the folder, although other threads may change it. Returns nothing if they change it all
// the time. `blocks` must outlive the copy. If the folder still equals the `previous` copy, this
// function is twice as fast.
std::optional<FolderCopy> copy_folder(const std::filesystem::path& folder, Blocks& blocks,
                                      std::optional<FolderCopy> previous = std::nullopt);

// Replaces the content of the folder with the copy. Throws if this fails.
void replace_folder(const std::filesystem::path& folder, const FolderCopy& copy);

}  // namespace quorate::conformance
