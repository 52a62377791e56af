// ForeignMachine: a state machine that the user implements with C functions.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "quorate/c.h"
#include "quorate/state_machine.h"

namespace quorate::abi {

// Collects the results of one call of a user's C function. The function gets a handle to the sink,
// which is valid only during the call and on its thread. Each call has a new handle, so the library
// recognizes the handle of an earlier call.
class Sink {
 public:
  using Answers = std::vector<Result<std::string>>;

  // The sink adds up to `max_size` results to `answers`.
  Sink(std::size_t max_size, Answers& answers);
  Sink(const Sink&) = delete;
  Sink& operator=(const Sink&) = delete;
  ~Sink();

  // Returns the sink of the current call, or null if `handle` belongs to another call.
  static Sink* of(quorate_sink handle);
  [[nodiscard]] quorate_sink handle() const { return handle_; }

  // Adds a result. Returns false if the call already has the maximum number of results.
  bool put(Result<std::string> answer);
  void set_error(std::string_view text) { error_text_ = text; }

  [[nodiscard]] const std::string& error_text() const { return error_text_; }

 private:
  quorate_sink handle_;
  Answers& answers_;
  std::size_t end_;  // the maximum size of `answers_`
  std::string error_text_;
  Sink* outer_;
};

class ForeignMachine final : public StateMachine {
 public:
  ForeignMachine(const quorate_machine& functions, GroupId group);

  Result<std::string> open() override;
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override;
  Result<FinishSnapshot> snapshot(const std::string& folder) override;
  Result<void> restore(const std::string& folder, std::string_view position) override;
  Result<std::string> persisted() override;
  Result<void> flush() override;
  std::uint64_t hash() override;
  [[nodiscard]] std::uint32_t version() const noexcept override;

  // Executes a query. Requires: apply() is not running.
  [[nodiscard]] Result<std::string> run_query(quorate_query query, void* context) const;

 private:
  // The opened state machine. An unfinished snapshot shares it, and keeps it open.
  struct Instance;
  struct StartedSnapshot;

  std::shared_ptr<Instance> instance_;
  GroupId group_;
  std::vector<quorate_command> commands_;  // the batch that apply() passes to the C function
};

}  // namespace quorate::abi
