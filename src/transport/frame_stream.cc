#include "transport/frame_stream.h"

#include <algorithm>
#include <array>
#include <utility>

namespace quorate::net {

void FrameStream::begin(std::unique_ptr<env::Stream> stream) {
  ++begun_;
  reader_ = FrameReader{kMaxGreeting};
  stream_ = std::move(stream);
  stream_->listen(*this);
}

void FrameStream::close() {
  ++begun_;
  stream_.reset();
}

void FrameStream::send_frame(FrameType type, bool skippable, std::string_view body) {
  BytesBuilder whole{kFrameHead + body.size()};
  const std::span<std::byte> frame = whole.extend(whole.room());
  std::ranges::copy(std::as_bytes(std::span{body}), frame.begin() + kFrameHead);
  seal_frame(frame, type, skippable);
  const std::array parts{whole.take()};
  stream_->send(parts);
}

void FrameStream::received(std::string_view bytes) {
  has_received_ = true;
  const std::uint64_t mine = begun_;
  Frame frame;
  while (begun_ == mine) {
    switch (reader_.next(bytes, frame)) {
      case FrameReader::FoundFrame::kFrame:
        owner_.line_received(std::move(frame));
        break;
      case FrameReader::FoundFrame::kNothing:
        owner_.line_consumed();
        return;
      case FrameReader::FoundFrame::kError:
        close();
        owner_.line_corrupt(Error{reader_.error()});
        return;
    }
  }
}

void FrameStream::closed(const Error& why) {
  // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): close() may destroy `why`
  const Error kept{why};
  close();
  owner_.line_lost(kept);
}

}  // namespace quorate::net
