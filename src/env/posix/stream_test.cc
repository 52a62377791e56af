
#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <functional>
#include <future>
#include <mutex>
#include <thread>
#include <vector>

#include "env/mailbox.h"
#include "env/posix/child_process_test.h"
#include "env/posix/env.h"
#include "env/posix/listener.h"

namespace quorate::env {
namespace {

using ::testing::AnyOf;
using ::testing::HasSubstr;

// A value that another thread sets.
template <class T>
class Awaited {
 public:
  void set(T value) {
    const std::scoped_lock hold{mutex_};
    value_ = std::move(value);
    changed_.notify_all();
  }
  T get() {
    std::unique_lock hold{mutex_};
    changed_.wait(hold, [this] { return value_.has_value(); });
    return *value_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<T> value_;
};

// An actor that runs a function while the test waits.
class Worker {
 public:
  explicit Worker(Env& env) : actor_(env.start_actor("worker", [this] { work(); })) {}

  void run(std::function<void(Actor&)> task) {
    std::promise<void> done;
    tasks_.put(
        [&](Actor& actor) {
          task(actor);
          done.set_value();
        },
        *actor_);
    done.get_future().get();
  }
  // Called when the actor runs without a task, for example after an alarm.
  std::function<void()> at_alarm = [] {};

 private:
  void work() {
    std::vector<std::function<void(Actor&)>> tasks;
    tasks_.take(tasks);
    for (auto& task : tasks) {
      task(*actor_);
    }
    if (tasks.empty()) {
      at_alarm();
    }
  }

  Mailbox<std::function<void(Actor&)>> tasks_;
  std::unique_ptr<Actor> actor_;
};

// One end of a connection. It records the events and can react to them.
struct Side : StreamEvents {
  std::unique_ptr<Stream> stream;
  std::function<void()> on_opened = [] {};
  std::function<void(std::string_view)> on_received = [this](auto text) { all += text; };
  std::function<void()> on_drained = [] {};
  std::function<bool()> on_half_closed = [] { return false; };
  std::function<void()> on_closed = [] {};
  std::size_t limit = SIZE_MAX;
  std::string all;
  Awaited<std::string> end;

  void opened() override { on_opened(); }
  void received(std::string_view bytes) override { on_received(bytes); }
  [[nodiscard]] std::size_t receive_limit() const override { return limit; }
  void drained() override { on_drained(); }
  bool half_closed() override { return on_half_closed(); }
  void closed(const Error& why) override {
    end.set(why.message);
    on_closed();
  }
  void hold(std::unique_ptr<Stream> given) {
    stream = std::move(given);
    stream->listen(*this);
  }
  void send(std::string_view text) const {
    const Bytes bytes = Bytes::copy_of(text);
    stream->send({&bytes, 1});
  }
};

class PosixActor : public ::testing::Test {
 protected:
  ~PosixActor() override {
    worker_.run([this](Actor&) {
      client_.stream.reset();
      server_.stream.reset();
      listener_.reset();
    });
  }

  // Listens on a free port and returns the address. An accepted connection becomes `server_`.
  Address listen(const std::string& host = "127.0.0.1") {
    Address at;
    worker_.run([&](Actor& actor) {
      auto listener =
          actor.listen({host, 0}, [this](auto stream) { server_.hold(std::move(stream)); });
      ASSERT_TRUE(listener.has_value()) << listener.error().message;
      listener_ = std::move(listener.value());
      at = listener_->address();
    });
    return at;
  }
  void connect(const Address& to) {
    worker_.run([&](Actor& actor) { client_.hold(actor.connect(to)); });
  }

