#include "lab/sim/store/checks.h"

#include <utility>
#include <vector>

#include "lab/sim/store/reference_store.h"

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
    if (watch_.to_the_end && !ended_ && (!begun_ || next_ < expected_.size())) {
      wrong(begun_ ? "did not receive revision " + std::to_string(expected_[next_].revision)
                   : "was never created");
    }
    return wrong_.empty() ? std::string{} : "watch " + watch_.name + ": " + wrong_;
  }

 private:
  struct Expected {
    std::int64_t revision = 0;
    Change change;
    std::optional<Pair> before;
  };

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
    ReferenceStore model;
    for (const auto& [revision, what] : ledger_.revisions()) {
      for (const Change& change : what.changes) {
        const bool wanted = change.deletes ? !watch_.no_delete : !watch_.no_put;
        if (revision >= from_ && wanted && is_within(change.pair.key, watch_.key, watch_.end)) {
          const Pair* before = model.find(change.pair.key);
          expected_.push_back(
              {revision, change, before != nullptr ? std::optional{*before} : std::nullopt});
        }
        model.apply({change});
      }
    }
  }

  // Checks that a watch was canceled only because a compaction has deleted some of its next events.
  void cancel(const WatchAnswer& answer) {
    ended_ = true;
    if (answer.turned_away) {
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
    if (next_ == expected_.size()) {
      return;
    }
    const std::int64_t next = expected_[next_].revision;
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
