#include "quorate/client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <fstream>
#include <mutex>
#include <set>
#include <sstream>

#include "env/address.h"
#include "env/tls/certificates.h"
#include "machine/session_codec.h"
#include "node/member_requests.h"
#include "tests/support/raw_client.h"
#include "tests/support/typed_fixture.h"

namespace quorate::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class RemoteClientTest : public TypedApiTest {
 protected:
  // Writes a certificate with this common name.
  TlsFiles certificate_of(const std::string& name) {
    static const auto kCa = tls::create_ca("CA", 1).value();
    const auto own =
        tls::create_certificate(kCa, {.common_name = name, .hosts = {"127.0.0.1"}}).value();
    const std::string path = directory_ / name;
    TlsFiles files{path + ".pem", path + ".key", path + "-ca.pem"};
    std::ofstream{files.certificate} << own.certificate;
    std::ofstream{files.key} << own.key;
    std::ofstream{files.trusted_ca} << kCa.certificate;
    std::filesystem::permissions(files.key, std::filesystem::perms::owner_read);
    return files;
  }
  // Returns the options of a node that is the only member of its cluster.
  NodeOptions single_node() {
    members_ = {new_member(1)};
    client_ports_ = {"127.0.0.1:" + std::to_string(free_port())};
    return account_options(0);
  }
};

const ClientOptions kPatient{.timeout = 5min};

TEST_F(RemoteClientTest, EachCommandTakesEffectOnceWhileLeadersAreLost) {
  begin_accounts();
  const Client<Account> client{client_ports_, kPatient};
  std::vector<Future<Response<std::int64_t>>> calls;
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 1500; ++i) {
      calls.push_back(client.propose(Deposit{1}));
    }
    calls[calls.size() - 1400].wait();
    const std::size_t lost = leader();
    accounts_.erase(lost);
    open_account(lost);
  }
  std::set<std::int64_t> balances;
  for (auto& call : calls) {
    balances.insert(*call.get());
  }
  EXPECT_EQ(balances.size(), calls.size());
  EXPECT_EQ(*client.propose(GetBalance{}).get(), calls.size());
}

TEST_F(RemoteClientTest, AWaitContinuesAfterTheLossOfTheLeader) {
  begin_accounts();
  const Client<Account> client{client_ports_, kPatient};
  EXPECT_EQ(*client.wait_for_change(GetBalance{}, 7).get(), 0);
  auto remote = client.wait_for_change(GetBalance{}, 0);
  const std::size_t lost = leader();
  auto local = account((lost + 1) % 3).wait_for_change(&Account::balance, 0);
  auto stopped = account(lost).wait_for_change(GetBalance{}, 0);
  EXPECT_EQ(*client.propose(Deposit{0}).get(), 0);
  accounts_.erase(lost);
  EXPECT_FALSE(stopped.get());
  EXPECT_EQ(*client.propose(Deposit{5}).get(), 5);
  EXPECT_EQ(*remote.get(), 5);
  EXPECT_EQ(*local.get(), 5);
}

TEST_F(RemoteClientTest, AWaitIsRenewedUntilItsDeadlineOrItsCancellation) {
  begin_accounts();
  const Client<Account> client{client_ports_, kPatient};
  ASSERT_TRUE(client.propose(Deposit{0}).get());
  std::stop_source source;
  auto cancelled = client.wait_for_change(GetBalance{}, 0, {.cancel = source.get_token()});
  auto renewed = client.wait_for_change(GetBalance{}, 0);
  EXPECT_EQ(client.wait_for_change(GetBalance{}, 0, {.timeout = 700ms}).get().outcome.refusal,
            Refusal::kTimedOut);
  source.request_stop();
  EXPECT_THAT(cancelled.get().outcome.detail, HasSubstr("cancelled"));
  ASSERT_TRUE(client.propose(DepositLater{1ms, 3}).get());
  EXPECT_EQ(*renewed.get(), 3);
}

