#include "lab/explorer/transcript.h"

#include <algorithm>
#include <array>
#include <utility>

#include "lab/explorer/scheduler.h"
#include "raft/text_of.h"

namespace quorate::sim {
namespace {

std::vector<std::string_view> split(std::string_view line) {
  std::vector<std::string_view> words;
  while (!line.empty()) {
    const std::size_t end = std::min(line.find(' '), line.size());
    if (end > 0) {
      words.push_back(line.substr(0, end));
    }
    line.remove_prefix(std::min(end + 1, line.size()));
  }
  return words;
}

std::string link_of(const Message& message) {
  return text_of(message.from) + " " + describe(message);
}

std::string text_of_entry(const Entry& entry) {
  std::string line = describe(entry.position()) + " " + describe(entry.kind);
  if (entry.kind == EntryKind::kCommand) {
    const std::string_view payload = entry.payload.text();
    line += " " + std::string{payload.substr(0, 40)};
    line += payload.size() > 40 ? "... " + std::to_string(payload.size()) + " bytes" : "";
  } else if (entry.kind == EntryKind::kConfiguration) {
    const auto configuration = Configuration::decode(entry.payload);
    line += configuration ? " " + describe(configuration.value()) : " damaged";
  }
  return line;
}

}  // namespace

TranscriptRunner::TranscriptRunner(CoreCluster::Setup setup) : cluster_(std::move(setup)) {
  cluster_.trace_to([this](const std::string& line) { trace(line); });
}

Result<void> TranscriptRunner::command(std::string_view line) {
  syntax_error_.reset();
  if (!own_command(split(line))) {
    auto parsed = parse_step(line);
    if (!parsed) {
      return parsed.error();
    }
    step(std::move(parsed).value());
  }
  collect_answers();
  if (syntax_error_) {
    return invalid(*syntax_error_);
  }
  return {};
}

// Executes a command that is not a step, such as `stabilize`. Returns false if there is none.
bool TranscriptRunner::own_command(const Words& words) {
  const std::string_view verb = words.front();
  const auto node = [&]() -> std::optional<NodeId> {
    return node_of(words.size() == 2 ? words[1] : "");
  };
  if (verb == "expect") {
    expect({words.begin() + 1, words.end()});
  } else if (verb == "stabilize") {
    stabilize();
  } else if (verb == "run") {
    if (const auto duration = parse_duration(words.size() == 2 ? words[1] : "")) {
      run(duration.value());
    } else {
      reject_syntax("run: expected a duration such as 300ms");
    }
  } else if (verb == "elect") {
    if (const auto id = node()) {
      elect(*id);
    }
  } else if (verb == "agree") {
    agree(words);
  } else if (verb == "isolate") {
    if (const auto id = node()) {
      isolate(*id);
    }
  } else if (verb == "heal") {
    disturbances_.cuts.clear();
  } else if (verb == "release") {
    disturbances_.holds.clear();
  } else if (verb == "cut" || verb == "hold") {
    if (auto filter = filter_of(words)) {
      (verb == "cut" ? disturbances_.cuts : disturbances_.holds).push_back(std::move(*filter));
    }
  } else if (verb == "lose") {
    lose(words);
  } else if (verb == "hang") {
    if (const auto id = node()) {
      disturbances_.hanging.push_back(*id);
    }
  } else if (verb == "unhang") {
    disturbances_.hanging.clear();
  } else if (verb == "pause") {
    if (const auto id = node()) {
      disturbances_.paused.push_back(*id);
    }
  } else if (verb == "resume") {
    disturbances_.paused.clear();
  } else if (verb == "show") {
    show(words.size() == 2 ? words[1] : "");
  } else if (verb == "status" || verb == "log" || verb == "disk" || verb == "flight") {
    print_state(words);
  } else {
    return false;
  }
  return true;
}

// ---- Execution of steps

// Executes a step. If it is a request without an id, its id is the number of requests so far.
void TranscriptRunner::step(Step step) {
  std::visit(
      [this](auto& action) {
        if constexpr (requires { action.id; }) {
          ++requests_;
          if (action.id == RequestId{}) {
            action.id = RequestId{requests_};
          }
        }
      },
      step.action);
  apply(step);
}

void TranscriptRunner::apply(const Step& step) {
  const bool over = cluster_.violation().has_value();
  if (!cluster_.apply(step) && !over) {
    fail("'" + to_text(step) + "' is not possible at this point");
  }
}

void TranscriptRunner::elect(NodeId node) {
  apply({{}, CampaignAt{node}});
  stabilize();
}

void TranscriptRunner::stabilize() {
  if (!scheduler_.stabilize()) {
    fail("the nodes never stop sending messages");
  }
}

void TranscriptRunner::run(Duration duration) {
  const auto show_time = [this](Duration passed) {
    if (show_ == Show::kAll) {
      print("-- " + to_text(passed) + " have passed");
    }
  };
  if (!scheduler_.run(duration, show_time)) {
    fail("the nodes never stop sending messages");
  }
}

void TranscriptRunner::agree(const Words& words) {
  std::vector<NodeId> core;
  for (std::size_t i = 1; i < words.size(); ++i) {
    if (const auto node = node_of(words[i])) {
      core.push_back(*node);
    }
  }
  if (!contain_majority(cluster_, core)) {
    fail("these nodes are not a majority of every configuration");
    return;
  }
  CoreCluster alone = cluster_;
  alone.trace_to({});
  if (const auto missing = check_agreement(std::move(alone), core)) {
    fail("these nodes do not agree without the others: " + *missing);
  }
}

// ---- The network

void TranscriptRunner::isolate(NodeId node) {
  disturbances_.cuts.push_back({node, kNoNode, {}});
  disturbances_.cuts.push_back({kNoNode, node, {}});
}

void TranscriptRunner::lose(const Words& words) {
  Filter all;
  const auto filter = words.size() == 1 ? std::optional{all} : filter_of(words);
  if (!filter) {
    return;
  }
  const Pick pick{filter->from, filter->to, filter->kind, 0};
  while (cluster_.in_flight().find(pick) && !cluster_.violation()) {
    apply({{}, Drop{pick}});
  }
}

// Parses the link and the kind in commands such as `cut 1->2` and `hold 1->* append`.
std::optional<Filter> TranscriptRunner::filter_of(const Words& words) {
  std::string line = "drop";
  for (std::size_t i = 1; i < words.size(); ++i) {
    line += " " + std::string{words[i]};
  }
  const auto parsed = parse_step(line);
  if (!parsed) {
    reject_syntax(parsed.error().message);
    return std::nullopt;
  }
  const Pick& pick = std::get<Drop>(parsed.value().action).pick;
  return Filter{pick.from, pick.to, pick.kind};
}

// ---- Printing the state

void TranscriptRunner::print_state(const Words& words) {
  if (words.front() == "flight") {
    print_flight();
    return;
  }
  std::vector<NodeId> nodes = cluster_.nodes();
  if (words.size() == 2) {
    const auto id = node_of(words[1]);
    if (!id) {
      return;
    }
    nodes = {*id};
  }
  for (const NodeId node : nodes) {
    if (words.front() == "disk") {
      print_disk(node);
    } else if (!cluster_.up(node)) {
      print(text_of(node) + " is down");
    } else if (words.front() == "log") {
      print_log(node);
    } else {
      const std::string described = cluster_.raft(node).describe();
      for (std::size_t at = 0; at <= described.size();) {
        const std::size_t end = std::min(described.find('\n', at), described.size());
        print(described.substr(at, end - at));
        at = end + 1;
      }
    }
  }
}

void TranscriptRunner::print_log(NodeId node) {
  const BasicStatus at = cluster_.at(node);
  print(text_of(node) + " log after " + std::to_string(at.base.value()) + ", committed " +
        std::to_string(at.committed.value()));
  const std::uint64_t last = at.last.index.value();
  for (Index index = at.base.next(); index.value() <= last; index = index.next()) {
    const auto entries = cluster_.raft(node).entries_from(index);
    if (!entries.empty()) {
      for (const Entry& entry : entries) {
        print("  " + text_of_entry(entry));
      }
      return;
    }
  }
}

void TranscriptRunner::print_disk(NodeId node) {
  const Disk& disk = cluster_.disk(node);
  print(text_of(node) + " disk: " + describe(disk.hard_state) + " base=" + describe(disk.base) +
        " snapshot=" + describe(disk.snapshot));
  for (const Entry& entry : disk.entries) {
    print("  " + text_of_entry(entry));
  }
}

void TranscriptRunner::print_flight() {
  if (cluster_.in_flight().empty()) {
    print("nothing is in flight");
  }
  for (const InFlight& message : cluster_.in_flight()) {
    print(link_of(message.message) + " (term " + text_of(message.message.term) + ")");
  }
}

void TranscriptRunner::show(std::string_view what) {
  static constexpr std::array<std::pair<std::string_view, Show>, 3> kLevels = {
      {{"all", Show::kAll}, {"changes", Show::kChanges}, {"nothing", Show::kNothing}}};
  const auto* const level =
      std::ranges::find(kLevels, what, &std::pair<std::string_view, Show>::first);
  if (level == kLevels.end()) {
    reject_syntax("show: expected all, changes or nothing");
    return;
  }
  show_ = level->second;
}

// Prints an event. With `show changes`, prints only changes of a node's state, commits and answers.
void TranscriptRunner::trace(const std::string& line) {
  if (line.starts_with("VIOLATION")) {
    if (show_ != Show::kNothing) {
      print(line);
    }
    return;
  }
  const std::size_t bracket = std::min(line.find("] "), line.size() - 2);
  const std::string_view rest = std::string_view{line}.substr(bracket + 2);
  const bool event = !rest.starts_with("  ");
  const bool was_follower = was_follower_;
  if (event) {
    was_follower_ = line.find(" follower ") < bracket;
  }
  if (show_ == Show::kAll) {
    print(line);
    return;
  }
  if (show_ == Show::kNothing) {
    return;
  }
  static constexpr std::array<std::string_view, 15> kChanges = {"  became ",
                                                                "  stepped ",
                                                                "  truncated",
                                                                "  snapshot ",
                                                                "  removed",
                                                                "  fell ",
                                                                "  woke ",
                                                                "  commit ",
                                                                "  appended ",
                                                                "  read-ready ",
                                                                "  refused ",
                                                                "  transfer-done ",
                                                                "  transfer-unconfirmed ",
                                                                "* crashed",
                                                                "* restarted"};
  const bool change =
      std::ranges::any_of(kChanges, [&](std::string_view what) { return rest.starts_with(what); });
  const bool only_leader_learned = was_follower && rest.starts_with("  became follower");
  if ((change && !only_leader_learned) || rest.starts_with("* refuses")) {
    print(line);
  }
}

// ---- Helper functions

void TranscriptRunner::collect_answers() {
  for (Answered& answered : cluster_.take_answers()) {
    answers_.push_back(std::move(answered));
  }
}

void TranscriptRunner::reject_syntax(const std::string& why) {
  if (!syntax_error_) {
    syntax_error_ = why;
  }
}

bool TranscriptRunner::knows(NodeId node) const {
  return std::ranges::contains(cluster_.nodes(), node);
}

std::optional<NodeId> TranscriptRunner::node_of(std::string_view word) {
  const auto number = parse_number(word);
  if (!number || !knows(NodeId{*number})) {
    reject_syntax("'" + std::string{word} + "': expected the number of a node");
    return std::nullopt;
  }
  return NodeId{*number};
}

void TranscriptRunner::finish() {
  if (cluster_.violation() && !violation_expected_) {
    fail("violation: " + *cluster_.violation());
  }
}

// ---- A whole transcript

Result<TranscriptRun> run_transcript(std::string_view text) {
  TranscriptRun result;
  std::optional<TranscriptRunner> runner;
  int number = 0;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    const std::string_view line = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    ++number;
    if (line.starts_with("  ")) {
      continue;  // output of an earlier run
    }
    result.text += std::string{line} + "\n";
    if (line.empty() || line.starts_with('#')) {
      continue;
    }
    const std::string where = "line " + std::to_string(number) + ": " + std::string{line} + ": ";
    if (!runner) {
      auto setup = parse_header(line);
      if (!setup) {
        return invalid(where + setup.error().message);
      }
      runner.emplace(std::move(setup).value());
      continue;
    }
    if (const auto done = runner->command(line); !done) {
      return invalid(where + done.error().message);
    }
    for (const std::string& output : runner->take_output()) {
      result.text += "  " + output + "\n";
    }
    for (const std::string& failure : runner->take_failures()) {
      result.failures.push_back(where + failure);
    }
  }
  if (!runner) {
    return invalid("a transcript begins with `nodes N`");
  }
  runner->finish();
  for (const std::string& failure : runner->take_failures()) {
    result.failures.push_back("at the end: " + failure);
  }
  return result;
}

}  // namespace quorate::sim
