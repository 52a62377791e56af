#include "server/api/client_errors.h"

#include <fmt/format.h>

namespace quorate::server {
namespace {

using rpc::Code;

// Returns the error that clients receive. The switch does not compile if a refusal has no error.
// Errors that etcd does not have are sent without the prefix `etcdserver:`.
Fault fault_of(kv::StoreRefusal refusal) {  // lint: dispatch table
  using kv::StoreRefusal;
  switch (refusal) {
    case StoreRefusal::kNone:
      return {Code::kOk, ""};
    case StoreRefusal::kEmptyKey:
      return {Code::kInvalidArgument, "etcdserver: key is not provided"};
    case StoreRefusal::kKeyNotFound:
      return {Code::kInvalidArgument, "etcdserver: key not found"};
    case StoreRefusal::kValueProvided:
      return {Code::kInvalidArgument, "etcdserver: value is provided"};
    case StoreRefusal::kLeaseProvided:
      return {Code::kInvalidArgument, "etcdserver: lease is provided"};
    case StoreRefusal::kDuplicateKey:
      return {Code::kInvalidArgument, "etcdserver: duplicate key given in txn request"};
    case StoreRefusal::kTooManyOperations:
      return {Code::kInvalidArgument, "etcdserver: too many operations in txn request"};
    case StoreRefusal::kTooCostly:
      return {Code::kInvalidArgument,
              "the transaction is too costly: its comparisons, puts with ignore_value and "
              "overlapping deletions may examine 1000000 keys, 10000 values and 32 MiB; use "
              "smaller ranges, or split it"};
    case StoreRefusal::kCompacted:
      return {Code::kOutOfRange, "etcdserver: mvcc: required revision has been compacted"};
    case StoreRefusal::kFutureRevision:
      return {Code::kOutOfRange, "etcdserver: mvcc: required revision is a future revision"};
    case StoreRefusal::kNoSpace:
    case StoreRefusal::kNoSpaceAlarm:
      return {Code::kResourceExhausted, "etcdserver: mvcc: database space exceeded"};
    case StoreRefusal::kIndexFull:
      return {Code::kResourceExhausted,
              "etcdserver: mvcc: database space exceeded: the key index has filled the members' "
              "memory; compact the history, or give them more memory"};
    case StoreRefusal::kCorrupt:
      return {Code::kDataLoss, "etcdserver: corrupt cluster"};
    case StoreRefusal::kLeaseNotFound:
      return {Code::kNotFound, "etcdserver: requested lease not found"};
    case StoreRefusal::kLeaseExists:
      return {Code::kFailedPrecondition, "etcdserver: lease already exists"};
    case StoreRefusal::kLeaseTtlTooLarge:
      return {Code::kOutOfRange, "etcdserver: too large lease TTL"};
    case StoreRefusal::kRootUserNotExist:
      return {Code::kFailedPrecondition, "etcdserver: root user does not exist"};
    case StoreRefusal::kRootRoleNotExist:
      return {Code::kFailedPrecondition, "etcdserver: root user does not have root role"};
    case StoreRefusal::kUserEmpty:
      return {Code::kInvalidArgument, "etcdserver: user name is empty"};
    case StoreRefusal::kUserExists:
      return {Code::kFailedPrecondition, "etcdserver: user name already exists"};
    case StoreRefusal::kUserNotFound:
      return {Code::kFailedPrecondition, "etcdserver: user name not found"};
    case StoreRefusal::kRoleEmpty:
      return {Code::kInvalidArgument, "etcdserver: role name is empty"};
    case StoreRefusal::kRoleExists:
      return {Code::kFailedPrecondition, "etcdserver: role name already exists"};
    case StoreRefusal::kRoleNotFound:
      return {Code::kFailedPrecondition, "etcdserver: role name not found"};
    case StoreRefusal::kRoleNotGranted:
      return {Code::kFailedPrecondition, "etcdserver: role is not granted to the user"};
    case StoreRefusal::kPermissionNotGranted:
      return {Code::kFailedPrecondition, "etcdserver: permission is not granted to the role"};
    case StoreRefusal::kPermissionNotGiven:
      return {Code::kInvalidArgument, "etcdserver: permission not given"};
    case StoreRefusal::kPermissionDenied:
      return {Code::kPermissionDenied, "etcdserver: permission denied"};
    case StoreRefusal::kAuthFailed:
      return {Code::kInvalidArgument,
              "etcdserver: authentication failed, invalid user ID or password"};
    case StoreRefusal::kAuthNotEnabled:
      return {Code::kFailedPrecondition, "etcdserver: authentication is not enabled"};
    case StoreRefusal::kAuthOldRevision:
      return {Code::kInvalidArgument, "etcdserver: revision of auth store is old"};
    case StoreRefusal::kInvalidAuthManagement:
      return {Code::kInvalidArgument, "etcdserver: invalid auth management"};
    case StoreRefusal::kNoPasswordUser:
      return {Code::kUnknown,
              "auth: authentication failed, password was given for no password user"};
    case StoreRefusal::kMalformed:
      return {Code::kInvalidArgument, "the logged command cannot be read"};
    case StoreRefusal::kClusterVersionOld:
      return {Code::kInvalidArgument, "the cluster's version may not become older"};
  }
  return {Code::kUnknown, "rejected for a reason that this member does not know; upgrade it"};
}

Fault fault_of(Refusal refusal) {
  switch (refusal) {
    case Refusal::kNotLeader:
    case Refusal::kTransferring:
    case Refusal::kNotReady:
    case Refusal::kChangePending:
      return fault::kNoLeader;
    case Refusal::kSuperseded:
      return fault::kLeaderChanged;
    case Refusal::kCancelled:
    case Refusal::kTimedOut:  // no quorum has confirmed the read
      return fault::kTimedOut;
    case Refusal::kBusy:
      return fault::kTooManyRequests;
    case Refusal::kShutDown:
      return fault::kStopped;
    case Refusal::kInternalError:
    case Refusal::kIo:
      return fault::kStoreFailed;
    case Refusal::kInvalid:
    case Refusal::kRejected:
    case Refusal::kForbidden:
    case Refusal::kConflict:
    case Refusal::kNeedsUpgrade:
      return fault::kBadRequest;
  }
  return fault::kBadRequest;
}

}  // namespace

rpc::Status status_of(kv::StoreRefusal refusal) { return status_of(fault_of(refusal)); }

rpc::Status status_of(const Outcome& outcome) {
  switch (outcome.status) {
    case OutcomeStatus::kDone:
      return {};
    case OutcomeStatus::kRefused:
      return status_of(fault_of(outcome.refusal.value()));
    case OutcomeStatus::kUnknown:
      return status_of(fault::kTimedOut);
  }
  return status_of(fault::kTimedOut);
}

std::string reason_of(const rpc::Status& status) {
  return fmt::format("rpc error: code = {} desc = {}", rpc::name_of(status.code), status.message);
}

}  // namespace quorate::server
