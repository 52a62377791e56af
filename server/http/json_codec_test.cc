#include "server/http/json_codec.h"

#include <gtest/gtest.h>

#include <vector>

#include "server/http/json_gateway.h"
#include "server/proto/cluster.pb.h"
#include "server/proto/kv.pb.h"
#include "server/proto/lease.pb.h"

namespace quorate::http {
namespace {

namespace pb = etcdserverpb;

// Parses the text and prints the message again. Returns `refused` if the text is invalid.
template <class Message>
std::string through(std::string_view text) {
  Message message;
  return parse_json(text, message, 100) ? print_json(message.SerializeAsString(), message)
                                        : "refused";
}

TEST(Json, OutputHasTheFormatOfEtcd) {
  pb::RangeResponse response;
  response.mutable_header()->set_revision(7);
  mvccpb::KeyValue& pair = *response.add_kvs();
  pair.set_key("\xff?");
  pair.set_create_revision(1LL << 60);
  response.set_more(true);
  EXPECT_EQ(
      print_json(response.SerializeAsString(), response),
      R"({"header":{"revision":"7"},"kvs":[{"key":"/z8=","create_revision":"1152921504606846976"}],)"
      R"("more":true})");
  pb::Member member;
  member.set_id(5);
  member.add_peerurls("http://a");
  member.set_islearner(true);
  EXPECT_EQ(print_json(member.SerializeAsString(), member),
            R"({"ID":"5","peerURLs":["http://a"],"isLearner":true})");
}

TEST(Json, InputMayUseBothCasesAndEnumNamesOrNumbers) {
  const std::string expected =
      R"({"key":"YQ==","range_end":"Yg==","limit":"5","sort_order":"DESCEND"})";
  EXPECT_EQ(through<pb::RangeRequest>(
                R"({"key":"YQ==","range_end":"Yg==","limit":"5","sort_order":"DESCEND"})"),
            expected);
  EXPECT_EQ(
      through<pb::RangeRequest>(R"( {"key":"YQ==", "rangeEnd":"Yg==", "limit":5, "sortOrder":2} )"),
      expected);
  EXPECT_EQ(through<pb::LeaseGrantRequest>(R"({"TTL":"1","ID":9007199254740993})"),
            R"({"TTL":"1","ID":"9007199254740993"})");
  EXPECT_EQ(through<pb::RangeRequest>(R"({"sort_order":9})"), R"({"sort_order":9})");
}

TEST(Json, UnknownFieldsAndNullsAreIgnored) {
  EXPECT_EQ(through<pb::RangeRequest>(
                R"({"foo":{"bar":[1,"x",null,{"key":"_"}]},"key":"YQ==","limit":null})"),
            R"({"key":"YQ=="})");
}

TEST(Json, AFieldWithAnEmptyNameIsIgnored) {
  pb::TxnRequest request;
  ASSERT_TRUE(parse_json(R"({"compare":[{"":{"key":"aw=="}}]})", request, 100));
  // The encoding of one comparison without any fields.
  EXPECT_EQ(request.SerializeAsString(), std::string("\x0a\x00", 2));
}

TEST(Json, Base64NeedsPaddingAndTheStandardAlphabet) {
  for (const auto* text : {"YQ", "YQ=", "_-==", "Y Q==", "YQ==\\n", "=YQ=", "Y==="}) {
    EXPECT_EQ(through<pb::RangeRequest>(std::string{"{\"key\":\""} + text + "\"}"), "refused")
        << text;
  }
  EXPECT_TRUE(is_strict_base64(""));
  EXPECT_TRUE(is_strict_base64("+/8="));
  EXPECT_FALSE(is_strict_base64("===="));
}

TEST(Json, Base64IsCheckedInNestedMessagesToo) {
  const auto with = [](std::string_view value) {
    return through<pb::TxnRequest>(R"({"success":[{"request_txn":{"compare":[{"value":")" +
                                   std::string{value} + R"("}]}}]})");
  };
  EXPECT_NE(with("YQ=="), "refused");
  EXPECT_EQ(with("YQ"), "refused");
}

TEST(Json, InvalidJsonIsRefused) {
  for (const auto* text :
       {"", "[]", "7", "{", "}", "{bad}", "{\"key\" \"YQ==\"}", "{'key':'YQ=='}", "{\"a\":1,}",
        "{\"a\":01}", "{\"a\":+1}", "{\"a\":tru}", "{\"a\":\"\\u12\"}", "{} {}",
        "{\"key\":[\"YQ==\"]}", "{\"limit\":\"x\"}", "{\"limit\":1.5}", "{\"sort_order\":\"NOPE\"}",
        "{\"key\":{}}"}) {
    EXPECT_EQ(through<pb::RangeRequest>(text), "refused") << text;
  }
}

