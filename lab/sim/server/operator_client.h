// OperatorClient: takes backups, uses the console and reads the metrics, while faults happen. It
// compares each answer with the ledger at once, so it works only with simulated members.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "lab/sim/server/simulated_server.h"
#include "server/etcd_snapshot/content_summary.h"

namespace quorate::storesim {

class OperatorClient {
 public:
  // `pause` is the average time between two requests. Reports wrong answers to `shared`.
  OperatorClient(SimulatedEnvironment& environment, Shared& shared, Duration pause)
      : environment_(environment), shared_(shared), pause_(pause) {}
  void begin() { act(); }
  void wind_down() { winding_down_ = true; }
  // Returns how many answers of each kind were checked.
  [[nodiscard]] const std::map<std::string, std::size_t>& counts() const { return counts_; }

 private:
  void act();
  // Sends a request, and checks its response if it succeeds.
  template <class Response>
  void ask(MemberConnection& connection, const std::string& path,
           const google::protobuf::MessageLite& request,
           const std::function<bool(const Response&)>& is_right);

  void take_backup(SimulatedServer& member);
  void compare_hashes(const server::ContentSummary& backup);
  void defragment(SimulatedServer& member);
  void read_status(SimulatedServer& member);
  void read_overview(SimulatedServer& member);
  void read_usage(SimulatedServer& member);
  void list_keys(SimulatedServer& member);
  void read_key_history(SimulatedServer& member);
  void list_leases(SimulatedServer& member);
  void read_metrics(SimulatedServer& member);

  SimulatedEnvironment& environment_;
  Shared& shared_;
  const Ledger& ledger_ = shared_.ledger;
  const Duration pause_;
  std::map<std::string, std::size_t> counts_;
  bool winding_down_ = false;
};

}  // namespace quorate::storesim
