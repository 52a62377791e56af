#include "runtime/driver/retry_queue.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <utility>

namespace quorate {
namespace {

// How often a request is repeated while there is no leader. A new leader receives it immediately.
constexpr Duration kBetweenRepeats = std::chrono::milliseconds{25};
// The maximum number of requests that are repeated in one turn, and the pause before the next ones.
// Otherwise thousands of them would delay an election, or be too many for the connection to the new
// leader.
constexpr std::size_t kRepeatsPerTurn = 1000;
constexpr Duration kBetweenTurns = std::chrono::milliseconds{1};

}  // namespace

void RetryQueue::add(DriverTask task) {
  if (waiting_.empty()) {
    retry_at_ = turn_.now + kBetweenRepeats;
  }
  waiting_.push_back(std::move(task));
  if (!turn_.is_running) {
    context_.inbox.wake();
  }
}

std::vector<DriverTask> RetryQueue::take_batch() {
  if (left_in_round_ == 0) {
    left_in_round_ = waiting_.size();
  }
  const std::size_t count = std::min(left_in_round_, kRepeatsPerTurn);
  left_in_round_ -= count;
  retry_at_ = turn_.now + (left_in_round_ == 0 ? kBetweenRepeats : kBetweenTurns);
  std::vector<DriverTask> requests = std::exchange(waiting_, {});
  const auto postponed = requests.begin() + static_cast<std::ptrdiff_t>(count);
  waiting_.assign(std::make_move_iterator(postponed), std::make_move_iterator(requests.end()));
  requests.erase(postponed, requests.end());
  return requests;
}

}  // namespace quorate
