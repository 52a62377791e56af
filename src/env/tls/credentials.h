// Credentials: the certificates, keys and rules for the TLS connections of a port. They are loaded
// from files once, and never change. All threads can share them.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/tls/certificates.h"
#include "env/tls/expiry.h"

namespace quorate::tls {

class Credentials;

// The names of the PEM files, and the rules, for the incoming and outgoing connections of one port.
struct TlsOptions {
  std::string certificate = {};  // may also contain the certificates of intermediate CAs
  std::string key = {};
  // If this is set, Credentials::load() creates a self-signed certificate with this content, and
  // uses it instead of `certificate`.
  std::optional<CertificateRequest> self_signed = {};
  // If this is set, Credentials::load() copies the certificates and keys from these credentials
  // instead of reading their files, and accepts an expired CA. So neither problem can prevent the
  // reload of a revocation list.
  const Credentials* keeps_certificates_of = nullptr;
  // Used instead of `certificate` and `key` for outgoing connections, if they are set.
  std::string client_certificate = {};
  std::string client_key = {};
  // The CAs that may have signed the certificate of the other side. If it is empty, outgoing
  // connections accept the CAs of the operating system.
  std::string trusted_ca = {};
  bool requires_client_certificate = false;  // for incoming connections
  // For incoming connections: if the client's certificate contains host names or IP addresses, the
  // client must connect from one of them. This may need a DNS lookup.
  bool checks_client_address = false;
  bool names_users = false;     // the common name of a client's certificate is the name of its user
  bool verifies_server = true;  // for outgoing connections
  std::string revoked = {};     // a certificate revocation list (CRL)
  // If one of these lists is not empty, the other side's certificate must contain one of the common
  // names or one of the host names.
  std::vector<std::string> allowed_common_names = {};
  std::vector<std::string> allowed_hosts = {};
  bool resumes_sessions = true;  // remembers recent sessions, so that the next handshake is shorter
  int lowest_version = TLS1_2_VERSION;
  int highest_version = TLS1_3_VERSION;
  std::vector<std::string> cipher_suites = {};  // IANA names, as in Go; empty: OpenSSL's defaults
  std::vector<std::string> protocols = {};      // for ALPN, such as `h2`; the best one comes first
};

class Credentials {
 public:
  // Reads all files. The error names the file, the problem and the remedy.
  static Result<std::shared_ptr<const Credentials>> load(TlsOptions options);

  // Creates the TLS state of a connection.
  [[nodiscard]] SSL* accept() const { return SSL_new(accepting_.get()); }
  [[nodiscard]] SSL* connect() const { return SSL_new(connecting_.get()); }
  // Checks the certificate of the other side against the revocation list and the allowed names.
  // OpenSSL has already verified its signature and dates. Succeeds if `certificate` is null, which
  // means that the other side needs none. `chain` contains the CAs of the certificate, or is null.
  [[nodiscard]] Result<void> check(SSL& connection, X509* certificate,
                                   const STACK_OF(X509) * chain) const;
  // Checks that the client's address `peer`, such as `10.0.0.1:4242`, matches its certificate
  // (TlsOptions::checks_client_address). A DNS lookup may block for seconds.
  [[nodiscard]] Result<void> check_client_address(SSL& connection, const std::string& peer) const;
  // Returns the user that the certificate of the client names, or an empty string.
  [[nodiscard]] std::string user_of(SSL& connection) const;
  [[nodiscard]] const std::vector<Expiry>& expiries() const { return expiries_; }

  // Returns a text that changes when one of the files is replaced or modified.
  [[nodiscard]] std::string current_file_versions() const;
  // Returns this text as it was just before the files were read.
  [[nodiscard]] const std::string& loaded_file_versions() const { return file_versions_; }

 private:
  struct Deleter {
    void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
    void operator()(X509_STORE_CTX* search) const { X509_STORE_CTX_free(search); }
    void operator()(X509_CRL* list) const { X509_CRL_free(list); }
  };
  using Context = std::unique_ptr<SSL_CTX, Deleter>;

  explicit Credentials(TlsOptions options);
  // Uses the certificate and the key of `previous`, unless it is null.
  [[nodiscard]] Result<Context> create_context(const std::string& certificate,
                                               const std::string& key, SSL_CTX* previous) const;
  Result<void> load_revoked();
  [[nodiscard]] bool is_revoked(const X509* certificate) const;
  [[nodiscard]] const X509* find_revoked_issuer(SSL& connection, X509* certificate) const;
  static int choose_protocol(SSL* connection, const unsigned char** chosen, unsigned char* size,
                             const unsigned char* offered, unsigned int offered_size, void* self);

  const TlsOptions options_;
  const std::string file_versions_ = current_file_versions();
  std::string protocols_;  // in the format of ALPN
  Context accepting_;
  Context connecting_;
  std::vector<Expiry> expiries_;
  std::vector<std::unique_ptr<X509_CRL, Deleter>> revoked_;
};

// Returns the oldest error that OpenSSL has reported on this thread, in plain words, and removes
// all errors.
std::string take_openssl_error();
// Returns the whole common name, including any zero bytes. Otherwise, a certificate for
// `root\0.ann` would name the user `root`. If there are several common names, returns the last one,
// as Go does.
std::string common_name(const X509* certificate);
// Describes a certificate for error messages, such as `'m1', valid until 2027-01-31 12:00 UTC`.
std::string describe(const X509* certificate);
// Checks whether the certificate is valid now. The error also helps if the clock of this machine is
// wrong.
Result<void> check_dates(const X509* certificate);
// OpenSSL's callback for the password of an encrypted key. Always fails, because the default
// callback would wait for input at the terminal. Sets the bool at `is_encrypted`, unless it is
// null.
int no_password(char* buffer, int size, int is_writing, void* is_encrypted);
// Returns an error if every user of this machine can access the file of a private key.
Result<void> check_key_permissions(const std::string& path);
// Returns whether the certificate is valid for this host name or IP address.
bool has_host(X509* certificate, const std::string& host);

}  // namespace quorate::tls
