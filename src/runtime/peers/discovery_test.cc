#include "runtime/peers/discovery.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string_view>
#include <utility>
#include <vector>

#include "transport/frame.h"

namespace quorate {
namespace {

using testing::HasSubstr;

Bytes bytes_of(const std::string& text) { return Bytes::copy_of(std::string_view{text}); }

DiscoveryReport some_census() {
  DiscoveryReport report;
  report.cluster = ClusterId{77};
  report.sender = NodeId{300};
  report.configuration_index = Index{12};
  report.committed = true;
  report.configuration.voters = {NodeId{1}, NodeId{300}};
  report.configuration.learners = {NodeId{4}};
  report.known_nodes = {NodeId{1}, NodeId{9}};
  report.term = Term{5};
  report.data = "data";
  report.incarnation = Incarnation{5};
  report.excluded_nodes = {NodeId{9}};
  report.last = {Index{14}, Term{4}};
  report.is_intact = true;
  return report;
}

// An environment with one other node. An actor runs all its turns within wake(), in virtual time.
class LonelyEnv final : public env::Env {
 public:
  // Decides what happens after an attempt to connect. The first attempt has the number 1.
  using Dialled = std::function<void(int dial, env::StreamEvents& events)>;
  explicit LonelyEnv(Dialled dialled) : dialled_(std::move(dialled)) {}

  env::Files& files() override { throw std::logic_error("there are no files"); }
  [[nodiscard]] Instant now() override { return now_; }
  [[nodiscard]] std::uint64_t random() override { return 4; }
  std::unique_ptr<env::Actor> start_actor(const std::string& /*name*/,
                                          env::Actor::Work work) override {
    return std::make_unique<TestActor>(*this, std::move(work));
  }
  [[nodiscard]] Duration passed() const { return now_ - instant(1); }
  [[nodiscard]] int dials() const { return dials_; }

 private:
  struct OwnStream final : env::Stream {
    explicit OwnStream(LonelyEnv& env) : env(env) {}
    ~OwnStream() override { env.events_ = nullptr; }
    void listen(env::StreamEvents& events) override { env.events_ = &events; }
    void send(std::span<const Bytes> /*parts*/) override {}
    [[nodiscard]] std::size_t unsent() const override { return 0; }
    [[nodiscard]] std::string peer() const override { return "the other"; }
    void want(bool /*more*/) override {}
    LonelyEnv& env;
  };
  struct TestActor final : env::Actor {
    TestActor(LonelyEnv& env, Work work) : env(env), work(std::move(work)) {}
    void wake() override {
      next = env.now_;
      if (std::exchange(is_running, true)) {
        return;
      }
      while (next != kNever) {
        env.now_ = std::exchange(next, kNever);
        const int before = env.dials_;
        work();
        if (env.dials_ != before) {
          env.dialled_(env.dials_, *env.events_);
        }
      }
    }
    void end(const Work& last) override {
      if (last) {
        last();
      }
    }
    void alarm(Instant at) override { next = at; }
    std::unique_ptr<env::Stream> connect(const env::Address& /*to*/) override {
      ++env.dials_;
      return std::make_unique<OwnStream>(env);
    }
    Result<std::unique_ptr<env::Listener>> listen(const env::Address& /*at*/,
                                                  Accept /*accept*/) override {
      return invalid("nobody comes");
    }
    LonelyEnv& env;
    Work work;
    Instant next = kNever;
    bool is_running = false;
  };

  Dialled dialled_;
  env::StreamEvents* events_ = nullptr;
  int dials_ = 0;
  Instant now_ = instant(1);
};

std::string report_of(const DiscoveryReport& report) {
  const std::string body = encode(report);
  const auto head = net::frame_head(net::FrameType::kReport, false, Bytes::copy_of(body));
  return std::string{head.data(), head.size()} + body;
}

DiscoveryAnswer ask(LonelyEnv& env) {
  return request_reports(env, {{"other", 1}}, GroupId{}, kDiscoveryTimeout).front();
}

TEST(DiscoveryTest, AnUnresponsiveAddressIsTriedAgain) {
  LonelyEnv env{[](int dial, env::StreamEvents& events) {
    if (dial == 4) {
      events.opened();
      events.received(report_of(some_census()));
    }
  }};
  const DiscoveryAnswer answer = ask(env);
  ASSERT_TRUE(answer.report.has_value()) << answer.report.error().message;
  EXPECT_EQ(answer.report.value(), some_census());
  EXPECT_LT(env.passed(), kDiscoveryTimeout);
}

TEST(DiscoveryTest, ARefusalOrAnOpenConnectionEndsTheAttempts) {
  LonelyEnv refusing{[](int /*dial*/, env::StreamEvents& events) {
    events.closed(Error{ErrorCode::kIo, "refused"});
  }};
  EXPECT_EQ(ask(refusing).report.error().message, "refused");
  EXPECT_LT(refusing.passed(), std::chrono::seconds{1});

  LonelyEnv busy{[](int /*dial*/, env::StreamEvents& events) { events.opened(); }};
  EXPECT_EQ(ask(busy).report.error().message, "no answer");
  EXPECT_EQ(busy.dials(), 1);
}

TEST(DiscoveryTest, ARequestIsDecodedAsItWasEncoded) {
  EXPECT_EQ(decode_discovery_request(bytes_of(encode_discovery_request(GroupId{300})))->group,
            GroupId{300});
  EXPECT_FALSE(decode_discovery_request(bytes_of("")).has_value());
  EXPECT_FALSE(
      decode_discovery_request(bytes_of(encode_discovery_request(GroupId{1}) + "x")).has_value());
  EXPECT_THAT(decode_discovery_request(bytes_of("\2\1")).error().message,
              HasSubstr("unknown version"));
}

TEST(DiscoveryTest, AReportIsDecodedAsItWasEncoded) {
  const auto decoded = decode_discovery_report(bytes_of(encode(some_census())));
  ASSERT_TRUE(decoded.has_value()) << decoded.error().message;
  EXPECT_EQ(decoded.value(), some_census());
}

TEST(DiscoveryTest, AReportWithoutAGroupListsTheKnownNodes) {
  DiscoveryReport report = some_census();
  report.configuration = {};
  const auto decoded = decode_discovery_report(bytes_of(encode(report)));
  ASSERT_TRUE(decoded.has_value()) << decoded.error().message;
  EXPECT_EQ(decoded.value(), report);

  const std::vector<DiscoveryAnswer> answers{{{"a", 1}, Error{ErrorCode::kIo, "nobody there"}},
                                             {{"b", 1}, report}};
  ASSERT_NE(find_answer_that_knows(NodeId{9}, report.cluster, answers), nullptr);
  EXPECT_EQ(find_answer_that_knows(NodeId{9}, report.cluster, answers)->address.host, "b");
  EXPECT_EQ(find_answer_that_knows(NodeId{9}, ClusterId{78}, answers), nullptr);
  EXPECT_EQ(find_answer_that_knows(NodeId{4}, report.cluster, answers), nullptr);
}

TEST(DiscoveryTest, AReportThatEndsWithinItsConfigurationIsRefused) {
  DiscoveryReport report = some_census();
  report.known_nodes.clear();
  const std::string whole = encode(report);
  for (std::size_t size = 0; size < whole.size(); ++size) {
    EXPECT_FALSE(decode_discovery_report(bytes_of(whole.substr(0, size))).has_value()) << size;
  }
}

}  // namespace
}  // namespace quorate
