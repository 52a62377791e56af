// LockClients: clients that wait for a lock, or to be elected, with leases that can expire at any
// time. They keep the lock for some time, and then release or abandon it. Another client observes
// the election.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lab/sim/server/client_environment.h"
#include "lab/sim/server/history.h"
#include "lab/sim/server/key_clients.h"
#include "lab/sim/server/lease_clients.h"

namespace quorate::storesim {

class LockClients {
 public:
  struct Counts {
    std::size_t locked = 0;
    std::size_t elected = 0;
    std::size_t waited = 0;   // another client had the lock first
    std::size_t left = 0;     // the client gave up while it waited
    std::size_t expired = 0;  // the client's key was deleted while it waited
    std::size_t given_back = 0;
    std::size_t proclaimed = 0;
    std::size_t observed = 0;
  };

  // Client N of this class uses the lease of client N of `leases`.
  LockClients(ClientEnvironment& environment, KeyClients& keys, const LeaseClients& leases,
              std::size_t clients)
      : environment_(environment), keys_(keys), leases_(leases), clients_(clients) {}
  void begin();
  // From now on, no client begins to wait. Those that already wait continue.
  void wind_down() { winding_down_ = true; }
  // Returns whether a client still waits for the answer of a running member.
  [[nodiscard]] bool wait() const;
  // Ends all calls. If a client still waits, the outcome of its call is unknown.
  void finish();
  [[nodiscard]] const std::vector<LockEvent>& events() const { return events_; }
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  enum class State : std::uint8_t { kIdle, kWaits, kHolds, kAsks };
  struct Client {
    State state = State::kIdle;
    std::shared_ptr<Exchange> exchange;  // the pending call of a waiting client
    std::string answer;
    Pair own;  // the known parts of the client's key
    Instant call;
    bool waited = false;
  };

  // Returns whether the client takes part in the election. The others want the lock.
  static bool is_candidate(std::size_t client) { return client % 2 == 1; }
  void tick(std::size_t client);
  void request_lock(std::size_t client);
  void check_waiting(std::size_t client);
  void answered(std::size_t client, const rpc::Status& status);
  void leave(std::size_t client);
  void use(std::size_t client);
  void proclaim(std::size_t client, MemberConnection& connection);
  void release(std::size_t client, MemberConnection& connection);
  void ask(std::size_t client, MemberConnection& connection, const std::string& path,
           const google::protobuf::MessageLite& request, const OperationRequest& asked,
           LockEvent event);
  void note(std::size_t client, const OperationRequest& asked, Instant call, std::int64_t revision);
  void note_entry(std::size_t client, std::int64_t revision);
  void observe();
  void on_message(std::string_view message);

  ClientEnvironment& environment_;
  KeyClients& keys_;
  const LeaseClients& leases_;
  std::vector<Client> clients_;
  std::shared_ptr<Exchange> observer_;
  std::vector<LockEvent> events_;
  Counts counts_;
  std::uint64_t values_ = 0;
  bool winding_down_ = false;
};

}  // namespace quorate::storesim
