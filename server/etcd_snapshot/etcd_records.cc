#include "server/etcd_snapshot/etcd_records.h"

#include <algorithm>
#include <optional>

#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <google/protobuf/io/coded_stream.h>

#include "base/assert.h"
#include "server/proto/auth_model.pb.h"
#include "server/proto/storage.pb.h"

namespace quorate::server {
namespace {

// etcd stores the first of these when a compaction begins, and the second when it ends.
constexpr const char* kScheduledCompaction = "scheduledCompactRev";
constexpr const char* kFinishedCompaction = "finishedCompactRev";
constexpr const char* kAuthEnabled = "authEnabled";
constexpr const char* kAuthRevision = "authRevision";

constexpr std::size_t kNumberBytes = 8;
constexpr std::size_t kRevisionBytes = 2 * kNumberBytes + 1;
constexpr char kTombstoneSuffix = 't';

bool is_between(std::int64_t number, std::int64_t lowest, std::int64_t highest) {
  return number >= lowest && number <= highest;
}

std::string encode_revision(kv::Revision revision) {
  return to_big_endian(revision.main) + '_' + to_big_endian(revision.sub);
}

std::optional<kv::Revision> decode_revision(std::string_view bytes) {
  if (bytes.size() != kRevisionBytes || bytes[kNumberBytes] != '_') {
    return std::nullopt;
  }
  const std::int64_t main = from_big_endian(bytes.substr(0, kNumberBytes));
  const std::int64_t sub = from_big_endian(bytes.substr(kNumberBytes + 1));
  if (!is_between(main, 0, kHighestRevision) || !is_between(sub, 0, INT32_MAX)) {
    return std::nullopt;
  }
  return kv::Revision{main, static_cast<std::uint32_t>(sub)};
}

bool parse_stored(std::string_view bytes, google::protobuf::MessageLite& message) {
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

std::string invalid_pair(std::string_view bucket, std::string_view key) {
  return fmt::format("the record \"{}\" of the bucket `{}` is invalid",
                     absl::CHexEscape(std::string{key.substr(0, 64)}), bucket);
}

// Each of the next functions adds a pair of one bucket, and returns false if it is invalid.

bool decode_meta(std::string_view key, std::string_view value, kv::StoreMetadata& metadata) {
  if (key != kScheduledCompaction && key != kFinishedCompaction) {
    return true;
  }
  const auto revision = decode_revision(value);
  if (revision) {
    metadata.compacted = std::max(metadata.compacted, revision->main);
  }
  return revision.has_value();
}

bool decode_lease(std::string_view key, std::string_view value, kv::StoreMetadata& metadata) {
  leasepb::Lease lease;
  if (!parse_stored(value, lease) || lease.id() == 0 || key != to_big_endian(lease.id())) {
    return false;
  }
  metadata.leases[lease.id()] = {lease.granted_ttl(), lease.remaining_ttl()};
  return is_between(lease.granted_ttl(), 0, kv::kMaxTtl) &&
         is_between(lease.remaining_ttl(), 0, kv::kMaxTtl);
}

bool decode_auth(std::string_view key, std::string_view value, kv::StoreMetadata& metadata) {
  const std::int64_t number = from_big_endian(value);
  if (key == kAuthEnabled) {
    metadata.auth.enabled = number == 1;
    return value.size() == 1 && number <= 1;
  }
  if (key == kAuthRevision) {
    metadata.auth.revision = std::max<std::int64_t>(number, 1);
    return value.size() == kNumberBytes && is_between(number, 0, kHighestRevision);
  }
  return true;
}

bool decode_user(std::string_view key, std::string_view value, kv::StoreMetadata& metadata) {
  authpb::User message;
  if (!parse_stored(value, message) || message.name() != key) {
    return false;
  }
  kv::Auth::User& user = metadata.auth.users[message.name()];
  user.password_hash = message.password();
  user.no_password = message.options().no_password();
  user.roles.assign(message.roles().begin(), message.roles().end());
  std::ranges::sort(user.roles);
  return true;
}

bool decode_role(std::string_view key, std::string_view value, kv::StoreMetadata& metadata) {
  authpb::Role message;
  if (!parse_stored(value, message) || message.name() != key) {
    return false;
  }
  kv::Auth::RolePermissions& role = metadata.auth.roles[message.name()];
  for (const authpb::Permission& each : message.keypermission()) {
    // etcd accepts a permission of an unknown type from a client, and it permits nothing.
    if (authpb::Permission::Type_IsValid(each.permtype())) {
      role.push_back(
          {static_cast<kv::PermissionKind>(each.permtype()), each.key(), each.range_end()});
    }
  }
  std::ranges::stable_sort(role, {}, &kv::Permission::key);
  return true;
}

std::string encode_user(const std::string& name, const kv::Auth::User& user) {
  authpb::User message;
  message.set_name(name);
  message.set_password(user.password_hash);
  message.mutable_roles()->Assign(user.roles.begin(), user.roles.end());
  message.mutable_options()->set_no_password(user.no_password);
  return message.SerializeAsString();
}

std::string encode_role(const std::string& name, const kv::Auth::RolePermissions& role) {
  authpb::Role message;
  message.set_name(name);
  for (const kv::Permission& each : role) {
    authpb::Permission& permission = *message.add_keypermission();
    permission.set_permtype(static_cast<authpb::Permission::Type>(each.kind));
    permission.set_key(each.key);
    permission.set_range_end(each.range_end);
  }
  return message.SerializeAsString();
}

}  // namespace

std::string to_big_endian(std::int64_t number) {
  std::string bytes(kNumberBytes, '\0');
  auto rest = static_cast<std::uint64_t>(number);
  for (std::size_t i = kNumberBytes; i-- > 0; rest >>= 8U) {
    bytes[i] = static_cast<char>(rest & 0xFFU);
  }
  return bytes;
}

std::int64_t from_big_endian(std::string_view bytes) {
  std::uint64_t number = 0;
  for (const char byte : bytes) {
    number = number << 8U | static_cast<unsigned char>(byte);
  }
  return static_cast<std::int64_t>(number);
}

EtcdRecord EtcdRecordCodec::encode(const kv::KeyChange& change) {
  key_ = encode_revision(change.revision);
  message_.Clear();
  message_.mutable_key()->assign(change.key);
  if (change.tombstone) {
    key_ += kTombstoneSuffix;
  } else if (!change.is_bump_mark()) {
    message_.set_create_revision(change.create_revision);
    message_.set_mod_revision(change.revision.main);
    message_.set_version(change.version);
    message_.mutable_value()->assign(change.value);
    message_.set_lease(change.lease);
  }
  if (change.value.size() != change.value_size) {
    const std::size_t tag_and_length =
        1 + google::protobuf::io::CodedOutputStream::VarintSize64(change.value_size);
    return {key_, {}, message_.ByteSizeLong() + tag_and_length + change.value_size, change};
  }
  const bool serialized = message_.SerializeToString(&value_);
  QUORATE_ASSERT(serialized);  // only a message of 2 GiB fails
  return {key_, value_, value_.size(), change};
}

Result<EtcdRecord> EtcdRecordCodec::decode(std::string_view key, std::string_view value) {
  const bool tombstone = key.size() == kRevisionBytes + 1 && key.back() == kTombstoneSuffix;
  const auto revision = decode_revision(tombstone ? key.substr(0, kRevisionBytes) : key);
  if (!revision) {
    return corrupt(invalid_pair(kKeyBucket, key));
  }
  bool valid = parse_stored(value, message_);
  kv::KeyChange change{.revision = *revision, .tombstone = tombstone, .key = message_.key()};
  if (change.key.empty()) {
    valid = valid && value.empty() && revision->sub == 0;
  } else if (!tombstone) {
    change.create_revision = message_.create_revision();
    change.version = message_.version();
    change.lease = message_.lease();
    change.value = message_.value();
    change.value_size = change.value.size();
    valid = valid && message_.mod_revision() == revision->main &&
            is_between(change.create_revision, 1, revision->main) &&
            is_between(change.version, 1, kHighestRevision);
  }
  if (!valid) {
    return corrupt(fmt::format("the change at revision {} is invalid", describe(*revision)));
  }
  return EtcdRecord{key, value, value.size(), change};
}

EtcdBuckets encode_metadata(const kv::StoreMetadata& metadata) {
  EtcdBuckets buckets;
  for (const char* name : {kMetaBucket, kLeaseBucket, kUsersBucket, kRolesBucket, "alarm",
                           "cluster", "members", "members_removed"}) {
    buckets[name] = {};
  }
  if (metadata.compacted != kv::kNeverCompacted) {
    const std::string revision = encode_revision({metadata.compacted, 0});
    buckets[kMetaBucket] = {{kScheduledCompaction, revision}, {kFinishedCompaction, revision}};
  }
  for (const auto& [id, terms] : metadata.leases) {
    leasepb::Lease lease;
    lease.set_id(id);
    lease.set_granted_ttl(terms.granted_ttl);
    lease.set_remaining_ttl(terms.remaining_ttl);
    buckets[kLeaseBucket][to_big_endian(id)] = lease.SerializeAsString();
  }
  buckets[kAuthBucket] = {{kAuthEnabled, std::string(1, metadata.auth.enabled ? '\1' : '\0')},
                          {kAuthRevision, to_big_endian(metadata.auth.revision)}};
  for (const auto& [name, user] : metadata.auth.users) {
    buckets[kUsersBucket][name] = encode_user(name, user);
  }
  for (const auto& [name, role] : metadata.auth.roles) {
    buckets[kRolesBucket][name] = encode_role(name, role);
  }
  return buckets;
}

Result<kv::StoreMetadata> decode_metadata(const BoltReader& file) {
  kv::StoreMetadata metadata;
  const auto read = [&](const char* bucket, auto* decode) {
    return file.scan(bucket, [&](std::string_view key, std::string_view value) -> Result<void> {
      if (!decode(key, value, metadata)) {
        return file.damaged(invalid_pair(bucket, key));
      }
      return {};
    });
  };
  QUORATE_RETURN_IF_ERROR(read(kMetaBucket, decode_meta));
  QUORATE_RETURN_IF_ERROR(read(kLeaseBucket, decode_lease));
  QUORATE_RETURN_IF_ERROR(read(kAuthBucket, decode_auth));
  QUORATE_RETURN_IF_ERROR(read(kUsersBucket, decode_user));
  QUORATE_RETURN_IF_ERROR(read(kRolesBucket, decode_role));
  return metadata;
}

}  // namespace quorate::server
