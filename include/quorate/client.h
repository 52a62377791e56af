// Client: sends typed commands (typed.h) from any machine to groups. Each node of a group needs
// a client port (ClientPortOptions::address).
//
//     quorate::Client<Counter> counter{{"10.0.0.1:5001", "10.0.0.2:5001", "10.0.0.3:5001"}};
//     quorate::Response<std::int64_t> total = counter.propose(Add{5}).get();
//     counter.group(quorate::GroupId{7}).propose(Add{1});  // the same connections, another group
//
// The client finds the leader, and retries each command until it has the result or times
// out. A session (session.h) ensures that the group executes the command at most once. Commands
// that are in progress at the same time can take effect in any order.
//
// Client and the client port are experimental, so a minor release may change them
// (docs/reference/stability.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quorate/typed.h"

namespace quorate {

// The options of a Client.
struct ClientOptions {
  GroupId group = kFirstGroup;  // Client::group() returns clients of other groups
  // The request timeout, unless RequestOptions overrides it.
  std::chrono::milliseconds timeout{10'000};
  // The certificate of this client, and the CA of the nodes (ClientPortOptions::tls).
  TlsFiles tls = {};
};

namespace detail {

// The kinds of requests that the client port of a node accepts.
enum class ClientRequestKind : std::uint8_t { kCommand, kQuery, kMembers };

// The part of a Client that does not depend on the application's types.
class QUORATE_API ClientBase {
 public:
  ClientBase(const std::vector<std::string>& addresses, const ClientOptions& options);
  // Shares the connections and the thread of `other`.
  ClientBase(const ClientBase& other, GroupId group)
      : connector_(other.connector_), group_(group) {}

  // Sends an encoded request. `done` receives the encoded result in Outcome::result.
  void send(std::string request, ClientRequestKind kind, const RequestOptions& options,
            Callback<Outcome> done) const;
  // Sends an encoded query. Calls `done` as soon as `known_part_of(result)` differs from `known`.
  using KnownPartOf = std::string (*)(std::string_view result);
  void wait_for_change(std::string query, std::string_view known, KnownPartOf known_part_of,
                       const RequestOptions& options, Callback<Outcome> done) const;

 private:
  class Connector;  // NOLINT(cppcoreguidelines-virtual-class-destructor): it is final
  std::shared_ptr<Connector> connector_;
  GroupId group_;
};

}  // namespace detail

// A client of the state machine `Machine`. It is copyable and thread-safe. When the last
// copy and the last result of group() are destroyed, pending requests are refused as
// Refusal::kShutDown, or end with an unknown outcome if they may have reached a log.
template <class Machine>
class Client {
 public:
  // `addresses` are the client ports of the nodes, each as `host:port`. One running node is enough
  // to reach the group. If an address or a TLS file is invalid, each call is refused with the
  // reason.
  explicit Client(const std::vector<std::string>& addresses, const ClientOptions& options = {})
      : base_(addresses, options) {}

  // Returns a client of another group, whose state machine is `Other`. It shares the options, the
  // connections and the thread of this client, and is as cheap as a copy. The addresses must
  // include a member of that group. A group without a leader does not delay the calls to other
  // groups.
  template <class Other = Machine>
  [[nodiscard]] Client<Other> group(GroupId id) const {
    return Client<Other>{base_, id};
  }

  // Sends a command or a query. If the Response has no value, Outcome::status states whether the
  // command may have taken effect. Of the options, only `timeout` and `cancel` apply.
  template <class Command>
  auto propose(const Command& command, const RequestOptions& options = {}) const {
    return Future<Response<detail::ResultOf<Machine, Command>>>::of(
        [&](auto done) { propose(command, options, std::move(done)); });
  }
  template <class Command, std::invocable<Response<detail::ResultOf<Machine, Command>>> Function>
  void propose(const Command& command, Function done) const {
    propose(command, {}, std::move(done));
  }
  template <class Command, class Function>
  void propose(const Command& command, const RequestOptions& options, Function done) const {
    static_assert(
        !detail::is_internal<Command>(),
        "a client cannot send an internal command: propose it at a member, or remove kInternal");
    std::string bytes;
    detail::put_command<Machine>(bytes, command);
    using Kind = detail::ClientRequestKind;
    base_.send(std::move(bytes), detail::IsQuery<Machine, Command> ? Kind::kQuery : Kind::kCommand,
               options, [done = std::move(done)](Outcome&& outcome) mutable {
                 using Value = detail::ResultOf<Machine, Command>;
                 done(detail::decode_response<Value>(std::move(outcome)));
               });
  }

  // Waits until the result of `query` differs from `known`, and returns this result as a Future of
  // a Response. If a node fails, the wait continues at another one. Without a timeout in
  // `options`, it gives up only if the group is unreachable for ClientOptions::timeout.
  template <class Query>
  auto wait_for_change(const Query& query, const detail::ValueOf<Machine, Query>& known,
                       const RequestOptions& options = {}) const {
    using Value = detail::ValueOf<Machine, Query>;
    std::string bytes;
    if constexpr (std::is_invocable_v<Query&, const Machine&>) {
      static_assert(!sizeof(Query),
                    "a client cannot send a function: pass a command whose apply() is const");
    } else {
      detail::put_command<Machine>(bytes, query);
    }
    return Future<Response<Value>>::of([&](auto done) {
      base_.wait_for_change(std::move(bytes), detail::encoding_of(known),
                            detail::known_part_of<Value>, options,
                            [done = std::move(done)](Outcome&& outcome) {
                              done(detail::decode_response<Value>(std::move(outcome)));
                            });
    });
  }

 private:
  template <class Other>
  friend class Client;
  Client(const detail::ClientBase& base, GroupId group) : base_(base, group) {}

  detail::ClientBase base_;
};

}  // namespace quorate
