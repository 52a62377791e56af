// quorate.h: the C interface of Quorate, also for other languages that can call C. It has two
// levels. A `quorate_node` stores its data in a directory, communicates with other nodes, and calls
// your state machine. A `quorate_core` is only the Raft algorithm: your program provides the
// storage, the network and the clock.
//
// A node's acknowledged commands survive the loss of any minority of the members, and a crash or
// power failure of all members. docs/library/c-abi.md and examples/counter_c show how to run one.
//
// ---- The core (experimental: a minor release may change or remove it, and its formats)
//
// A `quorate_core` is one member of one Raft group. It has no threads, clocks, callbacks, files or
// sockets. The program reports events to it, which changes only memory. Then quorate_core_take()
// returns the output for all new events. It has three steps, whose order is essential for safety:
//
//     1. persist   output->state, and output->snapshot with it, before anything else happens
//     2. send      output->messages
//     3. apply     output->applies, in order
//
// If step 1 fails, do not send or apply anything, and destroy the core. The program can create it
// again from the state that was persisted before. A crash between two of the steps loses nothing.
//
// ---- Rules for all functions
//
//   Results  Every function that can fail returns a quorate_status; QUORATE_OK is 0. After any
//            other status, the argument `error` contains the reason: which argument or field is
//            wrong, why, and what to do. `error` may be NULL. A call that fails changes nothing,
//            unless its comment says otherwise. It sets its other output arguments to 0 or NULL.
//   Memory   The library copies its inputs. The caller may free or reuse them as soon as the call
//            returns. A struct that a function creates, such as a quorate_outcome, belongs to the
//            caller. The caller frees it with the function for its type, such as
//            quorate_outcome_free(), at any time and on any thread. A call that fails creates none.
//            The arguments of a callback belong to the library, and are valid until the callback
//            returns.
//   Handles  A quorate_core, quorate_node or quorate_sink is a number and not an address. Pass it
//            by value. 0, a handle that was destroyed or closed, and any other invalid number cause
//            QUORATE_BAD_HANDLE.
//   Threads  Any thread may use any core or node. No result depends on the calling thread, so a
//            program may make each call on another thread. Calls on the same core wait for each
//            other. A thread that is cancelled during a call ends only after the call has returned.
//   Locks    A call on a node can wait for a callback, for example for the state machine. So the
//            caller must not hold a lock that a callback needs.
//   fork()   A child process has no threads of a node, so its requests are never answered. Fork
//            before you open a node, or call exec() in the child.
//   Bugs     If a core finds a bug in itself, such as two leaders in one term, it stops for good.
//            The failed call and all later ones return QUORATE_INTERNAL_ERROR, and
//            quorate_core_report() describes the bug. The library throws no exceptions.
//   Times    The times of a core are microseconds since any origin. All calls on one core must use
//            the same clock, which must not jump. If a time is earlier than in a previous call,
//            the core uses the previous time. A node has its own clock, and its times are in
//            milliseconds.
//   Indexes  The first entry of the log has index 1. 0 means "none" for ids, terms and indexes.
#ifndef QUORATE_QUORATE_H
#define QUORATE_QUORATE_H

#include <stddef.h>
#include <stdint.h>

// NOLINTBEGIN(readability-identifier-naming, modernize-*): this is C.

// Marks the functions that the shared library exports.
#if defined(__GNUC__)
#define QUORATE_C_API __attribute__((visibility("default")))
#else
#define QUORATE_C_API
#endif

// C code can pass any number as an enumerator. A fixed underlying type allows this in C++, too.
#ifdef __cplusplus
#define QUORATE_C_ENUM : unsigned int
#else
#define QUORATE_C_ENUM
#endif

