#include "env/tls/certificates.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <array>
#include <cstdint>
#include <memory>

#include "env/tls/credentials.h"

namespace quorate::tls {
namespace {

struct ObjectDeleter {
  void operator()(BIO* bio) const { BIO_free(bio); }
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  void operator()(X509* certificate) const { X509_free(certificate); }
  void operator()(X509_EXTENSION* extension) const { X509_EXTENSION_free(extension); }
  void operator()(X509_STORE* store) const { X509_STORE_free(store); }
  void operator()(X509_STORE_CTX* context) const { X509_STORE_CTX_free(context); }
  void operator()(STACK_OF(X509) * chain) const { sk_X509_pop_free(chain, X509_free); }
};
template <class T>
using Owned = std::unique_ptr<T, ObjectDeleter>;

constexpr std::int64_t kSecondsPerDay = 86'400;
// A new certificate is already valid this many seconds before its creation, so that machines with
// slow clocks accept it.
constexpr std::int64_t kClockTolerance = 3600;

Owned<BIO> read_from(const std::string& text) {
  return Owned<BIO>{BIO_new_mem_buf(text.data(), static_cast<int>(text.size()))};
}

template <class Write>
std::string write_pem(Write write) {
  const Owned<BIO> bio{BIO_new(BIO_s_mem())};
  write(bio.get());
  char* text = nullptr;
  const auto size = BIO_get_mem_data(bio.get(), &text);
  return {text, static_cast<std::size_t>(size)};
}

void add_extension(X509* to, const X509* issuer, int kind, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, const_cast<X509*>(issuer), to, nullptr, nullptr, 0);
  const Owned<X509_EXTENSION> extension{
      X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str())};
  X509_add_ext(to, extension.get(), -1);
}

// Returns the names in the format of OpenSSL, such as `IP:10.0.0.1,DNS:m1`.
std::string alternative_names(const std::vector<std::string>& hosts) {
  std::string names;
  for (const std::string& host : hosts) {
    ASN1_OCTET_STRING* const ip = a2i_IPADDRESS(host.c_str());
    names += (names.empty() ? "" : ",") + std::string{ip == nullptr ? "DNS:" : "IP:"} + host;
    ASN1_OCTET_STRING_free(ip);
  }
  return names;
}

Owned<X509> begin_certificate(const std::string& common_name, int days, EVP_PKEY* key) {
  Owned<X509> made{X509_new()};
  X509_set_version(made.get(), X509_VERSION_3);
  std::array<unsigned char, 16> serial{};
  RAND_bytes(serial.data(), serial.size());
  serial[0] = 0x40;  // so that all serial numbers are positive, and have the same length
  BIGNUM* const number = BN_bin2bn(serial.data(), serial.size(), nullptr);
  BN_to_ASN1_INTEGER(number, X509_get_serialNumber(made.get()));
  BN_free(number);
  X509_gmtime_adj(X509_getm_notBefore(made.get()), -kClockTolerance);
  X509_gmtime_adj(X509_getm_notAfter(made.get()), days * kSecondsPerDay);
  X509_NAME* const subject = X509_NAME_new();
  X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>(common_name.c_str()), -1, -1,
                             0);
  X509_set_subject_name(made.get(), subject);
  X509_NAME_free(subject);
  X509_set_pubkey(made.get(), key);
  return made;
}

Owned<EVP_PKEY> create_key(const CertificateRequest& request) {
  return Owned<EVP_PKEY>{request.uses_ed25519 ? EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519")
                                              : EVP_EC_gen("P-256")};
}

// Marks the certificate as valid for client authentication and for servers at `hosts`.
void add_uses(X509* to, const std::vector<std::string>& hosts) {
  add_extension(to, nullptr, NID_key_usage, "critical,digitalSignature");
  add_extension(to, nullptr, NID_ext_key_usage, "serverAuth,clientAuth");
  if (!hosts.empty()) {
    add_extension(to, nullptr, NID_subject_alt_name, alternative_names(hosts));
  }
}

