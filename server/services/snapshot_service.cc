#include "server/services/snapshot_service.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "server/proto/maintenance.pb.h"

namespace quorate::server {
namespace {

class SnapshotCall final : public rpc::StreamHandler<pb::SnapshotRequest, pb::SnapshotResponse> {
 public:
  SnapshotCall(rpc::Call& call, ServiceContext& context, SnapshotStreams& streams)
      : StreamHandler(call), context_(context), streams_(streams) {}

  void on_request(const pb::SnapshotRequest& /*request*/) override {
    auto identity = std::make_shared<ClientIdentity>(context_.tokens.identify(call().metadata()));
    if (!identity->status.ok()) {
      call().finish(identity->status);
      return;
    }
    context_.backend.read_store(
        Freshness::kLocal, [&context = context_, &streams = streams_, identity,
                            reply = call().reply()](const rpc::Status& status, kv::Store* store) {
          if (!status.ok()) {
            reply.finish(status);
            return;
          }
          const auto refusal = store->auth().check_administrator(identity->caller());
          if (refusal != kv::StoreRefusal::kNone) {
            reply.finish(status_of(refusal));
            return;
          }
          auto view = store->view();
          if (view) {
            streams.open(std::move(*view), reply);
          } else {
            reply.finish(context.backend.report_store_failure(view.error()));
          }
        });
  }

 private:
  ServiceContext& context_;
  SnapshotStreams& streams_;
};

}  // namespace

SnapshotStreams::SnapshotStreams(env::Env& env, ServiceContext& context)
    : context_(context), env_(env) {
  actor_ = env_.start_long_actor("snapshots", [this] { work(); });
}

void SnapshotStreams::open(kv::StoreView view, const rpc::Reply& reply) {
  if (std::cmp_greater(places_.use_count(), limits_.streams)) {
    reply.finish(
        {rpc::Code::kResourceExhausted,
         "this member is sending too many snapshots; wait until one of them has finished"});
    return;
  }
  mailbox_.put(std::make_shared<SnapshotStream>(
                   SnapshotStream{reply, SnapshotWriter{std::move(view)}, places_}),
               *actor_);
}

void SnapshotStreams::work() {
  std::vector<std::shared_ptr<SnapshotStream>> arrived;
  mailbox_.take(arrived);
  streams_.insert(streams_.end(), arrived.begin(), arrived.end());
  std::erase_if(streams_, [this](const auto& stream) { return !turn(stream); });
  Instant next = kNever;
  for (const std::shared_ptr<SnapshotStream>& stream : streams_) {
    next = std::min(next, stream->unsent.empty() && !stream->writer.done() ? stream->next_read
                                                                           : Instant::min());
  }
  actor_->alarm(std::max(next, env_.now()));
}

bool SnapshotStreams::turn(const std::shared_ptr<SnapshotStream>& stream) {
  if (stream->reply.over()) {
    return false;
  }
  if (!stream->unsent.empty()) {
    return send(stream);
  }
  if (!stream->writer.done()) {
    return read_piece(*stream);
  }
  stream->reply.finish({});
  return false;
}

// Reads the next piece, unless the stream must pause for the writes of clients. A pause is no
// longer than the read before it, because backup jobs have timeouts, and because a continuous
// backup needs its first snapshot before the next compaction.
bool SnapshotStreams::read_piece(SnapshotStream& stream) {
  const Instant begun = env_.now();
  if (begun < stream.next_read) {
    return true;
  }
  if (const auto read = stream.writer.next(stream.piece); !read) {
    rpc::Status status = context_.backend.report_store_failure(read.error());
    if (read.error().code == ErrorCode::kCorrupt) {
      status.code = rpc::Code::kDataLoss;  // etcdctl would repeat an unavailable backup forever
    }
    stream.reply.finish(status);
    return false;
  }
  stream.unsent = stream.piece;
  const Duration wanted =
      context_.backend.pause_after_transfer(context_.settings.store.transfer_step_bytes);
  stream.next_read = begun + std::min(wanted, 2 * (env_.now() - begun));
  return true;
}

bool SnapshotStreams::send(const std::shared_ptr<SnapshotStream>& stream) {
  QUORATE_ASSERT(!stream->unsent.empty());
  pb::SnapshotResponse response;
  response.mutable_blob()->assign(stream->unsent.substr(0, limits_.message_bytes));
  const std::uint64_t sent_bytes = stream->sent_bytes + response.blob().size();
  // As with etcd, the remaining bytes do not include the SHA-256, which has its own message.
  response.set_remaining_bytes(stream->writer.done() ? 0 : stream->writer.bytes() - sent_bytes);
  response.set_version(context_.settings.emulated_etcd_version);
  const rpc::Reply& reply = stream->reply;
  if (!stream->permit && !reply.has_room()) {
    reply.when_room_unless_stalled([this, stream] { mailbox_.put(stream, *actor_); });
    return false;
  }
  if (!reply.try_reserve(response.ByteSizeLong(), stream->permit)) {
    reply.reserve(response.ByteSizeLong(), [this, stream](rpc::Permit permit) {
      stream->permit = std::move(permit);
      mailbox_.put(stream, *actor_);
    });
    return false;
  }
  stream->unsent.remove_prefix(response.blob().size());
  stream->sent_bytes = sent_bytes;
  reply.send(rpc::encode(response), std::move(stream->permit));
  return true;
}

void add_snapshot_service(rpc::Router& router, ServiceContext& context, SnapshotStreams& streams) {
  router.add({"/etcdserverpb.Maintenance/Snapshot",
              [&context, &streams](rpc::Call& call) -> std::unique_ptr<rpc::Handler> {
                return std::make_unique<SnapshotCall>(call, context, streams);
              }});
}

}  // namespace quorate::server
