#include "server/member/start_rules.h"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/assert.h"
#include "runtime/common/members.h"
#include "server/cluster/backend.h"
#include "server/cluster/membership_rules.h"
#include "server/member/application.h"

namespace quorate::server {
namespace {

using Action = Decision::Action;
using Addresses = std::vector<env::Address>;
using Answers = std::vector<DiscoveryAnswer>;

// A restart waits only this long for reports. A member that answers later is asked again.
constexpr Duration kRestartTimeout = std::chrono::seconds{1};
// A query needs several round trips, which can take seconds on slow links. --force-new-cluster
// treats a member as lost if it does not answer within this time.
constexpr Duration kQueryTimeout = std::chrono::seconds{5};
// Twice the longest time between two attempts to connect (TransportOptions::max_retry_delay).
constexpr Duration kWaitForCallers = std::chrono::seconds{2};

Decision stop(std::string reason) { return {Action::kStop, std::move(reason)}; }
Decision wait(std::string reason) { return {Action::kWait, std::move(reason)}; }

// ---- Addresses

void add_new(Addresses& addresses, const Addresses& more) {
  for (const env::Address& address : more) {
    if (!std::ranges::contains(addresses, address)) {
      addresses.push_back(address);
    }
  }
}

// Returns the first address of each member except `self`.
Addresses addresses_except(NodeId self, const Members& members) {
  Addresses addresses;
  for (const Location& member : members.all()) {
    if (member.id != self) {
      addresses.push_back(member.address);
    }
  }
  return addresses;
}

// Returns all addresses of the other members in the log's configuration.
Addresses configured_others(const ServerConfig& config, const LocalState& local) {
  const Members members = Members::of(local.configuration);
  Addresses addresses;
  for (const Location& member : members.all()) {
    if (member.id != config.self) {
      addresses.push_back(member.address);
      add_new(addresses, member.others);
    }
  }
  return addresses;
}

// Returns the addresses of the other members in --initial-cluster.
Addresses named_others(const ServerConfig& config) {
  Addresses addresses = addresses_except(kNoNode, config.members);
  for (const auto& [name, more] : config.others) {
    add_new(addresses, more);
  }
  std::erase_if(addresses, [&](const env::Address& at) {
    return std::ranges::contains(config.advertised, at);
  });
  return addresses;
}

// Returns the addresses at which other clusters show that this member's directory is a leftover.
// The flags may be stale, so they count only if the log names no other member, and if this member
// is not alone on purpose. Learners do not count, because `member add` may have had a wrong URL.
Addresses addresses_to_compare(const ServerConfig& config, const LocalState& local) {
  Members members = Members::of(local.configuration);
  members.remove(config.self);
  if (!members.all().empty()) {
    for (const NodeId learner : local.configuration.learners) {
      members.remove(learner);
    }
    return addresses_except(config.self, members);
  }
  if (local.markers.contains(marker::kRestoredAlone) ||
      local.markers.contains(marker::overruled(config.self))) {
    return {};
  }
  return named_others(config);
}

// Returns whether this server seems to run elsewhere than the member in its log. It is then a copy,
// or has moved, or has a stale flag.
bool has_other_peer_urls(const ServerConfig& config, const LocalState& local) {
  const Members members = Members::of(local.configuration);
  const Location* const own = members.find(config.self);
  const auto is_logged = [own](const env::Address& at) { return own->is_at(at); };
  return own != nullptr && std::ranges::none_of(config.listen_peers, is_logged) &&
         std::ranges::none_of(config.advertised, is_logged);
}

// ---- What a report proves

bool is_from_applicant(const DiscoveryReport& report) { return report.cluster == ClusterId{}; }

bool is_from_trusted_member(const ServerConfig& config, const LocalState& local,
                            const DiscoveryAnswer& answer) {
  return answer.report && answer.report->cluster == config.cluster &&
         local.configuration.contains(answer.report->sender) &&
         local.known_peers.knows(answer.report->sender, answer.report->incarnation);
}

// Returns whether a member with this configuration has founded its cluster alone, and has never
// changed the members. The configuration of a restored or forced member has an index above 0.
bool is_lone_founder(const Configuration& configuration, Index configuration_index) {
  return configuration_index == Index{} && configuration.voters.size() == 1;
}

// Returns whether the sender, or the member that it descends from, was forced to continue without
// `member`. A crash can interrupt the forcing before the change of the configuration.
bool excludes(const DiscoveryReport& report, NodeId member) {
  return std::ranges::contains(report.excluded_nodes, member) &&
         !report.configuration.contains(member);
}

// Returns whether a committed configuration contains the id. The leader appends the final
// configuration of a change of voters only when the joint one is committed.
bool has_admitted(const DiscoveryReport& report, NodeId id) {
  const Configuration& members = report.configuration;
  return members.contains(id) && (report.committed || (members.is_voter(id) && !members.joint()));
}

bool has_place_for(const DiscoveryReport& report, const ServerConfig& config) {
  return find_member_at(Members::of(report.configuration), config.advertised) != nullptr;
}

// Returns the report with the latest configuration of this cluster, or null.
const DiscoveryReport* latest_report(ClusterId cluster, const Answers& answers) {
  const DiscoveryReport* latest = nullptr;
  for (const DiscoveryAnswer& answer : answers) {
    if (answer.report && answer.report->cluster == cluster &&
        (latest == nullptr || latest->configuration_index < answer.report->configuration_index)) {
      latest = &*answer.report;
    }
  }
  return latest;
}

// An exclusion is no removal, because an operator can overrule it.
//
// A member that joins may not know the configuration that added it, and the members that answer may
// not know it either. But if a majority of the voters reports the same latest configuration as
// committed, no later one can have been committed.
bool proves_removal(const ServerConfig& config, const LocalState& local, const Answers& answers) {
  if (local.configuration.contains(config.self)) {
    return std::ranges::any_of(answers, [&](const DiscoveryAnswer& answer) {
      return is_from_trusted_member(config, local, answer) && answer.report->committed &&
             answer.report->configuration_index > local.configuration_index &&
             !answer.report->configuration.contains(config.self) &&
             !excludes(*answer.report, config.self);
    });
  }
  const DiscoveryReport* const latest = latest_report(config.cluster, answers);
  if (latest == nullptr || latest->configuration.contains(config.self)) {
    return false;
  }
  const auto agrees = [&](NodeId voter) {
    return std::ranges::any_of(answers, [&](const DiscoveryAnswer& answer) {
      return answer.report && answer.report->cluster == config.cluster &&
             answer.report->sender == voter && answer.report->committed &&
             answer.report->configuration_index == latest->configuration_index;
    });
  };
  const std::vector<NodeId>& voters = latest->configuration.voters;
  return 2 * std::ranges::count_if(voters, agrees) > std::ssize(voters);
}

// ---- An empty data directory

// Returns the configuration of this member in the cluster of a report.
ServerConfig as_member_of(const DiscoveryReport& report, const ServerConfig& planned) {
  QUORATE_ASSERT(has_place_for(report, planned));
  ServerConfig config = planned;
  config.cluster = report.cluster;
  config.members = Members::of(report.configuration);
  config.self = find_member_at(config.members, planned.advertised)->id;
  return config;
}

// A member that the others know has lost its disk, and must not vote again (rule 13).
Decision decide_new(const ServerConfig& config, const Answers& answers) {
  for (const DiscoveryAnswer& answer : answers) {
    if (answer.report && answer.report->cluster != config.cluster) {
      return stop(fmt::format(
          "--initial-cluster-state=new: {} of --initial-cluster already belongs to cluster {:x}, "
          "which was bootstrapped with different members or a different --initial-cluster-token. "
          "That member may have the only copy of its data. To join its cluster, add this member "
          "(etcdctl member add), and start it with --initial-cluster-state=existing. If it was a "
          "member before, remove it first (etcdctl member remove). To bootstrap a new cluster "
          "instead, give the other member a new --data-dir",
          env::describe(answer.address), answer.report->cluster.value()));
    }
  }
  if (const auto* knowing = find_answer_that_knows(config.self, config.cluster, answers)) {
    return stop(fmt::format(
        "--initial-cluster-state=new: member {:x} has already been bootstrapped, as {} reports, "
        "but its data directory is missing. Check that its volume is mounted. If it is lost, "
        "remove the member and add it again (etcdctl member remove, member add), then start it "
        "with --initial-cluster-state=existing",
        config.self.value(), env::describe(knowing->address)));
  }
  return {Action::kFound, {}, config};
}

// Returns the report with the latest configuration, if all answers are from one cluster.
Result<DiscoveryReport> cluster_to_join(const Answers& answers) {
  std::set<std::uint64_t> clusters;
  std::string failures;
  for (const DiscoveryAnswer& answer : answers) {
    if (answer.report) {
      clusters.insert(answer.report->cluster.value());
    } else {
      failures +=
          fmt::format("; {}: {}", env::describe(answer.address), answer.report.error().message);
    }
  }
  if (clusters.empty()) {
    return invalid(
        "--initial-cluster-state=existing: no member of --initial-cluster has reported who is in "
        "the cluster (cannot fetch cluster info from peer urls); check that one of them is "
        "running" +
        failures);
  }
  if (clusters.size() > 1) {
    return invalid(fmt::format("--initial-cluster names members of different clusters: {:x}",
                               fmt::join(clusters, " and ")));
  }
  return *latest_report(ClusterId{*clusters.begin()}, answers);
}

// An operator has added this member, so the others can identify it by its peer URLs.
Decision decide_existing(const ServeOptions& flags, const ServerConfig& planned,
                         const Answers& answers) {
  const auto report = cluster_to_join(answers);
  if (!report) {
    return stop(report.error().message);
  }
  const Members members = Members::of(report->configuration);
  std::vector<std::string> urls;
  for (const Location& member : members.all()) {
    urls.push_back(fmt::to_string(fmt::join(urls_of(member, planned.peer_tls != nullptr), "+")));
  }
  if (!has_place_for(*report, planned)) {
    return stop(fmt::format(
        "--initial-advertise-peer-urls: the cluster has no member with these peer URLs (error "
        "validating peerURLs: unmatched member); add it first (etcdctl member add {} "
        "--peer-urls=...); its members are at {}",
        flags.name, fmt::join(urls, ", ")));
  }
  if (urls.size() != planned.others.size() + 1) {
    return stop(
        fmt::format("--initial-cluster names {} members, and the cluster has {} (error validating "
                    "peerURLs: member count is unequal); its members are at {}",
                    planned.others.size() + 1, urls.size(), fmt::join(urls, ", ")));
  }
  ServerConfig config = as_member_of(*report, planned);
  if (find_answer_that_knows(config.self, config.cluster, answers) != nullptr) {
    return stop(
        fmt::format("--data-dir: member {:x} has already run with another data directory. Check "
                    "that its volume is mounted. If it is lost, remove the member and add it again "
                    "(etcdctl member remove, member add)",
                    config.self.value()));
  }
  config.initial_names.clear();
  for (const auto& [name, addresses] : planned.others) {
    if (const Location* member = find_member_at(members, addresses)) {
      config.initial_names[member->id] = name;
    }
  }
  return {Action::kJoin, {}, std::move(config)};
}

// Checks that another founder holds no cluster, except one that this founding has created, and in
// which nothing has happened yet. `has_begun` is true if a founder has created this cluster.
Result<void> check_confirmation(const ServerConfig& founder, bool has_begun,
                                const DiscoveryAnswer& answer) {
  const std::string sender = env::describe(answer.address);
  if (!answer.report) {
    return invalid(
        fmt::format("a cluster is bootstrapped only when all its members confirm that they hold no "
                    "data, and {} has not confirmed this: {}",
                    sender, answer.report.error().message));
  }
  const DiscoveryReport& report = *answer.report;
  if (is_from_applicant(report)) {
    const Application other = decode_application(report.data).value_or(Application{});
    if (!has_begun && other.founding != founder.cluster) {
      return invalid(fmt::format(
          "{} holds no data either, but would bootstrap a different cluster; give all members the "
          "same --initial-cluster, --initial-cluster-token and --initial-cluster-state",
          sender));
    }
  } else if (report.cluster != founder.cluster ||
             std::ranges::contains(report.known_nodes, founder.self)) {
    return invalid(fmt::format("{} holds a cluster that has not elected a leader yet", sender));
  }
  return {};
}

// Requires: no report is from a cluster that has had an election.
Decision decide_founding(const ServerConfig& planned, const Answers& answers) {
  // A founding that has begun keeps its members, even if --initial-cluster has changed since then.
  const auto begun = std::ranges::find_if(answers, [&](const DiscoveryAnswer& answer) {
    return answer.report && has_place_for(*answer.report, planned);
  });
  const bool has_begun = begun != answers.end();
  const ServerConfig founder = has_begun ? as_member_of(*begun->report, planned) : planned;
  for (const env::Address& address : addresses_except(founder.self, founder.members)) {
    if (!std::ranges::contains(answers, address, &DiscoveryAnswer::address)) {
      return wait(fmt::format("{} has not been asked yet", env::describe(address)));
    }
  }
  for (const DiscoveryAnswer& answer : answers) {
    if (const auto confirmed = check_confirmation(founder, has_begun, answer); !confirmed) {
      return wait(confirmed.error().message);
    }
  }
  return {Action::kFound, {}, founder};
}

Decision decide_application(const ServerConfig& planned, NodeId id, const Answers& answers) {
  QUORATE_ASSERT(id != kNoNode);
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
      return {Action::kJoin, {}, std::move(config)};
    }
    cluster_exists = cluster_exists || report.term != Term{};
    if (!report.data.empty()) {
      refusal = report.data;
    }
  }
  if (!refusal.empty()) {
    return wait("the leader does not admit this member: " + refusal);
  }
  if (cluster_exists) {
    return wait(
        "the cluster exists, so its leader must admit this member. If a majority of the members "
        "has lost its data, there is no leader, and an operator must restore the cluster");
  }
  if (planned.joins) {
    return wait(
        "no member reports a cluster, and --initial-cluster-state=existing doesn't bootstrap one");
  }
  return decide_founding(planned, answers);
}