#ifdef __cplusplus
extern "C" {
#endif

// The version of this header. It changes if a struct or the meaning of a call changes. A library of
// another version refuses all configurations with QUORATE_VERSION_MISMATCH.
#define QUORATE_ABI_VERSION 1u

// Returns the version of the library.
QUORATE_C_API uint32_t quorate_abi_version(void);

// ---- Results

// The result of a call.
typedef enum quorate_status QUORATE_C_ENUM {
  // The call succeeded.
  QUORATE_OK = 0,
  // An argument or a field is invalid, in general or in the current state.
  QUORATE_INVALID = 1,
  // The core or node does not exist: the handle is 0 or another invalid number, or was destroyed or
  // closed.
  QUORATE_BAD_HANDLE = 2,
  // The program was compiled with the header of another version. Compile it again.
  QUORATE_VERSION_MISMATCH = 3,
  // A message, a persisted state or a snapshot is damaged.
  QUORATE_CORRUPT = 4,
  // This member does not lead, so the command was not accepted and has no effect. The state of the
  // core or the outcome of the request names the leader, if known.
  QUORATE_NOT_LEADER = 5,
  // Too many requests are pending. The command was not accepted. Try again later.
  QUORATE_BUSY = 6,
  // There is not enough memory.
  QUORATE_NO_MEMORY = 7,
  // The core or node found a bug in itself and has stopped. See quorate_core_report().
  QUORATE_INTERNAL_ERROR = 8,
  // ---- Only for nodes
  // The request may have taken effect, may still do so, or may never do so.
  QUORATE_UNKNOWN = 9,
  // The request was not executed and has no effect. It can be repeated. The error message has the
  // reason.
  QUORATE_NO_EFFECT = 10,
  // Something that the call names does not exist, such as the directory of the node.
  QUORATE_NOT_FOUND = 11,
  // A limit was reached, such as memory, disk space or the length of a queue.
  QUORATE_EXHAUSTED = 12,
  // The operating system reported an error, for example for a file or a port.
  QUORATE_IO = 13,
  // This function waits for the node, so it cannot be called within a callback. It did nothing.
  QUORATE_IN_CALLBACK = 14,
  // The state machine has rejected the command with quorate_reject().
  QUORATE_REJECTED = 15,
  // A member lacks the version that the request needs. The error message names the member.
  QUORATE_NEEDS_UPGRADE = 16
} quorate_status;

// Returns the name of the status, such as `QUORATE_NOT_LEADER`. Never returns NULL.
QUORATE_C_API const char* quorate_status_name(quorate_status status);

// The reason why a call has failed. The caller provides this struct, and the call fills it.
typedef struct quorate_error {
  uint64_t leader;     // the current leader, if it is another member and known, or else 0
  uint64_t index;      // the index of a command with an unknown outcome, if known, or else 0
  char message[1008];  // "" if the call succeeded; a longer text is cut off
} quorate_error;

// ============================== The core (experimental)

// ---- Creating a core

// A handle for one member of a group.
typedef struct quorate_core {
  uint64_t handle;
} quorate_core;

// The configuration of a core. Call quorate_core_config_init(), which sets `version`, `size` and
// the defaults. Then set at least the id of this member, the members and the current time. For a
// time or a limit, 0 means the default in its comment. A switch is 0 (off) or 1 (on).
typedef struct quorate_core_config {
  uint32_t version;  // QUORATE_ABI_VERSION
  uint32_t size;     // sizeof(quorate_core_config)

  // ---- Members
  uint64_t id;  // the id of this member; not 0, and never reused for another machine or disk
  // All members of the group. Each is a voter. The list must be the same for each member, except
  // that it may omit the member itself. It can be NULL if there is a persisted state, which
  // contains the list. If the program sets `peers` and `state`, both must contain the same members.
  const uint64_t* peers;
  size_t peer_count;

  // ---- Time and randomness
  uint64_t seed;  // for random election timeouts; members may have the same seed
  uint64_t now;   // the current time; at most 2^61
  // The interval at which a leader sends heartbeats. Default: 50 ms.
  uint64_t heartbeat_us;
  // A member that hears no leader campaigns after a random time between election_min_us and
  // election_max_us. A member that has heard a leader gives no vote for election_min_us. With
  // check_quorum, a leader that has not heard a majority for election_min_us steps down. Requires:
  // election_min_us is at least twice heartbeat_us. Defaults: 250 ms, and twice election_min_us.
  uint64_t election_min_us;
  uint64_t election_max_us;
  // A message that is not answered within this time counts as lost, and is sent again. Default:
  // half of election_min_us.
  uint64_t resend_us;
  // The time after which an unanswered snapshot is sent again. A snapshot is sent as one message.
  // Choose a time in which the largest snapshot arrives. Default: resend_us.
  uint64_t snapshot_resend_us;

  // ---- Limits
  uint64_t max_append_bytes;       // the entries in one message; default 1 MiB
  uint64_t max_inflight_bytes;     // in unanswered messages to one peer; default 8 MiB
  uint64_t max_inflight_messages;  // unanswered messages to one peer; default 256
  // A proposal is refused with QUORATE_BUSY if all uncommitted commands together would exceed this
  // size. A single uncommitted command may have any size. Default: 64 MiB.
  uint64_t max_uncommitted_bytes;
  // The number of entries that remain in the log after a snapshot. A peer that lags by fewer
  // entries receives these instead of the snapshot. Default: 0.
  uint64_t entries_behind_snapshot;

  // ---- Switches. quorate_core_config_init() turns all of them on.
  // Before a member campaigns, it asks whether it would win (PreVote). Thus a member that was
  // disconnected does not depose the leader when it returns. Without PreVote, elections are
  // unreliable on slow or partly broken networks. So it can be switched off only together with
  // empty_entry, for the test suite of the MIT course.
  uint32_t pre_vote;
  // A leader that has not heard a majority for election_min_us steps down. Members give no votes
  // while they hear a leader.
  uint32_t check_quorum;
  // A new leader appends an empty entry, which uses an index. If this is off, commands of earlier
  // terms are only committed together with the next new command.
  uint32_t empty_entry;

  // ---- Persisted state
  // The last state and the last snapshot that `take` returned for this member, unchanged. Both are
  // NULL for a new member. The first `take` of a new member returns a state, so every member that
  // ever ran has one.
  //
  // If a member has lost its state, it must not start without it, because it could vote twice in a
  // term. Replace it by a member with a new id.
  const void* state;
  size_t state_size;
  // The last snapshot that `take` returned, or NULL if there was none.
  const void* snapshot;
  size_t snapshot_size;
  // For a state machine that stores its state on disk itself: the last index that it has applied.
  // `take` returns the entries after this index. A state machine that lags behind the snapshot must
  // first restore the snapshot. 0 stands for the index of the snapshot.
  uint64_t applied;
} quorate_core_config;

// Sets the defaults, `version` and `size`. Programs call quorate_core_config_init() instead.
QUORATE_C_API quorate_status quorate_core_config_defaults(quorate_core_config* config,
                                                          uint32_t version, size_t size);
static inline quorate_status quorate_core_config_init(quorate_core_config* config) {
  return quorate_core_config_defaults(config, QUORATE_ABI_VERSION, sizeof(quorate_core_config));
}

// Creates a core, and stores its handle in `*core`. A new member starts as a follower with an empty
// log. A member with a persisted state continues from this state. Before the first `take`, the
// program must restore `snapshot`, if there is one, in its state machine. `take` then returns all
// entries after the snapshot.
//
// Returns QUORATE_INVALID if a field is invalid. Returns QUORATE_CORRUPT if the state or the
// snapshot is damaged, or if they do not belong together.
QUORATE_C_API quorate_status quorate_core_create(const quorate_core_config* config,
                                                 quorate_core* core, quorate_error* error);

// Destroys a core, but not its outputs, and not what the program has persisted. Does nothing if
// the handle is 0.
QUORATE_C_API quorate_status quorate_core_destroy(quorate_core core, quorate_error* error);

// ---- Events

// Reports that time has passed. The program must call this function when the deadline has been
// reached, and may call it at any other time.
QUORATE_C_API quorate_status quorate_core_tick(quorate_core core, uint64_t now,
                                               quorate_error* error);

// Reports that a message of the member `from` has arrived. `bytes` are those that `take` returned
// at the sender. Messages may be lost, delayed, duplicated and reordered.
//
// If the message is a request, the next `take` returns exactly one answer to it. The field
// `answers` of this answer equals the number that this call stores in `*request`. A program with
// remote procedure calls returns the answer as the reply. A program that only has messages sends
// the answer like any other message. If the message is not a request, `*request` is 0. `request`
// may be NULL.
//
// Returns QUORATE_CORRUPT if the bytes are damaged, and QUORATE_INVALID if they are not a valid
// message. In both cases, nothing changes and there is no answer. The core identifies members only
// by their ids, so the program must not mix the messages of different groups.
QUORATE_C_API quorate_status quorate_core_step(quorate_core core, uint64_t now, uint64_t from,
                                               const void* bytes, size_t size, uint64_t* request,
                                               quorate_error* error);

// Appends a command of any size, also 0, to the leader's log, and stores its position in `*index`
// and `*term`. Both pointers may be NULL. The next `take` returns the writes and messages for all
// new commands.
//
// The command has succeeded when `take` returns an entry with this index and this term. It has
// failed when `take` returns an entry with this index and another term. Until then, its outcome is
// unknown.
//
// Returns QUORATE_NOT_LEADER or QUORATE_BUSY if the command was not accepted. `error->leader` is
// then the leader, if known.
QUORATE_C_API quorate_status quorate_core_propose(quorate_core core, uint64_t now,
                                                  const void* bytes, size_t size, uint64_t* index,
                                                  uint64_t* term, quorate_error* error);

// Reports a snapshot. `bytes` are the whole state of the state machine after it has applied
// `index`, which `take` must have returned before. The core then deletes earlier entries from its
// log. The next `take` returns the snapshot, so that the program persists it. Members that lag too
// far behind receive it. If the core already has a snapshot at this or a later index, this call
// does nothing and returns QUORATE_OK.
QUORATE_C_API quorate_status quorate_core_snapshot(quorate_core core, uint64_t index,
                                                   const void* bytes, size_t size,
                                                   quorate_error* error);

// Reports that messages to this peer are lost, because a connection broke or a call failed. The
// core then soon repeats them, instead of after resend_us. It repeats a snapshot only after
// snapshot_resend_us, because the snapshot may have arrived. Calling this function is optional.
QUORATE_C_API quorate_status quorate_core_unreachable(quorate_core core, uint64_t now,
                                                      uint64_t peer, quorate_error* error);

// ---- Output

// A message to another member.
typedef struct quorate_message {
  uint64_t to;           // the member that receives it
  const uint8_t* bytes;  // the receiver passes them to quorate_core_step()
  size_t size;
  // If this is an answer: the number of the request, from quorate_core_step(). Otherwise 0.
  uint64_t answers;
} quorate_message;

// The kind of an entry, and how the state machine handles it.
typedef enum quorate_apply_kind QUORATE_C_ENUM {
  // Execute the command in `bytes`.
  QUORATE_APPLY_COMMAND = 1,
  // Do nothing. The entry only uses an index.
  QUORATE_APPLY_EMPTY = 2,
  // Replace the whole state with the snapshot in `bytes`, which contains the state after `index`.
  QUORATE_APPLY_SNAPSHOT = 3
} quorate_apply_kind;

// An entry or a snapshot for the state machine.
typedef struct quorate_apply {
  uint32_t kind;  // a quorate_apply_kind
  uint32_t reserved;
  uint64_t index;  // one more than in the previous struct; a snapshot can skip indexes
  uint64_t term;
  const uint8_t* bytes;  // NULL if size is 0
  size_t size;
} quorate_apply;

// The output of a core: three steps, which the program must do in this order.
typedef struct quorate_output {
  // ---- 1. Persist, before anything is sent or applied
  // The new state, which replaces the previous one. NULL if it has not changed. Each entry takes at
  // most 60 bytes in addition to its command. quorate_inspect_state() reads the most important
  // values.
  const uint8_t* state;
  size_t state_size;
  // The new snapshot, which replaces the previous one. NULL if there is no new one. It always comes
  // with a state, and they are only valid together. So replace both in one atomic write. Or write
  // the new snapshot next to the old one, then replace the state, and then delete the old snapshot.
  const uint8_t* snapshot;
  size_t snapshot_size;
  uint64_t snapshot_index;  // 0 if there is no new snapshot

  // ---- 2. Send
  // The messages may be sent in any order, and may be lost.
  const quorate_message* messages;
  size_t message_count;

  // ---- 3. Apply
  // The newly committed entries, in the order in which the state machine must apply them.
  const quorate_apply* applies;
  size_t apply_count;

  // The time at which the core needs a tick, unless the program reports another event before.
  // QUORATE_NEVER if the core needs none.
  uint64_t deadline;
} quorate_output;

// No deadline, or no limit.
#define QUORATE_NEVER UINT64_MAX

// Returns what the program must do after the events since the previous `take`. If the last event
// was reported at or after the deadline, `take` includes a tick. If there is nothing to do, all
// fields of the output except the deadline are NULL and 0. The caller frees the output.
QUORATE_C_API quorate_status quorate_core_take(quorate_core core, quorate_output** output,
                                               quorate_error* error);
// Frees an output. `output` may be NULL.
QUORATE_C_API void quorate_output_free(quorate_output* output);

// ---- Status

// The role of a member.
typedef enum quorate_role QUORATE_C_ENUM {
  QUORATE_FOLLOWER = 1,       // replicates the log of the leader, if there is one
  QUORATE_PRE_CANDIDATE = 2,  // asks whether it would win an election
  QUORATE_CANDIDATE = 3,      // asks for votes
  QUORATE_LEADER = 4          // was elected by a majority
} quorate_role;

// The state of a member.
typedef struct quorate_state {
  uint32_t role;  // a quorate_role
  uint32_t reserved;
  uint64_t term;
  uint64_t leader;    // 0 if unknown
  uint64_t commit;    // entries up to here are committed, as far as this member knows
  uint64_t applied;   // `take` has returned the entries up to here
  uint64_t last;      // the end of the log, committed or not
  uint64_t snapshot;  // the snapshot covers entries up to here
} quorate_state;

// Returns the state of a member. After an event, the term and the role may change again in the next
// `take`.
QUORATE_C_API quorate_status quorate_core_state(quorate_core core, quorate_state* state,
                                                quorate_error* error);

// Returns the time at which the core needs a tick: the deadline of the last `take`. If an event was
// reported since then, returns the time of that event, because the program must call `take` now.
QUORATE_C_API quorate_status quorate_core_deadline(quorate_core core, uint64_t* deadline,
                                                   quorate_error* error);

// Describes the bug that has stopped the core: the failed condition, the state of the member, and
// its last events. Like snprintf(), writes at most `size` bytes to `text`, including a final '\0',
// and returns the length of the whole description. Returns 0 if there is no bug, or if the core
// does not exist.
QUORATE_C_API size_t quorate_core_report(quorate_core core, char* text, size_t size);

// The content of a persisted state.
typedef struct quorate_persisted {
  uint64_t term;
  uint64_t vote;      // the member that got this member's vote in `term`; 0 if none did
  uint64_t snapshot;  // the index of the snapshot that belongs to the state; 0 if there is none
  uint64_t first;     // the first and the last entry in the state; 0 if there are none
  uint64_t last;
} quorate_persisted;

// Reads a persisted state, for example to find out which of several snapshots belongs to it.
// Returns QUORATE_CORRUPT if the state is damaged.
QUORATE_C_API quorate_status quorate_inspect_state(const void* state, size_t state_size,
                                                   quorate_persisted* persisted,
                                                   quorate_error* error);

// ============================== The node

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
// program that has proposed the command receives QUORATE_REJECTED and the reason.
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
// `bytes` and `size` are used. `scratch` is a folder for temporary files. The state machine is
// opened several times for the groups 1, 2 and so on, and must keep any files of the group G in the
// existing folder `SCRATCH/suite/G`. Returns QUORATE_INVALID if a check has failed. The error then
// describes the first failed check, and `failed`, which may be NULL, receives each of them.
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
  QUORATE_START_AGAIN = 0,  // from its directory, which must exist
  QUORATE_START_NEW = 1,    // as a member of a new cluster; all nodes have the same members
  QUORATE_START_JOIN = 2    // as a new member of an existing cluster, which then adds it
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
  QUORATE_EVENT_MACHINE_FAILED = 13,     // `text` has the reason and the remedy
  QUORATE_EVENT_INTERNAL_ERROR = 14,     // a bug in Quorate stopped the group on this node
  QUORATE_EVENT_DIVERGED = 15,           // `node` and this node have different states
  QUORATE_EVENT_NOTE = 16,               // other information for an operator
  QUORATE_EVENT_LEADER_READY = 17,       // this node leads, and has applied all earlier entries
  QUORATE_EVENT_MEMBERS = 18,            // the members of the group have changed
  QUORATE_EVENT_QUIESCENT = 19,          // the group is idle, and sends no heartbeats
  QUORATE_EVENT_AWAKE = 20               // the group is no longer quiescent
} quorate_event_kind;

