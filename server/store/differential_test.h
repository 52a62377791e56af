// DifferentialTest: sends the same random commands and reads to the store and to the reference
// implementation (reference_store_test.h), and compares all responses. In between, it compacts the
// store, simulates crashes, and restores snapshots.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "server/store/command_codec.h"
#include "server/store/reference_store_test.h"
#include "server/store/store.h"
#include "server/store/store_hash.h"
#include "server/store/watch_history.h"

namespace quorate::kv {

// With these limits, a deletion is written in slices of two keys, and a slice often ends a page.
// The store waits for the disk, so that its responses do not depend on the cache of the file
// system.
inline constexpr StoreLimits kTinySlices{.read_budget = {.waits_for_disk = true},
                                         .batch_bytes = 500,
                                         .pages = {.summary_bytes = 60},
                                         .transfer_step_bytes = 150};

// A place for the data of a store: in memory for MemoryEngine, and on disk for RocksEngine.
class StorageLocation {
 public:
  StorageLocation() = default;
  StorageLocation(const StorageLocation&) = delete;
  StorageLocation& operator=(const StorageLocation&) = delete;
  virtual ~StorageLocation() = default;
  // Opens an engine with the data of the previous one, which must have been destroyed.
  virtual std::unique_ptr<StorageEngine> engine() = 0;
  // Returns a new location without data.
  virtual std::unique_ptr<StorageLocation> other() = 0;
  // Returns a new, empty folder.
  virtual std::string folder() = 0;
};

// Creates random requests. Their strings are valid as long as this object exists.
class Requests {
 public:
  explicit Requests(std::uint64_t seed) : random(seed) {}
  Random random;

  std::string_view key() { return keep("k" + std::to_string(random.below(12))); }
  std::string_view value() {
    return keep(std::string(random.below(6), static_cast<char>('a' + random.below(3))));
  }
  std::int64_t lease() { return static_cast<std::int64_t>(random.below(5)); }
  std::int64_t revision(const ReferenceStore& reference) {
    return static_cast<std::int64_t>(
        random.below(static_cast<std::uint64_t>(reference.revision) + 3));
  }
  std::string_view range_end() {
    switch (random.below(4)) {
      case 0:
        return {};
      case 1:
        return keep(std::string(1, '\0'));
      default:
        return key();
    }
  }
  PutRequest put() {
    PutRequest request{.key = key(),
                       .value = value(),
                       .lease = random.one_in(3) ? lease() : 0,
                       .prev_kv = random.one_in(3),
                       .ignore_value = random.one_in(8),
                       .ignore_lease = random.one_in(8)};
    if (request.ignore_value && !random.one_in(4)) {
      request.value = {};
    }
    if (request.ignore_lease && !random.one_in(4)) {
      request.lease = 0;
    }
    return request;
  }
  DeleteRangeRequest erase() {
    return {.key = key(),
            .range_end = random.one_in(3) ? range_end() : std::string_view{},
            .prev_kv = random.one_in(2)};
  }
  RangeRequest range(const ReferenceStore& reference) {
    RangeRequest request;
    request.key = key();
    request.range_end = range_end();
    request.limit = random.one_in(2) ? static_cast<std::int64_t>(random.below(6)) : 0;
    request.revision = random.one_in(2) ? revision(reference) : 0;
    request.sort_order = static_cast<SortOrder>(random.below(3));
    request.sort_target = static_cast<SortTarget>(random.below(5));
    request.keys_only = random.one_in(4);
    request.count_only = random.one_in(6);
    for (std::int64_t* bound : {&request.min_mod_revision, &request.max_mod_revision,
                                &request.min_create_revision, &request.max_create_revision}) {
      *bound = random.one_in(6) ? revision(reference) : 0;
    }
    return request;
  }
  Compare compare(const ReferenceStore& reference) {
    Compare compare;
    compare.key = key();
    compare.range_end = random.one_in(4) ? range_end() : std::string_view{};
    compare.result = static_cast<CompareResult>(random.below(4));
    compare.target = static_cast<CompareTarget>(random.below(5));
    compare.number =
        random.one_in(2) ? static_cast<std::int64_t>(random.below(3)) : revision(reference);
    compare.value = value();
    return compare;
  }
  TxnRequest txn(const ReferenceStore& reference, int depth) {
    TxnRequest request;
    for (std::uint64_t left = random.below(3); left > 0; --left) {
      request.compare.push_back(compare(reference));
    }
    for (auto* branch : {&request.success, &request.failure}) {
      for (std::uint64_t left = random.below(4); left > 0; --left) {
        branch->push_back(operation(reference, depth));
      }
    }
    return request;
  }
  RequestOp operation(const ReferenceStore& reference, int depth) {
    switch (random.below(depth > 0 ? 5 : 4)) {
      case 0:
        return {range(reference)};
      case 1:
        return {erase()};
      case 4:
        return {txn(reference, depth - 1)};
      default:
        return {put()};
    }
  }
  StoreCommand command(const ReferenceStore& reference) {
    switch (random.below(16)) {
      case 0:
        return {{}, CompactRequest{revision(reference)}};
      case 1:
        return {{}, LeaseGrantRequest{lease() + 1, 60}};
      case 2:
        return {{}, LeaseRevokeRequest{lease()}};
      case 3:
      case 4:
        return {{}, erase()};
      case 5:
      case 6:
      case 7:
      case 8:
        return {{}, txn(reference, 2)};
      default:
        return {{}, put()};
    }
  }

