#include "testing/simulated_member.h"

#include "base/assert.h"
#include "base/text.h"
#include "machine/saved_state.h"
#include "raft/trace.h"
#include "runtime/workers/applied_state.h"

namespace quorate::testing {

// The state machine that the node sees. It passes each command through the checker, and writes
// snapshots to the simulated disk.
class SimulatedMember::CheckedMachine final : public StateMachine, public detail::TimedMachine {
 public:
  CheckedMachine(SimulatedMember& member, env::Files& files)
      : member_(member), files_(files), instance_(*member.version_, Instance::Clock::kReal) {
    member_.instance_ = &instance_;
    member_.applied_ = {};
  }
  ~CheckedMachine() override {
    if (member_.instance_ == &instance_) {
      member_.instance_ = nullptr;
    }
  }

  Result<std::string> open() override { return std::string{}; }
  Result<void> apply(std::span<const Command> batch, std::string_view /*position*/,
                     std::vector<Result<std::string>>& results) override {
    for (const Command& command : batch) {
      Effect effect = member_.context_.checker.execute(
          member_.id_, instance_, {command.index, command.term, std::string{command.payload}});
      if (!effect.failure.empty()) {
        return invalid(effect.failure);
      }
      results.push_back(std::move(effect.result));
      member_.applied_ = command.index;
    }
    return {};
  }
  Result<FinishSnapshot> snapshot(const std::string& folder) override {
    return FinishSnapshot{[&files = files_, folder, state = instance_.machine().save()] {
      return write_state(files, folder, state);
    }};
  }
  Result<void> restore(const std::string& folder, std::string_view position) override {
    const auto state = read_state(files_, folder);
    QUORATE_RETURN_IF_ERROR(state);
    QUORATE_RETURN_IF_ERROR(instance_.machine().load(*state));
    member_.applied_ = decode_applied_state(position)->last.index;
    member_.context_.checker.on_restored(member_.id_, instance_, member_.applied_);
    return {};
  }
  [[nodiscard]] std::uint32_t version() const noexcept override {
    return instance_.machine().version();
  }
  [[nodiscard]] std::optional<Timestamp> next_timer() const override {
    return detail::timers_of(instance_.machine()).next_timer();
  }

 private:
  SimulatedMember& member_;
  env::Files& files_;
  Instance instance_;
};

// The process of a member. It owns the node, and adds the steps of its core to the trace.
class SimulatedMember::Process final : public simenv::Program, public RuntimeObserver {
 public:
  explicit Process(const SimulatedMember& member) : member_(member) {
    if (member_.machine_.life() > 1) {
      member_.trace_note("restarted");
    }
  }
  ~Process() override {
    if (node != nullptr) {
      node->close();
    }
    member_.trace_note("crashed");
  }

  void on_state_change(GroupId /*group*/, const BasicStatus& /*at*/,
                       StateChange /*what*/) override {}
  void on_step(GroupId /*group*/, Instant /*now*/, const BasicStatus& before,
               const BasicStatus& after, const Event* event, const Output& output) override {
    const Context& context = member_.context_;
    for (const std::string& line :
         raft::trace(TraceFormat::kJson, context.world.now(), before, after, event, output)) {
      context.trace(line);
    }
  }

  std::shared_ptr<NodeImplementation> node;

 private:
  const SimulatedMember& member_;
};

SimulatedMember::SimulatedMember(Context context, NodeId id, std::vector<Member> members,
                                 Start start, const TestedMachine& version)
    : context_(std::move(context)),
      id_(id),
      machine_(context_.world.add(node_label(id))),
      first_members_(std::move(members)),
      start_(start),
      version_(&version) {
  machine_.run([this](env::Env& env) { return is_retired_ ? nullptr : open(env); });
}

Member SimulatedMember::location_of(NodeId id) { return {id, node_label(id) + ":7000"}; }

void SimulatedMember::install(const TestedMachine& version) {
  version_ = &version;
  trace_note("another version of the state machine is installed");
}

void SimulatedMember::retire() {
  is_retired_ = true;
  machine_.kill();
}

NodeOptions SimulatedMember::node_options() {
  NodeOptions options = context_.options;
  options.directory = "/data";
  options.id = id_;
  options.address = location_of(id_).address;
  options.members = first_members_;
  options.start = start_;
  options.groups = {kFirstGroup};
  options.listen = "";
  options.tls = {};
  options.client_port = {};
  options.compare_every = 0;  // the checker compares the members after each command
  options.on_event = [this, of_program = options.on_event](const NodeEvent& event) {
    if (machine_.down()) {
      return;  // the threads of a crashed process report errors while they unwind
    }
    context_.on_event(id_, event);
    if (of_program) {
      of_program(event);
    }
  };
  return options;
}

std::unique_ptr<simenv::Program> SimulatedMember::open(env::Env& env) {
  start_error_.clear();
  auto process = std::make_unique<Process>(*this);
  const std::shared_ptr<env::Env> owned_by_machine{&env, [](env::Env*) {}};
  // With a short tail, a member that has missed a few commands receives a snapshot.
  auto opened = NodeImplementation::open(
      owned_by_machine, node_options(),
      [this, &env](GroupId) { return std::make_unique<CheckedMachine>(*this, env.files()); },
      {.tracer = context_.trace ? process.get() : nullptr, .compaction_tail = 2});
  if (opened) {
    start_ = Start::kRestart;
    process->node = std::move(*opened);
    return process;
  }
  if (start_ == Start::kJoin) {  // a fault may have hidden the other members
    context_.world.start_after(std::chrono::milliseconds{500}, machine_);
  } else if (!machine_.down()) {
    start_error_ = node_label(id_) + " does not start: " + opened.error().message;
  }
  return nullptr;
}

NodeImplementation& SimulatedMember::node() const {
  QUORATE_ASSERT(machine_.up());
  return *dynamic_cast<Process&>(*machine_.program()).node;
}

void SimulatedMember::send(const detail::TestedCommand& command, Done done) {
  if (command.is_query) {
    node().read(kFirstGroup, ReadKind::kLinearizable, node().route(), {},
                [this, query = command.bytes, done = std::move(done)](const Outcome& outcome,
                                                                      const StateMachine*) {
                  done(outcome.done() ? run_query(query, outcome) : outcome);
                });
    return;
  }
  const bool is_timed = version_->is_typed;
  const std::string head = is_timed ? detail::timed_head(detail::TimedKind::kCommand) : "";
  node().propose(kFirstGroup, head + command.bytes, node().route(), is_timed,
                 {.min_version = command.min_version}, std::move(done));
}

Outcome SimulatedMember::run_query(const std::string& query, Outcome outcome) {
  const LogPosition at = outcome.position;
  Effect effect = context_.checker.execute(id_, *instance_, {at.index, at.term, query, true});
  if (!effect.failure.empty()) {
    return refused(Refusal::kInvalid, effect.failure);
  }
  if (!effect.result) {
    return detail::query_rejected(at, Rejected{effect.result.error()});
  }
  outcome.result = std::move(*effect.result);
  return outcome;
}

void SimulatedMember::trace_note(const char* what) const {
  if (context_.trace) {
    context_.trace(raft::trace_note(TraceFormat::kJson, context_.world.now(), id_, {}, what));
  }
}

}  // namespace quorate::testing
