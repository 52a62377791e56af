#include "server/http/http1_parser.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include <fmt/format.h>

namespace quorate::http {
namespace {

using FoundPart = Http1Parser::FoundPart;

bool is_token_char(char c) {
  constexpr std::string_view kMarks = "!#$%&'*+-.^_`|~";
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         kMarks.contains(c);
}
bool is_token(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, is_token_char);
}
bool is_value_char(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return c == '\t' || (byte >= 0x20 && byte != 0x7f);
}
bool is_target_char(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return byte > 0x20 && byte < 0x7f;
}

std::string lower(std::string_view text) {
  std::string out{text};
  for (char& c : out) {
    c = c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c;
  }
  return out;
}

std::string_view trim(std::string_view text) {
  const std::size_t first = text.find_first_not_of(" \t");
  if (first == std::string_view::npos) {
    return {};
  }
  return text.substr(first, text.find_last_not_of(" \t") - first + 1);
}

// Parses a number that fills the whole text. Signs and spaces are errors.
bool parse_number(std::string_view text, int base, std::uint64_t& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  return !text.empty() && error == std::errc{} && end == text.data() + text.size() &&
         number <= (std::uint64_t{1} << 62U);
}

std::size_t count_of(const Headers& fields, std::string_view name) {
  std::size_t count = 0;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    count += fields.name(i) == name ? 1U : 0U;
  }
  return count;
}

}  // namespace

FoundPart Http1Parser::fail(int status, std::string why) {
  state_ = ParserState::kFailed;
  status_ = status;
  error_ = std::move(why);
  return FoundPart::kError;
}

FoundPart Http1Parser::next(std::string_view& bytes, std::string_view& body) {
  if (state_ == ParserState::kFailed) {
    return FoundPart::kError;
  }
  if (state_ == ParserState::kEnd) {
    state_ = ParserState::kRequestLine;
    section_ = 0;
    blank_line_ = false;
    return FoundPart::kEnd;
  }
  while (!bytes.empty()) {
    if (state_ == ParserState::kBody || state_ == ParserState::kChunk) {
      return take_body(bytes, body);
    }
    if (!take_line(bytes)) {
      return section_ > max_header_bytes_
                 ? fail(431, fmt::format("the header is longer than {} bytes", max_header_bytes_))
                 : FoundPart::kNothing;
    }
    std::string line = std::exchange(line_, {});
    line.pop_back();
    if (line.ends_with('\r')) {
      line.pop_back();
    } else if (state_ != ParserState::kRequestLine && state_ != ParserState::kFields) {
      return fail(400, "a line of a chunked body must end with CR LF");
    }
    const FoundPart found = line_complete(line);
    if (found != FoundPart::kNothing) {
      return found;
    }
    if (state_ == ParserState::kEnd) {
      return next(bytes, body);
    }
  }
  return FoundPart::kNothing;
}

// Moves bytes to line_ until the line is complete. Returns false if its end has not arrived yet.
// Does not store a line above max_header_bytes_, so that a client cannot fill the memory.
bool Http1Parser::take_line(std::string_view& bytes) {
  const std::size_t found = bytes.find('\n');
  const std::size_t size = found == std::string_view::npos ? bytes.size() : found + 1;
  section_ += size;
  if (section_ > max_header_bytes_) {
    return false;
  }
  line_ += bytes.substr(0, size);
  bytes.remove_prefix(size);
  return found != std::string_view::npos;
}

FoundPart Http1Parser::line_complete(std::string_view line) {
  switch (state_) {
    case ParserState::kRequestLine:
      return request_line(line);
    case ParserState::kFields:
      return line.empty() ? fields_complete() : field(line);
    case ParserState::kChunkSize:
      return chunk_size(line);
    case ParserState::kChunkEnd:
      if (!line.empty()) {
        return fail(400, "a chunk is longer than its size");
      }
      section_ = 0;
      state_ = ParserState::kChunkSize;
      return FoundPart::kNothing;
    default:
      // Trailers are ignored.
      state_ = line.empty() ? ParserState::kEnd : ParserState::kTrailers;
      return FoundPart::kNothing;
  }
}

// ---- The head

