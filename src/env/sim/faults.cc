#include "env/sim/faults.h"

#include <algorithm>
#include <cstdio>

#include "base/trace_record.h"

namespace quorate::simenv {
namespace {

constexpr Duration kMinGap = std::chrono::milliseconds{200};
constexpr Duration kShortest = std::chrono::milliseconds{100};
constexpr std::uint64_t kLongFaultEvery = 8;

}  // namespace

std::string with_time(Instant at, const std::string& what) {
  char when[32];
  std::snprintf(when, sizeof when, "at %.3f s: ", static_cast<double>(micros(at)) / 1'000'000);
  return when + what;
}

Faults::Faults(World& world, Setup setup, Cluster cluster)
    : world_(world), setup_(std::move(setup)), cluster_(std::move(cluster)) {
  add_crashes();
  add_network_faults();
  add("hanging disk", 1, [this](Fault& fault) {
    fault.victim->hang_disk(true);
    end_after(fault.length, [victim = fault.victim] { victim->hang_disk(false); });
  });
  if (setup_.clock_jumps) {
    add("clock jump", 1, [](Fault& fault) { fault.victim->jump_clock(fault.length * 100); });
  }
}

void Faults::add(const std::string& kind, std::uint32_t weight,
                 std::function<void(Fault&)> strike) {
  kinds_.push_back({kind, weight, std::move(strike)});
  counts_[kind] = 0;
}

void Faults::add_crashes() {
  add("crash", 1, [this](Fault& fault) { fault.happened = crash(*fault.victim, fault.length); });
  add("repeated crash", 1, [this](Fault& fault) {
    crash_again(*fault.victim, fault.random.between(2, 5), fault.random);
  });
  add("power failure of all machines", 1, [this](Fault& fault) {
    for (Machine* machine : cluster_.machines()) {
      crash(*machine, fault.random.between(kShortest, fault.length));
    }
  });
  add("kill", 1, [this](Fault& fault) {
    fault.happened = cluster_.may_crash(*fault.victim);
    if (fault.happened) {
      fault.victim->kill();
      world_.start_after(fault.length, *fault.victim);
    }
  });
  add("pause", 1, [this](Fault& fault) {
    fault.victim->pause();
    end_after(fault.length, [victim = fault.victim] { victim->resume(); });
  });
}

void Faults::add_network_faults() {
  const auto at = [](const Machine* machine) {
    return [machine](const Link& link) { return link.first == machine || link.second == machine; };
  };
  add("isolated machine", 1,
      [this, at](Fault& fault) { cut(links(at(fault.victim)), fault.length); });
  add("machine that receives nothing", 1, [this](Fault& fault) {
    cut(links([&](const Link& link) { return link.second == fault.victim; }), fault.length);
  });
  add("split network", 1, [this](Fault& fault) {
    const std::uint64_t half = fault.random.next();
    const auto side = [half](const Machine* machine) {
      return half >> (machine->index() % 64) & 1;
    };
    cut(links([&](const Link& link) { return side(link.first) != side(link.second); }),
        fault.length);
  });
  add("one-way cut", 1, [this](Fault& fault) {
    cut(links([&](const Link&) { return fault.random.one_in(4); }), fault.length);
  });
  add("links that open and close", 1, [this, at](Fault& fault) {
    open_and_close(links(at(fault.victim)), world_.now() + 2 * fault.length, fault.random);
  });
  add("slow links", 1, [this](Fault& fault) {
    const Duration delay = fault.random.between(Duration{10'000}, Duration{400'000});
    slow_down(links([&](const Link&) { return fault.random.one_in(2); }), delay, fault.length);
  });
  // Loses all data of the open streams between two machines. Neither side receives an error.
  add("black hole", 1, [this](Fault& fault) {
    const std::vector<Machine*> all = cluster_.machines();
    Machine* other = all[fault.random.below(all.size())];
    fault.happened = other != fault.victim;
    if (fault.happened) {
      world_.network().black_hole(*fault.victim, *other);
    }
  });
}

void Faults::start() { schedule(1); }

// Returns whether this fault lasts Setup::extension longer. The next fault is delayed by the same
// time.
bool Faults::is_long(std::uint64_t number) const {
  return number > 0 && (setup_.seed + number) % kLongFaultEvery == 0;
}

void Faults::schedule(std::uint64_t number) {
  Fault fault{.number = number, .random = Random{setup_.seed * 0x9e3779b97f4a7c15U + number}};
  Duration gap = fault.random.between(kMinGap, kMinGap + setup_.max_gap);
  gap += is_long(number - 1) ? setup_.extension : Duration{0};
  world_.after(gap, [this, fault = std::move(fault)] {
    if (stopped_) {
      return;
    }
    if (fault.number == 1) {
      sicken_leader();
    }
    if (!setup_.only || std::ranges::contains(*setup_.only, fault.number)) {
      strike(fault);
    }
    schedule(fault.number + 1);
  });
}

const Faults::Kind& Faults::draw_kind(Random& random) const {
  std::uint64_t weights = 0;
  for (const Kind& kind : kinds_) {
    weights += kind.weight;
  }
  std::uint64_t drawn = random.below(weights);
  auto chosen = kinds_.begin();
  for (; drawn >= chosen->weight; ++chosen) {
    drawn -= chosen->weight;
  }
  return *chosen;
}

void Faults::strike(Fault fault) {
  const std::vector<Machine*> machines = cluster_.machines();
  Machine* leader = cluster_.leader();
  fault.victim = machines[fault.random.below(machines.size())];
  if (fault.random.one_in(2) && leader != nullptr) {
    fault.victim = leader;
  }
  fault.length = fault.random.between(kShortest, kShortest + setup_.longest);
  // In half of the cases, the fault before a long one is extended, too.
  if (is_long(fault.number) || (is_long(fault.number + 1) && fault.length.count() % 2 == 0)) {
    fault.length += setup_.extension;
  }
  const Kind& kind = draw_kind(fault.random);
  const std::uint64_t earlier_link_faults = link_faults_;
  kind.strike(fault);
  if (fault.happened) {
    record(fault, kind.name, /*is_traced=*/link_faults_ != earlier_link_faults);
  }
}

void Faults::sicken_leader() {
  if (setup_.sickness == Sickness::kNone ||
      (setup_.only && !std::ranges::contains(*setup_.only, 0))) {
    return;
  }
  Machine* victim = cluster_.leader() != nullptr ? cluster_.leader() : cluster_.machines().front();
  victim->set_sickness(setup_.sickness);
  ends_.emplace(++next_end_, [victim] { victim->set_sickness(Sickness::kNone); });
  record({.victim = victim}, describe(setup_.sickness), /*is_traced=*/false);
}

// Counts and traces a fault. If `is_traced` is set, a JSON trace has its links already.
void Faults::record(const Fault& fault, const std::string& kind, bool is_traced) {
  ++counts_[kind];
  events_.push_back({fault.number, world_.now(), kind + " (" + fault.victim->name() + ")"});
  if (setup_.trace && !setup_.traces_json) {
    setup_.trace("fault " + std::to_string(fault.number) + " " +
                 with_time(world_.now(), events_.back().what));
  } else if (setup_.trace && !is_traced) {
    TraceRecord record{world_.now(), "fault", kind};
    record.with("node", fault.victim->index() + 1);
    if (fault.length > Duration{0}) {
      record.with("until", world_.now() + fault.length);
    }
    setup_.trace(record.with("number", fault.number).text());
  }
}

// Adds a fault of links to a JSON trace. The links are a text such as `1>2 2>1`.
void Faults::trace_links(const char* name, const std::vector<Link>& links,
                         std::optional<Duration> length) {
  ++link_faults_;
  if (!setup_.trace || !setup_.traces_json || links.empty()) {
    return;
  }
  std::string text;
  for (const auto& [from, to] : links) {
    text += (text.empty() ? "" : " ") + std::to_string(from->index() + 1) + ">" +
            std::to_string(to->index() + 1);
  }
  TraceRecord record{world_.now(), "fault", name};
  record.with("links", text);
  setup_.trace((length ? record.with("until", world_.now() + *length) : record).text());
}

void Faults::stop() {
  if (setup_.trace && setup_.traces_json && (!stopped_ || std::exchange(has_lasting_cut_, false))) {
    setup_.trace(TraceRecord{world_.now(), "fault-ends", "all"}.text());
  }
  stopped_ = true;
  for (const auto& [number, end] : std::exchange(ends_, {})) {
    end();
  }
}

void Faults::end_after(Duration length, std::function<void()> end) {
  const std::uint64_t number = ++next_end_;
  ends_.emplace(number, std::move(end));
  world_.after(length, [this, number] {
    if (auto found = ends_.extract(number)) {
      found.mapped()();
    }
  });
}

// ---- Crashes

bool Faults::crash(Machine& machine, Duration length) {
  if (!cluster_.may_crash(machine)) {
    return false;
  }
  machine.crash(Survival::kAny);
  world_.start_after(length, machine);
  return true;
}

void Faults::crash_again(Machine& machine, std::uint64_t times, Random random) {
  if (stopped_ || times == 0) {
    return;
  }
  const Duration down = random.between(Duration{1000}, Duration{300'000});
  const Duration up = random.between(Duration{1000}, Duration{400'000});
  crash(machine, down);
  world_.after(down + up,
               [this, &machine, times, random] { crash_again(machine, times - 1, random); });
}

// ---- Links

std::vector<Faults::Link> Faults::links(const std::function<bool(const Link&)>& chosen) const {
  std::vector<Link> found;
  const std::vector<Machine*> machines = cluster_.machines();
  for (Machine* from : machines) {
    for (Machine* to : machines) {
      if (from != to && chosen({from, to})) {
        found.emplace_back(from, to);
      }
    }
  }
  return found;
}

void Faults::cut(const std::vector<Link>& links, Duration length) {
  trace_links("cut links", links, length);
  for (const auto& [from, to] : links) {
    world_.network().cut(*from, *to);
  }
  end_after(length, [this, links] {
    for (const auto& [from, to] : links) {
      world_.network().restore_link(*from, *to);
    }
  });
}

void Faults::cut_some_links(Machine& machine, Duration longest, Random random) {
  if (stopped_) {
    return;
  }
  for (Machine* other : cluster_.machines()) {
    if (other != &machine && !random.one_in(4)) {
      cut({{&machine, other}, {other, &machine}}, random.between(kShortest, longest));
    }
  }
}

void Faults::take_out(Machine& machine, std::uint64_t choice) {
  const bool cuts_outgoing = (choice & 1U) != 0;
  const bool cuts_incoming = (choice & 2U) != 0;
  if (!cuts_outgoing && !cuts_incoming) {
    machine.kill();
    return;
  }
  std::vector<Link> links;
  for (Machine* other : cluster_.machines()) {
    if (other != &machine && cuts_outgoing) {
      links.emplace_back(&machine, other);
    }
    if (other != &machine && cuts_incoming) {
      links.emplace_back(other, &machine);
    }
  }
  for (const auto& [from, to] : links) {
    world_.network().cut(*from, *to);
  }
  trace_links("cut links", links, std::nullopt);
  has_lasting_cut_ = true;
}

void Faults::open_and_close(const std::vector<Link>& links, Instant end, Random random) {
  if (stopped_ || world_.now() >= end) {
    return;
  }
  const Duration closed = random.between(Duration{100'000}, Duration{600'000});
  const Duration open = random.between(Duration{100'000}, Duration{600'000});
  cut(links, closed);
  world_.after(closed + open, [this, links, end, random] { open_and_close(links, end, random); });
}

void Faults::slow_down(const std::vector<Link>& links, Duration delay, Duration length) {
  trace_links("slow links", links, length);
  for (const auto& [from, to] : links) {
    world_.network().link(*from, *to).delay = delay;
  }
  end_after(length, [this, links] {
    for (const auto& [from, to] : links) {
      world_.network().link(*from, *to).delay = Duration{0};
    }
  });
}

}  // namespace quorate::simenv
