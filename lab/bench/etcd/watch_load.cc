#include "lab/bench/etcd/watch_load.h"

#include <array>
#include <cstring>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "env/posix/system.h"
#include "lab/bench/etcd/server_load.h"
#include "lab/bench/fleet/client_loop.h"
#include "server/proto/kv.pb.h"
#include "server/proto/watch.pb.h"

namespace quorate::bench {
namespace {

constexpr Duration kWatchSlice = std::chrono::milliseconds{100};
constexpr Duration kStandstill = std::chrono::seconds{60};
constexpr std::uint32_t kConnectionsOfMember = 10;
constexpr std::string_view kWatchedKey = "w";

class WatchBenchmark;

class Watcher final : public client::CallListener {
 public:
  explicit Watcher(WatchBenchmark& benchmark) : benchmark_(benchmark) {}
  void on_message(std::string_view message) override;
  void on_end(const client::CallEnd& end) override;

 private:
  WatchBenchmark& benchmark_;
  std::int64_t last_ = 0;  // revision
};

class WatchedPut final : public client::CallListener {
 public:
  explicit WatchedPut(WatchBenchmark& benchmark) : benchmark_(benchmark) {}
  void on_message(std::string_view /*message*/) override {}
  void on_end(const client::CallEnd& end) override;

 private:
  WatchBenchmark& benchmark_;
};

class WatchBenchmark {
 public:
  WatchBenchmark(const Setting& setting, ServerCluster& cluster, const WatchLoad& load)
      : setting_(setting), cluster_(cluster), load_(load), put_(*this) {}

  Result<WatchLoadDone> run(std::size_t leader) {
    auto putting = loop_.connect(cluster_.port(leader));
    if (!putting) {
      return putting.error();
    }
    putting_ = putting.value();
    QUORATE_RETURN_IF_ERROR(watch());
    const double cpu_before = cluster_.cpu_us();
    const Instant begun = env::read_clock();
    end_ = begun + load_.length;
    for (std::uint32_t i = 0; i < load_.puts_on_their_way; ++i) {
      put_next();
    }
    auto waited = wait_while(
        [this] { return on_their_way_ > 0 || done_.events < done_.puts * load_.watchers; });
    if (!waited) {
      return waited.error();
    }
    done_.elapsed_us = static_cast<double>((env::read_clock() - begun).count());
    done_.cpu_us = cluster_.cpu_us() - cpu_before;
    return std::move(done_);
  }

  void created() { ++created_; }
  void put_ended(const rpc::Status& status) {
    --on_their_way_;
    if (!status.ok()) {
      fail("a put was answered with " + describe(status));
    }
  }

  void received(const mvccpb::Event& event, std::int64_t last) {
    const std::int64_t revision = event.kv().mod_revision();
    if (last != 0 && revision != last + 1) {
      fail("a watcher received revision " + std::to_string(revision) + " after " +
           std::to_string(last));
    }
    std::int64_t begun = 0;
    std::memcpy(&begun, event.kv().value().data(), sizeof begun);
    const Instant now = env::read_clock();
    done_.latencies.add(static_cast<double>((now - instant(begun)).count()));
    ++done_.events;
    moved_ = now;
    if (++waiting_[revision] == load_.watchers) {
      waiting_.erase(revision);
      put_next();
    }
  }

  void fail(const std::string& why) { failure_ = failure_.empty() ? why : failure_; }

 private:
  template <class Condition>
  Result<void> wait_while(Condition condition) {
    moved_ = env::read_clock();
    while (condition()) {
      if (auto turned = loop_.turn(kWatchSlice); !turned) {
        return turned;
      }
      if (setting_.interrupted->load()) {
        return Error{ErrorCode::kIo, "interrupted"};
      }
      if (env::read_clock() > moved_ + kStandstill) {
        fail("the watchers have received no event for a minute");
      }
      if (!failure_.empty()) {
        return Error{ErrorCode::kIo, failure_};
      }
    }
    return {};
  }

  Result<void> watch() {
    std::vector<GrpcConnection*> connections;
    for (std::uint32_t i = 0; i < kConnectionsOfMember * cluster_.size(); ++i) {
      auto connection = loop_.connect(cluster_.port(i % cluster_.size()));
      if (!connection) {
        return connection.error();
      }
      connections.push_back(connection.value());
    }
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key(std::string{kWatchedKey});
    const std::string bytes = request.SerializeAsString();
    for (std::uint32_t i = 0; i < load_.watchers; ++i) {
      watchers_.push_back(std::make_unique<Watcher>(*this));
      connections[i % connections.size()]->begin("/etcdserverpb.Watch/Watch", bytes, true,
                                                 *watchers_.back());
    }
    return wait_while([this] { return created_ < load_.watchers; });
  }

  void put_next() {
    const Instant now = env::read_clock();
    if (now >= end_ || !failure_.empty()) {
      return;
    }
    ++done_.puts;
    ++on_their_way_;
    std::string value(kValueBytes, 'v');
    const std::int64_t begun = micros(now);
    std::memcpy(value.data(), &begun, sizeof begun);
    etcdserverpb::PutRequest request;
    request.set_key(std::string{kWatchedKey});
    request.set_value(value);
    putting_->begin("/etcdserverpb.KV/Put", request.SerializeAsString(), false, put_);
  }

  const Setting& setting_;
  ServerCluster& cluster_;
  WatchLoad load_;
  WatchedPut put_;  // receives the ends of all puts
  GrpcConnection* putting_ = nullptr;
  std::vector<std::unique_ptr<Watcher>> watchers_;
  std::uint32_t created_ = 0;
  std::uint32_t on_their_way_ = 0;                 // puts without an answer
  std::map<std::int64_t, std::uint32_t> waiting_;  // by revision: watches that have its event
  Instant end_;
  Instant moved_;
  std::string failure_;
  WatchLoadDone done_;
  ClientLoop loop_;
};

void Watcher::on_message(std::string_view message) {
  etcdserverpb::WatchResponse response;
  if (!response.ParseFromArray(message.data(), static_cast<int>(message.size())) ||
      response.canceled()) {
    benchmark_.fail("a watch was cancelled: " + response.cancel_reason());
    return;
  }
  if (response.created()) {
    benchmark_.created();
  }
  for (const mvccpb::Event& event : response.events()) {
    benchmark_.received(event, last_);
    last_ = event.kv().mod_revision();
  }
}

void Watcher::on_end(const client::CallEnd& end) {
  benchmark_.fail("a watch ended with " + describe(end.status));
}

void WatchedPut::on_end(const client::CallEnd& end) { benchmark_.put_ended(end.status); }

}  // namespace

Result<WatchLoadDone> run_watch_load(const Setting& setting, ServerCluster& cluster,
                                     std::size_t leader, const WatchLoad& load) {
  WatchBenchmark benchmark{setting, cluster, load};
  return benchmark.run(leader);
}

}  // namespace quorate::bench
