// StoreGuard: finds out whether this member's store differs from the others, and when the member
// can leave the cluster to replace a damaged one.
//
// Each second, a member requests the recent digests of the other voters, and compares them with its
// own at the same log positions. This reads nothing from the disk, and writes nothing to the log.
//
//     finding                                       action
//     a majority agrees on another digest           this member is outvoted, and
//     replaces its store the voters differ so that no majority agrees  the leader raises the alarm
//     CORRUPT voters differ, and silent ones would decide   the store is disputed
//     (store_condition.h) damage, and another store is intact           this member replaces its
//     store when the others
//                                                   are a majority without it
//     damage, and no other store is intact          this member serves what it can read
//
// A store that was installed from a snapshot repeats the errors of its source. So it counts for no
// majority until the other voters have confirmed its digest (ADR 32).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "env/executor.h"
#include "server/cluster/backend.h"
#include "server/store/digest_history.h"
#include "wire/encoder.h"

namespace quorate::kv {
inline void layout(auto& io, Is<DigestAt> auto& v) {
  io("index", v.index);
  io("digest", v.digest);
}
}  // namespace quorate::kv

namespace quorate::server {

struct MemberHash {
  std::uint64_t hash = 0;
  StoreCondition condition = {};
};
// The hashes that members have reported for the same state.
using MemberHashes = std::map<NodeId, MemberHash>;

// What a comparison means for one member. Later values are more serious.
enum class Verdict : std::uint8_t {
  kEqual,       // no voter has reported another hash, or a majority has this member's hash
  kUndecided,   // it depends on silent voters which hash has a majority
  kNoMajority,  // no hash can reach a majority
  kOutvoted,    // a majority of the voters has the same other hash
};
// Both functions require that `hashes` contains `member`.
Verdict judge(NodeId member, const MemberHashes& hashes, const Configuration& configuration);
// Returns whether all voters have the member's hash, or a majority of them that are no copies.
bool is_confirmed(NodeId member, const MemberHashes& hashes, const Configuration& configuration);

// Returns the sentence that explains kOutvoted. `state` is for example `revision 7`.
std::string describe_outvoted(const std::string& state);

struct StoreReport {
  std::vector<kv::DigestAt> digests;
  StoreCondition condition;
  bool has_caught_up = false;
};
inline void layout(auto& io, Is<StoreReport> auto& v) {
  io("digests", v.digests);
  io("condition", v.condition);
  io("has_caught_up", v.has_caught_up);
}
// Requests the report of another member (peer_requests.h).
struct StoreReportRequest {
  using Response = StoreReport;
  static constexpr std::uint64_t kKind = kStoreReportRequest;
  static constexpr bool kRepeatable = true;
  static constexpr Duration kTimeout = std::chrono::seconds{2};
};
inline void layout(auto& /*io*/, Is<StoreReportRequest> auto& /*v*/) {}

class StoreGuard {
 public:
  struct Callbacks {
    // Reports, on the applier, that the store was disputed or confirmed.
    std::function<void(const kv::Store&)> on_store_change = [](const kv::Store&) {};
    // The event loop calls the following functions.
    // Reports that this member must not use its store again. `why` is a sentence.
    std::function<void(const std::string& why)> on_outvoted = [](const std::string&) {};
    // Reports, once a second, that this member can leave the cluster to replace its damaged store.
    std::function<void()> on_turn_to_repair = [] {};
    // Reports a difference from another voter for which this member keeps its store.
    std::function<void(Verdict, NodeId other)> on_difference = [](Verdict, NodeId) {};
  };

  // `loop` and `backend` must outlive this object.
  StoreGuard(env::Executor& loop, Backend& backend, Callbacks callbacks)
      : loop_(loop), backend_(backend), callbacks_(std::move(callbacks)) {}

  // Starts to answer other members. Requires: the runtime is attached.
  void start();

  // ---- Only on the event loop

  // Begins a comparison, unless one is running.
  void check(const Configuration& configuration);
  // Lets each member that has taken part in a scan of the keys at this revision act on its result.
  void announce_scan(std::int64_t revision, const MemberHashes& hashes);

 private:
  using OnReport = std::function<void(const std::optional<StoreReport>&)>;

  void read_report(Freshness freshness, OnReport done);
  void request_reports(Freshness freshness);
  void on_report(NodeId member, const std::optional<StoreReport>& report);
  void compare_digests();
  void dispute_store();
  void confirm_store(const std::map<Index, MemberHashes>& positions);
  void act(const MemberHashes& hashes, const std::string& state);
  void handle_damage();
  void raise_alarms(std::vector<NodeId> members);

  env::Executor& loop_;
  Backend& backend_;
  const Callbacks callbacks_;
  Verdict reported_ = Verdict::kEqual;
  // The running comparison.
  Configuration configuration_;
  Freshness freshness_ = Freshness::kImmediate;  // of this member's report
  std::size_t awaited_reports_ = 0;
  std::map<NodeId, StoreReport> reports_;
};

}  // namespace quorate::server
