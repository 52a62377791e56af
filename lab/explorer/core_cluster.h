// CoreCluster: a cluster of real cores that executes one Step at a time. It has no scheduler, no
// random generator and no clock of its own. The transcript runner, the explorer and the random
// walks choose the steps. A copy of a cluster is an independent cluster in the same state. It is
// cheap, because the nodes are shared until a step changes them.
//
// Each node has a core (Raft), a disk with outstanding writes, a state machine and a clock. After
// each step, the cluster checks the invariants of each node (raft/invariants.h) and of all nodes
// together (checker.h). After a violation, it executes no further steps.
//
// The cluster passes one event at a time to a core, and handles its output:
//   send_now                     is in flight at once
//   send_after_persist           waits for the write, and is lost with it in a crash
//   persist                      becomes an outstanding write, which `persist N` completes
//   committed, restore_snapshot  become an outstanding batch, which `apply N` applies
//   entries_to_load              are loaded from the disk by `fetch N`
#pragma once

#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lab/explorer/checker.h"
#include "lab/explorer/copy_on_write.h"
#include "lab/explorer/node.h"
#include "lab/explorer/step.h"
#include "quorate/raft/message.h"
#include "raft/test_options.h"
#include "raft/trace.h"

namespace quorate::sim {

struct InFlight {
  Message message;
  std::uint64_t fingerprint = 0;  // fingerprint of the whole message
  std::uint64_t name = 0;         // fingerprint without some numbers, see Pick
  Instant sent;                   // a time of the sender's clock
  std::optional<Machine> files;   // for an InstallSnapshot: the content of the snapshot
};

// The messages in flight, in the order in which they were sent.
class Flight {
 public:
  class Iterator {
   public:
    using iterator_category = std::forward_iterator_tag;
    using value_type = InFlight;
    using difference_type = std::ptrdiff_t;
    using pointer = const InFlight*;
    using reference = const InFlight&;
    Iterator() = default;
    explicit Iterator(const std::shared_ptr<const InFlight>* at) : at_(at) {}
    reference operator*() const { return **at_; }
    pointer operator->() const { return at_->get(); }
    Iterator& operator++() {
      ++at_;
      return *this;
    }
    Iterator operator++(int) { return Iterator{at_++}; }
    friend bool operator==(const Iterator&, const Iterator&) = default;

   private:
    const std::shared_ptr<const InFlight>* at_ = nullptr;
  };

  [[nodiscard]] std::size_t size() const { return messages_.size(); }
  [[nodiscard]] bool empty() const { return messages_.empty(); }
  const InFlight& operator[](std::size_t i) const { return *messages_[i]; }
  [[nodiscard]] const InFlight& back() const { return *messages_.back(); }
  [[nodiscard]] Iterator begin() const { return Iterator{messages_.data()}; }
  [[nodiscard]] Iterator end() const { return Iterator{messages_.data() + messages_.size()}; }
  // Returns the index of the message that `pick` selects, or nullopt.
  [[nodiscard]] std::optional<std::size_t> find(const Pick& pick) const;

  [[nodiscard]] std::shared_ptr<const InFlight> share(std::size_t i) const { return messages_[i]; }
  void add(InFlight message);
  void remove(std::size_t i);

 private:
  std::vector<std::shared_ptr<const InFlight>> messages_;
};

// An answer of a core to a request.
struct Answered {
  NodeId node;
  Answer answer;
};

class CoreCluster {
 public:
  struct Setup {
    std::vector<NodeId> nodes;  // all nodes, including those that will be added later
    // The first members; all other nodes start empty, and wait until they are added.
    Configuration bootstrap;
    TestOptions options;           // `id`, `run_id` and `seed` are set for each node
    bool instant_disk = false;     // writes and reads are completed at once
    bool instant_apply = true;     // batches are applied at once
    bool durable_machine = false;  // the state machine keeps its state in a crash
    bool forgets_votes = false;    // a planted bug: a crash loses the vote on the disk
    // This node votes, but never leads. Unlike a real witness, it keeps the commands of its
    // entries.
    NodeId witness = kNoNode;
    // A removed node deletes its log when it crashes, and restarts as a node that joins again.
    bool deletes_removed_logs = false;
  };
  using Sink = std::function<void(const std::string&)>;

  explicit CoreCluster(Setup setup);

  // Executes the step. Returns false if it is impossible now, for example because there is no such
  // message, or because the node is down. Then nothing changes.
  bool apply(const Step& step);

  // Sets the receiver of trace lines (raft/trace.h), which future copies share. It may be empty.
  void trace_to(Sink sink, TraceFormat format = TraceFormat::kText);

