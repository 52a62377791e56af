// Maintenance.Snapshot: sends the store as a stream, in etcd's format.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "server/calls/service_context.h"
#include "server/etcd_snapshot/snapshot_writer.h"
#include "server/grpc/router.h"

namespace quorate::server {

// SnapshotStreams: the actor that sends snapshots to clients. It sends one piece to each client in
// turn. It reads from views of the store, so the store can apply commands at the same time. The
// streams slow down while writes take long (transfer_rate.h).
//
// A view keeps compacted data on the disk, although not in the index. To free this space, the
// server ends the call of a client that stops reading (Reply::when_room_unless_stalled()).
class SnapshotStreams {
 public:
  // Requires: `context` outlives this object.
  SnapshotStreams(env::Env& env, ServiceContext& context);
  ~SnapshotStreams() { actor_->end(); }
  SnapshotStreams(const SnapshotStreams&) = delete;
  SnapshotStreams& operator=(const SnapshotStreams&) = delete;

  void end_actor() { actor_->end(); }
  // Begins to send a snapshot. Requires: runs on the applier.
  void open(kv::StoreView view, const rpc::Reply& reply);

 private:
  struct SnapshotStream {
    rpc::Reply reply;
    SnapshotWriter writer;
    std::shared_ptr<const bool> place;  // a copy of `places_`
    Instant next_read = Instant::min();
    std::string piece = {};        // the last one from the writer
    std::string_view unsent = {};  // the rest of `piece`
    std::uint64_t sent_bytes = 0;
    rpc::Permit permit = nullptr;  // for the next message
  };

  void work();
  // These functions return false if the stream has ended, or waits for its client.
  bool turn(const std::shared_ptr<SnapshotStream>& stream);
  bool read_piece(SnapshotStream& stream);
  bool send(const std::shared_ptr<SnapshotStream>& stream);

  ServiceContext& context_;
  const BackupLimits& limits_ = context_.settings.backups;
  const std::shared_ptr<const bool> places_ = std::make_shared<bool>();  // counts the streams
  env::Mailbox<std::shared_ptr<SnapshotStream>> mailbox_;
  std::vector<std::shared_ptr<SnapshotStream>> streams_;  // that do not wait for their clients
  env::Env& env_;
  std::unique_ptr<env::Actor> actor_;
};

void add_snapshot_service(rpc::Router& router, ServiceContext& context, SnapshotStreams& streams);

}  // namespace quorate::server
