// Runs the C++ code in docs/. docs_test.py writes the N-th block of each PAGE.md to the file
// `PAGE-N.inc`, and replaces the addresses in it by free ones. The checks after an #include test
// the result of its block.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <coroutine>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>
#include <iostream>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <source_location>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "quorate/client.h"
#include "quorate/conformance.h"
#include "quorate/memory_machine.h"
#include "quorate/node.h"
#include "quorate/session.h"
#include "quorate/testing.h"

using namespace quorate;
using namespace std::chrono_literals;

namespace {

std::vector<std::string> addresses;

// Ends the program if the condition is false.
void expect(bool holds, const std::string& otherwise = "the condition is false",
            std::source_location where = std::source_location::current()) {
  if (!holds) {
    std::cerr << where.file_name() << ':' << where.line() << ": " << otherwise << '\n';
    std::_Exit(1);
  }
}
void expect(const Outcome& outcome, std::source_location where = std::source_location::current()) {
  expect(outcome.done(), describe(outcome), where);
}

// The state machine of the pages that pass commands as bytes.
class Counter : public MemoryMachine {
 public:
  std::int64_t total() const { return total_; }
  std::string execute(std::string_view command) override {
    total_ += std::atoll(std::string{command}.c_str());
    return std::to_string(total_);
  }
  std::string save() const override { return std::to_string(total_); }
  Result<void> load(std::string_view saved) override {
    total_ = std::atoll(std::string{saved}.c_str());
    return {};
  }

 private:
  std::int64_t total_ = 0;
};

// A cluster of nodes in this process, with its own folder.
class Cluster {
 public:
  explicit Cluster(std::string folder) : folder_(std::move(folder)) {
    std::filesystem::create_directories(folder_);
    for (std::uint64_t id = 1; id <= 3; ++id) {
      open(id, Start::kNewCluster);
    }
  }

  void open(std::uint64_t id, Start start) { open_at(addresses[id - 1], id, start); }
  void open_at(const std::string& address, std::uint64_t id, Start start) {
    NodeOptions options;
    options.directory = directory(id);
    options.id = NodeId{id};
    options.address = address;
    for (std::uint64_t member = 1; member <= 3; ++member) {
      options.members.push_back({NodeId{member}, addresses[member - 1]});
    }
    options.start = start;
    options.segment_bytes = 1U << 20U;
    auto node = Node::open(options, [](GroupId) { return std::make_unique<Counter>(); });
    expect(node.has_value(), node ? "" : node.error().message);
    nodes.emplace(id, std::move(node.value()));
  }

  std::string directory(std::uint64_t id) const { return folder_ + "/" + std::to_string(id); }

  // Waits for a leader that accepts commands, and returns its group.
  Group group(GroupId id = kFirstGroup) {
    for (;;) {
      for (const auto& [number, node] : nodes) {
        if (node.group(id).propose("0").get().done() &&
            node.group(id).status().get()->role == Role::kLeader) {
          return node.group(id);
        }
      }
    }
  }

  // Waits until this node leads, the group has this number of voters, and no membership change is
  // in progress. Returns the leader's group.
  Group group_led_by(std::uint64_t id, std::size_t voters) {
    for (;;) {
      const Group group = this->group();
      const auto status = group.status().get();
      if (status.has_value() && status.value().voters.size() == voters &&
          status.value().old_voters.empty() &&
          status.value().configuration_index <= status.value().committed) {
        if (status.value().leader == NodeId{id}) {
          return group;
        }
        group.transfer(NodeId{id}).wait();
      }
    }
  }

  std::map<std::uint64_t, Node> nodes;

