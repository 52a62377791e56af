// Context: gives a command of `quorate ctl` its arguments, the client and the output. Each command
// runs in the main thread, which blocks until the server has responded.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <google/protobuf/message.h>

#include "env/env.h"
#include "server/tools/ctl/arguments.h"
#include "server/tools/ctl/output.h"
#include "server/tools/grpc_client/cluster_client.h"

namespace quorate::ctl {

// The exit codes of etcdctl.
enum Exit : int {
  kExitError = 1,
  kExitBadConnection = 2,
  kExitInvalidInput = 3,
  kExitBadFeature = 4,
  kExitInterrupted = 5,
  kExitIo = 5,
  kExitBadArguments = 128,
};

// An exception that ends the command with this exit code, and prints `Error: <message>` to standard
// error.
struct CommandError {
  int code;
  std::string message;
};

enum class CallKind : std::uint8_t {
  kRead,   // idempotent: may be sent again after any failure
  kWrite,  // never sent again if a server may have executed it
};

class Context {
 public:
  Context(env::Env& env, const Arguments& arguments, CommandOutput& output)
      : env_(env), arguments_(arguments), output_(output) {}

  [[nodiscard]] const Arguments& arguments() const { return arguments_; }
  [[nodiscard]] const std::vector<std::string>& words() const { return arguments_.words(); }
  [[nodiscard]] CommandOutput& output() { return output_; }
  [[nodiscard]] env::Env& env() { return env_; }
  [[nodiscard]] std::vector<std::string> endpoints() const;
  [[nodiscard]] Duration command_timeout() const { return arguments_.duration("command-timeout"); }

  // Returns the client for all endpoints. The first call creates it and logs in.
  client::ClusterClient& client();
  // Creates a client for a single endpoint, to be used with log_in_and_call().
  std::unique_ptr<client::ClusterClient> client_of(const std::string& endpoint);
  // Creates a client that has not logged in yet.
  std::unique_ptr<client::ClusterClient> make_client(const std::vector<std::string>& endpoints);
  // Logs in if --user is given.
  rpc::Status log_in(client::ClusterClient& client);

  // Sends a unary request and parses the response. `timeout` replaces --command-timeout.
  rpc::Status try_call(client::ClusterClient& client, const char* path,
                       const google::protobuf::Message& request, google::protobuf::Message& answer,
                       CallKind kind, std::optional<Duration> timeout = std::nullopt);
  // Logs in with a client from client_of(), and then calls try_call(). Returns the server's errors
  // instead of throwing them, so that the command can continue with the next endpoint.
  rpc::Status log_in_and_call(client::ClusterClient& client, const char* path,
                              const google::protobuf::Message& request,
                              google::protobuf::Message& answer, CallKind kind);
  // Sends a unary request with client(). Throws CommandError if the call fails.
  template <class Answer>
  Answer call(const char* path, const google::protobuf::Message& request, CallKind kind,
              std::optional<Duration> timeout = std::nullopt) {
    Answer answer;
    const rpc::Status status = try_call(client(), path, request, answer, kind, timeout);
    check(client(), status);
    return answer;
  }
  // Requests a new token if `refusal`, the error that ended a stream, says that the old token has
  // expired. Returns the status of this login, or `refusal` if the stream ended for another reason.
  rpc::Status renew_token(const rpc::Status& refusal, Duration timeout);
  // Throws CommandError with this exit code if the status is an error.
  void check(client::ClusterClient& client, const rpc::Status& status, int code = kExitError);
  // Prints the client's latest connection error, if there is one.
  void print_connection_error(const client::ClusterClient& client);

 private:
  client::ClientOptions options(const std::vector<std::string>& endpoints) const;
  rpc::Status authenticate(client::ClusterClient& client, Duration timeout);

  env::Env& env_;
  const Arguments& arguments_;
  CommandOutput& output_;
  std::unique_ptr<client::ClusterClient> client_;
  std::optional<std::pair<std::string, std::string>> user_;  // name and password
};

// Reads a password from the terminal without showing it. If there is no terminal, reads a line from
// standard input.
std::string ask_password(const std::string& prompt);

}  // namespace quorate::ctl
