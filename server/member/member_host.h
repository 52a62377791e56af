// MemberHost: the program in which a Member runs. `quorate serve` provides RocksDB and an HTTP
// server. The simulator provides a store in memory, and connects its clients directly.
#pragma once

#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/tls/stream.h"
#include "runtime/runtime.h"
#include "server/auth/audit_log.h"
#include "server/config/server_config.h"
#include "server/grpc/router.h"
#include "server/store/store.h"

namespace quorate::server {

// Passes the calls of clients to a router. Its destructor closes all connections.
class ClientPort {
 public:
  virtual ~ClientPort() = default;
  // Accepts no more calls. Calls `drained` when all running calls have ended, or after a deadline.
  virtual void drain(std::function<void()> drained) = 0;
};

// The member's actor calls these functions, unless a comment names another caller.
class MemberHost {
 public:
  struct StoreSettings {
    std::string directory;
    kv::ApplyListener* listener = nullptr;
    // Must be called when the disk of the store becomes full, and when it has room again.
    std::function<void(bool)> on_disk_full;
    // Must be called when a file of the store is damaged (kCorrupt), or when the disk fails to read
    // it (kv::is_disk_error). The message must name this file.
    std::function<void(const Error&)> on_fault;
    std::stop_token ending;  // ends the store's wait for room on its disk
    kv::StoreLimits limits;
  };
  using TraceWriter = std::function<void(const std::vector<std::string>&)>;

  virtual ~MemberHost() = default;

  // ---- The parts of the member

  // Creates the store. The runtime calls this function again after a repair of the log.
  virtual std::unique_ptr<kv::Store> make_store(const StoreSettings& settings) = 0;
  // Listens on the client URLs. `tls` is null if none of them uses TLS.
  virtual Result<std::unique_ptr<ClientPort>> open_port(const ServerConfig& config,
                                                        const rpc::Router& router,
                                                        tls::TlsPort* tls) = 0;
  // Returns the function that receives the trace of the core, or an empty one.
  virtual Result<TraceWriter> open_trace(NodeId /*self*/) { return TraceWriter{}; }
  // Changes options for which there is no flag. The simulator makes rare events frequent with them.
  virtual void adjust(RuntimeOptions& /*options*/) {}
  virtual void adjust_settings(ServiceSettings& /*settings*/) {}
  // Returns an observer for the events, state changes and steps of the runtime, or null.
  virtual RuntimeObserver* observer() { return nullptr; }

  // ---- Events

  // Receives a record for the audit log. Called on the event loop.
  virtual void audit(const AuditRecord& /*record*/) {}
  // Reports that the member serves clients, and has published its name.
  virtual void on_ready() {}
  // Reports that the member will stop to repair its store. After on_stopped(), the host must start
  // a new member with the same flags, unless it has received a signal to stop.
  virtual void will_restart() = 0;
  // Reports that the member begins to stop.
  virtual void on_stopping() {}
  // Reports that another thread may now destroy the member, which blocks while a disk hangs. The
  // member has already logged an error in `result`. A removal from the cluster is no error.
  virtual void on_stopped(const Result<void>& result) = 0;
};

}  // namespace quorate::server
