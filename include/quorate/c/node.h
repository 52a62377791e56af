// The C interface of a node. Applications include quorate/c.h, which has the rules for all
// functions.
//
// A node's acknowledged commands survive the loss of any minority of the members, and a crash or
// power failure of all members. docs/library/c-abi.md and examples/counter_c show how to run one.
#ifndef QUORATE_C_NODE_H
#define QUORATE_C_NODE_H

#include <stddef.h>
#include <stdint.h>

#include "quorate/c/common.h"

// NOLINTBEGIN(readability-identifier-naming, modernize-*): this is C.

#ifdef __cplusplus
extern "C" {
#endif

// ---- The state machine
//
// Each member of a group has a state machine. All of them receive the same commands in the same
// order, and must be deterministic. The node calls one function at a time, so a state machine needs
// no lock, except for `finish_snapshot` and for data that groups share (docs/library/c-abi.md).
//
// A function returns 0 if it succeeds. If it returns another value, this node no longer takes part
// in the group, and the other members continue. A failed `snapshot` or `finish_snapshot` has no
// such effect: the node reports QUORATE_EVENT_NOTE, keeps the log, and takes another snapshot
// later.
//
// Each function returns its data, and the reason for a failure, through a `quorate_sink`. The sink
// is valid until the function returns, and only on its thread.

// Receives the data that a function of the state machine returns.
typedef struct quorate_sink {
  uint64_t handle;
} quorate_sink;

// Adds a copy of the bytes to the results. Returns QUORATE_BAD_HANDLE if the sink does not belong
// to the function that runs on this thread. Returns QUORATE_INVALID if the function has already
// added all its results.
QUORATE_C_API quorate_status quorate_put(quorate_sink sink, const void* bytes, size_t size);
// Rejects a command: adds an error to the results of `apply`, in place of the command's result. The
// application that has proposed the command receives QUORATE_REJECTED and the reason.
QUORATE_C_API quorate_status quorate_reject(quorate_sink sink, const char* reason);
// Sets the reason for the function's failure. A later text replaces an earlier one.
QUORATE_C_API quorate_status quorate_set_error(quorate_sink sink, const char* text);

// A command and its position in the log.
typedef struct quorate_command {
  uint64_t index;
  uint64_t term;
  const uint8_t* bytes;  // valid until `apply` returns; NULL if size is 0
  size_t size;
} quorate_command;

// The functions of a state machine.
typedef struct quorate_machine {
  uint32_t version;  // QUORATE_ABI_VERSION
  uint32_t size;     // sizeof(quorate_machine)
  void* context;     // the first argument of `open`

  // Creates the state machine of a group, and stores a pointer to it in `*machine`. All other
  // functions receive this pointer. Returns the position that was stored together with the current
  // state. Returns nothing if there is no state on disk: the node then restores the newest
  // snapshot, if there is one, and applies all commands after it. The node may open several groups
  // at the same time.
  int (*open)(void* context, uint64_t group, void** machine, quorate_sink position);
  // Executes the commands in order, and returns one result for each. `position` is an opaque value
  // that belongs to the state after these commands. A state machine on disk must store it in the
  // same atomic write as the effects of the commands, even if `count` is 0. The result may depend
  // only on the state and the commands, not on the time, random numbers or addresses. If this
  // function fails at a command, it must have returned the results of all commands before it.
  int (*apply)(void* machine, const quorate_command* commands, size_t count, const void* position,
               size_t position_size, quorate_sink results);
  // Writes a snapshot of the current state, as files in `folder`, which exists and is empty. If
  // there is a `finish_snapshot`, this function does only what must happen before the next command,
  // and stores a pointer for `finish_snapshot` in `*begun`.
  int (*snapshot)(void* machine, const char* folder, void** begun, quorate_sink sink);
  // May be NULL. Writes the files of the snapshot on another thread, while commands are applied,
  // and frees `begun`. It is called exactly once after each `snapshot` that succeeded. `folder` is
  // NULL if the snapshot is no longer needed.
  int (*finish_snapshot)(void* machine, void* begun, const char* folder, quorate_sink sink);
  // Replaces the state with a snapshot, and stores `position` with the new state. `folder` contains
  // the files of the snapshot.
  int (*restore)(void* machine, const char* folder, const void* position, size_t position_size,
                 quorate_sink sink);

  // ---- Optional functions, which may be NULL

  // `persisted` returns the position up to which the state would survive a power failure, or
  // nothing if the state is only in memory. `flush` makes the current state durable.
  int (*persisted)(void* machine, quorate_sink position);
  int (*flush)(void* machine, quorate_sink sink);
  // Returns a hash, which must be equal for equal states, or 0 if the state machine computes none.
  uint64_t (*hash)(void* machine);
  // Destroys the state machine. The node calls this function last, and only if `open` succeeded.
  void (*close)(void* machine);

  uint32_t machine_version;  // of your state machine, or 0; see quorate_node_propose_versioned()
} quorate_machine;

// Receives a check that failed: its name, as in quorate/conformance.h, and a description of what
// happened.
typedef void (*quorate_failure)(void* context, const char* check, const char* seen);

// Tests a state machine, as conformance::check_state_machine() does. Link with quorate::testing.
// `commands` are at least four commands of every kind, in an order that makes sense. Only their
// `bytes` and `size` are used. `scratch` is a directory for temporary files. The state machine is
// opened several times for the groups 1, 2 and so on, and must keep any files of the group G in the
// existing directory `SCRATCH/suite/G`. Returns QUORATE_INVALID if a check has failed. The error
// then describes the first failed check, and `failed`, which may be NULL, receives each of them.
QUORATE_C_API quorate_status quorate_check_machine(const quorate_machine* machine,
                                                   const quorate_command* commands, size_t count,
                                                   const char* scratch, quorate_failure failed,
                                                   void* context, quorate_error* error);

// ---- Opening and closing a node

// A handle for a node.
typedef struct quorate_node {
  uint64_t handle;
} quorate_node;

// A node and its address.
typedef struct quorate_member {
  uint64_t id;          // belongs to one disk: a node that has lost its directory needs a new id
  const char* address;  // host:port
} quorate_member;

// How a node starts.
typedef enum quorate_start QUORATE_C_ENUM {
  QUORATE_START_RESTART = 0,  // from its directory, which must exist
  QUORATE_START_NEW = 1,      // as a member of a new cluster; all nodes have the same members
  QUORATE_START_JOIN = 2      // as a new member of an existing cluster, which then adds it
} quorate_start;

// The kind of an event.
typedef enum quorate_event_kind QUORATE_C_ENUM {
  QUORATE_EVENT_ROLE = 1,                // the role of this node in the group changed
  QUORATE_EVENT_LEADER = 2,              // the group has a new leader, `node`, or no known leader
  QUORATE_EVENT_SNAPSHOT_MADE = 3,       // a snapshot was written, so older entries may be deleted
  QUORATE_EVENT_SNAPSHOT_INSTALLED = 4,  // a snapshot from the leader replaced the log
  QUORATE_EVENT_REMOVED = 5,             // this node was removed from the group
  QUORATE_EVENT_FENCED = 6,              // this node has lost entries of the group's log
  QUORATE_EVENT_REPAIRED = 7,            // this node takes part in the group again
  QUORATE_EVENT_PEER_UP = 8,             // `node` is reachable
  QUORATE_EVENT_PEER_DOWN = 9,           // `node` is not reachable
  QUORATE_EVENT_DISK_FULL = 10,          // proposals are refused until the disk has space
  QUORATE_EVENT_DISK_HAS_SPACE = 11,     // the disk has space again
  QUORATE_EVENT_DISK_FAILED = 12,        // this node no longer takes part in any group
  QUORATE_EVENT_STATE_MACHINE_FAILED = 13,  // `text` has the reason and the fix
  QUORATE_EVENT_INTERNAL_ERROR = 14,        // a bug in Quorate stopped the group on this node
  QUORATE_EVENT_DIVERGED = 15,              // `node` and this node have different states
  QUORATE_EVENT_NOTE = 16,                  // other information for an operator
  QUORATE_EVENT_LEADER_READY = 17,          // this node leads, and has applied all earlier entries
  QUORATE_EVENT_MEMBERS = 18,               // the members of the group have changed
  QUORATE_EVENT_QUIESCENT = 19,             // the group is idle, and sends no heartbeats
  QUORATE_EVENT_AWAKE = 20,                 // the group is no longer quiescent
  QUORATE_EVENT_SLOW_LEADER = 21,           // `node` has handed over, because the others are faster
  QUORATE_EVENT_STALLED = 22,               // the state machine hangs, or is too slow
  QUORATE_EVENT_CAUGHT_UP = 23              // the state machine has caught up
} quorate_event_kind;

// Reports what happens inside a node, for logs, metrics and alerts.
typedef struct quorate_event {
  uint32_t kind;   // a quorate_event_kind; later versions may have more kinds
  uint32_t role;   // a quorate_role
  uint64_t group;  // 0 if the event is about the whole node
  uint64_t node;
  uint64_t term;
  uint64_t index;    // for QUORATE_EVENT_DIVERGED: the first entry after which the states differed
  const char* text;  // a human-readable description; valid until the callback returns
} quorate_event;

// The configuration of a node. Call quorate_node_config_init() first. For a time, a size or a
// number, 0 means the default in its comment.
typedef struct quorate_node_config {
  uint32_t version;  // QUORATE_ABI_VERSION
  uint32_t size;     // sizeof(quorate_node_config)

  // The directory for the node's data. No other process may use it at the same time. The first
  // start creates it, but not its parent.
  const char* directory;
  // The address at which other nodes reach this one, `host:port`. The node also listens there, or
  // on all interfaces if the host is a name. `listen` overrides this.
  const char* address;
  // The first members of the cluster. Later, the replicated configuration determines the members.
  const quorate_member* members;
  size_t member_count;
  uint32_t start;  // a quorate_start
  // 1 enables QUORATE_READ_LEASE, which relies on the clocks of the members. With 0, such reads
  // work like QUORATE_READ_LINEARIZABLE.
  uint32_t lease_reads;
  uint32_t no_forwarding;          // with 1, a follower refuses commands instead of forwarding them
  uint32_t apply_threads;          // how many groups can apply commands at a time; 0 stands for 1
  const quorate_machine* machine;  // copied

  // ---- Optional fields
  uint64_t id;             // default: the id in the directory, or that of the member at `address`
  const char* listen;      // the address to listen on; default: `address`
  const char* cluster;     // the name of the cluster; default: "quorate"
  const uint64_t* groups;  // the groups that the first start creates; default: group 1
  size_t group_count;
  uint64_t heartbeat_ms;         // default: 50
  uint64_t election_timeout_ms;  // default: 250
  uint64_t request_timeout_ms;   // default: 5000; after it, a command's outcome is unknown
  uint64_t quiesce_after_ms;     // idle time until a group stops its heartbeats; default: never
  // The number of entries between two comparisons of the members' states; default: 1024, or more if
  // hashing is slow. 1 finds the command that caused a difference. QUORATE_NEVER: no comparison.
  uint64_t compare_every;
  uint64_t snapshot_after_bytes;  // default: 64 MiB of commands; QUORATE_NEVER: only on request
  uint32_t segment_bytes;         // default: 16 MiB; the size of a file of the log, at most 1 GiB
  uint32_t max_waiting_requests;  // default: 65536; more requests are refused with QUORATE_BUSY
  // PEM files for mutual TLS between nodes. Set them on all nodes of a cluster, or on none.
  const char* tls_certificate;  // must contain the host of `address`
  const char* tls_key;
  const char* tls_trusted_ca;  // the CAs that have signed the certificates of the other nodes

  // Receives all events. Several threads of the node may call it at the same time. It must not
  // block. May be NULL.
  void (*on_event)(void* context, const quorate_event* event);
  void* event_context;
  // A directory with a backup or other data, from which the first group of a new cluster starts.
  // All first members need the same files (docs/library/backups.md). A restart ignores this field.
  const char* initial_snapshot;
  uint64_t cache_bytes;  // default: 32 MiB; the memory for the newest entries of all groups
  uint64_t log_bytes;    // default: 256 MiB or more; the disk space for the log of all groups
  // By default, a leader hands over if the others would commit much faster without it. With 1, it
  // does so only if it can't commit at all.
  uint64_t keep_slow_leader;
} quorate_node_config;

// Sets `version` and `size`, and all other fields to 0. Applications call
// quorate_node_config_init() instead.
QUORATE_C_API quorate_status quorate_node_config_defaults(quorate_node_config* config,
                                                          uint32_t version, size_t size);
static inline quorate_status quorate_node_config_init(quorate_node_config* config) {
  return quorate_node_config_defaults(config, QUORATE_ABI_VERSION, sizeof(quorate_node_config));
}

// Opens a node: locks its directory, restores the groups in it, and starts to listen. The first
// start also creates the groups of `config`. A group may have no leader yet when this function
// returns. An election takes about a third of a second.
QUORATE_C_API quorate_status quorate_node_open(const quorate_node_config* config,
                                               quorate_node* node, quorate_error* error);

// Stops a node: transfers leadership if possible, completes all pending requests, and closes the
// directory. The transfer takes half a second at most. When this function returns, all callbacks
// have ended and all state machines are closed. Does nothing if the handle is 0. Within a callback,
// this function returns QUORATE_IN_CALLBACK.
QUORATE_C_API quorate_status quorate_node_close(quorate_node node, quorate_error* error);

// ---- Requests
//
// Each function waits for the result of its request. It waits for other members no longer than
// request_timeout_ms. Work on this node has no time limit: a committed command waits until it is
// applied, and a snapshot until it is written. The result is:
//
//   QUORATE_OK        the request took effect
//   QUORATE_UNKNOWN   it may have taken effect, may still do so, or may never
//   any other status  it has no effect; quorate_may_retry() says whether a retry can help
//
// Within a callback, these functions return QUORATE_IN_CALLBACK, because the node would wait for
// itself. Use quorate_node_propose_async() there.

// The result of a request that took effect.
typedef struct quorate_outcome {
  uint64_t index;  // the index of the command, or of the last entry that a read contains
  uint64_t term;
  const uint8_t* result;  // of the state machine; NULL if result_size is 0
  size_t result_size;
} quorate_outcome;

// Frees an outcome that a function has returned. `outcome` may be NULL.
QUORATE_C_API void quorate_outcome_free(quorate_outcome* outcome);

// The maximum size of a command. A longer one is refused with QUORATE_INVALID.
#define QUORATE_MAX_COMMAND_BYTES ((size_t)16 << 20)

// Replicates a command of any size, also 0, and applies it. `*outcome` receives the result of the
// state machine, and the caller frees it. `outcome` may be NULL. A follower forwards the command to
// the leader. With quorate_node_config::no_forwarding, it returns QUORATE_NOT_LEADER instead, and
// sets `error->leader`.
QUORATE_C_API quorate_status quorate_node_propose(quorate_node node, uint64_t group,
                                                  const void* bytes, size_t size,
                                                  quorate_outcome** outcome, quorate_error* error);

// Works like quorate_node_propose(), but returns QUORATE_NEEDS_UPGRADE until all members have a
// quorate_machine::machine_version of at least `min_version`. After the first such command, older
// binaries can no longer run the group (docs/library/upgrades.md).
QUORATE_C_API quorate_status quorate_node_propose_versioned(quorate_node node, uint64_t group,
                                                            uint32_t min_version, const void* bytes,
                                                            size_t size, quorate_outcome** outcome,
                                                            quorate_error* error);

// Replicates a command without waiting. If this function returns QUORATE_OK, the node calls `done`
// exactly once, and otherwise never. `done` runs on a thread of the node. If the node refuses the
// command immediately, `done` runs on the caller's thread, before this function returns. So `done`
// must not block or take a lock that the caller holds. It may propose another command.
//
// `done` receives what quorate_node_propose() would return. `outcome` is NULL if the command has
// failed. `outcome` and `failure` are valid until `done` returns.
typedef void (*quorate_done)(void* context, quorate_status status, const quorate_outcome* outcome,
                             const quorate_error* failure);
QUORATE_C_API quorate_status quorate_node_propose_async(quorate_node node, uint64_t group,
                                                        const void* bytes, size_t size,
                                                        quorate_done done, void* context,
                                                        quorate_error* error);

// How recent the state is that a read sees.
typedef enum quorate_read_kind QUORATE_C_ENUM {
  QUORATE_READ_LINEARIZABLE = 1,  // sees every write that was acknowledged before the read began
  QUORATE_READ_LEASE = 2,         // like QUORATE_READ_LINEARIZABLE, but relies on clocks
  QUORATE_READ_LOCAL = 3          // what this node has applied, which may be old
} quorate_read_kind;

// Calls `query` with the state machine, between two commands. `query` returns its result through
// `answer`, and must not block or change the state. The caller frees `*outcome`. Every member
// serves reads. If `query` fails, the read returns QUORATE_INVALID, and the state machine
// continues.
typedef int (*quorate_query)(void* machine, void* context, quorate_sink answer);
QUORATE_C_API quorate_status quorate_node_read(quorate_node node, uint64_t group, uint32_t kind,
                                               quorate_query query, void* context,
                                               quorate_outcome** outcome, quorate_error* error);
// Waits until the result of `query` differs from the bytes `known`, and returns it like a
// linearizable read. The node calls `query` again after new commands, also if the leader changes.
// After `timeout_ms`, the function returns QUORATE_NO_EFFECT. If `timeout_ms` is 0, it waits as
// long as the node is open and can reach a leader.
QUORATE_C_API quorate_status quorate_node_wait_for_change(
    quorate_node node, uint64_t group, quorate_query query, void* context, const void* known,
    size_t known_size, uint32_t timeout_ms, quorate_outcome** outcome, quorate_error* error);

// quorate_node_add() adds a learner, which becomes a voter when it has caught up.
// quorate_node_transfer() transfers leadership to another voter. Only the leader accepts these
// requests, and only one change of the members at a time.
QUORATE_C_API quorate_status quorate_node_add(quorate_node node, uint64_t group,
                                              const quorate_member* member, quorate_error* error);
QUORATE_C_API quorate_status quorate_node_remove(quorate_node node, uint64_t group, uint64_t member,
                                                 quorate_error* error);
QUORATE_C_API quorate_status quorate_node_transfer(quorate_node node, uint64_t group,
                                                   uint64_t target, quorate_error* error);
// Takes a snapshot of what this node has applied. `index`, which may be NULL, receives the last
// entry that the snapshot covers.
QUORATE_C_API quorate_status quorate_node_snapshot(quorate_node node, uint64_t group,
                                                   uint64_t* index, quorate_error* error);
// Takes a snapshot with all acknowledged commands, and copies its files to `folder`, which must not
// exist. A new cluster can start from this directory (quorate_node_config::initial_snapshot).
QUORATE_C_API quorate_status quorate_node_backup(quorate_node node, uint64_t group,
                                                 const char* folder, quorate_error* error);

// The state of a node in a group: either it takes part, or the reason why it does not.
typedef enum quorate_health QUORATE_C_ENUM {
  QUORATE_HEALTH_OK = 0,                    // this node takes part in the group
  QUORATE_HEALTH_FENCED = 1,                // this node has lost entries; see `health_detail`
  QUORATE_HEALTH_STATE_MACHINE_FAILED = 2,  // the state machine has failed; see `health_detail`
  QUORATE_HEALTH_DISK_FAILED = 3,     // the disk has failed, which affects all groups of the node
  QUORATE_HEALTH_INTERNAL_ERROR = 4,  // a bug in Quorate has stopped the group on this node
  QUORATE_HEALTH_STALLED = 5,         // the state machine hangs or is too slow; see `health_detail`
  QUORATE_HEALTH_DISK_FULL = 6  // no space for the log or a required snapshot; see `health_detail`
} quorate_health;

// The state of a group on this node.
typedef struct quorate_group_status {
  uint32_t role;    // a quorate_role
  uint32_t health;  // a quorate_health
  uint64_t leader;  // 0 if unknown
  uint64_t term;
  uint64_t committed;    // entries up to here are committed, and cannot be lost
  uint64_t applied;      // entries up to here are applied on this node
  uint64_t last;         // the end of this node's log, committed or not
  uint64_t snapshot;     // the newest snapshot covers entries up to here
  uint32_t quiescent;    // 1 if the group is quiescent: it has no work and sends no heartbeats
  uint32_t removed;      // 1 if this node was removed from the group
  uint64_t diverged_at;  // the first entry after which another member had a different state
  const uint64_t* voters;
  size_t voter_count;
  const uint64_t* learners;
  size_t learner_count;
  const char* health_detail;   // what happened, if `health` is not QUORATE_HEALTH_OK; or else ""
  uint32_t version;            // the highest version that a command has needed so far
  uint32_t available_version;  // the highest version that commands can use now
} quorate_group_status;

// Returns the state of a group, which the caller frees, or QUORATE_NOT_FOUND if the group is not on
// this node.
QUORATE_C_API quorate_status quorate_node_status(quorate_node node, uint64_t group,
                                                 quorate_group_status** status,
                                                 quorate_error* error);
// Frees a status. `status` may be NULL.
QUORATE_C_API void quorate_group_status_free(quorate_group_status* status);

#ifdef __cplusplus
}  // extern "C"
#endif

// NOLINTEND(readability-identifier-naming, modernize-*)

#endif  // QUORATE_C_NODE_H
