// Playground: a run of a TimedCluster in which the user can go back in time. The options and the
// user's actions determine the run. To go back, the playground takes an earlier copy of the
// cluster, and repeats the events after it.
//
// The page controls the playground with these commands. Times are in microseconds.
//
//   start 5 7, start 5 7 basic   begins a run with 5 members and the seed 7 (ClusterOptions)
//   seek 250000                  goes forward or back to this time
//   step                         goes to the next event at a node
//   act crash 1                  executes an action (action.h), and forgets all later actions
//   fingerprint                  returns a hash of the cluster, and of all replies in this run
//
// The reply is a JSON object with `now`, `state` and `records`, or with `error`. After the user has
// gone back, the records of repeated events are not sent again.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/fingerprint.h"
#include "lab/playground/timed_cluster.h"

namespace quorate::playground {

class Playground {
 public:
  // Executes a command, and returns the reply.
  std::string execute(std::string_view command);

 private:
  struct TimedAction {
    Instant at;
    UserAction action;
  };

  Result<void> dispatch(std::string_view verb, std::string_view arguments);
  Result<void> start(std::string_view arguments);
  void seek(Instant time);
  void step();
  Result<void> act(std::string_view text);

  [[nodiscard]] const TimedAction* next_action() const;
  [[nodiscard]] Instant next_event() const;
  bool execute_next();
  void keep_copy();

  TimedCluster cluster_{ClusterOptions{}};
  Instant now_{};                               // at or after the cluster's last event
  std::vector<TimedCluster> copies_{cluster_};  // earlier states, oldest first
  std::vector<TimedAction> actions_;
  Instant recorded_until_{};  // the page has received the records up to this time
  JsonArray records_;         // for the next reply
  Fingerprint replies_;
};

}  // namespace quorate::playground
