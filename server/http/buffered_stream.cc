#include "server/http/buffered_stream.h"

#include <utility>

namespace quorate::http {
namespace {

// The number of received bytes that a connection processes in one turn. New input is appended to a
// piece below this size, so that tiny packets need little memory.
constexpr std::size_t kBytesPerTurn = 4096;

}  // namespace

BufferedStream::BufferedStream(std::unique_ptr<env::Stream> socket, const FairShares& shares,
                               const MeteredConnection& connection, OnInput on_input)
    : socket_(std::move(socket)),
      shares_(shares),
      connection_(connection),
      on_input_(std::move(on_input)) {
  socket_->listen(*this);
}

std::size_t BufferedStream::receive_limit() const {
  return may_read_ahead() ? SIZE_MAX : kBytesPerTurn;
}

// Pauses the socket only if the input needs several turns. Most input is delivered before the
// next read, and a pause costs two system calls.
void BufferedStream::received(std::string_view bytes) {
  set_paused((buffered() > 0 || bytes.size() > kBytesPerTurn) && !may_read_ahead());
  if (input_.empty() || input_.back().bytes.size() >= kBytesPerTurn) {
    input_.push_back({{}, shares_.accepted_writes(connection_)});
  }
  input_.back().bytes += bytes;
  buffered_ += bytes.size();
  on_input_(/*has_grown=*/true);
}

bool BufferedStream::half_closed() {
  if (buffered() == 0) {
    return events_->half_closed();
  }
  set_paused(true);  // the event occurs again after the pause
  return true;
}

void BufferedStream::deliver() {
  if (!can_deliver()) {
    return;
  }
  const std::string_view part =
      std::string_view{input_.front().bytes}.substr(delivered_, kBytesPerTurn);
  delivered_ += part.size();
  buffered_ -= part.size();
  is_delivering_ = true;
  events_->received(part);
  is_delivering_ = false;
  if (delivered_ == input_.front().bytes.size()) {
    input_.pop_front();
    delivered_ = 0;
    if (buffered() == 0 || may_read_ahead()) {
      set_paused(false);
    }
  }
}

AcceptedWrites BufferedStream::arrival() const {
  return is_delivering_ ? input_.front().arrival : shares_.accepted_writes(connection_);
}

void BufferedStream::want(bool more) {
  const bool was_wanted = std::exchange(is_wanted_, more);
  socket_->want(is_wanted_ && !is_paused_);
  if (!was_wanted && is_wanted_) {
    on_input_(/*has_grown=*/false);
  }
}

void BufferedStream::set_paused(bool is_paused) {
  if (std::exchange(is_paused_, is_paused) != is_paused) {
    want(is_wanted_);
  }
}

}  // namespace quorate::http
