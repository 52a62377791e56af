#include "server/maintenance/corruption_checker.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "env/mutex.h"
#include "server/store/store_hash.h"

namespace quorate::server {
namespace {

using HashCallback = std::function<void(const KeyHash& hash)>;

// Returns whether the hashes prove that the two members have different keys. Hashes can only be
// compared if both members have compacted the same revisions. Before the other member answered, it
// had applied all commands that this member had applied. So if its revision is nevertheless lower,
// the keys differ.
bool differ(const KeyHash& ours, const KeyHash& theirs) {
  if (theirs.revision < ours.revision) {
    return theirs.revision > 0;
  }
  return theirs.compacted == ours.compacted && theirs.hash != ours.hash;
}

// Computes the hash of this member's keys at a revision, after the member has applied all committed
// commands. Revision 0 means the newest revision. If the member has not reached the revision,
// passes its newest revision without a hash.
void hash(Backend& backend, env::Worker& worker, std::int64_t revision,
          const HashCallback& callback) {
  backend.read_store(Freshness::kLinearizable, [&backend, &worker, revision, callback](
                                                   const rpc::Status& status, kv::Store* store) {
    if (!status.ok()) {
      callback({});
      return;
    }
    const StoreCondition condition = backend.store_condition();
    const kv::StoreRefusal refusal = store->check_hashable(revision);
    if (refusal != kv::StoreRefusal::kNone) {
      const bool is_behind = refusal == kv::StoreRefusal::kFutureRevision;
      callback({.revision = is_behind ? store->keys().revision() : 0, .condition = condition});
      return;
    }
    auto snapshot = store->view();
    if (!snapshot) {
      callback({});
      return;
    }
    worker.run([&backend, &worker, revision, callback, condition, view = std::move(*snapshot)] {
      const std::int64_t at = revision > 0 ? revision : view.revision;
      const Instant begun = worker.now();
      const auto hash = kv::hash_at(view, at, worker.ending());
      backend.stats().worked(MachineWork::kHash, worker.now() - begun);
      callback(hash ? KeyHash{at, view.compacted, hash.value(), condition} : KeyHash{});
    });
  });
}

// A callback that runs after each answer, and at least once. `so_far` contains the totals.
using OnAnswer = std::function<void(const KeyComparison& so_far)>;

struct SharedComparison {
  explicit SharedComparison(KeyComparison initial) : comparison(std::move(initial)) {}

  Mutex mutex;
  KeyComparison comparison QUORATE_GUARDED_BY(mutex);
};

// Returns whether the voters that have not reported the member's hash are a majority.
bool lacks_support(NodeId member, const MemberHashes& hashes, const std::vector<NodeId>& voters) {
  const auto others = std::ranges::count_if(voters, [&](NodeId voter) {
    return !hashes.contains(voter) || hashes.at(voter).hash != hashes.at(member).hash;
  });
  return 2 * others > std::ssize(voters);
}

void request_hashes(Backend& backend, const KeyHash& ours, const std::vector<NodeId>& others,
                    const Configuration& configuration, const OnAnswer& on_answer) {
  const NodeId self = backend.self();
  const auto shared = std::make_shared<SharedComparison>(
      KeyComparison{.revision = ours.revision,
                    .hashes = {{self, {ours.hash, ours.condition}}},
                    .pending = others.size()});
  for (const NodeId other : others) {
    backend.peers().ask(
        other, KeyHashRequest{ours.revision}, [=](const Outcome& outcome, const KeyHash& theirs) {
          const MutexLock lock{shared->mutex};
          KeyComparison& comparison = shared->comparison;
          --comparison.pending;
          if (outcome.done() && differ(ours, theirs)) {
            comparison.has_difference = true;
            // A member with a lower revision has no hash, so the revision stands for it.
            const auto lag = static_cast<std::uint64_t>(ours.revision - theirs.revision);
            comparison.hashes[other] = {theirs.hash + lag, theirs.condition};
          } else if (outcome.done() && theirs.revision == ours.revision &&
                     theirs.compacted == ours.compacted) {
            comparison.hashes[other] = {theirs.hash, theirs.condition};
          }
          comparison.verdict = judge(self, comparison.hashes, configuration);
          comparison.is_verdict_open = comparison.pending > 0 &&
                                       comparison.verdict != Verdict::kOutvoted &&
                                       lacks_support(self, comparison.hashes, configuration.voters);
          on_answer(comparison);
        });
  }
}

void compare_keys(Backend& backend, env::Worker& worker, const OnAnswer& on_answer) {
  hash(backend, worker, 0, [&backend, on_answer](const KeyHash& ours) {
    if (ours.revision == 0) {
      on_answer({});
      return;
    }
    backend.raft_status([&backend, on_answer, ours](const Result<Status>& status) {
      std::vector<NodeId> others =
          status ? status.value().configuration.members() : std::vector<NodeId>{};
      std::erase(others, backend.self());
      if (others.empty()) {
        on_answer({});
        return;
      }
      request_hashes(backend, ours, others, status->configuration, on_answer);
    });
  });
}

}  // namespace

void compare_with_members(Backend& backend, env::Worker& worker,
                          std::function<void(const KeyComparison&)> done) {
  const auto once = std::make_shared<decltype(done)>(std::move(done));
  compare_keys(backend, worker, [once](const KeyComparison& so_far) {
    if (!so_far.is_verdict_open && *once) {
      std::exchange(*once, nullptr)(so_far);
    }
  });
}

void handle_hash_requests(PeerRequests& peers, Backend& backend, env::Worker& worker) {
  peers.handle<KeyHashRequest>(
      [&backend, &worker](NodeId /*from*/, const KeyHashRequest& request, const auto& respond) {
        hash(backend, worker, request.revision, respond);
      });
}

CorruptionChecker::CorruptionChecker(env::Executor& loop, Backend& backend, env::Worker& worker,
                                     Duration interval, OnDifference on_difference)
    : loop_(loop),
      backend_(backend),
      worker_(worker),
      interval_(interval),
      on_difference_(std::move(on_difference)),
      next_([this](Instant now) { check(now); }) {
  loop_.post([this] { loop_.set(next_, loop_.now() + interval_); });
}

// Starts a comparison if this member is the leader and the previous comparison has ended.
void CorruptionChecker::check(Instant now) {
  loop_.set(next_, now + interval_);
  if (backend_.leader() == backend_.self() && running_.expired()) {
    compare();
  }
}

void CorruptionChecker::compare() {
  const auto round = std::make_shared<const RunningComparison>();
  running_ = round;
  compare_keys(backend_, worker_, [this, round](const KeyComparison& so_far) {
    if (so_far.pending == 0 && so_far.has_difference) {
      loop_.post([this, so_far] { on_difference_(so_far); });
    }
  });
}

}  // namespace quorate::server
