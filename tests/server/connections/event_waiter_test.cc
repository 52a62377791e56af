// Tests the commands of `quorate ctl` that run for a long time, with real connections: streams that
// end, and tokens that expire.
#include "server/tools/ctl/event_waiter.h"

#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/posix/env.h"
#include "server/grpc/typed_handlers.h"
#include "server/http/server.h"
#include "server/proto/auth.pb.h"
#include "server/proto/kv.pb.h"
#include "server/proto/lease.pb.h"
#include "server/proto/maintenance.pb.h"
#include "server/tools/ctl/run_ctl.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

// A server with authentication. It answers each stream once, and then ends the stream and its
// token.
class FakeAuthServer {
 public:
  template <class Request, class Response>
  class Once final : public rpc::StreamHandler<Request, Response> {
   public:
    using Answer = std::function<void(rpc::Call& call, const Request& request)>;
    Once(rpc::Call& call, Answer answer)
        : rpc::StreamHandler<Request, Response>(call), answer_(std::move(answer)) {}
    void on_request(const Request& request) override { answer_(this->call(), request); }

   private:
    Answer answer_;
  };

  FakeAuthServer(env::Env& env, int logins) : logins_left_(logins) {
    router_.add(rpc::unary<pb::AuthenticateRequest, pb::AuthenticateResponse>(
        "/etcdserverpb.Auth/Authenticate", [this](rpc::Call& call, const pb::AuthenticateRequest&,
                                                  const auto& answer) { log_in(call, answer); }));
    router_.add(rpc::unary<pb::StatusRequest, pb::StatusResponse>(
        "/etcdserverpb.Maintenance/Status",
        [](rpc::Call&, const auto&, const auto& answer) { answer(pb::StatusResponse{}); }));
    router_.add(rpc::unary<pb::HashKVRequest, pb::HashKVResponse>(
        "/etcdserverpb.Maintenance/HashKV",
        [this](const rpc::Call& call, const auto&, const auto& answer) {
          hashes += knows(call) ? 1 : 0;
          answer(pb::HashKVResponse{});
        }));
    router_.add(
        {"/etcdserverpb.Lease/LeaseKeepAlive", [this](rpc::Call& call) {
           return std::make_unique<Once<pb::LeaseKeepAliveRequest, pb::LeaseKeepAliveResponse>>(
               call, [this](rpc::Call& on, const auto&) { renew(on); });
         }});
    router_.add({"/etcdserverpb.Watch/Watch", [this](rpc::Call& call) {
                   return std::make_unique<Once<pb::WatchRequest, pb::WatchResponse>>(
                       call, [this](rpc::Call& on, const pb::WatchRequest& request) {
                         tell(on, request.create_request().start_revision());
                       });
                 }});
    auto started = http::start_server(env, {}, router_, {{{"127.0.0.1", 0}, {}, {}}});
    QUORATE_ASSERT(started.has_value());
    server_ = std::move(started.value().server);
    address = describe(started.value().addresses.at(0));
  }

  std::string address;
  std::atomic<int> hashes = 0;  // the number of HashKV requests with a valid token

