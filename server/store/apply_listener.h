// ApplyListener: an interface that receives the changes of each applied batch of commands, once and
// in order. The server uses it for open watches, the expiry of leases, and login tokens.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/key_value.h"

namespace quorate::kv {

// A lease was granted, its remaining TTL was stored, or it was revoked.
struct LeaseNotice {
  enum class NoticeKind : std::uint8_t { kGranted, kCheckpointed, kRevoked };
  NoticeKind kind = NoticeKind::kGranted;
  std::int64_t id = 0;
  std::int64_t ttl = 0;  // granted or remaining TTL in seconds; 0: the full TTL remains
};

// A user has logged in and received this token. If the token is empty, the user was deleted or has
// a new password, and all earlier tokens of the user are invalid.
struct TokenNotice {
  std::string user;
  std::string token;
  std::int64_t auth_revision = 0;
};

// The smallest and the largest of some keys.
struct KeyBounds {
  Bytes first;
  Bytes last;

  void include(const Bytes& key) {
    if (key.text() < first.text()) {
      first = key;
    } else if (key.text() > last.text()) {
      last = key;
    }
  }
};

struct AppliedBatch {
  std::int64_t revision = 0;   // of the store after the batch
  std::int64_t compacted = 0;  // watches can no longer start before this revision
  std::int64_t auth_revision = 0;
  bool auth_enabled = false;
  bool auth_changed = false;  // auth was enabled or disabled, or its rules have changed
  bool replaced = false;      // a snapshot replaced the state: forget all earlier notifications
  std::vector<ChangeEvent> events;  // the changes of the batch, which never ends within a revision
  // Set if `events` lacks some deletions between these keys, because they would need too much
  // memory. The history contains them.
  std::optional<KeyBounds> omitted_deletions;
  std::vector<LeaseNotice> leases;
  std::vector<TokenNotice> tokens;
};

class Store;

class ApplyListener {
 public:
  ApplyListener() = default;
  ApplyListener(const ApplyListener&) = delete;
  ApplyListener& operator=(const ApplyListener&) = delete;
  virtual ~ApplyListener() = default;

  // Reports that the store is open and contains its initial state. `store` is valid until the next
  // call of opened(), or until the applier stops.
  virtual void opened(Store& /*store*/) {}
  // Reports a batch after the store has written it. Runs on the applier, so the listener may read
  // the store. The listener may move values out of `applied`.
  virtual void applied(AppliedBatch& applied) = 0;

  // ---- To measure the time of each batch. The applier calls these before applied().

  // Called before the store executes each command. `command` is valid until the next call. After
  // the last command of a batch, this function is called with an empty text, and then the store
  // writes the changes.
  virtual void begins(std::string_view /*command*/) {}
};

}  // namespace quorate::kv
