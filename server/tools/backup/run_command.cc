// `quorate backup run`: starts the recorder, and serves its metrics.
#include <fmt/format.h>

#include "base/prometheus_writer.h"
#include "server/http/server.h"
#include "server/logging/server_log.h"
#include "server/tools/backup/backup_commands.h"
#include "server/tools/backup/recorder.h"
#include "server/tools/ctl/event_waiter.h"

namespace quorate::backup {
namespace {

std::string metrics_of(const RecorderStatus& status, Time now) {
  const auto seconds = [](Time time) { return static_cast<double>(milliseconds_of(time)) / 1000; };
  PrometheusWriter page;
  page.gauge("quorate_backup_lag_seconds", "Time since the backup was last known to be complete.",
             static_cast<double>((now - status.complete_until.load()).count()) / 1000);
  page.gauge("quorate_backup_revision", "The last recorded revision.", status.revision.load());
  page.gauge("quorate_backup_snapshot_timestamp_seconds", "The time of the last snapshot.",
             seconds(status.last_snapshot));
  page.gauge("quorate_backup_snapshot_failing", "1 if the last attempt to take a snapshot failed.",
             status.is_snapshot_failing ? 1 : 0);
  page.gauge("quorate_backup_new_history_timestamp_seconds",
             "When the recorder last found a restored or replaced cluster, or 0.",
             seconds(status.last_new_history));
  page.gauge("quorate_backup_gap_timestamp_seconds", "When the last gap ended, or 0.",
             seconds(status.last_gap));
  page.gauge("quorate_backup_size_bytes", "The size of the finished files.",
             status.folder_bytes.load());
  return page.take();
}

Duration positive_duration(const ctl::Context& context, std::string_view flag) {
  const Duration duration = context.arguments().duration(flag);
  if (duration <= Duration{0}) {
    throw ctl::CommandError{ctl::kExitBadArguments, fmt::format("--{} must be above 0", flag)};
  }
  return duration;
}

// Returns null if --listen-metrics is not given.
std::unique_ptr<http::Server> serve_metrics(ctl::Context& context, const rpc::Router& router) {
  const std::string& text = context.arguments().text("listen-metrics");
  if (text.empty()) {
    return nullptr;
  }
  auto started = env::Address::parse(text).and_then([&](const env::Address& address) {
    return http::start_server(context.env(), {}, router,
                              {{address, http::HttpRouter::Serves::kPages, {}}});
  });
  if (!started) {
    throw ctl::CommandError{ctl::kExitError, "--listen-metrics: " + started.error().message};
  }
  return std::move(started->server);
}

int run_recorder(ctl::Context& context) {
  ctl::check_argument_count(context, 1, 1, "run expects one argument: the backup directory");
  const ctl::EventWaiter signals;  // precedes all other threads
  // This call reports wrong flags now, instead of at the first connection to each endpoint.
  context.make_client(context.endpoints());
  const auto log = value_or_fail(server::ServerLog::open({}));
  Recorder recorder{context,
                    {context.words()[0], positive_duration(context, "retention"),
                     positive_duration(context, "snapshot-interval"),
                     positive_duration(context, "file-interval")},
                    signals.queue(),
                    *log};
  succeed_or_fail(recorder.lock_folder());
  rpc::Router router;
  router.add_page("/metrics", [&](const rpc::PageRequest& /*request*/, const rpc::Reply& reply) {
    reply.send_page({200, "text/plain; version=0.0.4; charset=utf-8",
                     metrics_of(recorder.status(), now_rounded_up(context.env()))});
  });
  const auto metrics = serve_metrics(context, router);
  recorder.run();
  log->close(std::chrono::seconds{1});
  return 0;
}

}  // namespace

ctl::CtlCommand run_command() {
  using ctl::FlagKind;
  return {
      "run",
      "<dir>",
      "Save a snapshot, then record every revision",
      {{"retention", 0, FlagKind::kDuration, "168h",
        "Keep every revision of this period restorable"},
       {"snapshot-interval", 0, FlagKind::kDuration, "24h", "Take a snapshot at least this often"},
       {"file-interval", 0, FlagKind::kDuration, "1m",
        "Finish a file this long after its first change"},
       {"listen-metrics", 0, FlagKind::kText, "", "Serve /metrics at this host:port"}},
      run_recorder,
      "The command runs until it is stopped, and continues after every failure. Give all members\n"
      "in --endpoints. With authentication, the user needs the root role.\n"};
}

}  // namespace quorate::backup
