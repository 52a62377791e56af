// Group: a handle for one replicated state machine. It is copyable and thread-safe. When
// its node is closed, all requests are refused.
//
//     auto outcome = group.propose("+1").get();
//     if (outcome.done()) use(outcome.result);
//
//     auto total = group.read([](const Counter& counter) { return counter.total(); }).get();
//     if (total) use(*total);
//
// Each request returns a Future (future.h). Commands also accept a callback, which saves an
// allocation. The comment on Callback in future.h has the rules for callbacks.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <vector>

#include "quorate/export.h"
#include "quorate/future.h"
#include "quorate/group_status.h"
#include "quorate/options.h"
#include "quorate/outcome.h"
#include "quorate/result.h"
#include "quorate/state_machine.h"
#include "quorate/types.h"

namespace quorate {

class NodeImplementation;

// The new members of a group, for Group::change().
struct MembershipTarget {
  std::vector<Member> voters;
  std::vector<Member> learners;
};

// The changes to one member, for Group::update(). Fields that aren't set keep their values.
struct MemberUpdate {
  std::optional<std::string> address = {};
  std::optional<std::string> data = {};
  std::optional<std::int32_t> priority = {};
};

// A command in the log of a group, for Group::read_log().
struct LoggedCommand {
  LogPosition position;
  std::string bytes;
};

namespace detail {

// Deduces the type of the state machine from the type of a query. For example,
// `int(const Counter&)` queries a Counter.
template <class Call>
struct QueryCall {};
template <class Function, class Answer, class Machine>
struct QueryCall<Answer (Function::*)(const Machine&) const> {
  using MachineType = Machine;
};
template <class Function, class Answer, class Machine>
struct QueryCall<Answer (Function::*)(const Machine&)>
    : QueryCall<Answer (Function::*)(const Machine&) const> {};
template <class Function, class Answer, class Machine>
struct QueryCall<Answer (Function::*)(const Machine&) const noexcept>
    : QueryCall<Answer (Function::*)(const Machine&) const> {};
template <class Function, class Answer, class Machine>
struct QueryCall<Answer (Function::*)(const Machine&) noexcept>
    : QueryCall<Answer (Function::*)(const Machine&) const> {};

template <class Function>
struct QueryTraits {};
template <class Function>
  requires requires { &Function::operator(); }
struct QueryTraits<Function> : QueryCall<decltype(&Function::operator())> {};

// Returns the outcome for a query that has thrown, or that expects another type of state machine.
QUORATE_API Outcome query_failed(std::string detail);
// Returns the outcome for a query that the state machine has rejected.
QUORATE_API Outcome query_rejected(LogPosition position, const Rejected& rejected);

// Calls `query` with `machine` as a `Machine`, and returns the result or the error as a Response.
template <class Machine, class Function>
auto run_query(Function& query, const Outcome& outcome, const StateMachine* machine) {
  using Value = std::remove_cvref_t<std::invoke_result_t<Function&, const Machine&>>;
  static_assert(!std::is_void_v<Value>, "a query must return a value");
  Response<Value> response{outcome};
  if (const auto* typed = dynamic_cast<const Machine*>(machine)) {
    try {
      response.value.emplace(query(*typed));
    } catch (const Rejected& rejected) {
      response.outcome = query_rejected(outcome.position, rejected);
    } catch (const std::exception& thrown) {
      response.outcome = query_failed(std::string{"the query threw: "} + thrown.what());
    } catch (...) {
      response.outcome = query_failed("the query threw an exception that is not a std::exception");
    }
  } else if (machine != nullptr) {
    response.outcome = query_failed("the query expects another type of state machine");
  }
  return response;
}

}  // namespace detail

class QUORATE_API Group {
 public:
  // Receives the outcome of a read, and returns whether a wait is over. The state machine is null
  // unless the outcome is done.
  using Check = std::function<bool(const Outcome&, const StateMachine*)>;

  // There is no move constructor, because each Group must always refer to a node.
  Group(const Group& other);
  Group& operator=(const Group& other);
  ~Group();

  [[nodiscard]] GroupId id() const { return id_; }

  // ---- Commands

  // Replicates a command and applies it. If it succeeds, Outcome::result is the result of the state
  // machine. A follower forwards the command to the leader, unless NodeOptions::forward is false. A
  // command is refused as Refusal::kInvalid if it exceeds kMaxCommandBytes, or if the group has a
  // typed state machine, whose commands need a Replicated handle (typed.h).
  //
  // The commands that one thread proposes to a group at one node take effect in that order,
  // although some may have no effect. A read does not wait for them (docs/library/guarantees.md).
  void propose(std::string_view command, const RequestOptions& options,
               Callback<Outcome> done) const {
    submit(command, typeid(void), options, std::move(done));
  }
  void propose(std::string_view command, Callback<Outcome> done) const {
    submit(command, typeid(void), {}, std::move(done));
  }
  Future<Outcome> propose(std::string_view command, const RequestOptions& options = {}) const;

  // ---- Reads. Every member serves them.

