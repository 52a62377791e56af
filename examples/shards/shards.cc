// A sharded map that can be larger than the memory. Each shard is a group with its own members and
// leader, and all shards of a node share one RocksDB (shard.h). shards_test.cc is the crash test.
//
//     shards DIRECTORY ADDRESS [--new | --join ID] MEMBER...
//
// A node starts without shards, and reads these lines from standard input:
//
//     create SHARD [FOLDER]        on each MEMBER: creates a shard, empty or from a backup
//     append SHARD KEY TEXT        on any member of the shard
//     get SHARD KEY
//     backup SHARD FOLDER
//
// Three steps move a shard from node FROM to node TO, while it serves requests:
//
//     join SHARD                   on node TO
//     move SHARD FROM TO ADDRESS   on the shard's leader; ADDRESS is that of node TO
//     drop SHARD                   on node FROM: deletes the shard's data
#include <quorate/node.h>

#include <algorithm>
#include <condition_variable>
#include <filesystem>
#include <iostream>
#include <mutex>
#include <sstream>

#include "shard.h"

using namespace quorate;

namespace {

std::string text_of(const Outcome& outcome) { return outcome.done() ? "ok" : describe(outcome); }

// Lets a thread wait until the members or the leader of a shard change.
class Changes {
 public:
  void notify() {
    const std::scoped_lock lock{mutex_};
    has_changed_ = true;
    changed_.notify_one();
  }
  // Returns false if nothing has changed between the previous call and `deadline`.
  bool wait_until(std::chrono::steady_clock::time_point deadline) {
    std::unique_lock lock{mutex_};
    return changed_.wait_until(lock, deadline,
                               [this] { return std::exchange(has_changed_, false); });
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool has_changed_ = false;
};

// Adds the new member, waits until it has the data and votes, and then removes the old one. So the
// shard never has fewer copies than before. After a failure, the move can be repeated.
std::string move_shard(const Group& shard, NodeId from, const Member& to, Changes& changes) {
  if (from == to.id) {
    return "FROM and TO must be different nodes";
  }
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes{1};
  do {
    const Result<GroupStatus> status = shard.status().get();
    if (!status) {
      return status.error().message;
    }
    if (status->role != Role::kLeader) {
      return "this node does not lead the shard; retry the move on the leader";
    }
    if (!std::ranges::contains(status->members, to.id, &Member::id)) {
      if (const Outcome added = shard.add(to).get(); !added.done()) {
        return describe(added);
      }
    } else if (std::ranges::contains(status->voters, to.id) && status->old_voters.empty()) {
      // The next change must wait until this one is committed. A read waits for exactly that.
      const auto applied = shard
                               .read([](const Shard&) { return true; }, ReadKind::kLocal,
                                     {.min_index = status->configuration_index})
                               .get();
      if (!applied) {
        return describe(applied.outcome);
      }
      const bool is_moved = !std::ranges::contains(status->members, from, &Member::id);
      return is_moved ? "ok" : text_of(shard.remove(from).get());
    }
  } while (changes.wait_until(deadline));
  return "the new member has not caught up yet; retry the move";
}

// Deletes the data only after the node has removed the group, which it refuses while it is a
// member. After a crash between these steps, the drop can be repeated.
std::string drop_shard(Node& node, const Database& db, GroupId id) {
  if (const Outcome removed = node.remove(id).get(); !removed.done()) {
    return describe(removed);
  }
  Shard{db, id}.erase();
  return "ok";
}

// Reads RocksDB on this thread, where a slow read delays no command. The empty read before it waits
// until this node has applied all acknowledged commands, or has finished a restore.
std::string get(const Group& shard, const Database& db, const std::string& key) {
  while (true) {
    if (const auto barrier = shard.read([](const Shard&) { return true; }).get(); !barrier) {
      return describe(barrier.outcome);
    }
    if (const auto value = Shard{db, shard.id()}.get(key)) {
      return *value;
    }
  }
}

std::string answer(Node& node, const Database& db, const NodeOptions& options, Changes& changes,
                   const std::string& line) {
  std::istringstream words{line};
  std::string verb;
  std::uint64_t number = 0;
  if (!(words >> verb >> number)) {
    return "write a command and the number of a shard; see shards.cc";
  }
  const Group shard = node.group(GroupId{number});
  std::string rest;
  std::getline(words >> std::ws, rest);
  if (verb == "create") {
    return text_of(node.create(shard.id(), options.members, rest).get());
  }
  if (verb == "append") {
    const Outcome outcome = shard.propose(rest).get();
    return outcome.done() ? outcome.result : describe(outcome);
  }
  if (verb == "get") {
    return get(shard, db, rest);
  }
  if (verb == "backup") {
    return text_of(shard.backup(rest).get());
  }
  if (verb == "join") {
    return text_of(node.join(shard.id()).get());
  }
  if (verb == "drop") {
    return drop_shard(node, db, shard.id());
  }
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  if (std::string address; verb == "move" && std::istringstream{rest} >> from >> to >> address) {
    return move_shard(shard, NodeId{from}, {NodeId{to}, address}, changes);
  }
  return "the commands are create, append, get, backup, join, move and drop; see shards.cc";
}

void run(NodeOptions options) {
  std::filesystem::create_directories(options.directory);
  const Database db = open_database(options.directory + "/rocksdb");
  options.directory += "/raft";
  options.groups = {};
  options.snapshot_after_bytes = 0;  // the state is on disk, so flush() can shorten the log
  options.apply_threads = 4;         // so that a slow shard does not delay the others
  // A node that misses less than three quarters of this much copies no shard when it returns.
  options.log_bytes = std::uint64_t{2} << 30U;
  Changes changes;
  options.on_event = [&changes](const NodeEvent& event) {
    using enum NodeEvent::Kind;
    if (event.kind == kMembers || event.kind == kRole) {
      changes.notify();
    } else if (event.kind == kStateMachineFailed || event.kind == kFenced ||
               event.kind == kDiskFailed) {
      std::cerr << event << '\n';
    }
  };
  const auto shards = [db](GroupId id) { return std::make_unique<Shard>(db, id); };
  Result<Node> node = Node::open(options, shards);
  if (!node) {
    throw std::runtime_error{node.error().message};
  }
  for (std::string line; std::getline(std::cin, line);) {
    std::cout << answer(*node, db, options, changes, line) << std::endl;
  }
}

}  // namespace

int main(int argc, char** argv) {
  try {
    run(options_from_arguments(argc, argv).value());
  } catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
  }
}
