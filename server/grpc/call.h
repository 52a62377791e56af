// Call: one remote procedure call, as gRPC over HTTP/2 or as JSON over HTTP/1.1 or HTTP/2.
//
// A call belongs to the actor of its connection. The transport creates the method's Handler with
// Method::begin and passes the client's messages to it. It destroys the handler when the call is
// over: after finish(), when the client cancels, when the deadline passes, or when the connection
// is lost.
//
// Messages are byte strings in protobuf's encoding. typed_handlers.h converts them to message
// types.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "quorate/raft/bytes.h"
#include "server/grpc/async_reply.h"
#include "server/grpc/method_table.h"
#include "server/grpc/status.h"

namespace quorate::rpc {

// The request headers that services need. All other headers are dropped.
struct Metadata {
  std::string token = {};     // the header `token`, or else `authorization`
  std::string user = {};      // the user in the client's certificate; ignored if there is a token
  bool needs_leader = false;  // `hasleader: true`: end the stream when this member has no leader
  std::string client_version = {};  // the header `client-api-version`
};

class Call {
 public:
  Call() = default;
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;
  virtual ~Call() = default;

  [[nodiscard]] virtual const Metadata& metadata() const = 0;
  // Returns the client's address, for log and error messages.
  [[nodiscard]] virtual std::string peer() const = 0;
  // Returns a copyable object with which any thread can answer the call.
  [[nodiscard]] virtual Reply reply() = 0;

  // ---- Only from the call's actor

  // Sends the next small message. It is buffered until the client's flow-control window has room.
  virtual void send(const Bytes& message) = 0;
  // Ends the call. The handler receives nothing more, and is destroyed soon afterwards.
  virtual void finish(const Status& status) = 0;
  // Calls the function when the call ends, for whatever reason. The handler still exists then.
  virtual void on_end(std::function<void(Code)> callback) = 0;

  // ---- For the limits of the client port

  // Reports whether the caller is authenticated: OK, the error for the client, or nullopt while the
  // member doesn't know yet. Only an authenticated caller gets memory for a large request. If this
  // isn't called during Method::begin, the method needs no authentication.
  virtual void set_authentication(const std::optional<Status>& /*status*/) {}
  // Removes the current request from the write queue, because it has turned out to be a read. This
  // affects only later results of reply(). Returns false and ends the call if too many reads are
  // pending.
  [[nodiscard]] virtual bool readmit_as_read() { return true; }
};

class Handler {
 public:
  Handler() = default;
  Handler(const Handler&) = delete;
  Handler& operator=(const Handler&) = delete;
  virtual ~Handler() = default;

  // Handles one message of the client. `bytes` are valid only during this function. A method
  // without a client stream receives exactly one message.
  virtual void on_message(std::string_view bytes) = 0;
  // Called after the client has sent its last message. The client can still receive messages.
  virtual void on_half_close() {}
};

// Counters of one method since the server started. The actors that serve calls update them, and the
// metrics page reads them.
struct MethodCounts {
  using AtomicCount = std::atomic<std::uint64_t>;

  static void add(AtomicCount& to, std::uint64_t more) {
    to.fetch_add(more, std::memory_order_relaxed);
  }
  void ended(Code code) { add(handled.at(static_cast<std::size_t>(code)), 1); }

  AtomicCount started{0};
  std::array<AtomicCount, kCodes> handled{};  // by status code
  AtomicCount messages_received{0};
  AtomicCount messages_sent{0};
  AtomicCount bytes_received{0};
  AtomicCount bytes_sent{0};
  // Called with the duration and the code of each call that has ended. Requires: added before the
  // first call starts.
  std::vector<std::function<void(Duration, Code)>> observers;
  // Called when the server ends a call with an error. Requires: set before the first call starts.
  std::function<void(const Call&, const Status&)> on_failure;
};

// A method consists of its row in the table, and of the function that creates its handlers.
struct Method : MethodRow {
  using Begin = std::function<std::unique_ptr<Handler>(Call&)>;

  // Requires: method_table.cc and a .proto file describe the method.
  Method(std::string_view method_path, Begin begin_call);
  [[nodiscard]] bool has_streams() const { return client_streams || server_streams; }
  // Returns a name such as `KV/Range`.
  [[nodiscard]] std::string_view name() const { return path.substr(path.find('.') + 1); }

  bool client_streams;
  bool server_streams;
  Begin begin;
  // Router::intercept() copies methods. All copies share these counters.
  std::shared_ptr<MethodCounts> counts = std::make_shared<MethodCounts>();
};

// A web request that is not a call, such as GET /health?serializable=true.
struct PageRequest {
  std::string path;
  std::string query;
};
using PageHandler = std::function<void(const PageRequest&, const Reply&)>;

}  // namespace quorate::rpc
