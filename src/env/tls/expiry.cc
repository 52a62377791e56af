#include "env/tls/expiry.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <functional>
#include <memory>

#include "env/tls/credentials.h"

namespace quorate::tls {
namespace {

using Certificates = std::vector<X509*>;

std::int64_t seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  ASN1_TIME_to_tm(time, &parts);
  return ::timegm(&parts);
}

// Returns the time by which OpenSSL judges certificates, also in the simulator.
std::int64_t openssl_now() {
  const std::unique_ptr<ASN1_TIME, decltype(&ASN1_TIME_free)> now{X509_gmtime_adj(nullptr, 0),
                                                                  ASN1_TIME_free};
  return seconds_of(now.get());
}

std::int64_t end_of(const X509* certificate) { return seconds_of(X509_get0_notAfter(certificate)); }

Expiry first_expiry_of(const Certificates& certificates, bool is_ca) {
  constexpr std::int64_t kMaxWarning = std::int64_t{30} * 24 * 3600;
  const X509* const first = std::ranges::min(certificates, {}, end_of);
  const std::int64_t end = end_of(first);
  const std::int64_t life = end - seconds_of(X509_get0_notBefore(first));
  return {{}, is_ca, describe(first), end, end - std::min(life / 10, kMaxWarning)};
}

Certificates trusted_cas_of(const SSL_CTX* context) {
  const STACK_OF(X509_OBJECT)* const objects =
      X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
  Certificates cas;
  for (int i = 0; i < sk_X509_OBJECT_num(objects); ++i) {
    if (X509* const ca = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(objects, i))) {
      cas.push_back(ca);
    }
  }
  return cas;
}

// Returns the CAs above the context's own certificate, which are in its certificate file or among
// the trusted ones. If a CA was renewed with the same key, only its newer certificate counts.
Certificates issuers_of(SSL_CTX* context, Certificates candidates) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, static_cast<void*>(&chain));
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    candidates.push_back(sk_X509_value(chain, i));
  }
  std::ranges::stable_sort(candidates, std::greater{}, end_of);
  Certificates issuers;
  for (X509* below = SSL_CTX_get0_certificate(context); below != nullptr;) {
    const auto issuer = std::ranges::find_if(candidates, [below](X509* each) {
      return X509_check_issued(each, below) == X509_V_OK &&
             X509_verify(below, X509_get0_pubkey(each)) == 1;
    });
    const bool is_new = issuer != candidates.end() && !std::ranges::contains(issuers, *issuer);
    below = is_new ? issuers.emplace_back(*issuer) : nullptr;
  }
  take_openssl_error();  // of the signatures that did not match
  return issuers;
}

}  // namespace

bool Expiry::is_near() const { return openssl_now() >= warns_from; }

std::int64_t Expiry::remaining_seconds() const { return at - openssl_now(); }

std::vector<Expiry> expiries_of(std::span<SSL_CTX* const> contexts, bool has_trusted_cas) {
  Certificates own;
  Certificates cas;
  for (SSL_CTX* const context : contexts) {
    if (X509* const certificate = SSL_CTX_get0_certificate(context)) {
      own.push_back(certificate);
    }
    const Certificates trusted = has_trusted_cas ? trusted_cas_of(context) : Certificates{};
    const Certificates issuers = issuers_of(context, trusted);
    cas.insert(cas.end(), issuers.begin(), issuers.end());
    if (!trusted.empty() && std::ranges::find_first_of(issuers, trusted) == issuers.end()) {
      cas.push_back(std::ranges::max(trusted, {}, end_of));
    }
  }
  std::vector<Expiry> expiries;
  if (!own.empty()) {
    expiries.push_back(first_expiry_of(own, /*is_ca=*/false));
  }
  if (!cas.empty()) {
    expiries.push_back(first_expiry_of(cas, /*is_ca=*/true));
  }
  return expiries;
}

void add_metrics(PrometheusWriter& text, std::span<const Expiry> expiries,
                 const std::string& labels) {
  if (expiries.empty()) {
    return;
  }
  const auto labels_of = [&labels](const Expiry& expiry) {
    return labels + label("port", expiry.port) + "," +
           label("certificate", expiry.is_ca ? "ca" : "own");
  };
  text.begin("quorate_certificate_expiry_timestamp_seconds", MetricKind::kGauge,
             "When a port's own certificate or its CA expires, in seconds since 1970.");
  for (const Expiry& expiry : expiries) {
    text.add(static_cast<double>(expiry.at), labels_of(expiry));
  }
  text.begin("quorate_certificate_expires_soon", MetricKind::kGauge,
             "1 during the last tenth of a certificate's life, but for 30 days at most.");
  for (const Expiry& expiry : expiries) {
    text.add(expiry.is_near() ? 1.0 : 0.0, labels_of(expiry));
  }
}

}  // namespace quorate::tls