TEST_F(RemoteClientTest, AClientThatKnowsOnlyAFollowerReachesTheLeader) {
  begin_accounts([](NodeOptions& options, std::size_t) { options.forward = false; });
  const Client<Account> client{{client_ports_[(leader() + 1) % 3]}, kPatient};
  EXPECT_EQ(*client.propose(Deposit{2}).get(), 2);
  const Outcome rejected = client.propose(Deposit{-3}).get().outcome;
  EXPECT_EQ(rejected.refusal, Refusal::kRejected);
  EXPECT_EQ(rejected.detail, "the balance is too low");
}

TEST_F(RemoteClientTest, ACommandOfANewerProgramDoesNotReachTheLog) {
  begin_accounts();
  const Client<NewerAccount> client{client_ports_, kPatient};
  EXPECT_THAT(client.propose(CloseAccount{}).get().outcome.detail,
              HasSubstr("has version 1; run the new version"));
  EXPECT_EQ(*client.propose(DepositWithNote{3}).get(), 3);
}

// Two versions of a state machine. In the second one, the result has another field.
template <class Report>
struct Meter {
  struct Set {
    int level = 0;
    int noise = 0;
  };
  struct Get {};
  using Commands = quorate::Commands<Set, Get>;
  Report apply(Set set) {
    last = set;
    return apply(Get{});
  }
  [[nodiscard]] Report apply(Get /*query*/) const { return Report::of(last.level, last.noise); }
  Set last;
};
struct OldReport {
  static OldReport of(int level, int /*noise*/) { return {level}; }
  int level = 0;
};
struct NewReport {
  static NewReport of(int level, int noise) { return {level, noise}; }
  int level = 0;
  int noise = 0;
};

TEST_F(RemoteClientTest, AnOldClientNeitherFailsNorWakesUpBecauseOfANewFieldInAResult) {
  members_ = {new_member(1)};
  client_ports_ = {"127.0.0.1:" + std::to_string(free_port())};
  const auto meter = quorate::open<Meter<NewReport>>(account_options(0)).value();
  using Old = Meter<OldReport>;
  const Client<Old> client{client_ports_, kPatient};
  EXPECT_EQ(client.propose(Old::Set{1, 5}).get()->level, 1);
  auto changed = client.wait_for_change(Old::Get{}, OldReport{1});
  for (const auto& set : {Old::Set{1, 6}, Old::Set{1, 7}, Old::Set{2, 7}}) {
    ASSERT_TRUE(client.propose(set).get());
  }
  EXPECT_EQ(changed.get()->level, 2);
}

TEST_F(RemoteClientTest, ACallEndsAtItsDeadlineOrWhenItIsCancelled) {
  const Client<Account> client{{"127.0.0.1:" + std::to_string(free_port())}, kPatient};
  const Outcome late = client.propose(Deposit{1}, {.timeout = 10ms}).get().outcome;
  EXPECT_EQ(late.status, OutcomeStatus::kRefused);
  EXPECT_EQ(late.refusal, Refusal::kTimedOut);
  std::stop_source source;
  auto call = client.propose(Deposit{1}, {.cancel = source.get_token()});
  source.request_stop();
  EXPECT_THAT(call.get().outcome.detail, HasSubstr("cancelled"));
}

TEST_F(RemoteClientTest, TheToolCanWaitUntilANewMemberIsAVoter) {
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  options.client_port.address = new_member(0).address;
  options.client_port.manage_members = true;
  nodes_.emplace(NodeId{1}, open(options).value());
  members_.push_back(new_member(2));
  const auto send = [&](MembersAction action, std::chrono::milliseconds timeout) {
    return send_members_request({.addresses = {options.client_port.address}, .timeout = timeout},
                                {action, members_[1]})
        .done();
  };
  ASSERT_TRUE(send(MembersAction::kAdd, 5min));
  EXPECT_FALSE(send(MembersAction::kAwaitVoter, 100ms));
  start(members_[1], Start::kJoin);
  EXPECT_TRUE(send(MembersAction::kAwaitVoter, 5min));
  EXPECT_EQ(node(1).group().status().get()->voters.size(), 2U);
}

