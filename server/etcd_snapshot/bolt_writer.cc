#include "server/etcd_snapshot/bolt_writer.h"

#include <utility>

#include "base/assert.h"

namespace quorate::server {
namespace {

// bbolt panics when it deletes keys below a branch with fewer children.
constexpr std::size_t kMinChildren = 2;

std::size_t padded_to_pages(std::size_t bytes) {
  return (bytes + BoltLayout::kPageBytes - 1) / BoltLayout::kPageBytes * BoltLayout::kPageBytes;
}

}  // namespace

BoltWriter::BoltWriter(const BoltLayout& layout) : has_output_(true), next_page_(0) {
  for (const std::uint64_t transaction : {0U, 1U}) {
    bolt::Meta meta{.page_bytes = BoltLayout::kPageBytes,
                    .buckets = {.root = layout.root},
                    .free_list = kFreeListPage,
                    .pages = layout.pages,
                    .transaction = transaction};
    meta.checksum = bolt::checksum_of(meta);
    begin_node(bolt::PageKind::kMeta, 0, BoltLayout::kPageBytes);
    append(bolt::bytes_of(meta));
    end_node();
  }
  begin_node(bolt::PageKind::kFreeList, 0, BoltLayout::kPageBytes);
  end_node();
}

void BoltWriter::add(std::string_view key, std::string_view value, std::size_t value_size) {
  const std::size_t bytes = bolt::kElementBytes + key.size() + value_size;
  const std::size_t unused = padded_to_pages(leaf_bytes_) - leaf_bytes_;
  // A leaf grows by further pages until little of it is unused. Otherwise, values of just over half
  // a page would double the size of the file, which counts for etcd's quota.
  if (bytes > unused && unused <= leaf_bytes_ / 8) {
    end_leaf();
  }
  if (elements_.empty()) {
    first_key_ = key;
  }
  elements_.push_back({.flags = flags_,
                       .key_bytes = static_cast<std::uint32_t>(key.size()),
                       .value_bytes = static_cast<std::uint32_t>(value_size)});
  leaf_bytes_ += bytes;
  if (has_output_) {
    QUORATE_ASSERT(value.size() == value_size);
    pairs_.append(key).append(value);
  }
}

void BoltWriter::end_bucket(const std::string& name) { buckets_[name].root = end_tree(); }

BoltLayout BoltWriter::finish() {
  QUORATE_ASSERT(elements_.empty());
  flags_ = bolt::kBucketFlag;
  for (const auto& [name, header] : buckets_) {
    add(name, bolt::bytes_of(header), sizeof header);
  }
  const std::uint64_t root = end_tree();
  return {root, next_page_};
}

void BoltWriter::take_output(std::string& piece) {
  piece.clear();
  piece.swap(output_);
}

void BoltWriter::end_leaf() {
  const std::uint64_t page = begin_node(bolt::PageKind::kLeaf, elements_.size(), leaf_bytes_);
  std::size_t key_at = bolt::element_at(elements_.size());
  for (std::size_t i = 0; i < elements_.size(); ++i) {
    bolt::LeafElement& element = elements_[i];
    element.offset = static_cast<std::uint32_t>(key_at - bolt::element_at(i));
    append(bolt::bytes_of(element));
    key_at += element.key_bytes + element.value_bytes;
  }
  append(pairs_);
  end_node();
  elements_.clear();
  pairs_.clear();
  leaf_bytes_ = sizeof(bolt::PageHeader);
  add_child(0, {std::exchange(first_key_, {}), page});
}

void BoltWriter::add_child(std::size_t level, Child child) {
  if (level == branches_.size()) {
    branches_.emplace_back();
  }
  Branch& branch = branches_[level];
  branch.bytes += bolt::kElementBytes + child.first_key.size();
  branch.children.push_back(std::move(child));
  // Some children stay for the next branch, which may be the last one of its level.
  if (branch.bytes > BoltLayout::kPageBytes && branch.children.size() >= 2 * kMinChildren) {
    end_branch(level, branch.children.size() - kMinChildren);
  }
}

// Writes a branch with the first `children` that wait at this level.
void BoltWriter::end_branch(std::size_t level, std::size_t children) {
  Branch& branch = branches_[level];
  std::string elements;
  std::string keys;
  for (std::size_t i = 0; i < children; ++i) {
    const Child& child = branch.children[i];
    const std::size_t offset = (children - i) * bolt::kElementBytes + keys.size();
    const bolt::BranchElement element{static_cast<std::uint32_t>(offset),
                                      static_cast<std::uint32_t>(child.first_key.size()),
                                      child.page};
    elements += bolt::bytes_of(element);
    keys += child.first_key;
  }
  const std::size_t bytes = bolt::element_at(children) + keys.size();
  Child written{branch.children.front().first_key,
                begin_node(bolt::PageKind::kBranch, children, bytes)};
  append(elements);
  append(keys);
  end_node();
  branch.bytes -= elements.size() + keys.size();
  branch.children.erase(branch.children.begin(),
                        branch.children.begin() + static_cast<std::ptrdiff_t>(children));
  add_child(level + 1, std::move(written));
}

// Writes the unfinished nodes, and returns the page of the root.
std::uint64_t BoltWriter::end_tree() {
  end_leaf();
  for (std::size_t level = 0; level + 1 < branches_.size() || branches_[level].children.size() > 1;
       ++level) {
    end_branch(level, branches_[level].children.size());
  }
  return std::exchange(branches_, {}).back().children.front().page;
}

// Writes the header of a node that has `bytes` in total, and returns its page.
std::uint64_t BoltWriter::begin_node(bolt::PageKind kind, std::size_t elements, std::size_t bytes) {
  QUORATE_ASSERT(elements < UINT16_MAX);
  const std::size_t pages = padded_to_pages(bytes) / BoltLayout::kPageBytes;
  const bolt::PageHeader header{next_page_, kind, static_cast<std::uint16_t>(elements),
                                static_cast<std::uint32_t>(pages - 1)};
  append(bolt::bytes_of(header));
  next_page_ += pages;
  return header.page;
}

void BoltWriter::append(std::string_view bytes) {
  if (has_output_) {
    output_ += bytes;
  }
}

void BoltWriter::end_node() { output_.resize(padded_to_pages(output_.size())); }

}  // namespace quorate::server
