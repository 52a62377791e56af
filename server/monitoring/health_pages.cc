#include "server/monitoring/health_pages.h"

#include <array>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "server/cluster/cluster_version.h"

namespace quorate::server {
namespace {

constexpr const char* kJson = "application/json";
constexpr const char* kText = "text/plain; charset=utf-8";
constexpr int kOk = 200;
constexpr int kUnavailable = 503;

// Returns whether the query contains this parameter, such as `name=value` or `name`.
bool has(std::string_view query, std::string_view word) {
  const std::string padded = fmt::format("&{}&", query);
  return padded.contains(fmt::format("&{}&", word));
}

// Returns whether the query contains the parameter `verbose`, with any value or without one.
bool is_verbose(const std::string& query) {
  return has(query, "verbose") || ("&" + query).contains("&verbose=");
}

// Returns the alarm that makes this member unhealthy, or an empty text. The query can exclude
// alarms.
std::string unhealthy_reason(const kv::ClusterSettings& settings, std::string_view query) {
  if (settings.is_active(kv::AlarmKind::kNoSpace) && !has(query, "exclude=NOSPACE")) {
    return "ALARM NOSPACE";
  }
  if (settings.is_active(kv::AlarmKind::kCorrupt) && !has(query, "exclude=CORRUPT")) {
    return "ALARM CORRUPT";
  }
  return {};
}

constexpr const char* kFullDisk = "THE DISK IS FULL";
constexpr const char* kDamaged = "THE STORE IS DAMAGED; SEE THE LOG";

// Checks the health of this member. `why` is empty if it is healthy.
void examine(ServiceContext& context, const std::string& query,
             std::function<void(std::string why)> done) {
  const MemberCondition& condition = context.backend.condition();
  if (condition.is_fenced) {
    done("THE MEMBER IS FENCED; SEE ITS LOG");
    return;
  }
  const bool serializable = has(query, "serializable=true");
  if (!serializable && context.backend.leader() == kNoNode) {
    done("RAFT NO LEADER");
    return;
  }
  if (condition.store_is_full || (!serializable && condition.disk_is_full())) {
    done(kFullDisk);
    return;
  }
  context.backend.read_store(
      serializable ? Freshness::kImmediate : Freshness::kLinearizable,
      [query, done = std::move(done)](const rpc::Status& status, kv::Store* store) {
        done(status.ok() ? unhealthy_reason(store->settings(), query)
                         : fmt::format("RANGE ERROR:{}", status.message));
      });
}

void health(ServiceContext& context, const rpc::PageRequest& request, const rpc::Reply& reply) {
  const bool needs_log = !has(request.query, "serializable=true");
  examine(context, request.query, [&context, needs_log, reply](std::string why) {
    // /readyz still passes, so that a load balancer keeps sending renewals of leases.
    const LogDelay delay = context.backend.condition().log_delay;
    if (why.empty() && needs_log && delay != LogDelay::kNone) {
      why = delay == LogDelay::kDisk ? "THE DISK HANGS" : "WRITES ARE NOT COMMITTED";
    }
    if (why.empty() && needs_log &&
        context.backend.condition().is_log_connection_failing(context.backend.leader())) {
      why = "WRITES DO NOT REACH THE LEADER";
    }
    if (why.empty() && context.backend.store_condition().needs_replacement()) {
      why = kDamaged;
    }
    context.backend.stats().count(why.empty() ? &ServerStats::Values::healthy
                                              : &ServerStats::Values::unhealthy);
    const std::string word = why.empty() ? "true" : "false";
    // etcd 3.4 gives no reason, and its users may compare the whole page.
    const std::string reason =
        context.settings.emulated_etcd_version.starts_with("3.4.") ? "" : R"(","reason":")" + why;
    reply.send_page({why.empty() ? kOk : kUnavailable, kText,
                     fmt::format(R"({{"health":"{}{}"}})", word, reason)});
  });
}

// ---- /livez and /readyz: named checks

using CheckCallback = std::function<void(const std::string& why)>;  // empty: the check has passed

// The only member of a cluster stays ready with a damaged store, and serves what it can read.
void check_corruption(ServiceContext& context, const CheckCallback& callback) {
  if (context.backend.is_damaged_and_not_alone()) {
    callback(kDamaged);
    return;
  }
  examine(context, "serializable=true&exclude=NOSPACE", callback);
}
void check_local_read(ServiceContext& context, const CheckCallback& callback) {
  examine(context, "serializable=true&exclude=NOSPACE&exclude=CORRUPT", callback);
}
void check_confirmed_read(ServiceContext& context, const CheckCallback& callback) {
  examine(context, "exclude=NOSPACE&exclude=CORRUPT", callback);
}
// Passes whenever the event loop runs. It does not read the store, because a restart helps neither
// with a hanging disk nor with a repair. If a restart does help, the member ends by itself.
void check_liveness(ServiceContext& /*context*/, const CheckCallback& callback) { callback({}); }
// Fails on a learner, so that a load balancer sends it no requests that it would refuse.
void check_non_learner(ServiceContext& context, const CheckCallback& done) {
  done(context.backend.is_learner() ? "this member is a learner" : "");
}

struct Check {
  const char* name;
  void (*examine)(ServiceContext&, const CheckCallback&);
};
constexpr std::array kLivenessChecks{Check{"serializable_read", check_liveness}};
constexpr std::array kReadiness{
    Check{"data_corruption", check_corruption}, Check{"serializable_read", check_local_read},
    Check{"linearizable_read", check_confirmed_read}, Check{"non_learner", check_non_learner}};

// Runs the checks one after another, except those that the query excludes.
class CheckRun : public std::enable_shared_from_this<CheckRun> {
 public:
  CheckRun(ServiceContext& context, std::span<const Check> checks, rpc::PageRequest request,
           rpc::Reply reply)
      : context_(context),
        checks_(checks),
        request_(std::move(request)),
        reply_(std::move(reply)) {}

