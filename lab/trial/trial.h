// Trial: runs the clients of the simulator on a real cluster, and checks their results as the
// simulator does. Meanwhile, the battery kills, pauses and disconnects the servers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lab/sim/server/clients.h"
#include "lab/trial/history_recorder.h"
#include "lab/trial/real_environment.h"

namespace quorate::livestore {

// All functions block, so they must not be called on the actor of the clients.
class Trial {
 public:
  // If `users` is not 0, the clients create this number of users, and enable authentication.
  Trial(env::Env& env, std::uint64_t seed, const std::vector<env::Address>& members,
        std::size_t users);
  ~Trial() { environment_.end(); }
  Trial(const Trial&) = delete;
  Trial& operator=(const Trial&) = delete;

  // Waits until the clients have completed this number of additional operations on keys. Returns
  // false if this takes longer than `timeout`.
  bool wait_for(std::size_t operations, Duration timeout);
  // Returns the member that considers itself the leader, or nullopt.
  std::optional<std::size_t> leader();
  // Stops the clients, waits until these members are equal, and checks all results. Call it once.
  storesim::Verdict evaluate(const std::set<std::size_t>& members, Duration timeout);

 private:
  template <class T>
  T wait_until(const std::function<std::optional<T>()>& look);
  [[nodiscard]] std::string what_is_missing(const std::set<std::size_t>& members);

  env::Env& env_;
  RealEnvironment environment_;
  HistoryRecorder recorder_;
  storesim::Clients clients_;
};

}  // namespace quorate::livestore
