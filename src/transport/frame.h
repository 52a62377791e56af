// Frames: the units that a connection between two nodes transmits.
//
//     frame = checksum size version type flags fold body
//
// The head has 16 bytes. The checksum is XXH3 over everything after it: 8 bytes, low byte first.
// The size is that of the body: 4 bytes, low byte first. The version (1), the type, the flags and
// the fold have one byte each. The fold is the exclusive or of the seven bytes before it.
//
// Types 1 to 15 are reserved for the transport. The code that uses the transport defines the
// others. A reader that does not know the type of a frame checks the flag `skippable` (1): if it is
// set, the reader ignores the frame, and otherwise it closes the connection. Other flags are
// reserved for later versions and ignored.
//
// Worked example: a skippable frame of type 17 with the body "hi".
//
//     ec f8 8d 46     checksum
//     9f 08 bc 0a
//     02 00 00 00     2 bytes of body
//     01 11 01 13     version 1, type 17, skippable; the seven bytes folded
//     68 69           "hi"
//
// docs/reference/formats/frame.md explains the format in more detail. A test checks both examples.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "base/result.h"
#include "quorate/raft/bytes.h"
#include "transport/frame_body.h"

namespace quorate::net {

inline constexpr std::uint8_t kFrameVersion = 1;
inline constexpr std::size_t kFrameHead = 16;
inline constexpr std::uint8_t kSkippable = 1;

enum class FrameType : std::uint8_t {
  kHello = 1,
  kWelcome = 2,
  kRefusal = 3,
  kPing = 4,
  kPong = 5,
  // A node that belongs to no cluster sends an enquiry instead of a hello, and receives a report.
  kEnquiry = 6,
  kReport = 7,
  // Sent while a large frame is still arriving. The receiver treats it as a pong.
  kReading = 8,
  // The code that uses the transport defines the frame types from this number on.
  kFirstOfOwner = 16,
};
constexpr bool is_owners(FrameType type) { return type >= FrameType::kFirstOfOwner; }

struct Frame {
  FrameType type{};
  bool skippable = false;
  Bytes body;  // in its own memory block of exactly this size
};

// Writes the head of a frame into its first kFrameHead bytes. Requires: the body follows them.
void seal_frame(std::span<std::byte> frame, FrameType type, bool skippable);
// Returns the head of a frame with this body.
std::array<char, kFrameHead> frame_head(FrameType type, bool skippable, FrameBody body);

// Finds the frames in a stream of bytes. The bytes are untrusted. After the first error, the reader
// only returns this error.
class FrameReader {
 public:
  enum class FoundFrame : std::uint8_t {
    kFrame,    // `frame` was filled
    kNothing,  // all bytes were consumed, and the next frame is incomplete
    kError,    // error() describes the problem
  };

  explicit FrameReader(std::size_t max_body) : max_body_(max_body) {}

  // Finds the next frame and removes its bytes from `bytes`. If the frame is incomplete, removes
  // all bytes, and the next call continues with it.
  FoundFrame next(std::string_view& bytes, Frame& frame);
  [[nodiscard]] const Error& error() const { return *error_; }
  // Sets the maximum size of a body, beginning with the next frame.
  void set_max_body(std::size_t bytes) { max_body_ = bytes; }
  // Returns the memory that is reserved for an incomplete frame, or 0 between two frames.
  [[nodiscard]] std::size_t reserved() const {
    return head_size_ == kFrameHead ? kFrameHead + body_size_ : head_size_;
  }

 private:
  FoundFrame begin(std::string_view& bytes, Frame& frame);
  FoundFrame go_on(std::string_view& bytes, Frame& frame);
  bool check_head(const char* head);
  FoundFrame finish(std::uint64_t checksum, const char* head, Bytes body, Frame& frame);
  FoundFrame fail(Error error);

  std::size_t max_body_;
  std::array<char, kFrameHead> head_{};
  // The number of received bytes of the head. It stays kFrameHead while the body is incomplete.
  std::size_t head_size_ = 0;
  std::size_t body_size_ = 0;
  BytesBuilder body_;  // used only if a body arrives in several pieces
  std::optional<Error> error_;
};

}  // namespace quorate::net
