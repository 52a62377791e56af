// NodeTls: adds TLS to one port of a node. It runs the handshakes on a worker, and loads the
// certificate files again when they change.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/executor.h"
#include "env/tls/reloader.h"
#include "env/worker.h"
#include "quorate/options.h"

namespace quorate {

// The protocol between nodes, for ALPN.
inline constexpr const char* kPeerProtocol = "quorate";

// Returns the files with absolute paths, because the program may change its working directory
// before they are read again.
TlsFiles with_absolute_paths(TlsFiles files);
// Reads the files. Returns null if none of them is set. `field` names the option in errors. Both
// sides of a connection must name the same `protocol`.
Result<std::shared_ptr<const tls::Credentials>> load_tls_files(const std::string& field,
                                                               const TlsFiles& files,
                                                               const std::string& protocol);

class NodeTls {
 public:
  // Receives the results of reloads, warnings and the reasons of rejections, on the event loop.
  using Log = std::function<void(const std::string&)>;

  NodeTls(env::Env& env, Log log);
  // Requires: all connections of the layer are destroyed.
  ~NodeTls();

  // Returns the layer that adds TLS, or an empty layer if no file is set. load_tls_files()
  // describes the arguments. The caller must not call this function twice.
  Result<env::StreamLayer> open(const std::string& field, TlsFiles files,
                                const std::string& protocol);
  // Returns when the certificates in use expire. Thread-safe.
  [[nodiscard]] std::vector<tls::Expiry> expiries() const;

 private:
  void log_expiry(const tls::Expiry& expiry);
  void log_rejection(const std::string& peer, const std::string& why);
  void log_reload(const std::vector<tls::Reloader::Failure>& failures);

  env::Env& env_;
  const Log log_;
  std::string field_;
  std::string last_error_;
  Instant next_rejection_log_ = Instant::min();
  env::Executor loop_;
  env::Worker worker_;
  std::unique_ptr<tls::Reloader> reloader_;
};

}  // namespace quorate
