// ThreeCores: three cores that exchange their messages directly, without disk, network and clock.
#pragma once

#include <array>
#include <cstddef>
#include <utility>
#include <variant>
#include <vector>

#include "base/assert.h"
#include "quorate/raft/raft.h"
#include "raft/using_raft.h"

namespace quorate::bench {

class ThreeCores {
 public:
  explicit ThreeCores(Options options = {}) {
    Configuration members{{NodeId{1}, NodeId{2}, NodeId{3}}, {}, {}, {}};
    for (std::uint64_t id = 1; id <= 3; ++id) {
      options.id = NodeId{id};
      options.seed = id;
      nodes_.push_back(
          std::move(Raft::create(options, InitialState::new_group(members), now_).value()));
    }
    step(0, Event{Campaign{}});
    run();
    QUORATE_ASSERT(nodes_[0].basic_status().role == Role::kLeader);
  }

  void commit_quietly(const Bytes& payload) {
    propose(payload);
    run();
  }
  // Commits several commands as one batch, with one message to each peer and one write.
  void commit_many(const Bytes& payload, int count) {
    counting_ = true;
    for (int i = 0; i < count; ++i) {
      propose(payload);
    }
    run();
    counting_ = false;
  }

  // Commits a command, and then runs until all members have applied it. Callgrind counts the
  // instructions until the commit, and after count_all() also the later ones.
  void commit_one(const Bytes& payload) {
    counting_ = true;
    const Index before = nodes_[0].basic_status().committed;
    propose(payload);
    for (std::size_t i = 0; nodes_[0].basic_status().committed == before;
         i = (i + 1) % nodes_.size()) {
      either_is_legal(turn(i));
    }
    counting_ = count_all_;
    run();
    counting_ = false;
  }
  // Makes commit_one() count all instructions until every member has applied the command.
  void count_all() { count_all_ = true; }
  void propose(const Bytes& payload) { step(0, Event{Propose{RequestId{1}, payload}}); }

  // Delivers messages and completes writes until none is left.
  void run() {
    bool moved = true;
    while (moved) {
      moved = false;
      for (std::size_t i = 0; i < nodes_.size(); ++i) {
        moved = turn(i) || moved;
      }
    }
  }

  // Destroys a core. The only permitted calls after this are those of destroy() for other cores.
  void destroy(std::size_t i) { const Raft destroyed{std::move(nodes_[i])}; }

  // Compacts the logs, as if the application had taken snapshots.
  void compact() {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      step(i, Event{SnapshotTaken{nodes_[i].basic_status().applied}});
    }
    run();
  }

 private:
  void step(std::size_t i, const Event& event) {
    const auto result = counting_ ? counted_step(nodes_[i], now_, event, outputs_[i])
                                  : nodes_[i].step(now_, event, outputs_[i]);
    QUORATE_ASSERT(result.has_value(), result.error().message);
  }

  // Runs a core once: passes all waiting events to it, and collects its output.
  bool turn(std::size_t i) {
    if (inbox_[i].empty() && !waiting(outputs_[i])) {
      return false;
    }
    const Index before = nodes_[0].basic_status().committed;
    for (const Event& event : inbox_[i]) {
      step(i, event);
      counting_ = counting_ && (count_all_ || nodes_[0].basic_status().committed == before);
    }
    recycle(i);
    if (counting_) {
      counted_flush(nodes_[i], now_, outputs_[i]);
    } else {
      nodes_[i].collect(now_, outputs_[i]);
    }
    post(outputs_[i]);
    return true;
  }

  // Callgrind counts only the instructions within these functions (scripts/dev/bench). So it counts
  // the core, and not this class.
  [[gnu::noinline]] static Result<void> counted_step(Raft& node, Instant now, const Event& event,
                                                     Output& output) {
    return node.step(now, event, output);
  }
  [[gnu::noinline]] static void counted_flush(Raft& node, Instant now, Output& output) {
    node.collect(now, output);
  }

  // Returns whether the output of an earlier step has not been handled yet.
  static bool waiting(const Output& output) {
    return !output.answers.empty() || !output.state_changes.empty();
  }

  void post(Output& output) {
    const auto self = static_cast<std::size_t>(&output - outputs_.data());
    const WriteNumber number = output.persist.number;
    const Index applied = output.committed.empty() ? Index{} : output.committed.back().index;
    for (Message& message : output.send_now) {
      inbox_[message.to.value() - 1].emplace_back(Received{std::move(message)});
    }
    for (DeferredMessage& deferred : output.send_after_persist) {
      inbox_[deferred.message.to.value() - 1].emplace_back(Received{std::move(deferred.message)});
    }
    output.clear();
    if (number > WriteNumber{}) {
      inbox_[self].emplace_back(Persisted{number});
    }
    if (applied > Index{}) {
      inbox_[self].emplace_back(Applied{applied});
    }
  }

  // Returns the memory of handled messages to the output of their senders, which reuses it.
  void recycle(std::size_t i) {
    for (Event& event : inbox_[i]) {
      if (auto* received = std::get_if<Received>(&event); received != nullptr) {
        const std::size_t from = received->message.from.value() - 1;
        outputs_[from].give_back(std::move(received->message));
      }
    }
    inbox_[i].clear();
  }

  bool counting_ = false;
  bool count_all_ = false;
  Instant now_ = instant(0);
  std::vector<Raft> nodes_;
  std::array<Output, 3> outputs_;
  std::array<std::vector<Event>, 3> inbox_;
};

}  // namespace quorate::bench
