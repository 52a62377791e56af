#include "env/tls/credentials.h"

#include <netdb.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <string_view>
#include <system_error>
#include <utility>

#include "env/address.h"
#include "env/handshake_memory.h"

namespace quorate::tls {
namespace {

// The number of sessions that a port remembers, so that clients can resume them.
constexpr int kMaxSessions = 1000;

struct Deleter {
  void operator()(std::FILE* file) const { std::fclose(file); }
  void operator()(X509* certificate) const { X509_free(certificate); }
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  void operator()(BIO* bio) const { BIO_free(bio); }
  void operator()(GENERAL_NAMES* names) const { GENERAL_NAMES_free(names); }
  void operator()(addrinfo* list) const { ::freeaddrinfo(list); }
};
using File = std::unique_ptr<std::FILE, Deleter>;
using Certificate = std::unique_ptr<X509, Deleter>;
using Names = std::unique_ptr<GENERAL_NAMES, Deleter>;

Result<File> open(const std::string& path) {
  File file{std::fopen(path.c_str(), "re")};
  if (!file) {
    return Error{ErrorCode::kIo,
                 "cannot read " + path + ": " + std::generic_category().message(errno)};
  }
  return file;
}

std::string date(const ASN1_TIME* time) {
  std::tm parts{};
  ASN1_TIME_to_tm(time, &parts);
  std::array<char, 32> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M UTC", &parts)};
}

// Checks the dates of the first certificate in a file.
Result<void> check_dates(const std::string& path) {
  const auto file = open(path);
  QUORATE_RETURN_IF_ERROR(file);
  const Certificate certificate{PEM_read_X509(file->get(), nullptr, nullptr, nullptr)};
  if (!certificate) {
    return invalid(path + " contains no certificate in PEM format: " + take_openssl_error());
  }
  if (const auto valid = tls::check_dates(certificate.get()); !valid) {
    return invalid(path + ": " + valid.error().message);
  }
  return {};
}

// Checks that a file contains at least one CA certificate that is valid now.
Result<void> check_ca_dates(const std::string& path) {
  const auto file = open(path);
  QUORATE_RETURN_IF_ERROR(file);
  std::FILE* const from = file->get();
  while (const Certificate ca{PEM_read_X509_AUX(from, nullptr, nullptr, nullptr)}) {
    if (tls::check_dates(ca.get())) {
      return {};
    }
  }
  ERR_clear_error();
  return check_dates(path);  // describes the problem of the first certificate
}

// Returns OpenSSL's names of the cipher suites, separated by colons. TLS 1.3 has its own suites.
Result<std::string> cipher_list(const std::vector<std::string>& suites, bool for_tls13) {
  std::string list;
  for (const std::string& suite : suites) {
    const bool is_tls13 = suite.starts_with("TLS_") && !suite.contains("_WITH_");
    // Go's names of these suites lack `_SHA256` at the end.
    const bool is_short = suite.ends_with("_CHACHA20_POLY1305");
    const char* name = OPENSSL_cipher_name((is_short ? suite + "_SHA256" : suite).c_str());
    if (suite.contains("_3DES_") || suite.contains("_RC4_")) {
      continue;  // lists for etcd can contain these weak suites, which OpenSSL 3 lacks
    }
    if (std::string_view{name} == "(NONE)") {
      return invalid("'" + suite + "' is not a cipher suite that OpenSSL knows");
    }
    if (is_tls13 == for_tls13) {
      list += (list.empty() ? "" : ":") + std::string{name};
    }
  }
  return list;
}

// Permits only cheap key exchanges. OpenSSL's defaults include finite-field groups, with which a
// client without a certificate can make the server compute for 0.3 s.
Result<void> set_key_exchange_groups(SSL_CTX* context) {
  std::string groups;
  for (const std::string group : {"X25519MLKEM768", "X25519", "P-256", "P-384", "P-521"}) {
    // Older versions of OpenSSL and the FIPS provider lack some groups.
    if (SSL_CTX_set1_groups_list(context, group.c_str()) == 1) {
      groups += groups.empty() ? group : ":" + group;
    }
  }
  ERR_clear_error();
  if (SSL_CTX_set1_groups_list(context, groups.c_str()) != 1) {
    return invalid("OpenSSL offers no elliptic curve for the key exchange; check openssl.cnf");
  }
  return {};
}

Result<void> set_cipher_suites(SSL_CTX* context, const TlsOptions& options) {
  if (options.cipher_suites.empty()) {
    // Like all suites of TLS 1.3, these have forward secrecy and authenticated encryption.
    SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20");
    return {};
  }
  const auto old = cipher_list(options.cipher_suites, false);
  const auto tls13 = cipher_list(options.cipher_suites, true);
  QUORATE_RETURN_IF_ERROR(old);
  QUORATE_RETURN_IF_ERROR(tls13);
  if (old->empty() && tls13->empty()) {
    return invalid("OpenSSL has none of the cipher suites, because they are weak; add another one");
  }
  if ((old->empty() && options.highest_version < TLS1_3_VERSION) ||
      (tls13->empty() && options.lowest_version == TLS1_3_VERSION)) {
    return invalid("none of the cipher suites belongs to a permitted TLS version; add one");
  }
  if (old->empty()) {  // OpenSSL would use its default suites for TLS 1.2
    SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
  }
  SSL_CTX_set_cipher_list(context, old->c_str());
  // Keeps OpenSSL's TLS 1.3 defaults if the list has no TLS 1.3 suite. Lists written for etcd
  // usually have none, because etcd ignores the list for TLS 1.3.
  if (!tls13->empty()) {
    SSL_CTX_set_ciphersuites(context, tls13->c_str());
  }
  return {};
}

// Makes a port prefer AES-128-GCM among the permitted suites, as etcd does. OpenSSL prefers
// AES-256, whose hash function SHA-384 makes a handshake slower.
void prefer_fastest_suites(SSL_CTX* context) {
  const STACK_OF(SSL_CIPHER)* const suites = SSL_CTX_get_ciphers(context);
  std::string old;
  std::string tls13;
  for (int i = 0; i < sk_SSL_CIPHER_num(suites); ++i) {
    const SSL_CIPHER* const suite = sk_SSL_CIPHER_value(suites, i);
    const int key_exchange = SSL_CIPHER_get_kx_nid(suite);
    const bool is_fastest = SSL_CIPHER_get_cipher_nid(suite) == NID_aes_128_gcm &&
                            (key_exchange == NID_kx_any || key_exchange == NID_kx_ecdhe);
    std::string& list = key_exchange == NID_kx_any ? tls13 : old;
    list.insert(is_fastest ? 0 : list.size(), SSL_CIPHER_get_name(suite) + std::string{":"});
  }
  SSL_CTX_set_cipher_list(context, old.c_str());
  SSL_CTX_set_ciphersuites(context, tls13.c_str());
  ERR_clear_error();  // an empty list is not an error here
  // Clients that prefer ChaCha20 still get it, because they may lack instructions for AES.
  SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
}

// Creates a certificate that no CA has signed, and uses it.
Result<void> use_new_certificate(SSL_CTX* context, const CertificateRequest& request) {
  const auto made = create_self_signed_certificate(request);
  QUORATE_RETURN_IF_ERROR(made);
  const auto read_from = [](const std::string& text) {
    return std::unique_ptr<BIO, Deleter>{
        BIO_new_mem_buf(text.data(), static_cast<int>(text.size()))};
  };
  const Certificate certificate{
      PEM_read_bio_X509(read_from(made->certificate).get(), nullptr, nullptr, nullptr)};
  const std::unique_ptr<EVP_PKEY, Deleter> key{
      PEM_read_bio_PrivateKey(read_from(made->key).get(), nullptr, nullptr, nullptr)};
  const bool is_used = SSL_CTX_use_certificate(context, certificate.get()) == 1 &&
                       SSL_CTX_use_PrivateKey(context, key.get()) == 1;
  if (!is_used) {
    return invalid("cannot use a new certificate: " + take_openssl_error());
  }
  return {};
}

// Reads a certificate and its key from files, and uses them.
Result<void> use_certificate(SSL_CTX* context, const std::string& certificate,
                             const std::string& key) {
  QUORATE_RETURN_IF_ERROR(check_dates(certificate));
  if (SSL_CTX_use_certificate_chain_file(context, certificate.c_str()) != 1) {
    return invalid("cannot use the certificate " + certificate + ": " + take_openssl_error());
  }
  const auto key_file = open(key);
  QUORATE_RETURN_IF_ERROR(key_file);
  bool is_encrypted = false;
  const std::unique_ptr<EVP_PKEY, Deleter> private_key{
      PEM_read_PrivateKey(key_file->get(), nullptr, no_password, &is_encrypted)};
  // The last call is needed because OpenSSL accepts a key of the wrong type, such as an RSA key for
  // an ECDSA certificate.
  const bool is_used = private_key && SSL_CTX_use_PrivateKey(context, private_key.get()) == 1 &&
                       SSL_CTX_check_private_key(context) == 1;
  if (is_used) {
    return {};
  }
  const std::string reason = take_openssl_error();
  return invalid(is_encrypted ? key + " is encrypted; decrypt it with `openssl pkey`"
                              : key + " is not the private key of the certificate " + certificate +
                                    " (" + reason + "); use the key that was created with it");
}

// Uses the certificate and the key of another context.
Result<void> use_certificate_of(SSL_CTX* context, SSL_CTX* other) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(other, static_cast<void*>(&chain));
  if (SSL_CTX_use_cert_and_key(context, SSL_CTX_get0_certificate(other),
                               SSL_CTX_get0_privatekey(other), chain, 1) != 1) {
    return invalid("cannot use the previous certificate: " + take_openssl_error());
  }
  return {};
}

// Returns the IP address without its port.
std::string ip_of(const std::string& peer) {
  const auto address = env::Address::parse(peer);
  return address ? address.value().host : peer;
}

using Addresses = std::unique_ptr<addrinfo, Deleter>;

Addresses addresses_of(const std::string& host, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* list = nullptr;
  return Addresses{::getaddrinfo(host.c_str(), nullptr, &hints, &list) == 0 ? list : nullptr};
}

std::string name_of(const addrinfo& address) {
  std::array<char, NI_MAXHOST> name{};
  const int result = ::getnameinfo(address.ai_addr, address.ai_addrlen, name.data(), name.size(),
                                   nullptr, 0, NI_NAMEREQD);
  return result == 0 ? name.data() : "";
}

// Returns whether one of the host names belongs to the IP address. Like etcd, first looks up the
// name of the address, which can match a wildcard, and then the addresses of the names.
bool dns_confirms(X509* certificate, const Names& names, const std::string& ip) {
  const Addresses client = addresses_of(ip, AI_NUMERICHOST);
  if (!client) {
    return false;
  }
  if (const std::string name = name_of(*client); !name.empty() && has_host(certificate, name)) {
    return true;
  }
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_DNS) {
      continue;
    }
    const std::string host{reinterpret_cast<const char*>(ASN1_STRING_get0_data(name->d.dNSName)),
                           static_cast<std::size_t>(ASN1_STRING_length(name->d.dNSName))};
    const Addresses found = host.starts_with("*") ? nullptr : addresses_of(host, 0);
    for (const addrinfo* each = found.get(); each != nullptr; each = each->ai_next) {
      if (each->ai_addrlen == client->ai_addrlen &&
          std::memcmp(each->ai_addr, client->ai_addr, each->ai_addrlen) == 0) {
        return true;
      }
    }
  }
  return false;
}

}  // namespace

