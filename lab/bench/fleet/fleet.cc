#include "lab/bench/fleet/fleet.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <optional>
#include <thread>

#include <fmt/format.h>

#include "env/posix/system.h"
#include "lab/bench/fleet/disturbances.h"
#include "lab/bench/fleet/monitor.h"
#include "lab/bench/fleet/report.h"
#include "lab/bench/fleet/slow_disk.h"

namespace quorate::bench {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kLeaseObjectBytes = 500;
// A shorter step would have too few writes for a percentile.
constexpr Duration kMinStepLength = 1s;
constexpr Duration kBetweenSteps = 500ms;
constexpr Duration kDrainTimeout = 2min;
// This is just below the number of calls that a server allows on one connection.
constexpr std::size_t kOverloadWritesPerClient = 9000;

// Runs steps on a cluster that has its objects. The load runs as long as this object exists.
class StepRunner {
 public:
  StepRunner(const Setting& setting, ServerCluster& cluster, const FleetLoad::Setup& setup,
             FleetLoad& load, const DiskDelays& delays)
      : setting_(setting),
        cluster_(cluster),
        setup_(setup),
        load_(load),
        delays_(delays),
        disturbances_(setting, cluster, load, setup.resources, setup.revision),
        monitor_(cluster, setup.recorder),
        load_thread_([this] {
          while (!stops_) {
            load_.turn();
          }
        }) {}
  StepRunner(const StepRunner&) = delete;
  StepRunner& operator=(const StepRunner&) = delete;
  ~StepRunner() {
    stops_ = true;
    load_thread_.join();
  }

  // Returns an error if the run cannot continue. A refused disturbance is only noted in the result.
  Result<StepResult> run(const FleetStep& step) {
    load_.set_pace({.rate = step.rate, .large = step.large});
    cold_files_.reset();
    if (step.evictions_per_second > 0) {
      cold_files_.emplace(cluster_.directory(), Duration{1s} / step.evictions_per_second);
    }
    QUORATE_RETURN_IF_ERROR(wait_until(env::read_clock() + kBetweenSteps));
    if (step.kind == StepKind::kExpiry) {
      QUORATE_RETURN_IF_ERROR(wait_until(disturbances_.expiry_time()));
    }
    QUORATE_RETURN_IF_ERROR(disturbances_.prepare());
    const auto term_before = term();
    QUORATE_RETURN_IF_ERROR(term_before);
    StepResult result;
    result.step = step;
    const std::uint64_t reads_before = delays_.delayed_reads();
    const std::uint64_t syncs_before = delays_.delayed_syncs();
    const Recorder::Step start = setup_.recorder.begin_step(env::read_clock());
    QUORATE_RETURN_IF_ERROR(measure(start, result));
    QUORATE_RETURN_IF_ERROR(
        await_writes([&] { return setup_.recorder.counts(start).pending == 0; }));
    result.counts = setup_.recorder.counts(start);
    result.evictions = cold_files_ ? cold_files_->evictions() : 0;
    result.delayed_reads = delays_.delayed_reads() - reads_before;
    result.delayed_syncs = delays_.delayed_syncs() - syncs_before;
    QUORATE_RETURN_IF_ERROR(disturbances_.clean_up());
    const auto term_after = term();
    QUORATE_RETURN_IF_ERROR(term_after);
    result.elections = term_after.value() - term_before.value();
    // The next step must not inherit a backlog.
    if (load_.progress().pending > step.rate / 10) {
      load_.set_pace({});
      QUORATE_RETURN_IF_ERROR(await_writes([&] { return load_.progress().pending == 0; }));
    }
    return result;
  }

