// Checks that the store holds exactly the commands up to its position after any crash.
//
// One thread applies commands, flushes, takes and installs snapshots, and fills the disk. Another
// one rewrites the files. All threads, including those of RocksDB, are delayed at random points.
// The test opens each image that the disk has recorded meanwhile, and compares it with the
// reference model. The seed determines the commands, but not the order of the threads.
#include <dlfcn.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <pthread.h>
#include <unistd.h>

#include <functional>
#include <future>
#include <vector>

#include "server/store/differential_test.h"
#include "server/store/memory_engine.h"
#include "server/store/rocks/crashing_disk_test.h"
#include "server/store/rocks/rocks_fixture_test.h"

namespace {

std::atomic<bool> delays_threads = false;
// A thread calls `interruption` after it has unlocked this number of further mutexes.
thread_local int unlocks_until_interruption = 0;
std::function<void()> interruption;

// Each thread has phases in which it pauses at almost every call, and others in which it seldom
// does.
void delay_thread() {
  thread_local quorate::Random random{static_cast<std::uint64_t>(::gettid())};
  thread_local std::uint64_t one_in = 2;
  if (random.one_in(4 * one_in)) {
    one_in = 1 + random.below(40);
  }
  if (random.one_in(one_in)) {
    rocksdb::Env::Default()->SleepForMicroseconds(static_cast<int>(random.below(600)));
  }
}

}  // namespace

// Replaces the function of the C library, also for RocksDB. A race usually begins when a thread
// unlocks a mutex, and then uses what it has read under the lock.
extern "C" int pthread_mutex_unlock(pthread_mutex_t* mutex) noexcept {
  using Unlock = int (*)(pthread_mutex_t*);
  static std::atomic<Unlock> unlock = nullptr;
  if (unlock == nullptr) {  // ThreadSanitizer must see the call
    void* const sanitized = ::dlsym(RTLD_DEFAULT, "__interceptor_pthread_mutex_unlock");
    unlock = reinterpret_cast<Unlock>(
        sanitized != nullptr ? sanitized : ::dlsym(RTLD_NEXT, "pthread_mutex_unlock"));
  }
  const int result = unlock.load()(mutex);
  if (delays_threads) {
    delay_thread();
  }
  if (unlocks_until_interruption > 0 && --unlocks_until_interruption == 0) {
    interruption();
  }
  return result;
}

namespace quorate::kv {
namespace {

// Random commands, and the expected state after each number of them.
class ExpectedStates {
 public:
  static constexpr std::size_t kCommands = 100;

  explicit ExpectedStates(std::uint64_t seed) {
    Requests requests{seed};
    ReferenceStore reference;
    ImageFiles none;
    none.read = [](const std::string& path) { return Error{ErrorCode::kNotFound, path}; };
    Store in_memory{std::make_unique<MemoryEngine>(std::move(none), "image")};
    EXPECT_TRUE(in_memory.open().has_value());
    const std::string large = incompressible(20'000);  // three of them fill a write buffer
    while (commands_.size() <= kCommands) {
      states_.push_back({reference.range(kAllKeys), reference.bytes(), full_hash(in_memory)});
      const StoreCommand command = requests.random.one_in(10)
                                       ? StoreCommand{{}, PutRequest{.key = "k0", .value = large}}
                                       : requests.command(reference);
      reference.apply(command);
      commands_.push_back(encode(command));
      apply(in_memory, commands_.size() - 1, commands_.size());
    }
  }

  // Executes the commands in [from, to), and stores `to` as the position.
  void apply(Store& store, std::size_t from, std::size_t to) const {
    const std::vector<std::string_view> batch{commands_.data() + from, commands_.data() + to};
    std::vector<StoreOutcome> outcomes;
    const auto applied = store.execute_batch(batch, std::to_string(to), outcomes);
    EXPECT_TRUE(applied.has_value()) << applied.error().message;
  }

  void compare(Store& store, std::size_t position) const {
    SCOPED_TRACE("position " + std::to_string(position));
    const State& expected = states_.at(position);
    const auto keys = store.range({}, kAllKeys);
    ASSERT_TRUE(keys.has_value()) << keys.error().message;
    EXPECT_EQ(keys->revision, expected.keys.revision);
    EXPECT_TRUE(*keys == expected.keys);
    EXPECT_EQ(store.keys().bytes(), expected.bytes);
    if (position > 0) {  // the first batch adds the record of the format, even without commands
      EXPECT_EQ(full_hash(store), expected.hash);
    }
  }

 private:
  struct State {
    StoreOutcome keys;
    std::uint64_t bytes = 0;
    std::uint64_t hash = 0;  // also covers the history and the leases
  };
  static inline const RangeRequest kAllKeys{.key = "a", .range_end = "z"};
  static std::uint64_t full_hash(Store& store) { return hash_all(store.view().value()).value(); }

  std::vector<std::string> commands_;
  std::vector<State> states_;
};

class CrashImagesRun {
 public:
  struct Tally {
    int images = 0;
    int rewrites = 0;
    int snapshots = 0;
    int installs = 0;
    int failed_writes = 0;
  };

