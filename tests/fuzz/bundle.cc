// Decodes the body of a frame: messages of many groups, or a part of a snapshot
// (runtime/peers/peer_messages.h).
#include "runtime/peers/peer_messages.h"

#include <variant>
#include <vector>

#include "harness.h"

using namespace quorate;

namespace {

// Encodes everything that was decoded from one body. Messages of groups share one bundle.
std::string encode_all(const std::vector<PeerMessage>& all) {
  FrameBodyBuilder messages;
  std::string out;
  for (const PeerMessage& said : all) {
    if (const auto* message = std::get_if<GroupMessage>(&said)) {
      messages.add(message->group, message->message, message->sender);
      continue;
    }
    std::visit(
        [&](const auto& what) {
          if constexpr (!std::is_same_v<std::decay_t<decltype(what)>, GroupMessage>) {
            out += encode(what).text();
          }
        },
        said);
  }
  return messages.empty() ? out : std::string{FrameBody{messages.take()}.joined().text()};
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const Bytes in = Bytes::copy_of(fuzz::text_of(data, size));
  std::vector<PeerMessage> said;
  if (!decode(in, said) || said.empty()) {
    return 0;
  }
  fuzz::expect(encode_all(said) == in.text(), "encoding the decoded body returns the input");
  return 0;
}
