#include "server/monitoring/console.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include "server/cluster/cluster_version.h"
#include "server/cluster/member_attributes.h"
#include "server/maintenance/space_rules.h"
#include "server/monitoring/metrics_page.h"
#include "wire/encoder.h"

namespace quorate::server {
namespace {

using quoratepb::OverviewResponse;
using quoratepb::Problem;

constexpr Duration kSampleInterval = std::chrono::seconds{10};
constexpr std::size_t kSamplesInAnHour = 360;

// ---- Requests between members (runtime/peers/peer_requests.h)

struct ReportRequest {
  using Response = std::string;  // an encoded MemberReport
  static constexpr std::uint64_t kKind = kMemberReportRequest;
  static constexpr bool kRepeatable = true;
  static constexpr Duration kTimeout = std::chrono::seconds{2};
  std::uint32_t max_age = 0;
};
void layout(auto& io, Is<ReportRequest> auto& v) { io("max_age", v.max_age); }

struct ForwardedMoveResult {
  std::uint32_t code = 0;
  std::string message;
};
void layout(auto& io, Is<ForwardedMoveResult> auto& v) {
  io("code", v.code);
  io("message", v.message);
}

struct ForwardedMove {
  using Response = ForwardedMoveResult;
  static constexpr std::uint64_t kKind = kMoveLeaderRequest;
  static constexpr bool kRepeatable = false;
  NodeId target;
};
void layout(auto& io, Is<ForwardedMove> auto& v) { io("target", v.target); }

void forward_move(ServiceContext& context, rpc::Call& call, const pb::MoveLeaderRequest& message,
                  const rpc::TypedReply<pb::MoveLeaderResponse>& answer) {
  const ForwardedMove move{NodeId{message.targetid()}};
  run_as_administrator(context, call, answer, [&context, answer, move](kv::Store& /*store*/) {
    context.backend.peers().ask_leader(
        kStoreGroup, move, [answer](const Outcome& outcome, const ForwardedMoveResult& result) {
          const rpc::Status moved =
              outcome.done() ? rpc::Status{static_cast<rpc::Code>(result.code), result.message}
                             : status_of(outcome);
          if (moved.ok()) {
            answer(pb::MoveLeaderResponse{});
          } else {
            answer(moved);
          }
        });
  });
}

void handle_forwarded_moves(ServiceContext& context) {
  context.backend.peers().handle<ForwardedMove>(
      [&context](NodeId /*from*/, const ForwardedMove& move, const auto& respond) {
        move_leadership(context, move.target, [respond](const rpc::Status& moved) {
          const ForwardedMoveResult result{static_cast<std::uint32_t>(moved.code), moved.message};
          respond(moved == status_of(fault::kNotLeader) ? std::nullopt : std::optional{result});
        });
      });
}

// ---- The parts of the overview

double in_seconds(Duration time) { return std::chrono::duration<double>{time}.count(); }

// Returns how many entries of the leader's log each peer lacks. Omits peers that have not answered
// this leader yet, because their logs are unknown.
std::map<std::uint64_t, std::uint64_t> lags_of(const Status& raft_status) {
  std::map<std::uint64_t, std::uint64_t> lags;
  const Index last = raft_status.at.last.index;
  for (const PeerStatus& peer : raft_status.peers) {
    if (peer.match != Index{}) {
      lags[peer.id.value()] = last.value() - std::min(peer.match, last).value();
    }
  }
  return lags;
}

void add_problem(OverviewResponse& overview, Problem::Kind kind, std::uint64_t member = 0) {
  Problem& problem = *overview.add_problems();
  problem.set_kind(kind);
  problem.set_member(member);
}

void describe_store(OverviewResponse& overview, const kv::Store& store) {
  const kv::ClusterSettings& settings = store.settings();
  overview.set_cluster_version(describe_version(settings.cluster_version()));
  overview.set_revision(store.keys().revision());
  overview.set_compacted(std::max<std::int64_t>(store.keys().compacted(), 0));
  overview.set_keys(store.keys().live_keys());
  overview.set_store_bytes(store.bytes());
  overview.set_quota(settings.quota());
  for (const kv::Alarm& alarm : settings.alarms()) {
    const bool is_corrupt = alarm.kind == kv::AlarmKind::kCorrupt;
    add_problem(overview, is_corrupt ? Problem::CORRUPT : Problem::NOSPACE, alarm.member);
  }
  if (settings.quota() > 0 && is_nearly_full(settings.quota(), store.bytes()) &&
      !settings.is_active(kv::AlarmKind::kNoSpace)) {
    add_problem(overview, Problem::QUOTA_NEARLY_USED);
  }
}

// Adds the caller's permissions, so that the page offers only the actions that would succeed.
void describe_caller(OverviewResponse& overview, const kv::Auth& auth, const kv::Caller& caller) {
  overview.set_is_administrator(auth.check_administrator(caller) == kv::StoreRefusal::kNone);
  if (!auth.enabled()) {
    return;
  }
  overview.set_user(std::string{caller.user});
  for (const std::string& name : auth.user(caller.user)->roles) {
    const kv::Auth::RolePermissions* role = auth.role(name);
    for (const kv::Permission& granted : role != nullptr ? *role : kv::Auth::RolePermissions{}) {
      authpb::Permission& permission = *overview.add_permissions();
      permission.set_permtype(static_cast<authpb::Permission::Type>(granted.kind));
      permission.set_key(granted.key);
      permission.set_range_end(granted.range_end);
    }
  }
}

// Adds the latest repairs. `date` is in seconds since 1970.
void describe_repairs(quoratepb::MemberReport& report, const ServerStats::Values& values,
                      std::int64_t date) {
  constexpr std::size_t kListedRepairs = 10;
  const std::span repairs{values.repairs};
  for (const Repair& each : repairs.last(std::min(repairs.size(), kListedRepairs))) {
    quoratepb::Repair& repair = *report.add_repairs();
    repair.set_kind(std::string{name_of(each.kind)});
    repair.set_age(static_cast<double>(std::max<std::int64_t>(date - each.date, 0)));
    repair.set_reason(each.reason);
  }
}

void describe_certificates(quoratepb::MemberReport& report, std::vector<tls::Expiry> expiries) {
  std::erase_if(expiries, std::not_fn(&tls::Expiry::is_near));
  if (!expiries.empty()) {
    const tls::Expiry first = std::ranges::min(expiries, {}, &tls::Expiry::at);
    quoratepb::ExpiringCertificate& expiring = *report.mutable_expiring_certificate();
    expiring.set_port(first.port);
    expiring.set_is_ca(first.is_ca);
    expiring.set_remaining(static_cast<double>(first.remaining_seconds()));
  }
}

void add_member_problems(OverviewResponse& overview) {
  for (const quoratepb::MemberOverview& each : overview.members()) {
    const std::uint64_t id = each.member().id();
    if (!each.has_report()) {
      const bool has_started = !each.member().name().empty();
      add_problem(overview, has_started ? Problem::UNREACHABLE : Problem::NOT_STARTED, id);
    } else if (each.report().disk_full()) {
      add_problem(overview, Problem::DISK_FULL, id);
    } else if (each.report().store_under_repair()) {
      add_problem(overview, Problem::STORE_UNDER_REPAIR, id);
    } else if (each.report().stopped()) {
      add_problem(overview, Problem::STOPPED, id);
    } else if (each.report().store_faulty()) {
      add_problem(overview, Problem::STORE_FAULTY, id);
    } else if (each.report().disk_low()) {
      add_problem(overview, Problem::DISK_LOW, id);
    } else if (each.report().memory_low()) {
      add_problem(overview, Problem::MEMORY_LOW, id);
    }
    if (each.report().has_expiring_certificate()) {
      add_problem(overview, Problem::CERTIFICATE_EXPIRING, id);
    }
  }
}

// A refusal explains why a member does not answer, so it replaces that problem.
void add_refusals(OverviewResponse& overview, const std::vector<RefusedMember>& refused) {
  auto& problems = *overview.mutable_problems();
  for (const RefusedMember& member : refused) {
    const auto is_explained = [&](const Problem& each) {
      return each.kind() == Problem::UNREACHABLE &&
             (each.member() == member.id.value() || overview.self() == member.id.value());
    };
    problems.erase(std::remove_if(problems.begin(), problems.end(), is_explained), problems.end());
    add_problem(overview, Problem::UNREGISTERED_PEER_URL, member.id.value());
    problems.rbegin()->set_peer_url(member.url);
  }
}

// Returns the error of a member that cannot show the overview, because it has never had a leader.
rpc::Status explain_missing_leader(const std::vector<RefusedMember>& refused) {
  std::string text =
      "the cluster is probably down: this member has had no leader since it started. Start the "
      "other members, or use one of them. If a majority is lost, see \"Quorum loss\" in the "
      "troubleshooting guide";
  for (const RefusedMember& member : refused) {
    text +=
        ".\n"
        "A member was rejected because its peer URL is not registered. " +
        member.advice();
  }
  return {rpc::Code::kUnavailable, text};
}

// Adds the problem of a missing leader, and sorts all problems. During an outage, it removes those
// whose remedy needs a quorum.
void add_leader_problem(OverviewResponse& overview) {
  for (const quoratepb::MemberOverview& each : overview.members()) {
    if (!each.member().islearner()) {
      overview.set_voters(overview.voters() + 1);
      overview.set_answering_voters(overview.answering_voters() + (each.has_report() ? 1 : 0));
    }
  }
  auto& problems = *overview.mutable_problems();
  if (overview.leader() == kNoNode.value() && 2 * overview.answering_voters() > overview.voters()) {
    add_problem(overview, Problem::NO_LEADER);
  } else if (overview.leader() == kNoNode.value()) {
    const auto needs_quorum = [](const Problem& each) {
      return each.kind() == Problem::CORRUPT || each.kind() == Problem::NOSPACE ||
             each.kind() == Problem::QUOTA_NEARLY_USED || each.kind() == Problem::MEMORY_LOW;
    };
    problems.erase(std::remove_if(problems.begin(), problems.end(), needs_quorum), problems.end());
    add_problem(overview, Problem::NO_QUORUM);
  }
  std::stable_sort(problems.begin(), problems.end(),
                   [](const Problem& a, const Problem& b) { return a.kind() < b.kind(); });
}

}  // namespace

double quantile_of(const Histogram& durations, double fraction) {
  double rank = fraction * static_cast<double>(durations.count());
  double lower = 0;
  for (std::size_t i = 0; i < durations.bounds().size() && rank > 0; ++i) {
    const double upper = in_seconds(durations.bounds()[i]);
    const auto within = static_cast<double>(durations.between(i));
    if (rank <= within) {
      return lower + (upper - lower) * rank / within;
    }
    rank -= within;
    lower = upper;
  }
  return lower;
}

Console::Console(env::Executor& loop, ServiceContext& context, env::Worker& worker,
                 ConsoleSettings settings)
    : loop_(loop),
      context_(context),
      worker_(worker),
      settings_(std::move(settings)),
      sample_timer_([this](Instant now) { begin_sample(now); }) {}

void Console::add_to(rpc::Router& router, env::Worker& scans) {
  if (settings_.page.empty()) {
    return;
  }
  router.add_page("/console", [this](const rpc::PageRequest& /*request*/, const rpc::Reply& reply) {
    reply.send_page({200, "text/html; charset=utf-8", std::string{settings_.page}});
  });
  router.add(rpc::unary<quoratepb::OverviewRequest, OverviewResponse>(
      "/quoratepb.Console/Overview",
      [this](rpc::Call& call, const quoratepb::OverviewRequest& request, const auto& answer) {
        overview(call, request.max_age(), answer);
      }));
  add_unary(router, context_, "/quoratepb.Console/MoveLeader", forward_move);
  add_key_listing(router, context_);
  add_prefix_usage(router, context_, scans);
}

void Console::start() {
  handle_forwarded_moves(context_);
  context_.backend.peers().handle<ReportRequest>(
      [this](NodeId /*from*/, const ReportRequest& request, const auto& respond) {
        context_.backend.raft_status([this, request, respond](const Result<Status>& raft_status) {
          loop_.run([this, request, respond, raft_status] {
            respond(report(raft_status, request.max_age).SerializeAsString());
          });
        });
      });
  loop_.post([this] {
    started_ = sampled_ = loop_.now();
    if (!settings_.page.empty()) {
      loop_.set(sample_timer_, started_ + kSampleInterval);
    }
  });
}

// ---- Samples

void Console::measure(const rpc::Router& router) {
  if (settings_.page.empty()) {
    return;
  }
  for (const auto& [path, method] : router.methods()) {
    if (method.console_rate == rpc::ConsoleRate::kNoRate) {
      continue;
    }
    auto& durations = method.console_rate == rpc::ConsoleRate::kReadRate ? reads_ : writes_;
    auto& observers = method.counts->observers;
    observers.emplace_back([&durations](Duration took, rpc::Code) { durations.add(took); });
  }
}

// Begins a sample with the values that the event loop knows. The Raft driver, the applier and the
// worker then add their values.
void Console::begin_sample(Instant now) {
  loop_.set(sample_timer_, now + kSampleInterval);
  const double seconds = in_seconds(now - std::exchange(sampled_, now));
  const Histogram reads = std::exchange(reads_, sample_histogram());
  const Histogram writes = std::exchange(writes_, sample_histogram());
  const Histogram syncs = context_.backend.stats().take_recent_syncs();
  quoratepb::Sample values;
  values.set_reads(static_cast<float>(static_cast<double>(reads.count()) / seconds));
  values.set_writes(static_cast<float>(static_cast<double>(writes.count()) / seconds));
  values.set_read_p50(static_cast<float>(quantile_of(reads, 0.5)));
  values.set_read_p99(static_cast<float>(quantile_of(reads, 0.99)));
  values.set_write_p50(static_cast<float>(quantile_of(writes, 0.5)));
  values.set_write_p99(static_cast<float>(quantile_of(writes, 0.99)));
  values.set_sync_p50(static_cast<float>(quantile_of(syncs, 0.5)));
  values.set_sync_p99(static_cast<float>(quantile_of(syncs, 0.99)));
  context_.backend.raft_status([this, now, values](const Result<Status>& raft_status) {
    if (!raft_status || context_.backend.condition().store_is_full) {
      return;  // the store would not answer, so the charts get a gap
    }
    TimedSample sample{now, values};
    for (const auto& [peer, lag] : lags_of(*raft_status)) {
      sample.values.set_lag(std::max(sample.values.lag(), static_cast<float>(lag)));
    }
    context_.backend.read_store(Freshness::kImmediate,
                                [this, sample](const rpc::Status& read, kv::Store* store) {
                                  if (read.ok()) {
                                    finish_sample(sample, store->bytes());
                                  }
                                });
  });
}

// Adds the memory of the process, and stores the sample. Thread-safe.
void Console::finish_sample(const TimedSample& begun, std::uint64_t store_bytes) {
  worker_.run([this, begun, store_bytes] {
    TimedSample sample = begun;
    sample.values.set_store(static_cast<float>(store_bytes));
    sample.values.set_memory(static_cast<float>(resident_bytes()));
    loop_.post([this, sample] {
      samples_.push_back(sample);
      if (samples_.size() > kSamplesInAnHour) {
        samples_.pop_front();
      }
    });
  });
}

// ---- Reports

Console::Report Console::report(const Result<Status>& raft_status, std::uint32_t max_age) const {
  loop_.assert_on_loop();
  const Instant now = loop_.now();
  Backend& backend = context_.backend;
  Report own;
  own.set_version(settings_.version);
  own.set_etcd_version(context_.settings.emulated_etcd_version);
  own.set_uptime(in_seconds(now - std::min(started_, now)));
  own.set_term(backend.term().value());
  own.set_applied(backend.applied_index().value());
  own.set_disk_full(backend.condition().disk_is_full());
  const ServerStats::Values values = backend.stats().values();
  own.set_disk_low(values.disk_is_low);
  own.set_memory_low(values.memory_is_low);
  const StoreCondition condition = backend.store_condition();
  own.set_store_faulty(condition.is_faulty());
  own.set_store_under_repair(condition.is_rebuilding);
  describe_certificates(own, values.resources.certificates);
  describe_repairs(own, values, context_.date());
  own.set_stopped(!raft_status || raft_status->at.stopped);
  if (raft_status) {
    const auto lags = lags_of(*raft_status);
    own.mutable_lags()->insert(lags.begin(), lags.end());
  }
  for (const TimedSample& sample : samples_) {
    if (const double age = in_seconds(now - sample.time); age < max_age) {
      (*own.add_samples() = sample.values).set_age(static_cast<float>(age));
    }
  }
  *own.mutable_leader_changes() = backend.stats().leaders().report(now);
  return own;
}

void Console::request_report(NodeId member, std::uint32_t max_age,
                             std::function<void(Report*)> done) {
  context_.backend.peers().ask(
      member, ReportRequest{max_age},
      [this, done = std::move(done)](const Outcome& outcome, const std::string& encoded) {
        loop_.run([this, done, has_answered = outcome.done(), encoded] {
          Report received;
          if (!has_answered || !received.ParseFromString(encoded)) {
            done(nullptr);
            return;
          }
          context_.backend.stats().leaders().merge(received.leader_changes(), loop_.now());
          received.clear_leader_changes();
          done(&received);
        });
      });
}

void Console::on_leader_change() {
  loop_.assert_on_loop();
  const NodeId leader = context_.backend.leader();
  if (!settings_.page.empty() && started_ != kNever && leader != kNoNode) {
    request_report(leader, 0, [](Report* /*report*/) {});
  }
}

// ---- The overview

struct Console::PendingOverview {
  rpc::TypedReply<OverviewResponse> answer;
  std::uint32_t max_age = 0;
  OverviewResponse response = {};
  int missing_reports = 0;
};

// Reads the local store, because an operator needs the overview most when there is no leader. But
// the member must have caught up once: an older or empty store may not require a login (ADR 22).
void Console::overview(rpc::Call& call, std::uint32_t max_age,
                       const rpc::TypedReply<OverviewResponse>& answer) {
  loop_.assert_on_loop();
  if (context_.backend.condition().store_is_full) {
    answer(status_of(fault::kDiskFull));
    return;
  }
  if (!context_.backend.has_caught_up() && context_.backend.leader() == kNoNode) {
    answer(explain_missing_leader(context_.backend.stats().refused_members(loop_.now())));
    return;
  }
  const auto identity = identify(context_, call, answer);
  if (!identity) {
    return;
  }
  const auto pending = std::make_shared<PendingOverview>(PendingOverview{answer, max_age});
  context_.backend.raft_status([this, identity, pending](const Result<Status>& raft_status) {
    if (!raft_status) {
      pending->answer(status_of(fault::kStoreFailed));
      return;
    }
    const auto reader = [this, pending, raft_status](const rpc::Status& read,
                                                     const ClientIdentity& now, kv::Store* store) {
      if (!read.ok()) {
        pending->answer(read);
        return;
      }
      const rpc::Status known = status_of(store->auth().check_user(now.caller()));
      if (!known.ok()) {
        pending->answer(known);
        return;
      }
      describe_store(pending->response, *store);
      describe_caller(pending->response, store->auth(), now.caller());
      auto members = members_of(*raft_status, store->settings(), context_.peers_use_tls);
      std::ranges::stable_sort(members, {}, &pb::Member::name);
      for (pb::Member& member : members) {
        *pending->response.add_members()->mutable_member() = std::move(member);
      }
      loop_.post([this, pending] { collect_reports(pending); });
    };
    loop_.run(
        [this, identity, reader] { read_store_as(context_, Freshness::kLocal, identity, reader); });
  });
}

// Requests a report from each member, including this one, and then answers the client.
void Console::collect_reports(const std::shared_ptr<PendingOverview>& pending) {
  loop_.assert_on_loop();
  const auto count_report = [this, pending] {
    if (--pending->missing_reports > 0) {
      return;
    }
    OverviewResponse& response = pending->response;
    Backend& backend = context_.backend;
    response.set_self(backend.self().value());
    response.set_leader(backend.leader().value());
    response.set_term(backend.term().value());
    *response.mutable_leader_changes() = backend.stats().leaders().explained(loop_.now());
    add_member_problems(response);
    add_refusals(response, backend.stats().refused_members(loop_.now()));
    add_leader_problem(response);
    pending->answer.send_when_permitted(response);
  };
  // Counts one extra report, which the count_report() after the loop subtracts. So the client gets
  // an answer even if the list of members is empty, as it can be just after a join.
  pending->missing_reports = pending->response.members_size() + 1;
  for (quoratepb::MemberOverview& each : *pending->response.mutable_members()) {
    request_report(NodeId{each.member().id()}, pending->max_age,
                   [&each, count_report](Report* received) {
                     if (received != nullptr) {
                       *each.mutable_report() = std::move(*received);
                     }
                     count_report();
                   });
  }
  count_report();
}

}  // namespace quorate::server
