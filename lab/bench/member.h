// A node of a benchmark's cluster, in its own process. It has real connections, files and threads.
// The benchmark controls it with lines on its standard input (child_process.h).
//
// A request is `TAG VERB ARGUMENTS...`, where TAG is any word. The answer is one line: `TAG ok
// VALUES...` or `TAG error REASON`. Answers can arrive in any order. A line that begins with `*` is
// a notice. The first line is `* ready`: the node has read its directory.
//
//     create FIRST COUNT   Creates groups. Every member must get this request.
//     applied GROUP        Returns the applied index, or its sum for all groups if GROUP is 0.
//     commit GROUP         Repeats a proposal until it is committed.
//     cease                Ends all requests `commit`.
//     usage                Returns CPU_US RESIDENT_BYTES SYNCS PEAK_RESIDENT_BYTES WON_ELECTIONS.
//     leads                Returns the number of groups that this member leads.
//     load GROUP PAYLOAD OUTSTANDING TOTAL LENGTH_US KEYS
//                          Runs Load on a group, or on all groups that this member leads if GROUP
//                          is 0. Returns OPERATIONS ELAPSED_US CPU_US SYNCS P50_US P99_US P999_US.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "base/identity.h"
#include "base/result.h"
#include "base/time.h"
#include "env/posix/env.h"
#include "lab/bench/child_process.h"
#include "lab/bench/figures.h"
#include "runtime/common/members.h"
#include "runtime/runtime.h"

namespace quorate::bench {

// Load on the groups that this process leads. It keeps a fixed number of proposals outstanding:
// each outcome is followed by the next proposal. It records the latency of each one.
//
// The load ends after `total` proposals or after `length`, whichever is first.
struct LoadWork {
  std::vector<GroupId> groups = {GroupId{1}};  // the proposals are distributed evenly
  std::uint32_t payload = 256;                 // bytes of a command
  std::uint32_t outstanding = 1;
  std::uint64_t total = std::numeric_limits<std::uint64_t>::max();
  Duration length = std::chrono::hours{24};
  std::uint32_t keys = 1024;      // the number of different keys that are written
  bool ignores_failures = false;  // a proposal that is not done is only not counted
};

struct LoadDone {
  std::uint64_t operations = 0;
  double elapsed_us = 0;
  double cpu_us = 0;  // CPU time of this process
  std::uint64_t syncs = 0;
  Latencies latencies;
};

class Load {
 public:
  Load(Runtime& node, LoadWork work) : node_(node), work_(std::move(work)) {}

  // Runs the load until all outcomes have arrived. Returns an error if a proposal was refused,
  // failed, or has an unknown outcome.
  Result<LoadDone> run();

 private:
  void propose(Instant now);
  void answered(Instant begun, const Outcome& outcome);
  void leave();

  Runtime& node_;
  LoadWork work_;
  Instant end_;
  std::atomic<std::uint64_t> begun_{0};
  Latencies latencies_;  // only the applier writes it
  std::mutex mutex_;
  std::condition_variable left_;
  std::uint32_t inside_ = 0;
  std::string failure_;
  std::atomic<bool> failed_{false};
};

struct MemberSetup {
  NodeId id;
  ClusterId cluster;
  std::string directory;
  Members members;            // the members of all groups
  Duration quiesce_after{0};  // Options::quiesce_after
};
// Converts between members and text such as `1=127.0.0.1:4001,2=127.0.0.1:4002`.
Result<Members> parse_members(const std::string& text);
std::string describe(const Members& members);

class MemberProcess final : private RuntimeObserver {
 public:
  static Result<std::unique_ptr<MemberProcess>> open(const MemberSetup& setup);
  ~MemberProcess() override;

  // Reads requests from `in` and writes answers to `out`, until `in` ends. The caller should then
  // end the process without destructors, because some requests may still run.
  void run(int in, int out);

 private:
  class Answer;

  explicit MemberProcess(MemberSetup setup) : setup_(std::move(setup)) {}

  void on_state_change(GroupId group, const BasicStatus& at, StateChange what) override;
  void on_runtime_event(const RuntimeEvent& event) override {
    if (!event.is_progress()) {
      say("* " + event.text());
    }
  }
  void say(const std::string& line) { writer_.say(line); }

  void handle(const std::string& line);
  void create(const Answer& answer, std::uint64_t first, std::uint64_t count);
  void applied(const Answer& answer, GroupId group);
  void commit(const Answer& answer, GroupId group);
  void load(const Answer& answer, const std::string& arguments);
  void later(std::function<void()> task);

  MemberSetup setup_;
  env::PosixEnv env_;
  LineWriter writer_;
  std::mutex leading_;
  std::set<GroupId> led_;
  std::atomic<std::uint64_t> won_elections_{0};
  std::atomic<std::uint64_t> ceased_{0};  // the number of requests `cease`
  std::unique_ptr<Runtime> node_;
  std::vector<std::thread> tasks_;
};

}  // namespace quorate::bench
