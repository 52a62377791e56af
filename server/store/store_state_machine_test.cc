#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "server/store/command_codec.h"
#include "server/store/memory_engine.h"
#include "server/store/store.h"

namespace quorate::kv {
namespace {

using Files = std::map<std::string, std::string>;

std::unique_ptr<StorageEngine> map_on(Files& files) {
  ImageFiles image;
  image.replace = [&files](const std::string& path, std::string_view bytes) {
    files[path] = bytes;
    return Result<void>{};
  };
  image.read = [&files](const std::string& path) -> Result<std::string> {
    const auto at = files.find(path);
    return at != files.end() ? Result<std::string>{at->second}
                             : Error{ErrorCode::kNotFound, path + ": no such file"};
  };
  return std::make_unique<MemoryEngine>(std::move(image), "image");
}

// A state machine on these files. Collects the revision of each outcome.
struct Machine {
  explicit Machine(Files& files) : machine(map_on(files), nullptr) {
    opened_at = machine.open().value();
  }
  void apply(const std::vector<Request>& requests, std::string_view position) {
    std::deque<std::string> commands;  // the memory of the payloads in `batch`
    std::vector<Command> batch;
    for (const Request& request : requests) {
      commands.push_back(encode(StoreCommand{{}, request}));
      batch.push_back({Index{3 * commands.size()}, Term{1}, commands.back()});
    }
    std::vector<Result<std::string>> results;
    EXPECT_TRUE(machine.apply(batch, position, results).has_value());
    EXPECT_EQ(results.size(), batch.size());
    for (const Command& command : batch) {
      revisions.push_back(machine.take_outcome(command.index).revision);
    }
  }
  // Writes each key with a command of its own.
  void put(const std::vector<std::string>& keys, std::string_view position) {
    std::vector<Request> requests;
    for (const std::string& key : keys) {
      requests.emplace_back(PutRequest{.key = key, .value = "v"});
    }
    apply(requests, position);
  }

