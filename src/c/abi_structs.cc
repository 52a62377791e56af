#include "c/abi_structs.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "c/abi_helpers.h"
#include "node/runtime_options.h"
#include "quorate/options.h"

namespace quorate::abi {
namespace {

using std::chrono::milliseconds;

Error node_field(const std::string& name, const std::string& why) {
  return invalid("config." + name + ": " + why);
}

std::string text_of(const char* text) { return text == nullptr ? std::string{} : text; }

// Sets `time` to `value` milliseconds. The value 0 keeps the default.
Result<void> set_time(const char* name, std::uint64_t value, milliseconds& time) {
  if (value > static_cast<std::uint64_t>(kMaxConfigurableTime.count())) {
    return node_field(name, std::to_string(value) + " ms; must be at most a day");
  }
  if (value > 0) {
    time = milliseconds{static_cast<std::int64_t>(value)};
  }
  return {};
}

Result<void> set_times(const quorate_node_config& config, NodeOptions& options) {
  const struct {
    const char* name;
    std::uint64_t value;
    milliseconds& time;
  } times[] = {
      {"heartbeat_ms", config.heartbeat_ms, options.heartbeat_interval},
      {"election_timeout_ms", config.election_timeout_ms, options.election_timeout},
      {"request_timeout_ms", config.request_timeout_ms, options.request_timeout},
      {"quiesce_after_ms", config.quiesce_after_ms, options.quiesce_after},
  };
  for (const auto& each : times) {
    QUORATE_RETURN_IF_ERROR(set_time(each.name, each.value, each.time));
  }
  return {};
}

void set_sizes(const quorate_node_config& config, NodeOptions& options) {
  if (config.snapshot_after_bytes != 0) {
    options.snapshot_after_bytes =
        config.snapshot_after_bytes == QUORATE_NEVER ? 0 : config.snapshot_after_bytes;
  }
  if (config.cache_bytes != 0) {
    options.cache_bytes = config.cache_bytes;
  }
  options.log_bytes = config.log_bytes;
  if (config.segment_bytes != 0) {
    options.segment_bytes = config.segment_bytes;
  }
  if (config.apply_threads != 0) {
    options.apply_threads = config.apply_threads;
  }
  if (config.max_waiting_requests != 0) {
    options.max_waiting_requests = config.max_waiting_requests;
  }
}

Result<void> set_lists(const quorate_node_config& config, NodeOptions& options) {
  QUORATE_RETURN_IF_ERROR(
      check_list("config.members", config.members, config.member_count, sizeof(quorate_member)));
  QUORATE_RETURN_IF_ERROR(
      check_list("config.groups", config.groups, config.group_count, sizeof(uint64_t)));
  for (std::size_t i = 0; i < config.member_count; ++i) {
    auto member = member_of("config.members", &config.members[i]);
    QUORATE_RETURN_IF_ERROR(member);
    options.members.push_back(std::move(*member));
  }
  if (config.group_count > 0) {
    options.groups.clear();
  }
  for (std::size_t i = 0; i < config.group_count; ++i) {
    options.groups.emplace_back(config.groups[i]);
  }
  return {};
}

}  // namespace

AbiOutcome check_node_config_version(std::uint32_t version, std::size_t size) {
  return check_layout("config", "quorate_node_config", version, size, sizeof(quorate_node_config));
}

AbiOutcome check_machine(const char* field, const quorate_machine* machine) {
  if (machine == nullptr) {
    return missing(field);
  }
  if (AbiOutcome known = check_layout("machine", "quorate_machine", machine->version, machine->size,
                                      sizeof(quorate_machine));
      !known.ok()) {
    return known;
  }
  const std::pair<const char*, bool> needed[] = {{"machine.open", machine->open != nullptr},
                                                 {"machine.apply", machine->apply != nullptr},
                                                 {"machine.snapshot", machine->snapshot != nullptr},
                                                 {"machine.restore", machine->restore != nullptr}};
  for (const auto& [name, is_set] : needed) {
    if (!is_set) {
      return missing(name);
    }
  }
  return {};
}

AbiOutcome check_node_config(const quorate_node_config& config) {
  AbiOutcome known = check_node_config_version(config.version, config.size);
  if (!known.ok()) {
    return known;
  }
  return check_machine("config.machine", config.machine);
}

Result<Member> member_of(const char* field, const quorate_member* member) {
  if (member == nullptr) {
    return invalid(std::string{field} + ": NULL");
  }
  if (member->address == nullptr) {
    return invalid(std::string{field} + ": n" + std::to_string(member->id) +
                   " has no address: NULL");
  }
  return Member{NodeId{member->id}, member->address};
}

Result<NodeOptions> node_options(const quorate_node_config& config) {
  NodeOptions options;
  options.directory = text_of(config.directory);
  options.address = text_of(config.address);
  options.listen = text_of(config.listen);
  options.initial_snapshot = text_of(config.initial_snapshot);
  options.id = NodeId{config.id};
  options.tls = {text_of(config.tls_certificate), text_of(config.tls_key),
                 text_of(config.tls_trusted_ca)};
  if (config.cluster != nullptr) {
    options.cluster = config.cluster;
  }
  if (config.start > QUORATE_START_JOIN) {
    return node_field("start", std::to_string(config.start) + "; must be a quorate_start");
  }
  options.start = static_cast<Start>(config.start);
  if (config.lease_reads > 1) {
    return node_field("lease_reads", std::to_string(config.lease_reads) + "; must be 0 or 1");
  }
  options.lease_reads = config.lease_reads == 1;
  if (config.no_forwarding > 1) {
    return node_field("no_forwarding", std::to_string(config.no_forwarding) + "; must be 0 or 1");
  }
  options.forward = config.no_forwarding == 0;
  if (config.keep_slow_leader > 1) {
    return node_field("keep_slow_leader",
                      std::to_string(config.keep_slow_leader) + "; must be 0 or 1");
  }
  options.slow_leader_handover = config.keep_slow_leader == 0;
  if (config.compare_every != 0) {
    options.compare_every = config.compare_every == QUORATE_NEVER ? 0 : config.compare_every;
  }
  set_sizes(config, options);
  for (const auto& set : {set_times(config, options), set_lists(config, options)}) {
    QUORATE_RETURN_IF_ERROR(set);
  }
  return options;
}

namespace {

static_assert(static_cast<std::uint32_t>(NodeEvent::Kind::kCaughtUp) + 1 ==
              QUORATE_EVENT_CAUGHT_UP);
static_assert(static_cast<std::uint32_t>(NodeEvent::Kind::kFenced) + 1 == QUORATE_EVENT_FENCED);
static_assert(static_cast<std::uint32_t>(Health::kStalled) == QUORATE_HEALTH_STALLED);
static_assert(static_cast<std::uint32_t>(Health::kDiskFull) == QUORATE_HEALTH_DISK_FULL);
static_assert(kMaxCommandBytes == QUORATE_MAX_COMMAND_BYTES);

quorate_status status_of_refusal(Refusal why) {
  switch (why) {
    case Refusal::kNotLeader:
      return QUORATE_NOT_LEADER;
    case Refusal::kBusy:
      return QUORATE_BUSY;
    case Refusal::kInvalid:
    case Refusal::kForbidden:
    case Refusal::kConflict:   // the C interface has no conditional changes
    case Refusal::kCancelled:  // and no cancellation
      return QUORATE_INVALID;
    case Refusal::kRejected:
      return QUORATE_REJECTED;
    case Refusal::kNeedsUpgrade:
      return QUORATE_NEEDS_UPGRADE;
    case Refusal::kInternalError:
      return QUORATE_INTERNAL_ERROR;
    case Refusal::kTransferring:
    case Refusal::kChangePending:
    case Refusal::kNotReady:
    case Refusal::kTimedOut:
    case Refusal::kSuperseded:
      return QUORATE_NO_EFFECT;
    case Refusal::kShutDown:
      return QUORATE_UNAVAILABLE;
    case Refusal::kIo:
      return QUORATE_IO;
  }
  return QUORATE_NO_EFFECT;
}

quorate_status status_of_outcome(const Outcome& outcome) {
  switch (outcome.status) {
    case OutcomeStatus::kDone:
      return QUORATE_OK;
    case OutcomeStatus::kRefused:
      return status_of_refusal(outcome.refusal.value());
    case OutcomeStatus::kUnknown:
      return QUORATE_UNKNOWN;
  }
  return QUORATE_UNKNOWN;
}

void point(const std::vector<std::uint64_t>& from, const std::uint64_t*& ids, std::size_t& count) {
  ids = from.empty() ? nullptr : from.data();
  count = from.size();
}

std::vector<std::uint64_t> numbers_of(const std::vector<NodeId>& nodes) {
  std::vector<std::uint64_t> numbers;
  for (const NodeId node : nodes) {
    numbers.push_back(node.value());
  }
  return numbers;
}

}  // namespace

AbiOutcome outcome_of_request(const Outcome& outcome) {
  return outcome.done()
             ? AbiOutcome{}
             : AbiOutcome{
                   status_of_outcome(outcome), describe(outcome), outcome.leader.value(),
                   outcome.status == OutcomeStatus::kUnknown ? outcome.position.index.value() : 0};
}

AbiOutcome outcome_of_error(const Error& error) {
  switch (error.code) {
    case ErrorCode::kInvalid:
      return refused(QUORATE_INVALID, error.message);
    case ErrorCode::kNotFound:
      return refused(QUORATE_NOT_FOUND, error.message);
    case ErrorCode::kCorrupt:
      return refused(QUORATE_CORRUPT, error.message);
    case ErrorCode::kExhausted:
      return refused(QUORATE_EXHAUSTED, error.message);
    case ErrorCode::kIo:
      return refused(QUORATE_IO, error.message);
    case ErrorCode::kUnavailable:
      return refused(QUORATE_UNAVAILABLE, error.message);
  }
  return refused(QUORATE_INVALID, error.message);
}

quorate_outcome outcome_in_c(const Outcome& outcome) {
  const std::string& result = outcome.result;
  return {outcome.position.index.value(), outcome.position.term.value(),
          result.empty() ? nullptr : reinterpret_cast<const std::uint8_t*>(result.data()),
          result.size()};
}

std::unique_ptr<OwnedStatus> owned_status(const GroupStatus& status) {
  auto owned = std::make_unique<OwnedStatus>();
  owned->role = role_of(status.role);
  owned->health = static_cast<std::uint32_t>(status.health);
  owned->leader = status.leader.value();
  owned->term = status.term.value();
  owned->committed = status.committed.value();
  owned->applied = status.applied.value();
  owned->last = status.last.value();
  owned->snapshot = status.snapshot.value();
  owned->quiescent = status.quiescent ? 1 : 0;
  owned->removed = status.removed ? 1 : 0;
  owned->diverged_at = status.diverged_at.value();
  owned->version = status.version;
  owned->available_version = status.available_version;
  owned->voter_ids = numbers_of(status.voters);
  owned->learner_ids = numbers_of(status.learners);
  owned->text = status.health_detail;
  point(owned->voter_ids, owned->voters, owned->voter_count);
  point(owned->learner_ids, owned->learners, owned->learner_count);
  owned->health_detail = owned->text.c_str();
  return owned;
}

quorate_event event_of(const NodeEvent& event) {
  return {static_cast<std::uint32_t>(event.kind) + 1,
          role_of(event.role),
          event.group.value(),
          event.node.value(),
          event.term.value(),
          event.index.value(),
          event.text.c_str()};
}

}  // namespace quorate::abi
