#include "env/address.h"

#include <utility>

#include "base/text.h"

namespace quorate::env {
namespace {

Error not_an_address(std::string_view text, std::string_view why) {
  return invalid("'" + std::string{text} + "' is not an address: " + std::string{why} +
                 "; write host:port, such as 10.0.0.1:2380, [::1]:2380 or node1.example:2380");
}

}  // namespace

Result<Address> Address::parse(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) {
    return not_an_address(text, "it has no port");
  }
  Address address;
  std::string_view host = text.substr(0, colon);
  const auto port = parse_integer<std::uint16_t>(text.substr(colon + 1));
  address.port = port.value_or(0);
  if (!port) {
    return not_an_address(text, "the port is not a number from 0 to 65535");
  }
  if (host.size() >= 2 && host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  } else if (host.contains(':')) {
    return not_an_address(text, "an IPv6 address needs brackets");
  }
  if (host.empty()) {
    return not_an_address(text, "it has no host");
  }
  if (host.find_first_of("[] \t\r\n/") != std::string_view::npos) {
    return not_an_address(text, "the host contains invalid characters");
  }
  address.host = host;
  return address;
}

Result<Url> Url::parse(std::string_view text) {
  const std::size_t end = text.find("://");
  const std::string_view scheme = end == std::string_view::npos ? "" : text.substr(0, end);
  std::string_view rest = scheme.empty() ? "" : text.substr(end + 3);
  if ((scheme == "unix" || scheme == "unixs") && !rest.empty()) {
    constexpr std::size_t kMaxPath = 105;  // sockaddr_un also needs room for `./` and a zero
    if (rest.size() > kMaxPath) {
      return invalid("'" + std::string{text} + "': the path of a socket may have at most " +
                     std::to_string(kMaxPath) + " bytes; use a shorter one");
    }
    return Url{{(rest.starts_with('/') ? "" : "./") + std::string{rest}, 0}, scheme == "unixs"};
  }
  if (scheme != "http" && scheme != "https") {
    return invalid("'" + std::string{text} + "' is not a URL such as http://127.0.0.1:2379");
  }
  while (rest.ends_with('/')) {
    rest.remove_suffix(1);
  }
  auto address = Address::parse(rest);
  QUORATE_RETURN_IF_ERROR(address);
  return Url{std::move(*address), scheme == "https"};
}

std::string describe(const Url& url) {
  const std::string address = describe(url.at);
  return std::string{url.at.is_path() ? "unix" : "http"} + (url.uses_tls ? "s://" : "://") +
         address.substr(address.starts_with("./") ? 2 : 0);
}

std::string describe(const Address& address) {
  if (address.is_path()) {
    return address.host;
  }
  const bool bare_colons = address.host.contains(':');
  return (bare_colons ? "[" + address.host + "]" : address.host) + ":" +
         std::to_string(address.port);
}

}  // namespace quorate::env
