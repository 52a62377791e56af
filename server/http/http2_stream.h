// Http2Stream: one exchange of an HTTP/2 session.
//
// The parts of the response wait in a queue, without being copied. nghttp2 reads from the queue
// when the client's flow-control windows have room. When the receiver has processed received data,
// the session opens the client's window again, unless the request waits for a permit.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <nghttp2/nghttp2.h>

#include "server/http/exchange.h"
#include "server/http/output_queue.h"

namespace quorate::http {

// Http2HeadCheck: checks the headers of an HTTP/2 request by the rules of RFC 9113 (8.2, 8.3),
// except that `:authority` may have any value, because etcdctl 3.4 sends a whole URL there. nghttp2
// would refuse the URL, so its own checks are disabled.
class Http2HeadCheck {
 public:
  // Checks one header. Requires: called for all headers, in the order in which they arrived.
  void field(std::string_view name, std::string_view value);
  // Returns whether all headers were valid and no required one is missing.
  [[nodiscard]] bool well_formed() const { return is_valid_ && method_ && scheme_ && path_; }
  // Returns the value of `content-length`, if the request has one.
  [[nodiscard]] std::optional<std::uint64_t> content_length() const { return content_length_; }

 private:
  bool pseudo_field(std::string_view name, std::string_view value);
  bool plain_field(std::string_view name, std::string_view value);

  bool is_valid_ = true;
  bool plain_began_ = false;
  bool method_ = false;
  bool scheme_ = false;
  bool path_ = false;
  bool authority_ = false;
  std::optional<std::uint64_t> content_length_;
};

class Http2Session;

class Http2Stream final : public Exchange {
 public:
  Http2Stream(Http2Session& session, std::int32_t id);
  ~Http2Stream() override;

  // Links of the session's list of streams.
  Http2Stream* newer = nullptr;
  Http2Stream* older = nullptr;
  bool seen = false;  // a part of the response was sent

  // ---- Called by the session when frames arrive

  void add_field(std::string_view name, std::string_view value);
  // Called when the head is complete. Asks the HttpRouter for a receiver.
  void begin();
  void received(std::string_view bytes);
  void remote_ended();
  void lost();
  // Copies the next part of the response body to `into`. Returns its size, or NGHTTP2_ERR_DEFERRED
  // if there is no data yet.
  ssize_t read(std::span<std::uint8_t> into, std::uint32_t& flags);
  // Called when the response is complete but the request is not. Returns true if the stream should
  // read and drop the rest of the request, up to a limit, because some clients treat a reset as a
  // failure. Returns false for gRPC, whose clients accept that the session resets the stream.
  [[nodiscard]] bool keeps_reading_request();

  // ---- Exchange

  [[nodiscard]] const Headers& request() const override { return request_; }
  [[nodiscard]] ClientConnection& connection() const override;
  [[nodiscard]] bool has_trailers() const override { return true; }
  void respond(int status, const Headers& fields) override;
  void write(rpc::Message part) override;
  void finish(const Headers& trailers) override;
  void respond_only(int status, const Headers& fields) override;
  void reset_call() override;
  void pause_request() override;
  void resume_request(std::size_t bytes) override;
  [[nodiscard]] std::size_t unsent() const override { return queue_.unsent(); }
  [[nodiscard]] std::shared_ptr<rpc::SendBacklog> backlog() const override;

 private:
  static constexpr std::size_t kUsualHead = 256;
  static constexpr std::size_t kOverhead = 2048;  // the memory of a stream and its call, roughly
  static constexpr std::size_t kMaxDiscardedBytes = std::size_t{1} << 20U;

  void submit_head(int status, const Headers& fields, bool is_all);
  void resume();
  void count_request();
  void count_unsent();
  void refuse_malformed();

  Http2Session& session_;
  std::int32_t id_;
  Http2HeadCheck head_;
  std::uint64_t received_bytes_ = 0;  // received bytes of the body
  Headers request_;
  Headers trailers_;
  std::unique_ptr<Receiver> receiver_;
  std::size_t request_bytes_ = 0;   // the memory that the session has counted for the request
  std::size_t withheld_bytes_ = 0;  // of the stream's window, while the request is paused

  bool is_paused_ = false;
  bool headers_too_large_ = false;
  bool responded_ = false;
  bool finished_ = false;
  bool is_aborted_ = false;
  bool deferred_ = false;       // nghttp2 waits for more data
  bool drops_request_ = false;  // the response is complete; received data is dropped
  std::size_t dropped_ = 0;

  OutputQueue queue_;
  std::size_t in_backlog_ = 0;  // the part of this stream in the backlog of the session
};

}  // namespace quorate::http
