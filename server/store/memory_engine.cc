#include "server/store/memory_engine.h"

#include <fmt/format.h>

#include "base/result.h"
#include "wire/checksum.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::kv {
namespace {

constexpr const char* kCheckpointFile = "image";

template <class Content>
Result<std::optional<Bytes>> find_in(const Content& content, std::string_view key) {
  const auto at = content.find(key);
  return at != content.end() ? std::optional{at->second} : std::nullopt;
}

template <class Content>
Result<void> scan_in(const Content& content, std::string_view from, std::string_view to,
                     EngineReader::Visit visit) {
  for (auto at = content.lower_bound(from); at != content.end() && at->first < to; ++at) {
    if (!visit(at->first, at->second.text())) {
      break;
    }
  }
  return {};
}

}  // namespace

class MemoryEngine::View final : public EngineReader {
 public:
  explicit View(std::shared_ptr<const Content> content) : content_(std::move(content)) {}
  [[nodiscard]] Result<std::optional<Bytes>> get(std::string_view key) const override {
    return find_in(*content_, key);
  }
  [[nodiscard]] Result<void> scan(std::string_view from, std::string_view to,
                                  Visit visit) const override {
    return scan_in(*content_, from, to, visit);
  }

 private:
  std::shared_ptr<const Content> content_;
};

Result<void> MemoryEngine::open() {
  const auto image = files_.read(image_);
  if (!image) {
    if (image.error().code == ErrorCode::kNotFound) {
      return {};
    }
    return image.error();
  }
  auto content = read_image(*image);
  if (!content) {
    return corrupt(fmt::format("{}: {}", image_, content.error().message));
  }
  now_ = std::make_shared<Content>(std::move(*content));
  flushed_ = now_;
  return {};
}

Result<std::optional<Bytes>> MemoryEngine::get(std::string_view key) const {
  return find_in(*now_, key);
}

Result<void> MemoryEngine::scan(std::string_view from, std::string_view to, Visit visit) const {
  return scan_in(*now_, from, to, visit);
}

Result<void> MemoryEngine::write(const EngineBatch& batch) {
  apply(batch, writable_content());
  return {};
}

Result<std::shared_ptr<const EngineReader>> MemoryEngine::view() {
  return std::shared_ptr<const EngineReader>{std::make_shared<View>(now_)};
}

Result<std::optional<Bytes>> MemoryEngine::persisted(std::string_view key) {
  return find_in(*flushed_, key);
}

Result<void> MemoryEngine::flush() {
  if (flushed_ == now_) {
    return {};
  }
  auto written = files_.replace(image_, image_of(*now_));
  if (written) {
    flushed_ = now_;
  }
  return written;
}

Result<std::function<Result<void>()>> MemoryEngine::checkpoint(const std::string& folder) {
  QUORATE_RETURN_IF_ERROR(flush());
  return std::function<Result<void>()>{
      [files = files_, content = now_, path = fmt::format("{}/{}", folder, kCheckpointFile)] {
        return files.replace(path, image_of(*content));
      }};
}

Result<void> MemoryEngine::install(const std::string& folder, const EngineBatch& amend) {
  const std::string path = fmt::format("{}/{}", folder, kCheckpointFile);
  const auto image = files_.read(path);
  QUORATE_RETURN_IF_ERROR(image);
  auto content = read_image(*image);
  if (!content) {
    return corrupt(fmt::format("{}: {}", path, content.error().message));
  }
  apply(amend, *content);
  QUORATE_RETURN_IF_ERROR(files_.replace(image_, image_of(*content)));
  now_ = std::make_shared<Content>(std::move(*content));
  flushed_ = now_;
  return {};
}

MemoryEngine::Content& MemoryEngine::writable_content() {
  if (now_.use_count() > 1) {
    now_ = std::make_shared<Content>(*now_);
  }
  return *now_;
}

void MemoryEngine::apply(const EngineBatch& batch, Content& content) {
  for (const EngineBatch::Operation& each : batch.operations()) {
    if (each.removes) {
      content.erase(each.key);
    } else {
      content.insert_or_assign(each.key, each.value);
    }
  }
}

// Encodes the content: a checksum, the number of pairs, and then each key and value.
std::string MemoryEngine::image_of(const Content& content) {
  std::string body;
  wire::append(body, content.size());
  for (const auto& [key, value] : content) {
    wire::append(body, key, value);
  }
  std::string image;
  wire::append(image, wire::checksum_of(body));
  return image + body;
}

Result<MemoryEngine::Content> MemoryEngine::read_image(std::string_view image) {
  wire::Decoder in{image, "image"};
  if (in.number() != wire::checksum_of(in.rest()) || in.failed()) {
    return corrupt("the checksum of the image is wrong");
  }
  Content content;
  for (std::uint64_t left = in.number(); left > 0 && !in.failed(); --left) {
    std::string key{in.text()};
    content.emplace_hint(content.end(), std::move(key), in.bytes());
  }
  in.expect_end();
  if (in.failed()) {
    return corrupt(in.error().message);
  }
  return content;
}

}  // namespace quorate::kv