 private:
  void log_in(const rpc::Call& call, const rpc::TypedReply<pb::AuthenticateResponse>& answer) {
    if (!call.metadata().token.empty()) {  // etcd refuses a login with a token
      answer({rpc::Code::kUnauthenticated, "etcdserver: invalid auth token"});
      return;
    }
    if (logins_left_-- == 0) {
      answer({rpc::Code::kInvalidArgument, "the password is another now"});
      return;
    }
    token_ = "t" + std::to_string(logins_left_);
    pb::AuthenticateResponse response;
    response.set_token(token_);
    answer(response);
  }
  [[nodiscard]] bool knows(const rpc::Call& call) const {
    return !token_.empty() && call.metadata().token == token_;
  }
  void renew(rpc::Call& call) {
    if (!knows(call)) {
      call.finish({rpc::Code::kUnauthenticated, "etcdserver: invalid auth token"});
      return;
    }
    pb::LeaseKeepAliveResponse response;
    response.set_ttl(600);
    call.send(rpc::encode(response));
    token_.clear();
    call.finish({rpc::Code::kResourceExhausted, "etcdserver: too many requests"});
  }
  // Sends one event with the revision at which the watch starts.
  void tell(rpc::Call& call, std::int64_t revision) {
    pb::WatchResponse response;
    if (!knows(call)) {
      response.set_created(true);
      response.set_canceled(true);
      response.set_cancel_reason(
          "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token");
      call.send(rpc::encode(response));
      return;
    }
    response.add_events()->mutable_kv()->set_mod_revision(revision);
    call.send(rpc::encode(response));
    token_.clear();
    call.finish({rpc::Code::kUnavailable, "etcdserver: server stopped"});
  }

  int logins_left_;
  std::string token_;  // the only valid token
  rpc::Router router_;
  std::unique_ptr<http::Server> server_;
};

// A server with a lock that another client holds until the second watch.
class FakeLockServer {
 public:
  // `created` is the create revision of the waiting client's key, or 0 if the key does not exist.
  // `refusal` is the answer to the request for the keys before it.
  explicit FakeLockServer(env::Env& env, std::int64_t created = kCreated, rpc::Status refusal = {})
      : created_(created), refusal_(std::move(refusal)) {
    router_.add(rpc::unary<pb::LeaseGrantRequest, pb::LeaseGrantResponse>(
        "/etcdserverpb.Lease/LeaseGrant", [](rpc::Call&, const auto&, const auto& answer) {
          pb::LeaseGrantResponse response;
          response.set_id(7);
          response.set_ttl(600);
          answer(response);
        }));
    router_.add(rpc::unary<pb::TxnRequest, pb::TxnResponse>(
        "/etcdserverpb.KV/Txn", [](rpc::Call&, const auto&, const auto& answer) {
          pb::TxnResponse response;
          response.mutable_header()->set_revision(kCreated);
          answer(response);
        }));
    router_.add(rpc::unary<pb::RangeRequest, pb::RangeResponse>(
        "/etcdserverpb.KV/Range",
        [this](rpc::Call&, const pb::RangeRequest& request, const auto& answer) {
          if (request.range_end().empty()) {
            show(answer);
          } else {
            send_earlier_keys(answer);
          }
        }));
    router_.add(rpc::unary<pb::DeleteRangeRequest, pb::DeleteRangeResponse>(
        "/etcdserverpb.KV/DeleteRange", [this](rpc::Call&, const auto&, const auto& answer) {
          ++left;
          answer(pb::DeleteRangeResponse{});
        }));
    router_.add(
        {"/etcdserverpb.Watch/Watch", [this](rpc::Call& call) {
           return std::make_unique<FakeAuthServer::Once<pb::WatchRequest, pb::WatchResponse>>(
               call, [this](rpc::Call& on, const auto&) { watch(on); });
         }});
    auto started = http::start_server(env, {}, router_, {{{"127.0.0.1", 0}, {}, {}}});
    QUORATE_ASSERT(started.has_value());
    server_ = std::move(started.value().server);
    address_ = describe(started.value().addresses.at(0));
  }

  // Runs `quorate ctl lock` with a command that exits with 7. Returns its exit code.
  int lock() {
    return run({"--endpoints", address_, "lock", "l", "--", "sh", "-c", "exit 7"},
               [](const std::string&) { return std::nullopt; });
  }

  static constexpr std::int64_t kCreated = 5;
  std::atomic<int> left = 0;

