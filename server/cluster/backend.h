// Backend: gives the handlers of requests access to the replicated store and to the other members.
//
// There are two implementations: ClusterBackend on the runtime (cluster_backend.h), and
// MemoryBackend for tests (service_fixture_test.h). All functions are thread-safe, except pending()
// and reached_for(), which may only be called on the event loop. Each request is answered exactly
// once. The answer may arrive on any thread, and the callback must not block.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "base/identity.h"
#include "base/result.h"
#include "base/time.h"
#include "quorate/raft/status.h"
#include "quorate/types.h"
#include "runtime/peers/peer_requests.h"
#include "server/cluster/member_condition.h"
#include "server/grpc/status.h"
#include "server/stats/server_stats.h"
#include "server/store/command.h"
#include "server/store/response.h"
#include "server/store/store.h"
#include "server/store/store_condition.h"

namespace quorate::server {

// The server has one group.
inline constexpr GroupId kStoreGroup{1};

// Receives the outcome of a command, which is only valid if the status is ok. If the store has
// refused the command, the status is the error for this refusal.
using CommandCallback = std::function<void(const rpc::Status& status, kv::StoreOutcome outcome)>;
// Called by the applier between two batches. The store is null if the status is not ok.
using StoreReader = std::function<void(const rpc::Status& status, kv::Store* store)>;

enum class Freshness : std::uint8_t {
  // The read includes every command that any member had acknowledged before the request.
  kLinearizable,
  // The read includes every command that this member has applied, even before a restart. Other
  // members may have applied more.
  kLocal,
  // The read does not wait. After a start, the store may lack most commands, so clients must not
  // read keys in this way.
  kImmediate,
};

// Receives the store, and may return a function, which is then called on the event loop.
using ContinuingStoreReader =
    std::function<std::function<void()>(const rpc::Status& status, kv::Store* store)>;

class Backend {
 public:
  Backend() = default;
  Backend(const Backend&) = delete;
  Backend& operator=(const Backend&) = delete;
  virtual ~Backend() = default;

  // Appends the command to the log through the leader, and answers when this member has applied it.
  // After `request timed out`, the command may have taken effect. After any other error, it has no
  // effect.
  virtual void propose(const kv::StoreCommand& command, CommandCallback callback) = 0;
  // Appends the command to the log if this member is the leader. Otherwise fails with `not leader`,
  // and does not forward the command. This is for commands that only the leader may propose.
  virtual void propose_as_leader(const kv::StoreCommand& command, CommandCallback callback) = 0;
  virtual void read_store(Freshness freshness, StoreReader reader) = 0;
  // Calls `read` with the store. `read` returns a function, which then runs on the event loop:
  // after the notices about batches that were applied before the read, and before the notices about
  // later batches.
  virtual void read_and_continue(Freshness freshness, ContinuingStoreReader read) = 0;
  // Calls `confirmed` on the event loop when this member has applied every command that any member
  // had acknowledged before the call.
  void confirm(std::function<void(const rpc::Status& status)> confirmed) {
    read_and_continue(
        Freshness::kLinearizable,
        [confirmed = std::move(confirmed)](const rpc::Status& status, kv::Store* /*store*/) {
          return [confirmed, status] { confirmed(status); };
        });
  }
  // Confirms that this member still leads, without waiting for a disk or the store. Calls
  // `confirmed` on the event loop. Its argument is false if the confirmation has failed, or if the
  // log may contain a revocation of this lease about which the services have no notice yet.
  virtual void confirm_lease(std::int64_t id, std::function<void(bool)> confirmed) = 0;
  // Returns for how long a backup must pause after it has read `bytes`, so that it does not delay
  // the writes of clients.
  [[nodiscard]] virtual Duration pause_after_transfer(std::uint64_t /*bytes*/) { return {}; }
  [[nodiscard]] virtual StoreCondition store_condition() const = 0;
  // Returns whether the store needs a replacement, and the clients have other members to use.
  [[nodiscard]] bool is_damaged_and_not_alone() {
    return store_condition().needs_replacement() && condition().member_count > 1;
  }
  // Logs why the store has failed, and returns the error for the client.
  virtual rpc::Status report_store_failure(const Error& why) = 0;

  // ---- Members

  [[nodiscard]] virtual NodeId self() const = 0;
  [[nodiscard]] virtual ClusterId cluster() const = 0;
  // Returns the last known leader, or kNoNode.
  [[nodiscard]] virtual NodeId leader() const = 0;
  [[nodiscard]] virtual Term term() const = 0;
  // Returns how much of the log this member has applied.
  [[nodiscard]] virtual Index applied_index() const = 0;
  // Returns whether this member has applied all commands that were committed before its start.
  [[nodiscard]] virtual bool has_caught_up() const = 0;
  // Returns how often this member has learned of a new leader.
  [[nodiscard]] virtual std::uint64_t leader_changes() const = 0;
  // Returns the number of commands without an answer.
  [[nodiscard]] virtual std::size_t pending() const = 0;
  // Passes the status of the Raft core to `done`.
  virtual void raft_status(std::function<void(Result<Status>)> done) = 0;
  // Changes the members, or transfers leadership. Only the leader can do this.
  virtual void change(ReviseConfiguration revise, Done done) = 0;
  virtual void transfer(NodeId target, Done done) = 0;
  // Takes a snapshot of this member's state. This deletes the files that only the previous snapshot
  // has used.
  virtual void snapshot(Done done) = 0;

  // Returns the interface for requests between members. Requires: the runtime is attached.
  [[nodiscard]] virtual PeerRequests& peers() = 0;
  [[nodiscard]] virtual ServerStats& stats() = 0;
  [[nodiscard]] MemberCondition& condition() { return condition_; }
  [[nodiscard]] const MemberCondition& condition() const { return condition_; }
  // Adds an action to the audit log that the server has carried out without a client, such as an
  // automatic compaction. The arguments are those of AuditRecord. Thread-safe.
  virtual void audit(const std::string& /*method*/, const std::string& /*request*/) {}
  // Returns for how long each reachable member has been connected.
  [[nodiscard]] virtual std::map<NodeId, Duration> reached_for() const = 0;
  // Returns whether this member is a learner that is not promoted automatically. Such a learner
  // refuses most requests.
  [[nodiscard]] virtual bool is_learner() const = 0;

 private:
  MemberCondition condition_;
};

}  // namespace quorate::server
