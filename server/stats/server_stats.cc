#include "server/stats/server_stats.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "server/api/request_description.h"
#include "server/store/command_codec.h"

namespace quorate::server {

void ServerStats::synced(Duration took, std::uint64_t written,
                         const std::function<std::string()>& first) {
  std::uint64_t bytes = 0;
  {
    const MutexLock lock{mutex_};
    values_.syncs.add(took);
    recent_syncs_.add(took);
    bytes = written - std::exchange(values_.logged_bytes, written);
  }
  if (took > limits_.sync && limits_.report) {
    limits_.report(
        {"slow fdatasync", took, limits_.sync, fmt::format("{} bytes of the log", bytes), first()});
  }
}

void ServerStats::worked(MachineWork what, Duration took) {
  const MutexLock lock{mutex_};
  values_.machine_work[static_cast<std::size_t>(what)].add(took);
}

void ServerStats::wrote(Duration took) {
  const MutexLock lock{mutex_};
  values_.writes.add(took);
}

void ServerStats::heartbeat_delayed(Duration late) {
  if (late > limits_.heartbeat) {
    count(&Values::late_heartbeats);
  }
}

void ServerStats::set_disk_low(bool is_low) {
  const MutexLock lock{mutex_};
  values_.disk_is_low = is_low;
}

void ServerStats::set_memory_low(bool is_low) {
  const MutexLock lock{mutex_};
  values_.memory_is_low = is_low;
}

std::string RefusedMember::advice() const {
  return fmt::format(
      "The server at {0} may be a copy of member {1:x}; if so, stop it. If it is the real member, "
      "run `quorate ctl member update {1:x} --peer-urls {0}`. With TLS, it needs a certificate for "
      "this address. Without a quorum, first restart all members with this flag (comma-separated "
      "for several members): --accept-peer-url={1:x}={0}",
      url, id.value());
}

bool ServerStats::add_refused(const RefusedMember& member) {
  const MutexLock lock{mutex_};
  const RefusedMember previous = std::exchange(refused_[member.id], member);
  return previous.url != member.url || previous.time + kRefusalLifetime <= member.time;
}

std::vector<RefusedMember> ServerStats::refused_members(Instant now) const {
  const MutexLock lock{mutex_};
  std::vector<RefusedMember> recent;
  for (const auto& [id, member] : refused_) {
    if (member.time + kRefusalLifetime > now) {
      recent.push_back(member);
    }
  }
  return recent;
}

void ServerStats::set_repairs(std::vector<Repair> repairs) {
  const MutexLock lock{mutex_};
  values_.repairs = std::move(repairs);
}

void ServerStats::set_quarantined_stores(std::vector<std::string> folders) {
  const MutexLock lock{mutex_};
  values_.quarantined_stores = std::move(folders);
}

void ServerStats::set_members(std::vector<NodeId> members) {
  const MutexLock lock{mutex_};
  members_ = std::move(members);
}

void ServerStats::measured(NodeId peer, const Traffic& traffic) {
  const MutexLock lock{mutex_};
  PeerStats& known = values_.peers[peer];
  known.round_trips.add(traffic.round_trip);
  known.traffic = traffic;
}

void ServerStats::reached(NodeId peer, bool reached) {
  const MutexLock lock{mutex_};
  PeerStats& known = values_.peers[peer];
  known.losses += known.reached && !reached ? 1 : 0;
  known.reached = reached;
}

void ServerStats::read_failed(bool late) {
  const MutexLock lock{mutex_};
  ++values_.failed_reads;
  values_.late_reads += late ? 1 : 0;
}

void ServerStats::was_slow(Duration took, const char* prefix, std::string request) {
  {
    const MutexLock lock{mutex_};
    ++values_.slow_requests;
  }
  if (limits_.report) {
    limits_.report(
        {"apply request took too long", took, limits_.request, prefix, std::move(request)});
  }
}

ServerStats::Values ServerStats::values() const {
  const MutexLock lock{mutex_};
  Values shown = values_;
  const std::span<const NodeId> members = members_;
  if (!members.empty()) {
    std::erase_if(shown.peers,
                  [&](const auto& peer) { return !std::ranges::contains(members, peer.first); });
  }
  return shown;
}

Histogram ServerStats::take_recent_syncs() {
  const MutexLock lock{mutex_};
  return std::exchange(recent_syncs_, sample_histogram());
}

// ---- ApplyTimes

void ApplyTimes::begins(std::string_view command) {
  const Instant now = env_.now();
  if (!command_.empty()) {
    stats_.served(now - since_, "", [this] {
      const auto last = kv::decode_command(command_);
      return last ? describe(*last) : std::string{"malformed"};
    });
  }
  command_ = command;
  since_ = now;
  is_writing_ = command.empty();
}

void ApplyTimes::applied() {
  if (std::exchange(is_writing_, false)) {
    stats_.wrote(env_.now() - since_);
  }
}

void CallTimes::measure(const rpc::Router& router, bool all_methods) {
  const Histogram empty{std::chrono::milliseconds{1}, 14};
  for (const auto& [path, method] : router.methods()) {
    if (all_methods) {
      Histogram& times = times_.emplace(path, empty).first->second;
      method.counts->observers.emplace_back(
          [&times](Duration time, rpc::Code) { times.add(time); });
    }
    if (const std::string type{method.metric_type}; !type.empty()) {
      Histogram& succeeded = request_times_.try_emplace({type, true}, empty).first->second;
      Histogram& failed = request_times_.try_emplace({type, false}, empty).first->second;
      method.counts->observers.emplace_back([&succeeded, &failed](Duration time, rpc::Code code) {
        Histogram& times = code == rpc::Code::kOk ? succeeded : failed;
        times.add(time);
      });
    }
  }
}

}  // namespace quorate::server
