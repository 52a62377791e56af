#include <utility>

#include "lab/bench/bench.h"
#include "lab/bench/io_baseline.h"
#include "lab/bench/local_cluster.h"

namespace quorate::bench {
namespace {

constexpr Duration kWarmUp = std::chrono::milliseconds{300};
constexpr std::uint32_t kKeys = 1024;

// Measures one payload size with one number of outstanding proposals. Runs the node and the
// baseline in turns, so that other load on this machine affects both.
class Cell {
 public:
  Cell(LocalCluster& cluster, IoBaseline* baseline, const NodeWork& work, NodeResult result)
      : cluster_(cluster), baseline_(baseline), work_(work), result_(std::move(result)) {}

  Result<NodeResult> run() {
    QUORATE_RETURN_IF_ERROR(node(kWarmUp));
    std::vector<Figures> nodes;
    std::vector<Figures> baselines;
    for (std::uint32_t round = 0; round < work_.rounds; ++round) {
      auto measured = node(work_.length);
      if (!measured) {
        return measured.error();
      }
      nodes.push_back(measured.value());
      if (baseline_ == nullptr) {
        continue;
      }
      auto beside = baseline_->measure(
          {.payload = result_.payload, .outstanding = result_.outstanding, .length = work_.length});
      if (!beside) {
        return beside.error();
      }
      baselines.push_back(beside.value());
    }
    result_.node = median(std::move(nodes));
    if (baseline_ != nullptr) {
      result_.baseline = median(std::move(baselines));
    }
    return result_;
  }

 private:
  Result<Figures> node(Duration length) {
    const auto done = cluster_.load(std::to_string(result_.payload) + " " +
                                    std::to_string(result_.outstanding) + " 1000000000000 " +
                                    std::to_string(length.count()) + " " + std::to_string(kKeys));
    return done ? Result<Figures>{done.value().figures} : Result<Figures>{done.error()};
  }

  LocalCluster& cluster_;
  IoBaseline* baseline_;
  const NodeWork& work_;
  NodeResult result_;
};

Result<std::unique_ptr<LocalCluster>> start_trio(const Setting& setting) {
  auto cluster =
      LocalCluster::make({.parent = setting.directory, .interrupted = setting.interrupted});
  if (!cluster) {
    return cluster.error();
  }
  QUORATE_RETURN_IF_ERROR(cluster.value()->start_all());
  QUORATE_RETURN_IF_ERROR(cluster.value()->create(1, 1));
  return cluster;
}

// Writes entries until the log reuses its segments. The baseline also overwrites existing blocks,
// so both are comparable.
Result<void> fill_log(const Setting& setting, LocalCluster& cluster) {
  constexpr std::uint64_t kPayload = 4096;
  constexpr std::uint64_t kParts = 10;
  constexpr std::uint64_t kBytes = std::uint64_t{6} * (64U << 20U);
  for (std::uint64_t part = 0; part < kParts; ++part) {
    setting.progress("filling the log", part, kParts);
    const auto done = cluster.load(std::to_string(kPayload) + " 100 " +
                                   std::to_string(kBytes / kPayload / kParts) + " 60000000 " +
                                   std::to_string(kKeys));
    if (!done) {
      return done.error();
    }
  }
  return {};
}

}  // namespace

std::string json(const NodeResult& result) {
  JsonLine line;
  line.add("work", "node")
      .add("payload", std::uint64_t{result.payload})
      .add("outstanding", std::uint64_t{result.outstanding})
      .add(result.node);
  if (result.baseline) {
    line.add(*result.baseline, "baseline_");
  }
  return line.text();
}

Result<void> bench_node(const Setting& setting, const NodeWork& work,
                        const std::function<void(const NodeResult&)>& each) {
  auto cluster = start_trio(setting);
  if (!cluster) {
    return cluster.error();
  }
  QUORATE_RETURN_IF_ERROR(fill_log(setting, *cluster.value()));
  std::unique_ptr<IoBaseline> baseline;
  if (work.baseline) {
    auto opened = IoBaseline::open(cluster.value()->directory());
    if (!opened) {
      return opened.error();
    }
    baseline = std::move(opened.value());
  }
  const std::size_t all = work.payloads.size() * work.outstanding.size();
  std::size_t done = 0;
  for (const std::uint32_t payload : work.payloads) {
    for (const std::uint32_t outstanding : work.outstanding) {
      setting.progress(
          std::to_string(payload) + " B, " + std::to_string(outstanding) + " outstanding", done++,
          all);
      auto result = Cell{*cluster.value(),
                         baseline.get(),
                         work,
                         {.payload = payload, .outstanding = outstanding}}
                        .run();
      if (!result) {
        return result.error();
      }
      each(result.value());
    }
  }
  return {};
}

}  // namespace quorate::bench
