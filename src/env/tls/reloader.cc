#include "env/tls/reloader.h"

#include <chrono>
#include <utility>

namespace quorate::tls {

Reloader::Reloader(env::Env& env, std::vector<Port> ports, Duration retry_interval,
                   OnReload on_reload, OnExpiring on_expiring)
    : retry_interval_(retry_interval),
      on_reload_(std::move(on_reload)),
      on_expiring_(std::move(on_expiring)),
      ports_(std::move(ports)),
      next_check_([this](Instant /*now*/) { worker_.run([this] { check_files(); }); }),
      loop_(env, "tls-reload"),
      worker_(env, "tls-files") {
  for (const Port& port : ports_) {
    file_versions_ += port.credentials->loaded_file_versions();
  }
  collect_expiries();
  worker_.run([this] { check_files(); });
}

Reloader::~Reloader() {
  worker_.end_actor();
  loop_.end([this] { next_check_.cancel(); });
}

void Reloader::request_reload() {
  worker_.run([this] { reload(); });
}

std::vector<Expiry> Reloader::expiries() const {
  const MutexLock lock{mutex_};
  return expiries_;
}

void Reloader::check_files() {
  std::string versions;
  for (const Port& port : ports_) {
    versions += port.credentials->current_file_versions();
  }
  if (versions != file_versions_ || worker_.now() >= retries_at_) {
    file_versions_ = std::move(versions);
    reload();
  }
  warn_of_expiries();
  loop_.post([this] { loop_.set(next_check_, loop_.now() + std::chrono::seconds{1}); });
}

// A bad certificate must not delay a revocation, neither at its own port nor at another one.
void Reloader::reload() {
  std::vector<Failure> failures;
  for (Port& port : ports_) {
    auto loaded = port.load(nullptr);
    if (!loaded) {
      const std::string error = loaded.error().message;
      loaded = port.load(port.credentials.get());
      failures.push_back({port.name, error, loaded.has_value()});
    }
    if (loaded) {
      port.credentials = *loaded;
      loop_.post([port] { port.port->replace(port.credentials); });
    }
  }
  collect_expiries();
  retries_at_ = failures.empty() ? kNever : worker_.now() + retry_interval_;
  loop_.post([this, failures = std::move(failures)] { on_reload_(failures); });
}

void Reloader::collect_expiries() {
  const MutexLock lock{mutex_};
  expiries_.clear();
  for (const Port& port : ports_) {
    for (const Expiry& expiry : port.credentials->expiries()) {
      expiries_.emplace_back(expiry).port = port.name;
    }
  }
}

void Reloader::warn_of_expiries() {
  const Instant now = worker_.now();
  std::erase_if(next_warnings_, [now](const auto& each) { return each.second <= now; });
  for (const Expiry& expiry : expiries()) {
    if (expiry.is_near() &&
        next_warnings_.emplace(expiry.port + expiry.name, now + std::chrono::days{1}).second) {
      loop_.post([this, expiry] { on_expiring_(expiry); });
    }
  }
}

}  // namespace quorate::tls