  [[nodiscard]] const std::optional<std::string>& violation() const { return violation_; }
  [[nodiscard]] const Flight& in_flight() const { return flight_; }
  [[nodiscard]] bool up(NodeId id) const { return node(id).up(); }
  [[nodiscard]] const Raft& raft(NodeId id) const;  // requires: up(id)
  [[nodiscard]] BasicStatus at(NodeId id) const { return raft(id).basic_status(); }
  [[nodiscard]] const Disk& disk(NodeId id) const { return node(id).disk; }
  [[nodiscard]] const Machine& machine(NodeId id) const { return node(id).machine; }
  [[nodiscard]] std::size_t outstanding_writes(NodeId id) const { return node(id).writes.size(); }
  [[nodiscard]] std::size_t outstanding_applies(NodeId id) const { return node(id).applies.size(); }
  [[nodiscard]] std::size_t outstanding_reads(NodeId id) const { return node(id).reads.size(); }
  [[nodiscard]] Instant clock(NodeId id) const { return node(id).clock; }
  // Returns the time of the next Tick that the core wants, or kNever if the node is down.
  [[nodiscard]] Instant wake_at(NodeId id) const { return node(id).wake_at; }
  [[nodiscard]] const Node& node(NodeId id) const;
  [[nodiscard]] const std::vector<NodeId>& nodes() const { return setup_->nodes; }
  [[nodiscard]] const Setup& setup() const { return *setup_; }
  [[nodiscard]] const Checker& checker() const { return checker_; }

  // Returns the answers since the last call.
  std::vector<Answered> take_answers();
  // Returns the number of messages so far. The newest ones are at the end of in_flight().
  [[nodiscard]] std::uint64_t sent() const { return sent_; }

  // Returns whether a core has lost a request without an answer. The cluster does not check this
  // after each step, because it would need a Status of every node.
  [[nodiscard]] bool has_lost_request() const;

  // Returns a fingerprint of everything that influences the future. It includes times relative to
  // the clock of their node, and ignores the order of the messages in flight.
  [[nodiscard]] std::uint64_t fingerprint() const;

 private:
  using At = std::optional<Instant>;
  struct Tracer {
    Sink sink;
    TraceFormat format = TraceFormat::kText;
  };
  // Memory that is used only within a step. A copy of the cluster does not copy its content.
  struct Scratch {
    Output output;
    Scratch() = default;
    Scratch(const Scratch& /*other*/) {}
    Scratch& operator=(const Scratch& /*other*/) { return *this; }
    ~Scratch() = default;
  };

  bool execute(At at, const Deliver& action);
  bool execute(At at, const Duplicate& action);
  bool execute(At at, const Drop& action);
  bool execute(At at, const TickNode& action);
  bool execute(At at, const Advance& action);
  bool execute(At at, const FinishWrite& action);
  bool execute(At at, const FinishApply& action);
  bool execute(At at, const FinishRead& action);
  bool execute(At at, const Crash& action);
  bool execute(At at, const Restart& action);
  bool execute(At at, const ProposeAt& action);
  bool execute(At at, const ReadAt& action);
  bool execute(At at, const ChangeAt& action);
  bool execute(At at, const TransferAt& action);
  bool execute(At at, const SnapshotAt& action);
  bool execute(At at, const CampaignAt& action);
  bool execute(At at, const UnreachableAt& action);
  bool execute(At at, const WakeAt& action);
  bool execute(At at, const StopAt& action);
  bool execute(At at, const SnapshotFailedAt& action);
  bool execute(At at, const Impostor& action);

  bool event(At at, NodeId id, const Event& event);
  bool request(At at, NodeId id, RequestId request, const Event& event);
  bool receive(At at, const std::shared_ptr<const InFlight>& message);
  void advance(Node& node, Instant until);
  void start(Node& node);
  // Passes an event to the core of a node, and handles the output.
  void pass_event(Node& node, const Event& event);
  void refused(Node& node, const Event& event, const Error& error);
  void handle_output(Node& node, const BasicStatus& before, const Event* event);
  void queue_batch(Node& node, Output& output);
  void send_deferred(Node& node);
  void send(const Node& node, const BasicStatus& at, Message message);
  // Complete one outstanding operation. Return false if there is none.
  bool finish_write(Node& node);
  bool finish_apply(Node& node);
  bool finish_read(Node& node, bool fails);
  void apply_batch(Node& node, const Batch& batch);
  void forget_compacted();
  // Completes all operations that are instant in this setup.
  void complete_instant_operations(Node& node);
  void record_violation(const std::optional<std::string>& what);
  void note(const Node& node, const std::string& what) const;

  Node* change(NodeId id);            // returns null if there is no such node
  Node* change_up(At at, NodeId id);  // also sets the clock; returns null if the node is down
  [[nodiscard]] std::size_t position(NodeId id) const;  // nodes_.size() if there is no such node

  std::shared_ptr<const Setup> setup_;
  Nodes nodes_;
  Flight flight_;
  Checker checker_;
  std::optional<std::string> violation_;
  std::vector<Answered> answers_;
  std::uint64_t sent_ = 0;
  std::shared_ptr<const Tracer> tracer_;
  Scratch scratch_;
};

}  // namespace quorate::sim
