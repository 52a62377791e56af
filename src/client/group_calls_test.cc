// Tests the decisions of a client in virtual time. The tests play the nodes.
#include "client/group_calls.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "env/posix/env.h"
#include "machine/session_codec.h"
#include "runtime/common/request_outcome.h"

namespace quorate::detail {
namespace {

using namespace std::chrono_literals;

class GroupCallsTest : public ::testing::Test, private PortConnection::Events {
 protected:
  struct Sent {
    std::size_t port;
    std::uint64_t number;
    std::uint64_t known;
  };

  GroupCallsTest() {
    for (std::size_t port = 0; port < 4; ++port) {
      PortConnection::Events& events = *this;
      nodes_.ports.emplace_back(env_, events, port, env::Address{}).open();
      nodes_.by_id[NodeId{port + 1}] = port;
      streams_.back()->events->opened();
    }
  }

  void call(ClientRequestKind kind, std::uint64_t known = 0) {
    calls_.add({.kind = kind, .known = known, .done = [this](Outcome outcome) {
                  outcomes_.push_back(std::move(outcome));
                }});
    calls_.work(now_);
  }
  void pass(Duration time) { calls_.work(now_ += time); }
  [[nodiscard]] bool is_obsolete() const { return calls_.is_obsolete(now_); }
  // Answers the oldest unanswered request, and returns it.
  Sent answer(const Outcome& outcome) {
    const Sent request = sent_.at(0);
    sent_.pop_front();
    const std::string body =
        encode_client_message(ClientResponse{request.number, NodeId{request.port + 1}, outcome});
    const auto head = net::frame_head(kClientResponseFrame, false, Bytes::copy_of(body));
    streams_[request.port]->events->received(std::string{head.data(), head.size()} + body);
    calls_.work(now_);
    return request;
  }
  void answer_in_session(const session::SessionResult& result) {
    answer(done_at({}, session::encode(result)));
  }

  std::deque<Sent> sent_;  // the unanswered requests
  std::vector<Outcome> outcomes_;
  ClientNodes nodes_;

 private:
  struct RecordingStream final : env::Stream {
    RecordingStream(std::deque<Sent>& all, std::size_t own) : sent(all), port(own) {}
    void listen(env::StreamEvents& receiver) override { events = &receiver; }
    void send(std::span<const Bytes> parts) override {
      ClientRequest request;
      wire::Decoder{parts[0].text().substr(net::kFrameHead), "frame"}("body", request);
      sent.push_back({port, request.number, request.known});
    }
    [[nodiscard]] std::size_t unsent() const override { return 0; }
    [[nodiscard]] std::string peer() const override { return {}; }
    void want(bool /*more*/) override {}

    std::deque<Sent>& sent;
    const std::size_t port;
    env::StreamEvents* events = nullptr;
  };

  std::unique_ptr<env::Stream> connect(const env::Address& /*address*/) override {
    auto stream = std::make_unique<RecordingStream>(sent_, streams_.size());
    streams_.push_back(stream.get());
    return stream;
  }
  void on_port_opened(std::size_t /*port*/) override {}
  void on_port_response(std::size_t port, const RequestOrigin& origin,
                        ClientResponse response) override {
    calls_.on_response(port, origin, std::move(response.outcome), now_);
  }
  void on_port_lost(std::size_t /*port*/) override {}

