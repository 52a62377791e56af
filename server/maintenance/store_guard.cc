#include "server/maintenance/store_guard.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/assert.h"
#include "runtime/workers/applied_state.h"
#include "server/calls/service_context.h"

namespace quorate::server {
namespace {

struct ScannedMember {
  NodeId member;
  std::uint64_t hash = 0;
};
void layout(auto& io, Is<ScannedMember> auto& v) {
  io("member", v.member);
  io("hash", v.hash);
}
// Tells another member the hashes that the leader has collected (corruption_checker.h).
struct ScanResult {
  using Response = bool;
  static constexpr std::uint64_t kKind = kScanResult;
  static constexpr bool kRepeatable = true;

  std::int64_t revision = 0;
  std::vector<ScannedMember> members;
};
void layout(auto& io, Is<ScanResult> auto& v) {
  io("revision", v.revision);
  io("members", v.members);
}

bool is_majority(std::size_t count, const std::vector<NodeId>& voters) {
  return count > voters.size() / 2;
}

Verdict judge_by(std::uint64_t own, const MemberHashes& hashes, const std::vector<NodeId>& voters) {
  std::map<std::uint64_t, std::size_t> votes{{own, 0}};
  std::size_t silent = 0;
  for (const NodeId voter : voters) {
    if (const auto found = hashes.find(voter); found != hashes.end()) {
      ++votes[found->second];
    } else {
      ++silent;
    }
  }
  if (votes.size() == 1) {
    return Verdict::kEqual;
  }
  const auto [hash, count] =
      *std::ranges::max_element(votes, {}, [](const auto& each) { return each.second; });
  if (is_majority(count, voters)) {
    return hash == own ? Verdict::kEqual : Verdict::kOutvoted;
  }
  return is_majority(count + silent, voters) ? Verdict::kUndecided : Verdict::kNoMajority;
}

}  // namespace

Verdict judge(NodeId member, const MemberHashes& hashes, const Configuration& configuration) {
  QUORATE_ASSERT(hashes.contains(member));
  const std::uint64_t own = hashes.at(member);
  const Verdict verdict = judge_by(own, hashes, configuration.voters);
  if (configuration.joint() && judge_by(own, hashes, configuration.old_voters) != verdict) {
    return Verdict::kUndecided;
  }
  return verdict;
}

std::string describe_outvoted(const std::string& state) {
  return fmt::format("The store differs from those of a majority of the voters at {}.", state);
}

void StoreGuard::start() {
  backend_.peers().handle<StoreReportRequest>(
      [this](NodeId /*from*/, const StoreReportRequest& /*request*/, const auto& respond) {
        read_report(Freshness::kImmediate, respond);
      });
  backend_.peers().handle<ScanResult>(
      [this](NodeId /*from*/, const ScanResult& scan, const auto& respond) {
        MemberHashes hashes;
        for (const ScannedMember& each : scan.members) {
          hashes[each.member] = each.hash;
        }
        if (hashes.contains(backend_.self())) {
          act(hashes, fmt::format("revision {}", scan.revision));
        }
        respond(true);
      });
}

void StoreGuard::announce_scan(std::int64_t revision, const MemberHashes& hashes) {
  ScanResult scan{revision, {}};
  for (const auto& [member, hash] : hashes) {
    scan.members.push_back({member, hash});
  }
  for (const ScannedMember& each : scan.members) {
    backend_.peers().ask(each.member, scan, [](const Outcome& /*outcome*/, bool /*received*/) {});
  }
}

// Calls `done` on any thread. It passes no report if the store cannot be read.
void StoreGuard::read_report(Freshness freshness, OnReport done) {
  if (backend_.stats().store_is_full()) {  // the store may not answer
    done(std::nullopt);
    return;
  }
  backend_.read_store(freshness, [&backend = backend_, done = std::move(done)](
                                     const rpc::Status& status, kv::Store* store) {
    if (!status.ok()) {
      done(std::nullopt);
      return;
    }
    StoreReport report{store->digests().all(), backend.stats().store_is_damaged(),
                       backend.has_caught_up()};
    // After a start or a snapshot, an idle member knows only its current digest.
    if (const auto at = decode_applied_state(store->position())) {
      report.digests.push_back({at->last.index, store->hash()});
    }
    done(report);
  });
}

void StoreGuard::check(const Configuration& configuration) {
  loop_.assert_on_loop();
  if (awaited_reports_ == 0) {
    configuration_ = configuration;
    request_reports(Freshness::kImmediate);
  }
}

void StoreGuard::request_reports(Freshness freshness) {
  freshness_ = freshness;
  reports_.clear();
  std::vector<NodeId> others = configuration_.members();
  std::erase_if(others,
                [&](NodeId id) { return id == backend_.self() || !configuration_.is_voter(id); });
  awaited_reports_ = others.size() + 1;
  const auto receive = [this](NodeId member, const std::optional<StoreReport>& report) {
    loop_.post([=, this] { on_report(member, report); });
  };
  read_report(freshness, std::bind_front(receive, backend_.self()));
  for (const NodeId other : others) {
    backend_.peers().ask(other, StoreReportRequest{},
                         [receive, other](const Outcome& outcome, const StoreReport& report) {
                           receive(other, outcome.done() ? std::optional{report} : std::nullopt);
                         });
  }
}

void StoreGuard::on_report(NodeId member, const std::optional<StoreReport>& report) {
  QUORATE_ASSERT(awaited_reports_ > 0);
  if (report) {
    reports_[member] = *report;
  }
  if (--awaited_reports_ > 0) {
    return;
  }
  if (backend_.stats().store_is_damaged()) {
    handle_damage();
  }
  compare_digests();
}

// Acts on the first position with the most serious verdict.
//
// A difference counts only after a linearizable read, which proves that this member has the
// leader's log. With another log, it may have the only copy of some writes, and the runtime fences
// it.
void StoreGuard::compare_digests() {
  std::map<Index, MemberHashes> positions;
  for (const auto& [member, report] : reports_) {
    for (const kv::DigestAt& each : report.digests) {
      positions[each.index][member] = each.digest;
    }
  }
  const NodeId self = backend_.self();
  std::erase_if(positions, [self](const auto& each) { return !each.second.contains(self); });
  const auto worst = std::ranges::max_element(
      positions, {}, [&](const auto& each) { return judge(self, each.second, configuration_); });
  if (worst == positions.end()) {
    return;
  }
  if (freshness_ == Freshness::kLinearizable ||
      judge(self, worst->second, configuration_) == Verdict::kEqual) {
    act(worst->second, fmt::format("log index {}", worst->first.value()));
  } else {
    request_reports(Freshness::kLinearizable);
  }
}

// `state` says what the members have hashed, such as `revision 7`.
void StoreGuard::act(const MemberHashes& hashes, const std::string& state) {
  loop_.assert_on_loop();
  const NodeId self = backend_.self();
  const Verdict verdict = judge(self, hashes, configuration_);
  backend_.stats().set_store_differs(verdict != Verdict::kEqual);
  if (verdict == Verdict::kOutvoted) {
    callbacks_.reject_store(describe_outvoted(state));
    return;
  }
  std::vector<NodeId> others;
  for (const auto& [member, hash] : hashes) {
    if (hash != hashes.at(self) && configuration_.is_voter(member)) {
      others.push_back(member);
    }
  }
  if (std::exchange(reported_, verdict) != verdict && verdict != Verdict::kEqual) {
    for (const NodeId other : others) {
      callbacks_.on_difference(verdict, other);
    }
  }
  if (verdict == Verdict::kNoMajority && backend_.leader() == self) {
    raise_alarms(std::move(others));
  }
}

void StoreGuard::raise_alarms(std::vector<NodeId> members) {
  backend_.read_store(Freshness::kLinearizable, [&backend = backend_, members = std::move(members)](
                                                    const rpc::Status& status, kv::Store* store) {
    if (status.ok() && !store->settings().is_active(kv::AlarmKind::kCorrupt)) {
      for (const NodeId member : members) {
        raise_alarm(backend, {member.value(), kv::AlarmKind::kCorrupt});
      }
    }
  });
}

// Checksums keep a damaged store from giving wrong answers, so it may serve while it is needed. But
// it cannot send a snapshot, so it should not lead.
void StoreGuard::handle_damage() {
  std::vector<NodeId> healthy;
  for (const auto& [member, report] : reports_) {
    if (member != backend_.self() && report.has_caught_up && !report.is_damaged) {
      healthy.push_back(member);
    }
  }
  if (!configuration_.joint() && is_majority(healthy.size(), configuration_.voters)) {
    callbacks_.reject_store("A table of the store is damaged.");
  } else if (!healthy.empty() && backend_.leader() == backend_.self()) {
    backend_.transfer(healthy.front(), [](const Outcome& /*outcome*/) {});
  }
}

}  // namespace quorate::server
