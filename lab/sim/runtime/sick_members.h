// SickMembers: makes members of a simulated cluster sick while a client writes at a steady rate. It
// checks that one sick member does not set the pace of the others, and that elections stay rare.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "env/sim/faults.h"
#include "runtime/common/request_outcome.h"

namespace quorate::simenv {

struct SickPhase {
  enum class Victim : std::uint8_t {
    kLeader,       // the member that leads at the beginning
    kFollower,     // another member
    kAll,          // all members, so that no handover can help
    kEveryLeader,  // each member while it leads, so that no handover helps for long
  };
  Sickness sickness = Sickness::kNone;
  Victim victim = Victim::kLeader;
  Duration length = std::chrono::seconds{10};  // the time until the pace is measured
};

// Returns the time in which a healthy majority must regain its pace. If packets are lost at random,
// each step of a handover can be unlucky.
constexpr Duration time_to_hand_over(Sickness sickness) {
  return std::chrono::seconds{sickness == Sickness::kLosesPackets ? 60 : 10};
}

class SickMembers {
 public:
  struct Cluster {
    std::vector<Machine*> machines;  // all voters
    Machine* witness = nullptr;
    std::function<Machine*()> leader;
    // Sends a write of this size to the node on the machine, which forwards it.
    std::function<void(Machine&, std::size_t, const Done&)> write;
    // Returns whether only the leader and the witness of three members have an entry. The witness
    // then refuses to vote for the third member, until the leader has delivered that entry.
    std::function<bool()> has_only_copy;
  };

  // Reads the counts `election` and `slow leader` in `report`, and records violations there.
  SickMembers(World& world, Cluster cluster, RunReport& report)
      : world_(world), cluster_(std::move(cluster)), report_(report) {}

  // Runs the phase, and cures all members. Requires: the cluster has a leader, and no other fault.
  void check(const SickPhase& phase);

 private:
  // The latencies of writes. A write that has not succeeded has the maximum.
  using Latencies = std::vector<Duration>;

  std::shared_ptr<Latencies> write_for(Duration length);
  Duration measure_latency();
  void check_elections(std::size_t handovers);

  World& world_;
  Cluster cluster_;
  RunReport& report_;
  SickPhase phase_;
  Machine* client_ = nullptr;
  std::optional<std::size_t> elections_at_cure_;  // the count when a healthy member first led
};

}  // namespace quorate::simenv
