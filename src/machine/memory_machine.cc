#include "quorate/memory_machine.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <fstream>
#include <optional>
#include <stdexcept>
#include <utility>

#include "base/result.h"
#include "env/posix/files.h"
#include "machine/forked_call.h"
#include "machine/saved_state.h"
#include "wire/checksum.h"

namespace quorate {
namespace {

// States up to this size are saved in this process, because this takes as long as a fork.
constexpr std::uint64_t kSmallState = std::uint64_t{1} << 20U;
// All states count as large when the process has grown by this amount times the number of state
// machines.
constexpr std::uint64_t kLargeGrowth = std::uint64_t{64} << 20U;
// A large state is synced in steps of this size, because one large sync would delay the syncs of
// the log for a second.
constexpr std::uint64_t kBytesPerSync = std::uint64_t{1} << 20U;
// After so many failed snapshots in a row, the state is saved in this process.
constexpr int kMaxFailures = 3;

std::atomic<std::uint64_t> machines_in_process{0};

// The size of the state that MemoryMachine::hash() has saved on this thread, if it was called.
thread_local std::optional<std::uint64_t> saved_for_hash;

// The result of a child process that computes a hash.
struct ComputedHash {
  std::uint64_t hash = 0;
  std::optional<std::uint64_t> saved;  // saved_for_hash
};

// Returns the number of bytes that this process has in memory, or 0 if /proc is not mounted.
std::uint64_t resident_memory() {
  std::uint64_t all_pages = 0;
  std::uint64_t resident_pages = 0;
  std::ifstream{"/proc/self/statm"} >> all_pages >> resident_pages;
  return resident_pages * static_cast<std::uint64_t>(::getpagesize());
}

// Returns how long save() may take. Even on a busy machine, it saves 4 MB in a second.
std::chrono::seconds time_to_save(std::uint64_t size) {
  return std::chrono::seconds{60 + (size >> 22U)};
}

// Writes the files of a snapshot. `produce` passes the state to its argument in pieces. Returns the
// size of the state.
Result<std::uint64_t> write_in_pieces(
    const std::string& folder,
    const std::function<Result<void>(const ForkedCall::Receive&)>& produce) {
  env::PosixFiles files;
  const auto file = files.open(env::join(folder, kStateFile), env::OpenMode::kOverwrite);
  QUORATE_RETURN_IF_ERROR(file);
  std::uint64_t size = 0;
  wire::RunningChecksum checksum;
  const auto append = [&](std::string_view piece) {
    const std::uint64_t offset = std::exchange(size, size + piece.size());
    checksum.add(piece);
    const Result<void> appended = file.value()->write(offset, piece);
    const bool is_sync_due = size / kBytesPerSync > offset / kBytesPerSync;
    return appended && is_sync_due ? file.value()->sync() : appended;
  };
  QUORATE_RETURN_IF_ERROR(produce(append));
  QUORATE_RETURN_IF_ERROR(file.value()->sync());
  QUORATE_RETURN_IF_ERROR(write_state_checksum(files, folder, checksum.value()));
  return size;
}

}  // namespace

// Statistics of earlier calls of save(), which decide how the next snapshot or hash is computed.
// Unfinished snapshots and hashes share this object, because they update it when they end.
struct MemoryMachine::SaveHistory {
  SaveHistory() { ++machines_in_process; }
  SaveHistory(const SaveHistory&) = delete;
  SaveHistory& operator=(const SaveHistory&) = delete;
  ~SaveHistory() { --machines_in_process; }

  // An estimate: the size of the state that was saved or loaded last, plus the commands since then.
  std::atomic<std::uint64_t> size{0};
  std::atomic<int> failures{0};        // of snapshots in a child process, in a row
  std::atomic<bool> hash_saves{true};  // false if a derived class computes hash() without save()
  std::uint64_t counted_memory = resident_memory();  // growth is measured from here

