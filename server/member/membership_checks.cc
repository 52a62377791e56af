#include "server/member/membership_checks.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "env/tls/stream.h"
#include "runtime/members.h"
#include "server/backend/cluster_backend.h"
#include "server/backend/membership_rules.h"

namespace quorate::server {
namespace {

constexpr Duration kQueryTimeout = std::chrono::seconds{1};

Result<std::vector<env::Address>> all_of(const std::vector<std::vector<std::string>>& members) {
  std::vector<env::Address> all;
  for (const auto& urls : members) {
    auto addresses = server::addresses_of(urls);
    if (!addresses) {
      return invalid("--initial-cluster: " + addresses.error().message);
    }
    all.insert(all.end(), addresses.value().begin(), addresses.value().end());
  }
  return all;
}

// Returns the reply with the latest configuration, or an error if no member has replied.
Result<DiscoveryReport> latest(const std::vector<DiscoveryAnswer>& answers) {
  const DiscoveryReport* best = nullptr;
  std::string failures;
  for (const DiscoveryAnswer& answer : answers) {
    if (!answer.report) {
      failures += "; " + env::describe(answer.asked) + ": " + answer.report.error().message;
      continue;
    }
    const DiscoveryReport& report = answer.report.value();
    if (best != nullptr && best->cluster != report.cluster) {
      return invalid("--initial-cluster names members of different clusters: " +
                     hex_of_number(best->cluster.value()) + " and " +
                     hex_of_number(report.cluster.value()));
    }
    best =
        best == nullptr || best->configuration_index < report.configuration_index ? &report : best;
  }
  if (best == nullptr) {
    return invalid(
        "--initial-cluster-state=existing: no member of --initial-cluster has reported who is in "
        "the cluster (cannot fetch cluster info from peer urls); check that one of them is "
        "running" +
        failures);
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

bool is_found_at(const Location& member, std::vector<env::Address> addresses) {
  std::vector<env::Address> known = member.others;
  known.push_back(member.address);
  std::ranges::sort(known, {}, [](const env::Address& each) { return env::describe(each); });
  std::ranges::sort(addresses, {}, [](const env::Address& each) { return env::describe(each); });
  return known == addresses;
}

// Returns the addresses of the other members in --initial-cluster.
std::vector<env::Address> named_others(const ServerConfig& config) {
  const auto others = all_of(config.others);
  std::vector<env::Address> whom = others ? others.value() : std::vector<env::Address>{};
  for (const Location& member : config.members.all()) {
    whom.push_back(member.address);
  }
  std::erase_if(whom, [&](const env::Address& at) {
    return std::ranges::find(config.advertised, at) != config.advertised.end();
  });
  return whom;
}

std::vector<DiscoveryAnswer> query_named_members(const ServerConfig& config, env::Env& env) {
  const auto whom = named_others(config);
  return whom.empty()
             ? std::vector<DiscoveryAnswer>{}
             : request_reports(env, whom, {}, kQueryTimeout,
                               tls::layer_of(config.peer_tls, config.peers_permit_plain_text));
}

// Returns whether the latest configuration lacks this member, and a majority of the voters in this
// configuration report it as committed. Then no later configuration can have been committed.
bool latest_lacks_member(NodeId self, ClusterId cluster,
                         const std::vector<DiscoveryAnswer>& answers) {
  const auto found = latest(answers);
  if (!found || found.value().cluster != cluster || found.value().configuration.contains(self)) {
    return false;
  }
  const auto agrees = [&](NodeId voter) {
    return std::ranges::any_of(answers, [&](const DiscoveryAnswer& answer) {
      return answer.report && answer.report.value().sender == voter &&
             answer.report.value().committed &&
             answer.report.value().configuration_index == found.value().configuration_index;
    });
  };
  const std::vector<NodeId>& voters = found.value().configuration.voters;
  return static_cast<std::size_t>(std::ranges::count_if(voters, agrees)) > voters.size() / 2;
}

}  // namespace

Result<void> identify(const ServeOptions& options, ServerConfig& config,
                      const std::vector<DiscoveryAnswer>& answers) {
  const auto report = latest(answers);
  if (!report) {
    return report.error();
  }
  const auto members = Members::decode(report.value().configuration.context);
  if (!members) {
    return members.error();
  }
  const auto& all = members.value().all();
  const auto self = std::ranges::find_if(
      all, [&](const Location& member) { return is_found_at(member, config.advertised); });
  const std::string there_are =
      "; its members are at " + text_of_members(members.value(), config.peer_tls != nullptr);
  if (self == all.end()) {
    return invalid(
        "--initial-advertise-peer-urls: the cluster has no member with these peer URLs (error "
        "validating peerURLs: unmatched member); add it first (etcdctl member add " +
        options.name + " --peer-urls=...)" + there_are);
  }
  if (all.size() != config.others.size() + 1) {
    return invalid("--initial-cluster names " + std::to_string(config.others.size() + 1) +
                   " members, and the cluster has " + std::to_string(all.size()) +
                   " (error validating peerURLs: member count is unequal)" + there_are);
  }
  const bool was_met = std::ranges::any_of(answers, [&](const DiscoveryAnswer& answer) {
    return answer.report && std::ranges::count(answer.report.value().known_nodes, self->id) > 0;
  });
  if (was_met) {
    return invalid(
        "--data-dir: member " + hex_of_number(self->id.value()) +
        " has taken part already, with another data directory. If that directory is lost, remove "
        "the member and add it again (etcdctl member remove, member add)");
  }
  config.self = self->id;
  config.cluster = report.value().cluster;
  config.members = members.value();
  return {};
}

Result<void> find_identity(const ServeOptions& options, ServerConfig& config, env::Env& env) {
  const auto whom = all_of(config.others);
  if (!whom) {
    return whom.error();
  }
  return identify(options, config,
                  request_reports(env, whom.value(), kStoreGroup, kDiscoveryTimeout,
                                  tls::layer_of(config.peer_tls, config.peers_permit_plain_text)));
}

Result<void> check_cluster(const ServeOptions& options, const ServerConfig& config, env::Env& env) {
  return compare_clusters(options, config, query_named_members(config, env));
}

Result<void> check_cluster_at_runtime(const ServeOptions& options, const ServerConfig& config,
                                      env::Env& env) {
  const auto answers = query_named_members(config, env);
  const bool all = std::ranges::all_of(answers, [](const auto& each) { return each.report.ok(); });
  return all ? compare_clusters(options, config, answers) : Result<void>{};
}

Result<void> compare_clusters(const ServeOptions& options, const ServerConfig& config,
                              const std::vector<DiscoveryAnswer>& answers) {
  const DiscoveryAnswer* stranger = nullptr;
  for (const DiscoveryAnswer& answer : answers) {
    if (answer.report && answer.report.value().cluster == config.cluster) {
      return {};
    }
    stranger = answer.report ? &answer : stranger;
  }
  return stranger == nullptr
             ? Result<void>{}
             : invalid("--data-dir: " + options.data_dir + " holds a member of cluster " +
                       hex_of_number(config.cluster.value()) + ", and " +
                       env::describe(stranger->asked) + " of --initial-cluster is of cluster " +
                       hex_of_number(stranger->report.value().cluster.value()) +
                       "; give another --data-dir, or name the members of the directory's own "
                       "cluster");
}

Result<void> refuse_second_bootstrap(ServerConfig& config, env::Env& env) {
  std::vector<env::Address> whom;
  for (const Location& member : config.members.all()) {
    if (member.id != config.self) {
      whom.push_back(member.address);
    }
  }
  if (whom.empty()) {
    return {};
  }
  const auto answers =
      request_reports(env, whom, GroupId{}, kDiscoveryTimeout,
                      tls::layer_of(config.peer_tls, config.peers_permit_plain_text));
  for (const DiscoveryAnswer& answer : answers) {
    if (answer.report && answer.report.value().cluster != config.cluster) {
      return invalid(
          "--initial-cluster-state=new: " + env::describe(answer.asked) +
          " of --initial-cluster is of cluster " +
          hex_of_number(answer.report.value().cluster.value()) +
          " already, which began with other members or with another --initial-cluster-token. To "
          "join that cluster, add this member (etcdctl member add), and start it with "
          "--initial-cluster-state=existing. If it was a member before and has lost its data "
          "directory, remove it first (etcdctl member remove). If the other member is a leftover, "
          "delete its data directory");
    }
  }
  const DiscoveryAnswer* const witness =
      find_answer_that_knows(config.self, config.cluster, answers);
  if (witness != nullptr) {
    return invalid(
        "--initial-cluster-state=new: member " + hex_of_number(config.self.value()) +
        " has already been bootstrapped, as " + env::describe(witness->asked) +
        " reports, but its data directory is missing. Remove the member and add it again "
        "(etcdctl member remove, member add), then start it with "
        "--initial-cluster-state=existing");
  }
  return {};
}

std::vector<DiscoveryAnswer> query_members(const Configuration& known, const ServerConfig& config,
                                           env::Env& env) {
  const auto members = Members::decode(known.context);
  std::vector<env::Address> whom;
  for (const Location& member : members ? members.value().all() : std::vector<Location>{}) {
    if (member.id != config.self) {
      whom.push_back(member.address);
    }
  }
  return request_reports(env, known.voters.empty() ? named_others(config) : whom, kStoreGroup,
                         kQueryTimeout,
                         tls::layer_of(config.peer_tls, config.peers_permit_plain_text));
}

bool proves_removal(const std::vector<DiscoveryAnswer>& answers, const ServerConfig& config,
                    const Status& standing) {
  if (!standing.configuration.contains(config.self)) {
    return latest_lacks_member(config.self, config.cluster, answers);
  }
  return std::ranges::any_of(answers, [&](const DiscoveryAnswer& answer) {
    return answer.report && answer.report.value().cluster == config.cluster &&
           answer.report.value().committed &&
           answer.report.value().configuration_index > standing.at.configuration_index &&
           !answer.report.value().configuration.contains(config.self);
  });
}

}  // namespace quorate::server
