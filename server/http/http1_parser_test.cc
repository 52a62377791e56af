#include "server/http/http1_parser.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace quorate::http {
namespace {

using FoundPart = Http1Parser::FoundPart;

// Parses `bytes`. Returns a line such as `POST /path [body]` for each request, and the status code
// of a refused request.
std::vector<std::string> read(std::string_view bytes, std::size_t piece = SIZE_MAX,
                              std::size_t max_header = 1000) {
  Http1Parser parser{max_header};
  std::vector<std::string> requests;
  std::string body;
  for (bool more = true; more;) {
    std::string_view part = bytes.substr(0, piece);
    bytes.remove_prefix(part.size());
    more = !bytes.empty();
    for (bool again = true; again;) {
      std::string_view some;
      switch (parser.next(part, some)) {
        case FoundPart::kNothing:
          again = false;
          break;
        case FoundPart::kHead:
          requests.push_back(std::string{parser.head().get(":method")} + " " +
                             std::string{parser.head().get(":path")} +
                             (parser.keeps_alive() ? "" : " close"));
          body.clear();
          break;
        case FoundPart::kBody:
          body += some;
          break;
        case FoundPart::kEnd:
          requests.back() += " [" + body + "]";
          break;
        case FoundPart::kError:
          requests.push_back(std::to_string(parser.status()));
          return requests;
      }
    }
  }
  return requests;
}

std::string get(std::string_view fields) {
  return "GET / HTTP/1.1\r\nHost: a\r\n" + std::string{fields} + "\r\n";
}

TEST(Http1Parser, ReadsTheSameRequestsForEveryPieceSize) {
  const std::string bytes =
      "GET /health?x=1 HTTP/1.1\r\nHost: a\r\n\r\n"
      "\r\nPOST /v3/kv/put HTTP/1.1\r\nhost:a\r\nContent-Length: 5\r\n\r\nhello"
      "POST /v3/watch HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: Chunked\r\n\r\n"
      "3;name=value\r\nabc\r\n0A\r\n0123456789\r\n0\r\nTrailer: x\r\n\r\n"
      "GET http://a.b/c HTTP/1.1\r\nHost: a\r\nConnection: x, Close\r\n\r\n"
      "GET /lines HTTP/1.1\nHost: a\n\n"
      "GET / HTTP/1.0\r\n\r\n";
  const std::vector<std::string> expected{
      "GET /health?x=1 []", "POST /v3/kv/put [hello]", "POST /v3/watch [abc0123456789]",
      "GET /c close []",    "GET /lines []",           "GET / close []"};
  for (std::size_t piece = 1; piece <= bytes.size(); ++piece) {
    EXPECT_EQ(read(bytes, piece), expected) << piece;
  }
}

TEST(Http1Parser, AmbiguousAndInvalidRequestsAreRefused) {
  const std::vector<std::pair<std::string, std::string>> cases{
      {"GET / HTTP/1.1\r\nHost: a\r\r\n\r\n", "400"},
      {"GET  / HTTP/1.1\r\n", "400"},
      {"GET /\r\n", "400"},
      {"G(T / HTTP/1.1\r\n", "400"},
      {"GET nowhere HTTP/1.1\r\n", "400"},
      {"GET /\x01 HTTP/1.1\r\n", "400"},
      {"GET / HTTP/2.0\r\n", "505"},
      {"GET / FTP/1.1\r\n", "400"},
      {"\r\n\r\nGET / HTTP/1.1\r\n", "400"},
      {"GET / HTTP/1.1\r\n\r\n", "400"},
      {get("Host: b\r\n"), "400"},
      {get(" folded: x\r\n"), "400"},
      {get("Name : x\r\n"), "400"},
      {get("nothing\r\n"), "400"},
      {get("a: \x02\r\n"), "400"},
      {get("Content-Length: 5\r\nContent-Length: 5\r\n"), "400"},
      {get("Content-Length: +5\r\n"), "400"},
      {get("Content-Length: 5, 5\r\n"), "400"},
      {get("Content-Length: 99999999999999999999\r\n"), "400"},
      {get("Content-Length: 5\r\nTransfer-Encoding: chunked\r\n"), "400"},
      {get("Transfer-Encoding: gzip, chunked\r\n"), "501"},
      {get("Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n"), "501"},
      {"POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n", "400"},
      {get("Expect: miracles\r\n"), "417"},
  };
  for (const auto& [bytes, status] : cases) {
    const auto found = read(bytes);
    ASSERT_FALSE(found.empty()) << bytes;
    EXPECT_EQ(found.back(), status) << bytes;
  }
}

TEST(Http1Parser, InvalidChunksAreRefused) {
  const std::string head = get("Transfer-Encoding: chunked\r\n");
  for (const auto* body :
       {"x\r\n", "\r\n", "3\r\nabcd\r\n", "-1\r\n", "ffffffffffffffffff\r\n", "3\nabc\r\n"}) {
    EXPECT_EQ(read(head + body).back(), "400") << body;
  }
}

TEST(Http1Parser, HeadsAndTrailersAboveTheLimitAreRefused) {
  EXPECT_EQ(read(get("a: " + std::string(960, 'x') + "\r\n")).back(), "GET / []");
  EXPECT_EQ(read(get("a: " + std::string(980, 'x') + "\r\n")).back(), "431");
  EXPECT_EQ(read(get("a: " + std::string(980, 'x')), 1).back(), "431");
  EXPECT_EQ(read(std::string(2000, 'G'), 100).back(), "431");
  const std::string chunked = get("Transfer-Encoding: chunked\r\n") + "0\r\n";
  EXPECT_EQ(read(chunked + "a: " + std::string(2000, 'x')).back(), "431");
}

TEST(Http1Parser, OnlyThePathOfAnAbsoluteTargetIsUsed) {
  EXPECT_EQ(read("GET http://a.b HTTP/1.1\r\nHost: a\r\n\r\n").back(), "GET / []");
}

}  // namespace
}  // namespace quorate::http
