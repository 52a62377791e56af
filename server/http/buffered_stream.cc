#include "server/http/buffered_stream.h"

#include <utility>

namespace quorate::http {

BufferedStream::BufferedStream(std::unique_ptr<env::Stream> socket, std::function<void()> on_input)
    : socket_(std::move(socket)), on_input_(std::move(on_input)) {
  socket_->listen(*this);
}

// Pauses the socket only if earlier input still waits. Most input is delivered before the next
// read, and a pause costs two system calls.
void BufferedStream::received(std::string_view bytes) {
  set_paused(buffered() > 0);
  input_ += bytes;
  on_input_();
}

bool BufferedStream::half_closed() {
  if (buffered() == 0) {
    return events_->half_closed();
  }
  set_paused(true);  // the event occurs again after the pause
  return true;
}

void BufferedStream::deliver(std::size_t limit) {
  if (!can_deliver()) {
    return;
  }
  const std::string_view part = std::string_view{input_}.substr(delivered_, limit);
  delivered_ += part.size();
  events_->received(part);
  if (buffered() == 0) {
    std::string{}.swap(input_);  // frees the memory
    delivered_ = 0;
    set_paused(false);
  }
}

void BufferedStream::want(bool more) {
  const bool was_wanted = std::exchange(is_wanted_, more);
  socket_->want(is_wanted_ && !is_paused_);
  if (!was_wanted && can_deliver()) {
    on_input_();
  }
}

void BufferedStream::set_paused(bool is_paused) {
  if (std::exchange(is_paused_, is_paused) != is_paused) {
    want(is_wanted_);
  }
}

}  // namespace quorate::http
