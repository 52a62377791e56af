#include "testing/simulation.h"

#include <algorithm>
#include <filesystem>
#include <stdexcept>

#include "base/assert.h"
#include "base/text.h"
#include "base/trace_record.h"

namespace quorate::testing {
namespace {

constexpr std::size_t kMaxMembers = 9;
// A connected majority elects a leader within this many election timeouts.
constexpr int kElectionAttempts = 40;
// A connection attempt over a cut link can take half of this time.
constexpr Duration kReconnectTime = std::chrono::minutes{1};

std::vector<Member> locations_of_ids(const std::vector<NodeId>& ids) {
  std::vector<Member> members(ids.size());
  std::ranges::transform(ids, members.begin(), SimulatedMember::location_of);
  return members;
}

std::string name_outcome(const TestedMachine& tested, const std::string& command,
                         const Outcome& outcome) {
  if (!outcome.done()) {
    return describe(outcome);
  }
  const std::string result = name_result(tested, command, outcome.result);
  return result == detail::print_value(std::monostate{}) ? "done" : excerpt(result);
}

}  // namespace

Simulation::Simulation(ClusterOptions options, TestedMachine tested, bool records_timeline)
    : options_(std::move(options)), tested_(std::move(tested)) {
  if (options_.members < 1 || options_.members > kMaxMembers) {
    throw std::invalid_argument{"members: " + std::to_string(options_.members) +
                                "; simulate from 1 to 9 members"};
  }
  if (old() != nullptr && old()->is_typed != tested_.is_typed) {
    throw std::invalid_argument{"upgrade_from: both versions must be typed, or neither of them"};
  }
  std::string list;
  while (voters_.size() < options_.members) {
    voters_.emplace_back(voters_.size() + 1);
    list += (list.empty() ? "{" : ",") + std::to_string(voters_.size());
  }
  if (records_timeline) {
    timeline_ = std::make_unique<sim::TimelinePage>(
        "quorate::testing::ClusterOptions{.seed = " + std::to_string(options_.seed) + "}",
        sim::TimelinePage::Clock::kShared);
    timeline_->add(TraceRecord{{}, "members", list + "}"}.text());
  }
  const TestedMachine* old_machine = old();
  // All machines have power from the beginning, so that no node waits for a silent peer.
  while (members_.size() < voters_.size()) {
    start_node(voters_, Start::kNewCluster, old_machine != nullptr ? *old_machine : tested_);
  }
  for (const SimulatedMember& each : members_) {
    run_until([&] { return each.machine().up() || !each.start_error().empty(); });
    if (!each.start_error().empty()) {
      throw std::invalid_argument{each.start_error()};
    }
  }
  run_until([this] { return leader_term_ != Term{}; });
}

NodeOptions Simulation::node_options() const {
  NodeOptions options;
  options.segment_bytes = 64U << 10U;
  options.snapshot_after_bytes = 1000;  // about twenty small commands
  if (options_.configure) {
    options_.configure(options);
  }
  return options;
}

// ---- Time

bool Simulation::run_until(const std::function<bool()>& condition, Duration limit) {
  signal_report_.activate();
  const bool holds = world_.run_until([&] { return checker_.has_failed() || condition(); }, limit);
  for (const simenv::Violation& violation : world_.violations()) {
    checker_.fail("crash", violation.machine + " has crashed: " + violation.what);
  }
  return holds && !checker_.has_failed();
}

bool Simulation::run_until(const std::function<bool()>& condition) {
  return run_until(condition, kReconnectTime + node_options_.request_timeout +
                                  kElectionAttempts * node_options_.election_timeout);
}

void Simulation::run_for(Duration time) {
  run_until([] { return false; }, time);
}

bool Simulation::reaches_majority(NodeId id) {
  const simenv::Machine& from = member(id).machine();
  const auto reached = std::ranges::count_if(voters_, [&](NodeId other) {
    const simenv::Machine& to = member(other).machine();
    return to.up() && world_.network().open(from, to);
  });
  return from.up() && 2 * reached > std::ssize(voters_);
}

void Simulation::catch_up() {
  const Index last = checker_.last_index();
  for (const NodeId id : std::vector{voters_}) {
    if (reaches_majority(id) && !run_until([&] { return member(id).applied() >= last; })) {
      checker_.fail("progress", node_label(id) + " does not catch up with the other members.");
    }
  }
}

void Simulation::skip(Duration time) {
  origin_ += time;
  for (const SimulatedMember& each : members_) {
    each.machine().set_wall_clock(each.machine().wall_clock() + time);
  }
}

std::optional<Duration> Simulation::time_to_next_timer() {
  const auto due = detail::timers_of(checker_.newest_state()).next_timer();
  return due ? std::optional{*due - last_leader().machine().wall_clock()} : std::nullopt;
}

// ---- Members

NodeId Simulation::start_node(const std::vector<NodeId>& members, Start start,
                              const TestedMachine& version) {
  const NodeId id{members_.size() + 1};
  SimulatedMember::Context context{
      world_, checker_, node_options_,
      [this](NodeId from, const NodeEvent& event) { on_event(from, event); }, trace()};
  simenv::Machine& machine =
      members_.emplace_back(std::move(context), id, locations_of_ids(members), start, version)
          .machine();
  machine.set_wall_clock(date());
  machine.start();
  return id;
}

NodeId Simulation::start_new_node() { return start_node(voters_, Start::kJoin, tested_); }

void Simulation::on_event(NodeId id, const NodeEvent& event) {
  using Kind = NodeEvent::Kind;
  snapshots_taken_ += event.kind == Kind::kSnapshotMade ? 1 : 0;
  snapshots_installed_ += event.kind == Kind::kSnapshotInstalled ? 1 : 0;
  if (event.kind == Kind::kLeaderReady && event.term > leader_term_) {
    leader_ = id;
    leader_term_ = event.term;
  } else if (event.kind == Kind::kStateMachineFailed || event.kind == Kind::kInternalError) {
    checker_.fail(describe(event.kind), node_label(id) + " has stopped: " + event.text);
  }
}

NodeId Simulation::find_leader() {
  const Instant end = world_.now() + kElectionAttempts * node_options_.election_timeout;
  while (world_.now() < end && !checker_.has_failed()) {
    const NodeId candidate = leader_;
    // The read succeeds only if a majority confirms that the candidate still leads in this term.
    if (reaches_majority(candidate)) {
      const auto read =
          await(member(candidate).group().read([](const StateMachine&) { return true; },
                                               ReadKind::kLinearizable, {.term = leader_term_}));
      if (read && read->outcome.done()) {
        return candidate;
      }
    }
    run_for(node_options_.heartbeat_interval);
  }
  return kNoNode;
}

void Simulation::change_voters(std::vector<NodeId> target) {
  QUORATE_ASSERT(!is_changing_voters());
  next_voters_ = std::move(target);
  request_change();
}

void Simulation::request_change() {
  const auto end_later = [this](bool is_done) {
    world_.after(node_options_.heartbeat_interval, [this, is_done] { on_change_ended(is_done); });
  };
  const bool waits_for_new_node = std::ranges::any_of(next_voters_, [this](NodeId id) {
    return !std::ranges::contains(voters_, id) && !member(id).machine().up();
  });
  if (waits_for_new_node || !last_leader().machine().up()) {
    end_later(false);
    return;
  }
  last_leader()
      .group()
      .change({locations_of_ids(next_voters_), {}})
      .then([end_later](const Outcome& outcome) { end_later(outcome.done()); });
}

void Simulation::on_change_ended(bool is_done) {
  if (!is_done) {
    request_change();
    return;
  }
  for (const NodeId id : std::exchange(voters_, std::exchange(next_voters_, {}))) {
    if (!std::ranges::contains(voters_, id)) {
      member(id).retire();
    }
  }
}

// ---- Steps and reports

const SentRequest& Simulation::send(NodeId to, detail::TestedCommand command) {
  requests_.push_back({std::move(command), to, world_.now(), acknowledged_});
  const SentRequest& request = requests_.back();
  const std::size_t number = requests_.size();
  if (timeline_) {
    TraceRecord call{world_.now(), "call", request.command.name};
    call.with("node", to.value()).with("client", number);
    timeline_->add(
        call.with("request", excerpt(tested_.print_command(request.command.bytes))).text());
  }
  member(to).send(request.command,
                  [this, number](Outcome outcome) { on_outcome(number, std::move(outcome)); });
  return request;
}

void Simulation::on_outcome(std::size_t number, Outcome outcome) {
  if (checker_.has_failed()) {
    return;
  }
  SentRequest& request = requests_[number - 1];
  const Outcome& stored = request.outcome.emplace(std::move(outcome));
  if (request.is_acknowledged()) {
    acknowledged_ = std::max(acknowledged_, stored.position.index);
  }
  if (timeline_) {
    const char* const other = stored.status == OutcomeStatus::kUnknown ? "unknown" : "refused";
    TraceRecord answer{world_.now(), "return", stored.done() ? "done" : other};
    answer.with("result", name_outcome(tested_, request.command.bytes, stored));
    timeline_->add(answer.with("client", number).text());
  }
}

void Simulation::check_outcomes() {
  if (const auto wrong = check_requests(tested_, requests_, checker_.log()); !wrong.empty()) {
    checker_.fail("outcome", wrong + ". This is a bug in Quorate.");
  }
}

std::function<void(const std::string&)> Simulation::trace() {
  return timeline_ ? timeline_->sink() : nullptr;
}

std::vector<std::string> Simulation::steps() const {
  std::multimap<Instant, std::string> all = actions_;
  if (faults_) {
    for (const simenv::Faults::Event& fault : faults_->events()) {
      all.emplace(fault.at, fault.what);
    }
  }
  for (const SentRequest& request : requests_) {
    const std::string& bytes = request.command.bytes;
    all.emplace(
        request.sent,
        excerpt(tested_.print_command(bytes)) + " to " + node_label(request.member) +
            (request.outcome ? " -> " + name_outcome(tested_, bytes, *request.outcome) : ""));
  }
  std::vector<std::string> steps;
  steps.reserve(all.size());
  for (const auto& [at, text] : all) {
    steps.push_back(simenv::with_time(at, text));
  }
  return steps;
}

void Simulation::add_counts(std::map<std::string, std::size_t>& counts) const {
  counts["snapshot taken"] += snapshots_taken_;
  counts["snapshot installed"] += snapshots_installed_;
  for (const auto& [name, count] : checker_.check_counts()) {
    counts["check: " + name] += count;
  }
  for (const SentRequest& request : requests_) {
    const Outcome outcome = request.outcome.value_or(Outcome{});
    ++counts[request.command.name + ": " +
             (outcome.refusal ? describe(*outcome.refusal) : describe(outcome.status))];
  }
}

Result<void> Simulation::save_timeline(const std::string& path, const std::string& failure) const {
  QUORATE_ASSERT(timeline_ != nullptr);
  timeline_->set_failure(failure);
  return timeline_->write(path);
}

std::string Simulation::name_steps(const std::vector<std::string>& steps) const {
  std::string text = "The steps with the option {.seed = " + std::to_string(options_.seed) + "}:\n";
  for (const std::string& step : steps) {
    text += "  " + step + "\n";
  }
  return text;
}

std::string Simulation::explain_fatal_signal() const {
  const std::string input = checker_.name_current_input();
  return (input.empty() ? "" : "The state machine is executing " + input + ".\n") +
         name_steps(steps());
}

std::string Simulation::publish_failure(const std::string& failure,
                                        const std::vector<std::string>& steps) const {
  std::string text = failure + "\n" + name_steps(steps);
  if (options_.timeline.empty()) {
    return text;
  }
  if (const auto saved = save_timeline(options_.timeline, failure); !saved) {
    return text + "The timeline was not saved: " + saved.error().message + "\n";
  }
  return text + "The timeline is in " + std::filesystem::absolute(options_.timeline).string() +
         "\n";
}

}  // namespace quorate::testing
