#include "node/metrics.h"

#include <array>
#include <charconv>
#include <functional>
#include <sstream>
#include <utility>

#include "base/prometheus_writer.h"
#include "runtime/common/request_outcome.h"

namespace quorate {
namespace {

constexpr std::array kNames{"command", "read", "other",
                            "wait"};  // in the order of EventPublisher::RequestKind

void add_requests(PrometheusWriter& text, const std::string& self,
                  const EventPublisher& publisher) {
  text.begin("quorate_requests_total", MetricKind::kCounter,
             "Completed requests, by kind and outcome.");
  constexpr std::array kStatuses{OutcomeStatus::kDone, OutcomeStatus::kRefused,
                                 OutcomeStatus::kUnknown};
  for (std::size_t kind = 0; kind < kNames.size(); ++kind) {
    for (const OutcomeStatus status : kStatuses) {
      const auto count =
          publisher.settled_so_far(static_cast<EventPublisher::RequestKind>(kind), status);
      text.add(static_cast<double>(count),
               self + "," + label("kind", kNames[kind]) + "," + label("outcome", describe(status)));
    }
  }
}

void add_events(PrometheusWriter& text, const std::string& self, const EventPublisher& publisher) {
  text.begin("quorate_events_total", MetricKind::kCounter, "Events of this node, by kind.");
  for (std::size_t i = 0; i < EventPublisher::kEvents; ++i) {
    const auto kind = static_cast<NodeEvent::Kind>(i);
    text.add(static_cast<double>(publisher.events_so_far(kind)),
             self + "," + label("kind", describe(kind)));
  }
  text.begin("quorate_elections_won_total", MetricKind::kCounter,
             "Elections that this node has won.");
  text.add(static_cast<double>(publisher.elections_won()), self);
  text.begin("quorate_slow_leader_handovers_total", MetricKind::kCounter,
             "Handovers of slow leaders, by member and symptom.");
  for (const auto& [key, count] : publisher.slow_leaders()) {
    text.add(static_cast<double>(count), self + "," +
                                             label("member", std::to_string(key.first.value())) +
                                             "," + label("symptom", describe(key.second)));
  }
}

void add_times(PrometheusWriter& text, const std::string& self, const EventPublisher& publisher) {
  text.begin("quorate_request_duration_seconds", MetricKind::kHistogram,
             "Time from a request to its response, by kind.");
  const std::vector<Histogram> answers = publisher.answers();
  for (std::size_t kind = 0; kind < kNames.size(); ++kind) {
    text.add(answers[kind], self + "," + label("kind", kNames[kind]));
  }
  text.begin("quorate_wal_fsync_duration_seconds", MetricKind::kHistogram,
             "Time to make a write to the log durable.");
  text.add(publisher.syncs(), self);
  const std::vector<Histogram> machine_work = publisher.machine_work();
  for (std::size_t i = 0; i < kMachineWork.size(); ++i) {
    text.begin(kMachineWork[i].name, MetricKind::kHistogram, kMachineWork[i].help);
    text.add(machine_work[i], self);
  }
}

struct Gauge {
  const char* name;
  const char* help;
  std::uint64_t (*value)(const GroupStatus&);
};

constexpr std::array kGauges{
    Gauge{"quorate_group_health",
          "0 if the group works on this node. Otherwise 1: fenced, 2: the state machine has "
          "failed, 3: the disk has failed, 4: a bug, 5: the state machine hangs or is too slow, 6: "
          "the disk is full.",
          [](const GroupStatus& g) { return static_cast<std::uint64_t>(g.health); }},
    Gauge{"quorate_group_is_leader", "1 if this node leads the group.",
          [](const GroupStatus& g) { return std::uint64_t{g.role == Role::kLeader}; }},
    Gauge{"quorate_group_has_leader", "1 if the leader of the group is known.",
          [](const GroupStatus& g) { return std::uint64_t{g.leader != kNoNode}; }},
    Gauge{"quorate_group_term", "The group's term.",
          [](const GroupStatus& g) { return g.term.value(); }},
    Gauge{"quorate_group_committed_index", "The commit index.",
          [](const GroupStatus& g) { return g.committed.value(); }},
    Gauge{"quorate_group_applied_index", "The applied index.",
          [](const GroupStatus& g) { return g.applied.value(); }},
    Gauge{"quorate_group_last_index", "The last index of this node's log.",
          [](const GroupStatus& g) { return g.last.value(); }},
    Gauge{"quorate_group_snapshot_index", "The index of the newest snapshot.",
          [](const GroupStatus& g) { return g.snapshot.value(); }},
    Gauge{"quorate_group_voters", "The number of voters.",
          [](const GroupStatus& g) { return std::uint64_t{g.voters.size()}; }},
    Gauge{"quorate_group_learners", "The number of learners.",
          [](const GroupStatus& g) { return std::uint64_t{g.learners.size()}; }},
};

}  // namespace

std::string metrics_text(NodeId node, const EventPublisher& publisher,
                         const std::vector<GroupStatus>& groups,
                         const std::vector<tls::Expiry>& certificates) {
  PrometheusWriter text;
  const std::string self = label("node", std::to_string(node.value()));
  add_requests(text, self, publisher);
  add_times(text, self, publisher);
  add_events(text, self, publisher);
  tls::add_metrics(text, certificates, self + ",");
  for (const Gauge& gauge : kGauges) {
    text.begin(gauge.name, MetricKind::kGauge, gauge.help);
    for (const GroupStatus& group : groups) {
      text.add(static_cast<double>(gauge.value(group)),
               self + "," + label("group", std::to_string(group.group.value())));
    }
  }
  return text.take();
}

// Each sample is a line such as `name{node="1",kind="read"} 7`. No label contains a quote.
std::vector<MetricValue> parse_metrics(const std::string& text) {
  std::vector<MetricValue> values;
  std::istringstream lines{text};
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with('#')) {
      continue;
    }
    MetricValue& sample = values.emplace_back();
    std::size_t at = line.find('{');
    sample.name = line.substr(0, at);
    while (line[at] != '}') {
      const std::size_t equals = line.find('=', at);
      const std::size_t end = line.find('"', equals + 2);
      sample.labels[line.substr(at + 1, equals - at - 1)] =
          line.substr(equals + 2, end - equals - 2);
      at = end + 1;
    }
    std::from_chars(line.data() + at + 2, line.data() + line.size(), sample.value);
  }
  return values;
}

}  // namespace quorate
