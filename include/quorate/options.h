// NodeOptions: the configuration of a node. Most applications set only the directory, the address,
// the members and, for the first start, `start`.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <typeinfo>
#include <vector>

#include "quorate/event.h"
#include "quorate/export.h"
#include "quorate/result.h"
#include "quorate/types.h"

namespace quorate {

// A node and its address, `host:port`. The host is a name, an IPv4 address, or an IPv6 address in
// brackets. An ID belongs to one disk: a node that has lost its directory needs a new ID.
struct Member {
  NodeId id;
  std::string address;
  // Up to 64 KiB of data about the member, such as a zone or the address of its own RPC server. All
  // members can read it in GroupStatus::members. Group::update() changes it.
  std::string data = {};
  // The group prefers a leader with a high priority: the leader transfers leadership to a
  // higher-priority voter as soon as that voter has applied the log. After a slow leader hands
  // over, the group ignores priorities for a while (docs/library/troubleshooting.md#a-slow-leader).
  std::int32_t priority = 0;
  // A witness votes and acknowledges entries, but stores no commands, has no state machine, and
  // never leads (docs/library/membership.md). A node becomes a witness if this field is set in its
  // own entry of NodeOptions::members at its first start. It cannot change this role later.
  // Witnesses are experimental (docs/reference/stability.md).
  bool witness = false;
};

// The group that every node has by default.
inline constexpr GroupId kFirstGroup{1};

// The maximum size of a command. A node writes and sends each command as a whole, and other
// requests wait meanwhile. For commands of several megabytes, the `election_timeout` should be at
// least a second, so that elections do not interrupt their replication. Split large data into
// several commands, or store it elsewhere and replicate a reference.
inline constexpr std::size_t kMaxCommandBytes = std::size_t{16} << 20U;

// How a node starts.
enum class Start : std::uint8_t {
  // Starts the node that the directory belongs to. If the directory does not exist, this is an
  // error, because a node that has lost its directory must not continue under its old id.
  kRestart,
  // Starts a node of a new cluster. All nodes get the same `members` and `groups`. A node that has
  // run before behaves as with kRestart, so an interrupted first start can be retried.
  //
  // A new node first contacts the other members. The start fails if one of them has a different
  // list of `members`, or knows this node from an earlier start. In the second case, this node has
  // lost its directory. Members that are not running are skipped. If a host or DNS does not
  // respond, this takes up to twelve seconds.
  kNewCluster,
  // Starts a new node of an existing cluster. At least one of `members` must be running. After
  // this, the application must call Group::add() or Group::add_learner() at the leader of each
  // group.
  kJoin,
};

// PEM files for mutual TLS between nodes. `quorate cert create` creates them, and a node reloads
// them when they change.
struct TlsFiles {
  std::string certificate = {};  // must contain the host of the node's `address`
  std::string key = {};
  std::string trusted_ca = {};  // the CAs that have signed the certificates of the other nodes
};

// Options for one group. Each field that is set overrides the field of NodeOptions with the same
// name, and is described there.
struct GroupOptions {
  std::optional<std::chrono::milliseconds> heartbeat_interval = {};
  std::optional<std::chrono::milliseconds> election_timeout = {};
  std::optional<std::chrono::milliseconds> quiesce_after = {};
  std::optional<std::uint64_t> snapshot_after_bytes = {};
};

// Conditions for one request.
struct RequestOptions {
  // The request's timeout. A read that times out is refused; any other request that times out has
  // an unknown outcome. Overrides NodeOptions::request_timeout.
  std::optional<std::chrono::milliseconds> timeout = {};
  // A stop request on this token cancels the request immediately. A read is then refused as
  // Refusal::kCancelled. A command that may have reached the log has an unknown outcome.
  std::stop_token cancel = {};
  // If this is not 0, the request is refused unless this node leads in this term. Pass the term of
  // NodeEvent::kLeaderReady to ensure that no other leader commits between your requests.
  Term term = {};

  // ---- Only for reads with ReadKind::kLocal

  // The read waits until this node has applied this entry. To read its own write at any member, a
  // client passes the index in the Outcome::position of this write.
  Index min_index = {};
  // The read sees every write that was acknowledged at least this long ago. The node doesn't
  // contact the leader if an earlier read with this option did so within this time.
  std::optional<std::chrono::milliseconds> max_staleness = {};

  // ---- Only for commands

  // The command is refused as Refusal::kNeedsUpgrade until all members except witnesses have this
  // StateMachine::version(). After that, older binaries can no longer run the group. Typed
  // commands declare their version themselves (docs/library/upgrades.md).
  std::uint32_t min_version = 0;

  // ---- Only for membership changes

