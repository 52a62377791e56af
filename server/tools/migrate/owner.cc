#include "server/tools/migrate/owner.h"

#include <sys/stat.h>

#include <cerrno>
#include <filesystem>

#include <fmt/format.h>

#include "env/posix/descriptor.h"

namespace quorate::migrate {
namespace {

// Checks that only root and two other users decide what a path contains.
struct PathCheck {
  Owner owner;
  uid_t administrator = 0;

  // Begins at the top, so that no other user can replace a part after its check.
  Result<void> check(const std::filesystem::path& path, bool is_parent = false) const {
    if (path.has_relative_path()) {
      QUORATE_RETURN_IF_ERROR(check(path.parent_path(), /*is_parent=*/true));
    }
    struct stat file{};
    // stat() fails for a circle of links.
    if (::stat(path.c_str(), &file) != 0 || ::lstat(path.c_str(), &file) != 0) {
      return env::refused("examine", path.string(), errno);
    }
    if (file.st_uid != 0 && file.st_uid != owner.user && file.st_uid != administrator) {
      return refusal(path, fmt::format("user {}", file.st_uid), "change its owner");
    }
    if (S_ISLNK(file.st_mode)) {
      std::error_code error;
      const std::filesystem::path target = std::filesystem::read_symlink(path, error);
      if (error) {
        return env::refused("examine", path.string(), error.value());
      }
      return check(path.parent_path() / target, is_parent);
    }
    // In a sticky folder, such as /tmp, other users can add entries, but cannot replace them.
    const bool protects_child = is_parent && (file.st_mode & S_ISVTX) != 0;
    if (file.st_uid == 0 && is_writable_by_others(file) && !protects_child) {
      return refusal(path, "other users", "protect it with `chmod go-w`");
    }
    return {};
  }

  [[nodiscard]] bool is_writable_by_others(const struct stat& file) const {
    const bool is_owners_group = owner.user != 0 && file.st_gid == owner.group;
    return (file.st_mode & S_IWOTH) != 0 || ((file.st_mode & S_IWGRP) != 0 && !is_owners_group);
  }

  [[nodiscard]] Error refusal(const std::filesystem::path& path, std::string_view users,
                              std::string_view remedy) const {
    return invalid(
        fmt::format("the member's files belong to user {}, but {} can change {}; run this command "
                    "as the server's user, or check the contents of this path and {}",
                    owner.user, users, path.string(), remedy));
  }
};

}  // namespace

Result<Owner> find_sole_owner(const MemberPaths& paths, uid_t administrator) {
  struct stat file{};
  const auto exists = [&](const std::string& path) { return ::stat(path.c_str(), &file) == 0; };
  const std::string member = server::member_folder(paths.data_dir);
  // The directory comes last, because it can be a mount point that belongs to root.
  if (!exists(member) && !exists(paths.data_dir)) {
    return env::refused("examine", paths.data_dir, errno);
  }
  const PathCheck trusted{{file.st_uid, file.st_gid}, administrator};
  QUORATE_RETURN_IF_ERROR(trusted.check(paths.data_dir));
  if (!paths.wal_dir.empty()) {
    QUORATE_RETURN_IF_ERROR(trusted.check(paths.wal_dir));
  }
  for (const std::string& path : {member, env::join(paths.data_dir, kJournalFile)}) {
    if (exists(path)) {
      QUORATE_RETURN_IF_ERROR(trusted.check(path));
    }
  }
  return trusted.owner;
}

}  // namespace quorate::migrate
