// Reads the messages of a gRPC stream, with the input split into pieces of different sizes
// (server/http/grpc_frame.h).
#include "server/http/grpc_frame.h"

#include <algorithm>
#include <string>
#include <vector>

#include "harness.h"

using namespace quorate;

namespace {

constexpr std::size_t kMaxMessage = 1000;

struct Read {
  std::vector<std::string> messages;
  std::string error;
  bool within = false;
};

Read read(std::string_view bytes, std::size_t piece) {
  Read read;
  http::GrpcReader reader{kMaxMessage};
  while (!bytes.empty() && !reader.failed()) {
    std::string_view part = bytes.substr(0, std::min(piece, bytes.size()));
    bytes.remove_prefix(part.size());
    std::string_view message;
    while (reader.next(part, message)) {
      fuzz::expect(message.size() <= kMaxMessage, "no message is larger than the limit");
      read.messages.emplace_back(message);
    }
    fuzz::expect(reader.failed() || part.empty(),
                 "a reader that waits for data has consumed its input");
  }
  read.error = reader.failed() ? reader.failed()->message : "";
  read.within = read.error.empty() && reader.is_within();
  return read;
}

void expect_same(const Read& a, const Read& b) {
  fuzz::expect(a.messages == b.messages, "the messages do not depend on the pieces");
  fuzz::expect(a.error == b.error, "the error does not depend on the pieces");
  fuzz::expect(a.within == b.within, "the state of the reader does not depend on the pieces");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes = fuzz::text_of(data, size);
  const Read whole = read(bytes, std::max<std::size_t>(bytes.size(), 1));
  for (const std::size_t piece : {std::size_t{1}, std::size_t{3}, std::size_t{6}}) {
    expect_same(whole, read(bytes, piece));
  }
  std::string again;
  for (const std::string& message : whole.messages) {
    again.append(http::grpc_prefix(message.size()).text()).append(message);
  }
  fuzz::expect(bytes.starts_with(again), "encoding the messages returns the input");
  return 0;
}
