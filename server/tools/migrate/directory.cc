#include "server/tools/migrate/directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <functional>

#include <fmt/format.h>
#include <google/protobuf/text_format.h>

#include "base/assert.h"
#include "base/text.h"
#include "server/config/server_config.h"

namespace quorate::migrate {
namespace {

constexpr std::string_view kOldFolderPrefix = "before-migration-";
constexpr std::uint64_t kMaxJournalBytes = std::uint64_t{1} << 20U;
constexpr std::string_view kEtcdBlocker =
    "Quorate has put this text here, so that etcd cannot start with stale or no data.\n"
    "Do not delete it. To return to etcd, see `quorate migrate --help`.\n";

// The lock that a reader of the program's files holds. Unlike Files::lock(), it needs no permission
// to write.
class ReaderLock final : public env::FileLock {
 public:
  explicit ReaderLock(int descriptor) : descriptor_(descriptor) {}
  ~ReaderLock() override { ::close(descriptor_); }

  static Result<std::unique_ptr<env::FileLock>> take(Program program, const std::string& path) {
    const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    std::unique_ptr<env::FileLock> lock;
    if (descriptor >= 0) {
      lock = std::make_unique<ReaderLock>(descriptor);
    }
    if (!lock || !try_lock(program, descriptor)) {
      return Error{errno == EWOULDBLOCK ? ErrorCode::kInvalid : ErrorCode::kIo,
                   fmt::format("cannot lock {}: {}", path, std::strerror(errno))};
    }
    return lock;
  }

 private:
  // bbolt locks with flock(2), and Quorate with fcntl(2). The two kinds do not exclude each other.
  static bool try_lock(Program program, int descriptor) {
    if (program == migrationpb::ETCD) {
      return ::flock(descriptor, LOCK_EX | LOCK_NB) == 0;
    }
    struct flock whole{};
    whole.l_type = F_RDLCK;
    return ::fcntl(descriptor, F_OFD_SETLK, &whole) == 0;
  }