// ---- --force-new-cluster

// Returns why the flag is not needed or not safe, or an empty text. Counts addresses instead of
// ids, because the cluster may have replaced members in the meantime. The members of a cluster that
// was founded again count too, because they would go on serving beside this member.
std::string find_refusal(const ServerConfig& config, const LocalState& local,
                         const Answers& answers) {
  const Configuration& own = local.configuration;
  const Members members = Members::of(own);
  std::set<NodeId> running{config.self};
  std::vector<std::string> addresses;
  for (const DiscoveryAnswer& answer : answers) {
    if (!answer.report || answer.report->cluster != config.cluster) {
      continue;
    }
    if (excludes(*answer.report, config.self)) {
      return fmt::format("the member at {} already continues without this one",
                         env::describe(answer.address));
    }
    for (const Location& member : members.all()) {
      if (own.is_voter(member.id) && member.is_at(answer.address) &&
          running.insert(member.id).second) {
        addresses.push_back(env::describe(answer.address));
      }
    }
  }
  const auto is_majority_of = [&](const std::vector<NodeId>& voters) {
    const auto count = std::ranges::count_if(voters, [&](auto id) { return running.contains(id); });
    return 2 * count > std::ssize(voters);
  };
  if (!addresses.empty() && is_majority_of(own.voters) &&
      (!own.joint() || is_majority_of(own.old_voters))) {
    return fmt::format(
        "quorum is not lost, because members respond at {}. To abandon them, stop them first{}",
        fmt::join(addresses, ", "),
        has_other_peer_urls(config, local)
            ? ". To make an independent cluster from a copy of a member, run `quorate snapshot "
              "extract` on the copy, and restore that snapshot"
            : "");
  }
  return local.force_obstacle;
}

