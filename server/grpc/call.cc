#include "server/grpc/call.h"

#include <utility>

#include "server/grpc/request_type.h"

namespace quorate::rpc {

Method::Method(std::string_view method_path, Begin begin_call)
    : MethodRow(row_of(method_path)),
      client_streams(descriptor_of(path).client_streaming()),
      server_streams(descriptor_of(path).server_streaming()),
      begin(std::move(begin_call)) {}

}  // namespace quorate::rpc