// Reports what happens inside a node, for logs, metrics and alerts.
typedef struct quorate_event {
  uint32_t kind;   // a quorate_event_kind; later versions may have more kinds
  uint32_t role;   // a quorate_role
  uint64_t group;  // 0 if the event is about the whole node
  uint64_t node;
  uint64_t term;
  uint64_t index;    // for QUORATE_EVENT_DIVERGED: the first entry after which the states differed
  const char* text;  // a description for people; valid until the callback returns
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
  uint32_t forward;                // 1 forwards commands to the leader if another node leads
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
  uint64_t request_deadline_ms;  // default: 5000; after it, a command's outcome is unknown
  uint64_t quiesce_after_ms;     // idle time until a group stops its heartbeats; default: never
  // The number of entries between two comparisons of the members' states; default: 1024, or more if
  // hashing is slow. 1 finds the command that caused a difference. QUORATE_NEVER: no comparison.
  uint64_t compare_every;
  uint64_t snapshot_after_bytes;  // default: 64 MiB of commands; QUORATE_NEVER: only on request
  uint32_t segment_bytes;         // default: 16 MiB; the size of a file of the log, at most 1 GiB
  uint32_t max_waiting_requests;  // default: 65536; more requests are refused with QUORATE_BUSY
  // Files in PEM format. If they are set, nodes prove their identity to each other and encrypt
  // their connections. Set them on all nodes of a cluster, or on none.
  const char* tls_certificate;  // must contain the host of `address`
  const char* tls_key;
  const char* tls_trusted_ca;  // the CAs that have signed the certificates of the other nodes

  // Receives all events. Several threads of the node may call it at the same time. It must not
  // block. May be NULL.
  void (*on_event)(void* context, const quorate_event* event);
  void* event_context;
  // A folder with a backup or other data, from which the first group of a new cluster starts. All
  // first members need the same files (docs/library/backups.md). A restart ignores this field.
  const char* initial_snapshot;
  uint64_t cache_bytes;  // default: 32 MiB; the memory for the newest entries of all groups
  uint64_t log_bytes;    // default: 256 MiB or more; the disk space for the log of all groups
} quorate_node_config;

