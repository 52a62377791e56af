// Formats the responses of the key-value service, including those inside a transaction.
#pragma once

#include <string>

#include "server/proto/kv.pb.h"
#include "server/tools/ctl/command_context.h"

namespace quorate::ctl {

ResponseView view_of(const CommandOutput& output, const etcdserverpb::RangeResponse& answer);
ResponseView view_of(const CommandOutput& output, const etcdserverpb::PutResponse& answer);
ResponseView view_of(const CommandOutput& output, const etcdserverpb::DeleteRangeResponse& answer);
ResponseView view_of(const CommandOutput& output, const etcdserverpb::TxnResponse& answer);

// Returns the view of a response that contains only a header. `text` is printed in the simple
// format.
template <class Answer>
ResponseView done_view(const Answer& answer, std::string text) {
  return {&answer,
          [text = std::move(text)] { return text; },
          [&answer] { return header_fields(answer.header()); },
          {},
          {}};
}
// Sends a request that changes something, and prints `text` after it has succeeded.
template <class Answer>
int change(Context& context, const char* path, const google::protobuf::Message& request,
           std::string text) {
  const auto answer = context.call<Answer>(path, request, CallKind::kWrite);
  context.output().show(done_view(answer, std::move(text)));
  return 0;
}

}  // namespace quorate::ctl
