// TraceRecord: a line of a JSON trace that describes, for example, a fault or a client's request.
// The lines for the steps of a core come from raft/trace.h instead. web/run/run.ts lists the kinds
// of records and their fields.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/text.h"
#include "base/time.h"

namespace quorate {

class TraceRecord {
 public:
  TraceRecord(Instant at, std::string_view kind, std::string_view name)
      : text_("{\"at\":" + std::to_string(micros(at))) {
    with("kind", kind).with("name", name);
  }

  // Adds a field.
  TraceRecord& with(std::string_view field, std::uint64_t number) {
    return with_json(field, std::to_string(number));
  }
  TraceRecord& with(std::string_view field, std::string_view text) {
    return with_json(field, json_quoted(text));
  }
  TraceRecord& with(std::string_view field, Instant time) {
    return with_json(field, std::to_string(micros(time)));
  }

  // Returns the record as one line of JSON.
  [[nodiscard]] std::string text() const { return text_ + "}"; }

 private:
  TraceRecord& with_json(std::string_view field, const std::string& value) {
    text_ += "," + json_quoted(field) + ":" + value;
    return *this;
  }

  std::string text_;
};

// Returns the record that reports a broken invariant or a failed check.
inline std::string violation_record(std::string_view what) {
  return "{\"violation\":" + json_quoted(what) + "}";
}

}  // namespace quorate
