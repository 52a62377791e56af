#include "server/services/services.h"

#include "server/auth/credentials.h"
#include "server/calls/service_fixture_test.h"
#include "server/proto/auth.pb.h"
#include "tests/support/immediate_env.h"

namespace quorate::server {
namespace {

TEST(Password, OnlyTheHashedPasswordMatches) {
  const std::string hash = hash_password("secret", kMinBcryptCost);
  EXPECT_TRUE(is_password("secret", hash));
  EXPECT_FALSE(is_password("secre", hash));
  EXPECT_FALSE(is_password("secret", "no hash"));
  EXPECT_NE(hash, hash_password("secret", kMinBcryptCost)) << "the salt differs";
}

// crypt() stops at a NUL and refuses long texts, so the server converts passwords before.
TEST(Password, APasswordMayHaveAnyBytesAndAnyLength) {
  using std::string_literals::operator""s;
  const std::string hash = hash_password("ab\0secret"s, kMinBcryptCost);
  EXPECT_TRUE(is_password("ab\0secret"s, hash));
  EXPECT_FALSE(is_password("ab", hash));
  EXPECT_FALSE(is_password("ab\1secret"s, hash));
  const std::string longest(100'000, 'x');
  EXPECT_TRUE(is_password(longest, hash_password(longest, kMinBcryptCost)));
  EXPECT_FALSE(is_password("", hash_password(longest, kMinBcryptCost)));
}

class AuthenticateTest : public ServiceTest {
 protected:
  AuthenticateTest() {
    add_auth_service(router, context, worker);
    enable_auth();
    propose(kv::UserAddRequest{"ann", hash_password("old", kMinBcryptCost), false});
  }
  rpc::Status log_in(const std::string& password) {
    pb::AuthenticateRequest request;
    request.set_name("ann");
    request.set_password(password);
    return call<pb::AuthenticateResponse>("/etcdserverpb.Auth/Authenticate", request).status;
  }

  ImmediateEnv env;
  env::Worker worker{env};
};

TEST_F(AuthenticateTest, OnlyTheRightPasswordIsAccepted) {
  EXPECT_TRUE(log_in("old").ok());
  EXPECT_EQ(log_in("new"), status_of(kv::StoreRefusal::kAuthFailed));
}

TEST_F(AuthenticateTest, ClientsTakeTurnsAtTheWorker) {
  std::string order;
  worker.run([&] {  // keeps the worker busy until all functions are queued
    for (const char* client : {"a", "a", "a", "b", "b"}) {
      worker.run([&order, client] { order += client; }, client);
    }
  });
  EXPECT_EQ(order, "ababa");
}

TEST_F(AuthenticateTest, NoPasswordIsHashedAfterTheClientHasLeft) {
  pb::AuthenticateRequest coming;
  coming.set_name("ann");
  coming.set_password("new");
  EXPECT_FALSE(is_answered_though_gone("/etcdserverpb.Auth/Authenticate", coming));
  let_in("root", "t");
  pb::AuthUserAddRequest adding;
  adding.set_name("bob");
  adding.set_password("b");
  EXPECT_FALSE(is_answered_though_gone("/etcdserverpb.Auth/UserAdd", adding, "t"));
  EXPECT_EQ(backend.store().auth().user("bob"), nullptr);
}

TEST_F(AuthenticateTest, ADeletedUserCannotQueryItself) {
  let_in("ann", "t");
  backend.before_looking([this] {
    propose(kv::UserDeleteRequest{"ann"});
    let_in("ann", "");
  });
  pb::AuthUserGetRequest request;
  request.set_name("ann");
  EXPECT_EQ(call<pb::AuthUserGetResponse>("/etcdserverpb.Auth/UserGet", request, "t").status,
            status_of(fault::kInvalidToken));
}

TEST_F(AuthenticateTest, ALoginFailsIfThePasswordIsChangedMeanwhile) {
  const auto change = [this] {
    propose(kv::UserChangePasswordRequest{"ann", hash_password("new", kMinBcryptCost)});
  };
  // Changes the password before the second read of the store, after the comparison of passwords.
  backend.before_looking([&] { backend.before_looking(change); });
  EXPECT_EQ(log_in("old"), status_of(kv::StoreRefusal::kAuthFailed));
  EXPECT_TRUE(log_in("new").ok());
}

class TokensTest : public ServiceTest {
 protected:
  void let_in(const std::string& user, const std::string& token) {
    kv::AppliedBatch applied;
    applied.auth_enabled = true;
    applied.auth_revision = 5;
    applied.tokens.push_back({user, token, 5});
    tokens.applied(applied);
  }
};

TEST_F(TokensTest, ATokenExpiresWhenItIsNotUsedForItsLifetime) {
  let_in("ann", "t1");
  EXPECT_EQ(tokens.identify({.token = "t1"}).user, "ann");
  EXPECT_EQ(tokens.identify({.token = "t1"}).auth_revision, 5);
  EXPECT_EQ(tokens.identify({.token = "t2"}).status, status_of(fault::kInvalidToken));
  now += std::chrono::minutes{4};
  EXPECT_EQ(tokens.identify({.token = "t1"}).user, "ann");
  now += std::chrono::minutes{4};
  EXPECT_EQ(tokens.identify({.token = "t1"}).user, "ann");
  now += std::chrono::minutes{6};
  EXPECT_EQ(tokens.identify({.token = "t1"}).status, status_of(fault::kInvalidToken));
}

TEST_F(TokensTest, ANotificationWithoutATokenInvalidatesTheTokensOfItsUser) {
  let_in("ann", "t1");
  let_in("bob", "t2");
  let_in("ann", "");
  EXPECT_EQ(tokens.identify({.token = "t1"}).status, status_of(fault::kInvalidToken));
  EXPECT_EQ(tokens.identify({.token = "t2"}).user, "bob");
  let_in("ann", "t3");
  EXPECT_EQ(tokens.identify({.token = "t3"}).user, "ann");
}

TEST_F(TokensTest, ARestartDoesNotRenewAnExpiredToken) {
  std::int64_t date = 1'700'000'000;
  const auto start = [&] {
    return Tokens{[this] { return now; }, std::chrono::minutes{5}, {.date = [&] { return date; }}};
  };
  const std::string expired = start().create("ann", 5, "a").value();
  date += 200;
  const std::string recent = start().create("ann", 5, "b").value();
  date += 200;

  Tokens restarted = start();
  kv::AppliedBatch replayed;
  replayed.auth_enabled = true;
  replayed.tokens = {{"ann", expired, 5}, {"ann", recent, 5}};
  restarted.applied(replayed);
  EXPECT_EQ(restarted.identify({.token = expired}).status, status_of(fault::kInvalidToken));
  EXPECT_EQ(restarted.identify({.token = recent}).user, "ann");
}

TEST_F(TokensTest, ASnapshotInvalidatesAllTokens) {
  let_in("ann", "t1");
  kv::AppliedBatch replaced;
  replaced.auth_enabled = replaced.replaced = true;
  tokens.applied(replaced);
  EXPECT_EQ(tokens.identify({.token = "t1"}).status, status_of(fault::kInvalidToken));
}

TEST_F(TokensTest, TokensHaveNoMeaningWhileAuthenticationIsDisabled) {
  EXPECT_EQ(tokens.identify({.token = "whatever"}).user, "");
  EXPECT_TRUE(tokens.identify({.token = "whatever"}).status.ok());
  let_in("ann", "t1");
  kv::AppliedBatch disabled;
  tokens.applied(disabled);
  let_in("bob", "t2");
  EXPECT_EQ(tokens.identify({.token = "t1"}).status, status_of(fault::kInvalidToken));
}

}  // namespace
}  // namespace quorate::server