 private:
  Result<void> measure(Instant start, StepResult& result) {
    const StepKind kind = result.step.kind;
    cluster_.reset_peak_memory();
    const LoadProgress before = load_.progress();
    const double cpu_before = cluster_.cpu_us();
    const double client_cpu_before = usage_now().cpu_us;
    Result<void> done = perform(result);
    result.took_s = in_seconds(env::read_clock() - start);
    if (done && (kind == StepKind::kConnections || kind == StepKind::kWatches)) {
      done = disturbances_.keep_open(result.step.length);
    }
    if (!done) {
      if (done.error().code == ErrorCode::kCorrupt || setting_.interrupted->load()) {
        return done;
      }
      result.error = done.error().message;
    }
    QUORATE_RETURN_IF_ERROR(wait_until(start + kMinStepLength));
    result.start_s = in_seconds(start - setup_.recorder.start());
    result.seconds = in_seconds(setup_.recorder.begin_step(env::read_clock()) - start);
    const LoadProgress after = load_.progress();
    result.writes = static_cast<double>(after.writes - before.writes);
    result.events = static_cast<double>(after.events - before.events);
    result.cpu_us = cluster_.cpu_us() - cpu_before;
    result.client_cpu_us = usage_now().cpu_us - client_cpu_before;
    result.peak_memory_bytes = static_cast<double>(cluster_.memory_bytes("VmHWM"));
    result.anonymous_bytes = static_cast<double>(cluster_.memory_bytes("RssAnon"));
    result.disk_bytes = cluster_.disk_bytes();
    if (kind == StepKind::kSaturate) {
      capacity_ = static_cast<std::uint64_t>(result.writes / result.seconds);
    }
    return {};
  }

  Result<void> perform(StepResult& result) {
    const std::uint32_t number = result.step.number;
    switch (result.step.kind) {
      case StepKind::kSteady:
        return hold({.rate = result.step.rate}, result);
      case StepKind::kSaturate:
        return hold({.max_outstanding = number, .saturates = true}, result);
      case StepKind::kOverload:
        return hold({number * capacity_, kOverloadWritesPerClient * setup_.clients}, result);
      case StepKind::kReads:
        return disturbances_.read_objects(result.step, result.reads);
      case StepKind::kCompact:
        return disturbances_.compact(load_.progress().watched_revision, true);
      case StepKind::kCount:
        return disturbances_.count();
      case StepKind::kPages:
        return disturbances_.list(number);
      case StepKind::kList:
        return disturbances_.list(0);
      case StepKind::kStream:
        return disturbances_.stream();
      case StepKind::kOldWatch:
        return disturbances_.watch_history();
      case StepKind::kHash:
        return disturbances_.compare_hashes();
      case StepKind::kBackup:
        return disturbances_.backup();
      case StepKind::kJoin:
        return disturbances_.join();
      case StepKind::kRestart:
        return disturbances_.restart();
      case StepKind::kKillLeader:
        return disturbances_.kill_leader();
      case StepKind::kStopLeader:
        return disturbances_.stop_leader();
      case StepKind::kConnections:
        return disturbances_.open_connections(number);
      case StepKind::kWatches:
        return disturbances_.open_watches(number);
      case StepKind::kLeases:
        return disturbances_.grant_leases(number);
      case StepKind::kExpiry:
        return disturbances_.await_expiry();
    }
    return {};
  }

  // Keeps a pace for the length of the step. As in Kubernetes, each compaction removes the history
  // before the previous one, and a failed compaction is not repeated.
  Result<void> hold(Pace pace, StepResult& result) {
    const FleetStep& step = result.step;
    pace.large = step.large;
    load_.set_pace(pace);
    const Instant end = env::read_clock() + step.length;
    for (Instant next = env::read_clock() + step.compact_every;
         step.compact_every > 0s && std::max(next, env::read_clock()) < end;
         next += step.compact_every) {
      const std::int64_t revision = load_.progress().watched_revision;
      QUORATE_RETURN_IF_ERROR(wait_until(next));
      if (disturbances_.compact(revision, false)) {
        ++result.compactions;
      }
    }
    QUORATE_RETURN_IF_ERROR(wait_until(end));
    load_.set_pace(
        {.rate = step.rate, .max_outstanding = pace.max_outstanding, .large = step.large});
    return {};
  }

  // Waits, but returns an error as soon as the load has received a wrong response.
  Result<void> wait_until(Instant end) {
    do {
      QUORATE_RETURN_IF_ERROR(pause(setting_, std::min<Duration>(end - env::read_clock(), 100ms)));
      const LoadProgress progress = load_.progress();
      QUORATE_RETURN_IF_ERROR(progress.check);
    } while (env::read_clock() < end);
    return {};
  }

