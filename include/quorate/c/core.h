// The C interface of the core. It is experimental: a minor release may change or remove it, and its
// formats. Applications include quorate/c.h, which has the rules for all functions.
//
// A `quorate_core` is one member of one Raft group. It has no threads, clocks, callbacks, files or
// sockets. The application reports events to it, which changes only memory. Then
// quorate_core_take() returns the output for all events since the previous `take`, so that a burst
// of proposals shares one write and one message to each peer. The output has three steps, whose
// order is essential for safety:
//
//     1. persist   output->state, and output->snapshot with it, before anything else happens
//     2. send      output->messages
//     3. apply     output->applies, in order
//
// `take` assumes that step 1 succeeds. If step 1 fails, do not send or apply anything, and destroy
// the core. The application can create it again from the state that was persisted before. A crash
// between two of the steps loses nothing.
#ifndef QUORATE_C_CORE_H
#define QUORATE_C_CORE_H

#include <stddef.h>
#include <stdint.h>

#include "quorate/c/common.h"

// NOLINTBEGIN(readability-identifier-naming, modernize-*): this is C.

#ifdef __cplusplus
extern "C" {
#endif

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
  // contains the list. If the application sets `peers` and `state`, both must contain the same
  // members.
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

// Sets the defaults, `version` and `size`. Applications call quorate_core_config_init() instead.
QUORATE_C_API quorate_status quorate_core_config_defaults(quorate_core_config* config,
                                                          uint32_t version, size_t size);
static inline quorate_status quorate_core_config_init(quorate_core_config* config) {
  return quorate_core_config_defaults(config, QUORATE_ABI_VERSION, sizeof(quorate_core_config));
}

// Creates a core, and stores its handle in `*core`. A new member starts as a follower with an empty
// log. A member with a persisted state continues from this state. Before the first `take`, the
// application must restore `snapshot`, if there is one, in its state machine. `take` then returns
// all entries after the snapshot.
//
// Returns QUORATE_INVALID if a field is invalid. Returns QUORATE_CORRUPT if the state or the
// snapshot is damaged, or if they do not belong together.
QUORATE_C_API quorate_status quorate_core_create(const quorate_core_config* config,
                                                 quorate_core* core, quorate_error* error);

// Destroys a core, but not its outputs, and not what the application has persisted. Does nothing if
// the handle is 0.
QUORATE_C_API quorate_status quorate_core_destroy(quorate_core core, quorate_error* error);

// ---- Events

// Reports that time has passed. The application must call this function when the deadline has been
// reached, and may call it at any other time.
QUORATE_C_API quorate_status quorate_core_tick(quorate_core core, uint64_t now,
                                               quorate_error* error);

// Reports that a message of the member `from` has arrived. `bytes` are those that `take` returned
// at the sender. Messages may be lost, delayed, duplicated and reordered.
//
// If the message is a request, the next `take` returns exactly one answer to it. The field
// `answers` of this answer equals the number that this call stores in `*request`. An application
// with remote procedure calls returns the answer as the reply. An application that only has
// messages sends the answer like any other message. If the message is not a request, `*request` is
// 0. `request` may be NULL.
//
// Returns QUORATE_CORRUPT if the bytes are damaged, and QUORATE_INVALID if they are not a valid
// message. In both cases, nothing changes and there is no answer. The core identifies members only
// by their ids, so the application must not mix the messages of different groups.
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
// log. The next `take` returns the snapshot, so that the application persists it. Members that lag
// too far behind receive it. If the core already has a snapshot at this or a later index, this call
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

// The output of a core: three steps, which the application must do in this order.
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

  // The time at which the core needs a tick, unless the application reports another event before.
  // QUORATE_NEVER if the core needs none.
  uint64_t deadline;
} quorate_output;

// Returns what the application must do after the events since the previous `take`. If the last
// event was reported at or after the deadline, `take` includes a tick. If there is nothing to do,
// all fields of the output except the deadline are NULL and 0. The caller frees the output.
QUORATE_C_API quorate_status quorate_core_take(quorate_core core, quorate_output** output,
                                               quorate_error* error);
// Frees an output. `output` may be NULL.
QUORATE_C_API void quorate_output_free(quorate_output* output);

// ---- Status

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
// reported since then, returns the time of that event, because the application must call `take`
// now.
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

#ifdef __cplusplus
}  // extern "C"
#endif

// NOLINTEND(readability-identifier-naming, modernize-*)

#endif  // QUORATE_C_CORE_H
