#include "env/posix/dns_lookup.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <sys/eventfd.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <system_error>
#include <utility>

#include "base/assert.h"
#include "env/posix/system.h"

namespace quorate::env {
namespace {

constexpr int kMaxLookups = 64;
std::atomic<int> running_lookups{0};

// Appends the addresses to `found`, and returns the result of getaddrinfo().
int call_getaddrinfo(const Address& address, int flags, std::vector<SocketAddress>& found) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* list = nullptr;
  const std::string port = std::to_string(address.port);
  const int result = ::getaddrinfo(address.host.c_str(), port.c_str(), &hints, &list);
  if (result != 0) {
    return result;
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned{list, &::freeaddrinfo};
  for (const addrinfo* each = list; each != nullptr; each = each->ai_next) {
    SocketAddress& one = found.emplace_back();
    std::memcpy(&one.storage, each->ai_addr, each->ai_addrlen);
    one.size = each->ai_addrlen;
  }
  return 0;
}

}  // namespace

Address address_of(const SocketAddress& address) {
  if (address.family() == AF_UNIX) {
    sockaddr_un path{};
    std::memcpy(&path, &address.storage, std::min<std::size_t>(address.size, sizeof path - 1));
    return {path.sun_path, 0};
  }
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (address.family() == AF_INET6) {
    sockaddr_in6 six{};
    std::memcpy(&six, &address.storage, sizeof six);
    if (IN6_IS_ADDR_V4MAPPED(&six.sin6_addr)) {  // an IPv4 client of a socket that listens at `::`
      ::inet_ntop(AF_INET, &six.sin6_addr.s6_addr[12], text.data(), text.size());
    } else {
      ::inet_ntop(AF_INET6, &six.sin6_addr, text.data(), text.size());
    }
    return {text.data(), ntohs(six.sin6_port)};
  }
  sockaddr_in four{};
  std::memcpy(&four, &address.storage, sizeof four);
  ::inet_ntop(AF_INET, &four.sin_addr, text.data(), text.size());
  return {text.data(), ntohs(four.sin_port)};
}

std::optional<SocketAddress> resolve_without_dns(const Address& address) {
  if (address.is_path()) {
    sockaddr_un path{};
    path.sun_family = AF_UNIX;
    if (address.host.size() >= sizeof path.sun_path) {
      return std::nullopt;
    }
    address.host.copy(path.sun_path, address.host.size());
    SocketAddress socket;
    std::memcpy(&socket.storage, &path, sizeof path);
    socket.size = sizeof path;
    return socket;
  }
  const Address number{address.host == "localhost" ? "127.0.0.1" : address.host, address.port};
  std::vector<SocketAddress> found;
  if (call_getaddrinfo(number, AI_NUMERICHOST | AI_NUMERICSERV, found) != 0) {
    return std::nullopt;
  }
  return found.front();
}

DnsLookup::DnsLookup(Address address)
    : address_(std::move(address)), done_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

Result<std::shared_ptr<DnsLookup>> DnsLookup::start(const Address& address) {
  auto lookup = std::make_shared<DnsLookup>(address);
  if (!lookup->done_.valid()) {
    return refused("look up", address.host, errno);
  }
  if (running_lookups.fetch_add(1) >= kMaxLookups) {
    running_lookups.fetch_sub(1);
    return Error{ErrorCode::kExhausted,
                 "cannot look up " + address.host + ": " + std::to_string(kMaxLookups) +
                     " lookups are running already; does the DNS server respond?"};
  }
  try {
    start_thread("names", [lookup] {
      lookup->run();
      running_lookups.fetch_sub(1);
    }).detach();
  } catch (const std::system_error& error) {
    running_lookups.fetch_sub(1);
    return Error{ErrorCode::kExhausted, "cannot look up " + address.host + ": " + error.what()};
  }
  return lookup;
}

const Result<std::vector<SocketAddress>>& DnsLookup::answer() const {
  QUORATE_ASSERT(is_answered());
  return answer_;
}

void DnsLookup::run() {
  std::vector<SocketAddress> found;
  if (const int result = call_getaddrinfo(address_, AI_ADDRCONFIG, found); result != 0) {
    answer_ = Error{ErrorCode::kNotFound, "cannot resolve the name " + address_.host + ": " +
                                              ::gai_strerror(result) +
                                              "; check the name, DNS and /etc/hosts"};
  } else {
    answer_ = std::move(found);
  }
  answered_at_ = read_clock();
  published_.store(true, std::memory_order_release);
  const std::uint64_t one = 1;
  (void)!::write(done_.number(), &one, sizeof one);
}

namespace {

constexpr std::size_t kMaxNames = 64;
constexpr Duration kCacheLifetime = std::chrono::seconds{30};

}  // namespace

// Ignores the lookup if the cache already has one of this name, because the earlier one ends first.
void AddressCache::keep(std::shared_ptr<DnsLookup> lookup) {
  const bool is_new = !std::ranges::contains(lookups_, lookup->name(), &DnsLookup::name);
  if (is_new && lookups_.size() < kMaxNames) {
    lookups_.push_back(std::move(lookup));
  }
}

std::vector<SocketAddress> AddressCache::find(const Address& name, Instant now) {
  std::erase_if(lookups_, [now](const auto& lookup) {
    return lookup->is_answered() &&
           (!lookup->answer() || lookup->answered_at() + kCacheLifetime < now);
  });
  const auto found = std::ranges::find(lookups_, name, &DnsLookup::name);
  const bool is_known = found != lookups_.end() && (*found)->is_answered();
  return is_known ? (*found)->answer().value() : std::vector<SocketAddress>{};
}

void AddressCache::mark_unresponsive(const SocketAddress& address) {
  const Address silent = address_of(address);
  std::erase(unresponsive_, silent);
  if (unresponsive_.size() == kMaxNames) {
    unresponsive_.erase(unresponsive_.begin());
  }
  unresponsive_.push_back(silent);
}

void AddressCache::sort_by_responsiveness(std::vector<SocketAddress>& found) const {
  std::ranges::stable_sort(found, {}, [this](const SocketAddress& address) {
    const auto at = std::ranges::find(unresponsive_, address_of(address));
    return at == unresponsive_.end() ? 0 : at - unresponsive_.begin() + 1;
  });
}

}  // namespace quorate::env
