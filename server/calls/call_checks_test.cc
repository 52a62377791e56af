#include "server/calls/call_checks.h"

#include <gmock/gmock.h>

#include "server/calls/service_fixture_test.h"
#include "server/proto/kv.pb.h"
#include "server/services/services.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

using testing::ElementsAre;
using testing::Pair;

// Never answers, so that the call lasts until the server ends it.
class Silent final : public rpc::Handler {
 public:
  explicit Silent(int& messages) : messages_(messages) {}
  void on_message(std::string_view /*bytes*/) override { ++messages_; }

 private:
  int& messages_;
};

// These methods need no login.
constexpr const char* kUnary = "/grpc.health.v1.Health/Check";
constexpr const char* kStream = "/etcdserverpb.Watch/Watch";

class CallChecksTest : public ServiceTest {
 protected:
  CallChecksTest() {
    for (const char* path : {kUnary, kStream}) {
      router.add({path, [this](rpc::Call&) { return std::make_unique<Silent>(messages); }});
    }
    add_kv_service(router, context, long_reads);
    calls.require_logins(router);
    calls.guard(router);
  }
  struct Open {
    Open(const rpc::Router& router, const std::string& path, bool needs_leader) : call("") {
      call.wants_leader(needs_leader);
      handler = router.find(path)->begin(call);
      handler->on_message("x");
    }
    TestCall call;
    std::unique_ptr<rpc::Handler> handler;
  };
  static rpc::Status status_of_call(const Open& open) {
    return open.call.answered<etcdserverpb::ResponseHeader>().status;
  }

  rpc::Status get(const std::string& token, bool serializable = false) {
    pb::RangeRequest request;
    request.set_key("k");
    request.set_serializable(serializable);
    return call<pb::RangeResponse>("/etcdserverpb.KV/Range", request, token).status;
  }

  int messages = 0;
  // Advances the time in steps, because CallChecks looks for a leader only periodically.
  void pass(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      env.pass(std::chrono::milliseconds{1100});
      env.turn();
    }
  }

  SteppedEnv env;
  env::Executor loop{env, "loop"};
  CallChecks calls{loop, context, std::chrono::seconds{3}};
};

TEST_F(CallChecksTest, WithALeaderNoCallIsRefused) {
  const Open stream{router, kStream, true};
  const Open unary{router, kUnary, true};
  env.turn();
  EXPECT_EQ(messages, 2);
  EXPECT_FALSE(stream.call.is_finished() || unary.call.is_finished());
}

TEST_F(CallChecksTest, ThePortLearnsWhetherTheCallerIsAuthenticated) {
  const auto authentication_with = [this](const std::string& token) {
    TestCall call{token};
    router.find("/etcdserverpb.KV/Put")->begin(call);
    return call.authentication;
  };
  EXPECT_EQ(authentication_with(""), rpc::Status{});
  enable_auth();
  let_in("root", "valid.5");
  EXPECT_EQ(authentication_with("valid.5"), rpc::Status{});
  EXPECT_EQ(authentication_with(""), status_of(kv::StoreRefusal::kUserEmpty));
  EXPECT_EQ(authentication_with("old.5"), status_of(fault::kInvalidToken));
}

TEST_F(CallChecksTest, WithoutALeaderACallThatRequiresOneIsRefused) {
  backend.fail_with(fault::kNoLeader);
  EXPECT_EQ(status_of_call({router, kUnary, true}), status_of(fault::kNoLeader));
  EXPECT_EQ(status_of_call({router, kStream, true}), status_of(fault::kNoLeader));
  EXPECT_EQ(messages, 0);
  const Open other{router, kUnary, false};
  EXPECT_FALSE(other.call.is_finished());
}

TEST_F(CallChecksTest, AStreamThatRequiresALeaderIsRefusedBeforeItsFirstMessage) {
  backend.fail_with(fault::kNoLeader);
  TestCall call{""};
  call.wants_leader(true);
  const auto handler = router.find(kStream)->begin(call);
  EXPECT_EQ(call.answered<etcdserverpb::ResponseHeader>().status, status_of(fault::kNoLeader));
}

TEST_F(CallChecksTest, AStreamThatRequiresALeaderEndsSomeTimeAfterTheLeaderWasLost) {
  const Open asks{router, kStream, true};
  const Open does_not{router, kStream, false};
  pass(1);
  backend.fail_with(fault::kNoLeader);
  pass(3);
  EXPECT_FALSE(asks.call.is_finished());
  pass(2);
  EXPECT_EQ(status_of_call(asks), status_of(fault::kNoLeader));
  EXPECT_FALSE(does_not.call.is_finished());
}

TEST_F(CallChecksTest, ANewLeaderRestartsTheTimeLimit) {
  const Open asks{router, kStream, true};
  for (int i = 0; i < 5; ++i) {
    backend.fail_with(fault::kNoLeader);
    pass(3);
    backend.recover();
    pass(2);
  }
  EXPECT_FALSE(asks.call.is_finished());
}

