// KeyClients: clients that read and write a few keys, and record the results.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/trace_record.h"
#include "lab/sim/server/client_environment.h"
#include "lab/sim/server/history.h"

namespace quorate::storesim {

class KeyClients {
 public:
  struct Setup {
    std::size_t clients = 8;
    std::size_t keys = 10;
    Duration pause{20'000};              // the average time between two operations of a client
    std::size_t padding = 0;             // bytes that are added to each value
    std::size_t large_padding = 0;       // bytes that are added to some values
    std::uint64_t compacts_one_in = 80;  // one of this many operations is a compaction
    // Set for real clusters, whose members report their changes late. Then, the clients compact
    // only revisions that were already reported.
    const Ledger* ledger = nullptr;
    // Returns the revision up to which members have compacted by themselves.
    std::function<std::int64_t()> compacted = [] { return std::int64_t{0}; };
    // Receives a record when a request is sent, with its connection, and another record when the
    // request returns. May be empty.
    std::function<void(TraceRecord, const MemberConnection*)> trace = {};
  };
  struct Counts {
    std::size_t done = 0;
    std::size_t unknown = 0;
    std::size_t refused = 0;
    std::size_t leader_changed = 0;  // operations that were refused because the leader has changed
    std::size_t transactions = 0;
    std::size_t lost_races = 0;  // transactions whose conditions did not hold
    std::size_t old_reads = 0;   // reads of an old revision
    std::size_t compactions = 0;
  };

  KeyClients(ClientEnvironment& environment, Setup setup)
      : environment_(environment), setup_(std::move(setup)) {}
  void begin();
  // Ends the run, and calls write_last_value().
  void wind_down();
  [[nodiscard]] Duration pause() const { return setup_.pause; }
  // One client repeats a write until it succeeds.
  void write_last_value();
  // Sends one write, and tells `answered` whether it has succeeded.
  void write_once(MemberConnection& connection, const std::function<void(bool)>& answered);
  // Returns whether all requests have been answered after wind_down().
  [[nodiscard]] bool ended() const { return winding_down_ && waiting_ == 0; }
  [[nodiscard]] bool has_written_last_value() const { return has_written_last_value_; }
  [[nodiscard]] const std::vector<Operation>& history() const { return history_; }
  [[nodiscard]] const Counts& counts() const { return counts_; }

  // Sends an operation for another class of clients, and records it in this history. `then` may be
  // empty.
  void ask(std::size_t client, MemberConnection& connection, const OperationRequest& asked,
           ClientEnvironment::Answered then) {
    ask_as(environment_.token(), client, connection, asked, std::move(then));
  }
  void ask_as(const std::string& token, std::size_t client, MemberConnection& connection,
              const OperationRequest& asked, ClientEnvironment::Answered then);
  OperationRequest draw();
  // Returns the dots that follow the unique part of a value.
  std::string draw_padding();
  // Returns the first refusal that had no reason, or an empty string.
  [[nodiscard]] const std::string& wrong_refusal() const { return wrong_refusal_; }
  // Records an operation that another class of clients has sent itself.
  void note(Operation operation);
  // Returns the greatest revision that any client has received.
  [[nodiscard]] std::int64_t newest() const { return newest_; }
  // Returns the greatest revision whose compaction a client or a member has requested.
  [[nodiscard]] std::int64_t newest_compaction() const {
    return std::max(newest_compaction_, setup_.compacted());
  }

 private:
  void schedule_next(std::size_t client);
  void act(std::size_t client);
  void trace_call(const Operation& operation, const MemberConnection& connection) const;
  void trace_return(const Operation& operation, Fate fate) const;
  void compact(std::size_t client, MemberConnection& connection);
  OperationRequest draw_alone(std::uint64_t chance);
  OperationRequest draw_transaction(std::uint64_t chance);
  OperationRequest draw_put_and_delete();
  void check_refusal(const OperationRequest& asked, const rpc::Status& status);
  Step range();
  Step get();
  Step put();
  Step remove();
  std::string key();

  ClientEnvironment& environment_;
  Setup setup_;
  Counts counts_;
  std::vector<Operation> history_;
  std::string wrong_refusal_;
  std::size_t waiting_ = 0;
  std::uint64_t values_ = 0;
  std::int64_t newest_ = 1;
  std::int64_t newest_compaction_ = 0;
  bool winding_down_ = false;
  bool has_written_last_value_ = false;
};

}  // namespace quorate::storesim
