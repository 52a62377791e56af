// Helpers for the tests with RocksDB.
#pragma once

#include <stdlib.h>

#include <filesystem>
#include <string>
#include <vector>

#include "base/random.h"
#include "server/store/rocks/rocks_engine.h"
#include "server/store/store_fixture_test.h"

namespace quorate::kv {

inline const RocksOptions kTinyBuffers{.write_buffer_bytes = std::size_t{64} << 10U,
                                       .block_cache_bytes = std::size_t{1} << 20U};

// Flushes after every second slice of a deletion, as a full write buffer does in a huge one.
class SliceFlushingEngine final : public RocksEngine {
 public:
  using RocksEngine::RocksEngine;

  static inline int unfinished_deletions = 0;  // that open() has found

  Result<void> open() override {
    QUORATE_RETURN_IF_ERROR(RocksEngine::open());
    unfinished_deletions += get(kSlicesKey).value().has_value() ? 1 : 0;
    return {};
  }
  Result<void> write(const EngineBatch& batch) override {
    QUORATE_RETURN_IF_ERROR(RocksEngine::write(batch));
    return is_slice(batch) && slices_++ % 2 == 0 ? flush() : Result<void>{};
  }

 private:
  int slices_ = 0;
};

// A temporary folder. The destructor deletes it.
class TestFolder {
 public:
  TestFolder() {
    std::string name = (std::filesystem::temp_directory_path() / "quorate-rocks-XXXXXX").string();
    path_ = mkdtemp(name.data());
  }
  TestFolder(const TestFolder&) = delete;
  TestFolder& operator=(const TestFolder&) = delete;
  ~TestFolder() { std::filesystem::remove_all(path_); }
  [[nodiscard]] std::string operator/(const std::string& name) const { return path_ + "/" + name; }

 private:
  std::string path_;
};

inline std::string incompressible(std::size_t size) {
  Random random{1};
  std::string bytes(size, '\0');
  for (char& byte : bytes) {
    byte = static_cast<char>(random.below(256));
  }
  return bytes;
}

inline std::vector<std::string> names_in(const std::string& folder) {
  std::vector<std::string> names;
  for (const auto& entry : std::filesystem::directory_iterator{folder}) {
    names.push_back(entry.path().filename().string());
  }
  return names;
}

// Returns the number in an environment variable.
inline std::uint64_t number_from(const char* name, std::uint64_t otherwise) {
  const char* text = ::getenv(name);
  return text != nullptr ? std::stoull(text) : otherwise;
}

inline std::size_t number_of(const std::string& position) {
  return position.empty() ? 0 : std::stoull(position);
}

}  // namespace quorate::kv
