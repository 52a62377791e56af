#include "wal/data_directory.h"

#include <charconv>
#include <optional>
#include <string_view>
#include <vector>

#include "wal/batch_builder.h"
#include "wal/segment_files.h"
#include "wire/checksum.h"

namespace quorate::wal {
namespace {

constexpr std::uint64_t kMaxIdentity = 4096;
constexpr std::string_view kIdentityHeading = "quorate directory, version 2\n";

std::string identity_text(const Identity& identity) {
  std::string text{kIdentityHeading};
  text += "cluster " + std::to_string(identity.cluster.value()) + "\n";
  text += "node " + std::to_string(identity.node.value()) + "\n";
  text += "incarnation " + std::to_string(identity.incarnation.value()) + "\n";
  return text + "checksum " + std::to_string(wire::checksum_of(text)) + "\n";
}

// Returns the number after `word` at the beginning of a line.
std::optional<std::uint64_t> number_after(std::string_view text, std::string_view word) {
  const std::size_t at = text.find("\n" + std::string{word} + " ");
  if (at == std::string_view::npos) {
    return std::nullopt;
  }
  const std::string_view rest = text.substr(at + word.size() + 2);
  std::uint64_t number = 0;
  const auto parsed = std::from_chars(rest.data(), rest.data() + rest.size(), number);
  return parsed.ec == std::errc{} ? std::optional{number} : std::nullopt;
}

Result<Identity> identity_in(std::string_view text, const std::string& path) {
  const auto cluster = number_after(text, "cluster");
  const auto node = number_after(text, "node");
  const auto incarnation = number_after(text, "incarnation");
  const bool other_version =
      text.starts_with("quorate directory, version ") && !text.starts_with(kIdentityHeading);
  if (other_version) {
    return invalid(path + " has an unknown format; use the version of Quorate that wrote it");
  }
  if (cluster && node && incarnation) {
    const Identity identity{ClusterId{*cluster}, NodeId{*node}, Incarnation{*incarnation}};
    if (identity_text(identity) == text) {
      return identity;
    }
  }
  return corrupt(path +
                 " is damaged, so the owner of this directory is unknown. Restore the file, or "
                 "remove the node from its groups and add it as a new one with an empty directory. "
                 "Keep this one, which may have the only copy of some writes");
}

constexpr std::string_view kUnfinished = "identity.new";

Result<void> write_unfinished_identity(env::Files& files, const std::string& path,
                                       const Identity& identity) {
  QUORATE_RETURN_IF_ERROR(write_all(files, env::join(path, kUnfinished), identity_text(identity)));
  return files.sync_directory(path);
}

// Returns the name of a file that create() must not delete, or an empty string. `identity.new`
// shows that a creation was interrupted, so `log` and `snapshots` contain no data yet. Without it,
// they belong to a node, even if the identity is missing.
Result<std::string> in_use(env::Files& files, const std::string& path) {
  const auto there = files.list(path);
  QUORATE_RETURN_IF_ERROR(there);
  const bool broken_off = files.exists(env::join(path, kUnfinished));
  for (const env::DirectoryEntry& entry : there.value()) {
    const bool left = entry.name == "log" || entry.name == "snapshots" || entry.name == kUnfinished;
    if (entry.name != "lock" && !(broken_off && left)) {
      return entry.name;
    }
  }
  return std::string{};
}

Result<void> clear_leftovers(env::Files& files, const std::string& path) {
  const auto used = in_use(files, path);
  QUORATE_RETURN_IF_ERROR(used);
  if (used.value() == "identity") {
    return invalid(path + " already belongs to a node; open it, or choose an empty directory");
  }
  if (used.value() == "log" || used.value() == "snapshots") {
    return invalid(env::join(path, "identity") + " is missing, but the directory contains the " +
                   used.value() +
                   " of a node. Restore the file, or choose an empty directory for a new node");
  }
  if (!used->empty()) {
    return invalid(path + " is not empty (it contains " + used.value() +
                   "); choose an empty directory");
  }
  for (const std::string& folder :
       {DataDirectory::log_of(path), DataDirectory::snapshots_of(path)}) {
    QUORATE_RETURN_IF_ERROR(remove_all(files, folder));
  }
  return {};
}

Result<void> make_first_segment(env::Files& files, const std::string& log, const Identity& identity,
                                std::uint32_t size) {
  const std::string spare = env::join(log, spare_name(1));
  QUORATE_RETURN_IF_ERROR(make_zeros(files, spare, size, Zeros::kWritten));
  BatchBuilder checkpoint;
  checkpoint.add(RecordKind::kCheckpoint, GroupId{}, Index{}, Term{});
  BatchHead head;
  head.sequence = 1;
  head.offset = kFirstBatch;
  const auto parts = checkpoint.finish(head, key_of(identity, 1));
  QUORATE_RETURN_IF_ERROR(start_segment(files, log, spare, {identity, 1, 0, 0, 0, size}, parts));
  return {};
}

Result<void> make_content(env::Files& files, const std::string& path, const Identity& identity,
                          std::uint32_t segment_bytes) {
  for (const std::string& folder :
       {DataDirectory::log_of(path), DataDirectory::snapshots_of(path)}) {
    QUORATE_RETURN_IF_ERROR(files.make_directory(folder));
  }
  return make_first_segment(files, DataDirectory::log_of(path), identity, segment_bytes);
}

}  // namespace

Result<Identity> DataDirectory::read_identity(env::Files& files, const std::string& path) {
  const std::string name = env::join(path, "identity");
  const auto text = read_all(files, name, kMaxIdentity);
  if (text) {
    return identity_in(text.value(), name);
  }
  if (text.error().code == ErrorCode::kNotFound) {
    return Error{ErrorCode::kNotFound,
                 path +
                     " does not contain a Quorate node. If this node has run before, check the "
                     "path and the mount; if its data is lost, add the node under a new ID"};
  }
  return text.error();
}

bool DataDirectory::is_unused(env::Files& files, const std::string& path) {
  if (!files.exists(path)) {
    return true;
  }
  const auto used = in_use(files, path);
  return used && used->empty();
}

Result<DataDirectory> DataDirectory::create(env::Files& files, const std::string& path,
                                            const Identity& identity, std::uint32_t segment_bytes) {
  if (identity.cluster == ClusterId{} || identity.node == kNoNode) {
    return invalid("the cluster and the node of a directory must not be 0");
  }
  if (segment_bytes < kMinSegment || segment_bytes % kPage != 0) {
    return invalid("segment_bytes is " + std::to_string(segment_bytes) +
                   "; it must be a multiple of 4096, and at least 16384");
  }
  QUORATE_RETURN_IF_ERROR(files.make_directory(path));
  auto lock = files.lock(env::join(path, "lock"));
  QUORATE_RETURN_IF_ERROR(lock);
  Result<void> done = clear_leftovers(files, path);
  if (done) {
    files.make_private(path);
    done = write_unfinished_identity(files, path, identity);
  }
  if (done) {
    done = make_content(files, path, identity, segment_bytes);
  }
  // The identity makes the directory valid. So it gets its final name only when the names of all
  // other files are durable.
  if (done) {
    done = files.sync_directory(path);
  }
  if (done) {
    done = files.rename(env::join(path, kUnfinished), env::join(path, "identity"));
  }
  if (done) {
    done = files.sync_directory(path);
  }
  if (done) {
    done = files.sync_directory(env::parent_of(path));
  }
  QUORATE_RETURN_IF_ERROR(done);
  return DataDirectory{path, identity, std::move(*lock)};
}

Result<DataDirectory> DataDirectory::open(env::Files& files, const std::string& path,
                                          ClusterId cluster, NodeId node) {
  const auto identify = [&]() -> Result<Identity> {
    auto found = read_identity(files, path);
    if (found && (found->cluster != cluster || found->node != node)) {
      return invalid(path + " belongs to " + describe(found.value()) + ", not to node " +
                     std::to_string(node.value()) + " of cluster " +
                     std::to_string(cluster.value()) + "; use the directory of that node");
    }
    return found;
  };
  // Checks the identity before lock(), which would create a file even in an unrelated directory.
  QUORATE_RETURN_IF_ERROR(identify());
  auto lock = files.lock(env::join(path, "lock"));
  QUORATE_RETURN_IF_ERROR(lock);
  const auto identity = identify();
  QUORATE_RETURN_IF_ERROR(identity);
  // If the snapshot folder is missing, only snapshots are lost. Other members can send them.
  QUORATE_RETURN_IF_ERROR(files.make_directory(snapshots_of(path)));
  return DataDirectory{path, identity.value(), std::move(*lock)};
}

Result<void> DataDirectory::sync_names(env::Files& files) const {
  for (const std::string& directory : {env::parent_of(path_), path_, log()}) {
    QUORATE_RETURN_IF_ERROR(files.sync_directory(directory));
  }
  return {};
}

}  // namespace quorate::wal
