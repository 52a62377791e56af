// The table of all RPCs. A row holds everything that the server must know about a method, besides
// its messages and its handler. A member does not start if one of its handlers has no row.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace quorate::rpc {

// Decides how a member treats a client without a login while authentication is enabled.
enum class LoginRule : std::uint8_t {
  kLoginFirst,     // the call is refused before its request is parsed or proposed
  kHandlerChecks,  // the call reaches the handler, which decides
};

// Decides which members serve the method.
enum class LearnerRule : std::uint8_t { kVotersOnly, kLearnersToo };

// Decides which calls the audit log records.
enum class AuditRule : std::uint8_t {
  kNoAudit,
  kAuditAlways,
  kAuditKeys,    // calls that name a key of --audit-keys
  kAuditLock,    // the same, and the name of a lock or an election stands for all its keys
  kAuditAnyKey,  // all calls if --audit-keys is set, because they change keys without naming them
};

// Decides whether an overloaded member refuses the calls (server/http/write_queue.h). Ordinary
// writes are limited. Compactions, revocations and the commands of operators may be needed to end
// an overload.
enum class OverloadClass : std::uint8_t { kLimited, kExempt };

// A member ends long calls when it stops, and when it has lost a leader that they require.
enum class CallLength : std::uint8_t { kBrief, kLong };

// The chart of the console in which the calls count.
enum class ConsoleRate : std::uint8_t { kNoRate, kReadRate, kWriteRate };

// The fields have no defaults, so that the compiler reports an incomplete row.
struct MethodRow {
  std::string_view path;  // such as `/etcdserverpb.KV/Range`
  // The paths for calls as JSON, without /v3/, and separated by spaces. There may be none.
  std::string_view json_routes;
  // The label `type` of etcd_server_request_duration_seconds. Empty if etcd has none.
  std::string_view metric_type;
  LoginRule login;
  LearnerRule learners;
  AuditRule audit;
  OverloadClass overload;
  CallLength length;
  ConsoleRate console_rate;
};

std::span<const MethodRow> method_table();
// Returns the row of a method. Requires: the table has one.
const MethodRow& row_of(std::string_view path);

}  // namespace quorate::rpc
