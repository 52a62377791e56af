// The JSON gateway: accepts gRPC calls as POST requests with JSON, over HTTP/1.1 and HTTP/2.
//
//     POST /v3/kv/range  {"key":"Zm9v"}   ->  {"header":{...},"kvs":[...],"count":"1"}
//
// If the method has a client stream, the body may contain any number of objects. If it has a server
// stream, the response has one line {"result":...} for each message.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <google/protobuf/message.h>

#include "server/grpc/router.h"
#include "server/http/json_codec.h"
#include "server/http/server_call.h"

namespace quorate::http {

// Returns the HTTP status that corresponds to a gRPC code.
int web_status_of(rpc::Code code);
// Returns the error as {"error":...,"message":...,"code":...}.
std::string error_json(const rpc::Status& status);

// The target of a gateway path. `method` is null if etcd has the method but this server does not.
struct Route {
  std::string_view path;  // the method's path, such as `/etcdserverpb.KV/Range`
  const rpc::Method* method = nullptr;
  const google::protobuf::Message* request = nullptr;  // prototypes of the messages
  const google::protobuf::Message* response = nullptr;
};

class Gateway {
 public:
  // Creates the routes of etcd's API. Requires: `router` already contains all methods of this
  // server.
  explicit Gateway(const rpc::Router& router);

  // Returns the route of a request's path without its query, or null if there is none.
  [[nodiscard]] const Route* find(std::string_view path) const;
  // Returns whether the path has a prefix of the gateway, even if no route exists.
  [[nodiscard]] static bool has_prefix(std::string_view path);

 private:
  std::map<std::string, Route, std::less<>> routes_;  // by the path after /v3/
};

class GatewayCall final : public ServerCall {
 public:
  GatewayCall(const CallContext& call_context, Exchange& exchange, const Route& route);
  ~GatewayCall() override;

  void received(std::string_view bytes) override;
  void ended() override;

 private:
  class LongRequest;
  class ConversionQueue;

  [[nodiscard]] std::size_t incomplete_bytes() const override { return splitter_.buffered(); }
  void on_reply(rpc::ReplyPart part) override;
  void put_message(rpc::Message message) override;
  void put_end(const rpc::Status& status) override;

  [[nodiscard]] std::size_t expected_bytes() const;
  void take_objects();
  void parse_object(std::string text);
  void pass_parsed(const rpc::ReplyPart& parsed);
  [[nodiscard]] bool awaits_object() const { return lacks_message() && !long_request_; }
  void refuse(const rpc::Status& status);
  void answer(int web_status, rpc::Message body);
  [[nodiscard]] Headers head() const;

  const Route& route_;
  JsonSplitter splitter_;
  rpc::Message result_;  // the response of a method without a server stream
  std::unique_ptr<ConversionQueue> conversions_;  // null until the first long message
  std::optional<Bytes> converted_;  // the JSON text for the next put_message(), if it is known
  std::unique_ptr<LongRequest> long_request_;
  bool is_refused_ = false;  // the gateway has refused the request itself
  bool responded_ = false;
};

// Adds the CORS headers to a response if the request's origin is allowed.
void add_cors(Headers& fields, const HttpOptions& options, const Headers& request);

}  // namespace quorate::http
