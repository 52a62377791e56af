#include "env/sim/disk_files.h"

#include <algorithm>
#include <utility>

#include "env/sim/disk.h"

namespace quorate::simenv {
namespace {

Error not_found(const std::string& path) {
  return Error{ErrorCode::kNotFound, path + ": no such file or directory"};
}

Error dead(const std::string& path) {
  return Error{ErrorCode::kIo, path + ": was open when the machine went down"};
}

bool inside(const Inode& directory, const InodePtr& inode) {
  if (inode.get() == &directory) {
    return true;
  }
  for (const auto& [name, below] : directory.names) {
    if (below == inode || (below->directory && inside(*below, inode))) {
      return true;
    }
  }
  return false;
}

}  // namespace

class DiskFiles::OpenFile final : public env::File {
 public:
  OpenFile(SimulatedDisk& disk, InodePtr inode, std::string path, bool writable)
      : disk_(disk),
        inode_(std::move(inode)),
        path_(std::move(path)),
        boot_(disk.boot_),
        writable_(writable) {}

  Result<std::size_t> read(std::uint64_t offset, std::span<std::byte> into) override {
    if (boot_ != disk_.boot_) {
      return dead(path_);
    }
    return disk_.read(path_, *inode_, offset, into);
  }
  Result<void> write(std::uint64_t offset, std::span<const std::string_view> parts) override {
    if (auto may = check_write(); !may) {
      return may;
    }
    return disk_.write(path_, *inode_, offset, parts);
  }
  Result<void> sync() override {
    if (boot_ != disk_.boot_) {
      return dead(path_);
    }
    if (disk_.behavior().ignores_syncs) {
      return {};
    }
    return disk_.sync(path_, *inode_);
  }
  Result<void> write_back(std::uint64_t /*offset*/, std::size_t size) override {
    disk_.written_back_ += size;
    return {};
  }
  Result<std::uint64_t> size() override {
    if (boot_ != disk_.boot_) {
      return dead(path_);
    }
    return inode_->content.size();
  }
  Result<void> resize(std::uint64_t size) override {
    if (auto may = check_write(); !may) {
      return may;
    }
    return disk_.resize(path_, *inode_, size);
  }

 private:
  Result<void> check_write() const {
    if (boot_ != disk_.boot_) {
      return dead(path_);
    }
    if (!writable_) {
      return invalid(path_ + ": was opened for reading only");
    }
    return {};
  }

  SimulatedDisk& disk_;
  InodePtr inode_;
  std::string path_;
  std::uint64_t boot_;
  bool writable_;
};

class DiskFiles::HeldLock final : public env::FileLock {
 public:
  HeldLock(SimulatedDisk& disk, InodePtr inode)
      : disk_(disk), inode_(std::move(inode)), boot_(disk.boot_) {
    inode_->locked = true;
  }
  ~HeldLock() override {
    if (boot_ == disk_.boot_) {
      inode_->locked = false;
    }
  }

