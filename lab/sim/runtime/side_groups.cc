#include "lab/sim/runtime/side_groups.h"

#include <algorithm>

#include "lab/sim/runtime/registers.h"

namespace quorate::simenv {
namespace {

constexpr Duration kBetweenSideRequests = std::chrono::milliseconds{40};
constexpr std::uint64_t kSideSnapshotBytes = 1000;
constexpr std::uint64_t kRoomForCommands = 64U << 10U;

}  // namespace

void set_side_group_options(RuntimeOptions& options) {
  // If the log is small, only its budget causes snapshots and flushes.
  const bool is_small = options.log.max_segments < wal::WalOptions{}.max_segments;
  const std::uint64_t bytes = is_small ? SnapshotPolicy{}.after_bytes : kSideSnapshotBytes;
  options.group_options[kSideGroups.front()].snapshot_after_bytes = bytes;
  options.group_options[kFlushedSideGroup].snapshot_after_bytes = 0;
  options.snapshots.flush_after_bytes = bytes;
  options.limits.max_command_bytes = kRoomForCommands;
}

void create_side_groups(Runtime& node, NodeId id, const Members& members) {
  for (const GroupId group : {kSideGroups[0], kSideGroups[1], leaderless_group_of(id)}) {
    if (!std::ranges::contains(node.groups(), group)) {
      node.create(group, members, [](const Outcome&) {});
    }
  }
}

void use_side_groups(World& world, const GroupFaults::NodeOf& node, Instant end) {
  const auto query = [](const Outcome&, StateMachine* machine) {
    if (const auto* registers = dynamic_cast<Readable*>(machine)) {
      static_cast<void>(registers->get("k"));
    }
  };
  for (std::size_t i = 0; i < world.machines().size(); ++i) {
    Runtime* const one = node(i);
    if (one == nullptr) {
      continue;
    }
    for (const GroupId group : kSideGroups) {
      one->propose(group, Registers::command(sim::Act::kPut, "k", std::string(200, 'v')),
                   RequestRoute::kThisMember, [](const Outcome&) {});
      one->read(group, ReadKind::kLocal, RequestRoute::kThisMember, query);
    }
    one->propose(leaderless_group_of(NodeId{i + 1}),
                 Bytes::copy_of(std::string(kRoomForCommands / 8, 'x')),
                 RequestRoute::kThroughLeader, [](const Outcome&) {});
  }
  if (world.now() < end) {
    world.after(kBetweenSideRequests, [&world, node, end] { use_side_groups(world, node, end); });
  }
}

}  // namespace quorate::simenv
