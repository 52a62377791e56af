#include "node/client_port.h"

#include <sys/resource.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "base/text.h"
#include "base/varint.h"
#include "env/notification.h"
#include "machine/session_codec.h"
#include "node/member_requests.h"
#include "node/node_implementation.h"
#include "node/runtime_options.h"
#include "transport/frame_stream.h"

namespace quorate {
namespace {

// While more bytes than this wait for a client to read them, the port sends it no large responses.
constexpr std::size_t kMaxUnread = std::size_t{64} << 20U;
constexpr std::size_t kMaxSmallResponse = 1024;
// An estimate of the memory that a running request needs in addition to its bytes.
constexpr std::size_t kRequestOverhead = 1024;

Outcome port_is_busy() {
  return refused(Refusal::kBusy, "the running requests of clients need too much memory");
}

// Returns the maximum number of connections. Half of the file descriptors remain for the log, the
// snapshots and the peers.
std::size_t max_callers(std::size_t max_clients) {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  return std::min<std::size_t>(files.rlim_cur / 2, max_clients);
}

// Returns the typed command or query in a request, or nullopt if it opens or closes a session.
Result<std::optional<std::string_view>> typed_command_of(const ClientRequest& request) {
  if (request.kind != ClientRequestKind::kCommand) {
    return std::optional{request.bytes};
  }
  const auto decoded = session::decode_command(request.bytes);
  QUORATE_RETURN_IF_ERROR(decoded);
  const auto* open = std::get_if<session::OpenSession>(&decoded.value());
  if (open != nullptr && std::cmp_greater(open->lifetime, kSessionLifetime.count())) {
    return invalid("the lifetime of a session must be at most " +
                   std::to_string(kSessionLifetime.count()) + " microseconds");
  }
  const auto* run = std::get_if<session::RunInSession>(&decoded.value());
  return run != nullptr ? std::optional{run->payload} : std::nullopt;
}

// Returns the entry for a command of a session. The client's identity precedes all bytes that the
// client has sent, so the client cannot choose it.
std::string entry_from_client(std::string_view client, std::string_view command) {
  std::string entry = detail::timed_head(detail::TimedKind::kFromClient);
  append_varint(entry, client.size());
  entry.append(client).append(command);
  return entry;
}

}  // namespace

// The connection of one client.
class ClientPort::Caller final : private net::FrameStream::Owner {
 public:
  Caller(ClientPort& port, std::uint64_t id, std::unique_ptr<env::Stream> stream)
      : port_(port), id_(id) {
    frames_.begin(std::move(stream));
    frames_.set_max_body(kMaxClientRequest);
  }

  // Sends a response. Many groups can produce large results faster than the connection carries
  // them. The client then has to repeat some requests, but keeps its connection.
  void respond(ClientResponse response) {
    QUORATE_ASSERT(running_ > 0);
    --running_;
    last_active_ = ++port_.activity_;
    if (!frames_.is_open()) {
      return;
    }
    const bool is_behind = frames_.unsent() > kMaxUnread;
    if (is_behind &&
        response.outcome.result.size() + response.outcome.detail.size() > kMaxSmallResponse) {
      response.outcome = unknown("the client has not read its earlier results yet");
    }
    const std::string body = encode_client_message(response);
    sent_while_behind_ = is_behind ? sent_while_behind_ + net::kFrameHead + body.size() : 0;
    frames_.send_frame(kClientResponseFrame, false, body);
    count_buffers();
  }
  // Returns the value that ClientPort::activity_ had when this connection was last active, or
  // UINT64_MAX while a request is running. The lower the value, the longer the idle time.
  [[nodiscard]] std::uint64_t idle_since() const {
    return running_ == 0 ? last_active_ : UINT64_MAX;
  }
  // Returns whether no request has arrived yet. Such a client may not even have a certificate.
  [[nodiscard]] bool is_new() const { return is_new_; }
  [[nodiscard]] Instant deadline() const { return deadline_; }
  [[nodiscard]] std::size_t buffered() const { return buffered_; }
  void close() {
    frames_.close();
    port_.buffered_bytes_ -= std::exchange(buffered_, 0);
    port_.closed_.push_back(id_);
    port_.actor_->wake();
  }

