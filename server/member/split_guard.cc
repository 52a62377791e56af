#include "server/member/split_guard.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "runtime/common/members.h"
#include "runtime/repair/force_new_cluster.h"
#include "server/cluster/cluster_backend.h"
#include "server/member/split_rules.h"
#include "server/member/store_repair.h"

namespace quorate::server {
namespace {

// The start waits only this long for reports. A member that answers later is asked again in the
// background, because its handshakes continue to be refused.
constexpr Duration kStartTimeout = std::chrono::seconds{1};
// --force-new-cluster treats a member as lost if it does not answer within this time.
constexpr Duration kLostAfter = std::chrono::seconds{5};
// Twice the longest time between two attempts to connect (TransportOptions::max_retry_delay).
constexpr Duration kWaitForCallers = std::chrono::seconds{2};
constexpr std::size_t kMaxSuspects = 16;

std::vector<env::Address> addresses_of_others(NodeId self, const Configuration& configuration) {
  const Members members = Members::of(configuration);
  std::vector<env::Address> addresses;
  for (const Location& member : members.all()) {
    if (member.id != self) {
      addresses.push_back(member.address);
      addresses.insert(addresses.end(), member.others.begin(), member.others.end());
    }
  }
  return addresses;
}

bool is_local_address(const env::Address& at) {
  return at.is_path() || at.host == "localhost" || at.host == "127.0.0.1" || at.host == "::1";
}

Error error_of_force(const Error& error) {
  return {error.code, fmt::format("--force-new-cluster: {}", error.message)};
}

}  // namespace

SplitGuard::SplitGuard(env::Env& env, env::Worker& actor, Logger& log, const ServerConfig& config,
                       env::StreamLayer layer)
    : env_(env),
      actor_(actor),
      log_(log),
      config_(config),
      layer_(std::move(layer)),
      callers_timer_([this](Instant) {
        actor_.run([this] {
          waits_for_callers_ = false;
          proceed();
        });
      }) {}

SplitGuard::~SplitGuard() {
  timers_.end([this] { callers_timer_.cancel(); });
}

void SplitGuard::query(const std::vector<env::Address>& addresses, Duration timeout,
                       const OnAnswers& done) {
  QUORATE_ASSERT(running_query_ == nullptr);
  const auto on_answers = [this, done](const std::vector<DiscoveryAnswer>& answers) {
    actor_.run([this, done, answers] {
      running_query_.reset();
      done(answers);
    });
  };
  running_query_ =
      std::make_unique<Discovery>(env_, addresses, kStoreGroup, timeout, layer_, on_answers);
}

// ---- --force-new-cluster

Result<bool> SplitGuard::must_force(const ServeOptions& options) {
  if (!options.force_new_cluster) {
    QUORATE_RETURN_IF_ERROR(markers().set_force_used(false));
    return false;
  }
  if (config_.is_first_start) {
    return invalid(
        fmt::format("--force-new-cluster: {} holds no member; to create a new cluster there, leave "
                    "out the flag",
                    options.data_dir));
  }
  if (markers().is_force_used()) {
    log_.warn(
        "--force-new-cluster is ignored, because this member has not started without it since it "
        "was forced or restored; remove the flag. If a majority is lost again, stop this member, "
        "and run `quorate log force-new-cluster`",
        {{"directory", config_.node_directory}});
    return false;
  }
  return true;
}

void SplitGuard::force(const Done& done) {
  if (is_store_under_repair(env_.files(), config_)) {
    done(invalid(
        "--force-new-cluster: this member is replacing its store, and needs a copy from the "
        "others. Force another member, or first return to the old store "
        "(docs/server/troubleshooting.md)"));
    return;
  }
  const auto own = read_configuration(env_.files(), config_.node_directory, kStoreGroup);
  if (!own) {
    done(error_of_force(own.error()));
    return;
  }
  query(addresses_of_others(config_.self, *own), kLostAfter,
        [this, done, own = *own](const std::vector<DiscoveryAnswer>& answers) {
          if (const auto is_needed = check_force_is_needed(config_, own, answers); !is_needed) {
            done(is_needed);
          } else {
            done(remove_other_members());
          }
        });
}

// After a crash before the marker is stored, the flag acts again. That is harmless, because the
// member has not served in between.
Result<void> SplitGuard::remove_other_members() {
  const auto forced = force_new_cluster(env_.files(), config_.node_directory);
  if (!forced) {
    return error_of_force(forced.error());
  }
  const std::size_t others = forced->front().before.members().size() - 1;
  if (others == 0) {
    log_.warn("--force-new-cluster: this member was the only one already");
  } else {
    log_.warn(
        "--force-new-cluster: this member is the only one from now on; the other members were "
        "removed, and must not be started again",
        {{"removed", others}});
  }
  return markers().set_force_used(true);
}

// ---- Looking for another cluster

void SplitGuard::begin(Backend& backend, Done done) {
  backend_ = &backend;
  done_ = std::move(done);
  waits_for_callers_ = config_.is_first_start && config_.members.all().size() == 1 &&
                       !std::ranges::all_of(config_.advertised, is_local_address);
  if (waits_for_callers_) {
    timers_.post([this] { timers_.set(callers_timer_, timers_.now() + kWaitForCallers); });
  }
  proceed();
}

void SplitGuard::on_refusal(const env::Address& address) {
  if (suspects_.size() < kMaxSuspects && std::ranges::count(suspects_, address) == 0) {
    suspects_.push_back(address);
  }
  proceed();
}

// Begins the next check. The member may serve after one check, unless it waits for callers. Then it
// may serve after the check that follows the wait. So steady refusals cannot delay it forever.
void SplitGuard::proceed() {
  if (backend_ == nullptr || is_checking_) {
    return;
  }
  const bool must_decide = !has_permitted_serving_ && !waits_for_callers_;
  if (must_decide || !suspects_.empty()) {
    is_checking_ = true;
    is_deciding_ = must_decide;
    request_status([this](const Status& status) { ask(status); });
  }
}

// A replica that is under repair has no status. It serves nothing, and later refusals lead to
// another check.
void SplitGuard::request_status(const std::function<void(const Status&)>& done) {
  backend_->raft_status([this, done](const Result<Status>& status) {
    actor_.run([this, done, status] {
      if (status) {
        done(*status);
      } else {
        suspects_.clear();
        end_check();
      }
    });
  });
}

// Only a lone founder connects to addresses that a stranger has named.
void SplitGuard::ask(const Status& status) {
  std::vector<env::Address> addresses = std::exchange(suspects_, {});
  if (!is_lone_founder(status.configuration, status.at.configuration_index)) {
    auto members = addresses_of_others(config_.self, status.configuration);
    const bool asks_all = is_deciding_ && !config_.is_first_start;
    std::erase_if(members, [&](const env::Address& at) {
      return !asks_all && std::ranges::count(addresses, at) == 0;
    });
    addresses = std::move(members);
  }
  if (addresses.empty()) {
    end_check();
    return;
  }
  const Duration timeout = is_deciding_ ? kStartTimeout : kBackgroundQueryTimeout;
  query(addresses, timeout, [this](const std::vector<DiscoveryAnswer>& answers) {
    // The members may have changed during the query.
    request_status([this, answers](const Status& later) { judge(later, answers); });
  });
}

// After a stop, is_checking_ stays true, so that no further check begins.
void SplitGuard::judge(const Status& status, const std::vector<DiscoveryAnswer>& answers) {
  const auto known =
      KnownPeers::load(env_.files(), env::join(config_.node_directory, kKnownPeersFile))
          .value_or(KnownPeers{});
  const bool is_unused = config_.is_first_start && !has_permitted_serving_;
  for (const DiscoveryAnswer& answer : answers) {
    for (const auto& found : {find_exclusion(config_, status.configuration, known, answer),
                              find_earlier_cluster(config_, status, is_unused, answer)}) {
      if (found && !markers().is_overruled(found->origin)) {
        done_(markers().store_stop(*found));
        return;
      }
    }
  }
  end_check();
}

void SplitGuard::end_check() {
  is_checking_ = false;
  if (is_deciding_) {
    has_permitted_serving_ = true;
    done_({});
  }
  proceed();
}

}  // namespace quorate::server
