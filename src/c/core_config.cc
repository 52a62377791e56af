#include "c/core_config.h"

#include <algorithm>
#include <limits>
#include <new>
#include <utility>

#include "base/result.h"
#include "c/abi_helpers.h"

namespace quorate::abi {
namespace {

// The latest time that callers may pass. Adding timeouts to it cannot overflow 64 bits.
constexpr std::uint64_t kLastInstant = std::uint64_t{1} << 62U;
// A core that starts at this time can run for 70,000 years before its deadlines exceed
// kLastInstant.
constexpr std::uint64_t kMaxStartTime = kLastInstant / 2;
constexpr std::uint64_t kMaxTime = std::uint64_t{24} * 3600 * 1'000'000;

Error config_error(const char* name, const std::string& why) {
  return invalid(std::string{"config."} + name + ": " + why);
}

std::uint64_t or_default(std::uint64_t value, std::uint64_t usual) {
  return value > 0 ? value : usual;
}

Result<void> check_switches(const quorate_core_config& config) {
  for (const auto& [value, name] : {std::pair{config.pre_vote, "pre_vote"},
                                    {config.check_quorum, "check_quorum"},
                                    {config.empty_entry, "empty_entry"}}) {
    if (value > 1) {
      return config_error(name, std::to_string(value) + "; must be 0 or 1");
    }
  }
  if (config.pre_vote == 0 && config.empty_entry != 0) {
    return config_error("pre_vote",
                        "0; set it to 1. PreVote may be off only if empty_entry is also 0, which "
                        "is meant for the test suite of the MIT course");
  }
  return {};
}

Result<void> check_times(const quorate_core_config& config) {
  for (const auto& [value, name] : {std::pair{config.heartbeat_us, "heartbeat_us"},
                                    {config.election_min_us, "election_min_us"},
                                    {config.election_max_us, "election_max_us"},
                                    {config.resend_us, "resend_us"},
                                    {config.snapshot_resend_us, "snapshot_resend_us"}}) {
    if (value > kMaxTime) {
      return config_error(name, std::to_string(value) + " us; must be at most a day");
    }
  }
  return {};
}

Result<void> set_times(const quorate_core_config& config, TestOptions& options) {
  QUORATE_RETURN_IF_ERROR(check_times(config));
  const std::uint64_t heartbeat = or_default(config.heartbeat_us, 50'000);
  const std::uint64_t election_min = or_default(config.election_min_us, 250'000);
  const std::uint64_t election_max = or_default(config.election_max_us, 2 * election_min);
  if (election_min < 2 * heartbeat) {
    return config_error("election_min_us",
                        std::to_string(election_min) + " us with a heartbeat of " +
                            std::to_string(heartbeat) +
                            " us; must be at least two heartbeats, or one late message "
                            "causes an election");
  }
  if (election_max < election_min) {
    return config_error("election_max_us", std::to_string(election_max) + " us; must be at least " +
                                               std::to_string(election_min) +
                                               ", which is election_min_us");
  }
  const std::uint64_t resend = or_default(config.resend_us, election_min / 2);
  const auto duration = [](std::uint64_t micros) {
    return Duration{static_cast<Duration::rep>(micros)};
  };
  options.set_timeouts(duration(heartbeat), duration(election_min));
  options.election_jitter = duration(election_max - election_min);
  options.resend_timeout = duration(resend);
  options.snapshot_timeout = duration(or_default(config.snapshot_resend_us, resend));
  return {};
}

Result<void> set_limits(const quorate_core_config& config, TestOptions& options) {
  constexpr std::uint64_t kMax = std::numeric_limits<std::uint32_t>::max();
  if (config.max_inflight_messages > kMax) {
    return config_error("max_inflight_messages", "must be at most " + std::to_string(kMax));
  }
  options.max_append_bytes = or_default(config.max_append_bytes, options.max_append_bytes);
  options.max_inflight_bytes = or_default(config.max_inflight_bytes, options.max_inflight_bytes);
  options.max_inflight_messages = static_cast<std::uint32_t>(
      or_default(config.max_inflight_messages, options.max_inflight_messages));
  options.max_uncommitted_bytes =
      or_default(config.max_uncommitted_bytes, options.max_uncommitted_bytes);
  options.compaction_tail = config.entries_behind_snapshot;
  // The core keeps its whole log in memory, because it cannot read the caller's disk.
  options.log_window_bytes = std::numeric_limits<std::uint64_t>::max();
  return {};
}

Result<TestOptions> options_of(const quorate_core_config& config) {
  if (config.id == 0) {
    return config_error("id", "0 is not a valid id; give each member its own number from 1 on");
  }
  QUORATE_RETURN_IF_ERROR(check_switches(config));
  TestOptions options;
  options.id = NodeId{config.id};
  options.seed = config.seed;
  options.pre_vote = config.pre_vote != 0;
  options.check_quorum = config.check_quorum != 0;
  options.empty_entry = config.empty_entry != 0;
  QUORATE_RETURN_IF_ERROR(set_times(config, options));
  QUORATE_RETURN_IF_ERROR(set_limits(config, options));
  return options;
}

// Returns all members of the group, including this one. Returns an empty configuration if the
// caller has not set any.
Result<Configuration> members_of(const quorate_core_config& config) {
  Configuration members;
  if (config.peer_count == 0) {
    return members;
  }
  QUORATE_RETURN_IF_ERROR(
      check_list("config.peers", config.peers, config.peer_count, sizeof(uint64_t)));
  for (std::size_t i = 0; i < config.peer_count; ++i) {
    members.voters.emplace_back(config.peers[i]);
  }
  std::ranges::sort(members.voters);
  if (members.voters.front() == kNoNode) {
    return config_error("peers", "0 is not a valid id; give each member its own number from 1 on");
  }
  if (const auto twice = std::ranges::adjacent_find(members.voters);
      twice != members.voters.end()) {
    return config_error("peers", std::to_string(twice->value()) + " is named twice");
  }
  const auto place = std::ranges::lower_bound(members.voters, NodeId{config.id});
  if (place == members.voters.end() || *place != NodeId{config.id}) {
    members.voters.insert(place, NodeId{config.id});
  }
  return members;
}

Result<MemoryStorage> storage_of(const quorate_core_config& config, const Configuration& members) {
  auto state = copy_input("config.state", config.state, config.state_size);
  QUORATE_RETURN_IF_ERROR(state);
  auto snapshot = copy_input("config.snapshot", config.snapshot, config.snapshot_size);
  QUORATE_RETURN_IF_ERROR(snapshot);
  if (!state->empty()) {
    return MemoryStorage::from(NodeId{config.id}, *state, *snapshot);
  }
  if (!snapshot->empty()) {
    return config_error(
        "snapshot",
        "the state that was persisted with it is missing; give both, or neither for "
        "a new member");
  }
  if (members.voters.empty()) {
    return config_error("peers", "empty; give the members of the group, or the persisted state");
  }
  return MemoryStorage{NodeId{config.id}, members};
}

Result<void> check_members(const InitialState& restored, NodeId self, const Configuration& named) {
  const Configuration& members = restored.configurations.empty()
                                     ? restored.snapshot.configuration
                                     : restored.configurations.back().configuration;
  if (!members.is_voter(self)) {
    return config_error("id", std::to_string(self.value()) +
                                  "; the state belongs to a group with the members " +
                                  describe(members) + "; it may be the state of another member");
  }
  if (!named.voters.empty() && named.voters != members.voters) {
    return config_error(
        "peers",
        describe(named) + "; the state belongs to a group with the members " + describe(members));
  }
  return {};
}

Result<Index> applied_of(const quorate_core_config& config, const wire::PersistentState& state) {
  const Index snapshot = state.snapshot.last.index;
  const Index last = state.base.index + state.entries.size();
  if (config.applied == 0) {
    return snapshot;
  }
  const Index applied{config.applied};
  if (applied < snapshot) {
    return config_error("applied", std::to_string(config.applied) +
                                       "; the persisted snapshot has the index " +
                                       std::to_string(snapshot.value()) +
                                       "; restore the state machine from it, and give this index");
  }
  if (applied > last) {
    return config_error("applied", std::to_string(config.applied) + "; must be from " +
                                       std::to_string(snapshot.value()) +
                                       ", the index of the snapshot, to " +
                                       std::to_string(last.value()) + ", the end of the log");
  }
  return applied;
}

}  // namespace

AbiOutcome check_config_version(std::uint32_t version, std::size_t size) {
  return check_layout("config", "quorate_core_config", version, size, sizeof(quorate_core_config));
}

Result<Instant> time_of(std::uint64_t microseconds) {
  if (microseconds > kLastInstant) {
    return invalid("now: " + std::to_string(microseconds) +
                   " us; must be at most 2^62, counted from any origin");
  }
  return instant(static_cast<std::int64_t>(microseconds));
}

Result<Bytes> copy_input(const char* name, const void* bytes, std::size_t size) {
  QUORATE_RETURN_IF_ERROR(check_bytes(name, bytes, size));
  try {
    return size == 0 ? Bytes{} : Bytes::copy_of({static_cast<const std::byte*>(bytes), size});
  } catch (const std::bad_alloc&) {
    return Error{ErrorCode::kExhausted, "out of memory"};  // short enough to need no allocation
  }
}

Result<CoreSetup> core_setup(const quorate_core_config& config) {
  if (config.now > kMaxStartTime) {
    return config_error(
        "now", std::to_string(config.now) + " us; must be at most 2^61, counted from any origin");
  }
  auto options = options_of(config);
  QUORATE_RETURN_IF_ERROR(options);
  auto members = members_of(config);
  QUORATE_RETURN_IF_ERROR(members);
  auto storage = storage_of(config, *members);
  QUORATE_RETURN_IF_ERROR(storage);
  const wire::PersistentState& state = storage->state();
  auto applied = applied_of(config, state);
  QUORATE_RETURN_IF_ERROR(applied);
  auto restored = InitialState::from_entries(state.hard_state, state.snapshot, state.base,
                                             state.entries, *applied);
  QUORATE_RETURN_IF_ERROR(restored);
  QUORATE_RETURN_IF_ERROR(check_members(*restored, options->id, *members));
  return CoreSetup{*options, std::move(*restored), std::move(*storage),
                   instant(static_cast<std::int64_t>(config.now))};
}

}  // namespace quorate::abi