TEST_F(RemoteClientTest, AnInvalidAddressIsReportedByEachCall) {
  EXPECT_THAT(Client<Account>{{"no port"}}.propose(Deposit{1}).get().outcome.detail,
              HasSubstr("no port"));
}

TEST_F(RemoteClientTest, ACallbackCanDestroyItsClient) {
  begin_accounts();
  std::promise<std::int64_t> balance;
  {
    const Client<Account> client{client_ports_, kPatient};
    client.propose(Deposit{4},
                   [client, &balance](const auto& response) { balance.set_value(*response); });
  }
  EXPECT_EQ(balance.get_future().get(), 4);
}

TEST_F(RemoteClientTest, AtTheLimitANewConnectionReplacesTheLongestIdleOne) {
  begin_accounts([](NodeOptions& options, std::size_t) { options.client_port.max_clients = 2; });
  const sockaddr_in port{
      AF_INET, htons(env::Address::parse(client_ports_[0])->port), {htonl(INADDR_LOOPBACK)}, {}};
  std::array<int, 2> silent{};
  for (int& each : silent) {
    each = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ASSERT_EQ(::connect(each, reinterpret_cast<const sockaddr*>(&port), sizeof port), 0);
  }
  EXPECT_TRUE(Client<Account>({client_ports_[0]}, kPatient).propose(GetBalance{}).get());
  char byte = 0;
  EXPECT_LE(::recv(silent[0], &byte, 1, 0), 0) << "the node closes this connection";
  std::ranges::for_each(silent, ::close);
}

TEST_F(RemoteClientTest, ClientsManageTheMembersOnlyIfTheNodeAllowsIt) {
  begin_accounts(
      [](NodeOptions& options, std::size_t i) { options.client_port.manage_members = i != 0; });
  const auto send_to = [&](std::size_t i, MembersAction action) {
    return send_members_request({.addresses = {client_ports_[i]}, .timeout = 5min},
                                {action, members_[2]});
  };
  EXPECT_THAT(send_to(0, MembersAction::kRemove).detail, HasSubstr("client_port.manage_members"));
  EXPECT_THAT(send_to(1, MembersAction::kList).result,
              HasSubstr("n3 " + members_[2].address + " voter"));
}

TEST_F(RemoteClientTest, APortWithTlsAcceptsOnlyClientsWithACertificate) {
  const TlsFiles files = certificate_of("n");
  begin_accounts([&](NodeOptions& options, std::size_t) { options.client_port.tls = files; });
  const Client<Account> trusted{client_ports_, {.timeout = 5min, .tls = files}};
  EXPECT_EQ(*trusted.propose(Deposit{1}).get(), 1);
  EXPECT_FALSE(Client<Account>{client_ports_}.propose(GetBalance{}, {.timeout = 300ms}).get());

  NodeOptions unprotected = account_options(0);
  unprotected.tls = std::exchange(unprotected.client_port.tls, {});
  EXPECT_THAT(quorate::open<Account>(unprotected).error().message,
              HasSubstr("client_port.tls: empty"));
}

TEST_F(RemoteClientTest, AClientUsesRenewedFilesOnceTheyAreComplete) {
  NodeOptions options = single_node();
  options.client_port.tls = certificate_of("node");
  std::string caller;
  std::mutex mutex;
  options.client_port.authorize = [&](const ClientCall& call) {
    const std::scoped_lock lock{mutex};
    caller = call.client;
    return true;
  };
  const TlsFiles files = certificate_of("old");
  const TlsFiles renewed = certificate_of("new");
  const Client<Account> client{client_ports_, {.timeout = 5min, .tls = files}};
  const auto caller_after_a_start = [&] {
    const auto node = quorate::open<Account>(options);
    options.start = Start::kRestart;
    EXPECT_TRUE(node && client.propose(GetBalance{}).get());
    const std::scoped_lock lock{mutex};
    return caller;
  };
  EXPECT_EQ(caller_after_a_start(), "old");
  std::filesystem::rename(renewed.certificate, files.certificate);
  EXPECT_EQ(caller_after_a_start(), "old");
  std::filesystem::rename(renewed.key, files.key);
  EXPECT_EQ(caller_after_a_start(), "new");
}

