#include "server/tools/ctl/command_context.h"

#include <fmt/format.h>

#include <absl/strings/str_split.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <iostream>
#include <limits>

#include "env/tls/stream.h"
#include "server/proto/auth.pb.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

constexpr const char* kAuthenticate = "/etcdserverpb.Auth/Authenticate";
constexpr std::string_view kStatus = "/etcdserverpb.Maintenance/Status";

env::Address address_of(const std::string& endpoint) {
  const bool has_scheme = endpoint.contains("://");
  const auto parsed = env::Url::parse(has_scheme ? endpoint : fmt::format("http://{}", endpoint));
  if (!parsed) {
    throw CommandError{
        kExitBadArguments,
        fmt::format("endpoint {}: {}; an endpoint is host:port, such as 127.0.0.1:2379",
                    in_quotes(endpoint), parsed.error().message)};
  }
  return parsed->at;
}

// Returns whether the client uses TLS. As with etcdctl, the scheme of the endpoints decides. If
// they have none, a TLS flag is enough.
bool uses_tls(const Arguments& arguments, const std::vector<std::string>& endpoints) {
  const auto begins_with = [&](const char* scheme) {
    return std::ranges::any_of(endpoints,
                               [&](const std::string& each) { return each.starts_with(scheme); });
  };
  const bool https = begins_with("https://") || begins_with("unixs://");
  const bool http = begins_with("http://");
  if (http && https) {
    throw CommandError{kExitBadArguments,
                       "--endpoints: use either http:// or https:// for all endpoints"};
  }
  return https || (!http && (!arguments.text("cacert").empty() || !arguments.text("cert").empty() ||
                             !arguments.on("insecure-transport")));
}

env::StreamLayer tls_layer(const Arguments& arguments) {
  tls::TlsOptions options;
  options.certificate = arguments.text("cert");
  options.key = arguments.text("key");
  options.trusted_ca = arguments.text("cacert");
  options.verifies_server = !arguments.on("insecure-skip-tls-verify");
  options.protocols = {"h2"};
  if (options.certificate.empty() != options.key.empty()) {
    throw CommandError{kExitBadArguments, "--cert and --key belong together; set both"};
  }
  const auto loaded = tls::Credentials::load(std::move(options));
  if (!loaded) {
    throw CommandError{kExitBadArguments, loaded.error().message};
  }
  return tls::layer_of(loaded.value());
}

}  // namespace

std::vector<std::string> Context::endpoints() const {
  std::vector<std::string> all = absl::StrSplit(arguments_.text("endpoints"), ',');
  std::erase(all, "");
  if (all.empty()) {
    throw CommandError{kExitBadArguments,
                       "--endpoints is empty; give at least one, such as 127.0.0.1:2379"};
  }
  return all;
}

client::ClientOptions Context::options(const std::vector<std::string>& endpoints) const {
  client::ClientOptions options;
  for (const std::string& endpoint : endpoints) {
    options.endpoints.push_back(address_of(endpoint));
  }
  if (!uses_tls(arguments_, endpoints)) {
    options.advice_on_refusal =
        "; if it requires TLS, as under kubeadm, give --endpoints with https://, --cacert, --cert "
        "and --key";
  } else {
    options.layer = tls_layer(arguments_);
    if (arguments_.text("cert").empty() || arguments_.text("cacert").empty()) {
      options.advice_on_refusal = "; with https://, you may need all of --cacert, --cert and --key";
    }
  }
  options.dial_timeout = arguments_.duration("dial-timeout");
  // The interval of pings has a minimum, because a server closes the connection of a client that
  // pings it too often.
  options.keepalive_time =
      std::max<Duration>(arguments_.duration("keepalive-time"), std::chrono::seconds{10});
  options.keepalive_timeout = arguments_.duration("keepalive-timeout");
  const std::int64_t max_response = arguments_.number("max-recv-bytes");
  options.session.max_message_bytes = static_cast<std::size_t>(
      max_response > 0 ? max_response : std::numeric_limits<std::int32_t>::max());
  return options;
}

std::unique_ptr<client::ClusterClient> Context::make_client(
    const std::vector<std::string>& endpoints) {
  const std::string& token = arguments_.text("auth-jwt-token");
  if (!token.empty() && !arguments_.text("user").empty()) {
    throw CommandError{kExitBadArguments, "give either --auth-jwt-token or --user"};
  }
  auto made = std::make_unique<client::ClusterClient>(env_, options(endpoints));
  made->set_token(token);
  return made;
}

client::ClusterClient& Context::client() {
  if (!client_) {
    auto made = make_client(endpoints());
    check(*made, log_in(*made), kExitBadConnection);
    client_ = std::move(made);
  }
  return *client_;
}