 private:
  void show(const rpc::TypedReply<pb::RangeResponse>& answer) const {
    pb::RangeResponse response;
    if (created_ != 0) {
      response.add_kvs()->set_create_revision(created_);
    }
    answer(response);
  }
  void send_earlier_keys(const rpc::TypedReply<pb::RangeResponse>& answer) const {
    if (!refusal_.ok()) {
      answer(refusal_);
      return;
    }
    pb::RangeResponse response;
    if (watches_ < 2) {
      response.add_kvs()->set_key("l/other");
    }
    answer(response);
  }
  void watch(rpc::Call& call) {
    if (++watches_ == 1) {
      call.finish({rpc::Code::kInternal, "a proxy has ended the idle stream"});
      return;
    }
    pb::WatchResponse response;
    response.add_events();
    call.send(rpc::encode(response));
  }

  const std::int64_t created_;
  const rpc::Status refusal_;
  int watches_ = 0;
  std::string address_;
  rpc::Router router_;
  std::unique_ptr<http::Server> server_;
};

class EventWaiterTest : public ::testing::Test {
 protected:
  // Returns the arguments for this server, with a user and a password.
  static Arguments arguments(const FakeAuthServer& server) {
    const std::vector<Flag> flags{{"endpoints", 0, FlagKind::kText, "", ""},
                                  {"user", 0, FlagKind::kText, "ann:secret", ""},
                                  {"command-timeout", 0, FlagKind::kDuration, "2m", ""},
                                  {"dial-timeout", 0, FlagKind::kDuration, "2m", ""},
                                  {"keepalive-time", 0, FlagKind::kDuration, "2m", ""},
                                  {"keepalive-timeout", 0, FlagKind::kDuration, "2m", ""},
                                  {"max-request-bytes", 0, FlagKind::kNumber, "0", ""},
                                  {"max-recv-bytes", 0, FlagKind::kNumber, "0", ""},
                                  {"cacert", 0, FlagKind::kText, "", ""},
                                  {"cert", 0, FlagKind::kText, "", ""},
                                  {"insecure-transport", 0, FlagKind::kBool, "true", ""}};
    std::vector<std::string> warnings;
    return parse_arguments({"--endpoints", server.address}, flags, {}, {}, warnings).value();
  }
  // Waits for the next event, and returns its revision.
  std::int64_t next_of(ResumingWatch& watcher) {
    for (;;) {
      if (const auto answer = watcher.response_in(*queue->next())) {
        return answer->events_size() > 0 ? answer->events(0).kv().mod_revision() : 0;
      }
    }
  }

  env::PosixEnv env;
  CommandOutput output;
  std::shared_ptr<client::CallEventQueue> queue = std::make_shared<client::CallEventQueue>();
};

TEST_F(EventWaiterTest, ALeaseIsKeptAliveWhenTheStreamAndTheTokenEnd) {
  FakeAuthServer server{env, 3};
  const Arguments given = arguments(server);
  Context context{env, given, output};
  int heard = 0;
  LeaseKeeper keeper{context, queue, 7,
                     [&heard](const pb::ResponseHeader&, std::int64_t) { ++heard; }};
  while (heard < 2 && !keeper.is_lost()) {
    keeper.tick();
    if (const auto news = queue->next(keeper.time_until_tick())) {
      keeper.handle_event(*news);
    }
  }
  EXPECT_FALSE(keeper.is_lost());
}

TEST_F(EventWaiterTest, AWatchContinuesWithANewTokenUntilTheLoginFails) {
  FakeAuthServer server{env, 2};
  const Arguments given = arguments(server);
  Context context{env, given, output};
  pb::WatchCreateRequest what;
  what.set_start_revision(5);
  ResumingWatch watcher{context, queue, what};
  ASSERT_EQ(next_of(watcher), 5);
  ASSERT_EQ(next_of(watcher), 6);
  try {
    next_of(watcher);
    FAIL() << "the login should have failed";
  } catch (const CommandError& failure) {
    EXPECT_EQ(failure.message, "the password is another now");
  }
}

