// The parts that all checks of the conformance suite use.
#pragma once

#include <algorithm>
#include <exception>
#include <filesystem>
#include <memory>
#include <span>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "quorate/conformance.h"

namespace quorate::conformance {

class Findings {
 public:
  // Adds a failure. Only the first failure of each check is kept, because it is the most useful
  // one.
  void add(const std::string& check, std::string seen) {
    if (!std::ranges::contains(all_, check, &Failure::check)) {
      all_.push_back({check, std::move(seen)});
    }
  }
  void expect(bool holds, const char* check, const std::string& seen) {
    if (!holds) {
      add(check, seen);
    }
  }
  // Runs one check. An exception ends the check and counts as a failure.
  template <class Check>
  void run(const char* name, Check check) {
    try {
      check();
    } catch (const std::exception& thrown) {
      add("does-not-throw", std::string{"in "} + name + ": " + thrown.what());
    } catch (...) {
      add("does-not-throw",
          std::string{"in "} + name + ": an exception that is not a std::exception");
    }
  }
  [[nodiscard]] bool empty() const { return all_.empty(); }
  std::vector<Failure> take() { return std::move(all_); }

 private:
  std::vector<Failure> all_;
};

// Returns the value of `result`. If it is an error, throws an exception that names the call.
template <class T>
T value_of(const char* call, Result<T>&& result) {
  if (!result) {
    throw std::runtime_error{std::string{call} + ": " + result.error().message};
  }
  if constexpr (!std::is_void_v<T>) {
    return std::move(*result);
  }
}

// Creates empty folders. The destructor deletes them.
class Scratch {
 public:
  explicit Scratch(const std::string& folder) : root_(std::filesystem::path{folder} / "suite") {
    std::filesystem::remove_all(root_);
  }
  Scratch(const Scratch&) = delete;
  Scratch& operator=(const Scratch&) = delete;
  ~Scratch() {
    std::error_code ignored;
    std::filesystem::remove_all(root_, ignored);
  }
  // Returns the folders 1, 2 and so on. The C interface uses their names as group ids.
  std::string for_machine() { return create(std::to_string(++machines_)); }
  std::string for_snapshot() { return create("snapshot-" + std::to_string(++snapshots_)); }
  [[nodiscard]] const std::filesystem::path& root() const { return root_; }

 private:
  std::string create(const std::string& name) {
    std::filesystem::create_directories(root_ / name);
    return (root_ / name).string();
  }

  std::filesystem::path root_;
  int machines_ = 0;
  int snapshots_ = 0;
};

inline std::string position_at(std::size_t applied) {
  return "position " + std::to_string(applied);
}

// A state machine under test, and the number of commands that it has applied.
class Subject {
 public:
  Subject(const MachineUnderTest& tested, std::string folder)
      : tested_(tested), folder_(std::move(folder)) {
    restart();
  }

  // Creates the state machine again, like a restart. Sets `opened` to the result of open().
  void restart() {
    close();
    machine_ = tested_.make(folder_);
    if (machine_ == nullptr) {
      throw std::runtime_error{"make() returned no state machine"};
    }
    opened = value_of("open()", machine_->open());
  }

  void close() { machine_.reset(); }

  // Applies the payloads as one batch, and returns the results, or the messages of the errors.
  std::vector<std::string> apply(std::span<const std::string> payloads) {
    std::vector<Command> batch;
    for (const std::string& payload : payloads) {
      batch.push_back({Index{++applied}, Term{1}, payload});
    }
    std::vector<Result<std::string>> results;
    value_of("apply()", machine_->apply(batch, position_at(applied), results));
    std::vector<std::string> texts;
    for (const Result<std::string>& result : results) {
      texts.push_back(result ? *result : "rejected: " + result.error().message);
    }
    return texts;
  }
  std::vector<std::string> apply_one_by_one(std::span<const std::string> payloads) {
    std::vector<std::string> results;
    for (std::size_t i = 0; i < payloads.size(); ++i) {
      for (std::string& result : apply(payloads.subspan(i, 1))) {
        results.push_back(std::move(result));
      }
    }
    return results;
  }
  void restore(const std::string& folder, std::size_t at) {
    value_of("restore()", machine_->restore(folder, position_at(at)));
    applied = at;
  }
  StateMachine::FinishSnapshot snapshot(const std::string& folder) {
    return value_of("snapshot()", machine_->snapshot(folder));
  }
  StateMachine& machine() { return *machine_; }
  std::uint64_t hash() { return machine_->hash(); }

  std::string opened;
  std::size_t applied = 0;

 private:
  const MachineUnderTest& tested_;
  std::string folder_;
  std::unique_ptr<StateMachine> machine_;
};

}  // namespace quorate::conformance
