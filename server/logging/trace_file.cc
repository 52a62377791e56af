#include "server/logging/trace_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/trace_record.h"

namespace quorate::server {

Result<std::unique_ptr<TraceFile>> TraceFile::open(env::Env& env, Logger& log,
                                                   const std::string& path, NodeId member,
                                                   const std::string& name) {
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
  if (file < 0) {
    return invalid("--trace-file: " + path + ": " + std::strerror(errno) +
                   "; name a writable file");
  }
  std::unique_ptr<TraceFile> trace{new TraceFile{env, log, file, member}};
  // Writes a newline first, in case a crash has left the last line of the file incomplete.
  trace->add({"", TraceRecord{env.now(), "member", name}.with("node", member.value()).text()});
  return trace;
}

TraceFile::TraceFile(env::Env& env, Logger& log, int file, NodeId member)
    : env_(env),
      log_(log),
      file_(file),
      member_(member),
      writer_(env.start_long_actor("trace", [this] { write_waiting(); })) {}

TraceFile::~TraceFile() {
  writer_->end();
  write_waiting();
  ::close(file_);
}

void TraceFile::add(const std::vector<std::string>& lines) {
  MutexLock lock{mutex_};
  const bool was_empty = waiting_.empty();
  if (waiting_.size() >= kMaxWaiting) {
    dropped_ += lines.size();
    return;
  }
  for (const std::string& line : lines) {
    waiting_.append(line).push_back('\n');
  }
  lock.unlock();
  if (was_empty && !lines.empty()) {
    writer_->wake();
  }
}

void TraceFile::write_waiting() {
  MutexLock lock{mutex_};
  std::string text = std::exchange(waiting_, {});
  if (dropped_ > 0) {
    TraceRecord note{env_.now(), "note", "dropped"};
    text +=
        note.with("node", member_.value()).with("lines", std::exchange(dropped_, 0)).text() + "\n";
  }
  lock.unlock();
  for (std::string_view rest = text; !rest.empty() && !has_failed_;) {
    const ssize_t written = ::write(file_, rest.data(), rest.size());
    if (written >= 0) {
      rest.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno != EINTR) {
      has_failed_ = true;
      log_.warn("--trace-file cannot be written; tracing is disabled until the next start",
                {{"error", std::strerror(errno)}});
    }
  }
}

}  // namespace quorate::server
