// The Raft core with your own storage and network. Three members replicate a set of names.
//
// `File` stores the log, and a `Send` function is the network. Replace them with your own code.
#include <fcntl.h>
#include <quorate/c.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>
#include <iterator>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

using Clock = std::chrono::steady_clock;

namespace {

void demand(bool holds, const std::string& otherwise) {
  if (!holds) {
    std::cerr << otherwise << std::endl;
    std::_Exit(1);
  }
}

// ---- Your storage and your network

// Stores the state and the snapshot in one file. It writes a new file, syncs it, and renames it, so
// that a crash leaves either the old file or the new one.
class File {
 public:
  struct Content {
    std::string state;     // empty if nothing was stored
    std::string snapshot;  // empty if there is none
  };

  explicit File(std::string folder) : folder_(std::move(folder)), snapshot_(load().snapshot) {}

  // Replaces the state, and the snapshot if there is a new one. Returns whether both are durable.
  bool store(std::string_view state, std::optional<std::string_view> snapshot) {
    snapshot_ = snapshot.value_or(snapshot_);
    const std::string next = folder_ + "/new";
    std::ofstream file{next, std::ios::binary};
    file << state.size() << '\n' << state << snapshot_ << std::flush;
    return file && sync(next) && std::rename(next.c_str(), path().c_str()) == 0 && sync(folder_);
  }
  Content load() const {
    std::ifstream file{path(), std::ios::binary};
    std::size_t size = 0;
    file >> size;
    file.get();
    const std::string both{std::istreambuf_iterator<char>{file}, {}};
    return {both.substr(0, size), both.substr(std::min(size, both.size()))};
  }

 private:
  std::string path() const { return folder_ + "/kept"; }
  static bool sync(const std::string& path) {
    const int opened = ::open(path.c_str(), O_RDONLY);
    const bool synced = opened >= 0 && ::fsync(opened) == 0;
    ::close(opened);
    return synced;
  }

  std::string folder_;
  std::string snapshot_;
};

// Sends a message. It may be lost, duplicated, delayed or reordered.
using Send = std::function<void(std::uint64_t from, std::uint64_t to, std::string_view message)>;

// ---- A member, which connects them with the core

class Member {
 public:
  Member(std::uint64_t id, const std::string& folder) : id_(id), file_(folder) {
    const std::uint64_t member_ids[] = {1, 2, 3};
    const File::Content kept = file_.load();
    quorate_core_config config;
    quorate_core_config_init(&config);
    config.id = id;
    config.peers = member_ids;
    config.peer_count = std::size(member_ids);
    config.seed = id;
    config.now = now();
    config.state = kept.state.data();
    config.state_size = kept.state.size();
    config.snapshot = kept.snapshot.data();
    config.snapshot_size = kept.snapshot.size();
    check(quorate_core_create(&config, &core_, &error_));
  }
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;
  ~Member() { quorate_core_destroy(core_, nullptr); }

  // Adds a message from another member to the inbox of this member's thread. Can be called on any
  // thread.
  void arrived(std::uint64_t from, std::string_view bytes) {
    const std::scoped_lock lock{mutex_};
    inbox_.push_back({from, std::string{bytes}});
    changed_.notify_all();
  }
  // Waits until this member has exactly these names.
  void wait_for(const std::set<std::string>& names) {
    std::unique_lock lock{mutex_};
    changed_.wait(lock, [&] { return names_ == names; });
  }

  // Runs the core until `end` is set: passes the messages in the inbox to it, and carries out its
  // output. Proposes `name` whenever this member becomes the leader.
  void run(const std::stop_token& end, const Send& send, const std::string& name) {
    while (!end.stop_requested()) {
      for (const Packet& packet : next_packets(end)) {
        // The result is ignored, because a damaged message does not matter.
        quorate_core_step(core_, now(), packet.from, packet.bytes.data(), packet.bytes.size(),
                          nullptr, nullptr);
      }
      check(quorate_core_tick(core_, now(), &error_));
      propose_once_per_term(name);
      quorate_output* output = nullptr;
      check(quorate_core_take(core_, &output, &error_));
      carry_out(*output, send);
      quorate_output_free(output);
    }
  }

