// RecoveryRun: a cluster whose members share faults (shared_faults.h). A client writes a new key
// again and again. After the faults have passed, the run checks two promises:
//
//   1. Restarts alone bring back the service, with every acknowledged write.
//   2. No repair, founding or replacement has deleted the last right copy of such a write.
//
// docs/learning/simulator.md lists the exceptions. The run of cluster.h cannot check this, because
// its clients accept no failed read, no alarm CORRUPT and no second history.
#pragma once

#include <chrono>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "env/sim/faults.h"
#include "lab/sim/server/cluster.h"
#include "lab/sim/server/shared_faults.h"
#include "lab/sim/server/simulated_server.h"

namespace quorate::storesim {

class RecoveryRun {
 public:
  // Founds the cluster, and starts the client. Ignores the setup's users, delays, disk faults, long
  // faults and replacements.
  explicit RecoveryRun(const StoreSetup& setup);

  // Injects random faults for the length of the setup, and returns the result of check().
  simenv::RunReport run_with_random_faults();
  // Stops the client, waits until the shared faults have passed, and checks both promises.
  simenv::RunReport check();

  // ---- For scenarios

  simenv::World& world() { return world_; }
  Shared& shared() { return shared_; }
  SharedFaults& faults() { return shared_faults_; }
  // Returns the machine of the latest leader, or null.
  [[nodiscard]] simenv::Machine* leader() const;
  // Restarts the member with --force-new-cluster, and waits for the refusal. The flag stays.
  // Requires: the other members run.
  void refuse_force(simenv::Machine& machine);
  // Starts a copy of the machine's disk on another host, and lets the client write to it too. No
  // member may get these keys. Requires: this is the first call.
  void clone(simenv::Machine& machine, bool forces_new_cluster);
  // Founds another cluster, and names its hosts in the flags of all members.
  void leave_stale_flags();

 private:
  // The results of one member's test requests after the faults.
  struct Answers {
    bool has_written = false;
    bool has_read = false;
    bool is_corrupt = false;
    std::string refusal = "no answer";
    std::set<std::string> keys;
  };

  void add_machine(const MemberSetup& member);
  simenv::Machine& add_outsider(const MemberSetup& member, Shared& shared);
  void make_operators_mistakes();
  void send_request();
  void write_to_clone();
  void write_key(simenv::Machine& machine, MemberConnection& connection);
  void check_service();
  void discard_replaced_member(simenv::Machine& machine);
  void move_disputed_store(simenv::Machine& machine);
  void probe(simenv::Machine& machine, const std::shared_ptr<Answers>& answers);
  [[nodiscard]] std::string problem_of(const simenv::Machine& machine,
                                       const Answers& answers) const;
  void check_copies();

  const StoreSetup setup_;
  Random random_{setup_.seed * 2 + 1};
  // If the client's writes compare a value, read errors hit the appliers, and not only readers.
  const bool compares_values_ = setup_.seed % 4 < 3;
  Shared shared_;
  Shared shared_by_clone_;
  Shared shared_by_other_cluster_;
  simenv::RunReport report_;
  std::vector<simenv::Machine*> machines_;  // of the members, which come first in the world
  simenv::Machine* clone_ = nullptr;
  std::vector<MemberSetup> members_;
  std::set<const simenv::Machine*> with_successor_;  // a member has run on their mount points
  bool is_client_running_ = true;
  std::vector<std::string> acknowledged_;   // the keys, in the order of the answers
  std::set<std::string> in_empty_cluster_;  // those that a cluster without volumes has acknowledged
  simenv::World world_{setup_.seed};
  SimulatedEnvironment environment_{world_, setup_.seed * 3 + 1, std::chrono::seconds{3}};
  SharedFaults shared_faults_{world_, shared_, machines_};
};

}  // namespace quorate::storesim
