// Logger: receives the events of a member that operators read. An event has a constant message and
// fields:
//
//     log.warn("rejected connection", {{"remote-addr", address}, {"error", reason}});
#pragma once

#include <concepts>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <variant>

#include "base/time.h"
#include "quorate/types.h"

namespace quorate::server {

enum class Severity : unsigned char { kDebug, kInfo, kWarn, kError };

// A field does not own its texts, so it is valid only during the call that logs it.
struct LogField {
  LogField(std::string_view name, std::string_view text) : name(name), value(text) {}
  LogField(std::string_view name, std::integral auto number)
      : name(name), value(static_cast<std::int64_t>(number)) {}
  LogField(std::string_view name, Duration time) : name(name), value(time) {}
  // The log shows the member's name and id.
  LogField(std::string_view name, NodeId member) : name(name), value(member) {}

  std::string_view name;
  std::variant<std::string_view, std::int64_t, Duration, NodeId> value;
};

// The numbers of lines that blocked or failing outputs have lost.
struct DroppedLines {
  std::uint64_t events = 0;
  std::uint64_t audit_records = 0;
};

// All functions are thread-safe, and none of them blocks.
class Logger {
 public:
  using Fields = std::initializer_list<LogField>;
  // A message is a constant, so that operators can search for it and count it.
  struct Constant {
    consteval Constant(const char* text) : text(text) {}  // NOLINT(google-explicit-constructor)
    std::string_view text;
  };

  Logger() = default;
  Logger(const Logger&) = delete;
  Logger& operator=(const Logger&) = delete;
  virtual ~Logger() = default;

  void debug(Constant message, Fields fields = {}) {
    write(Severity::kDebug, message.text, fields);
  }
  void info(Constant message, Fields fields = {}) { write(Severity::kInfo, message.text, fields); }
  void warn(Constant message, Fields fields = {}) { write(Severity::kWarn, message.text, fields); }
  void error(Constant message, Fields fields = {}) {
    write(Severity::kError, message.text, fields);
  }

  // Returns whether events of this severity are logged.
  [[nodiscard]] virtual bool is_enabled(Severity severity) const = 0;
  // Logs the event if its severity is enabled.
  virtual void write(Severity severity, std::string_view message,
                     std::span<const LogField> fields) = 0;
  // Sets the name that later events show beside the id of a member.
  virtual void set_member_name(NodeId /*member*/, std::string_view /*name*/) {}
  [[nodiscard]] virtual DroppedLines dropped() const { return {}; }
};

}  // namespace quorate::server
