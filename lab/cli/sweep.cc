#include "lab/cli/sweep.h"

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <exception>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "lab/cli/progress.h"

namespace quorate::cli {
namespace {

constexpr std::uint64_t kRunTwice = 100;
constexpr std::uint64_t kMaxFailures = 10;  // more would only repeat them

class Sweeper {
 public:
  explicit Sweeper(const Sweep& sweep) : sweep_(sweep), next_(sweep.first) {}

  int run() {
    std::vector<std::thread> threads;
    for (unsigned i = 1; i < sweep_.jobs; ++i) {
      threads.emplace_back([this] { work(); });
    }
    work();
    for (std::thread& thread : threads) {
      thread.join();
    }
    progress_.clear();
    print_counts(counts_);
    if (first_failed_) {
      sweep_.explain(*first_failed_);
    }
    const std::uint64_t failed = failed_ + (enough_happened() ? 0 : 1);
    std::printf("%" PRIu64 " seeds in %.0f s\n%" PRIu64 " passed, %" PRIu64 " failed\n", done_,
                progress_.seconds(), done_ - failed_, failed);
    return failed == 0 ? 0 : 1;
  }

 private:
  void work() {
    for (;;) {
      std::uint64_t seed = 0;
      {
        const std::scoped_lock lock{mutex_};
        if (next_ > sweep_.last || failed_ >= kMaxFailures) {
          return;
        }
        seed = next_++;
      }
      note(seed, run_seed(seed));
    }
  }

  [[nodiscard]] SeedResult run_seed(std::uint64_t seed) const {
    try {
      SeedResult result = sweep_.run(seed);
      if (result.wrong.empty() && seed % kRunTwice == 0 && sweep_.run(seed).hash != result.hash) {
        result.wrong = "a second run from the same seed was different";
      }
      return result;
    } catch (const std::exception& bug) {
      return {.wrong = bug.what()};
    }
  }

  void note(std::uint64_t seed, const SeedResult& result) {
    const std::scoped_lock lock{mutex_};
    for (const auto& [name, count] : result.counts) {
      counts_[name] += count;
    }
    ++done_;
    if (!result.wrong.empty()) {
      ++failed_;
      first_failed_ = std::min(first_failed_.value_or(seed), seed);
      progress_.clear();
      std::printf("seed %" PRIu64
                  ": %s\n"
                  "  reproduce it with: %s\n",
                  seed, result.wrong.c_str(), sweep_.command(seed).c_str());
      std::fflush(stdout);
    }
    progress_.show(done_, sweep_.last - sweep_.first + 1, std::to_string(failed_) + " failed");
  }

  // Returns false, and prints the names, if the sweep had enough seeds and some events never
  // happened.
  [[nodiscard]] bool enough_happened() const {
    std::string names;
    for (const auto& [name, count] : counts_) {
      if (count == 0) {
        names += (names.empty() ? "" : ", ") + name;
      }
    }
    if (sweep_.enough_seeds == 0 || done_ < sweep_.enough_seeds || names.empty()) {
      return true;
    }
    std::printf("these events never happened, so they are not tested: %s\n", names.c_str());
    return false;
  }

  const Sweep& sweep_;
  std::mutex mutex_;
  std::uint64_t next_;
  std::uint64_t done_ = 0;
  std::uint64_t failed_ = 0;
  std::optional<std::uint64_t> first_failed_;
  Counts counts_;
  Progress progress_{"seeds"};
};

}  // namespace

int run_sweep(const Sweep& sweep) { return Sweeper{sweep}.run(); }

void print_counts(const Counts& counts) {
  std::size_t column = 0;
  for (const auto& [name, count] : counts) {
    std::printf("  %-36s%10zu%s", name.c_str(), count, ++column % 2 == 0 ? "\n" : "  ");
  }
  std::printf("%s", column % 2 == 0 ? "" : "\n");
}

}  // namespace quorate::cli
