#include "lab/live/process_cluster.h"

#include <atomic>
#include <sstream>
#include <utility>

#include "base/assert.h"
#include "env/posix/system.h"
#include "lab/bench/bench.h"

namespace quorate::lab {
namespace {

constexpr Duration kWaitTimeout = std::chrono::seconds{30};  // the time limit for answers

const std::atomic<bool> kNotInterrupted{false};
const bench::Setting kSetting{{}, &kNotInterrupted, {}};

std::unique_ptr<bench::TemporaryDirectory> make_directory(const std::string& parent) {
  auto made = bench::TemporaryDirectory::make(parent);
  if (!made) {
    throw Failed{made.error().message + "; choose another directory with --dir"};
  }
  return std::move(made.value());
}

}  // namespace

ProcessCluster::ProcessCluster(const Shape& shape, const Settings& settings, std::uint64_t seed,
                               const std::string& parent)
    : begin_(env::read_clock()),
      shape_(shape),
      settings_(settings),
      seed_(seed),
      directory_(make_directory(parent)),
      ledger_(shape.peers, shape.snapshots),
      peers_(shape.peers),
      reliable_(shape.reliable) {
  for (Peer peer = 0; peer < shape.peers; ++peer) {
    restart(peer);
  }
  for (PeerSlot& slot : peers_) {
    slot.connected = true;
  }
  announce();
}

// ---- Time

Instant ProcessCluster::now() const { return Instant{} + (env::read_clock() - begin_); }

void ProcessCluster::resume_at(Instant at, std::coroutine_handle<> who) {
  sleepers_.push({at, sleeps_++, who});
}

void ProcessCluster::run(const Task<>& scenario) {
  while (!scenario.done()) {
    QUORATE_ASSERT(!sleepers_.empty());
    const Sleeper next = sleepers_.top();
    sleepers_.pop();
    either_is_legal(bench::pause(kSetting, next.at - now()).has_value());
    listen();
    if (now() > Instant{} + kTimeLimit) {
      throw Failed{"the test took longer than 120 s"};
    }
    next.who.resume();
  }
  listen();
}

// ---- The peers

std::string ProcessCluster::ask(Peer peer, const std::string& request) const {
  auto answer = peers_[peer].child->ask(request, kWaitTimeout);
  if (!answer) {
    throw Failed{"peer " + std::to_string(peer) + ", request '" + request +
                 "': " + answer.error().message};
  }
  return std::move(answer.value());
}

std::optional<Placed> ProcessCluster::start(Peer peer, Command command) {
  if (!alive(peer)) {
    return std::nullopt;
  }
  std::istringstream in{ask(peer, "start " + std::string{payload_of(command).text()})};
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  if (!(in >> index >> term)) {
    return std::nullopt;
  }
  return Placed{Index{index}, Term{term}};
}

PeerLook ProcessCluster::look(Peer peer) const {
  std::istringstream in{ask(peer, "look")};
  std::uint64_t term = 0;
  bool leads = false;
  std::uint64_t base = 0;
  std::uint64_t last = 0;
  in >> term >> leads >> base >> last;
  return {{Term{term}, leads}, Index{base}, Index{last}};
}

void ProcessCluster::crash(Peer peer) {
  disconnect(peer);
  PeerSlot& slot = peers_[peer];
  if (slot.child == nullptr) {
    return;
  }
  pump(peer);  // the ledger must have everything that the peer has applied
  slot.left = state_size(peer);
  slot.child.reset();
  slot.before.requests += std::exchange(slot.now.requests, 0);
  slot.before.bytes += std::exchange(slot.now.bytes, 0);
  slot.now.handled = 0;
}

void ProcessCluster::restart(Peer peer) {
  crash(peer);
  std::vector<std::string> arguments = {
      "quorate", "lab-member",           "--peer", std::to_string(peer),
      "--peers", std::to_string(size()), "--dir",  directory_->path() + "/" + std::to_string(peer),
      "--seed",  std::to_string(seed_++)};
  if (shape_.snapshots) {
    arguments.emplace_back("--snapshots");
  }
  if (settings_.empty_entry) {
    arguments.emplace_back("--empty-entry");
  }
  auto child = bench::Child::start(arguments, kNotInterrupted);
  if (!child) {
    throw Failed{"peer " + std::to_string(peer) + " does not start: " + child.error().message};
  }
  peers_[peer].child = std::move(child.value());
  peers_[peer].address = ask(peer, "address");
  for (Peer other = 0; other < size(); ++other) {
    if (other != peer && alive(other)) {
      ask(other, "place " + std::to_string(peer) + " " + peers_[peer].address);
      ask(peer, "place " + std::to_string(other) + " " + peers_[other].address);
    }
  }
  announce();
}

// ---- The network

void ProcessCluster::announce() {
  std::string network =
      std::string{"network "} + (reliable_ ? "1 " : "0 ") + (long_reordering_ ? "1 " : "0 ");
  for (const PeerSlot& slot : peers_) {
    network += slot.connected ? '1' : '0';
  }
  for (Peer peer = 0; peer < size(); ++peer) {
    if (alive(peer)) {
      ask(peer, network);
    }
  }
}

void ProcessCluster::connect(Peer peer) {
  if (!std::exchange(peers_[peer].connected, true)) {
    announce();
  }
}

void ProcessCluster::disconnect(Peer peer) {
  if (std::exchange(peers_[peer].connected, false)) {
    announce();
  }
}

void ProcessCluster::set_reliable(bool reliable) {
  reliable_ = reliable;
  announce();
}

void ProcessCluster::set_long_reordering(bool on) {
  long_reordering_ = on;
  announce();
}

// ---- Applied entries and counters

void ProcessCluster::listen() {
  for (Peer peer = 0; peer < size(); ++peer) {
    if (alive(peer)) {
      pump(peer);
    }
  }
  if (const auto problem = ledger_.problem()) {
    throw Failed{*problem};
  }
}

void ProcessCluster::pump(Peer peer) {
  std::istringstream in{ask(peer, "pump")};
  Counts& counts = peers_[peer].now;
  in >> counts.requests >> counts.bytes >> counts.handled;
  std::string line;
  std::getline(in, line, ';');
  while (std::getline(in, line, ';')) {
    ledger_.enter(peer, line);
  }
}

std::uint64_t ProcessCluster::rpc_total() const {
  std::uint64_t total = 0;
  for (const PeerSlot& slot : peers_) {
    total += slot.before.requests + slot.now.requests;
  }
  return total;
}

std::uint64_t ProcessCluster::bytes_total() const {
  std::uint64_t total = 0;
  for (const PeerSlot& slot : peers_) {
    total += slot.before.bytes + slot.now.bytes;
  }
  return total;
}

std::size_t ProcessCluster::state_size(Peer peer) const {
  if (!alive(peer)) {
    return peers_[peer].left;
  }
  const PeerLook look = this->look(peer);
  return ledger_.log_bytes(look.base, look.last);
}

}  // namespace quorate::lab
