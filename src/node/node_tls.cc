#include "node/node_tls.h"

#include <chrono>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/assert.h"
#include "env/tls/certificates.h"

namespace quorate {
namespace {

tls::TlsOptions tls_options_of(const TlsFiles& files, const std::string& protocol) {
  return {.certificate = files.certificate,
          .key = files.key,
          .trusted_ca = files.trusted_ca,
          .requires_client_certificate = true,
          .names_users = true,
          .resumes_sessions = false,
          .protocols = {protocol}};
}

}  // namespace

TlsFiles with_absolute_paths(TlsFiles files) {
  for (std::string* path : {&files.certificate, &files.key, &files.trusted_ca}) {
    std::error_code error;
    const auto absolute = std::filesystem::absolute(*path, error);
    if (!error && !path->empty()) {
      *path = absolute.string();
    }
  }
  return files;
}

Result<std::shared_ptr<const tls::Credentials>> load_tls_files(const std::string& field,
                                                               const TlsFiles& files,
                                                               const std::string& protocol) {
  if (files.certificate.empty() && files.key.empty() && files.trusted_ca.empty()) {
    return std::shared_ptr<const tls::Credentials>{};
  }
  if (files.certificate.empty() || files.key.empty() || files.trusted_ca.empty()) {
    return invalid(field +
                   ": set the certificate, the key and the CA; otherwise, anyone could connect");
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
    : env_(env), log_(std::move(log)), loop_(env, "tls"), worker_(env, "handshakes") {}

NodeTls::~NodeTls() {
  worker_.end_actor();
  loop_.end();
}

Result<env::StreamLayer> NodeTls::open(const std::string& field, TlsFiles files,
                                       const std::string& protocol) {
  QUORATE_ASSERT(reloader_ == nullptr);
  files = with_absolute_paths(std::move(files));
  // A node has no revocation list, so it reloads all of its files or none.
  const auto load = [=](const tls::Credentials* /*previous*/) {
    return load_tls_files(field, files, protocol);
  };
  const auto credentials = load(nullptr);
  QUORATE_RETURN_IF_ERROR(credentials);
  if (*credentials == nullptr) {
    return env::StreamLayer{};
  }
  field_ = field;
  tls::TlsPortOptions options;
  options.offload = tls::offload_to(worker_, loop_);
  options.on_rejection = [this](const std::string& peer, const std::string& why) {
    loop_.post([this, peer, why] { log_rejection(peer, why); });
  };
  const auto port = std::make_shared<tls::TlsPort>(*credentials, std::move(options));
  const char* const name = protocol == kPeerProtocol ? "peer" : "client";
  reloader_ = std::make_unique<tls::Reloader>(
      env_, std::vector<tls::Reloader::Port>{{name, port, *credentials, load}},
      std::chrono::seconds{1}, std::bind_front(&NodeTls::log_reload, this),
      std::bind_front(&NodeTls::log_expiry, this));
  return port->layer();
}

std::vector<tls::Expiry> NodeTls::expiries() const {
  return reloader_ != nullptr ? reloader_->expiries() : std::vector<tls::Expiry>{};
}

void NodeTls::log_expiry(const tls::Expiry& expiry) {
  log_(field_ + (expiry.is_ca ? ": the CA " : ": the certificate ") + expiry.name +
       (expiry.remaining_seconds() < 0 ? ", has expired" : ", expires soon") +
       "; replace its file, because new connections fail after that date");
}

// Logs at most one rejection per second, so that an attacker cannot fill the log.
void NodeTls::log_rejection(const std::string& peer, const std::string& why) {
  loop_.assert_on_loop();
  if (loop_.now() >= next_rejection_log_) {
    next_rejection_log_ = loop_.now() + std::chrono::seconds{1};
    log_(field_ + ": rejected a connection from " + peer + ": " + why);
  }
}

// Logs an error only once, although the reloader keeps trying.
void NodeTls::log_reload(const std::vector<tls::Reloader::Failure>& failures) {
  if (failures.empty()) {
    last_error_.clear();
    log_(field_ + ": the node has reloaded its certificates");
  } else if (failures.front().error != last_error_) {
    last_error_ = failures.front().error;
    log_(last_error_ + "; the node keeps its previous certificates");
  }
}

}  // namespace quorate
