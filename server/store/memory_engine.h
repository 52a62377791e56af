// MemoryEngine: a storage engine in memory, for simulations and tests.
//
// After a crash, it contains the state of the last flush, like RocksDB. A flush writes the whole
// content into one file, called an image. The owner provides the access to files, which can be on a
// simulated disk.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "server/store/storage_engine.h"

namespace quorate::kv {

// Access to the files of images.
struct ImageFiles {
  // Replaces the content of a file, atomically and durably.
  std::function<Result<void>(const std::string& path, std::string_view bytes)> replace;
  // Returns kNotFound if the file does not exist.
  std::function<Result<std::string>(const std::string& path)> read;
};

class MemoryEngine : public StorageEngine {
 public:
  // `image` is the path of the file that flush() writes.
  MemoryEngine(ImageFiles files, std::string image)
      : files_(std::move(files)), image_(std::move(image)) {}

  Result<void> open() override;
  [[nodiscard]] Result<std::optional<Bytes>> get(std::string_view key) const override;
  [[nodiscard]] Result<void> scan(std::string_view from, std::string_view to,
                                  Visit visit) const override;
  Result<void> write(const EngineBatch& batch) override;
  Result<std::shared_ptr<const EngineReader>> view() override;
  Result<std::optional<Bytes>> persisted(std::string_view key) override;
  Result<void> flush() override;
  Result<std::function<Result<void>()>> checkpoint(const std::string& folder) override;
  Result<void> install(const std::string& folder, const EngineBatch& amend) override;

 private:
  using Content = std::map<std::string, Bytes, std::less<>>;
  class View;

  // Returns the content for writing. Copies it first if a view shares it.
  Content& writable_content();
  static std::string image_of(const Content& content);
  static Result<Content> read_image(std::string_view image);
  static void apply(const EngineBatch& batch, Content& content);

  ImageFiles files_;
  std::string image_;
  std::shared_ptr<Content> now_ = std::make_shared<Content>();
  std::shared_ptr<Content> flushed_ = std::make_shared<Content>();
};

}  // namespace quorate::kv
