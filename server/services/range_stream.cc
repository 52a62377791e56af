// KV.RangeStream sends a range in parts, which all belong to the same revision. Each part takes
// three steps:
//
//     event loop: wait for the client -> applier: pin the index -> worker: read and send
//
// The stream holds nothing of the store while it waits, so its client may be as slow as it likes.
// All parts show the same revision. If a compaction removes that revision before the stream has
// read its last part, the call fails, as it does in etcd.
#include "server/services/services.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "server/api/etcd_conversion.h"
#include "server/store/request_check.h"

namespace quorate::server {
namespace {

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
  RangeCursor(ServiceContext& context, env::Worker& worker, rpc::Reply reply,
              std::shared_ptr<const ClientIdentity> identity, pb::RangeRequest request)
      : context_(context),
        worker_(worker),
        reply_(std::move(reply)),
        identity_(std::move(identity)),
        request_(std::move(request)) {}

  // Sends the next part when the client has room.
  void wait_for_room() {
    release_store();
    reply_.when_room([self = shared_from_this()] { self->send_next_part(); });
  }

 private:
  void wait_for_permit(std::size_t part_bytes) {
    release_store();
    reply_.reserve(part_bytes, [self = shared_from_this()](rpc::Permit permit) {
      self->permit_ = std::move(permit);
      self->send_next_part();
    });
  }

  void release_store() {
    if (std::exchange(view_, nullptr)) {
      reader_->unpin();
    }
  }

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

  // Runs on the applier.
  void prepare_part(const ClientIdentity& identity, kv::Store& store) {
    const rpc::Status status = reader_ ? resume(identity, store) : open(identity, store);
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
    return {};
  }

  rpc::Status resume(const ClientIdentity& identity, kv::Store& store) {
    auto refusal = store.check_access(identity.caller(), to_request(request_));
    if (refusal == kv::StoreRefusal::kNone) {
      refusal = store.keys().check_readable(reader_->revision());
    }
    if (refusal != kv::StoreRefusal::kNone) {
      return status_of(refusal);
    }
    auto view = store.view();
    if (!view) {
      return context_.backend.report_store_failure(view.error());
    }
    view_ = std::move(view->engine);
    reader_->repin(store.keys().pin());
    return {};
  }

  // Reads as many pairs as fit into a part, and sends them. Runs on the worker.
  void read_part() {
    QUORATE_ASSERT(reader_ != nullptr && view_ != nullptr);
    // The next part finds the unread keys again, so this one looks only a little ahead.
    constexpr std::size_t kKeysPerStep = 128;
    while (!reader_->has_found_all() && reader_->unread_pairs() < limits_.part_keys &&
           reader_->unread_bytes() < limits_.part_bytes && !reply_.over()) {
      reader_->find(std::min(kKeysPerStep, limits_.part_keys));
    }
    if (reply_.over() || (!permit_ && !reply_.has_room())) {  // other calls may have used the room
      wait_for_room();
      return;
    }
    const kv::RangeReader before = *reader_;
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
    // Kubernetes stops reading at its limit, so the header must come with the last pair.
    while (!reader_->has_found_all() && reader_->unread_pairs() == 0 && !reply_.over()) {
      reader_->find(std::min(kKeysPerStep, limits_.part_keys));
    }
    const bool is_last = reader_->has_found_all() && reader_->unread_pairs() == 0;
    if (is_last) {
      context_.fill(*part.mutable_header(), revision_);
      part.set_more(reader_->more());
      part.set_count(reader_->count());
    }
    if (const std::size_t bytes = message.ByteSizeLong(); !reply_.try_reserve(bytes, permit_)) {
      *reader_ = before;  // the part must not wait in memory
      wait_for_permit(bytes);
      return;
    }
    reply_.send(rpc::encode(message), std::move(permit_));
    if (is_last) {
      reply_.finish({});
    } else {
      wait_for_room();
    }
  }

  ServiceContext& context_;
  const RangeStreamLimits& limits_ = context_.settings.range_streams;
  env::Worker& worker_;
  const rpc::Reply reply_;
  const std::shared_ptr<const ClientIdentity> identity_;
  const pb::RangeRequest request_;
  rpc::Permit permit_;                            // for the next part
  std::shared_ptr<const kv::EngineReader> view_;  // null while the stream waits
  // The first part sets these fields.
  std::shared_ptr<kv::RangeReader> reader_;
  std::int64_t revision_ = 0;
};

class RangeStream final : public rpc::StreamHandler<pb::RangeRequest, pb::RangeStreamResponse> {
 public:
  RangeStream(rpc::Call& call, ServiceContext& context, env::Worker& worker)
      : StreamHandler(call), context_(context), worker_(worker) {}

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
    std::make_shared<RangeCursor>(context_, worker_, call().reply(), std::move(identity), request)
        ->wait_for_room();
  }

  ServiceContext& context_;
  env::Worker& worker_;
};

}  // namespace

void add_range_stream(rpc::Router& router, ServiceContext& context, env::Worker& worker) {
  router.add({"/etcdserverpb.KV/RangeStream", [&context, &worker](rpc::Call& call) {
                return std::make_unique<RangeStream>(call, context, worker);
              }});
}

}  // namespace quorate::server
