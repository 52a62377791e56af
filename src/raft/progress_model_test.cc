// Compares the window of Progress with a simple model, a list of all appends, over random traffic.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <ostream>
#include <vector>

#include "raft/progress.h"

namespace quorate::raft::progress_model {
namespace {

constexpr Progress::Window kWindow{4, 100};
constexpr Duration kResend = std::chrono::milliseconds{250};

struct Step {
  std::uint8_t what = 0;
  std::uint16_t size = 0;
};

void showValue(const Step& step, std::ostream& os) {  // NOLINT(readability-identifier-naming)
  os << int{step.what} << ":" << step.size;
}

// The model. The peer acknowledges entries in any order. An append is in flight until its last
// entry is acknowledged, or until it is lost.
class Model {
 public:
  Model() {
    progress_.append_sent(Index{}, 0, now_, kResend);  // a probe, which finds that the logs agree
    progress_.accepted(Index{}, now_, kResend);
  }

  void step(const Step& step) {
    now_ += std::chrono::milliseconds{1};
    switch (step.what) {
      case 0:
      case 1:
      case 2:
        send(1 + step.size % 5, step.size % 70);
        return;
      case 3:
      case 4:
        accept(step.size);
        return;
      default:
        lose(step.size);
        return;
    }
  }

  void compare() const {
    const std::vector<Sent> open = under_way();
    RC_ASSERT(progress_.match() == Index{match_});
    RC_ASSERT(progress_.next() == Index{next_});
    RC_ASSERT(progress_.inflight() == open.size());
    RC_ASSERT(progress_.may_append(kWindow) == may_send());
    RC_ASSERT(progress_.idle() == (open.empty() && !probes_));
    RC_ASSERT((progress_.deadline() == kNever) == (open.empty() && !probe_sent_));
  }

 private:
  struct Sent {
    std::uint64_t last = 0;
    std::uint64_t bytes = 0;
    bool lost = false;
  };

  [[nodiscard]] std::vector<Sent> under_way() const {
    std::vector<Sent> open;
    std::ranges::copy_if(sent_, std::back_inserter(open),
                         [&](const Sent& each) { return !each.lost && each.last > match_; });
    return open;
  }

  [[nodiscard]] bool may_send() const {
    if (probes_) {
      return !probe_sent_;
    }
    std::uint64_t bytes = 0;
    for (const Sent& each : under_way()) {
      bytes += each.bytes;
    }
    return under_way().size() < kWindow.messages && bytes < kWindow.bytes;
  }

  void send(std::uint64_t entries, std::uint64_t bytes) {
    if (!may_send()) {
      return;
    }
    const std::uint64_t last = next_ + entries - 1;
    progress_.append_sent(Index{last}, bytes, now_, kResend);
    if (probes_) {
      probe_sent_ = true;
    } else {
      sent_.push_back({last, bytes});
      next_ = last + 1;
    }
  }

  // Acknowledges any index that was ever sent, so that some answers are late.
  void accept(std::uint64_t which) {
    const std::uint64_t match = which % next_;
    const bool news = match > match_;
    match_ = std::max(match_, match);
    if (probes_ && match_ + 1 >= next_) {
      probes_ = probe_sent_ = false;
      next_ = match_ + 1;
    }
    RC_ASSERT(progress_.accepted(Index{match}, now_, kResend) == news);
  }

  void lose(std::uint16_t size) {
    if (size % 4 != 0) {
      return;  // only a quarter of these steps lose messages
    }
    const bool for_sure = size % 8 == 0;
    if (for_sure) {
      progress_.lost();
    } else {
      progress_.unanswered();
    }
    for (Sent& each : sent_) {
      each.lost = true;
    }
    next_ = for_sure && !probes_ ? match_ + 1 : next_;
    probes_ = true;
    probe_sent_ = false;
  }

  Instant now_{};
  Progress progress_{NodeId{2}, Index{1}, now_};
  std::vector<Sent> sent_;
  std::uint64_t match_ = 0;
  std::uint64_t next_ = 1;
  bool probes_ = false;
  bool probe_sent_ = false;
};

RC_GTEST_PROP(ProgressModel, KeepsTheSameWindowOverAnyTraffic, ()) {
  const auto steps =
      *rc::gen::scale(3.0, rc::gen::container<std::vector<Step>>(rc::gen::build<Step>(
                               rc::gen::set(&Step::what, rc::gen::inRange<std::uint8_t>(0, 6)),
                               rc::gen::set(&Step::size, rc::gen::arbitrary<std::uint16_t>()))));
  Model model;
  for (const Step& step : steps) {
    model.step(step);
    model.compare();
  }
}

}  // namespace
}  // namespace quorate::raft::progress_model
