#include "wire/whole_state.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <string>
#include <string_view>

#include "wire/random_messages_test.h"
#include "wire/schema.h"
#include "wire/worked_example_test.h"
#include "wire/writer.h"

namespace quorate::wire {
namespace {

Bytes bytes_of(const PersistentState& state) {
  std::string out;
  encode(state, out);
  return Bytes::copy_of(out);
}

PersistentState example_state() {
  const Configuration three{{NodeId{1}, NodeId{2}, NodeId{3}}, {}, {}, {}};
  return {{Term{4}, NodeId{1}},
          {{}, three, {}},
          {},
          {{Term{4}, Index{1}, EntryKind::kEmpty, {}},
           {Term{4}, Index{2}, EntryKind::kCommand, Bytes::copy_of("hi")}}};
}

// Appends a valid checksum, so that the decoder reads the fields. Returns the decoder's error.
std::string error_of_state(std::string body) {
  Writer{body}.checksum64(0);
  const Result<PersistentState> result = decode_state(Bytes::copy_of(body));
  return result ? "none" : result.error().message;
}

TEST(PersistentState, TheWorkedExampleIsWhatTheDocumentSays) {
  const Bytes written = testing::worked_example("docs/reference/formats/state.md");
  EXPECT_EQ(bytes_of(example_state()), written);
  const Result<PersistentState> decoded = decode_state(written);
  ASSERT_TRUE(decoded.has_value()) << decoded.error().message;
  EXPECT_EQ(decoded.value(), example_state());
}

RC_GTEST_PROP(PersistentState, IsDecodedAsItWasEncoded, ()) {
  const PersistentState state = *testing::states();
  const Result<PersistentState> decoded = decode_state(bytes_of(state));
  RC_ASSERT(decoded.has_value());
  RC_ASSERT(decoded.value() == state);
}

TEST(PersistentState, IsAppendedToTheText) {
  std::string out = "before";
  encode(example_state(), out);
  EXPECT_EQ(out, "before" + std::string{bytes_of(example_state()).text()});
}

TEST(PersistentState, PayloadsShareTheMemoryOfTheState) {
  const Bytes bytes = bytes_of(example_state());
  const Result<PersistentState> decoded = decode_state(bytes);
  ASSERT_TRUE(decoded.has_value());
  const auto payload = decoded.value().entries[1].payload.span();
  EXPECT_GE(payload.data(), bytes.span().data());
  EXPECT_LT(payload.data(), bytes.span().data() + bytes.size());
}

TEST(PersistentState, EveryTruncationIsAnError) {
  const Bytes bytes = bytes_of(example_state());
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    const Result<PersistentState> cut = decode_state(bytes.part(0, size));
    ASSERT_FALSE(cut.has_value()) << size;
    EXPECT_EQ(cut.error().code, ErrorCode::kCorrupt);
  }
}

TEST(PersistentState, EveryCorruptionOfOneByteIsAnError) {
  std::string bytes{bytes_of(example_state()).text()};
  for (char& byte : bytes) {
    const char before = byte;
    for (int change = 1; change < 256; ++change) {
      byte = static_cast<char>(before ^ change);
      EXPECT_FALSE(decode_state(Bytes::copy_of(bytes)).has_value());
    }
    byte = before;
  }
}

// A valid checksum does not make the fields trustworthy.
TEST(PersistentState, EveryTruncationWithAValidChecksumIsAnError) {
  const Bytes bytes = bytes_of(example_state());
  for (std::size_t size = 1; size + 8 < bytes.size(); ++size) {
    EXPECT_NE(error_of_state(std::string{bytes.part(0, size).text()}), "none") << size;
  }
}

RC_GTEST_PROP(PersistentState, AnyBytesWithAValidChecksumAreAStateOrAnError,
              (const std::string& noise)) {
  RC_ASSERT(!error_of_state("\x01" + noise).empty());
}

TEST(PersistentState, ErrorsNameTheFieldAndTheReason) {
  const std::string head{"\x01\x04\x01\x00\x00\x00\x00\x00\x05", 9};  // base: index 0, term 5
  EXPECT_EQ(error_of_state("\x02"), "state: version 2; this build reads 1");
  EXPECT_EQ(error_of_state("\x01\x04"), "state.hard_state.vote: truncated");
  EXPECT_EQ(error_of_state(head), "state.entries: truncated");
  EXPECT_EQ(error_of_state(head + "\x09\x02"),
            "state.entries: 9 elements expected, but only 1 bytes left");
  EXPECT_EQ(error_of_state(head + std::string{"\0more", 5}),
            "state: 4 unexpected bytes at the end");
}

}  // namespace
}  // namespace quorate::wire