std::string take_openssl_error() {
  const unsigned long number = ERR_get_error();  // NOLINT(google-runtime-int): OpenSSL's type
  ERR_clear_error();
  switch (ERR_GET_REASON(number)) {
    case SSL_R_HTTP_REQUEST:
      return "it does not use TLS; use https:// for this address";
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_PACKET_LENGTH_TOO_LONG:
      return "it does not use TLS";
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return "it has sent no certificate, and this port requires one";
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
      return "it requires a certificate, and this process has sent none";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return "it does not trust the CA that has signed the certificate of this process";
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
      // Operators and etcd's tests search the log for the words in parentheses.
      return "it refuses the certificate of this process (remote error: tls: bad certificate)";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return "it reports that the certificate of this process has expired";
    case SSL_R_TLSV1_ALERT_NO_APPLICATION_PROTOCOL:
    case SSL_R_NO_APPLICATION_PROTOCOL:
      return "it speaks another protocol; check the port";
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
      return "there is no TLS version that both sides permit";
    case SSL_R_EXCESSIVE_MESSAGE_SIZE:
      return "its certificates or its handshake are too large; a client's chain may have 16 KiB";
    case SSL_R_NO_SHARED_CIPHER:
      return "there is no cipher suite that both sides permit";
    default:
      break;
  }
  const char* reason = ERR_reason_error_string(number);
  return reason == nullptr ? "OpenSSL reports no reason" : reason;
}

