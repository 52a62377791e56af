#include "machine/session_codec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <limits>
#include <vector>

#include "quorate/session.h"

namespace quorate::session {
namespace {

using ::testing::HasSubstr;

constexpr std::uint64_t kMax = std::numeric_limits<std::uint64_t>::max();

TEST(SessionEnvelope, CommandsAreEqualAfterEncodingAndDecoding) {
  const std::vector<SessionCommand> commands{
      OpenSession{1}, OpenSession{kMax}, CloseSession{SessionId{300}},
      RunInSession{SessionId{7}, 1, 0, ""}, RunInSession{SessionId{kMax}, 300, 299, "payload"}};
  for (const SessionCommand& command : commands) {
    const std::string bytes = encode(command);
    const auto back = decode_command(bytes);
    ASSERT_TRUE(back.has_value()) << back.error().message;
    EXPECT_EQ(back.value(), command);
  }
}

TEST(SessionEnvelope, ResultsAreEqualAfterEncodingAndDecoding) {
  const std::vector<SessionResult> results{Ran{""},
                                           Ran{"result"},
                                           PayloadRejected{"reason"},
                                           PayloadRejected{"text", 0},
                                           PayloadRejected{"", -1},
                                           Opened{SessionId{9}},
                                           Closed{},
                                           SessionRefused{SessionRefusal::kNoSession},
                                           SessionRefused{SessionRefusal::kOtherCommand}};
  for (const SessionResult& result : results) {
    const std::string bytes = encode(result);
    const auto back = decode_result(bytes);
    ASSERT_TRUE(back.has_value()) << back.error().message;
    EXPECT_EQ(back.value(), result);
  }
}

TEST(SessionEnvelope, MatchesTheDocumentedFormat) {
  EXPECT_EQ(encode(SessionCommand{RunInSession{SessionId{300}, 2, 1, "hi"}}),
            (std::string{"\x02\xac\x02\x02\x01hi"}));
  EXPECT_EQ(encode(SessionResult{SessionRefused{SessionRefusal::kSettled}}),
            (std::string{"\x04\x02"}));
}

TEST(SessionEnvelope, TheErrorForInvalidBytesNamesTheField) {
  EXPECT_THAT(decode_command("").error().message, HasSubstr("belongs to no session"));
  EXPECT_THAT(decode_command("put x").error().message, HasSubstr("belongs to no session"));
  EXPECT_THAT(decode_command({"\x01\x00", 2}).error().message, HasSubstr("open.lifetime: 0"));
  EXPECT_THAT(decode_command("\x01\x02\x03").error().message, HasSubstr("1 unexpected bytes"));
  EXPECT_THAT(decode_command({"\x02\x05\x00\x01", 4}).error().message,
              HasSubstr("run.sequence: 0"));
  EXPECT_THAT(decode_command("\x02\x05").error().message, HasSubstr("truncated"));
  EXPECT_THAT(decode_command("\x03\x80").error().message, HasSubstr("truncated"));
  EXPECT_FALSE(decode_result("").has_value());
  EXPECT_FALSE(decode_result("\x02\x05\x05").has_value());
  EXPECT_FALSE(decode_result("\x03\x05").has_value());
  EXPECT_FALSE(decode_result("\x04\x09").has_value());
}

TEST(SessionEnvelope, AnyBytesAreDecodedOrRefused) {
  EXPECT_TRUE(rc::check([](const std::string& bytes) {
    if (const auto command = decode_command(bytes)) {
      RC_ASSERT(encode(command.value()) == bytes);
    }
    if (const auto result = decode_result(bytes)) {
      RC_ASSERT(encode(result.value()) == bytes);
    }
  }));
}

RunInSession run_of(const std::string& bytes) {
  return std::get<RunInSession>(decode_command(bytes).value());
}

TEST(SessionClient, NumbersItsCommandsAndConfirmsResults) {
  Session client =
      std::move(Session::from_result(encode(SessionResult{Opened{SessionId{5}}})).value());
  const auto first = client.command("a");
  const auto second = client.command("b");
  EXPECT_EQ(run_of(first.bytes), (RunInSession{SessionId{5}, 1, 0, "a"}));
  EXPECT_EQ(run_of(second.bytes), (RunInSession{SessionId{5}, 2, 0, "b"}));
  const std::string done = encode(SessionResult{Ran{"done"}});
  EXPECT_EQ(client.result(2, done).value(), "done");
  EXPECT_EQ(run_of(client.command("c").bytes).settled, 0U);
  EXPECT_EQ(client.result(1, done).value(), "done");
  EXPECT_EQ(run_of(client.command("d").bytes).settled, 2U);
}

TEST(SessionClient, RefusesAResultOfAnotherType) {
  Session client =
      std::move(Session::from_result(encode(SessionResult{Opened{SessionId{5}}})).value());
  EXPECT_FALSE(client.result(1, encode(SessionResult{Closed{}})).has_value());
  EXPECT_FALSE(client.result(1, "nonsense").has_value());
  EXPECT_FALSE(Session::from_result(encode(SessionResult{Ran{""}})).has_value());
  EXPECT_EQ(Session::from_result(encode(SessionResult{SessionRefused{SessionRefusal::kTooMany}}))
                .error()
                .code,
            ErrorCode::kExhausted);
}

}  // namespace
}  // namespace quorate::session
