// Member: a core for tests. The test plays the roles of the peers, the disk and the clients. A
// write is durable when the test calls write(). Committed entries are applied immediately. The
// invariants are checked after every step.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "raft/group_share.h"
#include "raft/invariants.h"
#include "raft/test_options.h"
#include "raft/using_raft.h"

namespace quorate::rules {

using std::chrono::milliseconds;

inline NodeId n(std::uint64_t id) { return NodeId{id}; }
inline LogPosition at(std::uint64_t index, std::uint64_t term) {
  return {Index{index}, Term{term}};
}
inline Configuration voters(std::vector<std::uint64_t> ids) {
  Configuration configuration;
  for (const std::uint64_t id : ids) {
    configuration.voters.emplace_back(id);
  }
  return configuration;
}
inline Entry entry(std::uint64_t index, std::uint64_t term) {
  return {Term{term}, Index{index}, EntryKind::kCommand, Bytes::copy_of(std::string_view{"x"})};
}
inline Entry entry(std::uint64_t index, std::uint64_t term, const Configuration& configuration) {
  return {Term{term}, Index{index}, EntryKind::kConfiguration, configuration.encode()};
}

// Returns the default options, but without PreVote, so that campaign() requests votes directly.
inline TestOptions plain() {
  TestOptions options;
  options.id = n(1);
  options.pre_vote = false;
  options.compaction_tail = 0;
  return options;
}

inline InitialState fresh(std::vector<std::uint64_t> ids = {1, 2, 3}) {
  return InitialState::new_group(voters(std::move(ids)));
}

// Returns the state of a restarted member that has these entries on its disk. Its term is that of
// the last entry.
inline InitialState with_log(std::vector<Entry> entries, std::uint64_t applied = 0) {
  const HardState state{entries.back().term, kNoNode};
  return InitialState::from_entries(state, fresh().snapshot, {}, std::move(entries), Index{applied})
      .value();
}
inline InitialState with_terms(const std::vector<std::uint64_t>& terms, std::uint64_t applied = 0) {
  std::vector<Entry> entries;
  for (const std::uint64_t term : terms) {
    entries.push_back(entry(entries.size() + 1, term));
  }
  return with_log(std::move(entries), applied);
}

class Member {
 public:
  explicit Member(const TestOptions& options = plain(), InitialState restored = fresh())
      : raft_(options.create_core(std::move(restored), now_).value()) {
    take(Tick{});
  }

  // ---- Time

  void pass(Duration by) {
    now_ += by;
    take(Tick{});
  }
  // Lets time pass without calling the core.
  void pass_unseen(Duration by) { now_ += by; }
  void tick_at_deadline() {
    now_ = std::max(now_, wake_at_);
    take(Tick{});
  }
  [[nodiscard]] Instant now() const { return now_; }
  [[nodiscard]] Instant wake_at() const { return wake_at_; }

  // ---- Peers

  void hear(std::uint64_t from, std::uint64_t term, MessageBody body) {
    take(Received{{n(from), raft_.basic_status().id, Term{term}, std::move(body)}});
  }
  // Receives an AppendAccepted from a peer, for the newest round that was sent to this peer.
  void accept(std::uint64_t from, std::uint64_t match) {
    hear(from, term(), AppendAccepted{Index{match}, round_to(from)});
  }
  // Receives an AppendRejected from a peer whose log contains only an entry of term 1 at index 1.
  void lack(std::uint64_t from, std::uint64_t prev) {
    hear(from, term(),
         AppendRejected{Index{prev}, Index{1}, {{Index{1}, Term{1}}, {}}, round_to(from)});
  }
  void beat(std::uint64_t from) { hear(from, term(), HeartbeatAnswer{round_to(from)}); }
  void grant(std::uint64_t from) { hear(from, term(), VoteAnswer{true}); }
  // Returns the newest round that was sent to the peer.
  [[nodiscard]] Round round_to(std::uint64_t peer) const {
    for (auto message = all_sent_.rbegin(); message != all_sent_.rend(); ++message) {
      if (message->to == n(peer)) {
        if (const auto* append = std::get_if<Append>(&message->body)) {
          return append->round;
        }
        if (const auto* heartbeat = std::get_if<Heartbeat>(&message->body)) {
          return heartbeat->round;
        }
      }
    }
    return {};
  }
  void lose_connection(std::uint64_t peer) { take(Unreachable{n(peer)}); }

  // ---- Disk

  // Completes all outstanding writes, and sends the messages that have waited for them.
  void write() {
    while (!writes_.empty()) {
      write_one();
    }
  }
  void write_one() {
    const Persist done = writes_.front();
    writes_.erase(writes_.begin());
    durable_ = done.number;
    for (const Entry& each : done.entries) {
      while (!disk_.empty() && disk_.back().index >= each.index) {
        disk_.pop_back();
      }
      disk_.push_back(each);
    }
    take(Persisted{done.number});
  }
  [[nodiscard]] const std::vector<Persist>& writes() const { return writes_; }
  // Returns the entries that were written since the start.
  [[nodiscard]] const std::vector<Entry>& disk() const { return disk_; }

