#include "server/logging/server_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace quorate::server {
namespace {

std::string canonical_output(const std::string& name) {
  // systemd forwards standard error to its journal.
  if (name == "default" || name == "systemd/journal" || name == "/dev/stderr") {
    return "stderr";
  }
  return name == "/dev/stdout" ? "stdout" : name;
}

bool is_file_output(const std::string& name) {
  const std::string output = canonical_output(name);
  return !output.empty() && output != "stderr" && output != "stdout";
}

LogFormat choose_format(std::optional<LogFormat> wanted, const LogSink& sink) {
  if (!sink.is_terminal() || wanted == LogFormat::kJson) {
    return wanted.value_or(LogFormat::kJson);
  }
  const char* const terminal = std::getenv("TERM");
  const bool has_colors = std::getenv("NO_COLOR") == nullptr && terminal != nullptr &&
                          std::string_view{terminal} != "dumb";
  return has_colors ? LogFormat::kColoredText : LogFormat::kText;
}

}  // namespace

Result<std::unique_ptr<ServerLog>> ServerLog::open(const LogSettings& settings) {
  if (settings.rotates && std::ranges::none_of(settings.outputs, is_file_output) &&
      !is_file_output(settings.audit_output)) {
    return invalid("--enable-log-rotation needs a file; name one in --log-outputs or --audit-log");
  }
  std::unique_ptr<ServerLog> log{new ServerLog{settings}};
  for (const std::string& output : settings.outputs) {
    QUORATE_RETURN_IF_ERROR(log->add_destination(canonical_output(output), LogChannel::kEvents));
  }
  if (!settings.audit_output.empty()) {
    QUORATE_RETURN_IF_ERROR(
        log->add_destination(canonical_output(settings.audit_output), LogChannel::kAudit));
    log->add(LogChannel::kAudit, log->make_line(Severity::kInfo, "audit log opened", {}));
  }
  return log;
}

// If the flags name an output twice, it gets only one thread, so that lines do not mix.
Result<void> ServerLog::add_destination(const std::string& name, LogChannel channel) {
  const bool is_audit = channel == LogChannel::kAudit;
  Destination& destination = destinations_[name];
  destination.has_events |= !is_audit;
  destination.has_audit |= is_audit || settings_.audit_output.empty();
  if (destination.output != nullptr) {
    return {};
  }
  auto sink =
      open_log_sink(name, settings_.rotates ? std::optional{settings_.rotation} : std::nullopt);
  if (!sink) {
    return invalid(fmt::format("{}: {}: {}; name stderr, stdout or a writable file",
                               is_audit ? "--audit-log" : "--log-outputs", name,
                               sink.error().message));
  }
  const LogFormat format = is_audit ? LogFormat::kJson : choose_format(settings_.format, **sink);
  destination.output = std::make_unique<LogOutput>(std::move(*sink), format);
  return {};
}

void ServerLog::write(Severity severity, std::string_view message,
                      std::span<const LogField> fields) {
  if (is_enabled(severity)) {
    add(LogChannel::kEvents, make_line(severity, message, fields));
  }
}

void ServerLog::audit(Fields fields) {
  add(LogChannel::kAudit, make_line(Severity::kInfo, "audit", fields));
}

void ServerLog::mark_end_of_audit() {
  if (!settings_.audit_output.empty()) {
    add(LogChannel::kAudit, make_line(Severity::kInfo, "audit log closed", {}));
  }
}

void ServerLog::add(LogChannel channel, const std::shared_ptr<const LogLine>& line,
                    const Destination* except) {
  for (const auto& [name, destination] : destinations_) {
    const bool has_channel =
        channel == LogChannel::kAudit ? destination.has_audit : destination.has_events;
    if (has_channel && &destination != except) {
      destination.output->add(channel, line);
    }
  }
}

std::shared_ptr<const LogLine> ServerLog::make_line(Severity severity, std::string_view message,
                                                    std::span<const LogField> fields) {
  LogLine line{severity, std::string{message}};
  line.fields.reserve(fields.size());
  for (const LogField& field : fields) {
    line.fields.push_back(copy_of(field));
  }
  return std::make_shared<const LogLine>(std::move(line));
}

LogLine::Field ServerLog::copy_of(const LogField& field) {
  LogLine::Field copy{std::string{field.name}, {}};
  if (const auto* text = std::get_if<std::string_view>(&field.value)) {
    copy.value = *text;
  } else if (const auto* number = std::get_if<std::int64_t>(&field.value)) {
    copy.value = fmt::to_string(*number);
    copy.is_number = true;
  } else if (const auto* time = std::get_if<Duration>(&field.value)) {
    copy.value = fmt::format("{}ms", std::chrono::duration<double, std::milli>{*time}.count());
  } else {
    const NodeId member = std::get<NodeId>(field.value);
    copy.value = fmt::format("{:x}", member.value());
    const MutexLock lock{mutex_};
    if (const auto name = member_names_.find(member); name != member_names_.end()) {
      copy.member_name = name->second;
    }
  }
  return copy;
}

void ServerLog::set_member_name(NodeId member, std::string_view name) {
  const MutexLock lock{mutex_};
  member_names_[member] = name;
}

DroppedLines ServerLog::dropped() const {
  DroppedLines sum;
  for (const auto& [name, destination] : destinations_) {
    const DroppedLines dropped = destination.output->dropped();
    sum.events += dropped.events;
    sum.audit_records += dropped.audit_records;
  }
  return sum;
}

void ServerLog::report_drops(Instant now) {
  for (auto& [name, destination] : destinations_) {
    const DroppedLines dropped = destination.output->dropped();
    const std::uint64_t sum = dropped.events + dropped.audit_records;
    if (sum == destination.reported_drops || now < destination.next_report) {
      continue;
    }
    destination.reported_drops = sum;
    destination.next_report = now + std::chrono::minutes{1};
    std::string reason = destination.output->error();
    if (reason.empty()) {
      reason = "the output is blocked or too slow";
    }
    const Fields fields{{"output", name},
                        {"dropped-lines", dropped.events},
                        {"dropped-audit-records", dropped.audit_records},
                        {"error", reason}};
    add(LogChannel::kEvents,
        make_line(Severity::kError, "cannot write to a log output; dropping lines", fields),
        &destination);
  }
}

bool ServerLog::close(Duration timeout) {
  const auto deadline = LogOutput::Deadline::clock::now() + timeout;
  bool is_complete = true;
  for (const auto& [name, destination] : destinations_) {
    is_complete &= destination.output->close(deadline);
  }
  return is_complete;
}

Severity ServerLog::increase_verbosity() {
  if (const Severity level = level_.load(); level > Severity::kDebug) {
    level_.store(static_cast<Severity>(static_cast<int>(level) - 1));
  }
  return level_.load();
}

Severity ServerLog::reduce_verbosity() {
  if (const Severity level = level_.load(); level < Severity::kError) {
    level_.store(static_cast<Severity>(static_cast<int>(level) + 1));
  }
  return level_.load();
}

}  // namespace quorate::server
