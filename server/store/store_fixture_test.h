// StoreFixture: a store in memory with helper functions, for tests.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "server/store/command_codec.h"
#include "server/store/memory_engine.h"
#include "server/store/store.h"
#include "server/store/store_hash.h"

namespace quorate::kv {

// Returns whether the batch is a slice of a deletion, which Store::write_slice() has written.
inline bool is_slice(const EngineBatch& batch) {
  return !batch.empty() && batch.operations().back().key == kSlicesKey &&
         !batch.operations().back().removes;
}

class StoreFixture {
 public:
  explicit StoreFixture(ApplyListener* listener = nullptr, std::uint8_t commands = kCommandVersion)
      : listener_(listener), commands_(commands) {
    open();
  }

  // Opens the store again, without the writes after the last flush. Returns its log position.
  std::string crash() { return open(); }
  Store& store() { return *store_; }
  StorageEngine& engine() { return *engine_; }
  std::map<std::string, std::string>& files() { return *files_; }

  // Executes a command. By default, the caller is not authenticated.
  StoreOutcome apply(Request request, Caller caller = {}) {
    return apply_bytes(encode(StoreCommand{caller, std::move(request)}));
  }
  StoreOutcome apply_bytes(std::string_view bytes) {
    std::vector<StoreOutcome> outcomes;
    const auto applied = store_->execute_batch({&bytes, 1}, "position", outcomes);
    EXPECT_TRUE(applied.has_value()) << (applied.has_value() ? "" : applied.error().message);
    return applied.has_value() && outcomes.size() == 1 ? outcomes.front() : StoreOutcome{};
  }
  StoreOutcome put(std::string_view key, std::string_view value, std::int64_t lease = 0) {
    PutRequest request;
    request.key = key;
    request.value = value;
    request.lease = lease;
    return apply(request);
  }
  StoreOutcome erase(std::string_view key, std::string_view range_end = {}) {
    DeleteRangeRequest request;
    request.key = key;
    request.range_end = range_end;
    return apply(request);
  }
  StoreOutcome range(RangeRequest request, Caller caller = {}) {
    const auto outcome = store_->range(caller, request);
    EXPECT_TRUE(outcome.has_value());
    return outcome.value();
  }
  static RangeRequest all() {
    static constexpr std::string_view kZero{"\0", 1};
    RangeRequest request;
    request.key = kZero;
    request.range_end = kZero;
    return request;
  }
  // Returns `key=value` for each pair of the response, in order.
  std::vector<std::string> pairs(RangeRequest request) {
    const StoreOutcome outcome = range(request);
    std::vector<std::string> found;
    if (const auto* response = std::get_if<RangeResponse>(&outcome.response)) {
      for (const KeyValue& kv : response->kvs) {
        found.push_back(std::string{kv.key.text()} + "=" + std::string{kv.value.text()});
      }
    }
    return found;
  }
  std::uint64_t hash() { return hash_all(store_->view().value()).value(); }
  std::int64_t revision() { return store_->keys().revision(); }

 private:
  std::string open() {
    const auto position = reopen();
    EXPECT_TRUE(position.has_value()) << (position.has_value() ? "" : position.error().message);
    return position.value_or(std::string{});
  }

 public:
  // Like crash(), but returns an error instead of failing the test.
  Result<std::string> reopen() {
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
    store_.reset();
    auto engine = std::make_unique<MemoryEngine>(std::move(files), "image");
    engine_ = engine.get();
    store_ = std::make_unique<Store>(std::move(engine), listener_, commands_);
    return store_->open();
  }

 private:
  ApplyListener* listener_;
  std::uint8_t commands_;
  std::shared_ptr<std::map<std::string, std::string>> files_ =
      std::make_shared<std::map<std::string, std::string>>();
  std::unique_ptr<Store> store_;
  StorageEngine* engine_ = nullptr;  // owned by store_
};

}  // namespace quorate::kv
