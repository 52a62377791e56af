#include "raft/trace.h"

#include <concepts>
#include <type_traits>

#include "base/text.h"
#include "raft/event_fields.h"

namespace quorate::raft {
namespace {

// ---- One field

template <class T>
std::string json_of(const T& value) {
  if constexpr (std::same_as<T, bool>) {
    return value ? "true" : "false";
  } else if constexpr (std::unsigned_integral<T>) {
    return std::to_string(value);
  } else if constexpr (requires { value.value(); }) {
    return std::to_string(value.value());  // terms, indexes, nodes, requests
  } else if constexpr (std::same_as<T, std::vector<Entry>>) {
    return std::to_string(value.size());
  } else {
    return json_quoted(text_of(value));
  }
}

// ---- One line

// Pads the role, so that the rest of each line is aligned.
std::string aligned_role(Role role) {
  std::string text = describe(role);
  text.resize(13, ' ');
  return text;
}

class TraceLine {
 public:
  TraceLine(TraceFormat format, Instant now, const BasicStatus& at,
            std::optional<GroupId> group = {})
      : json_(format == TraceFormat::kJson) {
    if (json_) {
      head_ = "{\"at\":" + std::to_string(micros(now)) + ",\"node\":" + json_of(at.id) +
              ",\"role\":" + json_quoted(describe(at.role)) + ",\"in_term\":" + json_of(at.term);
      head_ += group ? ",\"group\":" + json_of(*group) : "";
    } else {
      head_ = "[" + text_of(at.id) + " " + aligned_role(at.role) + " t" + text_of(at.term) + "] ";
    }
  }

  void operator()(std::string_view field, const auto& value) {
    if (json_) {
      // Renames `at` and `kind`, because every JSON line already has fields with these names.
      field = field == "at" ? "position" : field == "kind" ? "read_kind" : field;
      fields_ += "," + json_quoted(field) + ":" + json_of(value);
    } else {
      fields_ += " ";
      fields_ += field;
      fields_ += "=" + text_of(value);
    }
  }
  // Adds a field only if the format is JSON.
  void add_to_json(std::string_view field, const auto& value) {
    if (json_) {
      (*this)(field, value);
    }
  }
  void add_log_to_json(const BasicStatus& at) {
    add_to_json("log_end", at.last);
    add_to_json("log_stable", at.stable);
  }
  // Returns the line. In JSON it contains `kind`, and in text `arrow`.
  [[nodiscard]] std::string finish(std::string_view kind, std::string_view arrow,
                                   std::string_view name) const {
    if (json_) {
      return head_ + ",\"kind\":" + json_quoted(kind) + ",\"name\":" + json_quoted(name) + fields_ +
             "}";
    }
    return head_ + std::string{arrow} + std::string{name} + fields_;
  }

 private:
  bool json_;
  std::string head_;
  std::string fields_;
};

// ---- The lines of one step

class TraceBuilder {
 public:
  TraceBuilder(TraceFormat format, Instant now, std::optional<GroupId> group)
      : format_(format), now_(now), group_(group) {}

  void add_event(const BasicStatus& at, const BasicStatus& after, const Event& event) {
    TraceLine line{format_, now_, at, group_};
    const bool received = std::holds_alternative<Received>(event);
    const std::string_view name = received
                                      ? add_received(line, at, std::get<Received>(event).message)
                                      : visit_fields(event, line);
    line.add_to_json("vote_before", at.vote);
    line.add_to_json("commit_before", at.committed);
    line.add_log_to_json(after);
    lines_.push_back(line.finish(received ? "received" : "event", received ? "<- " : "", name));
  }
  template <class T>
  void add_effect(const BasicStatus& at, std::string_view kind, const T& value) {
    TraceLine line{format_, now_, at, group_};
    const std::string_view name = visit_fields(value, line);
    lines_.push_back(line.finish(kind, "  ", name));
  }
  void add_message(const BasicStatus& at, const Message& message, const WriteNumber* after) {
    TraceLine line{format_, now_, at, group_};
    const bool json = format_ == TraceFormat::kJson;
    std::string name{message_name(message.body)};
    if (json) {
      line("to", message.to);
      line("term", message.term);
    } else {
      name += " -> " + text_of(message.to);
    }
    std::visit([&](const auto& body) { body.fields(line); }, message.body);
    if (after != nullptr) {
      line("after_write", *after);
    }
    lines_.push_back(line.finish("sends", "  ", name));
  }
  template <class T>
  void add_fact(const BasicStatus& at, std::string_view kind, std::string_view name,
                std::string_view field, const T& value) {
    TraceLine line{format_, now_, at, group_};
    line(field, value);
    lines_.push_back(line.finish(kind, "  ", name));
  }
  void add_state_change(const BasicStatus& at, StateChange what) {
    lines_.push_back(TraceLine{format_, now_, at, group_}.finish("happened", "  ", describe(what)));
  }
  std::vector<std::string> take() { return std::move(lines_); }

 private:
  // The text shows the term of the message only if it differs from the term of the member.
  std::string_view add_received(TraceLine& line, const BasicStatus& at,
                                const Message& message) const {
    line("from", message.from);
    if (message.term != at.term || format_ == TraceFormat::kJson) {
      line("term", message.term);
    }
    std::visit([&](const auto& body) { body.fields(line); }, message.body);
    return message_name(message.body);
  }

  TraceFormat format_;
  Instant now_;
  std::optional<GroupId> group_;
  std::vector<std::string> lines_;
};

}  // namespace

std::vector<std::string> trace(TraceFormat format, Instant now, const BasicStatus& before,
                               const BasicStatus& after, const Event* event, const Output& output,
                               std::optional<GroupId> group) {
  TraceBuilder builder{format, now, group};
  if (event != nullptr) {
    builder.add_event(before, after, *event);
  }
  for (const StateChange what : output.state_changes) {
    builder.add_state_change(after, what);
  }
  if (after.committed != before.committed) {
    builder.add_fact(after, "commit", "commit", "index", after.committed);
  }
  if (output.persist.number != WriteNumber{}) {
    builder.add_effect(after, "writes", output.persist);
  }
  for (const Message& message : output.send_now) {
    builder.add_message(after, message, nullptr);
  }
  for (const DeferredMessage& deferred : output.send_after_persist) {
    builder.add_message(after, deferred.message, &deferred.after);
  }
  if (output.restore_snapshot) {
    builder.add_fact(after, "applies", "restore", "snapshot", *output.restore_snapshot);
  }
  if (!output.committed.empty()) {
    builder.add_fact(after, "applies", "apply", "entries", Span{output.committed});
  }
  for (const LoadEntries& read : output.entries_to_load) {
    builder.add_effect(after, "reads", read);
  }
  for (const Answer& answer : output.answers) {
    builder.add_effect(after, "answers", answer);
  }
  return builder.take();
}

std::string trace_note(TraceFormat format, Instant now, NodeId node,
                       const std::optional<BasicStatus>& at, const std::string& what) {
  if (at) {
    TraceLine line{format, now, *at};
    line.add_log_to_json(*at);
    return line.finish("note", "* ", what);
  }
  if (format == TraceFormat::kJson) {
    return "{\"at\":" + std::to_string(micros(now)) + ",\"node\":" + json_of(node) +
           ",\"kind\":\"note\",\"name\":" + json_quoted(what) + "}";
  }
  return "[" + text_of(node) + " down] * " + what;
}

}  // namespace quorate::raft