// Eve knows every byte that Ann has sent. Her node has no TLS, so that the test can send any bytes.
TEST_F(RemoteClientTest, AnotherClientCannotUseOrCloseASession) {
  const TlsFiles files = certificate_of("node");
  begin_accounts([&](NodeOptions& options, std::size_t i) {
    options.client_port.tls = i == 0 ? files : TlsFiles{};
  });
  const Client<Account> ann{{client_ports_[0]}, {.timeout = 5min, .tls = certificate_of("ann")}};
  const Index index = ann.propose(Deposit{5}).get().outcome.position.index;
  const auto read_log = [&] { return account(1).group().read_log(index).get().value(); };
  wait_until([&] { return !read_log().empty(); });
  const std::string body = read_log().at(0).bytes.substr(detail::kTimedHeadBytes);
  ASSERT_EQ(body.substr(0, 4),
            "\x03"
            "ann");
  const std::string command = body.substr(4);
  auto next = std::get<session::RunInSession>(session::decode_command(command).value());
  ++next.sequence;

  const RawClient eve{client_ports_[1]};
  const auto send = [&](const std::string& bytes) {
    Outcome outcome;
    while (!outcome.done() && outcome.refusal != Refusal::kInvalid) {  // an election can interfere
      outcome = eve.call(request_frame(bytes)).value();
    }
    return outcome;
  };
  for (const std::string& bytes :
       {command, session::encode(next), session::encode(session::CloseSession{next.session})}) {
    EXPECT_EQ(send(bytes).result,
              session::encode(session::SessionRefused{session::SessionRefusal::kNoSession}));
  }
  EXPECT_EQ(send(body).refusal, Refusal::kInvalid);
  EXPECT_EQ(*ann.propose(Deposit{5}).get(), 10);
}

TEST_F(RemoteClientTest, WaitsAboveTheLimitOfAnIdentityStillSeeAChange) {
  const auto node = quorate::open<Account>(single_node()).value();
  std::vector<Client<Account>> clients;
  std::vector<Future<Response<std::int64_t>>> waits;
  for (int i = 0; i < 2; ++i) {
    const auto& client = clients.emplace_back(client_ports_, kPatient);
    ASSERT_TRUE(client.propose(GetBalance{}).get());
    for (int j = 0; j < 700; ++j) {
      waits.push_back(client.wait_for_change(GetBalance{}, 0));
    }
    ASSERT_TRUE(client.propose(GetBalance{}).get());
  }
  ASSERT_TRUE(node.propose(Deposit{3}).get());
  for (auto& wait : waits) {
    ASSERT_EQ(wait.get().value, 3);
  }
}

enum class SeatProblem : std::uint8_t { kTaken, kFree };
struct HoldSeat {
  std::string user;
};
struct GetHolder {};
struct FreeSeat {
  static constexpr bool kInternal = true;
};
struct SellSeat {
  static constexpr int kSince = 2;
};
struct Seat {
  using Commands = quorate::Commands<HoldSeat, GetHolder, FreeSeat, SellSeat>;
  static constexpr int kVersion = 2;

