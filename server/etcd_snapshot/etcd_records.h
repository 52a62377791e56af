// Converts between the content of the store and the pairs in etcd's buckets.
// docs/internals/store.md lists the buckets.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include <absl/functional/function_ref.h>
#include "base/result.h"
#include "server/etcd_snapshot/bolt_reader.h"
#include "server/proto/mvcc.pb.h"
#include "server/store/store_transfer.h"

namespace quorate::server {

inline constexpr const char* kKeyBucket = "key";
inline constexpr const char* kMetaBucket = "meta";
inline constexpr const char* kLeaseBucket = "lease";
inline constexpr const char* kAuthBucket = "auth";
inline constexpr const char* kUsersBucket = "authUsers";
inline constexpr const char* kRolesBucket = "authRoles";

// The highest revision that a restore accepts. It is half of the maximum, so that enough revisions
// remain for later changes.
inline constexpr std::int64_t kHighestRevision = std::int64_t{1} << 62U;

// A pair of the bucket `key`, and the change that it contains.
struct EtcdRecord {
  std::string_view key;
  std::string_view value;  // empty if the change was read without its value
  std::size_t value_size = 0;
  kv::KeyChange change;
};
// An error ends the scan. The record is valid during the call.
using VisitRecord = absl::FunctionRef<Result<void>(const EtcdRecord& record)>;

// A returned record refers to the arguments and to the codec, and is valid until the next call.
class EtcdRecordCodec {
 public:
  EtcdRecord encode(const kv::KeyChange& change);
  Result<EtcdRecord> decode(std::string_view key, std::string_view value);

 private:
  mvccpb::KeyValue message_;
  std::string key_;
  std::string value_;
};

// etcd stores a number as 8 bytes, with the highest one first.
std::string to_big_endian(std::int64_t number);
std::int64_t from_big_endian(std::string_view bytes);

using BucketPairs = std::map<std::string, std::string>;
using EtcdBuckets = std::map<std::string, BucketPairs>;

// Returns all buckets of a snapshot except for `key`.
EtcdBuckets encode_metadata(const kv::StoreMetadata& metadata);
Result<kv::StoreMetadata> decode_metadata(const BoltReader& file);

}  // namespace quorate::server
