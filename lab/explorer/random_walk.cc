#include "lab/explorer/random_walk.h"

#include <algorithm>
#include <array>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "base/random.h"
#include "lab/explorer/bounded_cluster.h"
#include "lab/explorer/scheduler.h"

namespace quorate::sim {
namespace {

using std::chrono::milliseconds;

void draw_timings(TestOptions& options, Random& random) {
  if (random.one_in(2)) {
    return;  // the defaults
  }
  const Duration t = milliseconds{random.between(100, 400)};
  options.election_timeout = t;
  options.election_jitter = random.between(t, 2 * t);
  options.heartbeat_interval = t / static_cast<Duration::rep>(random.between(3, 8));
  options.resend_timeout = random.between(t / 2, 2 * t);
  options.persist_timeout = random.between(t, 4 * t);
  options.read_timeout = random.between(t, 3 * t);
  options.transfer_timeout = random.between(t / 2, 2 * t);
  options.batch_delay = t.count() % 3 == 0 ? Duration{milliseconds{2}} : Duration{0};
}

void draw_features(TestOptions& options, Random& random) {
  options.check_quorum = !random.one_in(10);
  options.empty_entry = !random.one_in(10);
  switch (random.below(8)) {
    case 0:
    case 1:
      options.lease_reads = true;
      options.check_quorum = true;
      break;
    case 2:
      options.quiesce_after = milliseconds{random.between(200, 1000)};
      options.check_quorum = true;
      break;
    default:
      break;
  }
}

// Makes each limit very small in one of four runs, so that the run reaches it.
void draw_limits(TestOptions& options, Random& random) {
  const auto sometimes = [&random](auto& limit, std::uint64_t low, std::uint64_t high) {
    if (random.one_in(4)) {
      limit = static_cast<std::remove_reference_t<decltype(limit)>>(random.between(low, high));
    }
  };
  sometimes(options.max_append_bytes, 1, 400);
  sometimes(options.max_inflight_messages, 1, 4);
  sometimes(options.max_inflight_bytes, 100, 2000);
  sometimes(options.max_uncommitted_bytes, 500, 5000);
  sometimes(options.max_apply_bytes, 1, 400);
  sometimes(options.log_window_bytes, 1, 3000);
  sometimes(options.max_pending_reads, 1, 8);
  options.compaction_tail = random.one_in(2) ? random.between(0, 20) : random.between(20, 500);
}

}  // namespace

TestOptions draw_options(Random& random) {
  TestOptions options;
  options.id = NodeId{1};
  options.seed = random.next() >> 8U;
  draw_timings(options, random);
  draw_features(options, random);
  draw_limits(options, random);
  options.snapshot_timeout = 4 * options.election_timeout;
  const Result<void> valid = options.validate();
  QUORATE_ASSERT(valid.has_value(), valid.error().message);
  return options;
}

namespace {

using Move = BoundedCluster::Move;

// The relative probability of each kind of event.
using Weights = std::array<std::uint64_t, kEventKinds>;

Weights draw_weights(const TestOptions& options, Random& random) {
  Weights weights{};
  const auto set = [&weights](EventKind event_kind, std::uint64_t weight) {
    weights[static_cast<std::size_t>(event_kind)] = weight;
  };
  set(EventKind::kFree, 10'000);
  set(EventKind::kBeat, 1000);
  set(EventKind::kProposal, 2000);
  set(EventKind::kRead, 300);
  set(EventKind::kChange, 20);
  set(EventKind::kTransfer, 10);
  set(EventKind::kSnapshot, 200);
  set(EventKind::kFailedRead, 500);
  set(EventKind::kUnreachable, 30);
  set(EventKind::kWake, 2000);
  // Allows more timers of leaders and fewer requests, because only an idle group becomes quiescent.
  if (options.quiesce_after > Duration{0}) {
    set(EventKind::kBeat, 5000);
    set(EventKind::kProposal, 10);
    set(EventKind::kRead, 10);
  }
  // Half of the walks have fewer faults, so that more entries are committed between two faults.
  const std::uint64_t faults = random.one_in(2) ? 3 : 10;
  set(EventKind::kTimeout, 10 * faults);
  set(EventKind::kCrash, 4 * faults);
  set(EventKind::kLoss, 50 * faults);
  set(EventKind::kOvertake, 50 * faults);
  set(EventKind::kDuplicate, 30 * faults);
  return weights;
}

Budget without_limits() {
  constexpr auto kAny = Budget::kUnlimited;
  return {
      {EventKind::kTimeout, kAny},     {EventKind::kBeat, kAny},     {EventKind::kCrash, kAny},
      {EventKind::kLoss, kAny},        {EventKind::kOvertake, kAny}, {EventKind::kDuplicate, kAny},
      {EventKind::kProposal, kAny},    {EventKind::kRead, kAny},     {EventKind::kChange, kAny},
      {EventKind::kTransfer, kAny},    {EventKind::kSnapshot, kAny}, {EventKind::kFailedRead, kAny},
      {EventKind::kUnreachable, kAny}, {EventKind::kWake, kAny}};
}

CoreCluster::Setup draw_setup(Random& random) {
  CoreCluster::Setup setup;
  const std::uint64_t voters = random.between(3, 4);
  for (std::uint64_t id = 1; id <= voters; ++id) {
    setup.nodes.emplace_back(id);
  }
  setup.bootstrap.voters = setup.nodes;
  setup.nodes.emplace_back(voters + 1);  // joins the group when it is added
  setup.options = draw_options(random);
  // Lease reads need clocks that run alike, but a walk fires timers in any order.
  setup.options.lease_reads = false;
  setup.options.persist_timeout = std::chrono::hours{1};
  if (random.one_in(2)) {
    // Leaders lose their leadership more often without these two options. Quiescence requires both.
    setup.options.pre_vote = setup.options.check_quorum = setup.options.quiesce_after > Duration{0};
  }
  setup.instant_apply = !random.one_in(3);
  setup.durable_machine = random.one_in(2);
  return setup;
}

Bound draw_bound(const WalkOptions& options, Random& random) {
  constexpr int kTargets = 5;
  Bound bound;
  bound.setup = draw_setup(random);
  if (options.plant) {
    options.plant(bound.setup);
  }
  for (int i = 0; i < kTargets; ++i) {
    Configuration target;
    for (const NodeId node : bound.setup.nodes) {
      if (random.below(4) > 0) {
        target.voters.push_back(node);
      } else if (random.one_in(2)) {
        target.learners.push_back(node);
      }
    }
    if (!target.voters.empty()) {
      bound.targets.push_back(target);
    }
  }
  bound.transfer_targets = bound.setup.nodes;
  return bound;
}

const Move& choose(const std::vector<Move>& moves, const Weights& weights, Random& random) {
  const auto weight = [&weights](const Move& move) {
    return weights[static_cast<std::size_t>(move.event_kind)];
  };
  std::uint64_t sum = 0;
  for (const Move& move : moves) {
    sum += weight(move);
  }
  std::uint64_t drawn = random.below(sum);
  for (const Move& move : moves) {
    if (drawn < weight(move)) {
      return move;
    }
    drawn -= weight(move);
  }
  return moves.back();
}

// Gives a request a unique number and payload. (The explorer repeats them, to get equal states.)
void number_request(Action& action, std::size_t step, Random& random) {
  std::visit(
      [&](auto& what) {
        if constexpr (requires { what.id; }) {
          what.id = RequestId{step + 1};
        }
        if constexpr (requires { what.payload; }) {
          what.payload = "p" + std::to_string(step);
          what.payload.append(random.one_in(4) ? 100 : 0, '.');
        }
      },
      action);
}

// Chooses nodes that contain a majority of every configuration. Leaves out up to two nodes.
std::vector<NodeId> choose_majority(const CoreCluster& cluster, Random& random) {
  std::vector<NodeId> chosen = cluster.nodes();
  for (int attempt = 0; attempt < 2; ++attempt) {
    std::vector<NodeId> fewer = chosen;
    fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(random.below(fewer.size())));
    if (contain_majority(cluster, fewer)) {
      chosen = std::move(fewer);
    }
  }
  return chosen;
}

std::vector<std::pair<std::string_view, std::uint64_t>> counts_of(
    const Counters& counters, const std::array<std::uint64_t, kEventKinds>& steps) {
  std::vector<std::pair<std::string_view, std::uint64_t>> counts{
      {"elections", counters.elections},
      {"step-downs", counters.step_downs},
      {"truncations", counters.truncations},
      {"snapshots installed", counters.snapshot_installs},
      {"joint configurations", counters.joint_configurations},
      {"removals", counters.removals},
      {"restarts", counters.restarts},
      {"entries appended", counters.appended},
      {"reads answered", counters.reads_ready},
      {"completed transfers", counters.handed_over}};
  for (std::size_t i = 1; i < kEventKinds; ++i) {
    counts.emplace_back(name_of(static_cast<EventKind>(i)), steps[i]);
  }
  return counts;
}

}  // namespace

Walk walk_randomly(const WalkOptions& options) {
  Random random{options.seed};
  const Bound bound = draw_bound(options, random);
  const Weights weights = draw_weights(bound.setup.options, random);
  CoreCluster cluster{bound.setup};
  const BoundedCluster first{bound, cluster, without_limits()};
  cluster.trace_to(options.trace, options.trace_format);
  BoundedCluster world{bound, std::move(cluster), without_limits()};
  std::array<std::uint64_t, kEventKinds> steps{};
  std::vector<Move> moves;
  std::vector<Move> path;
  Walk walk;
  while (path.size() < options.steps && !walk.violation) {
    moves.clear();
    world.moves(moves);
    Move move = choose(moves, weights, random);
    number_request(move.step.action, path.size(), random);
    world.make(move);
    ++steps[static_cast<std::size_t>(move.event_kind)];
    path.push_back(std::move(move));
    walk.violation = world.violation();
  }
  if (!walk.violation) {
    walk.script.core = choose_majority(world.cluster(), random);
    walk.violation = check_agreement(world.cluster(), walk.script.core);
  }
  if (walk.violation) {
    walk.script.setup = bound.setup;
    walk.script.steps = steps_of(first, path);
  } else {
    walk.script = {};
  }
  walk.fingerprint = world.fingerprint();
  walk.counts = counts_of(world.cluster().checker().counters(), steps);
  return walk;
}

}  // namespace quorate::sim
