#include "lab/explorer/core_cluster.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/text.h"
#include "lab/explorer/node.h"
#include "raft/invariants.h"
#include "raft/text_of.h"

namespace quorate::sim {
namespace {

// It is a bug if a core wants more ticks than this while its clock does not advance.
constexpr int kMaxTicksWithoutProgress = 100;
// It is a bug if one step completes more writes, reads and batches than this.
constexpr int kMaxCompletionsInAStep = 100'000;

std::vector<Entry> entries_on(const Disk& disk, const LoadEntries& read) {
  std::vector<Entry> entries;
  std::uint64_t bytes = 0;
  const Index last = std::min(read.last, disk.last());
  for (Index index = read.first; index > disk.base.index && index <= last; index = index.next()) {
    const Entry& entry = disk.entries[index - disk.base.index.next()];
    bytes += entry.cost();
    if (!entries.empty() && bytes > read.max_bytes) {
      break;
    }
    entries.push_back(entry);
  }
  return entries;
}

// Deletes the log of a removed node as Node::remove() does. Keeps only what a tombstone contains.
void delete_log(Disk& disk, const BasicStatus& at) {
  const LogPosition earlier = disk.deleted_log_end;
  disk = {};
  disk.hard_state = {at.term, at.vote};
  disk.deleted_log_end = at_least_as_up_to_date(at.last, earlier) ? at.last : earlier;
}

}  // namespace

// ---- Messages in flight

std::optional<std::size_t> Flight::find(const Pick& pick) const {
  for (std::size_t i = 0; i < messages_.size(); ++i) {
    const InFlight& candidate = *messages_[i];
    const Message& message = candidate.message;
    const bool link = (pick.from == kNoNode || pick.from == message.from) &&
                      (pick.to == kNoNode || pick.to == message.to);
    const bool content = pick.fingerprint == 0 || pick.fingerprint == candidate.fingerprint ||
                         pick.fingerprint == candidate.name;
    if (link && content && (pick.kind.empty() || pick.kind == message_name(message.body))) {
      return i;
    }
  }
  return std::nullopt;
}

void Flight::add(InFlight message) {
  messages_.push_back(std::make_shared<const InFlight>(std::move(message)));
}

void Flight::remove(std::size_t i) {
  messages_.erase(messages_.begin() + static_cast<std::ptrdiff_t>(i));
}

// ---- The cluster

CoreCluster::CoreCluster(Setup setup) : setup_(std::make_shared<const Setup>(std::move(setup))) {
  std::ranges::for_each(setup_->nodes, [this](NodeId id) {
    Node node;
    node.id = id;
    if (setup_->bootstrap.contains(id)) {
      node.disk.snapshot.configuration = setup_->bootstrap;
    }
    nodes_.emplace_back(std::in_place, std::move(node));
  });
  for (const NodeId id : setup_->nodes) {
    start(*change(id));
  }
}

bool CoreCluster::apply(const Step& step) {
  if (violation_) {
    return false;
  }
  try {
    return std::visit([&](const auto& action) { return execute(step.at, action); }, step.action);
  } catch (const AssertionFailed& bug) {
    record_violation(to_text(step) + ": " + bug.what());
    return true;
  }
}

void CoreCluster::trace_to(Sink sink, TraceFormat format) {
  tracer_ = sink ? std::make_shared<const Tracer>(Tracer{std::move(sink), format}) : nullptr;
}

std::size_t CoreCluster::position(NodeId id) const {
  const auto& ids = setup_->nodes;
  return static_cast<std::size_t>(std::ranges::find(ids, id) - ids.begin());
}

const Node& CoreCluster::node(NodeId id) const {
  QUORATE_ASSERT(position(id) < nodes_.size(), "there is no node " + std::to_string(id.value()));
  return *nodes_[position(id)];
}

const Raft& CoreCluster::raft(NodeId id) const {
  const Node& here = node(id);
  QUORATE_ASSERT(here.up(), "node " + std::to_string(id.value()) + " is down");
  return *here.raft;
}

Node* CoreCluster::change(NodeId id) {
  const std::size_t i = position(id);
  return i < nodes_.size() ? &nodes_[i].change() : nullptr;
}

Node* CoreCluster::change_up(At at, NodeId id) {
  const std::size_t i = position(id);
  if (i == nodes_.size() || !nodes_[i]->up()) {
    return nullptr;
  }
  Node& here = nodes_[i].change();
  here.clock = std::max(here.clock, at.value_or(here.clock));
  return &here;
}

std::vector<Answered> CoreCluster::take_answers() { return std::exchange(answers_, {}); }

bool CoreCluster::has_lost_request() const {
  const std::size_t unanswered = checker_.unanswered();
  std::size_t known = 0;
  for (const NodeId id : nodes()) {
    if (unanswered > 0 && up(id)) {
      const Status status = raft(id).status();
      known += status.pending_reads + (status.transferring ? 1 : 0);
    }
  }
  return known < unanswered;
}

std::uint64_t CoreCluster::fingerprint() const {
  Fingerprint all;
  for (const auto& node : nodes_) {
    all.add(node.print([](const Node& value) { return value.fingerprint(); }));
  }
  std::uint64_t messages = 0;  // a sum, because their order does not matter
  for (const InFlight& message : flight_) {
    Fingerprint one;
    one.add(message.fingerprint);
    messages += one.value();
  }
  all.add(messages);
  checker_.fingerprint(all, nodes_);
  return all.value();
}

// ---- Steps: messages

bool CoreCluster::receive(At at, const std::shared_ptr<const InFlight>& message) {
  Node* node = change_up(at, message->message.to);
  if (node == nullptr) {
    return false;
  }
  if (message->files) {
    node->stage_files(*message->files);
  }
  pass_event(*node, Received{message->message});
  complete_instant_operations(*node);
  return true;
}

bool CoreCluster::execute(At at, const Deliver& action) {
  const auto i = flight_.find(action.pick);
  if (!i || position(flight_[*i].message.to) == nodes_.size() || !up(flight_[*i].message.to)) {
    return false;
  }
  const auto message = flight_.share(*i);
  flight_.remove(*i);
  return receive(at, message);
}

bool CoreCluster::execute(At at, const Duplicate& action) {
  const auto i = flight_.find(action.pick);
  return i && receive(at, flight_.share(*i));
}

bool CoreCluster::execute(At /*at*/, const Drop& action) {
  const auto i = flight_.find(action.pick);
  if (!i) {
    return false;
  }
  if (tracer_) {
    const Message& message = flight_[*i].message;
    note(node(message.from), "lost: " + describe(message));
  }
  flight_.remove(*i);
  return true;
}

// ---- Steps: time

bool CoreCluster::execute(At at, const TickNode& action) {
  Node* node = change_up(at, action.node);
  if (node == nullptr || (!at && node->wake_at == kNever)) {
    return false;
  }
  if (!at) {
    node->clock = std::max(node->clock, node->wake_at);
  }
  pass_event(*node, Tick{});
  complete_instant_operations(*node);
  return true;
}

bool CoreCluster::execute(At at, const Advance& action) {
  bool any = false;
  for (const NodeId id : setup_->nodes) {
    if (action.node != kNoNode && action.node != id) {
      continue;
    }
    if (Node* node = change_up(at, id)) {
      advance(*node, node->clock + action.by);
      any = true;
    }
  }
  return any;
}

void CoreCluster::advance(Node& node, Instant until) {
  int idle = 0;
  while (!violation_ && node.up() && node.wake_at <= until) {
    idle = node.wake_at <= node.clock ? idle + 1 : 0;
    if (idle > kMaxTicksWithoutProgress) {
      record_violation(text_of(node.id) + " sets its timer to the past again and again");
      return;
    }
    node.clock = std::max(node.clock, node.wake_at);
    pass_event(node, Tick{});
    complete_instant_operations(node);
  }
  node.clock = std::max(node.clock, until);
}

// ---- Steps: completed operations

bool CoreCluster::execute(At at, const FinishWrite& action) {
  Node* node = change_up(at, action.node);
  if (node == nullptr || !finish_write(*node)) {
    return false;
  }
  complete_instant_operations(*node);
  return true;
}

bool CoreCluster::execute(At at, const FinishApply& action) {
  Node* node = change_up(at, action.node);
  if (node == nullptr || !finish_apply(*node)) {
    return false;
  }
  complete_instant_operations(*node);
  return true;
}

bool CoreCluster::execute(At at, const FinishRead& action) {
  Node* node = change_up(at, action.node);
  if (node == nullptr || !finish_read(*node, action.fails)) {
    return false;
  }
  complete_instant_operations(*node);
  return true;
}

bool CoreCluster::finish_write(Node& node) {
  if (node.writes.empty()) {
    return false;
  }
  const Persist write = std::move(node.writes.front());
  node.writes.erase(node.writes.begin());
  node.disk.write(write, node.staged);
  node.durable = write.number;
  if (write.received_snapshot || write.compact) {
    forget_compacted();
  }
  pass_event(node, Persisted{write.number});
  return true;
}

bool CoreCluster::finish_apply(Node& node) {
  if (node.applies.empty()) {
    return false;
  }
  const Batch batch = std::move(node.applies.front());
  node.applies.erase(node.applies.begin());
  apply_batch(node, batch);
  if (!violation_) {
    pass_event(node, Applied{node.machine.applied.index});
  }
  return true;
}

void CoreCluster::apply_batch(Node& node, const Batch& batch) {
  if (batch.restore) {
    node.machine = node.disk.snapshot_machine;
    std::erase_if(node.staged, [&](const Machine& staged) {
      return staged.applied.index <= node.machine.applied.index;
    });
    record_violation(checker_.applied(node));
  }
  for (const Entry& entry : batch.entries) {
    node.machine.apply(entry);
    record_violation(checker_.applied(node));
  }
  if (setup_->durable_machine) {
    node.disk.machine = node.machine;
  }
}

bool CoreCluster::finish_read(Node& node, bool fails) {
  if (node.reads.empty()) {
    return false;
  }
  const LoadEntries read = node.reads.front();
  node.reads.erase(node.reads.begin());
  Result<std::vector<Entry>> result = entries_on(node.disk, read);
  if (fails) {
    result = Error{ErrorCode::kIo, "the disk could not be read"};
  } else if (result.value().empty()) {
    result = Error{ErrorCode::kNotFound, "the entries were compacted away"};
  }
  pass_event(node, EntriesLoaded{read.reader, read.first, std::move(result)});
  return true;
}

void CoreCluster::complete_instant_operations(Node& node) {
  for (int i = 0; i < kMaxCompletionsInAStep && !violation_ && node.up(); ++i) {
    const bool write = setup_->instant_disk && finish_write(node);
    const bool apply = !write && setup_->instant_apply && !violation_ && finish_apply(node);
    const bool read = !write && !apply && setup_->instant_disk && finish_read(node, false);
    if (!write && !apply && !read) {
      return;
    }
  }
}

void CoreCluster::forget_compacted() {
  Index lowest{~std::uint64_t{0}};
  for (const auto& node : nodes_) {
    lowest = std::min(lowest, node->disk.base.index);
  }
  checker_.forget(lowest);
}

// ---- Steps: crashes and restarts

bool CoreCluster::execute(At /*at*/, const Crash& action) {
  Node* node = change_up({}, action.node);
  if (node == nullptr) {
    return false;
  }
  const std::size_t kept = std::min<std::size_t>(action.writes_kept, node->writes.size());
  for (std::size_t i = 0; i < kept; ++i) {
    node->disk.write(node->writes[i], node->staged);
  }
  if (tracer_) {
    note(*node, "crashed; " + std::to_string(kept) + " of " + std::to_string(node->writes.size()) +
                    " outstanding writes reached the disk");
  }
  if (setup_->forgets_votes) {
    node->disk.hard_state.vote = kNoNode;
  }
  if (setup_->deletes_removed_logs && node->raft->basic_status().removed) {
    delete_log(node->disk, node->raft->basic_status());
  }
  node->lose_memory();
  checker_.crashed(node->id);
  return true;
}

bool CoreCluster::execute(At at, const Restart& action) {
  if (position(action.node) == nodes_.size() || up(action.node)) {
    return false;
  }
  Node& node = *change(action.node);
  node.clock = std::max(node.clock, at.value_or(node.clock));
  start(node);
  checker_.restarted();
  return true;
}

void CoreCluster::start(Node& node) {
  ++node.run_id;
  TestOptions options = setup_->options;
  options.id = node.id;
  options.run_id = node.run_id;
  options.seed = setup_->options.seed + node.id.value() + (node.run_id - 1) * 1'000'003;
  options.may_lead = node.id != setup_->witness;
  options.deleted_log_end = node.disk.deleted_log_end;
  const Disk& disk = node.disk;
  const bool kept =
      setup_->durable_machine && disk.machine.applied.index > disk.snapshot.last.index;
  node.machine = kept ? disk.machine : disk.snapshot_machine;
  auto restored = InitialState::from_entries(disk.hard_state, disk.snapshot, disk.base,
                                             disk.entries, node.machine.applied.index);
  if (!restored) {
    record_violation(text_of(node.id) + " cannot be restored: " + restored.error().message);
    return;
  }
  auto raft = options.create_core(std::move(restored).value(), node.clock);
  if (!raft) {
    record_violation(text_of(node.id) + " cannot start: " + raft.error().message);
    return;
  }
  node.raft.emplace(std::move(raft).value());
  if (setup_->witness != kNoNode) {
    node.raft->set_witnesses({setup_->witness});
  }
  const BasicStatus before = node.raft->basic_status();
  scratch_.output.clear();
  node.raft->collect(node.clock, scratch_.output);
  if (node.run_id > 1) {
    note(node, "restarted, " + describe(before));
  }
  handle_output(node, before, nullptr);
  complete_instant_operations(node);
}

// ---- Steps: requests and other events

bool CoreCluster::request(At at, NodeId id, RequestId request, const Event& event) {
  Node* node = change_up(at, id);
  if (node == nullptr) {
    return false;
  }
  if (const auto* read = std::get_if<Read>(&event)) {
    const bool lease = read->kind == ReadKind::kLease && setup_->options.lease_reads;
    checker_.asked_to_read(id, request, lease);
  } else {
    checker_.asked(id, request);
  }
  pass_event(*node, event);
  complete_instant_operations(*node);
  return true;
}

bool CoreCluster::execute(At at, const ProposeAt& action) {
  return request(at, action.node, action.id,
                 Propose{action.id, Bytes::copy_of(std::string_view{action.payload})});
}
bool CoreCluster::execute(At at, const ReadAt& action) {
  const ReadKind mode = action.lease ? ReadKind::kLease : ReadKind::kLinearizable;
  return request(at, action.node, action.id, Read{action.id, mode});
}
bool CoreCluster::execute(At at, const ChangeAt& action) {
  return request(at, action.node, action.id, ChangeMembership{action.id, action.target});
}
bool CoreCluster::execute(At at, const TransferAt& action) {
  return request(at, action.node, action.id, TransferLeadership{action.id, action.target});
}

bool CoreCluster::execute(At at, const SnapshotAt& action) {
  Node* node = change_up(at, action.node);
  if (node == nullptr) {
    return false;
  }
  const BasicStatus now = node->raft->basic_status();
  if (now.restoring || node->machine.applied.index <= now.snapshot ||
      node->machine.applied.index > now.applied) {
    return false;
  }
  node->stage_files(node->machine);
  pass_event(*node, SnapshotTaken{node->machine.applied.index});
  complete_instant_operations(*node);
  return true;
}

bool CoreCluster::event(At at, NodeId id, const Event& event) {
  Node* node = change_up(at, id);
  if (node == nullptr) {
    return false;
  }
  pass_event(*node, event);
  complete_instant_operations(*node);
  return true;
}

bool CoreCluster::execute(At at, const CampaignAt& action) {
  return event(at, action.node, Campaign{});
}
bool CoreCluster::execute(At at, const UnreachableAt& action) {
  return event(at, action.node, Unreachable{action.peer});
}
bool CoreCluster::execute(At at, const WakeAt& action) { return event(at, action.node, WakeUp{}); }
bool CoreCluster::execute(At at, const SnapshotFailedAt& action) {
  return event(at, action.node, SnapshotFailed{action.peer});
}
bool CoreCluster::execute(At at, const Impostor& action) {
  const Term term = up(action.node) ? this->at(action.node).term : Term{};
  return event(at, action.node, Received{{action.peer, action.node, term, Heartbeat{}}});
}
bool CoreCluster::execute(At at, const StopAt& action) {
  if (!event(at, action.node, Stop{})) {
    return false;
  }
  record_violation(checker_.stopped(action.node));
  return true;
}

// ---- An event, and the output of the core

void CoreCluster::pass_event(Node& node, const Event& event) {
  if (violation_) {
    return;
  }
  const BasicStatus before = node.raft->basic_status();
  Output& output = scratch_.output;
  output.clear();
  try {
    const auto result = node.raft->step(node.clock, event, output);
    node.raft->collect(node.clock, output);
    if (!result) {
      refused(node, event, result.error());
    }
  } catch (const AssertionFailed& bug) {
    note(node, describe(event));
    record_violation(text_of(node.id) + " failed an assertion: " + bug.what());
    return;
  }
  handle_output(node, before, &event);
}

// Reports a violation if the core has refused an event that the cluster itself created, such as a
// message of another core or a completed write. Only requests of clients may be invalid.
void CoreCluster::refused(Node& node, const Event& event, const Error& error) {
  const bool ours =
      std::holds_alternative<Received>(event) || std::holds_alternative<Persisted>(event) ||
      std::holds_alternative<Applied>(event) || std::holds_alternative<EntriesLoaded>(event);
  if (ours) {
    record_violation(text_of(node.id) + " refuses " + describe(event) + ": " + error.message);
    return;
  }
  note(node, "refuses " + describe(event) + ": " + error.message);
  std::visit(
      [this](const auto& request) {
        if constexpr (requires { request.id; }) {
          checker_.rejected(request.id);
        }
      },
      event);
}

void CoreCluster::handle_output(Node& node, const BasicStatus& before, const Event* event) {
  Output& output = scratch_.output;
  const BasicStatus after = node.raft->basic_status();
  if (tracer_ && event != nullptr) {
    for (const std::string& line :
         trace(tracer_->format, node.clock, before, after, event, output)) {
      tracer_->sink(line);
    }
  }
  record_violation(check_invariants(before, after));
  if (node.id == setup_->witness && after.role == Role::kLeader) {
    record_violation("Witness: " + text_of(node.id) + " leads, although it has no commands");
  }
  record_violation(checker_.stepped(nodes_, node, before, output));
  if (const auto* request = event != nullptr ? std::get_if<Propose>(event) : nullptr) {
    record_violation(Checker::proposed(node, before, *request, output));
  }
  if (violation_) {
    return;
  }
  if (node.configuration_index != after.configuration_index ||
      node.configuration.joint() != after.joint || event == nullptr) {
    node.configuration = node.raft->configuration();
    node.configuration_index = after.configuration_index;
  }
  node.wake_at = output.wake_at;
  for (Answer& answer : output.answers) {
    answers_.push_back({node.id, std::move(answer)});
  }
  if (output.persist.number != WriteNumber{}) {
    node.writes.push_back(std::move(output.persist));
  }
  queue_batch(node, output);
  node.reads.insert(node.reads.end(), output.entries_to_load.begin(), output.entries_to_load.end());
  const bool speaks = !output.send_now.empty() || !output.send_after_persist.empty();
  if (after.stopped && speaks) {
    record_violation(text_of(node.id) + " sends messages after it has stopped");
  }
  send_deferred(node);
  for (Message& message : output.send_now) {
    send(node, after, std::move(message));
  }
  for (DeferredMessage& waiting : output.send_after_persist) {
    node.deferred.push_back(std::move(waiting));
  }
  send_deferred(node);
}

// Queues snapshots and entries for the state machine. Before it receives them, the entries must be
// durable, and the record of the snapshot must be on the disk (rule 2).
void CoreCluster::queue_batch(Node& node, Output& output) {
  if (!output.restore_snapshot && output.committed.empty()) {
    return;
  }
  if (output.restore_snapshot && node.disk.snapshot.last != output.restore_snapshot->last) {
    record_violation(text_of(node.id) + " restores " + describe(*output.restore_snapshot) +
                     " before its record is on disk");
  }
  for (const Entry& entry : output.committed) {
    if (!node.disk.holds(entry.position())) {
      record_violation(text_of(node.id) + " applies " + describe(entry) +
                       " before it is on its disk");
    }
  }
  node.applies.push_back({std::move(output.restore_snapshot), std::move(output.committed)});
}

// Sends the messages whose writes are durable now.
void CoreCluster::send_deferred(Node& node) {
  const BasicStatus at = node.raft->basic_status();
  std::size_t kept = 0;
  for (DeferredMessage& waiting : node.deferred) {
    if (waiting.after <= node.durable) {
      send(node, at, std::move(waiting.message));
    } else {
      std::swap(node.deferred[kept++], waiting);
    }
  }
  node.deferred.resize(kept);
}

void CoreCluster::send(const Node& node, const BasicStatus& at, Message message) {
  if (message.from != node.id || message.to == node.id) {
    record_violation(text_of(node.id) + " sends a message in the name of " + text_of(message.from) +
                     ": " + describe(message));
  }
  record_violation(check_may_send(at, message));
  record_violation(checker_.leaves(nodes_, node, message));
  ++sent_;
  if (violation_ || position(message.to) == nodes_.size()) {
    return;
  }
  InFlight sent;
  sent.fingerprint = fingerprint_of(message, true);
  sent.name = fingerprint_of(message, false);
  sent.sent = node.clock;
  if (const auto* install = std::get_if<InstallSnapshot>(&message.body)) {
    const Machine* files = node.files_of(install->snapshot.last);
    if (files == nullptr) {
      record_violation(text_of(node.id) + " has no snapshot for " + describe(message));
      return;
    }
    sent.files = *files;
  }
  sent.message = std::move(message);
  flight_.add(std::move(sent));
}

void CoreCluster::record_violation(const std::optional<std::string>& what) {
  if (what && !violation_) {
    violation_ = what;
    if (tracer_) {
      tracer_->sink(tracer_->format == TraceFormat::kText
                        ? "VIOLATION " + *what
                        : "{\"violation\":" + json_quoted(*what) + "}");
    }
  }
}

void CoreCluster::note(const Node& node, const std::string& what) const {
  if (tracer_) {
    tracer_->sink(trace_note(tracer_->format, node.clock, node.id,
                             node.up() ? std::optional{node.raft->basic_status()} : std::nullopt,
                             what));
  }
}

}  // namespace quorate::sim
