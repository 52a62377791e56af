// The commands `endpoint status`, `health` and `hashkv`. They query each endpoint separately.
#include <fmt/format.h>

#include <absl/strings/str_join.h>
#include <iostream>

#include "base/text.h"
#include "server/proto/kv.pb.h"
#include "server/proto/maintenance.pb.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

std::string bool_text(bool value) { return value ? "true" : "false"; }

template <class Answer>
struct EndpointResponse {
  std::string endpoint;
  Answer answer;
};

// Returns `[{"Endpoint":"...","<name>":{...}}]`.
template <class Answer>
std::string json_of_all(const std::vector<EndpointResponse<Answer>>& all, const std::string& name) {
  std::string out;
  for (const auto& each : all) {
    out += (out.empty() ? "" : ",");
    out += fmt::format("{{\"Endpoint\":{},\"{}\":{}}}", json_text(each.endpoint), name,
                       json_of(each.answer));
  }
  return fmt::format("[{}]", out);
}

// Sends the request to each endpoint. Prints failures to standard error, and returns the last one.
template <class Answer>
rpc::Status query_all(Context& context, const char* path, const google::protobuf::Message& request,
                      const std::string& what, std::vector<EndpointResponse<Answer>>& all) {
  rpc::Status wrong;
  for (const std::string& endpoint : selected_endpoints(context)) {
    const auto client = context.client_of(endpoint);
    Answer answer;
    const rpc::Status status =
        context.log_in_and_call(*client, path, request, answer, CallKind::kRead);
    if (status.ok()) {
      all.push_back({endpoint, std::move(answer)});
    } else {
      context.print_connection_error(*client);
      std::cerr << "Failed to get the " << what << " of endpoint " << endpoint << " ("
                << status.message << ")\n";
      wrong = status;
    }
  }
  return wrong;
}

// ---- status

Row status_row(const EndpointResponse<pb::StatusResponse>& each) {
  const pb::StatusResponse& status = each.answer;
  const auto size = [](std::int64_t bytes) {
    return human_bytes(static_cast<std::uint64_t>(bytes));
  };
  const std::int64_t percent_in_use =
      status.dbsize() == 0 ? 100 : status.dbsizeinuse() * 100 / status.dbsize();
  return {each.endpoint,
          hex_of_number(status.header().member_id()),
          status.version(),
          status.storageversion(),
          size(status.dbsize()),
          size(status.dbsizeinuse()),
          fmt::format("{}%", 100 - percent_in_use),
          size(status.dbsizequota()),
          bool_text(status.leader() == status.header().member_id()),
          bool_text(status.islearner()),
          std::to_string(status.raftterm()),
          std::to_string(status.raftindex()),
          std::to_string(status.raftappliedindex()),
          absl::StrJoin(status.errors(), ", "),
          status.downgradeinfo().targetversion(),
          bool_text(status.downgradeinfo().enabled())};
}

std::string status_fields(const EndpointResponse<pb::StatusResponse>& each) {
  const pb::StatusResponse& status = each.answer;
  return header_fields(status.header()) + field_text("Version", status.version()) +
         field_text("StorageVersion", status.storageversion()) + field("DBSize", status.dbsize()) +
         field("DBSizeInUse", status.dbsizeinuse()) + field("DBSizeQuota", status.dbsizequota()) +
         field("Leader", status.leader()) + field("IsLearner", status.islearner()) +
         field("RaftIndex", status.raftindex()) + field("RaftTerm", status.raftterm()) +
         field("RaftAppliedIndex", status.raftappliedindex()) +
         field_word("Errors", fmt::format("[{}]", absl::StrJoin(status.errors(), " "))) +
         field_text("Endpoint", each.endpoint) +
         field_text("DowngradeTargetVersion", status.downgradeinfo().targetversion()) +
         field("DowngradeEnabled", status.downgradeinfo().enabled()) + "\n";
}

int run_status(Context& context) {
  const Row head{"endpoint",
                 "ID",
                 "version",
                 "storage version",
                 "db size",
                 "in use",
                 "percentage not in use",
                 "quota",
                 "is leader",
                 "is learner",
                 "raft term",
                 "raft index",
                 "raft applied index",
                 "errors",
                 "downgrade target version",
                 "downgrade enabled"};
  std::vector<EndpointResponse<pb::StatusResponse>> all;
  const rpc::Status wrong =
      query_all(context, "/etcdserverpb.Maintenance/Status", pb::StatusRequest{}, "status", all);
  const auto rows = [&] {
    std::vector<Row> made;
    for (const auto& each : all) {
      made.push_back(status_row(each));
    }
    return made;
  };
  context.output().show({nullptr, [&] { return comma_lines(rows()); },
                         [&] {
                           std::string out;
                           for (const auto& each : all) {
                             out += status_fields(each);
                           }
                           return out;
                         },
                         [&] { return json_of_all(all, "Status"); },
                         [&] { return table_of(head, rows()); }});
  return wrong.ok() ? 0 : kExitError;
}

