// When certificates expire, and from when on a program warns of this.
#pragma once

#include <openssl/ssl.h>

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/prometheus_writer.h"

namespace quorate::tls {

// All times are in seconds since 1970.
struct Expiry {
  // Returns whether the certificate should have been renewed by now. That is the case in the last
  // tenth of its life, but for 30 days at most. Automatic renewals come earlier.
  [[nodiscard]] bool is_near() const;
  [[nodiscard]] std::int64_t remaining_seconds() const;

  std::string port;    // set by the Reloader
  bool is_ca = false;  // otherwise, it is the port's own certificate
  std::string name;    // the common name and the date, for messages
  std::int64_t at = 0;
  std::int64_t warns_from = 0;
};

// Returns the first expiry among the own certificates of the contexts, and the first among the CAs
// that have signed them. Other trusted CAs may be leftovers of a rotation. So they count only if
// none of them has signed an own certificate, and then only the one that lasts longest.
std::vector<Expiry> expiries_of(std::span<SSL_CTX* const> contexts, bool has_trusted_cas);

// Adds the metrics of certificates. `labels` is empty, or ends with a comma.
void add_metrics(PrometheusWriter& text, std::span<const Expiry> expiries,
                 const std::string& labels = {});

}  // namespace quorate::tls