  // If this is set, the change is refused as Refusal::kConflict unless this is still the leader's
  // GroupStatus::configuration_index, or the goal of the change already holds.
  std::optional<Index> configuration_index = {};
};

// A request at the client port, for ClientPortOptions::authorize. It is valid only during this
// call.
struct ClientCall {
  std::string_view client;  // the common name in the client's certificate
  GroupId group;
  // The command or query, and its type. Both are null for a request from `quorate members`.
  const void* command = nullptr;
  const std::type_info* type = nullptr;

  // Returns the command or query if it has this type, and otherwise null.
  template <class Command>
  [[nodiscard]] const Command* as() const {
    return type != nullptr && *type == typeid(Command) ? static_cast<const Command*>(command)
                                                       : nullptr;
  }
};

// The port for clients of typed state machines (client.h), and for `quorate members`. It
// is experimental, so a minor release may change it (docs/reference/stability.md).
struct ClientPortOptions {
  // The address to listen on, such as `0.0.0.0:5001`. By default, there is no such port.
  std::string address = {};
  // Use a different CA than in NodeOptions::tls. Otherwise, any client could impersonate a node.
  TlsFiles tls = {};
  // If true, each client may list and change the members of all groups, with `quorate members`.
  bool manage_members = false;
  // Decides whether a client may send a request. If it returns false or throws, the request is
  // refused as Refusal::kForbidden. It must not block. Requires: `tls` is set.
  std::function<bool(const ClientCall&)> authorize = {};
  // The maximum number of connections. The port also never uses more than half of the file
  // descriptors of the process. At either limit, a new connection replaces a silent or idle one
  // (docs/library/requests.md).
  std::size_t max_clients = 10'000;
};

// The configuration of a node.
struct NodeOptions {
  // The directory for the node's data. No other process may use it at the same time. The first
  // start creates it, but not its parent.
  std::string directory;
  // The address at which other nodes reach this one, `host:port`. The node also listens there, or
  // on all interfaces if the host is a name. `listen` overrides this.
  std::string address;
  // The initial members of the cluster: the same list on each node, in any order. Nodes with
  // different lists reject each other. After the first start, the replicated configuration
  // determines the members, and this list only helps to find them.
  std::vector<Member> members;
  Start start = Start::kRestart;

  // ---- The defaults of the following options suit most applications

  // The id of this node. 0 means the ID stored in the directory or, on the first start, the ID of
  // the member in `members` that has this `address`.
  NodeId id = {};
  // The address to listen on, if not `address`. For example `0.0.0.0:4001`, or an address behind
  // NAT.
  std::string listen = {};
  // The name of the cluster. Nodes with different cluster names reject each other.
  std::string cluster = "quorate";
  // If these files are set, the node talks only to nodes whose certificate a trusted CA has signed.
  // Set them on all nodes of a cluster, or on none. Without them, anyone who can reach a node's
  // port can read and change its data.
  TlsFiles tls = {};
  ClientPortOptions client_port = {};
  // The groups that this node creates at its first start, or joins with Start::kJoin.
  // Node::create() creates more groups.
  std::vector<GroupId> groups = {kFirstGroup};
  // A directory with existing data, from which the first of `groups` starts in a new cluster: a
  // backup (Group::backup), or any files that StateMachine::restore() accepts. All initial members,
  // including witnesses, need the same files, or they reject each other. The node copies the files
  // and never modifies the originals. Once the group exists, this option is ignored.
  std::string initial_snapshot = {};

