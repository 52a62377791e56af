#include "lab/playground/timed_cluster.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "lab/playground/catch_assertion.h"

namespace quorate::playground {
namespace {

using std::chrono::milliseconds;

// The state contains only the newest entries of a log, so that its size is limited.
constexpr std::uint64_t kEntriesShown = 12;

sim::CoreCluster make_cluster(const ClusterOptions& options) {
  sim::CoreCluster::Setup setup;
  for (std::uint64_t id = 1; id <= kMaxNodes; ++id) {
    setup.nodes.emplace_back(id);
    if (id <= options.members) {
      setup.bootstrap.voters.emplace_back(id);
    }
  }
  setup.options.seed = options.seed << 8U;  // the cluster adds the id of each node
  setup.options.set_timeouts(milliseconds{100}, milliseconds{300});
  setup.options.snapshot_timeout = milliseconds{600};
  setup.options.compaction_tail = 0;
  setup.options.check_quorum = !options.basic_raft;
  setup.options.empty_entry = !options.basic_raft;
  sim::CoreCluster cluster{std::move(setup)};
  for (std::uint64_t id = options.members + 1; id <= kMaxNodes; ++id) {
    cluster.apply({{}, sim::Crash{NodeId{id}}});
  }
  return cluster;
}

// Returns whether two faults affect the same link, the same disk or the same process.
bool have_same_subject(const Fault& a, const Fault& b) {
  return std::minmax(a.node, a.peer) == std::minmax(b.node, b.peer) &&
         (a.peer != kNoNode || a.kind == b.kind);
}

// Adds the fields of a fault. The names are those of web/run/faults.ts.
std::string json_of_fault(JsonObject json, const Fault& fault) {
  constexpr std::array kNames = {"pause", "slow disk", "slow link", "cut link", "one-way cut link"};
  json.add("name", kNames[static_cast<std::size_t>(fault.kind)]).add("node", fault.node);
  if (fault.peer != kNoNode) {
    json.add("peer", fault.peer);
  }
  return json.text();
}

JsonArray json_of_ids(const std::vector<NodeId>& ids) {
  JsonArray array;
  for (const NodeId id : ids) {
    array.add(std::to_string(id.value()));
  }
  return array;
}

// Returns the newest entries of the log in memory, or of the log on disk if the node is down.
JsonArray newest_entries(const sim::Node& node) {
  const Index base = node.up() ? node.raft->basic_status().base : node.disk.base.index;
  const Index last = node.up() ? node.raft->basic_status().last.index : node.disk.last();
  JsonArray entries;
  for (Index index = last - std::min(last - base, kEntriesShown) + 1; index <= last;
       index = index.next()) {
    const Entry entry = node.up() ? *node.raft->entry_at(index)
                                  : node.disk.entries[static_cast<std::size_t>(index - base - 1)];
    JsonObject json;
    json.add("index", index).add("term", entry.term);
    if (entry.kind == EntryKind::kCommand) {
      json.add("command", entry.payload.text());
    } else if (entry.kind == EntryKind::kConfiguration) {
      json.add("configuration", describe(Configuration::decode(entry.payload).value()));
    }
    entries.add(json.text());
  }
  return entries;
}

}  // namespace

TimedCluster::TimedCluster(const ClusterOptions& options)
    : options_(options),
      cluster_(make_cluster(options)),
      trace_(std::make_shared<std::vector<std::string>>()),
      random_(options.seed) {
  cluster_.trace_to([trace = trace_](const std::string& line) { trace->push_back(line); },
                    TraceFormat::kJson);
  for (const NodeId id : cluster_.nodes()) {
    schedule_writes_and_timer(id);
  }
}

// ---- Events

// Returns the write, the timer or the message that is due first. Those of a frozen node wait.
TimedCluster::Due TimedCluster::first_due() const {
  Due first;
  const auto consider = [&first](const Due& due) { first = due.at < first.at ? due : first; };
  for (const NodeId id : cluster_.nodes()) {
    const Host& here = host(id);
    if (!has_fault(Fault::Kind::kFrozen, id)) {
      consider({here.writes.empty() ? kNever : here.writes.front().until, Due::Kind::kWrite, id});
      consider({here.timer.until, Due::Kind::kTimer, id});
    }
  }
  for (std::size_t i = 0; i < transits_.size(); ++i) {
    const Transit& transit = transits_[i];
    if (!transit.past_middle) {
      consider({transit.sent + (transit.arrives - transit.sent) / 2, Due::Kind::kMessage, {}, i});
    } else if (!has_fault(Fault::Kind::kFrozen, transit.content->message.to)) {
      consider({transit.arrives, Due::Kind::kMessage, {}, i});
    }
  }
  return first;
}

Instant TimedCluster::next_event() const {
  return violation_ ? kNever : std::max(first_due().at, now_ + Duration{1});
}

bool TimedCluster::execute_next(JsonArray& records) {
  const Due due = first_due();
  now_ = std::max(due.at, now_ + Duration{1});
  if (due.kind == Due::Kind::kMessage) {
    return move_message(due.transit, records);
  }
  if (due.kind == Due::Kind::kTimer) {
    execute_step(due.node, sim::TickNode{due.node}, records);
  } else {
    host(due.node).writes.pop_front();
    execute_step(due.node, sim::FinishWrite{due.node}, records);
  }
  return true;
}

// Moves a message past the middle of its link, or delivers it. It may get lost at both places.
// Returns whether it was delivered.
bool TimedCluster::move_message(std::size_t index, JsonArray& records) {
  const Transit transit = transits_[index];
  const Message& message = transit.content->message;
  const bool is_cut = has_link_fault(Fault::Kind::kCutLink, message) ||
                      has_fault(Fault::Kind::kOneWayCut, message.from, message.to);
  if (!transit.past_middle && !is_cut) {
    transits_[index].past_middle = true;
    return false;
  }
  transits_.erase(transits_.begin() + static_cast<std::ptrdiff_t>(index));
  const sim::Pick pick{message.from, message.to, "", transit.content->fingerprint};
  if (!transit.past_middle || !cluster_.up(message.to)) {
    execute_step(message.from, sim::Drop{pick}, records);
    return false;
  }
  const BasicStatus before = cluster_.at(message.to);
  execute_step(message.to, sim::Deliver{pick}, records);
  if (violation_ && !cluster_.violation()) {
    // An assertion has interrupted the step, so the cluster has not traced the message.
    const Event event = Received{message};
    records.add(trace(TraceFormat::kJson, now_, before, before, &event, Output{}).front());
  }
  return true;
}

// Executes one step of the cluster, and schedules the messages, writes and timer that it causes.
void TimedCluster::execute_step(NodeId node, const sim::Action& action, JsonArray& records) {
  violation_ = catch_assertion([&] { cluster_.apply({now_, action}); });
  if (!violation_) {
    violation_ = cluster_.violation();
  }
  // Records the current time first. The trace line of a crash or a lost message has an older time,
  // because these steps do not advance the node's clock.
  records.add(new_record("time").text());
  for (const std::string& line : std::exchange(*trace_, {})) {
    records.add(line);
  }
  schedule_messages(records);
  schedule_writes_and_timer(node);
}

// ---- Actions and faults

Result<void> TimedCluster::check(const UserAction& action) const {
  const auto impossible = [&](const std::string& reason) {
    return invalid("'" + action.text + "' is impossible, because " + reason);
  };
  const auto* step = std::get_if<sim::Action>(&action.effect);
  const auto* change = std::get_if<SetFault>(&action.effect);
  if (violation_) {
    return impossible("the run has ended with a violation; go back in time");
  }
  if (step != nullptr && std::holds_alternative<sim::Restart>(*step)) {
    return cluster_.up(action.node) ? impossible("the node is running") : Result<void>{};
  }
  const NodeId peer = change != nullptr ? change->fault.peer : kNoNode;
  if (!host(action.node).started || (peer != kNoNode && !host(peer).started)) {
    return impossible("a node does not exist; start it with 'restart'");
  }
  const bool needs_process = step != nullptr || change->fault.kind == Fault::Kind::kFrozen;
  if (needs_process && !cluster_.up(action.node)) {
    return impossible("the node is down; restart it");
  }
  if (step == nullptr || std::holds_alternative<sim::Crash>(*step)) {
    return {};
  }
  if (has_fault(Fault::Kind::kFrozen, action.node)) {
    return impossible("the node is frozen; unfreeze it");
  }
  const BasicStatus status = cluster_.at(action.node);
  if (std::holds_alternative<sim::SnapshotAt>(*step) && status.applied <= status.snapshot) {
    return impossible("the node has applied no entry since its last snapshot");
  }
  return {};
}

void TimedCluster::execute(Instant at, const UserAction& action, JsonArray& records) {
  now_ = at;
  if (const auto* change = std::get_if<SetFault>(&action.effect)) {
    set_fault(*change, records);
    return;
  }
  sim::Action step = std::get<sim::Action>(action.effect);
  if (std::holds_alternative<sim::Crash>(step)) {
    set_fault({{Fault::Kind::kFrozen, action.node, kNoNode}, /*begins=*/false}, records);
  }
  std::visit(
      [at](auto& request) {
        if constexpr (requires { request.id; }) {
          request.id = RequestId{static_cast<std::uint64_t>(micros(at))};
        }
      },
      step);
  execute_step(action.node, step, records);
}

void TimedCluster::set_fault(const SetFault& change, JsonArray& records) {
  const Fault& fault = change.fault;
  const auto old = std::ranges::find_if(
      faults_, [&fault](const Fault& other) { return have_same_subject(other, fault); });
  if (old != faults_.end()) {
    records.add(json_of_fault(new_record("fault-ends"), *old));
    faults_.erase(old);
  }
  if (change.begins) {
    records.add(json_of_fault(new_record("fault"), fault));
    faults_.push_back(fault);
  }
  if (fault.peer != kNoNode) {
    host(fault.node).last_arrival[fault.peer.value() - 1] = now_;
    host(fault.peer).last_arrival[fault.node.value() - 1] = now_;
  }
}

bool TimedCluster::has_fault(Fault::Kind kind, NodeId node, NodeId peer) const {
  return std::ranges::contains(faults_, Fault{kind, node, peer});
}

bool TimedCluster::has_link_fault(Fault::Kind kind, const Message& message) const {
  return has_fault(kind, message.from, message.to) || has_fault(kind, message.to, message.from);
}

// ---- Durations

Duration TimedCluster::draw_duration(Duration delay, Duration low, Duration high) {
  return random_.between(low, high) + delay;
}

// Chooses the arrival times of the new messages, which are at the end of the messages in flight.
void TimedCluster::schedule_messages(JsonArray& records) {
  while (transits_.size() < cluster_.in_flight().size()) {
    const auto content = cluster_.in_flight().share(transits_.size());
    const Message& message = content->message;
    const Duration delay =
        has_link_fault(Fault::Kind::kSlowLink, message) ? options_.slow_link : Duration{0};
    Instant& arrives = host(message.from).last_arrival[message.to.value() - 1];
    arrives = std::max(arrives, now_ + draw_duration(delay, milliseconds{17}, milliseconds{27}));
    transits_.push_back({content, now_, arrives});
    JsonObject record = new_record("travels");
    record.add("node", message.from).add("to", message.to);
    records.add(record.add("name", message_name(message.body)).add("arrives", arrives).text());
  }
}

void TimedCluster::schedule_writes_and_timer(NodeId node) {
  Host& here = host(node);
  if (cluster_.up(node)) {
    here.started = true;
  } else {
    here.writes.clear();
  }
  while (here.writes.size() < cluster_.outstanding_writes(node)) {
    const Instant from = here.writes.empty() ? now_ : std::max(now_, here.writes.back().until);
    const Duration delay =
        has_fault(Fault::Kind::kSlowDisk, node) ? options_.slow_disk : Duration{0};
    here.writes.push_back({from, from + draw_duration(delay, milliseconds{4}, milliseconds{9})});
  }
  if (cluster_.wake_at(node) != here.timer.until) {
    here.timer = {now_, cluster_.wake_at(node)};
  }
}

// ---- Records and the state

JsonObject TimedCluster::new_record(std::string_view kind) const {
  return JsonObject{}.add("at", now_).add("kind", kind);
}

JsonObject TimedCluster::describe_transit(const Transit& transit) {
  const Message& message = transit.content->message;
  JsonObject json;
  json.add("from", message.from).add("to", message.to);
  json.add("term", message.term).add("name", message_name(message.body));
  json.add("sent", transit.sent).add("arrives", transit.arrives);
  std::visit(
      [&json](const auto& body) {
        if constexpr (requires { body.granted; }) {
          json.add("granted", body.granted);
        } else if constexpr (requires { body.entries; }) {
          JsonArray terms;
          for (const Entry& entry : body.entries) {
            terms.add(std::to_string(entry.term.value()));
          }
          json.add("entries", terms);
        }
      },
      message.body);
  return json;
}

JsonObject TimedCluster::state_of(NodeId id) const {
  const Host& here = host(id);
  const sim::Node& node = cluster_.node(id);
  const BasicStatus status = node.up() ? cluster_.at(id) : BasicStatus{};
  JsonObject json;
  json.add("id", id).add("role", node.up() ? describe(status.role) : "down");
  json.add("term", node.up() ? status.term : node.disk.hard_state.term);
  json.add("vote", node.up() ? status.vote : node.disk.hard_state.vote);
  json.add("leader", status.leader).add("removed", status.removed);
  json.add("voters", json_of_ids(node.configuration.voters));
  json.add("oldVoters", json_of_ids(node.configuration.old_voters));
  json.add("base", node.up() ? status.base : node.disk.base.index);
  json.add("stable", node.up() ? status.stable : node.disk.last());
  json.add("committed", status.committed).add("entries", newest_entries(node));
  const auto add_interval = [&json](std::string_view name, const Interval& interval) {
    if (interval.until != kNever) {
      json.add(name, JsonObject{}.add("from", interval.from).add("until", interval.until));
    }
  };
  add_interval("timer", here.timer);
  add_interval("write", here.writes.empty() ? Interval{} : here.writes.front());
  return json;
}

JsonObject TimedCluster::state() const {
  JsonArray nodes;
  for (const NodeId id : cluster_.nodes()) {
    if (host(id).started) {
      nodes.add(state_of(id).text());
    }
  }
  JsonArray faults;
  for (const Fault& fault : faults_) {
    faults.add(json_of_fault({}, fault));
  }
  JsonArray messages;
  for (const Transit& transit : transits_) {
    if (transit.arrives >= now_) {  // the others wait at a frozen node
      messages.add(describe_transit(transit).text());
    }
  }
  JsonObject json;
  json.add("nodes", nodes).add("faults", faults).add("messages", messages);
  if (violation_) {
    json.add("violation", *violation_);
  }
  return json;
}

}  // namespace quorate::playground
