// Tests how a program changes members, leaders, snapshots and groups.
#include <gmock/gmock.h>

#include <openssl/pem.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <future>

#include "env/posix/env.h"
#include "env/tls/certificates.h"
#include "node/node_implementation.h"
#include "quorate/node.h"
#include "tests/support/api_fixture.h"

namespace quorate {
namespace {

using testing::ApiTest;
using ::testing::HasSubstr;
using testing::Tally;

TEST_F(ApiTest, ANewMemberCatchesUpAndBecomesAVoter) {
  begin_cluster(3);
  add(3);
  const Member fourth = new_member(4);
  NodeOptions options = options_of(fourth, Start::kJoin);
  options.id = fourth.id;
  auto opened = open(options);
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(fourth.id, std::move(opened.value()));

  EXPECT_TRUE(at_the_leader([&](Group group) { return group.add(fourth); }).done());
  const auto is_voter = [&] {
    const auto voters = node(4).group().status().get().value().voters;
    return std::ranges::find(voters, fourth.id) != voters.end();
  };
  while (!is_voter()) {
    std::this_thread::yield();
  }
  EXPECT_EQ(total(4), 3);
  EXPECT_TRUE(at_the_leader([&](Group group) { return group.remove(NodeId{1}); }).done());
  stop(1);
  EXPECT_EQ(add(1).result, "4");
}

TEST_F(ApiTest, NodesWithCertificatesAcceptOnlyEachOther) {
  const auto write = [this](const std::string& name, const std::string& text) {
    const std::string path = directory_ / name;
    std::ofstream{path} << text;
    ::chmod(path.c_str(), 0600);
    return path;
  };
  const tls::KeyPair ca = tls::create_ca("test CA", 10).value();
  const tls::KeyPair own =
      tls::create_certificate(ca, {.common_name = "node", .hosts = {"127.0.0.1"}}).value();
  tls_ = {write("own.pem", own.certificate), write("own.key", own.key),
          write("ca.pem", ca.certificate)};
  begin_cluster(3);
  EXPECT_EQ(add(3).result, "3");

  // A node with the certificate of a second CA is accepted when the others have reloaded their CAs.
  const tls::KeyPair new_ca = tls::create_ca("new CA", 10).value();
  const tls::KeyPair renewed =
      tls::create_certificate(new_ca, {.common_name = "node", .hosts = {"127.0.0.1"}}).value();
  write("ca.pem", ca.certificate + new_ca.certificate);
  stop(3);
  tls_ = {write("new.pem", renewed.certificate), write("new.key", renewed.key), tls_.trusted_ca};
  start(members_[2], Start::kRestart);
  EXPECT_EQ(total(3), 3);

  tls_ = {};
  const Member stranger = new_member(4);
  NodeOptions options = options_of(stranger, Start::kJoin);
  options.id = stranger.id;
  const auto opened = open(options);
  ASSERT_FALSE(opened.has_value()) << "a node without a certificate has reached the others";
  options.tls = {directory_ / "new.pem", directory_ / "new.key",
                 write("old-ca.pem", ca.certificate)};
  EXPECT_THAT(open(options).error().message, HasSubstr("add the CA of the nodes"));
  options.tls = {};
  options.tls.certificate = "own.pem";
  EXPECT_THAT(open(options).error().message, HasSubstr("tls: set the certificate, the key and"));
}

// Returns the self-signed certificate with a life of a year, of which one day remains.
std::string with_one_day_left(const tls::KeyPair& pair) {
  constexpr int kDay = 24 * 3600;
  const std::unique_ptr<BIO, decltype(&BIO_free)> text{BIO_new(BIO_s_mem()), BIO_free};
  BIO_puts(text.get(), (pair.certificate + pair.key).c_str());
  X509* const certificate = PEM_read_bio_X509(text.get(), nullptr, nullptr, nullptr);
  EVP_PKEY* const key = PEM_read_bio_PrivateKey(text.get(), nullptr, nullptr, nullptr);
  X509_gmtime_adj(X509_getm_notBefore(certificate), -364L * kDay);
  X509_gmtime_adj(X509_getm_notAfter(certificate), kDay);
  X509_sign(certificate, key, EVP_sha256());
  PEM_write_bio_X509(text.get(), certificate);
  X509_free(certificate);
  EVP_PKEY_free(key);
  std::string pem(BIO_ctrl_pending(text.get()), '\0');
  BIO_read(text.get(), pem.data(), static_cast<int>(pem.size()));
  return pem;
}

TEST_F(ApiTest, ANodeWarnsBeforeItsCaExpiresButStaysHealthy) {
  const tls::KeyPair ca = tls::create_ca("old CA", 10).value();
  const tls::KeyPair own = tls::create_certificate(ca, {.common_name = "node", .days = 1}).value();
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  options.tls = {directory_ / "own.pem", directory_ / "own.pem", directory_ / "ca.pem"};
  std::ofstream{options.tls.key} << own.certificate << own.key;
  ::chmod(options.tls.key.c_str(), 0600);
  std::ofstream{options.tls.trusted_ca} << with_one_day_left(ca);
  const auto warning = std::make_shared<std::promise<std::string>>();
  options.on_event = [warning](const NodeEvent& event) {
    if (event.text.find("expires soon") != std::string::npos) {
      warning->set_value(event.text);
    }
  };
  auto warned = warning->get_future();
  const auto opened = open(options);
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  EXPECT_THAT(warned.get(), HasSubstr("tls: the CA 'old CA', valid until"));
  const std::string metrics = opened->metrics().get().value();
  EXPECT_THAT(metrics, HasSubstr(R"(expires_soon{node="1",port="peer",certificate="ca"} 1)"));
  EXPECT_THAT(metrics, HasSubstr(R"(expires_soon{node="1",port="peer",certificate="own"} 0)"));
  EXPECT_EQ(opened->group().status().get()->health, Health::kHealthy);
}

TEST_F(ApiTest, ANodeReportsWhyItRejectsAConnection) {
  const tls::KeyPair own = tls::create_self_signed_certificate({.common_name = "node"}).value();
  const std::string file = directory_ / "own.pem";
  std::ofstream{file} << own.certificate << own.key;
  ::chmod(file.c_str(), 0600);
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  options.tls = {file, file, file};
  const auto rejected = std::make_shared<std::atomic<bool>>(false);
  options.on_event = [rejected](const NodeEvent& event) {
    if (event.text.find("it does not use TLS") != std::string::npos) {
      *rejected = true;
      rejected->notify_all();
    }
  };
  const auto node = open(options);
  ASSERT_TRUE(node.has_value()) << node.error().message;

  const Member stranger = new_member(2);
  NodeOptions plain = options_of(stranger, Start::kJoin);
  plain.id = stranger.id;
  EXPECT_FALSE(open(plain).has_value());
  rejected->wait(false);
}

// A new member applies old entries before it receives the entry that lists the members. Until then,
// it must not take a snapshot, because a snapshot without members would be invalid.
TEST_F(ApiTest, ANewMemberTakesNoSnapshotBeforeItKnowsTheMembers) {
  begin_cluster(1);
  for (int i = 0; i < 200; ++i) {
    add(1);
  }
  const Member second = new_member(2);
  NodeOptions options = options_of(second, Start::kJoin);
  options.id = second.id;
  options.snapshot_after_bytes = 1000;
  std::atomic<bool> dropped{false};
  options.on_event = [&dropped](const NodeEvent& event) {
    dropped = dropped || event.text.find("dropped an invalid message") != std::string::npos;
  };
  auto opened = open(options);
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(second.id, std::move(opened.value()));
  ASSERT_TRUE(node(1).group().add(second).get().done());
  while (node(2).group().status().get().value().snapshot <= Index{200}) {
    add(1);
  }
  EXPECT_FALSE(dropped);
  stop(2);
}

// If a learner that does not run became the second voter, the group would have no quorum, not even
// to remove it again.
TEST_F(ApiTest, ALearnerThatDoesNotRunIsNotPromoted) {
  begin_cluster(1);
  add(1);
  const Group group = node(1).group();
  const Member learner = new_member(2);
  ASSERT_TRUE(group.add_learner(learner).get().done());
  const Outcome promoted = group.promote(learner.id).get();
  EXPECT_EQ(promoted.refusal, Refusal::kNotReady) << describe(promoted);
  EXPECT_THAT(promoted.detail, HasSubstr("n2 has not caught up"));
  EXPECT_TRUE(add(1).done());
  const GroupStatus status = group.status().get().value();
  ASSERT_EQ(status.members.size(), 2U);
  EXPECT_EQ(status.members[1].id, learner.id);
  EXPECT_EQ(status.members[1].address, learner.address);
  EXPECT_TRUE(group.remove(learner.id).get().done());
}

// The test stops each member immediately after its removal, so no later decision may need its vote.
TEST_F(ApiTest, AfterAChangeTheGroupDoesNotNeedRemovedMembers) {
  begin_cluster(3);
  add(1);
  pin_leader(1);
  const Group group = node(1).group();
  for (const std::uint64_t id : {2U, 3U}) {
    const Outcome removed = group.remove(NodeId{id}).get();
    ASSERT_TRUE(removed.done()) << describe(removed);
    stop(id);
  }
  EXPECT_TRUE(group.propose("1").get().done());
}

TEST_F(ApiTest, ARemovedNodeRefusesRequestsWithoutWaitingForALeader) {
  forwards_ = true;
  begin_cluster(3);
  await_all_met(1);
  while (!at_the_leader([](Group group) { return group.remove(NodeId{3}); }).done()) {
  }
  while (!node(3).group().status().get().value().removed) {
    std::this_thread::yield();
  }
  EXPECT_THAT(node(3).group().propose("1").get().detail, HasSubstr("this node was removed"));
  const auto total = node(3).group().read([](const Tally& tally) { return tally.total(); }).get();
  EXPECT_THAT(total.outcome.detail, HasSubstr("this node was removed"));
}

TEST_F(ApiTest, AnInvalidChangeReturnsTheReason) {
  begin_cluster(1);
  add(1);
  const Group group = node(1).group();
  EXPECT_THAT(group.remove(NodeId{1}).get().detail, HasSubstr("the last voter"));
  EXPECT_THAT(group.promote(NodeId{5}).get().detail, HasSubstr("n5 is not a learner"));
  EXPECT_THAT(group.add_learner(members_[0]).get().detail, HasSubstr("n1 is a voter already"));
  EXPECT_THAT(group.add({NodeId{2}, "nowhere"}).get().detail, HasSubstr("members: n2"));
  EXPECT_THAT(group.change({}).get().detail, HasSubstr("voters: empty"));
}

TEST_F(ApiTest, LeadershipCanBeTransferred) {
  begin_cluster(3);
  add(1);
  pin_leader(1);
  EXPECT_TRUE(
      node(1).group().transfer(NodeId{2}, {.timeout = std::chrono::minutes{1}}).get().done());
  EXPECT_EQ(node(1).group().status().get().value().leader, NodeId{2});
}

TEST_F(ApiTest, ASnapshotIsTakenOnRequest) {
  begin_cluster(1);
  const Outcome last = add(9);
  const Outcome taken = node(1).group().snapshot().get();
  ASSERT_TRUE(taken.done()) << describe(taken);
  EXPECT_EQ(taken.position, last.position);
  EXPECT_EQ(node(1).group().snapshot().get().position, last.position)
      << "a snapshot of this position exists already";
  while (node(1).group().status().get().value().snapshot != last.position.index) {
    std::this_thread::yield();
  }
  stop(1);
  start(members_[0], Start::kRestart);
  EXPECT_EQ(total(1), 9);
}

TEST_F(ApiTest, AFailedSnapshotCausesAnErrorAndAnEvent) {
  struct Unsaved : testing::Tally {
    [[nodiscard]] std::string save() const override { throw std::runtime_error("no copy"); }
  };
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  std::promise<std::string> told;
  options.on_event = [&](const NodeEvent& event) {
    if (event.text.find("no snapshot") != std::string::npos) {
      told.set_value(describe(event));
    }
  };
  auto opened = Node::open(options, [](GroupId) { return std::make_unique<Unsaved>(); });
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
  add(1);
  EXPECT_THAT(node(1).group().snapshot().get().detail, HasSubstr("snapshot() threw: no copy"));
  auto text = told.get_future();
  ASSERT_EQ(text.wait_for(std::chrono::seconds{10}), std::future_status::ready);
  const std::string note = text.get();
  EXPECT_THAT(note, HasSubstr("group 1: note: no snapshot could be taken"));
  EXPECT_THAT(note, HasSubstr(": snapshot() threw: no copy"));
  nodes_.clear();
}

// A client may receive a result before the core learns that the command is applied. Even then, the
// snapshot must contain this command.
TEST_F(ApiTest, ASnapshotContainsAllAnsweredCommands) {
  begin_cluster(1);
  for (int round = 0; round < 10; ++round) {
    const Outcome last = add(1);
    EXPECT_EQ(node(1).group().snapshot().get().position, last.position);
  }
}

TEST_F(ApiTest, NewGroupsSurviveARestart) {
  members_ = {new_member(1)};
  std::atomic<int> machines{0};
  auto opened = Node::open(options_of(members_[0], Start::kNewCluster), [&](GroupId) {
    ++machines;
    return std::make_unique<Tally>();
  });
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
  ASSERT_TRUE(node(1).create(GroupId{2}, members_).get().done());
  EXPECT_THAT(node(1).create(GroupId{2}, members_).get().detail, HasSubstr("already"));
  EXPECT_TRUE(node(1).join(GroupId{1}).get().done());
  EXPECT_EQ(node(1).create(GroupId{}, members_).get().refusal, Refusal::kInvalid);
  EXPECT_EQ(machines, 2);
  stop(1);
  start(members_[0], Start::kRestart);
  EXPECT_EQ(node(1).status().get().value().size(), 2U);
}

TEST_F(ApiTest, ACallbackOfStatusesDoesNotBlockTheGroups) {
  members_ = {new_member(1)};
  const auto opened = NodeImplementation::open(std::make_shared<env::PosixEnv>(),
                                               options_of(members_[0], Start::kNewCluster),
                                               [](GroupId) { return std::make_unique<Tally>(); });
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  NodeImplementation& node = *opened.value();
  std::promise<std::size_t> told;
  node.statuses([&](const Result<std::vector<GroupStatus>>& all) {
    const auto asked = std::make_shared<std::promise<void>>();
    node.with_runtime([&](Runtime& runtime) {
      runtime.status(kFirstGroup, [asked](const Result<Status>&) { asked->set_value(); });
    });
    // Waits for an answer of the event loop. The event loop must not run this callback itself, or
    // the wait would never end.
    asked->get_future().wait();
    told.set_value(all.has_value() ? all.value().size() : 0);
  });
  EXPECT_EQ(told.get_future().get(), 1U);
  node.close();
}

}  // namespace
}  // namespace quorate
