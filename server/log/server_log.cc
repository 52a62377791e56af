#include "server/log/server_log.h"

#include <fcntl.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <ctime>

#include "base/overloaded.h"
#include "base/text.h"

namespace quorate::server {
namespace {

constexpr std::array<const char*, 4> kNames{"debug", "info", "warn", "error"};
constexpr std::array<std::string_view, 3> kFatal{"dpanic", "panic", "fatal"};

// Returns the current time, such as 2026-11-21T21:37:54.123Z.
std::string text_of_now() {
  timespec now{};
  ::clock_gettime(CLOCK_REALTIME, &now);
  return fmt::format("{:%FT%T}.{:03}Z", fmt::gmtime(now.tv_sec), now.tv_nsec / 1'000'000);
}

std::string text_of(const LogField& field) {
  return std::visit(Overloaded{[](NodeId member) { return hex_of_number(member.value()); },
                               [](Duration time) {
                                 return fmt::format("{}.{:03}ms", time.count() / 1000,
                                                    time.count() % 1000);
                               },
                               [](auto value) { return fmt::format("{}", value); }},
                    field.value);
}

}  // namespace

std::optional<Severity> severity_of(std::string_view name) {
  if (const auto at = std::ranges::find(kNames, name); at != kNames.end()) {
    return static_cast<Severity>(at - kNames.begin());
  }
  return std::ranges::find(kFatal, name) != kFatal.end() ? std::optional{Severity::kError}
                                                         : std::nullopt;
}

const char* name_of(Severity severity) { return kNames.at(static_cast<std::size_t>(severity)); }

Result<std::unique_ptr<ServeLog>> ServeLog::open(const LogSettings& settings) {
  std::unique_ptr<ServeLog> log{new ServeLog{settings.level, settings.as_json}};
  for (const std::string& output : settings.outputs) {
    QUORATE_RETURN_IF_ERROR(log->add_output(output));
  }
  return log;
}

Result<void> ServeLog::add_output(const std::string& name) {
  // systemd forwards standard error to its journal.
  if (name == "stderr" || name == "default" || name == "systemd/journal") {
    outputs_.push_back(STDERR_FILENO);
  } else if (name == "stdout") {
    outputs_.push_back(STDOUT_FILENO);
  } else {
    const int file = ::open(name.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
    if (file < 0) {
      return invalid("--log-outputs: " + name + ": " + std::strerror(errno) +
                     "; name stderr, stdout or a writable file");
    }
    outputs_.push_back(file);
  }
  return {};
}

ServeLog::~ServeLog() {
  for (const int output : outputs_) {
    if (output > STDERR_FILENO) {
      ::close(output);
    }
  }
}

void ServeLog::write(Severity severity, std::string_view text, std::span<const LogField> fields) {
  if (severity >= least_.load(std::memory_order_relaxed)) {
    write_lines(format(severity, text, fields));
  }
}

std::string ServeLog::format(Severity severity, std::string_view text,
                             std::span<const LogField> fields) const {
  std::string line;
  if (as_json_) {
    line = fmt::format(R"({{"level":"{}","ts":"{}","msg":{})", name_of(severity), text_of_now(),
                       json_quoted(text));
    for (const auto& field : fields) {
      line += fmt::format(R"(,"{}":{})", field.name, json_quoted(text_of(field)));
    }
    line += '}';
  } else {
    line = fmt::format("{} {} {}", text_of_now(), name_of(severity), text);
    for (const auto& field : fields) {
      line += fmt::format(" {}={}", field.name, text_of(field));
    }
  }
  line += '\n';
  return line;
}

bool ServeLog::write_lines(std::string_view lines) const {
  bool is_complete = true;
  for (const int output : outputs_) {
    is_complete &= ::write(output, lines.data(), lines.size()) == std::ssize(lines);
  }
  return is_complete;
}

Severity ServeLog::increase_verbosity() {
  const Severity now = least_.load();
  if (now > Severity::kDebug) {
    least_.store(static_cast<Severity>(static_cast<int>(now) - 1));
  }
  return least_.load();
}

Severity ServeLog::reduce_verbosity() {
  const Severity now = least_.load();
  if (now < Severity::kError) {
    least_.store(static_cast<Severity>(static_cast<int>(now) + 1));
  }
  return least_.load();
}

}  // namespace quorate::server