std::unique_ptr<client::ClusterClient> Context::client_of(const std::string& endpoint) {
  return make_client({endpoint});
}

// ---- Authentication

rpc::Status Context::log_in(client::ClusterClient& client) {
  const std::string& user = arguments_.text("user");
  if (user.empty()) {
    return {};
  }
  if (!user_) {
    const std::size_t colon = user.find(':');
    if (arguments_.given("password")) {
      user_.emplace(user, arguments_.text("password"));
    } else if (colon != std::string::npos) {
      user_.emplace(user.substr(0, colon), user.substr(colon + 1));
    } else {
      user_.emplace(user, ask_password("Password: "));
    }
  }
  rpc::Status status = authenticate(client, command_timeout());
  // If authentication is disabled, the client needs no token.
  if (status.message == "etcdserver: authentication is not enabled") {
    return {};
  }
  return status;
}

rpc::Status Context::renew_token(const rpc::Status& refusal, Duration timeout) {
  const bool wants_token = refusal.code == rpc::Code::kUnauthenticated && user_;
  return wants_token ? authenticate(client(), timeout) : refusal;
}

// Logs in, and replaces the client's token. If the login fails, the client keeps its expired token:
// the server refuses this token again, and its error triggers the next login.
rpc::Status Context::authenticate(client::ClusterClient& client, Duration timeout) {
  pb::AuthenticateRequest request;
  request.set_name(user_->first);
  request.set_password(user_->second);
  pb::AuthenticateResponse answer;
  const rpc::Status status =
      try_call(client, kAuthenticate, request, answer, CallKind::kRead, timeout);
  if (status.ok()) {
    client.set_token(answer.token());
  }
  return status;
}

// ---- Calls

rpc::Status Context::try_call(client::ClusterClient& client, const char* path,
                              const google::protobuf::Message& request,
                              google::protobuf::Message& answer, CallKind kind,
                              std::optional<Duration> timeout) {
  client::CallRequest call;
  call.path = path;
  call.message = request.SerializeAsString();
  if (const std::int64_t limit = arguments_.number("max-request-bytes");
      limit > 0 && std::ssize(call.message) > limit) {
    return {rpc::Code::kResourceExhausted,
            fmt::format("the request has {} bytes, which exceeds --max-request-bytes",
                        call.message.size())};
  }
  call.timeout = timeout.value_or(command_timeout());
  call.may_repeat = kind == CallKind::kRead;
  call.no_token = call.path == kAuthenticate;
  std::string bytes;
  rpc::Status status = client.call(call, bytes);
  // A server checks the token before it executes a request, so even a write can be sent again.
  if (status.code == rpc::Code::kUnauthenticated && user_ && call.path != kAuthenticate &&
      authenticate(client, command_timeout()).ok()) {
    status = client.call(call, bytes);
  }
  if (status.ok() && !answer.ParseFromString(bytes)) {
    return {rpc::Code::kInternal,
            fmt::format("the server's response to {} cannot be read", call.path)};
  }
  return status;
}

rpc::Status Context::log_in_and_call(client::ClusterClient& client, const char* path,
                                     const google::protobuf::Message& request,
                                     google::protobuf::Message& answer, CallKind kind) {
  // A member without a leader can report its status, but cannot process a login. So the client logs
  // in only if the member demands it, or refuses the user that the client's certificate names.
  if (path == kStatus) {
    rpc::Status status = try_call(client, path, request, answer, kind);
    if (status.code != rpc::Code::kInvalidArgument && status.code != rpc::Code::kPermissionDenied) {
      return status;
    }
  }
  if (rpc::Status login = log_in(client); !login.ok()) {
    return login;
  }
  return try_call(client, path, request, answer, kind);
}

void Context::print_connection_error(const client::ClusterClient& client) {
  if (const std::string trouble = client.last_error(); !trouble.empty()) {
    std::cerr << "quorate ctl: " << trouble << "; check the servers in --endpoints\n";
  }
}

void Context::check(client::ClusterClient& client, const rpc::Status& status, int code) {
  if (status.ok()) {
    return;
  }
  if (status.code == rpc::Code::kDeadlineExceeded) {
    print_connection_error(client);
  }
  throw CommandError{code, status.message};
}

std::string ask_password(const std::string& prompt) {
  std::cout << prompt << std::flush;
  termios before{};
  const bool has_terminal = ::tcgetattr(STDIN_FILENO, &before) == 0;
  if (has_terminal) {
    termios unseen = before;
    unseen.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    ::tcsetattr(STDIN_FILENO, TCSANOW, &unseen);
  }
  std::string line;
  std::getline(std::cin, line);
  if (has_terminal) {
    ::tcsetattr(STDIN_FILENO, TCSANOW, &before);
  }
  std::cout << '\n';
  return line;
}

}  // namespace quorate::ctl
