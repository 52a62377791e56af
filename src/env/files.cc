#include "env/files.h"

#include <utility>

namespace quorate::env {

std::string join(std::string_view directory, std::string_view name) {
  std::string path{directory};
  if (!path.empty() && path.back() != '/') {
    path += '/';
  }
  return path += name;
}

std::string parent_of(const std::string& path) {
  const std::size_t slash = path.find_last_of('/', path.size() < 2 ? 0 : path.size() - 2);
  if (slash == std::string::npos) {
    return ".";
  }
  return slash == 0 ? "/" : path.substr(0, slash);
}

Result<void> remove_all(Files& files, const std::string& path) {
  const auto inside = files.list(path);
  if (!inside) {
    // kNotFound means that the directory is already deleted.
    if (inside.error().code == ErrorCode::kNotFound) {
      return {};
    }
    return inside.error();
  }
  for (const DirectoryEntry& entry : *inside) {
    const std::string below = join(path, entry.name);
    auto removed = entry.directory ? remove_all(files, below) : files.remove(below);
    if (!removed && removed.error().code != ErrorCode::kNotFound) {
      return removed;
    }
  }
  return files.remove(path);
}

Result<std::string> read_all(Files& files, const std::string& path, std::uint64_t limit) {
  const auto file = files.open(path, OpenMode::kRead);
  QUORATE_RETURN_IF_ERROR(file);
  const auto size = file.value()->size();
  QUORATE_RETURN_IF_ERROR(size);
  if (size.value() > limit) {
    return invalid(path + " has " + std::to_string(*size) + " bytes; the limit is " +
                   std::to_string(limit));
  }
  std::string text(*size, '\0');
  const auto read = file.value()->read(0, std::as_writable_bytes(std::span{text}));
  QUORATE_RETURN_IF_ERROR(read);
  text.resize(*read);
  return text;
}

Result<void> write_all(Files& files, const std::string& path, std::string_view bytes) {
  const auto file = files.open(path, OpenMode::kOverwrite);
  QUORATE_RETURN_IF_ERROR(file);
  QUORATE_RETURN_IF_ERROR(file.value()->write(0, bytes));
  return file.value()->sync();
}

Result<void> replace(Files& files, const std::string& path, std::string_view bytes) {
  const std::string temporary = path + ".new";
  QUORATE_RETURN_IF_ERROR(write_all(files, temporary, bytes));
  QUORATE_RETURN_IF_ERROR(files.rename(temporary, path));
  return files.sync_directory(path.substr(0, path.rfind('/')));
}

}  // namespace quorate::env