  CrashImagesRun(std::uint64_t seed, Tally& tally)
      : random_(seed), expected_(seed), tally_(tally) {}

  void run() {
    ASSERT_TRUE(store_.open().has_value());
    delays_threads = true;
    while (position_ < ExpectedStates::kCommands && !testing::Test::HasFailure()) {
      step();
    }
    disk_->fill(0);
    end_snapshot();
    end_rewrite();
    delays_threads = false;
    tally_.failed_writes += disk_->failed_writes();
    check_images();
  }

  // Rewrites a store whose write buffers are empty, and begins a write after this number of
  // unlocks.
  void write_during_rewrite(int unlocks) {
    constexpr std::size_t kBatch = 8;
    EXPECT_TRUE(store_.open().has_value());
    expected_.apply(store_, 0, kBatch);
    EXPECT_TRUE(store_.flush().has_value());
    disk_->take_images();
    std::future<void> write;
    interruption = [&] {
      write = std::async(std::launch::async, [&] { expected_.apply(store_, kBatch, 2 * kBatch); });
      write.wait_for(std::chrono::milliseconds{50});  // the write may have to wait for the rewrite
    };
    const auto rewrite = store_.shrink();
    unlocks_until_interruption = unlocks;
    EXPECT_TRUE(rewrite(cancelled_).has_value());
    ASSERT_EQ(std::exchange(unlocks_until_interruption, 0), 0);
    write.get();
    check_images();
  }

 private:
  void check_images() {
    for (const auto& [image, promised] : disk_->take_images()) {
      ASSERT_GE(open_and_compare(image), promised) << "a crash loses a durable position";
      ASSERT_FALSE(testing::Test::HasFailure());
    }
  }

  static std::unique_ptr<RocksEngine> engine(const std::string& folder, rocksdb::Env& env) {
    RocksOptions options = kTinyBuffers;
    options.env = &env;
    return std::make_unique<SliceFlushingEngine>(folder, options);
  }
  // Returns the position after the next batch, which may have no commands.
  std::size_t later_position() {
    return std::min(position_ + (random_.one_in(3) ? 0 : 1 + random_.below(4)),
                    ExpectedStates::kCommands);
  }

  void step() {
    if (random_.one_in(2)) {
      end_rewrite();
    }
    rocksdb::Env::Default()->SleepForMicroseconds(static_cast<int>(random_.below(600)));
    const std::size_t from = std::exchange(position_, later_position());
    expected_.apply(store_, from, position_);
    ASSERT_TRUE(store_.clean(random_.below(10)).has_value());
    if (random_.one_in(12)) {
      const auto flushed = store_.flush();
      ASSERT_TRUE(flushed.has_value()) << flushed.error().message;
      disk_->promise(position_);
    }
    disk_->promise(number_of(store_.persisted().value()));
    if (random_.one_in(20)) {
      disk_->fill(1 + static_cast<int>(random_.below(3)));
    }
    if (random_.one_in(15)) {
      begin_snapshot();
    }
    if (random_.one_in(40)) {
      install_snapshot();
    }
    if (!rewrite_.valid()) {
      rewrite_ = std::async(std::launch::async, store_.shrink(), std::ref(cancelled_));
    }
  }

