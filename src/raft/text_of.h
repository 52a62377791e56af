// text_of(): the text form of values in traces, JSON and error messages.
#pragma once

#include <concepts>
#include <string>
#include <vector>

#include "base/time.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "quorate/raft/message.h"
#include "quorate/types.h"

namespace quorate::raft {

inline std::string text_of(bool value) { return value ? "yes" : "no"; }
inline std::string text_of(std::unsigned_integral auto value) { return std::to_string(value); }
template <class Tag>
std::string text_of(Ordinal<Tag> value) {
  return std::to_string(value.value());
}
inline std::string text_of(NodeId id) { return "n" + std::to_string(id.value()); }
inline std::string text_of(Duration time) { return std::to_string(time.count()) + "us"; }
inline std::string text_of(const Bytes& bytes) { return std::to_string(bytes.size()); }
inline std::string text_of(Symptom symptom) { return describe(symptom); }
inline std::string text_of(const LogPosition& position) { return describe(position); }
inline std::string text_of(const SnapshotMeta& meta) { return describe(meta); }
inline std::string text_of(const std::vector<Entry>& entries) {
  return std::to_string(entries.size());
}
std::string text_of(const std::vector<TermRun>& runs);

}  // namespace quorate::raft