FoundPart Http1Parser::request_line(std::string_view line) {
  if (line.empty() && !std::exchange(blank_line_, true)) {
    return FoundPart::kNothing;
  }
  const std::size_t first = line.find(' ');
  const std::size_t last = line.rfind(' ');
  if (first == std::string_view::npos || first == last) {
    return fail(400, "the request line must contain a method, a target and a version");
  }
  const std::string_view method = line.substr(0, first);
  const std::string_view version = line.substr(last + 1);
  if (!is_token(method)) {
    return fail(400, "the method contains an invalid character");
  }
  if (version != "HTTP/1.1" && version != "HTTP/1.0") {
    const bool is_http = version.starts_with("HTTP/");
    return fail(is_http ? 505 : 400, "the version must be HTTP/1.1 or HTTP/1.0");
  }
  minor_ = version.back() == '1' ? 1 : 0;
  keep_alive_ = minor_ == 1;
  expects_continue_ = false;
  head_.clear();
  head_.add(":method", method);
  state_ = ParserState::kFields;
  return target(line.substr(first + 1, last - first - 1));
}

FoundPart Http1Parser::target(std::string_view target) {
  if (target.empty() || !std::ranges::all_of(target, is_target_char)) {
    return fail(400, "the target is empty or contains an invalid character");
  }
  if (target.starts_with("http://")) {
    const std::size_t slash = target.find('/', 7);
    target = slash == std::string_view::npos ? "/" : target.substr(slash);
  }
  if (target[0] != '/' && target != "*") {
    return fail(400, "the target must be a path");
  }
  head_.add(":path", target);
  return FoundPart::kNothing;
}

FoundPart Http1Parser::field(std::string_view line) {
  const std::size_t colon = line.find(':');
  if (colon == std::string_view::npos || !is_token(line.substr(0, colon))) {
    return fail(400, "a header must begin with a name and a colon");
  }
  const std::string_view value = trim(line.substr(colon + 1));
  if (!std::ranges::all_of(value, is_value_char)) {
    return fail(400, "the value of a header contains a control character");
  }
  const std::string name = lower(line.substr(0, colon));
  if (name == "connection") {
    note_connection(value);
  }
  head_.add(name, value);
  return FoundPart::kNothing;
}

void Http1Parser::note_connection(std::string_view value) {
  while (!value.empty()) {
    const std::size_t comma = std::min(value.find(','), value.size());
    const std::string option = lower(trim(value.substr(0, comma)));
    if (option == "close") {
      keep_alive_ = false;
    } else if (option == "keep-alive" && minor_ == 0) {
      keep_alive_ = true;
    }
    value.remove_prefix(std::min(comma + 1, value.size()));
  }
}

FoundPart Http1Parser::fields_complete() {
  section_ = 0;
  if (const std::size_t hosts = count_of(head_, "host"); hosts > 1 || (hosts == 0 && minor_ == 1)) {
    return fail(400, "a request must have exactly one Host header");
  }
  if (const auto expectation = head_.find("expect")) {
    if (lower(*expectation) != "100-continue") {
      return fail(417, "the only supported value of Expect is 100-continue");
    }
    expects_continue_ = minor_ == 1;
  }
  return body_follows();
}

FoundPart Http1Parser::body_follows() {
  const auto encoding = head_.find("transfer-encoding");
  const std::size_t lengths = count_of(head_, "content-length");
  left_ = 0;
  if (encoding && (lengths > 0 || minor_ == 0)) {
    return fail(400,
                "Transfer-Encoding is not allowed in HTTP/1.0 or together with Content-Length");
  }
  if (encoding && (lower(*encoding) != "chunked" || count_of(head_, "transfer-encoding") > 1)) {
    return fail(501, "the only supported Transfer-Encoding is chunked");
  }
  if (lengths > 1 || (lengths == 1 && !parse_number(head_.get("content-length"), 10, left_))) {
    return fail(400, "Content-Length must be a single number");
  }
  expects_continue_ = expects_continue_ && (encoding || left_ > 0);
  state_ = encoding ? ParserState::kChunkSize : left_ > 0 ? ParserState::kBody : ParserState::kEnd;
  return FoundPart::kHead;
}

// ---- The body

FoundPart Http1Parser::take_body(std::string_view& bytes, std::string_view& body) {
  body = bytes.substr(0, static_cast<std::size_t>(std::min<std::uint64_t>(left_, bytes.size())));
  bytes.remove_prefix(body.size());
  left_ -= body.size();
  if (left_ == 0) {
    state_ = state_ == ParserState::kBody ? ParserState::kEnd : ParserState::kChunkEnd;
  }
  return FoundPart::kBody;
}

FoundPart Http1Parser::chunk_size(std::string_view line) {
  const std::string_view size = trim(line.substr(0, line.find(';')));
  if (!parse_number(size, 16, left_)) {
    return fail(400, "a chunk must begin with its size");
  }
  section_ = 0;
  state_ = left_ > 0 ? ParserState::kChunk : ParserState::kTrailers;
  return FoundPart::kNothing;
}

}  // namespace quorate::http
