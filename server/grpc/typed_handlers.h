// Typed handlers: services use these to work with protobuf messages instead of bytes.
//
// A method without streams is a function of its request:
//
//     router.add(unary<PutRequest, PutResponse>(
//         "/etcdserverpb.KV/Put",
//         [](Call& call, const PutRequest& request, TypedReply<PutResponse> answer) {
//           propose(request, [answer](const Outcome& outcome) { answer(response_of(outcome)); });
//         }));
//
// A method with streams is a class derived from StreamHandler. Each call has its own object.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include <google/protobuf/message_lite.h>

#include "server/grpc/call.h"

namespace quorate::rpc {

// Encodes a message into a single allocation, which the socket's queue uses without a copy.
inline Bytes encode(const google::protobuf::MessageLite& message) {
  const std::size_t size = message.ByteSizeLong();
  BytesBuilder out{size};
  std::ignore = message.SerializeWithCachedSizesToArray(
      reinterpret_cast<std::uint8_t*>(out.extend(size).data()));
  return out.finish();
}

// Appends a message to `out`. Requires: `out` has room for it.
inline void append_encoded(const google::protobuf::MessageLite& message, BytesBuilder& out) {
  std::ignore = message.SerializeWithCachedSizesToArray(
      reinterpret_cast<std::uint8_t*>(out.extend(message.ByteSizeLong()).data()));
}

inline bool decode(std::string_view bytes, google::protobuf::MessageLite& into) {
  return into.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

// Decodes a request and drops its unknown fields. Parsed, they can take twenty times their size,
// which a waiting call would keep without counting it.
template <class Request>
bool decode_request(std::string_view bytes, Request& into) {
  if (!decode(bytes, into)) {
    return false;
  }
  if (!Request::GetReflection()->GetUnknownFields(into).empty()) {
    into.DiscardUnknownFields();
  }
  return true;
}

inline Status malformed_message() {
  return {Code::kInternal, "the message is not a valid request of this method"};
}

// Answers a call of a method without streams. Requires: called once, from any thread.
template <class Response>
class TypedReply {
 public:
  explicit TypedReply(Reply reply) : reply_(std::move(reply)) {}

  // Requires: the response is small (message_memory.h).
  void operator()(const Response& response) const {
    reply_.send(encode(response));
    reply_.finish({});
  }
  // Sends a response that may be large. It waits for its permit in memory, so its size and the
  // number of such calls must have other limits.
  void send_when_permitted(const Response& response) const {
    const Bytes message = encode(response);
    const auto send = [reply = reply_, message](Permit permit) {
      reply.send(message, std::move(permit));
      reply.finish({});
    };
    if (Permit permit; reply_.try_reserve(message.size(), permit)) {
      send(std::move(permit));
    } else {
      reply_.reserve(message.size(), send);
    }
  }
  void operator()(Status status) const { reply_.finish(std::move(status)); }
  [[nodiscard]] bool over() const { return reply_.over(); }
  [[nodiscard]] const Reply& untyped() const { return reply_; }

 private:
  Reply reply_;
};

template <class Request, class Response>
using Unary = std::function<void(Call&, const Request&, TypedReply<Response>)>;

template <class Request, class Response>
class UnaryHandler final : public Handler {
 public:
  UnaryHandler(Call& call, std::shared_ptr<const Unary<Request, Response>> body)
      : call_(call), body_(std::move(body)) {}

  void on_message(std::string_view bytes) override {
    Request request;
    if (!decode_request(bytes, request)) {
      call_.finish(malformed_message());
      return;
    }
    (*body_)(call_, request, TypedReply<Response>{call_.reply()});
  }

 private:
  Call& call_;
  std::shared_ptr<const Unary<Request, Response>> body_;
};

template <class Request, class Response>
Method unary(std::string_view path, Unary<Request, Response> body) {
  auto shared = std::make_shared<const Unary<Request, Response>>(std::move(body));
  return {path, [shared](Call& call) -> std::unique_ptr<Handler> {
            return std::make_unique<UnaryHandler<Request, Response>>(call, shared);
          }};
}

// The base class for methods with streams. The call exists as long as the handler.
template <class Request, class Response>
class StreamHandler : public Handler {
 public:
  explicit StreamHandler(Call& call) : call_(call) {}

  void on_message(std::string_view bytes) final {
    Request request;
    if (decode_request(bytes, request)) {
      on_request(request);
    } else {
      call_.finish(malformed_message());
    }
  }

 protected:
  virtual void on_request(const Request& request) = 0;

  void send(const Response& response) { call_.send(encode(response)); }
  [[nodiscard]] Call& call() { return call_; }

 private:
  Call& call_;
};

}  // namespace quorate::rpc
