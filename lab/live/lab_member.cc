#include "lab/live/lab_member.h"

#include <future>
#include <sstream>
#include <utility>

#include "lab/bench/child_process.h"
#include "lab/course/server.h"
#include "lab/live/network_faults.h"
#include "runtime/peers/tcp_peer_transport.h"
#include "runtime/workers/applied_state.h"
#include "wal/data_directory.h"

namespace quorate::lab {
namespace {

constexpr const char* kAppliedFile = "applied";
constexpr std::uint64_t kMaxSnapshot = 1U << 24U;

}  // namespace

Result<std::string> LabMachine::open() {
  ledger_.restarted(self_);
  return std::string{};
}

Result<void> LabMachine::apply(std::span<const quorate::Command> batch, std::string_view position,
                               std::vector<Result<std::string>>& results) {
  for (const quorate::Command& each : batch) {
    fill_up_to(each.index.previous());
    const auto command = parse_command(each.payload);
    if (!command) {
      return invalid("the state machine received an invalid command");
    }
    ledger_.apply(self_, each.index, command);
    results.emplace_back(std::string{});
  }
  const auto at = decode_applied_state(position);
  if (!at) {
    return at.error();
  }
  fill_up_to(at.value().last.index);
  return {};
}

void LabMachine::fill_up_to(Index index) {
  while (empty_entries_ && ledger_.last_applied(self_) < index) {
    ledger_.apply(self_, ledger_.last_applied(self_).next(), std::nullopt);
  }
}

Result<StateMachine::FinishSnapshot> LabMachine::snapshot(const std::string& folder) {
  return FinishSnapshot{
      [&files = files_, path = env::join(folder, kAppliedFile), content = ledger_.snapshot(self_)] {
        return env::write_all(files, path, content.text());
      }};
}

Result<void> LabMachine::restore(const std::string& folder, std::string_view position) {
  const auto content = env::read_all(files_, env::join(folder, kAppliedFile), kMaxSnapshot);
  if (!content) {
    return content.error();
  }
  const auto at = decode_applied_state(position);
  if (!at) {
    return at.error();
  }
  ledger_.install(self_, Bytes::copy_of(std::string_view{content.value()}), at.value().last.index);
  return {};
}

namespace {

constexpr GroupId kGroup{1};
constexpr ClusterId kCluster{0x1ab};

RuntimeOptions options_of(const LabMember::Setup& setup) {
  RuntimeOptions options;
  options.cluster = kCluster;
  options.id = node_of(setup.self);
  options.directory = setup.directory;
  options.create = true;
  // NOLINTNEXTLINE(cppcoreguidelines-slicing): a real node always uses PreVote
  options.core = setup.settings.options();
  // The segments are small, because each process reads all of them at its start.
  options.log.segment_bytes = 1U << 18U;
  // Ten entries have about this size (Entry::cost()).
  constexpr std::uint64_t kTenEntries = 600;
  options.snapshots.after_bytes = setup.snapshots ? kTenEntries : 0;
  return options;
}

Members members_of(std::size_t peers) {
  Members members;
  for (Peer peer = 0; peer < peers; ++peer) {
    members.set({node_of(peer), {"lab", static_cast<std::uint16_t>(peer + 1)}, false});
  }
  return members;
}

}  // namespace

LabMember::LabMember(const Setup& setup)
    : setup_(setup), network_(setup.peers, setup.seed), ledger_(setup.peers, setup.snapshots) {
  ledger_.keep_journal();
  RuntimeOptions options = options_of(setup);
  options.transport = [this](env::Actor& actor, PeerTransportEvents& events) {
    return FaultyCarrier::open({env_, network_, setup_.self}, actor, events,
                               [this](env::Actor& of_node, PeerTransportEvents& faulty) {
                                 return carry(of_node, faulty);
                               });
  };
  auto listening = listening_.get_future();
  auto node = Runtime::open(
      env_, options,
      [this](GroupId) {
        return std::make_unique<LabMachine>(env_.files(), ledger_, setup_.self,
                                            setup_.settings.empty_entry);
      },
      this);
  if (!node) {
    throw Failed{name() + " does not start: " + node.error().message};
  }
  node_ = std::move(node.value());
  if (node_->groups().empty()) {
    create_group();
  }
  const Result<env::Address> address = listening.get();
  if (!address) {
    throw Failed{name() + ": " + address.error().message};
  }
  address_ = address.value();
}

LabMember::~LabMember() { network_.on_address_change({}); }

void LabMember::create_group() {
  std::promise<quorate::Outcome> created;
  node_->create(kGroup, members_of(setup_.peers),
                [&created](quorate::Outcome outcome) { created.set_value(std::move(outcome)); });
  const quorate::Outcome outcome = created.get_future().get();
  if (outcome.fate != Fate::kDone) {
    throw Failed{name() + " cannot create its group: " + describe(outcome)};
  }
}

// Creates the transport of the node. Called on its event loop, after the directory was opened.
Result<std::unique_ptr<PeerTransport>> LabMember::carry(env::Actor& actor,
                                                        PeerTransportEvents& events) {
  TcpPeerTransport::TcpTransportSettings settings;
  const auto identity = wal::DataDirectory::read_identity(env_.files(), setup_.directory);
  Result<std::unique_ptr<PeerTransport>> made{nullptr};
  if (identity) {
    settings.identity = identity.value();
    settings.listen = {"127.0.0.1", 0};
    settings.note = [](const RuntimeEvent& /*event*/) {};
    settings.remember = [](const std::string& /*text*/) {};
    made = TcpPeerTransport::open(env_, actor, std::move(settings), known_peers_, events);
  } else {
    made = identity.error();
  }
  listening_.set_value(made ? Result<env::Address>{made.value()->address()} : made.error());
  network_.on_address_change([&actor] { actor.wake(); });
  return made;
}

void LabMember::on_event(const NodeEvent& event) {
  switch (event.kind) {
    case NodeEvent::Kind::kInternalError:
    case NodeEvent::Kind::kMachineFailed:
    case NodeEvent::Kind::kDiskFailed:
    case NodeEvent::Kind::kFenced:
      ledger_.trouble(name() + ": " + event.text);
      return;
    default:
      return;
  }
}

// ---- Requests

void LabMember::run(int in, int out) {
  bench::LineWriter writer;
  writer.set_output(out);
  writer.say("* ready");
  bench::each_line(in, [&](const std::string& line) {
    const std::size_t space = std::min(line.find(' '), line.size());
    writer.say(line.substr(0, space) + " " + answer(line.substr(std::min(space + 1, line.size()))));
    return true;
  });
}

std::string LabMember::answer(const std::string& request) {
  std::istringstream in{request};
  std::string verb;
  std::string text;
  Peer peer = 0;
  in >> verb;
  if (verb == "address") {
    return "ok " + env::describe(address_);
  }
  if (verb == "place" && in >> peer >> text && peer < setup_.peers) {
    const auto address = env::Address::parse(text);
    if (address) {
      network_.place(peer, address.value());
      return "ok";
    }
  }
  bool good = false;
  bool reorders = false;
  if (verb == "network" && in >> good >> reorders >> text && text.size() == setup_.peers) {
    network_.set_reliable(good);
    network_.set_long_reordering(reorders);
    for (Peer each = 0; each < setup_.peers; ++each) {
      network_.connect(each, text[each] == '1');
    }
    return "ok";
  }
  if (verb == "start" && in >> text) {
    const auto command = parse_command(text);
    const auto placed = command ? start(*command) : std::nullopt;
    return placed ? "ok " + std::to_string(placed->index.value()) + " " +
                        std::to_string(placed->term.value())
                  : "ok -";
  }
  if (verb == "look") {
    const PeerLook look = this->look();
    std::ostringstream out;
    out << "ok " << look.state.term.value() << ' ' << look.state.leader << ' ' << look.base.value()
        << ' ' << look.last.value();
    return out.str();
  }
  return verb == "pump"
             ? pump()
             : "error '" + request + "' is not a request; lab/live/lab_member.h lists the requests";
}

std::optional<Placed> LabMember::start(const Command& command) {
  const auto placed = std::make_shared<std::promise<std::optional<Placed>>>();
  PeerRequestTask request;
  request.member = node_of(setup_.self);
  request.group = kGroup;
  request.kind = kAppendCommand;  // answered when the command is appended
  request.body = payload_of(command);
  request.done = [placed](const quorate::Outcome& outcome) {
    const LogPosition at = outcome.position;
    placed->set_value(outcome.done() ? std::optional{Placed{at.index, at.term}} : std::nullopt);
  };
  node_->ask_peer(std::move(request));
  return placed->get_future().get();
}

PeerLook LabMember::look() const {
  std::promise<Result<Status>> promise;
  node_->status(kGroup,
                [&promise](Result<Status> status) { promise.set_value(std::move(status)); });
  const Result<Status> status = promise.get_future().get();
  if (!status) {
    throw Failed{name() + ": " + status.error().message};
  }
  const BasicStatus& at = status.value().at;
  return {{at.term, at.role == Role::kLeader}, at.base, at.last.index};
}

std::string LabMember::pump() {
  const NetworkFaults::Counts counts = network_.counts();
  std::string answer = "ok " + std::to_string(counts.requests) + " " +
                       std::to_string(counts.bytes) + " " +
                       std::to_string(network_.handled_by(setup_.self)) + " ";
  for (const std::string& line : ledger_.take_journal()) {
    answer += ";" + line;
  }
  return answer;
}

}  // namespace quorate::lab
