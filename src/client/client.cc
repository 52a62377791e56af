// The client of typed state machines (quorate/client.h). One actor serves all its groups
// (group_calls.h), over one connection to each node (port_connection.h).
#include "quorate/client.h"

#include <algorithm>
#include <map>
#include <set>

#include "client/group_calls.h"
#include "env/mailbox.h"
#include "env/posix/env.h"
#include "env/posix/system.h"
#include "node/node_tls.h"
#include "node/once_callback.h"
#include "node/runtime_options.h"

namespace quorate::detail {
namespace {

// The destructor waits this long for the groups to close the sessions. Otherwise, the sessions
// expire.
constexpr std::chrono::milliseconds kCloseTimeout{200};

}  // namespace

class ClientBase::Connector final : private PortConnection::Events {
 public:
  Connector(const std::vector<std::string>& addresses, ClientOptions settings)
      : settings_(std::move(settings)), usable_(configure(addresses)) {}
  Connector(const Connector&) = delete;
  Connector& operator=(const Connector&) = delete;
  ~Connector() {
    if (usable_) {
      auto closed = Future<Outcome>::of([this](auto done) {
        submit({.closes_session = true}, {.timeout = kCloseTimeout}, std::move(done));
      });
      closed.get();
    }
    actor_->end([this] {
      std::ranges::for_each(nodes_.ports, &PortConnection::close);
      take_new_calls();
      for (auto& [id, group] : groups_) {
        group.calls.end_all_calls("the client was destroyed");
      }
    });
  }

  // Passes a call to the actor, or refuses it immediately. Thread-safe.
  void submit(RemoteCall call, const RequestOptions& options, Done&& done) {
    if (!usable_ || call.bytes.size() > kMaxCommandBytes) {
      done(refused(Refusal::kInvalid,
                   usable_ ? "the command is too large" : usable_.error().message));
      return;
    }
    Duration time =
        *Interrupter::timeout_of({.timeout = options.timeout.value_or(settings_.timeout)});
    if (call.known != 0 && !options.timeout) {
      time += kMaxWaitAtPort;
      call.renewed_deadline = time;
    }
    call.deadline = env_.now() + time;
    call.done = std::move(done);
    if (options.cancel.stop_possible()) {
      call.cancel = options.cancel;
      call.on_cancel = std::make_shared<std::stop_callback<std::function<void()>>>(
          call.cancel, [this, group = call.group] { cancelled_.put(group, *actor_); });
    }
    new_calls_.put(std::move(call), *actor_);
  }

 private:
  struct ScheduledGroup {
    ScheduledGroup(GroupId id, ClientNodes& nodes) : calls(id, nodes) {}
    GroupCalls calls;
    Instant due = kNever;  // its time in schedule_
  };

  Result<void> configure(const std::vector<std::string>& addresses) {
    for (const std::string& text : addresses) {
      const auto address = env::Address::parse(text);
      if (!address) {
        return invalid("addresses: " + address.error().message);
      }
      PortConnection::Events& events = *this;
      nodes_.ports.emplace_back(env_, events, nodes_.ports.size(), *address);
    }
    auto credentials = load_tls_files("tls", tls_files_, kClientProtocol);
    QUORATE_RETURN_IF_ERROR(credentials);
    if (addresses.empty()) {
      return invalid("addresses: empty; name the client ports of the nodes");
    }
    credentials_ = std::move(*credentials);
    return {};
  }

  // ---- A turn of the actor. It visits only the groups that have work.

  void work() {
    take_new_calls();
    const Instant now = env_.now();
    std::vector<GroupId> cancelled;
    cancelled_.take(cancelled);
    for (const GroupId id : std::set(cancelled.begin(), cancelled.end())) {
      activate(id).end_late_calls(now);
    }
    while (!schedule_.empty() && schedule_.begin()->first <= now) {
      const GroupId id = schedule_.begin()->second;
      ScheduledGroup& group = groups_.at(id);
      const Instant next = group.calls.work(now);
      const bool is_obsolete = group.calls.is_obsolete(now);
      schedule(id, group, is_obsolete ? kNever : next);
      if (is_obsolete) {
        groups_.erase(id);
      }
    }
    actor_->alarm(schedule_.empty() ? kNever : schedule_.begin()->first);
  }