// Sets `version` and `size`, and all other fields to 0. Programs call quorate_node_config_init()
// instead.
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

// Stops a node: transfers leadership if possible, answers all pending requests, and closes the
// directory. The transfer takes half a second at most. When this function returns, all callbacks
// have ended and all state machines are closed. Does nothing if the handle is 0. Within a callback,
// this function returns QUORATE_IN_CALLBACK.
QUORATE_C_API quorate_status quorate_node_close(quorate_node node, quorate_error* error);

// ---- Requests
//
// Each function waits for the result of its request. It waits for other members no longer than
// request_deadline_ms. Work on this node has no time limit: a committed command waits until it is
// applied, and a snapshot until it is written. The result is:
//
//   QUORATE_OK        the request took effect
//   QUORATE_UNKNOWN   it may have taken effect, may still do so, or may never
//   any other status  it has no effect, and can be repeated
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
// state machine, and the caller frees it. `outcome` may be NULL. Only the leader accepts commands.
// Another node forwards them if quorate_node_config::forward is set, and otherwise returns
// QUORATE_NOT_LEADER and sets `error->leader`.
QUORATE_C_API quorate_status quorate_node_propose(quorate_node node, uint64_t group,
                                                  const void* bytes, size_t size,
                                                  quorate_outcome** outcome, quorate_error* error);

