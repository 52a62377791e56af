#include <algorithm>
#include <utility>

#include "env/posix/system.h"
#include "lab/bench/bench.h"
#include "lab/bench/local_cluster.h"

namespace quorate::bench {
namespace {

constexpr std::size_t kThird = 2;  // this member starts empty, and then catches up
constexpr Duration kRecoverTimeout = std::chrono::minutes{10};
constexpr Duration kBetweenAsking = std::chrono::milliseconds{5};

double seconds_since(Instant begun) {
  return static_cast<double>((env::read_clock() - begun).count()) / 1e6;
}

class Recovery {
 public:
  Recovery(const Setting& setting, const RecoverWork& work, LocalCluster& cluster)
      : setting_(setting), work_(work), cluster_(cluster) {}

  // Starts two members, and writes all entries.
  Result<void> fill() {
    for (std::size_t i = 0; i < kThird; ++i) {
      if (auto started = cluster_.start(i); !started) {
        return started;
      }
    }
    if (auto created = cluster_.create(1, 1); !created) {
      return created;
    }
    const std::uint64_t keys = std::min<std::uint64_t>(work_.entries, 1U << 20U);
    const auto done =
        cluster_.load(std::to_string(work_.payload) + " 1000 " + std::to_string(work_.entries) +
                      " 3600000000 " + std::to_string(keys));
    return done ? Result<void>{} : Result<void>{done.error()};
  }

  Result<Finding> restart() {
    const auto leader = cluster_.leader();
    if (!leader) {
      return leader.error();
    }
    const std::size_t follower = 1 - leader.value();
    cluster_.kill(follower);
    const Instant begun = env::read_clock();
    QUORATE_RETURN_IF_ERROR(cluster_.start(follower));
    const double ready = seconds_since(begun);
    QUORATE_RETURN_IF_ERROR(wait_until_applied(follower));
    return finding("recover-restart", seconds_since(begun), "ready_s", ready);
  }

  Result<Finding> catch_up(const char* work) {
    const Instant begun = env::read_clock();
    QUORATE_RETURN_IF_ERROR(cluster_.start(kThird));
    QUORATE_RETURN_IF_ERROR(cluster_.at(kThird).ask("create 1 1", kRecoverTimeout));
    QUORATE_RETURN_IF_ERROR(wait_until_applied(kThird));
    const double seconds = seconds_since(begun);
    const double megabytes = static_cast<double>(work_.entries) * work_.payload / 1e6;
    return finding(work, seconds, "mb_per_s", megabytes / seconds);
  }

 private:
  Result<void> wait_until_applied(std::size_t which) {
    const Instant end = env::read_clock() + kRecoverTimeout;
    while (env::read_clock() < end) {
      const auto applied = cluster_.applied_index(which);
      if (!applied) {
        return applied.error();
      }
      if (applied.value() > work_.entries) {  // the leader's first entry is empty
        return {};
      }
      if (auto paused = pause(setting_, kBetweenAsking); !paused) {
        return paused;
      }
    }
    return Error{ErrorCode::kIo, "a member did not catch up within ten minutes"};
  }

  [[nodiscard]] Finding finding(const char* work, double seconds, const char* name,
                                double value) const {
    Finding found;
    found.json.add("work", work)
        .add("payload", std::uint64_t{work_.payload})
        .add("entries", work_.entries)
        .add("seconds", seconds)
        .add(name, value);
    found.text = std::string{work} + ": " + short_number(static_cast<double>(work_.entries)) +
                 " entries of " + std::to_string(work_.payload) + " B in " + short_number(seconds) +
                 " s, " + name + " " + short_number(value);
    return found;
  }

  const Setting& setting_;
  const RecoverWork& work_;
  LocalCluster& cluster_;
};

// Measures how an empty member catches up: with `snapshots`, it receives a snapshot and the later
// entries, and otherwise the whole log.
Result<void> run(const Setting& setting, const RecoverWork& work, bool snapshots,
                 const Find& find) {
  const std::uint64_t every = work.entries * work.payload / 4 + 1;
  setting.progress("filling a log", snapshots ? 3 : 0, 5);
  auto cluster = LocalCluster::make({.parent = setting.directory,
                                     .snapshot_bytes = snapshots ? every : 0,
                                     .interrupted = setting.interrupted});
  if (!cluster) {
    return cluster.error();
  }
  Recovery recovery{setting, work, *cluster.value()};
  if (auto filled = recovery.fill(); !filled) {
    return filled;
  }
  if (!snapshots) {
    setting.progress("restart", 1, 5);
    const auto restarted = recovery.restart();
    if (!restarted) {
      return restarted.error();
    }
    find(restarted.value());
  }
  setting.progress("catch-up", snapshots ? 4 : 2, 5);
  const auto caught = recovery.catch_up(snapshots ? "recover-snapshot" : "recover-log");
  if (!caught) {
    return caught.error();
  }
  find(caught.value());
  return {};
}

}  // namespace

Result<void> bench_recover(const Setting& setting, const RecoverWork& work, const Find& find) {
  if (auto by_log = run(setting, work, /*snapshots=*/false, find); !by_log) {
    return by_log;
  }
  return run(setting, work, /*snapshots=*/true, find);
}

}  // namespace quorate::bench
