#include "server/store/differential_test.h"

#include <map>
#include <memory>
#include <string>

#include "server/store/memory_engine.h"

namespace quorate::kv {
namespace {

// A location in memory. Its files survive the destruction of the engines that use them.
class MemoryLocation final : public StorageLocation {
 public:
  explicit MemoryLocation(std::shared_ptr<std::map<std::string, std::string>> files = nullptr,
                          int number = 0)
      : files_(files != nullptr ? std::move(files)
                                : std::make_shared<std::map<std::string, std::string>>()),
        number_(number) {}

  std::unique_ptr<StorageEngine> engine() override {
    ImageFiles files;
    files.replace = [all = files_](const std::string& path, std::string_view bytes) {
      (*all)[path] = bytes;
      return Result<void>{};
    };
    files.read = [all = files_](const std::string& path) -> Result<std::string> {
      const auto at = all->find(path);
      return at != all->end() ? Result<std::string>{at->second}
                              : Error{ErrorCode::kNotFound, path + ": no such file"};
    };
    return std::make_unique<MemoryEngine>(std::move(files), name() + "/image");
  }
  std::unique_ptr<StorageLocation> other() override {
    return std::make_unique<MemoryLocation>(files_, static_cast<int>(files_->size()) + 1000);
  }
  std::string folder() override { return name() + "/snapshot" + std::to_string(++snapshots_); }

 private:
  [[nodiscard]] std::string name() const { return "disk" + std::to_string(number_); }
  std::shared_ptr<std::map<std::string, std::string>> files_;
  int number_;
  int snapshots_ = 0;
};

TEST(StoreDifferential, BehavesLikeTheReferenceImplementation) {
  DifferentialTest::Tally all;
  for (std::uint64_t seed = 1; seed <= 25; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    DifferentialTest test{seed, std::make_unique<MemoryLocation>()};
    for (int i = 0; i < 120 && !::testing::Test::HasFailure(); ++i) {
      test.step();
    }
    test.compare_with_replay();
    ASSERT_FALSE(::testing::Test::HasFailure());
    all.compactions += test.tally().compactions;
    all.crashes += test.tally().crashes;
    all.replayed += test.tally().replayed;
    all.restores += test.tally().restores;
    all.events += test.tally().events;
    all.omitted_events += test.tally().omitted_events;
  }
  EXPECT_GT(all.omitted_events, 20);
  EXPECT_GT(all.compactions, 30);
  EXPECT_GT(all.crashes, 15);
  EXPECT_GT(all.replayed, 100);
  EXPECT_GT(all.restores, 15);
  EXPECT_GT(all.events, 2000);
}

}  // namespace
}  // namespace quorate::kv
