#include "server/logging/log_sink.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <future>
#include <system_error>
#include <utility>

#include "env/posix/descriptor.h"
#include "server/logging/log_backups.h"

namespace quorate::server {
namespace {

Error last_error() { return {ErrorCode::kIo, std::generic_category().message(errno)}; }

Result<void> write_lines(int descriptor, std::string_view lines) {
  while (!lines.empty()) {
    const ssize_t written = ::write(descriptor, lines.data(), lines.size());
    if (written >= 0) {
      lines.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN) {  // the parent process has made the stream non-blocking
      pollfd writable{descriptor, POLLOUT, 0};
      ::poll(&writable, 1, -1);
    } else if (errno != EINTR) {
      return last_error();
    }
  }
  return {};
}

class StreamSink final : public LogSink {
 public:
  explicit StreamSink(int descriptor) : descriptor_(descriptor) {}

  Result<void> write(std::string_view lines) override { return write_lines(descriptor_, lines); }
  [[nodiscard]] bool is_terminal() const override { return ::isatty(descriptor_) == 1; }

 private:
  const int descriptor_;
};

class FileSink final : public LogSink {
 public:
  FileSink(std::string path, const std::optional<LogRotation>& rotation)
      : path_(std::move(path)), rotation_(rotation) {}

  // Opens the path. Other users cannot read a new file. After an error, the previous file stays
  // open.
  Result<void> open() {
    int number = -1;
    do {
      number = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
    } while (number < 0 && errno == EINTR);
    if (number < 0) {
      return last_error();
    }
    file_ = env::Descriptor{number};
    ::fstat(number, &opened_);
    return {};
  }

  Result<void> write(std::string_view lines) override {
    if (rotation_) {
      make_room(lines.size(), *rotation_);
    }
    if (!file_.valid() || was_moved()) {
      if (auto opened = open(); !file_.valid()) {
        return opened;
      }
    }
    return write_lines(file_.number(), lines);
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
  env::Descriptor file_;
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
