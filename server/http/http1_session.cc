#include "server/http/http1_session.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/assert.h"
#include "server/http/http_router.h"

namespace quorate::http {
namespace {

// If more bytes than this wait behind the current request, the session stops reading. The limit is
// small, because these requests are later processed outside of the connection's turn
// (fair_shares.h).
constexpr std::size_t kMaxPending = 1024;
// The connection copies each piece of the output, and takes the next one when its socket has room.
constexpr std::size_t kOutputPiece = std::size_t{8} << 10U;
constexpr std::string_view kEndOfLine = "\r\n";

std::string plain_answer(int status, std::string_view text, std::string_view connection) {
  return fmt::format(
      "HTTP/1.1 {} {}\r\n"
      "content-type: text/plain; charset=utf-8\r\n"
      "content-length: {}\r\n{}\r\n{}\n",
      status, reason_of(status), text.size() + 1, connection, text);
}

}  // namespace

std::string_view reason_of(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 204:
      return "No Content";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 408:
      return "Request Timeout";
    case 409:
      return "Conflict";
    case 415:
      return "Unsupported Media Type";
    case 417:
      return "Expectation Failed";
    case 421:
      return "Misdirected Request";
    case 429:
      return "Too Many Requests";
    case 431:
      return "Request Header Fields Too Large";
    case 500:
      return "Internal Server Error";
    case 501:
      return "Not Implemented";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    case 505:
      return "HTTP Version Not Supported";
    default:
      return "Status";
  }
}

// ---- The exchange

Http1Session::CurrentExchange::CurrentExchange(Http1Session& session, const Http1Parser& parser)
    : session_(session),
      request_(parser.head()),
      is_head_(request_.get(":method") == "HEAD"),
      is_1_1_(parser.is_1_1()) {}

void Http1Session::CurrentExchange::write_head(int status, const Headers& fields, bool has_length) {
  Http1Session& session = session_;
  has_answered = true;
  chunked_ = !has_length && is_1_1_;
  // If the client has not sent its whole body, the connection closes after this response, because
  // that is cheaper than reading the rest. It also closes if the response has neither a length nor
  // chunks, because only the closed connection then marks the end of the response.
  session.last_ = session.last_ || (session.parser_.has_body() && !received_all) ||
                  !session.parser_.keeps_alive() || (!has_length && !chunked_);
  std::string out;
  out.append("HTTP/1.1 ").append(std::to_string(status)).append(" ");
  out.append(reason_of(status)).append(kEndOfLine);
  for (std::size_t i = 0; i < fields.size(); ++i) {
    out.append(fields.name(i)).append(": ").append(fields.value(i)).append(kEndOfLine);
  }
  if (chunked_) {
    out.append("transfer-encoding: chunked\r\n");
  }
  if (session.last_) {
    out.append("connection: close\r\n");
  } else if (!is_1_1_) {
    out.append("connection: keep-alive\r\n");
  }
  out.append(kEndOfLine);
  session.append(out);
  session.owner_.has_output();
}

void Http1Session::CurrentExchange::respond(int status, const Headers& fields) {
  write_head(status, fields, fields.find("content-length").has_value());
}

void Http1Session::CurrentExchange::respond_only(int status, const Headers& fields) {
  Headers all = fields;
  all.add("content-length", "0");
  write_head(status, all, true);
  finish({});
}

void Http1Session::CurrentExchange::write(rpc::Message part) {
  QUORATE_ASSERT(!finished);
  if (part.bytes.empty() || is_head_) {
    return;
  }
  if (chunked_) {
    session_.append(fmt::format("{:x}{}", part.bytes.size(), kEndOfLine));
  }
  session_.out_.push(std::move(part));
  if (chunked_) {
    session_.append(kEndOfLine);
  }
  session_.owner_.has_output();
}

void Http1Session::CurrentExchange::finish(const Headers& /*trailers*/) {
  QUORATE_ASSERT(!finished);
  finished = true;
  if (chunked_ && !is_head_) {
    session_.append("0\r\n\r\n");
  }
  session_.owner_.has_output();
  session_.advance();
}

void Http1Session::CurrentExchange::pause_request() {
  is_paused = true;
  session_.advance();
}

void Http1Session::CurrentExchange::resume_request(std::size_t /*bytes*/) {
  is_paused = false;
  session_.advance();
}

// ---- The session

Http1Session::Http1Session(SessionContext& context, SessionOwner& owner)
    : context_(context),
      owner_(owner),
      parser_(context.options.max_header_bytes),
      alarm_([this](Instant) { on_timeout(); }) {
  wait_for_client();
}

void Http1Session::receive(std::string_view bytes) {
  if (has_ended_) {
    return;
  }
  pending_ += bytes;
  advance();
}

// Processes as much of the received data as possible. A receiver that is called here may finish its
// exchange, which calls advance() again. This inner call does nothing, and the outer call
// continues.
void Http1Session::advance() {
  if (std::exchange(advancing_, true)) {
    return;
  }
  std::string bytes = std::exchange(pending_, {});
  std::string_view left = bytes;
  while (!has_ended_ && process_next(left)) {
  }
  pending_ = left;
  advancing_ = false;
  if (has_ended_) {
    pending_.clear();
  } else {
    owner_.want(pending_.size() <= kMaxPending && !is_paused());
  }
  wait_for_client();
  owner_.has_output();
}

