// Converts addresses to the system's sockaddr, with a DNS lookup if necessary.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "env/address.h"
#include "env/posix/descriptor.h"

namespace quorate::env {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = 0;

  [[nodiscard]] const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  [[nodiscard]] sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
  [[nodiscard]] int family() const { return storage.ss_family; }
};

// Returns the IP address and the port, or the path.
Address address_of(const SocketAddress& address);

// Converts an IPv4 or IPv6 address, `localhost` (127.0.0.1), or a path, without a DNS lookup.
// Returns nullopt for other names, and for a path that is too long.
std::optional<SocketAddress> resolve_without_dns(const Address& address);

// A DNS lookup. It runs on a thread of its own, because the system's resolver can block for half a
// minute. The object that started the lookup may be destroyed before the lookup ends.
class DnsLookup {
 public:
  // Starts a lookup. Fails if too many are running.
  static Result<std::shared_ptr<DnsLookup>> start(const Address& address);

  explicit DnsLookup(Address address);
  [[nodiscard]] const Address& name() const { return address_; }
  // Returns a descriptor that becomes readable when the lookup has ended.
  [[nodiscard]] int descriptor() const { return done_.number(); }
  [[nodiscard]] bool is_answered() const { return published_.load(std::memory_order_acquire); }
  // Returns an error or at least one address. Requires: is_answered().
  [[nodiscard]] const Result<std::vector<SocketAddress>>& answer() const;
  [[nodiscard]] Instant answered_at() const { return answered_at_; }

 private:
  void run();

  Address address_;
  Descriptor done_;
  Result<std::vector<SocketAddress>> answer_{std::vector<SocketAddress>{}};
  Instant answered_at_;
  std::atomic<bool> published_{false};
};

// AddressCache: the addresses that the event loop knows from abandoned connection attempts.
//
// A DNS lookup can take longer than the deadline of a connection attempt, for example five seconds
// if the first DNS server is down. The first address of a host may also never respond. If each
// attempt started from the beginning, none would succeed. So the next attempt uses the result of
// the previous lookup, and tries unresponsive addresses last.
class AddressCache {
 public:
  // Keeps the DNS lookup of an abandoned attempt to connect. Its result is valid for 30 seconds.
  void keep(std::shared_ptr<DnsLookup> lookup);
  // Returns the addresses if a kept lookup of this name has succeeded. Otherwise returns an empty
  // vector.
  [[nodiscard]] std::vector<SocketAddress> find(const Address& name, Instant now);
  // Records that an attempt to connect was abandoned because this address did not respond.
  void mark_unresponsive(const SocketAddress& address);
  // Moves unresponsive addresses to the end. The one that failed most recently comes last.
  void sort_by_responsiveness(std::vector<SocketAddress>& found) const;

 private:
  std::vector<std::shared_ptr<DnsLookup>> lookups_;  // at most one for each name
  std::vector<Address> unresponsive_;                // the most recent one last
};

}  // namespace quorate::env
