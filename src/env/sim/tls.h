// TLS between simulated machines.
#pragma once

#include "env/tls/stream.h"

namespace quorate::simenv {

// Returns the certificate that all nodes use.
//
// The keys differ between two runs with the same seed, but the sizes of all messages do not:
// signatures of Ed25519 have a fixed length, and there are no session tickets.
inline std::shared_ptr<const tls::Credentials> tls_credentials() {
  static const auto kCredentials = [] {
    tls::TlsOptions options;
    options.self_signed = tls::CertificateRequest{.common_name = "node", .uses_ed25519 = true};
    options.verifies_server = false;
    options.resumes_sessions = false;
    return tls::Credentials::load(options).value();
  }();
  return kCredentials;
}

}  // namespace quorate::simenv
