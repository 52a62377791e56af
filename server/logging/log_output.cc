#include "server/logging/log_output.h"

#include <condition_variable>
#include <csignal>
#include <utility>

#include "env/mutex.h"
#include "server/logging/log_queue.h"

namespace quorate::server {
namespace {

std::string text_of_batch(const LogQueue::Batch& batch, LogChannel channel, LogFormat format) {
  std::string text;
  if (batch.dropped > 0) {
    const LogLine gap{
        Severity::kWarn,
        channel == LogChannel::kAudit ? "audit records were dropped" : "log lines were dropped",
        {{"count", std::to_string(batch.dropped), /*is_number=*/true},
         {"since", log_timestamp(batch.dropped_since)}}};
    text = gap.text(format);
  }
  for (const auto& line : batch.lines) {
    text += line->text(format);
  }
  return text;
}

}  // namespace

struct LogOutput::Writer {
  LogQueue& queue(LogChannel channel) QUORATE_REQUIRES(mutex) {
    return channel == LogChannel::kAudit ? audit : events;
  }
  [[nodiscard]] bool has_lines() const QUORATE_REQUIRES(mutex) {
    return events.has_lines() || audit.has_lines();
  }

  void run(std::unique_ptr<LogSink> sink, LogFormat format) {
    for (bool continues = true; continues;) {
      continues = wait_for_work();
      write_batch(*sink, LogChannel::kEvents, format);
      write_batch(*sink, LogChannel::kAudit, format);
    }
    sink.reset();
    const MutexLock lock{mutex};
    is_closed = true;
    closed.notify_all();
  }

  // Returns false if the output is closing, and at most a gap remains to be written.
  bool wait_for_work() {
    constexpr std::chrono::seconds kRetryInterval{1};
    MutexLock lock{mutex};
    while (events.empty() && audit.empty() && !is_closing) {
      lock.wait(has_work);
    }
    if (!error.empty() && !has_lines() && !is_closing) {
      lock.wait_for(has_work, kRetryInterval);
    }
    return has_lines() || !is_closing;
  }

  void write_batch(LogSink& sink, LogChannel channel, LogFormat format) {
    MutexLock lock{mutex};
    if (queue(channel).empty()) {
      return;
    }
    const LogQueue::Batch batch = queue(channel).pop();
    // A failed write may have ended in the middle of a line.
    const char* const separator = error.empty() ? "" : "\n";
    lock.unlock();
    const auto written = sink.write(separator + text_of_batch(batch, channel, format));
    lock.lock();
    if (written) {
      error.clear();
    } else {
      error = written.error().message;
      queue(channel).mark_lost(batch);
    }
    lock.unlock();  // other threads need not wait until the batch is freed
  }

  Mutex mutex;
  std::condition_variable has_work;
  std::condition_variable closed;
  LogQueue events QUORATE_GUARDED_BY(mutex){kMaxEventBytes};
  LogQueue audit QUORATE_GUARDED_BY(mutex){kMaxAuditBytes};
  std::string error QUORATE_GUARDED_BY(mutex);
  bool is_closing QUORATE_GUARDED_BY(mutex) = false;
  bool is_closed QUORATE_GUARDED_BY(mutex) = false;
};

LogOutput::LogOutput(std::unique_ptr<LogSink> sink, LogFormat format)
    : writer_(std::make_shared<Writer>()) {
  // The thread inherits a mask that blocks all signals. So it does not take those for which the
  // main thread waits, and a closed pipe causes an error instead of a deadly SIGPIPE.
  sigset_t all;
  sigset_t previous;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_BLOCK, &all, &previous);
  thread_ = std::thread{&Writer::run, writer_, std::move(sink), format};
  ::pthread_sigmask(SIG_SETMASK, &previous, nullptr);
}

LogOutput::~LogOutput() {
  if (close(Deadline::clock::now())) {
    thread_.join();
  } else {
    thread_.detach();
  }
}

void LogOutput::add(LogChannel channel, std::shared_ptr<const LogLine> line) {
  MutexLock lock{writer_->mutex};
  writer_->queue(channel).push(std::move(line));
  lock.unlock();
  writer_->has_work.notify_one();
}

bool LogOutput::close(Deadline deadline) {
  MutexLock lock{writer_->mutex};
  writer_->is_closing = true;
  writer_->has_work.notify_one();
  while (!writer_->is_closed) {
    if (!lock.wait_until(writer_->closed, deadline)) {
      break;
    }
  }
  return writer_->is_closed;
}

DroppedLines LogOutput::dropped() const {
  const MutexLock lock{writer_->mutex};
  return {writer_->events.dropped(), writer_->audit.dropped()};
}

std::string LogOutput::error() const {
  const MutexLock lock{writer_->mutex};
  return writer_->error;
}

}  // namespace quorate::server
