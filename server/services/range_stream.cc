// KV.RangeStream sends a range in parts, which all belong to the same revision. Each part takes
// three steps:
//
//     event loop: wait for the client -> applier: check the permission -> worker: read and send
//
// The stream holds a view of the store, so a compaction does not end it. But the view keeps
// compacted changes on the disk, so slow clients have deadlines.
#include "server/services/services.h"

#include <functional>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "server/api/etcd_conversion.h"
#include "server/store/request_check.h"

namespace quorate::server {
namespace {

// How often a stream with too many unsent bytes checks its client.
constexpr Duration kRangePause = std::chrono::milliseconds{5};

rpc::Status check_streamed_range(const kv::RangeRequest& request) {
  if (const auto refusal = kv::check(request); refusal != kv::StoreRefusal::kNone) {
    return status_of(refusal);
  }
  if (request.sort_target != kv::SortTarget::kKey ||
      request.sort_order == kv::SortOrder::kDescend) {
    return status_of(fault::kStreamSorts);
  }
  if (request.min_mod_revision != 0 || request.max_mod_revision != 0 ||
      request.min_create_revision != 0 || request.max_create_revision != 0) {
    return status_of(fault::kStreamFilters);
  }
  return {};
}

// The position of a stream in its range. Only one actor uses it at a time.
class RangeCursor : public std::enable_shared_from_this<RangeCursor> {
 public:
  // The worker calls `on_idle` when send_next_part() must be called again.
  RangeCursor(ServiceContext& context, env::Worker& worker, rpc::Reply reply,
              std::shared_ptr<const ClientIdentity> identity, pb::RangeRequest request,
              std::function<void()> on_idle)
      : context_(context),
        worker_(worker),
        reply_(std::move(reply)),
        identity_(std::move(identity)),
        request_(std::move(request)),
        on_idle_(std::move(on_idle)) {}

  void send_next_part() {
    const bool is_local = reader_ != nullptr || request_.serializable();
    read_store_as(context_, is_local ? Freshness::kLocal : Freshness::kLinearizable, identity_,
                  [self = shared_from_this()](const rpc::Status& status,
                                              const ClientIdentity& identity, kv::Store* store) {
                    if (!status.ok()) {
                      self->reply_.finish(status);
                      return;
                    }
                    self->prepare_part(identity, *store);
                  });
  }

 private:
  // Runs on the applier.
  void prepare_part(const ClientIdentity& identity, kv::Store& store) {
    const rpc::Status status = reader_ ? check_again(identity, store) : open(identity, store);
    if (!status.ok()) {
      reply_.finish(status);
      return;
    }
    worker_.run([self = shared_from_this()] { self->read_part(); });
  }

  rpc::Status open(const ClientIdentity& identity, kv::Store& store) {
    QUORATE_ASSERT(reader_ == nullptr);
    auto outcome = store.range(identity.caller(), to_request(request_), kv::kNoBudget);
    if (!outcome) {
      return context_.backend.report_store_failure(outcome.error());
    }
    if (!outcome->ok()) {
      return status_of(outcome->refusal);
    }
    reader_ = std::get<kv::RangeResponse>(outcome->response).unread;
    view_ = outcome->view;
    revision_ = outcome->revision;
    opened_ = context_.now();
    return {};
  }

  [[nodiscard]] rpc::Status check_again(const ClientIdentity& identity,
                                        const kv::Store& store) const {
    auto refusal = store.check_access(identity.caller(), to_request(request_));
    if (refusal == kv::StoreRefusal::kNone &&
        context_.now() - opened_ >= limits_.age_if_compacted) {
      refusal = store.keys().check_readable(revision_);
    }
    return status_of(refusal);
  }

