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
  MemberHash reported;
};
void layout(auto& io, Is<ScannedMember> auto& v) {
  io("member", v.member);
  io("hash", v.reported.hash);
  io("condition", v.reported.condition);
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

// The answers of some voters, compared with one member's hash.
struct Tally {
  std::map<std::uint64_t, std::size_t> votes;  // for each hash, the voters that are no copies
  std::size_t silent = 0;
  bool has_difference = false;
};

Tally count_votes(std::uint64_t own, const MemberHashes& hashes,
                  const std::vector<NodeId>& voters) {
  Tally tally{{{own, 0}}};
  for (const NodeId voter : voters) {
    const auto found = hashes.find(voter);
    if (found == hashes.end()) {
      ++tally.silent;
      continue;
    }
    const auto [hash, condition] = found->second;
    tally.has_difference = tally.has_difference || hash != own;
    tally.votes[hash] += condition.may_outvote() ? 1 : 0;
  }
  return tally;
}

Verdict judge_by(std::uint64_t own, const MemberHashes& hashes, const std::vector<NodeId>& voters) {
  const Tally tally = count_votes(own, hashes, voters);
  if (!tally.has_difference) {
    return Verdict::kEqual;
  }
  const auto [hash, count] =
      *std::ranges::max_element(tally.votes, {}, [](const auto& each) { return each.second; });
  if (is_majority(count, voters)) {
    return hash == own ? Verdict::kEqual : Verdict::kOutvoted;
  }
  return is_majority(count + tally.silent, voters) ? Verdict::kUndecided : Verdict::kNoMajority;
}

}  // namespace

Verdict judge(NodeId member, const MemberHashes& hashes, const Configuration& configuration) {
  QUORATE_ASSERT(hashes.contains(member));
  const std::uint64_t own = hashes.at(member).hash;
  const Verdict verdict = judge_by(own, hashes, configuration.voters);
  if (configuration.joint() && judge_by(own, hashes, configuration.old_voters) != verdict) {
    return Verdict::kUndecided;
  }
  return verdict;
}

bool is_confirmed(NodeId member, const MemberHashes& hashes, const Configuration& configuration) {
  QUORATE_ASSERT(hashes.contains(member));
  if (configuration.voters.empty() || configuration.joint()) {
    return false;
  }
  const std::uint64_t own = hashes.at(member).hash;
  const Tally tally = count_votes(own, hashes, configuration.voters);
  return (tally.silent == 0 && !tally.has_difference) ||
         is_majority(tally.votes.at(own), configuration.voters);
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
          hashes[each.member] = each.reported;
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
  if (backend_.condition().store_is_full) {  // the store may not answer
    done(std::nullopt);
    return;
  }
  backend_.read_store(freshness, [&backend = backend_, done = std::move(done)](
                                     const rpc::Status& status, kv::Store* store) {
    if (!status.ok()) {
      done(std::nullopt);
      return;
    }
    StoreReport report{.digests = store->digests().all(),
                       .condition = backend.store_condition(),
                       .has_caught_up = backend.has_caught_up()};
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
  if (backend_.store_condition().is_damaged()) {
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
      positions[each.index][member] = {each.digest, report.condition};
    }
  }
  const NodeId self = backend_.self();
  std::erase_if(positions, [self](const auto& each) { return !each.second.contains(self); });
  const auto worst = std::ranges::max_element(
      positions, {}, [&](const auto& each) { return judge(self, each.second, configuration_); });
  if (worst == positions.end()) {
    return;
  }
  const Verdict verdict = judge(self, worst->second, configuration_);
  if (verdict != Verdict::kEqual && freshness_ != Freshness::kLinearizable) {
    request_reports(Freshness::kLinearizable);
    return;
  }
  const StoreCondition own = reports_.at(self).condition;
  if (verdict == Verdict::kEqual && (own.is_copy || own.is_disputed())) {
    confirm_store(positions);
  } else if (verdict != Verdict::kEqual && verdict != Verdict::kOutvoted && !own.is_disputed()) {
    dispute_store();
  }
  act(worst->second, fmt::format("log index {}", worst->first.value()));
}

// This function and the next one ignore errors, because the store then fails the next command, too.
void StoreGuard::dispute_store() {
  backend_.read_store(Freshness::kImmediate, [this](const rpc::Status& status, kv::Store* store) {
    if (status.ok()) {
      static_cast<void>(store->dispute());
      callbacks_.on_store_change(*store);
    }
  });
}

// An agreement proves nothing about a later snapshot or a later difference.
void StoreGuard::confirm_store(const std::map<Index, MemberHashes>& positions) {
  const auto newest = std::find_if(positions.rbegin(), positions.rend(), [&](const auto& each) {
    return is_confirmed(backend_.self(), each.second, configuration_);
  });
  if (newest == positions.rend()) {
    return;
  }
  const auto is_covered = [agreed = newest->first](const std::string& position) {
    const auto at = decode_applied_state(position);
    return at && at->last.index <= agreed;
  };
  backend_.read_store(
      Freshness::kImmediate, [this, is_covered](const rpc::Status& status, kv::Store* store) {
        if (status.ok() && is_covered(store->copied_at()) && is_covered(store->disputed_at())) {
          static_cast<void>(store->confirm());
          callbacks_.on_store_change(*store);
        }
      });
}

// `state` says what the members have hashed, such as `revision 7`.
void StoreGuard::act(const MemberHashes& hashes, const std::string& state) {
  loop_.assert_on_loop();
  const NodeId self = backend_.self();
  const Verdict verdict = judge(self, hashes, configuration_);
  if (verdict == Verdict::kOutvoted) {
    callbacks_.on_outvoted(describe_outvoted(state));
    return;
  }
  std::vector<NodeId> others;
  for (const auto& [member, reported] : hashes) {
    if (reported.hash != hashes.at(self).hash && configuration_.is_voter(member)) {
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
// it cannot send a snapshot, so it should not lead. If the intact stores alone are no majority, the
// damaged voters take turns, in the order of their ids.
void StoreGuard::handle_damage() {
  const NodeId self = backend_.self();
  std::size_t running = 0;
  std::vector<NodeId> intact;
  bool is_first = true;
  for (const auto& [member, report] : reports_) {
    if (member != self && report.has_caught_up) {
      ++running;
      is_first = is_first && !(report.condition.is_damaged() && member < self);
      if (report.condition.may_be_source()) {
        intact.push_back(member);
      }
    }
  }
  if (intact.empty()) {
    return;
  }
  if (backend_.leader() == self) {
    backend_.transfer(intact.front(), [](const Outcome& /*outcome*/) {});
  }
  const std::size_t remaining = is_first ? running : intact.size();
  if (!configuration_.joint() && is_majority(remaining, configuration_.voters)) {
    callbacks_.on_turn_to_repair();
  }
}

}  // namespace quorate::server
