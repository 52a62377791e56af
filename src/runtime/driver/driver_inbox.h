// DriverInbox: the mailbox of the Raft driver. Commands that arrive one after the other form a
// batch here, until the driver's next turn takes it. So no command waits for a batch to fill.
//
// The inbox refuses requests while too many wait for the next turn. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "env/actor.h"
#include "env/mutex.h"
#include "runtime/common/actor_limits.h"
#include "runtime/workers/actor_tasks.h"

namespace quorate {

class DriverInbox final : public DriverMailbox {
 public:
  // `limits` must outlive the inbox.
  explicit DriverInbox(const DriverLimits& limits) : limits_(limits) {}

  // Sets the actor that runs the driver. Requires: nothing was posted yet.
  void set_actor(env::Actor& actor);

  void post(DriverTask task) override;
  void post_all(std::vector<DriverTask>& tasks) override;
  // Adds a command to the newest task if that is a batch with room for it, and otherwise to a new
  // batch. So a command overtakes no task. If too many commands wait, returns false and keeps
  // `proposal`.
  bool post_command(const BatchKey& key, CommandBytes command, Proposal& proposal);
  // Requests a turn of the driver without a task.
  void wake() { actor_->wake(); }
  // Moves all tasks into `tasks`. Requires: `tasks` is empty.
  void take(std::vector<DriverTask>& tasks);

  // Returns whether the node must refuse reads, because too many requests wait.
  [[nodiscard]] bool is_full() const;

 private:
  const DriverLimits& limits_;
  env::Actor* actor_ = nullptr;
  mutable Mutex mutex_;
  std::vector<DriverTask> tasks_ QUORATE_GUARDED_BY(mutex_);
  // The number of commands and other tasks in `tasks_`. The first one wakes the driver.
  std::size_t requests_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::uint64_t command_bytes_ QUORATE_GUARDED_BY(mutex_) = 0;  // in `tasks_`
};

}  // namespace quorate
