// Parses HTTP/1 requests, with the input split into pieces of different sizes
// (server/http/http1_parser.h).
#include "server/http/http1_parser.h"

#include <algorithm>
#include <string>

#include "harness.h"

using namespace quorate;

namespace {

using Found = http::Http1Parser::FoundPart;

constexpr std::size_t kMaxHeader = 512;

void append_head(const http::Http1Parser& parser, std::string& out) {
  const http::Headers& head = parser.head();
  fuzz::expect(head.get(":path").starts_with('/') || head.get(":path") == "*",
               "a path begins with a slash");
  for (std::size_t i = 0; i < head.size(); ++i) {
    fuzz::expect(head.value(i).find_first_of("\r\n") == std::string_view::npos &&
                     head.value(i).find('\0') == std::string_view::npos,
                 "no field contains the end of a line");
    out.append(head.name(i)).append("=").append(head.value(i)).append(";");
  }
  out.append(parser.keeps_alive() ? "stays" : "goes");
  out.append(parser.expects_continue() ? "!" : "").append("\n");
}

// Returns everything that the parser reads, as text. The parts of a body are joined, because their
// sizes depend on the pieces.
std::string read(std::string_view bytes, std::size_t piece) {
  http::Http1Parser parser{kMaxHeader};
  std::string out;
  while (!bytes.empty()) {
    std::string_view part = bytes.substr(0, std::min(piece, bytes.size()));
    bytes.remove_prefix(part.size());
    for (bool again = true; again;) {
      std::string_view body;
      switch (parser.next(part, body)) {
        case Found::kNothing:
          fuzz::expect(part.empty(), "a reader that waits for data has consumed its input");
          again = false;
          break;
        case Found::kHead:
          append_head(parser, out);
          break;
        case Found::kBody:
          fuzz::expect(!body.empty(), "a part of a body is not empty");
          out.append(body);
          break;
        case Found::kEnd:
          out.append("\nend\n");
          break;
        case Found::kError:
          fuzz::expect(parser.status() >= 400 && !parser.error().empty(), "an error has a message");
          return out + std::to_string(parser.status());
      }
    }
  }
  return out;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes = fuzz::text_of(data, size);
  const std::string whole = read(bytes, std::max<std::size_t>(bytes.size(), 1));
  for (const std::size_t piece : {std::size_t{1}, std::size_t{2}, std::size_t{13}}) {
    fuzz::expect(whole == read(bytes, piece), "the result does not depend on the pieces");
  }
  return 0;
}