  env::PosixEnv env_;
  Instant now_ = Instant{} + 1h;
  std::vector<RecordingStream*> streams_;
  GroupCalls calls_{kFirstGroup, nodes_};
};

TEST_F(GroupCallsTest, OldHintsDoNotKeepAGroupFromTheOtherNodes) {
  call(ClientRequestKind::kQuery);
  std::vector<std::size_t> ports;
  while (ports.size() < 6) {  // the first two nodes name each other, and the others the first one
    const NodeId hint{sent_.at(0).port == 0 ? 2U : 1U};
    ports.push_back(answer(refused(Refusal::kNotLeader, "", hint)).port);
    pass(kPauseBetweenRounds);
  }
  EXPECT_THAT(ports, ::testing::ElementsAre(0, 1, 1, 0, 2, 0));
  EXPECT_EQ(sent_.at(0).port, 3U);
}

TEST_F(GroupCallsTest, AGroupIsForgottenOnlyWhenNoResponseCanArriveAndItsSessionHasExpired) {
  call(ClientRequestKind::kQuery);
  pass(kFirstResponseTimeout);  // the group repeats the request at the next node
  pass(kPauseBetweenRounds);
  answer(done_at({}));
  ASSERT_EQ(outcomes_.size(), 1U);
  pass(kSessionLifetime);
  EXPECT_FALSE(is_obsolete());
  answer(done_at({}));
  pass(kSessionLifetime - 1s);
  EXPECT_FALSE(is_obsolete());
  pass(1s);
  EXPECT_TRUE(is_obsolete());
}

TEST_F(GroupCallsTest, AGroupWithoutALeaderSendsOneRequestAtATime) {
  call(ClientRequestKind::kQuery, digest_of_result("old"));
  answer(refused(Refusal::kNotLeader, ""));
  call(ClientRequestKind::kQuery);
  call(ClientRequestKind::kQuery);
  EXPECT_EQ(sent_.size(), 1U);
  EXPECT_EQ(answer(done_at({}, "old")).known, 0U) << "this request must not wait";
  EXPECT_EQ(sent_.size(), 3U);
  EXPECT_TRUE(outcomes_.empty());
}

TEST_F(GroupCallsTest, AGroupCanUseAConnectionThatOtherGroupsHaveFilled) {
  for (GroupId other{2}; sent_.size() < kMaxRequestsOfConnection;) {
    if (!nodes_.ports[0].has_room_for(other)) {
      other = GroupId{other.value() + 1};
    }
    nodes_.ports[0].send({}, {other});
  }
  sent_.clear();
  call(ClientRequestKind::kQuery);
  call(ClientRequestKind::kQuery);
  for (int i = 0; i < 2; ++i) {
    ASSERT_EQ(sent_.size(), 1U);
    EXPECT_EQ(answer(done_at({})).port, 0U);
  }
  EXPECT_EQ(outcomes_.size(), 2U);
}

TEST_F(GroupCallsTest, AWaitThatIsAnsweredEarlyPauses) {
  call(ClientRequestKind::kQuery, digest_of_result("old"));
  answer(done_at({}));
  pass(kMaxWaitAtPort - 1ms);
  EXPECT_TRUE(sent_.empty());
  pass(1ms);
  answer(done_at({}, "new"));
  EXPECT_EQ(outcomes_.at(0).result, "new");
}

TEST_F(GroupCallsTest, ALateResultOfASlowNodeCountsButALateRefusalDoesNot) {
  call(ClientRequestKind::kCommand);
  call(ClientRequestKind::kCommand);
  answer_in_session(session::Opened{session::SessionId{1}});
  pass(kFirstResponseTimeout);
  EXPECT_EQ(sent_.back().port, 1U);
  answer(refused(Refusal::kInvalid, ""));
  answer_in_session(session::Ran{"second"});
  ASSERT_EQ(outcomes_.size(), 1U);
  EXPECT_EQ(outcomes_[0].result, "second");
  answer(refused(Refusal::kInvalid, ""));
  EXPECT_EQ(outcomes_.at(1).status, OutcomeStatus::kUnknown);
}

TEST_F(GroupCallsTest, ASilentNodeIsLeftOnlyAfterAllMembershipChangesHaveEnded) {
  call(ClientRequestKind::kMembers);
  call(ClientRequestKind::kMembers);
  call(ClientRequestKind::kQuery);
  answer(done_at({}));
  pass(kMaxResponseTimeout);
  EXPECT_EQ(sent_.back().port, 0U);
  answer(done_at({}));
  pass(kFirstResponseTimeout);
  EXPECT_EQ(sent_.back().port, 1U);
}

TEST_F(GroupCallsTest, ACommandWhoseResultWasDroppedIsNotReportedAsRefused) {
  call(ClientRequestKind::kCommand);
  answer_in_session(session::Opened{session::SessionId{1}});
  answer_in_session(session::SessionRefused{session::SessionRefusal::kResultDropped});
  EXPECT_EQ(outcomes_.at(0).status, OutcomeStatus::kUnknown);
  EXPECT_TRUE(sent_.empty());
}

}  // namespace
}  // namespace quorate::detail
