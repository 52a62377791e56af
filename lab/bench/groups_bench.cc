#include <algorithm>
#include <filesystem>
#include <sstream>
#include <utility>

#include "env/posix/system.h"
#include "lab/bench/bench.h"
#include "lab/bench/local_cluster.h"

namespace quorate::bench {
namespace {

constexpr Duration kAnswerTimeout = std::chrono::seconds{60};
constexpr Duration kToElect = std::chrono::seconds{60};
constexpr Duration kBetweenLooks = std::chrono::milliseconds{20};
constexpr Duration kQuiesceAfter = std::chrono::seconds{1};
constexpr Duration kToFallAsleep = std::chrono::seconds{5};
constexpr Duration kToCatchUp = std::chrono::minutes{10};
constexpr std::size_t kSteps = 7;

struct Used {
  double cpu_us = 0;
  double resident_bytes = 0;
  double syncs = 0;
  double peak_bytes = 0;
  double won_elections = 0;
};
using UsedByAll = std::array<Used, LocalCluster::kSize>;

class ManyGroups {
 public:
  ManyGroups(const Setting& setting, const GroupsWork& work, LocalCluster& cluster,
             std::uint32_t groups)
      : setting_(setting), work_(work), cluster_(cluster), groups_(groups) {}

  Result<Finding> run() {
    found_.json.add("work", "groups").add("groups", std::uint64_t{groups_});
    found_.text = "groups: " + std::to_string(groups_);
    for (const auto part : {&ManyGroups::begin, &ManyGroups::idle, &ManyGroups::busy,
                            &ManyGroups::grow, &ManyGroups::lose_one, &ManyGroups::bring_back}) {
      QUORATE_RETURN_IF_ERROR((this->*part)());
    }
    return found_;
  }

 private:
  Result<void> begin() {
    const auto before = used();
    if (!before) {
      return before.error();
    }
    const Instant begun = env::read_clock();
    if (auto created = cluster_.create(1, groups_); !created) {
      return created;
    }
    if (auto led = wait_until_led(); !led) {
      return led;
    }
    note("begin_s", seconds_since(begun), "begun in", "s");
    before_ = before.value();
    return {};
  }

  // Measures CPU time and memory while all groups are quiescent.
  Result<void> idle() {
    setting_.progress(std::to_string(groups_) + " groups idle", 1, kSteps);
    if (auto paused = pause(setting_, kToFallAsleep); !paused) {
      return paused;
    }
    const auto before = used();
    const Instant begun = env::read_clock();
    if (auto paused = pause(setting_, work_.idle); !paused) {
      return paused;
    }
    const auto after = used();
    const double elapsed_us = seconds_since(begun) * 1e6;
    if (!before || !after) {
      return before ? after.error() : before.error();
    }
    double max_cpu = 0;
    double max_bytes = 0;
    for (std::size_t i = 0; i < LocalCluster::kSize; ++i) {
      max_cpu = std::max(max_cpu, after.value()[i].cpu_us - before.value()[i].cpu_us);
      max_bytes = std::max(max_bytes, after.value()[i].resident_bytes - before_[i].resident_bytes);
    }
    note("idle_cpu_percent", max_cpu / elapsed_us * 100, "idle at", "% of a core");
    note("bytes_per_group", max_bytes / groups_, "with", "B a group");
    return {};
  }

  // Measures the groups under load. Each member proposes to the groups that it leads.
  Result<void> busy() {
    setting_.progress(std::to_string(groups_) + " groups busy", 2, kSteps);
    const auto before = used();
    const auto loaded = load_all(work_.outstanding, UINT64_MAX);
    const auto after = used();
    if (!loaded) {
      return loaded.error();
    }
    if (!before || !after) {
      return before ? after.error() : before.error();
    }
    double cpu_us = 0;
    for (std::size_t i = 0; i < LocalCluster::kSize; ++i) {
      cpu_us += after.value()[i].cpu_us - before.value()[i].cpu_us;
    }
    const Figures figures = together(loaded.value(), cpu_us);
    found_.json.add("payload", std::uint64_t{work_.payload})
        .add("outstanding", std::uint64_t{work_.outstanding})
        .add(figures);
    say("busy at", figures.rate, "/s");
    say("with", figures.cpu_us_per_op, "us CPU each");
    return {};
  }

