#include "server/member/call_trace.h"

#include "base/trace_record.h"

namespace quorate::server {

namespace {

const char* outcome_name(rpc::Code code) {
  switch (code) {
    case rpc::Code::kOk:
      return "done";
    case rpc::Code::kInvalidArgument:
    case rpc::Code::kNotFound:
    case rpc::Code::kPermissionDenied:
    case rpc::Code::kUnauthenticated:
    case rpc::Code::kFailedPrecondition:
    case rpc::Code::kOutOfRange:
      return "refused";
    default:
      return "unknown";
  }
}

}  // namespace

void trace_calls(rpc::Router& router, env::Env& env, NodeId self,
                 const MemberHost::TraceWriter& write) {
  const auto last_id = std::make_shared<std::uint64_t>(0);
  const auto trace = [=, &env](std::string_view method, rpc::Call& call) {
    const auto add = [=, &env, id = ++*last_id, client = call.peer()](const char* kind,
                                                                      std::string_view name) {
      TraceRecord record{env.now(), kind, name};
      write({record.with("node", self.value()).with("client", client).with("call", id).text()});
    };
    add("call", method);
    call.on_end([add](rpc::Code code) { add("return", outcome_name(code)); });
  };
  router.intercept([trace](const rpc::Method& method) -> rpc::Method::Begin {
    if (method.has_streams()) {
      return method.begin;
    }
    return [trace, method](rpc::Call& call) {
      trace(method.name(), call);
      return method.begin(call);
    };
  });
}

}  // namespace quorate::server