// A copy needs no lost majority. The other members never connect to it, so they do not learn that
// it has excluded them. It takes its own peer URLs, or its later members would call the original.
Decision decide_force(const ServerConfig& config, const LocalState& local, const Answers& answers) {
  const bool is_copy = std::ranges::any_of(answers, [&](const DiscoveryAnswer& answer) {
    return answer.report && answer.report->cluster == config.cluster &&
           answer.report->sender == config.self;
  });
  const std::string refusal = is_copy ? local.force_obstacle : find_refusal(config, local, answers);
  if (refusal.empty()) {
    const bool moves = config.advertises_urls && has_other_peer_urls(config, local);
    return {.action = Action::kForce, .new_addresses = moves ? config.advertised : Addresses{}};
  }
  return stop(fmt::format(
      "--force-new-cluster: {}. Remove the flag. Later starts ignore it, until this member has "
      "started once without it",
      refusal));
}

// ---- Another cluster

// Returns an error if no answer is from the member's own cluster, and other clusters hold most of
// addresses_to_compare(). Fewer foreign hosts must not stop a majority. A member that
// already runs needs all answers, because a silent member may belong to its own cluster.
Result<void> check_is_no_leftover(const ServeOptions& flags, const ServerConfig& config,
                                  const LocalState& local, const Answers& answers) {
  const Addresses named = addresses_to_compare(config, local);
  std::vector<const DiscoveryAnswer*> foreign;
  for (const DiscoveryAnswer& answer : answers) {
    if (!std::ranges::contains(named, answer.address)) {
      continue;
    }
    if (answer.report ? answer.report->cluster == config.cluster : local.is_leaderless) {
      return {};
    }
    // A lone founder does not count, because it stops when this member calls it.
    if (answer.report && !is_from_applicant(*answer.report) &&
        !is_lone_founder(answer.report->configuration, answer.report->configuration_index)) {
      foreign.push_back(&answer);
    }
  }
  if (2 * foreign.size() <= named.size()) {
    return {};
  }
  return invalid(fmt::format(
      "--data-dir: {} holds a member of cluster {:x}, but its peer {} belongs to cluster {:x}. "
      "This directory may have the only copy of its cluster's data, so keep it. Give another "
      "--data-dir, or {}",
      flags.data_dir, config.cluster.value(), env::describe(foreign.back()->address),
      foreign.back()->report->cluster.value(),
      local.configuration.members().size() > 1 ? "start its peers with their own directories"
                                               : "remove that peer from --initial-cluster"));
}

