// Helpers for the conformance suites. They collect failures, and handle exceptions of the code
// under test.
#pragma once

#include <algorithm>
#include <exception>
#include <filesystem>
#include <memory>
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
    if (std::ranges::find(all_, check, &Failure::check) == all_.end()) {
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
  std::string next() {
    const auto folder = root_ / std::to_string(++made_);
    std::filesystem::create_directories(folder);
    return folder.string();
  }

 private:
  std::filesystem::path root_;
  int made_ = 0;
};

inline std::unique_ptr<CoreStore> open_store(const StoreUnderTest& tested,
                                             const std::string& folder) {
  auto store = tested.make(folder);
  if (store == nullptr) {
    throw std::runtime_error{"make() returned no store"};
  }
  return store;
}

// Runs the check `survives-kill-9` with a store in this folder. Requires: the folder is empty.
void check_kills(const StoreUnderTest& tested, const std::string& folder, Findings& findings);

}  // namespace quorate::conformance
