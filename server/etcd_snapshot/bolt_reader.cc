#include "server/etcd_snapshot/bolt_reader.h"

#include <algorithm>
#include <bit>
#include <span>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "server/etcd_snapshot/bolt_format.h"

namespace quorate::server {
namespace {

constexpr std::uint32_t kMinPageBytes = 128;
constexpr std::uint32_t kMaxPageBytes = 64U << 10U;
// A leaf of etcd has only a few large values, and a value has at most 1.5 MiB by default.
constexpr std::uint64_t kMaxNodeBytes = std::uint64_t{1} << 30U;
constexpr std::uint64_t kMaxReadAheadBytes = std::uint64_t{256} << 10U;
constexpr int kMaxTreeDepth = 32;

// Returns the newest valid meta page, given the beginning of a file. The position of the second
// meta page is unknown if the first one is damaged, so this tries all page sizes then.
std::optional<bolt::Meta> newest_meta(std::string_view start) {
  std::optional<bolt::Meta> newest;
  for (std::uint32_t at = 0; at <= kMaxPageBytes; at = std::max(2 * at, kMinPageBytes)) {
    if (at + kMinPageBytes > start.size() || (newest && newest->page_bytes != at)) {
      continue;
    }
    const auto meta = bolt::load<bolt::Meta>(start, at + sizeof(bolt::PageHeader));
    const bool valid = meta.magic == bolt::kMagic && meta.version == bolt::kFormatVersion &&
                       meta.checksum == bolt::checksum_of(meta) &&
                       std::has_single_bit(meta.page_bytes) && meta.page_bytes >= kMinPageBytes &&
                       meta.page_bytes <= kMaxPageBytes && (at == 0 || at == meta.page_bytes);
    if (valid && (!newest || meta.transaction > newest->transaction)) {
      newest = meta;
    }
  }
  return newest;
}

}  // namespace

// The state of one scan.
class BoltReader::TreeWalk {
 public:
  explicit TreeWalk(const BoltReader& reader) : reader_(reader), visited_(reader.pages_) {}

  // Visits the name of each bucket, with a value for visit_pairs().
  Result<void> visit_buckets(Visit visit) {
    Tree tree{visit, bolt::kBucketFlag, {}};
    return visit_page(tree, reader_.root_, 0);
  }

  Result<void> visit_pairs(std::string_view bucket, Visit visit) {
    if (bucket.size() < sizeof(bolt::BucketHeader)) {
      return reader_.damaged("the header of a bucket is too short");
    }
    Tree tree{visit, 0, {}};
    if (const std::uint64_t root = bolt::load<bolt::BucketHeader>(bucket).root; root != 0) {
      return visit_page(tree, root, 0);
    }
    bucket.remove_prefix(sizeof(bolt::BucketHeader));
    if (bucket.size() < sizeof(bolt::PageHeader)) {
      return reader_.damaged("a bucket has no page");
    }
    return visit_node(tree, bucket, 0);
  }

 private:
  struct Tree {
    Visit visit;
    std::uint32_t flags = 0;  // of all its pairs; etcd has no nested buckets
    std::string last_key;
  };

  [[nodiscard]] Error bad_page(std::uint64_t page, std::string_view problem) const {
    return reader_.damaged(fmt::format("page {} {}", page, problem));
  }

  // Returns pages, which are valid until the next call. Reads further ahead while the requests are
  // sequential. Requires: the file contains the pages.
  Result<std::string_view> read(std::uint64_t page, std::uint64_t count) {
    const std::uint64_t at = page * reader_.page_bytes_;
    const std::uint64_t bytes = count * reader_.page_bytes_;
    if (at < buffer_at_ || at + bytes > buffer_at_ + buffer_.size()) {
      const bool sequential = at >= buffer_at_ && at <= buffer_at_ + 2 * buffer_.size();
      const std::uint64_t ahead = sequential ? 2 * buffer_.size() : 0;
      buffer_.resize(std::max(bytes, std::min({ahead, kMaxReadAheadBytes, reader_.bytes() - at})));
      buffer_at_ = at;
      const auto got = reader_.file_->read(at, std::as_writable_bytes(std::span{buffer_}));
      QUORATE_RETURN_IF_ERROR(got);
      if (*got != buffer_.size()) {
        return reader_.damaged("it became shorter while it was read");
      }
    }
    return std::string_view{buffer_}.substr(at - buffer_at_, bytes);
  }

  Result<void> visit_page(Tree& tree, std::uint64_t page, int depth) {
    if (page >= reader_.pages_) {
      return bad_page(page, "is outside of the file");
    }
    if (depth > kMaxTreeDepth) {
      return bad_page(page, "is too deep in its tree");
    }
    const auto first = read(page, 1);
    QUORATE_RETURN_IF_ERROR(first);
    const auto header = bolt::load<bolt::PageHeader>(*first);
    if (header.page != page) {
      return bad_page(page, "has the number of another page");
    }
    const std::uint64_t count = std::uint64_t{header.further_pages} + 1;
    if (count > reader_.pages_ - page || count * reader_.page_bytes_ > kMaxNodeBytes) {
      return bad_page(page, "is too large");
    }
    for (std::uint64_t each = page; each < page + count; ++each) {
      if (visited_[each]) {
        return bad_page(each, "is used twice");
      }
      visited_[each] = true;
    }
    const auto node = read(page, count);
    QUORATE_RETURN_IF_ERROR(node);
    // A node that refers to other pages is copied, because reading them overwrites the buffer.
    const bool has_children = header.kind != bolt::PageKind::kLeaf || tree.flags != 0;
    return has_children ? visit_node(tree, std::string{*node}, depth)
                        : visit_node(tree, *node, depth);
  }

