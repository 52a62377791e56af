#include "server/store/rocks/rocks_engine.h"

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/result.h"
#include "base/text.h"
#include "env/posix/files.h"

namespace quorate::kv {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kState = "state-";
constexpr std::string_view kStaged = "staged-";
constexpr std::string_view kCopy = "copy-";
constexpr const char* kLive = "live";
constexpr const char* kNewLive = "live.new";  // the temporary file of env::replace()

std::optional<std::uint64_t> number_behind(std::string_view prefix, std::string_view name) {
  return name.starts_with(prefix) ? parse_integer<std::uint64_t>(name.substr(prefix.size()))
                                  : std::nullopt;
}

Error io_error(const std::string& path, const std::error_code& error) {
  return {ErrorCode::kIo, fmt::format("{}: {}", path, error.message())};
}

// Makes a state the current one: writes its name into the file `live`, atomically and durably.
Result<void> write_live_file(const std::string& folder, std::uint64_t number) {
  env::PosixFiles files;
  return env::replace(files, env::join(folder, kLive), fmt::format("{}{}\n", kState, number));
}

// Makes all files of the folder and their names durable.
Result<void> sync_all(const std::string& folder) {
  env::PosixFiles files;
  const auto entries = files.list(folder);
  QUORATE_RETURN_IF_ERROR(entries);
  for (const env::DirectoryEntry& entry : *entries) {
    if (entry.directory) {
      continue;
    }
    const auto file = files.open(env::join(folder, entry.name), env::OpenMode::kRead);
    QUORATE_RETURN_IF_ERROR(file);
    QUORATE_RETURN_IF_ERROR(file.value()->sync());
  }
  return files.sync_directory(folder);
}

// Fails if the disk has no space for a copy of `from`. Otherwise the copy would fill the disk, and
// all other writes would have to wait.
Result<void> check_free_space(const std::string& from, const std::string& to) {
  std::error_code error;
  std::uintmax_t bytes = 0;
  for (fs::directory_iterator at{from, error}, end; !error && at != end; at.increment(error)) {
    const std::uintmax_t size = at->file_size(error);
    if (error) {
      break;  // the next step of the loop would reset `error`
    }
    bytes += size;
  }
  const std::uintmax_t room = error ? 0 : fs::space(to, error).available;
  if (error) {
    return io_error(to, error);
  }
  if (bytes > room) {
    return Error{ErrorCode::kExhausted, fmt::format("{}: a copy of the store needs {} bytes, "
                                                    "but the disk has only {} bytes free",
                                                    to, bytes, room)};
  }
  return {};
}

Result<void> move_files(const std::string& from, const std::string& to,
                        const std::stop_token& stop_token) {
  std::error_code error;
  bool copies = false;
  for (fs::directory_iterator at{from, error}, end; !error && at != end; at.increment(error)) {
    if (stop_token.stop_requested()) {
      return Error{ErrorCode::kIo, fmt::format("{}: the process is ending", to)};
    }
    const fs::path target = fs::path{to} / at->path().filename();
    fs::rename(at->path(), target, error);
    if (error == std::errc::cross_device_link) {
      if (!copies) {
        QUORATE_RETURN_IF_ERROR(check_free_space(from, to));
      }
      copies = true;
      error.clear();
      fs::copy_file(at->path(), target, error);
    }
    if (error) {
      break;  // the next step of the loop would reset `error`
    }
  }
  if (error) {
    return io_error(to, error);
  }
  return {};
}

class View final : public EngineReader {
 public:
  explicit View(std::shared_ptr<Database> database)
      : database_(std::move(database)), snapshot_(database_->get_snapshot()) {
    options_.snapshot = snapshot_;
  }
  ~View() override { database_->release_snapshot(snapshot_); }
  [[nodiscard]] Result<std::optional<Bytes>> get(std::string_view key) const override {
    return database_->get(options_, key);
  }
  [[nodiscard]] Result<std::vector<std::optional<Bytes>>> get_many(
      std::span<const std::string> keys) const override {
    return database_->get_many(options_, keys);
  }
  [[nodiscard]] Result<void> scan(std::string_view from, std::string_view to,
                                  Visit visit) const override {
    return database_->scan(options_, from, to, visit);
  }

