#include "runtime/peers/known_peer_incarnations.h"

#include <charconv>
#include <optional>
#include <string_view>

#include "base/text.h"
#include "wire/checksum.h"

namespace quorate {
namespace {

constexpr std::string_view kAnyTitle = "quorate peers ";
constexpr std::string_view kTitle = "quorate peers 1\n";
constexpr std::uint64_t kMaxFileBytes = 1U << 20U;
constexpr int kBase = 16;

std::optional<std::uint64_t> take_number(std::string_view& rest, char behind) {
  std::uint64_t value = 0;
  const auto [end, failed] = std::from_chars(rest.data(), rest.data() + rest.size(), value, kBase);
  const auto used = static_cast<std::size_t>(end - rest.data());
  if (failed != std::errc{} || used == rest.size() || *end != behind) {
    return std::nullopt;
  }
  rest.remove_prefix(used + 1);
  return value;
}

}  // namespace

Result<KnownPeers> KnownPeers::load(env::Files& files, const std::string& path) {
  if (!files.exists(path)) {
    return KnownPeers{};
  }
  const auto text = env::read_all(files, path, kMaxFileBytes);
  QUORATE_RETURN_IF_ERROR(text);
  if (text->starts_with(kAnyTitle) && !text->starts_with(kTitle)) {
    return invalid(path + " has an unknown format; use the version of Quorate that wrote it");
  }
  auto known_peers = parse(text.value());
  if (!known_peers) {
    return corrupt(path + " is corrupt. Delete it if no other member has lost its disk");
  }
  return known_peers;
}

Result<KnownPeers> KnownPeers::parse(std::string_view text) {
  const Error broken = corrupt("the list of known nodes is corrupt");
  const std::size_t last_line =
      text.size() < 2 ? std::string_view::npos : text.rfind('\n', text.size() - 2);
  if (!text.starts_with(kTitle) || last_line == std::string_view::npos ||
      text.size() > kMaxFileBytes) {
    return broken;
  }
  std::string_view sum = text.substr(last_line + 1);
  std::string_view body = text.substr(0, last_line + 1);
  if (take_number(sum, '\n') != wire::checksum_of(body)) {
    return broken;
  }
  body.remove_prefix(kTitle.size());
  KnownPeers known_peers;
  while (!body.empty()) {
    const auto node = take_number(body, ' ');
    const auto incarnation = node ? take_number(body, '\n') : std::nullopt;
    if (!incarnation) {
      return broken;
    }
    known_peers.known_[NodeId{*node}] = Incarnation{*incarnation};
  }
  return known_peers;
}

Result<void> KnownPeers::save(env::Files& files, const std::string& path, const std::string& text) {
  return env::replace(files, path, text);
}

Result<bool> KnownPeers::check_or_add(NodeId node, Incarnation incarnation) {
  const auto [at, is_new] = known_.try_emplace(node, incarnation);
  if (at->second == Incarnation{}) {
    return invalid(node_label(node) +
                   " was excluded when a member was forced to continue alone. Keep its directory, "
                   "which may have the only copy of some writes. Add it again with an "
                   "empty directory and an id that was never used");
  }
  if (at->second != incarnation) {
    return invalid(node_label(node) + " has lost its disk, or this node has: its incarnation is " +
                   hex_of_number(incarnation.value()) + ", and was " +
                   hex_of_number(at->second.value()) +
                   " before. If this cluster was bootstrapped again on empty disks, that node may "
                   "have the only copy of the old data, so stop this cluster. Otherwise, remove "
                   "that node from its groups, and add it again with an id that was never used");
  }
  return is_new;
}

bool KnownPeers::merge(const KnownPeers& others) {
  const std::size_t before = known_.size();
  known_.insert(others.known_.begin(), others.known_.end());
  return known_.size() > before;
}

std::vector<NodeId> KnownPeers::nodes() const {
  std::vector<NodeId> all;
  for (const auto& [node, incarnation] : known_) {
    all.push_back(node);
  }
  return all;
}

std::vector<NodeId> KnownPeers::excluded_nodes() const {
  std::vector<NodeId> excluded = nodes();
  std::erase_if(excluded, [this](NodeId node) { return known_.at(node) != Incarnation{}; });
  return excluded;
}

bool KnownPeers::knows(NodeId node, Incarnation incarnation) const {
  const auto found = known_.find(node);
  return found != known_.end() && found->second == incarnation;
}

std::string KnownPeers::text() const {
  std::string text{kTitle};
  for (const auto& [node, incarnation] : known_) {
    text += hex_of_number(node.value()) + " " + hex_of_number(incarnation.value()) + "\n";
  }
  return text + hex_of_number(wire::checksum_of(text)) + "\n";
}

}  // namespace quorate