  // Measures the memory and the log after much was written. Each state machine keeps one command,
  // so nearly all of the memory belongs to the library.
  Result<void> grow() {
    setting_.progress(std::to_string(groups_) + " groups write much", 3, kSteps);
    QUORATE_RETURN_IF_ERROR(write_megabytes());
    const auto after = used();
    QUORATE_RETURN_IF_ERROR(after);
    note("written_mb", work_.megabytes, "after", "MB");
    note("peak_memory_mb", peak_megabytes(*after), "a peak of", "MB of memory");
    note("peak_log_mb", peak_log_bytes_ / 1e6, "and", "MB of log");
    return {};
  }

  Result<void> write_megabytes() {
    constexpr std::uint32_t kOutstanding = 1000;
    const std::uint64_t wanted = std::uint64_t{work_.megabytes} * 1'000'000 / work_.payload;
    for (std::uint64_t done = 0; done < wanted;) {
      QUORATE_RETURN_IF_ERROR(wait_until_led());
      const auto loaded = load_all(kOutstanding, (wanted - done) / LocalCluster::kSize + 1);
      QUORATE_RETURN_IF_ERROR(loaded);
      for (const LoadAnswer& answer : *loaded) {
        done += static_cast<std::uint64_t>(answer.operations);
      }
      for (std::size_t i = 0; i < LocalCluster::kSize; ++i) {
        peak_log_bytes_ = std::max(peak_log_bytes_, log_bytes(i));
      }
    }
    return {};
  }

  // Returns the size of a member's log, including the files that it keeps for reuse.
  [[nodiscard]] double log_bytes(std::size_t member) const {
    const std::string log = cluster_.directory() + "/n" + std::to_string(member + 1) + "/log";
    std::error_code gone;  // the member may delete a file at any time
    double sum = 0;
    for (const auto& file : std::filesystem::directory_iterator{log, gone}) {
      const std::uintmax_t size = file.file_size(gone);
      sum += gone ? 0 : static_cast<double>(size);
    }
    return sum;
  }

  static double peak_megabytes(const UsedByAll& all) {
    return std::ranges::max(all, {}, &Used::peak_bytes).peak_bytes / 1e6;
  }

  // Returns the measurements of each member that leads a group. Each member proposes a third of
  // `outstanding` at a time, and at most `total`.
  Result<std::vector<LoadAnswer>> load_all(std::uint32_t outstanding, std::uint64_t total) {
    const std::string request =
        "load 0 " + std::to_string(work_.payload) + " " + std::to_string((outstanding + 2) / 3) +
        " " + std::to_string(total) + " " + std::to_string(work_.busy.count()) + " 1";
    std::array<std::string, LocalCluster::kSize> tags;
    for (std::size_t i = 0; i < LocalCluster::kSize; ++i) {
      const auto led = cluster_.runs(i) ? cluster_.groups_led_by(i) : std::uint64_t{0};
      if (led && led.value() > 0) {
        tags[i] = cluster_.at(i).send(request);
      }
    }
    std::vector<LoadAnswer> answers;
    for (std::size_t i = 0; i < LocalCluster::kSize; ++i) {
      if (tags[i].empty()) {
        continue;
      }
      const auto answer =
          cluster_.at(i).await(tags[i], work_.busy + kAnswerTimeout).and_then(parse_load_answer);
      if (!answer) {
        return answer.error();
      }
      answers.push_back(answer.value());
    }
    return answers;
  }

  // Kills the member that leads most groups, and measures how long these groups have no leader.
  Result<void> lose_one() {
    setting_.progress(std::to_string(groups_) + " groups, one member killed", 4, kSteps);
    if (auto paused = pause(setting_, kToFallAsleep); !paused) {
      return paused;
    }
    std::uint64_t most = 0;
    for (std::size_t i = 0; i < LocalCluster::kSize; ++i) {
      const auto led = cluster_.groups_led_by(i);
      if (!led) {
        return led.error();
      }
      if (led.value() > most) {
        most = led.value();
        victim_ = i;
      }
    }
    const Instant begun = env::read_clock();
    cluster_.kill(victim_);
    if (auto led = wait_until_led(); !led) {
      return led;
    }
    found_.json.add("lost_leaders", most);
    note("led_again_s", seconds_since(begun), "led again after a kill in", "s");
    return {};
  }

