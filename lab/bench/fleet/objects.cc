#include "lab/bench/fleet/objects.h"

#include <algorithm>
#include <span>

namespace quorate::bench {
namespace {

void set_put(const Resource& resource, std::uint32_t object, etcdserverpb::RequestOp& operation) {
  etcdserverpb::PutRequest& put = *operation.mutable_request_put();
  put.set_key(resource.key(object));
  resource.make_value(object, resource.version(object) + 1, *put.mutable_value());
}

}  // namespace

etcdserverpb::TxnRequest empty_update() {
  etcdserverpb::TxnRequest request;
  request.add_compare()->set_target(etcdserverpb::Compare::MOD);
  request.add_success();
  request.add_failure();
  return request;
}

void set_update(const Resource& resource, std::uint32_t object, etcdserverpb::TxnRequest& request) {
  set_put(resource, object, *request.mutable_success(0));
  const std::string& key = request.success(0).request_put().key();
  request.mutable_compare(0)->set_key(key);
  request.mutable_compare(0)->set_mod_revision(resource.revision(object));
  request.mutable_failure(0)->mutable_request_range()->set_key(key);
}

const mvccpb::KeyValue& conflicting_object(const etcdserverpb::TxnResponse& response) {
  if (response.responses().empty() || response.responses(0).response_range().kvs().empty()) {
    return mvccpb::KeyValue::default_instance();
  }
  return response.responses(0).response_range().kvs(0);
}

Result<void> create_objects(const Setting& setting, const ClientPort& port, Resource& resource) {
  const std::size_t batch_size =
      std::clamp<std::size_t>(1'000'000 / resource.value_bytes(), 1, 100);
  constexpr std::size_t kWindow = 8;
  const std::vector<std::uint32_t> order = resource.shuffled(1);
  const auto batch = [&](std::size_t number) {
    return std::span{order}.subspan(number * batch_size,
                                    std::min(batch_size, order.size() - number * batch_size));
  };
  // The comparison of the first object makes the transaction idempotent.
  const auto make_request = [&](std::size_t number) {
    setting.progress("creating objects", number * batch_size, order.size());
    etcdserverpb::TxnRequest request = empty_update();
    set_update(resource, batch(number).front(), request);
    for (const std::uint32_t object : batch(number).subspan(1)) {
      set_put(resource, object, *request.add_success());
    }
    return request.SerializeAsString();
  };
  etcdserverpb::TxnResponse response;
  const auto on_response = [&](std::size_t number, std::string_view bytes) -> Result<void> {
    QUORATE_RETURN_IF_ERROR(parse_response(bytes, response));
    const std::int64_t revision = response.succeeded()
                                      ? response.header().revision()
                                      : conflicting_object(response).mod_revision();
    for (const std::uint32_t object : batch(number)) {
      resource.on_acknowledged(object, revision);
    }
    return {};
  };
  return BlockingClient{setting, port}.call_many(
      kTxnPath, (order.size() + batch_size - 1) / batch_size, kWindow, make_request, on_response);
}

Result<void> check_objects(const Setting& setting, const ClientPort& port, Resource& resource) {
  const std::size_t page_size = std::min<std::size_t>(20'000'000 / resource.value_bytes(), 2000);
  constexpr std::size_t kPagesWithValues = 50;
  const auto first_of = [&](std::size_t page) {
    return std::min(static_cast<std::uint32_t>(page * page_size), resource.count());
  };
  const auto make_request = [&](std::size_t page) {
    setting.progress("checking objects", first_of(page), resource.count());
    etcdserverpb::RangeRequest request;
    request.set_key(resource.key(first_of(page)));
    request.set_range_end(resource.key(first_of(page + 1)));
    request.set_keys_only(page >= kPagesWithValues);
    return request.SerializeAsString();
  };
  etcdserverpb::RangeResponse response;
  const auto on_response = [&](std::size_t page, std::string_view bytes) -> Result<void> {
    QUORATE_RETURN_IF_ERROR(parse_response(bytes, response));
    auto found = response.kvs().begin();
    for (std::uint32_t object = first_of(page); object < first_of(page + 1); ++object, ++found) {
      if (found == response.kvs().end() || found->key() != resource.key(object)) {
        return corrupt("a write is lost: " + resource.key(object) + " is missing");
      }
      QUORATE_RETURN_IF_ERROR(resource.check_stored(object, *found));
      if (page < kPagesWithValues) {
        QUORATE_RETURN_IF_ERROR(resource.check_value(*found));
      }
    }
    return {};
  };
  return BlockingClient{setting, port}.call_many(
      kRangePath, (resource.count() + page_size - 1) / page_size, 2, make_request, on_response);
}

}  // namespace quorate::bench
