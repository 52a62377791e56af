#include "lab/bench/etcd/benchmarks.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "env/posix/system.h"
#include "lab/bench/etcd/server_load.h"
#include "lab/bench/fleet/client_loop.h"
#include "server/proto/kv.pb.h"

namespace quorate::bench {
namespace {

constexpr Duration kTryAgain = std::chrono::milliseconds{10};
constexpr Duration kGiveUp = std::chrono::seconds{60};
constexpr double kMebibyte = 1 << 20U;

Sample value_sample(std::string work, double value, std::string unit) {
  Sample sample;
  sample.work = std::move(work);
  sample.value = value;
  sample.unit = std::move(unit);
  return sample;
}

double seconds_since(Instant begun) {
  return static_cast<double>((env::read_clock() - begun).count()) / 1e6;
}

// Records whether at least one of several calls has succeeded.
class AnySuccess final : public client::CallListener {
 public:
  void on_message(std::string_view /*message*/) override {}
  void on_end(const client::CallEnd& end) override { seen_ = seen_ || end.status.ok(); }
  [[nodiscard]] bool seen() const { return seen_; }

 private:
  bool seen_ = false;
};

// Kills or pauses the leader, and measures the milliseconds until the next put succeeds. Then
// restarts or resumes this member.
Result<double> lose_leader(const Setting& setting, ServerCluster& cluster, bool dies) {
  const auto leader = cluster.leader();
  if (!leader) {
    return leader.error();
  }
  ClientLoop idle_clients;
  QUORATE_RETURN_IF_ERROR(cluster.connect_idle_clients(idle_clients));
  AnySuccess success;
  ClientLoop loop;
  std::vector<GrpcConnection*> left;
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    if (i != leader.value()) {
      auto connection = loop.connect(cluster.port(i));
      if (!connection) {
        return connection.error();
      }
      left.push_back(connection.value());
    }
  }
  etcdserverpb::PutRequest put;
  put.set_key("failover");
  put.set_value(std::string(kValueBytes, 'v'));
  const std::string bytes = put.SerializeAsString();
  const Instant begun = env::read_clock();
  ServerProcess& process = cluster.process(leader.value());
  if (dies) {
    process.kill();
  } else {
    process.pause();
  }
  // Starts new puts all the time. Older puts may have been forwarded to the lost leader, and would
  // wait until their deadline.
  for (Instant next = begun; !success.seen();) {
    const Instant now = env::read_clock();
    if (now >= next) {
      for (GrpcConnection* connection : left) {
        connection->begin("/etcdserverpb.KV/Put", bytes, false, success);
      }
      next = now + kTryAgain;
    }
    QUORATE_RETURN_IF_ERROR(loop.turn(next - now));
    if (setting.interrupted->load() || now > begun + kGiveUp) {
      return Error{ErrorCode::kIo, "no put succeeds after the leader was lost"};
    }
  }
  const double milliseconds = seconds_since(begun) * 1e3;
  if (!dies) {
    process.go_on();
  } else if (auto started = cluster.start_again(leader.value()); !started) {
    return started.error();
  }
  QUORATE_RETURN_IF_ERROR(cluster.await_read(leader.value(), true));
  return milliseconds;
}

// The highest memory use of any member in several measurements, in bytes.
struct HighestMemory {
  // Heaps and stacks. Cached files do not count, because the kernel can drop them.
  double anonymous = 0;
  // This peak includes the file that etcd maps, but not the cached files that Quorate reads.
  double resident = 0;

  void measure(ServerCluster& cluster) {
    for (std::size_t i = 0; i < cluster.size(); ++i) {
      const ServerProcess& process = cluster.process(i);
      anonymous = std::max(anonymous, static_cast<double>(process.memory_bytes("RssAnon")));
      resident = std::max(resident, static_cast<double>(process.memory_bytes("VmHWM")));
    }
  }
};

Result<void> scan_all(const Setting& setting, ServerCluster& cluster, std::size_t which,
                      std::uint32_t keys) {
  const auto read =
      run_list_load(setting, cluster.port(which),
                    {.keys = keys, .in_page = 1000, .linearizable = false, .length = Duration{0}});
  return read ? Result<void>{} : read.error();
}

}  // namespace

Result<std::vector<Sample>> run_kills(const Setting& setting, ServerKind kind,
                                      std::uint32_t kills) {
  auto cluster = ServerCluster::start(setting, {.kind = kind});
  if (!cluster) {
    return cluster.error();
  }
  std::vector<Sample> samples;
  for (std::uint32_t i = 0; i < kills; ++i) {
    for (const bool dies : {true, false}) {
      const auto took = lose_leader(setting, *cluster.value(), dies);
      if (!took) {
        return took.error();
      }
      samples.push_back(value_sample(dies ? "failover" : "failover-stopped", took.value(), "ms"));
    }
  }
  return samples;
}

Result<std::vector<Sample>> run_many_keys(const Setting& setting, ServerKind kind,
                                          std::uint32_t keys) {
  auto started = ServerCluster::start(setting, {.kind = kind});
  if (!started) {
    return started.error();
  }
  ServerCluster& cluster = *started.value();
  const auto leader = cluster.leader();
  const auto before = leader ? cluster.revision() : leader.error();
  if (!before) {
    return before.error();
  }
  ClientLoop idle_clients;
  QUORATE_RETURN_IF_ERROR(cluster.connect_idle_clients(idle_clients));
  Instant begun = env::read_clock();
  const auto filled = fill(setting, cluster.port(leader.value()), keys);
  if (!filled) {
    return filled.error();
  }
  std::vector<Sample> samples{value_sample("keys-1m-load", seconds_since(begun), "s")};
  HighestMemory memory;
  memory.measure(cluster);
  const auto after = cluster.revision();
  if (!after || after.value() - before.value() != static_cast<std::int64_t>(filled.value())) {
    return after ? Error{ErrorCode::kCorrupt,
                         "the revision has not grown by the number of transactions"}
                 : after.error();
  }
  auto scanned = scan_all(setting, cluster, leader.value(), keys);
  scanned = scanned ? cluster.expect_agreement(after.value()) : scanned;
  if (!scanned) {
    return scanned.error();
  }
  memory.measure(cluster);
  const std::size_t killed = (leader.value() + 1) % cluster.size();
  cluster.process(killed).kill();
  const double disk = disk_of(cluster.directory(killed));
  begun = env::read_clock();
  auto again = cluster.start_again(killed);
  again = again ? cluster.await_read(killed, true) : again;
  const double restart = seconds_since(begun);
  const double cpu = again ? cluster.process(killed).cpu_us() / 1e6 : 0;
  again = again ? scan_all(setting, cluster, killed, keys) : again;
  if (!again) {
    return again.error();
  }
  memory.measure(cluster);
  samples.push_back(value_sample("keys-1m-anonymous", memory.anonymous / kMebibyte, "MiB"));
  samples.push_back(value_sample("keys-1m-resident", memory.resident / kMebibyte, "MiB"));
  samples.push_back(value_sample("keys-1m-disk", disk / kMebibyte, "MiB"));
  samples.push_back(value_sample("keys-1m-restart", restart, "s"));
  samples.push_back(value_sample("keys-1m-restart-cpu", cpu, "s"));
  return samples;
}

}  // namespace quorate::bench
