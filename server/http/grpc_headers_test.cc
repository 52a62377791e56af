#include "server/http/grpc_headers.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <chrono>

namespace quorate::http {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

TEST(GrpcTimeout, EveryUnitIsSupported) {
  EXPECT_EQ(parse_grpc_timeout("2H"), Duration{hours{2}});
  EXPECT_EQ(parse_grpc_timeout("3M"), Duration{minutes{3}});
  EXPECT_EQ(parse_grpc_timeout("5S"), Duration{seconds{5}});
  EXPECT_EQ(parse_grpc_timeout("4999m"), Duration{milliseconds{4999}});
  EXPECT_EQ(parse_grpc_timeout("7u"), Duration{7});
  EXPECT_EQ(parse_grpc_timeout("99999999n"), Duration{99'999});
  EXPECT_EQ(parse_grpc_timeout("99999999H"), Duration{hours{24 * 365}});
}

TEST(GrpcTimeout, AnInvalidTextIsRefused) {
  for (const auto* text : {"", "5", "S", "-1S", "+1S", "1.5S", "123456789m", "5 S", "5s", "0x1m"}) {
    EXPECT_EQ(parse_grpc_timeout(text), std::nullopt) << text;
  }
}

TEST(GrpcTimeout, TheGatewayAcceptsLongNumbersAndZeroForNoTimeout) {
  EXPECT_EQ(parse_grpc_timeout("0S"), Duration{0});
  EXPECT_EQ(parse_gateway_timeout("0S"), Duration{hours{24 * 365}});
  EXPECT_EQ(parse_gateway_timeout("000000005S"), Duration{seconds{5}});
  EXPECT_EQ(parse_gateway_timeout("1n"), Duration{0});
  for (const auto* text : {"", "5", "S", "-1S", "1.5S", "5x", "99999999999999999999S"}) {
    EXPECT_EQ(parse_gateway_timeout(text), std::nullopt) << text;
  }
}

TEST(GrpcTimeout, ParsingAFormattedTimeoutLosesLessThanOnePartInTenThousand) {
  EXPECT_TRUE(rc::check([] {
    const std::int64_t micros = *rc::gen::inRange<std::int64_t>(0, 100'000'000'000'000);
    const auto read = parse_grpc_timeout(format_grpc_timeout(Duration{micros}));
    RC_ASSERT(read.has_value());
    const std::int64_t expected = std::min<std::int64_t>(micros, Duration{hours{24 * 365}}.count());
    RC_ASSERT(read->count() <= expected);
    RC_ASSERT(expected - read->count() <= expected / 10'000 + 1);
  }));
}

TEST(GrpcMessage, KeepsPrintableTextAndEncodesTheRest) {
  EXPECT_EQ(percent_encode("etcdserver: key is not provided"), "etcdserver: key is not provided");
  EXPECT_EQ(percent_encode("100%\n\xc3\xa9"), "100%25%0A%C3%A9");
  EXPECT_EQ(percent_decode("100%25%0a%C3%A9"), "100%\n\xc3\xa9");
  EXPECT_EQ(percent_decode("50% of %zz %4"), "50% of %zz %4");
}

TEST(GrpcMessage, DecodingReversesEncoding) {
  EXPECT_TRUE(rc::check([](const std::string& text) {
    const std::string encoded = percent_encode(text);
    RC_ASSERT(percent_decode(encoded) == text);
    for (const char c : encoded) {
      RC_ASSERT(c >= ' ' && c <= '~');
    }
  }));
}

TEST(GrpcMetadata, TokenHasPriorityOverAuthorization) {
  EXPECT_EQ(metadata_of({{"authorization", "a"}, {"token", "t"}}).token, "t");
  EXPECT_EQ(metadata_of({{"authorization", "a"}}).token, "a");
  EXPECT_TRUE(metadata_of({{"hasleader", "true"}}).needs_leader);
  EXPECT_FALSE(metadata_of({{"hasleader-bin", "dHJ1ZQ=="}}).needs_leader);
}

TEST(GrpcMetadata, JsonRequestsUseAPrefix) {
  EXPECT_EQ(metadata_of_json({{"authorization", "a"}, {"grpc-metadata-token", "t"}}).token, "t");
  EXPECT_EQ(metadata_of_json({{"authorization", "a"}, {"token", "t"}}).token, "a");
  EXPECT_TRUE(metadata_of_json({{"grpc-metadata-hasleader", "true"}}).needs_leader);
}

TEST(GrpcTrailers, ContainTheCodeAndTheMessage) {
  const Headers ok = trailers_of({});
  EXPECT_EQ(ok.size(), 1U);
  EXPECT_EQ(ok.get("grpc-status"), "0");
  const Headers long_one = trailers_of({rpc::Code::kUnimplemented, std::string(60'000, '%')});
  EXPECT_EQ(long_one.find("grpc-message")->size(), 3 * 4096U);
  const Headers lost = trailers_of({rpc::Code::kUnavailable, "no\nleader"});
  EXPECT_EQ(lost.get("grpc-status"), "14");
  EXPECT_EQ(lost.get("grpc-message"), "no%0Aleader");
}

TEST(GrpcHeaders, ATokenMayFollowTheWordBearer) {
  EXPECT_EQ(metadata_of(Headers{{"authorization", "Bearer a.b"}}).token, "a.b");
  EXPECT_EQ(metadata_of_json(Headers{{"authorization", "Bearer a.b"}}).token, "a.b");
}

}  // namespace
}  // namespace quorate::http
