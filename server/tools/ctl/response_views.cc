#include <fmt/format.h>

#include "server/tools/ctl/response_views.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

std::string simple_pairs(const CommandOutput& output,
                         const google::protobuf::RepeatedPtrField<mvccpb::KeyValue>& pairs) {
  std::string out;
  for (const mvccpb::KeyValue& pair : pairs) {
    out += output.pair(pair);
  }
  return out;
}

// Returns the view of the response to one operation of a transaction.
ResponseView view_of_operation(const CommandOutput& output, const pb::ResponseOp& operation) {
  switch (operation.response_case()) {
    case pb::ResponseOp::kResponseRange:
      return view_of(output, operation.response_range());
    case pb::ResponseOp::kResponsePut:
      return view_of(output, operation.response_put());
    case pb::ResponseOp::kResponseDeleteRange:
      return view_of(output, operation.response_delete_range());
    case pb::ResponseOp::kResponseTxn:
      return view_of(output, operation.response_txn());
    case pb::ResponseOp::RESPONSE_NOT_SET:
      break;
  }
  return {nullptr, [] { return std::string{}; }, [] { return std::string{}; }, {}, {}};
}

}  // namespace

ResponseView view_of(const CommandOutput& output, const pb::RangeResponse& answer) {
  return {&answer,
          [&] { return simple_pairs(output, answer.kvs()); },
          [&] {
            std::string out = header_fields(answer.header());
            for (const auto& pair : answer.kvs()) {
              out += pair_fields("", pair);
            }
            return out + field("More", answer.more()) + field("Count", answer.count());
          },
          {},
          {}};
}

ResponseView view_of(const CommandOutput& output, const pb::PutResponse& answer) {
  return {&answer,
          [&] {
            return fmt::format(
                "OK\n{}", answer.has_prev_kv() ? output.pair(answer.prev_kv()) : std::string{});
          },
          [&] {
            return header_fields(answer.header()) +
                   (answer.has_prev_kv() ? pair_fields("Prev", answer.prev_kv()) : std::string{});
          },
          {},
          {}};
}

ResponseView view_of(const CommandOutput& output, const pb::DeleteRangeResponse& answer) {
  return {&answer,
          [&] {
            return fmt::format("{}\n{}", answer.deleted(), simple_pairs(output, answer.prev_kvs()));
          },
          [&] {
            std::string out = header_fields(answer.header()) + field("Deleted", answer.deleted());
            for (const auto& pair : answer.prev_kvs()) {
              out += pair_fields("Prev", pair);
            }
            return out;
          },
          {},
          {}};
}

ResponseView view_of(const CommandOutput& output, const pb::TxnResponse& answer) {
  return {&answer,
          [&] {
            std::string out = answer.succeeded() ? "SUCCESS\n" : "FAILURE\n";
            for (const auto& operation : answer.responses()) {
              out += "\n" + view_of_operation(output, operation).simple();
            }
            return out;
          },
          [&] {
            std::string out =
                header_fields(answer.header()) + field("Succeeded", answer.succeeded());
            for (const auto& operation : answer.responses()) {
              out += view_of_operation(output, operation).fields();
            }
            return out;
          },
          {},
          {}};
}

}  // namespace quorate::ctl
