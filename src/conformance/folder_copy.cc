#include "conformance/folder_copy.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <system_error>
#include <utility>

#include "env/posix/descriptor.h"

namespace quorate::conformance {
namespace {

namespace fs = std::filesystem;

constexpr std::int64_t kBlockBytes = 4096;

// Reads the blocks of a file. Skips its holes, because some databases map huge, sparse files.
void read_blocks(const fs::path& path, FileCopy& copy, Blocks& blocks) {
  const env::Descriptor file =
      env::checked_descriptor(path.c_str(), ::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  copy.size = fs::file_size(path);
  const std::string zeros(kBlockBytes, '\0');
  for (std::int64_t at = 0; (at = ::lseek(file.number(), at, SEEK_DATA)) >= 0; at += kBlockBytes) {
    at -= at % kBlockBytes;
    std::string block(kBlockBytes, '\0');
    if (::pread(file.number(), block.data(), block.size(), at) < 0) {
      break;
    }
    if (block != zeros) {
      copy.blocks.emplace(at, &*blocks.insert(std::move(block)).first);
    }
  }
  if (errno != ENXIO) {  // lseek() reports the end of the file like this
    throw std::system_error{errno, std::generic_category(), path.string()};
  }
}

// Returns nothing if a file cannot be read, for example because it has just been removed.
std::optional<FolderCopy> read_folder(const fs::path& folder, Blocks& blocks) {
  FolderCopy copy;
  try {
    for (const fs::directory_entry& entry : fs::recursive_directory_iterator{folder}) {
      const fs::file_status status = entry.symlink_status();
      FileCopy& file = copy[entry.path().lexically_relative(folder)];
      file.type = status.type();
      file.permissions = status.permissions();
      if (file.type == fs::file_type::regular) {
        read_blocks(entry.path(), file, blocks);
      } else if (file.type == fs::file_type::symlink) {
        file.target = fs::read_symlink(entry.path());
      }
    }
  } catch (const std::system_error&) {
    return std::nullopt;
  }
  return copy;
}

void write_file(const fs::path& path, const FileCopy& copy) {
  std::ofstream file{path, std::ios::binary};
  for (const auto& [at, block] : copy.blocks) {
    file.seekp(at) << *block;
  }
  if (!file.flush()) {
    throw std::system_error{errno, std::generic_category(), "cannot write " + path.string()};
  }
  fs::resize_file(path, copy.size);
  fs::permissions(path, copy.permissions);
}

}  // namespace

std::optional<FolderCopy> copy_folder(const fs::path& folder, Blocks& blocks,
                                      std::optional<FolderCopy> previous) {
  // One reading can mix old and new files. If two readings in a row are equal, the folder had this
  // content between them.
  constexpr int kMaxReadings = 20;
  for (int i = 0; i < kMaxReadings; ++i) {
    std::optional<FolderCopy> copy = read_folder(folder, blocks);
    if (copy && copy == previous) {
      return copy;
    }
    previous = std::move(copy);
  }
  return std::nullopt;
}

void replace_folder(const fs::path& folder, const FolderCopy& copy) {
  fs::remove_all(folder);
  fs::create_directory(folder);
  for (const auto& [name, file] : copy) {
    if (file.type == fs::file_type::directory) {
      fs::create_directory(folder / name);
    } else if (file.type == fs::file_type::symlink) {
      fs::create_symlink(file.target, folder / name);
    } else if (file.type == fs::file_type::regular) {
      write_file(folder / name, file);
    }
  }
}

}  // namespace quorate::conformance
