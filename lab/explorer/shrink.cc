#include "lab/explorer/shrink.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "lab/explorer/scheduler.h"
#include "lab/explorer/transcript.h"

namespace quorate::sim {

namespace {

Pick* pick_of(Action& action) {
  return std::visit(
      [](auto& what) -> Pick* {
        if constexpr (requires { what.pick; }) {
          return &what.pick;
        } else {
          return nullptr;
        }
      },
      action);
}

// Returns the violation of a cluster. Stale lease reads and lost requests count as violations here,
// although the cluster itself does not report them.
std::optional<std::string> violation_of(const CoreCluster& cluster) {
  if (cluster.violation()) {
    return cluster.violation();
  }
  if (cluster.checker().counters().lease_reads_stale > 0) {
    return "a lease read was stale";
  }
  if (cluster.has_lost_request()) {
    return "a request will never be answered";
  }
  return std::nullopt;
}

// Returns the missing condition if the nodes in `core` do not agree after the last step.
std::optional<std::string> trouble_after(const CoreCluster& cluster,
                                         const std::vector<NodeId>& core) {
  return core.empty() ? std::nullopt : check_agreement(cluster, core);
}

// Returns the kind of a violation. If the script ends with a check for agreement, the kind is the
// text before the first colon.
std::string kind_in(const Script& script, std::string_view violation) {
  return kind_of(script.core.empty() ? violation : violation.substr(0, violation.find(':')));
}

// Parses node numbers such as `1 2 3`. Returns an error if one of them is not in `known`.
Result<std::vector<NodeId>> parse_nodes(std::string_view words, const std::vector<NodeId>& known) {
  std::vector<NodeId> nodes;
  while (!words.empty()) {
    const std::size_t end = std::min(words.find(' '), words.size());
    const auto number = parse_number(words.substr(0, end));
    if (!number || !std::ranges::contains(known, NodeId{*number})) {
      return invalid("'" + std::string{words.substr(0, end)} + "' is not the number of a node");
    }
    nodes.emplace_back(*number);
    words.remove_prefix(std::min(end + 1, words.size()));
  }
  return nodes;
}

// If the message of a step does not exist, selects the oldest message of the same kind on the same
// link instead. A message can be missing because an earlier step was left out.
void settle_for_another(const CoreCluster& cluster, Step& step) {
  Pick* pick = pick_of(step.action);
  if (pick == nullptr || pick->fingerprint == 0 || cluster.in_flight().find(*pick)) {
    return;
  }
  const std::uint64_t print = std::exchange(pick->fingerprint, 0);
  const std::optional<std::size_t> other = cluster.in_flight().find(*pick);
  pick->fingerprint = other ? cluster.in_flight()[*other].fingerprint : print;
}

// Tries shorter versions of a script. Keeps those that end in the same kind of violation.
class Shrinker {
 public:
  Shrinker(Script script, ShrinkLimits limits) : limits_(std::move(limits)) {
    result_.script = std::move(script);
    result_.from = result_.script.steps.size();
    const Replayed first = replay(result_.script);
    QUORATE_ASSERT(first.violation.has_value(), "the script to shrink ends in no violation");
    result_.violation = *first.violation;
    kind_ = kind_in(result_.script, result_.violation);
    attempt(result_.script.steps, false);  // removes steps after the violation or without effect
  }

  Shrunk run() {
    result_.minimal =
        leave_out_blocks([this] { return result_.script.steps.size(); },
                         [this](std::size_t begin, std::size_t end) { return without(begin, end); },
                         limits_.out_of_time);
    return std::move(result_);
  }

 private:
  bool without(std::size_t begin, std::size_t end) {
    const std::vector<Step>& steps = result_.script.steps;
    std::vector<Step> fewer;
    fewer.reserve(steps.size());
    fewer.insert(fewer.end(), steps.begin(), steps.begin() + static_cast<std::ptrdiff_t>(begin));
    fewer.insert(fewer.end(), steps.begin() + static_cast<std::ptrdiff_t>(end), steps.end());
    return attempt(fewer, true) || attempt(std::move(fewer), false);
  }

  // Executes the steps. If they end in the same kind of violation and the script does not become
  // longer, keeps the steps that had an effect. Returns whether the script became shorter.
  bool attempt(std::vector<Step> steps, bool settle) {
    ++result_.replays;
    CoreCluster cluster{result_.script.setup};
    std::vector<Step> kept;
    std::optional<std::string> violation;
    for (Step& step : steps) {
      if (settle) {
        settle_for_another(cluster, step);
      }
      if (!cluster.apply(step)) {
        continue;
      }
      kept.push_back(std::move(step));
      violation = violation_of(cluster);
      if (violation) {
        break;
      }
    }
    if (!violation) {
      violation = trouble_after(cluster, result_.script.core);
    }
    if (!violation || kind_in(result_.script, *violation) != kind_ ||
        kept.size() > result_.script.steps.size()) {
      return false;
    }
    const bool shorter = kept.size() < result_.script.steps.size();
    result_.script.steps = std::move(kept);
    result_.violation = std::move(*violation);
    limits_.progress(result_.script.steps.size(), result_.replays);
    return shorter;
  }

  ShrinkLimits limits_;
  std::string kind_;
  Shrunk result_;
};

}  // namespace

Replayed replay(const Script& script, const CoreCluster::Sink& trace, TraceFormat format) {
  CoreCluster cluster{script.setup};
  if (trace) {
    cluster.trace_to(trace, format);
  }
  Replayed result;
  result.violation = violation_of(cluster);
  for (const Step& step : script.steps) {
    if (result.violation) {
      break;
    }
    ++result.taken;
    if (!cluster.apply(step)) {
      ++result.without_effect;
      continue;
    }
    result.violation = violation_of(cluster);
  }
  if (!result.violation) {
    result.violation = trouble_after(cluster, script.core);
  }
  for (const NodeId node : cluster.nodes()) {
    result.node_states += cluster.up(node) ? cluster.raft(node).describe() + "\n" : "";
  }
  return result;
}

Shrunk shrink(Script script, const ShrinkLimits& limits) {
  return Shrinker{std::move(script), limits}.run();
}

std::string to_text(const Script& script, std::string_view comment) {
  std::string text = transcript_of(script.setup, script.steps, comment);
  if (!script.core.empty()) {
    text += "agree";
    for (const NodeId node : script.core) {
      text += " " + std::to_string(node.value());
    }
    text += '\n';
  }
  return text;
}

Result<Script> parse_script(std::string_view text) {
  Script script;
  bool header = false;
  for (std::size_t number = 1; !text.empty(); ++number) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    const std::string_view line = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    if (line.empty() || line.front() == '#') {
      continue;
    }
    std::optional<Error> wrong;
    if (!header) {
      auto setup = parse_header(line);
      if (setup) {
        script.setup = std::move(setup.value());
        header = true;
      } else {
        wrong = setup.error();
      }
    } else if (line.starts_with("agree ")) {
      auto core = parse_nodes(line.substr(6), script.setup.nodes);
      if (core) {
        script.core = std::move(core.value());
      } else {
        wrong = core.error();
      }
    } else if (auto step = parse_step(line); step) {
      script.steps.push_back(std::move(step.value()));
    } else {
      wrong = step.error();
    }
    if (wrong) {
      return invalid("line " + std::to_string(number) + ": " + wrong->message);
    }
  }
  if (!header) {
    return invalid("there is no line that says what the cluster is, such as `nodes 3`");
  }
  return script;
}

}  // namespace quorate::sim
