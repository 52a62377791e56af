// Http1Parser: parses HTTP/1.1 requests from a stream of bytes.
//
// It refuses everything that another parser could understand differently, because attackers use
// such differences to smuggle requests past proxies. For example, a header name must be followed
// directly by its colon, a header must not continue on the next line, and a body must have one
// length. Lines end with CR LF. The lines of a head may also end with LF alone, as some people and
// simple programs write them.
//
//     head -> (body)* -> end -> head ...
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/http/headers.h"

namespace quorate::http {

class Http1Parser {
 public:
  enum class FoundPart : std::uint8_t {
    kNothing,  // more input is needed
    kHead,     // head() is complete
    kBody,     // a part of the body, as a view of the input
    kEnd,      // the request is complete; the next call starts the next request
    kError,    // the request is invalid: status() and error() describe why
  };

  explicit Http1Parser(std::size_t max_header_bytes) : max_header_bytes_(max_header_bytes) {}

  // Parses the next part of a request, and removes its bytes from the front of `bytes`. If the
  // result is kBody, `body` contains these bytes.
  FoundPart next(std::string_view& bytes, std::string_view& body);

  // ---- The current request, after kHead

  // Returns `:method`, `:path` and the headers, with names in lower case.
  [[nodiscard]] const Headers& head() const { return head_; }
  // Returns whether the connection stays open for another request.
  [[nodiscard]] bool keeps_alive() const { return keep_alive_; }
  // Returns whether the client speaks HTTP/1.1. HTTP/1.0 has no chunked bodies.
  [[nodiscard]] bool is_1_1() const { return minor_ == 1; }
  // Returns whether the client waits for `100 Continue` before it sends the body.
  [[nodiscard]] bool expects_continue() const { return expects_continue_; }
  // Returns whether a part of the body is still missing. Requires: next() has not returned kEnd
  // yet.
  [[nodiscard]] bool has_body() const { return state_ != ParserState::kEnd; }
  // Returns whether no byte of the next request has arrived yet.
  [[nodiscard]] bool is_between() const {
    return state_ == ParserState::kRequestLine && line_.empty();
  }

  [[nodiscard]] int status() const { return status_; }
  [[nodiscard]] const std::string& error() const { return error_; }

 private:
  enum class ParserState : std::uint8_t {
    kRequestLine,
    kFields,
    kBody,
    kChunkSize,
    kChunk,
    kChunkEnd,
    kTrailers,
    kEnd,
    kFailed
  };

  FoundPart fail(int status, std::string why);
  bool take_line(std::string_view& bytes);
  FoundPart take_body(std::string_view& bytes, std::string_view& body);
  FoundPart line_complete(std::string_view line);
  FoundPart request_line(std::string_view line);
  FoundPart target(std::string_view target);
  FoundPart field(std::string_view line);
  FoundPart fields_complete();
  FoundPart body_follows();
  FoundPart chunk_size(std::string_view line);
  void note_connection(std::string_view value);

  std::size_t max_header_bytes_;
  ParserState state_ = ParserState::kRequestLine;
  std::string line_;         // the current line, while it is incomplete
  std::size_t section_ = 0;  // bytes that count towards max_header_bytes_
  Headers head_;
  int minor_ = 1;
  bool keep_alive_ = true;
  bool expects_continue_ = false;
  bool blank_line_ = false;  // an empty line came before the request; a second one is an error
  std::uint64_t left_ = 0;   // bytes of the body or the chunk that are still missing
  int status_ = 0;
  std::string error_;
};

}  // namespace quorate::http
