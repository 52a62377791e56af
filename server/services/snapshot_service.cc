#include "server/services/snapshot_service.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "server/proto/maintenance.pb.h"

namespace quorate::server {
namespace {

// The size of the data in one message, as in etcd.
constexpr std::size_t kPieceBytes = std::size_t{32} << 10U;
// The highest number of unsent bytes for one client.
constexpr std::size_t kMaxUnsentBytes = std::size_t{1} << 20U;
// The time until a slow client is checked again.
constexpr Duration kSlowClientPause = std::chrono::milliseconds{5};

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
            streams.open(std::move(*view), store->keys().bytes(), reply);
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

void SnapshotStreams::open(kv::StoreView view, std::uint64_t store_bytes, const rpc::Reply& reply) {
  auto stream = std::make_unique<SnapshotStream>(
      SnapshotStream{reply, {std::move(view), context_.version}, store_bytes, {}, 0, {}});
  mailbox_.put(std::move(stream), *actor_);
}

void SnapshotStreams::work() {
  mailbox_.take(arrived_);
  std::move(arrived_.begin(), arrived_.end(), std::back_inserter(streams_));
  arrived_.clear();
  bool has_progress = false;
  std::erase_if(streams_, [&](const std::unique_ptr<SnapshotStream>& stream) {
    const StreamProgress progress = turn(*stream);
    has_progress = has_progress || progress == StreamProgress::kOn;
    return progress == StreamProgress::kOver;
  });
  const Instant now = env_.now();
  actor_->alarm(streams_.empty() ? kNever : has_progress ? now : now + kSlowClientPause);
}

SnapshotStreams::StreamProgress SnapshotStreams::turn(SnapshotStream& stream) {
  if (stream.reply.over()) {
    return StreamProgress::kOver;
  }
  if (stream.reply.unsent_bytes() > kMaxUnsentBytes || !stream.reply.has_room()) {
    return StreamProgress::kSlow;
  }
  // A single record may exceed the limit of unsent bytes, so it is sent in pieces.
  if (stream.waiting.size() - stream.sent >= kPieceBytes) {
    send(stream, kPieceBytes);
    return StreamProgress::kOn;
  }
  stream.waiting.erase(0, std::exchange(stream.sent, 0));
  const auto piece = stream.writer.next();
  if (!piece) {
    return fail(stream, piece.error());
  }
  if (!piece->empty()) {
    stream.waiting += *piece;
    stream.digest.add(*piece);
    return StreamProgress::kOn;
  }
  if (!stream.waiting.empty()) {
    send(stream, stream.waiting.size(), true);
  }
  stream.waiting = stream.digest.finish();
  stream.sent = 0;
  send(stream, stream.waiting.size(), true);
  stream.reply.finish({});
  return StreamProgress::kOver;
}

SnapshotStreams::StreamProgress SnapshotStreams::fail(const SnapshotStream& stream,
                                                      const Error& error) {
  stream.reply.finish(context_.backend.report_store_failure(error));
  return StreamProgress::kOver;
}

void SnapshotStreams::send(SnapshotStream& stream, std::size_t bytes, bool is_end) {
  pb::SnapshotResponse response;
  // The number of remaining bytes is an estimate. As with etcd, it is 0 in the last message with
  // data, and in the message with the digest.
  stream.unsent = std::max<std::uint64_t>(stream.unsent, bytes + 1) - bytes;
  response.set_remaining_bytes(is_end ? 0 : stream.unsent);
  response.set_blob(stream.waiting.substr(stream.sent, bytes));
  response.set_version(context_.version);
  stream.sent += bytes;
  stream.reply.send(rpc::encode(response));
}

void add_snapshot_service(rpc::Router& router, ServiceContext& context, SnapshotStreams& streams) {
  router.add({"/etcdserverpb.Maintenance/Snapshot", false, true,
              [&context, &streams](rpc::Call& call) -> std::unique_ptr<rpc::Handler> {
                return std::make_unique<SnapshotCall>(call, context, streams);
              }});
}

}  // namespace quorate::server
