#include "server/store/leases.h"

#include "base/assert.h"
#include "server/store/record_format.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::kv {
namespace {

std::string lease_key(std::int64_t id) {
  std::string key(1, kLeaseSpace);
  wire::append(key, id);
  return key;
}

}  // namespace

Result<void> Leases::load(const EngineReader& engine) {
  clear();
  std::optional<Error> failure;
  auto scanned = engine.scan(std::string(1, kLeaseSpace), std::string(1, kLeaseSpace + 1),
                             [&](std::string_view key, std::string_view value) {
                               wire::Decoder name{key.substr(1), "lease"};
                               wire::Decoder in{value, "lease"};
                               std::int64_t id = 0;
                               LeaseTerms terms;
                               name("id", id);
                               in("granted_ttl", terms.granted_ttl);
                               in("remaining_ttl", terms.remaining_ttl);
                               in.expect_end();
                               if (name.failed() || in.failed()) {
                                 failure = (name.failed() ? name : in).error();
                                 return false;
                               }
                               leases_[id].terms = terms;
                               return true;
                             });
  if (!scanned) {
    return scanned;
  }
  if (failure) {
    return corrupt(failure->message);
  }
  return {};
}

StoreRefusal Leases::grant(const LeaseGrantRequest& request) {
  if (request.ttl > kMaxTtl) {
    return StoreRefusal::kLeaseTtlTooLarge;
  }
  if (leases_.contains(request.id)) {
    return StoreRefusal::kLeaseExists;
  }
  add(request.id, {.granted_ttl = request.ttl});
  return StoreRefusal::kNone;
}

void Leases::add(std::int64_t id, const LeaseTerms& terms) {
  leases_[id].terms = terms;
  store(id, terms);
}

void Leases::remove(std::int64_t id) {
  const auto at = leases_.find(id);
  QUORATE_ASSERT(at != leases_.end());
  QUORATE_ASSERT(at->second.keys.empty());
  leases_.erase(at);
  pending_.remove(lease_key(id));
}

bool Leases::checkpoint(const LeaseRemaining& remaining) {
  const auto at = leases_.find(remaining.id);
  if (at == leases_.end()) {
    return false;
  }
  at->second.terms.remaining_ttl = remaining.ttl;
  store(remaining.id, at->second.terms);
  return true;
}

const LeaseTerms* Leases::find(std::int64_t id) const {
  const auto at = leases_.find(id);
  return at != leases_.end() ? &at->second.terms : nullptr;
}

std::vector<std::int64_t> Leases::all() const {
  std::vector<std::int64_t> ids;
  ids.reserve(leases_.size());
  for (const auto& [id, lease] : leases_) {
    ids.push_back(id);
  }
  return ids;
}

const IndexedKey* Leases::first_key(std::int64_t id) const {
  const auto at = leases_.find(id);
  return at != leases_.end() && !at->second.keys.empty() ? *at->second.keys.begin() : nullptr;
}

void Leases::for_each_key(std::int64_t id, absl::FunctionRef<void(std::string_view)> visit) const {
  if (const auto at = leases_.find(id); at != leases_.end()) {
    for (const IndexedKey* key : at->second.keys) {
      visit(key->key());
    }
  }
}

LeaseSize Leases::size_of(std::int64_t id) const {
  const auto at = leases_.find(id);
  return at != leases_.end() ? LeaseSize{at->second.keys.size(), at->second.key_bytes}
                             : LeaseSize{};
}

StoreRefusal Leases::check_keys(std::int64_t id,
                                absl::FunctionRef<StoreRefusal(KeyRange)> check) const {
  const auto at = leases_.find(id);
  if (at == leases_.end() || at->second.keys.empty()) {
    return StoreRefusal::kNone;
  }
  const auto& keys = at->second.keys;
  const std::string end = std::string{(*keys.rbegin())->key()} + '\0';
  if (check({(*keys.begin())->key(), end}) == StoreRefusal::kNone) {
    return StoreRefusal::kNone;
  }
  for (const IndexedKey* key : keys) {
    if (const StoreRefusal refusal = check({key->key(), {}}); refusal != StoreRefusal::kNone) {
      return refusal;
    }
  }
  return StoreRefusal::kNone;
}

void Leases::attach(IndexedKey& key, std::int64_t id) {
  if (key.lease() == id) {
    return;
  }
  if (const auto old = leases_.find(key.lease()); old != leases_.end()) {
    old->second.keys.erase(&key);
    old->second.key_bytes -= key.key().size();
  }
  const auto lease = leases_.find(id);
  if (lease != leases_.end()) {
    lease->second.keys.insert(&key);
    lease->second.key_bytes += key.key().size();
  }
  key.attach(lease != leases_.end() ? id : 0);
}

void Leases::store(std::int64_t id, const LeaseTerms& terms) {
  std::string value;
  wire::append(value, terms.granted_ttl, terms.remaining_ttl);
  pending_.put(lease_key(id), value);
}

}  // namespace quorate::kv
