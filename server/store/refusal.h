// StoreRefusal: the reason why the store refused a request.
//
// A refusal is a normal response, and it is the same on every member. A failure of the disk is an
// Error instead. server/api/client_errors.cc maps each refusal to the status code and the text that
// etcd's clients expect.
#pragma once

#include <cstdint>

namespace quorate::kv {

enum class StoreRefusal : std::uint8_t {
  kNone = 0,

  // Requests on keys
  kEmptyKey = 1,           // the request has no key
  kKeyNotFound = 2,        // ignore_value or ignore_lease, but the key does not exist
  kValueProvided = 3,      // ignore_value, but the request has a value
  kLeaseProvided = 4,      // ignore_lease, but the request has a lease
  kDuplicateKey = 5,       // a transaction puts a key twice, or puts and deletes it
  kTooManyOperations = 6,  // the transaction has too many operations
  kCompacted = 7,          // the revision is compacted
  kFutureRevision = 8,     // the revision does not exist yet
  kNoSpace = 9,            // the request would exceed the quota
  kCorrupt = 10,           // the CORRUPT alarm is active
  kNoSpaceAlarm = 11,      // the NOSPACE alarm is active
  kTooCostly = 12,         // a writing transaction exceeds kTxnWorkLimit
  kIndexFull = 13,         // the index has reached its quota

  // Leases
  kLeaseNotFound = 20,
  kLeaseExists = 21,
  kLeaseTtlTooLarge = 22,

  // Users, roles and permissions
  kRootUserNotExist = 30,
  kRootRoleNotExist = 31,  // the user root does not have the role root
  kUserEmpty = 32,         // no user name, or the client is not authenticated
  kUserExists = 33,
  kUserNotFound = 34,
  kRoleEmpty = 35,
  kRoleExists = 36,
  kRoleNotFound = 37,
  kRoleNotGranted = 38,
  kPermissionNotGranted = 39,
  kPermissionNotGiven = 40,
  kPermissionDenied = 41,
  kAuthFailed = 42,
  kAuthNotEnabled = 43,
  kAuthOldRevision = 44,
  kInvalidAuthManagement = 45,  // the request would lock out root, or names an empty range
  kNoPasswordUser = 46,         // the user has no password to log in with

  // The command itself
  kMalformed = 60,          // the command is invalid, or its version is too new
  kClusterVersionOld = 61,  // the cluster version cannot decrease
};

}  // namespace quorate::kv