Result<KeyPair> finish(const Owned<X509>& made, const Owned<EVP_PKEY>& key, EVP_PKEY* signer) {
  if (!key) {
    return invalid("OpenSSL cannot create a key (" + take_openssl_error() + "); check openssl.cnf");
  }
  const bool has_own_digest = EVP_PKEY_get_id(signer) == EVP_PKEY_ED25519;
  if (X509_sign(made.get(), signer, has_own_digest ? nullptr : EVP_sha256()) == 0) {
    return invalid("cannot sign the certificate: " + take_openssl_error());
  }
  return KeyPair{write_pem([&](BIO* bio) { PEM_write_bio_X509(bio, made.get()); }),
                 write_pem([&](BIO* bio) {
                   PEM_write_bio_PrivateKey(bio, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
                 })};
}

// Returns the value of an extension as OpenSSL prints it, such as `DNS:m1, IP Address:10.0.0.1`.
std::string text_of_extension(const X509* certificate, int kind) {
  const int place = X509_get_ext_by_NID(certificate, kind, -1);
  return place < 0 ? "none" : write_pem([&](BIO* bio) {
    X509V3_EXT_print(bio, X509_get_ext(certificate, place), 0, 0);
  });
}

// Checks that a CA in the file `ca` has signed the certificate, and is valid now. `rest` is the
// rest of the certificate's file, which can contain intermediate CAs.
Result<void> check_signature(X509* certificate, BIO* rest, const std::string& ca) {
  const Owned<X509_STORE> store{X509_STORE_new()};
  if (X509_STORE_load_file(store.get(), ca.c_str()) != 1) {
    return invalid("cannot read the CA certificates in " + ca + ": " + take_openssl_error());
  }
  const Owned<STACK_OF(X509)> chain{sk_X509_new_null()};
  while (X509* intermediate = PEM_read_bio_X509(rest, nullptr, nullptr, nullptr)) {
    sk_X509_push(chain.get(), intermediate);
  }
  ERR_clear_error();
  const Owned<X509_STORE_CTX> context{X509_STORE_CTX_new()};
  X509_STORE_CTX_init(context.get(), store.get(), certificate, chain.get());
  X509_STORE_CTX_set_flags(context.get(), X509_V_FLAG_NO_CHECK_TIME | X509_V_FLAG_PARTIAL_CHAIN);
  if (X509_verify_cert(context.get()) != 1) {
    return invalid("no CA in " + ca + " has signed it: " +
                   X509_verify_cert_error_string(X509_STORE_CTX_get_error(context.get())));
  }
  const STACK_OF(X509)* const verified = X509_STORE_CTX_get0_chain(context.get());
  for (int i = 1; i < sk_X509_num(verified); ++i) {
    if (const auto valid = check_dates(sk_X509_value(verified, i)); !valid) {
      return invalid("its CA " + describe(sk_X509_value(verified, i)) + ": " +
                     valid.error().message);
    }
  }
  return {};
}

}  // namespace

Result<KeyPair> create_ca(const std::string& common_name, int days) {
  const Owned<EVP_PKEY> key{EVP_EC_gen("P-256")};
  const Owned<X509> made = begin_certificate(common_name, days, key.get());
  X509_set_issuer_name(made.get(), X509_get_subject_name(made.get()));
  add_extension(made.get(), made.get(), NID_basic_constraints, "critical,CA:TRUE");
  add_extension(made.get(), made.get(), NID_key_usage, "critical,keyCertSign,cRLSign");
  add_extension(made.get(), made.get(), NID_subject_key_identifier, "hash");
  return finish(made, key, key.get());
}

Result<KeyPair> create_certificate(const KeyPair& ca, const CertificateRequest& request) {
  const Owned<X509> issuer{
      PEM_read_bio_X509(read_from(ca.certificate).get(), nullptr, nullptr, nullptr)};
  const Owned<EVP_PKEY> signer{
      PEM_read_bio_PrivateKey(read_from(ca.key).get(), nullptr, no_password, nullptr)};
  if (!issuer || !signer) {
    return invalid("the CA has no valid certificate and key: " + take_openssl_error());
  }
  const Owned<EVP_PKEY> key = create_key(request);
  const Owned<X509> made = begin_certificate(request.common_name, request.days, key.get());
  X509_set_issuer_name(made.get(), X509_get_subject_name(issuer.get()));
  add_extension(made.get(), issuer.get(), NID_authority_key_identifier, "keyid");
  add_uses(made.get(), request.hosts);
  return finish(made, key, signer.get());
}

Result<KeyPair> create_self_signed_certificate(const CertificateRequest& request) {
  const Owned<EVP_PKEY> key = create_key(request);
  const Owned<X509> made = begin_certificate(request.common_name, request.days, key.get());
  X509_set_issuer_name(made.get(), X509_get_subject_name(made.get()));
  add_uses(made.get(), request.hosts);
  return finish(made, key, key.get());
}

Result<CertificateReport> examine_certificate(const std::string& path, const std::string& ca,
                                              const std::string& host) {
  const Owned<BIO> file{BIO_new_file(path.c_str(), "re")};
  const Owned<X509> certificate{file ? PEM_read_bio_X509(file.get(), nullptr, nullptr, nullptr)
                                     : nullptr};
  if (!certificate) {
    return invalid("cannot read a certificate in PEM format from " + path + ": " +
                   take_openssl_error());
  }
  const std::string hosts = text_of_extension(certificate.get(), NID_subject_alt_name);
  CertificateReport report{describe(certificate.get()) + "\nhosts: " + hosts + "\n", {}};
  report.common_name = common_name(certificate.get());
  if (auto valid = check_dates(certificate.get()); !valid) {
    report.problems.push_back(valid.error().message);
  }
  if (!ca.empty()) {
    if (const auto known = check_signature(certificate.get(), file.get(), ca); !known) {
      report.problems.push_back(known.error().message);
    }
  }
  if (!host.empty() && !has_host(certificate.get(), host)) {
    report.problems.push_back("the host " + host + " is not in it");
  }
  if (!host.empty() && X509_check_purpose(certificate.get(), X509_PURPOSE_SSL_SERVER, 0) != 1) {
    report.problems.emplace_back("its key usage does not permit a server to use it");
  }
  if (X509_check_purpose(certificate.get(), X509_PURPOSE_SSL_CLIENT, 0) != 1) {
    report.permits_clients = false;
    report.text +=
        "It is missing the clientAuth extended key usage, so neither a client nor a member can "
        "connect with it.\n";
  }
  return report;
}

}  // namespace quorate::tls