// Returns whether this is the moment to check that the directory is no leftover. At a restart, this
// needs the configuration, which a log under repair does not give.
bool looks_for_other_clusters(const ServerConfig& config, const LocalState& local) {
  return local.is_leaderless || (local.phase == Phase::kBeforeServing && !config.is_first_start &&
                                 local.configuration.contains(config.self));
}

// Returns a durable stop. `origin` has founded the second cluster, or was forced to continue alone.
Decision stop_for_second_cluster(const ServerConfig& config, NodeId origin,
                                 const std::string& cause, const std::string& first_step = "") {
  Decision decision = stop(fmt::format(
      "this member refuses to run because there would be two clusters: {}. Its directory may have "
      "the only copy of some writes. If its data is correct, stop the other cluster and override "
      "this check with `mv {} {}`. Otherwise, {}give this member an empty data directory, and add "
      "it to the other cluster (etcdctl member add, --initial-cluster-state=existing)",
      cause, env::join(config.node_directory, marker::kSecondCluster),
      env::join(config.node_directory, marker::overruled(origin)), first_step));
  decision.is_second_cluster = true;
  return decision;
}

std::optional<Decision> find_exclusion(const ServerConfig& config, const LocalState& local,
                                       const DiscoveryAnswer& answer) {
  if (!is_from_trusted_member(config, local, answer) || !excludes(*answer.report, config.self) ||
      local.markers.contains(marker::overruled(answer.report->sender))) {
    return std::nullopt;
  }
  return stop_for_second_cluster(
      config, answer.report->sender,
      fmt::format("member {:x} at {} was forced to continue without it (--force-new-cluster)",
                  answer.report->sender.value(), env::describe(answer.address)));
}

