#include "server/api/range_encoding.h"

#include <array>
#include <cstdint>
#include <span>
#include <utility>
#include <variant>

#include "server/api/pair_encoding.h"
#include "server/grpc/typed_handlers.h"
#include "server/proto/kv.pb.h"
#include "server/store/range_read.h"

namespace quorate::server {
namespace {

namespace pb = etcdserverpb;

// The maximum size in bytes of an encoded pair without its key and value. It is also the maximum
// size of an encoded response without its pairs.
constexpr std::size_t kMaxEncodingOverhead = 64;

std::size_t max_size_of_pairs(std::span<const kv::KeyValue> pairs) {
  std::size_t size = 0;
  for (const kv::KeyValue& pair : pairs) {
    size += kMaxEncodingOverhead + pair.key.size() + pair.value.size();
  }
  return size;
}

// Omits the unread pairs.
template <class Variant>
std::size_t max_size_of_response(const Variant& response) {
  std::size_t size = kMaxEncodingOverhead;
  if (const auto* range = std::get_if<kv::RangeResponse>(&response)) {
    size += max_size_of_pairs(range->kvs);
  } else if (const auto* txn = std::get_if<kv::TxnResponse>(&response)) {
    for (const kv::ResponseOp& each : txn->responses) {
      size += max_size_of_response(each.response);
    }
  } else if (const auto* deletion = std::get_if<kv::DeleteRangeResponse>(&response)) {
    size += max_size_of_pairs(deletion->previous);
  } else if (const auto* put = std::get_if<kv::PutResponse>(&response); put && put->previous) {
    size += max_size_of_pairs({&*put->previous, 1});
  }
  return size;
}

// Writes a message as several messages of the same type, one after the other. Protobuf readers
// merge them into one.
class ResponseWriter {
 public:
  ResponseWriter(const kv::EngineReader* view, std::size_t piece_bytes, BytesBuilder& out)
      : view_(view), piece_bytes_(piece_bytes), out_(out) {}

  template <class Variant>
  Result<void> write_response(const pb::ResponseHeader& header, const Variant& response) {
    if (const auto* range = std::get_if<kv::RangeResponse>(&response)) {
      return write_range(header, *range);
    }
    if (const auto* put = std::get_if<kv::PutResponse>(&response)) {
      return write_put(header, *put);
    }
    if (const auto* deletion = std::get_if<kv::DeleteRangeResponse>(&response)) {
      return write_deletion(header, *deletion);
    }
    return write_txn(header, std::get<kv::TxnResponse>(response));
  }

 private:
  // Writes the pairs that the applier has read, and then those of `unread`, which can be null.
  Result<void> write_pairs(int field, std::span<const kv::KeyValue> read, kv::RangeReader* unread) {
    for (const kv::KeyValue& pair : read) {
      append_pair(field, pair, out_);
    }
    while (unread != nullptr && unread->unread_pairs() > 0) {
      auto pairs = unread->read(*view_, piece_bytes_);
      QUORATE_RETURN_IF_ERROR(pairs);
      for (kv::KeyValue& pair : *pairs) {
        append_pair(field, std::exchange(pair, {}), out_);
      }
    }
    return {};
  }

  Result<void> write_range(const pb::ResponseHeader& header, const kv::RangeResponse& range) {
    pb::RangeResponse part;
    *part.mutable_header() = header;
    append(part);
    QUORATE_RETURN_IF_ERROR(
        write_pairs(pb::RangeResponse::kKvsFieldNumber, range.kvs, range.unread.get()));
    part.clear_header();
    part.set_more(range.unread ? range.unread->more() : range.more);
    part.set_count(range.unread ? range.unread->count() : range.count);
    append(part);
    return {};
  }

  Result<void> write_put(const pb::ResponseHeader& header, const kv::PutResponse& put) {
    pb::PutResponse part;
    *part.mutable_header() = header;
    append(part);
    if (put.previous) {
      append_pair(pb::PutResponse::kPrevKvFieldNumber, *put.previous, out_);
    }
    return write_pairs(pb::PutResponse::kPrevKvFieldNumber, {}, put.unread.get());
  }

  Result<void> write_deletion(const pb::ResponseHeader& header,
                              const kv::DeleteRangeResponse& deletion) {
    pb::DeleteRangeResponse part;
    *part.mutable_header() = header;
    part.set_deleted(deletion.deleted);
    append(part);
    return write_pairs(pb::DeleteRangeResponse::kPrevKvsFieldNumber, deletion.previous,
                       deletion.unread.get());
  }

  Result<void> write_txn(const pb::ResponseHeader& header, const kv::TxnResponse& txn) {
    pb::TxnResponse part;
    *part.mutable_header() = header;
    part.set_succeeded(txn.succeeded);
    append(part);
    for (const kv::ResponseOp& each : txn.responses) {
      QUORATE_RETURN_IF_ERROR(write_field(pb::TxnResponse::kResponsesFieldNumber,
                                          [&] { return write_operation(each); }));
    }
    return {};
  }

  Result<void> write_operation(const kv::ResponseOp& operation) {
    // The fields are in the order of the alternatives of kv::ResponseOp.
    constexpr std::array kFields{
        pb::ResponseOp::kResponseRangeFieldNumber, pb::ResponseOp::kResponsePutFieldNumber,
        pb::ResponseOp::kResponseDeleteRangeFieldNumber, pb::ResponseOp::kResponseTxnFieldNumber};
    pb::ResponseHeader header;
    header.set_revision(
        std::visit([](const auto& each) { return each.revision; }, operation.response));
    return write_field(kFields.at(operation.response.index()),
                       [&] { return write_response(header, operation.response); });
  }

  // Writes a field that contains a message. Its length comes first but is known last, so the
  // length is a varint that is padded to five bytes.
  Result<void> write_field(int number, absl::FunctionRef<Result<void>()> write_content) {
    constexpr int kLengthDelimited = 2;
    out_.extend(1)[0] = static_cast<std::byte>(number * 8 + kLengthDelimited);
    const std::span<std::byte> varint = out_.extend(5);
    const std::size_t start = out_.size();
    QUORATE_RETURN_IF_ERROR(write_content());
    std::size_t length = out_.size() - start;
    for (std::byte& each : varint) {
      each = static_cast<std::byte>(length | 0x80U);
      length >>= 7U;
    }
    varint.back() &= std::byte{0x7f};
    return {};
  }

  void append(const google::protobuf::MessageLite& part) { rpc::append_encoded(part, out_); }

  const kv::EngineReader* view_;
  std::size_t piece_bytes_;
  BytesBuilder& out_;
};

}  // namespace

std::size_t max_encoded_size(const kv::Response& response) {
  std::size_t size = max_size_of_response(response);
  for (const kv::RangeReader* reader : kv::unread_ranges(response)) {
    size += max_encoded_size(*reader);
  }
  return size;
}

std::size_t max_size_without_unread(const kv::Response& response) {
  return max_size_of_response(response);
}

std::size_t max_encoded_size(const kv::RangeReader& reader) {
  return reader.unread_bytes() + reader.unread_pairs() * kMaxEncodingOverhead;
}

Result<void> encode_read(const pb::ResponseHeader& header, const kv::StoreOutcome& outcome,
                         std::size_t piece_bytes, BytesBuilder& out) {
  return ResponseWriter{outcome.view.get(), piece_bytes, out}.write_response(header,
                                                                             outcome.response);
}

}  // namespace quorate::server