  std::chrono::milliseconds heartbeat_interval{50};
  // A follower starts an election if it receives nothing from a leader for a random time, between
  // one and two times this timeout. Five network round trips are a good value. Elections also
  // succeed if round trips and disk writes take longer than this timeout, but then a short delay
  // can cause an unnecessary election.
  std::chrono::milliseconds election_timeout{250};
  // A leader hands over leadership if its disk, network or CPU is so slow that the other members
  // would commit much faster without it. If this is false, it hands over only if it can't commit at
  // all.
  bool slow_leader_handover = true;
  // The maximum time that a request waits for other members. After this time, the outcome of a
  // command is unknown, and a read is refused. Work on this node has no time limit: a committed
  // command waits until it is applied, and a snapshot until it is written.
  std::chrono::milliseconds request_timeout{5000};
  // The time after which an idle group becomes quiescent: its leader sends no heartbeats until the
  // next request. 0 disables quiescence. It cannot be combined with `lease_reads`.
  std::chrono::milliseconds quiesce_after{0};
  // Enables ReadKind::kLease. Requires: the clocks of all members run at the same speed, to within
  // 10 %, and all members have the same `election_timeout`.
  bool lease_reads = false;
  // If true, a node that does not lead forwards commands to the leader. It completes the request
  // when its own state machine has applied the command. If no leader is known, commands and
  // linearizable reads wait, but not longer than `request_timeout`. If the connection to the leader
  // breaks, the outcome of a forwarded command is unknown: this node does not send it again, so
  // that it takes effect at most once. Forwarded commands keep their order (Group::propose).
  //
  // If false, a node that does not lead refuses commands, and Outcome::leader names the leader.
  bool forward = true;
  // How often the members compare the hash() of their state machines:
  //
  //   unset   after the entries 1, 2, 4, 8 and so on, and then after every 1,024th entry, or less
  //           often, so that hashing takes at most 1 % of the time
  //   N       after the entries N, 2 N, 3 N and so on
  //   0       never
  //
  // All members need the same value. If two members differ, both report the first entry after which
  // their hashes differed, and the last one after which they were equal (NodeEvent::kDiverged,
  // GroupStatus::diverged_at). With N = 1, this identifies the command that caused the difference.
  // With a larger N, the cause is one of the commands between the two entries. A comparison is
  // skipped if a connection breaks, or if a member lags by more than 256 comparisons. A member that
  // computes its hash in the background also skips comparisons while it writes a snapshot.
  //
  // Each comparison calls hash() once. A MemoryMachine reads its whole state for this. Use N = 1
  // only if the state machine updates its hash with each command. If a large MemoryMachine computes
  // its hash in a child process, and the next comparison is due before it has finished, the node
  // doubles N. State machines without a hash are not compared. If N was set for such a state
  // machine, the node reports NodeEvent::kNote.
  std::optional<std::uint64_t> compare_every = {};
  // How many bytes of commands a group applies between snapshots. Up to 25% jitter is added so that
  // members don't all snapshot at the same time, and `log_bytes` can trigger a snapshot earlier. 0
  // disables periodic snapshots: the node flushes the state machine instead and keeps a snapshot
  // only briefly, for a backup, import or transfer.
  std::uint64_t snapshot_after_bytes = std::uint64_t{64} << 20U;
  // The maximum rate at which this node fetches snapshots from other members, for all groups
  // together. 0 disables the limit.
  std::uint64_t snapshot_bytes_per_second = 0;
  // The size of the in-memory cache of recent log entries, shared by all groups. The entries of the
  // least recently active groups are evicted first. One group keeps at most 8 MiB of committed
  // entries.
  std::uint64_t cache_bytes = std::uint64_t{32} << 20U;
  // The target size of the write-ahead log, shared by all groups. A member that was down can catch
  // up without a snapshot if the writes it missed fit into three quarters of this size. Groups with
  // older entries snapshot or flush so that those entries can be deleted. Entries needed for
  // recovery are never deleted, so the log can exceed this size (docs/library/operate.md). The
  // minimum is four segments. 0 means four times the largest `snapshot_after_bytes`, but at least
  // 256 MiB.
  std::uint64_t log_bytes = 0;
  // The size of each write-ahead log segment file. At most 1 GiB.
  std::uint32_t segment_bytes = std::uint32_t{16} << 20U;
  // The maximum number of pending requests. Further requests are refused as Refusal::kBusy.
  std::size_t max_waiting_requests = 65536;
  // The number of groups that can apply commands and answer queries at the same time, at most 256.
  // With more than one, a slow group doesn't delay other groups while a thread is free, but data
  // that the state machines or callbacks of different groups share needs a lock (state_machine.h).
  // A node with one group gains nothing, and each request takes a little longer.
  std::size_t apply_threads = 1;

  // Options for individual groups, including groups that Node::create() creates later.
  std::map<GroupId, GroupOptions> group_options = {};

  // Receives all events. Several threads may call it at the same time. It must not block.
  std::function<void(const NodeEvent&)> on_event = {};
};

// Returns the options for a command line of this form, or an error that explains the form:
//
//     PROGRAM DIRECTORY ADDRESS [--new [--from DIR] | --join ID] [--listen ADDRESS]
//             [--tls DIR NAME] [--clients ADDRESS [--client-tls DIR NAME] [--manage]]
//             MEMBER...
//
// A member is `ID=ADDRESS`, or only an address, whose id is its position in the list, from 1.
// `--new` stands for Start::kNewCluster, and `--join` for Start::kJoin with this id. `--from` sets
// `initial_snapshot`. `--tls` and `--client-tls` use the files that
// `quorate cert create NAME --dir DIR` created. `--manage` sets
// `client_port.manage_members`.
QUORATE_API Result<NodeOptions> options_from_arguments(int count, const char* const* arguments);

}  // namespace quorate
