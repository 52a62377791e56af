#include "server/auth/audit_log.h"

#include <gmock/gmock.h>

#include "server/calls/service_fixture_test.h"
#include "server/proto/auth.pb.h"
#include "server/proto/console.pb.h"
#include "server/proto/kv.pb.h"
#include "server/services/services.h"
#include "tests/support/immediate_env.h"

namespace quorate::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

struct KeptRecord {
  std::string method;
  std::string peer;
  std::string request;
  std::string result;
};

class AuditLogTest : public ServiceTest {
 protected:
  AuditLogTest() {
    add_kv_service(router, context, long_reads);
    add_auth_service(router, context, worker_);
    router.add(rpc::unary<quoratepb::UsageRequest, quoratepb::UsageResponse>(
        "/quoratepb.Console/Usage",
        [](rpc::Call&, const auto&, const auto& answer) { answer(quoratepb::UsageResponse{}); }));
    log_.observe(router);
  }

  // Returns the recorded methods, and deletes the records.
  std::vector<std::string> take_methods() {
    std::vector<std::string> methods;
    for (const KeptRecord& record : std::exchange(records_, {})) {
      methods.push_back(record.method + " " + record.result);
    }
    return methods;
  }
  void put(const std::string& key) {
    pb::PutRequest request;
    request.set_key(key);
    request.set_value("a secret value");
    call<pb::PutResponse>("/etcdserverpb.KV/Put", request);
  }

  ImmediateEnv env_;
  env::Worker worker_{env_};
  std::vector<KeptRecord> records_;
  AuditLog log_{tokens,
                {.key_prefixes = {"/secrets/"}, .write = [this](const AuditRecord& record) {
                   records_.push_back({std::string{record.method}, std::string{record.peer},
                                       std::string{record.request}, std::string{record.result}});
                 }}};
};

TEST_F(AuditLogTest, ChangesOfUsersAreRecordedWithoutPasswords) {
  pb::AuthUserAddRequest request;
  request.set_name("ann");
  request.set_password("a secret");
  call<pb::AuthUserAddResponse>("/etcdserverpb.Auth/UserAdd", request);
  ASSERT_EQ(records_.size(), 1U);
  EXPECT_EQ(records_[0].method, "Auth/UserAdd");
  EXPECT_EQ(records_[0].peer, "test");
  EXPECT_EQ(records_[0].result, "OK");
  EXPECT_THAT(records_[0].request, AllOf(HasSubstr("name: \"ann\""), Not(HasSubstr("secret"))));
  call<pb::AuthUserListResponse>("/etcdserverpb.Auth/UserList", pb::AuthUserListRequest{});
  EXPECT_EQ(records_.size(), 1U) << "this call changes nothing";
}

TEST_F(AuditLogTest, AFailedCallIsRecordedWithItsError) {
  pb::AuthUserDeleteRequest request;
  request.set_name("bob");
  call<pb::AuthUserDeleteResponse>("/etcdserverpb.Auth/UserDelete", request);
  EXPECT_THAT(take_methods(), ElementsAre("Auth/UserDelete FailedPrecondition"));
}

TEST_F(AuditLogTest, ARecordContainsNestedRequestsWithoutValues) {
  pb::TxnRequest transaction;
  pb::Compare& compare = *transaction.add_compare();
  compare.set_target(pb::Compare::VALUE);
  compare.set_key("a\"\n");
  compare.set_value("a secret");
  pb::PutRequest& put = *transaction.add_failure()->mutable_request_put();
  put.set_key("/secrets/a");
  put.set_value("a secret");
  put.set_prev_kv(true);
  call<pb::TxnResponse>("/etcdserverpb.KV/Txn", transaction);
  ASSERT_EQ(records_.size(), 1U);
  EXPECT_EQ(records_[0].request, R"(compare { target: VALUE key: "a\"\n" } )"
                                 R"(failure { request_put { key: "/secrets/a" prev_kv: true } })");
}

TEST_F(AuditLogTest, ARecordContainsNumbersAndEscapedBytes) {
  pb::RangeRequest request;
  request.set_key(std::string{"/secrets/\0\xff", 11});
  request.set_revision(-1);
  request.set_sort_order(pb::RangeRequest::DESCEND);
  call<pb::RangeResponse>("/etcdserverpb.KV/Range", request);
  ASSERT_EQ(records_.size(), 1U);
  EXPECT_EQ(records_[0].request, R"(key: "/secrets/\000\377" revision: -1 sort_order: DESCEND)");
}

