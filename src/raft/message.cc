#include "quorate/raft/message.h"

#include "raft/text_of.h"

namespace quorate::raft {

MessageClass message_class(const MessageBody& body) {
  return std::visit([](const auto& message) { return message.kClass; }, body);
}

std::string_view message_name(const MessageBody& body) {
  return std::visit([](const auto& message) { return message.kName; }, body);
}

const char* describe(Symptom symptom) {
  switch (symptom) {
    case Symptom::kSlowDisk:
      return "disk";
    case Symptom::kSlowReplication:
      return "replication";
    case Symptom::kLateTimers:
      return "cpu";
    case Symptom::kSlowForwarding:
      return "forwarding";
  }
  return "unknown";
}

std::string describe(const Message& message) {
  std::string line{message_name(message.body)};
  line += " -> " + text_of(message.to);
  std::visit(
      [&line](const auto& body) {
        body.fields([&line](std::string_view name, const auto& value) {
          line += " ";
          line += name;
          line += "=" + text_of(value);
        });
      },
      message.body);
  return line;
}

std::string text_of(const std::vector<TermRun>& runs) {
  std::string text;
  for (const TermRun& run : runs) {
    text += (text.empty() ? "" : ",") + describe(run);
  }
  return text.empty() ? "-" : text;
}

}  // namespace quorate::raft
