#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quorate/session.h"
#include "tests/support/typed_fixture.h"

namespace quorate::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

// Applies commands directly to a state machine.
class TypedMachineTest : public ::testing::Test {
 protected:
  Result<std::string> apply_bytes(const std::string& bytes) {
    const Command command{index_ = index_.next(), term_, bytes};
    std::vector<Result<std::string>> results;
    EXPECT_TRUE(machine_->apply({&command, 1}, {}, results).has_value());
    return results.at(0);
  }
  // Applies a command with this time on the leader's clock.
  template <class Typed>
  auto apply(const Typed& command, Duration time) {
    const auto result = apply_bytes(encode_command<Account>(command, Timestamp{time}));
    return detail::ValueReader::result<detail::ResultOf<Account, Typed>>(result.value());
  }
  Duration time_at(Duration leader_time) {
    return apply(GetTime{}, leader_time).time_since_epoch();
  }
  void restart() {
    const std::string saved = machine_->save();
    machine_ = typed_machine<Account>();
    ASSERT_TRUE(machine_->load(saved).has_value());
  }

  std::unique_ptr<MemoryMachine> machine_ = typed_machine<Account>();
  Index index_;
  Term term_{1};
};

TEST_F(TypedMachineTest, TimeContinuesIfTheClockOfANewLeaderIsBehind) {
  EXPECT_EQ(time_at(100s), 100s);
  term_ = Term{2};
  EXPECT_EQ(time_at(40s), 100s);
  restart();
  EXPECT_EQ(time_at(45s), 105s);
  EXPECT_EQ(time_at(5s), 105s) << "the leader's clock was set back";
  EXPECT_EQ(time_at(6s), 106s);
  term_ = Term{3};
  EXPECT_EQ(time_at(110s), 110s);
}

TEST_F(TypedMachineTest, ATimerExpiresOnceBeforeTheFirstLaterCommand) {
  apply(DepositLater{5s, 7}, 10s);
  restart();
  EXPECT_EQ(detail::timers_of(*machine_).next_timer(), Timestamp{15s});
  EXPECT_EQ(apply(Deposit{0}, 14s), 0);
  EXPECT_EQ(apply(Deposit{0}, 15s), 7);
  EXPECT_EQ(apply(Deposit{0}, 99s), 7);
  EXPECT_EQ(detail::timers_of(*machine_).next_timer(), std::nullopt);
}

TEST_F(TypedMachineTest, CancelledAndRejectedTimersHaveNoEffect) {
  const TimerId timer = apply(DepositLater{5s, 7}, 10s);
  apply(DepositLater{5s, -1}, 10s);
  EXPECT_TRUE(apply(CancelDeposit{timer}, 11s));
  EXPECT_FALSE(apply(CancelDeposit{timer}, 11s));
  EXPECT_EQ(apply(Deposit{0}, 99s), 0);
}

TEST_F(TypedMachineTest, ASessionExpiresAfterItsTime) {
  const auto in_session = [this](const std::string& bytes, Duration time) {
    std::string entry = encode_command<Account>(GetTime{}, Timestamp{time});
    entry.resize(detail::kTimedHeadBytes);
    entry[0] = static_cast<char>(detail::TimedKind::kFromClient);
    return apply_bytes(entry + "\003ann" + bytes).value();
  };
  auto session = Session::from_result(in_session(Session::open_command(10'000'000), 100s));
  const std::string deposit = encode_command<Account>(Deposit{1}).substr(detail::kTimedHeadBytes);
  const auto first = session->command(deposit);
  in_session(first.bytes, 109s);
  EXPECT_TRUE(session->result(first.sequence, in_session(first.bytes, 118s)).has_value());
  const auto second = session->command(deposit);
  EXPECT_EQ(session->result(second.sequence, in_session(second.bytes, 129s)).error().code,
            ErrorCode::kNotFound);
  EXPECT_EQ(apply(Deposit{0}, 130s), 1);
}