  Result<void> apply(HoldSeat hold) {
    if (!holder.empty()) {
      return Rejected{SeatProblem::kTaken, holder + " holds the seat"};
    }
    holder = std::move(hold.user);
    return {};
  }
  Result<std::string> apply(GetHolder /*query*/) const {
    if (holder.empty()) {
      throw Rejected{SeatProblem::kFree, "the seat is free"};
    }
    return holder;
  }
  void apply(FreeSeat /*command*/) { holder.clear(); }
  Result<int> apply(SellSeat /*command*/) { return Error{ErrorCode::kNotFound, "no buyer"}; }

  std::string holder;
};
// The commands of Seat and a further one, without their declarations.
template <int Position>
struct Forged {};
struct ForgedSeat {
  using Commands =
      quorate::Commands<RemovedCommand, RemovedCommand, Forged<2>, Forged<3>, Forged<4>>;
  template <int Position>
  void apply(Forged<Position> /*command*/) {}
};

TEST_F(RemoteClientTest, MembersAndClientsCanTellRejectionsApart) {
  const auto seat = quorate::open<Seat>(single_node()).value();
  const Client<Seat> client{client_ports_, kPatient};
  const auto expect_rejected = [&](const auto& command, std::optional<SeatProblem> reason,
                                   const char* text) {
    for (const Outcome& outcome :
         {client.propose(command).get().outcome, seat.propose(command).get().outcome}) {
      EXPECT_EQ(outcome.refusal, Refusal::kRejected);
      EXPECT_EQ(outcome.detail, text);
      for (const SeatProblem each : {SeatProblem::kTaken, SeatProblem::kFree}) {
        EXPECT_EQ(outcome.rejected_as(each), each == reason) << text;
      }
    }
  };
  expect_rejected(GetHolder{}, SeatProblem::kFree, "the seat is free");
  ASSERT_TRUE(client.propose(HoldSeat{"ann"}).get());
  expect_rejected(HoldSeat{"bob"}, SeatProblem::kTaken, "ann holds the seat");
  expect_rejected(SellSeat{}, std::nullopt, "no buyer");
  EXPECT_EQ(*client.propose(GetHolder{}).get(), "ann");
}

TEST_F(RemoteClientTest, ThePortRefusesInternalAndUndeclaredCommands) {
  const auto seat = quorate::open<Seat>(single_node()).value();
  const Client<ForgedSeat> client{client_ports_, kPatient};
  const Outcome internal = client.propose(Forged<2>{}).get().outcome;
  EXPECT_EQ(internal.refusal, Refusal::kForbidden);
  EXPECT_THAT(internal.detail, HasSubstr("FreeSeat is internal"));
  EXPECT_THAT(client.propose(Forged<3>{}).get().outcome.detail,
              HasSubstr("does not declare the version"));
  EXPECT_THAT(client.propose(Forged<4>{}).get().outcome.detail,
              HasSubstr("does not know command number 5"));
  EXPECT_TRUE(seat.propose(FreeSeat{}).get());
}

TEST_F(RemoteClientTest, ANewNodeRefusesAnEarlyCommandOfANewClient) {
  begin_accounts();
  accounts_.erase(0);
  const auto newer = quorate::open<NewerAccount>(account_options(0)).value();
  const Client<NewerAccount> client{{client_ports_[0]}, kPatient};
  EXPECT_THAT(client.propose(CloseAccount{}).get().outcome.detail,
              HasSubstr("command needs version 2"));
  EXPECT_EQ(*client.propose(DepositWithNote{3}).get(), 3);
}

