// GrpcCall: a call in gRPC's binary format, and not in JSON. Its exchange must support trailers.
#pragma once

#include <memory>
#include <string_view>

#include "server/http/grpc_frame.h"
#include "server/http/server_call.h"

namespace quorate::http {

class GrpcCall final : public ServerCall {
 public:
  GrpcCall(const CallContext& call_context, Exchange& exchange, const rpc::Method& method);

  void received(std::string_view bytes) override;
  void ended() override;

 private:
  [[nodiscard]] std::size_t incomplete_bytes() const override { return reader_.buffered(); }
  void put_message(rpc::Message message) override;
  void put_end(const rpc::Status& status) override;

  GrpcReader reader_;
  bool responded_ = false;
};

// Creates the call of a gRPC request. If the method is unknown (null) or the request has an
// unsupported form, answers the request and returns null.
std::unique_ptr<Receiver> begin_grpc(const CallContext& call_context, Exchange& exchange,
                                     const rpc::Method* method);

// Returns whether the request's content type is gRPC's.
bool is_grpc(const Headers& request);

}  // namespace quorate::http