// ---- hashkv

int run_hashkv(Context& context) {
  pb::HashKVRequest request;
  request.set_revision(context.arguments().number("rev"));
  std::vector<EndpointResponse<pb::HashKVResponse>> all;
  const rpc::Status wrong =
      query_all(context, "/etcdserverpb.Maintenance/HashKV", request, "hash", all);
  const auto rows = [&] {
    std::vector<Row> made;
    for (const auto& each : all) {
      made.push_back({each.endpoint, std::to_string(each.answer.hash()),
                      std::to_string(each.answer.hash_revision())});
    }
    return made;
  };
  context.output().show({nullptr, [&] { return comma_lines(rows()); },
                         [&] {
                           std::string out;
                           for (const auto& each : all) {
                             out += fmt::format("{}{}{}{}\n", header_fields(each.answer.header()),
                                                field_text("Endpoint", each.endpoint),
                                                field("Hash", std::uint64_t{each.answer.hash()}),
                                                field("HashRevision", each.answer.hash_revision()));
                           }
                           return out;
                         },
                         [&] { return json_of_all(all, "HashKV"); },
                         [&] { return table_of({"endpoint", "hash", "hash revision"}, rows()); }});
  if (!wrong.ok()) {
    throw CommandError{kExitError, wrong.message};
  }
  return 0;
}

// ---- health

struct EndpointHealth {
  std::string endpoint;
  std::string took;
  std::string wrong;  // empty if the endpoint is healthy
};

EndpointHealth health_of(Context& context, const std::string& endpoint) {
  const Instant began = context.env().now();
  const auto client = context.client_of(endpoint);
  pb::RangeRequest request;
  request.set_key("health");
  pb::RangeResponse answer;
  const rpc::Status status =
      context.log_in_and_call(*client, "/etcdserverpb.KV/Range", request, answer, CallKind::kRead);
  // Only a working cluster can refuse a read with `permission denied`, so the endpoint is healthy.
  const bool is_well = status.ok() || status.message == "etcdserver: permission denied";
  if (!is_well) {
    context.print_connection_error(*client);
  }
  return {endpoint, human_duration(context.env().now() - began), is_well ? "" : status.message};
}

std::string health_json(const std::vector<EndpointHealth>& all) {
  std::string out;
  for (const EndpointHealth& each : all) {
    out += (out.empty() ? "" : ",");
    out +=
        fmt::format("{{\"endpoint\":{},\"health\":{},\"took\":{}{}}}", json_text(each.endpoint),
                    bool_text(each.wrong.empty()), json_text(each.took),
                    each.wrong.empty() ? "" : fmt::format(",\"error\":{}", json_text(each.wrong)));
  }
  return fmt::format("[{}]", out);
}

// Prints the health of all endpoints to standard error, as etcdctl does.
std::string print_health(const std::vector<EndpointHealth>& all) {
  for (const EndpointHealth& each : all) {
    if (each.wrong.empty()) {
      std::cerr << each.endpoint
                << " is healthy: successfully committed proposal: took = " << each.took << '\n';
    } else {
      std::cerr << each.endpoint << " is unhealthy: failed to commit proposal: " << each.wrong
                << '\n';
    }
  }
  return {};
}

int run_health(Context& context) {
  std::vector<EndpointHealth> all;
  bool is_well = true;
  for (const std::string& endpoint : selected_endpoints(context)) {
    all.push_back(health_of(context, endpoint));
    is_well = is_well && all.back().wrong.empty();
  }
  context.output().show(
      {nullptr, [&] { return print_health(all); },
       [&] {
         std::string out;
         for (const EndpointHealth& each : all) {
           out += fmt::format("{}{}{}{}\n", field_text("Endpoint", each.endpoint),
                              field("Health", each.wrong.empty()), field_word("Took", each.took),
                              field_word("Error", each.wrong));
         }
         return out;
       },
       [&] { return health_json(all); },
       [&] {
         std::vector<Row> rows;
         for (const EndpointHealth& each : all) {
           rows.push_back({each.endpoint, bool_text(each.wrong.empty()), each.took, each.wrong});
         }
         return table_of({"endpoint", "health", "took", "error"}, rows);
       }});
  if (!is_well) {
    throw CommandError{kExitError, "unhealthy cluster"};
  }
  return 0;
}

}  // namespace

std::vector<CtlCommand> endpoint_commands() {
  const Flag cluster{"cluster", 0, FlagKind::kBool, "false",
                     "Use all members instead of --endpoints"};
  return {{"endpoint status", "", "Print the status of each endpoint", {cluster}, run_status},
          {"endpoint health", "", "Check each endpoint with a read", {cluster}, run_health},
          {"endpoint hashkv",
           "",
           "Print the hash of each endpoint's store",
           {cluster, {"rev", 0, FlagKind::kNumber, "0", "Hash up to this revision; 0: the latest"}},
           run_hashkv}};
}

}  // namespace quorate::ctl