  // Rewrites and snapshots may fail because of the full disk.
  void end_rewrite() { tally_.rewrites += rewrite_.valid() && rewrite_.get() ? 1 : 0; }
  void end_snapshot() {
    if (snapshot_.valid() && snapshot_.get()) {
      EXPECT_EQ(open_and_compare(image_of(folder_ / "snapshot")), snapshot_position_);
      ++tally_.snapshots;
    }
  }
  void begin_snapshot() {
    end_snapshot();
    snapshot_position_ = position_;
    snapshot_ = std::async(std::launch::async, store_.snapshot(empty_folder("snapshot")).value());
  }

  // Installs the snapshot of another member that is ahead. A member whose disk is full during an
  // installation ends, which is like a crash.
  void install_snapshot() {
    Store other{engine(empty_folder("other"), healthy_env_)};
    ASSERT_TRUE(other.open().has_value());
    position_ = later_position();
    expected_.apply(other, 0, position_);
    ASSERT_TRUE(other.snapshot(empty_folder("received")).value()().has_value());
    if (const auto done = store_.restore(folder_ / "received", std::to_string(position_)); !done) {
      EXPECT_THAT(done.error().message, testing::HasSubstr("No space"));
      position_ = ExpectedStates::kCommands;
      return;
    }
    disk_->promise(position_);
    ++tally_.installs;
  }

  // Starts a store on these files, and returns its position.
  std::size_t open_and_compare(const FolderImage& image) {
    ++tally_.images;
    const std::string folder = empty_folder("crashed");
    std::ofstream{folder + "/live"} << "state-1\n";
    std::filesystem::create_directory(folder + "/state-1");
    for (const auto& [name, content] : image) {
      std::ofstream{folder + "/state-1/" + name, std::ios::binary} << content;
    }
    Store store{engine(folder, healthy_env_), nullptr, kCommandVersion, kTinySlices};
    const auto position = store.open();
    if (!position) {
      ADD_FAILURE() << position.error().message;
      return 0;
    }
    expected_.compare(store, number_of(*position));
    return number_of(*position);
  }

  std::string empty_folder(const std::string& name) const {
    std::filesystem::remove_all(folder_ / name);
    std::filesystem::create_directory(folder_ / name);
    return folder_ / name;
  }

  Random random_;
  const ExpectedStates expected_;
  Tally& tally_;
  const TestFolder folder_;
  const std::shared_ptr<CrashingDisk> disk_ = std::make_shared<CrashingDisk>(folder_ / "store");
  ImpatientEnv env_{disk_};
  ImpatientEnv healthy_env_{std::make_shared<CrashingDisk>(folder_ / "none")};
  Store store_{engine(folder_ / "store", env_), nullptr, kCommandVersion, kTinySlices};
  std::size_t position_ = 0;
  std::size_t snapshot_position_ = 0;
  std::atomic<bool> cancelled_ = false;
  std::future<Result<void>> rewrite_;
  std::future<Result<void>> snapshot_;
};

TEST(RocksCrash, EachStateOfTheFilesHoldsExactlyTheCommandsUpToItsPosition) {
  const std::uint64_t first = number_from("QUORATE_CRASH_FIRST", 1);
  const std::uint64_t runs = number_from("QUORATE_CRASH_ROUNDS", 50) / 5;
  CrashImagesRun::Tally tally;
  for (std::uint64_t seed = first; seed < first + runs; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    CrashImagesRun{seed, tally}.run();
    ASSERT_FALSE(HasFailure());
  }
  std::printf("%d images, %d rewrites, %d snapshots, %d installs, %d writes to a full disk\n",
              tally.images, tally.rewrites, tally.snapshots, tally.installs, tally.failed_writes);
  EXPECT_GT(std::min({tally.rewrites, tally.snapshots, tally.installs, tally.failed_writes}), 0);
  EXPECT_GT(SliceFlushingEngine::unfinished_deletions, 0);
}

// The random delays above can miss this short race (ADR 29). So this test tries each moment at the
// beginning of a rewrite. RocksDB 7.8 chooses the column families at about the ninth unlock.
TEST(RocksCrash, ARewriteNeverFlushesAPartOfAWrite) {
  CrashImagesRun::Tally tally;
  for (int unlocks = 1; unlocks <= 20; ++unlocks) {
    CrashImagesRun{1, tally}.write_during_rewrite(unlocks);
    ASSERT_FALSE(HasFailure()) << "the write began after " << unlocks << " unlocks";
  }
  EXPECT_GT(tally.images, 0);
}

}  // namespace
}  // namespace quorate::kv
