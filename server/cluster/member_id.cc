#include "server/cluster/member_id.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <system_error>

#include "base/assert.h"

namespace quorate::server {
namespace {

// Returns the first eight bytes of the SHA-1 hash as a big-endian number.
std::uint64_t shortened_sha1(std::string_view text) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  const int done =
      EVP_Digest(text.data(), text.size(), digest.data(), nullptr, EVP_sha1(), nullptr);
  QUORATE_ASSERT(done == 1, "SHA-1 is not offered by the system's OpenSSL");
  std::uint64_t number = 0;
  for (std::size_t i = 0; i < 8; ++i) {
    number = (number << 8U) | digest[i];
  }
  return number;
}

NodeId member_id(std::vector<std::string> peer_urls, const std::string& rest) {
  std::ranges::sort(peer_urls);
  std::string text;
  for (const std::string& url : peer_urls) {
    text += url;
  }
  return NodeId{shortened_sha1(text + rest)};
}

}  // namespace

NodeId initial_member_id(std::vector<std::string> peer_urls, std::string_view token) {
  return member_id(std::move(peer_urls), std::string{token});
}

NodeId added_member_id(std::vector<std::string> peer_urls, std::int64_t seconds_since_1970) {
  return member_id(std::move(peer_urls), std::to_string(seconds_since_1970));
}

ClusterId cluster_id(std::vector<NodeId> members) {
  std::ranges::sort(members);
  std::string text;
  for (const NodeId member : members) {
    for (unsigned shift = 64; shift > 0; shift -= 8) {
      text.push_back(static_cast<char>((member.value() >> (shift - 8)) & 0xffU));
    }
  }
  return ClusterId{shortened_sha1(text)};
}

}  // namespace quorate::server
