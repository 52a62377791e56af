// quorate/c.h: the C interface of Quorate, also for other languages that can call C. It has two
// levels. A `quorate_node` stores its data in a directory, communicates with other nodes, and calls
// your state machine. A `quorate_core` is only the Raft algorithm: your application provides the
// storage, the network and the clock. This header includes all three parts of the interface:
//
//     quorate/c/common.h  the version, results and errors
//     quorate/c/node.h    the node and its state machine
//     quorate/c/core.h    the core, which is experimental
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
//            application may make each call on another thread. Calls on the same core wait for each
//            other. A thread that is cancelled during a call ends only after the call has returned.
//   Locks    A call on a node can wait for a callback, for example for the state machine. So the
//            caller must not hold a lock that a callback needs.
//   fork()   A child process has no threads of a node, so its requests never complete. Fork
//            before you open a node, or call exec() in the child.
//   Bugs     If a core finds a bug in itself, such as two leaders in one term, it stops
//   permanently.
//            The failed call and all later ones return QUORATE_INTERNAL_ERROR, and
//            quorate_core_report() describes the bug. The library throws no exceptions.
//   Times    The times of a core are microseconds since any origin. All calls on one core must use
//            the same clock, which must not jump. If a time is earlier than in a previous call,
//            the core uses the previous time. A node has its own clock, and its times are in
//            milliseconds.
//   Indexes  The first entry of the log has index 1. 0 means "none" for ids, terms and indexes.
#ifndef QUORATE_C_H
#define QUORATE_C_H

#include "quorate/c/common.h"
#include "quorate/c/core.h"
#include "quorate/c/node.h"

#endif  // QUORATE_C_H