  // Writes much while the killed member is away. Then restarts it, and measures how long it needs
  // to catch up, and how many elections this causes.
  Result<void> bring_back() {
    setting_.progress(std::to_string(groups_) + " groups write much without a member", 5, kSteps);
    QUORATE_RETURN_IF_ERROR(write_megabytes());
    setting_.progress(std::to_string(groups_) + " groups, the member catches up", 6, kSteps);
    const auto wanted = cluster_.applied_entries((victim_ + 1) % LocalCluster::kSize);
    const auto before = used();
    QUORATE_RETURN_IF_ERROR(wanted);
    QUORATE_RETURN_IF_ERROR(before);
    const Instant begun = env::read_clock();
    QUORATE_RETURN_IF_ERROR(cluster_.start(victim_));
    QUORATE_RETURN_IF_ERROR(wait_until_applied(*wanted));
    note("caught_up_s", seconds_since(begun), "the member catches up in", "s");
    const auto after = used();
    QUORATE_RETURN_IF_ERROR(after);
    double elections = 0;
    for (std::size_t i = 0; i < LocalCluster::kSize; ++i) {
      elections += after.value()[i].won_elections - before.value()[i].won_elections;
    }
    note("catch_up_elections", elections, "with", "elections");
    note("catch_up_peak_memory_mb", peak_megabytes(*after), "and a peak of", "MB of memory");
    return {};
  }

  Result<void> wait_until_applied(std::uint64_t wanted) {
    const Instant end = env::read_clock() + kToCatchUp;
    while (env::read_clock() < end) {
      const auto applied = cluster_.applied_entries(victim_);
      QUORATE_RETURN_IF_ERROR(applied);
      if (*applied >= wanted) {
        return {};
      }
      QUORATE_RETURN_IF_ERROR(pause(setting_, 5 * kBetweenLooks));
    }
    return Error{ErrorCode::kIo, "the restarted member has not caught up after ten minutes"};
  }

  Result<void> wait_until_led() {
    const Instant end = env::read_clock() + kToElect;
    while (env::read_clock() < end) {
      const auto led = cluster_.groups_with_leader();
      if (!led) {
        return led.error();
      }
      if (led.value() >= groups_) {
        return {};
      }
      if (auto paused = pause(setting_, kBetweenLooks); !paused) {
        return paused;
      }
    }
    return Error{ErrorCode::kIo,
                 "not all of " + std::to_string(groups_) + " groups had a leader after a minute"};
  }

  Result<UsedByAll> used() {
    UsedByAll all;
    for (std::size_t i = 0; i < LocalCluster::kSize; ++i) {
      if (!cluster_.runs(i)) {
        continue;
      }
      const auto answer = cluster_.at(i).ask("usage", kAnswerTimeout);
      if (!answer) {
        return answer.error();
      }
      std::istringstream{answer.value()} >> all[i].cpu_us >> all[i].resident_bytes >>
          all[i].syncs >> all[i].peak_bytes >> all[i].won_elections;
    }
    return all;
  }

  static double seconds_since(Instant begun) {
    return static_cast<double>((env::read_clock() - begun).count()) / 1e6;
  }

  void note(const char* name, double value, const char* before, const char* unit) {
    found_.json.add(name, value);
    say(before, value, unit);
  }
  void say(const char* before, double value, const char* unit) {
    found_.text +=
        std::string{", "} + before + " " + short_number(value) + (*unit == '/' ? "" : " ") + unit;
  }

  const Setting& setting_;
  const GroupsWork& work_;
  LocalCluster& cluster_;
  std::uint32_t groups_;
  UsedByAll before_;
  std::size_t victim_ = 0;
  double peak_log_bytes_ = 0;
  Finding found_;
};

}  // namespace

Result<void> bench_groups(const Setting& setting, const GroupsWork& work, const Find& find) {
  for (const std::uint32_t groups : work.groups) {
    setting.progress(std::to_string(groups) + " groups begin", 0, kSteps);
    auto cluster = LocalCluster::make({.parent = setting.directory,
                                       .quiesce_after = kQuiesceAfter,
                                       .interrupted = setting.interrupted});
    if (!cluster) {
      return cluster.error();
    }
    if (auto started = cluster.value()->start_all(); !started) {
      return started;
    }
    const auto found = ManyGroups{setting, work, *cluster.value(), groups}.run();
    if (!found) {
      return found.error();
    }
    find(found.value());
  }
  return {};
}

}  // namespace quorate::bench