 private:
  struct Packet {
    std::uint64_t from;
    std::string bytes;
  };

  void check(quorate_status status) { demand(status == QUORATE_OK, error_.message); }
  static std::uint64_t now() {
    return std::chrono::duration_cast<std::chrono::microseconds>(Clock::now().time_since_epoch())
        .count();
  }
  static std::string_view text(const std::uint8_t* bytes, std::size_t size) {
    return {reinterpret_cast<const char*>(bytes), size};
  }

  std::vector<Packet> next_packets(const std::stop_token& end) {
    std::uint64_t deadline = 0;
    check(quorate_core_deadline(core_, &deadline, &error_));
    const auto timeout = std::chrono::microseconds{std::min(deadline, now() + 1'000'000)};
    std::unique_lock lock{mutex_};
    changed_.wait_until(lock, end, Clock::time_point{timeout}, [&] { return !inbox_.empty(); });
    return std::exchange(inbox_, {});
  }
  // Proposes a command, unless this member has done so in this term. Only the leader accepts it.
  // Each new leader repeats the command, because the entry of its predecessor may be lost.
  void propose_once_per_term(const std::string& command) {
    quorate_state state{};
    check(quorate_core_state(core_, &state, &error_));
    if (state.term != proposed_in_ &&
        quorate_core_propose(core_, now(), command.data(), command.size(), nullptr, nullptr,
                             nullptr) == QUORATE_OK) {
      proposed_in_ = state.term;
    }
  }
  void carry_out(const quorate_output& output, const Send& send) {
    if (output.state != nullptr) {
      std::optional<std::string_view> snapshot;
      if (output.snapshot != nullptr) {
        snapshot = text(output.snapshot, output.snapshot_size);
      }
      const bool stored = file_.store(text(output.state, output.state_size), snapshot);
      demand(stored, "the state is not stored, so no message may be sent");
    }
    for (std::size_t i = 0; i < output.message_count; ++i) {
      const quorate_message& message = output.messages[i];
      send(id_, message.to, text(message.bytes, message.size));
    }
    const std::scoped_lock lock{mutex_};
    for (std::size_t i = 0; i < output.apply_count; ++i) {
      const quorate_apply& entry = output.applies[i];
      if (entry.kind == QUORATE_APPLY_COMMAND) {
        names_.emplace(text(entry.bytes, entry.size));
        changed_.notify_all();
      }
    }
  }

  std::uint64_t id_;
  File file_;
  quorate_core core_{};
  quorate_error error_{};
  std::uint64_t proposed_in_ = 0;  // a term
  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::vector<Packet> inbox_;
  std::set<std::string> names_;  // the state machine
};

// ---- The program

// Starts all members, adds a name, and returns when all members have this name and the names of
// earlier runs.
void live(const std::filesystem::path& folder, std::set<std::string> names,
          const std::string& added) {
  std::map<std::uint64_t, Member> members;
  for (const std::uint64_t id : {1, 2, 3}) {
    const auto own = folder / std::to_string(id);
    std::filesystem::create_directories(own);
    members.try_emplace(id, id, own);
  }
  // All members are in this process, so a call delivers a message. A real program uses sockets.
  const Send send = [&](std::uint64_t from, std::uint64_t to, std::string_view message) {
    members.at(to).arrived(from, message);
  };
  std::vector<std::jthread> threads;  // destroyed first, because they use the objects above
  for (auto& [id, member] : members) {
    threads.emplace_back([&](const std::stop_token& end) { member.run(end, send, added); });
  }
  names.insert(added);
  for (auto& [id, member] : members) {
    member.wait_for(names);
  }
  std::cout << "all three members have " << names.size() << " names" << std::endl;
}

}  // namespace

int main() {
  const auto folder =
      std::filesystem::temp_directory_path() / ("core_with_parts-" + std::to_string(::getpid()));
  live(folder, {}, "ada");
  live(folder, {"ada"}, "grace");  // the first name must still be on disk
  std::filesystem::remove_all(folder);
}
