#include "transport/frame.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/little_endian.h"
#include "wire/checksum.h"

namespace quorate::net {
namespace {

// The offsets of the fields in the head. The checksum comes first and covers everything after it.
constexpr std::size_t kSizeAt = 8;
constexpr std::size_t kVersionAt = 12;
constexpr std::size_t kTypeAt = 13;
constexpr std::size_t kFlagsAt = 14;
constexpr std::size_t kFoldAt = 15;
constexpr std::size_t kCovered = kFrameHead - kSizeAt;

// Returns the exclusive or of the seven bytes before the fold byte. A reader checks the fold byte
// before it waits for the body. Otherwise it might wait forever if the size is damaged.
char fold(const char* head) {
  char all = 0;
  for (std::size_t i = kSizeAt; i < kFoldAt; ++i) {
    all = static_cast<char>(all ^ head[i]);
  }
  return all;
}

void put_head(char* head, std::size_t size, FrameType type, bool skippable) {
  QUORATE_ASSERT(size <= 0xffffffffU);
  write_little_endian(size, 4, head + kSizeAt);
  head[kVersionAt] = kFrameVersion;
  head[kTypeAt] = static_cast<char>(type);
  head[kFlagsAt] = skippable ? kSkippable : 0;
  head[kFoldAt] = fold(head);
}

}  // namespace

void seal_frame(std::span<std::byte> frame, FrameType type, bool skippable) {
  QUORATE_ASSERT(frame.size() >= kFrameHead);
  char* const head = reinterpret_cast<char*>(frame.data());
  put_head(head, frame.size() - kFrameHead, type, skippable);
  write_little_endian(wire::checksum_of({head + kSizeAt, frame.size() - kSizeAt}), kSizeAt, head);
}

std::array<char, kFrameHead> frame_head(FrameType type, bool skippable, FrameBody body) {
  std::array<char, kFrameHead> head{};
  put_head(head.data(), body.size(), type, skippable);
  std::vector covered{std::string_view{head.data() + kSizeAt, kCovered}};
  for (const Bytes& part : body.parts()) {
    covered.push_back(part.text());
  }
  write_little_endian(wire::checksum_of(covered), kSizeAt, head.data());
  return head;
}

FrameReader::FoundFrame FrameReader::next(std::string_view& bytes, Frame& frame) {
  if (error_) {
    return FoundFrame::kError;
  }
  return head_size_ == kFrameHead ? go_on(bytes, frame) : begin(bytes, frame);
}

FrameReader::FoundFrame FrameReader::begin(std::string_view& bytes, Frame& frame) {
  // Most frames arrive in one piece and are checked in place.
  if (head_size_ == 0 && bytes.size() >= kFrameHead) {
    if (!check_head(bytes.data())) {
      return FoundFrame::kError;
    }
    if (const std::size_t whole = kFrameHead + body_size_; bytes.size() >= whole) {
      const std::string_view text = bytes.substr(0, whole);
      bytes.remove_prefix(whole);
      return finish(wire::checksum_of(text.substr(kSizeAt)), text.data(),
                    Bytes::copy_of(text.substr(kFrameHead)), frame);
    }
  }
  const std::size_t piece = std::min(bytes.size(), kFrameHead - head_size_);
  bytes.copy(head_.data() + head_size_, piece);
  head_size_ += piece;
  bytes.remove_prefix(piece);
  if (head_size_ < kFrameHead) {
    return FoundFrame::kNothing;
  }
  if (!check_head(head_.data())) {
    return FoundFrame::kError;
  }
  body_ = BytesBuilder{body_size_};
  return go_on(bytes, frame);
}

FrameReader::FoundFrame FrameReader::go_on(std::string_view& bytes, Frame& frame) {
  const std::size_t piece = std::min(bytes.size(), body_.room());
  body_.append(bytes.substr(0, piece));
  bytes.remove_prefix(piece);
  if (body_.room() > 0) {
    return FoundFrame::kNothing;
  }
  head_size_ = 0;
  const std::array covered{std::string_view{head_.data() + kSizeAt, kCovered}, body_.text()};
  return finish(wire::checksum_of(covered), head_.data(), body_.take(), frame);
}

bool FrameReader::check_head(const char* head) {
  body_size_ = read_little_endian({head + kSizeAt, 4});
  if (head[kVersionAt] != kFrameVersion) {
    fail(invalid("frame: version " + std::to_string(static_cast<unsigned char>(head[kVersionAt])) +
                 ", but this build reads " + std::to_string(kFrameVersion) +
                 "; is the peer a Quorate node?"));
  } else if (head[kTypeAt] == 0 || head[kFoldAt] != fold(head)) {
    fail(invalid("frame: invalid header; is the peer a Quorate node?"));
  } else if (body_size_ > max_body_) {
    fail(invalid("frame: a body of " + std::to_string(body_size_) + " bytes; the limit is " +
                 std::to_string(max_body_)));
  }
  return !error_;
}

FrameReader::FoundFrame FrameReader::finish(std::uint64_t checksum, const char* head, Bytes body,
                                            Frame& frame) {
  if (checksum != read_little_endian({head, kSizeAt})) {
    return fail(corrupt("frame: wrong checksum; the data was corrupted in transit"));
  }
  frame.type = FrameType{static_cast<std::uint8_t>(head[kTypeAt])};
  frame.skippable = (static_cast<unsigned char>(head[kFlagsAt]) & kSkippable) != 0;
  frame.body = std::move(body);
  return FoundFrame::kFrame;
}

FrameReader::FoundFrame FrameReader::fail(Error error) {
  error_ = std::move(error);
  body_ = BytesBuilder{};
  return FoundFrame::kError;
}

}  // namespace quorate::net