  PosixEnv env_;
  Side client_;
  Side server_;
  std::unique_ptr<Listener> listener_;
  Worker worker_{env_};
};

// ---- Wake-ups and alarms

TEST(PosixActorWakes, NoTaskIsLostWhileManyThreadsSendTasks) {
  constexpr int kThreads = 4;
  constexpr int kLetters = 20'000;
  PosixEnv env;
  Mailbox<int> mailbox;
  std::atomic<std::int64_t> sum{0};
  std::atomic<int> count{0};
  Awaited<bool> all;
  const auto actor = env.start_actor("receiver", [&] {
    std::vector<int> tasks;
    mailbox.take(tasks);
    for (const int task : tasks) {
      sum += task;
    }
    count += static_cast<int>(tasks.size());
    if (count == kThreads * kLetters) {
      all.set(true);
    }
  });
  std::vector<std::thread> senders;
  for (int t = 0; t < kThreads; ++t) {
    senders.emplace_back([&] {
      for (int i = 1; i <= kLetters; ++i) {
        mailbox.put(i, *actor);
      }
    });
  }
  for (auto& sender : senders) {
    sender.join();
  }
  EXPECT_TRUE(all.get());
  EXPECT_EQ(sum, std::int64_t{kThreads} * kLetters * (kLetters + 1) / 2);
}

// The test waits for each wake-up before it sends the next. So each one reaches an actor that is
// asleep or about to fall asleep.
TEST(PosixActorWakes, NoWakeUpIsLostWhileTheActorFallsAsleep) {
  PosixEnv env;
  std::atomic<int> seen{0};
  std::atomic<int> asked{0};
  const auto actor = env.start_actor("sleeper", [&] {
    seen.store(asked.load());
    seen.notify_all();
  });
  for (int i = 1; i <= 5000; ++i) {
    asked.store(i);
    actor->wake();
    for (int now = seen.load(); now != i; now = seen.load()) {
      seen.wait(now);
    }
  }
  EXPECT_EQ(seen, 5000);
}

TEST(PosixActorWakes, AnActorThatIsNeverWokenIsNeverCalled) {
  PosixEnv env;
  std::atomic<int> calls{0};
  env.start_actor("unused", [&] { ++calls; }).reset();
  EXPECT_EQ(calls, 0);
}

TEST_F(PosixActor, AnAlarmIsDueOnceAtItsTime) {
  Awaited<Instant> rang;
  std::atomic<int> times{0};
  Instant asked_for;
  worker_.at_alarm = [&] {
    ++times;
    rang.set(env_.now());
  };
  worker_.run([&](Actor& actor) {
    asked_for = env_.now() + std::chrono::milliseconds{20};
    actor.alarm(asked_for);
  });
  EXPECT_GE(rang.get(), asked_for);
  worker_.run([](Actor&) {});
  EXPECT_EQ(times, 1);
}

TEST_F(PosixActor, ALaterAlarmReplacesTheOneBefore) {
  Awaited<Instant> rang;
  worker_.at_alarm = [&] { rang.set(env_.now()); };
  Instant second;
  worker_.run([&](Actor& actor) {
    second = env_.now() + std::chrono::milliseconds{40};
    actor.alarm(env_.now() + std::chrono::milliseconds{1});
    actor.alarm(second);
  });
  EXPECT_GE(rang.get(), second);
}

TEST_F(PosixActor, AnAlarmInThePastIsDueAtOnce) {
  Awaited<bool> rang;
  worker_.at_alarm = [&] { rang.set(true); };
  worker_.run([&](Actor& actor) { actor.alarm(instant(1)); });
  EXPECT_TRUE(rang.get());
}

// ---- Streams

constexpr std::size_t kMuch = std::size_t{10} << 20U;

std::string pattern(std::size_t size) {
  std::string text(size, '\0');
  for (std::size_t i = 0; i < size; ++i) {
    text[i] = static_cast<char>((i * 2654435761U) >> 13U);
  }
  return text;
}

TEST_F(PosixActor, TenMegabytesInPiecesOfEverySizeAreEchoedUnchanged) {
  const std::string text = pattern(kMuch);
  Awaited<bool> all;
  server_.on_received = [this](std::string_view bytes) { server_.send(bytes); };
  client_.on_received = [&](std::string_view bytes) {
    client_.all += bytes;
    if (client_.all.size() == text.size()) {
      all.set(true);
    }
  };
  connect(listen());
  worker_.run([&](Actor&) {
    std::vector<Bytes> parts;
    for (std::size_t at = 0, size = 0; at < text.size(); at += size) {
      size = std::min((size * 5 + 1) % 9973, text.size() - at);
      parts.push_back(Bytes::copy_of(std::string_view{text}.substr(at, size)));
    }
    client_.stream->send(parts);
    EXPECT_GT(client_.stream->unsent(), 0U);
  });
  EXPECT_TRUE(all.get());
  worker_.run([&](Actor&) {
    EXPECT_TRUE(client_.all == text);
    EXPECT_EQ(client_.stream->unsent(), 0U);
  });
}

TEST_F(PosixActor, AStreamReadsNoMoreAtOnceThanItsListenerAccepts) {
  Awaited<std::size_t> first_piece;
  server_.limit = 10;
  server_.on_received = [&](std::string_view bytes) {
    server_.stream->want(false);
    first_piece.set(bytes.size());
  };
  client_.on_opened = [&] { client_.send(pattern(1000)); };
  connect(listen());
  EXPECT_EQ(first_piece.get(), 10U);
}

TEST_F(PosixActor, ASenderWaitsWhileTheReceiverDoesNotRead) {
  const std::string text = pattern(kMuch);
  Awaited<bool> opened;
  Awaited<bool> drained;
  client_.on_opened = [&] { opened.set(true); };
  client_.on_drained = [&] { drained.set(true); };
  connect(listen());
  opened.get();
  worker_.run([&](Actor&) {});
  worker_.run([&](Actor&) {
    server_.stream->want(false);
    client_.send(text);
  });
  for (int turns = 0; turns < 50; ++turns) {
    worker_.run([&](Actor&) {
      EXPECT_TRUE(server_.all.empty());
      EXPECT_GT(client_.stream->unsent(), 0U);
    });
  }
  worker_.run([&](Actor&) { server_.stream->want(true); });
  EXPECT_TRUE(drained.get());
}

TEST_F(PosixActor, DataSentBeforeTheConnectionIsEstablishedIsDelivered) {
  Awaited<std::string> got;
  server_.on_received = [&](std::string_view bytes) { got.set(std::string{bytes}); };
  const Address at = listen();
  worker_.run([&](Actor& actor) {
    client_.hold(actor.connect(at));
    client_.send("early ");
    client_.send("bird");
  });
  EXPECT_EQ(got.get(), "early bird");
}

TEST_F(PosixActor, PeerReturnsTheAddress) {
  Awaited<std::string> name;
  client_.on_opened = [&] { client_.send("x"); };
  server_.on_received = [&](std::string_view) { name.set(server_.stream->peer()); };
  const Address at = listen();
  connect(at);
  EXPECT_THAT(name.get(), HasSubstr("127.0.0.1:"));
  worker_.run([&](Actor&) { EXPECT_EQ(client_.stream->peer(), describe(at)); });
}

TEST_F(PosixActor, LocalhostAndIPv6AreUnderstood) {
  for (const char* host : {"localhost", "::1"}) {
    Awaited<bool> opened;
    client_.on_opened = [&] { opened.set(true); };
    connect(listen(host));
    EXPECT_TRUE(opened.get()) << host;
    client_.on_opened = [] {};
  }
}

TEST_F(PosixActor, AnUnknownHostNameClosesTheStreamWithoutBlocking) {
  connect({"does-not-exist.invalid", 2380});
  worker_.run([](Actor&) {});
  EXPECT_THAT(client_.end.get(), HasSubstr("cannot resolve the name does-not-exist.invalid"));
}

TEST_F(PosixActor, AStreamMayBeDestroyedDuringTheLookup) {
  connect({"does-not-exist.invalid", 2380});
  worker_.run([this](Actor&) { client_.stream.reset(); });
}

TEST_F(PosixActor, ARefusedConnectionIsReportedWithItsAddress) {
  const Address at = listen();
  worker_.run([this](Actor&) { listener_.reset(); });
  connect(at);
  EXPECT_EQ(client_.end.get(), "cannot connect to " + describe(at) + ": Connection refused");
}

TEST_F(PosixActor, AllDataIsReceivedBeforeTheClose) {
  const std::string text = pattern(300'000);
  server_.on_drained = [this] { server_.stream.reset(); };
  client_.on_opened = [&] { client_.send("go"); };
  server_.on_received = [&](std::string_view) { server_.send(text); };
  connect(listen());
  EXPECT_THAT(client_.end.get(), HasSubstr("closed the connection"));
  worker_.run([&](Actor&) { EXPECT_TRUE(client_.all == text); });
}

TEST_F(PosixActor, SendingToAClosedPeerClosesTheStreamWithoutASignal) {
  Awaited<bool> gone;
  server_.on_received = [&](std::string_view) {
    server_.stream.reset();
    gone.set(true);
  };
  client_.on_opened = [&] { client_.send("x"); };
  connect(listen());
  gone.get();
  worker_.run([this](Actor&) {
    if (client_.stream) {
      client_.stream->want(false);
      client_.send("into the void");
    }
  });
  worker_.run([this](Actor&) {
    client_.send("and again");
    client_.stream->want(true);
  });
  EXPECT_THAT(client_.end.get(), AnyOf(HasSubstr("is lost"), HasSubstr("closed the connection")));
}

// A plain socket for actions that a stream does not support.
class RawSocket {
 public:
  explicit RawSocket(const Address& to)
      : number_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_port = htons(to.port);
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    EXPECT_EQ(::connect(number_, reinterpret_cast<sockaddr*>(&at), sizeof at), 0);
  }
  RawSocket(const RawSocket&) = delete;
  RawSocket& operator=(const RawSocket&) = delete;
  ~RawSocket() { ::close(number_); }
  void send(std::string_view text) const {
    EXPECT_EQ(::send(number_, text.data(), text.size(), 0), static_cast<ssize_t>(text.size()));
  }
  void half_close() const { ::shutdown(number_, SHUT_WR); }
  // Returns everything that arrives until the peer closes the connection.
  [[nodiscard]] std::string receive() const {
    std::string all;
    for (char next = 0; ::recv(number_, &next, 1, 0) == 1;) {
      all += next;
    }
    return all;
  }
  void reset() const {
    const linger abort{.l_onoff = 1, .l_linger = 0};
    ::setsockopt(number_, SOL_SOCKET, SO_LINGER, &abort, sizeof abort);
    ::shutdown(number_, SHUT_RD);
  }

 private:
  int number_;
};

TEST_F(PosixActor, AHalfClosedConnectionIsClosedByDefault) {
  const RawSocket raw{listen()};
  raw.send("last words");
  raw.half_close();
  EXPECT_THAT(server_.end.get(), HasSubstr("closed the connection"));
  worker_.run([this](Actor&) { EXPECT_EQ(server_.all, "last words"); });
}

TEST_F(PosixActor, AHalfClosedConnectionCanStillSend) {
  server_.on_half_closed = [this] {
    server_.send("an answer");
    return true;
  };
  server_.on_drained = [this] { server_.stream.reset(); };
  const RawSocket raw{listen()};
  raw.half_close();
  EXPECT_EQ(raw.receive(), "an answer");
}

TEST_F(PosixActor, AResetIsReportedEvenIfTheStreamDoesNotRead) {
  const Address at = listen();
  Awaited<bool> accepted;
  server_.on_received = [&](std::string_view) {
    server_.stream->want(false);
    accepted.set(true);
  };
  {
    const RawSocket raw{at};
    raw.send("x");
    accepted.get();
    raw.reset();
  }
  EXPECT_THAT(server_.end.get(), HasSubstr("is lost: Connection reset"));
}

// ---- Streams that are destroyed by the handlers of their events

TEST_F(PosixActor, AStreamMayBeDestroyedInOpened) {
  client_.on_opened = [this] {
    client_.send("never");
    client_.stream.reset();
  };
  connect(listen());
  EXPECT_THAT(server_.end.get(), HasSubstr("closed the connection"));
  worker_.run([this](Actor&) { EXPECT_EQ(server_.all, ""); });
}

TEST_F(PosixActor, AStreamMayBeDestroyedInReceived) {
  client_.on_opened = [this] { client_.send(pattern(kMuch)); };
  server_.on_received = [this](std::string_view) {
    server_.send("unheard");
    server_.stream.reset();
  };
  connect(listen());
  EXPECT_FALSE(client_.end.get().empty());
}

TEST_F(PosixActor, AStreamMayBeDestroyedInDrained) {
  client_.on_opened = [this] { client_.send("all there is"); };
  client_.on_drained = [this] { client_.stream.reset(); };
  connect(listen());
  EXPECT_THAT(server_.end.get(), HasSubstr("closed the connection"));
  worker_.run([this](Actor&) { EXPECT_EQ(server_.all, "all there is"); });
}

TEST_F(PosixActor, AStreamMayBeDestroyedInClosed) {
  client_.on_closed = [this] { client_.stream.reset(); };
  connect({"127.0.0.1", 1});
  EXPECT_THAT(client_.end.get(), HasSubstr("refused"));
  worker_.run([this](Actor&) { EXPECT_EQ(client_.stream, nullptr); });
}

TEST_F(PosixActor, AStreamMayDestroyAnotherThatIsReadyInTheSameTurn) {
  std::vector<std::unique_ptr<Side>> sides;
  Awaited<bool> one_is_left;
  Address at;
  worker_.run([&](Actor& actor) {
    auto listener = actor.listen({"127.0.0.1", 0}, [&](std::unique_ptr<Stream> stream) {
      Side& side = *sides.emplace_back(std::make_unique<Side>());
      side.hold(std::move(stream));
      side.on_received = [&](std::string_view) {
        for (auto& other : sides) {
          if (other.get() != &side) {
            other->stream.reset();
          }
        }
        one_is_left.set(true);
      };
    });
    listener_ = std::move(listener.value());
    at = listener_->address();
  });
  std::vector<std::unique_ptr<RawSocket>> raws;
  for (int i = 0; i < 20; ++i) {
    raws.push_back(std::make_unique<RawSocket>(at));
  }
  worker_.run([&](Actor&) {
    for (auto& raw : raws) {
      raw->send("x");
    }
  });
  EXPECT_TRUE(one_is_left.get());
  worker_.run([&](Actor&) { sides.clear(); });
}

TEST_F(PosixActor, AnActorMayDestroyItsStreamsInItsLastCall) {
  const Address at = listen();
  Side side;
  Awaited<bool> opened;
  side.on_opened = [&] { opened.set(true); };
  std::unique_ptr<Actor> actor;
  actor = env_.start_actor("test", [&] { side.hold(actor->connect(at)); });
  actor->wake();
  opened.get();
  actor->end([&] { side.stream.reset(); });
  EXPECT_EQ(side.stream, nullptr);
  EXPECT_THAT(server_.end.get(), HasSubstr("closed the connection"));
}

// ---- Listeners

TEST_F(PosixActor, APortInUseIsReportedWithASolution) {
  const Address at = listen();
  worker_.run([&](Actor& actor) {
    const auto second = actor.listen(at, [](std::unique_ptr<Stream>) {});
    ASSERT_FALSE(second.has_value());
    EXPECT_THAT(second.error().message,
                HasSubstr("cannot listen at " + describe(at) + ": the port is in use"));
    EXPECT_THAT(second.error().message, HasSubstr("choose another port"));
  });
}

TEST_F(PosixActor, AnAddressOfAnotherMachineIsRejected) {
  worker_.run([&](Actor& actor) {
    const auto elsewhere = actor.listen({"192.0.2.1", 0}, [](std::unique_ptr<Stream>) {});
    EXPECT_THAT(elsewhere.error().message, HasSubstr("no interface of this machine"));
    const auto name = actor.listen({"node1.example", 0}, [](std::unique_ptr<Stream>) {});
    EXPECT_THAT(name.error().message, HasSubstr("give an IP address"));
  });
}

TEST_F(PosixActor, APortIsFreeAfterItsListenerIsDestroyed) {
  const Address at = listen();
  connect(at);
  worker_.run([&](Actor& actor) {
    listener_.reset();
    const auto again = actor.listen(at, [](std::unique_ptr<Stream>) {});
    EXPECT_TRUE(again.has_value()) << again.error().message;
  });
}

// ---- While a child process has copies of the descriptors

bool look(Reactor& reactor) {
  const bool found = reactor.wait(Instant::min());
  reactor.dispatch();
  return found;
}

TEST(PosixReactor, ADestroyedListenerReceivesNoEvents) {
  const auto reactor = std::make_shared<Reactor>();
  auto listener = std::move(listen_at(reactor, {"127.0.0.1", 0}, [](auto) {}).value());
  const Address at = listener->address();
  const Child child;
  listener.reset();
  const RawSocket raw{at};
  EXPECT_FALSE(look(*reactor));
}

TEST(PosixReactor, ADestroyedStreamReceivesNoEvents) {
  const auto reactor = std::make_shared<Reactor>();
  std::unique_ptr<Stream> stream;
  const auto accept = [&](auto accepted) { stream = std::move(accepted); };
  const auto listener = std::move(listen_at(reactor, {"127.0.0.1", 0}, accept).value());
  const RawSocket raw{listener->address()};
  while (!look(*reactor)) {
  }
  const Child child;
  stream.reset();
  raw.send("x");
  EXPECT_FALSE(look(*reactor));
}

// ---- Without free descriptors

// While this object exists, the process cannot open a descriptor.
class NoDescriptors {
 public:
  NoDescriptors() {
    EXPECT_EQ(::getrlimit(RLIMIT_NOFILE, &before_), 0);
    const rlimit none{.rlim_cur = 0, .rlim_max = before_.rlim_max};
    EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &none), 0);
  }
  NoDescriptors(const NoDescriptors&) = delete;
  NoDescriptors& operator=(const NoDescriptors&) = delete;
  ~NoDescriptors() { ::setrlimit(RLIMIT_NOFILE, &before_); }

 private:
  rlimit before_{};
};

TEST(PosixReactor, AListenerPausesWhileThereAreNoDescriptors) {
  const auto reactor = std::make_shared<Reactor>();
  std::unique_ptr<Stream> stream;
  const auto accept = [&](auto accepted) { stream = std::move(accepted); };
  const auto listener = std::move(listen_at(reactor, {"127.0.0.1", 0}, accept).value());
  const RawSocket raw{listener->address()};
  {
    const NoDescriptors none;
    while (!look(*reactor)) {
    }
    bool rests = false;
    for (int turns = 0; turns < 1000 && !rests; ++turns) {
      rests = !look(*reactor);
    }
    EXPECT_TRUE(rests);
  }
  while (stream == nullptr) {
    look(*reactor);
  }
}

TEST(PosixEnv, RandomNumbersDiffer) {
  PosixEnv env;
  EXPECT_NE(env.random(), env.random());
}

}  // namespace
}  // namespace quorate::env
