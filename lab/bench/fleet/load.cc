#include "lab/bench/fleet/load.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/assert.h"
#include "env/posix/system.h"

namespace quorate::bench {
namespace {

constexpr Duration kRecoveryInterval = std::chrono::milliseconds{20};
// A write is not sent or repeated later than this. A kubelet has the same timeout for its Lease.
constexpr Duration kWriteTimeout = std::chrono::seconds{10};

}  // namespace

std::string watch_request(const Resource& resource, std::int64_t start_revision) {
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(resource.key(0));
  create.set_range_end(resource.range_end());
  create.set_prev_kv(true);
  create.set_start_revision(start_revision);
  return request.SerializeAsString();
}

FleetLoad::FleetLoad(const Setup& setup) : setup_(setup) {
  for (std::size_t kind = 0; kind < targets_.size(); ++kind) {
    Target& target = targets_[kind];
    target.resource = &setup.resources[kind];
    const std::vector<std::uint32_t> order = target.resource->shuffled(2);
    target.idle_objects.assign(order.begin(), order.end());
    for (std::size_t client = 0; client < setup.clients && !order.empty(); ++client) {
      Channel& channel = target.channels.emplace_back();
      channel.load = this;
      channel.resource = target.resource;
      channel.client = client;
      channel.start_revision = setup.revision;
    }
  }
}

void FleetLoad::set_pace(const Pace& pace) {
  const MutexLock lock{mutex_};
  new_pace_ = pace;
}

void FleetLoad::set_killed_member(std::optional<std::size_t> member) {
  const MutexLock lock{mutex_};
  killed_member_ = member;
}

LoadProgress FleetLoad::progress() const {
  const MutexLock lock{mutex_};
  return published_;
}

void FleetLoad::turn() {
  const Instant now = env::read_clock();
  if (now >= next_recovery_) {
    recover(now);
  }
  while (next_start() <= now) {
    plan_write(next_start());
  }
  while (pace_.saturates && backlog_.size() + outstanding() < pace_.max_outstanding) {
    plan_write(now);
  }
  start_writes(now);
  if (!loop_.turn(std::min(next_start(), next_recovery_) - env::read_clock())) {
    for (Target& target : targets_) {
      for (Channel& channel : target.channels) {
        if (!loop_.has(channel.connection)) {
          channel.connection = nullptr;
        }
      }
    }
  }
  exchange_with_other_threads(env::read_clock());
}

void FleetLoad::exchange_with_other_threads(Instant now) {
  progress_.pending = backlog_.size() + outstanding();
  progress_.lease_revision = setup_.resources[kLeaseObjects].watched_revision(0);
  advance_unused_watches();
  progress_.watched_revision = INT64_MAX;
  for (const Target& target : targets_) {
    for (const Channel& channel : target.channels) {
      progress_.watched_revision = std::min(progress_.watched_revision, watched_revision(channel));
    }
  }
  const MutexLock lock{mutex_};
  published_ = progress_;
  if (new_pace_) {
    pace_ = *std::exchange(new_pace_, std::nullopt);
    pace_start_ = now;
    planned_ = 0;
  }
}

// A resource whose share of the writes is zero has no new events. Its watches follow the newest
// revision, because they would otherwise prevent all compactions.
void FleetLoad::advance_unused_watches() {
  for (const ResourceKind kind : {kLeaseObjects, kPods, k64KibObjects, k1MibObjects}) {
    Target& target = targets_[kind];
    if (pace_.large.percent(kind) == 0 && !target.has_abandoned_write &&
        target.idle_objects.size() == target.resource->count() &&
        target.resource->watches_are_current()) {
      for (Channel& channel : target.channels) {
        channel.start_revision = std::max(channel.start_revision, newest_revision_);
      }
    }
  }
}

// Restores connections and watches, and repeats failed writes.
void FleetLoad::recover(Instant now) {
  next_recovery_ = now + kRecoveryInterval;
  MutexLock lock{mutex_};
  const std::optional<std::size_t> killed_member = killed_member_;
  lock.unlock();
  for (Target& target : targets_) {
    for (Channel& channel : target.channels) {
      reconnect(channel, killed_member);
    }
  }
  for (Write* write : std::exchange(to_repeat_, {})) {
    if (now > write->plan.start + kWriteTimeout) {
      targets_[write->plan.resource].has_abandoned_write = true;
      finish(*write, WriteOutcome::kTimedOut);
    } else {
      send(*write);
    }
  }
}

void FleetLoad::reconnect(Channel& channel, std::optional<std::size_t> killed_member) {
  const std::size_t members = setup_.cluster.size();
  const std::size_t usual = (setup_.first_member + channel.client) % members;
  const std::size_t member = usual == killed_member ? (usual + 1) % members : usual;
  if (channel.connection != nullptr && channel.member != usual && member == usual) {
    channel.connection->lose("the client returns to its member");
    loop_.drop(std::exchange(channel.connection, nullptr));
  }
  if (channel.connection == nullptr && member != killed_member) {
    channel.connection = loop_.connect(setup_.cluster.port(member)).value_or(nullptr);
    channel.member = member;
  }
  if (channel.connection != nullptr && !std::exchange(channel.watches, true)) {
    channel.connection->begin(
        kWatchPath, watch_request(*channel.resource, watched_revision(channel) + 1), true, channel);
  }
}

// Returns the planned start of the next write. The writes of one millisecond start together, which
// saves system calls.
Instant FleetLoad::next_start() const {
  return pace_.rate == 0 ? kNever
                         : pace_start_ + std::chrono::milliseconds{planned_ * 1000 / pace_.rate};
}

void FleetLoad::plan_write(Instant start) {
  const ResourceKind small = ++planned_ % 11 == 0 ? kPods : kLeaseObjects;
  backlog_.push_back(
      {start, setup_.recorder.on_planned(start), pace_.large.choose(planned_, small)});
}

void FleetLoad::start_writes(Instant now) {
  for (; !backlog_.empty(); backlog_.pop_front()) {
    const PlannedWrite& plan = backlog_.front();
    if (now > plan.start + kWriteTimeout) {
      setup_.recorder.on_write_ended(plan.step, plan.start, now, WriteOutcome::kTimedOut);
      continue;
    }
    std::deque<std::uint32_t>& idle_objects = targets_[plan.resource].idle_objects;
    if (outstanding() >= pace_.max_outstanding || idle_objects.empty()) {
      return;
    }
    if (unused_.empty()) {
      unused_.push_back(&writes_.emplace_back());
    }
    Write& write = *unused_.back();
    unused_.pop_back();
    write.load = this;
    write.plan = plan;
    write.object = idle_objects.front();
    write.acknowledged = false;
    idle_objects.pop_front();
    send(write);
  }
}

void FleetLoad::send(Write& write) {
  Target& target = targets_[write.plan.resource];
  GrpcConnection* connection = target.channels[target.calls++ % setup_.clients].connection;
  if (connection == nullptr) {
    to_repeat_.push_back(&write);
    return;
  }
  set_update(*target.resource, write.object, request_);
  const bool serialized = request_.SerializeToString(&request_bytes_);
  QUORATE_ASSERT(serialized);
  connection->begin(kTxnPath, request_bytes_, false, write);
}

Result<void> FleetLoad::on_response(Write& write, std::string_view bytes) {
  QUORATE_RETURN_IF_ERROR(parse_response(bytes, response_));
  Resource& resource = *targets_[write.plan.resource].resource;
  write.acknowledged = true;
  if (!response_.succeeded()) {
    // This is correct only if an earlier attempt has written the same value.
    return resource.check_conflict(write.object, conflicting_object(response_));
  }
  resource.on_acknowledged(write.object, response_.header().revision());
  newest_revision_ = std::max(newest_revision_, response_.header().revision());
  return {};
}

void FleetLoad::on_call_ended(Write& write, const client::CallEnd& end) {
  if (write.acknowledged) {
    ++progress_.writes;
    finish(write, WriteOutcome::kAcknowledged);
  } else if (is_refusal(end)) {
    finish(write, WriteOutcome::kRefused);
  } else {
    targets_[write.plan.resource].resource->on_unknown_outcome(write.object);
    setup_.recorder.on_retry(write.plan.step, describe(end.status));
    to_repeat_.push_back(&write);
  }
}

void FleetLoad::finish(Write& write, WriteOutcome outcome) {
  Target& target = targets_[write.plan.resource];
  setup_.recorder.on_write_ended(write.plan.step, write.plan.start, env::read_clock(), outcome,
                                 target.resource->value_bytes());
  target.idle_objects.push_back(write.object);
  unused_.push_back(&write);
}

Result<void> FleetLoad::on_events(Channel& channel, std::string_view bytes) {
  QUORATE_RETURN_IF_ERROR(parse_response(bytes, events_));
  if (events_.canceled()) {
    return corrupt(
        fmt::format("the watch of client {} was cancelled after revision {} (compacted: {}) {}",
                    channel.client + 1, watched_revision(channel), events_.compact_revision(),
                    events_.cancel_reason()));
  }
  for (const mvccpb::Event& event : events_.events()) {
    QUORATE_RETURN_IF_ERROR(channel.resource->check_event(channel.client, event));
    ++progress_.events;
  }
  return {};
}

void FleetLoad::note(const Result<void>& check) {
  if (progress_.check && !check) {
    progress_.check = check;
  }
}

std::int64_t FleetLoad::watched_revision(const Channel& channel) {
  return std::max(channel.start_revision, channel.resource->watched_revision(channel.client));
}

}  // namespace quorate::bench