 private:
  std::shared_ptr<Database> database_;
  const rocksdb::Snapshot* snapshot_;
  rocksdb::ReadOptions options_;
};

}  // namespace

Result<void> RocksEngine::open() {
  std::error_code error;
  if (tuning_.pinned_in != nullptr) {
    QUORATE_RETURN_IF_ERROR(tuning_.pinned_in->make_directory(folder_));
    folder_ = tuning_.pinned_in->resolve(folder_);
  } else {
    fs::create_directories(folder_, error);
  }
  if (!error) {
    fs::permissions(folder_, fs::perms::owner_all, error);  // other users may access the parent
  }
  if (error) {
    return io_error(folder_, error);
  }
  QUORATE_RETURN_IF_ERROR(find_live());
  QUORATE_RETURN_IF_ERROR(remove_obsolete_files());
  auto opened = Database::open(path_of(kState, live_), tuning_, false, stop_token_);
  QUORATE_RETURN_IF_ERROR(opened);
  database_ = std::move(*opened);
  return {};
}

// Sets `live_` to the number of the current state, which the file `live` names. At the first start,
// this file is written before the state exists. So the folder is damaged if it contains a state
// while `live` is missing or names a state that does not exist.
Result<void> RocksEngine::find_live() {
  constexpr std::uint64_t kMaxLiveBytes = 4096;
  env::PosixFiles files;
  const auto text = env::read_all(files, env::join(folder_, kLive), kMaxLiveBytes);
  const bool has_file = text.has_value();
  if (!has_file && text.error().code != ErrorCode::kNotFound) {
    return text.error();
  }
  const std::string name = has_file ? text->substr(0, text->find('\n')) : "";
  const auto number = number_behind(kState, name);
  if (has_file && !number) {
    return corrupt(fmt::format("{}/{} contains no valid name of a state", folder_, kLive));
  }
  live_ = number.value_or(1);
  std::error_code error;
  if (has_file && fs::exists(path_of(kState, live_), error)) {
    return {};
  }
  if (error) {
    return io_error(folder_, error);
  }
  for (fs::directory_iterator at{folder_, error}, end; !error && at != end; at.increment(error)) {
    if (const std::string found = at->path().filename(); number_behind(kState, found)) {
      return corrupt(fmt::format("{} contains {}, but {}/{}{}", folder_, found, folder_, kLive,
                                 has_file ? fmt::format(" names {}", name) : " is missing"));
    }
  }
  if (error) {
    return io_error(folder_, error);
  }
  return write_live_file(folder_, live_);
}

Result<void> RocksEngine::remove_obsolete_files() {
  std::error_code error;
  std::vector<fs::path> obsolete;
  for (fs::directory_iterator at{folder_, error}, end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename().string();
    const auto state = number_behind(kState, name);
    if ((state && *state != live_) || number_behind(kStaged, name) || name.starts_with(kCopy) ||
        name == kNewLive) {
      obsolete.push_back(at->path());
    }
  }
  for (const fs::path& orphan : obsolete) {
    if (!error) {
      fs::remove_all(orphan, error);
    }
  }
  if (error) {
    return io_error(folder_, error);
  }
  return {};
}

Result<std::optional<Bytes>> RocksEngine::get(std::string_view key) const {
  return database_->get({}, key);
}

Result<void> RocksEngine::scan(std::string_view from, std::string_view to, Visit visit) const {
  return database_->scan({}, from, to, visit);
}

Result<std::vector<std::optional<Bytes>>> RocksEngine::get_many(
    std::span<const std::string> keys) const {
  return database_->get_many({}, keys);
}

Result<void> RocksEngine::write(const EngineBatch& batch) { return database_->write(batch); }

Result<std::shared_ptr<const EngineReader>> RocksEngine::view() {
  return std::shared_ptr<const EngineReader>{std::make_shared<View>(database_)};
}