TEST_F(CallChecksTest, AllStreamsEndWhenTheMemberStops) {
  const Open stream{router, kStream, false};
  calls.end_all(status_of(fault::kStopped));
  EXPECT_EQ(status_of_call(stream), status_of(fault::kStopped));
}

TEST_F(CallChecksTest, ACallThatHasEndedIsNotUsed) {
  {
    const Open stream{router, kStream, true};
  }
  calls.end_all(status_of(fault::kStopped));
  backend.fail_with(fault::kNoLeader);
  pass(9);
}

TEST_F(CallChecksTest, CallsAreCountedByTheVersionOfTheClient) {
  get("");
  get("");
  EXPECT_THAT(calls.versions(), ElementsAre(Pair(Pair("unary", "unknown"), 2)));
}

// A member knows a token only after it has applied the login.
TEST_F(CallChecksTest, ATokenThatAnotherMemberHasJustIssuedIsAccepted) {
  kv::AppliedBatch applied;
  applied.auth_enabled = true;
  applied.tokens = {{"ann", "new", 1}};
  backend.before_looking([&] { tokens.applied(applied); });
  EXPECT_TRUE(get("new").ok());
  EXPECT_EQ(tokens.identify({.token = "new"}).user, "ann");
}

TEST_F(CallChecksTest, AnUnknownTokenIsRefused) {
  kv::AppliedBatch applied;
  applied.auth_enabled = true;
  tokens.applied(applied);
  EXPECT_EQ(get("forged"), status_of(fault::kInvalidToken));
  backend.fail_with(fault::kNoLeader);
  EXPECT_EQ(get("another"), status_of(fault::kNoLeader));
}

TEST_F(CallChecksTest, CallsWithUnknownTokensShareOneRequestToTheLeader) {
  enable_auth();
  backend.occupy_applier();
  const int before = backend.reads;
  for (int i = 0; i < 100; ++i) {
    TestCall cancelled{"forged"};
    router.find("/etcdserverpb.KV/Range")->begin(cancelled);
  }
  EXPECT_EQ(backend.reads - before, 1);
}

TEST_F(CallChecksTest, ATokenThatIsKnownToBeInvalidCausesNoDelay) {
  EXPECT_TRUE(get("old").ok()) << "nobody is asked who he is";
  backend.fail_with(fault::kNoLeader);
  EXPECT_TRUE(get("old", true).ok());
  EXPECT_EQ(get("another", true), status_of(fault::kNoLeader));
}

TEST_F(CallChecksTest, ALearnerServesOnlySerializableRanges) {
  backend.be_learner();
  EXPECT_TRUE(get("", true).ok());
  EXPECT_EQ(get(""), status_of(fault::kNotForLearners));
  EXPECT_EQ(status_of_call({router, kUnary, false}), status_of(fault::kNotForLearners));
}

TEST_F(CallChecksTest, AfterTheStartACallWaitsForTheFirstLeader) {
  backend.start_without_leader();
  backend.fail_with(fault::kNoLeader);
  EXPECT_EQ(status_of_call({router, kStream, true}), status_of(fault::kNoLeader))
      << "no leader is elected while the call waits";
  backend.before_looking([this] {
    pass(5);
    backend.recover();
  });
  const Open stream{router, kStream, true};
  EXPECT_FALSE(stream.call.is_finished());
  EXPECT_EQ(messages, 1);
}

TEST_F(CallChecksTest, ALearnerRefusesWithTheCodeThatTheClientExpects) {
  backend.be_learner();
  for (const char* path : {kUnary, kStream, "/etcdserverpb.KV/Range"}) {
    const auto code_for = [&](const char* version) {
      TestCall call{""};
      call.set_client_version(version);
      router.find(path)->begin(call)->on_message("");
      return call.answered<pb::RangeResponse>().status.code;
    };
    EXPECT_EQ(code_for("3.5"), rpc::Code::kUnavailable);
    EXPECT_EQ(code_for("3.6"), rpc::Code::kFailedPrecondition);
    EXPECT_EQ(code_for("3.10"), rpc::Code::kFailedPrecondition);
  }
}

TEST_F(CallChecksTest, AWriteWithoutALoginIsNeitherParsedNorProposed) {
  enable_auth();
  change_rules();
  const int proposals = backend.proposals();
  for (const char* request : {"\x0a\x01k", "\xff"}) {
    EXPECT_EQ(call_with_bytes<pb::PutResponse>("/etcdserverpb.KV/Put", request).status,
              status_of(kv::StoreRefusal::kUserEmpty));
  }
  EXPECT_EQ(backend.proposals(), proposals);
}

TEST_F(CallChecksTest, ALaggingMemberRequiresNoLoginAfterAuthenticationWasDisabled) {
  enable_auth();
  change_rules();
  backend.before_looking([this] {
    propose(kv::AuthDisableRequest{});
    tokens.applied({});
  });
  EXPECT_TRUE(get("").ok());
}

}  // namespace
}  // namespace quorate::server
