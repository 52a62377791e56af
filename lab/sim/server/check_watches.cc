#include "lab/sim/server/checks.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace quorate::storesim {
namespace {

class WatchChecker {
 public:
  WatchChecker(const Watch& watch, const Ledger& ledger) : watch_(watch), ledger_(ledger) {}

  std::string run() {
    for (const WatchAnswer& answer : watch_.answers) {
      if (ended_) {
        wrong("received an answer after it was canceled");
      } else if (answer.created) {
        begin(answer);
      } else if (!begun_ && !answer.canceled && answer.events.empty()) {
        reported_early_ = true;
      } else if (!begun_) {
        wrong("received an answer before it was created");
      } else if (answer.canceled) {
        cancel(answer);
      } else {
        take(answer);
      }
      if (!wrong_.empty()) {
        return "watch " + watch_.name + ": " + wrong_;
      }
    }
    if (watch_.to_the_end && !ended_ && (!begun_ || next_required() < expected_.size())) {
      wrong(begun_
                ? "did not receive revision " + std::to_string(expected_[next_required()].revision)
                : "was never created");
    }
    return wrong_.empty() ? std::string{} : "watch " + watch_.name + ": " + wrong_;
  }

 private:
  struct Expected {
    std::int64_t revision = 0;
    Change change;
    std::optional<Pair> before;
    // The same revision has changed the key again, and a compaction may have removed this change.
    bool is_optional = false;
  };

  [[nodiscard]] std::size_t next_required() const {
    std::size_t next = next_;
    while (next < expected_.size() && expected_[next].is_optional) {
      ++next;
    }
    return next;
  }

  void wrong(const std::string& what) {
    if (wrong_.empty()) {
      wrong_ = what;
    }
  }

  void begin(const WatchAnswer& answer) {
    if (answer.turned_away && !begun_) {
      ended_ = true;
      return;
    }
    if (begun_ || answer.canceled) {
      return wrong(begun_ ? "was created twice" : "was refused");
    }
    if (reported_early_) {
      return wrong("received a progress notification before it was created");
    }
    begun_ = true;
    from_ = watch_.start != 0 ? watch_.start : answer.revision + 1;
    reported_ = answer.revision;
    // The checks need only the first change after the last answer.
    const std::int64_t last = std::ranges::max(watch_.answers, {}, &WatchAnswer::revision).revision;
    const auto& revisions = ledger_.revisions();
    for (auto at = revisions.lower_bound(from_); at != revisions.end(); ++at) {
      for (const Change& change : at->second.changes) {
        expect(at->first, change);
      }
      if (!expected_.empty() && expected_.back().revision > last && !expected_.back().is_optional) {
        break;
      }
    }
  }

  void expect(std::int64_t revision, const Change& change) {
    const std::string& key = change.pair.key;
    if ((change.deletes ? watch_.no_delete : watch_.no_put) ||
        !is_within(key, watch_.key, watch_.end)) {
      return;
    }
    const Change* before = ledger_.last_change(key, revision - 1);
    const bool existed = before != nullptr && !before->deletes;
    expected_.push_back(
        {revision, change, existed ? std::optional{before->pair} : std::nullopt,
         revision <= ledger_.compacted() && *ledger_.last_change(key, revision) != change});
  }

  // Checks that a watch was canceled only because a compaction has deleted some of its next events.
  void cancel(const WatchAnswer& answer) {
    ended_ = true;
    if (answer.turned_away || (watch_.is_given_up && answer.compacted == 0)) {
      return;
    }
    const std::int64_t next = next_ > 0 ? expected_[next_ - 1].revision + 1 : from_;
    if (answer.compacted == 0) {
      wrong("was canceled without a compaction");
    } else if (answer.compacted > ledger_.compacted()) {
      wrong("was canceled by a compaction at " + std::to_string(answer.compacted) +
            ", which does not exist");
    } else if (answer.compacted < next) {
      wrong("was canceled by a compaction at " + std::to_string(answer.compacted) +
            ", but had received all earlier events");
    }
  }

  void take(const WatchAnswer& answer) {
    if (answer.revision < reported_) {
      return wrong("revision " + std::to_string(answer.revision) + " was received after revision " +
                   std::to_string(reported_));
    }
    // A client resumes its watch after the revision of a progress notification.
    if (answer.events.empty() && answer.revision + 1 < from_) {
      return wrong("received progress to revision " + std::to_string(answer.revision) +
                   ", but starts at revision " + std::to_string(from_));
    }
    reported_ = answer.revision;
    for (const WatchEvent& event : answer.events) {
      take(event, answer.newest_compaction);
      if (!wrong_.empty()) {
        return;
      }
    }
    const std::size_t required = next_required();
    const std::int64_t next =
        required < expected_.size() ? expected_[required].revision : INT64_MAX;
    if (!answer.events.empty()) {
      const std::int64_t last = expected_[next_ - 1].revision;
      if (last > answer.revision) {
        wrong("received an answer of revision " + std::to_string(answer.revision) +
              " with an event of revision " + std::to_string(last));
      } else if (next == last) {
        wrong("revision " + std::to_string(last) + " was split into two answers");
      }
    } else if (next <= answer.revision) {
      wrong("received progress to revision " + std::to_string(answer.revision) +
            " before revision " + std::to_string(next) + " was received");
    }
  }

  void take(const WatchEvent& event, std::int64_t newest_compaction) {
    while (next_ < next_required() && expected_[next_].change != event.change) {
      ++next_;
    }
    if (next_ == expected_.size()) {
      return wrong("received an event that never happened: " + describe({event.change}));
    }
    const Expected& expected = expected_[next_];
    if (event.change != expected.change) {
      return wrong("received " + describe({event.change}) + " (revision " +
                   std::to_string(event.change.pair.modified) + ") instead of " +
                   describe({expected.change}) + " (revision " + std::to_string(expected.revision) +
                   ")");
    }
    // The previous value may be missing if it was compacted before the event was sent, but it must
    // not be wrong.
    const bool was_kept = expected.revision > newest_compaction;
    const bool differs = event.before != expected.before && (event.before || was_kept);
    if (watch_.with_before ? differs : event.before.has_value()) {
      return wrong("the previous value of " + describe({event.change}) + " was " +
                   (expected.before ? describe(*expected.before) : "nothing") +
                   ", but it received " + (event.before ? describe(*event.before) : "nothing"));
    }
    ++next_;
  }

  const Watch& watch_;
  const Ledger& ledger_;
  std::string wrong_;
  std::vector<Expected> expected_;
  std::size_t next_ = 0;  // the index of the next change in expected_
  std::int64_t from_ = 0;
  std::int64_t reported_ = 0;
  bool begun_ = false;
  bool reported_early_ = false;  // a progress notification arrived before the watch was created
  bool ended_ = false;
};

}  // namespace

std::string check_watch(const Watch& watch, const Ledger& ledger) {
  return WatchChecker{watch, ledger}.run();
}

}  // namespace quorate::storesim