TEST_F(RemoteClientTest, AProgramAuthorizesRequestsByTheCertificate) {
  NodeOptions options = single_node();
  options.client_port.manage_members = true;
  options.client_port.authorize = [](const ClientCall& call) {
    if (call.as<SellSeat>() != nullptr) {
      throw std::runtime_error{"no rule"};
    }
    const auto* hold = call.as<HoldSeat>();
    return call.client == (hold != nullptr ? hold->user : "admin");
  };
  EXPECT_THAT(quorate::open<Seat>(options).error().message, HasSubstr("set `client_port.tls`"));
  options.client_port.tls = certificate_of("node");
  const auto seat = quorate::open<Seat>(options).value();
  const TlsFiles files = certificate_of("ann");
  const Client<Seat> ann{client_ports_, {.timeout = 5min, .tls = files}};
  EXPECT_THAT(ann.propose(HoldSeat{"bob"}).get().outcome.detail, HasSubstr("\"ann\" may not send"));
  EXPECT_TRUE(ann.propose(HoldSeat{"ann"}).get());
  EXPECT_EQ(ann.propose(GetHolder{}).get().outcome.refusal, Refusal::kForbidden);
  EXPECT_EQ(ann.propose(SellSeat{}).get().outcome.refusal, Refusal::kForbidden);
  RemoteGroup group{.addresses = client_ports_, .timeout = 5min};
  group.tls = files;
  EXPECT_EQ(send_members_request(group, {MembersAction::kList, {}}).refusal, Refusal::kForbidden);
  group.tls = certificate_of("admin");
  EXPECT_TRUE(send_members_request(group, {MembersAction::kList, {}}).done());
}

// ---- Many groups

// Three nodes, which share the first group. The group kSeatGroup has another state machine.
class ManyGroupsClientTest : public TypedApiTest {
 protected:
  static constexpr GroupId kSeatGroup{1000};

  explicit ManyGroupsClientTest(std::size_t apply_threads = 1) {
    for (std::size_t i = 0; i < 3; ++i) {
      members_.push_back(new_member(i + 1));
      client_ports_.push_back(new_member(0).address);
    }
    const auto machines = [](GroupId group) {
      return group == kSeatGroup ? typed_machine<Seat>() : typed_machine<Account>();
    };
    for (std::size_t i = 0; i < 3; ++i) {
      NodeOptions options = account_options(i);
      options.apply_threads = apply_threads;
      nodes_.emplace(members_[i].id, Node::open(options, machines).value());
    }
  }

  // Creates a group whose only member is this node.
  Future<Outcome> create(GroupId group, std::uint64_t id) {
    return node(id).create(group, {members_[id - 1]});
  }
  // Returns the number of established connections to the client ports.
  [[nodiscard]] std::size_t connections() const {
    std::set<std::string> found;  // a line can appear twice while the table changes
    std::ifstream table{"/proc/net/tcp"};
    for (std::string line; std::getline(table, line);) {
      std::array<std::string, 4> field;  // number, local address, remote address, state
      std::istringstream{line} >> field[0] >> field[1] >> field[2] >> field[3];
      const auto is_target = [&](const std::string& port) {
        return std::stoi(field[2].substr(9), nullptr, 16) == env::Address::parse(port)->port;
      };
      if (field[3] == "01" && std::ranges::any_of(client_ports_, is_target)) {
        found.insert(field[1] + field[2]);
      }
    }
    return found.size();
  }
  static std::ptrdiff_t threads() {
    return std::distance(std::filesystem::directory_iterator{"/proc/self/task"}, {});
  }
};

TEST_F(ManyGroupsClientTest, HundredsOfGroupsShareOneThreadAndOneConnectionToEachNode) {
  constexpr std::int64_t kGroups = 300;
  std::vector<Future<Outcome>> created;
  created.push_back(create(kSeatGroup, 3));
  for (std::uint64_t id = 2; id <= kGroups; ++id) {
    created.push_back(create(GroupId{id}, id % 3 + 1));
  }
  for (auto& each : created) {
    ASSERT_TRUE(each.get().done());
  }
  const std::ptrdiff_t threads_before = threads();
  const Client<Account> client{client_ports_, kPatient};
  std::vector<Future<Response<std::int64_t>>> waits;
  std::vector<Future<Response<std::int64_t>>> calls;
  for (std::int64_t id = 1; id <= kGroups; ++id) {
    const Client<Account> shard = client.group(GroupId{static_cast<std::uint64_t>(id)});
    waits.push_back(shard.wait_for_change(GetBalance{}, 0));
    calls.push_back(shard.propose(Deposit{id}));
  }
  for (std::size_t i = 0; i < calls.size(); ++i) {
    ASSERT_EQ(calls[i].get().value, static_cast<std::int64_t>(i + 1));
    ASSERT_EQ(waits[i].get().value, static_cast<std::int64_t>(i + 1));
  }
  const Client<Seat> seat = client.group<Seat>(kSeatGroup);
  ASSERT_TRUE(seat.propose(HoldSeat{"ann"}).get());
  EXPECT_EQ(*seat.propose(GetHolder{}).get(), "ann");
  EXPECT_THAT(connections(), ::testing::AllOf(::testing::Ge(1U), ::testing::Le(3U)));
  EXPECT_LT(threads() - threads_before, kGroups / 10) << "the nodes may start a few helpers";
}

