// BufferedStream: keeps the input of a socket until its connection gets a turn (fair_shares.h). It
// lies below TLS, so that decryption also happens during that turn.
//
// It reads ahead while memory permits, because the server can only measure a queue whose arrivals
// it sees (write_queue.h). Otherwise, it reads one turn's input and leaves the rest in the kernel.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "env/stream.h"
#include "server/http/fair_shares.h"

namespace quorate::http {

class BufferedStream final : public env::Stream, private env::StreamEvents {
 public:
  // `on_input` is called when the buffer has grown, and when the listener wants input again.
  using OnInput = std::function<void(bool has_grown)>;
  BufferedStream(std::unique_ptr<env::Stream> socket, const FairShares& shares,
                 const MeteredConnection& connection, OnInput on_input);

  // Returns whether there is buffered input, and the listener wants it.
  [[nodiscard]] bool can_deliver() const { return is_wanted_ && buffered() > 0; }
  [[nodiscard]] bool is_wanted() const { return is_wanted_; }
  // Passes the input of one turn to the listener. Requires: the listener does not destroy the
  // stream during this call.
  void deliver();
  [[nodiscard]] std::size_t buffered() const { return buffered_; }
  // Returns FairShares::accepted_writes() at the arrival of the bytes that deliver() is passing on.
  // Outside of deliver(), returns the current value.
  [[nodiscard]] AcceptedWrites arrival() const;

  void listen(env::StreamEvents& events) override { events_ = &events; }
  void send(std::span<const Bytes> parts) override { socket_->send(parts); }
  [[nodiscard]] std::size_t unsent() const override { return socket_->unsent(); }
  [[nodiscard]] std::string peer() const override { return socket_->peer(); }
  void want(bool more) override;

 private:
  struct Piece {
    std::string bytes;
    AcceptedWrites arrival;
  };

  void opened() override { events_->opened(); }
  void received(std::string_view bytes) override;
  [[nodiscard]] std::size_t receive_limit() const override;
  void drained() override { events_->drained(); }
  bool half_closed() override;
  void closed(const Error& why) override { events_->closed(why); }

  [[nodiscard]] bool may_read_ahead() const {
    return shares_.may_read_ahead(connection_, buffered_);
  }
  void set_paused(bool is_paused);

  const std::unique_ptr<env::Stream> socket_;
  const FairShares& shares_;
  const MeteredConnection& connection_;
  const OnInput on_input_;
  env::StreamEvents* events_ = nullptr;
  std::list<Piece> input_;
  std::size_t buffered_ = 0;
  std::size_t delivered_ = 0;  // the part of the first piece that the listener has received
  bool is_wanted_ = true;      // the last value of want()
  bool is_paused_ = false;     // the socket is not read until the buffer has room
  bool is_delivering_ = false;
};

}  // namespace quorate::http
