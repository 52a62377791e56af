#include <algorithm>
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

struct Used {
  double cpu_us = 0;
  double resident_bytes = 0;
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
    for (const auto part :
         {&ManyGroups::begin, &ManyGroups::idle, &ManyGroups::busy, &ManyGroups::lose_one}) {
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
    setting_.progress(std::to_string(groups_) + " groups idle", 1, 4);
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

  // Measures the groups under load. Each member proposes to the groups that it leads, and has 34
  // proposals outstanding. Together, these are about 100.
  Result<void> busy() {
    setting_.progress(std::to_string(groups_) + " groups busy", 2, 4);
    const auto before = used();
    const auto loaded = load_all();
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
    found_.json.add("payload", std::uint64_t{256})
        .add("outstanding", std::uint64_t{100})
        .add(figures);
    say("busy at", figures.rate, "/s");
    say("with", figures.cpu_us_per_op, "us CPU each");
    return {};
  }

  // Returns the measurements of each member that leads a group.
  Result<std::vector<LoadAnswer>> load_all() {
    const std::string request =
        "load 0 256 34 1000000000000 " + std::to_string(work_.busy.count()) + " 1";
    std::array<std::string, LocalCluster::kSize> tags;
    for (std::size_t i = 0; i < LocalCluster::kSize; ++i) {
      const auto led = cluster_.groups_led_by(i);
      if (led && led.value() > 0) {
        tags[i] = cluster_.at(i).send(request);
      }
    }
    std::vector<LoadAnswer> answers;
    for (std::size_t i = 0; i < LocalCluster::kSize; ++i) {
      if (tags[i].empty()) {
        continue;
      }
      const auto text = cluster_.at(i).await(tags[i], work_.busy + kAnswerTimeout);
      const auto answer = text ? parse_load_answer(text.value()) : text.error();
      if (!answer) {
        return answer.error();
      }
      answers.push_back(answer.value());
    }
    return answers;
  }

  // Kills the member that leads most groups, and measures how long these groups have no leader.
  Result<void> lose_one() {
    setting_.progress(std::to_string(groups_) + " groups, one member killed", 3, 4);
    if (auto paused = pause(setting_, kToFallAsleep); !paused) {
      return paused;
    }
    std::size_t victim = 0;
    std::uint64_t most = 0;
    for (std::size_t i = 0; i < LocalCluster::kSize; ++i) {
      const auto led = cluster_.groups_led_by(i);
      if (!led) {
        return led.error();
      }
      if (led.value() > most) {
        most = led.value();
        victim = i;
      }
    }
    const Instant begun = env::read_clock();
    cluster_.kill(victim);
    if (auto led = wait_until_led(); !led) {
      return led;
    }
    found_.json.add("lost_leaders", most);
    note("led_again_s", seconds_since(begun), "led again after a kill in", "s");
    return {};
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
      const auto answer = cluster_.at(i).ask("usage", kAnswerTimeout);
      if (!answer) {
        return answer.error();
      }
      std::istringstream{answer.value()} >> all[i].cpu_us >> all[i].resident_bytes;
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
  Finding found_;
};

}  // namespace

Result<void> bench_groups(const Setting& setting, const GroupsWork& work, const Find& find) {
  for (const std::uint32_t groups : work.groups) {
    setting.progress(std::to_string(groups) + " groups begin", 0, 4);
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
