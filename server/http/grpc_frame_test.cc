#include "server/http/grpc_frame.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <vector>

namespace quorate::http {
namespace {

std::string framed(std::string_view message) {
  return std::string{grpc_prefix(message.size()).text()}.append(message);
}

// Returns all messages of `bytes`, which the reader receives in pieces of at most `piece` bytes.
std::vector<std::string> read(GrpcReader& reader, std::string_view bytes, std::size_t piece) {
  std::vector<std::string> messages;
  while (!bytes.empty() && !reader.failed()) {
    std::string_view part = bytes.substr(0, piece);
    bytes.remove_prefix(part.size());
    std::string_view message;
    while (reader.next(part, message)) {
      messages.emplace_back(message);
    }
    EXPECT_TRUE(reader.failed() || part.empty());
  }
  return messages;
}

TEST(GrpcReader, ReadsTheSameMessagesForEveryPieceSize) {
  const std::vector<std::string> sent{"", "a", std::string(300, 'x'), "", "tail"};
  std::string bytes;
  for (const std::string& message : sent) {
    bytes += framed(message);
  }
  for (std::size_t piece = 1; piece <= bytes.size(); ++piece) {
    GrpcReader reader{1000};
    EXPECT_EQ(read(reader, bytes, piece), sent) << piece;
    EXPECT_FALSE(reader.is_within());
  }
}

TEST(GrpcReader, AMessageOfTheMaximumSizeIsReadAndALargerOneIsRefused) {
  GrpcReader reader{100};
  EXPECT_EQ(read(reader, framed(std::string(100, 'x')), 7).size(), 1U);
  EXPECT_TRUE(read(reader, framed(std::string(101, 'x')), 7).empty());
  ASSERT_TRUE(reader.failed());
  EXPECT_EQ(reader.failed()->code, rpc::Code::kResourceExhausted);
  EXPECT_EQ(reader.failed()->message, "the message of 101 bytes is larger than the limit of 100");
}

TEST(GrpcReader, ACompressedMessageIsRefused) {
  for (const std::size_t piece : {std::size_t{1}, std::size_t{6}}) {
    GrpcReader reader{100};
    std::string bytes = framed("a");
    bytes[0] = 1;
    EXPECT_TRUE(read(reader, bytes, piece).empty());
    ASSERT_TRUE(reader.failed());
    EXPECT_EQ(reader.failed()->code, rpc::Code::kUnimplemented);
  }
}

TEST(GrpcReader, ReportsWhetherTheLastMessageIsIncomplete) {
  GrpcReader reader{100};
  EXPECT_FALSE(reader.is_within());
  read(reader, framed("abc").substr(0, 3), 3);
  EXPECT_TRUE(reader.is_within());
  read(reader, framed("abc").substr(3), 100);
  EXPECT_FALSE(reader.is_within());
}

}  // namespace
}  // namespace quorate::http