  // ---- Clients and the driver

  void campaign() { take(Campaign{}); }
  void propose(std::uint64_t id = 1) {
    take(Propose{RequestId{id}, Bytes::copy_of(std::string_view{"x"})});
  }
  void propose_bytes(std::size_t size) {
    take(Propose{RequestId{1}, Bytes::copy_of(std::string_view{std::string(size, 'x')})});
  }
  void propose_batch(std::uint64_t id, std::span<const Bytes> commands) {
    take(Propose{RequestId{id}, commands.front(), kNoNode, commands.subspan(1)});
  }
  void report_delay(std::uint64_t follower, Duration delay) {
    take(ForwardingDelayed{n(follower), delay, 1});
  }
  // Proposes a command for a client that waits at this peer.
  void propose_for(std::uint64_t waiting_peer, std::uint64_t id = 2) {
    take(Propose{RequestId{id}, Bytes::copy_of(std::string_view{"x"}), n(waiting_peer)});
  }
  void read(std::uint64_t id, ReadKind mode = ReadKind::kLinearizable) {
    take(Read{RequestId{id}, mode});
  }
  void change(std::uint64_t id, Configuration target) {
    take(ChangeMembership{RequestId{id}, std::move(target)});
  }
  void transfer(std::uint64_t id, std::uint64_t target) {
    take(TransferLeadership{RequestId{id}, n(target)});
  }
  void snapshot(std::uint64_t index) { take(SnapshotTaken{Index{index}}); }
  void snapshot_failed(std::uint64_t peer) { take(SnapshotFailed{n(peer)}); }
  void set_witnesses(std::vector<NodeId> ids) { raft_.set_witnesses(std::move(ids)); }
  Result<void> set_durations(const Options& options) { return raft_.set_durations(options); }
  void wake() { take(WakeUp{}); }
  void committed_elsewhere(LogPosition last) { take(CommittedElsewhere{last}); }
  [[nodiscard]] raft::GroupShare share() { return raft::GroupShare{raft_}; }
  void stop() { take(Stop{}); }
  // Returns the entries that the member has requested from its disk.
  [[nodiscard]] const std::vector<LoadEntries>& wanted() const { return wanted_; }
  void give(std::uint64_t first, Result<std::vector<Entry>> entries) {
    take(EntriesLoaded{raft_.basic_status().id, Index{first}, std::move(entries)});
  }

  void give_to(const LoadEntries& reader, Result<std::vector<Entry>> entries) {
    take(EntriesLoaded{reader.reader, reader.first, std::move(entries)});
  }

  // Returns the answer to a request, if there is one. Fails if there are several.
  [[nodiscard]] std::optional<Answer> answer(std::uint64_t id) const {
    std::optional<Answer> found;
    for (const Answer& each : answers_) {
      if (each.id == RequestId{id}) {
        EXPECT_FALSE(found.has_value()) << "answered twice: " << describe(each);
        found = each;
      }
    }
    return found;
  }
  [[nodiscard]] bool refused(std::uint64_t id, Refusal why) const {
    const auto given = answer(id);
    const auto* refused = given ? std::get_if<Refused>(&given->outcome) : nullptr;
    return refused != nullptr && refused->refusal == why;
  }
  [[nodiscard]] bool ready(std::uint64_t id, std::uint64_t index) const {
    const auto given = answer(id);
    const auto* ready = given ? std::get_if<ReadReady>(&given->outcome) : nullptr;
    return ready != nullptr && ready->index == Index{index};
  }

  // ---- Messages that were sent since the last forget()

  template <class Body>
  [[nodiscard]] std::vector<Body> sent(std::uint64_t to) const {
    std::vector<Body> found;
    for (std::size_t i = forgotten_; i < all_sent_.size(); ++i) {
      const Message& message = all_sent_[i];
      if (message.to == n(to) && std::holds_alternative<Body>(message.body)) {
        found.push_back(std::get<Body>(message.body));
      }
    }
    return found;
  }
  [[nodiscard]] std::vector<Message> sent_to(std::uint64_t to) const {
    std::vector<Message> found;
    for (std::size_t i = forgotten_; i < all_sent_.size(); ++i) {
      if (all_sent_[i].to == n(to)) {
        found.push_back(all_sent_[i]);
      }
    }
    return found;
  }
  void forget() { forgotten_ = all_sent_.size(); }

  // ---- Status

