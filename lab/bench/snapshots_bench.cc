#include <algorithm>
#include <array>
#include <deque>
#include <future>
#include <limits>
#include <map>
#include <utility>

#include "base/random.h"
#include "env/posix/system.h"
#include "lab/bench/bench.h"
#include "lab/bench/local_cluster.h"
#include "quorate/typed.h"

namespace quorate::bench {
namespace {

using Key = std::uint64_t;
constexpr std::size_t kValueBytes = 256;
constexpr std::uint64_t kValuesPerMegabyte = (1U << 20U) / kValueBytes;
constexpr std::size_t kValuesToFill = 256;  // in one command
constexpr std::size_t kOutstanding = 100;
constexpr Duration kBetweenSnapshots = std::chrono::seconds{3};  // leaves time for comparisons

// Selects whether the node takes snapshots and computes hashes during one measurement.
struct Background {
  const char* name = "";
  std::uint64_t compare_every = 0;  // NodeOptions::compare_every
  bool takes_snapshots = false;     // with kBetweenSnapshots between them
};
// The second measurement is the baseline: it shows the waits that the disk and the machine cause.
constexpr std::array kBackgrounds{Background{"with snapshots and comparisons", 50'000, true},
                                  Background{"without snapshots and comparisons"}};

// The number of samples of each histogram of a node, by name and upper bound in seconds.
using Histograms = std::map<std::string, std::map<double, double>>;

Histograms histograms_of(const Node& node) {
  Histograms histograms;
  const auto samples = node.metric_values().get();
  for (const MetricValue& sample : samples ? samples.value() : std::vector<MetricValue>{}) {
    if (const auto bound = sample.labels.find("le"); bound != sample.labels.end()) {
      histograms[sample.name.substr(0, sample.name.rfind("_bucket"))][std::stod(bound->second)] =
          sample.value;
    }
  }
  return histograms;
}

// Returns how many durations a histogram has counted between two readings.
std::uint64_t count_between(Histograms& before, Histograms& after, const std::string& name) {
  constexpr double kAll = std::numeric_limits<double>::infinity();
  return static_cast<std::uint64_t>(after[name][kAll] - before[name][kAll]);
}

// Returns the upper bound, in microseconds, of the highest bucket that has grown between two
// readings of a histogram, or 0 if none has grown.
double longest_between(Histograms& before, Histograms& after, const std::string& name) {
  double counted = 0;
  double longest = 0;
  for (const auto& [bound, count] : after[name]) {
    const double more = count - before[name][bound];  // includes all lower buckets
    longest = std::exchange(counted, more) < more ? bound * 1e6 : longest;
  }
  return longest;
}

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
  static bool may_fork() { return true; }
};

class LargeState {
 public:
  LargeState(const Setting& setting, const SnapshotsWork& work, Replicated<Map> map)
      : setting_(setting),
        work_(work),
        map_(std::move(map)),
        keys_(work.megabytes * kValuesPerMegabyte) {}

  // Fills the state, and takes a snapshot of it.
  Result<void> fill() {
    for (Key key = 0; key < keys_; key += kValuesToFill) {
      setting_.progress("filling the state", key, keys_);
      if (auto done = propose(key, kValuesToFill); !done) {
        return done;
      }
    }
    if (auto done = settle(0); !done) {
      return done;
    }
    const Outcome saved = map_.group().snapshot().get();
    return saved.done() ? Result<void>{} : Error{ErrorCode::kIo, "no snapshot: " + describe(saved)};
  }

  // Measures how long commands take with the snapshots and hashes that `background` selects.
  Result<Finding> measure(const Background& background) {
    setting_.progress(std::string{"measuring "} + background.name, 0, 1);
    // Waits until the node has restored its state, which can take longer than a command may wait.
    const Instant give_up = env::read_clock() + std::chrono::minutes{10};
    for (Outcome first; !(first = map_.propose(Put{}).get().outcome).done();) {
      if (env::read_clock() > give_up) {
        return Error{ErrorCode::kIo, "the restarted node executes no command: " + describe(first)};
      }
      QUORATE_RETURN_IF_ERROR(pause(setting_, std::chrono::milliseconds{100}));
    }
    Histograms before = histograms_of(*map_.node());
    std::future<Outcome> snapshot;
    const Instant begun = env::read_clock();
    Instant next_snapshot = background.takes_snapshots ? begun + kBetweenSnapshots : kNever;
    while (env::read_clock() < begun + work_.length || snapshot.valid()) {
      if (snapshot.valid() && snapshot.wait_for(Duration{0}) == std::future_status::ready) {
        if (const Outcome made = snapshot.get(); !made.done()) {
          return Error{ErrorCode::kIo, "no snapshot: " + describe(made)};
        }
        next_snapshot = env::read_clock() + kBetweenSnapshots;
      }
      if (env::read_clock() >= next_snapshot && next_snapshot < begun + work_.length) {
        next_snapshot = kNever;
        snapshot = map_.group().snapshot();
      }
      QUORATE_RETURN_IF_ERROR(propose(random_.below(keys_), 1));
    }
    QUORATE_RETURN_IF_ERROR(settle(0));
    return finding(env::read_clock() - begun, before);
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

  Finding finding(Duration elapsed, Histograms& before) {
    const Figures figures = figures_of(latencies_, static_cast<double>(elapsed.count()), 0, 0);
    const double longest_us = latencies_.permille(1000);
    Histograms after = histograms_of(*map_.node());
    const double pause_us = longest_between(before, after, "quorate_pause_duration_seconds");
    const double sync_us = longest_between(before, after, "quorate_log_sync_duration_seconds");
    const std::uint64_t snapshots =
        count_between(before, after, "quorate_snapshot_duration_seconds");
    const std::uint64_t comparisons = count_between(before, after, "quorate_hash_duration_seconds");
    Finding found;
    found.json.add("work", "snapshots")
        .add("megabytes", std::uint64_t{work_.megabytes})
        .add("snapshots", snapshots)
        .add("comparisons", comparisons)
        .add("rate", figures.rate)
        .add("p50_us", figures.p50_us)
        .add("p99_us", figures.p99_us)
        .add("longest_us", longest_us)
        .add("longest_pause_at_most_us", pause_us)
        .add("longest_sync_at_most_us", sync_us);
    const auto ms = [](double us) { return short_number(us / 1000) + " ms"; };
    found.text = std::to_string(work_.megabytes) + " MB, " + std::to_string(snapshots) +
                 " snapshots, " + std::to_string(comparisons) +
                 " comparisons: " + short_number(figures.rate) + "/s, p99 " + ms(figures.p99_us) +
                 ", longest wait " + ms(longest_us) + " (pauses <= " + ms(pause_us) +
                 ", log syncs <= " + ms(sync_us) + ")";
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

Result<void> create_state(const Setting& setting, const SnapshotsWork& work,
                          const NodeOptions& options) {
  const auto map = open<Map>(options);
  return map ? LargeState{setting, work, map.value()}.fill() : map.error();
}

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
  if (auto filled = create_state(setting, work, options); !filled) {
    return filled;
  }
  // Restarts the node for each measurement, so that the first fork after a restart is measured,
  // too.
  options.start = Start::kAgain;
  for (const Background& background : kBackgrounds) {
    options.compare_every = background.compare_every;
    const auto map = open<Map>(options);
    const auto found =
        map ? LargeState{setting, work, map.value()}.measure(background) : map.error();
    if (!found) {
      return found.error();
    }
    find(found.value());
  }
  return {};
}

}  // namespace quorate::bench