// A lone founder stops if a member of the sender's cluster has its peer URL. Once clients may have
// used the founder, this member counts only if it has run before or has the founder's id.
//
// A sender that is only a learner may belong to the founder's own cluster: the founder may have
// sent it the entry that adds it, and have lost this entry in a crash.
std::optional<Decision> find_earlier_cluster(const ServerConfig& config, const LocalState& local,
                                             const DiscoveryAnswer& answer) {
  if (!is_lone_founder(local.configuration, local.configuration_index) ||
      local.markers.contains(marker::overruled(config.self)) || !answer.report ||
      !answer.report->configuration.is_voter(answer.report->sender)) {
    return std::nullopt;
  }
  const DiscoveryReport& report = *answer.report;
  const bool is_unused = config.is_first_start && local.phase != Phase::kServing;
  const Members members = Members::of(report.configuration);
  const auto other = std::ranges::find_if(members.all(), [&](const Location& member) {
    return member.id != report.sender &&
           (is_unused || member.id == config.self ||
            std::ranges::contains(report.known_nodes, member.id)) &&
           std::ranges::any_of(config.advertised,
                               [&](const env::Address& own) { return member.is_at(own); });
  });
  if (other == members.all().end()) {
    return std::nullopt;
  }
  const char* guess = "That member has run before, so this host may have lost its data";
  if (!std::ranges::contains(report.known_nodes, other->id)) {
    guess = is_unused ? "This member was probably meant to join that cluster"
                      : "That cluster has never met this member, so it was probably bootstrapped "
                        "by mistake, without `member add`";
  }
  return stop_for_second_cluster(
      config, config.self,
      fmt::format("it bootstrapped a single-member cluster, but its peer URL belongs to member "
                  "{:x} of the cluster of {}. {}",
                  other->id.value(), env::describe(answer.address), guess),
      fmt::format("remove the old member there (etcdctl member remove {:x}), ", other->id.value()));
}