TEST_F(TypedMachineTest, InvalidBytesAreRejected) {
  EXPECT_THAT(apply_bytes("+1").error().message, HasSubstr("only typed commands"));
  EXPECT_THAT(apply_bytes(encode_command<Account>(Deposit{1}) + "x").error().message,
              HasSubstr("invalid"));
}

TEST_F(TypedMachineTest, AnOlderProgramNamesTheVersionThatItNeeds) {
  using ::testing::ThrowsMessage;
  const auto needs_version = HasSubstr("has version 1, and this data needs version 2");
  EXPECT_TRUE(apply_bytes(encode_command<NewerAccount>(DepositWithNote{1})).has_value());
  EXPECT_THAT([&] { machine_->execute(encode_command<NewerAccount>(DepositWithNote{1, "x"})); },
              ThrowsMessage<std::runtime_error>(needs_version));
  const auto newer = typed_machine<NewerAccount>();
  newer->execute(encode_command<NewerAccount>(CloseAccount{}));
  EXPECT_THAT(machine_->load(newer->save()).error().message, needs_version);
}

TEST_F(TypedMachineTest, TwoVersionsSaveTheSameBytesUntilANewFieldIsUsed) {
  const auto newer = typed_machine<NewerAccount>();
  for (const std::string& command :
       {encode_command<Account>(Deposit{1}), encode_command<NewerAccount>(DepositWithNote{2})}) {
    EXPECT_EQ(machine_->execute(command), newer->execute(command));
    EXPECT_EQ(machine_->save(), newer->save());
  }
}

// docs/reference/formats/typed.md explains these bytes. Never change this test: add one for each
// new format.
TEST_F(TypedMachineTest, CommandsAndSnapshotsOfFormatOneAreReadable) {
  using namespace std::string_literals;
  ASSERT_TRUE(
      machine_->load("\x01\x01\0\x01\0\x01\x01\xd0\x0f\x01\x04\0\0\x31\x04\x03\0\x05\0\x31\x0a"s)
          .has_value());
  EXPECT_EQ(apply_bytes("\xa1\x40\x42\x0f\0\0\0\0\0\x01\x00\x31\x0a"s).value(), "\x18");
}

TEST_F(TypedMachineTest, SessionsWithOwnersAreReadable) {
  using namespace std::string_literals;
  const std::string sessions =
      "\x01\x05\x01\x01\x7f\x01\0\x04"
      "ann\0"s;
  ASSERT_TRUE(machine_->load("\x01\0\0\x01\0\0\0\x0c"s + sessions + "\x31\x0a").has_value());
  const std::string head = "\xa3\0\0\0\0\0\0\0\0\x03"s;
  const std::string deposit = "\x02\x01\x01\0\0\0\x31\x04"s;
  EXPECT_EQ(apply_bytes(head + "eve" + deposit).value(), "\x04\x01");
  EXPECT_EQ(apply_bytes(head + "ann" + deposit).value(), "\x01\x0e");
  EXPECT_THAT(apply_bytes(head + "an").error().message, HasSubstr("cut short"));
}

// A later version of Account with a constructor, local data and a new replicated field.
class ObservedAccount {
 public:
  using Commands = quorate::Commands<Deposit>;
  ObservedAccount(std::vector<std::string>& calls, const std::string& name) : calls_(calls) {
    calls_.push_back("construct " + name);
  }
  auto fields() { return std::tie(balance_, bonus_); }
  void after_load() { calls_.push_back("load " + std::to_string(balance_)); }
  std::int64_t apply(Deposit deposit) {
    return balance_ += deposit.amount + std::exchange(bonus_, 0);
  }

 private:
  std::int64_t balance_ = 0;
  std::int64_t bonus_ = 100;
  std::vector<std::string>& calls_;
};