 private:
  void line_opened() override {}
  void line_drained() override { count_buffers(); }
  void line_lost(const Error& /*why*/) override { close(); }
  void line_corrupt(const Error& /*why*/) override { close(); }
  void line_received(net::Frame frame) override {
    const auto request = decode_client_message<ClientRequest>(frame, kClientRequestFrame);
    if (!request) {
      close();
      return;
    }
    if (is_new_) {
      name_ = frames_.user();
    }
    is_new_ = false;
    deadline_ = kNever;
    port_.serve(id_, name_, request.value(), ++running_);
  }
  void line_consumed() override {
    if (frames_.reserved() > 0 && deadline_ == kNever) {
      deadline_ = port_.env_.now() + port_.limits_.receive_timeout;
    }
    count_buffers();
  }
  // Updates the port's sum of all buffers, which may close this connection or others. The response
  // that exceeds kMaxUnread counts only up to it, so a result can have any size.
  void count_buffers() {
    QUORATE_ASSERT(port_.buffered_bytes_ >= buffered_);
    port_.buffered_bytes_ -= buffered_;
    buffered_ = frames_.reserved() + frames_.handshake_memory() +
                std::min(frames_.unsent(), kMaxUnread + sent_while_behind_);
    port_.buffered_bytes_ += buffered_;
    port_.limit_buffers();
  }

