// Three members of one Raft group in one process: they elect a leader and replicate "abc".
// docs/library/core.md explains the steps.
#include <quorate/raft/raft.h>

#include <algorithm>
#include <deque>
#include <iostream>
#include <iterator>
#include <string>
#include <vector>

using namespace quorate;

struct Member {
  raft::Raft core;
  raft::Output output = {};           // reused for each event
  raft::HardState hard_state = {};    // the term and the vote; a real program stores them on disk
  std::vector<raft::Entry> log = {};  // the log; a real program stores it on disk
  std::string text = {};              // the state machine: all commands, one after the other
};

std::deque<raft::Message> network;

// Passes one event to the core, and carries out its output until there is no more.
void handle(Member& member, raft::Instant now, const raft::Event& event) {
  raft::Output& output = member.output;
  if (const Result<void> accepted = member.core.step(now, event, output); !accepted) {
    std::cerr << accepted.error().message << '\n';
  }
  for (member.core.collect(now, output); !output.empty(); member.core.advance(now, output)) {
    // 1. Send the messages that do not depend on the write.
    std::ranges::copy(output.send_now, std::back_inserter(network));
    // 2. Store what must be durable. A program with a disk waits for fdatasync here.
    member.hard_state = output.persist.hard_state.value_or(member.hard_state);
    for (const raft::Entry& entry : output.persist.entries) {
      member.log.resize(entry.index.value() - 1);  // a new entry replaces all from its index on
      member.log.push_back(entry);
    }
    // 3. Send the messages that had to wait until the write of step 2 is durable.
    for (const raft::DeferredMessage& deferred : output.send_after_persist) {
      network.push_back(deferred.message);
    }
    // 4. Apply what is committed.
    for (const raft::Entry& entry : output.committed) {
      member.text += entry.kind == raft::EntryKind::kCommand ? entry.payload.text() : "";
    }
  }  // 5. advance() tells the core that steps 1 to 4 are done.
}

int main() {
  const raft::Configuration group{.voters = {NodeId{1}, NodeId{2}, NodeId{3}}};
  std::vector<Member> members;
  raft::Instant now;  // the time of a monotonic clock; here a variable
  for (const NodeId id : group.voters) {
    members.push_back(
        {raft::Raft::create({.id = id}, raft::InitialState::new_group(group), now).value()});
  }
  std::string commands = "abc";
  while (std::ranges::any_of(members, [](const Member& each) { return each.text != "abc"; })) {
    now += std::chrono::milliseconds{10};
    for (Member& member : members) {
      handle(member, now, raft::Tick{});
      if (member.core.basic_status().role == Role::kLeader && !commands.empty()) {
        handle(member, now,
               raft::Propose{raft::RequestId{1}, Bytes::copy_of(commands.substr(0, 1))});
        commands.erase(0, 1);
      }
    }
    for (; !network.empty(); network.pop_front()) {
      const raft::Message message = network.front();
      handle(members[message.to.value() - 1], now, raft::Received{message});
    }
  }
  std::cout << "all three members have applied abc after " << raft::micros(now) / 1000 << " ms\n";
}