TEST_F(EventWaiterTest, OtherEndpointsAreAskedWhenALoginFails) {
  const FakeAuthServer closed{env, 0};
  const FakeAuthServer open{env, 1};
  const auto ask_both = [&](const char* what) {
    return run({"--endpoints", closed.address + "," + open.address, "--user", "ann:secret",
                "endpoint", what},
               [](const std::string&) { return std::nullopt; });
  };
  EXPECT_EQ(ask_both("status"), 0) << "this needs no login";
  EXPECT_EQ(ask_both("hashkv"), kExitError);
  EXPECT_EQ(open.hashes, 1);
}

TEST_F(EventWaiterTest, WaitingForALockContinuesWhenAProxyEndsTheStream) {
  FakeLockServer server{env};
  EXPECT_EQ(server.lock(), 7);
  EXPECT_EQ(server.left, 1);
}

TEST_F(EventWaiterTest, TheLockIsNotHeldIfTheKeyWasDeleted) {
  EXPECT_EQ(FakeLockServer(env, 0).lock(), kExitError);
  EXPECT_EQ(FakeLockServer(env, FakeLockServer::kCreated + 1).lock(), kExitError)
      << "the key was replaced";
}

TEST_F(EventWaiterTest, TheKeyIsDeletedIfWaitingForTheLockFails) {
  FakeLockServer server{env,
                        FakeLockServer::kCreated,
                        {rpc::Code::kPermissionDenied, "etcdserver: permission denied"}};
  EXPECT_EQ(server.lock(), kExitError);
  EXPECT_EQ(server.left, 1);
}

// Some supervisors start a process with SIGCHLD ignored.
TEST_F(EventWaiterTest, TheEndOfACommandIsNoticedWhenSigchldWasIgnored) {
  const auto before = std::signal(SIGCHLD, SIG_IGN);
  {
    EventWaiter waiter;
    ASSERT_EQ(child_exit_code(start_child({"sh", "-c", "exit 7"}, {}), true), 7);
    client::CallEvent news;
    EXPECT_EQ(waiter.next(news), EventWaiter::WaitResult::kChild);
  }
  EXPECT_EQ(std::signal(SIGCHLD, before), SIG_IGN);
}

TEST_F(EventWaiterTest, ASignalFromTheTerminalIsNotSentToTheCommandAgain) {
  const auto interrupt = [] {  // sends SIGINT like a terminal after Ctrl-C
    siginfo_t info{};
    info.si_code = SI_KERNEL;
    ::syscall(SYS_rt_sigqueueinfo, ::getpid(), SIGINT, &info);
  };
  EventWaiter waiter;
  client::CallEvent news;
  interrupt();
  ASSERT_EQ(waiter.next(news), EventWaiter::WaitResult::kSignal);
  EXPECT_EQ(waiter.signal(), SIGINT) << "there is no command yet";
  const pid_t child = start_child({"sleep", "600"}, {});
  interrupt();
  ASSERT_EQ(waiter.next(news), EventWaiter::WaitResult::kSignal);
  EXPECT_EQ(waiter.signal(), 0);
  ::kill(::getpid(), SIGINT);
  ASSERT_EQ(waiter.next(news), EventWaiter::WaitResult::kSignal);
  EXPECT_EQ(waiter.signal(), SIGINT) << "only this process has received the signal";
  ::kill(child, SIGKILL);
  child_exit_code(child, true);
  // If SIGCHLD and the next SIGINT were pending together, the system would deliver SIGINT first.
  ASSERT_EQ(waiter.next(news), EventWaiter::WaitResult::kChild);
  const pid_t apart = start_child({"setsid", "sleep", "600"}, {});
  while (::getpgid(apart) == ::getpgrp()) {
  }
  interrupt();
  ASSERT_EQ(waiter.next(news), EventWaiter::WaitResult::kSignal);
  EXPECT_EQ(waiter.signal(), SIGINT) << "the command is in another session";
  ::kill(apart, SIGKILL);
  child_exit_code(apart, true);
}

}  // namespace
}  // namespace quorate::ctl
