// The names and fields of all events and outputs of a core. describe() and trace() use them.
// Internal to raft/.
//
// `visit_fields(value, show)` calls show(name, field) for each field, and returns the name of the
// value.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "quorate/raft/event.h"
#include "quorate/raft/output.h"
#include "quorate/raft/status.h"
#include "raft/text_of.h"

namespace quorate::raft {

// ---- Text forms that are only needed here

inline std::string text_of(RequestId id) { return std::to_string(id.value()); }
inline std::string text_of(const Configuration& configuration) { return describe(configuration); }
inline std::string text_of(std::string_view text) { return std::string{text}; }
inline std::string text_of(ReadKind mode) {
  return mode == ReadKind::kLease ? "lease" : "linearizable";
}

// Consecutive entries. Their text form is the first and the last position, such as `7/3..9/4`.
struct Span {
  const std::vector<Entry>& entries;
};
inline std::string text_of(const Span& span) {
  const std::vector<Entry>& entries = span.entries;
  if (entries.empty()) {
    return "-";
  }
  const std::string first = describe(entries.front().position());
  return entries.size() == 1 ? first : first + ".." + describe(entries.back().position());
}

// ---- Events

inline std::string_view visit_fields(const Tick& /*e*/, auto&& /*show*/) { return "tick"; }
std::string_view visit_fields(const Received& e, auto&& show) {
  show("from", e.message.from);
  show("term", e.message.term);
  std::visit([&](const auto& body) { body.fields(show); }, e.message.body);
  return message_name(e.message.body);
}
std::string_view visit_fields(const Unreachable& e, auto&& show) {
  show("peer", e.peer);
  return "unreachable";
}
std::string_view visit_fields(const SnapshotFailed& e, auto&& show) {
  show("peer", e.peer);
  return "snapshot-failed";
}
std::string_view visit_fields(const ForwardingDelayed& e, auto&& show) {
  show("follower", e.follower);
  show("delay", e.delay);
  show("bytes", e.bytes);
  return "forwarding-delayed";
}
std::string_view visit_fields(const Propose& e, auto&& show) {
  show("id", e.id);
  show("bytes", e.payload.size());
  if (!e.following.empty()) {
    show("following", e.following.size());
  }
  return "propose";
}
std::string_view visit_fields(const ChangeMembership& e, auto&& show) {
  show("id", e.id);
  show("target", e.target);
  return "change";
}
std::string_view visit_fields(const TransferLeadership& e, auto&& show) {
  show("id", e.id);
  show("target", e.target);
  return "transfer";
}
std::string_view visit_fields(const Read& e, auto&& show) {
  show("id", e.id);
  show("kind", e.kind);
  return "read";
}
std::string_view visit_fields(const Persisted& e, auto&& show) {
  show("write", e.number);
  return "persisted";
}
std::string_view visit_fields(const Applied& e, auto&& show) {
  show("index", e.index);
  return "applied";
}
std::string_view visit_fields(const EntriesLoaded& e, auto&& show) {
  show("reader", e.reader);
  show("first", e.first);
  if (e.entries) {
    show("entries", e.entries.value());
  } else {
    show("error", std::string_view{e.entries.error().message});
  }
  return "entries-loaded";
}
std::string_view visit_fields(const SnapshotTaken& e, auto&& show) {
  show("index", e.index);
  return "snapshot-taken";
}
inline std::string_view visit_fields(const WakeUp& /*e*/, auto&& /*show*/) { return "wake-up"; }
std::string_view visit_fields(const CommittedElsewhere& e, auto&& show) {
  show("last", e.last);
  return "committed-elsewhere";
}
inline std::string_view visit_fields(const Campaign& /*e*/, auto&& /*show*/) { return "campaign"; }
inline std::string_view visit_fields(const Stop& /*e*/, auto&& /*show*/) { return "stop"; }
std::string_view visit_fields(const Event& event, auto&& show) {
  return std::visit([&](const auto& each) { return visit_fields(each, show); }, event);
}

// ---- Outputs

std::string_view visit_fields(const Message& message, auto&& show) {
  show("to", message.to);
  std::visit([&](const auto& body) { body.fields(show); }, message.body);
  return message_name(message.body);
}
std::string_view visit_fields(const DeferredMessage& deferred, auto&& show) {
  const std::string_view name = visit_fields(deferred.message, show);
  show("after_write", deferred.after);
  return name;
}
std::string_view visit_fields(const Persist& persist, auto&& show) {
  show("number", persist.number);
  if (persist.hard_state) {
    show("term", persist.hard_state->term);
    if (persist.hard_state->vote != kNoNode) {
      show("vote", persist.hard_state->vote);
    }
  }
  if (persist.received_snapshot) {
    show("received_snapshot", *persist.received_snapshot);
  }
  if (persist.taken_snapshot) {
    show("taken_snapshot", *persist.taken_snapshot);
  }
  if (!persist.entries.empty()) {
    show("entries", Span{persist.entries});
  }
  if (persist.compact) {
    show("compact", *persist.compact);
  }
  return "write";
}
std::string_view visit_fields(const LoadEntries& read, auto&& show) {
  show("reader", read.reader);
  show("first", read.first);
  show("last", read.last);
  show("max_bytes", read.max_bytes);
  return "load-entries";
}
std::string_view visit_fields(const Appended& outcome, auto&& show) {
  show("at", outcome.position);
  if (outcome.count > 1) {
    show("count", outcome.count);
  }
  return "appended";
}
std::string_view visit_fields(const ReadReady& outcome, auto&& show) {
  show("index", outcome.index);
  return "read-ready";
}
inline std::string_view visit_fields(const TransferDone& /*outcome*/, auto&& /*show*/) {
  return "transfer-done";
}
inline std::string_view visit_fields(const TransferUnconfirmed& /*outcome*/, auto&& /*show*/) {
  return "transfer-unconfirmed";
}
std::string_view visit_fields(const Refused& outcome, auto&& show) {
  show("why", std::string_view{describe(outcome.refusal)});
  if (outcome.leader != kNoNode) {
    show("leader", outcome.leader);
  }
  if (!outcome.detail.empty()) {
    show("detail", std::string_view{outcome.detail});
  }
  return "refused";
}
std::string_view visit_fields(const Answer& answer, auto&& show) {
  show("id", answer.id);
  return std::visit([&](const auto& outcome) { return visit_fields(outcome, show); },
                    answer.outcome);
}

// Returns the value as one line, such as `name field=value field=value`.
template <class T>
std::string line_of(const T& value) {
  std::string fields;
  const std::string_view name =
      visit_fields(value, [&fields](std::string_view field, const auto& shown) {
        fields += " ";
        fields += field;
        fields += "=" + text_of(shown);
      });
  return std::string{name} + fields;
}

}  // namespace quorate::raft
