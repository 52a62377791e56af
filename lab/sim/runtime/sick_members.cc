#include "lab/sim/runtime/sick_members.h"

#include <algorithm>
#include <string>

#include "lab/explorer/step.h"

namespace quorate::simenv {
namespace {

using Victim = SickPhase::Victim;

constexpr Duration kBetweenWrites = std::chrono::milliseconds{40};
constexpr std::size_t kWriteBytes = 2000;
constexpr Duration kMeasurement = std::chrono::seconds{1};
// The latency may grow by this time, which is far less than any sickness would add.
constexpr Duration kAllowedSlowdown = std::chrono::milliseconds{20};

}  // namespace

std::shared_ptr<SickMembers::Latencies> SickMembers::write_for(Duration length) {
  auto latencies = std::make_shared<Latencies>();
  for (const Instant end = world_.now() + length; world_.now() < end;) {
    if (phase_.victim == Victim::kEveryLeader) {
      for (Machine* machine : cluster_.machines) {
        machine->set_sickness(machine == cluster_.leader() ? phase_.sickness : Sickness::kNone);
      }
    }
    if (!elections_at_cure_ && phase_.sickness != Sickness::kNone &&
        cluster_.leader()->sickness() == Sickness::kNone) {
      elections_at_cure_ = report_.counts["election"];
    }
    latencies->push_back(Duration::max());
    const auto done = [&world = world_, latencies, place = latencies->size() - 1,
                       began = world_.now()](const Outcome& outcome) {
      if (outcome.done()) {
        (*latencies)[place] = world.now() - began;
      }
    };
    cluster_.write(*client_, kWriteBytes, done);
    for (Machine* machine : cluster_.machines) {  // a sick member has clients, too
      if (latencies->size() % 25 == 0 && machine->sickness() != Sickness::kNone &&
          machine != cluster_.witness) {
        cluster_.write(*machine, kWriteBytes, [](const Outcome&) {});
      }
    }
    world_.run_for(kBetweenWrites);
  }
  return latencies;
}

// Returns the time within which four fifths of some new writes succeed.
Duration SickMembers::measure_latency() {
  const std::shared_ptr<Latencies> measured = write_for(kMeasurement);
  world_.run_for(kMeasurement / 2);
  Latencies latencies = *measured;
  std::ranges::sort(latencies);
  return latencies[latencies.size() * 4 / 5];
}

void SickMembers::check(const SickPhase& phase) {
  std::vector<Machine*> followers = cluster_.machines;
  std::erase(followers, cluster_.leader());
  std::erase(followers, cluster_.witness);
  const bool has_one_follower = followers.size() == 1;
  client_ =
      phase.victim == Victim::kFollower && has_one_follower ? cluster_.leader() : followers.front();
  const Duration usual = measure_latency();
  const std::size_t handovers = report_.counts["slow leader"];
  phase_ = phase;
  for (Machine* machine : cluster_.machines) {
    const Machine* victim =
        phase.victim == Victim::kFollower ? followers.back() : cluster_.leader();
    if (machine == victim || phase.victim == Victim::kAll) {
      machine->set_sickness(phase.sickness);
    }
  }
  write_for(phase.length);
  if (phase.victim == Victim::kLeader || phase.victim == Victim::kFollower) {
    const Duration latency = measure_latency();
    // A witness replaces a voter only after half an election timeout (last_for() in raft/pacing.h).
    const Duration allowed = cluster_.witness != nullptr ? kMeasurement : kAllowedSlowdown;
    if (latency == Duration::max() && phase.victim == Victim::kLeader && cluster_.has_only_copy()) {
      elections_at_cure_ = report_.counts["election"];  // no cure is possible
    } else if (latency - allowed > usual) {
      report_.note(std::string{"one member ("} + describe(phase.sickness) +
                   ") still sets the pace after " + sim::to_text(phase.length) + ": writes " +
                   (latency == Duration::max() ? "fail" : "take " + sim::to_text(latency)));
    }
  }
  check_elections(report_.counts["slow leader"] - handovers);
  for (Machine* machine : cluster_.machines) {
    machine->set_sickness(Sickness::kNone);
  }
}

// Lost packets can delay heartbeats beyond the election timeout, and a sick member can win such an
// election. So all elections count only under a healthy leader, and otherwise only the handovers.
void SickMembers::check_elections(std::size_t handovers) {
  const std::string during = std::string{" during a sickness ("} + describe(phase_.sickness) + ")";
  if (phase_.victim == Victim::kLeader || phase_.victim == Victim::kFollower) {
    if (elections_at_cure_ != report_.counts["election"]) {
      report_.note("no healthy member keeps the leadership" + during);
    }
    return;
  }
  const auto later = static_cast<std::size_t>(phase_.length / std::chrono::minutes{10});
  const std::size_t allowed = phase_.victim == Victim::kAll ? 0 : 4 + later;
  if (handovers > allowed) {
    report_.note(std::to_string(handovers) + " handovers" + during + ", but only " +
                 std::to_string(allowed) + " are allowed");
  }
}

}  // namespace quorate::simenv
