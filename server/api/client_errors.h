// All error codes and texts that a client can receive. Clients match on both, so they must not
// change. The errors of the store are in client_errors.cc, and those of the server are here.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "quorate/outcome.h"
#include "server/grpc/status.h"
#include "server/store/refusal.h"

namespace quorate::server {

// An error of the server itself, with the code and the text that clients receive.
struct Fault {
  rpc::Code code;
  std::string_view text;
  friend bool operator==(const Fault&, const Fault&) = default;
};

namespace fault {

using rpc::Code;

// Requests
inline constexpr Fault kRequestTooLarge{Code::kInvalidArgument, "etcdserver: request is too large"};
inline constexpr Fault kTooManyRequests{Code::kResourceExhausted, "etcdserver: too many requests"};
// After kTimedOut, the request may have taken effect, or may still do so.
inline constexpr Fault kTimedOut{Code::kUnavailable, "etcdserver: request timed out"};
inline constexpr Fault kLeaderChanged{Code::kUnavailable, "etcdserver: leader changed"};
inline constexpr Fault kNoLeader{Code::kUnavailable, "etcdserver: no leader"};
inline constexpr Fault kNotLeader{Code::kFailedPrecondition, "etcdserver: not leader"};
inline constexpr Fault kStopped{Code::kUnavailable, "etcdserver: server stopped"};
// The disk or the store of this member has failed. Other members may still serve.
inline constexpr Fault kStoreFailed{Code::kUnavailable,
                                    "this member's store has failed; its log says why"};
// This member cannot apply commands, so it has refused the request. Other members may accept it.
inline constexpr Fault kDiskFull{Code::kUnavailable, "the disk of this member is full"};
// The request is invalid in the current state of the group.
inline constexpr Fault kBadRequest{Code::kInternal, "this member cannot serve the request"};
inline constexpr Fault kStreamSorts{Code::kUnimplemented,
                                    "RangeStream does not support custom sort orders"};
inline constexpr Fault kStreamFilters{Code::kUnimplemented,
                                      "RangeStream does not support revision filters"};

// Leadership
inline constexpr Fault kBadTransferee{Code::kFailedPrecondition,
                                      "etcdserver: bad leader transferee"};
inline constexpr Fault kTransferTimedOut{
    Code::kUnavailable, "etcdserver: request timed out, leader transfer took too long"};

// Members
inline constexpr Fault kMemberNotFound{Code::kNotFound, "etcdserver: member not found"};
inline constexpr Fault kMemberExists{Code::kFailedPrecondition,
                                     "etcdserver: member ID already exist"};
inline constexpr Fault kPeerUrlExists{Code::kFailedPrecondition,
                                      "etcdserver: Peer URLs already exists"};
inline constexpr Fault kBadMemberUrls{Code::kInvalidArgument,
                                      "etcdserver: given member URLs are invalid"};
inline constexpr Fault kNotEnoughStarted{
    Code::kFailedPrecondition,
    "etcdserver: re-configuration failed due to not enough started members"};
inline constexpr Fault kUnhealthy{Code::kUnavailable, "etcdserver: unhealthy cluster"};
inline constexpr Fault kNotALearner{Code::kFailedPrecondition,
                                    "etcdserver: can only promote a learner member"};
inline constexpr Fault kLearnerNotReady{
    Code::kFailedPrecondition,
    "etcdserver: can only promote a learner member which is in sync with leader"};
inline constexpr Fault kTooManyLearners{Code::kFailedPrecondition,
                                        "etcdserver: too many learner members in cluster"};
inline constexpr Fault kNotForLearners{Code::kUnavailable,
                                       "etcdserver: rpc not supported for learner"};

// Downgrades
inline constexpr Fault kClusterVersionUnknown{
    Code::kUnavailable, "etcdserver: cluster version not found during downgrade"};
inline constexpr Fault kDowngradeFormat{Code::kInvalidArgument,
                                        "etcdserver: wrong downgrade target version format"};
inline constexpr Fault kDowngradeTarget{Code::kInvalidArgument,
                                        "etcdserver: invalid downgrade target version"};
inline constexpr Fault kDowngradeInProgress{Code::kFailedPrecondition,
                                            "etcdserver: cluster has a downgrade job in progress"};
inline constexpr Fault kNoDowngrade{Code::kFailedPrecondition,
                                    "etcdserver: no inflight downgrade job"};
inline constexpr Fault kUnknownMethod{Code::kUnknown, "etcdserver: unknown method"};

// Users
inline constexpr Fault kInvalidToken{Code::kUnauthenticated, "etcdserver: invalid auth token"};
inline constexpr Fault kCannotSign{Code::kUnknown,
                                   "auth: token signing attempted with verify-only key"};

// Watches, elections and locks
inline constexpr Fault kWatchIdTaken{Code::kFailedPrecondition,
                                     "mvcc: duplicate watch ID provided on the WatchStream"};
inline constexpr Fault kTooManyWatches{
    Code::kResourceExhausted, "etcdserver: too many watches; close some, or ask another member"};
inline constexpr Fault kWatchCancelled{Code::kCancelled, "etcdserver: watch canceled"};
inline constexpr Fault kWatchRangeEmpty{Code::kInvalidArgument, "mvcc: watcher range is empty"};
inline constexpr Fault kElectionWithoutLeader{Code::kUnknown, "election: no leader"};
inline constexpr Fault kSessionExpired{Code::kUnknown, "election: session expired"};
inline constexpr Fault kNotElected{Code::kUnknown, "election: not leader"};
inline constexpr Fault kLeaderKeyMissing{Code::kUnknown, "\"leader\" field must be provided"};
inline constexpr Fault kLockExpired{Code::kUnknown, "mutex: session is expired"};

// Health
inline constexpr Fault kUnknownService{Code::kNotFound, "unknown service"};

}  // namespace fault

rpc::Status status_of(kv::StoreRefusal refusal);
// Returns the error for a request that the runtime has not carried out, or ok if it is done.
rpc::Status status_of(const Outcome& outcome);
inline rpc::Status status_of(const Fault& fault) { return {fault.code, std::string{fault.text}}; }

// Formats a status as client libraries print it: `rpc error: code = PermissionDenied desc =
// etcdserver: permission denied`. Watches send this text as their `cancel_reason`.
std::string reason_of(const rpc::Status& status);

}  // namespace quorate::server
