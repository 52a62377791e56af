#include "runtime/driver/driver_inbox.h"

#include <iterator>
#include <utility>
#include <variant>

#include "base/assert.h"

namespace quorate {

void DriverInbox::set_actor(env::Actor& actor) {
  QUORATE_ASSERT(actor_ == nullptr);
  actor_ = &actor;
}

void DriverInbox::post(DriverTask task) {
  MutexLock lock{mutex_};
  tasks_.push_back(std::move(task));
  if (requests_++ == 0) {
    lock.unlock();
    wake();
  }
}

void DriverInbox::post_all(std::vector<DriverTask>& tasks) {
  if (tasks.empty()) {
    return;
  }
  MutexLock lock{mutex_};
  tasks_.insert(tasks_.end(), std::make_move_iterator(tasks.begin()),
                std::make_move_iterator(tasks.end()));
  const bool is_first = std::exchange(requests_, requests_ + tasks.size()) == 0;
  lock.unlock();
  tasks.clear();
  if (is_first) {
    wake();
  }
}

bool DriverInbox::post_command(const BatchKey& key, CommandBytes command, Proposal& proposal) {
  const std::size_t bytes = std::visit([](const auto& each) { return each.size(); }, command);
  if (const auto* text = std::get_if<std::string_view>(&command);
      text != nullptr && bytes > CommandBatch::kMaxSharedBytes) {
    command = Bytes::copy_of(*text);  // a long copy under the mutex would delay the driver
  }
  MutexLock lock{mutex_};
  if (requests_ >= limits_.max_requests || command_bytes_ >= limits_.max_command_bytes) {
    return false;
  }
  CommandBatch* batch = tasks_.empty() ? nullptr : std::get_if<CommandBatch>(&tasks_.back());
  if (batch == nullptr || !batch->has_room(key, 1, bytes, limits_)) {
    batch = &std::get<CommandBatch>(tasks_.emplace_back(std::in_place_type<CommandBatch>, key));
  }
  auto* own = std::get_if<Bytes>(&command);
  batch->add(own != nullptr ? std::move(*own) : batch->copy(std::get<std::string_view>(command)),
             std::move(proposal));
  command_bytes_ += bytes;
  if (requests_++ == 0) {
    lock.unlock();
    wake();
  }
  return true;
}

void DriverInbox::take(std::vector<DriverTask>& tasks) {
  QUORATE_ASSERT(tasks.empty());
  const MutexLock lock{mutex_};
  tasks_.swap(tasks);
  requests_ = 0;
  command_bytes_ = 0;
}

bool DriverInbox::is_full() const {
  const MutexLock lock{mutex_};
  return requests_ >= limits_.max_requests;
}

}  // namespace quorate
