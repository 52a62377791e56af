// RuntimeEvent: something that has happened in a node, as a constant message with fields. The
// server logs it in this form. Programs that use the library receive it as a NodeEvent.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/time.h"
#include "quorate/event.h"
#include "quorate/types.h"

namespace quorate {

struct RuntimeEvent {
  // A text that is known when the program is compiled.
  struct Constant {
    consteval Constant(const char* literal) : text(literal) {}  // NOLINT(*-explicit-constructor)
    std::string_view text;
  };
  struct Field {
    std::string_view name;
    std::variant<std::string, std::uint64_t, Duration, NodeId> value;
  };
  using Fields = std::vector<Field>;
  // Distinguishes the events of the kind kNote.
  enum class Topic : std::uint8_t {
    kProblem,
    kConnectFailed,  // `node` does not accept connections, perhaps because it has not started yet
    kProgress,       // a step of normal work, which programs do not receive
    kSnapshotSent,   // a step of normal work, which a larger log might have avoided
  };

  // Returns a text of the form `message (name value, name value): error; advice`. The last two
  // parts are the fields with these names.
  [[nodiscard]] std::string text() const;
  [[nodiscard]] NodeEvent to_node_event() const;
  [[nodiscard]] bool is_progress() const {
    return topic == Topic::kProgress || topic == Topic::kSnapshotSent;
  }

  Constant message;
  Fields fields = {};
  GroupId group = {};
  NodeEvent::Kind kind = NodeEvent::Kind::kNote;
  NodeId node = {};  // see NodeEvent::node
  Topic topic = Topic::kProblem;
};

}  // namespace quorate
