#include "runtime/common/runtime_event.h"

#include "base/text.h"

namespace quorate {
namespace {

struct EventFieldText {
  std::string operator()(const std::string& text) const { return text; }
  std::string operator()(std::uint64_t number) const { return std::to_string(number); }
  std::string operator()(NodeId node) const { return node_label(node); }
  std::string operator()(Duration time) const {
    return std::to_string(time / std::chrono::milliseconds{1}) + " ms";
  }
};

}  // namespace

std::string RuntimeEvent::text() const {
  std::string details;
  std::string ending;
  for (const Field& field : fields) {
    const std::string value = std::visit(EventFieldText{}, field.value);
    if (field.name == "error") {
      ending += ": " + value;
    } else if (field.name == "advice") {
      ending += "; " + value;
    } else {
      details += (details.empty() ? " (" : ", ") + std::string{field.name} + " " + value;
    }
  }
  return std::string{message.text} + details + (details.empty() ? "" : ")") + ending;
}

NodeEvent RuntimeEvent::to_node_event() const {
  NodeEvent event;
  event.kind = kind;
  event.group = group;
  event.node = node;
  event.text = text();
  return event;
}

}  // namespace quorate
