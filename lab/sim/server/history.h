// The history of a run: the requests and results of the clients, and the changes that the members
// have reported. The checkers use only this information.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"

namespace quorate::storesim {

// A key with its value and its metadata, as the store returns it.
struct Pair {
  std::string key;
  std::string value;
  std::int64_t created = 0;
  std::int64_t modified = 0;
  std::int64_t version = 0;
  std::int64_t lease = 0;
  friend bool operator==(const Pair&, const Pair&) = default;
};
std::string describe(const Pair& pair);

// A change of one key. A deletion has only the key and `modified`.
struct Change {
  bool deletes = false;
  Pair pair;
  friend bool operator==(const Change&, const Change&) = default;
};
using Changes = std::vector<Change>;
std::string describe(const Changes& changes);

// Returns whether a range contains the key `name`. As in etcd's requests, an empty `end` selects
// the single key `key`, and an `end` of one zero byte selects all keys from `key` on.
bool is_within(const std::string& name, const std::string& key, const std::string& end);

// ---- Requests for keys

struct Step {
  enum class Kind : std::uint8_t { kGet, kPut, kDelete };
  Kind kind = Kind::kGet;
  std::string key;
  std::string end;            // the end of the range of a get or a delete
  std::string value;          // the value of a put
  std::int64_t lease = 0;     // the lease of a put
  std::int64_t revision = 0;  // the revision that a get reads; 0: the newest one
  bool serializable = false;  // the member answers a get from its own state

  // ---- Further options of a get, with the meaning that they have in etcd's RangeRequest
  enum class SortBy : std::uint8_t { kKey, kVersion, kCreated, kModified, kValue };
  std::int64_t limit = 0;
  SortBy sort_by = SortBy::kKey;
  bool descending = false;
  bool keys_only = false;
  bool count_only = false;
  std::int64_t min_modified = 0;
  bool streamed = false;  // the client calls RangeStream
};

struct Condition {
  enum class Of : std::uint8_t { kVersion, kCreated, kModified, kValue };
  enum class Is : std::uint8_t { kEqual, kGreater, kLess, kNotEqual };
  std::string key;
  Of of = Of::kVersion;
  Is is = Is::kEqual;
  std::int64_t number = 0;
  std::string value;
  std::string end = {};  // if it is set, the condition must be true for all keys of the range
};

// A transaction, or a single step if `alone` is set. `then` then contains only this step.
struct OperationRequest {
  bool alone = true;
  std::vector<Condition> conditions;
  std::vector<Step> then;
  std::vector<Step> otherwise;
  bool is_nested = false;  // the transaction is the only operation of another one
  bool is_read_slowly = false;
};

// The result of one step: the pairs that a get has found, or the previous pairs of a put or a
// delete.
struct StepResult {
  std::vector<Pair> pairs;
  std::int64_t count = 0;  // 0 for a put
  bool more = false;       // the limit of a get has cut off further pairs
  friend bool operator==(const StepResult&, const StepResult&) = default;
};

struct OperationResult {
  std::int64_t revision = 0;
  bool succeeded = true;
  std::vector<StepResult> found;
};

struct Operation {
  std::size_t client = 0;
  OperationRequest request;
  OperationResult result;  // empty until the operation has returned
  Instant call;
  Instant back = kNever;  // the time of the answer; kNever: the outcome is unknown
  // The result has only a revision. If the operation has changed keys, it did so at this revision
  // or an earlier one.
  bool terse = false;
};
std::string describe(const OperationRequest& request);
std::string describe(const OperationResult& result);
std::string describe(const Operation& operation);

// ---- Leases

struct LeaseEvent {
  enum class Kind : std::uint8_t { kGrant, kKeepAlive, kRevoke, kNotFound };
  // For kNotFound, the server has answered any request with "lease not found".
  Kind kind = Kind::kGrant;
  std::int64_t id = 0;
  std::int64_t ttl_seconds = 0;  // as returned by the server
  Instant call;
  Instant back = kNever;  // the time of the answer; kNever: the outcome is unknown
};

// ---- Permissions

// An event that concerns a user's permission to read and write one range of keys.
struct PermissionEvent {
  enum class Kind : std::uint8_t {
    kGiven,   // the operator has granted the permission
    kTaken,   // the operator has revoked the permission
    kUsed,    // a request of the user was permitted
    kShown,   // a watch of the user has received the change of `revision`
    kDenied,  // a request of the user was denied
  };
  Kind kind = Kind::kGiven;
  std::string user;
  Instant call;
  Instant back = kNever;  // the time of the answer; kNever: the outcome is unknown
  std::int64_t revision = 0;
};

// ---- Locks and elections

// A result of a lock or an election, with its revision. Each waiting client has a key, and the
// client with the oldest key has the lock.
struct LockEvent {
  enum class Kind : std::uint8_t {
    kFirst,       // the client's key is the oldest one, so the client has the lock or is elected
    kProclaimed,  // the elected client has a new value
    kGivenBack,   // the client's key was deleted
    kObserved,    // the observer has received the elected client
  };
  Kind kind = Kind::kFirst;
  Pair pair;  // the client's key; unknown fields are 0
  std::int64_t revision = 0;
};

// ---- Watches

struct WatchEvent {
  Change change;
  std::optional<Pair> before;
};

struct WatchAnswer {
  std::int64_t revision = 0;  // the revision in the header
  bool created = false;
  bool canceled = false;
  std::int64_t compacted = 0;
  std::vector<WatchEvent> events;
  bool turned_away = false;  // canceled, because the client has no valid token
  // The highest revision whose compaction any client had requested when this answer arrived.
  std::int64_t newest_compaction = 0;
};

// One watch of a client. A client that resumes after an interruption begins another Watch.
struct Watch {
  // Names the client, the watch and its first revision, for error messages.
  std::string name;
  std::string key;
  std::string end;
  std::int64_t start = 0;  // 0: from now on
  bool no_put = false;
  bool no_delete = false;
  bool with_before = false;
  // Whether the watch was open at the end of the run. Then it must have received all events.
  bool to_the_end = false;
  std::vector<WatchAnswer> answers;
  bool is_given_up = false;  // the client has requested to cancel the watch
};

// ---- Reports of the members

// Ledger: the changes of each revision. Every member reports each change when it applies it, and
// some changes again after a restart. All reports of a revision must be equal.
class Ledger {
 public:
  struct Revision {
    Changes changes;
    Instant seen;  // the time of the first report
    std::string by;
  };

