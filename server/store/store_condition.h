// StoreCondition: says whether a member's store may be trusted, copied or deleted (ADR 32).
//
// StoreRepair owns the value. The reports to other members, the rules of a start, the health pages
// and the metrics only read it. These rules restrict what members do by themselves. An operator can
// always extract a store, or move it away.
#pragma once

#include <cstdint>

#include "wire/encoder.h"

namespace quorate::server {

struct StoreCondition {
  // In both enumerations, later values are more serious.
  enum class Files : std::uint8_t {
    kReadable,
    kReadError,   // the disk fails to read a file, which may pass
    kUnreadable,  // the read error has lasted for a minute
    kCorrupt,     // a checksum is wrong, or a file is missing
  };
  enum class Agreement : std::uint8_t {
    kAgreed,    // no difference from another voter's store is known
    kDisputed,  // another voter's store has differed, and no majority has decided
    kOutvoted,  // a majority of the voters agrees on another content
  };

  Files files = Files::kReadable;
  Agreement agreement = Agreement::kAgreed;
  bool is_copy = false;        // it comes from a snapshot, and the voters have not confirmed it yet
  bool is_rebuilding = false;  // it replaces an earlier store, and has not caught up yet

  [[nodiscard]] bool is_damaged() const { return files >= Files::kUnreadable; }
  [[nodiscard]] bool is_disputed() const { return agreement == Agreement::kDisputed; }
  [[nodiscard]] bool is_outvoted() const { return agreement == Agreement::kOutvoted; }

  // Returns whether another member may give up its own store for a copy of this one.
  [[nodiscard]] bool may_be_source() const {
    return files == Files::kReadable && agreement == Agreement::kAgreed;
  }
  // Returns whether the store counts in a comparison. A copy only repeats its source.
  [[nodiscard]] bool may_outvote() const { return !is_copy; }
  // Returns whether the member looks for a new store, and fails its health checks.
  [[nodiscard]] bool needs_replacement() const { return is_damaged() || is_outvoted(); }
  // Returns whether the member may stop using the store. A disputed one may be the only right one,
  // and must take part in the comparison that decides this.
  [[nodiscard]] bool may_be_set_aside() const { return !is_disputed(); }
  // Returns whether the member deletes the store once the new one has caught up.
  [[nodiscard]] bool may_be_deleted() const { return agreement == Agreement::kAgreed; }
  // Returns whether a new cluster may be forced from the store.
  [[nodiscard]] bool may_be_forced() const { return !is_outvoted(); }
  // Returns whether the console and the alert QuorateStoreFaulty report the store.
  [[nodiscard]] bool is_faulty() const { return is_damaged() || agreement != Agreement::kAgreed; }

  friend bool operator==(const StoreCondition&, const StoreCondition&) = default;
};

constexpr std::uint8_t last_of(StoreCondition::Files /*type*/) {
  return static_cast<std::uint8_t>(StoreCondition::Files::kCorrupt);
}
constexpr std::uint8_t last_of(StoreCondition::Agreement /*type*/) {
  return static_cast<std::uint8_t>(StoreCondition::Agreement::kOutvoted);
}
inline void layout(auto& io, Is<StoreCondition> auto& v) {
  io("files", v.files);
  io("agreement", v.agreement);
  io("is_copy", v.is_copy);
  io("is_rebuilding", v.is_rebuilding);
}

}  // namespace quorate::server
