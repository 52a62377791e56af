// Catches failed assertions in WebAssembly, for which Debian's C++ library has no exceptions.
#pragma once

#include <functional>
#include <optional>
#include <string>

namespace quorate::playground {

// Calls `work`, which must be a step of a CoreCluster. Returns the message of a failed assertion
// that the cluster could not catch itself. Natively, the cluster catches all of them.
#ifdef __wasm__
std::optional<std::string> catch_assertion(const std::function<void()>& work);  // wasm/exports.cc
#else
inline std::optional<std::string> catch_assertion(const std::function<void()>& work) {
  work();
  return std::nullopt;
}
#endif

}  // namespace quorate::playground
