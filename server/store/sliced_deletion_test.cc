#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "server/store/store_fixture_test.h"

namespace quorate::kv {
namespace {

constexpr int kKeys = 40;

// An engine whose writes are durable at once, and fail after a certain number.
class CrashingEngine final : public MemoryEngine {
 public:
  CrashingEngine(std::string& image, int& writes_left)
      : MemoryEngine({[&image](const std::string& /*path*/, std::string_view bytes) {
                        image = bytes;
                        return Result<void>{};
                      },
                      [&image](const std::string& path) -> Result<std::string> {
                        if (image.empty()) {
                          return Error{ErrorCode::kNotFound, path};
                        }
                        return image;
                      }},
                     "image"),
        writes_left_(writes_left) {}

  Result<void> write(const EngineBatch& batch) override {
    if (writes_left_-- == 0) {
      return Error{ErrorCode::kIo, "the process has crashed"};
    }
    QUORATE_RETURN_IF_ERROR(MemoryEngine::write(batch));
    return flush();
  }

 private:
  int& writes_left_;
};

class SlicedDeletion : public testing::Test, private ApplyListener {
 protected:
  // Returns false if the store has crashed while it opened.
  bool start(std::size_t slice_bytes = 2000) {
    const StoreLimits limits{
        .batch_bytes = slice_bytes, .pages = {.summary_bytes = 70}, .transfer_step_bytes = 500};
    ApplyListener* const listener = this;
    store = std::make_unique<Store>(std::make_unique<CrashingEngine>(image, writes_left), listener,
                                    kCommandVersion, limits);
    return store->open().has_value();
  }
  bool apply(const std::vector<Request>& requests) {
    std::vector<std::string> encoded;
    encoded.reserve(requests.size());
    for (const Request& request : requests) {
      encoded.push_back(encode({{}, request}));
    }
    const std::vector<std::string_view> commands{encoded.begin(), encoded.end()};
    std::vector<StoreOutcome> outcomes;
    return store->execute_batch(commands, "position", outcomes).has_value();
  }
  void SetUp() override {
    ASSERT_TRUE(start() && apply({LeaseGrantRequest{7, 60}}));
    for (int i = 0; i < kKeys; ++i) {
      const std::string key = "k" + std::to_string(10 + i);
      ASSERT_TRUE(apply({PutRequest{.key = key, .value = "v", .lease = 7}}));
    }
  }
  std::uint64_t hash() { return hash_all(store->view().value()).value(); }

  std::string image;
  int writes_left = -1;
  std::unique_ptr<Store> store;
  AppliedBatch last_batch;

 private:
  void applied(AppliedBatch& applied) override { last_batch = applied; }
};

TEST_F(SlicedDeletion, IsOneRevisionWithFewEventsAndAnEarlierViewDoesNotSeeIt) {
  const StoreView before = store->view().value();
  const std::uint64_t hash_before = hash();
  ASSERT_TRUE(apply({DeleteRangeRequest{.key = "k", .range_end = "l"}}));
  EXPECT_EQ(hash_all(before).value(), hash_before);
  EXPECT_EQ(store->keys().revision(), before.revision + 1);
  EXPECT_EQ(store->keys().live_keys(), 0U);
  EXPECT_EQ(last_batch.events.size(), 5U);
  ASSERT_TRUE(last_batch.omitted_deletions);
  EXPECT_EQ(last_batch.omitted_deletions->first.text(), "k15");
  EXPECT_EQ(last_batch.omitted_deletions->last.text(), "k49");
}

// The earlier commands of the batch must vanish with the slices, also if the recovery crashes.
TEST_F(SlicedDeletion, SurvivesACrashAtEachWriteAndAtEachWriteOfTheRecovery) {
  const std::vector<Request> batch{PutRequest{.key = "a", .value = "v"}, CompactRequest{20},
                                   LeaseRevokeRequest{7}};
  const std::string initial_image = image;
  const std::uint64_t initial_hash = hash();
  ASSERT_TRUE(start(/*slice_bytes=*/SIZE_MAX) && apply(batch));
  const std::pair expected{hash(), store->hash()};
  int crashes = 0;
  for (;; ++crashes) {
    image = initial_image;
    ASSERT_TRUE(start());
    writes_left = crashes;
    if (apply(batch)) {
      break;
    }
    for (int writes = 0; writes_left = writes, !start(); ++writes) {
      ASSERT_LT(writes_left, 0) << "the store has refused its data";
    }
    writes_left = -1;
    ASSERT_EQ(hash(), initial_hash) << crashes;
    ASSERT_TRUE(apply(batch) && start());
    ASSERT_EQ(std::pair(hash(), store->hash()), expected) << crashes;
  }
  EXPECT_EQ(crashes, kKeys / 5);
  EXPECT_EQ(std::pair(hash(), store->hash()), expected);
}

}  // namespace
}  // namespace quorate::kv
