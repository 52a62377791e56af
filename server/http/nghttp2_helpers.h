// Helpers for code that uses nghttp2, as a server or as a client: owners for its objects,
// conversion of its strings, and a base class that passes exceptions around it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <exception>
#include <string_view>
#include <utility>

#include <nghttp2/nghttp2.h>

namespace quorate::http {

struct FreeNghttp2 {
  void operator()(nghttp2_option* option) const { nghttp2_option_del(option); }
  void operator()(nghttp2_session_callbacks* callbacks) const {
    nghttp2_session_callbacks_del(callbacks);
  }
};

inline std::string_view view_of(const std::uint8_t* data, std::size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

// Returns a header for nghttp2, which copies the name and the value.
inline nghttp2_nv name_and_value(std::string_view name, std::string_view value) {
  return {reinterpret_cast<std::uint8_t*>(const_cast<char*>(name.data())),
          reinterpret_cast<std::uint8_t*>(const_cast<char*>(value.data())), name.size(),
          value.size(), NGHTTP2_NV_FLAG_NONE};
}

// The base class of a session whose callbacks may throw. nghttp2 is written in C, so exceptions
// must not pass through it. guarded() stores an exception, and rethrow() throws it again after
// nghttp2 has returned.
template <class Session>
class CallbackExceptions {
 protected:
  // Runs the code of a callback, and stores its exception for rethrow(). `user` is the session.
  template <class Body>
  static int guarded(void* user, const Body& body) {
    auto& session = *static_cast<Session*>(user);
    try {
      body(session);
    } catch (...) {
      session.thrown_ = std::current_exception();
      return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    return 0;
  }
  // Throws the stored exception, if there is one, and sets `state` to `broken`. Requires: called
  // after each nghttp2 function that runs callbacks.
  template <class State>
  void rethrow(State& state, State broken) {
    if (thrown_) {
      state = broken;
      std::rethrow_exception(std::exchange(thrown_, nullptr));
    }
  }

 private:
  friend Session;  // only Session may derive from CallbackExceptions<Session>
  CallbackExceptions() = default;

  std::exception_ptr thrown_;
};

}  // namespace quorate::http