  [[nodiscard]] BasicStatus basic_status() const { return raft_.basic_status(); }
  [[nodiscard]] std::uint64_t term() const { return raft_.basic_status().term.value(); }
  [[nodiscard]] std::uint64_t committed() const { return raft_.basic_status().committed.value(); }
  [[nodiscard]] bool leads() const { return raft_.basic_status().role == Role::kLeader; }
  [[nodiscard]] bool follows() const { return raft_.basic_status().role == Role::kFollower; }
  [[nodiscard]] const Raft& raft() const { return raft_; }
  // Returns how often this change has occurred.
  [[nodiscard]] std::ptrdiff_t count(StateChange what) const {
    return std::ranges::count(changes_, what);
  }
  void report_failed_machine(std::uint64_t peer) { raft_.set_applied_by(n(peer), std::nullopt); }
  [[nodiscard]] PeerStatus peer(std::uint64_t id) const {
    for (const PeerStatus& each : raft_.status().peers) {
      if (each.id == n(id)) {
        return each;
      }
    }
    ADD_FAILURE() << "n" << id << " is no peer";
    return {};
  }

 private:
  void take(const Event& event) {
    const BasicStatus before = raft_.basic_status();
    output_.clear();
    const auto taken = raft_.step(now_, event, output_);
    EXPECT_TRUE(taken.has_value())
        << describe(event) << ": " << (taken ? "" : taken.error().message);
    raft_.collect(now_, output_);
    const auto broken = check_invariants(before, raft_.basic_status());
    EXPECT_FALSE(broken.has_value()) << *broken;
    obey();
  }

  void obey() {
    wake_at_ = output_.wake_at;
    changes_.insert(changes_.end(), output_.state_changes.begin(), output_.state_changes.end());
    for (const Message& message : output_.send_now) {
      leave(message);
    }
    held_.insert(held_.end(), output_.send_after_persist.begin(), output_.send_after_persist.end());
    while (!held_.empty() && held_.front().after <= durable_) {
      leave(held_.front().message);
      held_.erase(held_.begin());
    }
    if (output_.persist.number > WriteNumber{}) {
      writes_.push_back(output_.persist);
    }
    answers_.insert(answers_.end(), output_.answers.begin(), output_.answers.end());
    wanted_.insert(wanted_.end(), output_.entries_to_load.begin(), output_.entries_to_load.end());
    std::optional<Index> applied;
    if (output_.restore_snapshot) {
      applied = output_.restore_snapshot->last.index;
    }
    if (!output_.committed.empty()) {
      applied = output_.committed.back().index;
    }
    if (applied) {
      take(Applied{*applied});
    }
  }

  void leave(const Message& message) {
    const auto broken = check_may_send(raft_.basic_status(), message);
    EXPECT_FALSE(broken.has_value()) << *broken;
    all_sent_.push_back(message);
  }

  Instant now_{};
  Instant wake_at_ = kNever;
  Raft raft_;
  Output output_;
  std::vector<StateChange> changes_;
  std::vector<Persist> writes_;
  WriteNumber durable_;
  std::vector<Entry> disk_;
  std::vector<DeferredMessage> held_;
  std::vector<Message> all_sent_;
  std::size_t forgotten_ = 0;
  std::vector<Answer> answers_;
  std::vector<LoadEntries> wanted_;
};

// Returns a leader that was elected just now. Its entry of the new term is not durable yet.
inline Member elected(const TestOptions& options = plain(), InitialState restored = fresh()) {
  Member member{options, std::move(restored)};
  member.campaign();
  for (const NodeId id : member.raft().configuration().members()) {
    if (id != member.basic_status().id && member.basic_status().role == Role::kPreCandidate) {
      member.hear(id.value(), member.term(), PreVoteAnswer{Term{member.term() + 1}, 1, true});
    }
  }
  member.write();
  for (const NodeId id : member.raft().configuration().members()) {
    if (id != member.basic_status().id && !member.leads()) {
      member.grant(id.value());
    }
  }
  EXPECT_TRUE(member.leads());
  return member;
}

// Returns a leader whose entries are all committed. All members have these entries.
inline Member leading(const TestOptions& options = plain(), InitialState restored = fresh()) {
  Member member = elected(options, std::move(restored));
  member.write();
  for (const NodeId id : member.raft().configuration().members()) {
    if (id != member.basic_status().id) {
      member.accept(id.value(), member.basic_status().last.index.value());
    }
  }
  EXPECT_EQ(member.committed(), member.basic_status().last.index.value());
  member.forget();
  return member;
}

// Returns a follower whose leader is member 2. The follower's term is durable.
inline Member following(const TestOptions& options = plain(), InitialState restored = fresh()) {
  Member member{options, std::move(restored)};
  member.hear(2, std::max<std::uint64_t>(member.term(), 1), Heartbeat{Index{}, Round{1}});
  member.write();
  member.forget();
  return member;
}

}  // namespace quorate::rules
