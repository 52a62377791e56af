// Checks that no internal type has the same name as a type of the public API. The linker would not
// report this, and use one type for both. This file includes all headers, so the compiler reports
// equal names.
#include <gtest/gtest.h>

#include "quorate/event.h"
#include "quorate/group.h"
#include "quorate/group_status.h"
#include "quorate/memory_machine.h"
#include "quorate/node.h"
#include "quorate/options.h"
#include "quorate/outcome.h"
#include "quorate/raft/codec.h"
#include "quorate/result.h"
#include "quorate/state_machine.h"
#include "quorate/types.h"
#include "quorate/version.h"
#include "raft/core.h"
#include "raft/fail_stop.h"
#include "raft/invariants.h"
#include "raft/log.h"
#include "raft/trace.h"
#include "runtime/driver/raft_driver.h"
#include "runtime/peer_network.h"
#include "runtime/peers/peer_messages.h"
#include "runtime/replica/replica.h"
#include "runtime/replica/replica_recovery.h"
#include "runtime/replica_starter.h"
#include "runtime/runtime.h"
#include "runtime/worker_actors.h"
#include "runtime/workers/applier.h"
#include "runtime/workers/snapshotter.h"
#include "transport/transport.h"
#include "wal/wal.h"

namespace quorate {
namespace {

TEST(PublicNames, AreDefinedOnce) {
  // Types with equal names are permitted in different namespaces.
  static_assert(!std::is_same_v<Group, wal::GroupLog>);
  static_assert(!std::is_same_v<Refusal, net::HandshakeRefusal>);
}

}  // namespace
}  // namespace quorate
