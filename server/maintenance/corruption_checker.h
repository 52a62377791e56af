// CorruptionChecker: detects members with different keys (--corrupt-check-time).
//
// The leader regularly computes the hash of its history up to a revision, and requests the same
// hash from the other members. This scan also finds data that has changed after it was applied.
// Hashes can only be compared if both members have compacted the same revisions. The StoreGuard
// acts on a difference.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "env/executor.h"
#include "env/worker.h"
#include "server/cluster/backend.h"
#include "server/maintenance/store_guard.h"
#include "wire/encoder.h"

namespace quorate::server {

// The answers to a comparison of this member's keys with those of the other members.
struct KeyComparison {
  std::int64_t revision = 0;
  MemberHashes hashes;  // of this member, and of those that have answered with a comparable hash
  Verdict verdict = Verdict::kEqual;  // what `hashes` mean for this member
  bool has_difference = false;
  std::size_t pending = 0;       // the members that have not answered yet
  bool is_verdict_open = false;  // their answers can still outvote this member
};
// Compares this member's keys with those of the other members, and calls `done` once, on any
// thread. It waits for further answers only while they can outvote this member.
void compare_with_members(Backend& backend, env::Worker& worker,
                          std::function<void(const KeyComparison&)> done);

// The hash of a member's keys at a revision.
struct KeyHash {
  // 0: there is no hash, for example because of a compaction. Lower than the requested revision:
  // the member has not reached it.
  std::int64_t revision = 0;
  std::int64_t compacted = 0;
  std::uint64_t hash = 0;
  StoreCondition condition = {};
};
inline void layout(auto& io, Is<KeyHash> auto& v) {
  io("revision", v.revision);
  io("compacted", v.compacted);
  io("hash", v.hash);
  io("condition", v.condition);
}
// Requests the hash of another member's keys (peer_requests.h). Computing it can take minutes.
struct KeyHashRequest {
  using Response = KeyHash;
  static constexpr std::uint64_t kKind = kKeyHashRequest;
  static constexpr bool kRepeatable = true;
  static constexpr Duration kTimeout = std::chrono::minutes{10};

  std::int64_t revision = 0;
};
inline void layout(auto& io, Is<KeyHashRequest> auto& v) { io("revision", v.revision); }
void handle_hash_requests(PeerRequests& peers, Backend& backend, env::Worker& worker);

class CorruptionChecker {
 public:
  // Receives a comparison that has found a difference, on the event loop.
  using OnDifference = std::function<void(const KeyComparison&)>;

  // `loop`, `backend` and `worker` must outlive this object.
  CorruptionChecker(env::Executor& loop, Backend& backend, env::Worker& worker, Duration interval,
                    OnDifference on_difference);

 private:
  struct RunningComparison {};  // owned by the callbacks of a comparison

  void check(Instant now);
  void compare();

  env::Executor& loop_;
  Backend& backend_;
  env::Worker& worker_;
  const Duration interval_;
  const OnDifference on_difference_;
  env::CallbackTimer next_;
  std::weak_ptr<const RunningComparison> running_;
};

}  // namespace quorate::server