  Result<void> await_writes(const std::function<bool()>& have_ended) {
    const Instant deadline = env::read_clock() + kDrainTimeout;
    do {
      QUORATE_RETURN_IF_ERROR(wait_until(env::read_clock() + 50ms));
      if (env::read_clock() > deadline) {
        return Error{ErrorCode::kIo, "a write has received no response for two minutes"};
      }
    } while (!have_ended());
    return {};
  }

  // Returns the highest term of all members. If one has ended, the error quotes its log.
  Result<std::uint64_t> term() {
    std::uint64_t highest = 0;
    for (std::size_t member = 0; member < cluster_.size(); ++member) {
      const auto status = cluster_.status(member);
      if (!status) {
        QUORATE_RETURN_IF_ERROR(cluster_.await_read(member, false));
        return status.error();
      }
      highest = std::max(highest, status.value().raftterm());
    }
    return highest;
  }

  const Setting& setting_;
  ServerCluster& cluster_;
  const FleetLoad::Setup& setup_;
  FleetLoad& load_;
  const DiskDelays& delays_;
  std::optional<ColdFiles> cold_files_;
  Disturbances disturbances_;
  Monitor monitor_;
  std::uint64_t capacity_ = 0;  // writes per second in the last `saturate`
  std::atomic<bool> stops_ = false;
  std::thread load_thread_;
};

// Ends the load, and checks that every member has every write, and every watch every event.
Result<void> check_nothing_lost(const Setting& setting, const FleetLoad::Setup& setup,
                                FleetLoad& load) {
  // Stops waiting if nothing arrives any more. The checks then name what is missing.
  const auto receive_until = [&](const std::function<bool()>& is_done) -> Result<void> {
    Instant last_event = env::read_clock();
    do {
      const std::uint64_t events = load.progress().events;
      load.turn();
      if (load.progress().events > events) {
        last_event = env::read_clock();
      }
      if (setting.interrupted->load()) {
        return Error{ErrorCode::kIo, "interrupted"};
      }
    } while (load.progress().check && !is_done() && env::read_clock() < last_event + 1min);
    return load.progress().check;
  };
  load.set_pace({});
  QUORATE_RETURN_IF_ERROR(receive_until([&] { return load.progress().pending == 0; }));
  for (Resource& resource : setup.resources) {
    for (std::size_t member = 0; member < setup.cluster.size(); ++member) {
      QUORATE_RETURN_IF_ERROR(check_objects(setting, setup.cluster.port(member), resource));
    }
    QUORATE_RETURN_IF_ERROR(receive_until([&] { return resource.watches_are_current(); }));
    QUORATE_RETURN_IF_ERROR(resource.check_watches_complete());
  }
  return {};
}

Resources make_resources(const FleetOptions& options, const std::vector<FleetStep>& steps) {
  const auto large = [&](ResourceKind kind, const char* name, std::uint32_t kibibytes) {
    const bool is_used = std::ranges::any_of(
        steps, [&](const FleetStep& step) { return step.large.percent(kind) > 0; });
    return Resource{name, is_used ? options.large_mib * 1024 / kibibytes : 0,
                    std::size_t{kibibytes} << 10U, options.clients};
  };
  return {Resource{"leases", options.nodes, kLeaseObjectBytes, options.clients},
          Resource{"pods", options.pods, options.pod_bytes, options.clients},
          large(k64KibObjects, "configmaps", 64), large(k1MibObjects, "secrets", 1024)};
}

// The measurement of one server.
class ServerRun {
 public:
  ServerRun(const Setting& setting, const FleetOptions& options,
            const std::vector<FleetStep>& steps, const DiskDelays& delays, const Find& find,
            ServerResult& result)
      : setting_(setting),
        options_(options),
        steps_(steps),
        delays_(delays),
        find_(find),
        result_(result),
        resources_(make_resources(options, steps)) {}

