#include "cli/serve/server_log.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <ctime>

#include "base/text.h"

namespace quorate::cli {
namespace {

constexpr std::array<const char*, 4> kNames{"debug", "info", "warn", "error"};
constexpr std::array<std::string_view, 3> kFatal{"dpanic", "panic", "fatal"};

// Returns the current time, such as 2026-11-21T21:37:54.123Z. The text is valid until the next
// call.
std::string_view text_of_now() {
  constexpr std::size_t kFraction = 20;  // the position of the milliseconds
  thread_local std::time_t second = 0;
  thread_local std::array<char, 32> text{};
  timespec now{};
  ::clock_gettime(CLOCK_REALTIME, &now);
  if (std::exchange(second, now.tv_sec) != now.tv_sec) {
    std::tm parts{};
    ::gmtime_r(&now.tv_sec, &parts);
    std::strftime(text.data(), text.size(), "%FT%T.000Z", &parts);
  }
  const auto milliseconds = static_cast<unsigned>(now.tv_nsec) / 1'000'000;
  text[kFraction] = static_cast<char>('0' + milliseconds / 100);
  text[kFraction + 1] = static_cast<char>('0' + milliseconds / 10 % 10);
  text[kFraction + 2] = static_cast<char>('0' + milliseconds % 10);
  return {text.data(), kFraction + 4};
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
    if (auto added = log->add_output(output); !added) {
      return added.error();
    }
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

void ServeLog::write(Severity severity, std::string_view text,
                     std::initializer_list<Field> fields) const {
  if (severity >= least_.load(std::memory_order_relaxed)) {
    Lines line;
    begin_line(line, severity, text, fields);
    end_line(line, {});
    write_lines(line);
  }
}

void ServeLog::begin_line(Lines& lines, Severity severity, std::string_view text,
                          std::initializer_list<Field> fields) const {
  const auto add = [&lines](const auto&... parts) { (lines.append(std::string_view{parts}), ...); };
  if (as_json_) {
    add(R"({"level":")", name_of(severity), R"(","ts":")", text_of_now(), R"(","msg":)",
        json_quoted(text));
  } else {
    add(text_of_now(), " ", name_of(severity), " ", text);
  }
  add_fields(lines, fields, "");
}

void ServeLog::end_line(Lines& lines, std::initializer_list<Field> fields) const {
  add_fields(lines, fields, as_json_ ? std::string_view{"}\n"} : std::string_view{"\n"});
}

// Grows the buffer only once, because the audit log may write a line for each request.
void ServeLog::add_fields(Lines& lines, std::initializer_list<Field> fields,
                          std::string_view end) const {
  std::size_t most = end.size();
  for (const auto& [name, value] : fields) {
    most += name.size() + std::string_view{R"(,"":)"}.size() + max_json_quoted_size(value);
  }
  const std::size_t begin = lines.size();
  lines.resize(begin + most);
  char* out = lines.data() + begin;
  const auto put = [&out](std::string_view part) { out += part.copy(out, part.size()); };
  for (const auto& [name, value] : fields) {
    if (as_json_) {
      put(",\""), put(name), put("\":");
      out = write_json_quoted(out, value);
    } else {
      put(" "), put(name), put("="), put(value);
    }
  }
  put(end);
  lines.resize(static_cast<std::size_t>(out - lines.data()));
}

bool ServeLog::write_lines(const Lines& lines) const {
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

}  // namespace quorate::cli