Result<std::optional<Bytes>> RocksEngine::persisted(std::string_view key) {
  rocksdb::ReadOptions options;
  options.read_tier = rocksdb::kPersistedTier;
  return database_->get(options, key);
}

Result<void> RocksEngine::flush() { return database_->flush(); }

Result<void> RocksEngine::begin_flush() { return database_->begin_flush(); }

StorageEngine::Shrink RocksEngine::shrink() {
  return
      [database = database_](std::atomic<bool>& cancelled) { return database->shrink(cancelled); };
}

// Begins to create hard links in a temporary folder. The returned function verifies all tables,
// because a member that installs a damaged snapshot cannot start. It skips tables of the newest
// snapshot, which were already verified. Then it moves the files to `folder`, or copies them if
// that is on another file system. Writes continue in the meantime.
Result<std::function<Result<void>()>> RocksEngine::checkpoint(const std::string& folder) {
  const std::string copy_path = path_of(kCopy, ++copies_);
  const auto wait_for_links = database_->checkpoint(copy_path);
  return std::function<Result<void>()>{
      [=, state = path_of(kState, live_), stop_token = stop_token_, on_fault = tuning_.on_fault] {
        const fs::path known = fs::path{folder}.parent_path() / "before" / "files";
        auto done = wait_for_links();
        if (done) {
          done = Database::verify_checkpoint(copy_path, known.string(), state, stop_token);
          if (!done) {
            on_fault(done.error());
          }
        }
        if (done) {
          done = move_files(copy_path, folder, stop_token);
        }
        std::error_code ignored;
        fs::remove_all(copy_path, ignored);
        return done;
      }};
}

Result<void> RocksEngine::install(const std::string& folder, const EngineBatch& amend) {
  const std::uint64_t next = live_ + 1;
  const std::string staged = path_of(kStaged, next);
  if (auto done = stage(folder, staged, amend); !done) {
    std::error_code ignored;
    fs::remove_all(staged, ignored);
    return done;
  }
  std::error_code error;
  fs::rename(staged, path_of(kState, next), error);
  if (error) {
    return io_error(staged, error);
  }
  QUORATE_RETURN_IF_ERROR(env::PosixFiles{}.sync_directory(folder_));
  QUORATE_RETURN_IF_ERROR(write_live_file(folder_, next));
  auto opened = Database::open(path_of(kState, next), tuning_, false, stop_token_);
  QUORATE_RETURN_IF_ERROR(opened);
  database_->delete_on_close();
  database_ = std::move(*opened);
  live_ = next;
  return {};
}

Result<void> RocksEngine::stage(const std::string& from, const std::string& staged,
                                const EngineBatch& amend) {
  std::error_code error;
  fs::remove_all(staged, error);
  if (!error) {
    fs::create_directory(staged, error);
  }
  for (fs::directory_iterator at{from, error}, end; !error && at != end; at.increment(error)) {
    const fs::path to = fs::path{staged} / at->path().filename();
    // Tables never change, so hard links are sufficient on the same file system.
    std::error_code not_linked = std::make_error_code(std::errc::not_supported);
    if (at->path().extension() == ".sst") {
      fs::create_hard_link(at->path(), to, not_linked);
    }
    if (not_linked) {
      fs::copy_file(at->path(), to, error);
    }
    if (error) {
      break;  // the next step of the loop would reset `error`
    }
  }
  if (error) {
    return io_error(staged, error);
  }
  auto opened = Database::open(staged, tuning_, true, stop_token_);
  QUORATE_RETURN_IF_ERROR(opened);
  QUORATE_RETURN_IF_ERROR(opened.value()->write(amend));
  QUORATE_RETURN_IF_ERROR(opened.value()->flush());
  opened->reset();
  return sync_all(staged);
}

std::string RocksEngine::path_of(std::string_view kind, std::uint64_t number) const {
  return fmt::format("{}/{}{}", folder_, kind, number);
}

}  // namespace quorate::kv
