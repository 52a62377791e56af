#include "server/http/json_gateway.h"

#include <algorithm>
#include <array>
#include <deque>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "server/grpc/typed_handlers.h"
#include "server/http/grpc_headers.h"
#include "server/http/http1_session.h"

namespace quorate::http {
namespace {

constexpr std::array<int, 17> kWebStatuses{200, 408, 500, 400, 504, 404, 409, 403, 429,
                                           400, 409, 400, 501, 500, 503, 500, 401};

// Returns the maximum length of a request message as JSON. Large messages consist mostly of base64,
// which adds a third. The messages of a client stream are small, and are parsed on the event loop.
std::size_t text_limit(const rpc::Method& method, const HttpOptions& options) {
  constexpr std::size_t kMaxInStream = std::size_t{256} << 10U;
  const std::size_t limit = options.max_message_bytes + options.max_message_bytes / 2;
  return method.client_streams ? std::min(limit, kMaxInStream) : limit;
}

rpc::Status larger_than(std::size_t limit) {
  return {rpc::Code::kResourceExhausted,
          fmt::format("the message is larger than the limit of {} bytes", limit)};
}

// Converts a request to protobuf's encoding. Returns the message or an error status.
rpc::ReplyPart encode_request(std::string_view json, const Route& route,
                              const HttpOptions& options) {
  const std::unique_ptr<google::protobuf::Message> message{route.request->New()};
  if (const auto parsed = parse_json(json, *message, options.max_message_fields); !parsed) {
    return rpc::Status{rpc::Code::kInvalidArgument, parsed.error().message};
  }
  Bytes encoded = rpc::encode(*message);
  if (encoded.size() > options.max_message_bytes) {
    return larger_than(options.max_message_bytes);
  }
  return rpc::Message{std::move(encoded)};
}

// Returns the line that reports an error at the end of a stream.
std::string stream_error_json(int web_status, const rpc::Status& status) {
  return fmt::format(
      R"({{"error":{{"grpc_code":{},"http_code":{},"message":{},"http_status":{}}}}})"
      "\n",
      static_cast<int>(status.code), web_status, json_quoted(status.message),
      json_quoted(reason_of(web_status)));
}

// Another actor converts requests and responses above this size, so that they do not delay other
// calls.
constexpr std::size_t kLong = std::size_t{16} << 10U;

std::size_t message_size(const rpc::ReplyPart& part) {
  const auto* const message = std::get_if<rpc::Message>(&part);
  return message != nullptr ? message->bytes.size() : 0;
}

bool is_shared(const rpc::Message& message) {
  return message.permit && message.bytes.size() >= kLong;
}

// Converts a response to JSON. The watchers of a long event share one conversion and its permit.
Bytes json_of(const rpc::Message& message, const Route& route) {
  const auto convert = [&] {
    const std::string json = print_json(message.bytes.text(), *route.response);
    return Bytes::copy_of(route.method->server_streams ? fmt::format("{{\"result\":{}}}\n", json)
                                                       : json);
  };
  return is_shared(message) ? message.permit->json_of(message.bytes, convert) : convert();
}

}  // namespace

// Lets another actor parse the request of a method without a client stream, and passes it to the
// call.
class GatewayCall::LongRequest final : private rpc::ReplyReceiver {
 public:
  LongRequest(GatewayCall& call, std::string text, rpc::RequestTicket ticket) : call_(call) {
    result_->receiver = this;
    const CallContext& context = call.call_context_;
    context.run_in_background([&context, &route = call.route_, text = std::move(text),
                               result = result_, ticket = std::move(ticket)] {
      if (!result->over.load(std::memory_order_relaxed)) {
        rpc::ReplyPart parsed = encode_request(text, route, context.options);
        if (const auto* message = std::get_if<rpc::Message>(&parsed)) {
          result->add_waiting(*message);
        }
        context.mailbox->put({result, std::move(parsed)});
      }
    });
  }
  ~LongRequest() override { result_->end(); }

 private:
  void on_reply(rpc::ReplyPart parsed) override {
    call_.pass_parsed(parsed);
    call_.pass_end();
  }

  GatewayCall& call_;
  const std::shared_ptr<rpc::ReplyChannel> result_ = std::make_shared<rpc::ReplyChannel>();
};

// Keeps the parts of an answer in order while another actor converts the first one to JSON. The
// waiting messages count as unsent, so that their sender pauses.
class GatewayCall::ConversionQueue final : private rpc::ReplyReceiver {
 public:
  explicit ConversionQueue(GatewayCall& call) : call_(call) { results_->receiver = this; }
  ~ConversionQueue() override {
    results_->end();
    while (!parts_.empty()) {
      pop();
    }
  }