bool Http1Session::process_next(std::string_view& bytes) {
  if (current_ && current_->finished && (current_->received_all || last_)) {
    end_exchange();
    return !has_ended_;
  }
  if (current_ && current_->received_all) {
    return false;
  }
  held_back_ = !current_ && unsent() > 0;
  if (held_back_) {
    return false;
  }
  std::string_view body;
  switch (parser_.next(bytes, body)) {
    case Http1Parser::FoundPart::kNothing:
      return false;
    case Http1Parser::FoundPart::kHead:
      begin_exchange();
      return true;
    case Http1Parser::FoundPart::kBody:
      if (current_->receiver && !current_->finished) {
        current_->receiver->received(body);
      }
      return true;
    case Http1Parser::FoundPart::kEnd:
      current_->received_all = true;
      if (current_->receiver && !current_->finished) {
        current_->receiver->ended();
      }
      return true;
    case Http1Parser::FoundPart::kError:
      refuse();
      return false;
  }
  return false;
}

void Http1Session::begin_exchange() {
  owner_.confirm_protocol();
  largest_head_ = std::max(largest_head_, parser_.head().bytes());
  current_ = std::make_unique<CurrentExchange>(*this, parser_);
  current_->receiver = context_.router.begin(*current_);
  if (parser_.expects_continue() && !current_->finished) {
    append("HTTP/1.1 100 Continue\r\n\r\n");
    owner_.has_output();
  }
}

// Ends the current exchange. The object lives until produce(), because its receiver may be on the
// call stack.
void Http1Session::end_exchange() {
  if (last_) {
    has_ended_ = true;
    read_everything_ = current_->received_all;
  }
  finished_.push_back(std::move(current_));
}

void Http1Session::refuse() {
  context_.options.on_cut_off(owner_.peer(), rpc::CutOff::kProtocol);
  read_everything_ = false;
  // If the response has begun, the error can no longer be reported to the client.
  const bool can_respond = !current_ || !current_->has_answered;
  if (current_) {
    lost();
  }
  if (can_respond) {
    append(plain_answer(parser_.status(), parser_.error(), "connection: close\r\n"));
  }
  has_ended_ = true;
}

void Http1Session::wait_for_client() {
  const HttpOptions& options = context_.options;
  const Instant now = context_.now();
  if (is_idle()) {
    context_.wheel.set(alarm_, now + options.idle_deadline);
  } else if (is_paused() || (current_ && current_->received_all)) {
    alarm_.cancel();
  } else if (current_) {
    context_.wheel.set(alarm_, now + options.body_deadline);
  } else if (!head_begun_) {
    // The deadline starts with the first byte of the request, and later bytes do not extend it.
    context_.wheel.set(alarm_, now + options.header_deadline);
  }
  head_begun_ = !current_ && !parser_.is_between();
}

void Http1Session::on_timeout() {
  if (owner_.is_input_waiting() || (is_idle() && owner_.client_is_reading())) {
    head_begun_ = false;
    wait_for_client();
  } else {
    owner_.cut_off(is_idle() && unsent() == 0 ? rpc::CutOff::kIdle : rpc::CutOff::kTimeout);
  }
}

std::string_view Http1Session::produce() {
  if (unsent() == 0) {
    finished_.clear();
    if (std::exchange(held_back_, false)) {
      advance();
    }
  }
  std::string(std::min(unsent(), kOutputPiece), '\0').swap(piece_);  // an idle session keeps none
  out_.read(piece_);
  const CurrentExchange* const sender =
      current_ || finished_.empty() ? current_.get() : finished_.back().get();
  if (!piece_.empty() && sender != nullptr && sender->receiver) {
    sender->receiver->on_sent();
  }
  return piece_;
}

std::size_t Http1Session::memory() const {
  const std::size_t body = current_ && current_->receiver ? current_->receiver->buffered() : 0;
  // The parser has a buffer for the head, and one for a line. The exchange has a copy of the head.
  const std::size_t head = head_begun_ ? context_.options.max_header_bytes : largest_head_;
  return 3 * head + pending_.size() + body + out_.memory() + piece_.size();
}

void Http1Session::drain() {
  last_ = true;
  if (!current_) {
    has_ended_ = true;
    owner_.has_output();
  }
}

// After the client has closed its sending side, only a GET request is still answered. A client with
// any other request has probably given up, and must not receive a lock, for example.
bool Http1Session::on_half_close() {
  if (current_ && (!current_->received_all || current_->request().get(":method") != "GET")) {
    return false;
  }
  drain();
  return true;
}

void Http1Session::lost() {
  has_ended_ = true;
  alarm_.cancel();
  if (current_ && current_->receiver && !current_->finished) {
    current_->finished = true;
    current_->receiver->lost();
  }
}

}  // namespace quorate::http