TEST_F(TypedMachineTest, ALoadKeepsLocalDataAndResetsOmittedFieldsToTheirInitialValues) {
  apply(Deposit{5}, 1s);
  const std::string without_bonus = machine_->save();
  std::vector<std::string> calls;
  machine_ = typed_machine<ObservedAccount>(std::ref(calls), "ann");
  EXPECT_EQ(apply(Deposit{1}, 1s), 101);
  ASSERT_TRUE(machine_->load(machine_->save()).has_value());
  EXPECT_EQ(apply(Deposit{1}, 1s), 102);
  ASSERT_TRUE(machine_->load(without_bonus).has_value());
  EXPECT_EQ(apply(Deposit{1}, 1s), 106);
  EXPECT_THAT(calls, ::testing::ElementsAre("construct ann", "load 101", "load 5"));
}

TEST_F(TypedApiTest, CommandsQueriesAndReadsReturnTypedValuesAtEveryMember) {
  begin_accounts();
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(*deposit(i, 5), 5 * (i + 1));
  }
  const Index last = deposit(0, 0).outcome.position.index;
  const auto balance = account(1).propose(GetBalance{}).get();
  EXPECT_EQ(*balance, 15);
  EXPECT_GE(balance.outcome.position.index, last);
  EXPECT_EQ(*account(2).read(&Account::balance).get(), 15);
  EXPECT_EQ(*account(2).read([](const auto& state) { return -state.balance; }).get(), -15);
  const auto rejected = deposit(0, -99);
  EXPECT_FALSE(rejected);
  EXPECT_EQ(rejected.outcome.detail, "the balance is too low");
}

TEST_F(TypedApiTest, ATimerExpiresWithoutFurtherCommandsAfterAllNodesWereRestarted) {
  begin_accounts();
  const std::size_t follower = (leader() + 1) % 3;
  const auto timer = account(follower).propose(DepositLater{1s, 7}).get();
  EXPECT_GT(timer->due, Timestamp{std::chrono::years{50}}) << "the leader has written its time";
  ASSERT_TRUE(account(follower).group().snapshot().get().done());
  accounts_.clear();
  for (std::size_t i = 0; i < 3; ++i) {
    open_account(i);
  }
  wait_until([&] { return account(follower).read(&Account::balance).get().value == 7; });
  EXPECT_EQ(*deposit(0, 0), 7);
}

struct SetAlarm {};
struct Ring {};
// A state machine whose timer throws an exception of this type.
template <class Exception>
struct Alarm {
  using Commands = quorate::Commands<SetAlarm, Ring>;
  int apply(SetAlarm /*command*/, Timers<Alarm>& timers) {
    timers.start(1ms, Ring{});
    return ++count;
  }
  void apply(Ring /*command*/) { throw Exception{"the bell is broken"}; }
  int count = 0;
};

struct Forever {
  using Commands = quorate::Commands<SetAlarm, Ring>;
  int apply(SetAlarm /*command*/, Timers<Forever>& timers) {
    timers.start(std::chrono::milliseconds::max(), Ring{});
    timers.start(std::chrono::hours::max(), Ring{});
    return rings;
  }
  void apply(Ring /*command*/) { ++rings; }
  int rings = 0;
};

TEST_F(TypedApiTest, ATimerWithTheLongestDelayNeverExpires) {
  members_ = {new_member(1)};
  client_ports_ = {""};
  const auto forever = quorate::open<Forever>(account_options(0));
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(*forever->propose(SetAlarm{}).get(), 0);
  }
}

TEST_F(TypedApiTest, ACorrectedProgramCanRejectATimerThatHasThrown) {
  members_ = {new_member(1)};
  client_ports_ = {""};
  {
    const auto broken = quorate::open<Alarm<std::logic_error>>(account_options(0));
    const Group& group = broken->group();
    ASSERT_EQ(*broken->propose(SetAlarm{}).get(), 1);
    wait_until([&] { return group.status().get()->health == Health::kStateMachineFailed; });
    const GroupStatus failed = group.status().get().value();
    EXPECT_THAT(failed.health_detail, HasSubstr("a timer has failed: the bell is broken"));
  }
  const auto corrected = quorate::open<Alarm<Rejected>>(account_options(0));
  EXPECT_EQ(*corrected->propose(SetAlarm{}).get(), 2);
}

}  // namespace
}  // namespace quorate::testing