// Works like quorate_node_propose(), but returns QUORATE_NEEDS_UPGRADE until all members have a
// quorate_machine::machine_version of at least `min_version`. After the first such command, older
// programs cannot run the group any more (docs/library/upgrades.md).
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
// serves reads. If `query` fails, the read returns QUORATE_NO_EFFECT, and the state machine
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
// exist. A new cluster can start from this folder (quorate_node_config::initial_snapshot).
QUORATE_C_API quorate_status quorate_node_backup(quorate_node node, uint64_t group,
                                                 const char* folder, quorate_error* error);
// UNSAFE. Skips the command at this index, at which the state machines have failed, on all members,
// now and in the future. Only the leader accepts this request, and only while its own state machine
// has failed at this command (docs/library/operate.md).
QUORATE_C_API quorate_status quorate_node_skip_failed_command(quorate_node node, uint64_t group,
                                                              uint64_t index, quorate_error* error);

// Whether a node takes part in a group, and if not, why.
typedef enum quorate_health QUORATE_C_ENUM {
  QUORATE_HEALTH_OK = 0,              // this node takes part in the group
  QUORATE_HEALTH_FENCED = 1,          // this node has lost entries; see `trouble`
  QUORATE_HEALTH_MACHINE_FAILED = 2,  // the state machine has failed; see `trouble`
  QUORATE_HEALTH_DISK_FAILED = 3,     // the disk has failed, which affects all groups of the node
  QUORATE_HEALTH_INTERNAL_ERROR = 4   // a bug in Quorate has stopped the group on this node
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
  uint32_t asleep;       // 1 if the group is quiescent: it has no work and sends no heartbeats
  uint32_t removed;      // 1 if this node was removed from the group
  uint64_t diverged_at;  // the first entry after which another member had a different state
  const uint64_t* voters;
  size_t voter_count;
  const uint64_t* learners;
  size_t learner_count;
  const char* trouble;         // what happened, if `health` is not QUORATE_HEALTH_OK; or else ""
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

#endif  // QUORATE_QUORATE_H