std::string common_name(const X509* certificate) {
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  int last = -1;
  for (int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1); at >= 0;
       at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) {
    last = at;
  }
  if (last < 0) {
    return {};
  }
  unsigned char* text = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
  const std::string name{reinterpret_cast<const char*>(text),
                         static_cast<std::size_t>(std::max(size, 0))};
  OPENSSL_free(text);
  return name;
}

std::string describe(const X509* certificate) {
  return "'" + common_name(certificate) + "', valid until " + date(X509_get0_notAfter(certificate));
}

Result<void> check_dates(const X509* certificate) {
  const ASN1_TIME* begin = X509_get0_notBefore(certificate);
  const ASN1_TIME* end = X509_get0_notAfter(certificate);
  const std::string remedy = "; replace it, or correct the clock of this machine";
  if (X509_cmp_current_time(begin) > 0) {
    return invalid("the certificate is not valid before " + date(begin) + remedy);
  }
  if (X509_cmp_current_time(end) < 0) {
    return invalid("the certificate has expired at " + date(end) + remedy);
  }
  return {};
}

int no_password(char* /*buffer*/, int /*size*/, int /*is_writing*/, void* is_encrypted) {
  if (is_encrypted != nullptr) {
    *static_cast<bool*>(is_encrypted) = true;
  }
  return -1;
}

