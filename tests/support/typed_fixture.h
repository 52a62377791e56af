// A typed state machine for tests, and a fixture that runs it on three nodes with client ports.
#pragma once

#include <gmock/gmock.h>

#include "quorate/typed.h"
#include "tests/support/api_fixture.h"

namespace quorate::testing {

struct Deposit {
  std::int64_t amount = 0;
};
struct DepositLater {
  std::chrono::milliseconds delay{0};
  std::int64_t amount = 0;
};
struct CancelDeposit {
  TimerId timer;
};
struct GetBalance {};
struct GetTime {};

struct Account {
  using Commands = quorate::Commands<Deposit, DepositLater, CancelDeposit, GetBalance, GetTime>;
  static constexpr int kVersion = 1;

  std::int64_t apply(Deposit deposit) {
    if (balance + deposit.amount < 0) {
      throw Rejected{"the balance is too low"};
    }
    return balance += deposit.amount;
  }
  TimerId apply(DepositLater later, Timers<Account>& timers) {
    return timers.start(later.delay, Deposit{later.amount});
  }
  bool apply(CancelDeposit cancel, Timers<Account>& timers) { return timers.cancel(cancel.timer); }
  [[nodiscard]] std::int64_t apply(GetBalance /*query*/) const { return balance; }
  Timestamp apply(GetTime /*command*/, Timestamp now) { return now; }

  std::int64_t balance = 0;
};

// The next version of Account. It has a new field and a new command.
struct DepositWithNote {
  std::int64_t amount = 0;
  std::string note = {};
  [[nodiscard]] int needed_version() const { return note.empty() ? 0 : 2; }
};
struct CloseAccount {
  static constexpr int kSince = 2;
};
struct NewerAccount {
  using Commands = quorate::Commands<DepositWithNote, RemovedCommand, RemovedCommand,
                                     RemovedCommand, RemovedCommand, CloseAccount>;
  static constexpr int kVersion = 2;

  std::int64_t apply(const DepositWithNote& deposit) { return balance += deposit.amount; }
  void apply(CloseAccount /*command*/) { is_closed = true; }

  std::int64_t balance = 0;
  bool is_closed = false;
};

class TypedApiTest : public ApiTest {
 protected:
  ~TypedApiTest() override { accounts_.clear(); }

  // Starts three nodes. `adjust` can change the options of each.
  void begin_accounts(std::function<void(NodeOptions&, std::size_t)> adjust = {}) {
    adjust_ = std::move(adjust);
    for (std::size_t i = 0; i < 3; ++i) {
      members_.push_back(new_member(i + 1));
      client_ports_.push_back("127.0.0.1:" + std::to_string(free_port()));
    }
    for (std::size_t i = 0; i < 3; ++i) {
      open_account(i);
    }
  }
  NodeOptions account_options(std::size_t i) {
    NodeOptions options = options_of(members_[i], Start::kNewCluster);
    options.forward = true;
    options.request_timeout = std::chrono::minutes{1};
    options.client_port.address = client_ports_[i];
    if (adjust_) {
      adjust_(options, i);
    }
    return options;
  }
  void open_account(std::size_t i) {
    accounts_.insert_or_assign(i, quorate::open<Account>(account_options(i)).value());
  }
  const Replicated<Account>& account(std::size_t i) { return accounts_.at(i); }
  GroupStatus status(std::size_t i) { return account(i).group().status().get().value(); }
  static void wait_until(const std::function<bool()>& condition) {
    while (!condition()) {
      std::this_thread::yield();
    }
  }
  // Waits for a leader, and returns its key in `accounts_`.
  std::size_t leader() {
    for (;; std::this_thread::yield()) {
      for (const auto& [i, each] : accounts_) {
        if (status(i).role == Role::kLeader) {
          return i;
        }
      }
    }
  }
  // Deposits an amount at node `i`. Repeats the command if an election has made it fail.
  Response<std::int64_t> deposit(std::size_t i, std::int64_t amount) {
    for (;;) {
      auto response = account(i).propose(Deposit{amount}).get();
      if (response.outcome.refusal != Refusal::kSuperseded) {
        return response;
      }
    }
  }

  std::function<void(NodeOptions&, std::size_t)> adjust_;
  std::vector<std::string> client_ports_;
  std::map<std::size_t, Replicated<Account>> accounts_;
};

}  // namespace quorate::testing
