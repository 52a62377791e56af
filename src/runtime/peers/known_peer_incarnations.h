// KnownPeers: the incarnations of the nodes that this node knows. An incarnation is a random number
// that a node creates together with its directory. If a node connects with a new incarnation, it
// has lost its disk, and is refused (rule 13).
//
// The file `peers` has this format, with numbers in hexadecimal. Nodes also send this text to each
// other:
//
//     quorate peers 1
//     <node id> <incarnation>        one line for each node; 0: the node is excluded
//     <checksum>                     of all lines before
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/identity.h"
#include "base/result.h"
#include "env/files.h"
#include "quorate/types.h"

namespace quorate {

inline constexpr const char* kKnownPeersFile = "peers";

class KnownPeers {
 public:
  // Loads the file. Returns an empty list if the file does not exist.
  static Result<KnownPeers> load(env::Files& files, const std::string& path);
  static Result<KnownPeers> parse(std::string_view text);
  // Replaces the file atomically. It is durable when the function returns.
  static Result<void> save(env::Files& files, const std::string& path, const std::string& text);

  // Checks the incarnation of a known node, or adds the node. Returns true if the node is new, so
  // that text() must be saved.
  Result<bool> check_or_add(NodeId node, Incarnation incarnation);
  // Refuses this node from now on, because it may still belong to the cluster that
  // force_new_cluster() has left.
  void exclude(NodeId node) { known_[node] = Incarnation{}; }
  // Adds the nodes that only `others` contains. Returns true if any node was added.
  bool merge(const KnownPeers& others);
  [[nodiscard]] std::string text() const;
  [[nodiscard]] std::vector<NodeId> nodes() const;
  [[nodiscard]] std::vector<NodeId> excluded_nodes() const;
  [[nodiscard]] bool knows(NodeId node, Incarnation incarnation) const;

 private:
  std::map<NodeId, Incarnation> known_;
};

}  // namespace quorate