 private:
  std::string_view keep(std::string text) { return kept_.emplace_back(std::move(text)); }
  std::deque<std::string> kept_;
};

class DifferentialTest final : public ApplyListener {
 public:
  DifferentialTest(std::uint64_t seed, std::unique_ptr<StorageLocation> location)
      : requests_(seed), location_(std::move(location)) {
    reopen();
  }

  // Counters that show whether a test has covered these operations.
  struct Tally {
    int compactions = 0;
    int crashes = 0;
    int replayed = 0;
    int restores = 0;
    int events = 0;
    int omitted_events = 0;
  };
  const Tally& tally() const { return tally_; }

  void step() {
    advance_slow_read();
    switch (requests_.random.below(12)) {
      case 0:
        clean();
        return;
      case 1:
        flush();
        return;
      case 2:
        if (requests_.random.one_in(3)) {
          crash();
        } else {
          compare_history();
        }
        return;
      case 3:
        if (requests_.random.one_in(4)) {
          snapshot();
        } else {
          compare_history();
        }
        return;
      case 4:
      case 5:
      case 6:
        compare_range();
        return;
      default:
        apply();
        return;
    }
  }

  // Executes the whole log in a new store, which never removes obsolete changes. Then both stores
  // must have the same hashes and the same logical size.
  void compare_with_replay() {
    const auto other = location_->other();
    Store replay{other->engine()};
    ASSERT_TRUE(replay.open().has_value());
    std::vector<std::string_view> commands{log_.begin(), log_.end()};
    std::vector<StoreOutcome> outcomes;
    ASSERT_TRUE(replay.execute_batch(commands, std::to_string(log_.size()), outcomes).has_value());
    const auto ours = store_->view();
    const auto theirs = replay.view();
    EXPECT_EQ(hash_all(ours.value()).value(), hash_all(theirs.value()).value());
    for (std::int64_t at = std::max<std::int64_t>(reference_.compacted, 1);
         at <= reference_.revision; ++at) {
      EXPECT_EQ(hash_at(ours.value(), at).value(), hash_at(theirs.value(), at).value()) << at;
    }
    EXPECT_EQ(replay.hash(), store_->hash());
    EXPECT_EQ(replay.keys().bytes(), store_->keys().bytes());
    EXPECT_EQ(replay.keys().index_growth(), store_->keys().index_growth());
    EXPECT_EQ(replay.keys().live_keys(), store_->keys().live_keys());
    slow_read_ = {};  // an open reader would stop the cleaner
    EXPECT_EQ(changes_after_cleaning(replay), changes_after_cleaning(*store_));
    EXPECT_EQ(replay.keys().index().size(), store_->keys().index().size());
    std::size_t memory = 0;
    constexpr std::string_view kZero{"\0", 1};
    store_->keys().index().scan({kZero, kZero}, [&](const IndexedKey& key) {
      memory += key.memory();
      return true;
    });
    EXPECT_EQ(store_->keys().index().memory(), memory);
  }

