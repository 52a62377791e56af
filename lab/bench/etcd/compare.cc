#include "lab/bench/etcd/compare.h"

#include <algorithm>
#include <map>
#include <utility>

#include "lab/bench/etcd/benchmarks.h"
#include "lab/bench/etcd/sample.h"
#include "lab/bench/etcd/server_load.h"
#include "lab/bench/fleet/server_cluster.h"

namespace quorate::bench {
namespace {

constexpr const char* kManyKeys = "keys-1m";
constexpr const char* kFailover = "failover";
constexpr std::uint32_t kTimesMore = 10;

class Comparison {
 public:
  Comparison(const Setting& setting, EtcdComparison asked)
      : setting_(setting), asked_(std::move(asked)) {
    if (asked_.works.empty()) {
      asked_.works = all_etcd_works();
    }
    if (setting.uses_tls) {
      std::erase(asked_.works, "h2load-put-10x10");  // h2load cannot send a certificate
    }
    all_ = std::size_t{asked_.turns} * asked_.works.size() * 2;
  }

  Result<void> run() {
    for (std::uint32_t turn = 0; turn < asked_.turns; ++turn) {
      etcd_rates_.clear();
      // etcd runs first, because some loads of Quorate use the rate that etcd has reached.
      for (const ServerKind kind : {ServerKind::kEtcd, ServerKind::kQuorate}) {
        auto done = run_steady(kind);
        done = done && is_asked(kManyKeys) ? run_many(kind) : done;
        done = done && is_asked(kFailover) ? run_failover(kind) : done;
        if (!done) {
          return done;
        }
      }
    }
    return {};
  }

  void report(const Find& find) const {
    for (const std::string& work : order_) {
      find(compare(median_of(samples_.at({ServerKind::kQuorate, work})),
                   median_of(samples_.at({ServerKind::kEtcd, work}))));
    }
  }

 private:
  [[nodiscard]] bool is_asked(const std::string& work) const {
    return std::ranges::find(asked_.works, work) != asked_.works.end();
  }

  void show(ServerKind kind, const std::string& work) {
    setting_.progress(name_of(kind) + " " + work, done_++, all_);
  }

  void note(ServerKind kind, const Sample& sample) {
    samples_[{kind, sample.work}].push_back(sample);
    if (std::ranges::find(order_, sample.work) == order_.end()) {
      order_.push_back(sample.work);
    }
  }

  Result<void> run_steady(ServerKind kind) {
    std::vector<std::string> works = steady_works();
    std::erase_if(works, [this](const std::string& work) { return !is_asked(work); });
    if (works.empty()) {
      return {};
    }
    auto cluster = ServerCluster::start(setting_, {.kind = kind});
    if (!cluster) {
      return cluster.error();
    }
    const auto leader = cluster.value()->leader();
    if (!leader) {
      return leader.error();
    }
    const auto filled = fill(setting_, cluster.value()->port(leader.value()), asked_.keys);
    if (!filled) {
      return filled.error();
    }
    for (const std::string& work : works) {
      show(kind, work);
      const auto sample =
          run_steady_work({setting_, *cluster.value(), leader.value(), asked_.keys, asked_.length,
                           kind == ServerKind::kQuorate ? etcd_rates_[work] : 0},
                          work);
      if (!sample) {
        return sample.error();
      }
      etcd_rates_[work] = sample.value().rate;
      note(kind, sample.value());
    }
    return {};
  }

  Result<void> run_many(ServerKind kind) {
    show(kind, kManyKeys);
    return note_all(kind, run_many_keys(setting_, kind, asked_.keys * kTimesMore));
  }

  Result<void> run_failover(ServerKind kind) {
    show(kind, kFailover);
    return note_all(kind, run_kills(setting_, kind, asked_.kills));
  }

  Result<void> note_all(ServerKind kind, const Result<std::vector<Sample>>& samples) {
    if (!samples) {
      return Error{samples.error().code, name_of(kind) + ": " + samples.error().message};
    }
    for (const Sample& sample : samples.value()) {
      note(kind, sample);
    }
    return {};
  }

  const Setting& setting_;
  EtcdComparison asked_;
  std::size_t done_ = 0;
  std::size_t all_ = 0;
  std::map<std::string, double> etcd_rates_;  // etcd's rates in the current turn
  std::map<std::pair<ServerKind, std::string>, std::vector<Sample>> samples_;
  std::vector<std::string> order_;
};

}  // namespace

std::vector<std::string> all_etcd_works() {
  std::vector<std::string> works = steady_works();
  works.insert(works.end(), {kManyKeys, kFailover});
  return works;
}

std::string etcd_table_head() { return comparison_head(); }

Result<void> bench_etcd(const Setting& setting, const EtcdComparison& comparison,
                        const Find& find) {
  Comparison compared{setting, comparison};
  if (auto done = compared.run(); !done) {
    return done;
  }
  compared.report(find);
  return {};
}

}  // namespace quorate::bench
