#include "server/log/log_sink.h"

#include <fcntl.h>
#include <poll.h>
#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/basic_file_sink.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <future>
#include <system_error>
#include <utility>

#include "server/log/log_backups.h"

namespace quorate::server {
namespace {

// spdlog's sinks for the standard streams ignore errors, so lost lines could not be counted.
class StreamSink final : public LogSink {
 public:
  explicit StreamSink(int descriptor) : descriptor_(descriptor) {}

  Result<void> write(std::string_view lines) override {
    while (!lines.empty()) {
      const ssize_t written = ::write(descriptor_, lines.data(), lines.size());
      if (written >= 0) {
        lines.remove_prefix(static_cast<std::size_t>(written));
      } else if (errno == EAGAIN) {  // the parent process has made the stream non-blocking
        pollfd writable{descriptor_, POLLOUT, 0};
        ::poll(&writable, 1, -1);
      } else if (errno != EINTR) {
        return Error{ErrorCode::kIo, std::generic_category().message(errno)};
      }
    }
    return {};
  }
  [[nodiscard]] bool is_terminal() const override { return ::isatty(descriptor_) == 1; }

 private:
  const int descriptor_;
};

// Creates a missing file, which other users cannot read. spdlog would let everyone read it.
void create_log_file(const std::string& path) {
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
  if (file >= 0) {
    ::close(file);
  } else if (errno != EEXIST) {
    throw std::system_error{errno, std::generic_category()};
  }
}

class FileSink final : public LogSink {
 public:
  FileSink(std::string path, const std::optional<LogRotation>& rotation)
      : path_(std::move(path)), rotation_(rotation) {}

  // Opens the path. After an error, the previous file stays open.
  Result<void> open() {
    spdlog::file_event_handlers handlers;
    handlers.before_open = create_log_file;
    handlers.after_open = [this](const std::string& /*path*/, std::FILE* file) {
      std::setvbuf(file, nullptr, _IONBF, 0);
      ::fstat(::fileno(file), &opened_);
    };
    try {
      sink_ =
          std::make_unique<spdlog::sinks::basic_file_sink_st>(path_, /*truncate=*/false, handlers);
    } catch (const std::exception& error) {
      return Error{ErrorCode::kIo, error.what()};
    }
    sink_->set_formatter(
        std::make_unique<spdlog::pattern_formatter>("%v", spdlog::pattern_time_type::utc, ""));
    return {};
  }

  Result<void> write(std::string_view lines) override {
    if (rotation_) {
      make_room(lines.size(), *rotation_);
    }
    if (sink_ == nullptr || was_moved()) {
      if (auto opened = open(); sink_ == nullptr) {
        return opened;
      }
    }
    try {
      sink_->log({"", spdlog::level::info, spdlog::string_view_t{lines.data(), lines.size()}});
    } catch (const std::exception& error) {
      return Error{ErrorCode::kIo, error.what()};
    }
    return {};
  }

 private:
  [[nodiscard]] bool was_moved() const {
    struct stat current = {};
    return ::stat(path_.c_str(), &current) != 0 || current.st_ino != opened_.st_ino ||
           current.st_dev != opened_.st_dev;
  }

  // Turns the file into a backup if it would become too large. Then, and before the first write,
  // another thread tidies the backups, because their compression takes seconds.
  void make_room(std::size_t bytes, const LogRotation& rotation) {
    std::error_code error;
    const std::uintmax_t size = std::filesystem::file_size(path_, error);
    const bool is_full = !error && size > 0 && size + bytes > rotation.max_bytes;
    if (!is_full && tidying_.valid()) {
      return;
    }
    if (tidying_.valid()) {
      tidying_.wait();
    }
    const LogBackups backups{path_, rotation};
    const auto now = std::chrono::system_clock::now();
    if (is_full) {
      backups.add(path_, now);
    }
    tidying_ = std::async([backups, now] { backups.tidy(now); });
  }

  const std::string path_;
  const std::optional<LogRotation> rotation_;
  struct stat opened_ = {};
  std::unique_ptr<spdlog::sinks::sink> sink_;
  std::future<void> tidying_;
};

// Checks that rotation can rename the file.
Result<void> check_rotation(const std::filesystem::path& path) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(std::filesystem::symlink_status(path, ignored))) {
    return invalid("--enable-log-rotation needs a regular file");
  }
  if (::access((path.parent_path() / ".").c_str(), W_OK) != 0) {
    return invalid("--enable-log-rotation needs the permission to write to the file's directory");
  }
  return {};
}

}  // namespace

Result<std::unique_ptr<LogSink>> open_log_sink(const std::string& name,
                                               const std::optional<LogRotation>& rotation) {
  if (name == "stderr" || name == "stdout") {
    const int descriptor = name == "stderr" ? STDERR_FILENO : STDOUT_FILENO;
    return std::unique_ptr<LogSink>{std::make_unique<StreamSink>(descriptor)};
  }
  auto file = std::make_unique<FileSink>(name, rotation);
  // The first write opens a FIFO, because that waits for a reader.
  if (std::error_code ignored; !std::filesystem::is_fifo(name, ignored)) {
    QUORATE_RETURN_IF_ERROR(file->open());
  }
  if (rotation) {
    QUORATE_RETURN_IF_ERROR(check_rotation(name));
  }
  return std::unique_ptr<LogSink>{std::move(file)};
}

}  // namespace quorate::server
