// The encoding of an Outcome in responses to other members and to clients (wire/encoder.h).
#pragma once

#include <cstdint>

#include "quorate/outcome.h"
#include "wire/schema.h"

namespace quorate {

constexpr std::uint8_t last_of(OutcomeStatus) {
  return static_cast<std::uint8_t>(OutcomeStatus::kUnknown);
}
constexpr std::uint8_t last_of(Refusal) { return static_cast<std::uint8_t>(Refusal::kConflict); }

void layout(auto& io, Is<Outcome> auto& v) {
  io("status", v.status);
  Refusal why = v.refusal.value_or(Refusal{});  // has a meaning only in a refusal
  io("refusal", why);
  if constexpr (requires { io.fail(""); }) {
    if (v.status == OutcomeStatus::kRefused) {
      v.refusal = why;
    } else if (why != Refusal{}) {
      io.fail("a reason without a refusal");
    }
  }
  io("position", v.position);
  io("leader", v.leader);
  io("result", v.result);
  io("detail", v.detail);
}

}  // namespace quorate
