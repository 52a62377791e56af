// Fixtures for the tests of this folder: a service with a few methods, a client's connection in
// memory, and a clock that the test controls.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>
#include <nghttp2/nghttp2.h>

#include "server/grpc/typed_handlers.h"
#include "server/http/grpc_frame.h"
#include "server/http/grpc_headers.h"
#include "server/http/http1_session.h"
#include "server/http/http2_session.h"
#include "server/http/http_router.h"
#include "server/http/json_gateway.h"
#include "server/proto/kv.pb.h"
#include "server/proto/lease.pb.h"
#include "server/proto/watch.pb.h"

namespace quorate::http::testing {

namespace pb = etcdserverpb;

// Size of the response for the key `big`. The service sends it when the client has room.
inline constexpr std::size_t kLarge = 100'000;

// Calls and values that the handlers record for the tests.
struct Seen {
  std::vector<rpc::Reply> held;     // unanswered calls with the key `hold`
  std::vector<rpc::Reply> streams;  // all calls with streams
  rpc::Metadata metadata;
  int half_closed = 0;
  int pages = 0;
  int grants = 0;
  rpc::Call* last_call = nullptr;
  std::optional<rpc::Status> authentication = rpc::Status{};  // of further calls
};

// Answers each keepalive with its id; id 0 ends the call.
class EchoStream final
    : public rpc::StreamHandler<pb::LeaseKeepAliveRequest, pb::LeaseKeepAliveResponse> {
 public:
  EchoStream(rpc::Call& call, Seen& seen) : StreamHandler(call), seen_(seen) {
    seen_.streams.push_back(call.reply());
  }
  void on_request(const pb::LeaseKeepAliveRequest& request) override {
    if (request.id() == 0) {
      call().finish({rpc::Code::kNotFound, "no lease 0"});
      return;
    }
    pb::LeaseKeepAliveResponse response;
    response.set_id(request.id());
    send(response);
  }
  void on_half_close() override {
    ++seen_.half_closed;
    call().finish({});
  }

 private:
  Seen& seen_;
};

// Sends `start_revision` events of 10 kB without a pause. For the key `paced`, the call stays open.
class EventStream final : public rpc::StreamHandler<pb::WatchRequest, pb::WatchResponse> {
 public:
  EventStream(rpc::Call& call, Seen& seen) : StreamHandler(call) {
    seen.streams.push_back(call.reply());
  }
  void on_request(const pb::WatchRequest& request) override {
    const bool paced = request.create_request().key() == "paced";
    for (std::int64_t left = request.create_request().start_revision(); left > 0; --left) {
      send(event(left));
    }
    if (!paced) {
      call().finish({});
    }
  }