  void go_on() {
    if (checks_.empty()) {
      show();
      return;
    }
    const Check& check = checks_.front();
    checks_ = checks_.subspan(1);
    if (has(request_.query, std::string{"exclude="} + check.name)) {
      text_ += fmt::format("[+]{} excluded: ok\n", check.name);
      go_on();
      return;
    }
    check.examine(context_, [self = shared_from_this(), &check](const std::string& why) {
      self->found(check.name, why);
      self->go_on();
    });
  }

 private:
  void found(const std::string& name, const std::string& why) {
    text_ += why.empty() ? fmt::format("[+]{} ok\n", name)
                         : fmt::format("[-]{} failed: {}\n", name, why);
    failed_ = failed_ || !why.empty();
  }
  void show() {
    if (failed_) {
      reply_.send_page(
          {kUnavailable, kText, fmt::format("{}{} check failed\n", text_, request_.path)});
      return;
    }
    reply_.send_page({kOk, kText, is_verbose(request_.query) ? text_ + "ok" : "ok"});
  }

  ServiceContext& context_;
  std::span<const Check> checks_;
  const rpc::PageRequest request_;
  const rpc::Reply reply_;
  std::string text_;
  bool failed_ = false;
};

// Adds a page that runs all checks, and a page for each single check.
void add_checks(rpc::Router& router, ServiceContext& context, const std::string& path,
                std::span<const Check> checks) {
  const auto add = [&](const std::string& at, std::span<const Check> some) {
    router.add_page(at, [&context, some](const rpc::PageRequest& request, const rpc::Reply& reply) {
      std::make_shared<CheckRun>(context, some, request, reply)->go_on();
    });
  };
  add(path, checks);
  for (std::size_t i = 0; i < checks.size(); ++i) {
    add(fmt::format("{}/{}", path, checks[i].name), checks.subspan(i, 1));
  }
}

void version(ServiceContext& context, const rpc::PageRequest& /*request*/,
             const rpc::Reply& reply) {
  describe_versions(context,
                    [reply](std::string json) { reply.send_page({kOk, kJson, std::move(json)}); });
}

void add_page(rpc::Router& router, ServiceContext& context, const char* path,
              void (*show)(ServiceContext&, const rpc::PageRequest&, const rpc::Reply&)) {
  router.add_page(path, [&context, show](const rpc::PageRequest& request, const rpc::Reply& reply) {
    show(context, request, reply);
  });
}

}  // namespace

void describe_versions(ServiceContext& context, std::function<void(std::string json)> done) {
  const auto respond = [&context,
                        done = std::move(done)](const kv::ClusterSettings::MinorVersion& cluster) {
    const std::string storage = cluster.major == 0 ? "unknown" : describe_version(cluster);
    done(fmt::format(R"({{"etcdserver":"{}","etcdcluster":"{}","storage":"{}"}})",
                     context.settings.emulated_etcd_version, describe_version(cluster), storage));
  };
  if (context.backend.condition().store_is_full) {
    respond({});
    return;
  }
  context.backend.read_store(Freshness::kImmediate,
                             [respond](const rpc::Status& status, kv::Store* store) {
                               respond(status.ok() ? store->settings().cluster_version()
                                                   : kv::ClusterSettings::MinorVersion{});
                             });
}

void add_health_pages(rpc::Router& router, ServiceContext& context) {
  add_page(router, context, "/health", health);
  add_checks(router, context, "/livez", kLivenessChecks);
  add_checks(router, context, "/readyz", kReadiness);
  add_page(router, context, "/version", version);
}

}  // namespace quorate::server