 private:
  SimulatedDisk& disk_;
  InodePtr inode_;
  std::uint64_t boot_;
};

Result<DirectoryTree::PathLookup> DiskFiles::existing(const std::string& path) {
  auto place = disk_.find(path);
  if (place && place.value().inode == nullptr) {
    return not_found(path);
  }
  return place;
}

Result<DirectoryTree::PathLookup> DiskFiles::parent(const std::string& path) {
  auto place = disk_.find(path);
  if (place && place.value().directory == nullptr) {
    return invalid(path + ": is the root");
  }
  return place;
}

Result<InodePtr> DiskFiles::create(Call call, const std::string& path,
                                   const DirectoryTree::PathLookup& place) {
  InodePtr inode = disk_.tree_.make(false);
  QUORATE_RETURN_IF_ERROR(disk_.change_names(call, path, {{place, inode}}));
  return inode;
}

Result<std::unique_ptr<env::File>> DiskFiles::open(const std::string& path, env::OpenMode how) {
  auto found = parent(path);
  QUORATE_RETURN_IF_ERROR(found);
  InodePtr inode = found.value().inode;
  const bool makes = how == env::OpenMode::kCreate || how == env::OpenMode::kOverwrite;
  if (inode == nullptr && !makes) {
    return not_found(path);
  }
  if (inode != nullptr && (how == env::OpenMode::kCreate || inode->directory)) {
    return invalid(path + (inode->directory ? ": is a directory" : ": exists already"));
  }
  if (inode == nullptr) {
    auto made = create(Call::kOpen, path, found.value());
    QUORATE_RETURN_IF_ERROR(made);
    inode = made.value();
  } else if (how == env::OpenMode::kOverwrite) {
    QUORATE_RETURN_IF_ERROR(disk_.resize(path, *inode, 0));
  } else if (auto opened = disk_.begin_query(Call::kOpen, path); !opened) {
    return opened.error();
  }
  return std::unique_ptr<env::File>{
      std::make_unique<OpenFile>(disk_, std::move(inode), path, how != env::OpenMode::kRead)};
}

Result<std::vector<env::DirectoryEntry>> DiskFiles::list(const std::string& directory) {
  auto place = existing(directory);
  QUORATE_RETURN_IF_ERROR(place);
  QUORATE_RETURN_IF_ERROR(disk_.begin_query(Call::kList, directory));
  const InodePtr inode = place.value().inode;
  if (!inode->directory) {
    return invalid(directory + ": is not a directory");
  }
  std::vector<env::DirectoryEntry> entries;
  for (const auto& [name, below] : inode->names) {
    entries.push_back(env::DirectoryEntry{name, below->directory});
  }
  return entries;
}

bool DiskFiles::exists(const std::string& path) { return existing(path).has_value(); }

Result<void> DiskFiles::make_directory(const std::string& path) {
  auto place = disk_.find(path);
  QUORATE_RETURN_IF_ERROR(place);
  if (const InodePtr& there = place.value().inode; there != nullptr) {
    if (!there->directory) {
      return invalid(path + ": is a file");
    }
    return disk_.begin_query(Call::kMakeDirectory, path);
  }
  return disk_.change_names(Call::kMakeDirectory, path, {{place.value(), disk_.tree_.make(true)}});
}

Result<void> DiskFiles::rename(const std::string& from, const std::string& to) {
  auto source = existing(from);
  QUORATE_RETURN_IF_ERROR(source);
  auto target = parent(to);
  QUORATE_RETURN_IF_ERROR(target);
  const InodePtr moved = source.value().inode;
  const InodePtr there = target.value().inode;
  if (source.value().directory == nullptr || there == moved) {
    if (source.value().directory == nullptr) {
      return invalid(from + ": is the root");
    }
    return {};
  }
  if (there != nullptr && (there->directory || moved->directory)) {
    return invalid(to + ": exists already, and one of the two is a directory");
  }
  if (moved->directory && inside(*moved, target.value().directory)) {
    return invalid(to + ": lies inside " + from);
  }
  return disk_.change_names(Call::kRename, from,
                            {{source.value(), nullptr}, {target.value(), moved}});
}

Result<void> DiskFiles::remove(const std::string& path) {
  auto place = existing(path);
  QUORATE_RETURN_IF_ERROR(place);
  if (place.value().directory == nullptr || !place.value().inode->names.empty()) {
    return invalid(path + ": the directory is not empty");
  }
  return disk_.change_names(Call::kRemove, path, {{place.value(), nullptr}});
}

Result<void> DiskFiles::link(const std::string& from, const std::string& to) {
  auto source = existing(from);
  QUORATE_RETURN_IF_ERROR(source);
  auto target = parent(to);
  QUORATE_RETURN_IF_ERROR(target);
  if (source.value().inode->directory) {
    return invalid(from + ": is a directory");
  }
  if (target.value().inode != nullptr) {
    return invalid(to + ": exists already");
  }
  return disk_.change_names(Call::kLink, to, {{target.value(), source.value().inode}});
}

bool DiskFiles::same(const std::string& path, const std::string& other) {
  const auto one = existing(path);
  const auto two = existing(other);
  return one && two && one.value().inode == two.value().inode;
}

Result<void> DiskFiles::sync_directory(const std::string& path) {
  auto place = existing(path);
  QUORATE_RETURN_IF_ERROR(place);
  if (!place.value().inode->directory) {
    return invalid(path + ": is not a directory");
  }
  return disk_.sync_names(path, place.value().inode);
}

Result<std::unique_ptr<env::FileLock>> DiskFiles::lock(const std::string& path) {
  auto place = parent(path);
  QUORATE_RETURN_IF_ERROR(place);
  InodePtr inode = place.value().inode;
  if (inode == nullptr) {
    auto made = create(Call::kLock, path, place.value());
    QUORATE_RETURN_IF_ERROR(made);
    inode = made.value();
  } else if (auto begun = disk_.begin_query(Call::kLock, path); !begun) {
    return begun.error();
  }
  if (inode->directory || inode->locked) {
    return invalid(path + (inode->directory ? ": is a directory" : ": is held by another owner"));
  }
  return std::unique_ptr<env::FileLock>{std::make_unique<HeldLock>(disk_, std::move(inode))};
}

Result<std::uint64_t> DiskFiles::free_bytes(const std::string& path) {
  QUORATE_RETURN_IF_ERROR(existing(path));
  return disk_.free_bytes();
}

// ---- Damage: corrupt data, misdirected writes and lost files
void SimulatedDisk::misdirect(std::string path, std::string to, std::int64_t by) {
  misdirections_.push_back(Misdirection{std::move(path), std::move(to), by});
}

bool SimulatedDisk::damage(const std::string& path, std::uint64_t offset, DamageKind damage_kind) {
  const auto place = tree_.find(path);
  if (!place || place.value().inode == nullptr || place.value().inode->directory) {
    return false;
  }
  FileContent& content = place.value().inode->content;
  if (offset >= content.size()) {
    return false;
  }
  if (damage_kind == DamageKind::kBit) {
    char byte = content.durable(offset);
    byte =
        static_cast<char>(static_cast<unsigned char>(byte) ^ (1U << corruption_random_.below(8)));
    content.damage(offset, {&byte, 1});
  } else if (damage_kind == DamageKind::kDead) {
    content.kill(offset);
  } else {
    const std::uint64_t unit =
        damage_kind == DamageKind::kSector ? FileContent::kSector : SparseBytes::kPage;
    const std::uint64_t begin = offset / unit * unit;
    const std::string zeros(std::min(unit, content.size() - begin), '\0');
    content.damage(begin, zeros);
  }
  hash_.add(std::string_view{path});
  hash_.add(offset);
  return true;
}

std::optional<SimulatedDisk::Damage> SimulatedDisk::damage_somewhere(const std::string& path) {
  std::vector<std::pair<std::string, std::uint64_t>> sizes;
  std::uint64_t total = 0;
  for (const std::string& one : tree_.files()) {
    if (one.contains(path)) {
      sizes.emplace_back(one, tree_.find(one).value().inode->content.size());
      total += sizes.back().second;
    }
  }
  if (total == 0) {
    return std::nullopt;
  }
  std::uint64_t at = corruption_random_.below(total);
  auto file = sizes.begin();
  while (at >= file->second) {
    at -= file->second;
    ++file;
  }
  Damage chosen{file->first, at, static_cast<DamageKind>(corruption_random_.below(3))};
  damage(chosen.path, chosen.offset, chosen.damage_kind);
  return chosen;
}

bool SimulatedDisk::lose(const std::string& path) {
  const auto place = tree_.find(path);
  if (!place || place.value().inode == nullptr || place.value().directory == nullptr) {
    return false;
  }
  tree_.lose(place.value());
  hash_.add(std::string_view{path});
  return true;
}

void SimulatedDisk::wipe() {
  tree_.copy_from(DirectoryTree{});
  hash_.add(std::uint64_t{0});
}

void SimulatedDisk::copy_from(const SimulatedDisk& other) {
  tree_.copy_from(other.tree_);
  hash_.add(other.hash());
}

}  // namespace quorate::simenv