  void push(rpc::ReplyPart part) {
    if (const auto* message = std::get_if<rpc::Message>(&part)) {
      if (small_bytes_ >= call_.call_context_.options.max_connection_memory / 4) {
        call_.fail({rpc::Code::kResourceExhausted,
                    "too many responses wait for their conversion to JSON; use gRPC"});
        return;
      }
      small_bytes_ += message->permit ? 0 : message->bytes.size();
      call_.channel().add_waiting(*message);
    }
    parts_.push_back(std::move(part));
    if (parts_.size() == 1) {
      pass_parts();
    }
  }

 private:
  rpc::ReplyPart pop() {
    rpc::ReplyPart part = std::move(parts_.front());
    parts_.pop_front();
    if (const auto* message = std::get_if<rpc::Message>(&part)) {
      small_bytes_ -= message->permit ? 0 : message->bytes.size();
      call_.channel().remove_waiting(*message);
    }
    return part;
  }

  // Passes the parts to the call up to the next long message, and begins to convert this message.
  // A call that is over drops all parts.
  void pass_parts() {
    while (!parts_.empty() && (call_.is_over() || message_size(parts_.front()) < kLong)) {
      call_.ServerCall::on_reply(pop());
    }
    if (parts_.empty()) {
      return;
    }
    call_.call_context_.run_in_background([reply = call_.reply().with_channel(results_),
                                           message = std::get<rpc::Message>(parts_.front()),
                                           &route = call_.route_] {
      if (!reply.over()) {
        reply.send(json_of(message, route));
      }
    });
  }

  void on_reply(rpc::ReplyPart text) override {
    call_.converted_ = std::get<rpc::Message>(std::move(text)).bytes;
    call_.ServerCall::on_reply(pop());
    call_.converted_.reset();
    pass_parts();
  }

