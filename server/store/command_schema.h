// Defines the order in which the fields of commands and settings are encoded. Encoder and Decoder
// use the same definitions (wire/encoder.h).
//
// The order of existing fields and the numbers of enums must never change. Every change to this
// file needs a new command version (command_codec.h), including a new request type: an older member
// would skip it as malformed, and diverge.
#pragma once

#include <array>
#include <span>
#include <variant>

#include "server/store/command.h"
#include "server/store/command_codec.h"
#include "wire/encoder.h"

namespace quorate::kv {

// The number of alternatives in each command version, starting with version 1. Never change an
// entry of a released version.
struct RequestCounts {
  std::size_t requests;
  std::size_t txn_operations;
};
inline constexpr std::array kRequestCounts{RequestCounts{24, 4}};
static_assert(kRequestCounts.size() == kCommandVersion &&
                  kRequestCounts.back().requests == std::variant_size_v<Request> &&
                  kRequestCounts.back().txn_operations ==
                      std::variant_size_v<decltype(RequestOp::request)>,
              "a new request type needs a new kCommandVersion; see docs/internals/releasing.md");

// Returns the version that introduced a request type, given its index in Request. With a higher
// version, all members would refuse the command until the cluster version rises, including the
// command that raises it.
constexpr std::uint8_t version_needed_by(std::size_t type,
                                         std::span<const RequestCounts> counts = kRequestCounts) {
  std::uint8_t version = 1;
  while (version < counts.size() && type >= counts[version - 1U].requests) {
    ++version;
  }
  return version;
}

constexpr std::uint8_t last_of(SortOrder) { return 2; }
constexpr std::uint8_t last_of(SortTarget) { return 4; }
constexpr std::uint8_t last_of(CompareResult) { return 3; }
constexpr std::uint8_t last_of(CompareTarget) { return 4; }
constexpr std::uint8_t last_of(AlarmKind) { return 2; }
constexpr std::uint8_t last_of(PermissionKind) { return 2; }

// ---- Requests on keys

void layout(auto& io, Is<PutRequest> auto& v) {
  io("key", v.key);
  io("value", v.value);
  io("lease", v.lease);
  io("prev_kv", v.prev_kv);
  io("ignore_value", v.ignore_value);
  io("ignore_lease", v.ignore_lease);
}
void layout(auto& io, Is<DeleteRangeRequest> auto& v) {
  io("key", v.key);
  io("range_end", v.range_end);
  io("prev_kv", v.prev_kv);
}
void layout(auto& io, Is<RangeRequest> auto& v) {
  io("key", v.key);
  io("range_end", v.range_end);
  io("limit", v.limit);
  io("revision", v.revision);
  io("sort_order", v.sort_order);
  io("sort_target", v.sort_target);
  io("keys_only", v.keys_only);
  io("count_only", v.count_only);
  io("min_mod_revision", v.min_mod_revision);
  io("max_mod_revision", v.max_mod_revision);
  io("min_create_revision", v.min_create_revision);
  io("max_create_revision", v.max_create_revision);
}
void layout(auto& io, Is<Compare> auto& v) {
  io("key", v.key);
  io("range_end", v.range_end);
  io("result", v.result);
  io("target", v.target);
  io("number", v.number);
  io("value", v.value);
}
void layout(auto& io, Is<TxnRequest> auto& v) {
  io("compare", v.compare);
  io("success", v.success);
  io("failure", v.failure);
}
void layout(auto& io, Is<RequestOp> auto& v) { io("request", v.request); }
void layout(auto& io, Is<CompactRequest> auto& v) { io("revision", v.revision); }

// ---- Leases and alarms

void layout(auto& io, Is<LeaseGrantRequest> auto& v) {
  io("id", v.id);
  io("ttl", v.ttl);
}
void layout(auto& io, Is<LeaseRevokeRequest> auto& v) { io("id", v.id); }
void layout(auto& io, Is<LeaseRemaining> auto& v) {
  io("id", v.id);
  io("ttl", v.ttl);
}
void layout(auto& io, Is<LeaseCheckpointRequest> auto& v) { io("leases", v.leases); }
void layout(auto& io, Is<Alarm> auto& v) {
  io("member", v.member);
  io("kind", v.kind);
}
void layout(auto& io, Is<AlarmRequest> auto& v) {
  io("activate", v.activate);
  io("alarm", v.alarm);
}

// ---- Users, roles and permissions

void layout(auto& /*io*/, Is<AuthEnableRequest> auto& /*v*/) {}
void layout(auto& /*io*/, Is<AuthDisableRequest> auto& /*v*/) {}
void layout(auto& io, Is<AuthenticateRequest> auto& v) {
  io("user", v.user);
  io("token", v.token);
}
void layout(auto& io, Is<UserAddRequest> auto& v) {
  io("name", v.name);
  io("password_hash", v.password_hash);
  io("no_password", v.no_password);
}
void layout(auto& io, Is<UserDeleteRequest> auto& v) { io("name", v.name); }
void layout(auto& io, Is<UserChangePasswordRequest> auto& v) {
  io("name", v.name);
  io("password_hash", v.password_hash);
}
void layout(auto& io, Is<UserGrantRoleRequest> auto& v) {
  io("user", v.user);
  io("role", v.role);
}
void layout(auto& io, Is<UserRevokeRoleRequest> auto& v) {
  io("user", v.user);
  io("role", v.role);
}
void layout(auto& io, Is<RoleAddRequest> auto& v) { io("name", v.name); }
void layout(auto& io, Is<RoleDeleteRequest> auto& v) { io("name", v.name); }
void layout(auto& io, Is<RoleGrantPermissionRequest> auto& v) {
  io("role", v.role);
  io("given", v.given);
  io("kind", v.kind);
  io("key", v.key);
  io("range_end", v.range_end);
}
void layout(auto& io, Is<RoleRevokePermissionRequest> auto& v) {
  io("role", v.role);
  io("key", v.key);
  io("range_end", v.range_end);
}

// ---- Settings, and the command itself

void layout(auto& io, Is<ClusterVersionRequest> auto& v) {
  io("major", v.major);
  io("minor", v.minor);
  io("commands", v.commands);
}
void layout(auto& io, Is<QuotaRequest> auto& v) { io("bytes", v.bytes); }
void layout(auto& io, Is<IndexQuotaRequest> auto& v) {
  io("growth", v.growth);
  io("share", v.share);
}
void layout(auto& io, Is<FactRequest> auto& v) {
  io("name", v.name);
  io("value", v.value);
}
void layout(auto& io, Is<Caller> auto& v) {
  io("server", v.server);
  io("user", v.user);
  io("auth_revision", v.auth_revision);
}
void layout(auto& io, Is<StoreCommand> auto& v) {
  io("caller", v.caller);
  io("request", v.request);
}

}  // namespace quorate::kv