  ClientPort& port_;
  const std::uint64_t id_;
  net::FrameStream frames_{*this};
  std::uint64_t running_ = 0;
  std::uint64_t last_active_ = id_;
  bool is_new_ = true;
  std::string name_;  // ClientCall::client
  std::size_t buffered_ = 0;
  std::size_t sent_while_behind_ = 0;  // bytes, since the unread ones have exceeded kMaxUnread
  // When the current request must be complete, or kNever between two requests.
  Instant deadline_ = port_.env_.now() + port_.limits_.receive_timeout;
};

ClientPort::ClientPort(env::Env& env, NodeImplementation& node, const NodeOptions& options,
                       env::StreamLayer layer, const ClientPortLimits& limits)
    : env_(env),
      node_(node),
      limits_(limits),
      layer_(std::move(layer)),
      max_clients_(options.client_port.max_clients),
      clients_manage_members_(options.client_port.manage_members),
      authorize_(options.client_port.authorize) {}

ClientPort::~ClientPort() { end(); }

Result<std::unique_ptr<ClientPort>> ClientPort::open(env::Env& env, const NodeOptions& options,
                                                     NodeImplementation& node, NodeTls& tls,
                                                     const ClientPortLimits& limits) {
  if (options.client_port.address.empty()) {
    return std::unique_ptr<ClientPort>{};
  }
  if (!options.tls.certificate.empty() && options.client_port.tls.certificate.empty()) {
    return invalid("client_port.tls: empty, although `tls` is set; anyone could send commands");
  }
  if (options.client_port.authorize && options.client_port.tls.certificate.empty()) {
    return invalid(
        "client_port.authorize: set `client_port.tls` as well, because certificates identify the "
        "clients");
  }
  if (options.client_port.max_clients == 0) {
    return invalid(
        "client_port.max_clients: 0; leave `client_port.address` empty if the node has no clients");
  }
  const auto address = env::Address::parse(options.client_port.address);
  auto layer = tls.open("client_port.tls", options.client_port.tls, kClientProtocol);
  if (!address) {
    return invalid("client_port.address: " + address.error().message);
  }
  QUORATE_RETURN_IF_ERROR(layer);
  std::unique_ptr<ClientPort> port{
      new ClientPort{env, node, options, std::move(layer.value()), limits}};
  env::Awaited<Result<void>> listening{env};
  port->start_listening_ = [self = port.get(), done = listening.callback(), at = address.value()] {
    auto opened = self->actor_->listen(
        at, [self](std::unique_ptr<env::Stream> stream) { self->accept(std::move(stream)); });
    if (!opened) {
      done(invalid("client_port.address: " + opened.error().message));
      return;
    }
    self->listener_ = std::move(*opened);
    done(Result<void>{});
  };
  port->actor_ = env.start_actor("clients", [self = port.get()] { self->work(); });
  port->actor_->wake();
  QUORATE_RETURN_IF_ERROR(listening.take());
  return port;
}

void ClientPort::end() {
  if (actor_ != nullptr) {
    actor_->end([this] {
      listener_.reset();
      callers_.clear();
    });
  }
}

void ClientPort::accept(std::unique_ptr<env::Stream> stream) {
  QUORATE_ASSERT(env_.is_on_loop());
  if (is_serving_ && (callers_.size() < max_callers(max_clients_) || make_room())) {
    const std::uint64_t id = ++activity_;
    callers_[id] = std::make_unique<Caller>(*this, id, layer_.accept(std::move(stream)));
    actor_->wake();  // the next turn sets the alarm for the deadline
  }
}

// Closes the connection that has been idle for the longest time. Returns false if none is idle.
// Without this, connections of vanished or silent clients could occupy the port forever.
//
// If more than an eighth of the connections are new, closes the oldest new one instead, so that
// strangers cannot push out accepted clients. Below this share, new connections do not replace each
// other, so that they can complete their handshakes at a full port.
bool ClientPort::make_room() {
  const auto is_new = [](const auto& each) { return each.second->is_new(); };
  const auto idle_since = [](const auto& each) { return each.second->idle_since(); };
  const bool many_are_new =
      std::cmp_greater(std::ranges::count_if(callers_, is_new), callers_.size() / 8);
  const auto oldest = many_are_new ? std::ranges::find_if(callers_, is_new)
                                   : std::ranges::min_element(callers_, {}, idle_since);
  if (oldest == callers_.end() || oldest->second->idle_since() == UINT64_MAX) {
    return false;
  }
  oldest->second->close();
  callers_.erase(oldest);
  return true;
}

// Closes the connections with the largest buffers until the others fit into the limit. Among equal
// ones, closes the newest, so that clients that connect again cannot keep each other from
// finishing.
void ClientPort::limit_buffers() {
  while (buffered_bytes_ > limits_.buffered_bytes) {
    const auto largest = std::ranges::max_element(callers_, {}, [](const auto& each) {
      return std::pair{each.second->buffered(), each.first};
    });
    QUORATE_ASSERT(largest != callers_.end() && largest->second->buffered() > 0);
    largest->second->close();
  }
}

// Closes the connections whose deadline has passed. Checks them only ten times within the timeout,
// because there may be thousands.
void ClientPort::close_late_callers() {
  const Instant now = env_.now();
  if (now >= next_deadline_check_) {
    next_deadline_check_ = now + limits_.receive_timeout / 10;
    for (const auto& [id, caller] : callers_) {
      if (caller->deadline() <= now) {
        caller->close();
      }
    }
  }
  actor_->alarm(callers_.empty() ? kNever : next_deadline_check_);
}

void ClientPort::work() {
  QUORATE_ASSERT(env_.is_on_loop());
  if (start_listening_) {
    std::exchange(start_listening_, nullptr)();
  }
  std::vector<AddressedResponse> responses;
  responses_.take(responses);
  for (auto& [caller, response, cost, waiter] : responses) {
    QUORATE_ASSERT(running_bytes_ >= cost);
    running_bytes_ -= cost;
    if (waiter) {
      waits_.end(*waiter);
    }
    if (const auto found = callers_.find(caller); found != callers_.end()) {
      found->second->respond(std::move(response));
    }
  }
  close_late_callers();
  for (const std::uint64_t caller : std::exchange(closed_, {})) {
    callers_.erase(caller);
  }
}

// Returns a refusal unless the program permits the call. `name` describes the request.
std::optional<Outcome> ClientPort::refusal_for(const ClientCall& call,
                                               std::string_view name) const {
  if (!authorize_) {
    return std::nullopt;
  }
  const auto permitted =
      call_user_code("authorize()", [&] { return Result<bool>{authorize_(call)}; });
  if (permitted.value_or(false)) {
    return std::nullopt;
  }
  return refused(Refusal::kForbidden,
                 "the client \"" + std::string{call.client} + "\" may not send " +
                     std::string{name} + "; " +
                     (permitted ? "use a certificate that client_port.authorize permits"
                                : permitted.error().message));
}

// Returns a refusal if this program cannot execute a request, or if the client may not send it.
// Otherwise, sets `min_version`. Without this check, a client could put a command into the log that
// stops every member's state machine.
std::optional<Outcome> ClientPort::check_command(std::string_view client,
                                                 const ClientRequest& request,
                                                 std::uint32_t& min_version) const {
  const auto check = node_.command_check(request.group);
  if (check.decode == nullptr) {
    return refused(Refusal::kNotReady,
                   "this node has no typed state machine for " + describe(request.group));
  }
  const auto command = typed_command_of(request);
  if (!command) {
    return refused(Refusal::kInvalid, command.error().message);
  }
  if (!command->has_value()) {
    return std::nullopt;
  }
  std::optional<Outcome> refusal;
  const auto inspect = [&](const detail::DecodedCommand& decoded) {
    if (decoded.is_internal) {
      refusal =
          refused(Refusal::kForbidden,
                  std::string{decoded.name} + " is internal: only timers and members can send it");
    } else if (decoded.is_query && request.kind == ClientRequestKind::kCommand) {
      refusal = refused(Refusal::kInvalid, std::string{decoded.name} +
                                               " is a query, but was sent as a command; compile "
                                               "the client with the commands of the nodes");
    } else if (decoded.needed_version > min_version) {
      refusal = refused(Refusal::kInvalid, "the client does not declare the version that " +
                                               std::string{decoded.name} +
                                               " needs; compile it with the commands of the nodes");
    } else {
      refusal = refusal_for({client, request.group, decoded.value, decoded.type}, decoded.name);
    }
  };
  try {
    min_version = detail::ValueReader{**command}.next<std::uint32_t>();
    if (min_version > check.version) {
      return refused(Refusal::kNeedsUpgrade,
                     "the command needs version " + std::to_string(min_version) + ", but " +
                         node_label(node_.id()) + " has version " + std::to_string(check.version) +
                         "; run the new version on all members");
    }
    check.decode(**command, inspect);
  } catch (const std::exception& error) {
    return refused(Refusal::kInvalid,
                   std::string{"the node cannot decode the command: "} + error.what());
  }
  return refusal;
}

// Starts a request. `running` is the number of running requests of its connection, including it.
void ClientPort::serve(std::uint64_t caller, std::string_view client, const ClientRequest& request,
                       std::uint64_t running) {
  const bool is_wait = request.kind == ClientRequestKind::kQuery && request.known != 0;
  const auto waiter = is_wait ? waits_.begin(client, request.group) : std::nullopt;
  const std::size_t cost = kRequestOverhead + request.bytes.size();
  const auto respond = [this, caller, cost, waiter, number = request.number](Outcome outcome) {
    const std::size_t result_size = outcome.result.size();
    running_bytes_ += result_size;
    responses_.put({caller, {number, node_.id(), std::move(outcome)}, cost + result_size, waiter},
                   *actor_);
  };
  running_bytes_ += cost;
  if (running_bytes_ > limits_.running_bytes || running > 2 * kMaxRequestsOfConnection) {
    respond(port_is_busy());
    return;
  }
  if (request.kind == ClientRequestKind::kMembers) {
    if (auto refusal = refusal_for({client, request.group}, "requests about members")) {
      respond(std::move(*refusal));
    } else if (clients_manage_members_) {
      serve_members_request(node_.group(request.group), request.bytes, respond);
    } else {
      respond(refused(Refusal::kInvalid,
                      "this node does not let clients manage its members; set "
                      "client_port.manage_members"));
    }
    return;
  }
  std::uint32_t min_version = 0;
  if (auto refusal = check_command(client, request, min_version)) {
    respond(std::move(*refusal));
    return;
  }
  const auto route = request.may_forward ? RequestRoute::kThroughLeader : RequestRoute::kThisMember;
  if (request.kind == ClientRequestKind::kCommand) {
    node_.propose(request.group, entry_from_client(client, request.bytes), route, true,
                  {.min_version = min_version}, respond);
    return;
  }
  serve_query(request, route, waiter.has_value(), respond);
}

// Runs a query as a linearizable read. If the client knows the result, waits for another one,
// or answers that there is none yet.
void ClientPort::serve_query(const ClientRequest& request, RequestRoute route, bool may_wait,
                             const Done& respond) {
  auto respond_if_new = [this, respond, query = std::string{request.bytes}, known = request.known](
                            const Outcome& read, const StateMachine* machine) {
    Outcome outcome = run_query(query, read, machine);
    if (known != 0 && outcome.done() && digest_of_result(outcome.result) == known) {
      return false;
    }
    respond(std::move(outcome));
    return true;
  };
  auto on_read = [this, respond, may_wait, respond_if_new = std::move(respond_if_new),
                  group = request.group](const Outcome& first, const StateMachine* first_machine) {
    if (respond_if_new(first, first_machine)) {
      return;
    }
    if (!may_wait) {
      respond(done_at(first.position));
      return;
    }
    node_.read_until(group, {.timeout = kMaxWaitAtPort, .min_index = first.position.index.next()},
                     [respond, respond_if_new](const Outcome& read, const StateMachine* machine) {
                       if (read.refusal == Refusal::kTimedOut) {
                         respond(done_at({}));
                         return true;
                       }
                       return respond_if_new(read, machine);
                     });
  };
  node_.read(request.group, ReadKind::kLinearizable, route, {}, std::move(on_read));
}

// Returns the outcome of a read together with the encoded result of the query.
Outcome ClientPort::run_query(std::string_view query, const Outcome& read,
                              const StateMachine* machine) const {
  if (running_bytes_ > limits_.running_bytes) {  // small queries can have large results
    return port_is_busy();
  }
  const auto run = [query](const detail::TypedMachineBase& typed) { return typed.query(query); };
  auto response = detail::run_query<detail::TypedMachineBase>(run, read, machine);
  response.outcome.result = std::move(response.value).value_or(std::string{});
  return std::move(response.outcome);
}

}  // namespace quorate
