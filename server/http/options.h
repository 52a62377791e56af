// The limits of the client port and their defaults. docs/internals/http.md describes what happens
// when a limit is exceeded.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/time.h"
#include "server/grpc/cut_off.h"
#include "server/grpc/status.h"

namespace quorate::http {

struct HttpOptions {
  // ---- Connections
  std::size_t max_connections = 20'000;
  // The maximum number of connections to ports that serve only web pages. This limit is separate,
  // so that clients cannot block health checks.
  std::size_t max_page_connections = 256;
  // The memory for the buffers, small messages and pending reads of all authenticated connections.
  // Unauthenticated connections get another third (fair_shares.h). Larger messages have permits
  // (server/grpc/message_memory.h).
  std::size_t max_connection_memory = std::size_t{768} << 20U;
  // Time within which a request head must be complete. For the first head, this time starts with
  // the connection. For later heads, it starts with their first byte.
  Duration header_deadline = std::chrono::seconds{10};
  // Time after which an HTTP/1.1 connection without a request is closed.
  Duration idle_deadline = std::chrono::minutes{5};
  // An incomplete request body or message fails if no new data arrives for this time.
  Duration body_deadline = std::chrono::minutes{1};
  // Time for running calls to finish at shutdown.
  Duration drain_deadline = std::chrono::seconds{5};
  // If a socket has this many unsent bytes, the connection takes no more data from its streams.
  std::size_t max_unsent = std::size_t{256} << 10U;

  // ---- Requests
  std::size_t max_header_bytes = std::size_t{64} << 10U;
  // The largest request message, also if it arrives as JSON. As in etcd, this is the request limit
  // of 1.5 MiB plus 512 KiB for overhead.
  std::size_t max_message_bytes = std::size_t{2} << 20U;
  // The most fields in a request message, including nested ones and the elements of lists. A field
  // of two bytes can need a hundred times as much memory when it is parsed.
  std::size_t max_message_fields = 65'536;
  // If the pending requests of a connection reach the first size, its input waits. At the second
  // size, its requests are refused. Both leave room for others in the queues of the runtime.
  std::size_t pause_at_pending_bytes = std::size_t{16} << 20U;
  std::size_t max_pending_bytes = std::size_t{48} << 20U;
  // If this many writes keep waiting, further ones are refused (write_queue.h).
  std::size_t max_queued_writes = 2'000;
  // The maximum size of the writes that the member is processing. Further writes wait.
  std::size_t max_write_bytes = std::size_t{64} << 20U;

  // ---- HTTP/2 streams
  //
  // The maximum number of concurrent streams of a connection. It is high because some clients open
  // a stream for each watch, and because a gRPC client that reaches it waits without an error.
  std::uint32_t max_streams = 10'000;
  // The number of streams that a client may reset before it has received any part of the response:
  // `reset_burst` without a pause, and then `resets_a_second` per second. The burst is large,
  // because clients may cancel all their calls when the server stalls.
  std::uint64_t reset_burst = 10'000;
  std::uint64_t resets_a_second = 200;
  // A client may send this much of a request before it has a permit.
  std::uint32_t stream_window = 65'535;
  // This window holds several times `max_queued_writes` ordinary writes. Otherwise, the excess
  // would wait in the client, where the server cannot refuse it.
  std::uint32_t connection_window = std::uint32_t{16} << 20U;

  // The largest response message. A call with a larger response fails.
  std::size_t max_answer_bytes = rpc::kMaxMessage;
  // The same for a call as JSON, measured before the conversion, which needs several times as much
  // memory.
  std::size_t max_json_answer_bytes = std::size_t{64} << 20U;

  // If this many HTTP/2 frames without a body are unsent, the server stops reading from the
  // connection.
  std::size_t max_waiting_frames = 10'000;

  // ---- Keepalive
  //
  // The shortest interval between a client's pings. A client that repeatedly pings sooner is
  // disconnected.
  Duration min_ping_interval = std::chrono::seconds{5};
  // If a client sends nothing for `keepalive_interval`, the server pings it. If the answer takes
  // longer than `keepalive_timeout`, the server closes the connection.
  Duration keepalive_interval = std::chrono::hours{2};
  Duration keepalive_timeout = std::chrono::seconds{20};

  // ---- JSON and web pages
  //
  // Whether the server accepts calls as JSON.
  bool json = true;
  // Other origins from which browsers may call the server (CORS). `*` allows all origins.
  std::vector<std::string> allow_origins;
  // Host names that JSON calls and pages without TLS may use; `*` permits all. This protects a
  // server in a private network from web pages whose host name points to it (DNS rebinding).
  std::vector<std::string> allowed_hosts;
  // Without `allowed_hosts`, only browsers are restricted: to these names, `localhost`, and IP
  // addresses.
  std::vector<std::string> advertised_hosts;

  // Receives the clients that the port cuts off. The server sets it.
  std::function<void(const std::string& client, rpc::CutOff why)> on_cut_off =
      [](const std::string& /*client*/, rpc::CutOff /*why*/) {};
};

}  // namespace quorate::http