  Result<void> visit_node(Tree& tree, std::string_view node, int depth) {
    const auto header = bolt::load<bolt::PageHeader>(node);
    if (bolt::element_at(header.elements) > node.size()) {
      return bad_page(header.page, "has too many elements");
    }
    if (header.kind == bolt::PageKind::kLeaf) {
      return visit_leaf(tree, node, header);
    }
    if (header.kind != bolt::PageKind::kBranch || header.elements == 0) {
      return bad_page(header.page, "is neither a leaf nor a branch");
    }
    for (std::size_t i = 0; i < header.elements; ++i) {
      const auto element = bolt::load<bolt::BranchElement>(node, bolt::element_at(i));
      QUORATE_RETURN_IF_ERROR(visit_page(tree, element.child, depth + 1));
    }
    return {};
  }

  Result<void> visit_leaf(Tree& tree, std::string_view node, const bolt::PageHeader& header) {
    std::uint64_t used = bolt::element_at(header.elements);
    for (std::size_t i = 0; i < header.elements; ++i) {
      const auto element = bolt::load<bolt::LeafElement>(node, bolt::element_at(i));
      const std::uint64_t key_at = std::uint64_t{element.offset} + bolt::element_at(i);
      const std::uint64_t value_at = key_at + element.key_bytes;
      // With overlapping pairs, a small file could describe a huge store.
      if (key_at < used || value_at + element.value_bytes > node.size()) {
        return bad_page(header.page, "has a pair with a wrong position or size");
      }
      used = value_at + element.value_bytes;
      if (element.flags != tree.flags) {
        return bad_page(header.page, "has a pair with wrong flags");
      }
      const std::string_view key = node.substr(key_at, element.key_bytes);
      if (key <= tree.last_key) {
        return bad_page(header.page, "has a key that is out of order");
      }
      tree.last_key = key;
      QUORATE_RETURN_IF_ERROR(tree.visit(key, node.substr(value_at, element.value_bytes)));
    }
    return {};
  }

  const BoltReader& reader_;
  std::vector<bool> visited_;
  std::string buffer_;
  std::uint64_t buffer_at_ = 0;
};

Result<BoltReader> BoltReader::open(env::Files& files, const std::string& path) {
  auto file = files.open(path, env::OpenMode::kRead);
  QUORATE_RETURN_IF_ERROR(file);
  BoltReader reader;
  reader.path_ = path;
  reader.file_ = std::move(*file);
  const auto size = reader.file_->size();
  QUORATE_RETURN_IF_ERROR(size);
  std::string start(std::min<std::uint64_t>(*size, kMaxPageBytes + kMinPageBytes), '\0');
  QUORATE_RETURN_IF_ERROR(reader.file_->read(0, std::as_writable_bytes(std::span{start})));
  const auto meta = newest_meta(start);
  if (!meta) {
    return corrupt(
        fmt::format("{} is not a snapshot, or its beginning is damaged; give a file from `etcdctl "
                    "snapshot save`, and unpack it first if it is compressed",
                    path));
  }
  if (meta->pages > *size / meta->page_bytes) {
    return reader.damaged(fmt::format("it is cut short, and has only {} of its {} pages",
                                      *size / meta->page_bytes, meta->pages));
  }
  reader.page_bytes_ = meta->page_bytes;
  reader.pages_ = meta->pages;
  reader.root_ = meta->buckets.root;
  return reader;
}

Result<void> BoltReader::scan(std::string_view bucket, Visit visit) const {
  TreeWalk walk{*this};
  return walk.visit_buckets([&](std::string_view name, std::string_view value) -> Result<void> {
    if (name != bucket) {
      return {};
    }
    return walk.visit_pairs(value, visit);
  });
}

Result<void> BoltReader::scan_all(absl::FunctionRef<void(std::string_view name)> on_bucket,
                                  Visit visit) const {
  TreeWalk walk{*this};
  return walk.visit_buckets([&](std::string_view name, std::string_view value) {
    on_bucket(name);
    return walk.visit_pairs(value, visit);
  });
}

Result<std::optional<std::string>> BoltReader::get(std::string_view bucket,
                                                   std::string_view key) const {
  std::optional<std::string> found;
  QUORATE_RETURN_IF_ERROR(scan(bucket, [&](std::string_view each, std::string_view value) {
    if (each == key) {
      found = value;
    }
    return Result<void>{};
  }));
  return found;
}

Result<bool> BoltReader::has_bucket(std::string_view bucket) const {
  bool found = false;
  TreeWalk walk{*this};
  QUORATE_RETURN_IF_ERROR(walk.visit_buckets([&](std::string_view name, std::string_view /*root*/) {
    found = found || name == bucket;
    return Result<void>{};
  }));
  return found;
}

Error BoltReader::damaged(std::string_view problem) const {
  return corrupt(fmt::format("{} is damaged: {}; use another copy", path_, problem));
}

}  // namespace quorate::server
