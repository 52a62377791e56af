#include "env/sim/disk.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "env/sim/disk_files.h"

namespace quorate::simenv {

namespace {

constexpr std::uint64_t kMaxFile = std::uint64_t{1} << 36U;
// The fingerprint of a write includes this number of bytes at each end.
constexpr std::uint64_t kHashed = 512;

// Returns a generator for one purpose. So a new fault does not change the duration of calls.
Random split(std::uint64_t seed, std::uint64_t purpose) {
  return Random{seed * 0x9e3779b97f4a7c15U + purpose};
}

Error failure(ErrorCode code, const std::string& path) {
  return Error{code, path + (code == ErrorCode::kExhausted ? ": no space left on the device"
                                                           : ": Input/output error")};
}

Error off(const std::string& path) { return Error{ErrorCode::kIo, path + ": the machine is off"}; }

}  // namespace

std::string_view name_of(Call call) {
  switch (call) {
    case Call::kOpen:
      return "open";
    case Call::kRead:
      return "read";
    case Call::kWrite:
      return "write";
    case Call::kSync:
      return "sync";
    case Call::kResize:
      return "resize";
    case Call::kList:
      return "list";
    case Call::kMakeDirectory:
      return "make_directory";
    case Call::kRename:
      return "rename";
    case Call::kRemove:
      return "remove";
    case Call::kLink:
      return "link";
    case Call::kSyncDirectory:
      return "sync_directory";
    case Call::kLock:
      return "lock";
  }
  return "?";
}

SimulatedDisk::SimulatedDisk(std::uint64_t seed, DiskHost* host)
    : host_(host),
      latencies_(split(seed, 1)),
      failures_(split(seed, 2)),
      crash_random_(split(seed, 3)),
      corruption_random_(split(seed, 4)),
      files_(std::make_unique<DiskFiles>(*this)) {}

SimulatedDisk::~SimulatedDisk() = default;

env::Files& SimulatedDisk::files() { return *files_; }

// ---- Crashes

void SimulatedDisk::crash(Survival survival) {
  const std::uint64_t end = operations_ + 1;
  CrashOutcome crash_outcome{survival, Random{crash_random_.next() + operations_},
                             tree_.oldest().value_or(end), end};
  tree_.crash(crash_outcome);
  hash_.add(static_cast<std::uint64_t>(survival));
  restart();
}

void SimulatedDisk::kill() { restart(); }

void SimulatedDisk::restart() {
  ++boot_;
  tree_.unlock_all();
  on_ = true;
}

std::string SimulatedDisk::last_operation() const {
  return std::string{name_of(last_call_)} + " " + last_path_;
}

void SimulatedDisk::cut(bool before) {
  crash_point_ = 0;
  on_ = false;
  PowerCut cut{operations_, std::string{before ? "before" : "after"} + " operation " +
                                std::to_string(operations_) + ": " + last_operation()};
  const bool may_throw = host_ == nullptr || host_->power_cut(cut);
  if (may_throw && std::uncaught_exceptions() == 0) {
    throw cut;
  }
}

// ---- Steps that all calls have in common

void SimulatedDisk::note(Call call, const std::string& path, std::uint64_t detail) {
  hash_.add(static_cast<std::uint64_t>(call));
  hash_.add(std::string_view{path});
  hash_.add(detail);
}

std::optional<ErrorCode> SimulatedDisk::injected_error(Call call, const std::string& path) {
  std::optional<ErrorCode> code;
  for (DiskFault& fault : faults_) {
    if (fault.call != call || !path.contains(fault.path) || fault.times == 0) {
      continue;
    }
    if (fault.skip > 0) {
      --fault.skip;
    } else if (!code) {
      --fault.times;
      code = fault.code;
    }
  }
  return code;
}

Result<void> SimulatedDisk::begin(Call call, const std::string& path) {
  if (!on_) {
    return off(path);
  }
  if (const auto code = injected_error(call, path)) {
    note(call, path, static_cast<std::uint64_t>(*code));
    wait(call);
    return failure(*code, path);
  }
  return {};
}

Result<std::uint64_t> SimulatedDisk::begin_operation(Call call, const std::string& path) {
  if (on_) {
    ++operations_;
    last_call_ = call;
    last_path_ = path;
    if (crash_before_ && operations_ == crash_point_) {
      cut(true);
    }
  }
  const std::uint64_t operation = operations_;
  QUORATE_RETURN_IF_ERROR(begin(call, path));
  return operation;
}

void SimulatedDisk::finish(std::uint64_t operation) {
  if (!crash_before_ && operation == crash_point_) {
    cut(false);
  }
}

void SimulatedDisk::wait(Call call, std::uint64_t bytes) {
  const bool syncs = call == Call::kSync || call == Call::kSyncDirectory;
  const Latency& latency = call == Call::kRead    ? behavior_.read
                           : call == Call::kWrite ? behavior_.write
                           : syncs                ? behavior_.sync
                                                  : behavior_.name;
  const auto moved = call == Call::kWrite || behavior_.bytes_per_us == 0
                         ? Duration{0}
                         : Duration{static_cast<Duration::rep>(bytes / behavior_.bytes_per_us)};
  const Duration drawn = (latency.draw(latencies_) + moved) * behavior_.slowness +
                         (syncs ? behavior_.sync_delay : Duration{0});
  if (host_ != nullptr) {
    host_->busy(drawn);
  }
}

Result<DirectoryTree::PathLookup> SimulatedDisk::find(const std::string& path) const {
  if (!on_) {
    return off(path);
  }
  return tree_.find(path);
}

Result<void> SimulatedDisk::begin_query(Call call, const std::string& path) {
  if (auto begun = begin(call, path); !begun) {
    return begun;
  }
  note(call, path, 0);
  wait(call);
  return {};
}

// ---- Disk space

std::uint64_t SimulatedDisk::free_bytes() const {
  if (quota_ == 0) {
    return std::uint64_t{1} << 40U;
  }
  const std::uint64_t used = tree_.used_bytes();
  return used < quota_ ? quota_ - used : 0;
}

bool SimulatedDisk::fits(const FileContent& content, std::uint64_t size) const {
  const std::uint64_t now = blocks(content.size());
  const std::uint64_t then = blocks(size);
  return quota_ == 0 || then <= now || then - now <= free_bytes();
}

// ---- Contents

Result<std::size_t> SimulatedDisk::read(const std::string& path, const Inode& inode,
                                        std::uint64_t offset, std::span<std::byte> into) {
  QUORATE_RETURN_IF_ERROR(begin(Call::kRead, path));
  wait(Call::kRead, into.size());
  if (!on_) {
    return off(path);
  }
  if (!inode.content.readable(offset, into.size())) {
    return failure(ErrorCode::kIo, path);
  }
  const std::size_t count = inode.content.read(offset, into);
  note(Call::kRead, path, offset + count);
  return count;
}

SimulatedDisk::Target SimulatedDisk::resolve_target(const std::string& path, Inode& inode,
                                                    std::uint64_t offset) {
  const auto found = std::find_if(misdirections_.begin(), misdirections_.end(),
                                  [&](const Misdirection& one) { return path.contains(one.path); });
  if (found == misdirections_.end()) {
    return {&inode, offset};
  }
  const auto place = tree_.find(found->to);
  Inode* to = place && place.value().inode ? place.value().inode.get() : &inode;
  const Target target{to, offset + static_cast<std::uint64_t>(found->by)};
  misdirections_.erase(found);
  return target;
}

Result<void> SimulatedDisk::write(const std::string& path, Inode& inode, std::uint64_t offset,
                                  std::span<const std::string_view> parts) {
  std::string joined;
  if (parts.size() > 1) {
    for (const std::string_view part : parts) {
      joined += part;
    }
  }
  std::string_view bytes = parts.size() == 1 ? parts.front() : std::string_view{joined};
  const std::uint64_t number = operations_ + 1;
  const auto begun = begin_operation(Call::kWrite, path);
  Result<void> outcome;
  if (!begun) {
    outcome = begun.error();
  }
  if (!begun && !on_) {
    return outcome;
  }
  const Target target = resolve_target(path, inode, offset);
  if (outcome && !bytes.empty() && target.offset > kMaxFile - bytes.size()) {
    return Error{ErrorCode::kIo, path + ": the file would be too large"};
  }
  if (outcome && !fits(target.inode->content, target.offset + bytes.size())) {
    outcome = failure(ErrorCode::kExhausted, path);
  }
  if (outcome && !target.inode->content.writable(target.offset, bytes.size())) {
    return failure(ErrorCode::kIo, path);
  }
  if (!outcome) {
    // A failed write may leave a part of its data. If the disk is full, it leaves nothing.
    const std::uint64_t sectors = bytes.size() / FileContent::kSector;
    const bool any = outcome.error().code != ErrorCode::kExhausted && sectors > 0;
    bytes = bytes.substr(0, any ? failures_.below(sectors + 1) * FileContent::kSector : 0);
  }
  target.inode->content.write(number, target.offset, bytes);
  note(Call::kWrite, path, target.offset);
  hash_.add(bytes.size());
  hash_.add(bytes.substr(0, kHashed));
  hash_.add(bytes.substr(bytes.size() - std::min<std::size_t>(bytes.size(), kHashed)));
  finish(number);
  if (begun) {
    wait(Call::kWrite, bytes.size());
  }
  return outcome;
}

Result<void> SimulatedDisk::sync(const std::string& path, Inode& inode) {
  const std::uint64_t number = operations_ + 1;
  const std::uint64_t bytes = inode.content.unsynced_bytes();
  if (const auto begun = begin_operation(Call::kSync, path); !begun) {
    if (on_) {
      inode.content.forget(number);
      finish(number);
    }
    return begun.error();
  }
  // The data is durable only after this wait. If the machine crashes before, any part can be lost.
  wait(Call::kSync, bytes);
  if (!on_) {
    return off(path);
  }
  inode.content.sync(number);
  note(Call::kSync, path, bytes);
  finish(number);
  return {};
}

Result<void> SimulatedDisk::resize(const std::string& path, Inode& inode, std::uint64_t size) {
  const auto begun = begin_operation(Call::kResize, path);
  QUORATE_RETURN_IF_ERROR(begun);
  if (size > kMaxFile) {
    return Error{ErrorCode::kIo, path + ": the file would be too large"};
  }
  if (!fits(inode.content, size)) {
    wait(Call::kResize);
    return failure(ErrorCode::kExhausted, path);
  }
  inode.content.resize(begun.value(), size);
  note(Call::kResize, path, size);
  finish(begun.value());
  wait(Call::kResize);
  return {};
}

// ---- Names

Result<void> SimulatedDisk::change_names(Call call, const std::string& path,
                                         std::vector<DirectoryTree::Change> changes) {
  const auto begun = begin_operation(call, path);
  QUORATE_RETURN_IF_ERROR(begun);
  tree_.change(begun.value(), std::move(changes));
  note(call, path, 0);
  finish(begun.value());
  wait(call);
  return {};
}

Result<void> SimulatedDisk::sync_names(const std::string& path, const InodePtr& directory) {
  const std::uint64_t number = operations_ + 1;
  if (const auto begun = begin_operation(Call::kSyncDirectory, path); !begun) {
    if (on_) {
      tree_.forget(directory, number);
      finish(number);
    }
    return begun.error();
  }
  wait(Call::kSyncDirectory);
  if (!on_) {
    return off(path);
  }
  tree_.sync(directory, number);
  note(Call::kSyncDirectory, path, 0);
  finish(number);
  return {};
}

}  // namespace quorate::simenv
