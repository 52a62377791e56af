#include <algorithm>
#include <deque>
#include <future>
#include <map>
#include <utility>

#include "base/random.h"
#include "env/posix/system.h"
#include "quorate/typed.h"
#include "testing/bench/bench.h"
#include "testing/bench/local_cluster.h"

namespace quorate::bench {
namespace {

using Key = std::uint64_t;
constexpr std::size_t kValueBytes = 256;
constexpr std::uint64_t kValuesPerMegabyte = (1U << 20U) / kValueBytes;
constexpr std::size_t kValuesToFill = 256;  // in one command
constexpr std::size_t kOutstanding = 100;

// Sets `count` consecutive keys to the same value.
struct Put {
  Key key = 0;
  std::uint64_t count = 0;
  std::string value;
};

struct Map {
  using Commands = quorate::Commands<Put>;
  std::map<Key, std::string> values;

  std::uint64_t apply(const Put& put) {
    for (Key key = put.key; key < put.key + put.count; ++key) {
      values[key] = put.value;
    }
    return values.size();
  }
};

class LargeState {
 public:
  LargeState(const Setting& setting, const SnapshotsWork& work, Replicated<Map> map)
      : setting_(setting),
        work_(work),
        map_(std::move(map)),
        keys_(work.megabytes * kValuesPerMegabyte) {}

  Result<void> fill() {
    for (Key key = 0; key < keys_; key += kValuesToFill) {
      setting_.progress("filling the state", key, keys_);
      if (auto done = propose(key, kValuesToFill); !done) {
        return done;
      }
    }
    return settle(0);
  }

  // Measures how long commands take, optionally while the node takes one snapshot after the other.
  Result<Finding> measure(bool with_snapshots) {
    setting_.progress(with_snapshots ? "taking snapshots" : "no snapshots", 0, 1);
    latencies_ = {};
    std::uint64_t snapshots = 0;
    std::future<Outcome> snapshot;
    const Instant begun = env::read_clock();
    while (env::read_clock() < begun + work_.length || snapshot.valid()) {
      if (snapshot.valid() && snapshot.wait_for(Duration{0}) == std::future_status::ready) {
        if (const Outcome made = snapshot.get(); !made.done()) {
          return Error{ErrorCode::kIo, "no snapshot: " + describe(made)};
        }
        ++snapshots;
      }
      if (with_snapshots && !snapshot.valid() && env::read_clock() < begun + work_.length) {
        snapshot = map_.group().snapshot();
      }
      if (const auto done = propose(random_.below(keys_), 1); !done) {
        return done.error();
      }
    }
    if (const auto done = settle(0); !done) {
      return done.error();
    }
    return finding(snapshots, env::read_clock() - begun);
  }

 private:
  struct Pending {
    Instant begun;
    Future<Response<std::uint64_t>> response;
  };

  // Proposes a command. Waits for the oldest one if too many are outstanding.
  Result<void> propose(Key key, std::uint64_t count) {
    const Put put{key, count, std::string(kValueBytes, 'v')};
    pending_.push_back({env::read_clock(), map_.propose(put)});
    return settle(kOutstanding);
  }

  // Waits until at most `left` commands are outstanding.
  Result<void> settle(std::size_t left) {
    for (; pending_.size() > left; pending_.pop_front()) {
      const Outcome outcome = pending_.front().response.get().outcome;
      if (!outcome.done() || setting_.interrupted->load()) {
        return Error{ErrorCode::kIo, outcome.done() ? "interrupted" : describe(outcome)};
      }
      latencies_.add(static_cast<double>((env::read_clock() - pending_.front().begun).count()));
    }
    return {};
  }

  Finding finding(std::uint64_t snapshots, Duration elapsed) {
    const Figures figures = figures_of(latencies_, static_cast<double>(elapsed.count()), 0, 0);
    const double longest_us = latencies_.permille(1000);
    Finding found;
    found.json.add("work", "snapshots")
        .add("megabytes", std::uint64_t{work_.megabytes})
        .add("snapshots", snapshots)
        .add("rate", figures.rate)
        .add("p50_us", figures.p50_us)
        .add("p99_us", figures.p99_us)
        .add("longest_us", longest_us);
    found.text = std::to_string(work_.megabytes) + " MB, " + std::to_string(snapshots) +
                 " snapshots: " + short_number(figures.rate) + "/s, p50 " +
                 short_number(figures.p50_us / 1000) + " ms, p99 " +
                 short_number(figures.p99_us / 1000) + " ms, longest wait " +
                 short_number(longest_us / 1000) + " ms";
    return found;
  }

  const Setting& setting_;
  const SnapshotsWork& work_;
  Replicated<Map> map_;
  Key keys_;
  Random random_{1};
  std::deque<Pending> pending_;
  Latencies latencies_;
};

}  // namespace

Result<void> bench_snapshots(const Setting& setting, const SnapshotsWork& work, const Find& find) {
  const auto directory = TemporaryDirectory::make(setting.directory);
  const auto ports = choose_ports(1);
  if (!directory || !ports) {
    return directory ? ports.error() : directory.error();
  }
  const std::string address = "127.0.0.1:" + std::to_string(ports.value().front());
  NodeOptions options;
  options.directory = directory.value()->path() + "/node";
  options.address = address;
  options.members = {{NodeId{1}, address}};
  options.start = Start::kNewCluster;
  options.snapshot_after_bytes = 0;  // the benchmark requests all snapshots
  options.forward = true;            // so that commands wait until the node leads
  const auto map = open<Map>(options);
  if (!map) {
    return map.error();
  }
  LargeState state{setting, work, map.value()};
  if (auto filled = state.fill(); !filled) {
    return filled;
  }
  for (const bool with_snapshots : {false, true}) {
    const auto found = state.measure(with_snapshots);
    if (!found) {
      return found.error();
    }
    find(found.value());
  }
  return {};
}

}  // namespace quorate::bench
