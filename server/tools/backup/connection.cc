#include "server/tools/backup/connection.h"

#include <map>

#include <fmt/format.h>

#include "server/proto/maintenance.pb.h"

#include "server/tools/backup/backup_commands.h"

namespace quorate::backup {

Result<Connection> Connection::open(ctl::Context& context,
                                    const std::vector<std::string>& endpoints) {
  Connection connection{context, endpoints};
  if (const rpc::Status status = context.log_in(*connection.client_); !status.ok()) {
    return connection.error_of(status);
  }
  return connection;
}

Result<Probe> Connection::probe() {
  etcdserverpb::RangeRequest request;
  request.set_key("quorate-backup");
  request.set_count_only(true);
  const Time sent_at = now_rounded_down(context_.env());
  const auto response = call<etcdserverpb::RangeResponse>(kRangePath, request);
  QUORATE_RETURN_IF_ERROR(response);
  return Probe{sent_at, response->header().revision(), response->header().cluster_id()};
}

bool Connection::is_etcd() {
  if (!is_etcd_) {
    using Empty = etcdserverpb::StatusRequest;
    is_etcd_ = !call<Empty>("/quoratepb.Console/Overview", Empty{});
  }
  return *is_etcd_;
}

Result<void> Connection::call(const char* path, const google::protobuf::Message& request,
                              google::protobuf::Message& response) {
  const rpc::Status status =
      context_.try_call(*client_, path, request, response, ctl::CallKind::kRead);
  if (!status.ok()) {
    return error_of(status);
  }
  return {};
}

Result<void> Connection::call_all(const char* path, const std::vector<Exchange>& exchanges) {
  constexpr std::size_t kMaxRunning = 64;
  const auto queue = std::make_shared<client::CallEventQueue>();
  std::map<client::CallId, Exchange> running;
  auto next = exchanges.begin();
  while (next != exchanges.end() || !running.empty()) {
    for (; next != exchanges.end() && running.size() < kMaxRunning; ++next) {
      running[client_->begin({.path = path,
                              .message = next->request->SerializeAsString(),
                              .timeout = context_.command_timeout(),
                              .start_within = {}},
                             queue)] = *next;
    }
    const client::CallEvent event = *queue->next();
    const Exchange exchange = running.at(event.call);
    if (event.kind == client::CallEvent::CallEventKind::kMessage) {
      if (!exchange.response->ParseFromString(event.bytes)) {
        return invalid(fmt::format("the server's response to {} cannot be read", path));
      }
      continue;
    }
    running.erase(event.call);
    if (event.status.code == rpc::Code::kDeadlineExceeded) {  // the member may still work on it
      return error_of(event.status);
    }
    // The single call renews an expired token, and waits for a new leader.
    if (!event.status.ok()) {
      QUORATE_RETURN_IF_ERROR(call(path, *exchange.request, *exchange.response));
    }
  }
  return {};
}

Error Connection::error_of(const rpc::Status& status) const {
  if (status.code == rpc::Code::kUnimplemented || status.message.ends_with("has been compacted")) {
    return {ErrorCode::kNotFound, status.message};
  }
  if (status.code == rpc::Code::kPermissionDenied ||
      status.message == "etcdserver: user name is empty") {
    return invalid(status.message + "; log in with --user as a user with the root role");
  }
  const std::string trouble = client_->last_error();
  const bool explains = !trouble.empty() && trouble != status.message;
  return {ErrorCode::kIo,
          explains ? fmt::format("{} ({})", status.message, trouble) : status.message};
}

void visit_keys(Connection& connection, const std::vector<std::string>& keys, const OnKey& visit) {
  constexpr std::size_t kKeysPerRead = 100;
  for (std::size_t first = 0; first < keys.size(); first += kKeysPerRead) {
    std::vector<etcdserverpb::RangeRequest> requests(std::min(kKeysPerRead, keys.size() - first));
    for (std::size_t i = 0; i < requests.size(); ++i) {
      requests[i].set_key(keys[first + i]);
    }
    const auto responses =
        value_or_fail(connection.call_all<etcdserverpb::RangeResponse>(kRangePath, requests));
    for (std::size_t i = 0; i < requests.size(); ++i) {
      const auto& pairs = responses[i].kvs();
      visit(keys[first + i], pairs.empty() ? std::nullopt : std::optional{pairs[0]});
    }
  }
}

std::optional<mvccpb::KeyValue> read_key(Connection& connection, const std::string& key) {
  std::optional<mvccpb::KeyValue> pair;
  visit_keys(connection, {key}, [&pair](const std::string&, const auto& live) { pair = live; });
  return pair;
}

Time now_rounded_down(env::Env& env) {
  return std::chrono::floor<Time::duration>(env.wall_clock());
}

Time now_rounded_up(env::Env& env) { return std::chrono::ceil<Time::duration>(env.wall_clock()); }

}  // namespace quorate::backup