  // Returns `size`. First adds any large growth of the process, because short commands can create a
  // large state.
  std::uint64_t estimate() {
    const std::uint64_t memory = resident_memory();
    counted_memory = std::min(counted_memory, memory);
    if (memory - counted_memory > kLargeGrowth * machines_in_process) {
      size += memory - std::exchange(counted_memory, memory);
    }
    return size;
  }
};

MemoryMachine::MemoryMachine() : history_(std::make_shared<SaveHistory>()) {}

// Returns no position, because the state is lost when the process ends. The node restores it from
// the latest snapshot and the log.
Result<std::string> MemoryMachine::open() { return std::string{}; }

Result<void> MemoryMachine::apply(std::span<const Command> batch, std::string_view /*position*/,
                                  std::vector<Result<std::string>>& results) {
  for (const Command& command : batch) {
    try {
      results.emplace_back(execute(command.payload));
    } catch (const Rejected& rejected) {
      results.emplace_back(rejected.error());
    }
    history_->size += command.payload.size();
  }
  return {};
}

Result<StateMachine::FinishSnapshot> MemoryMachine::snapshot(const std::string& folder) {
  const std::uint64_t estimate = history_->estimate();
  if (estimate <= kSmallState || history_->failures >= kMaxFailures || !may_fork()) {
    std::string state = save();
    history_->size = state.size();
    history_->failures = 0;
    return FinishSnapshot{[folder, state = std::move(state)]() -> Result<void> {
      const auto size = write_in_pieces(folder, [&state](const auto& append) -> Result<void> {
        for (std::size_t offset = 0; offset < state.size(); offset += kBytesPerSync) {
          QUORATE_RETURN_IF_ERROR(append(std::string_view{state}.substr(offset, kBytesPerSync)));
        }
        return {};
      });
      QUORATE_RETURN_IF_ERROR(size);
      return {};
    }};
  }
  const auto child = ForkedCall::begin(
      [this](const ForkedCall::Send& send) { save_in_pieces(send); }, time_to_save(estimate));
  if (!child) {
    ++history_->failures;
    return child.error();
  }
  return FinishSnapshot{[folder, child = *child, history = history_]() -> Result<void> {
    const auto size =
        write_in_pieces(folder, [&child](const auto& append) { return child->finish(append); });
    history->failures = size ? 0 : history->failures + 1;
    QUORATE_RETURN_IF_ERROR(size);
    history->size = *size;
    return {};
  }};
}

Result<void> MemoryMachine::restore(const std::string& folder, std::string_view /*position*/) {
  env::PosixFiles files;
  auto state = read_state(files, folder);
  QUORATE_RETURN_IF_ERROR(state);
  history_->size = state->size();
  return load(*state);
}

void MemoryMachine::save_in_pieces(const std::function<void(std::string_view)>& write) const {
  write(save());
}

std::uint64_t MemoryMachine::hash() {
  std::uint64_t size = 0;
  wire::RunningChecksum checksum;
  save_in_pieces([&](std::string_view piece) {
    size += piece.size();
    checksum.add(piece);
  });
  history_->size = size;
  saved_for_hash = size;
  return checksum.value();
}

StateMachine::FinishHash MemoryMachine::begin_hash() {
  const std::uint64_t estimate = history_->estimate();
  if (estimate <= kSmallState || !history_->hash_saves || !may_fork()) {
    return {};
  }
  const auto child = ForkedCall::begin(
      [this](const ForkedCall::Send& send) {
        saved_for_hash.reset();
        const std::uint64_t hashed = hash();
        const ComputedHash computed{hashed, saved_for_hash};
        send({reinterpret_cast<const char*>(&computed), sizeof computed});
      },
      time_to_save(estimate));
  if (!child) {
    throw std::runtime_error{child.error().message};
  }
  return [child = *child, history = history_] {
    ComputedHash computed;
    const auto received = child->finish([&computed](std::string_view bytes) {
      std::memcpy(&computed, bytes.data(), sizeof computed);
      return Result<void>{};
    });
    if (!received) {
      throw std::runtime_error{received.error().message};
    }
    history->hash_saves = computed.saved.has_value();
    history->size = computed.saved.value_or(history->size);
    return computed.hash;
  };
}

}  // namespace quorate