  void applied(AppliedBatch& applied) override {
    if (applied.replaced) {
      reported_.clear();
      for (const ReferenceStore::RecordedChange& each : reference_.all) {
        reported_.push_back(reference_.event_of(each));
      }
    }
    for (ChangeEvent& event : applied.events) {
      ++tally_.events;
      add_omitted(applied, event.revision);
      reported_.push_back(std::move(event));
    }
    add_omitted(applied, {applied.revision + 1, 0});
  }

 private:
  // Adds the changes before `next` that have no event. The batch must have announced them.
  void add_omitted(const AppliedBatch& applied, Revision next) {
    while (reported_.size() < reference_.all.size() &&
           reference_.all[reported_.size()].revision < next) {
      const ChangeEvent event = reference_.event_of(reference_.all[reported_.size()]);
      ASSERT_TRUE(applied.omitted_deletions && event.kind == EventKind::kDelete);
      EXPECT_GE(event.kv.key.text(), applied.omitted_deletions->first.text());
      EXPECT_LE(event.kv.key.text(), applied.omitted_deletions->last.text());
      ++tally_.events;
      ++tally_.omitted_events;
      reported_.push_back(event);
    }
  }

  // Runs the cleaner to its end, and returns the keys of the remaining records of changes.
  static std::vector<std::string> changes_after_cleaning(Store& store) {
    while (store.clean(100).value()) {
    }
    std::vector<std::string> keys;
    const auto scanned = store.engine().scan(change_key({}), page_key({}),
                                             [&](std::string_view key, std::string_view) {
                                               keys.emplace_back(key);
                                               return true;
                                             });
    EXPECT_TRUE(scanned.has_value());
    return keys;
  }

  void apply() {
    std::vector<std::string> encoded;
    std::vector<StoreOutcome> expected;
    for (std::uint64_t left = 1 + requests_.random.below(4); left > 0; --left) {
      const StoreCommand command = requests_.command(reference_);
      encoded.push_back(encode(command));
      expected.push_back(reference_.apply(command));
      tally_.compactions +=
          std::holds_alternative<CompactRequest>(command.request) && expected.back().ok() ? 1 : 0;
    }
    for (std::size_t i = 0; i < encoded.size(); ++i) {
      log_.push_back(encoded[i]);
      answers_.push_back(std::move(expected[i]));
    }
    catch_up(log_.size() - encoded.size());
    EXPECT_EQ(store_->keys().bytes(), reference_.bytes());
    compare_events();
  }

  // Executes the log from position `from` on. The outcomes must be the same as the first time.
  void catch_up(std::size_t from) {
    std::vector<std::string_view> commands{log_.begin() + static_cast<std::ptrdiff_t>(from),
                                           log_.end()};
    std::vector<StoreOutcome> outcomes;
    ASSERT_TRUE(store_->execute_batch(commands, std::to_string(log_.size()), outcomes).has_value());
    ASSERT_EQ(outcomes.size(), commands.size());
    for (std::size_t i = 0; i < outcomes.size(); ++i) {
      ASSERT_TRUE(outcomes[i] == answers_[from + i])
          << "command " << from + i << ", refusal " << static_cast<int>(outcomes[i].refusal);
    }
    ASSERT_EQ(store_->keys().revision(), reference_.revision);
    ASSERT_EQ(store_->keys().compacted(), reference_.compacted);
  }

  // The store must have reported every change once and in order.
  void compare_events() {
    ASSERT_EQ(reported_.size(), reference_.all.size());
    for (std::size_t i = 0; i < reported_.size(); ++i) {
      ASSERT_EQ(reported_[i], reference_.event_of(reference_.all[i])) << i;
    }
  }

  void compare_range() {
    const RangeRequest request = requests_.range(reference_);
    const auto outcome = store_->range({}, request);
    ASSERT_TRUE(outcome.has_value());
    ASSERT_TRUE(outcome.value() == reference_.range(request));
  }

  // Does one small step of a read that lasts while the store applies, compacts and cleans.
  void advance_slow_read() {
    if (!slow_read_.view) {
      const RangeRequest request = requests_.range(reference_);
      slow_read_ = *store_->range({}, request, kNoBudget);
      slow_read_expected_ = reference_.range(request);
      return;
    }
    auto& response = std::get<RangeResponse>(slow_read_.response);
    RangeReader& reader = *response.unread;
    if (!reader.has_found_all()) {
      reader.find(1);
    } else if (reader.unread_pairs() > 0) {
      const auto pairs = reader.read(*slow_read_.view, 1);
      ASSERT_TRUE(pairs.has_value());
      response.kvs.insert(response.kvs.end(), pairs->begin(), pairs->end());
    } else {
      response.more = reader.more();
      response.count = reader.count();
      response.unread = nullptr;
      slow_read_.view = nullptr;
      ASSERT_TRUE(slow_read_ == slow_read_expected_);
    }
  }

