#include "server/store/backup_archive.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/little_endian.h"
#include "server/store/record_format.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::kv {
namespace {

constexpr std::string_view kMagic = "quorate archive\n";
constexpr std::uint64_t kArchiveFormat = 1;
constexpr char kHeadBlock = 'h';
constexpr char kPairsBlock = 'p';
constexpr char kEndBlock = 'e';
constexpr std::size_t kFrame = 1 + 4 + 8;
constexpr std::size_t kBlockBytes = std::size_t{64} << 10U;
constexpr std::uint64_t kMultiple = 512;
// The maximum size of a block in bytes. A larger number in the size field is a sign of damage.
constexpr std::uint64_t kMaxBlock = std::uint64_t{1} << 30U;

std::uint64_t checksum_of(char kind, std::string_view body) {
  return XXH3_64bits_withSeed(body.data(), body.size(), static_cast<unsigned char>(kind));
}

void put_block(std::string& out, char kind, std::string_view body) {
  out.push_back(kind);
  append_little_endian(out, body.size(), 4);
  append_little_endian(out, checksum_of(kind, body), 8);
  out.append(body);
}

std::string head_body(const ArchiveHead& head) {
  std::string body;
  wire::append(body, kArchiveFormat, head.revision, head.compacted, head.version);
  return body;
}

std::string end_body(std::uint64_t pairs) {
  std::string body;
  wire::append(body, pairs);
  return body;
}

std::uint64_t filled_up(std::uint64_t size) {
  return (size + kMultiple - 1) / kMultiple * kMultiple;
}

}  // namespace

// ---- Writing

ArchiveWriter::ArchiveWriter(StoreView view, std::string version)
    : view_(std::move(view)), head_{view_.revision, view_.compacted, std::move(version)} {}

Result<void> ArchiveWriter::collect(std::string& body, std::size_t& pairs) {
  pairs = 0;
  body.clear();
  const std::string behind_all(1, '\x7f');
  return view_.engine->scan(from_, behind_all, [&](std::string_view key, std::string_view value) {
    if (key != kPositionKey) {
      wire::append(body, key, value);
      ++pairs;
    }
    from_ = key;
    from_.push_back('\0');
    return body.size() < kBlockBytes;
  });
}

Result<std::string> ArchiveWriter::next() {
  std::string out;
  if (part_ == ArchivePart::kHead) {
    out = kMagic;
    put_block(out, kHeadBlock, head_body(head_));
    part_ = ArchivePart::kPairs;
  } else if (part_ == ArchivePart::kPairs) {
    std::string body;
    std::size_t pairs = 0;
    QUORATE_RETURN_IF_ERROR(collect(body, pairs));
    pairs_ += pairs;
    if (pairs > 0) {
      put_block(out, kPairsBlock, body);
    } else {
      put_block(out, kEndBlock, end_body(pairs_));
      out.resize(out.size() + (filled_up(written_ + out.size()) - (written_ + out.size())));
      part_ = ArchivePart::kDone;
    }
  }
  written_ += out.size();
  return out;
}

// ---- Reading

Result<ArchiveReader> ArchiveReader::open(std::uint64_t size, ReadFunction read) {
  ArchiveReader reader{size, std::move(read)};
  const auto magic = reader.take(kMagic.size());
  if (!magic) {
    return magic.error();
  }
  if (magic.value() != kMagic) {
    return invalid("it is not a snapshot of Quorate; create one with `snapshot save`");
  }
  const auto first = reader.block();
  if (!first) {
    return first.error();
  }
  wire::Decoder in{first->body, "header"};
  const std::uint64_t format = in.number();
  if (first->kind == kHeadBlock && !in.failed() && format != kArchiveFormat) {
    return invalid(
        fmt::format("it has format {}, but this program supports only format {}; use the version "
                    "of quorate that created it, or a newer one",
                    format, kArchiveFormat));
  }
  in("revision", reader.head_.revision);
  in("compacted", reader.head_.compacted);
  in("version", reader.head_.version);
  in.expect_end();
  if (first->kind != kHeadBlock || in.failed()) {
    return reader.altered("it does not begin with a header");
  }
  return reader;
}

Result<std::string> ArchiveReader::take(std::size_t bytes) {
  if (at_ + bytes > size_) {
    return corrupt(fmt::format(
        "it is cut short: it ends at byte {}, but more data must follow; create a new snapshot",
        size_));
  }
  auto taken = read_(bytes);
  if (taken && taken->size() < bytes) {
    return corrupt("it became shorter while it was read");
  }
  at_ += bytes;
  return taken;
}

Result<ArchiveReader::ArchiveBlock> ArchiveReader::block() {
  const auto frame = take(kFrame);
  if (!frame) {
    return frame.error();
  }
  const std::string_view text = *frame;
  const std::uint64_t size = read_little_endian(text.substr(1, 4));
  const std::uint64_t checksum = read_little_endian(text.substr(5, 8));
  if (size > kMaxBlock) {
    return altered("a block is too large");
  }
  auto body = take(size);
  if (!body) {
    return body.error();
  }
  if (checksum_of(text[0], *body) != checksum) {
    return altered("the checksum of a block is wrong");
  }
  hash_ = hash_ * 31 + static_cast<std::uint32_t>(checksum ^ (checksum >> 32U));
  return ArchiveBlock{text[0], std::move(*body)};
}

Result<bool> ArchiveReader::next(EngineBatch& batch) {
  batch.clear();
  const auto read = block();
  if (!read) {
    return read.error();
  }
  if (read->kind == kPairsBlock) {
    const auto done = read_pairs(read->body, batch);
    return done ? Result<bool>{true} : done.error();
  }
  if (read->kind != kEndBlock) {
    return altered("a block has an unknown type");
  }
  const auto done = finish(read->body);
  return done ? Result<bool>{false} : done.error();
}

Result<void> ArchiveReader::read_pairs(const std::string& body, EngineBatch& batch) {
  wire::Decoder in{body, "pairs"};
  while (!in.failed() && !in.rest().empty()) {
    std::string key{in.text()};
    const std::string_view value = in.text();
    if (!in.failed() && (key <= last_key_ || key == kPositionKey)) {
      return altered("its keys are not in order");
    }
    last_key_ = key;
    batch.put(std::move(key), Bytes::copy_of(value));
    ++pairs_;
  }
  return in.failed() ? Result<void>{altered("a key-value pair is invalid")} : Result<void>{};
}

Result<void> ArchiveReader::finish(const std::string& body) {
  wire::Decoder in{body, "end"};
  const std::uint64_t counted = in.number();
  in.expect_end();
  if (in.failed() || counted != pairs_) {
    return altered("it does not contain the stated number of key-value pairs");
  }
  if (size_ != filled_up(at_)) {
    return altered("it contains data after its end");
  }
  const auto padding = take(size_ - at_);
  if (!padding) {
    return padding.error();
  }
  const bool zeros = std::ranges::all_of(*padding, [](char c) { return c == '\0'; });
  return zeros ? Result<void>{} : Result<void>{altered("it contains data after its end")};
}

Error ArchiveReader::altered(const std::string& what) const {
  return corrupt(fmt::format("it was altered before byte {}: {}; use another copy", at_, what));
}

void raise_revision(const ArchiveHead& head, std::int64_t bump, EngineBatch& amend) {
  std::string number;
  wire::append(number, head.revision + bump);
  amend.put(std::string{kCompactedKey}, Bytes::copy_of(std::string_view{number}));
}

}  // namespace quorate::kv
