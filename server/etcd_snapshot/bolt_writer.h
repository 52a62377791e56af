// BoltWriter: produces a file of bbolt (bolt_format.h) from its first byte to its last.
//
// Each node follows its children, so the writer keeps only one node of each level in memory. But
// the meta pages come first. So the caller passes all pairs to a writer that only computes the
// layout, and then passes them again to a writer that knows this layout.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/etcd_snapshot/bolt_format.h"

namespace quorate::server {

struct BoltLayout {
  static constexpr std::uint32_t kPageBytes = 4096;

  std::uint64_t root = 0;
  std::uint64_t pages = 0;

  [[nodiscard]] std::uint64_t bytes() const { return pages * kPageBytes; }
  friend bool operator==(const BoltLayout&, const BoltLayout&) = default;
};

class BoltWriter {
 public:
  // Creates a writer that has no output, and needs only the sizes of values.
  BoltWriter() = default;
  explicit BoltWriter(const BoltLayout& layout);

  // Adds a pair to the current bucket. Requires: the keys of a bucket ascend. If the writer has
  // output, `value_size` is the size of `value`.
  void add(std::string_view key, std::string_view value, std::size_t value_size);
  // Names the current bucket, and begins the next one. Buckets may come in any order.
  void end_bucket(const std::string& name);
  // Completes the file. Requires: the last bucket has ended.
  BoltLayout finish();
  // Replaces `piece` with the output since the last call.
  void take_output(std::string& piece);

 private:
  static constexpr std::uint64_t kFreeListPage = 2;

  struct Child {
    std::string first_key;
    std::uint64_t page = 0;
  };
  struct Branch {
    std::vector<Child> children;
    std::size_t bytes = sizeof(bolt::PageHeader);
  };

  void end_leaf();
  void add_child(std::size_t level, Child child);
  void end_branch(std::size_t level, std::size_t children);
  std::uint64_t end_tree();
  std::uint64_t begin_node(bolt::PageKind kind, std::size_t elements, std::size_t bytes);
  void append(std::string_view bytes);
  void end_node();

  bool has_output_ = false;
  std::string output_;
  std::uint64_t next_page_ = kFreeListPage + 1;
  std::map<std::string, bolt::BucketHeader> buckets_;
  std::uint32_t flags_ = 0;       // of the pairs of the current tree
  std::vector<Branch> branches_;  // the unfinished branch of each level, the lowest first
  // The unfinished leaf.
  std::vector<bolt::LeafElement> elements_;
  std::string first_key_;
  std::string pairs_;
  std::size_t leaf_bytes_ = sizeof(bolt::PageHeader);
};

}  // namespace quorate::server
