// Measures the Raft core without disk, network and threads: the time, the instructions and the heap
// allocations for a proposal in three cores, and the memory of an idle member. scripts/dev/bench
// runs this program, and counts the instructions with callgrind.
#include <benchmark/benchmark.h>

#include <atomic>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iomanip>
#include <iostream>
#include <new>
#include <string>

#include "three_cores.h"

namespace {
std::atomic<std::uint64_t> allocations{0};
std::atomic<std::size_t> heap_bytes{0};                   // allocated and not freed
constexpr std::size_t kHead = alignof(std::max_align_t);  // holds the size of the block after it
}  // namespace

// This function is not inlined, because GCC would then report that new and free do not match.
[[gnu::noinline]] void* operator new(std::size_t size) {
  allocations.fetch_add(1, std::memory_order_relaxed);
  auto* const block = static_cast<std::byte*>(std::malloc(kHead + size));
  if (block == nullptr) {
    throw std::bad_alloc{};
  }
  heap_bytes.fetch_add(size, std::memory_order_relaxed);
  std::memcpy(block, &size, sizeof size);
  return block + kHead;
}
[[gnu::noinline]] void operator delete(void* memory) noexcept {
  if (memory == nullptr) {
    return;
  }
  std::byte* const block = static_cast<std::byte*>(memory) - kHead;
  std::size_t size = 0;
  std::memcpy(&size, block, sizeof size);
  heap_bytes.fetch_sub(size, std::memory_order_relaxed);
  std::free(block);
}
[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept {
  operator delete(memory);
}

namespace quorate::bench {
namespace {

constexpr int kWarmUp = 5000;
constexpr int kBetweenCompactions = 1000;

// Runs proposals until all buffers have their final size.
void warm_up(ThreeCores& cores, const Bytes& payload) {
  for (int i = 0; i < kWarmUp; ++i) {
    cores.commit_quietly(payload);
  }
  cores.compact();
}

void commit_one(benchmark::State& state) {
  ThreeCores cores;
  const Bytes payload = Bytes::copy_of(std::string_view{std::string(256, 'x')});
  warm_up(cores, payload);
  const std::uint64_t before = allocations;
  for ([[maybe_unused]] auto _ : state) {
    cores.commit_one(payload);
  }
  state.counters["allocations/op"] =
      static_cast<double>(allocations - before) / static_cast<double>(state.iterations());
}
BENCHMARK(commit_one);

void commit_64_at_once(benchmark::State& state) {
  ThreeCores cores;
  const Bytes payload = Bytes::copy_of(std::string_view{std::string(256, 'x')});
  warm_up(cores, payload);
  const std::uint64_t before = allocations;
  for ([[maybe_unused]] auto _ : state) {
    cores.commit_many(payload, 64);
  }
  state.SetItemsProcessed(state.iterations() * 64);
  state.counters["allocations/batch"] =
      static_cast<double>(allocations - before) / static_cast<double>(state.iterations());
}
BENCHMARK(commit_64_at_once);

// Executes `bench_core count WORK N`: does the work N times. Callgrind counts the instructions.
int count(const std::string& work, int times) {
  ThreeCores cores;
  const Bytes payload = Bytes::copy_of(std::string_view{std::string(256, 'x')});
  warm_up(cores, payload);
  if (work == "all") {
    cores.count_all();
  }
  for (int i = 0; i < times; ++i) {
    if (work == "append64") {
      cores.commit_many(payload, 64);
    } else {
      cores.commit_one(payload);
    }
    if (i % kBetweenCompactions == 0) {
      cores.compact();
    }
  }
  return 0;
}

// Returns the memory of an idle member. Member 0 is the leader.
std::size_t bytes_of_idle_member(std::size_t which) {
  ThreeCores cores;
  const std::size_t before = heap_bytes;
  cores.destroy(which);
  return sizeof(Raft) + before - heap_bytes;
}

// Executes `bench_core limits`: compares heap allocations and memory with their limits, and returns
// the exit code. A few allocations are permitted, because some buffers grow once.
int check_limits() {
  constexpr int kTimes = 10'000;
  constexpr std::uint64_t kMaxAllocations = kTimes / 1000;
  constexpr std::size_t kMaxBytes = 2368;
  ThreeCores cores;
  const std::size_t idle = std::max(bytes_of_idle_member(0), bytes_of_idle_member(1));
  const Bytes payload = Bytes::copy_of(std::string_view{std::string(256, 'x')});
  warm_up(cores, payload);
  const std::uint64_t before = allocations;
  for (int i = 0; i < kTimes; ++i) {
    cores.commit_one(payload);
  }
  const std::uint64_t made = allocations - before;
  const auto show = [](const char* what, std::uint64_t found, std::uint64_t limit) {
    std::cout << "  " << std::left << std::setw(58) << what << ' ' << std::right << std::setw(8)
              << found << "   (limit: " << limit << ")\n";
  };
  show("heap allocations for 10,000 proposals", made, kMaxAllocations);
  show("bytes of memory of an idle member", idle, kMaxBytes);
  return made <= kMaxAllocations && idle <= kMaxBytes ? 0 : 1;
}

}  // namespace
}  // namespace quorate::bench

int main(int argc, char** argv) {
  if (argc == 4 && std::string{argv[1]} == "count") {
    return quorate::bench::count(argv[2], std::atoi(argv[3]));
  }
  if (argc == 2 && std::string{argv[1]} == "limits") {
    return quorate::bench::check_limits();
  }
  benchmark::Initialize(&argc, argv);
  benchmark::RunSpecifiedBenchmarks();
  return 0;
}
