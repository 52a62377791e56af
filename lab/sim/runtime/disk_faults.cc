#include "lab/sim/runtime/disk_faults.h"

#include <algorithm>

#include "wal/data_directory.h"
#include "wal/recovery.h"
#include "wal/segment_files.h"

namespace quorate::simenv {
namespace {

constexpr const char* kLogFiles = "/log/";
constexpr const char* kSnapshotFiles = "/snapshots/";
constexpr std::uint64_t kSectorBytes = 512;
constexpr std::uint64_t kRecentBytes = 4096;
constexpr Duration kLook = std::chrono::milliseconds{100};
// After this number of operations, there is certainly another write behind the misdirected one.
constexpr std::uint64_t kOperationsBehind = 20;

std::vector<std::string> paths_with(const SimulatedDisk& disk, const std::string& text) {
  std::vector<std::string> found;
  for (const std::string& path : disk.paths()) {
    const auto contains = [&path](std::string_view part) { return path.contains(part); };
    if (contains(text) && !contains(wal::kSparePrefix) && !contains(wal::kUnfinishedPrefix)) {
      found.push_back(path);
    }
  }
  return found;
}

}  // namespace

void DiskFaults::add_failures_to(Faults& faults) {
  faults.add("failed read", 2, [this](Faults::Fault& fault) {
    fault.victim->disk().inject({.call = Call::kRead,
                                 .path = kLogFiles,
                                 .times = static_cast<std::uint32_t>(fault.random.between(1, 4))});
    world_.after(fault.length, [victim = fault.victim] { victim->disk().clear_faults(); });
  });
  faults.add("failed write", 2, [this](Faults::Fault& fault) { fail_a_write(fault); });
  faults.add("full disk", 2, [this](Faults::Fault& fault) { fill_up(fault); });
  faults.add("slow disk", 2, [this](Faults::Fault& fault) { slow_down(fault); });
}

void DiskFaults::add_log_corruption_to(Faults& faults, std::uint32_t segment_bytes) {
  faults.add("corrupt log entry", 4, [this, segment_bytes](Faults::Fault& fault) {
    // Restarts the node in half of the cases, so that it finds the damage at its start. Otherwise,
    // it finds the damage when it reads the entries.
    const bool crashes = fault.random.one_in(2);
    if (crashes) {
      damaged().crash(Survival::kAny);
      world_.start_after(fault.length, damaged());
    }
    fault.happened = flip_bits(damaged().disk(), fault.random, segment_bytes, false) > 0 || crashes;
  });
}

// Some links of the node fail before the corruption. So other members may lack the entry, and they
// answer at different times during the repair. More crashes of the node can interrupt the repair.
void DiskFaults::add_recent_corruption_to(Faults& faults,
                                          const std::function<void()>& make_leader) {
  faults.add("corrupt recent log entry", 4, [this, &faults, make_leader](Faults::Fault& fault) {
    make_leader();
    const Duration cut = fault.random.between(Duration{10'000}, Duration{100'000});
    const Duration crash = cut + fault.random.between(Duration{10'000}, Duration{400'000});
    world_.after(cut, [this, &faults, length = fault.length, random = fault.random] {
      faults.cut_some_links(damaged(), 2 * length, random);
    });
    world_.after(crash, [this, &faults, random = fault.random]() mutable {
      if (!faults.is_stopped()) {
        damaged().crash(Survival::kAny);
        corrupt_recent_entry(random);
        faults.crash_again(damaged(), random.between(1, 4), random);
      }
    });
  });
}

void DiskFaults::add_lost_data_to(Faults& faults) {
  faults.add("misdirected write", 3, [this](Faults::Fault& fault) { misdirect(fault); });
  faults.add("corrupt snapshot", 3, [this](Faults::Fault& fault) { corrupt_a_snapshot(fault); });
}

std::size_t DiskFaults::flip_bits(SimulatedDisk& disk, Random& random, std::uint32_t segment_bytes,
                                  bool newest) {
  const std::vector<std::string> segments = paths_with(disk, kLogFiles);
  std::size_t flipped = 0;
  for (std::size_t i = 0; i + (newest ? 0 : 1) < segments.size(); ++i) {
    flipped += disk.damage(segments[i], random.below(segment_bytes), DamageKind::kBit) ? 1 : 0;
  }
  return flipped;
}

bool DiskFaults::may_crash(const Machine& machine) const {
  return machine.index() != damaged_ || world_.now() >= unsafe_until_;
}

// Makes a write or a sync fail, which stops the node. Restarts it after a while.
void DiskFaults::fail_a_write(Faults::Fault& fault) {
  fault.happened = may_crash(*fault.victim);
  if (fault.happened) {
    const Call call = fault.random.one_in(2) ? Call::kWrite : Call::kSync;
    fault.victim->disk().inject({.call = call, .path = kLogFiles});
    restart_after(fault, *fault.victim);
  }
}

// Fills the disk. A state machine that writes its state to a file can then stop.
void DiskFaults::fill_up(Faults::Fault& fault) {
  fault.happened = may_crash(*fault.victim);
  if (fault.happened) {
    SimulatedDisk& disk = fault.victim->disk();
    disk.set_quota(disk.used_bytes() + fault.random.below(1U << 16U));
    restart_after(fault, *fault.victim);
  }
}

void DiskFaults::restart_after(const Faults::Fault& fault, Machine& machine) {
  stopped_.push_back(&machine);
  const bool power_cut = Random{fault.random}.one_in(2);
  world_.after(fault.length, [this, &machine, power_cut] { restart(machine, power_cut); });
}

void DiskFaults::restart(Machine& machine, bool power_cut) {
  if (std::erase(stopped_, &machine) == 0) {
    return;
  }
  machine.disk().clear_faults();
  machine.disk().set_quota(0);
  if (power_cut) {
    machine.crash(Survival::kAny);
  } else {
    machine.kill();
  }
  machine.start();
}

void DiskFaults::slow_down(Faults::Fault& fault) {
  SimulatedDisk& disk = fault.victim->disk();
  fault.happened = disk.behavior().sync.longest <= DiskBehavior{}.sync.longest;
  if (!fault.happened) {
    return;  // the disk is slow during the whole run
  }
  disk.behavior().slowness = static_cast<std::uint32_t>(fault.random.between(5, 64));
  world_.after(fault.length, [&disk] { disk.behavior().slowness = 1; });
}

// Misdirects a write: either to an unused place further on in the same segment, or to the oldest
// segment, whose data it overwrites.
void DiskFaults::misdirect(Faults::Fault& fault) {
  Machine& victim = damaged();
  const bool stopping = std::ranges::contains(stopped_, &victim);
  const auto segments = paths_with(victim.disk(), kLogFiles);
  fault.happened = victim.up() && !stopping && !segments.empty() && may_crash(victim);
  if (!fault.happened) {
    return;
  }
  if (fault.random.one_in(2)) {
    const auto by = static_cast<std::int64_t>(kSectorBytes * fault.random.between(1, 8));
    victim.disk().misdirect(kLogFiles, {}, by);
  } else {
    victim.disk().misdirect(kLogFiles, segments.front(), 0);
  }
  unsafe_until_ = kNever;
  watch_misdirected(victim.disk().operations());
}

void DiskFaults::watch_misdirected(std::uint64_t as_of) {
  world_.after(kLook, [this, as_of] {
    const SimulatedDisk& disk = damaged().disk();
    if (disk.misdirections() > 0) {
      watch_misdirected(disk.operations());
      return;
    }
    if (disk.operations() < as_of + kOperationsBehind) {
      watch_misdirected(as_of);
      return;
    }
    unsafe_until_ = world_.now();
  });
}

// Corrupts a snapshot, and restarts the node after a while. The restart is necessary if the state
// machine had to restore this snapshot, because the replica then stops.
void DiskFaults::corrupt_a_snapshot(Faults::Fault& fault) {
  fault.happened = may_crash(damaged()) && damaged().disk().damage_somewhere(kSnapshotFiles);
  if (fault.happened) {
    restart_after(fault, damaged());
  }
}

void DiskFaults::corrupt_recent_entry(Random& random) {
  constexpr int kAttempts = 10;
  SimulatedDisk copy{1};
  const auto read_log = [&copy] {
    // A server keeps the directory of its node inside of its data directory.
    const char* const directory =
        copy.files().exists("/data/member") ? "/data/member/node" : "/data";
    const auto identity = wal::DataDirectory::read_identity(copy.files(), directory);
    return identity ? wal::Recovery::read(copy.files(), wal::DataDirectory::log_of(directory),
                                          identity.value(), env::OpenMode::kRead, {})
                    : identity.error();
  };
  copy.copy_from(damaged().disk());
  auto before = read_log();
  if (!before || before.value().tip().offset <= wal::kFirstBatch) {
    return;
  }
  const std::uint64_t end = before.value().tip().offset;
  const std::string path = before.value().segments().back().path;
  for (int i = 0; i < kAttempts; ++i) {
    const std::uint64_t offset =
        random.between(std::max(end, wal::kFirstBatch + kRecentBytes) - kRecentBytes, end - 1);
    copy.copy_from(damaged().disk());
    copy.damage(path, offset, DamageKind::kBit);
    auto after = read_log();
    if (after && after.value().tip().sequence == before.value().tip().sequence &&
        after.value().replay().lost().size() > before.value().replay().lost().size()) {
      damaged().disk().damage(path, offset, DamageKind::kBit);
      return;
    }
  }
}

void DiskFaults::heal() {
  for (const auto& machine : world_.machines()) {
    machine->disk().clear_faults();
    machine->disk().set_quota(0);
    machine->disk().behavior().slowness = 1;
  }
  while (!stopped_.empty()) {
    restart(*stopped_.back(), true);
  }
}

void DiskFaults::damage_all(Random& random) {
  constexpr std::uint64_t kPages = 6;
  for (const auto& each : world_.machines()) {
    SimulatedDisk& disk = each->disk();
    auto files = paths_with(disk, kLogFiles);
    if (!files.empty()) {
      files.pop_back();  // damage to the last write would look like a torn write
    }
    const auto snapshots = paths_with(disk, kSnapshotFiles);
    files.insert(files.end(), snapshots.begin(), snapshots.end());
    for (const std::string& path : files) {
      for (std::uint64_t page = 0; page < kPages; ++page) {
        disk.damage(path, random.below(1U << 14U),
                    page % 2 == 0 ? DamageKind::kPage : DamageKind::kSector);
      }
    }
  }
}

}  // namespace quorate::simenv
