// Converts requests and results of the checkers to messages of etcd's API, and back.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "lab/sim/server/history.h"
#include "server/proto/kv.pb.h"
#include "server/proto/mvcc.pb.h"

namespace quorate::storesim {

template <class Message>
Message parse_answer(std::string_view bytes) {
  Message message;
  QUORATE_ASSERT(message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
  return message;
}

Pair pair_of(const mvccpb::KeyValue& kv);
Change change_of(const mvccpb::Event& event);
WatchEvent watch_event_of(const mvccpb::Event& event);

// A request, and the path of its method.
struct EtcdRequest {
  std::string path;
  std::unique_ptr<google::protobuf::MessageLite> request;
};
EtcdRequest etcd_request_of(const OperationRequest& asked);
OperationResult result_of(const OperationRequest& asked, std::string_view answer);

}  // namespace quorate::storesim