  Result<void> run(const ClusterOptions& server) {
    const auto started = start_cluster(server);
    QUORATE_RETURN_IF_ERROR(started);
    ServerCluster& cluster = *started.value();
    const auto leader = cluster.leader();
    QUORATE_RETURN_IF_ERROR(leader);
    QUORATE_RETURN_IF_ERROR(fill(cluster, leader.value()));
    QUORATE_RETURN_IF_ERROR(Monitor::grant_lease(cluster));
    const auto revision = cluster.revision();
    QUORATE_RETURN_IF_ERROR(revision);

    Recorder recorder{env::read_clock()};
    const FleetLoad::Setup setup{cluster,          recorder,       resources_,
                                 options_.clients, leader.value(), revision.value()};
    FleetLoad load{setup};
    const Result<void> done = run_steps(StepRunner{setting_, cluster, setup, load, delays_});
    result_.timeline = recorder.timeline();
    describe_timeline(result_, find_);
    QUORATE_RETURN_IF_ERROR(done);

    QUORATE_RETURN_IF_ERROR(check_nothing_lost(setting_, setup, load));
    const LoadProgress progress = load.progress();
    find_(
        {fleet_json(result_, "check").add("writes", progress.writes).add("events", progress.events),
         fmt::format("None of {} writes and {} events is lost.\n", progress.writes,
                     progress.events)});
    return {};
  }

 private:
  Result<std::unique_ptr<ServerCluster>> start_cluster(ClusterOptions server) {
    if (!delays_.reads) {
      return ServerCluster::start(setting_, server);
    }
    server.launcher = delays_.reads->launcher();
    const std::uint64_t reads_before = delays_.reads->checked_reads();
    auto started = ServerCluster::start(setting_, server);
    if (started && delays_.reads->checked_reads() == reads_before) {
      return invalid(
          "--read-delay-us has no effect on this program; use a dynamically linked build");
    }
    return started;
  }

  Result<void> fill(ServerCluster& cluster, std::size_t leader) {
    const Instant start = env::read_clock();
    std::uint64_t objects = 0;
    for (const ResourceKind kind : {k1MibObjects, k64KibObjects, kPods, kLeaseObjects}) {
      QUORATE_RETURN_IF_ERROR(create_objects(setting_, cluster.port(leader), resources_[kind]));
      objects += resources_[kind].count();
    }
    for (std::size_t member = 0; member < cluster.size(); ++member) {
      QUORATE_RETURN_IF_ERROR(cluster.await_read(member, true));
    }
    const double seconds = in_seconds(env::read_clock() - start);
    const double memory = in_mib(static_cast<double>(cluster.memory_bytes("VmHWM")));
    const double disk = in_mib(cluster.disk_bytes());
    find_({fleet_json(result_, "fill")
               .add("objects", objects)
               .add("took_s", seconds)
               .add("peak_resident_mib", memory)
               .add("disk_mib", disk),
           fmt::format("{} stored {} objects in {:.1f} s, with {:.0f} MiB of memory and {:.0f} MiB "
                       "on disk.\n{}",
                       result_.server, objects, seconds, memory, disk, step_table_head())});
    return {};
  }

  Result<void> run_steps(StepRunner runner) {
    for (const FleetStep& step : steps_) {
      setting_.progress(step.name, result_.steps.size() + 1, steps_.size());
      const auto measured = runner.run(step);
      if (!measured) {
        return Error{measured.error().code, step.name + ": " + measured.error().message};
      }
      result_.steps.push_back(measured.value());
      find_(describe_last_step(result_));
    }
    return {};
  }

