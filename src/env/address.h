// Network addresses of the form `host:port`, and paths of UNIX sockets.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate::env {

struct Address {
  // A name, an IPv4 address, or an IPv6 address without brackets. A text with a slash is the path
  // of a UNIX socket, which has no port.
  std::string host;
  std::uint16_t port = 0;

  [[nodiscard]] bool is_path() const { return host.contains('/'); }

  // Parses `host:port`. An IPv6 address must be in brackets.
  static Result<Address> parse(std::string_view text);
  friend bool operator==(const Address&, const Address&) = default;
};

struct Url {
  Address at;
  bool uses_tls = false;

  // Parses `http://host:port` or `unix:///run/quorate.sock`, or the same with `https` or `unixs`
  // for TLS. As in etcd, a path without a leading slash is relative to the working directory.
  static Result<Url> parse(std::string_view text);
};

// Returns the URL in the form that Url::parse() accepts.
std::string describe(const Url& url);

// Returns the path, or `host:port` in the form that Address::parse() accepts.
std::string describe(const Address& address);

// Returns `10.0.0.1` for a result of Stream::peer() such as `10.0.0.1:4242`.
inline std::string without_port(const std::string& peer) { return peer.substr(0, peer.rfind(':')); }

}  // namespace quorate::env