Result<void> check_key_permissions(const std::string& path) {
  struct stat status{};
  if (::stat(path.c_str(), &status) != 0) {
    return Error{ErrorCode::kIo,
                 "cannot read " + path + ": " + std::generic_category().message(errno)};
  }
  if ((status.st_mode & S_IRWXO) != 0) {
    return invalid("every user who can enter its directory can access the private key " + path +
                   "; run `chmod o= " + path + "`, or set defaultMode for a Kubernetes Secret");
  }
  return {};
}

std::string Credentials::current_file_versions() const {
  std::string text;
  for (const std::string* file :
       {&options_.certificate, &options_.key, &options_.client_certificate, &options_.client_key,
        &options_.trusted_ca, &options_.revoked}) {
    struct stat status{};
    const bool found = !file->empty() && ::stat(file->c_str(), &status) == 0;
    for (const std::int64_t each :
         {found ? static_cast<std::int64_t>(status.st_ino) : 0, std::int64_t{status.st_size},
          std::int64_t{status.st_mode}, std::int64_t{status.st_uid}, std::int64_t{status.st_gid},
          std::int64_t{status.st_mtim.tv_sec}, std::int64_t{status.st_mtim.tv_nsec}}) {
      text += std::to_string(each) + " ";
    }
  }
  return text;
}

bool has_host(X509* certificate, const std::string& host) {
  return X509_check_host(certificate, host.c_str(), host.size(),
                         X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, nullptr) == 1 ||
         X509_check_ip_asc(certificate, host.c_str(), 0) == 1;
}

Credentials::Credentials(TlsOptions options) : options_(std::move(options)) {
  for (const std::string& protocol : options_.protocols) {
    protocols_ += static_cast<char>(protocol.size());
    protocols_ += protocol;
  }
}

Result<std::shared_ptr<const Credentials>> Credentials::load(TlsOptions options) {
  const Credentials* const previous = std::exchange(options.keeps_certificates_of, nullptr);
  const std::shared_ptr<Credentials> loaded{new Credentials{std::move(options)}};
  const TlsOptions& from = loaded->options_;
  if (!from.trusted_ca.empty() && previous == nullptr) {
    QUORATE_RETURN_IF_ERROR(check_ca_dates(from.trusted_ca));
  }
  const bool is_same = from.client_certificate.empty();
  auto accepting = loaded->create_context(
      from.certificate, from.key, previous != nullptr ? previous->accepting_.get() : nullptr);
  auto connecting = loaded->create_context(
      is_same ? from.certificate : from.client_certificate, is_same ? from.key : from.client_key,
      previous != nullptr ? previous->connecting_.get() : nullptr);
  QUORATE_RETURN_IF_ERROR(accepting);
  QUORATE_RETURN_IF_ERROR(connecting);
  loaded->accepting_ = std::move(*accepting);
  loaded->connecting_ = std::move(*connecting);
  SSL_CTX_set_max_cert_list(loaded->accepting_.get(), env::kMaxClientChainBytes);
  prefer_fastest_suites(loaded->accepting_.get());
  if (from.requires_client_certificate) {
    SSL_CTX_set_verify(loaded->accepting_.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                       nullptr);
  }
  if (from.verifies_server) {
    SSL_CTX_set_verify(loaded->connecting_.get(), SSL_VERIFY_PEER, nullptr);
  }
  QUORATE_RETURN_IF_ERROR(loaded->load_revoked());
  loaded->expiries_ = expiries_of(std::array{loaded->accepting_.get(), loaded->connecting_.get()},
                                  !from.trusted_ca.empty());
  return std::shared_ptr<const Credentials>{loaded};
}