  // The changes of one key, by their revisions.
  using KeyChanges = std::multimap<std::int64_t, Change>;

  // Records the changes of a revision. Returns an error if an earlier report differs, or else an
  // empty string.
  std::string note(std::int64_t revision, const Changes& changes, Instant now,
                   const std::string& by);
  // Records the hash of a member's store at a revision. Only hashes with the same compacted
  // revision are compared. Returns an error if they differ, or else an empty string.
  std::string note_hash(std::int64_t revision, std::int64_t compacted, std::uint64_t hash,
                        const std::string& by);
  void note_compaction(std::int64_t compacted) { compacted_ = std::max(compacted_, compacted); }

  [[nodiscard]] const std::map<std::int64_t, Revision>& revisions() const { return revisions_; }
  [[nodiscard]] const Revision* find(std::int64_t revision) const;
  [[nodiscard]] std::int64_t last() const;
  [[nodiscard]] const std::map<std::string, KeyChanges>& changes_by_key() const { return by_key_; }
  // Returns the last change of the key up to a revision, or null.
  [[nodiscard]] const Change* last_change(const std::string& key, std::int64_t revision) const;
  // Returns the pairs that exist at a revision, sorted by their keys.
  [[nodiscard]] std::vector<Pair> pairs_at(std::int64_t revision) const;
  [[nodiscard]] std::int64_t compacted() const { return compacted_; }
  // Returns how many hashes were compared with that of another member.
  [[nodiscard]] std::size_t compared() const { return compared_; }
  // Returns an error if no member has reported some revision, or else an empty string.
  [[nodiscard]] std::string gap() const;

 private:
  struct Hash {
    std::uint64_t hash = 0;
    std::string by;
  };
  std::map<std::int64_t, Revision> revisions_;
  std::map<std::string, KeyChanges> by_key_;
  std::map<std::pair<std::int64_t, std::int64_t>, Hash> hashes_;
  std::int64_t compacted_ = 0;
  std::size_t compared_ = 0;
};

}  // namespace quorate::storesim