  // Calls `query` with the state machine, between two commands, and returns its result as a Future
  // of a Response. `query` must not block, and its parameter must have the type of the state
  // machine:
  //     group.read([](const Counter& counter) { return counter.total(); })
  template <class Request>
    requires std::is_class_v<Request>
  auto read(Request query, ReadKind kind = ReadKind::kLinearizable,
            const RequestOptions& options = {}) const;
  // Waits for a state: calls `check` as a linearizable read, and again whenever this node has
  // applied more entries, until it returns true. If the wait fails, the last call receives the
  // reason, and no state machine. Of the options, only `timeout` and `cancel` apply. Without a
  // timeout, the wait lasts as long as this node can reach a leader (docs/library/reads.md).
  // `check` must not block or throw.
  void read_until(Check check, const RequestOptions& options = {}) const;

  // Returns the committed commands in this node's log, in order, starting at the index `first`. One
  // call returns at most about a megabyte, and an empty list if there is no such command yet. If
  // `first` is 0, starts at the oldest entry in the log. Returns ErrorCode::kNotFound if a snapshot
  // has replaced the entry at `first`, and kUnavailable if the node has stopped or is repairing the
  // group. The result includes commands that the state machine has
  // rejected.
  Future<Result<std::vector<LoggedCommand>>> read_log(Index first) const;

  // ---- Members. Only the leader accepts changes, one at a time. A change whose goal already
  // holds is done, so each of them is safe to retry.

  // Adds a member as a learner. The leader makes it a voter later, when it has applied the log. The
  // outcome is done before that, so wait for GroupStatus::voters before you remove another member.
  // Outcome::result is `learner`, or `voter` if a repeated call finds the member promoted.
  Future<Outcome> add(Member member, const RequestOptions& options = {}) const;
  // Adds a permanent learner, which receives the log, but does not vote.
  Future<Outcome> add_learner(Member member, const RequestOptions& options = {}) const;
  // Makes a learner a voter. If the learner does not answer, or lacks a large part of the log, the
  // request is refused as Refusal::kNotReady.
  Future<Outcome> promote(NodeId learner, const RequestOptions& options = {}) const;
  // Removes a member. If it is the leader, it steps down when the change is committed. Do not stop
  // the member before the outcome is done, because the group may need it for a majority until then.
  Future<Outcome> remove(NodeId member, const RequestOptions& options = {}) const;
  // Changes the address, data or priority of one member, and nothing else.
  Future<Outcome> update(NodeId member, MemberUpdate changes,
                         const RequestOptions& options = {}) const;
  // Replaces all members in one step, through a joint configuration (Raft dissertation 4.3). The
  // change does not wait until new members have caught up. The group cannot commit anything while a
  // majority of the new voters is not running. If `target` is based on GroupStatus::members, set
  // RequestOptions::configuration_index, so that this call can't undo a concurrent change.
  Future<Outcome> change(MembershipTarget target, const RequestOptions& options = {}) const;

  // ---- Leadership, snapshots and status

  // Transfers leadership to another voter. Only the leader accepts this request. The outcome is
  // done when the target leads. If this takes too long, the outcome is OutcomeStatus::kUnknown,
  // because the target may still win its election.
  Future<Outcome> transfer(NodeId target, const RequestOptions& options = {}) const;
  // Takes a snapshot of what this node has applied. Outcome::position is the last entry that the
  // snapshot covers.
  Future<Outcome> snapshot() const;
  // Takes a snapshot with all commands that were acknowledged before this call, and copies its
  // files to `folder`, which must not exist. The directory appears only when it is complete and
  // durable. A new group can start from it (NodeOptions::initial_snapshot). While another snapshot
  // is being written, the request is refused as Refusal::kBusy.
  Future<Outcome> backup(const std::string& folder) const;
  // Returns the state of the group on this node.
  Future<Result<GroupStatus>> status() const;
  // Replaces the options of this group on this node, until the node stops. Call it on each member.
  // Fields that are not set return to their values in NodeOptions. Before you raise the heartbeat
  // interval, raise the election timeout on all members, or they will start needless elections.
  // With lease reads, the election timeout cannot change while the group runs.
  Future<Outcome> set_options(GroupOptions options) const;

 private:
  friend class Node;
  friend class NodeImplementation;
  template <class Machine>
  friend class Replicated;

  Group(std::shared_ptr<NodeImplementation> node, GroupId id);
  // `machine` is the typed state machine for which the command was encoded, or void.
  void submit(std::string_view command, const std::type_info& machine,
              const RequestOptions& options, Callback<Outcome>&& done) const;
  void submit_read(ReadKind kind, Callback<const Outcome&, const StateMachine*> query,
                   const RequestOptions& options) const;

  std::shared_ptr<NodeImplementation> node_;
  GroupId id_;
};

template <class Request>
  requires std::is_class_v<Request>
auto Group::read(Request query, ReadKind kind, const RequestOptions& options) const {
  constexpr bool kNamesMachine = requires { typename detail::QueryTraits<Request>::MachineType; };
  static_assert(kNamesMachine,
                "the parameter of a query must be a const reference to your state machine, such as "
                "[](const Counter& counter), and not auto");
  using Machine = detail::QueryTraits<Request>::MachineType;
  using Value = decltype(detail::run_query<Machine>(query, {}, nullptr));
  return Future<Value>::of([&](Callback<Value> done) {
    submit_read(
        kind,
        [done = std::move(done), query = std::move(query)](const Outcome& outcome,
                                                           const StateMachine* machine) mutable {
          done(detail::run_query<Machine>(query, outcome, machine));
        },
        options);
  });
}

}  // namespace quorate
