// Http1Session: serves HTTP/1.1 on one connection, one request at a time. If the client sends
// requests without waiting for the responses (pipelining), the later requests wait as unparsed
// bytes, up to a limit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/http/exchange.h"
#include "server/http/http1_parser.h"
#include "server/http/session.h"

namespace quorate::http {

// Returns the reason phrase of a status, such as "Not Found".
std::string_view reason_of(int status);

class Http1Session final : public Session {
 public:
  Http1Session(SessionContext& context, SessionOwner& owner);

  void receive(std::string_view bytes) override;
  std::string_view produce() override;
  [[nodiscard]] std::size_t memory() const override;
  [[nodiscard]] bool is_over() const override { return has_ended_ && unsent() == 0; }
  [[nodiscard]] bool has_read_everything() const override { return read_everything_; }
  void drain() override;
  bool on_half_close() override;
  void lost() override;

 private:
  // The exchange that is being served. While it writes the response head, it decides whether the
  // connection closes afterwards and whether the body is chunked.
  class CurrentExchange final : public Exchange {
   public:
    CurrentExchange(Http1Session& session, const Http1Parser& parser);

    [[nodiscard]] const Headers& request() const override { return request_; }
    [[nodiscard]] ClientConnection& connection() const override { return session_.owner_; }
    [[nodiscard]] bool has_trailers() const override { return false; }
    void respond(int status, const Headers& fields) override;
    void write(rpc::Message part) override;
    void finish(const Headers& trailers) override;
    void respond_only(int status, const Headers& fields) override;
    void reset_call() override { session_.owner_.cut_off(rpc::CutOff::kSlowCall); }
    void pause_request() override;
    void resume_request(std::size_t bytes) override;
    [[nodiscard]] std::size_t unsent() const override { return session_.unsent(); }

    std::unique_ptr<Receiver> receiver;
    bool received_all = false;  // the receiver has the whole request
    bool is_paused = false;     // the request waits for a permit
    bool finished = false;
    bool has_answered = false;  // the head of the response was written

   private:
    void write_head(int status, const Headers& fields, bool has_length);

    Http1Session& session_;
    Headers request_;
    bool is_head_;
    bool is_1_1_;
    bool chunked_ = false;
  };

  [[nodiscard]] std::size_t unsent() const { return out_.unsent(); }
  void append(std::string_view text) { out_.push(rpc::Message{Bytes::copy_of(text)}); }
  // Returns whether no request is in progress. The client may still be reading the last response.
  [[nodiscard]] bool is_idle() const { return has_ended_ || (!current_ && parser_.is_between()); }
  void advance();
  // Processes the next part of `bytes`. Returns false if nothing more can be done now.
  bool process_next(std::string_view& bytes);
  void begin_exchange();
  void end_exchange();
  void refuse();
  [[nodiscard]] bool is_paused() const {
    return current_ && current_->is_paused && !current_->finished;
  }
  void wait_for_client();
  void on_timeout();

  SessionContext& context_;
  SessionOwner& owner_;
  Http1Parser parser_;
  std::unique_ptr<CurrentExchange> current_;
  // Finished exchanges. They exist until produce() has returned their responses, because their
  // receivers report the progress, and one of them may be on the call stack.
  std::vector<std::unique_ptr<CurrentExchange>> finished_;
  std::string pending_;  // received, but not parsed yet
  OutputQueue out_{context_.run_in_background};
  std::size_t largest_head_ = 0;  // the parser keeps the memory of a head for the next one
  std::string piece_;             // the last result of produce()
  bool advancing_ = false;
  bool last_ = false;  // no further request is served
  bool has_ended_ = false;
  bool head_begun_ = false;
  bool held_back_ = false;       // the next pipelined request waits until the last response is sent
  bool read_everything_ = true;  // all requests so far were valid and read to their end
  env::CallbackTimer alarm_;
};

}  // namespace quorate::http