  void compare_history() {
    HistoryRequest request;
    request.key = requests_.key();
    request.range_end = requests_.range_end();
    request.from = {requests_.revision(reference_), 0};
    request.no_put = requests_.random.one_in(5);
    request.no_delete = requests_.random.one_in(5);
    request.prev_kv = requests_.random.one_in(2);
    request.max_bytes = requests_.random.below(100);
    request.max_changes = 1 + requests_.random.below(20);
    request.previous = {1 + requests_.random.below(8000), 1 + requests_.random.below(3)};
    const auto snapshot = store_->view();
    const std::vector<ChangeEvent> expected = reference_.events(request);
    std::vector<ChangeEvent> reported;
    for (bool done = false; !done;) {
      const auto chunk = read_history(snapshot.value(), request);
      ASSERT_TRUE(chunk.has_value());
      ASSERT_EQ(chunk.value().compacted, request.from.main < reference_.compacted);
      if (chunk.value().compacted) {
        return;
      }
      const auto visited = visit_events(*snapshot, request, *chunk, [&](const ChangeEvent& event) {
        reported.push_back(event);
        return true;
      });
      ASSERT_TRUE(visited.has_value());
      ASSERT_EQ(chunk.value().next.sub, 0U);
      request.from = chunk.value().next;
      done = chunk.value().done;
    }
    ASSERT_EQ(reported, expected);
  }

  void clean() {
    const auto more = store_->clean(requests_.random.below(8));
    ASSERT_TRUE(more.has_value());
  }

  void flush() { ASSERT_TRUE(store_->flush().has_value()); }

  void crash() {
    const auto left = store_->persisted();
    ASSERT_TRUE(left.has_value());
    const std::string position = reopen();
    ++tally_.crashes;
    ASSERT_EQ(position, left.value());
    resume(position);
  }

  // Executes the commands after `position`, which the store has lost.
  void resume(const std::string& position) {
    const std::size_t from = position.empty() ? 0 : std::stoull(position);
    tally_.replayed += static_cast<int>(log_.size() - from);
    reported_.clear();
    for (const ReferenceStore::RecordedChange& each : reference_.all) {
      if (each.revision.main <= store_->keys().revision()) {
        reported_.push_back(reference_.event_of(each));
      }
    }
    catch_up(from);
    compare_events();
  }

  // Restores a snapshot in another store, and continues with that store.
  void snapshot() {
    const std::string folder = location_->folder();
    const auto finish = store_->snapshot(folder);
    ASSERT_TRUE(finish.has_value()) << finish.error().message;
    const std::string position = std::to_string(log_.size());
    apply();  // the snapshot must not contain these commands
    ASSERT_TRUE(finish.value()().has_value());
    auto other = location_->other();
    slow_read_ = {};
    store_.reset();
    location_ = std::move(other);
    store_ = std::make_unique<Store>(location_->engine(), this, kCommandVersion, kTinySlices);
    ASSERT_TRUE(store_->open().has_value());
    ASSERT_TRUE(store_->restore(folder, position).has_value());
    ASSERT_EQ(store_->persisted().value(), position);
    ++tally_.restores;
    resume(position);
  }

  std::string reopen() {
    slow_read_ = {};
    store_.reset();
    store_ = std::make_unique<Store>(location_->engine(), this, kCommandVersion, kTinySlices);
    const auto position = store_->open();
    EXPECT_TRUE(position.has_value()) << (position.has_value() ? "" : position.error().message);
    return position.has_value() ? position.value() : std::string{};
  }

  Requests requests_;
  std::unique_ptr<StorageLocation> location_;
  std::unique_ptr<Store> store_;
  StoreOutcome slow_read_;
  StoreOutcome slow_read_expected_;
  ReferenceStore reference_;
  std::deque<std::string> log_;
  std::deque<StoreOutcome> answers_;
  std::vector<ChangeEvent> reported_;
  Tally tally_;
};

}  // namespace quorate::kv
