// AuditLog: records who has done what, from where, and with which result.
//
// It records each login, each change of users, roles, members and alarms, each compaction, and each
// maintenance command. Reads and writes of keys are recorded if the keys begin with one of the
// configured prefixes. If there are such prefixes, each request that deletes or lists the keys of a
// lease is recorded as well. The records contain no values, passwords or tokens.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/auth/credentials.h"
#include "server/grpc/router.h"

namespace quorate::server {

// The fields are valid only during the call that receives the record.
struct AuditRecord {
  std::string_view method;   // such as `Auth/UserAdd`
  std::string_view user;     // empty if the client has not authenticated
  std::string_view peer;     // the client's address
  std::string_view request;  // the fields of the request, such as `name: "ann"`
  std::string_view result;   // `OK`, the code of the error, or `Requested` for a stream
};

class AuditLog {
 public:
  struct AuditSettings {
    std::vector<std::string> key_prefixes = {};
    // Writes a record. Called on the event loop. If this function is empty, nothing is recorded.
    std::function<void(const AuditRecord&)> write = {};
  };

  AuditLog(Tokens& tokens, AuditSettings settings)
      : tokens_(tokens), settings_(std::move(settings)) {}
  // Records the calls of all methods that were added so far. The router must not outlive this
  // object.
  void observe(rpc::Router& router);

 private:
  struct RecordedMethod;
  class RecordedCall;

  Tokens& tokens_;
  const AuditSettings settings_;
};

}  // namespace quorate::server
