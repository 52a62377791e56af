// KV.RangeStream sends a range in parts, which all belong to the same revision. Each part takes
// three steps:
//
//     event loop: wait for the client -> applier: find the keys -> worker: read and send the values
//
// Between two parts, the stream keeps only its position, so a slow client holds no view of the
// store. As in etcd, the stream fails if its revision is compacted before its end.
#include "server/services/services.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "server/api/etcd_conversion.h"
#include "server/store/request_check.h"

namespace quorate::server {
namespace {

// A part ends with the key that reaches one of these limits.
constexpr std::int64_t kKeysPerPart = 1000;
constexpr std::size_t kBytesPerPart = std::size_t{1} << 20U;
// A stream with more unsent bytes pauses, which leaves room for the other calls of its connection.
constexpr std::size_t kMaxUnsentOfRange = std::size_t{2} << 20U;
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
    const bool is_local = count_.has_value() || request_.serializable();
    read_store_as(context_, is_local ? Freshness::kLocal : Freshness::kLinearizable, identity_,
                  [self = shared_from_this()](const rpc::Status& status,
                                              const ClientIdentity& identity, kv::Store* store) {
                    if (!status.ok()) {
                      self->reply_.finish(status);
                      return;
                    }
                    self->plan_part(identity, *store);
                  });
  }

 private:
  [[nodiscard]] kv::RangeRequest next_request() const {
    kv::RangeRequest part = to_request(request_);
    part.sort_order = kv::SortOrder::kNone;  // the index is already sorted by key
    part.limit = part.limit > 0 ? std::min(part.limit - sent_, kKeysPerPart) : kKeysPerPart;
    if (part.revision <= 0) {
      part.revision = revision_;
    }
    return part;
  }

  // Checks the permission, and finds the keys of the next part. Runs on the applier.
  void plan_part(const ClientIdentity& identity, kv::Store& store) {
    const auto remaining = count_ ? std::optional{*count_ - sent_} : std::nullopt;
    kv::RangePlan plan;
    const auto refusal = store.plan(identity.caller(), next_request(), plan, remaining);
    if (refusal != kv::StoreRefusal::kNone) {
      reply_.finish(status_of(refusal));
      return;
    }
    if (!count_) {
      count_ = plan.response.count;
      revision_ = plan.response.revision;
    }
    auto view = store.view();
    if (!view) {
      reply_.finish(context_.backend.report_store_failure(view.error()));
      return;
    }
    worker_.run([self = shared_from_this(), plan = std::move(plan),
                 view = std::move(*view)]() mutable { self->read_part(std::move(plan), view); });
  }

  // Reads as many values as fit into a part, and sends them. Runs on the worker.
  void read_part(kv::RangePlan plan, const kv::StoreView& view) {
    if (reply_.over() || !reply_.has_room()) {  // other calls may have used the room meanwhile
      on_idle_();
      return;
    }
    kv::ReadBudget budget{plan.missing.size(), kBytesPerPart};
    const auto fetched = kv::fetch_first(plan, budget, [&view](kv::Revision revision) {
      return kv::read_record(*view.engine, revision);
    });
    if (!fetched) {
      reply_.finish(context_.backend.report_store_failure(fetched.error()));
      return;
    }
    pb::RangeStreamResponse message;
    pb::RangeResponse& part = *message.mutable_range_response();
    for (kv::KeyValue& pair : plan.response.kvs) {
      if (plan.drop_values) {
        pair.value = {};
      }
      fill(*part.add_kvs(), pair);
    }
    sent_ += part.kvs_size();
    const bool has_more = plan.response.more || !plan.missing.empty();
    if (has_more && sent_ != request_.limit()) {
      request_.set_key(part.kvs().rbegin()->key() + '\0');  // the smallest key after this part
      reply_.send_paced(rpc::encode(message));
      on_idle_();
      return;
    }
    context_.fill(*part.mutable_header(), revision_);
    part.set_more(has_more);
    part.set_count(*count_);
    reply_.send_paced(rpc::encode(message));
    reply_.finish({});
  }

  ServiceContext& context_;
  env::Worker& worker_;
  const rpc::Reply reply_;
  const std::shared_ptr<const ClientIdentity> identity_;
  pb::RangeRequest request_;  // its key is the start of the next part
  const std::function<void()> on_idle_;
  std::int64_t sent_ = 0;  // the number of keys in the earlier parts
  // The first part determines the number of keys in the whole range, and the store's revision.
  std::optional<std::int64_t> count_;
  std::int64_t revision_ = 0;
};

// Checks the request, and advances the cursor whenever the client is ready for another part.
class RangeStream final : public rpc::StreamHandler<pb::RangeRequest, pb::RangeStreamResponse> {
 public:
  RangeStream(rpc::Call& call, ServiceContext& context, env::Executor& loop, env::Worker& worker)
      : StreamHandler(call), context_(context), loop_(loop), worker_(worker) {}

 private:
  void on_request(const pb::RangeRequest& request) override {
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
    const rpc::Reply reply = call().reply();
    if (reply.over()) {
      return;
    }
    if (!reply.has_room()) {
      reply.when_room([this] { advance(); });
    } else if (reply.unsent_bytes() > kMaxUnsentOfRange) {
      loop_.set(pause_, loop_.now() + kRangePause);
    } else {
      cursor_->send_next_part();
    }
  }

  ServiceContext& context_;
  env::Executor& loop_;
  env::Worker& worker_;
  std::shared_ptr<RangeCursor> cursor_;
  env::CallbackTimer pause_{[this](Instant) { advance(); }};
};

}  // namespace

void add_range_stream(rpc::Router& router, ServiceContext& context, env::Executor& loop,
                      env::Worker& worker) {
  router.add(
      {"/etcdserverpb.KV/RangeStream", false, true, [&context, &loop, &worker](rpc::Call& call) {
         return std::make_unique<RangeStream>(call, context, loop, worker);
       }});
}

}  // namespace quorate::server
