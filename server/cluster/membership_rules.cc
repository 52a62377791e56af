#include "server/cluster/membership_rules.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/assert.h"

namespace quorate::server {
namespace {

using ChangeKind = MemberChange::ChangeKind;

// A member counts as healthy when it has been connected to the leader for this time.
constexpr Duration kHealthy = std::chrono::seconds{5};
// A learner can be promoted when it has nine tenths of the leader's log.
constexpr std::uint64_t kReadyTenths = 9;
// The leader replaces the member at one address at most so often within kRecurrenceTime.
constexpr std::ptrdiff_t kMaxReplacements = 3;
constexpr std::chrono::seconds kRecurrenceTime = std::chrono::hours{1};

// A member with an empty directory logs these errors. Clients never see them.
constexpr Fault kRemovedByOperator{
    rpc::Code::kFailedPrecondition,
    "an operator has removed the member at these peer URLs; to add it again, run `member add`"};
constexpr Fault kOldMemberAnswers{rpc::Code::kFailedPrecondition,
                                  "the leader is still connected to the member that has these peer "
                                  "URLs; if this lasts, look for a second host with these URLs"};
constexpr Fault kReplacedTooOften{
    rpc::Code::kFailedPrecondition,
    "the member at these peer URLs has lost its data for the fourth time within an hour; give it a "
    "disk that keeps its files, and then run `member remove` and `member add`"};

// The members in the form in which the rules need them.
struct MembershipView {
  Configuration configuration;  // without old voters
  Members members;
  std::vector<NodeId> voters;  // including learners that become voters automatically
  std::vector<NodeId> learners;
};

Result<MembershipView> view_of(const Configuration& now) {
  auto members = Members::decode(now.context);
  QUORATE_RETURN_IF_ERROR(members);
  MembershipView view;
  view.configuration = now.final_form();
  view.members = std::move(*members);
  view.learners = permanent_learners(view.configuration, view.members);
  for (const NodeId id : view.configuration.members()) {
    if (!std::ranges::contains(view.learners, id)) {
      view.voters.push_back(id);
    }
  }
  return view;
}

bool reached(const LeaderView& with, NodeId id) {
  const auto at = with.reached_for.find(id);
  return id == with.self || (at != with.reached_for.end() && at->second >= kHealthy);
}

bool is_down(const LeaderView& with, NodeId id) {
  return id != with.self && !with.reached_for.contains(id);
}

std::size_t started_among(const std::vector<NodeId>& voters, const LeaderView& with) {
  return static_cast<std::size_t>(
      std::ranges::count_if(voters, [&](NodeId id) { return with.started.contains(id); }));
}

constexpr std::size_t quorum_of(std::size_t members) { return members / 2 + 1; }

// ---- Strict checks: a change must not cost the cluster its quorum

std::optional<Fault> check_quorum_to_add(bool as_voter, const MembershipView& view,
                                         const LeaderView& with) {
  const std::size_t started = started_among(view.voters, with);
  const std::size_t members = view.voters.size() + 1;
  const bool only_one = started == 1 && members == 2;
  if (as_voter && !only_one && started < quorum_of(members)) {
    return fault::kNotEnoughStarted;
  }
  // The connected voters must be a majority of the enlarged cluster. A single member is exempt,
  // because it could never grow otherwise.
  const auto connected = static_cast<std::size_t>(
      std::ranges::count_if(view.voters, [&](NodeId id) { return reached(with, id); }));
  if (view.voters.size() > 1 && connected < quorum_of(members)) {
    return fault::kUnhealthy;
  }
  return std::nullopt;
}

std::optional<Fault> check_quorum_to_remove(NodeId id, const MembershipView& view,
                                            const LeaderView& with) {
  if (std::ranges::contains(view.learners, id)) {
    return std::nullopt;
  }
  std::vector<NodeId> others = view.voters;
  std::erase(others, id);
  if (started_among(others, with) < quorum_of(others.size())) {
    return fault::kNotEnoughStarted;
  }
  // The current quorum does not contain a member that is down or still catching up. So removing
  // such a member is safe.
  const std::vector<NodeId>& deciding = view.configuration.voters;
  if (is_down(with, id) || !std::ranges::contains(deciding, id)) {
    return std::nullopt;
  }
  const auto active = static_cast<std::size_t>(
      std::ranges::count_if(deciding, [&](NodeId each) { return reached(with, each); }));
  return active < 2 + (view.voters.size() - 1) / 2 ? std::optional{fault::kUnhealthy}
                                                   : std::nullopt;
}

std::optional<Fault> check_learner(NodeId id, const MembershipView& view, const LeaderView& with) {
  if (view.members.find(id) == nullptr) {
    return fault::kMemberNotFound;
  }
  const auto at = with.match.find(id);
  const std::uint64_t match = id == with.self          ? with.last.value()
                              : at != with.match.end() ? at->second.value()
                                                       : 0;
  // A new voter that is down or far behind would enlarge the majority, but not contribute to it.
  if (is_down(with, id) || match * 10 < with.last.value() * kReadyTenths) {
    return fault::kLearnerNotReady;
  }
  const std::size_t started = 1 + started_among(view.voters, with);
  return started < quorum_of(view.voters.size() + 1) ? std::optional{fault::kNotEnoughStarted}
                                                     : std::nullopt;
}

// ---- The changes

bool is_taken(const std::vector<env::Address>& addresses, NodeId by_another_than,
              const Members& members) {
  return std::ranges::any_of(members.all(), [&](const Location& member) {
    const auto known = [&](const env::Address& address) {
      return address == member.address || std::ranges::contains(member.others, address);
    };
    return member.id != by_another_than && std::ranges::any_of(addresses, known);
  });
}

ChangeDecision refused_for(Fault fault) { return {fault, {}}; }

void make_voter(NodeId id, Configuration& configuration) {
  std::erase(configuration.learners, id);
  configuration.voters.insert(std::ranges::upper_bound(configuration.voters, id), id);
}

// Promotes a new member before it has caught up, if the number of voters is even. The quorum then
// keeps its size, so the new voter can only help. For example, it can elect the last old member
// that runs. A learner could not be promoted without a leader.
void promote_if_quorum_stays(MembershipView& view, const LeaderView& with) {
  std::vector<NodeId> waiting = view.configuration.learners;
  std::erase_if(waiting, [&](NodeId id) { return std::ranges::contains(view.learners, id); });
  if (view.configuration.voters.size() % 2 == 0 && !waiting.empty()) {
    make_voter(std::ranges::min(waiting, {}, [&](NodeId id) { return is_down(with, id); }),
               view.configuration);
  }
}

ChangeDecision add(const MemberChange& change, MembershipView view, const LeaderView& with,
                   const ServiceSettings& settings) {
  auto addresses = addresses_of(change.peer_urls);
  if (!addresses) {
    return refused_for(fault::kBadMemberUrls);
  }
  const bool as_voter = change.kind != ChangeKind::kAddLearner;
  if (const auto fault = check_quorum_to_add(as_voter, view, with);
      fault && settings.strict_reconfig_check) {
    return refused_for(*fault);
  }
  if (view.configuration.contains(change.id)) {
    return refused_for(fault::kMemberExists);
  }
  if (is_taken(*addresses, kNoNode, view.members)) {
    return refused_for(fault::kPeerUrlExists);
  }
  if (!as_voter && view.learners.size() >= settings.max_learners) {
    return refused_for(fault::kTooManyLearners);
  }
  Location location = location_of(change.id, std::move(*addresses));
  location.promote = as_voter;
  view.members.set(std::move(location));
  auto& learners = view.configuration.learners;
  learners.insert(std::ranges::upper_bound(learners, change.id), change.id);
  if (as_voter) {
    promote_if_quorum_stays(view, with);
  }
  view.configuration.context = view.members.encode();
  return {std::nullopt, std::move(view.configuration)};
}

ChangeDecision remove(const MemberChange& change, MembershipView view, const LeaderView& with,
                      const ServiceSettings& settings) {
  if (const auto fault = check_quorum_to_remove(change.id, view, with);
      fault && settings.strict_reconfig_check) {
    return refused_for(*fault);
  }
  if (!view.configuration.contains(change.id)) {
    return refused_for(fault::kMemberNotFound);
  }
  std::erase(view.configuration.voters, change.id);
  std::erase(view.configuration.learners, change.id);
  // Refuses to remove the only voter while all other members are still catching up.
  if (view.configuration.voters.empty()) {
    return refused_for(fault::kUnhealthy);
  }
  view.members.remove(change.id);
  promote_if_quorum_stays(view, with);
  view.configuration.context = view.members.encode();
  return {std::nullopt, std::move(view.configuration)};
}

ChangeDecision update(const MemberChange& change, MembershipView view) {
  const Location* known = view.members.find(change.id);
  if (known == nullptr) {
    return refused_for(fault::kMemberNotFound);
  }
  auto addresses = addresses_of(change.peer_urls);
  if (!addresses) {
    return refused_for(fault::kBadMemberUrls);
  }
  if (is_taken(*addresses, change.id, view.members)) {
    return refused_for(fault::kPeerUrlExists);
  }
  Location location = location_of(change.id, std::move(*addresses));
  location.promote = known->promote;
  view.members.set(std::move(location));
  view.configuration.context = view.members.encode();
  return {std::nullopt, std::move(view.configuration)};
}

ChangeDecision promote(const MemberChange& change, MembershipView view, const LeaderView& with) {
  if (const auto fault = check_learner(change.id, view, with)) {
    return refused_for(*fault);
  }
  if (!std::ranges::contains(view.learners, change.id)) {
    return refused_for(fault::kNotALearner);
  }
  make_voter(change.id, view.configuration);
  return {std::nullopt, std::move(view.configuration)};
}

// ---- The changes for members with an empty directory (ADR 31)

std::vector<env::Address> all_addresses(const Location& member) {
  std::vector<env::Address> addresses{member.address};
  addresses.insert(addresses.end(), member.others.begin(), member.others.end());
  return addresses;
}

bool was_at_any_of(const Departure& departure, const std::vector<env::Address>& addresses) {
  return std::ranges::any_of(addresses, [&](const env::Address& address) {
    return std::ranges::contains(departure.addresses, describe(address));
  });
}

ChangeDecision join(const MemberChange& change, MembershipView view, const LeaderView& with,
                    const ServiceSettings& settings) {
  const auto addresses = addresses_of(change.peer_urls).value_or({});
  const bool was_removed = std::ranges::any_of(with.departures, [&](const Departure& departure) {
    return departure.by_operator && was_at_any_of(departure, addresses);
  });
  if (was_removed) {
    return refused_for(kRemovedByOperator);
  }
  return add(change, std::move(view), with, settings);
}

bool is_replaced_too_often(const Location& member, const LeaderView& with) {
  const auto is_recent = [&](const Departure& earlier) {
    return !earlier.by_operator && earlier.id != member.id &&
           earlier.date + kRecurrenceTime.count() > with.date &&
           was_at_any_of(earlier, all_addresses(member));
  };
  return with.started.contains(member.id) &&
         std::ranges::count_if(with.departures, is_recent) >= kMaxReplacements;
}

// Exchanges the two ids in one change. The size of the quorum stays the same, so the cluster
// survives every failure that it would have survived without the change.
ChangeDecision replace(const MemberChange& change, MembershipView view, const LeaderView& with) {
  const Location* const old =
      find_member_at(view.members, addresses_of(change.peer_urls).value_or({}));
  if (old == nullptr) {
    return refused_for(fault::kMemberNotFound);
  }
  if (view.configuration.contains(change.id)) {
    return refused_for(fault::kMemberExists);
  }
  if (!is_down(with, old->id)) {
    return refused_for(kOldMemberAnswers);
  }
  if (is_replaced_too_often(*old, with)) {
    return refused_for(kReplacedTooOften);
  }
  for (std::vector<NodeId>* ids : {&view.configuration.voters, &view.configuration.learners}) {
    std::ranges::replace(*ids, old->id, change.id);
    std::ranges::sort(*ids);
  }
  Location successor = *old;
  view.members.remove(std::exchange(successor.id, change.id));
  view.members.set(std::move(successor));
  view.configuration.context = view.members.encode();
  return {std::nullopt, std::move(view.configuration)};
}

}  // namespace

ChangeDecision decide_change(const MemberChange& change, const Configuration& now,
                             const LeaderView& leader_view, const ServiceSettings& settings) {
  auto view = view_of(now);
  if (!view) {
    return refused_for(fault::kBadRequest);
  }
  switch (change.kind) {
    case ChangeKind::kAdd:
    case ChangeKind::kAddLearner:
      return add(change, std::move(*view), leader_view, settings);
    case ChangeKind::kRemove:
      return remove(change, std::move(*view), leader_view, settings);
    case ChangeKind::kUpdate:
      return update(change, std::move(*view));
    case ChangeKind::kPromote:
      return promote(change, std::move(*view), leader_view);
    case ChangeKind::kJoin:
      return join(change, std::move(*view), leader_view, settings);
    case ChangeKind::kReplace:
      return replace(change, std::move(*view), leader_view);
  }
  return refused_for(fault::kBadRequest);
}

// A member that has never started has lost no data, so its replacement is not recorded.
std::optional<Departure> departure_for(const MemberChange& change, const Configuration& now,
                                       const LeaderView& leader_view) {
  const Members members = Members::of(now);
  const bool by_operator = change.kind == ChangeKind::kRemove;
  const Location* leaving = nullptr;
  if (by_operator) {
    leaving = members.find(change.id);
  } else if (change.kind == ChangeKind::kReplace) {
    leaving = find_member_at(members, addresses_of(change.peer_urls).value_or({}));
  }
  if (leaving == nullptr || (!by_operator && !leader_view.started.contains(leaving->id))) {
    return std::nullopt;
  }
  Departure departure{leaving->id, by_operator, leader_view.date, {}};
  for (const env::Address& address : all_addresses(*leaving)) {
    departure.addresses.push_back(describe(address));
  }
  return departure;
}

Result<std::vector<env::Address>> addresses_of(std::vector<std::string> peer_urls) {
  if (peer_urls.empty()) {
    return invalid("the list of URLs is empty");
  }
  // The URLs become part of Raft's configuration, which the members copy and compare often.
  constexpr std::size_t kMaxUrls = 64;
  constexpr std::size_t kMaxUrl = 1024;
  const auto is_too_long = [](const std::string& url) { return url.size() > kMaxUrl; };
  if (peer_urls.size() > kMaxUrls || std::ranges::any_of(peer_urls, is_too_long)) {
    return invalid("a member may have at most 64 URLs of 1,024 bytes");
  }
  std::ranges::sort(peer_urls);
  std::vector<env::Address> addresses;
  for (const std::string& url : peer_urls) {
    auto parsed = env::Url::parse(url);
    QUORATE_RETURN_IF_ERROR(parsed);
    addresses.push_back(std::move(parsed->at));
  }
  return addresses;
}

std::vector<std::string> urls_of(const Location& location, bool with_tls) {
  std::vector<std::string> urls{describe(env::Url{location.address, with_tls})};
  for (const env::Address& other : location.others) {
    urls.push_back(describe(env::Url{other, with_tls}));
  }
  return urls;
}

Location location_of(NodeId id, std::vector<env::Address> addresses) {
  QUORATE_ASSERT(!addresses.empty());
  Location location{id, std::move(addresses.front()), false};
  addresses.erase(addresses.begin());
  location.others = std::move(addresses);
  return location;
}

const Location* find_member_at(const Members& members, const std::vector<env::Address>& addresses) {
  const auto found = std::ranges::find_if(members.all(), [&](const Location& member) {
    return std::ranges::is_permutation(all_addresses(member), addresses);
  });
  return found != members.all().end() ? &*found : nullptr;
}

std::vector<NodeId> permanent_learners(const Configuration& configuration, const Members& members) {
  std::vector<NodeId> learners;
  for (const NodeId id : configuration.learners) {
    const Location* member = members.find(id);
    if (member == nullptr || !member->promote) {
      learners.push_back(id);
    }
  }
  return learners;
}

}  // namespace quorate::server