TEST_F(AuditLogTest, AnUnusualEncodingDoesNotHideAKey) {
  using namespace std::string_literals;
  const std::string other = "\x0a\x01z";
  const std::string secret = "\x0a\x0a/secrets/z";
  for (const std::string& bytes : {
           other + secret,                     // the last of two keys counts
           "\xa3\x06\xa4\x06" + secret,        // an unknown group
           "\x08\x01" + secret,                // a number in the field of the key
           "\x8a\x00"s + secret.substr(1),     // a tag with a needless byte
           "\x0a\x8a\x00"s + secret.substr(2)  // a length with a needless byte
       }) {
    call_with_bytes<pb::RangeResponse>("/etcdserverpb.KV/Range", bytes);
    ASSERT_EQ(records_.size(), 1U);
    EXPECT_EQ(std::exchange(records_, {})[0].request, R"(key: "/secrets/z")");
  }
  // Protobuf merges two parts of a message, here the beginning and the end of a range.
  call_with_bytes<pb::TxnResponse>("/etcdserverpb.KV/Txn",
                                   "\x12\x0a\x0a\x03\x0a\x01/\x0a\x03\x12\x01z");
  ASSERT_EQ(records_.size(), 1U);
  EXPECT_EQ(records_[0].request, R"(success { request_range { key: "/" range_end: "z" } })");
  // Protobuf ignores the read, because a later field of the same oneof replaces it.
  call_with_bytes<pb::TxnResponse>("/etcdserverpb.KV/Txn",
                                   "\x12\x10\x0a\x0c" + secret + "\x22\x00"s);
  EXPECT_EQ(records_.size(), 1U);
}

TEST_F(AuditLogTest, AMalformedRequestIsNotRecorded) {
  call_with_bytes<pb::AuthUserAddResponse>("/etcdserverpb.Auth/UserAdd", "\x0a\x01\xff");
  EXPECT_THAT(take_methods(), IsEmpty());
  call_with_bytes<pb::AuthUserDeleteResponse>("/etcdserverpb.Auth/UserDelete", "\x0a\x02\xc3\xa4");
  EXPECT_THAT(take_methods(), ElementsAre("Auth/UserDelete FailedPrecondition"));
}

TEST_F(AuditLogTest, TheRecordOfARefusedRequestIsShort) {
  pb::PutRequest request;
  request.set_key("/secrets/" + std::string(5000, 'a'));
  request.set_ignore_value(true);
  request.set_value("must be empty");
  call<pb::PutResponse>("/etcdserverpb.KV/Put", request);
  ASSERT_EQ(records_.size(), 1U);
  EXPECT_EQ(records_[0].result, "InvalidArgument");
  EXPECT_LT(records_[0].request.size(), 1100U);
}

TEST_F(AuditLogTest, OnlyKeysWithAPrefixAreRecorded) {
  put("/public/a");
  EXPECT_THAT(take_methods(), IsEmpty());
  put("/secrets/a");
  ASSERT_EQ(records_.size(), 1U);
  EXPECT_THAT(records_[0].request, AllOf(HasSubstr("/secrets/a"), Not(HasSubstr("value"))));
  take_methods();

  pb::RangeRequest range;
  range.set_key("/");
  range.set_range_end("0");
  call<pb::RangeResponse>("/etcdserverpb.KV/Range", range);
  EXPECT_THAT(take_methods(), ElementsAre("KV/Range OK"));
  range.set_range_end("/s");
  call<pb::RangeResponse>("/etcdserverpb.KV/Range", range);
  EXPECT_THAT(take_methods(), IsEmpty());

  pb::TxnRequest transaction;
  transaction.add_success()->mutable_request_delete_range()->set_key("/secrets/a");
  call<pb::TxnResponse>("/etcdserverpb.KV/Txn", transaction);
  EXPECT_THAT(take_methods(), ElementsAre("KV/Txn OK"));
}

TEST_F(AuditLogTest, TheUsageOfAnAuditedPrefixIsRecorded) {
  for (const std::string prefix : {"", "/", "/secrets/a/", "/pods/"}) {
    quoratepb::UsageRequest request;
    request.set_prefix(prefix);
    call<quoratepb::UsageResponse>("/quoratepb.Console/Usage", request);
    EXPECT_EQ(take_methods().size(), prefix == "/pods/" ? 0U : 1U) << prefix;
  }
}

TEST_F(AuditLogTest, ALargeRequestWithoutALoginIsRecordedUnread) {
  enable_auth();
  change_rules();
  put("/secrets/" + std::string(100'000, 'a'));
  ASSERT_EQ(records_.size(), 1U);
  EXPECT_THAT(records_[0].request, HasSubstr("an unread request of"));
}

TEST_F(AuditLogTest, ARequestThatThePortRejectsBeforeItHasArrivedIsRecorded) {
  TestCall rejected{"an expired token"};
  const auto handler = router.find("/etcdserverpb.KV/Put")->begin(rejected);
  rejected.finish(status_of(fault::kInvalidToken));
  EXPECT_THAT(take_methods(), ElementsAre("KV/Put Unauthenticated"));
}

TEST_F(AuditLogTest, AHugeNameIsShortened) {
  pb::AuthUserDeleteRequest request;
  request.set_name(std::string(1'000'000, 'a'));
  call<pb::AuthUserDeleteResponse>("/etcdserverpb.Auth/UserDelete", request);
  ASSERT_EQ(records_.size(), 1U);
  EXPECT_LT(records_[0].request.size(), 20'000U);
}

}  // namespace
}  // namespace quorate::server
