#include "server/tools/backup/watch.h"

#include <utility>

#include "server/proto/watch.pb.h"

namespace quorate::backup {
namespace {

// The request does not ask for fragments, because etcd's time to split a response grows with the
// square of its events.
client::CallRequest watch_request(std::int64_t after) {
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(std::string(1, '\0'));
  create.set_range_end(std::string(1, '\0'));
  create.set_start_revision(after + 1);
  client::CallRequest call;
  call.path = "/etcdserverpb.Watch/Watch";
  call.message = request.SerializeAsString();
  call.is_stream = true;
  call.needs_leader = true;
  return call;
}

}  // namespace

Watch::Watch(client::ClusterClient& client, const std::shared_ptr<client::CallEventQueue>& queue,
             std::int64_t after, env::Files& files, const std::string& folder)
    : client_(client),
      call_(client.begin(watch_request(after), queue)),
      files_(files),
      path_(env::join(folder, "watch.part")) {}

Result<void> Watch::postpone(WatchMessage message) {
  if (message.event.kind == client::CallEvent::CallEventKind::kEnded) {
    end_ = std::move(message);
    return {};
  }
  if (!file_) {
    auto created = TemporaryFile::create_unnamed(files_, path_);
    QUORATE_RETURN_IF_ERROR(created);
    file_ = std::move(*created);
  }
  const Response response{message.time, file_->bytes(), message.event.bytes.size()};
  QUORATE_RETURN_IF_ERROR(file_->append(message.event.bytes));
  postponed_.push_back(response);
  return {};
}

Result<WatchMessage> Watch::take_postponed() {
  QUORATE_ASSERT(has_postponed());
  if (postponed_.empty()) {
    return *std::exchange(end_, std::nullopt);
  }
  const Response response = postponed_.front();
  auto bytes = file_->read(response.offset, response.size);
  QUORATE_RETURN_IF_ERROR(bytes);
  postponed_.pop_front();
  if (postponed_.empty()) {
    file_.reset();
  }
  WatchMessage message{{}, response.time};
  message.event.kind = client::CallEvent::CallEventKind::kMessage;
  message.event.bytes = std::move(*bytes);
  return message;
}

void Watch::discard_if_ended() {
  if (end_) {
    postponed_.clear();
  }
}

}  // namespace quorate::backup
