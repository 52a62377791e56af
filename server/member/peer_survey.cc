#include "server/member/peer_survey.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "server/cluster/membership_rules.h"

namespace quorate::server {
namespace {

// After this time without a leader, a member asks whether it still belongs to its cluster.
constexpr Duration kLeaderlessBeforeQuery = std::chrono::seconds{3};
constexpr std::size_t kMaxRefusedAddresses = 16;
// The log shows a new reason to wait after the first time, and repeats a reason after the second.
constexpr Duration kNewReasonPause = std::chrono::seconds{2};
constexpr Duration kSameReasonPause = std::chrono::minutes{1};

// An applicant that could not store its new id must not take the place of the old one. Its volume
// may only be unmounted.
Result<void> check_directories_are_writable(const ServeOptions& options, env::Files& files) {
  for (const std::string& directory : {options.data_dir, options.wal_dir}) {
    if (!directory.empty()) {
      const std::string probe = env::join(directory, "write-test");
      QUORATE_RETURN_IF_ERROR(make_directories(files, probe));
      QUORATE_RETURN_IF_ERROR(env::remove_all(files, probe));
    }
  }
  return {};
}

}  // namespace

PeerSurvey::PeerSurvey(env::Env& env, env::Worker& actor, Logger& log, const ServeOptions& options,
                       const ServerConfig& config, env::StreamLayer layer, OnDecision on_decision)
    : env_(env),
      actor_(actor),
      log_(log),
      options_(options),
      config_(config),
      layer_(std::move(layer)),
      on_decision_(std::move(on_decision)),
      logged_at_(env.now()) {}

Result<void> PeerSurvey::begin(LocalState local) {
  QUORATE_ASSERT(local.phase == Phase::kBeforeOpening && !is_asking_);
  local_ = std::move(local);
  local_.applicant = NodeId{env_.random() | 1U};
  DiscoveryReport report;
  report.sender = local_.applicant;
  report.data = plan_query(options_, config_, local_).application;
  if (!report.data.empty()) {
    QUORATE_RETURN_IF_ERROR(check_ports(config_, env_));
    QUORATE_RETURN_IF_ERROR(check_directories_are_writable(options_, env_.files()));
    applicant_port_.emplace(env_, config_.listen_peers, layer_, encode(report));
    if (const Result<void> listening = applicant_port_->wait_until_open(); !listening) {
      return invalid("--listen-peer-urls: " + listening.error().message);
    }
    log_.info("data directory is empty; contacting the other members",
              {{"data-dir", options_.data_dir}});
  }
  ask();
  return {};
}

void PeerSurvey::continue_with(Backend& backend) {
  QUORATE_ASSERT(local_.phase == Phase::kBeforeOpening && !is_asking_);
  backend_ = &backend;
  local_.phase = Phase::kBeforeServing;
  opened_at_ = env_.now();
  ask();
}

void PeerSurvey::on_refusal(const env::Address& address) {
  if (next_addresses_.size() < kMaxRefusedAddresses &&
      !std::ranges::contains(next_addresses_, address)) {
    next_addresses_.push_back(address);
  }
  if (local_.phase == Phase::kServing) {
    ask();
  }
}

// A member that is not in its own configuration may have been removed before it learned that it was
// added.
void PeerSurvey::check_leader(const Status& status, bool has_leader) {
  QUORATE_ASSERT(local_.phase == Phase::kServing);
  if (has_leader && status.configuration.contains(config_.self)) {
    leaderless_since_ = kNever;
    return;
  }
  leaderless_since_ = std::min(leaderless_since_, env_.now());
  if (env_.now() - leaderless_since_ >= kLeaderlessBeforeQuery) {
    ask();
  }
}

void PeerSurvey::ask() {
  if (std::exchange(is_asking_, true)) {
    return;
  }
  local_.more_addresses = std::exchange(next_addresses_, {});
  local_.open_for = env_.now() - opened_at_;
  local_.is_leaderless = leaderless_since_ <= env_.now() - kLeaderlessBeforeQuery;
  if (local_.is_leaderless) {
    leaderless_since_ = env_.now();
  }
  refresh([this] { send_query(); });
}

// A replica that is under repair has no status, so no report can prove anything to it.
void PeerSurvey::refresh(const std::function<void()>& next) {
  if (backend_ == nullptr) {
    next();
    return;
  }
  backend_->raft_status([this, next](const Result<Status>& status) {
    actor_.run([this, next, status] {
      local_.configuration = status ? status->configuration : Configuration{};
      local_.configuration_index = status ? status->at.configuration_index : Index{};
      local_.is_leaderless = local_.is_leaderless && status;
      next();
    });
  });
}

void PeerSurvey::send_query() {
  QUORATE_ASSERT(is_asking_ && running_query_ == nullptr);
  const PeerQuery query = plan_query(options_, config_, local_);
  if (query.addresses.empty()) {
    finish_round({});
    return;
  }
  const auto on_answers = [this](const std::vector<DiscoveryAnswer>& answers) {
    actor_.run([this, answers] {
      running_query_.reset();
      local_.known_peers =
          KnownPeers::load(env_.files(), env::join(config_.node_directory, kKnownPeersFile))
              .value_or(KnownPeers{});
      refresh([this, answers] { finish_round(answers); });
    });
  };
  running_query_ = std::make_unique<Discovery>(env_, query.addresses, query.group, query.timeout,
                                               layer_, on_answers, query.application);
}

void PeerSurvey::finish_round(const std::vector<DiscoveryAnswer>& answers) {
  const Decision decision = decide(options_, config_, local_, answers);
  is_asking_ = false;
  if (local_.phase == Phase::kBeforeOpening && decision.action == Decision::Action::kWait) {
    if (applicant_port_) {
      learn_members(answers);
    }
    log_wait(decision.reason);
  } else {
    applicant_port_.reset();  // the runtime needs the peer port
  }
  if (local_.phase == Phase::kBeforeOpening || decision.action != Decision::Action::kResume) {
    on_decision_(decision);
    return;
  }
  if (std::exchange(local_.phase, Phase::kServing) == Phase::kBeforeServing) {
    on_decision_(decision);
  }
  if (!next_addresses_.empty()) {
    ask();
  }
}

// The next application also goes to the reported members, because the leader may be one of them.
// A sender at another address than its own may be a copy, whose members belong to the original.
void PeerSurvey::learn_members(const std::vector<DiscoveryAnswer>& answers) {
  for (const DiscoveryAnswer& answer : answers) {
    const Members members = answer.report ? Members::of(answer.report->configuration) : Members{};
    const Location* const own_place = find_member_at(members, config_.advertised);
    has_predecessor_ =
        has_predecessor_ || (own_place != nullptr && own_place->id != local_.applicant);
    const Location* const sender = answer.report ? members.find(answer.report->sender) : nullptr;
    if (sender != nullptr && !sender->is_at(answer.address)) {
      continue;
    }
    for (const Location& member : members.all()) {
      if (&member != own_place) {
        next_addresses_.push_back(member.address);
      }
    }
  }
}

void PeerSurvey::log_wait(const std::string& reason) {
  const Duration pause = reason == logged_reason_ ? kSameReasonPause : kNewReasonPause;
  if (env_.now() >= logged_at_ + pause) {
    if (applicant_port_) {
      log_.warn("data directory is empty; waiting to join or bootstrap a cluster",
                {{"reason", reason}});
    } else {
      log_.warn("waiting before starting", {{"reason", reason}});
    }
    logged_reason_ = reason;
    logged_at_ = env_.now();
  }
}

}  // namespace quorate::server
