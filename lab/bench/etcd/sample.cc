#include "lab/bench/etcd/sample.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <utility>

#include "base/assert.h"

namespace quorate::bench {
namespace {

double middle(const std::vector<Sample>& turns, double Sample::* figure) {
  std::vector<double> all;
  for (const Sample& turn : turns) {
    all.push_back(turn.*figure);
  }
  std::ranges::sort(all);
  return all[(all.size() - 1) / 2];
}

std::string share(double ours, double etcds) {
  return etcds > 0 ? short_number(ours / etcds) : "-";
}

std::string pair_of(double ours, double etcds) {
  return short_number(ours) + " | " + short_number(etcds);
}

std::string line_of(const std::array<std::string, 6>& cells) {
  std::array<char, 200> line{};
  std::snprintf(line.data(), line.size(), "%-24s %21s %17s %17s %11s %23s", cells[0].c_str(),
                cells[1].c_str(), cells[2].c_str(), cells[3].c_str(), cells[4].c_str(),
                cells[5].c_str());
  return line.data();
}

}  // namespace

Sample load_sample(std::string work, Latencies& latencies, double elapsed_us, double cpu_us) {
  const Figures figures = figures_of(latencies, elapsed_us, cpu_us, 0);
  Sample sample;
  sample.work = std::move(work);
  sample.rate = figures.rate;
  sample.p50_ms = figures.p50_us / 1e3;
  sample.p99_ms = figures.p99_us / 1e3;
  sample.cpu_us_per_op = figures.cpu_us_per_op;
  return sample;
}

Sample median_of(const std::vector<Sample>& turns) {
  QUORATE_ASSERT(!turns.empty());
  Sample median = turns.front();
  for (double Sample::* figure :
       {&Sample::value, &Sample::rate, &Sample::p50_ms, &Sample::p99_ms, &Sample::cpu_us_per_op,
        &Sample::held_p50_ms, &Sample::held_p99_ms}) {
    median.*figure = middle(turns, figure);
  }
  return median;
}

std::string comparison_head() {
  return "Each pair of figures is `Quorate | etcd`. The share is Quorate's figure divided by "
         "etcd's.\n" +
         line_of({"benchmark", "operations/s", "p50 ms", "p99 ms", "p99 held", "CPU us, share"});
}

Finding compare(const Sample& quorate, const Sample& etcd) {
  Finding found;
  found.json.add("work", quorate.work);
  if (!quorate.unit.empty()) {
    found.json.add("value", quorate.value).add("unit", quorate.unit).add("etcd_value", etcd.value);
    found.text = line_of({quorate.work, pair_of(quorate.value, etcd.value) + " " + quorate.unit,
                          share(quorate.value, etcd.value) + " share", "", "", ""});
    return found;
  }
  found.json.add("rate", quorate.rate)
      .add("p50_ms", quorate.p50_ms)
      .add("p99_ms", quorate.p99_ms)
      .add("cpu_us_per_op", quorate.cpu_us_per_op);
  const bool held = quorate.held_p99_ms >= 0;
  if (held) {
    found.json.add("p50_at_etcd_rate_ms", quorate.held_p50_ms)
        .add("p99_at_etcd_rate_ms", quorate.held_p99_ms);
  }
  found.json.add("etcd_rate", etcd.rate)
      .add("etcd_p50_ms", etcd.p50_ms)
      .add("etcd_p99_ms", etcd.p99_ms)
      .add("etcd_cpu_us_per_op", etcd.cpu_us_per_op);
  found.text =
      line_of({quorate.work, pair_of(quorate.rate, etcd.rate), pair_of(quorate.p50_ms, etcd.p50_ms),
               pair_of(quorate.p99_ms, etcd.p99_ms), held ? short_number(quorate.held_p99_ms) : "-",
               pair_of(quorate.cpu_us_per_op, etcd.cpu_us_per_op) + " " +
                   share(quorate.cpu_us_per_op, etcd.cpu_us_per_op)});
  return found;
}

}  // namespace quorate::bench
