// Transcripts: scenarios as text. Below each command are the events that it caused. The runner
// executes the commands on a CoreCluster, and generates the events again. If they differ from the
// file, the behaviour of the core has changed. docs/internals/transcripts.md describes the
// language.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "lab/explorer/core_cluster.h"
#include "lab/explorer/scheduler.h"
#include "lab/explorer/step.h"

namespace quorate::sim {

struct TranscriptRun {
  std::string text;                   // the transcript with the new output
  std::vector<std::string> failures;  // such as `line 12: expect leader 1: node 1 is a follower`
};

// Runs a transcript. Returns an error if the text is invalid. An impossible step, a false condition
// and an unexpected violation are not errors, but entries in `failures`.
Result<TranscriptRun> run_transcript(std::string_view text);

// Returns a transcript that creates the same cluster and executes these steps, without output.
// `comment` may have several lines.
std::string transcript_of(const CoreCluster::Setup& setup, std::span<const Step> steps,
                          std::string_view comment);

// Convert the first line of a transcript, such as `nodes 3 members={1,2}+{3} disk=slow`.
std::string header_of(const CoreCluster::Setup& setup);
Result<CoreCluster::Setup> parse_header(std::string_view line);

// Executes the commands of one transcript. Only transcript*.cc use it.
class TranscriptRunner {
 public:
  explicit TranscriptRunner(CoreCluster::Setup setup);

  // Executes one command. Returns an error if the command is invalid.
  Result<void> command(std::string_view line);

  // Returns the output of the last command, without indentation.
  std::vector<std::string> take_output() { return std::exchange(output_, {}); }
  std::vector<std::string> take_failures() { return std::exchange(failures_, {}); }
  // Ends the transcript. A violation that no `expect violation` has mentioned is a failure.
  void finish();

 private:
  using Words = std::vector<std::string_view>;
  enum class Show : std::uint8_t { kAll, kChanges, kNothing };

  // ---- transcript_runner.cc
  bool own_command(const Words& words);
  void step(Step step);
  void elect(NodeId node);
  void stabilize();
  void run(Duration duration);
  void agree(const Words& words);
  void isolate(NodeId node);
  void lose(const Words& words);
  void print_state(const Words& words);
  void print_log(NodeId node);
  void print_disk(NodeId node);
  void print_flight();
  void show(std::string_view what);
  void apply(const Step& step);
  void collect_answers();
  void trace(const std::string& line);
  void print(std::string line) { output_.push_back(std::move(line)); }
  void fail(const std::string& why) { failures_.push_back(why); }
  void reject_syntax(const std::string& why);
  [[nodiscard]] bool knows(NodeId node) const;
  [[nodiscard]] std::optional<Filter> filter_of(const Words& words);
  std::optional<NodeId> node_of(std::string_view word);

  // ---- transcript_expect.cc
  void expect(const Words& words);
  // Returns why the condition is false, or nullopt if it is true.
  std::optional<std::string> unmet(const Words& words);
  std::optional<std::string> unmet_role(std::string_view role, NodeId node);
  std::optional<std::string> unmet_leader(NodeId node);
  std::optional<std::string> unmet_number(std::string_view what, NodeId node,
                                          std::string_view wanted);
  std::optional<std::string> unmet_answer(const Words& words);
  std::optional<std::string> unmet_same_state();
  std::optional<std::string> unmet_nothing(const Words& words);
  std::optional<std::string> unmet_violation(const Words& words);

  CoreCluster cluster_;
  Disturbances disturbances_;
  Scheduler scheduler_{cluster_, disturbances_};
  std::vector<Answered> answers_;
  std::uint64_t requests_ = 0;
  Show show_ = Show::kAll;
  bool was_follower_ = false;  // whether the last event was at a follower
  bool violation_expected_ = false;
  std::optional<std::string> syntax_error_;
  std::vector<std::string> output_;
  std::vector<std::string> failures_;
};

}  // namespace quorate::sim
