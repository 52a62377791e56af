#include "node/node_tls.h"

#include <chrono>
#include <filesystem>
#include <system_error>
#include <utility>

#include "env/tls/certificates.h"

namespace quorate {
namespace {

constexpr Duration kBetweenFileChecks = std::chrono::seconds{1};

tls::TlsOptions tls_options_of(const TlsFiles& files, const std::string& protocol) {
  return {.certificate = files.certificate,
          .key = files.key,
          .trusted_ca = files.trusted_ca,
          .requires_client_certificate = true,
          .resumes_sessions = false,
          .protocols = {protocol}};
}

}  // namespace

Result<std::shared_ptr<const tls::Credentials>> load_tls_files(const std::string& field,
                                                               const TlsFiles& files,
                                                               const std::string& protocol) {
  if (files.certificate.empty() && files.key.empty() && files.trusted_ca.empty()) {
    return std::shared_ptr<const tls::Credentials>{};
  }
  if (files.certificate.empty() || files.key.empty() || files.trusted_ca.empty()) {
    return invalid(field +
                   ": set the certificate, the key and the CA; otherwise, every program could "
                   "connect");
  }
  auto credentials = tls::Credentials::load(tls_options_of(files, protocol));
  if (!credentials) {
    return invalid(field + ": " + credentials.error().message);
  }
  // All nodes trust the same CAs, so one of these CAs must have signed the node's own certificate.
  const auto report = tls::examine_certificate(files.certificate, files.trusted_ca, "");
  if (protocol == kPeerProtocol && report && !report.value().problems.empty()) {
    return invalid(field + ": " + files.certificate + ": " + report.value().problems.front() +
                   "; add the CA of the nodes to " + files.trusted_ca);
  }
  return credentials;
}

NodeTls::NodeTls(env::Env& env, Log log)
    : log_(std::move(log)),
      next_check_([this](Instant /*now*/) { worker_.run([this] { reload_if_changed(); }); }),
      loop_(env, "tls"),
      worker_(env, "handshakes") {}

NodeTls::~NodeTls() {
  worker_.end_actor();
  loop_.end([this] { next_check_.cancel(); });
}

Result<env::StreamLayer> NodeTls::open(const std::string& field, TlsFiles files,
                                       const std::string& protocol) {
  file_versions_ = tls::describe_files(tls_options_of(files, protocol));
  const auto credentials = load_tls_files(field, files, protocol);
  if (!credentials || credentials.value() == nullptr) {
    return credentials ? Result<env::StreamLayer>{env::StreamLayer{}} : credentials.error();
  }
  // Makes the paths absolute, because the program may change its working directory.
  for (std::string* path : {&files.certificate, &files.key, &files.trusted_ca}) {
    std::error_code ignored;
    *path = std::filesystem::absolute(*path, ignored).string();
  }
  field_ = field;
  files_ = std::move(files);
  protocol_ = protocol;
  tls::TlsPortOptions options;
  options.offload = tls::offload_to(worker_, loop_);
  options.on_rejection = [this](const std::string& peer, const std::string& why) {
    loop_.post([this, peer, why] { log_rejection(peer, why); });
  };
  port_ = std::make_shared<tls::TlsPort>(credentials.value(), std::move(options));
  worker_.run([this] { reload_if_changed(); });
  return port_->layer();
}

// Logs at most one rejection per second, so that an attacker cannot fill the log.
void NodeTls::log_rejection(const std::string& peer, const std::string& why) {
  if (loop_.now() >= next_rejection_log_) {
    next_rejection_log_ = loop_.now() + std::chrono::seconds{1};
    log_(field_ + ": rejected a connection from " + peer + ": " + why);
  }
}

// Runs on the worker, because it reads files. Schedules its own next call. After an error, it tries
// again, because a certificate may become valid later.
void NodeTls::reload_if_changed() {
  const std::string versions = tls::describe_files(tls_options_of(files_, protocol_));
  if (versions != file_versions_) {
    const auto loaded = load_tls_files(field_, files_, protocol_);
    if (loaded) {
      file_versions_ = versions;
      last_error_.clear();
      loop_.post([this, credentials = loaded.value()] {
        port_->replace(credentials);
        log_(field_ + ": the node has reloaded its certificates");
      });
    } else if (std::exchange(last_error_, loaded.error().message) != loaded.error().message) {
      loop_.post(
          [this, why = last_error_] { log_(why + "; the node keeps its previous certificates"); });
    }
  }
  loop_.post([this] { loop_.set(next_check_, loop_.now() + kBetweenFileChecks); });
}

}  // namespace quorate
