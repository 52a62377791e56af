// The interface between the playground in WebAssembly and web/playground/core.ts.
#include <cstdlib>
#include <exception>
#include <string>
#include <utility>

#include "lab/playground/catch_assertion.h"
#include "lab/playground/playground.h"
#include "lab/playground/wasm/planted_bug.h"

namespace {

std::string input;
std::string reply;
std::optional<std::string> failed_assertion;

}  // namespace

extern "C" {

// Returns memory for the argument of the next call of execute() or plant_bug().
[[clang::export_name("reserve_input")]] char* reserve_input(std::size_t size) {
  input.resize(size);
  return input.data();
}

// Executes a command (playground.h). The reply is valid until the next command.
[[clang::export_name("execute")]] const char* execute() {
  static quorate::playground::Playground playground;
  reply = playground.execute(input);
  return reply.c_str();
}

[[clang::export_name("plant_bug")]] void plant_bug() { quorate::planted_bug = input; }

// ---- Exceptions
//
// A `throw` in C++ becomes a trap of WebAssembly, which JavaScript can catch. No destructors run,
// so the objects on the stack never free their memory. This happens at most once in a run, because
// the cluster executes no further step after a failed assertion.

// The page calls call(work), and catches a trap.
[[clang::import_module("page"), clang::import_name("call_and_catch")]] void call_and_catch(
    const std::function<void()>* work);

[[clang::export_name("call")]] void call(const std::function<void()>* work) { (*work)(); }

void* __cxa_allocate_exception(std::size_t size) noexcept { return std::malloc(size); }

void __cxa_throw(void* exception, void* /*type*/, void (* /*destroy*/)(void*)) {
  failed_assertion = static_cast<std::exception*>(exception)->what();
  std::abort();
}

}  // extern "C"

std::optional<std::string> quorate::playground::catch_assertion(const std::function<void()>& work) {
  bool finished = false;
  const std::function<void()> work_and_finish = [&] {
    work();
    finished = true;
  };
  call_and_catch(&work_and_finish);
  if (finished) {
    return std::nullopt;
  }
  return std::exchange(failed_assertion, {}).value_or("the core has crashed");
}
