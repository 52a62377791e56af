#include "library/client_port.h"

#include <sys/resource.h>

#include <algorithm>
#include <future>
#include <optional>
#include <utility>
#include <variant>

#include "library/member_requests.h"
#include "library/node_implementation.h"
#include "library/runtime_options.h"
#include "library/session_codec.h"
#include "transport/frame_stream.h"

namespace quorate {
namespace {

// The port closes a connection if more bytes than this wait for the client to read them.
constexpr std::size_t kMaxUnread = std::size_t{64} << 20U;

// Returns the maximum number of connections. Half of the file descriptors remain for the log, the
// snapshots and the peers.
std::size_t max_callers(std::size_t max_clients) {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  return std::min<std::size_t>(files.rlim_cur / 2, max_clients);
}

// Returns why this program cannot execute a request, or nullopt. Without this check, a client of
// another version could put a command into the log that stops every member's state machine.
std::optional<std::string> find_problem(const ClientRequest& request,
                                        detail::TypedMachineBase::CommandCheck check) {
  std::string_view command = request.bytes;
  if (request.kind == ClientRequestKind::kCommand) {
    const auto decoded = session::decode_command(request.bytes);
    const auto* run = decoded ? std::get_if<session::RunInSession>(&decoded.value()) : nullptr;
    if (run == nullptr) {
      return decoded ? std::nullopt : std::optional{decoded.error().message};
    }
    command = run->payload;
  }
  try {
    check(command);
    return std::nullopt;
  } catch (const std::exception& error) {
    return std::string{"the node cannot decode the command: "} + error.what();
  }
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

  void respond(const ClientResponse& response) {
    --running_;
    last_active_ = ++port_.activity_;
    if (frames_.is_open() && frames_.unsent() > kMaxUnread) {
      close();
    } else if (frames_.is_open()) {
      frames_.send_frame(kClientResponseFrame, false, encode_client_message(response));
    }
  }
  // Returns the value that ClientPort::activity_ had when this connection was last active, or
  // UINT64_MAX while a request is running. The lower the value, the longer the idle time.
  [[nodiscard]] std::uint64_t idle_since() const {
    return running_ == 0 ? last_active_ : UINT64_MAX;
  }

 private:
  void line_opened() override {}
  void line_drained() override {}
  void line_lost(const Error& /*why*/) override { close(); }
  void line_corrupt(const Error& /*why*/) override { close(); }
  void line_received(net::Frame frame) override {
    const auto request = decode_client_message<ClientRequest>(frame, kClientRequestFrame);
    request && ++running_ <= 2 * kMaxClientRequests ? port_.serve(id_, request.value()) : close();
  }
  void close() {
    frames_.close();
    port_.closed_.push_back(id_);
    port_.actor_->wake();
  }

  ClientPort& port_;
  const std::uint64_t id_;
  net::FrameStream frames_{*this};
  std::uint64_t running_ = 0;
  std::uint64_t last_active_ = id_;
};

ClientPort::ClientPort(NodeImplementation& node, const NodeOptions& options, env::StreamLayer layer)
    : node_(node),
      layer_(std::move(layer)),
      max_clients_(options.max_clients),
      clients_manage_members_(options.clients_manage_members) {}

ClientPort::~ClientPort() { end(); }

Result<std::unique_ptr<ClientPort>> ClientPort::open(env::Env& env, const NodeOptions& options,
                                                     NodeImplementation& node, NodeTls& tls) {
  if (options.client_address.empty()) {
    return std::unique_ptr<ClientPort>{};
  }
  if (!options.tls.certificate.empty() && options.client_tls.certificate.empty()) {
    return invalid("client_tls: empty, although `tls` is set; every program could send commands");
  }
  if (options.max_clients == 0) {
    return invalid("max_clients: 0; leave `client_address` empty if the node has no clients");
  }
  const auto address = env::Address::parse(options.client_address);
  auto layer = tls.open("client_tls", options.client_tls, kClientProtocol);
  if (!address || !layer) {
    return address ? layer.error() : invalid("client_address: " + address.error().message);
  }
  std::unique_ptr<ClientPort> port{new ClientPort{node, options, std::move(layer.value())}};
  const auto listening = std::make_shared<std::promise<Result<void>>>();
  port->start_listening_ = [self = port.get(), listening, at = address.value()] {
    auto opened = self->actor_->listen(
        at, [self](std::unique_ptr<env::Stream> stream) { self->accept(std::move(stream)); });
    self->listener_ = opened ? std::move(opened.value()) : nullptr;
    listening->set_value(opened ? Result<void>{}
                                : invalid("client_address: " + opened.error().message));
  };
  port->actor_ = env.start_actor("clients", [self = port.get()] { self->work(); });
  port->actor_->wake();
  const Result<void> listens = listening->get_future().get();
  return listens ? Result<std::unique_ptr<ClientPort>>{std::move(port)} : listens.error();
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
  if (is_serving_ && (callers_.size() < max_callers(max_clients_) || make_room())) {
    const std::uint64_t id = ++activity_;
    callers_[id] = std::make_unique<Caller>(*this, id, layer_.accept(std::move(stream)));
  }
}

// Closes the connection that has been idle for the longest time. Returns false if none is idle.
// Without this, connections of vanished or silent clients could occupy the port forever.
bool ClientPort::make_room() {
  const auto oldest = std::ranges::min_element(
      callers_, {}, [](const auto& each) { return each.second->idle_since(); });
  if (oldest == callers_.end() || oldest->second->idle_since() == UINT64_MAX) {
    return false;
  }
  callers_.erase(oldest);
  return true;
}

void ClientPort::work() {
  if (start_listening_) {
    std::exchange(start_listening_, nullptr)();
  }
  std::vector<AddressedResponse> responses;
  responses_.take(responses);
  for (const auto& [caller, response] : responses) {
    if (const auto found = callers_.find(caller); found != callers_.end()) {
      found->second->respond(response);
    }
  }
  for (const std::uint64_t caller : std::exchange(closed_, {})) {
    callers_.erase(caller);
  }
}

void ClientPort::serve(std::uint64_t caller, const ClientRequest& request) {
  const auto respond = [this, caller, number = request.number](Outcome outcome) {
    responses_.put({caller, {number, node_.id(), std::move(outcome)}}, *actor_);
  };
  if (request.kind == ClientRequestKind::kMembers) {
    return clients_manage_members_
               ? serve_members_request(node_.group(request.group), request.bytes, respond)
               : respond(refused(Refusal::kInvalid,
                                 "this node does not let clients manage its members; set "
                                 "NodeOptions::clients_manage_members"));
  }
  const auto check = node_.command_check(request.group);
  if (check == nullptr) {
    return respond(refused(Refusal::kNotReady,
                           "this node has no typed state machine for " + describe(request.group)));
  }
  if (auto problem = find_problem(request, check)) {
    return respond(refused(Refusal::kInvalid, std::move(*problem)));
  }
  const auto route = request.may_forward ? RequestRoute::kThroughLeader : RequestRoute::kThisMember;
  if (request.kind == ClientRequestKind::kCommand) {
    const std::string command = detail::timed_head(detail::TimedKind::kInSession) += request.bytes;
    return node_.propose(request.group, command, route, true, {}, respond);
  }
  node_.read(request.group, ReadKind::kLinearizable, route, {},
             [respond, bytes = std::string{request.bytes}](const Outcome& outcome,
                                                           const StateMachine* machine) {
               const auto query = [&](const detail::TypedMachineBase& typed) {
                 return typed.query(bytes);
               };
               auto response = detail::run_query<detail::TypedMachineBase>(query, outcome, machine);
               response.outcome.result = std::move(response.value).value_or(std::string{});
               respond(std::move(response.outcome));
             });
}

}  // namespace quorate
