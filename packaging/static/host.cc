// Makes the static program independent of the libraries of its host. A shared library that the
// program loaded there would belong to another glibc, and could crash it.
#include <nss.h>
#include <unistd.h>

#include <openssl/crypto.h>
#include <cstddef>
#include <initializer_list>

namespace {

// Ignores nsswitch.conf and openssl.cnf, because both files can name shared libraries.
[[gnu::constructor]] void use_only_built_in_modules() {
  __nss_configure_lookup("hosts", "files dns");
  OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
}

}  // namespace

extern "C" {

// Returns the file with the CAs that the host trusts. Debian's OpenSSL knows only Debian's path.
// The variable SSL_CERT_FILE takes precedence.
const char* __wrap_X509_get_default_cert_file() {
  for (const char* path : {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
                           "/etc/ssl/ca-bundle.pem"}) {
    if (::access(path, R_OK) == 0) {
      return path;
    }
  }
  return "/etc/ssl/cert.pem";
}

// jemalloc lacks these two functions. Those of glibc would bring a second malloc() with them.
int mallopt(int /*parameter*/, int /*value*/) { return 0; }
int malloc_trim(std::size_t /*padding*/) { return 0; }

}  // extern "C"
