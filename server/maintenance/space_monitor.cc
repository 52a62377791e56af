#include "server/maintenance/space_monitor.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <utility>
#include <variant>

#include "server/calls/service_context.h"
#include "wire/encoder.h"

namespace quorate::server {
namespace {

// The leader forgets the limit of a voter that has not reported it for this time.
constexpr Duration kLimitLifetime = std::chrono::seconds{10};
// The old files outlast a rewrite while their snapshot is kept for another member. They do not
// lower the limit for this time.
constexpr Duration kOldFilesLifetime = std::chrono::minutes{1};

struct LimitResponse {
  bool is_known = false;
  SpaceLimit limit;
};
void layout(auto& io, Is<LimitResponse> auto& v) {
  io("is_known", v.is_known);
  io("bytes", v.limit.bytes);
  io("follows_disk", v.limit.follows_disk);
  io("index_share", v.limit.index_share);
}

struct LimitRequest {
  using Response = LimitResponse;
  static constexpr std::uint64_t kKind = kSpaceLimitRequest;
  static constexpr bool kRepeatable = true;
  static constexpr Duration kTimeout = std::chrono::seconds{2};
};
void layout(auto& /*io*/, Is<LimitRequest> auto& /*v*/) {}

// Returns the size that a limit or a quota permits.
std::uint64_t permitted(std::uint64_t bytes) {
  return bytes == 0 ? std::numeric_limits<std::uint64_t>::max() : bytes;
}

std::uint64_t store_size_of(const SpaceLimit& limit) { return permitted(limit.bytes); }
std::uint64_t index_share_of(const SpaceLimit& limit) { return limit.index_share; }

// The lowest and the highest limits that a silent voter can have.
constexpr SpaceLimit kNoRoom{.bytes = 1, .index_share = 0};
constexpr SpaceLimit kNoLimit{};

}  // namespace

SpaceMonitor::SpaceMonitor(env::Executor& loop, Backend& backend, Defragmenter& defragmenter,
                           SpaceSettings settings)
    : loop_(loop), backend_(backend), defragmenter_(defragmenter), settings_(std::move(settings)) {}

void SpaceMonitor::start() {
  backend_.peers().handle<LimitRequest>(
      [this](NodeId /*from*/, const LimitRequest& /*request*/, const auto& respond) {
        loop_.run([this, respond] {
          respond(LimitResponse{own_limit_.has_value(), own_limit_.value_or(SpaceLimit{})});
        });
      });
}

SpaceMonitor::StoredSpace SpaceMonitor::read_space(const kv::Store& store) {
  const kv::ClusterSettings& settings = store.settings();
  std::vector<kv::Alarm> alarms = settings.alarms();
  std::erase_if(alarms, [&](const kv::Alarm& alarm) {
    return alarm.kind != kv::AlarmKind::kNoSpace || !settings.is_automatic(alarm);
  });
  return {{store.bytes(), store.keys().freed_bytes(), store.engine().file_bytes()},
          settings.quota(),
          settings.is_active(kv::AlarmKind::kNoSpace),
          std::move(alarms),
          store.keys().is_clean(),
          store.index_memory(),
          store.keys().index_growth(),
          settings.index_quota()};
}

void SpaceMonitor::check(const DiskSpace& disk, const Status& raft_status) {
  loop_.assert_on_loop();
  if (backend_.leader() == backend_.self()) {
    request_limits(raft_status);
  } else {
    configuration_ = {};
    reports_.clear();
  }
  if (backend_.condition().store_is_full) {  // the store answers no reads
    update_own_limit(disk, 0);
    return;
  }
  if (!backend_.has_caught_up() || std::exchange(is_reading_, true)) {
    return;
  }
  backend_.read_and_continue(
      Freshness::kImmediate, [this, disk](const rpc::Status& status, const kv::Store* store) {
        const auto stored = status.ok() ? std::optional{read_space(*store)} : std::nullopt;
        return [this, disk, stored] {
          is_reading_ = false;
          if (!stored) {
            return;
          }
          if (!is_rewrite_due_ && !was_rewriting_) {
            is_rewrite_due_ = schedule_.begin_if_due(loop_.now(), stored->sizes, disk);
          }
          update_own_limit(disk, stored->sizes.used);
          observe_index(*stored);
          reclaim(disk, *stored);
          if (backend_.leader() == backend_.self() && !configuration_.voters.empty() &&
              pending_proposals_ == 0) {
            reports_[backend_.self()] = {loop_.now(), *own_limit_};
            enforce_majority_limit(*stored);
            enforce_majority_index_limit(*stored);
          }
        };
      });
}

void SpaceMonitor::update_own_limit(const DiskSpace& disk, std::uint64_t used) {
  // A rewrite uses the room that the limit has left for it, so it must not lower the limit. The
  // storage engine may begin a due rewrite by itself.
  was_rewriting_ = reclaim_ != Reclaim::kIdle || defragmenter_.running() > 0;
  std::uint64_t limit = disk_limit(disk, used);
  if (was_rewriting_ || is_rewrite_due_) {
    old_files_until_ = loop_.now() + kOldFilesLifetime;
  } else if (own_limit_ && limit >= own_limit_->bytes) {
    old_files_until_ = Instant::min();
  }
  if (loop_.now() < old_files_until_ && own_limit_) {
    const std::uint64_t without_copy = disk_limit({disk.free + used, disk.reserve}, used);
    limit = std::clamp(own_limit_->bytes, limit, without_copy);
  }
  own_limit_ = {settings_.fixed_quota.value_or(limit), !settings_.fixed_quota,
                settings_.index_share};
  // The warning ends at a lower size than it begins, so that it is not repeated every second.
  const bool is_low =
      is_nearly_full(limit, is_low_ ? used + used / 8 : used) || !has_room_again(limit, used);
  if (std::exchange(is_low_, is_low) != is_low) {
    backend_.stats().set_disk_low(is_low);
    settings_.on_low_space(is_low, disk);
  }
}

void SpaceMonitor::observe_index(const StoredSpace& stored) {
  const std::uint64_t index_bytes = stored.index_memory;
  settings_.messages->set_index_bytes(index_bytes);
  // The warning begins at 80% and ends at 70%, so that it is not repeated every second.
  const bool is_low = index_bytes > settings_.index_share / 10 * (is_memory_low_ ? 7 : 8);
  if (std::exchange(is_memory_low_, is_low) != is_low) {
    backend_.stats().set_memory_low(is_low);
    if (settings_.on_low_memory) {
      settings_.on_low_memory(is_low, index_bytes);
    }
  }
}

// ---- Returning space to the file system

void SpaceMonitor::reclaim(const DiskSpace& disk, const StoredSpace& stored) {
  if (reclaim_ == Reclaim::kNeedsSnapshot) {
    replace_snapshot();
  }
  if (!is_rewrite_due_ || was_rewriting_) {
    return;
  }
  const StoreSizes& sizes = stored.sizes;
  if (disk.free >= sizes.used) {
    is_rewrite_due_ = false;
    reclaim_ = Reclaim::kRunning;
    defragmenter_.run([this](const rpc::Status& /*status*/) {
      loop_.post([this] { reclaim_ = Reclaim::kNeedsSnapshot; });
    });
  } else if (stored.is_clean && std::exchange(snapshot_files_, sizes.files) != sizes.files) {
    // If the storage engine has rewritten files by itself, the last snapshot occupies the room.
    replace_snapshot();
  }
}

// Ensures that no snapshot has links to the old files. The defragmenter's own attempt has no effect
// if another snapshot is being written, or if the log has no entry after the last snapshot. So this
// function first appends a command that changes nothing.
void SpaceMonitor::replace_snapshot() {
  reclaim_ = Reclaim::kRunning;
  const auto finish = [this](bool must_repeat) {
    loop_.post([=, this] { reclaim_ = must_repeat ? Reclaim::kNeedsSnapshot : Reclaim::kIdle; });
  };
  backend_.propose({server_caller(), kv::FactRequest{"unused", {}}},
                   [this, finish](const rpc::Status& status, const kv::StoreOutcome& /*outcome*/) {
                     if (!status.ok()) {
                       finish(true);
                       return;
                     }
                     backend_.snapshot([finish](const Outcome& outcome) {
                       finish(!outcome.done() && outcome.refusal == Refusal::kBusy);
                     });
                   });
}

// ---- The quota and the alarm

void SpaceMonitor::request_limits(const Status& raft_status) {
  configuration_ = raft_status.configuration;
  std::vector<NodeId> others = configuration_.members();
  std::erase_if(others,
                [&](NodeId id) { return id == backend_.self() || !configuration_.is_voter(id); });
  // A member that receives a snapshot uses the room that its limit has left for this purpose.
  for (const PeerStatus& peer : raft_status.peers) {
    if (peer.pace == ProgressState::kSnapshot) {
      std::erase(others, peer.id);
    }
  }
  std::erase_if(reports_, [&](const auto& report) {
    return report.second.time + kLimitLifetime <= loop_.now();
  });
  for (const NodeId member : others) {
    backend_.peers().ask(member, LimitRequest{},
                         [this, member](const Outcome& outcome, const LimitResponse& response) {
                           if (outcome.done() && response.is_known) {
                             loop_.run([this, member, response] {
                               reports_[member] = {loop_.now(), response.limit};
                             });
                           }
                         });
  }
}

// Returns the highest limit that a majority of the voters has, and the voter that decides it.
// `assumed` stands for each unknown limit. A joint configuration needs both majorities.
SpaceMonitor::VoterLimit SpaceMonitor::majority_limit(const SpaceLimit& assumed,
                                                      SizeOfLimit size) const {
  const auto size_of = [size](const VoterLimit& each) { return size(each.limit); };
  const auto limit_of = [&](const std::vector<NodeId>& voters) {
    std::vector<VoterLimit> limits;
    for (const NodeId voter : voters) {
      const auto report = reports_.find(voter);
      limits.push_back({voter, report != reports_.end() ? report->second.limit : assumed});
    }
    std::ranges::stable_sort(limits, std::greater{}, size_of);
    return limits[voters.size() / 2];
  };
  if (configuration_.joint()) {
    return std::ranges::min(limit_of(configuration_.voters), limit_of(configuration_.old_voters),
                            {}, size_of);
  }
  return limit_of(configuration_.voters);
}

// The limits of silent voters are unknown, so the majority's limit lies between two bounds. The
// leader acts only if its decision is right for both. So a voter's restart changes nothing.
void SpaceMonitor::enforce_majority_limit(const StoredSpace& stored) {
  const SpaceLimit at_least = majority_limit(kNoRoom, store_size_of).limit;
  const auto [deciding_voter, at_most] = majority_limit(kNoLimit, store_size_of);
  const std::uint64_t used = stored.sizes.used;
  const auto replaces_quota = [&](const SpaceLimit& limit) {
    return !limit.follows_disk || is_quota_outdated(stored.quota, limit.bytes, used);
  };
  if (permitted(at_most.bytes) < permitted(stored.quota) && replaces_quota(at_most)) {
    propose(kv::QuotaRequest{at_most.bytes});
  } else if (permitted(at_least.bytes) > permitted(stored.quota) && replaces_quota(at_least)) {
    propose(kv::QuotaRequest{at_least.bytes});
  }
  // As in etcd, the operator ends the alarm of a fixed quota.
  if (at_most.follows_disk && used > at_most.bytes && !stored.has_alarm) {
    propose(kv::AlarmRequest{true, {deciding_voter.value(), kv::AlarmKind::kNoSpace}});
  } else if (at_least.follows_disk && has_room_again(at_least.bytes, used) &&
             !stored.is_index_full()) {
    for (const kv::Alarm& alarm : stored.automatic_alarms) {
      propose(kv::AlarmRequest{false, alarm});
    }
  }
}

// All members have the same index, so the leader compares its own with the majority's share. The
// growth of the index never falls, so the quota rises whenever a compaction has freed memory.
void SpaceMonitor::enforce_majority_index_limit(const StoredSpace& stored) {
  const std::uint64_t at_least = majority_limit(kNoRoom, index_share_of).limit.index_share;
  const auto [deciding_voter, at_most] = majority_limit(kNoLimit, index_share_of);
  const kv::IndexQuotaRequest& quota = stored.index_quota;
  const std::uint64_t share = std::clamp(quota.share, at_least, at_most.index_share);
  const std::uint64_t limit =
      index_limit(share, stored.index_memory, stored.index_growth, stored.is_index_full());
  if (share != quota.share || is_index_quota_outdated(quota.growth, limit, stored.index_growth)) {
    propose(kv::IndexQuotaRequest{limit, share});
  } else if (stored.is_index_full() && !stored.has_alarm) {
    propose(kv::AlarmRequest{true, {deciding_voter.value(), kv::AlarmKind::kNoSpace}});
  }
}

// Proposes a command. If it fails, the next check decides again.
void SpaceMonitor::propose(const kv::Request& request) {
  ++pending_proposals_;
  backend_.propose_as_leader(
      {server_caller(), request},
      [this, request](const rpc::Status& status, const kv::StoreOutcome& /*outcome*/) {
        loop_.run([this] { --pending_proposals_; });
        const auto* alarm = std::get_if<kv::AlarmRequest>(&request);
        if (status.ok() && alarm != nullptr) {
          audit_alarm(backend_, *alarm);
        }
      });
}

}  // namespace quorate::server
