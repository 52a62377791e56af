// Creates certificate authorities (CAs) and certificates, with ECDSA keys on the curve P-256, and
// explains existing certificates.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace quorate::tls {

// A certificate and its private key, both in PEM format.
struct KeyPair {
  std::string certificate;
  std::string key;
};

struct CertificateRequest {
  std::string common_name = {};
  std::vector<std::string> hosts = {};  // host names and IP addresses
  int days = 365;                       // how long the certificate is valid
  // Uses an Ed25519 key instead of ECDSA with P-256. Browsers do not support such keys.
  bool uses_ed25519 = false;
};

// Creates a CA. It can only sign certificates.
Result<KeyPair> create_ca(const std::string& common_name, int days);
// Creates a certificate for servers and clients, and signs it with the CA.
Result<KeyPair> create_certificate(const KeyPair& ca, const CertificateRequest& request);
// Creates a certificate for servers that is signed with its own key. It encrypts connections, but
// does not prove who the server is.
Result<KeyPair> create_self_signed_certificate(const CertificateRequest& request);

// The content of a certificate in plain words, and the reasons why a connection would fail.
struct CertificateReport {
  std::string text;
  std::vector<std::string> problems;
  std::string common_name = {};
  bool permits_clients = true;  // false if its key usage permits only servers, for example
};
// Examines the first certificate of a file. Checks its signature if `ca` names a file, and its
// names if `host` is not empty.
Result<CertificateReport> examine_certificate(const std::string& path, const std::string& ca,
                                              const std::string& host);

}  // namespace quorate::tls
