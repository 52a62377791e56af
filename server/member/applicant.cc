#include "server/member/applicant.h"

#include <algorithm>
#include <utility>

#include "server/cluster/membership_rules.h"
#include "server/member/membership_checks.h"

namespace quorate::server {
namespace {

// An unreachable host delays each round of requests by this time.
constexpr Duration kApplicationTimeout = std::chrono::seconds{5};
// The log shows a new reason to wait after the first time, and repeats a reason after the second.
constexpr Duration kNewReasonPause = std::chrono::seconds{2};
constexpr Duration kSameReasonPause = std::chrono::minutes{1};

std::string report_of_applicant(const Application& application) {
  DiscoveryReport report;
  report.sender = application.id;
  report.data = encode(application);
  return encode(report);
}

}  // namespace

Applicant::Applicant(env::Env& env, env::Worker& actor, Logger& log, const ServeOptions& options,
                     const ServerConfig& planned, env::StreamLayer layer)
    : env_(env),
      actor_(actor),
      log_(log),
      planned_(planned),
      layer_(std::move(layer)),
      application_{NodeId{env.random() | 1U}, planned.cluster, token_hash_of(options),
                   options.initial_advertise_peer_urls},
      addresses_(named_others(planned)),
      logged_at_(env.now()),
      port_(env, planned.listen_peers, layer_, report_of_applicant(application_)) {
  log_.info("the data directory holds no member; this member asks the others for its place",
            {{"data-dir", options.data_dir}});
}

Result<void> Applicant::ask(const OnAnswered& done) {
  if (const Result<void> listening = port_.wait_until_open(); !listening) {
    return invalid("--listen-peer-urls: " + listening.error().message);
  }
  const auto on_answers = [this, done](const std::vector<DiscoveryAnswer>& answers) {
    actor_.run([this, done, answers] {
      running_query_.reset();
      done(evaluate(answers));
    });
  };
  running_query_ = std::make_unique<Discovery>(env_, addresses_, kStoreGroup, kApplicationTimeout,
                                               layer_, on_answers, encode(application_));
  return {};
}

std::optional<ServerConfig> Applicant::evaluate(const std::vector<DiscoveryAnswer>& answers) {
  auto config = decide_start(planned_, application_.id, answers);
  if (!config) {
    learn_members(answers);
    log_wait(config.error().message);
    return std::nullopt;
  }
  if (config->joins) {
    log_.info("the cluster has admitted this member under a new id, and will send it all data",
              {{"local-member-id", config->self}});
  } else {
    log_.info("no member holds an earlier cluster; this member founds a new one with them");
  }
  return std::move(*config);
}

// Adds the reported members to those of --initial-cluster, because the leader may be one of them.
void Applicant::learn_members(const std::vector<DiscoveryAnswer>& answers) {
  addresses_ = named_others(planned_);
  for (const DiscoveryAnswer& answer : answers) {
    const Members members = answer.report ? Members::of(answer.report->configuration) : Members{};
    const Location* const own_place = find_member_at(members, planned_.advertised);
    has_predecessor_ =
        has_predecessor_ || (own_place != nullptr && own_place->id != application_.id);
    for (const Location& member : members.all()) {
      if (&member != own_place && std::ranges::count(addresses_, member.address) == 0) {
        addresses_.push_back(member.address);
      }
    }
  }
}

void Applicant::log_wait(const std::string& reason) {
  const Duration pause = reason == logged_reason_ ? kSameReasonPause : kNewReasonPause;
  if (env_.now() >= logged_at_ + pause) {
    log_.warn("this member has no data, and waits for its place", {{"reason", reason}});
    logged_reason_ = reason;
    logged_at_ = env_.now();
  }
}

}  // namespace quorate::server