  int descriptor_;
};

// Moves the selected entries of a folder durably.
Result<void> move_entries(env::Files& files, const std::string& from, const std::string& to,
                          const std::function<bool(const std::string&)>& is_selected) {
  if (!files.exists(from)) {
    return {};
  }
  const auto entries = files.list(from);
  QUORATE_RETURN_IF_ERROR(entries);
  QUORATE_RETURN_IF_ERROR(server::make_directories(files, to));
  for (const env::DirectoryEntry& entry : *entries) {
    if (is_selected(entry.name)) {
      QUORATE_RETURN_IF_ERROR(files.rename(env::join(from, entry.name), env::join(to, entry.name)));
    }
  }
  QUORATE_RETURN_IF_ERROR(files.sync_directory(to));
  return files.sync_directory(from);
}

// Moves all files of the program, except for etcd's database.
Result<void> move_files(Program program, env::Files& files, const MemberPaths& from,
                        const MemberPaths& to) {
  if (program == migrationpb::ETCD) {
    const auto is_of_etcd = [](const std::string& name) {
      return name.ends_with(".wal") || name.ends_with(".tmp") || name.ends_with(".broken") ||
             name.ends_with(".snap") || name.ends_with(".snap.db");
    };
    QUORATE_RETURN_IF_ERROR(move_entries(files, from.etcd_log(), to.etcd_log(), is_of_etcd));
    return move_entries(files, from.etcd_snapshots(), to.etcd_snapshots(), is_of_etcd);
  }
  if (!from.wal_dir.empty()) {
    const auto is_log = [](const std::string& name) { return name == "node"; };
    QUORATE_RETURN_IF_ERROR(move_entries(files, from.wal_dir, to.wal_dir, is_log));
  }
  const std::string member = server::member_folder(from.data_dir);
  const auto is_of_quorate = [&](const std::string& name) {
    return name != "snap" && name != "wal" && !files.same(env::join(member, name), from.wal_dir);
  };
  return move_entries(files, member, server::member_folder(to.data_dir), is_of_quorate);
}

Result<void> remove_folders(env::Files& files, const MemberPaths& paths) {
  if (!paths.wal_dir.empty()) {
    QUORATE_RETURN_IF_ERROR(env::remove_all(files, paths.wal_dir));
  }
  return env::remove_all(files, paths.data_dir);
}

bool is_old_folder(std::string_view name) {
  return name.starts_with(kOldFolderPrefix) &&
         parse_integer<std::uint32_t>(name.substr(kOldFolderPrefix.size())).has_value();
}

}  // namespace

Program other_program(Program program) {
  return program == migrationpb::ETCD ? migrationpb::QUORATE : migrationpb::ETCD;
}

const char* name_of(Program program) { return program == migrationpb::ETCD ? "etcd" : "Quorate"; }

MemberPaths MemberPaths::inside(std::string_view folder) const {
  return {env::join(data_dir, folder), wal_dir.empty() ? "" : env::join(wal_dir, folder)};
}

std::string MemberPaths::etcd_log() const {
  return wal_dir.empty() ? env::join(data_dir, "member/wal") : wal_dir;
}

bool has_data_of(Program program, env::Files& files, const MemberPaths& paths) {
  if (program == migrationpb::QUORATE) {
    return files.exists(paths.quorate_store()) || files.exists(paths.quorate_node());
  }
  const auto text = env::read_all(files, paths.etcd_database(), kEtcdBlocker.size());
  return text ? *text != kEtcdBlocker : files.exists(paths.etcd_database());
}

Result<void> block_etcd(env::Files& files, const MemberPaths& paths) {
  if (files.exists(paths.etcd_database())) {
    return {};
  }
  QUORATE_RETURN_IF_ERROR(server::make_directories(files, paths.etcd_snapshots()));
  return env::replace(files, paths.etcd_database(), kEtcdBlocker);
}

Result<std::unique_ptr<env::FileLock>> lock_out(Program program, env::Files& files,
                                                const MemberPaths& paths, Access access) {
  if (program == migrationpb::QUORATE && !files.exists(paths.quorate_node())) {
    return invalid(fmt::format("the log of {} is not in {}; give the member's --wal-dir",
                               paths.data_dir, paths.quorate_node()));
  }
  const std::string node_lock = env::join(paths.quorate_node(), "lock");
  Result<std::unique_ptr<env::FileLock>> lock = std::make_unique<env::FileLock>();
  if (program == migrationpb::ETCD) {
    lock = ReaderLock::take(program, paths.etcd_database());
  } else if (access == Access::kWrite) {
    lock = files.lock(node_lock);
  } else if (files.exists(node_lock)) {
    lock = ReaderLock::take(program, node_lock);
  }
  if (!lock && lock.error().code == ErrorCode::kInvalid) {
    return invalid(fmt::format("{} is in use; stop {} first", paths.data_dir, name_of(program)));
  }
  return lock;
}

Result<std::optional<Journal>> read_journal(env::Files& files, const std::string& data_dir) {
  const std::string path = env::join(data_dir, kJournalFile);
  if (!files.exists(path)) {
    return std::optional<Journal>{};
  }
  const auto text = env::read_all(files, path, kMaxJournalBytes);
  QUORATE_RETURN_IF_ERROR(text);
  Journal journal;
  if (!google::protobuf::TextFormat::ParseFromString(*text, &journal) ||
      !is_old_folder(journal.old_folder())) {
    return corrupt(
        fmt::format("{} is not a journal of this version of `quorate migrate`; if no "
                    "migration is under way, move the file away",
                    path));
  }
  return std::optional{std::move(journal)};
}

Result<Directory> Directory::open(env::Files& files, const std::string& data_dir) {
  QUORATE_RETURN_IF_ERROR(files.list(data_dir));
  auto lock = files.lock(env::join(data_dir, "migration.lock"));
  QUORATE_RETURN_IF_ERROR(lock);
  const auto journal = read_journal(files, data_dir);
  QUORATE_RETURN_IF_ERROR(journal);
  Directory directory{files, data_dir, std::move(*lock)};
  directory.journal_ = journal->value_or(Journal{});
  // If a crash has interrupted move_back() before it has blocked etcd, etcd may have run since.
  if (directory.is_in(Journal::REMOVING_NEW) &&
      has_data_of(migrationpb::ETCD, files, directory.live())) {
    directory.journal_.set_phase(Journal::CONVERTED);
  }
  return directory;
}

Result<void> Directory::enter(Journal::Phase phase) {
  journal_.set_phase(phase);
  std::string text;
  const bool printed = google::protobuf::TextFormat::PrintToString(journal_, &text);
  QUORATE_ASSERT(printed);
  return env::replace(*files_, env::join(data_dir_, kJournalFile), text);
}

// Replaces etcd's database first and atomically, because etcd would start without one.
Result<void> Directory::take_out(Program program, const MemberPaths& to) {
  if (has_data_of(migrationpb::ETCD, *files_, live()) &&
      !files_->same(live().etcd_database(), to.etcd_database())) {
    QUORATE_RETURN_IF_ERROR(server::make_directories(*files_, to.etcd_snapshots()));
    QUORATE_RETURN_IF_ERROR(files_->link(live().etcd_database(), to.etcd_database()));
    QUORATE_RETURN_IF_ERROR(files_->sync_directory(to.etcd_snapshots()));
  }
  QUORATE_RETURN_IF_ERROR(server::make_directories(*files_, live().etcd_snapshots()));
  QUORATE_RETURN_IF_ERROR(env::replace(*files_, live().etcd_database(), kEtcdBlocker));
  return move_files(program, *files_, live(), to);
}

// Moves etcd's database last, because etcd can start from then on.
Result<void> Directory::put_in(Program program, const MemberPaths& from) {
  QUORATE_RETURN_IF_ERROR(move_files(program, *files_, from, live()));
  if (program == migrationpb::QUORATE) {
    return {};
  }
  if (!has_data_of(program, *files_, live())) {
    QUORATE_RETURN_IF_ERROR(files_->rename(from.etcd_database(), live().etcd_database()));
  }
  return files_->sync_directory(live().etcd_snapshots());
}

Result<void> Directory::move_aside(Journal journal) {
  journal_ = std::move(journal);
  for (int number = 1;; ++number) {
    journal_.set_old_folder(fmt::format("{}{}", kOldFolderPrefix, number));
    if (!files_->exists(old().data_dir) && !files_->exists(old().wal_dir)) {
      break;
    }
  }
  QUORATE_RETURN_IF_ERROR(enter(Journal::MOVING_OLD));
  QUORATE_RETURN_IF_ERROR(take_out(journal_.from(), old()));
  return enter(Journal::PREPARED);
}

Result<void> Directory::create_work() {
  QUORATE_ASSERT(is_in(Journal::PREPARED));
  QUORATE_RETURN_IF_ERROR(remove_work());
  if (!work().wal_dir.empty()) {
    QUORATE_RETURN_IF_ERROR(server::make_directories(*files_, work().wal_dir));
  }
  return server::make_directories(*files_, work().data_dir);
}

Result<void> Directory::remove_work() { return remove_folders(*files_, work()); }

Result<void> Directory::install(std::uint64_t new_cluster) {
  QUORATE_ASSERT(is_in(Journal::PREPARED) || is_in(Journal::INSTALLING));
  journal_.set_new_cluster(new_cluster);
  QUORATE_RETURN_IF_ERROR(enter(Journal::INSTALLING));
  QUORATE_RETURN_IF_ERROR(put_in(other_program(journal_.from()), work()));
  QUORATE_RETURN_IF_ERROR(remove_work());
  return enter(Journal::CONVERTED);
}

Result<void> Directory::move_back() {
  QUORATE_ASSERT(has_journal() && !is_in(Journal::INSTALLING));
  if (is_in(Journal::CONVERTED) || is_in(Journal::REMOVING_NEW)) {
    QUORATE_RETURN_IF_ERROR(enter(Journal::REMOVING_NEW));
    QUORATE_RETURN_IF_ERROR(take_out(other_program(journal_.from()), work()));
  }
  QUORATE_RETURN_IF_ERROR(remove_work());
  QUORATE_RETURN_IF_ERROR(enter(Journal::MOVING_OLD));
  QUORATE_RETURN_IF_ERROR(put_in(journal_.from(), old()));
  QUORATE_RETURN_IF_ERROR(remove_folders(*files_, old()));
  QUORATE_RETURN_IF_ERROR(files_->remove(env::join(data_dir_, kJournalFile)));
  journal_.Clear();
  return files_->sync_directory(data_dir_);
}

}  // namespace quorate::migrate