 private:
  std::string folder_;
};

namespace state_machines {

#include "state-machines-1.inc"
#include "state-machines-2.inc"
#include "state-machines-3.inc"
#include "state-machines-4.inc"

void check(const conformance::MachineUnderTest& tested) {
  for (const conformance::Failure& failure : conformance::check_state_machine(tested)) {
    expect(false, describe(failure));
  }
}

// Checks that a state machine on disk keeps its state after a restart. Later commands come from the
// log.
void keeps_the_book_on_disk() {
  NodeOptions options;
  options.directory = "node-with-a-book";
  options.address = addresses[0];
  options.members = {{NodeId{1}, addresses[0]}};
  options.start = Start::kNewCluster;
  for (const char* command : {"ann=1", "ann=2", "bob=3"}) {
    auto node = Node::open(options, machines_in("books"));
    const Group group = node.value().group();
    while (!group.propose(command).get().done()) {
    }
    if (command == std::string_view{"ann=2"}) {
      expect(group.snapshot().get());
    }
    const auto ann =
        group.read([](const PhoneBookOnDisk& book) { return *book.find("ann"); }).get();
    expect(ann && *ann == (command == std::string_view{"ann=1"} ? "1" : "2"),
           "ann's number is lost");
  }
  expect(std::filesystem::exists("books/1/book"));
}

void run() {
  const std::vector<std::string> commands = {"ann=1", "bob=2=3", "ann=", "eve=4\nmallory=5", "?"};
  check({[](const std::string&) { return std::make_unique<PhoneBook>(); }, commands, "scratch"});
  check({[](const std::string&) { return std::make_unique<Account>(); },
         {"5", "-6", "x", "-5"},
         "scratch"});
  check({[](const std::string& folder) { return std::make_unique<PhoneBookOnDisk>(folder); },
         commands, "scratch"});
  PhoneBook book;
  book.execute("eve=4\nmallory=5");
  expect(book.save().empty(), "a command with two lines is one entry, but two after a snapshot");
  keeps_the_book_on_disk();
}

}  // namespace state_machines

// The pages that use typed state machines.
namespace typed {

// The state machine of the tutorial.
struct Add {
  std::int64_t amount;
};
struct Counter {
  using Commands = quorate::Commands<Add>;
  std::int64_t total = 0;
  std::int64_t apply(Add add) { return total += add.amount; }
};

// The smallest type that a coroutine can return.
struct Task {
  struct promise_type {
    Task get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { throw; }
  };
};

#include "conformance-1.inc"
#include "reads-2.inc"
#include "reads-5.inc"
#include "requests-2.inc"
#include "typed-1.inc"
#include "typed-3.inc"

namespace version_2 {
#include "upgrades-1.inc"
}  // namespace version_2

namespace fixed {
#include "upgrades-2.inc"
}  // namespace fixed

// Returns the options of a node that is the only member of its cluster.
NodeOptions alone_in(const std::string& directory) {
  const std::vector<Member> members = {{NodeId{1}, addresses[0]}};
  return {.directory = directory,
          .address = addresses[0],
          .members = members,
          .start = Start::kNewCluster,
          .request_timeout = 1min};
}

void locks_expire() {
  const auto locks = open<Locks>(alone_in("locks")).value();
#include "typed-2.inc"
  expect(until && *is_locked && *count == 1);
  expect(!locks.propose(Lock{"printer", 1s}).get(), "the lock was given out twice");
  expect(locks.propose(Lock{"door", 1ms}).get().outcome);
  while (*locks.propose(IsLocked{"door"}).get()) {
  }
}

void rebuilds_an_index() {
  for (int start = 0; start < 2; ++start) {
    const auto users = open_users(alone_in("users")).value();
    expect(*users.propose(Register{"ann"}).get() == 0);
    expect(users.group().snapshot().get());
  }
}

#include "authorization-1.inc"
static_assert(detail::is_internal<Expire>());

void authorizes() {
  NodeOptions options;
#include "authorization-2.inc"
  const Lock lock{"ann/door", 1s};
  expect(options.client_port.authorize({"ann", kFirstGroup, &lock, &typeid(Lock)}));
  expect(!options.client_port.authorize({"bob", kFirstGroup, &lock, &typeid(Lock)}));
  expect(!options.client_port.authorize({"ann", kFirstGroup}));
}

void follows_a_feed() {
  NodeOptions options = alone_in("feed");
  options.client_port.address = addresses[1];
  const auto feed = open<Feed>(options).value();
  expect(feed.propose(Post{"hello"}).get().outcome);
  expect(follow(Client<Feed>{{addresses[1]}}, {.timeout = 3s}) == 1);
}

void sends_requests() {
  NodeOptions options = alone_in("requests");
#include "requests-4.inc"
  const auto counter = open<Counter>(options).value();
#include "requests-5.inc"
  expect(*sum == 5);
#include "requests-6.inc"
  expect(!shard.propose(Add{1}, {.timeout = 10ms}).get());  // the node has no such group
#include "requests-1.inc"
  expect(*total == 6 && *standard.get() == 11);
  std::promise<std::function<void()>> task;
  auto scheduled = task.get_future();
  add_twice(counter, [&task](auto next) { task.set_value(std::move(next)); });
  scheduled.get()();
#include "reads-1.inc"
  expect(*fresh == 13 && *old == 13);
  expect(get(counter.group(), "key", [](const std::string& key) { return key; }) == "key");
#include "reads-3.inc"
  expect(*own == 14 && *recent == 14);
#include "reads-4.inc"
#include "requests-3.inc"
  pending.wait();
  const Node& node = *counter.node();
#include "troubleshooting-1.inc"
  expect(sums[sync + "_count"] > 0);
}

// Checks that version 2 continues with the snapshot and the log of version 1.
void upgrades() {
  {
    const auto counter = open<Counter>(alone_in("upgrades")).value();
    expect(counter.propose(Add{1}).get().outcome);
    expect(counter.group().snapshot().get());
    expect(counter.propose(Add{2}).get().outcome);
  }
  const auto counter = open<version_2::Counter>(alone_in("upgrades")).value();
  expect(*counter.propose(version_2::Add{3, "ann"}).get() == 6);
  expect(counter.group().status().get()->version == 2);
  typed_machine<Counter>()->execute(encode_command<version_2::Counter>(version_2::Add{5}));
}

// Checks that the corrected program replays the old log unchanged, until the switch.
void fixes_a_bug() {
  expect(*open<Counter>(alone_in("fix")).value().propose(Add{-5}).get() == -5);
  const auto counter = open<fixed::Counter>(alone_in("fix")).value();
  expect(*counter.propose(Add{-1}).get() == -6);
  expect(counter.propose(fixed::RejectNegativeTotals{}).get().outcome);
  expect(counter.propose(Add{-1}).get().outcome.refusal == Refusal::kRejected);
  expect(*counter.propose(Add{1}).get() == 1);
}

void run() {
  expect(counter_conforms());
  locks_expire();
  follows_a_feed();
  rebuilds_an_index();
  sends_requests();
  authorizes();
  upgrades();
  fixes_a_bug();
}

}  // namespace typed

namespace guarantees {

void run() {
  Cluster cluster{"guarantees"};
  Group group = cluster.group();
#include "guarantees-1.inc"
  expect(outcome);
}

}  // namespace guarantees

namespace membership {

void run() {
  Cluster cluster{"membership"};
  Group group = cluster.group();
#include "membership-1.inc"
  expect(fourth.has_value(), fourth ? "" : fourth.error().message);
#include "membership-2.inc"
  expect(added);
  cluster.nodes.emplace(4, std::move(fourth.value()));
  group = cluster.group_led_by(1, 4);
#include "membership-3.inc"
  expect(removed);
  group = cluster.group_led_by(3, 3);
#include "membership-4.inc"
  expect(moved);
  group = cluster.group();
  cluster.open(5, Start::kJoin);
#include "membership-6.inc"
  expect(changed);
  for (const std::uint64_t id : {2, 3, 4}) {
    Node& node = cluster.nodes.at(id);
#include "multi-raft-1.inc"
    expect(created);
  }
  group = cluster.group(GroupId{2});
  Node& node = cluster.nodes.at(5);
#include "multi-raft-2.inc"
  expect(joined);
#include "multi-raft-3.inc"
  expect(admitted);
#include "multi-raft-4.inc"
  expect(tuned);
#include "multi-raft-5.inc"
  expect(ended);
}

void starts_a_witness() {
  NodeOptions options = typed::alone_in("witness");
  options.members = {
      {NodeId{1}, addresses[1]}, {NodeId{2}, addresses[2]}, {NodeId{3}, options.address}};
#include "membership-5.inc"
  const auto witness = open<typed::Counter>(options).value();
  expect(witness.group().status().get()->members[2].witness);
}

void move_one() {
  Cluster cluster{"moved"};
  cluster.nodes.erase(2);
  cluster.open_at(addresses[3], 2, Start::kRestart);
  const Group group = cluster.group();
#include "membership-7.inc"
  expect(written);
}

}  // namespace membership

namespace sessions {

#include "sessions-1.inc"
#include "sessions-2.inc"
#include "sessions-3.inc"

struct CountingTransaction {
  std::map<std::string, std::string, std::less<>> stored;
  Counter counter;
  std::string execute(std::string_view payload) { return counter.execute(payload); }
  void put(const std::string& key, std::string_view value) { stored[key] = value; }
};

// Loads the sessions again before each batch, from the data that the previous batch has stored.
void counts_once_on_disk() {
  CountingTransaction write;
  const auto total = count_once([&](const std::string& bytes) {
    std::vector<Result<std::string>> results;
    for (int time = 0; time < 2; ++time) {
      Sessions sessions;
      expect(write.stored.empty() || sessions.load(write.stored.at("sessions")).has_value());
      const std::vector<Command> batch = {{Index{1}, Term{1}, bytes}};
      apply_batch(batch, "here", sessions, write, results);
    }
    return results.at(0).value();
  });
  expect(total.has_value() && total.value() == "1" && write.counter.total() == 1);
}

void run() {
  counts_once_on_disk();
  const auto counter = std::make_unique<CounterWithSessions>();
  const auto propose = [&](const std::string& bytes) {
    std::vector<Result<std::string>> results;
    const std::vector<Command> batch = {{Index{1}, Term{1}, bytes}};
    expect(counter->apply(batch, "", results).has_value());
    return results.at(0).value();
  };
  const auto total = count_once(propose);
  expect(total.has_value() && total.value() == "1", total ? total.value() : total.error().message);
  auto session = Session::from_result(propose(Session::open_command(100)));
  const PendingCommand kept = prepare(session.value(), "apple");
  propose(kept.command.bytes);
  const auto later = resend(kept, propose);
  expect(later.has_value() && later.value() == "6", later ? later.value() : later.error().message);
}

}  // namespace sessions

namespace operate {

void is_watched() {
  NodeOptions options;
  options.directory = "watched";
  options.address = addresses[0];
  options.members = {{NodeId{1}, addresses[0]}};
  options.start = Start::kNewCluster;
#include "operate-1.inc"
  auto opened = Node::open(options, [](GroupId) { return std::make_unique<Counter>(); });
  const Node& node = opened.value();
  while (!node.group().propose("5").get().done()) {
  }
#include "operate-2.inc"
  std::ofstream{"metrics"} << page.value();  // docs_test.py checks it with promtool
}

void sets_certificates() {
  NodeOptions options;
#include "operate-3.inc"
  expect(!options.tls.trusted_ca.empty(), "the certificates are set");
}

#include "troubleshooting-2.inc"
#include "troubleshooting-3.inc"
#include "troubleshooting-4.inc"

void run() {
  is_watched();
  sets_certificates();
  Cluster cluster{"operate"};
  expect(cluster.group().propose("5").get());
  const auto number = typed_machine<Number>();
  const std::string fatal = encode_command<Number>(Divide{0});
  std::vector<Result<std::string>> results;
  expect(number->apply({{{Index{1}, Term{1}, fatal}}}, "", results) && !results.at(0));
  const Outcome replaced = replace_replica(cluster.group_led_by(2, 3), cluster.nodes.at(3),
                                           {NodeId{3}, addresses[2]}, [] {});
  expect(replaced);
  // The other two nodes may have committed the command without the one that remains.
  cluster.group_led_by(2, 3);
  cluster.nodes.clear();
  expect(recover_alone(cluster.directory(2)));
  cluster.open(2, Start::kRestart);
  const auto total =
      cluster.group().read([](const Counter& counter) { return counter.total(); }).get();
  expect(total && *total == 5, "the remaining node has lost the total");
}

}  // namespace operate

namespace backups {

#include "backups-4.inc"

struct Deposit {
  int amount;
};
struct Savings {
  using Commands = quorate::Commands<Deposit>;
  int total = 0;
  int apply(Deposit deposit) { return total += deposit.amount; }
};

NodeOptions options_in(const std::string& directory) {
  return {.directory = directory,
          .address = addresses[0],
          .members = {{NodeId{1}, addresses[0]}},
          .start = Start::kNewCluster};
}

int deposit_one(const Replicated<Savings>& savings) {
  for (;;) {
    const auto total = savings.propose(Deposit{1}).get();
    if (total.outcome.status != OutcomeStatus::kRefused) {
      expect(total.outcome);
      return *total;
    }
  }
}

void imports_and_backs_up() {
  expect(write_initial_snapshot(Savings{40}, "old-savings").has_value());
  NodeOptions options = options_in("imported");
  options.initial_snapshot = "old-savings";
  const auto savings = quorate::open<Savings>(options);
  expect(deposit_one(savings.value()) == 41, "the import has lost the total");
  const Group& group = savings->group();
#include "backups-1.inc"
  expect(saved);
}

void run() {
  imports_and_backs_up();
  NodeOptions options = options_in("restored");
#include "backups-2.inc"
  const auto savings = quorate::open<Savings>(options);
  expect(deposit_one(savings.value()) == 42, "the new cluster has lost the total");
  Node& node = *savings->node();
  const std::vector<Member>& members = options.members;
#include "backups-3.inc"
  expect(created);
  expect(deposit_one(Replicated<Savings>{savings->node(), GroupId{2}}) == 42,
         "the new group has lost the total");
}

}  // namespace backups

namespace simulated {

namespace version_1 = typed;
namespace version_2 = typed::version_2;

#include "testing-1.inc"

void run() {
#include "testing-2.inc"
#include "testing-3.inc"
#include "testing-4.inc"
}

}  // namespace simulated

}  // namespace

int main(int count, char** words) {
  addresses.assign(words + 1, words + count);
  state_machines::run();
  typed::run();
  guarantees::run();
  membership::run();
  membership::starts_a_witness();
  membership::move_one();
  sessions::run();
  operate::run();
  backups::run();
  simulated::run();
}
