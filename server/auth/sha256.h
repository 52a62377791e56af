// Sha256: computes the SHA-256 hash of data that arrives in pieces. A snapshot ends with the hash
// of its content, as etcd's clients expect.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"

struct evp_md_ctx_st;

namespace quorate::server {

inline constexpr std::size_t kDigestBytes = 32;

// Returns an error if OpenSSL lacks SHA-256, or SHA-1, which the ids of members need.
Result<void> check_hash_functions();

// Requires: check_hash_functions() succeeds.
class Sha256 {
 public:
  Sha256();
  void add(std::string_view bytes);
  // Returns the hash, which has 32 bytes. Requires: called once, after all calls of add().
  std::string finish();

 private:
  struct ContextDeleter {
    void operator()(evp_md_ctx_st* context) const;
  };
  std::unique_ptr<evp_md_ctx_st, ContextDeleter> context_;
};

}  // namespace quorate::server
