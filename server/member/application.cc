#include "server/member/application.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "server/cluster/member_id.h"
#include "server/cluster/membership_rules.h"
#include "server/member/membership_checks.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::server {

static void layout(auto& io, Is<Application> auto& v) {
  io("id", v.id);
  io("founding", v.founding);
  io("token_hash", v.token_hash);
  io("peer_urls", v.peer_urls);
}

namespace {

// Returns whether the sender of the report is an applicant, too.
bool is_from_applicant(const DiscoveryReport& report) { return report.cluster == ClusterId{}; }

// Returns whether a committed configuration contains the id. The leader appends the final
// configuration of a change of voters only when the joint one is committed.
bool has_admitted(const DiscoveryReport& report, NodeId id) {
  const Configuration& members = report.configuration;
  return members.contains(id) && (report.committed || (members.is_voter(id) && !members.joint()));
}

// Returns the configuration of this member in the cluster of a report. Requires: this cluster has a
// member at the advertised addresses.
ServerConfig as_member_of(const DiscoveryReport& report, const ServerConfig& planned) {
  ServerConfig config = planned;
  config.cluster = report.cluster;
  config.members = Members::of(report.configuration);
  config.self = find_member_at(config.members, planned.advertised)->id;
  return config;
}

bool has_place_for(const DiscoveryReport& report, const ServerConfig& planned) {
  return find_member_at(Members::of(report.configuration), planned.advertised) != nullptr;
}

// Checks that another founder holds no cluster, except one that this founding has created, and in
// which nothing has happened yet. `has_begun` is true if a founder has created this cluster.
Result<void> check_confirmation(const ServerConfig& founder, bool has_begun,
                                const DiscoveryAnswer& answer) {
  const std::string sender = env::describe(answer.address);
  if (!answer.report) {
    return invalid(fmt::format(
        "a cluster is founded only when all its members confirm that they hold no data, and {} "
        "has not confirmed this: {}",
        sender, answer.report.error().message));
  }
  const DiscoveryReport& report = *answer.report;
  if (is_from_applicant(report)) {
    const Application other = decode_application(report.data).value_or(Application{});
    if (!has_begun && other.founding != founder.cluster) {
      return invalid(
          fmt::format("{} holds no data either, but would not found the same cluster; give all "
                      "members the same --initial-cluster, --initial-cluster-token and "
                      "--initial-cluster-state",
                      sender));
    }
  } else if (report.cluster != founder.cluster ||
             std::ranges::count(report.known_nodes, founder.self) > 0) {
    return invalid(fmt::format("{} holds a cluster that has not elected a leader yet", sender));
  }
  return {};
}

// Requires: no report is from a cluster that has had an election.
Result<ServerConfig> decide_founding(const ServerConfig& planned,
                                     const std::vector<DiscoveryAnswer>& answers) {
  // A founding that has begun keeps its members, even if --initial-cluster has changed since then.
  const auto begun = std::ranges::find_if(answers, [&](const DiscoveryAnswer& answer) {
    return answer.report && has_place_for(*answer.report, planned);
  });
  const bool has_begun = begun != answers.end();
  const ServerConfig founder = has_begun ? as_member_of(*begun->report, planned) : planned;
  for (const env::Address& address : addresses_except(founder.self, founder.members)) {
    if (std::ranges::count(answers, address, &DiscoveryAnswer::address) == 0) {
      return invalid(fmt::format("{} has not been asked yet", env::describe(address)));
    }
  }
  for (const DiscoveryAnswer& answer : answers) {
    QUORATE_RETURN_IF_ERROR(check_confirmation(founder, has_begun, answer));
  }
  return founder;
}

}  // namespace

std::string encode(const Application& application) {
  std::string out;
  wire::append(out, application);
  return out;
}

std::optional<Application> decode_application(const std::string& data) {
  Application application;
  wire::Decoder in{std::string_view{data}, "application"};
  in("application", application);
  if (in.failed() || application.id == kNoNode) {
    return std::nullopt;
  }
  return application;
}

std::uint64_t token_hash_of(const ServeOptions& options) {
  return initial_member_id({}, options.initial_cluster_token).value();
}

Result<ServerConfig> decide_start(const ServerConfig& planned, NodeId id,
                                  const std::vector<DiscoveryAnswer>& answers) {
  bool cluster_exists = false;
  std::string refusal;
  for (const DiscoveryAnswer& answer : answers) {
    if (!answer.report || is_from_applicant(*answer.report)) {
      continue;
    }
    const DiscoveryReport& report = *answer.report;
    if (has_admitted(report, id) && has_place_for(report, planned)) {
      ServerConfig config = as_member_of(report, planned);
      config.self = id;
      config.joins = true;
      return config;
    }
    cluster_exists = cluster_exists || report.term != Term{};
    if (!report.data.empty()) {
      refusal = report.data;
    }
  }
  if (!refusal.empty()) {
    return invalid("the leader does not admit this member: " + refusal);
  }
  if (cluster_exists) {
    return invalid(
        "the cluster exists, so its leader must admit this member. If a majority of the members "
        "has lost its data, there is no leader, and an operator must restore the cluster");
  }
  if (planned.joins) {
    return invalid("no member reports a cluster, and --initial-cluster-state=existing founds none");
  }
  return decide_founding(planned, answers);
}

}  // namespace quorate::server
