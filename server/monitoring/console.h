// Console: serves the page /console and the overview that this page and `quorate top` show
// (docs/server/console.md). It records one sample of this member every ten seconds, and keeps the
// samples of the last hour. All functions run on the event loop, unless their comment states
// otherwise.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/histogram.h"
#include "env/executor.h"
#include "env/worker.h"
#include "server/calls/service_context.h"
#include "server/grpc/router.h"
#include "server/proto/console.pb.h"

namespace quorate::server {

// Estimates a quantile of the durations, in seconds: for example, the 99th percentile if `fraction`
// is 0.99. Like Prometheus, it assumes an even distribution within a bucket. Returns 0 for an empty
// histogram.
double quantile_of(const Histogram& durations, double fraction);

// Adds Console.ListKeys and Console.KeyHistory. Requires: `context` outlives the router.
void add_key_listing(rpc::Router& router, ServiceContext& context);
// Adds Console.Usage. Requires: `context` and `worker` outlive the router.
void add_prefix_usage(rpc::Router& router, ServiceContext& context, env::Worker& worker);

class Console {
 public:
  struct ConsoleSettings {
    // The HTML of the page. If it is empty, the console is disabled: the member records no samples,
    // but still reports its state to the consoles of other members.
    std::string_view page;
    std::string version;  // the version of Quorate
  };

  // Requires: `loop`, `context` and `worker` outlive this object.
  Console(env::Executor& loop, ServiceContext& context, env::Worker& worker,
          ConsoleSettings settings);

  // Adds the page and the service. `scans` runs the calls that read the whole store. Requires: this
  // object and `scans` outlive the router.
  void add_to(rpc::Router& router, env::Worker& scans);
  // Starts to measure the calls of the KV service. Requires: no call has started yet.
  void measure(const rpc::Router& router);
  // Starts to record samples, and to answer other members. Requires: the backend is ready.
  // Thread-safe.
  void start();
  // Fetches the reason of a leader change from the new leader, so that the reason is still known
  // when that leader has stopped.
  void on_leader_change();

 private:
  struct TimedSample {
    Instant time;
    quoratepb::Sample values;
  };
  struct PendingOverview;
  using Report = quoratepb::MemberReport;

  void begin_sample(Instant now);
  void finish_sample(const TimedSample& begun, std::uint64_t store_bytes);
  [[nodiscard]] Report report(const Result<Status>& raft_status, std::uint32_t max_age) const;
  // Passes the member's report to `done`, or null if the member does not answer in time.
  void request_report(NodeId member, std::uint32_t max_age, std::function<void(Report*)> done);
  void overview(rpc::Call& call, std::uint32_t max_age,
                const rpc::TypedReply<quoratepb::OverviewResponse>& answer);
  void collect_reports(const std::shared_ptr<PendingOverview>& pending);

  env::Executor& loop_;
  ServiceContext& context_;
  env::Worker& worker_;
  const ConsoleSettings settings_;
  Instant started_ = kNever;
  Instant sampled_;                        // when the last sample was taken
  Histogram reads_ = sample_histogram();   // the durations of reads since `sampled_`
  Histogram writes_ = sample_histogram();  // the durations of writes since `sampled_`
  std::deque<TimedSample> samples_;        // the oldest first
  env::CallbackTimer sample_timer_;
};

}  // namespace quorate::server
