// Calls code of the embedding program, and turns its exceptions into errors. An exception that
// leaves an actor would end the process.
//
// The thread is marked during such a call (UserCallbackScope). Functions that wait for an actor to
// end check this mark, because an actor that waited for itself would wait forever.
#pragma once

#include <exception>
#include <memory>
#include <string>
#include <utility>

#include "base/result.h"
#include "env/path_alias.h"
#include "quorate/state_machine.h"
#include "quorate/types.h"

namespace quorate {

class UserCallbackScope {
 public:
  UserCallbackScope() { ++depth(); }
  UserCallbackScope(const UserCallbackScope&) = delete;
  UserCallbackScope& operator=(const UserCallbackScope&) = delete;
  ~UserCallbackScope() { --depth(); }
  [[nodiscard]] static bool is_active() { return depth() > 0; }

 private:
  static int& depth() {
    thread_local int depth = 0;
    return depth;
  }
};

// `call` returns a Result. `what` names it in error messages, for example `apply()`. The error
// shows the configured paths of the folders that the node has passed to a state machine.
template <class Call>
auto call_user_code(const char* what, Call&& call) -> decltype(call()) {
  const UserCallbackScope inside;
  try {
    auto result = std::forward<Call>(call)();
    if (!result) {
      Error error = result.error();
      error.message = env::with_configured_paths(std::move(error.message));
      return error;
    }
    return result;
  } catch (const std::exception& thrown) {
    return invalid(std::string{what} + " threw: " + env::with_configured_paths(thrown.what()));
  } catch (...) {
    return invalid(std::string{what} + " threw an exception that is not a std::exception");
  }
}

// Creates the state machine of a group. Returns an error instead of null.
template <class Machines>
Result<std::unique_ptr<StateMachine>> make_machine(const Machines& machines, GroupId group) {
  auto made = call_user_code("creating the state machine", [&] {
    return Result<std::unique_ptr<StateMachine>>{machines(group)};
  });
  if (made && made.value() == nullptr) {
    return invalid("there is no state machine for group " + std::to_string(group.value()));
  }
  return made;
}

}  // namespace quorate
