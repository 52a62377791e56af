#include "lab/bench/fleet/monitor.h"

#include <sys/socket.h>

#include "env/posix/system.h"
#include "lab/bench/fleet/calls.h"
#include "server/proto/lease.pb.h"

namespace quorate::bench {
namespace {

constexpr std::int64_t kProbeLease = 1;
constexpr Duration kProbeTimeout = std::chrono::seconds{5};

bool is_healthy(std::uint16_t port) {
  const auto socket = connect_to_loopback(port, kProbeTimeout);
  const std::string_view request =
      "GET /health HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n";
  std::string response(1024, ' ');
  return socket &&
         ::send(socket.value().number(), request.data(), request.size(), MSG_NOSIGNAL) > 0 &&
         ::recv(socket.value().number(), response.data(), response.size(), MSG_WAITALL) > 0 &&
         response.starts_with("HTTP/1.1 200");
}

// Keeps its connection, because TLS handshakes would add to the CPU time of the members.
class LeaseClient {
 public:
  bool renew(const ClientPort& port) {
    // Each turn reads once. A closed connection can have some data before its end.
    for (int i = 0; i < 3; ++i) {
      either_is_legal(loop_.turn(Duration{0}).has_value());
    }
    if (!loop_.has(connection_)) {
      connection_ = loop_.connect(port).value_or(nullptr);
    }
    if (connection_ == nullptr) {
      return false;
    }
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(kProbeLease);
    const auto response = ask<etcdserverpb::LeaseKeepAliveResponse>(
        loop_, *connection_, "/etcdserverpb.Lease/LeaseKeepAlive", request, kProbeTimeout);
    return response && response.value().ttl() > 0;
  }

 private:
  ClientLoop loop_;
  GrpcConnection* connection_ = nullptr;
};

}  // namespace

Result<void> Monitor::grant_lease(const ServerCluster& cluster) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(kProbeLease);
  request.set_ttl(120);
  QUORATE_RETURN_IF_ERROR(
      ask<etcdserverpb::LeaseGrantResponse>(cluster.port(0), kLeaseGrantPath, request));
  return {};
}

Monitor::Monitor(const ServerCluster& cluster, Recorder& recorder)
    : cluster_(cluster),
      recorder_(recorder),
      usage_thread_([this] { measure_usage(); }),
      probe_thread_([this] { probe_members(); }) {}

Monitor::~Monitor() {
  stops_ = true;
  usage_thread_.join();
  probe_thread_.join();
}

void Monitor::measure_usage() {
  do {
    recorder_.on_usage(env::read_clock(), static_cast<double>(cluster_.memory_bytes("RssAnon")),
                       cluster_.disk_bytes());
  } while (pause(until_stopped_, std::chrono::milliseconds{500}));
}

void Monitor::probe_members() {
  std::vector<LeaseClient> clients(cluster_.size());
  for (std::size_t turn = 0; pause(until_stopped_, std::chrono::seconds{1}); ++turn) {
    const std::size_t member = turn % cluster_.size();
    const Instant start = env::read_clock();
    const Recorder::Step step = recorder_.on_planned(start);
    const bool healthy = is_healthy(cluster_.metrics_port(member));
    const bool renewed = clients[member].renew(cluster_.port(member));
    recorder_.on_probe_ended(step, env::read_clock() - start, healthy, renewed);
  }
}

}  // namespace quorate::bench
