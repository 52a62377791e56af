// FrameStream: sends and receives frames over a stream. It can use several streams, one after
// another.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "env/stream.h"
#include "transport/frame.h"

namespace quorate::net {

// The maximum size of a frame before the handshake has succeeded. It limits the memory that unknown
// clients can occupy.
inline constexpr std::size_t kMaxGreeting = 4096;

class FrameStream final : private env::StreamEvents {
 public:
  // Receives the events of a FrameStream. Its functions may close the FrameStream or begin a new
  // stream, but must not destroy the FrameStream.
  class Owner {
   public:
    Owner() = default;
    Owner(const Owner&) = delete;
    Owner& operator=(const Owner&) = delete;
    virtual ~Owner() = default;
    virtual void line_opened() = 0;
    virtual void line_received(Frame frame) = 0;
    // All bytes that have arrived are processed. They may end with an incomplete frame.
    virtual void line_consumed() {}
    virtual void line_drained() = 0;
    // The connection has ended. FrameStream::close() was already called.
    virtual void line_lost(const Error& why) = 0;
    // The peer has sent bytes that are not a valid frame. FrameStream::close() was already called.
    virtual void line_corrupt(const Error& why) = 0;
  };

  explicit FrameStream(Owner& owner) : owner_(owner) {}

  void begin(std::unique_ptr<env::Stream> stream);
  void close();
  [[nodiscard]] bool is_open() const { return stream_ != nullptr; }

  // Sends complete frames. Requires: is_open().
  void send(std::span<const Bytes> frames) {
    QUORATE_ASSERT(is_open());
    stream_->send(frames);
  }
  void send_frame(FrameType type, bool skippable, std::string_view body);
  [[nodiscard]] std::size_t unsent() const { return stream_->unsent(); }
  [[nodiscard]] std::size_t handshake_memory() const { return stream_->handshake_memory(); }
  [[nodiscard]] std::size_t reserved() const { return reader_.reserved(); }
  [[nodiscard]] std::string peer() const { return stream_->peer(); }
  [[nodiscard]] std::string user() const { return stream_->user(); }
  // Returns whether any bytes have arrived since the last call.
  [[nodiscard]] bool has_received() { return std::exchange(has_received_, false); }
  // Sets the maximum size of a body, beginning with the next frame. The default is kMaxGreeting.
  void set_max_body(std::size_t bytes) { reader_.set_max_body(bytes); }

 private:
  void opened() override { owner_.line_opened(); }
  void received(std::string_view bytes) override;
  void drained() override { owner_.line_drained(); }
  void closed(const Error& why) override;

  Owner& owner_;
  std::unique_ptr<env::Stream> stream_;
  FrameReader reader_{kMaxGreeting};
  // Changes with begin() and close(), so that received() notices when a handler has called them.
  std::uint64_t begun_ = 0;
  bool has_received_ = false;
};

}  // namespace quorate::net
