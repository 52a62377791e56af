#include "lab/course/virtual_cluster.h"

#include <algorithm>

#include "quorate/raft/codec.h"

namespace quorate::lab {
namespace {

using std::chrono::milliseconds;

Configuration everyone(std::size_t peers) {
  Configuration configuration;
  for (Peer peer = 0; peer < peers; ++peer) {
    configuration.voters.push_back(node_of(peer));
  }
  return configuration;
}

}  // namespace

TestOptions Settings::options() const {
  TestOptions options;
  options.heartbeat_interval = milliseconds{100};
  options.election_timeout = milliseconds{300};
  options.election_jitter = milliseconds{300};
  options.resend_timeout = resend_timeout;
  options.snapshot_timeout = resend_timeout;  // the snapshots are small
  options.pre_vote = pre_vote;
  options.check_quorum = check_quorum;
  options.empty_entry = empty_entry;
  options.compaction_tail = 0;
  return options;
}

VirtualCluster::VirtualCluster(const Shape& shape, const Settings& settings, std::uint64_t seed,
                               Trace trace)
    : settings_(settings),
      random_(seed),
      logs_(shape.peers),
      reliable_(shape.reliable),
      trace_(std::move(trace)) {
  for (Peer peer = 0; peer < shape.peers; ++peer) {
    peers_.emplace_back(PersistentParts{Disk{everyone(shape.peers)}, &logs_, shape.snapshots,
                                        trace_, settings.trace_format});
    peers_.back().reaches.resize(shape.peers);
  }
  for (Peer peer = 0; peer < shape.peers; ++peer) {
    restart(peer);
  }
  for (Peer peer = 0; peer < shape.peers; ++peer) {
    connect(peer);
  }
  if (!shape.reliable) {
    record({now(), "fault", "unreliable network"});
  }
}

// ---- Time

bool VirtualCluster::lives(Peer peer, std::uint64_t life) const {
  return alive(peer) && peers_[peer].life == life;
}

void VirtualCluster::settle_soon(Peer peer) {
  if (std::exchange(peers_[peer].settling, true)) {
    return;
  }
  timeline().at(now(), [this, peer, life = peers_[peer].life] {
    if (lives(peer, life)) {
      settle(peer);
    }
  });
}

void VirtualCluster::settle(Peer peer, std::optional<std::uint64_t> handling) {
  PeerSlot& slot = peers_[peer];
  slot.settling = false;
  slot.server->settle(now());
  std::vector<Message> messages = std::exchange(slot.server->outbox(), {});
  for (Message& message : messages) {
    if (message_class(message.body) == MessageClass::kAnswer) {
      send_answer(peer, std::move(message), handling);
    } else {
      send_request(peer, std::move(message));
    }
  }
  arm(peer);
}

void VirtualCluster::arm(Peer peer) {
  PeerSlot& slot = peers_[peer];
  const Instant at = slot.server->wake_at();
  if (at >= slot.timer) {
    return;
  }
  slot.timer = at;
  timeline().at(at, [this, peer, at, life = slot.life] {
    if (lives(peer, life) && peers_[peer].timer == at) {
      peers_[peer].timer = kNever;
      wake(peer);
    }
  });
}

void VirtualCluster::wake(Peer peer) {
  if (peers_[peer].server->wake_at() > now()) {
    arm(peer);  // the core has postponed its wake-up
    return;
  }
  peers_[peer].server->tick(now());
  settle(peer);
}

// ---- The peers

std::optional<Placed> VirtualCluster::start(Peer peer, Command command) {
  if (!alive(peer)) {
    return std::nullopt;
  }
  if (trace_) {
    record(TraceRecord{now(), "call", "command"}
               .with("node", peer + 1)
               .with("value", describe(command)));
  }
  const auto placed = peers_[peer].server->propose(now(), command);
  settle_soon(peer);
  return placed;
}

void VirtualCluster::crash(Peer peer) {
  disconnect(peer);
  note("crash n" + std::to_string(peer + 1));
  if (alive(peer)) {
    record("note", "crashed", peer);
  }
  peers_[peer].server.reset();
}

void VirtualCluster::restart(Peer peer) {
  if (alive(peer)) {
    crash(peer);
  }
  PeerSlot& slot = peers_[peer];
  ++slot.life;
  note("start n" + std::to_string(peer + 1) + " life " + std::to_string(slot.life));
  if (slot.life > 1) {
    record("note", "restarted", peer);
  }
  TestOptions options = settings_.options();
  options.id = node_of(peer);
  options.run_id = slot.life;
  options.seed = random_.next();
  slot.server = std::make_unique<Server>(peer, options, slot.own, now());
  slot.handled = 0;
  slot.unanswered.clear();
  slot.settling = false;
  slot.timer = kNever;
  settle_soon(peer);
}

std::size_t VirtualCluster::state_size(Peer peer) const {
  return peers_[peer].own.disk.state_size();
}

std::uint64_t VirtualCluster::empty_entries(Index upto) const {
  return settings_.empty_entry ? logs_.empty_entries(upto) : 0;
}

// ---- The network

void VirtualCluster::connect(Peer peer) {
  note("connect n" + std::to_string(peer + 1));
  record("fault-ends", "isolated machine", peer);
  peers_[peer].connected = true;
  for (Peer other = 0; other < size(); ++other) {
    if (connected(other)) {
      peers_[peer].reaches[other] = true;
      peers_[other].reaches[peer] = true;
    }
  }
}

void VirtualCluster::disconnect(Peer peer) {
  note("disconnect n" + std::to_string(peer + 1));
  if (connected(peer)) {
    record("fault", "isolated machine", peer);
  }
  peers_[peer].connected = false;
  for (Peer other = 0; other < size(); ++other) {
    peers_[peer].reaches[other] = false;
    peers_[other].reaches[peer] = false;
  }
}

void VirtualCluster::set_reliable(bool reliable) {
  note(reliable ? "the network is good" : "the network is bad");
  record({now(), reliable ? "fault-ends" : "fault", "unreliable network"});
  reliable_ = reliable;
}

void VirtualCluster::set_long_reordering(bool on) {
  note(on ? "answers are reordered" : "answers are not reordered any more");
  record({now(), on ? "fault" : "fault-ends", "late answers"});
  long_reordering_ = on;
}

void VirtualCluster::send_request(Peer from, Message message) {
  constexpr std::uint64_t kFailsWithin = 6999;
  constexpr std::uint64_t kBadDelay = 26;
  const Peer to = peer_of(message.to);
  const PeerSlot& sender = peers_[from];
  const Call call{.id = ++calls_,
                  .from = from,
                  .to = to,
                  .from_life = sender.life,
                  .to_life = peers_[to].life,
                  .reliable = reliable_,
                  .reordering = long_reordering_,
                  .notice = message_class(message.body) == MessageClass::kNotice};
  Bytes files;
  if (const auto* install = std::get_if<InstallSnapshot>(&message.body)) {
    files = sender.server->snapshot_content(install->snapshot);
  }
  ++rpc_total_;
  bytes_total_ += raft::encoded_size(message) + files.size();
  if (!sender.reaches[to] || !alive(to)) {
    note_message("not connected", message);
    timeline().after(up_to(kFailsWithin), [this, call] { call_failed(call); });
    return;
  }
  Duration delay = reliable_ ? Duration{0} : up_to(kBadDelay);
  delay += hop();
  timeline().after(
      delay, [this, call, message = std::move(message), files] { arrive(call, message, files); });
}

void VirtualCluster::arrive(const Call& call, const Message& message, const Bytes& files) {
  if (!call.reliable && random_.chance(0.1)) {
    note_message("request lost", message);
    call_failed(call);
    return;
  }
  if (!lives(call.to, call.to_life)) {
    note_message("receiver has crashed", message);
    call_failed(call);
    return;
  }
  PeerSlot& receiver = peers_[call.to];
  ++receiver.handled;
  if (!call.notice) {
    receiver.unanswered.push_back(call);
  }
  receiver.server->receive(now(), message, files);
  settle(call.to, call.id);
}

void VirtualCluster::send_answer(Peer from, Message message,
                                 std::optional<std::uint64_t> handling) {
  // Finds the request that `message` answers: the one that the core handles now, if it came from
  // the receiver of the answer, or else the receiver's oldest request without an answer.
  auto& unanswered = peers_[from].unanswered;
  const Peer to = peer_of(message.to);
  auto found = std::ranges::find_if(
      unanswered, [&](const Call& call) { return call.from == to && call.id == handling; });
  if (found == unanswered.end()) {
    found = std::ranges::find(unanswered, to, &Call::from);
  }
  if (found == unanswered.end()) {
    throw Failed{"n" + std::to_string(from + 1) +
                 " sends an answer without a request: " + describe(message)};
  }
  const Call call = *found;
  unanswered.erase(found);

  if (!peers_[call.from].reaches[call.to] || !lives(call.from, call.from_life)) {
    note_message("answer not delivered", message);
    call_failed(call);
    return;
  }
  if (!call.reliable && random_.chance(0.1)) {
    note_message("answer lost", message);
    call_failed(call);
    return;
  }
  Duration delay = hop();
  if (call.reordering && random_.below(900) < 600) {
    delay += milliseconds{200 + random_.below(1 + random_.below(2000))};
    note_message("answer delayed", message);
  }
  timeline().after(delay,
                   [this, call, message = std::move(message)] { reply_arrives(call, message); });
}

void VirtualCluster::reply_arrives(const Call& call, const Message& message) {
  bytes_total_ += raft::encoded_size(message);
  if (lives(call.from, call.from_life)) {
    peers_[call.from].server->receive(now(), message, {});
    settle(call.from);
  }
}

void VirtualCluster::call_failed(const Call& call) {
  if (!call.notice && lives(call.from, call.from_life)) {
    peers_[call.from].server->unreachable(now(), call.to);
    settle(call.from);
  }
}

// ---- Traces

void VirtualCluster::note(const std::string& what) const {
  if (trace_ && settings_.trace_format == raft::TraceFormat::kText) {
    trace_(stamp(now()) + " ---- " + what);
  }
}

void VirtualCluster::record(const TraceRecord& what) const {
  if (trace_ && settings_.trace_format == raft::TraceFormat::kJson) {
    trace_(what.text());
  }
}

void VirtualCluster::record(const char* kind, const char* name, Peer peer) const {
  record(TraceRecord{now(), kind, name}.with("node", peer + 1));
}

void VirtualCluster::note_message(const char* what, const Message& message) const {
  if (trace_) {
    note(std::string{what} + ": n" + std::to_string(message.from.value()) + " " +
         describe(message));
  }
}

}  // namespace quorate::lab
