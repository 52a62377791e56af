#include "server/member/admissions.h"

#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "server/cluster/membership_rules.h"

namespace quorate::server {
namespace {

constexpr Duration kCallBackTimeout = std::chrono::seconds{5};
// Each start of an applicant has another id, so the leader forgets old refusals.
constexpr std::size_t kMaxRefusals = 64;

}  // namespace

std::string Admissions::on_application(const std::string& data) {
  const auto application = decode_application(data);
  if (!application || backend_.leader() != backend_.self()) {
    return {};
  }
  if (!options_.self_heal) {
    return "the leader runs without --self-heal; set this flag on all members";
  }
  if (application->token_hash != token_hash_of(options_)) {
    return "the leader has another --initial-cluster-token, so it may belong to another cluster";
  }
  const MutexLock lock{mutex_};
  if (!std::exchange(is_busy_, true)) {
    actor_.run([this, application] { call_back(*application); });
  }
  const auto found = refusals_.find(application->id);
  return found != refusals_.end() ? found->second : std::string{};
}

// Connects to the applicant's peer URL in the same way as to a member.
void Admissions::call_back(const Application& application) {
  const auto addresses = addresses_of(application.peer_urls);
  if (!addresses) {
    finish(application.id, addresses.error().message);
    return;
  }
  const auto on_answers = [this, application](const std::vector<DiscoveryAnswer>& answers) {
    actor_.run([this, application, answer = answers.front()] {
      running_query_.reset();
      on_call_answered(application, answer);
    });
  };
  running_query_ =
      std::make_unique<Discovery>(env_, std::vector{addresses->front()}, GroupId{},
                                  kCallBackTimeout, layer_, on_answers, encode(application));
}

void Admissions::on_call_answered(const Application& application, const DiscoveryAnswer& answer) {
  if (!answer.report) {
    finish(application.id, fmt::format("the leader cannot reach it at {}: {}",
                                       describe(answer.address), answer.report.error().message));
    return;
  }
  if (answer.report->sender != application.id) {
    finish(application.id, fmt::format("another server answers at {}; give each member its own "
                                       "--initial-advertise-peer-urls",
                                       describe(answer.address)));
    return;
  }
  backend_.raft_status([this, application](const Result<Status>& status) {
    if (status && status->at.role == Role::kLeader &&
        !status->configuration.contains(application.id)) {
      change_members(application, status->configuration);
    } else {
      finish(application.id, {});
    }
  });
}

// Chooses the kind of the change before the cluster service reads the departures. If `now` has no
// member at the peer URLs, this read includes the departure of every earlier member there.
void Admissions::change_members(const Application& application, const Configuration& now) {
  const Members members = Members::of(now);
  const Location* const old = find_member_at(members, addresses_of(application.peer_urls).value());
  const NodeId predecessor = old != nullptr ? old->id : kNoNode;
  const auto kind =
      old != nullptr ? MemberChange::ChangeKind::kReplace : MemberChange::ChangeKind::kJoin;
  backend_.peers().ask(
      backend_.self(), MemberChange{kind, application.id, application.peer_urls},
      [this, application, predecessor](const Outcome& outcome, const MemberChangeResponse& answer) {
        if (outcome.done() && answer.code == 0) {
          report_admission(application, predecessor);
        }
        finish(application.id, answer.message);
      });
}

void Admissions::report_admission(const Application& application, NodeId predecessor) {
  const std::string urls = fmt::to_string(fmt::join(application.peer_urls, ","));
  if (predecessor != kNoNode) {
    log_.warn("a member returned without data and was given a new ID",
              {{"old-member", predecessor}, {"member", application.id}, {"peer-urls", urls}});
    backend_.audit("Cluster/MemberRemove", fmt::format("ID: {}", predecessor.value()));
  } else {
    log_.info("added a new member at its own request",
              {{"member", application.id}, {"peer-urls", urls}});
  }
  backend_.audit("Cluster/MemberAdd", fmt::format("peerURLs: \"{}\"", urls));
}

void Admissions::finish(NodeId applicant, const std::string& refusal) {
  const MutexLock lock{mutex_};
  if (refusals_.size() >= kMaxRefusals) {
    refusals_.clear();
  }
  refusals_[applicant] = refusal;
  is_busy_ = false;
}

}  // namespace quorate::server
