// Markers: small text files with which a member remembers events across restarts. They lie beside
// the log, so they are moved and deleted together with it.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/files.h"
#include "quorate/types.h"

namespace quorate::server {

namespace marker {

// The member has been removed from its cluster.
inline constexpr const char* kRemoved = "removed";
// The member has stopped, because there would be two clusters. The file contains the error.
inline constexpr const char* kSecondCluster = "second-cluster";
// An operator has renamed `second-cluster` to this name. The member then ignores that `origin` has
// excluded it, or has founded a cluster alone.
std::string overruled(NodeId origin);
// The member was restored or converted as the only voter of its cluster.
inline constexpr const char* kRestoredAlone = "restored-alone";
// --force-new-cluster has no effect until the member has started without it. The file is empty, so
// that it fits on a full disk.
inline constexpr const char* kIgnoreForce = "ignore-force";
// The store has a fault, and is still in its place (member/store_repair.h).
inline constexpr const char* kStoreFault = "store-fault";
// The store is disputed. It records this itself, but a damaged store may not open.
inline constexpr const char* kStoreDisputed = "store-disputed";
// The member has set its store aside, and the new one has not caught up yet.
inline constexpr const char* kStoreRepair = "store-repair";
// The flags --accept-peer-url of the last start, and whether they have ended (member/peer_urls.h).
inline constexpr const char* kAcceptedPeers = "accepted-peers";

}  // namespace marker

// The content of each marker, by its name.
using Markers = std::map<std::string, std::string>;

// Returns no markers if the directory does not exist.
Result<Markers> read_markers(env::Files& files, const std::string& node_directory);
// These two functions are durable on return.
Result<void> write_marker(env::Files& files, const std::string& node_directory,
                          const std::string& name, std::string_view text);
Result<void> remove_marker(env::Files& files, const std::string& node_directory,
                           const std::string& name);

}  // namespace quorate::server
