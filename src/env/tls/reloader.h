// Reloader: gives TLS ports new credentials when their certificate files change. Existing
// connections continue, unless the new credentials refuse them. It also warns of certificates that
// expire soon.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/executor.h"
#include "env/mutex.h"
#include "env/tls/stream.h"
#include "env/worker.h"

namespace quorate::tls {

class Reloader {
 public:
  struct Port {
    std::string name;
    std::shared_ptr<TlsPort> port;
    std::shared_ptr<const Credentials> credentials;  // that the port uses now
    // Reads and checks the files. The argument is the value for TlsOptions::keeps_certificates_of.
    std::function<Result<std::shared_ptr<const Credentials>>(const Credentials*)> load;
  };
  // A port that keeps its previous certificate.
  struct Failure {
    std::string port;
    std::string error;
    bool has_reloaded_other_files = false;  // the CAs and the revocation list
  };
  // Called on the event loop when a reload has taken effect.
  using OnReload = std::function<void(const std::vector<Failure>&)>;
  // Called on the event loop, once a day for each certificate whose expiry is near.
  using OnExpiring = std::function<void(const Expiry&)>;

  // Checks the files once a second. Repeats a failed reload after `retry_interval`, because a
  // certificate can become valid although its file does not change.
  Reloader(env::Env& env, std::vector<Port> ports, Duration retry_interval, OnReload on_reload,
           OnExpiring on_expiring);
  Reloader(const Reloader&) = delete;
  Reloader& operator=(const Reloader&) = delete;
  ~Reloader();

  // Reloads the files even if they have not changed. Thread-safe.
  void request_reload();
  // Returns when the certificates in use expire. Thread-safe.
  [[nodiscard]] std::vector<Expiry> expiries() const;

 private:
  // These functions run on the worker, because they wait for the disk.
  void check_files();
  void reload();
  void collect_expiries();
  void warn_of_expiries();

  const Duration retry_interval_;
  const OnReload on_reload_;
  const OnExpiring on_expiring_;
  mutable Mutex mutex_;
  std::vector<Expiry> expiries_ QUORATE_GUARDED_BY(mutex_);
  // ---- Only used by the worker
  std::vector<Port> ports_;
  std::string file_versions_;  // of all ports, at the latest attempt to load them
  Instant retries_at_ = kNever;
  std::map<std::string, Instant> next_warnings_;  // by port and certificate

  env::CallbackTimer next_check_;
  env::Executor loop_;
  env::Worker worker_;
};

}  // namespace quorate::tls
