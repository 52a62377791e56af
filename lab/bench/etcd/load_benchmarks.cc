#include "lab/bench/etcd/benchmarks.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <functional>
#include <utility>

#include "base/assert.h"
#include "env/posix/system.h"
#include "lab/bench/etcd/server_load.h"
#include "lab/bench/etcd/watch_load.h"
#include "server/http/grpc_frame.h"
#include "server/proto/kv.pb.h"

namespace quorate::bench {
namespace {

// Checks that the revision has grown by the number of puts, and that the members are equal.
Result<void> expect_revision(ServerCluster& cluster, std::int64_t before, std::uint64_t puts) {
  const auto after = cluster.revision();
  if (!after) {
    return after.error();
  }
  const auto moved = static_cast<std::uint64_t>(after.value() - before);
  if (moved != puts) {
    return Error{ErrorCode::kCorrupt, name_of(cluster.kind()) + ": " + std::to_string(puts) +
                                          " puts succeeded, but the revision has grown by " +
                                          std::to_string(moved)};
  }
  return puts == 0 ? Result<void>{} : cluster.expect_agreement(after.value());
}

struct Loaded {
  ServerLoadDone done;
  double cpu_us = 0;
};

Result<Loaded> load_and_check(const BenchmarkContext& context, const ServerLoad& load) {
  const auto before = context.cluster.revision();
  if (!before) {
    return before.error();
  }
  const double cpu_before = context.cluster.cpu_us();
  const std::size_t at =
      load.at_follower ? (context.leader + 1) % context.cluster.size() : context.leader;
  auto done = run_server_load(context.setting, context.cluster.port(at), load);
  if (!done) {
    return done.error();
  }
  Loaded loaded{std::move(done.value()), context.cluster.cpu_us() - cpu_before};
  QUORATE_RETURN_IF_ERROR(expect_revision(context.cluster, before.value(), loaded.done.puts));
  return loaded;
}

Result<Sample> put_and_read(const BenchmarkContext& context, const std::string& work,
                            ServerLoad load) {
  load.keys = context.keys;
  load.length = context.length;
  auto loaded = load_and_check(context, load);
  if (!loaded) {
    return loaded.error();
  }
  ServerLoadDone& done = loaded.value().done;
  Sample sample = load_sample(work, done.latencies, done.elapsed_us, loaded.value().cpu_us);
  if (context.etcd_rate > 0 && load.rate == 0) {
    load.rate = context.etcd_rate;
    auto held = load_and_check(context, load);
    if (!held) {
      return held.error();
    }
    sample.held_p50_ms = held.value().done.latencies.permille(500) / 1e3;
    sample.held_p99_ms = held.value().done.latencies.permille(990) / 1e3;
  }
  return sample;
}

Result<Sample> watch(const BenchmarkContext& context, const std::string& work,
                     std::uint32_t watchers) {
  const auto before = context.cluster.revision();
  if (!before) {
    return before.error();
  }
  auto done = run_watch_load(context.setting, context.cluster, context.leader,
                             {.watchers = watchers, .length = context.length});
  if (!done) {
    return done.error();
  }
  QUORATE_RETURN_IF_ERROR(expect_revision(context.cluster, before.value(), done.value().puts));
  return load_sample(work, done.value().latencies, done.value().elapsed_us, done.value().cpu_us);
}

Result<Sample> list(const BenchmarkContext& context, const std::string& work) {
  const double cpu_before = context.cluster.cpu_us();
  auto done = run_list_load(context.setting, context.cluster.port(context.leader),
                            {.keys = context.keys, .length = context.length});
  if (!done) {
    return done.error();
  }
  return load_sample(work, done.value().latencies, done.value().elapsed_us,
                     context.cluster.cpu_us() - cpu_before);
}

// Opens a new connection for each serializable read.
Result<Sample> connect_and_read(const BenchmarkContext& context, const std::string& work) {
  Latencies latencies;
  const double cpu_before = context.cluster.cpu_us();
  const Instant begun = env::read_clock();
  Instant now = begun;
  while (now < begun + context.length) {
    QUORATE_RETURN_IF_ERROR(context.cluster.await_read(context.leader, false));
    const Instant before = std::exchange(now, env::read_clock());
    latencies.add(static_cast<double>((now - before).count()));
  }
  return load_sample(work, latencies, static_cast<double>((now - begun).count()),
                     context.cluster.cpu_us() - cpu_before);
}

// ---- The benchmark with h2load, in which all puts write the same value to the same key

Result<void> write_body(const std::string& path) {
  etcdserverpb::PutRequest request;
  request.set_key(key_of(0));
  request.set_value(std::string(kValueBytes, 'v'));
  const std::string message = request.SerializeAsString();
  std::ofstream file{path, std::ios::binary};
  file << http::grpc_prefix(message.size()).text() << message;
  file.flush();
  return file ? Result<void>{} : Error{ErrorCode::kIo, "cannot write " + path};
}

// Returns the latencies in a log of h2load. Each line is one call: the start time in microseconds,
// the status, and the duration in microseconds.
Latencies read_log(const std::string& path) {
  Latencies latencies;
  std::ifstream file{path};
  for (std::string begun, status, took; file >> begun >> status >> took;) {
    latencies.add(std::stod(took));
  }
  return latencies;
}

Result<Sample> h2load(const BenchmarkContext& context, const std::string& work) {
  const auto program = find_program("h2load", "nghttp2-client");
  if (!program) {
    return program.error();
  }
  // h2load needs a number of calls, and not a duration.
  constexpr double kCallsASecond = 10'000;
  const auto calls =
      static_cast<std::uint64_t>(static_cast<double>(context.length.count()) * kCallsASecond / 1e6);
  const std::string body = context.cluster.directory(0) + ".body";
  const std::string log = context.cluster.directory(0) + ".h2load";
  std::error_code unknown;
  std::filesystem::remove(log, unknown);
  QUORATE_RETURN_IF_ERROR(write_body(body));
  const auto before = context.cluster.revision();
  if (!before) {
    return before.error();
  }
  const double cpu_before = context.cluster.cpu_us();
  const Instant begun = env::read_clock();
  const auto printed = run_program(
      {program.value(), "-t1", "-n" + std::to_string(calls), "-c10", "-m10", "-d", body, "-H",
       "content-type: application/grpc", "-H", "te: trailers", "--log-file=" + log,
       "http://127.0.0.1:" + std::to_string(context.cluster.port(context.leader).number) +
           "/etcdserverpb.KV/Put"});
  const auto elapsed_us = static_cast<double>((env::read_clock() - begun).count());
  const double cpu_us = context.cluster.cpu_us() - cpu_before;
  if (!printed) {
    return printed.error();
  }
  QUORATE_RETURN_IF_ERROR(expect_revision(context.cluster, before.value(), calls));
  Latencies latencies = read_log(log);
  if (latencies.count() != calls) {
    return Error{ErrorCode::kIo, "h2load made " + std::to_string(latencies.count()) +
                                     " calls instead of " + std::to_string(calls)};
  }
  return load_sample(work, latencies, elapsed_us, cpu_us);
}

// ---- The list of benchmarks

// All other benchmarks run beside idle clients. This one shows what these clients cost.
constexpr const char* kWithoutIdleClients = "put-1x300-alone";

struct SteadyWork {
  const char* name;
  std::function<Result<Sample>(const BenchmarkContext&, const std::string&)> run;
};

SteadyWork loaded_work(const char* name, ServerLoad load) {
  return {name, [load](const BenchmarkContext& context, const std::string& work) {
            return put_and_read(context, work, load);
          }};
}

SteadyWork watch_work(const char* name, std::uint32_t watchers) {
  return {name, [watchers](const BenchmarkContext& context, const std::string& work) {
            return watch(context, work, watchers);
          }};
}

const std::vector<SteadyWork>& all_steady() {
  static const std::vector<SteadyWork> kAll{
      loaded_work("put-1x1", {.connections = 1, .streams = 1}),
      loaded_work("put-light", {.connections = 10, .streams = 1, .rate = 300}),
      loaded_work("put-10x10", {.connections = 10, .streams = 10}),
      loaded_work("put-100x10", {.connections = 100, .streams = 10}),
      loaded_work("put-1x300", {.connections = 1, .streams = 300}),
      loaded_work(kWithoutIdleClients, {.connections = 1, .streams = 300}),
      loaded_work("follower-put-1x1", {.connections = 1, .streams = 1, .at_follower = true}),
      loaded_work("follower-put-10x10", {.connections = 10, .streams = 10, .at_follower = true}),
      loaded_work("read-1x1", {.connections = 1, .streams = 1, .puts_of_a_hundred = 0}),
      loaded_work("read-10x10", {.connections = 10, .streams = 10, .puts_of_a_hundred = 0}),
      loaded_work(
          "serializable-10x10",
          {.connections = 10, .streams = 10, .puts_of_a_hundred = 0, .linearizable = false}),
      loaded_work("mixed-10x10", {.connections = 10, .streams = 10, .puts_of_a_hundred = 20}),
      watch_work("watch-100", 100),
      watch_work("watch-1000", 1000),
      {"list-100k", list},
      {"connect-1x1", connect_and_read},
      {"h2load-put-10x10", h2load},
  };
  return kAll;
}

}  // namespace

std::vector<std::string> steady_works() {
  std::vector<std::string> names;
  for (const SteadyWork& work : all_steady()) {
    names.emplace_back(work.name);
  }
  return names;
}

Result<Sample> run_steady_work(const BenchmarkContext& context, const std::string& work) {
  const auto found = std::ranges::find(all_steady(), work, &SteadyWork::name);
  QUORATE_ASSERT(found != all_steady().end());
  ClientLoop idle_clients;
  if (work != kWithoutIdleClients) {
    QUORATE_RETURN_IF_ERROR(context.cluster.connect_idle_clients(idle_clients));
  }
  auto sample = found->run(context, work);
  if (!sample) {
    return Error{sample.error().code,
                 name_of(context.cluster.kind()) + ", " + work + ": " + sample.error().message};
  }
  return sample;
}

}  // namespace quorate::bench