  const Setting& setting_;
  const FleetOptions& options_;
  const std::vector<FleetStep>& steps_;
  const DiskDelays& delays_;
  const Find& find_;
  ServerResult& result_;
  Resources resources_;
};

bool is_etcd(const std::string& server) {
  return std::filesystem::path{server}.filename().string().starts_with("etcd");
}

Result<ClusterOptions> cluster_options(const FleetOptions& options, const std::string& server) {
  ClusterOptions cluster{
      .kind = is_etcd(server) ? ServerKind::kEtcd : ServerKind::kQuorate,
      .size = options.members,
      .flags = {fmt::format("--quota-backend-bytes={}", std::uint64_t{256} << 30U)}};
  cluster.flags.insert(cluster.flags.end(), options.flags.begin(), options.flags.end());
  if (server == "etcd") {
    QUORATE_RETURN_IF_ERROR(find_program("etcd", "etcd-server"));
  } else if (server != "quorate") {
    if (::access(server.c_str(), X_OK) != 0) {
      return invalid(
          fmt::format("--servers: {} is not a program; use quorate, etcd or a path", server));
    }
    cluster.program = std::filesystem::absolute(server);
  }
  return cluster;
}

// Returns an error if a condition of the run would have no effect on a server.
Result<void> check_conditions(const Setting& setting, const FleetOptions& options,
                              const std::vector<FleetStep>& steps) {
  const bool is_cold = std::ranges::any_of(
      steps, [](const FleetStep& step) { return step.evictions_per_second > 0; });
  if (!is_cold && options.read_delay_us == 0) {
    return {};
  }
  if (std::ranges::any_of(options.servers, is_etcd)) {
    return invalid(
        "cold=N and --read-delay-us do not affect etcd, because it maps its file into memory; "
        "leave it out with --servers quorate");
  }
  if (is_in_memory(setting.directory)) {
    return invalid(
        fmt::format("cold=N and --read-delay-us have no effect in {}, which is in memory; choose a "
                    "disk with --dir",
                    setting.directory));
  }
  return {};
}

Result<DiskDelays> start_delays(const FleetOptions& options) {
  DiskDelays delays;
  if (options.read_delay_us > 0) {
    auto reads = ReadDelay::create(std::chrono::microseconds{options.read_delay_us});
    QUORATE_RETURN_IF_ERROR(reads);
    delays.reads = std::move(reads.value());
  }
  if (options.sync_delay_us > 0) {
    auto syncs = SyncDelay::install(std::chrono::microseconds{options.sync_delay_us});
    QUORATE_RETURN_IF_ERROR(syncs);
    delays.syncs = std::move(syncs.value());
  }
  return delays;
}

void allow_many_connections() {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
}

// Writes a file of --output, if this option is set.
Result<void> save(const FleetOptions& options, const char* ending, const std::string& text) {
  if (!options.output.empty() && !(std::ofstream{options.output + ending} << text << std::flush)) {
    return env::refused("write", options.output + ending, errno);
  }
  return {};
}

}  // namespace

Result<void> bench_fleet(const Setting& setting, const FleetOptions& options, const Find& find) {
  const auto steps = parse_steps(options.steps, options.nodes * 11 / 100);
  QUORATE_RETURN_IF_ERROR(steps);
  QUORATE_RETURN_IF_ERROR(check_conditions(setting, options, steps.value()));
  for (const std::string& server : options.servers) {
    QUORATE_RETURN_IF_ERROR(cluster_options(options, server));
  }
  std::string json;
  QUORATE_RETURN_IF_ERROR(save(options, ".json", json));
  const Find collect = [&](const Finding& finding) {
    json += finding.json.text() + "\n";
    find(finding);
  };
  allow_many_connections();
  const auto delays = start_delays(options);
  QUORATE_RETURN_IF_ERROR(delays);
  const std::string title = fmt::format(
      "{} nodes and {} pods on {} {}, {} TLS", options.nodes, options.pods, options.members,
      options.members == 1 ? "member" : "members", setting.uses_tls ? "with mutual" : "without");
  std::vector<ServerResult> results;
  std::string failures;
  for (const std::string& server : options.servers) {
    results.emplace_back().server = server;
    const auto done =
        ServerRun{setting, options, steps.value(), delays.value(), collect, results.back()}.run(
            cluster_options(options, server).value());
    if (!done) {
      failures +=
          fmt::format("{}{}: {}", failures.empty() ? "" : "; ", server, done.error().message);
    }
    QUORATE_RETURN_IF_ERROR(save(options, ".json", json));
    QUORATE_RETURN_IF_ERROR(save(options, ".svg", draw_chart(title, results)));
    QUORATE_RETURN_IF_ERROR(save(options, "-summary.svg", draw_summary(title, results)));
    if (setting.interrupted->load()) {
      break;
    }
  }
  return failures.empty() ? Result<void>{} : Error{ErrorCode::kIo, failures};
}

}  // namespace quorate::bench