Result<Credentials::Context> Credentials::create_context(const std::string& certificate,
                                                         const std::string& key,
                                                         SSL_CTX* previous) const {
  Context context{SSL_CTX_new(TLS_method())};
  if (!context) {
    return invalid("OpenSSL cannot set up TLS (" + take_openssl_error() + "); check openssl.cnf");
  }
  SSL_CTX* const made = context.get();
  SSL_CTX_set_min_proto_version(made, options_.lowest_version);
  SSL_CTX_set_max_proto_version(made, options_.highest_version);
  SSL_CTX_set_options(made, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  SSL_CTX_set_mode(made, SSL_MODE_RELEASE_BUFFERS);
  // Like etcd, sends only the certificates in the certificate file. By default, OpenSSL also looks
  // up and sends the CA in each handshake, which costs both sides time.
  SSL_CTX_set_mode(made, SSL_MODE_NO_AUTO_CHAIN);
  // Keeps the sessions in memory, instead of sending them to the clients as encrypted tickets. With
  // tickets, OpenSSL would parse the client's certificate twice, and a resumed session would lack
  // the intermediate CAs that the revocation check needs.
  SSL_CTX_set_options(made, SSL_OP_NO_TICKET);
  SSL_CTX_set_num_tickets(made, options_.resumes_sessions ? 1 : 0);
  SSL_CTX_set_session_cache_mode(
      made, options_.resumes_sessions ? SSL_SESS_CACHE_SERVER : SSL_SESS_CACHE_OFF);
  SSL_CTX_sess_set_cache_size(made, kMaxSessions);
  // Without this id, OpenSSL rejects resumed sessions of clients that have a certificate.
  static constexpr std::array<unsigned char, 7> kSessions{'q', 'u', 'o', 'r', 'a', 't', 'e'};
  SSL_CTX_set_session_id_context(made, kSessions.data(), kSessions.size());
  if (!protocols_.empty()) {
    const auto* list = reinterpret_cast<const unsigned char*>(protocols_.data());
    SSL_CTX_set_alpn_protos(made, list, static_cast<unsigned>(protocols_.size()));
    SSL_CTX_set_alpn_select_cb(made, choose_protocol, const_cast<Credentials*>(this));
  }
  QUORATE_RETURN_IF_ERROR(set_key_exchange_groups(made));
  QUORATE_RETURN_IF_ERROR(set_cipher_suites(made, options_));
  if (previous != nullptr) {
    QUORATE_RETURN_IF_ERROR(use_certificate_of(made, previous));
  } else if (options_.self_signed) {
    QUORATE_RETURN_IF_ERROR(use_new_certificate(made, *options_.self_signed));
  } else if (!certificate.empty()) {
    QUORATE_RETURN_IF_ERROR(use_certificate(made, certificate, key));
  }
  // Like etcd, accepts a chain that ends at a trusted intermediate CA instead of a root CA.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(made), X509_V_FLAG_PARTIAL_CHAIN);
  if (options_.trusted_ca.empty()) {
    SSL_CTX_set_default_verify_paths(made);
  } else if (SSL_CTX_load_verify_file(made, options_.trusted_ca.c_str()) != 1) {
    return invalid("cannot use the CA certificates in " + options_.trusted_ca + ": " +
                   take_openssl_error());
  } else {
    // Clients with several certificates choose one that these CAs have signed.
    SSL_CTX_set_client_CA_list(made, SSL_load_client_CA_file(options_.trusted_ca.c_str()));
  }
  ERR_clear_error();
  return context;
}

Result<void> Credentials::load_revoked() {
  if (options_.revoked.empty()) {
    return {};
  }
  const auto file = open(options_.revoked);
  QUORATE_RETURN_IF_ERROR(file);
  std::FILE* const from = file->get();
  ERR_clear_error();
  while (X509_CRL* list = PEM_read_X509_CRL(from, nullptr, nullptr, nullptr)) {
    revoked_.emplace_back(list);
  }
  const bool is_at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  if (!revoked_.empty() && !is_at_end) {
    return invalid(options_.revoked +
                   " contains a damaged certificate revocation list: " + take_openssl_error());
  }
  if (revoked_.empty()) {  // not PEM, so the file may have the binary format (DER), as for etcd
    const bool is_at_start = std::fseek(from, 0, SEEK_SET) == 0;
    revoked_.emplace_back(is_at_start ? d2i_X509_CRL_fp(from, nullptr) : nullptr);
  }
  ERR_clear_error();
  if (!revoked_.back()) {
    return invalid(options_.revoked + " contains no certificate revocation list");
  }
  return {};
}

int Credentials::choose_protocol(SSL* /*connection*/, const unsigned char** chosen,
                                 unsigned char* size, const unsigned char* offered,
                                 unsigned int offered_size, void* self) {
  const std::string& ours = static_cast<const Credentials*>(self)->protocols_;
  unsigned char* found = nullptr;
  const int result =
      SSL_select_next_proto(&found, size, reinterpret_cast<const unsigned char*>(ours.data()),
                            static_cast<unsigned>(ours.size()), offered, offered_size);
  *chosen = found;
  return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

std::string Credentials::user_of(SSL& connection) const {
  const X509* certificate = SSL_get0_peer_certificate(&connection);
  return options_.names_users && certificate != nullptr ? common_name(certificate) : std::string{};
}

bool Credentials::is_revoked(const X509* certificate) const {
  return std::ranges::any_of(revoked_, [&](const auto& list) {
    X509_REVOKED* entry = nullptr;
    return X509_NAME_cmp(X509_CRL_get_issuer(list.get()), X509_get_issuer_name(certificate)) == 0 &&
           X509_CRL_get0_by_serial(list.get(), &entry, X509_get0_serialNumber(certificate)) == 1;
  });
}

// Follows the issuers of `certificate` through the connection's trust store, and returns the first
// revoked CA, or null. OpenSSL's chain is not enough: it ends at the first trusted CA, and for a
// resumed session it contains only the certificates that the other side sent.
const X509* Credentials::find_revoked_issuer(SSL& connection, X509* certificate) const {
  if (revoked_.empty()) {
    return nullptr;
  }
  constexpr int kMaxChain = 10;
  const std::unique_ptr<X509_STORE_CTX, Deleter> search{X509_STORE_CTX_new()};
  X509_STORE_CTX_init(search.get(), SSL_CTX_get_cert_store(SSL_get_SSL_CTX(&connection)), nullptr,
                      nullptr);
  X509* issuer = nullptr;
  for (int i = 0;
       i < kMaxChain && X509_STORE_CTX_get1_issuer(&issuer, search.get(), certificate) == 1; ++i) {
    X509_free(issuer);  // the store keeps its own reference
    if (is_revoked(issuer)) {
      return issuer;
    }
    if (std::exchange(certificate, issuer) == issuer) {
      break;  // a root CA
    }
  }
  return nullptr;
}

Result<void> Credentials::check(SSL& connection, X509* certificate,
                                const STACK_OF(X509) * chain) const {
  if (certificate == nullptr) {
    return {};
  }
  if (is_revoked(certificate)) {
    return invalid("its certificate " + describe(certificate) + " is revoked");
  }
  const X509* revoked = find_revoked_issuer(connection, certificate);
  for (int i = 0; revoked == nullptr && i < sk_X509_num(chain); ++i) {
    X509* const ca = sk_X509_value(chain, i);
    revoked = is_revoked(ca) ? ca : find_revoked_issuer(connection, ca);
  }
  if (revoked != nullptr) {
    return invalid("its CA " + describe(revoked) + " is revoked");
  }
  const auto& names = options_.allowed_common_names;
  const auto& hosts = options_.allowed_hosts;
  const bool is_allowed =
      (names.empty() && hosts.empty()) || std::ranges::contains(names, common_name(certificate)) ||
      std::ranges::any_of(hosts,
                          [&](const std::string& host) { return has_host(certificate, host); });
  if (!is_allowed) {
    return invalid("its certificate " + describe(certificate) +
                   " contains none of the allowed names");
  }
  return {};
}

Result<void> Credentials::check_client_address(SSL& connection, const std::string& peer) const {
  X509* const certificate = SSL_get0_peer_certificate(&connection);
  const bool is_unix_socket = env::Address{peer}.is_path();
  if (!options_.checks_client_address || certificate == nullptr || is_unix_socket) {
    return {};
  }
  const Names names{static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr))};
  const std::string ip = ip_of(peer);
  const bool is_allowed =
      !names || has_host(certificate, ip) || dns_confirms(certificate, names, ip);
  if (!is_allowed) {
    return invalid("its certificate " + describe(certificate) + " does not contain its address " +
                   ip);
  }
  return {};
}

}  // namespace quorate::tls
