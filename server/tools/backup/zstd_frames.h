// Writes and reads zstd frames with checksums. All files of a backup consist of such frames.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include <zstd.h>

#include "base/result.h"
#include "env/files.h"

namespace quorate::backup {

class FrameCompressor {
 public:
  FrameCompressor();
  // Returns one frame, which is valid until the next call.
  std::string_view compress(std::string_view content);

 private:
  std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context_;
  std::string frame_;
};

// Reads the frames in the first `bytes` of a file.
class FrameReader {
 public:
  // The content of a frame may have this size. The limit protects against hostile files.
  static constexpr std::size_t kMaxContentBytes = std::size_t{256} << 20U;

  FrameReader(env::File& file, std::uint64_t bytes);

  // Replaces `content` with that of the next frame, whose checksum is correct. Returns false at the
  // end. An error with the code kCorrupt does not name the file.
  Result<bool> next(std::string& content);
  // Returns the offset after the last frame.
  [[nodiscard]] std::uint64_t offset() const { return read_bytes_ - (input_.size - input_.pos); }
  // Returns whether next() has failed because the file ends inside a frame.
  [[nodiscard]] bool is_cut_short() const { return is_cut_short_; }

 private:
  Result<void> refill();

  env::File& file_;
  const std::uint64_t bytes_;
  std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context_;
  std::string read_buffer_;
  std::string output_buffer_;
  ZSTD_inBuffer input_{};
  std::uint64_t read_bytes_ = 0;
  bool is_cut_short_ = false;
};

}  // namespace quorate::backup
