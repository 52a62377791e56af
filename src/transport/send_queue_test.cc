#include "transport/send_queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace quorate::net {
namespace {

constexpr FrameType kKind = FrameType{17};
constexpr std::size_t kAll = ~std::size_t{0};

Bytes bytes(std::size_t size, char letter) { return Bytes::copy_of(std::string(size, letter)); }

bool add(SendQueue& outbox, const Bytes& body) { return outbox.add(kKind, false, body); }

// Returns the bodies that a FrameReader finds in the output.
std::vector<std::string> taken(SendQueue& outbox, std::size_t max_bytes = kAll) {
  std::vector<Bytes> pieces;
  outbox.take(max_bytes, pieces);
  FrameReader reader{std::size_t{1} << 20U};
  std::vector<std::string> bodies;
  for (const Bytes& piece : pieces) {
    std::string_view text = piece.text();
    Frame frame;
    while (reader.next(text, frame) == FrameReader::FoundFrame::kFrame) {
      bodies.emplace_back(frame.body.text());
    }
  }
  return bodies;
}

TEST(SendQueue, ReturnsFramesInOrder) {
  SendQueue outbox{1000};
  EXPECT_TRUE(add(outbox, Bytes::copy_of("one")));
  EXPECT_TRUE(add(outbox, {}));
  EXPECT_TRUE(add(outbox, Bytes::copy_of("three")));
  EXPECT_THAT(taken(outbox), ::testing::ElementsAre("one", "", "three"));
  EXPECT_TRUE(outbox.empty());
  EXPECT_EQ(outbox.bytes(), 0U);
}

TEST(SendQueue, ABodyCanHaveSeveralParts) {
  SendQueue outbox{30'000};
  const std::vector small{bytes(1, 'a'), bytes(2, 'b')};
  const std::vector large{bytes(1, 'a'), bytes(20'000, 'b'), bytes(1, 'c')};
  outbox.add(kKind, false, large);
  outbox.add(kKind, false, small);
  EXPECT_EQ(outbox.add_dropping_oldest(kKind, false, large), 1U);
  EXPECT_THAT(taken(outbox), ::testing::ElementsAre("abb", "a" + std::string(20'000, 'b') + "c"));
}

TEST(SendQueue, ManySmallFramesLeaveAsOnePiece) {
  SendQueue outbox{1U << 20U};
  for (int i = 0; i < 100; ++i) {
    add(outbox, bytes(150, 'x'));
  }
  std::vector<Bytes> pieces;
  outbox.take(kAll, pieces);
  EXPECT_EQ(pieces.size(), 1U);
}

TEST(SendQueue, LargeBodiesAreShared) {
  SendQueue outbox{1U << 20U};
  const Bytes large = bytes(10'000, 'x');
  add(outbox, large);
  std::vector<Bytes> pieces;
  outbox.take(kAll, pieces);
  ASSERT_EQ(pieces.size(), 2U);
  EXPECT_EQ(pieces[1].span().data(), large.span().data());
  add(outbox, large);
  add(outbox, bytes(5, 'y'));
  EXPECT_THAT(taken(outbox), ::testing::ElementsAre(large.text(), "yyyyy"));
}

TEST(SendQueue, RefusesFramesBeyondItsLimitUnlessItIsEmpty) {
  SendQueue outbox{100};
  EXPECT_TRUE(add(outbox, bytes(500, 'x')));
  EXPECT_FALSE(add(outbox, bytes(1, 'y')));
  EXPECT_EQ(taken(outbox).size(), 1U);
  EXPECT_TRUE(add(outbox, bytes(34, 'x')));
  EXPECT_TRUE(add(outbox, bytes(34, 'y')));
  EXPECT_FALSE(add(outbox, {}));
  EXPECT_EQ(outbox.bytes(), 100U);
}

TEST(SendQueue, AddOverOldestDropsTheOldestFrames) {
  SendQueue outbox{100};
  const Bytes first = bytes(34, 'x');
  const Bytes second = bytes(34, 'y');
  const Bytes third = bytes(30, 'z');
  EXPECT_EQ(outbox.add_dropping_oldest(kKind, false, first), 0U);
  EXPECT_EQ(outbox.add_dropping_oldest(kKind, false, second), 0U);
  EXPECT_EQ(outbox.add_dropping_oldest(kKind, false, third), 1U);
  EXPECT_THAT(taken(outbox), ::testing::ElementsAre(second.text(), third.text()));
}

TEST(SendQueue, TakeReturnsWholeFramesUpToTheRequestedSize) {
  SendQueue outbox{1000};
  for (int i = 0; i < 5; ++i) {
    add(outbox, bytes(84, 'x'));
  }
  EXPECT_EQ(taken(outbox, 150).size(), 2U);
  EXPECT_EQ(outbox.bytes(), 300U);
  outbox.clear();
  EXPECT_TRUE(taken(outbox).empty());
}

}  // namespace
}  // namespace quorate::net