  std::vector<std::int64_t> revisions;
  Store machine;
  std::string opened_at;
};

TEST(StoreStateMachine, EachCommandHasAnOutcomeAndThePositionIsStoredWithThem) {
  Files files;
  {
    Machine first{files};
    EXPECT_EQ(first.opened_at, "");
    first.put({"a", "b"}, "at 2");
    EXPECT_EQ(first.revisions, (std::vector<std::int64_t>{2, 3}));
    EXPECT_EQ(first.machine.persisted().value(), "");
    EXPECT_TRUE(first.machine.flush().has_value());
    EXPECT_EQ(first.machine.persisted().value(), "at 2");
    first.put({"c"}, "at 3");
  }
  Machine again{files};
  EXPECT_EQ(again.opened_at, "at 2");
  EXPECT_EQ(again.machine.keys().revision(), 3);
}

TEST(StoreStateMachine, ASnapshotIsTheStateAsOfTheCall) {
  Files files;
  Files others;
  Machine one{files};
  one.put({"a"}, "at 1");
  const std::uint64_t hash = one.machine.hash();
  const auto finish = one.machine.snapshot("folder");
  one.put({"b"}, "at 2");
  EXPECT_NE(one.machine.hash(), hash);
  ASSERT_TRUE(finish.value()().has_value());
  others["folder/image"] = files["folder/image"];
  Machine other{others};
  EXPECT_TRUE(other.machine.restore("folder", "at 1").has_value());
  EXPECT_EQ(other.machine.hash(), hash);
  EXPECT_EQ(other.machine.persisted().value(), "at 1");
}

TEST(StoreStateMachine, TheDigestCoversKeysValuesLeasesAndTheirRemoval) {
  const PutRequest put{.key = "a", .value = "1"};
  const LeaseGrantRequest grant{.id = 1, .ttl = 5};
  const std::vector<std::vector<Request>> histories{{},
                                                    {put},
                                                    {put, put},
                                                    {PutRequest{.key = "a", .value = "2"}},
                                                    {PutRequest{.key = "b", .value = "1"}},
                                                    {grant},
                                                    {LeaseGrantRequest{.id = 1, .ttl = 6}},
                                                    {grant, LeaseRevokeRequest{1}}};
  std::set<std::uint64_t> digests;
  for (const std::vector<Request>& requests : histories) {
    Files files;
    Machine one{files};
    one.apply(requests, "at");
    digests.insert(one.machine.hash());
  }
  EXPECT_EQ(digests.size(), histories.size());
}

// Combines the position, the changes and the pages of an older and a newer state in all ways.
TEST(StoreStateMachine, AStartRefusesChangesThatDoNotBelongToThePosition) {
  Files files;
  Machine source{files};
  const std::string fills_a_page(std::size_t{1} << 20U, 'x');
  std::vector<StoreView> states;
  for (const char* position : {"older", "newer"}) {
    source.apply({PutRequest{.key = "a", .value = fills_a_page}}, position);
    states.push_back(source.machine.view().value());
  }
  for (unsigned choice = 0; choice < 8; ++choice) {
    const unsigned position = choice % 2;
    const unsigned changes = choice / 2 % 2;
    const unsigned pages = choice / 4;
    EngineBatch batch;
    const auto copy = [&](std::string_view key, std::string_view value) {
      batch.put(std::string{key}, Bytes::copy_of(value));
      return true;
    };
    ASSERT_TRUE(states[position].engine->scan("", "r", copy) &&
                states[changes].engine->scan("r", "s", copy) &&
                states[pages].engine->scan("s", "t", copy));
    Files mixed;
    const auto engine = map_on(mixed);
    ASSERT_TRUE(engine->open() && engine->write(batch) && engine->flush());
    const bool is_usable = changes == position && pages <= changes;  // a start adds missing pages
    EXPECT_EQ(Store{map_on(mixed)}.open().has_value(), is_usable) << choice;
  }
}

TEST(StoreStateMachine, CleaningKeepsPaceWithLargeTransactions) {
  Files files;
  Machine one{files};
  const std::string keys(100, 'k');
  TxnRequest large;
  for (std::size_t size = 1; size <= keys.size(); ++size) {
    large.success.push_back({PutRequest{.key = {keys.data(), size}, .value = "v"}});
  }
  const auto write = [&] {
    for (int i = 0; i < 10; ++i) {
      one.apply({large, large}, "at 1");
    }
  };
  write();
  const std::int64_t compacted = one.machine.keys().revision();
  EXPECT_EQ(compacted, kFirstRevision + 20);
  one.apply({CompactRequest{compacted}}, "at 2");
  write();
  EXPECT_EQ(one.machine.keys().cleaned().main, compacted);
}

TEST(StoreStateMachine, ABatchEndsWhenItsChangesOrResponsesAreLarge) {
  const std::string value(8000, 'v');
  const TxnRequest reading{{}, {{RangeRequest{.key = "k", .range_end = {}}}}, {}};
  const PutRequest copying{.key = "k", .value = {}, .ignore_value = true};
  for (const Request& request : {Request{reading}, Request{copying}}) {
    Files files;
    Machine one{files};
    one.apply({PutRequest{.key = "k", .value = value}}, "at 1");
    const std::string command = encode(StoreCommand{{}, request});
    const std::vector<Command> batch(1000, {Index{2}, Term{1}, command});
    std::vector<Result<std::string>> results;
    const auto executed = one.machine.apply_prefix(
        batch, [](std::size_t count) { return "after " + std::to_string(count); }, results);
    const std::size_t count = executed.value();
    EXPECT_NEAR(static_cast<double>(count), 500, 25) << "4 MiB are 524 such values";
    EXPECT_EQ(results.size(), count);
    EXPECT_TRUE(one.machine.flush().has_value());
    const Machine again{files};
    EXPECT_EQ(again.opened_at, "after " + std::to_string(count));
    EXPECT_EQ(again.machine.keys().revision(),
              std::holds_alternative<PutRequest>(request) ? 2 + count : 2);
  }
}

}  // namespace
}  // namespace quorate::kv
