#include "server/member/membership_checks.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/text.h"
#include "runtime/common/members.h"
#include "runtime/peers/known_peer_incarnations.h"
#include "server/cluster/cluster_backend.h"
#include "server/cluster/member_id.h"
#include "server/cluster/membership_rules.h"
#include "server/member/split_rules.h"

namespace quorate::server {
namespace {

constexpr Duration kRestartTimeout = std::chrono::seconds{1};
// After this time without a leader, this member queries the others.
constexpr Duration kLeaderlessBeforeQuery = std::chrono::seconds{3};

Result<std::vector<env::Address>> all_of(const std::vector<std::vector<std::string>>& members) {
  std::vector<env::Address> all;
  for (const auto& urls : members) {
    auto addresses = server::addresses_of(urls);
    if (!addresses) {
      return invalid(fmt::format("--initial-cluster: {}", addresses.error().message));
    }
    all.insert(all.end(), addresses->begin(), addresses->end());
  }
  return all;
}

// Returns the reply with the latest configuration, or an error if no member has replied.
Result<DiscoveryReport> latest(const std::vector<DiscoveryAnswer>& answers) {
  const DiscoveryReport* best = nullptr;
  std::string failures;
  for (const DiscoveryAnswer& answer : answers) {
    if (!answer.report) {
      failures +=
          fmt::format("; {}: {}", env::describe(answer.address), answer.report.error().message);
      continue;
    }
    const DiscoveryReport& report = answer.report.value();
    if (best != nullptr && best->cluster != report.cluster) {
      return invalid(fmt::format("--initial-cluster names members of different clusters: {} and {}",
                                 hex_of_number(best->cluster.value()),
                                 hex_of_number(report.cluster.value())));
    }
    best =
        best == nullptr || best->configuration_index < report.configuration_index ? &report : best;
  }
  if (best == nullptr) {
    return invalid(
        fmt::format("--initial-cluster-state=existing: no member of --initial-cluster has reported "
                    "who is in the cluster (cannot fetch cluster info from peer urls); check that "
                    "one of them is running{}",
                    failures));
  }
  return *best;
}

std::string text_of_members(const Members& members, bool with_tls) {
  std::string text;
  for (const Location& member : members.all()) {
    text += text.empty() ? "" : ", ";
    for (const std::string& url : urls_of(member, with_tls)) {
      text += (text.empty() || text.ends_with(' ') ? "" : "+") + url;
    }
  }
  return text;
}

// Finds the members that --initial-cluster names by their peer URLs, so that the log can name them.
void match_names(const ServeOptions& options, const Members& members, ServerConfig& config) {
  auto by_implied_id = std::exchange(config.initial_names, {});
  for (const auto& urls : config.others) {
    if (const Location* member = find_member_at(members, all_of({urls}).value_or({}))) {
      config.initial_names[member->id] =
          by_implied_id[initial_member_id(urls, options.initial_cluster_token)];
    }
  }
}

// Returns the addresses for compare_clusters(). There are none if this member is alone on purpose,
// as after a restore, because its flags may still name stale hosts.
std::vector<env::Address> addresses_to_compare(const ServerConfig& config, env::Files& files) {
  if (SplitMarkers{files, config.node_directory}.is_overruled(config.self)) {
    return {};
  }
  return named_others(config);
}

// Returns whether the latest configuration lacks this member, and a majority of the voters in this
// configuration report it as committed. Then no later configuration can have been committed.
bool latest_lacks_member(NodeId self, ClusterId cluster,
                         const std::vector<DiscoveryAnswer>& answers) {
  const auto found = latest(answers);
  if (!found || found->cluster != cluster || found->configuration.contains(self)) {
    return false;
  }
  const auto agrees = [&](NodeId voter) {
    return std::ranges::any_of(answers, [&](const DiscoveryAnswer& answer) {
      return answer.report && answer.report.value().sender == voter &&
             answer.report.value().committed &&
             answer.report.value().configuration_index == found->configuration_index;
    });
  };
  const std::vector<NodeId>& voters = found->configuration.voters;
  return static_cast<std::size_t>(std::ranges::count_if(voters, agrees)) > voters.size() / 2;
}

// Keeps only the reports of incarnations that this member knows from its own configuration. A
// cluster that was founded or restored again has the same ids, and its configurations say nothing
// about this member. Its later members have new ids, which become known as soon as they connect.
void drop_reports_of_strangers(std::vector<DiscoveryAnswer>& answers, const Configuration& own,
                               const ServerConfig& config, env::Files& files) {
  const auto known = KnownPeers::load(files, env::join(config.node_directory, kKnownPeersFile))
                         .value_or(KnownPeers{});
  std::erase_if(answers, [&](const DiscoveryAnswer& answer) {
    return answer.report && !(own.contains(answer.report->sender) &&
                              known.knows(answer.report->sender, answer.report->incarnation));
  });
}

}  // namespace

std::vector<env::Address> named_others(const ServerConfig& config) {
  const auto others = all_of(config.others);
  std::vector<env::Address> addresses = others ? others.value() : std::vector<env::Address>{};
  for (const Location& member : config.members.all()) {
    addresses.push_back(member.address);
  }
  std::erase_if(addresses, [&](const env::Address& at) {
    return std::ranges::find(config.advertised, at) != config.advertised.end();
  });
  return addresses;
}

std::vector<env::Address> addresses_except(NodeId self, const Members& members) {
  std::vector<env::Address> addresses;
  for (const Location& member : members.all()) {
    if (member.id != self) {
      addresses.push_back(member.address);
    }
  }
  return addresses;
}

Result<void> identify(const ServeOptions& options, ServerConfig& config,
                      const std::vector<DiscoveryAnswer>& answers) {
  const auto report = latest(answers);
  QUORATE_RETURN_IF_ERROR(report);
  const auto members = Members::decode(report->configuration.context);
  QUORATE_RETURN_IF_ERROR(members);
  const auto& all = members->all();
  const Location* const self = find_member_at(*members, config.advertised);
  const std::string member_list =
      fmt::format("; its members are at {}", text_of_members(*members, config.peer_tls != nullptr));
  if (self == nullptr) {
    return invalid(
        fmt::format("--initial-advertise-peer-urls: the cluster has no member with these peer URLs "
                    "(error validating peerURLs: unmatched member); add it first (etcdctl member "
                    "add {} --peer-urls=...){}",
                    options.name, member_list));
  }
  if (all.size() != config.others.size() + 1) {
    return invalid(
        fmt::format("--initial-cluster names {} members, and the cluster has {} (error validating "
                    "peerURLs: member count is unequal){}",
                    config.others.size() + 1, all.size(), member_list));
  }
  const bool is_known = std::ranges::any_of(answers, [&](const DiscoveryAnswer& answer) {
    return answer.report && std::ranges::count(answer.report.value().known_nodes, self->id) > 0;
  });
  if (is_known) {
    return invalid(fmt::format(
        "--data-dir: member {} has taken part already, with another data directory. If that "
        "directory is lost, remove the member and add it again (etcdctl member remove, member add)",
        hex_of_number(self->id.value())));
  }
  match_names(options, *members, config);
  config.self = self->id;
  config.cluster = report->cluster;
  config.members = *members;
  return {};
}

Result<void> compare_clusters(const ServeOptions& options, const ServerConfig& config,
                              const std::vector<DiscoveryAnswer>& answers) {
  const DiscoveryAnswer* foreign = nullptr;
  std::size_t foreign_count = 0;
  for (const DiscoveryAnswer& answer : answers) {
    if (answer.report && answer.report.value().cluster == config.cluster) {
      return {};
    }
    // An applicant has no cluster yet. A lone founder stops when this member calls it.
    if (answer.report && answer.report->cluster != ClusterId{} &&
        !is_lone_founder(answer.report->configuration, answer.report->configuration_index)) {
      foreign = &answer;
      ++foreign_count;
    }
  }
  if (2 * foreign_count > answers.size()) {
    return invalid(fmt::format(
        "--data-dir: {} holds a member of cluster {}, and {} of "
        "--initial-cluster is of cluster {}; give another --data-dir, "
        "or name the members of the directory's own cluster",
        options.data_dir, hex_of_number(config.cluster.value()), env::describe(foreign->address),
        hex_of_number(foreign->report.value().cluster.value())));
  }
  return {};
}

Result<void> refuse_second_bootstrap(const ServerConfig& config,
                                     const std::vector<DiscoveryAnswer>& answers) {
  for (const DiscoveryAnswer& answer : answers) {
    if (answer.report && answer.report.value().cluster != config.cluster) {
      return invalid(fmt::format(
          "--initial-cluster-state=new: {} of --initial-cluster is of cluster {} already, which "
          "began with other members or with another --initial-cluster-token. To join that cluster, "
          "add this member (etcdctl member add), and start it with "
          "--initial-cluster-state=existing. If it was a member before and has lost its data "
          "directory, remove it first (etcdctl member remove). If the other member is a leftover, "
          "delete its data directory",
          env::describe(answer.address), hex_of_number(answer.report.value().cluster.value())));
    }
  }
  const DiscoveryAnswer* const knowing =
      find_answer_that_knows(config.self, config.cluster, answers);
  if (knowing != nullptr) {
    return invalid(fmt::format(
        "--initial-cluster-state=new: member {} has already been bootstrapped, as {} reports, but "
        "its data directory is missing. Remove the member and add it again (etcdctl member remove, "
        "member add), then start it with --initial-cluster-state=existing",
        hex_of_number(config.self.value()), env::describe(knowing->address)));
  }
  return {};
}

bool proves_removal(const std::vector<DiscoveryAnswer>& answers, const ServerConfig& config,
                    const Status& status) {
  if (!status.configuration.contains(config.self)) {
    return latest_lacks_member(config.self, config.cluster, answers);
  }
  return std::ranges::any_of(answers, [&](const DiscoveryAnswer& answer) {
    return answer.report && answer.report.value().cluster == config.cluster &&
           answer.report.value().committed &&
           answer.report.value().configuration_index > status.at.configuration_index &&
           !answer.report.value().configuration.contains(config.self) &&
           !excludes(answer.report.value(), config.self);
  });
}

// ---- MembershipChecks

void MembershipChecks::query(const std::vector<env::Address>& addresses, GroupId group,
                             Duration timeout, const OnAnswers& done) {
  QUORATE_ASSERT(running_query_ == nullptr);
  const auto on_answers = [this, done](const std::vector<DiscoveryAnswer>& answers) {
    actor_.run([this, done, answers] {
      running_query_.reset();
      done(answers);
    });
  };
  running_query_ = std::make_unique<Discovery>(env_, addresses, group, timeout, layer_, on_answers);
}

// A first start waits long for hosts that cannot be reached, but not for hosts that refuse the
// connection. A restart ignores members that do not reply within a second.
void MembershipChecks::check_start(const std::function<void(const Result<ServerConfig>&)>& done) {
  const auto evaluate = [this, done](const std::vector<DiscoveryAnswer>& answers) {
    ServerConfig config = config_;
    Result<void> may_start;
    if (!config.is_first_start) {
      may_start = compare_clusters(options_, config, answers);
    } else if (config.joins) {
      may_start = identify(options_, config, answers);
    } else {
      may_start = refuse_second_bootstrap(config, answers);
    }
    done(may_start.transform([&config] { return config; }));
  };
  if (!config_.is_first_start) {
    query(addresses_to_compare(config_, env_.files()), kStoreGroup, kRestartTimeout, evaluate);
  } else if (!config_.joins) {
    query(addresses_except(config_.self, config_.members), GroupId{}, kDiscoveryTimeout, evaluate);
  } else if (const auto others = all_of(config_.others)) {
    query(*others, kStoreGroup, kDiscoveryTimeout, evaluate);
  } else {
    done(others.error());
  }
}

// Also queries the others if this member's own configuration has not contained it for a while. It
// may have been removed before it learned that it was added.
void MembershipChecks::check_membership(
    const Status& status, bool has_leader,
    const std::function<void(const Result<Membership>&)>& done) {
  const Configuration& known = status.configuration;
  if (has_leader && known.contains(config_.self)) {
    leaderless_since_ = kNever;
    return;
  }
  const Instant now = env_.now();
  leaderless_since_ = std::min(leaderless_since_, now);
  if (running_query_ || now - leaderless_since_ < kLeaderlessBeforeQuery) {
    return;
  }
  leaderless_since_ = now;
  const auto addresses = known.voters.empty() ? named_others(config_)
                                              : addresses_except(config_.self, Members::of(known));
  query(addresses, kStoreGroup, kBackgroundQueryTimeout, [this, status, done](auto answers) {
    if (status.configuration.contains(config_.self)) {
      drop_reports_of_strangers(answers, status.configuration, config_, env_.files());
    }
    if (proves_removal(answers, config_, status)) {
      done(Membership::kRemoved);
    } else {
      check_cluster_again(done);
    }
  });
}

// Repeats the check of a restart, because the other members may have started later. All of them
// must reply, because a member that does not reply may belong to the same cluster as this one.
void MembershipChecks::check_cluster_again(
    const std::function<void(const Result<Membership>&)>& done) {
  const auto addresses = addresses_to_compare(config_, env_.files());
  query(addresses, kStoreGroup, kBackgroundQueryTimeout, [this, done](const auto& answers) {
    const auto has_replied = [](const DiscoveryAnswer& each) { return each.report.has_value(); };
    const Result<void> belongs = compare_clusters(options_, config_, answers);
    if (!belongs && std::ranges::all_of(answers, has_replied)) {
      done(belongs.error());
    } else {
      done(Membership::kUnchanged);
    }
  });
}

}  // namespace quorate::server