  void take_new_calls() {
    std::vector<RemoteCall> calls;
    new_calls_.take(calls);
    for (RemoteCall& call : calls) {
      if (call.closes_session) {
        close_sessions(std::move(call));
      } else {
        GroupCalls& group = activate(call.group);
        group.add(std::move(call));
      }
    }
  }

  // Passes a copy of the call to each group. The call ends when all copies have ended.
  void close_sessions(RemoteCall call) {
    call.done = [left = std::make_shared<std::size_t>(groups_.size() + 1),
                 done = std::move(call.done)](Outcome outcome) {
      if (--*left == 0) {
        done(std::move(outcome));
      }
    };
    for (const auto& [id, group] : groups_) {
      activate(id).add(call);
    }
    call.done(done_at({}));
  }

  // Returns the calls of a group, and lets the next turn visit it.
  GroupCalls& activate(GroupId id) {
    ScheduledGroup& group = groups_.try_emplace(id, id, nodes_).first->second;
    schedule(id, group, Instant::min());
    return group.calls;
  }

  void schedule(GroupId id, ScheduledGroup& group, Instant at) {
    if (group.due != at) {
      schedule_.erase({std::exchange(group.due, at), id});
      if (at != kNever) {
        schedule_.emplace(at, id);
      }
    }
  }

  // ---- The events of the connections

  // Uses renewed TLS files. While they are incomplete, the previous ones stay in use.
  std::unique_ptr<env::Stream> connect(const env::Address& address) override {
    if (credentials_ != nullptr &&
        credentials_->current_file_versions() != credentials_->loaded_file_versions()) {
      credentials_ = load_tls_files("tls", tls_files_, kClientProtocol).value_or(credentials_);
    }
    return tls::layer_of(credentials_).connect(actor_->connect(address), address);
  }

  void on_port_opened(std::size_t port) override {
    for (const auto& [id, group] : groups_) {
      if (group.calls.waits_for(port)) {
        activate(id);
      }
    }
    actor_->wake();
  }

  void on_port_response(std::size_t port, const RequestOrigin& origin,
                        ClientResponse response) override {
    nodes_.by_id[response.node] = port;
    activate(origin.group).on_response(port, origin, std::move(response.outcome), env_.now());
    actor_->wake();
  }

  void on_port_lost(std::size_t port) override {
    for (const auto& [id, group] : groups_) {
      if (group.calls.waits_for(port)) {
        activate(id).use_next_node(nodes_.ports[port].last_error(), env_.now());
      }
    }
    actor_->wake();
  }

  const ClientOptions settings_;
  env::PosixEnv env_;
  const TlsFiles tls_files_ = with_absolute_paths(settings_.tls);
  // After the constructor, these two are only for the actor.
  std::shared_ptr<const tls::Credentials> credentials_;  // null without TLS
  ClientNodes nodes_;
  const Result<void> usable_;
  env::Mailbox<RemoteCall> new_calls_;
  env::Mailbox<GroupId> cancelled_;  // the groups of cancelled calls

  // ---- Only for the actor
  std::map<GroupId, ScheduledGroup> groups_;
  std::set<std::pair<Instant, GroupId>> schedule_;  // when each group has work
  const std::unique_ptr<env::Actor> actor_ = env_.start_actor("client", [this] { work(); });
};

// If a callback destroys the last copy of the client, a new thread closes the connector. Callbacks
// run on the client's thread, which cannot join itself.
ClientBase::ClientBase(const std::vector<std::string>& addresses, const ClientOptions& options)
    : connector_(new Connector(addresses, options),
                 [](Connector* connector) {
                   const auto close = [connector] { delete connector; };
                   if (UserCallbackScope::is_active()) {
                     env::start_thread("quorate-close", close).detach();
                   } else {
                     close();
                   }
                 }),
      group_(options.group) {}

void ClientBase::send(std::string request, ClientRequestKind kind, const RequestOptions& options,
                      Callback<Outcome> done) const {
  connector_->submit({group_, kind, std::move(request)}, options, std::move(done));
}

void ClientBase::wait_for_change(std::string query, std::string_view known,
                                 KnownPartOf known_part_of, const RequestOptions& options,
                                 Callback<Outcome> done) const {
  const std::uint64_t digest = digest_of_result(known);
  const auto looks_unchanged = [digest, known_part_of](std::string_view result) {
    return digest_of_result(known_part_of(result)) == digest;
  };
  connector_->submit({group_, ClientRequestKind::kQuery, std::move(query), digest, looks_unchanged},
                     options, std::move(done));
}

}  // namespace quorate::detail
