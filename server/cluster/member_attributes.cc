#include "server/cluster/member_attributes.h"

#include <algorithm>
#include <concepts>
#include <string_view>

#include "base/text.h"
#include "runtime/common/members.h"
#include "server/cluster/membership_rules.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::server {

static void layout(auto& io, Is<MemberAttributes> auto& v) {
  io("name", v.name);
  io("client_urls", v.client_urls);
  io("major", v.version.major);
  io("minor", v.version.minor);
  io("commands", v.version.commands);
}

static void layout(auto& io, Is<Departure> auto& v) {
  io("id", v.id);
  io("by_operator", v.by_operator);
  io("date", v.date);
  io("addresses", v.addresses);
}

constexpr std::string_view kPrefix = "member/";
constexpr std::string_view kDeparturePrefix = "departure/";

std::string attributes_fact(NodeId member) {
  return std::string{kPrefix} + hex_of_number(member.value());
}

std::string encode(const MemberAttributes& attributes) {
  std::string out;
  wire::append(out, attributes);
  return out;
}

MemberAttributes attributes_of(const kv::ClusterSettings& settings, NodeId member) {
  MemberAttributes attributes;
  wire::Decoder in{settings.fact(attributes_fact(member)), "attributes"};
  in("member", attributes);
  return in.failed() ? MemberAttributes{} : attributes;
}

std::set<NodeId> started_members(const kv::ClusterSettings& settings) {
  std::set<NodeId> started;
  for (const auto& [name, value] : settings.facts()) {
    const auto id = name.starts_with(kPrefix)
                        ? parse_integer<std::uint64_t>(name.substr(kPrefix.size()), 16)
                        : std::nullopt;
    if (id && !attributes_of(settings, NodeId{*id}).name.empty()) {
      started.insert(NodeId{*id});
    }
  }
  return started;
}

std::string departure_fact(NodeId member) {
  return std::string{kDeparturePrefix} + hex_of_number(member.value());
}

std::string encode(const Departure& departure) {
  std::string out;
  wire::append(out, departure);
  return out;
}

std::vector<Departure> departures_in(const kv::ClusterSettings& settings) {
  std::vector<Departure> departures;
  for (const auto& [name, value] : settings.facts()) {
    if (name.starts_with(kDeparturePrefix)) {
      wire::Decoder in{value, "departure"};
      in("member", departures.emplace_back());
    }
  }
  return departures;
}

std::vector<etcdserverpb::Member> members_of(const Status& status,
                                             const kv::ClusterSettings& settings,
                                             bool peers_use_tls) {
  const Members located = Members::of(status.configuration);
  const Configuration next = status.configuration.final_form();
  const std::vector<NodeId> learners = permanent_learners(next, located);
  std::vector<etcdserverpb::Member> all;
  for (const NodeId id : next.members()) {
    const MemberAttributes attributes = attributes_of(settings, id);
    etcdserverpb::Member member;
    member.set_id(id.value());
    member.set_name(attributes.name);
    if (const Location* location = located.find(id)) {
      const auto peer_urls = urls_of(*location, peers_use_tls);
      *member.mutable_peerurls() = {peer_urls.begin(), peer_urls.end()};
    }
    *member.mutable_clienturls() = {attributes.client_urls.begin(), attributes.client_urls.end()};
    member.set_islearner(std::ranges::contains(learners, id));
    all.push_back(std::move(member));
  }
  std::ranges::sort(all, {}, [](const auto& member) { return member.id(); });
  return all;
}

}  // namespace quorate::server
