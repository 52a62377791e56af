// CommandBatch: consecutive commands of one group, with their callbacks. Commands travel in this
// form from Runtime::propose() to their callbacks. A single command is a batch of one.
//
//     DriverInbox --> CommandRouter --> PendingProposals --> Applier
//     collects        finds a leader    waits for commits    passes the results
//
// Each command has its own entry, outcome, deadline and cancellation. If the commands of a batch
// have different outcomes, take_first() splits it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/result.h"
#include "quorate/raft/bytes.h"
#include "runtime/common/actor_limits.h"
#include "runtime/common/request_outcome.h"

namespace quorate {

// A command that the runtime copies, or one whose memory it may keep.
using CommandBytes = std::variant<std::string_view, Bytes>;

// The caller of one command.
struct Proposal {
  Done done;  // empty after the call
  Instant proposed_at;
  Instant deadline = kNever;
  std::stop_token cancel = {};
};

// Observes the callbacks of an application. A batch with an observer treats its callbacks as user
// code (user_callback.h), and calls them even if the runtime is destroyed. Thread-safe.
class CommandObserver {
 public:
  CommandObserver() = default;
  CommandObserver(const CommandObserver&) = delete;
  CommandObserver& operator=(const CommandObserver&) = delete;
  virtual ~CommandObserver() = default;

  // Reports that the callbacks which are not empty are about to receive this outcome.
  virtual void on_outcomes(std::span<const Proposal> proposals, OutcomeStatus status) = 0;
  virtual void on_callback_error(const Error& error) = 0;
};

// Commands can share a batch only if their keys are equal. RequestConditions explains most fields.
struct BatchKey {
  GroupId group;
  RequestRoute route = RequestRoute::kThisMember;
  Term term = {};
  bool is_timed = false;
  std::uint32_t min_version = 0;
  CommandObserver* observer = nullptr;
  const std::type_info* handle_type = nullptr;

  friend bool operator==(const BatchKey&, const BatchKey&) = default;
};

class CommandBatch {
 public:
  // A larger command gains nothing from sharing an allocation.
  static constexpr std::size_t kMaxSharedBytes = 4096;

  CommandBatch() = default;
  explicit CommandBatch(const BatchKey& key) : key_(key) {}
  CommandBatch(CommandBatch&&) noexcept = default;
  // Requires: this batch is empty.
  CommandBatch& operator=(CommandBatch&&) noexcept = default;
  ~CommandBatch();

  [[nodiscard]] const BatchKey& key() const { return key_; }
  [[nodiscard]] bool empty() const { return first_ >= proposals_.size(); }
  [[nodiscard]] std::size_t size() const { return proposals().size(); }
  [[nodiscard]] Instant earliest_deadline() const;
  [[nodiscard]] Instant latest_deadline() const;
  // Removes the first `count` commands, and returns them as a batch.
  [[nodiscard]] CommandBatch take_first(std::size_t count);

  // ---- Before the commands are in a log

  [[nodiscard]] std::span<const Bytes> commands() const;
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  // Returns whether `count` more commands with this key, and with `bytes` in total, may be added.
  [[nodiscard]] bool has_room(const BatchKey& key, std::size_t count, std::uint64_t bytes,
                              const DriverLimits& limits) const {
    return key == key_ && size() + count <= limits.max_batch_commands &&
           bytes_ + bytes <= limits.max_batch_bytes;
  }
  // Copies a command of at most kMaxSharedBytes into memory that the batch's commands share.
  [[nodiscard]] Bytes copy(std::string_view command);
  // Adds a command. If there is no memory, throws and changes nothing.
  void add(Bytes&& command, Proposal&& proposal);
  // Moves all commands of `later` to the end of this batch.
  void add_all(CommandBatch& later);
  // Removes the commands that must not be sent any more: those that were cancelled or answered, and
  // those that have waited for a leader until their deadline. Refuses the unanswered ones.
  void drop_abandoned(Instant now);

  // ---- When they are in a log

  // Records the position of the first command, and releases the bytes of all commands.
  void set_position(LogPosition first);
  // Returns the position of the first remaining command.
  [[nodiscard]] LogPosition position() const { return position_; }

  // ---- Outcomes

  // Passes the results of the state machine to the first commands, and removes these commands.
  void complete(std::span<Result<std::string>> results);
  // Passes this outcome to all commands, with the position of each, and removes them.
  void end(const Outcome& outcome);
  // Passes an unknown outcome to the commands whose deadline has passed, except to the first
  // `spared` ones. They keep their places in the batch. Returns the next deadline.
  Instant expire(Instant now, std::size_t spared, const char* why);

 private:
  [[nodiscard]] std::span<const Proposal> proposals() const;
  [[nodiscard]] LogPosition position_of(std::size_t place) const;
  void remove_first(std::size_t count);
  template <class MakeOutcome>
  void answer(std::size_t place, std::size_t count, OutcomeStatus status,
              const MakeOutcome& make_outcome);

  BatchKey key_;
  // Both vectors have one element for each command. The elements before `first_` are removed.
  std::vector<Bytes> commands_;  // empty after set_position()
  std::vector<Proposal> proposals_;
  std::size_t first_ = 0;
  BytesBuilder memory_;  // receives the next copy()
  std::uint64_t bytes_ = 0;
  LogPosition position_;  // index 0: the position is not known
};

}  // namespace quorate
