// BoltReader: reads a file of bbolt, the database of etcd (bolt_format.h).
//
// The file may be hostile. A scan reads no page twice, and checks each size before it uses it. It
// keeps only the pages between the root and one leaf in memory. Errors name the file.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <absl/functional/function_ref.h>
#include "base/result.h"
#include "env/files.h"

namespace quorate::server {

class BoltReader {
 public:
  // An error ends the scan. `key` and `value` are valid during the call.
  using Visit = absl::FunctionRef<Result<void>(std::string_view key, std::string_view value)>;

  // Reads the meta pages. Ignores all bytes after the last page, such as the SHA-256 of a snapshot.
  static Result<BoltReader> open(env::Files& files, const std::string& path);

  // Visits the pairs of a bucket in the order of their keys. A missing bucket counts as empty.
  Result<void> scan(std::string_view bucket, Visit visit) const;
  // Visits all buckets in the order of their names. Calls `on_bucket` before the pairs of each.
  Result<void> scan_all(absl::FunctionRef<void(std::string_view name)> on_bucket,
                        Visit visit) const;
  // Returns nullopt if the key does not exist. Reads the whole bucket.
  Result<std::optional<std::string>> get(std::string_view bucket, std::string_view key) const;
  Result<bool> has_bucket(std::string_view bucket) const;

  // Returns the size of all pages, including the free ones.
  [[nodiscard]] std::uint64_t bytes() const { return pages_ * page_bytes_; }
  [[nodiscard]] env::File& file() const { return *file_; }
  // Returns an error that names the file, the problem and the remedy.
  [[nodiscard]] Error damaged(std::string_view problem) const;

 private:
  class TreeWalk;
  BoltReader() = default;

  std::string path_;
  std::unique_ptr<env::File> file_;
  std::uint64_t page_bytes_ = 0;
  std::uint64_t pages_ = 0;
  std::uint64_t root_ = 0;
};

}  // namespace quorate::server
