#include "server/member/peer_urls.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "base/text.h"
#include "server/cluster/cluster_backend.h"
#include "server/config/markers.h"

namespace quorate::server {
namespace {

constexpr const char* kQuestion = "which process";
// The marker has this word instead of the replaced addresses when a flag has ended.
constexpr const char* kEnded = "ended";

std::string flag_of(NodeId member, const env::Address& address) {
  return fmt::format("{:x}={}", member.value(), env::describe(address));
}

std::vector<env::Address> addresses_of(const Location& member) {
  std::vector<env::Address> addresses{member.address};
  addresses.insert(addresses.end(), member.others.begin(), member.others.end());
  return addresses;
}

std::string text_of_addresses(const Location& member) {
  return absl::StrJoin(addresses_of(member), ",", [](std::string* out, const env::Address& each) {
    *out += env::describe(each);
  });
}

}  // namespace

PeerUrls::PeerUrls(env::Env& env, env::Worker& actor, Logger& log, const ServerConfig& config,
                   env::StreamLayer layer)
    : env_(env),
      actor_(actor),
      log_(log),
      config_(config),
      layer_(std::move(layer)),
      process_id_(hex_of_number(env.random())) {}

std::optional<std::string> PeerUrls::answer(const std::string& data) const {
  return data == kQuestion ? std::optional{process_id_} : std::nullopt;
}

Result<void> PeerUrls::begin(const Configuration& configuration) {
  members_ = Members::of(configuration);
  auto markers = read_markers(env_.files(), config_.node_directory);
  QUORATE_RETURN_IF_ERROR(markers);
  const std::map<std::string, std::string> pairs_of_lines =
      absl::StrSplit((*markers)[marker::kAcceptedPeers], '\n', absl::SkipEmpty());
  replaced_ = pairs_of_lines;
  return {};
}

void PeerUrls::check(const Configuration& configuration, Runtime& runtime) {
  const Members before = std::exchange(members_, Members::of(configuration));
  const Location* const own = members_.find(config_.self);
  if (own == nullptr) {
    return;
  }
  if (const Location* const earlier = before.find(config_.self)) {
    has_new_url_ = has_new_url_ || addresses_of(*earlier) != addresses_of(*own);
  }
  if (const auto updated = update_marker();
      !updated && !std::exchange(has_logged_marker_error_, true)) {
    log_.warn("the state of --accept-peer-url cannot be saved; retrying",
              {{"error", updated.error().message}});
  }
  for (const auto& [member, address] : config_.accepted_peers) {
    if (is_accepted_.contains(member) && !is_valid(member) &&
        std::exchange(is_accepted_[member], false)) {
      runtime.accept_address(member, std::nullopt);  // its connections stay, as after any update
    }
  }
  const std::vector<env::Address> addresses = addresses_to_ask();
  if (running_query_ || addresses.empty()) {
    return;
  }
  const auto done = [this, &runtime](const std::vector<DiscoveryAnswer>& answers) {
    actor_.run([this, &runtime, answers] {
      running_query_.reset();
      on_answers(answers, runtime);
    });
  };
  running_query_ = std::make_unique<Discovery>(env_, addresses, kStoreGroup, kDiscoveryTimeout,
                                               layer_, done, kQuestion);
}

// A flag counts only after it is in the marker. A start without the flag removes it from there. A
// new member has no use for the flag, but may have inherited the settings of its predecessor.
Result<void> PeerUrls::update_marker() {
  std::map<std::string, std::string> next;
  for (const auto& [member, address] : config_.accepted_peers) {
    const Location* const registered = members_.find(member);
    const std::string flag = flag_of(member, address);
    const bool is_needed =
        registered != nullptr && !registered->is_at(address) && !config_.is_first_start;
    const std::string now = is_needed ? text_of_addresses(*registered) : kEnded;
    next[flag] = replaced_.contains(flag) && replaced_.at(flag) != now ? kEnded : now;
    if (next[flag] == kEnded && is_accepted_.try_emplace(member).second) {
      log_.warn(
          "--accept-peer-url has no effect, because the member is unknown, or its peer URL has "
          "been updated; remove the flag",
          {{"member", member}});
    }
  }
  if (next != replaced_) {
    QUORATE_RETURN_IF_ERROR(write_marker(env_.files(), config_.node_directory,
                                         marker::kAcceptedPeers,
                                         absl::StrJoin(next, "\n", absl::PairFormatter("\n"))));
    replaced_ = std::move(next);
  }
  return {};
}

// Returns whether the log still has the addresses that the flag for this member replaces.
bool PeerUrls::is_valid(NodeId member) const {
  const Location* const registered = members_.find(member);
  if (registered == nullptr) {
    return false;
  }
  const auto found = replaced_.find(flag_of(member, config_.accepted_peers.at(member)));
  return found != replaced_.end() && found->second == text_of_addresses(*registered);
}

std::vector<env::Address> PeerUrls::addresses_to_ask() const {
  std::vector<env::Address> addresses;
  for (const Location& member : members_.all()) {
    if ((member.id == config_.self && has_new_url_) ||
        (config_.accepted_peers.contains(member.id) && is_valid(member.id))) {
      std::ranges::copy(addresses_of(member), std::back_inserter(addresses));
    }
  }
  return addresses;
}

void PeerUrls::on_answers(const std::vector<DiscoveryAnswer>& answers, Runtime& runtime) {
  std::map<NodeId, bool> answers_at_its_url;
  for (const DiscoveryAnswer& answer : answers) {
    const bool is_of_cluster = answer.report && answer.report->cluster == config_.cluster;
    for (const Location& member : members_.all()) {
      if (!member.is_at(answer.address)) {
        continue;
      }
      answers_at_its_url[member.id] |= is_of_cluster && answer.report->sender == member.id;
      if (is_of_cluster && answer.report->data == process_id_ && member.id == config_.self &&
          std::exchange(has_new_url_, false)) {
        runtime.advertise(answer.address);
      }
    }
  }
  for (const auto& [member, has_answered] : answers_at_its_url) {
    if (config_.accepted_peers.contains(member) && is_valid(member)) {
      set_accepted(member, !has_answered, runtime);
    }
  }
}

void PeerUrls::set_accepted(NodeId member, bool is_accepted, Runtime& runtime) {
  const auto [known, is_new] = is_accepted_.try_emplace(member);
  const bool was_accepted = std::exchange(known->second, is_accepted);
  const env::Address& address = config_.accepted_peers.at(member);
  if (is_accepted && !was_accepted) {
    log_.warn(
        "a member is accepted at an unregistered peer URL; run `member update` for it, and then "
        "remove --accept-peer-url",
        {{"member", member}, {"address", env::describe(address)}});
    runtime.accept_address(member, address);
  } else if (!is_accepted && (was_accepted || is_new)) {
    log_.warn("--accept-peer-url has no effect, because the member answers at its registered URL",
              {{"member", member}});
  }
  if (!is_accepted && was_accepted) {  // the node at the accepted address may be a copy
    runtime.accept_address(member, std::nullopt);
    runtime.disconnect(member);
  }
}

}  // namespace quorate::server