  // Reads as many pairs as fit into a part, and sends them. Runs on the worker.
  void read_part() {
    QUORATE_ASSERT(reader_ != nullptr && view_ != nullptr);
    while (!reader_->has_found_all() && reader_->unread_pairs() < limits_.part_keys &&
           !reply_.over()) {
      reader_->find();
    }
    if (reply_.over() || !reply_.has_room()) {  // other calls may have used the room meanwhile
      on_idle_();
      return;
    }
    const auto pairs = reader_->read(*view_, limits_.part_bytes);
    if (!pairs) {
      reply_.finish(context_.backend.report_store_failure(pairs.error()));
      return;
    }
    pb::RangeStreamResponse message;
    pb::RangeResponse& part = *message.mutable_range_response();
    for (const kv::KeyValue& pair : *pairs) {
      fill(*part.add_kvs(), pair);
    }
    if (!reader_->has_found_all() || reader_->unread_pairs() > 0) {
      reply_.send_paced(rpc::encode(message));
      on_idle_();
      return;
    }
    context_.fill(*part.mutable_header(), revision_);
    part.set_more(reader_->more());
    part.set_count(reader_->count());
    reply_.send_paced(rpc::encode(message));
    reply_.finish({});
  }

  ServiceContext& context_;
  const RangeStreamLimits& limits_ = context_.settings.range_streams;
  env::Worker& worker_;
  const rpc::Reply reply_;
  const std::shared_ptr<const ClientIdentity> identity_;
  const pb::RangeRequest request_;
  const std::function<void()> on_idle_;
  // The first part sets these fields.
  std::shared_ptr<kv::RangeReader> reader_;
  std::shared_ptr<const kv::EngineReader> view_;
  std::int64_t revision_ = 0;
  Instant opened_;
};

// Checks the request, and advances the cursor whenever the client is ready for another part.
class RangeStream final : public rpc::StreamHandler<pb::RangeRequest, pb::RangeStreamResponse> {
 public:
  RangeStream(rpc::Call& call, ServiceContext& context, env::Executor& loop, env::Worker& worker)
      : StreamHandler(call), context_(context), loop_(loop), worker_(worker) {}

 private:
  void on_request(const pb::RangeRequest& request) override {
    QUORATE_ASSERT(cursor_ == nullptr);
    auto identity =
        std::make_shared<const ClientIdentity>(context_.tokens.identify(call().metadata()));
    if (!identity->status.ok()) {
      call().finish(identity->status);
      return;
    }
    if (const rpc::Status status = check_streamed_range(to_request(request)); !status.ok()) {
      call().finish(status);
      return;
    }
    const auto on_idle = [this, &loop = loop_, reply = call().reply()] {
      loop.post([this, reply] {
        if (!reply.over()) {  // otherwise this handler may be destroyed
          advance();
        }
      });
    };
    cursor_ = std::make_shared<RangeCursor>(context_, worker_, call().reply(), std::move(identity),
                                            request, on_idle);
    advance();
  }

  void advance() {
    loop_.assert_on_loop();
    const rpc::Reply reply = call().reply();
    if (reply.over() || !cursor_) {
      return;
    }
    if (!reply.has_room()) {
      reply.when_room([this] { advance(); });
    } else if (reply.unsent_bytes() > limits_.unsent_bytes) {
      loop_.set(pause_, loop_.now() + kRangePause);
    } else {
      loop_.set(stall_, loop_.now() + limits_.stall);
      cursor_->send_next_part();
    }
  }

  void on_stall() {
    cursor_.reset();
    call().finish({rpc::Code::kDeadlineExceeded,
                   "the client has received no part of the range for a minute; read the stream "
                   "without pauses, or read the range in pages"});
  }

  ServiceContext& context_;
  const RangeStreamLimits& limits_ = context_.settings.range_streams;
  env::Executor& loop_;
  env::Worker& worker_;
  std::shared_ptr<RangeCursor> cursor_;
  env::CallbackTimer pause_{[this](Instant) { advance(); }};
  env::CallbackTimer stall_{[this](Instant) { on_stall(); }};
};

}  // namespace

void add_range_stream(rpc::Router& router, ServiceContext& context, env::Executor& loop,
                      env::Worker& worker) {
  router.add({"/etcdserverpb.KV/RangeStream", [&context, &loop, &worker](rpc::Call& call) {
                return std::make_unique<RangeStream>(call, context, loop, worker);
              }});
}

}  // namespace quorate::server