// A lone founder knows no addresses, so it gives an earlier cluster the time to call it. A server
// for development starts at once.
bool waits_for_callers(const ServerConfig& config, const LocalState& local) {
  const auto is_local = [](const env::Address& at) {
    return at.is_path() || at.host == "localhost" || at.host == "127.0.0.1" || at.host == "::1";
  };
  return local.phase == Phase::kBeforeServing && config.is_first_start &&
         config.members.all().size() == 1 && !std::ranges::all_of(config.advertised, is_local) &&
         local.open_for < kWaitForCallers;
}

// ---- The three situations of a member

// Returns the reason to stop that the flags and the files show without any report.
std::optional<Decision> find_local_stop(const ServeOptions& flags, const ServerConfig& config,
                                        const LocalState& local) {
  if (local.markers.contains(marker::kRemoved)) {
    return stop(
        fmt::format("--data-dir: the member of {} has been permanently removed from the cluster. "
                    "Keep this directory until you are sure that the cluster has all of its data. "
                    "To rejoin, add the member again (etcdctl member add) and start it with "
                    "--initial-cluster-state=existing and an empty directory",
                    flags.data_dir));
  }
  if (local.markers.contains(marker::kSecondCluster)) {
    return stop(local.markers.at(marker::kSecondCluster));
  }
  if (flags.force_new_cluster && config.is_first_start) {
    return stop(
        fmt::format("--force-new-cluster: {} holds no member. Remove the flag, or it will take "
                    "effect as soon as a missing volume is mounted again",
                    flags.data_dir));
  }
  return std::nullopt;
}

Decision decide_with_empty_directory(const ServeOptions& flags, const ServerConfig& config,
                                     const LocalState& local, const Answers& answers) {
  if (flags.self_heal) {
    return decide_application(config, local.applicant, answers);
  }
  return config.joins ? decide_existing(flags, config, answers) : decide_new(config, answers);
}

// An outvoted store is never used again. A damaged one stays in use until a good one is known,
// because its checksums prevent wrong answers.
Decision decide_store(const ServerConfig& config, const LocalState& local, const Answers& answers) {
  const ClosedStore& store = local.store;
  const bool is_outvoted = store.condition.is_outvoted();
  if (!store.condition.needs_replacement()) {
    return {Action::kResume};
  }
  if (!store.obstacle.empty()) {
    return is_outvoted ? stop("the store has diverged, but " + store.obstacle)
                       : Decision{Action::kResume, store.obstacle};
  }
  QUORATE_ASSERT(!(is_outvoted && store.has_own_copy));
  const auto has_good_store = [&](const DiscoveryAnswer& answer) {
    return is_from_trusted_member(config, local, answer) && answer.report->is_intact &&
           answer.report->last.index >= store.snapshot.index &&
           answer.report->last.term >= store.snapshot.term;
  };
  if (store.has_own_copy || std::ranges::any_of(answers, has_good_store)) {
    return {Action::kRepair};
  }
  if (is_outvoted) {
    return wait("its store has diverged, and no other member reports an intact store");
  }
  return {
      Action::kResume,
      "its own snapshot and log cannot replace it, and no other member reports an intact store"};
}

