// Node: a member of a cluster. It stores its data in a directory, communicates with the other
// members, and runs one state machine for each of its groups.
//
//     quorate::NodeOptions options;
//     options.directory = "data";
//     options.address = "10.0.0.1:4001";
//     options.members = {{NodeId{1}, "10.0.0.1:4001"}, {NodeId{2}, ...}, {NodeId{3}, ...}};
//     options.start = quorate::Start::kNewCluster;       // only for the first start
//     const auto machines = [](GroupId) { return std::make_unique<Counter>(); };
//     auto node = quorate::Node::open(options, machines);
//     if (!node) { ... node.error().message ... }
//     quorate::Group group = node.value().group();
//
// Acknowledged commands survive the loss of any minority of the members, and a crash or power
// failure of all members. With a witness, this guarantee is weaker (docs/library/membership.md).
// All functions are thread-safe.
//
// A child process after fork() has no threads of the node, so its requests never complete. Fork
// before you open a node, or call exec() in the child.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "quorate/event.h"
#include "quorate/export.h"
#include "quorate/future.h"
#include "quorate/group.h"
#include "quorate/group_status.h"
#include "quorate/options.h"
#include "quorate/outcome.h"
#include "quorate/result.h"
#include "quorate/state_machine.h"
#include "quorate/types.h"
#include "quorate/version.h"

namespace quorate {

class NodeImplementation;

namespace detail {
// The version and the layout of the headers that an application was compiled with.
struct HeaderLayout {
  Version version;
  std::size_t options_size = 0;
};
}  // namespace detail

// One sample of a metric. docs/library/troubleshooting.md explains the metrics.
struct MetricValue {
  std::string name;
  std::map<std::string, std::string> labels;
  double value = 0;
};

// Tells Node::remove() whether the group continues on other nodes.
enum class Removal : std::uint8_t {
  kThisNode,    // the group continues without this node
  kAllMembers,  // the group ends: the application removes it from all its members
};

class QUORATE_API Node {
 public:
  // Creates the state machine of a group. Must not return null. Several threads may call this
  // function at the same time.
  using Machines = std::function<std::unique_ptr<StateMachine>(GroupId)>;

  // Opens a node: locks its directory, restores the groups in it, and starts to listen. The first
  // start also creates the groups of `options`. An error message names the invalid option, file or
  // port and says what to do.
  //
  // A group whose state machine or snapshot fails gets Health::kStateMachineFailed, and the other
  // groups start. If all groups fail, this function returns the first error.
  //
  // A group may have no leader yet when this function returns. An election takes about a third of a
  // second.
  //
  // Do not pass `layout`. It describes the headers with which the application was compiled. If the
  // library has another layout, this function returns an error before it reads `options`.
  static Result<Node> open(const NodeOptions& options, Machines machines,
                           const detail::HeaderLayout& layout = {kHeaderVersion,
                                                                 sizeof(NodeOptions)});

  // UNSAFE. Makes this node the only member of each of its groups. This is for clusters that have
  // permanently lost a majority of their members (docs/library/troubleshooting.md). Requires: the
  // node is not running, and the directories of all other members are destroyed. Otherwise, those
  // members could start as a second cluster with the same name.
  //
  // Entries that only other members had are lost, even if they were acknowledged. Entries that only
  // this node had take effect. Returns the groups that were changed. After an error, nothing was
  // changed.
  static Result<std::vector<GroupId>> force_new_cluster(const std::string& directory);

  // Moves the node. `other` then behaves like a stopped node. The assignment first stops the node
  // that this object held before.
  Node(Node&& other) noexcept;
  Node& operator=(Node&& other) noexcept;
  // Stops the node, if stop() was not called.
  ~Node();

  [[nodiscard]] NodeId id() const;
  // Returns a handle for a group. Requests to a group that is not on this node are refused.
  [[nodiscard]] Group group(GroupId id) const;
  // Returns a handle for the first group in NodeOptions::groups.
  [[nodiscard]] Group group() const;

  // ---- More groups. Future::then() passes the outcome to a callback.

  // Creates a group with these members as voters. Call this function on each member, with the same
  // list. The group is durable when the outcome is done. Requires: the group has never existed. The
  // library checks only that it has never existed on this node. With a directory in
  // `initial_snapshot`, the group starts from existing data (see NodeOptions::initial_snapshot).
  Future<Outcome> create(GroupId group, const std::vector<Member>& members,
                         const std::string& initial_snapshot = {});
  // Prepares this node to join an existing group. After this, the application must call
  // Group::add() at the leader of the group. If the node already has a working replica of the
  // group, the outcome is done, and the replica keeps its data. A failed replica must be removed
  // first.
  Future<Outcome> join(GroupId group);
  // Removes a group from this node: destroys its state machine, and deletes its log and snapshots.
  // If the state machine has files of its own, the application must delete them afterwards. The
  // node remembers the removal, so only join() can restore the group. With Removal::kThisNode, the
  // request is refused while this node is a member of the group, because the other members rely on
  // its votes and entries: first call Group::remove() at the leader. The refusal is kInvalid if the
  // leader says that the node is a member, and kNotReady while that is not known. The outcome is
  // done once no replica runs here, even if there never was one. After Removal::kAllMembers, never
  // use the id of the group again.
  Future<Outcome> remove(GroupId group, Removal removal = Removal::kThisNode);

  // ---- Status. These functions return ErrorCode::kUnavailable if the node has stopped.

  // Returns the status of all groups on this node, ordered by id.
  Future<Result<std::vector<GroupStatus>>> status() const;
  // Returns counters, gauges and latencies in Prometheus' text format.
  Future<Result<std::string>> metrics() const;
  // Returns the same metrics as metrics(), but as a list of values.
  Future<Result<std::vector<MetricValue>>> metric_values() const;

  // Stops the node: transfers leadership if possible, completes all pending requests, and closes
  // the directory. The transfer takes half a second at most. All later requests are refused.
  // Returns an error within a callback or a state machine, because the node would wait for itself.
  Result<void> stop();

 private:
  explicit Node(std::shared_ptr<NodeImplementation> implementation);

  std::shared_ptr<NodeImplementation> implementation_;
};

}  // namespace quorate