 private:
  static pb::WatchResponse event(std::int64_t revision) {
    pb::WatchResponse event;
    event.mutable_header()->set_revision(revision);
    event.add_events()->mutable_kv()->set_value(std::string(10'000, 'v'));
    return event;
  }
};

// A mailbox that keeps its tasks until the test calls deliver().
class Postbox final : public rpc::ReplyMailbox {
 public:
  using ReplyMailbox::ReplyMailbox;
  void put(rpc::ReplyTask task) override { tasks_.push_back(std::move(task)); }
  void deliver() {
    for (rpc::ReplyTask& task : std::exchange(tasks_, {})) {
      rpc::deliver(std::move(task));
    }
  }

 private:
  std::vector<rpc::ReplyTask> tasks_;
};

// Everything that a session needs, without an actor: options, timers, a clock and the service.
class World {
 public:
  explicit World(HttpOptions options = {}, const rpc::MessageLimits& limits = {})
      : options_(std::move(options)),
        mailbox_(std::make_shared<Postbox>(std::make_shared<rpc::MessageMemory>(limits))) {}

  Seen seen;

  void pass(Duration time) {
    now_ += time;
    wheel_.run(now_);
    wheel_.run(now_ + Duration{8192});
  }
  // From now on, long work waits in `background` until the test runs it.
  void use_background(std::vector<std::function<void()>>& background) {
    call_context_.run_in_background = [&background](std::function<void()> work) {
      background.push_back(std::move(work));
    };
  }
  void deliver() { mailbox_->deliver(); }
  [[nodiscard]] rpc::MessageMemory& memory() { return mailbox_->memory(); }
  [[nodiscard]] SessionContext& context() { return context_; }
  [[nodiscard]] const HttpOptions& options() const { return options_; }
  [[nodiscard]] const rpc::Router& router() const { return router_; }

 private:
  const rpc::Router& fill() {
    router_.add(rpc::unary<pb::RangeRequest, pb::RangeResponse>(
        "/etcdserverpb.KV/Range", [this](rpc::Call& call, const pb::RangeRequest& request,
                                         const auto& answer) { range(call, request, answer); }));
    router_.add(rpc::unary<pb::LeaseGrantRequest, pb::LeaseGrantResponse>(
        "/etcdserverpb.Lease/LeaseGrant", [this](rpc::Call&, const auto&, const auto& answer) {
          ++seen.grants;
          answer(pb::LeaseGrantResponse{});
        }));
    router_.add({"/etcdserverpb.Lease/LeaseKeepAlive",
                 [this](rpc::Call& call) { return std::make_unique<EchoStream>(call, seen); }});
    router_.add({"/etcdserverpb.Watch/Watch",
                 [this](rpc::Call& call) { return std::make_unique<EventStream>(call, seen); }});
    router_.intercept([this](const rpc::Method& method) {
      return [this, method](rpc::Call& call) {
        seen.last_call = &call;
        call.set_authentication(seen.authentication);
        return method.begin(call);
      };
    });
    router_.add_page("/health", [this](const rpc::PageRequest& request, const rpc::Reply& reply) {
      ++seen.pages;
      reply.send_page({200, "text/plain; charset=utf-8", "well " + request.query});
    });
    router_.add_page("/metrics", [](const rpc::PageRequest& /*request*/, const rpc::Reply& reply) {
      reply.send_page({200, "text/plain; version=0.0.4; charset=utf-8", "a 1\n"});
    });
    return router_;
  }
  static pb::RangeResponse large_response() {
    pb::RangeResponse response;
    response.add_kvs()->set_value(std::string(kLarge, 'v'));
    return response;
  }
  void range(rpc::Call& call, const pb::RangeRequest& request,
             const rpc::TypedReply<pb::RangeResponse>& answer) {
    seen.metadata = call.metadata();
    if (request.key() == "big") {
      if (answer.untyped().has_room()) {
        answer(large_response());
      } else {
        answer.untyped().when_room(
            [this, &call, request, answer] { range(call, request, answer); });
      }
    } else if (request.key() == "hold") {
      seen.held.push_back(call.reply());
    } else if (request.key() == "fail") {
      answer({rpc::Code::kFailedPrecondition, "100% wrong\n"});
    } else {
      pb::RangeResponse response;
      response.set_count(static_cast<std::int64_t>(request.key().size()));
      answer(response);
    }
  }

  HttpOptions options_;
  env::TimerWheel wheel_;
  Instant now_ = instant(1'000'000'000);
  rpc::Router router_;
  Gateway gateway_{fill()};
  std::shared_ptr<Postbox> mailbox_;
  CallContext call_context_{options_, wheel_, [this] { return now_; }, mailbox_};
  HttpRouter router_for_http_{router_, gateway_, call_context_, HttpRouter::Serves::kEverything,
                              false};
  SessionContext context_{options_, router_for_http_, wheel_, call_context_.now, memory()};
};

// The client's side of a connection. give() passes bytes to the session in pieces of at most
// `piece` bytes. collect() returns the session's output.
template <class Spoken>
class Client : public SessionOwner {
 public:
  explicit Client(World& world, std::size_t piece = SIZE_MAX)
      : world_(world), piece_(piece), session_(world.context(), *this) {}

  std::string collect() {
    world_.deliver();
    std::string all;
    for (std::string_view part = session_.produce(); !part.empty(); part = session_.produce()) {
      all += part;
    }
    return all;
  }
  void give(std::string_view bytes) {
    while (!bytes.empty()) {
      const std::string part{bytes.substr(0, piece_)};
      bytes.remove_prefix(part.size());
      session_.receive(part);
    }
  }
  [[nodiscard]] Spoken& session() { return session_; }
  // Each request receives a copy of this ticket.
  rpc::RequestTicket ticket =
      std::make_shared<rpc::PendingRequest>(std::make_shared<std::atomic<std::size_t>>(), 1);
  bool is_cut = false;
  bool reads_slowly = false;
  bool is_authenticated = false;
  bool has_waiting_input = false;
  bool is_greeted = false;
  bool is_wanted = true;

 private:
  rpc::RequestTicket admit_request(std::size_t /*bytes*/, RequestKind /*kind*/) override {
    return ticket;
  }
  void has_output() override {}
  void confirm_protocol() override { is_greeted = true; }
  void on_authenticated() override { is_authenticated = true; }
  void cut_off(rpc::CutOff /*why*/) override { is_cut = true; }
  [[nodiscard]] bool is_input_waiting() const override { return has_waiting_input; }
  [[nodiscard]] rpc::MemoryOwner memory_owner() const override { return {1, 1}; }
  bool client_is_reading() override { return reads_slowly; }
  void want(bool more) override { is_wanted = more; }
  [[nodiscard]] std::string peer() const override { return "a test"; }
  [[nodiscard]] std::string user() const override { return "ann"; }

  World& world_;
  std::size_t piece_;
  Spoken session_;
};

// The data that a client received on one HTTP/2 stream.
struct Heard {
  std::map<std::string, std::string> fields;  // headers and trailers
  std::string body;
  bool ended = false;
  bool closed = false;
  std::uint32_t error = 0;

  [[nodiscard]] std::vector<std::string> messages() const {
    std::vector<std::string> found;
    GrpcReader reader{SIZE_MAX};
    std::string_view left = body;
    std::string_view message;
    while (reader.next(left, message)) {
      found.emplace_back(message);
    }
    return found;
  }
  [[nodiscard]] std::string status() const {
    const auto found = fields.find("grpc-status");
    return found == fields.end() ? "none" : found->second;
  }
};

// An HTTP/2 client based on nghttp2, so that the server is not only tested against itself. The test
// sets the flow-control window.
class Http2Client {
 public:
  explicit Http2Client(World& world, std::size_t piece = SIZE_MAX,
                       std::uint32_t window = 1U << 20U);
  ~Http2Client() { nghttp2_session_del(handle_); }
  Http2Client(const Http2Client&) = delete;
  Http2Client& operator=(const Http2Client&) = delete;

  // Starts a gRPC call with these messages. If `all` is true, no more messages will follow.
  std::int32_t call(const std::string& path, const std::vector<std::string>& messages,
                    const Headers& more = {}, bool all = true);
  std::int32_t request(const Headers& head, const std::string& body, bool all);
  void say(std::int32_t id, const std::string& bytes, bool all);
  void cancel(std::int32_t id);
  void ping();
  // Sends all output of the client, and reads nothing. Returns false if there was no output.
  bool speak();
  // Transfers data in both directions until neither side has any output.
  void exchange();
  // Consumes the data that was received while `reads` was false. This opens the flow-control
  // windows.
  void consume();

  Heard& heard(std::int32_t id) { return heard_[id]; }
  Client<Http2Session>& server() { return server_; }
  [[nodiscard]] nghttp2_session* handle() { return handle_; }

  bool reads = true;
  std::vector<std::pair<std::int32_t, std::uint32_t>> goaways;  // last accepted stream, error code
  std::string goaway_text;

 private:
  struct Body {
    std::string left;
    bool all = false;
  };
  static ssize_t read_body(nghttp2_session* session, std::int32_t id, std::uint8_t* buffer,
                           std::size_t length, std::uint32_t* flags, nghttp2_data_source* source,
                           void* user);

  Client<Http2Session> server_;
  nghttp2_session* handle_ = nullptr;
  std::map<std::int32_t, Heard> heard_;
  std::map<std::int32_t, Body> bodies_;
  std::map<std::int32_t, std::size_t> unread_;
};

inline std::string framed(std::string_view message) {
  return std::string{grpc_prefix(message.size()).text()}.append(message);
}
inline std::string range_of(const std::string& key) {
  pb::RangeRequest request;
  request.set_key(key);
  return request.SerializeAsString();
}
inline std::string lease_of(std::int64_t id) {
  pb::LeaseKeepAliveRequest request;
  request.set_id(id);
  return request.SerializeAsString();
}
inline std::string watch_of(const std::string& key, std::int64_t count) {
  pb::WatchRequest request;
  request.mutable_create_request()->set_key(key);
  request.mutable_create_request()->set_start_revision(count);
  return request.SerializeAsString();
}

inline constexpr const char* kRange = "/etcdserverpb.KV/Range";
inline constexpr const char* kKeepAlive = "/etcdserverpb.Lease/LeaseKeepAlive";
inline constexpr const char* kWatch = "/etcdserverpb.Watch/Watch";

}  // namespace quorate::http::testing
