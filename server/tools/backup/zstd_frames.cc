#include "server/tools/backup/zstd_frames.h"

#include <algorithm>
#include <span>

#include <fmt/format.h>

namespace quorate::backup {

FrameCompressor::FrameCompressor() : context_(ZSTD_createCCtx(), ZSTD_freeCCtx) {
  QUORATE_ASSERT(context_ != nullptr);
  ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_checksumFlag, 1);
  ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_compressionLevel, 1);
}

std::string_view FrameCompressor::compress(std::string_view content) {
  frame_.resize(std::max(frame_.size(), ZSTD_compressBound(content.size())));
  const std::size_t size =
      ZSTD_compress2(context_.get(), frame_.data(), frame_.size(), content.data(), content.size());
  QUORATE_ASSERT(ZSTD_isError(size) == 0);
  return {frame_.data(), size};
}

FrameReader::FrameReader(env::File& file, std::uint64_t bytes)
    : file_(file),
      bytes_(bytes),
      context_(ZSTD_createDCtx(), ZSTD_freeDCtx),
      output_buffer_(ZSTD_DStreamOutSize(), '\0') {
  QUORATE_ASSERT(context_ != nullptr);
}

Result<bool> FrameReader::next(std::string& content) {
  content.clear();
  if (offset() == bytes_) {
    return false;
  }
  for (;;) {
    QUORATE_RETURN_IF_ERROR(refill());
    const bool has_input = input_.pos < input_.size;
    ZSTD_outBuffer output{output_buffer_.data(), output_buffer_.size(), 0};
    const std::size_t missing = ZSTD_decompressStream(context_.get(), &output, &input_);
    if (ZSTD_isError(missing) != 0) {
      return corrupt(fmt::format("zstd reports \"{}\"", ZSTD_getErrorName(missing)));
    }
    if (content.size() + output.pos > kMaxContentBytes) {
      return corrupt("a frame is too large");
    }
    content.append(output_buffer_.data(), output.pos);
    if (missing == 0) {
      return true;
    }
    if (!has_input && output.pos == 0) {
      is_cut_short_ = true;
      return corrupt("it is cut short");
    }
  }
}

Result<void> FrameReader::refill() {
  constexpr std::uint64_t kReadBytes = std::uint64_t{1} << 20U;
  if (input_.pos < input_.size) {
    return {};
  }
  read_buffer_.resize(std::min(kReadBytes, bytes_ - read_bytes_));
  const auto count = file_.read(read_bytes_, std::as_writable_bytes(std::span{read_buffer_}));
  QUORATE_RETURN_IF_ERROR(count);
  read_bytes_ += *count;
  input_ = {read_buffer_.data(), *count, 0};
  return {};
}

}  // namespace quorate::backup
