// The part of the C interface that cores and nodes share: the version, results and errors.
// Applications include quorate/c.h, which has the rules for all functions.
#ifndef QUORATE_C_COMMON_H
#define QUORATE_C_COMMON_H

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

// The version of these headers. It changes if a struct or the meaning of a call changes. A library
// of another version refuses all configurations with QUORATE_VERSION_MISMATCH.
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
  // The application was compiled with the header of another version. Compile it again.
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
  // The request has no effect, for a temporary reason such as an election or a timeout.
  QUORATE_NO_EFFECT = 10,
  // Something that the call names does not exist, such as the directory of the node.
  QUORATE_NOT_FOUND = 11,
  // A limit was reached, such as memory, disk space or the length of a queue.
  QUORATE_EXHAUSTED = 12,
  // The operating system reported an error, for example for a file or a port, or a snapshot or
  // a backup couldn't be written.
  QUORATE_IO = 13,
  // This function waits for the node, so it cannot be called within a callback. It did nothing.
  QUORATE_IN_CALLBACK = 14,
  // The state machine has rejected the command with quorate_reject().
  QUORATE_REJECTED = 15,
  // A member's version is too old for the request. The error message names the member.
  QUORATE_NEEDS_UPGRADE = 16,
  // The node has stopped, or its state machine has failed. The request has no effect.
  QUORATE_UNAVAILABLE = 17
} quorate_status;

// Returns the name of the status, such as `QUORATE_NOT_LEADER`. Never returns NULL.
QUORATE_C_API const char* quorate_status_name(quorate_status status);

// Returns 1 if a retry is both safe and worthwhile: the request had no effect, and the reason is
// temporary. Back off first, and after QUORATE_NOT_LEADER, send the retry to the leader.
QUORATE_C_API int quorate_may_retry(quorate_status status);

// The reason why a call has failed. The caller provides this struct, and the call fills it.
typedef struct quorate_error {
  uint64_t leader;     // the current leader, if it is another member and known, or else 0
  uint64_t index;      // the index of a command with an unknown outcome, if known, or else 0
  char message[1008];  // "" if the call succeeded; a longer text is cut off
} quorate_error;

// ---- Values of cores and nodes

// No deadline, or no limit.
#define QUORATE_NEVER UINT64_MAX

// The role of a member.
typedef enum quorate_role QUORATE_C_ENUM {
  QUORATE_FOLLOWER = 1,       // replicates the log of the leader, if there is one
  QUORATE_PRE_CANDIDATE = 2,  // asks whether it would win an election
  QUORATE_CANDIDATE = 3,      // asks for votes
  QUORATE_LEADER = 4          // was elected by a majority
} quorate_role;

#ifdef __cplusplus
}  // extern "C"
#endif

// NOLINTEND(readability-identifier-naming, modernize-*)

#endif  // QUORATE_C_COMMON_H
