#include "lab/bench/figures.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <fstream>
#include <sstream>

#include "base/assert.h"
#include "base/text.h"

namespace quorate::bench {
namespace {

std::string print(const char* format, double value) {
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), format, value);
  return text.data();
}

}  // namespace

double Latencies::permille(std::uint32_t of_a_thousand) {
  QUORATE_ASSERT(of_a_thousand <= 1000);
  if (all_.empty()) {
    return 0;
  }
  const std::size_t rank = (all_.size() * of_a_thousand + 999) / 1000;
  const auto at = all_.begin() + static_cast<std::ptrdiff_t>(std::max<std::size_t>(rank, 1) - 1);
  std::nth_element(all_.begin(), at, all_.end());
  return static_cast<double>(*at);
}

Figures figures_of(Latencies& latencies, double elapsed_us, double cpu_us, std::uint64_t syncs) {
  const auto count = static_cast<double>(latencies.count());
  return {.rate = elapsed_us > 0 ? count / elapsed_us * 1e6 : 0,
          .p50_us = latencies.permille(500),
          .p99_us = latencies.permille(990),
          .p999_us = latencies.permille(999),
          .cpu_us_per_op = count > 0 ? cpu_us / count : 0,
          .ops_per_fsync = count / static_cast<double>(std::max<std::uint64_t>(1, syncs))};
}

Figures median(std::vector<Figures> rounds) {
  QUORATE_ASSERT(!rounds.empty());
  std::ranges::sort(rounds, {}, &Figures::rate);
  return rounds[(rounds.size() - 1) / 2];
}

Result<LoadAnswer> parse_load_answer(const std::string& text) {
  LoadAnswer answer;
  std::istringstream in{text};
  in >> answer.operations >> answer.elapsed_us >> answer.cpu_us >> answer.syncs >> answer.p50_us >>
      answer.p99_us >> answer.p999_us;
  if (!in) {
    return Error{ErrorCode::kIo, "a member answered '" + text + "' to load"};
  }
  return answer;
}

Figures together(const std::vector<LoadAnswer>& members, double cpu_us) {
  Figures all;
  double operations = 0;
  double syncs = 0;
  for (const LoadAnswer& each : members) {
    operations += each.operations;
    syncs += each.syncs / static_cast<double>(members.size());
    all.rate += each.elapsed_us > 0 ? each.operations / each.elapsed_us * 1e6 : 0;
    all.p50_us = std::max(all.p50_us, each.p50_us);
    all.p99_us = std::max(all.p99_us, each.p99_us);
    all.p999_us = std::max(all.p999_us, each.p999_us);
  }
  all.cpu_us_per_op = operations > 0 ? cpu_us / operations : 0;
  all.ops_per_fsync = operations / std::max(syncs, 1.0);
  return all;
}

JsonLine& JsonLine::raw(const std::string& name, const std::string& value) {
  fields_ += fields_.empty() ? "" : ", ";
  fields_ += json_quoted(name) + ": " + value;
  return *this;
}

JsonLine& JsonLine::add(const std::string& name, const std::string& value) {
  return raw(name, json_quoted(value));
}

JsonLine& JsonLine::add(const std::string& name, std::uint64_t value) {
  return raw(name, std::to_string(value));
}

JsonLine& JsonLine::add(const std::string& name, double value) {
  if (!std::isfinite(value)) {
    return raw(name, "null");
  }
  return raw(name, print(std::abs(value) < 100 ? "%.4g" : "%.0f", value));
}

JsonLine& JsonLine::add(const Figures& figures, const std::string& prefix) {
  return add(prefix + "rate", figures.rate)
      .add(prefix + "p50_us", figures.p50_us)
      .add(prefix + "p99_us", figures.p99_us)
      .add(prefix + "p999_us", figures.p999_us)
      .add(prefix + "cpu_us_per_op", figures.cpu_us_per_op)
      .add(prefix + "ops_per_fsync", figures.ops_per_fsync);
}

std::string short_number(double value) {
  const double size = std::abs(value);
  if (size >= 999.5e3) {
    return print("%.2f M", value / 1e6);
  }
  if (size >= 999.5) {
    return print(size >= 99.95e3 ? "%.0f k" : "%.1f k", value / 1e3);
  }
  return print(size >= 99.95 ? "%.0f" : (size >= 9.995 ? "%.1f" : "%.2f"), value);
}

namespace {

double micros(const timeval& time) {
  return static_cast<double>(time.tv_sec) * 1e6 + static_cast<double>(time.tv_usec);
}

std::uint64_t resident_bytes() {
  std::uint64_t all = 0;
  std::uint64_t resident = 0;
  std::ifstream{"/proc/self/statm"} >> all >> resident;
  return resident * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

}  // namespace

Usage usage_now() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  return {.cpu_us = micros(usage.ru_utime) + micros(usage.ru_stime),
          .resident_bytes = resident_bytes(),
          .peak_resident_bytes = static_cast<std::uint64_t>(usage.ru_maxrss) * 1024};
}

}  // namespace quorate::bench
