#include "server/cluster/corruption_checker.h"

#include <utility>
#include <vector>

#include "kv/store_hash.h"
#include "server/cluster/service_context.h"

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
  backend.read_store(Freshness::kLinearizable, [&worker, revision, callback](
                                                   const rpc::Status& status, kv::Store* store) {
    if (!status.ok()) {
      return callback({});
    }
    const kv::StoreRefusal refusal = store->check_hashable(revision);
    if (refusal != kv::StoreRefusal::kNone) {
      const bool is_behind = refusal == kv::StoreRefusal::kFutureRevision;
      return callback({is_behind ? store->keys().revision() : 0});
    }
    auto snapshot = store->view();
    if (!snapshot) {
      return callback({});
    }
    worker.run([&worker, revision, callback, view = std::move(snapshot.value())] {
      const std::int64_t at = revision > 0 ? revision : view.revision;
      const auto hash = kv::hash_at(view, at, worker.ending());
      callback(hash ? KeyHash{at, view.compacted, hash.value()} : KeyHash{});
    });
  });
}

}  // namespace

void compare_with_leader(Backend& backend, env::Worker& worker,
                         std::function<void(bool differ)> done) {
  hash(backend, worker, 0, [&backend, done = std::move(done)](const KeyHash& ours) {
    if (ours.revision == 0) {
      return done(false);
    }
    // If this member has become the leader, it answers the request itself.
    backend.peers().ask_leader(kStoreGroup, KeyHashRequest{ours.revision},
                               [ours, done](const Outcome& outcome, const KeyHash& theirs) {
                                 done(outcome.done() && differ(ours, theirs));
                               });
  });
}

void handle_hash_requests(PeerRequests& peers, Backend& backend, env::Worker& worker) {
  peers.handle<KeyHashRequest>(
      [&backend, &worker](NodeId /*from*/, const KeyHashRequest& request, const auto& respond) {
        hash(backend, worker, request.revision, respond);
      });
}

CorruptionChecker::CorruptionChecker(env::Executor& loop, Backend& backend, env::Worker& worker,
                                     CorruptionCheckSettings settings)
    : loop_(loop),
      backend_(backend),
      worker_(worker),
      settings_(std::move(settings)),
      next_([this](Instant now) { check(now); }) {
  loop_.post([this] { loop_.set(next_, loop_.now() + settings_.every); });
}

// Starts a comparison if this member is the leader and the previous comparison has ended.
void CorruptionChecker::check(Instant now) {
  loop_.set(next_, now + settings_.every);
  if (backend_.leader() == backend_.self() && under_way_.expired()) {
    compare();
  }
}

void CorruptionChecker::compare() {
  const auto round = std::make_shared<const RunningComparison>();
  under_way_ = round;
  hash(backend_, worker_, 0, [this, round](const KeyHash& ours) {
    if (ours.revision == 0) {
      return;
    }
    backend_.raft_status([this, round, ours](const Result<Status>& standing) {
      for (const NodeId other :
           standing ? standing.value().configuration.members() : std::vector<NodeId>{}) {
        if (other != backend_.self()) {
          backend_.peers().ask(
              other, KeyHashRequest{ours.revision},
              [this, round, ours, other](const Outcome& outcome, const KeyHash& theirs) {
                if (outcome.done() && differ(ours, theirs)) {
                  raise(other);
                }
              });
        }
      }
    });
  });
}

void CorruptionChecker::raise(NodeId other) {
  settings_.differs(other);
  raise_alarm(backend_, {other.value(), kv::AlarmKind::kCorrupt});
}

}  // namespace quorate::server
