#include "client/group_calls.h"

#include <algorithm>
#include <variant>

#include "base/assert.h"
#include "machine/session_codec.h"
#include "node/once_callback.h"
#include "runtime/common/request_outcome.h"

namespace quorate::detail {
namespace {

constexpr Duration kSearchBeforeForwarding = std::chrono::seconds{1};

// Returns whether a call is a wait whose result has not changed.
bool is_unchanged(const RemoteCall& call, const Outcome& outcome) {
  return call.known != 0 && outcome.done() &&
         (outcome.result.empty() || digest_of_result(outcome.result) == call.known ||
          (call.looks_unchanged && call.looks_unchanged(outcome.result)));
}

// Returns the outcome of a command for which its session has returned an error.
Outcome outcome_of_session_error(const Outcome& applied, const Error& error) {
  const auto decoded = session::decode_result(applied.result);
  const auto* refused = decoded ? std::get_if<session::SessionRefused>(&*decoded) : nullptr;
  if (refused != nullptr && refused->why == session::SessionRefusal::kResultDropped) {
    return unknown(error.message);  // the state machine may have accepted or rejected it
  }
  Outcome refusal = rejected_at(applied.position, error);
  if (!decoded || !std::holds_alternative<session::PayloadRejected>(*decoded)) {
    refusal.refusal = Refusal::kInvalid;  // the session has refused it, and not the state machine
  }
  return refusal;
}

}  // namespace

Instant GroupCalls::work(Instant now) {
  if (next_deadline_ <= now) {
    end_late_calls(now);
  }
  if (silent_at_ <= now) {
    PortConnection& silent = port();
    response_timeout_ = std::min(2 * response_timeout_, kMaxResponseTimeout);
    use_next_node(silent.name() + " does not answer", now);
    silent.close_if_dead();
  }
  if (begin_at_ <= now) {
    begin_at_ = kNever;
    may_forward_ = searching_since_ <= now - kSearchBeforeForwarding;
  }
  renew_waits(now);
  if (has_session_ended_ && unanswered_ == 0) {
    replace_session();
  }
  is_blocked_ = false;
  if (begin_at_ == kNever && !has_session_ended_) {
    send_calls(now);
  }
  const bool can_time_out = waits_for(current_) && !has_no_timeout_;
  silent_at_ = can_time_out ? std::min(silent_at_, now + response_timeout_) : kNever;
  const auto may_respond = [this](const auto& port) { return port.awaits_response_for(group_); };
  const bool is_idle = calls_.empty() && std::ranges::none_of(nodes_.ports, may_respond);
  idle_since_ = is_idle ? std::min(idle_since_, now) : kNever;
  // A lost connection can end the last requests without an event for this group.
  const Instant next_idle_check =
      calls_.empty() ? std::min(idle_since_, now) + kSessionLifetime : kNever;
  return std::min({next_deadline_, silent_at_, begin_at_, next_idle_check,
                   paused_waits_.empty() ? kNever : paused_waits_.begin()->first});
}

// ---- The beginning and the end of calls

void GroupCalls::add(RemoteCall call) {
  next_deadline_ = std::min(next_deadline_, call.deadline);
  const auto added = calls_.emplace(++last_number_, std::move(call)).first;
  if (added->second.cancel.stop_requested()) {
    give_up(added, cancelled());
  } else if (added->second.closes_session && !session_) {
    finish(added, done_at({}));
  }
}

void GroupCalls::end_late_calls(Instant now) {
  next_deadline_ = kNever;
  for (auto each = calls_.begin(); each != calls_.end();) {
    const auto call = each++;
    if (call->second.cancel.stop_requested()) {
      give_up(call, cancelled());
    } else if (call->second.deadline <= now) {
      const std::string cause = last_error_.empty() ? "" : ": " + last_error_;
      give_up(call, refused(Refusal::kTimedOut, "the request timed out" + cause));
    } else {
      next_deadline_ = std::min(next_deadline_, call->second.deadline);
    }
  }
}

void GroupCalls::end_all_calls(const std::string& why) {
  while (!calls_.empty()) {
    give_up(calls_.begin(), refused(Refusal::kShutDown, why));
  }
}

void GroupCalls::give_up(Calls::iterator at, Outcome refusal) {
  const RemoteCall& call = at->second;
  const bool is_unknown =
      call.kind != ClientRequestKind::kQuery && (call.is_sent || call.may_have_effect);
  finish(at, is_unknown ? unknown(refusal.detail) : std::move(refusal));
}

void GroupCalls::finish(Calls::iterator at, Outcome outcome) {
  const UserCallbackScope inside;  // also covers the destructors of the callback's captures
  const RemoteCall call = std::move(calls_.extract(at).mapped());
  if (call.numbered.sequence != 0) {
    session_->give_up(call.numbered.sequence);
  }
  if (call.kind == ClientRequestKind::kMembers) {
    has_no_timeout_ = std::ranges::any_of(calls_, [](const auto& each) {
      return each.second.kind == ClientRequestKind::kMembers && each.second.is_sent;
    });
  }
  // An exception from the callback is dropped, because no caller could catch it.
  static_cast<void>(call_user_code("a callback", [&] {
    call.done(std::move(outcome));
    return Result<void>{};
  }));
}

// ---- Sending

// Sends the calls in their order. Stops at a command that is too far ahead of the oldest call,
// because the session keeps the results of all commands after the oldest one. Waits do not count as
// old calls.
void GroupCalls::send_calls(Instant now) {
  const auto oldest =
      std::ranges::find_if(calls_, [](const auto& each) { return each.second.known == 0; });
  for (auto at = calls_.lower_bound(next_to_send_); at != calls_.end(); ++at) {
    auto& [number, call] = *at;
    if (!call.is_sent && !call.is_paused) {
      if ((call.known == 0 && number - oldest->first >= kMaxClientRequests) || !can_send(now)) {
        return;
      }
      if (call.kind == ClientRequestKind::kCommand && !session_) {
        if (!std::exchange(is_opening_, true)) {
          send(kOpening, call.kind, Session::open_command(kSessionLifetime.count()));
        }
        return;
      }
      send_call(number, call, now);
    }
    next_to_send_ = number + 1;
  }
}

// Returns whether the current node can receive a request. Connects to it if necessary, and begins a
// new attempt if this is impossible.
bool GroupCalls::can_send(Instant now) {
  if (is_searching() && unanswered_ > 0) {
    return false;
  }
  if (!port().open()) {
    use_next_node(port().last_error(), now);
    return false;
  }
  is_blocked_ = !port().has_room_for(group_);
  return !is_blocked_;
}

void GroupCalls::send_call(std::uint64_t number, RemoteCall& call, Instant now) {
  const bool is_command = call.kind == ClientRequestKind::kCommand;
  if (call.closes_session) {
    call.numbered.bytes = session_->close_command();
  } else if (is_command && call.numbered.sequence == 0) {
    call.numbered = session_->command(call.bytes);
  }
  // A membership change can take long, and sessions do not deduplicate it. So the group waits for
  // the answer until the call's deadline, instead of repeating the request at the next node.
  has_no_timeout_ |= call.kind == ClientRequestKind::kMembers;
  // During a search, a wait is sent as a plain query, because all other calls wait for its answer.
  const bool may_wait = !is_searching();
  call.renew_at = may_wait ? now + kMaxWaitAtPort : now;
  call.is_sent = true;
  send(number, call.kind, is_command ? call.numbered.bytes : call.bytes, may_wait ? call.known : 0);
}

void GroupCalls::send(std::uint64_t number, ClientRequestKind kind, std::string_view bytes,
                      std::uint64_t known) {
  ++unanswered_;
  port().send({0, group_, kind, may_forward_, bytes, known}, {group_, number, attempt_});
}

void GroupCalls::use_next_node(const std::string& why, Instant now, NodeId leader) {
  is_blocked_ = is_opening_ = has_no_timeout_ = false;
  unanswered_ = next_to_send_ = 0;
  silent_at_ = kNever;
  for (auto& [number, call] : calls_) {
    call.may_have_effect |=
        std::exchange(call.is_sent, false) && call.kind != ClientRequestKind::kQuery;
  }
  last_error_ = why;
  searching_since_ = calls_.empty() ? kNever : std::min(searching_since_, now);
  // Hints do not interrupt the round through all addresses, and the group never follows two in a
  // row. Otherwise, former members with old hints could keep it from reaching the current ones.
  const auto hinted = nodes_.by_id.find(leader);
  if (hinted != nodes_.by_id.end() && hinted->second != current_ && current_ == last_in_turn_) {
    current_ = hinted->second;
  } else {
    current_ = last_in_turn_ = (last_in_turn_ + 1) % nodes_.ports.size();
  }
  begin_at_ = ++attempt_ % nodes_.ports.size() == 0 ? now + kPauseBetweenRounds : now;
}

// ---- Receiving

void GroupCalls::on_response(std::size_t port, const RequestOrigin& origin, Outcome outcome,
                             Instant now) {
  if (port == current_) {
    silent_at_ = kNever;  // work() starts the timeout again
  }
  const auto call = calls_.find(origin.call);
  const bool is_pending = call != calls_.end();
  if (origin.attempt != attempt_) {  // of an earlier attempt, only a result is still useful
    if (is_pending && outcome.done() && !is_unchanged(call->second, outcome)) {
      on_result(call, std::move(outcome));
    }
    return;
  }
  --unanswered_;
  if (is_pending && outcome.status != OutcomeStatus::kUnknown) {
    call->second.is_sent = false;  // the outcome of this copy is known
  }
  if (!outcome.done() && !is_final_refusal(outcome)) {
    use_next_node(nodes_.ports[port].name() + " answers " + describe(outcome), now, outcome.leader);
    return;
  }
  nodes_.last_useful = last_in_turn_ = current_;
  searching_since_ = kNever;
  response_timeout_ = std::max(response_timeout_ * 7 / 8, kFirstResponseTimeout);
  last_error_.clear();
  if (origin.call == kOpening) {
    on_session_opened(outcome, now);
  } else if (is_pending && is_unchanged(call->second, outcome)) {
    if (RemoteCall& wait = call->second;
        !outcome.result.empty() && digest_of_result(outcome.result) != wait.known) {
      wait.known = digest_of_result(outcome.result);  // so the port waits for the next change
      wait.renew_at = now;
    }
    pause_wait(call, now);
  } else if (is_pending) {
    on_result(call, std::move(outcome));
  }
}

void GroupCalls::on_session_opened(const Outcome& outcome, Instant now) {
  is_opening_ = false;
  if (outcome.done()) {
    auto opened = Session::from_result(outcome.result);
    if (opened) {
      session_ = std::move(*opened);
    } else {
      use_next_node(opened.error().message, now);
    }
    return;
  }
  // None of the waiting commands has taken effect.
  for (auto each = calls_.begin(); each != calls_.end();) {
    const auto call = each++;
    if (call->second.kind == ClientRequestKind::kCommand) {
      finish(call, outcome);
    }
  }
}

void GroupCalls::on_result(Calls::iterator at, Outcome outcome) {
  const RemoteCall& call = at->second;
  if (!outcome.done()) {  // another node may have accepted an earlier copy
    finish(at, call.may_have_effect ? unknown(outcome.detail) : std::move(outcome));
    return;
  }
  if (call.kind != ClientRequestKind::kCommand || call.closes_session) {
    finish(at, std::move(outcome));
    return;
  }
  auto result = session_->result(call.numbered.sequence, outcome.result);
  if (result) {
    finish(at, done_at(outcome.position, std::move(*result)));
  } else if (result.error().code == ErrorCode::kNotFound) {
    has_session_ended_ = true;
  } else {
    finish(at, outcome_of_session_error(outcome, result.error()));
  }
}

// Keeps a wait whose result has not changed until its renewal. That is usually at once. But if the
// port has answered early because of its limit for waits, the pause turns the wait into polling.
void GroupCalls::pause_wait(Calls::iterator at, Instant now) {
  RemoteCall& wait = at->second;
  wait.is_paused = true;
  paused_waits_.emplace(wait.renew_at, at->first);
  if (wait.renewed_deadline) {
    wait.deadline = std::max(now, wait.renew_at) + *wait.renewed_deadline;
  }
}

// Moves the waits whose pause has ended behind all other calls, so that they are sent again.
void GroupCalls::renew_waits(Instant now) {
  while (!paused_waits_.empty() && paused_waits_.begin()->first <= now) {
    auto wait = calls_.extract(paused_waits_.begin()->second);
    paused_waits_.erase(paused_waits_.begin());
    if (!wait.empty()) {
      wait.key() = ++last_number_;
      wait.mapped().is_paused = false;
      calls_.insert(std::move(wait));
    }
  }
}

// Drops the session that has ended, and prepares the commands for a new one. Only commands that
// have certainly had no effect can be sent again. Requires: the current attempt has no unanswered
// request.
void GroupCalls::replace_session() {
  QUORATE_ASSERT(unanswered_ == 0);
  has_session_ended_ = false;
  for (auto each = calls_.begin(); each != calls_.end();) {
    const auto call = each++;
    if (call->second.may_have_effect) {
      finish(call, unknown("the session ended before the result arrived"));
    } else {
      call->second.numbered = {};
    }
  }
  session_.reset();
  next_to_send_ = 0;
}

}  // namespace quorate::detail