  GatewayCall& call_;
  const std::shared_ptr<rpc::ReplyChannel> results_ = std::make_shared<rpc::ReplyChannel>();
  std::deque<rpc::ReplyPart> parts_;
  std::size_t small_bytes_ = 0;  // of the messages without a permit
};

int web_status_of(rpc::Code code) { return kWebStatuses.at(static_cast<std::size_t>(code)); }

std::string error_json(const rpc::Status& status) {
  const std::string text = json_quoted(status.message);
  return fmt::format(R"({{"error":{},"message":{},"code":{}}})", text, text,
                     static_cast<int>(status.code));
}

void add_cors(Headers& fields, const HttpOptions& options, const Headers& request) {
  const auto allows = [&](std::string_view origin) {
    return std::ranges::contains(options.allow_origins, origin);
  };
  const std::string_view origin = allows("*") ? "*" : request.get("origin");
  if (!origin.empty() && allows(origin)) {
    fields.add("access-control-allow-headers", "accept, content-type, authorization");
    fields.add("access-control-allow-methods", "POST, GET, OPTIONS, PUT, DELETE");
    fields.add("access-control-allow-origin", origin);
  }
}

GatewayCall::GatewayCall(const CallContext& call_context, Exchange& exchange, const Route& route)
    : ServerCall(call_context, exchange, *route.method, metadata_of_json(exchange.request()),
                 parse_gateway_timeout(exchange.request().get("grpc-timeout"))),
      route_(route),
      splitter_(text_limit(method_, call_context.options)) {
  channel().max_message_bytes =
      std::min(channel().max_message_bytes, call_context.options.max_json_answer_bytes);
  begin();
  expect_more(lacks_message());
}

GatewayCall::~GatewayCall() = default;

// ---- From the client

void GatewayCall::received(std::string_view bytes) {
  if (is_over()) {
    return;
  }
  splitter_.add(bytes);
  take_objects();
  on_body(bytes.size(), expected_bytes());
  expect_more(splitter_.is_within() || awaits_object());
}

// Returns the size that an incomplete object may reach, or 0 while it may still be small. The
// length of the body says nothing about one message of a stream.
std::size_t GatewayCall::expected_bytes() const {
  if (!splitter_.is_within()) {
    return 0;
  }
  const auto length = parse_integer<std::size_t>(exchange_.request().get("content-length"));
  if ((!length || method_.client_streams) && splitter_.buffered() < kLong) {
    return 0;
  }
  const std::size_t limit = text_limit(method_, call_context_.options);
  return std::min(length.value_or(limit), limit);
}

void GatewayCall::ended() {
  if (is_over() || long_request_) {
    return;
  }
  if (splitter_.is_within()) {
    refuse({rpc::Code::kInvalidArgument, "the request body ended within a JSON object"});
    return;
  }
  if (lacks_message()) {
    parse_object("{}");
  }
  pass_end();
}

// Passes the received objects to the handler. A method without a client stream takes the first
// object and ignores the rest.
void GatewayCall::take_objects() {
  while (!is_over() && (method_.client_streams || awaits_object())) {
    auto object = splitter_.next();
    if (!object) {
      break;
    }
    on_message_received();
    parse_object(std::move(*object));
  }
  if (!method_.client_streams && !awaits_object()) {
    splitter_.clear();
  }
  if (splitter_.is_too_long()) {
    refuse(larger_than(std::min(call_context_.options.max_message_bytes,
                                text_limit(method_, call_context_.options))));
  } else if (splitter_.is_garbled()) {
    refuse({rpc::Code::kInvalidArgument, "the request body is not a JSON object"});
  }
}

void GatewayCall::parse_object(std::string text) {
  if (method_.client_streams || text.size() < kLong || !call_context_.run_in_background) {
    pass_parsed(encode_request(text, route_, call_context_.options));
    return;
  }
  if (rpc::RequestTicket ticket = admit(text.size(), RequestKind::kOther)) {
    long_request_ = std::make_unique<LongRequest>(*this, std::move(text), std::move(ticket));
  }
}

void GatewayCall::pass_parsed(const rpc::ReplyPart& parsed) {
  if (const auto* message = std::get_if<rpc::Message>(&parsed)) {
    pass_message(message->bytes.text());
  } else {
    refuse(std::get<rpc::Status>(parsed));
  }
}

void GatewayCall::refuse(const rpc::Status& status) {
  is_refused_ = true;
  fail(status);
}

// ---- To the client

Headers GatewayCall::head() const {
  Headers fields{{"content-type", "application/json"},
                 {"grpc-metadata-content-type", "application/grpc"}};
  add_cors(fields, call_context_.options, exchange_.request());
  return fields;
}

void GatewayCall::on_reply(rpc::ReplyPart part) {
  if (message_size(part) > channel().max_message_bytes) {
    part = rpc::answer_too_large(channel().max_message_bytes);
  }
  if (!conversions_ && message_size(part) >= kLong && call_context_.run_in_background) {
    conversions_ = std::make_unique<ConversionQueue>(*this);
  }
  if (conversions_) {
    conversions_->push(std::move(part));
  } else {
    ServerCall::on_reply(std::move(part));
  }
}

void GatewayCall::put_message(rpc::Message message) {
  // A call's own copy of a short message counts as a buffer of its connection.
  const rpc::Message json{converted_ ? *converted_ : json_of(message, route_),
                          is_shared(message) ? message.permit : nullptr};
  if (!method_.server_streams) {
    result_ = json;
    return;
  }
  if (!std::exchange(responded_, true)) {
    exchange_.respond(200, head());
  }
  exchange_.write(json);
}

void GatewayCall::put_end(const rpc::Status& status) {
  if (splitter_.is_within()) {  // the incomplete request has lost its permit
    splitter_.clear();
  }
  const int web_status = web_status_of(status.code);
  rpc::Message result = std::move(result_);  // the call lives on until its client has read an error
  if (responded_) {
    if (!status.ok()) {
      exchange_.write(rpc::Message{Bytes::copy_of(stream_error_json(web_status, status))});
    }
    exchange_.finish({});
  } else if (status.ok()) {
    answer(200, std::move(result));
  } else if (method_.server_streams && !is_refused_) {
    answer(web_status, rpc::Message{Bytes::copy_of(stream_error_json(web_status, status))});
  } else {
    answer(web_status, rpc::Message{Bytes::copy_of(error_json(status))});
  }
}

void GatewayCall::answer(int web_status, rpc::Message body) {
  Headers fields = head();
  fields.add("content-length", std::to_string(body.bytes.size()));
  exchange_.respond(web_status, fields);
  exchange_.write(std::move(body));
  exchange_.finish({});
}

}  // namespace quorate::http
