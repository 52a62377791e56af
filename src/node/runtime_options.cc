#include "node/runtime_options.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <system_error>
#include <utility>

#include "base/text.h"
#include "node/bootstrap.h"
#include "runtime/common/witness.h"

namespace quorate {
namespace {

// The default number of entries between two comparisons of the members' hashes.
constexpr std::uint64_t kDefaultHashInterval = 1024;
// The event loop checks each actor in each round, so their number must stay small.
constexpr std::size_t kMaxApplyThreads = 256;

Result<env::Address> parse_address(const std::string& field, const std::string& text) {
  if (text.empty()) {
    return invalid(field + ": empty; write HOST:PORT");
  }
  if (text.contains('\0')) {
    return invalid(field + ": has a zero byte in it; write HOST:PORT");
  }
  auto address = env::Address::parse(text);
  if (!address) {
    return invalid(field + ": " + address.error().message);
  }
  if (address->port == 0) {
    return invalid(field + ": '" + text + "' has port 0, so that no other node can connect");
  }
  const bool everywhere = address->host.find_first_not_of("0.:") == std::string::npos;
  if (field != "listen" && everywhere) {
    return invalid(field + ": '" + text +
                   "' stands for every interface, so that no other node can connect to it; use it "
                   "only for `listen`");
  }
  return address;
}

// Returns the address on which the node listens: its own address if this is an IP address or
// localhost, and all interfaces if this is a host name. A host name may be unknown on this machine,
// or belong to an interface that other machines cannot reach. With IPv6, `::` includes IPv4.
env::Address listen_at(const env::Address& address, env::Env& env) {
  const bool number = address.host.contains(':') ||
                      address.host.find_first_not_of("0123456789.") == std::string::npos;
  if (number || address.host == "localhost") {
    return address;
  }
  const env::Address both{"::", address.port};
  return env.can_listen(both) ? both : env::Address{"0.0.0.0", address.port};
}

// Returns the id of this node: the configured id, the owner of the directory at a restart, or the
// member with the address `self` at the first start. At a restart, the address is no proof, because
// the node may have moved to the former address of another node.
Result<NodeId> identify(const NodeOptions& options, const env::Address& self,
                        const Members& members, env::Env& env) {
  if (options.id != kNoNode) {
    return options.id;
  }
  const auto owner = Runtime::owner_of(env, options.directory);
  if (owner && options.start == Start::kRestart) {
    return owner->node;
  }
  for (const Location& member : members.all()) {
    if (member.address == self) {
      return member.id;
    }
  }
  if (options.start == Start::kRestart) {
    return owner.error();
  }
  return invalid("address: no member has " + options.address +
                 "; give the address that `members` contains for this node, or set `id`");
}

Result<void> check_numbers(const NodeOptions& options) {
  using std::chrono::milliseconds;
  constexpr std::uint32_t kPage = 4096;
  constexpr std::uint32_t kMaxSegmentBytes = std::uint32_t{1} << 30U;
  const struct {
    const char* name;
    milliseconds value;
    milliseconds minimum;
  } times[] = {
      {"heartbeat_interval", options.heartbeat_interval, milliseconds{1}},
      {"election_timeout", options.election_timeout, milliseconds{1}},
      {"request_timeout", options.request_timeout, milliseconds{1}},
      {"quiesce_after", options.quiesce_after, milliseconds{0}},
  };
  for (const auto& each : times) {
    if (each.value < each.minimum || each.value > kMaxConfigurableTime) {
      return invalid(std::string{each.name} + ": " + std::to_string(each.value.count()) +
                     " ms; at least " + std::to_string(each.minimum.count()) +
                     ", and at most a day");
    }
  }
  for (const auto& [group, own] : options.group_options) {
    if (const auto valid = check_group_options(own); !valid) {
      return invalid("the options of " + describe(group) + ": " + valid.error().message);
    }
  }
  if (options.apply_threads == 0 || options.apply_threads > kMaxApplyThreads) {
    return invalid("apply_threads: " + std::to_string(options.apply_threads) +
                   "; at least 1, and at most " + std::to_string(kMaxApplyThreads));
  }
  if (options.max_waiting_requests == 0) {
    return invalid("max_waiting_requests: 0; must be at least 1, or every request is refused");
  }
  if (options.segment_bytes < 4 * kPage || options.segment_bytes > kMaxSegmentBytes ||
      options.segment_bytes % kPage != 0) {
    return invalid("segment_bytes: " + std::to_string(options.segment_bytes) +
                   "; at least 16384, at most 1 GiB, and a multiple of 4096");
  }
  return {};
}

// Returns the budget of the log in segments. With the default, a single group reaches its own
// `snapshot_after_bytes` first.
std::uint32_t max_segments_of(const NodeOptions& options) {
  constexpr std::uint64_t kMinSegments = 4;
  std::uint64_t interval =
      std::max(options.snapshot_after_bytes, NodeOptions{}.snapshot_after_bytes);
  for (const auto& [group, own] : options.group_options) {
    interval = std::max(interval, own.snapshot_after_bytes.value_or(0));
  }
  const std::uint64_t segments = options.log_bytes != 0 ? options.log_bytes / options.segment_bytes
                                                        : interval / (options.segment_bytes / 4);
  return static_cast<std::uint32_t>(std::clamp<std::uint64_t>(segments, kMinSegments, UINT32_MAX));
}

// Checks that the list of members contains this node with its address. Only a new cluster requires
// this, because the list may be outdated later.
Result<void> check_new(const NodeOptions& options, NodeId self, const Members& members) {
  const Location* const listed = members.find(self);
  const std::string name = "n" + std::to_string(self.value());
  if (listed == nullptr) {
    return invalid("members: " + name + " is not among them; list all members of a new cluster");
  }
  if (listed->address != env::Address::parse(options.address).value()) {
    return invalid("address: " + options.address + ", but `members` has " + name + " at " +
                   describe(listed->address) + "; use the same address in both, or correct `id`");
  }
  return {};
}

Result<void> check_start(const NodeOptions& options, NodeId self, const Members& members) {
  if (options.start > Start::kJoin) {
    return invalid("start: " + std::to_string(static_cast<int>(options.start)) +
                   "; must be kRestart, kNewCluster or kJoin");
  }
  if (options.start == Start::kNewCluster) {
    if (auto right = check_new(options, self, members); !right) {
      return right;
    }
  }
  if (!options.initial_snapshot.empty() && options.start == Start::kJoin) {
    return invalid(
        "initial_snapshot: a node that joins receives the data from the leader; omit it");
  }
  if (!options.initial_snapshot.empty() && options.groups.empty()) {
    return invalid("initial_snapshot: `groups` is empty; pass the directory to Node::create()");
  }
  if (options.lease_reads && options.quiesce_after.count() > 0) {
    return invalid(
        "lease_reads: cannot be combined with quiesce_after; a quiescent leader has no lease");
  }
  for (const GroupId group : options.groups) {
    if (group == GroupId{}) {
      return invalid("groups: 0 is not a valid group; the first one is 1");
    }
    if (std::ranges::count(options.groups, group) > 1) {
      return invalid("groups: " + std::to_string(group.value()) + " is named twice");
    }
  }
  return {};
}

// Parses a node's id on the command line. `argument` names the place for the error.
Result<NodeId> parse_node_id(const std::string& argument, const std::string& text) {
  const auto id = parse_integer<std::uint64_t>(text);
  if (!id || *id == 0) {
    return invalid(argument + ": '" + text + "' is not the id of a node; write a number above 0");
  }
  return NodeId{*id};
}

}  // namespace

Result<void> check_group_options(const GroupOptions& options) {
  NodeOptions same;
  same.heartbeat_interval = options.heartbeat_interval.value_or(same.heartbeat_interval);
  same.election_timeout = options.election_timeout.value_or(same.election_timeout);
  same.quiesce_after = options.quiesce_after.value_or(same.quiesce_after);
  return check_numbers(same);
}

Result<NodeOptions> options_from_arguments(int count, const char* const* arguments) {
  const std::vector<std::string> words(arguments, arguments + count);
  const Error usage = invalid(
      "usage: " + (words.empty() ? "PROGRAM" : words[0]) +
      " DIRECTORY ADDRESS [--new | --join ID] [--listen ADDRESS] [--tls DIR NAME]\n"
      "         [--clients ADDRESS [--client-tls DIR NAME] [--manage]] MEMBER...\n"
      "  ADDRESS is HOST:PORT. A MEMBER is ID=HOST:PORT, or HOST:PORT if its position is its id.\n"
      "  At the first start, use --new for a new cluster, or --join with an unused id.\n"
      "  With --new, --from DIR starts from a backup or from other existing data.");
  if (words.size() < 4) {
    return usage;
  }
  NodeOptions options{.directory = words[1], .address = words[2], .members = {}};
  for (std::size_t i = 3; i < words.size(); ++i) {
    if ((words[i] == "--new" && options.start == Start::kJoin) ||
        (words[i] == "--join" && options.start == Start::kNewCluster)) {
      return invalid("--new and --join are mutually exclusive; use --join if the cluster exists");
    }
    if (words[i] == "--new") {
      options.start = Start::kNewCluster;
    } else if (words[i] == "--join" && i + 1 < words.size()) {
      const auto id = parse_node_id("--join", words[++i]);
      QUORATE_RETURN_IF_ERROR(id);
      options.start = Start::kJoin;
      options.id = *id;
    } else if (words[i] == "--from" && i + 1 < words.size()) {
      options.initial_snapshot = words[++i];
    } else if (words[i] == "--manage") {
      options.client_port.manage_members = true;
    } else if (words[i] == "--listen" && i + 1 < words.size()) {
      options.listen = words[++i];
    } else if (words[i] == "--clients" && i + 1 < words.size()) {
      options.client_port.address = words[++i];
    } else if ((words[i] == "--tls" || words[i] == "--client-tls") && i + 2 < words.size()) {
      const std::string name = words[i + 1] + "/" + words[i + 2];
      TlsFiles& files = words[i] == "--tls" ? options.tls : options.client_port.tls;
      files = {name + ".pem", name + ".key", words[i + 1] + "/ca.pem"};
      i += 2;
    } else if (words[i].starts_with('-')) {
      return usage;
    } else if (const std::size_t equals = words[i].find('='); equals != std::string::npos) {
      const auto id = parse_node_id(words[i], words[i].substr(0, equals));
      QUORATE_RETURN_IF_ERROR(id);
      options.members.push_back({*id, words[i].substr(equals + 1)});
    } else {
      options.members.push_back({NodeId{options.members.size() + 1}, words[i]});
    }
  }
  const auto same_id = std::ranges::find(options.members, options.id, &Member::id);
  if (same_id != options.members.end() && same_id->address != options.address) {
    return invalid("--join: the member " + same_id->address +
                   " has this id; choose an id that the cluster has never used");
  }
  return options;
}

Result<void> add_member(Members& members, Location location) {
  const auto other = std::ranges::find(members.all(), location.address, &Location::address);
  if (other != members.all().end()) {
    return invalid("members: n" + std::to_string(other->id.value()) + " is at " +
                   describe(location.address) + " already, so n" +
                   std::to_string(location.id.value()) + " cannot have this address");
  }
  members.set(std::move(location));
  return {};
}

Result<Members> locations_of(const std::vector<Member>& members) {
  constexpr std::size_t kMaxDataBytes = std::size_t{64} << 10U;  // each change copies all members
  Members locations;
  for (const Member& member : members) {
    const std::string name = "members: n" + std::to_string(member.id.value());
    if (member.id == kNoNode) {
      return invalid("members: 0 is not a valid id; number the members from 1");
    }
    if (locations.find(member.id) != nullptr) {
      return invalid(name + " is named twice");
    }
    if (member.data.size() > kMaxDataBytes) {
      return invalid(name + " has more than 64 KiB of data; store large data in the state machine");
    }
    auto address = parse_address(name, member.address);
    QUORATE_RETURN_IF_ERROR(address);
    Location location{
        member.id,     std::move(address.value()), false, {}, member.priority, member.data,
        member.witness};
    QUORATE_RETURN_IF_ERROR(add_member(locations, std::move(location)));
  }
  return locations;
}

Result<RuntimeOptions> runtime_options_of(const NodeOptions& options, env::Env& env,
                                          env::StreamLayer peer_layer) {
  if (options.directory.empty()) {
    return invalid("directory: empty; name the directory for this node's data");
  }
  if (options.directory.contains('\0')) {
    return invalid("directory: has a zero byte in it, which would end the name");
  }
  QUORATE_RETURN_IF_ERROR(check_numbers(options));
  const auto address = parse_address("address", options.address);
  const auto listen = options.listen.empty() && address ? listen_at(address.value(), env)
                                                        : parse_address("listen", options.listen);
  const auto members = locations_of(options.members);
  QUORATE_RETURN_IF_ERROR(address);
  QUORATE_RETURN_IF_ERROR(listen);
  QUORATE_RETURN_IF_ERROR(members);
  const auto self = identify(options, address.value(), members.value(), env);
  QUORATE_RETURN_IF_ERROR(self);
  QUORATE_RETURN_IF_ERROR(check_start(options, self.value(), members.value()));
  const auto cluster = find_cluster(options, self.value(), members.value(), env, peer_layer);
  QUORATE_RETURN_IF_ERROR(cluster);
  RuntimeOptions settings;
  settings.cluster = cluster.value();
  settings.id = self.value();
  std::error_code nowhere;  // the path is absolute, because the program may change its directory
  settings.directory = std::filesystem::absolute(options.directory, nowhere).string();
  settings.create = options.start != Start::kRestart;
  settings.listen = listen.value();
  settings.advertised = address.value();
  settings.peer_layer = std::move(peer_layer);
  settings.log.segment_bytes = options.segment_bytes;
  settings.log.max_segments = max_segments_of(options);
  settings.limits.budgets.cache_bytes = options.cache_bytes;
  settings.hashes = options.compare_every ? HashPolicy{*options.compare_every, false}
                                          : HashPolicy{kDefaultHashInterval, true};
  settings.snapshots.after_bytes = options.snapshot_after_bytes;
  settings.snapshots.bytes_per_second = options.snapshot_bytes_per_second;
  settings.limits.max_requests = options.max_waiting_requests;
  settings.apply_threads = options.apply_threads;
  settings.deadline = options.request_timeout;
  settings.core.set_timeouts(options.heartbeat_interval, options.election_timeout);
  settings.core.quiesce_after = options.quiesce_after;
  settings.core.lease_reads = options.lease_reads;
  settings.core.slow_leader_handover = options.slow_leader_handover;
  settings.core.snapshot_for_empty_peers = true;
  settings.group_options = options.group_options;
  const Location* const listed = members->find(settings.id);
  settings.is_witness = listed != nullptr
                            ? listed->is_witness
                            : env.files().exists(env::join(settings.directory, kWitnessFile));
  for (const Location& member : members->all()) {
    settings.contacts[member.id] = member.address;
  }
  return settings;
}

}  // namespace quorate
