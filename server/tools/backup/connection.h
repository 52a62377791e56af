// Connection: the calls that the commands of `quorate backup` send to Quorate or etcd. They need
// only etcd's public API.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/proto/kv.pb.h"
#include "server/tools/backup/moment.h"
#include "server/tools/ctl/command_context.h"

namespace quorate::backup {

inline constexpr const char* kRangePath = "/etcdserverpb.KV/Range";

// The result of a linearizable read, which a member that is cut off cannot answer.
struct Probe {
  Time sent_at;  // all changes that were made before this time have at most this revision
  std::int64_t revision = 0;
  std::uint64_t cluster_id = 0;
};

class Connection {
 public:
  // Connects to these endpoints, and logs in.
  static Result<Connection> open(ctl::Context& context, const std::vector<std::string>& endpoints);

  // Requires: the request may be executed twice. An error has the code kNotFound if the server
  // lacks the method or has compacted the revision.
  template <class Response>
  Result<Response> call(const char* path, const google::protobuf::Message& request) {
    Response response;
    QUORATE_RETURN_IF_ERROR(call(path, request, response));
    return response;
  }
  // Like call(), but sends the requests concurrently.
  template <class Response, class Request>
  Result<std::vector<Response>> call_all(const char* path, const std::vector<Request>& requests) {
    std::vector<Response> responses(requests.size());
    std::vector<Exchange> exchanges;
    for (std::size_t i = 0; i < requests.size(); ++i) {
      exchanges.push_back({&requests[i], &responses[i]});
    }
    QUORATE_RETURN_IF_ERROR(call_all(path, exchanges));
    return responses;
  }

  Result<Probe> probe();
  // Returns true unless the member answers a method that only Quorate has.
  bool is_etcd();
  [[nodiscard]] const std::vector<std::string>& endpoints() const { return endpoints_; }
  [[nodiscard]] client::ClusterClient& client() { return *client_; }

 private:
  struct Exchange {
    const google::protobuf::Message* request;
    google::protobuf::Message* response;
  };

  Connection(ctl::Context& context, const std::vector<std::string>& endpoints)
      : context_(context), endpoints_(endpoints), client_(context.make_client(endpoints)) {}
  Result<void> call(const char* path, const google::protobuf::Message& request,
                    google::protobuf::Message& response);
  Result<void> call_all(const char* path, const std::vector<Exchange>& exchanges);
  [[nodiscard]] Error error_of(const rpc::Status& status) const;

  ctl::Context& context_;
  std::vector<std::string> endpoints_;
  std::unique_ptr<client::ClusterClient> client_;
  std::optional<bool> is_etcd_;
};

// Calls `visit` with each key and its pair in the cluster, or nullopt if the key doesn't exist.
// Ends the command after an error.
using OnKey = std::function<void(const std::string& key, const std::optional<mvccpb::KeyValue>&)>;
void visit_keys(Connection& connection, const std::vector<std::string>& keys, const OnKey& visit);
std::optional<mvccpb::KeyValue> read_key(Connection& connection, const std::string& key);

// Each returns the time of the wall clock. Recorded times are rounded so that they stay true.
Time now_rounded_down(env::Env& env);
Time now_rounded_up(env::Env& env);

}  // namespace quorate::backup
