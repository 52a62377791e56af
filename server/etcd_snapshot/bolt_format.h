// The structures in a file of bbolt, the database of etcd.
//
// The file consists of pages. Pages 0 and 1 are meta pages. They name the root of a B+ tree that
// maps the name of each bucket to the root of another B+ tree. A node of a tree occupies one or
// more adjacent pages: a PageHeader, an array of elements, and then their keys and values.
//
// Numbers have the byte order of the machine, as in bbolt.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>
#include <type_traits>

#include "base/assert.h"

namespace quorate::server::bolt {

enum class PageKind : std::uint16_t { kBranch = 1, kLeaf = 2, kMeta = 4, kFreeList = 16 };

struct PageHeader {
  std::uint64_t page = 0;
  PageKind kind = PageKind::kLeaf;
  std::uint16_t elements = 0;
  std::uint32_t further_pages = 0;
};

// The value of a pair in the tree of buckets.
struct BucketHeader {
  std::uint64_t root = 0;  // 0: the only leaf follows inside of the value
  std::uint64_t sequence = 0;
};

inline constexpr std::uint32_t kMagic = 0xED0CDAED;
inline constexpr std::uint32_t kFormatVersion = 2;

struct Meta {
  std::uint32_t magic = kMagic;
  std::uint32_t version = kFormatVersion;
  std::uint32_t page_bytes = 0;
  std::uint32_t flags = 0;
  BucketHeader buckets = {};
  std::uint64_t free_list = 0;
  std::uint64_t pages = 0;
  std::uint64_t transaction = 0;  // the valid meta page with the higher number counts
  std::uint64_t checksum = 0;
};

inline constexpr std::uint32_t kBucketFlag = 1;

// `offset` is the distance from an element to its key. The value follows the key.
struct LeafElement {
  std::uint32_t flags = 0;
  std::uint32_t offset = 0;
  std::uint32_t key_bytes = 0;
  std::uint32_t value_bytes = 0;
};
// The key is the first key of the child.
struct BranchElement {
  std::uint32_t offset = 0;
  std::uint32_t key_bytes = 0;
  std::uint64_t child = 0;
};
inline constexpr std::size_t kElementBytes = 16;
static_assert(sizeof(LeafElement) == kElementBytes && sizeof(BranchElement) == kElementBytes);

// Returns the position of an element in its node.
constexpr std::size_t element_at(std::size_t index) {
  return sizeof(PageHeader) + index * kElementBytes;
}

template <class T>
std::string_view bytes_of(const T& value) {
  static_assert(std::has_unique_object_representations_v<T>);
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

// Returns the structure at position `at`. Requires: it lies within `bytes`.
template <class T>
T load(std::string_view bytes, std::size_t at = 0) {
  QUORATE_ASSERT(at + sizeof(T) <= bytes.size());
  T value;
  std::memcpy(&value, bytes.data() + at, sizeof value);
  return value;
}

// Returns the FNV-1a hash of the fields before `checksum`.
inline std::uint64_t checksum_of(const Meta& meta) {
  std::uint64_t hash = 0xCBF29CE484222325;
  for (const char byte : bytes_of(meta).substr(0, offsetof(Meta, checksum))) {
    hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001B3;
  }
  return hash;
}

}  // namespace quorate::server::bolt
