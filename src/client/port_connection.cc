#include "client/port_connection.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace quorate::detail {

bool PortConnection::open() {
  if (!frames_.is_open() && open_at_ <= env_.now()) {
    frames_.begin(events_.connect(address_));
    frames_.set_max_body(UINT32_MAX);
    silent_since_ = env_.now();
  }
  return frames_.is_open();
}

bool PortConnection::has_room_for(GroupId group) const {
  const auto own = unanswered_by_group_.find(group);
  const std::uint64_t limit =
      unanswered_.size() < kMaxRequestsOfConnection ? kMaxClientRequests : 1;
  return is_connected_ && (own == unanswered_by_group_.end() || own->second < limit);
}

void PortConnection::send(ClientRequest request, const RequestOrigin& origin) {
  QUORATE_ASSERT(is_connected_);
  if (unanswered_.empty()) {
    silent_since_ = env_.now();
  }
  request.number = ++last_number_;
  unanswered_.emplace_hint(unanswered_.end(), request.number, origin);
  ++unanswered_by_group_[origin.group];
  frames_.send_frame(kClientRequestFrame, false, encode_client_message(request));
}

void PortConnection::close_if_dead() {
  if (silent_since_ <= env_.now() - kMaxResponseTimeout) {
    fail(name() + " does not answer");
  }
}

void PortConnection::line_opened() {
  is_connected_ = true;
  silent_since_ = kNever;
  events_.on_port_opened(port_);
}

void PortConnection::line_received(net::Frame frame) {
  auto response = decode_client_message<ClientResponse>(frame, kClientResponseFrame);
  if (!response || !unanswered_.contains(response->number)) {
    line_corrupt(response.error_or(invalid("the node sent a response without a request")));
    return;
  }
  const RequestOrigin origin = unanswered_.extract(response->number).mapped();
  if (--unanswered_by_group_[origin.group] == 0) {
    unanswered_by_group_.erase(origin.group);
  }
  silent_since_ = unanswered_.empty() ? kNever : env_.now();
  events_.on_port_response(port_, origin, std::move(*response));
}

void PortConnection::fail(std::string why) {
  frames_.close();
  is_connected_ = false;
  unanswered_.clear();
  unanswered_by_group_.clear();
  silent_since_ = kNever;
  open_at_ = env_.now() + kPauseBetweenRounds;
  last_error_ = std::move(why);
  events_.on_port_lost(port_);
}

}  // namespace quorate::detail
