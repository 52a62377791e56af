// Compares Quorate with etcd: runs the same benchmarks on three members of each, in turns.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "lab/bench/bench.h"
#include "quorate/time.h"

namespace quorate::bench {

struct EtcdComparison {
  std::vector<std::string> works;             // benchmarks from all_etcd_works(); empty: all
  std::uint32_t turns = 3;                    // the results are medians over the turns
  Duration length = std::chrono::seconds{3};  // the length of each load
  std::uint32_t keys = 100'000;               // `keys-1m` uses ten times as many
  std::uint32_t kills = 3;                    // kill -9 and SIGSTOP, in each turn of `failover`
};

// Returns the names of all benchmarks.
std::vector<std::string> all_etcd_works();

// Returns the header of the table whose lines are the texts of the findings.
std::string etcd_table_head();

// Runs the benchmarks. Then calls `find` with each result, in the order of all_etcd_works().
// Returns an error if a program is missing, or if a server has returned a wrong result.
Result<void> bench_etcd(const Setting& setting, const EtcdComparison& comparison, const Find& find);

}  // namespace quorate::bench
