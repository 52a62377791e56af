#include "quorate/client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <fstream>
#include <set>

#include "env/address.h"
#include "env/tls/certificates.h"
#include "node/member_requests.h"
#include "tests/support/typed_fixture.h"

namespace quorate::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using RemoteClientTest = TypedApiTest;

const ClientSettings kPatient{.deadline = 5min};

TEST_F(RemoteClientTest, EachCommandTakesEffectOnceWhileLeadersAreLost) {
  begin_accounts();
  const Client<Account> client{client_ports_, kPatient};
  std::vector<Future<Response<std::int64_t>>> calls;
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 1500; ++i) {
      calls.push_back(client.call(Deposit{1}));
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
  EXPECT_EQ(*client.call(GetBalance{}).get(), calls.size());
}

TEST_F(RemoteClientTest, AClientThatKnowsOnlyAFollowerReachesTheLeader) {
  begin_accounts([](NodeOptions& options, std::size_t) { options.forward = false; });
  const Client<Account> client{{client_ports_[(leader() + 1) % 3]}, kPatient};
  EXPECT_EQ(*client.call(Deposit{2}).get(), 2);
  const Outcome rejected = client.call(Deposit{-3}).get().outcome;
  EXPECT_EQ(rejected.why, Refusal::kInvalid);
  EXPECT_EQ(rejected.detail, "the balance is too low");
}

TEST_F(RemoteClientTest, ACommandOfANewerProgramDoesNotReachTheLog) {
  begin_accounts();
  const Client<NewerAccount> client{client_ports_, kPatient};
  EXPECT_THAT(client.call(CloseAccount{}).get().outcome.detail,
              HasSubstr("does not know command number 6"));
  EXPECT_EQ(*client.call(DepositWithNote{3}).get(), 3);
}

TEST_F(RemoteClientTest, ACallEndsAtItsDeadlineOrWhenItIsCancelled) {
  const Client<Account> client{{"127.0.0.1:" + std::to_string(free_port())}, kPatient};
  const Outcome late = client.call(Deposit{1}, {.deadline = 10ms}).get().outcome;
  EXPECT_EQ(late.fate, Fate::kRefused);
  EXPECT_EQ(late.why, Refusal::kTimedOut);
  std::stop_source source;
  auto call = client.call(Deposit{1}, {.cancel = source.get_token()});
  source.request_stop();
  EXPECT_THAT(call.get().outcome.detail, HasSubstr("cancelled"));
}

TEST_F(RemoteClientTest, AnInvalidAddressIsReportedByEachCall) {
  EXPECT_THAT(Client<Account>{{"no port"}}.call(Deposit{1}).get().outcome.detail,
              HasSubstr("no port"));
}

TEST_F(RemoteClientTest, ACallbackCanDestroyItsClient) {
  begin_accounts();
  std::promise<std::int64_t> balance;
  {
    const Client<Account> client{client_ports_, kPatient};
    client.call(Deposit{4},
                [client, &balance](const auto& response) { balance.set_value(*response); });
  }
  EXPECT_EQ(balance.get_future().get(), 4);
}

TEST_F(RemoteClientTest, AtTheLimitANewConnectionReplacesTheLongestIdleOne) {
  begin_accounts([](NodeOptions& options, std::size_t) { options.max_clients = 2; });
  const sockaddr_in port{
      AF_INET, htons(env::Address::parse(client_ports_[0])->port), {htonl(INADDR_LOOPBACK)}, {}};
  std::array<int, 2> silent{};
  for (int& each : silent) {
    each = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ASSERT_EQ(::connect(each, reinterpret_cast<const sockaddr*>(&port), sizeof port), 0);
  }
  EXPECT_TRUE(Client<Account>({client_ports_[0]}, kPatient).call(GetBalance{}).get());
  char byte = 0;
  EXPECT_LE(::recv(silent[0], &byte, 1, 0), 0) << "the node closes this connection";
  std::ranges::for_each(silent, ::close);
}

TEST_F(RemoteClientTest, ClientsManageTheMembersOnlyIfTheNodeAllowsIt) {
  begin_accounts(
      [](NodeOptions& options, std::size_t i) { options.clients_manage_members = i != 0; });
  const auto send_to = [&](std::size_t i, MembersAction action) {
    return send_members_request({.addresses = {client_ports_[i]}, .deadline = 5min},
                                {action, members_[2]});
  };
  EXPECT_THAT(send_to(0, MembersAction::kRemove).detail, HasSubstr("clients_manage_members"));
  EXPECT_THAT(send_to(1, MembersAction::kList).result,
              HasSubstr("n3 " + members_[2].address + " voter"));
}

TEST_F(RemoteClientTest, APortWithTlsAcceptsOnlyClientsWithACertificate) {
  const auto ca = tls::create_ca("CA", 1).value();
  const auto own =
      tls::create_certificate(ca, {.common_name = "n", .hosts = {"127.0.0.1"}}).value();
  const TlsFiles files{directory_ / "own.pem", directory_ / "own.key", directory_ / "ca.pem"};
  std::ofstream{files.certificate} << own.certificate;
  std::ofstream{files.key} << own.key;
  std::ofstream{files.trusted_ca} << ca.certificate;
  std::filesystem::permissions(files.key, std::filesystem::perms::owner_read);
  begin_accounts([&](NodeOptions& options, std::size_t) { options.client_tls = files; });
  const Client<Account> trusted{client_ports_, {.deadline = 5min, .tls = files}};
  EXPECT_EQ(*trusted.call(Deposit{1}).get(), 1);
  EXPECT_FALSE(Client<Account>{client_ports_}.call(GetBalance{}, {.deadline = 300ms}).get());

  NodeOptions unprotected = account_options(0);
  unprotected.tls = std::exchange(unprotected.client_tls, {});
  EXPECT_THAT(quorate::open<Account>(unprotected).error().message, HasSubstr("client_tls: empty"));
}

}  // namespace
}  // namespace quorate::testing