class BlockedGroupsClientTest : public ManyGroupsClientTest {
 protected:
  // The groups from 2 up to this one can have more requests than their connection takes.
  static constexpr std::uint64_t kLastBlocked = 2 + kMaxRequestsOfConnection / kMaxClientRequests;

  BlockedGroupsClientTest() : ManyGroupsClientTest(kLastBlocked) {}
};

TEST_F(BlockedGroupsClientTest, GroupsThatCannotAnswerDoNotBlockTheOthers) {
  const Client<Account> client{client_ports_, kPatient};
  constexpr GroupId kLeaderless{50};
  ASSERT_TRUE(node(1).create(kLeaderless, members_).get().done());
  auto leaderless = client.group(kLeaderless).propose(Deposit{1});
  std::vector<BlockedMachine> blocked;
  for (GroupId id{2}; id.value() <= kLastBlocked; id = GroupId{id.value() + 1}) {
    ASSERT_TRUE(create(id, 1).get().done());
    ASSERT_TRUE(client.group(id).propose(Deposit{0}).get());
    blocked.emplace_back(node(1).group(id));
  }
  std::vector<Future<Response<std::int64_t>>> stuck;
  for (std::uint64_t id = 2; id <= kLastBlocked; ++id) {
    for (std::uint64_t i = 0; i < kMaxClientRequests; ++i) {
      stuck.push_back(client.group(GroupId{id}).propose(Deposit{1}));
    }
  }
  constexpr GroupId kHealthy{60};
  ASSERT_TRUE(create(kHealthy, 1).get().done());
  for (std::int64_t balance = 1; balance <= 20; ++balance) {
    ASSERT_EQ(client.group(kHealthy).propose(Deposit{1}).get().value, balance);
  }

  ASSERT_TRUE(node(2).create(kLeaderless, members_).get().done());
  EXPECT_EQ(leaderless.get().value, 1);
  blocked.clear();
  for (auto& call : stuck) {
    ASSERT_TRUE(call.get());
  }
  EXPECT_EQ(*client.group(GroupId{2}).propose(GetBalance{}).get(), kMaxClientRequests);
}

TEST_F(ManyGroupsClientTest, AClientFollowsAGroupThatMovesToAnotherNode) {
  constexpr GroupId kShard{2};
  ASSERT_TRUE(create(kShard, 1).get().done());
  const auto shard = Client<Account>{client_ports_, kPatient}.group(kShard);
  ASSERT_EQ(shard.propose(Deposit{1}).get().value, 1);
  auto wait = shard.wait_for_change(GetBalance{}, 1);
  ASSERT_TRUE(node(3).join(kShard).get().done());
  wait_until([&] {
    node(1).group(kShard).change({{members_[2]}, {}}).wait();
    const GroupStatus moved = node(3).group(kShard).status().get().value();
    return moved.role == Role::kLeader && moved.members.size() == 1;
  });
  EXPECT_EQ(shard.propose(Deposit{1}).get().value, 2);
  EXPECT_EQ(wait.get().value, 2);
}

}  // namespace
}  // namespace quorate::testing
