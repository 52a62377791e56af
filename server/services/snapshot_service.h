// Maintenance.Snapshot: sends the store as a stream, in etcd's format.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "server/backup_format/snapshot_writer.h"
#include "server/calls/service_context.h"
#include "server/grpc/router.h"

namespace quorate::server {

// SnapshotStreams: the actor that sends snapshots to clients. It sends one piece to each client in
// turn. It reads from views of the store, so the store can apply commands at the same time. A
// client that does not read receives no more pieces, but its view keeps compacted data on the disk.
// So the server ends a stream whose client has read nothing for a minute. The streams slow down
// while writes take long (transfer_rate.h).
class SnapshotStreams {
 public:
  // Requires: `context` outlives this object.
  SnapshotStreams(env::Env& env, ServiceContext& context);
  ~SnapshotStreams() { actor_->end(); }
  SnapshotStreams(const SnapshotStreams&) = delete;
  SnapshotStreams& operator=(const SnapshotStreams&) = delete;

  void end_actor() { actor_->end(); }
  // Begins to send a snapshot. Thread-safe.
  void open(kv::StoreView view, const rpc::Reply& reply);

 private:
  // The state of a stream after its turn: it can continue, it must wait, or it has ended.
  enum class StreamProgress : std::uint8_t { kOn, kWaiting, kOver };

  struct SnapshotStream {
    rpc::Reply reply;
    SnapshotWriter writer;
    Instant next_read = Instant::min();
    std::string piece = {};        // the last one from the writer
    std::string_view unsent = {};  // the rest of `piece`
    std::uint64_t sent_bytes = 0;
    Instant deadline = kNever;  // set while the client is too slow
  };

  void work();
  StreamProgress turn(SnapshotStream& stream);
  StreamProgress read_piece(SnapshotStream& stream);
  StreamProgress fail(const SnapshotStream& stream, const Error& error);
  void send(SnapshotStream& stream);

  ServiceContext& context_;
  const BackupLimits& limits_ = context_.settings.backups;
  env::Mailbox<std::unique_ptr<SnapshotStream>> mailbox_;
  std::vector<std::unique_ptr<SnapshotStream>> arrived_;
  std::vector<std::unique_ptr<SnapshotStream>> streams_;
  Duration pause_{};  // until the next turn
  env::Env& env_;
  std::unique_ptr<env::Actor> actor_;
};

void add_snapshot_service(rpc::Router& router, ServiceContext& context, SnapshotStreams& streams);

}  // namespace quorate::server