Decision decide_restart(const ServeOptions& flags, const ServerConfig& config,
                        const LocalState& local, const Answers& answers) {
  if (wants_force(flags, local.markers)) {
    return decide_force(config, local, answers);
  }
  return decide_store(config, local, answers);
}

Decision decide_while_open(const ServeOptions& flags, const ServerConfig& config,
                           const LocalState& local, const Answers& answers) {
  if (looks_for_other_clusters(config, local)) {
    if (const auto belongs = check_is_no_leftover(flags, config, local, answers); !belongs) {
      return stop(belongs.error().message);
    }
  }
  for (const DiscoveryAnswer& answer : answers) {
    for (const auto find : {find_exclusion, find_earlier_cluster}) {
      if (auto second_cluster = find(config, local, answer)) {
        return std::move(*second_cluster);
      }
    }
  }
  if (local.is_leaderless && proves_removal(config, local, answers)) {
    return {Action::kLeave};
  }
  return {waits_for_callers(config, local) ? Action::kWait : Action::kResume};
}

// Returns the peers that a member queries once its log is open, to notice a second cluster:
// - A member that bootstrapped alone has no configured peers, so it queries the addresses from
//   refused handshakes (`more_addresses`). No other member dials an address that a caller chose.
// - A member that has a leader queries only the configured peers whose handshakes were refused.
// - While it is restarting or has no leader, it queries all configured peers.
Addresses addresses_while_open(const ServerConfig& config, const LocalState& local) {
  Addresses addresses = configured_others(config, local);
  if (is_lone_founder(local.configuration, local.configuration_index)) {
    addresses = local.more_addresses;
  } else if (!local.is_leaderless && (local.phase == Phase::kServing || config.is_first_start)) {
    std::erase_if(addresses,
                  [&](const auto& at) { return !std::ranges::contains(local.more_addresses, at); });
  }
  if (looks_for_other_clusters(config, local)) {
    add_new(addresses, addresses_to_compare(config, local));
  }
  return addresses;
}

}  // namespace

bool wants_force(const ServeOptions& flags, const Markers& markers) {
  return flags.force_new_cluster && !markers.contains(marker::kIgnoreForce);
}

PeerQuery plan_query(const ServeOptions& flags, const ServerConfig& config,
                     const LocalState& local) {
  if (local.phase != Phase::kBeforeOpening) {
    const bool delays_start =
        local.phase == Phase::kBeforeServing && !waits_for_callers(config, local);
    return {addresses_while_open(config, local), delays_start ? kRestartTimeout : kQueryTimeout,
            kStoreGroup};
  }
  if (find_local_stop(flags, config, local)) {
    return {};
  }
  if (config.is_first_start && flags.self_heal) {
    Addresses addresses = named_others(config);
    add_new(addresses, local.more_addresses);
    return {addresses, kQueryTimeout, kStoreGroup,
            encode(Application{local.applicant, config.cluster, token_hash_of(flags),
                               flags.initial_advertise_peer_urls})};
  }
  if (config.is_first_start) {  // other founders may not have created their group yet
    return {named_others(config), kDiscoveryTimeout, config.joins ? kStoreGroup : GroupId{}};
  }
  if (wants_force(flags, local.markers)) {
    Addresses addresses = configured_others(config, local);
    if (!addresses.empty()) {  // the original of a copy answers at this member's own address
      add_new(addresses, addresses_except(kNoNode, Members::of(local.configuration)));
    }
    return {addresses, kQueryTimeout, kStoreGroup};
  }
  if (local.store.condition.needs_replacement() && !local.store.has_own_copy) {
    return {configured_others(config, local), kQueryTimeout, kStoreGroup};
  }
  return {};
}

Decision decide(const ServeOptions& flags, const ServerConfig& config, const LocalState& local,
                const Answers& answers) {
  if (local.phase != Phase::kBeforeOpening) {
    return decide_while_open(flags, config, local, answers);
  }
  if (auto local_stop = find_local_stop(flags, config, local)) {
    return std::move(*local_stop);
  }
  if (config.is_first_start) {
    return decide_with_empty_directory(flags, config, local, answers);
  }
  return decide_restart(flags, config, local, answers);
}

}  // namespace quorate::server
