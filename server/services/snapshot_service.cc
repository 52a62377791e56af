#include "server/services/snapshot_service.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/assert.h"
#include "server/proto/maintenance.pb.h"

namespace quorate::server {
namespace {

// The time until waiting streams are checked again. It doubles while all of them wait. The first
// pause is shorter than the time in which a fast client reads the unsent bytes.
constexpr Duration kFirstClientPause = std::chrono::microseconds{500};
constexpr Duration kLongestClientPause = std::chrono::milliseconds{8};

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
  auto stream =
      std::make_unique<SnapshotStream>(SnapshotStream{reply, SnapshotWriter{std::move(view)}});
  mailbox_.put(std::move(stream), *actor_);
}

void SnapshotStreams::work() {
  mailbox_.take(arrived_);
  for (std::unique_ptr<SnapshotStream>& stream : arrived_) {
    if (streams_.size() < limits_.streams) {
      streams_.push_back(std::move(stream));
    } else {
      stream->reply.finish(
          {rpc::Code::kResourceExhausted,
           "this member is sending too many snapshots; wait until one of them has ended"});
    }
  }
  arrived_.clear();
  bool has_progress = false;
  std::erase_if(streams_, [&](const std::unique_ptr<SnapshotStream>& stream) {
    const StreamProgress progress = turn(*stream);
    has_progress = has_progress || progress == StreamProgress::kOn;
    return progress == StreamProgress::kOver;
  });
  pause_ =
      has_progress ? Duration{} : std::clamp(2 * pause_, kFirstClientPause, kLongestClientPause);
  const Instant now = env_.now();
  Instant next = kNever;
  for (const std::unique_ptr<SnapshotStream>& stream : streams_) {
    next = std::min({next, now + pause_, stream->next_read > now ? stream->next_read : kNever});
  }
  actor_->alarm(next);
}

SnapshotStreams::StreamProgress SnapshotStreams::turn(SnapshotStream& stream) {
  if (stream.reply.over()) {
    return StreamProgress::kOver;
  }
  if (stream.reply.unsent_bytes() > limits_.unsent_bytes || !stream.reply.has_room()) {
    stream.deadline = std::min(stream.deadline, env_.now() + limits_.stall);
    if (env_.now() < stream.deadline) {
      return StreamProgress::kWaiting;
    }
    stream.reply.finish({rpc::Code::kDeadlineExceeded,
                         "the client has received no part of the snapshot for a minute; check its "
                         "disk and its network, and save the snapshot again"});
    return StreamProgress::kOver;
  }
  stream.deadline = kNever;
  if (!stream.unsent.empty()) {
    send(stream);
    return StreamProgress::kOn;
  }
  if (!stream.writer.done()) {
    return read_piece(stream);
  }
  stream.reply.finish({});
  return StreamProgress::kOver;
}

// Reads the next piece, unless the stream must pause for the writes of clients. A pause is no
// longer than the read before it, because backup jobs have timeouts, and because a continuous
// backup needs its first snapshot before the next compaction.
SnapshotStreams::StreamProgress SnapshotStreams::read_piece(SnapshotStream& stream) {
  const Instant begun = env_.now();
  if (begun < stream.next_read) {
    return StreamProgress::kWaiting;
  }
  if (const auto read = stream.writer.next(stream.piece); !read) {
    return fail(stream, read.error());
  }
  stream.unsent = stream.piece;
  const Duration wanted =
      context_.backend.pause_after_transfer(context_.settings.store.transfer_step_bytes);
  stream.next_read = begun + std::min(wanted, 2 * (env_.now() - begun));
  return StreamProgress::kOn;
}

SnapshotStreams::StreamProgress SnapshotStreams::fail(const SnapshotStream& stream,
                                                      const Error& error) {
  rpc::Status status = context_.backend.report_store_failure(error);
  if (error.code == ErrorCode::kCorrupt) {
    status.code = rpc::Code::kDataLoss;  // etcdctl would repeat an unavailable backup forever
  }
  stream.reply.finish(status);
  return StreamProgress::kOver;
}

void SnapshotStreams::send(SnapshotStream& stream) {
  QUORATE_ASSERT(!stream.unsent.empty());
  pb::SnapshotResponse response;
  response.mutable_blob()->assign(stream.unsent.substr(0, limits_.message_bytes));
  stream.unsent.remove_prefix(response.blob().size());
  stream.sent_bytes += response.blob().size();
  // As with etcd, the remaining bytes do not include the SHA-256, which has its own message.
  response.set_remaining_bytes(stream.writer.done() ? 0
                                                    : stream.writer.bytes() - stream.sent_bytes);
  response.set_version(context_.settings.emulated_etcd_version);
  stream.reply.send(rpc::encode(response));
}

void add_snapshot_service(rpc::Router& router, ServiceContext& context, SnapshotStreams& streams) {
  router.add({"/etcdserverpb.Maintenance/Snapshot",
              [&context, &streams](rpc::Call& call) -> std::unique_ptr<rpc::Handler> {
                return std::make_unique<SnapshotCall>(call, context, streams);
              }});
}

}  // namespace quorate::server
