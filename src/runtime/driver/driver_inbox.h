// DriverInbox: the mailbox of the Raft driver. It also counts the bytes of all commands that wait
// for a turn, for a leader, or for the leader's response, so that the driver can apply
// backpressure. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "env/actor.h"
#include "env/mailbox.h"
#include "runtime/workers/actor_tasks.h"

namespace quorate {

class DriverInbox final : public DriverMailbox {
 public:
  // Sets the actor that runs the driver. Requires: nothing was posted yet.
  void set_actor(env::Actor& actor) {
    QUORATE_ASSERT(actor_ == nullptr);
    actor_ = &actor;
  }

  void post(DriverTask task) override { mailbox_.put(std::move(task), *actor_); }
  void post_all(std::vector<DriverTask>& tasks) override { mailbox_.put_all(tasks, *actor_); }
  // Requests a turn of the driver without a task.
  void wake() { actor_->wake(); }
  // Moves all tasks into `tasks`. Requires: `tasks` is empty.
  void take(std::vector<DriverTask>& tasks) {
    QUORATE_ASSERT(tasks.empty());
    mailbox_.take(tasks);
  }
  [[nodiscard]] std::size_t size() const { return mailbox_.size(); }

  void add_command_bytes(std::uint64_t bytes) { command_bytes_ += bytes; }
  // Requires: these bytes were added before.
  void remove_command_bytes(std::uint64_t bytes) {
    const std::uint64_t before = command_bytes_.fetch_sub(bytes);
    QUORATE_ASSERT(before >= bytes);
  }
  [[nodiscard]] std::uint64_t command_bytes() const { return command_bytes_; }

 private:
  env::Actor* actor_ = nullptr;
  env::Mailbox<DriverTask> mailbox_;
  std::atomic<std::uint64_t> command_bytes_{0};
};

}  // namespace quorate
