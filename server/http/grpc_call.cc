#include "server/http/grpc_call.h"

#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "server/grpc/request_type.h"
#include "server/http/grpc_headers.h"

namespace quorate::http {
namespace {

constexpr std::string_view kGrpcType = "application/grpc";

const Headers& grpc_head() {
  static const Headers kHead{{"content-type", kGrpcType}};
  return kHead;
}

// Sends a response without messages. Its head also contains the trailers.
void answer_with(Exchange& exchange, const rpc::Status& status) {
  Headers fields = grpc_head();
  if (status.code == rpc::Code::kUnimplemented) {
    fields.add("grpc-accept-encoding", "identity");
  }
  const Headers trailers = trailers_of(status);
  for (std::size_t i = 0; i < trailers.size(); ++i) {
    fields.add(trailers.name(i), trailers.value(i));
  }
  exchange.respond_only(200, fields);
}

rpc::Status no_such_method(std::string_view path) {
  const std::size_t slash = path.rfind('/');
  if (slash == std::string_view::npos || slash == 0) {
    return {rpc::Code::kUnimplemented, fmt::format("malformed method name: \"{}\"", path)};
  }
  return {rpc::Code::kUnimplemented,
          fmt::format("unknown method {} for service {}", path.substr(slash + 1),
                      path.substr(1, slash - 1))};
}

// Returns an error if the request's timeout is invalid or zero.
std::optional<rpc::Status> time_is_up(const Headers& request) {
  const auto timeout = request.find("grpc-timeout");
  if (!timeout) {
    return std::nullopt;
  }
  const auto duration = parse_grpc_timeout(*timeout);
  if (!duration) {
    return rpc::Status{rpc::Code::kInternal,
                       fmt::format("malformed grpc-timeout: \"{}\"", *timeout)};
  }
  return duration->count() > 0 ? std::nullopt
                               : std::optional{rpc::Status{rpc::Code::kDeadlineExceeded,
                                                           "context deadline exceeded"}};
}

bool is_known_form(std::string_view content_type) {
  content_type.remove_prefix(kGrpcType.size());
  const std::string_view form = content_type.substr(0, content_type.find(';'));
  return form.empty() || form == "+proto";
}

}  // namespace

bool is_grpc(const Headers& request) { return request.get("content-type").starts_with(kGrpcType); }

std::unique_ptr<Receiver> begin_grpc(const CallContext& call_context, Exchange& exchange,
                                     const rpc::Method* method) {
  const Headers& request = exchange.request();
  const std::string_view encoding = request.find("grpc-encoding").value_or("identity");
  if (request.get(":method") != "POST") {
    exchange.respond_only(405, {{"allow", "POST"}});
  } else if (!is_known_form(request.get("content-type"))) {
    exchange.respond_only(415, {});
  } else if (request.find("origin")) {
    // A browser presents its client certificate for any page, which would then act as this user.
    answer_with(exchange, {rpc::Code::kPermissionDenied,
                           "gRPC calls must not have the header Origin; web pages must use JSON"});
  } else if (method == nullptr) {
    answer_with(exchange, no_such_method(request.get(":path")));
  } else if (encoding != "identity") {
    answer_with(exchange,
                {rpc::Code::kUnimplemented,
                 fmt::format("the encoding `{}` is not supported; use identity", encoding)});
  } else if (const auto over = time_is_up(request)) {
    answer_with(exchange, *over);
  } else {
    return std::make_unique<GrpcCall>(call_context, exchange, *method);
  }
  return nullptr;
}

// Returns the metadata of a request, with the user that the client's certificate names. Like etcd,
// omits this user if a JSON gateway has sent the request, because the certificate then belongs to
// the gateway.
rpc::Metadata metadata_of(const Exchange& exchange) {
  rpc::Metadata metadata = metadata_of(exchange.request());
  if (!exchange.request().find("grpcgateway-accept")) {
    metadata.user = exchange.connection().user();
  }
  return metadata;
}

GrpcCall::GrpcCall(const CallContext& call_context, Exchange& exchange, const rpc::Method& method)
    : ServerCall(call_context, exchange, method, metadata_of(exchange),
                 parse_grpc_timeout(exchange.request().get("grpc-timeout"))),
      reader_(call_context.options.max_message_bytes) {
  begin();
  expect_more(lacks_message());
}

void GrpcCall::received(std::string_view bytes) {
  const std::size_t received = bytes.size();
  reader_.reserve(has_request_permit() ? SIZE_MAX : call_context_.options.stream_window);
  std::string_view message;
  while (!is_over() && reader_.next(bytes, message)) {
    on_message_received();
    const std::size_t limit = call_context_.options.max_message_fields;
    if (message.size() > limit &&
        !rpc::has_at_most_fields(message, *rpc::descriptor_of(method_.path).input_type(), limit)) {
      fail({rpc::Code::kInvalidArgument,
            fmt::format("the request is malformed, or has more than {} fields; split it", limit)});
      return;
    }
    pass_message(message);
  }
  if (reader_.failed()) {
    fail(*reader_.failed());
    return;
  }
  on_body(received, reader_.expected());
  expect_more(reader_.is_within() || lacks_message());
}

void GrpcCall::ended() {
  if (reader_.is_within()) {
    fail({rpc::Code::kInternal, "the request ended within a message"});
    return;
  }
  pass_end();
}

void GrpcCall::put_message(rpc::Message message) {
  if (!responded_) {
    responded_ = true;
    exchange_.respond(200, grpc_head());
  }
  exchange_.write(rpc::Message{grpc_prefix(message.bytes.size())});
  exchange_.write(std::move(message));
}

// The call lives until the client has read its end, but an incomplete request has lost its permit.
void GrpcCall::put_end(const rpc::Status& status) {
  if (reader_.is_within()) {
    reader_.clear();
  }
  if (responded_) {
    exchange_.finish(trailers_of(status));
  } else {
    answer_with(exchange_, status);
  }
}

}  // namespace quorate::http
