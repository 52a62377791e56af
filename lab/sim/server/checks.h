// Checks of the history that the clients of a store have recorded (history.h).
#pragma once

#include <map>
#include <span>
#include <string>

#include "lab/sim/server/history.h"

namespace quorate::storesim {

// Checks that leases exist as long as promised, and that they end completely.
//
// If a client receives a TTL, the lease must exist for this time, beginning with the client's
// request. Until then, no revision may delete its keys, and no answer may be "lease not found",
// unless a client has revoked the lease. A lease that has ended must not exist again.
// check_operations() verifies that a single revision deletes all keys of a lease, and no others.
struct LeaseRules {
  // How much too fast the clocks of the members may run, in millionths.
  std::int64_t drift_ppm = 0;
};

// Checks the leases. `ends` contains the lease that has ended with a revision, as
// check_operations() has found it. Returns the first error, or an empty string.
std::string check_leases(std::span<const LeaseEvent> events, std::span<const Operation> history,
                         const Ledger& ledger, const std::map<std::int64_t, std::int64_t>& ends,
                         const LeaseRules& rules = {});

// Returns a description of a key that is still attached to a lease in the end, or an empty string.
std::string key_on_a_lease(const Ledger& ledger);

// Checks that at most one client has a lock at a time, and that the clients get it in turn. The
// same applies to elections.
//
// Each waiting client has a key. The key with the lowest create revision has the lock, until it is
// deleted. So there is one owner at each revision if
//   - a client that got the lock at a revision had the oldest key then;
//   - a client that released the lock did not have the oldest key at the revision of the answer;
//   - an observer received the key that was the oldest one at the revision of the answer, or when
//     the value of the key was written.
// New keys have higher create revisions, so the oldest key stays the oldest one. So the clients get
// the lock in the order of their create revisions. check_operations() and check_leases() verify
// that no key is deleted too early.
//
// Returns the first error, or an empty string.
std::string check_locks(std::span<const LockEvent> events, const Ledger& ledger);

// Checks that the results of requests for keys are linearizable, and that their revisions are
// right.
//
// The store returns a revision with each result, which determines the order of the operations. So
// the checker does not search for an order. It verifies this one. The results are right if
//   - an operation that claims to have made a revision has exactly the changes of this revision,
//     and the result that follows from the state before it. No two operations claim the same one;
//   - every other operation has the result that follows from the state at its revision;
//   - an operation that began after another one had returned does not have a smaller revision, and
//     has a greater one if it has changed anything;
//   - each unclaimed revision is explained by the end of a lease, or by an operation with an
//     unknown outcome that began before the revision was seen. An operation explains at most one.
// Some results contain only a revision, for example the result of a lock. Such an operation
// explains at most one revision, too, and none that is greater than its result.
//
// An operation that has certainly failed is not part of the history. If it had taken effect, its
// revision would have no explanation. Only serializable reads may return old data.
struct OperationsVerdict {
  std::string wrong;  // the first error, or empty
  // Revisions with which a lease has ended, and the id of this lease.
  std::map<std::int64_t, std::int64_t> lease_ends;
  std::size_t explained = 0;  // operations with an unknown outcome that have taken effect
};

OperationsVerdict check_operations(std::span<const Operation> history, const Ledger& ledger);

// Checks that users could do exactly what their permissions allowed.
//
// Each permission is modelled as a register. The operator writes it by granting and revoking, and
// each request of the user reads it, because the request is allowed or denied. So one order of all
// these operations must explain all answers (lab/sim/linearizable.h). A watch reads the
// register when it sends a change: between the time of the change and the time when the client
// received it.
//
// Returns the first error, or an empty string. Without a ledger, the times of the changes are
// unknown. Then, the changes that watches have received are not checked.
std::string check_permissions(std::span<const PermissionEvent> events, const Ledger* ledger);

// Checks that a watch has received the right events: all of them, only once, in order, and with all
// changes of a revision together. A progress notification must not be ahead of the events.
//
// The ledger contains all changes. So the checker compares the received events with the changes of
// the watched keys from the first revision on. A client that resumes begins its next watch after
// the last revision that it has received. So it also misses no event, and receives none twice.
//
// Returns the first error, or an empty string.
std::string check_watch(const Watch& watch, const Ledger& ledger);

}  // namespace quorate::storesim
