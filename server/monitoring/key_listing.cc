// The methods with which the console lists keys and their changes. They read only the index of
// keys, and do a limited amount of work in each call. KV.Range cannot replace them: it counts all
// keys of its range, and it returns the size of a value only together with the value.
#include "server/monitoring/console.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <string_view>

#include "base/text.h"

namespace quorate::server {
namespace {

using quoratepb::KeyHistoryRequest;
using quoratepb::KeyHistoryResponse;
using quoratepb::ListKeysRequest;
using quoratepb::ListKeysResponse;

// Returns whether the key passes all filters of the request. Requires: `leases` is sorted.
bool passes_filters(const kv::IndexedKey& key, const ListKeysRequest& request) {
  const std::string_view name = key.key();
  const std::string& part = request.contains();
  if (!request.leases().empty() && !std::ranges::binary_search(request.leases(), key.lease())) {
    return false;
  }
  if (request.queued() &&
      (key.lease() == 0 ||
       !name.ends_with("/" + hex_of_number(static_cast<std::uint64_t>(key.lease()))))) {
    return false;
  }
  // memmem() needs linear time for every input, unlike string_view::find().
  return ::memmem(name.data(), name.size(), part.data(), part.size()) != nullptr;
}

// Adds the key to the response, or to the sums of its prefix.
void add_listed_key(ListKeysResponse& response, const kv::IndexedKey& key,
                    const ListKeysRequest& request) {
  const std::size_t slash =
      request.has_group_after() ? key.key().find('/', request.group_after()) : std::string::npos;
  const bool is_prefix = slash != std::string::npos;
  const std::string_view name = is_prefix ? key.key().substr(0, slash + 1) : key.key();
  auto& entries = *response.mutable_entries();
  if (entries.empty() || entries.rbegin()->key() != name) {
    entries.Add()->set_key(std::string{name});
  }
  quoratepb::ListedKey& entry = *entries.rbegin();
  entry.set_is_prefix(is_prefix);
  entry.set_keys(entry.keys() + 1);
  entry.set_size(entry.size() + key.newest().record_size);
  if (!is_prefix) {
    entry.set_create_revision(key.newest().create_revision);
    entry.set_mod_revision(key.newest().main);
    entry.set_lease(key.lease());
  }
}

void fill_listing(ListKeysResponse& response, const kv::Keyspace& keys, const ListingLimits& limits,
                  const ListKeysRequest& request) {
  std::size_t examined_keys = 0;
  std::size_t examined_bytes = 0;
  keys.index().scan({request.key(), request.range_end()}, [&](const kv::IndexedKey& key) {
    if (examined_keys == limits.examined_keys || examined_bytes >= limits.examined_bytes ||
        response.entries_size() == limits.entries) {
      response.set_next(std::string{key.key()});
      return false;
    }
    ++examined_keys;
    examined_bytes += key.key().size();
    if (key.is_live() && passes_filters(key, request)) {
      add_listed_key(response, key, request);
    }
    return true;
  });
}

// Lists only changes that clients can read. So the result does not depend on how many compacted
// changes this member has already removed.
void fill_key_history(KeyHistoryResponse& response, const kv::Keyspace& keys,
                      const ListingLimits& limits, const KeyHistoryRequest& request) {
  response.set_compacted(std::max<std::int64_t>(keys.compacted(), 0));
  const kv::IndexedKey* key = keys.index().find(request.key());
  std::int64_t until = request.before() > 0 ? request.before() - 1 : keys.revision();
  while (key != nullptr && until >= keys.compacted()) {
    const kv::ChangeInfo* change = key->newest_until(until);
    if (change == nullptr || (change->is_tombstone() && change->main <= keys.compacted())) {
      return;
    }
    if (response.changes_size() == limits.entries) {
      response.set_more(true);
      return;
    }
    quoratepb::KeyChange& listed = *response.add_changes();
    listed.set_revision(change->main);
    listed.set_version(change->version);
    until = change->main - 1;
  }
}

// Answers with the response that `fill` creates, if the client may read the key or the range.
template <class Response, class Request>
void respond_to_reader(ServiceContext& context, rpc::Call& call, const Request& request,
                       const std::string& range_end, const rpc::TypedReply<Response>& answer,
                       void (*fill)(Response&, const kv::Keyspace&, const ListingLimits&,
                                    const Request&)) {
  const auto identity = identify(context, call, answer);
  if (!identity) {
    return;
  }
  read_store_to_respond(context, Freshness::kLocal, identity, answer.untyped(),
                        [&context, request, range_end, fill](
                            kv::Store& store, const ClientIdentity& now) -> PlanOrError {
                          const auto refusal = store.auth().check_access(
                              now.caller(), {request.key(), range_end}, kv::PermissionKind::kRead);
                          if (refusal != kv::StoreRefusal::kNone) {
                            return status_of(refusal);
                          }
                          Response response;
                          fill(response, store.keys(), context.settings.listings, request);
                          return plan_of(std::move(response));
                        });
}

void list_keys(ServiceContext& context, rpc::Call& call, const ListKeysRequest& message,
               const rpc::TypedReply<ListKeysResponse>& answer) {
  ListKeysRequest request = message;
  std::ranges::sort(*request.mutable_leases());
  respond_to_reader(context, call, request, request.range_end(), answer, fill_listing);
}

void key_history(ServiceContext& context, rpc::Call& call, const KeyHistoryRequest& message,
                 const rpc::TypedReply<KeyHistoryResponse>& answer) {
  respond_to_reader(context, call, message, {}, answer, fill_key_history);
}

}  // namespace

void add_key_listing(rpc::Router& router, ServiceContext& context) {
  add_unary(router, context, "/quoratepb.Console/ListKeys", list_keys);
  add_unary(router, context, "/quoratepb.Console/KeyHistory", key_history);
}

}  // namespace quorate::server
