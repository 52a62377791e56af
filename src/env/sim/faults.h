// Faults: disturbs the machines of a simulated cluster at random times, and ends each disturbance
// after a while.
//
// Each fault has a number, and random decisions that depend only on the seed and this number. So a
// failing run can be repeated without some of its faults, while the others stay the same
// (diagnosis/shrink.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "base/time.h"
#include "env/sim/world.h"

namespace quorate::simenv {

// Returns a text such as `at 3.214 s: crash (n2)`.
std::string with_time(Instant at, const std::string& what);

class Faults {
 public:
  struct Setup {
    std::uint64_t seed = 1;
    Duration max_gap = std::chrono::milliseconds{1500};  // between two faults
    Duration longest = std::chrono::seconds{2};          // the maximum duration of a fault
    // Every eighth fault lasts this much longer, and the next fault is delayed by the same time.
    // 0 disables long faults.
    Duration extension{0};
    bool clock_jumps = true;
    // The leader has this sickness from the first fault on, until stop(). This is fault 0.
    Sickness sickness = Sickness::kNone;
    std::optional<std::vector<std::uint64_t>> only = {};  // if set, only these faults happen
    std::function<void(const std::string&)> trace = {};   // receives a line for each fault
    bool traces_json = false;                             // the lines are TraceRecords
  };
  // Functions that return the machines of the cluster, and its present leader.
  struct Cluster {
    std::function<std::vector<Machine*>()> machines;
    std::function<Machine*()> leader;  // null if there is none
    // Returns whether the machine may crash now.
    std::function<bool(const Machine&)> may_crash = [](const Machine&) { return true; };
  };
  struct Fault {
    std::uint64_t number = 0;
    Random random{0};
    Machine* victim = nullptr;  // the leader in half of the cases
    Duration length{0};
    bool happened = true;  // a kind of fault sets it to false if there was nothing to disturb
  };
  struct Event {
    std::uint64_t number = 0;
    Instant at;
    std::string what;  // such as `crash (n2)`
  };

  Faults(World& world, Setup setup, Cluster cluster);

  // Adds a kind of fault. It happens `weight` times as often as most other kinds.
  void add(const std::string& kind, std::uint32_t weight, std::function<void(Fault&)> strike);
  void start();
  // Ends all active faults, and begins no new ones.
  void stop();
  [[nodiscard]] bool is_stopped() const { return stopped_; }
  // Crashes and restarts the machine this many times, up to 700 ms apart.
  void crash_again(Machine& machine, std::uint64_t times, Random random);
  // Cuts the links between this machine and some of the others, each for its own time.
  void cut_some_links(Machine& machine, Duration longest, Random random);
  // Takes the machine out of the cluster until World::heal(). Depending on `choice`, kills it, or
  // cuts its links to all other machines in one direction or in both.
  void take_out(Machine& machine, std::uint64_t choice);

  [[nodiscard]] const std::vector<Event>& events() const { return events_; }
  // Returns how often each kind of fault happened.
  [[nodiscard]] const std::map<std::string, std::size_t>& counts() const { return counts_; }

 private:
  using Link = std::pair<Machine*, Machine*>;
  struct Kind {
    std::string name;
    std::uint32_t weight = 1;
    std::function<void(Fault&)> strike;
  };

  void add_crashes();
  void add_network_faults();
  [[nodiscard]] const Kind& draw_kind(Random& random) const;
  [[nodiscard]] bool is_long(std::uint64_t number) const;
  void schedule(std::uint64_t number);
  void strike(Fault fault);
  void record(const Fault& fault, const std::string& kind, bool is_traced);
  void sicken_leader();
  bool crash(Machine& machine, Duration length);
  [[nodiscard]] std::vector<Link> links(const std::function<bool(const Link&)>& chosen) const;
  void cut(const std::vector<Link>& links, Duration length);
  void open_and_close(const std::vector<Link>& links, Instant end, Random random);
  void slow_down(const std::vector<Link>& links, Duration delay, Duration length);
  void trace_links(const char* name, const std::vector<Link>& links,
                   std::optional<Duration> length);
  // Calls `end` after `length`, or earlier if stop() is called.
  void end_after(Duration length, std::function<void()> end);

  World& world_;
  Setup setup_;
  Cluster cluster_;
  std::vector<Kind> kinds_;
  bool stopped_ = false;
  bool has_lasting_cut_ = false;  // take_out() has cut links, and the trace lacks their repair
  std::uint64_t next_end_ = 0;
  std::uint64_t link_faults_ = 0;                        // how often links were cut or slowed down
  std::map<std::uint64_t, std::function<void()>> ends_;  // functions that end the active faults
  std::vector<Event> events_;
  std::map<std::string, std::size_t> counts_;
};

// RunReport: the result of a simulated run of a cluster.
struct RunReport {
  std::string wrong;  // empty if the run passed
  std::uint64_t hash = 0;
  Duration simulated{0};
  Duration without_majority{0};  // the time in which no majority was healthy
  std::size_t begun = 0;         // accepted requests of clients
  std::size_t done = 0;          // the accepted requests that succeeded
  // How often each fault and each rare event happened. If one of them never happened, the runs have
  // not tested it.
  std::map<std::string, std::size_t> counts;
  std::vector<Faults::Event> faults;
  // The numbers of requests that may be left out when a failing run is repeated.
  std::vector<std::uint64_t> requests;

  // Keeps the first of several problems.
  void note(const std::string& problem) { wrong = wrong.empty() ? problem : wrong; }
};

}  // namespace quorate::simenv
