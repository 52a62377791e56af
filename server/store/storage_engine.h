// StorageEngine: the interface of storage engines.
//
// There are two engines: MemoryEngine for simulations and tests, and RocksEngine, which uses
// RocksDB. Keys and values are byte strings, and keys are sorted bytewise. The engine does not
// interpret them.
//
// A write is atomic but not durable. After a crash, the engine contains all writes up to some
// moment and none of the later ones. persisted() returns what a value would be after a crash.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include <absl/functional/function_ref.h>
#include "base/result.h"
#include "quorate/raft/bytes.h"

namespace quorate::kv {

// Returns whether the disk has answered with EIO, or the file system with an error of its metadata.
// Unlike a wrong checksum, this can pass. RocksDB keeps only the text of the error number.
inline bool is_disk_error(const Error& error) {
  return std::ranges::any_of(std::array{EIO, EBADMSG, EUCLEAN}, [&error](int number) {
    return error.message.contains(std::generic_category().message(number));
  });
}

// Returns whether the message of a read error is about this file. RocksDB has no other way to say
// which file failed. Only the name counts, because a checkpoint has hard links to the same tables.
inline bool is_about_file(std::string_view message, std::string_view path) {
  return message.contains(path.substr(path.rfind('/')));
}

// Returns whether a read has failed because of the files, and not for a lack of resources.
inline bool is_damage(const Error& error) {
  return error.code == ErrorCode::kCorrupt || is_disk_error(error);
}

// Read access to an engine. Any number of threads may use a view at the same time. Only the owner
// of the engine may read the engine itself.
class EngineReader {
 public:
  // Returns false to end the scan. `key` and `value` are valid during the call.
  using Visit = absl::FunctionRef<bool(std::string_view key, std::string_view value)>;

  EngineReader() = default;
  EngineReader(const EngineReader&) = delete;
  EngineReader& operator=(const EngineReader&) = delete;
  virtual ~EngineReader() = default;

  // Returns nullopt if the key does not exist.
  [[nodiscard]] virtual Result<std::optional<Bytes>> get(std::string_view key) const = 0;
  // Does the same as get() for each key, but lets the disk read several values at a time. The
  // values displace nothing from the engine's cache.
  [[nodiscard]] virtual Result<std::vector<std::optional<Bytes>>> get_many(
      std::span<const std::string> keys) const {
    std::vector<std::optional<Bytes>> values;
    for (const std::string& key : keys) {
      auto value = get(key);
      QUORATE_RETURN_IF_ERROR(value);
      values.push_back(std::move(*value));
    }
    return values;
  }
  // Visits all keys in [from, to) in order.
  [[nodiscard]] virtual Result<void> scan(std::string_view from, std::string_view to,
                                          Visit visit) const = 0;
};

// Puts and removals that take effect together.
class EngineBatch {
 public:
  struct Operation {
    std::string key;
    Bytes value;
    bool removes = false;
  };

  void put(std::string key, Bytes value) {
    operations_.push_back({std::move(key), std::move(value), false});
  }
  void remove(std::string key) { operations_.push_back({std::move(key), {}, true}); }
  void clear() { operations_.clear(); }
  // Moves the operations on some keys into a new batch. Both batches keep their order.
  EngineBatch extract(absl::FunctionRef<bool(std::string_view key)> is_wanted) {
    EngineBatch wanted;
    for (Operation& each : std::exchange(operations_, {})) {
      (is_wanted(each.key) ? wanted : *this).operations_.push_back(std::move(each));
    }
    return wanted;
  }
  [[nodiscard]] bool empty() const { return operations_.empty(); }
  [[nodiscard]] const std::vector<Operation>& operations() const { return operations_; }

 private:
  std::vector<Operation> operations_;
};

class StorageEngine : public EngineReader {
 public:
  // Loads the existing data, if there is any. Requires: this is the first call.
  virtual Result<void> open() = 0;

  // Returns the value if it is in memory, or in the page cache. Returns nullopt instead of waiting
  // for the disk, and also if the key does not exist or cannot be read.
  [[nodiscard]] virtual std::optional<Bytes> get_cached(std::string_view key) const {
    return get(key).value_or(std::nullopt);
  }

  virtual Result<void> write(const EngineBatch& batch) = 0;
  // Returns a view of the current content, which later writes do not change. While the view exists,
  // the engine cannot free the space of removed data.
  virtual Result<std::shared_ptr<const EngineReader>> view() = 0;

  // Returns the value that the key would have after a crash of the machine.
  virtual Result<std::optional<Bytes>> persisted(std::string_view key) = 0;
  // Makes all previous writes durable.
  virtual Result<void> flush() = 0;
  // Does the same in the background, if the engine can.
  virtual Result<void> begin_flush() { return flush(); }

  // Returns the size of the current files, or 0 if it is unknown.
  [[nodiscard]] virtual std::uint64_t file_bytes() const { return 0; }
  // Returns a function that frees the disk space of removed keys. It takes long, so another thread
  // may run it, even after the engine was destroyed. It ends early if `cancelled` becomes true.
  using Shrink = std::function<Result<void>(std::atomic<bool>& cancelled)>;
  virtual Shrink shrink() {
    return [](std::atomic<bool>& /*cancelled*/) { return Result<void>{}; };
  }

  // Copies the current content into `folder`. The call itself is fast. Another thread may run the
  // returned function, which completes the copy and makes this content durable in the engine.
  // Requires: the folder exists and is empty.
  virtual Result<std::function<Result<void>()>> checkpoint(const std::string& folder) = 0;
  // Replaces the content with a checkpoint, and applies `amend` to it. The replacement is atomic
  // and durable. Existing views still show the old content. The caller may delete `folder`
  // afterwards. If installing the checkpoint fails, the old content stays.
  virtual Result<void> install(const std::string& folder, const EngineBatch& amend) = 0;
};

}  // namespace quorate::kv