TEST(Json, DeeplyNestedObjectsAreRefused) {
  const auto nested = [](int depth) {
    std::string text;
    for (int i = 0; i < depth; ++i) {
      text += R"({"x":)";
    }
    return text + "1" + std::string(static_cast<std::size_t>(depth), '}');
  };
  EXPECT_EQ(through<pb::RangeRequest>(nested(60)), "{}");
  EXPECT_EQ(through<pb::RangeRequest>(nested(100'000)), "refused");
}

TEST(Json, SingleQuotesCannotHideAPartOfTheText) {
  EXPECT_EQ(through<pb::TxnRequest>(R"({"a":',"b":"',compare:[],c:'","d":'})"), "refused");
}

TEST(Json, TooManyValuesAreRefused) {
  std::string text = R"({"compare":[{})";
  for (int i = 0; i < 98; ++i) {
    text += ",{}";
  }
  EXPECT_NE(through<pb::TxnRequest>(text + "]}"), "refused");
  EXPECT_EQ(through<pb::TxnRequest>(text + ",{}]}"), "refused");
}

TEST(Json, AValueMustFitItsField) {
  EXPECT_EQ(through<pb::LeaseGrantRequest>(R"({"TTL":30.0})"), R"({"TTL":"30"})");
  EXPECT_EQ(through<pb::LeaseGrantRequest>(R"({"ID":9223372036854775808})"), "refused");
  EXPECT_EQ(through<pb::LeaseGrantRequest>(R"({"ID":true})"), "refused");
  EXPECT_EQ(through<pb::MemberRemoveRequest>(R"({"ID":-1})"), "refused");
  EXPECT_EQ(through<pb::MemberAddRequest>(R"({"peerURLs":"a"})"), "refused");
  EXPECT_EQ(through<pb::MemberAddRequest>(R"({"peerURLs":[1]})"), "refused");
  EXPECT_EQ(through<pb::RequestOp>(R"({"request_put":{},"request_range":{}})"), "refused");
}

TEST(JsonErrors, ContainTheMessageTwiceAndTheCode) {
  EXPECT_EQ(error_json({rpc::Code::kNotFound, "a \"b\"\n"}),
            R"({"error":"a \"b\"\u000a","message":"a \"b\"\u000a","code":5})");
}

TEST(JsonErrors, EachGrpcCodeHasItsHttpStatus) {
  const std::vector<int> expected{200, 408, 500, 400, 504, 404, 409, 403, 429,
                                  400, 409, 400, 501, 500, 503, 500, 401};
  for (std::size_t code = 0; code < expected.size(); ++code) {
    EXPECT_EQ(web_status_of(static_cast<rpc::Code>(code)), expected[code]) << code;
  }
}

std::vector<std::string> split(std::string_view text, std::size_t piece) {
  JsonSplitter splitter{100};
  std::vector<std::string> objects;
  while (!text.empty()) {
    splitter.add(text.substr(0, piece));
    text.remove_prefix(std::min(piece, text.size()));
    while (const auto object = splitter.next()) {
      objects.push_back(*object);
    }
  }
  if (splitter.is_garbled()) {
    objects.emplace_back(splitter.is_too_long() ? "too long" : "garbled");
  } else if (splitter.is_within()) {
    objects.emplace_back("within");
  }
  return objects;
}

TEST(JsonSplitter, FindsTheSameObjectsForEveryPieceSize) {
  const std::string text = " {\"a\":\"}\\\"{\"}\n{}{\"b\":[{},{}]}\t {\"c\":";
  const std::vector<std::string> expected{"{\"a\":\"}\\\"{\"}", "{}", "{\"b\":[{},{}]}", "within"};
  for (std::size_t piece = 1; piece <= text.size(); ++piece) {
    EXPECT_EQ(split(text, piece), expected) << piece;
  }
}

TEST(JsonSplitter, StopsAtAnObjectThatIsInvalidOrTooLong) {
  EXPECT_EQ(split("{} x {}", 1), (std::vector<std::string>{"{}", "garbled"}));
  EXPECT_EQ(split("[{}]", 2), std::vector<std::string>{"garbled"});
  EXPECT_EQ(split("{\"a\":\"" + std::string(200, 'x') + "\"}", 50),
            std::vector<std::string>{"too long"});
}

}  // namespace
}  // namespace quorate::http
