// The commands `get`, `put`, `del` and `compaction`.
#include <fmt/format.h>

#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/key_requests.h"
#include "server/tools/ctl/response_views.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

// Reads a range with KV.RangeStream, and merges its parts.
pb::RangeResponse read_streamed(Context& context, const pb::RangeRequest& request) {
  client::CallRequest call;
  call.path = "/etcdserverpb.KV/RangeStream";
  call.message = request.SerializeAsString();
  call.timeout = context.command_timeout();
  const auto queue = std::make_shared<client::CallEventQueue>();
  context.client().begin(std::move(call), queue);
  pb::RangeStreamResponse merged;
  for (;;) {
    const client::CallEvent event = *queue->next();
    if (event.kind == client::CallEvent::CallEventKind::kEnded) {
      context.check(context.client(), event.status);
      return std::move(*merged.mutable_range_response());
    }
    if (!merged.MergeFromString(event.bytes)) {
      throw CommandError{kExitError, "the server's response to RangeStream cannot be read"};
    }
  }
}

int run_get(Context& context) {
  const pb::RangeRequest request = range_request(context.arguments());
  CommandOutput& output = context.output();
  const auto answer =
      context.arguments().on("stream")
          ? read_streamed(context, request)
          : context.call<pb::RangeResponse>("/etcdserverpb.KV/Range", request, CallKind::kRead);
  if (request.count_only() && output.format == Format::kSimple) {
    throw CommandError{kExitBadArguments, "--count-only is only for `--write-out=fields`"};
  }
  output.values_only = context.arguments().on("print-value-only");
  if (output.values_only && output.format != Format::kSimple) {
    throw CommandError{kExitBadArguments, "print-value-only is only for `--write-out=simple`"};
  }
  output.show(view_of(output, answer));
  return 0;
}

int run_put(Context& context) {
  const pb::PutRequest request = put_request(context.arguments());
  const auto answer =
      context.call<pb::PutResponse>("/etcdserverpb.KV/Put", request, CallKind::kWrite);
  context.output().show(view_of(context.output(), answer));
  return 0;
}

int run_del(Context& context) {
  const pb::DeleteRangeRequest request = delete_request(context.arguments());
  const auto answer = context.call<pb::DeleteRangeResponse>("/etcdserverpb.KV/DeleteRange", request,
                                                            CallKind::kWrite);
  context.output().show(view_of(context.output(), answer));
  return 0;
}

int run_compaction(Context& context) {
  check_argument_count(context, 1, 1, "compaction command needs 1 argument");
  const auto revision = parse_signed(context.words()[0], 10);
  if (!revision) {
    throw CommandError{kExitError, revision.error().message};
  }
  pb::CompactionRequest request;
  request.set_revision(revision.value());
  request.set_physical(context.arguments().on("physical"));
  context.call<pb::CompactionResponse>("/etcdserverpb.KV/Compact", request, CallKind::kWrite);
  context.output().write(fmt::format("compacted revision {}\n", revision.value()));
  return 0;
}

}  // namespace

std::vector<Flag> get_flags() {
  return {{"consistency", 0, FlagKind::kText, "l", "Linearizable (l) or serializable (s)"},
          {"order", 0, FlagKind::kText, "", "ASCEND or DESCEND"},
          {"sort-by", 0, FlagKind::kText, "", "CREATE, KEY, MODIFY, VALUE or VERSION"},
          {"limit", 0, FlagKind::kNumber, "0", "Maximum number of pairs; 0: all"},
          {"rev", 0, FlagKind::kNumber, "0", "Read at this revision; 0: the latest"},
          {"prefix", 0, FlagKind::kBool, "false", "All keys that begin with <key>"},
          {"from-key", 0, FlagKind::kBool, "false", "All keys from <key> on"},
          {"min-create-rev", 0, FlagKind::kNumber, "0", "Omit keys that were created earlier"},
          {"max-create-rev", 0, FlagKind::kNumber, "0", "Omit keys that were created later"},
          {"min-mod-rev", 0, FlagKind::kNumber, "0", "Omit keys whose last change was earlier"},
          {"max-mod-rev", 0, FlagKind::kNumber, "0", "Omit keys whose last change was later"},
          {"keys-only", 0, FlagKind::kBool, "false", "Print no values"},
          {"count-only", 0, FlagKind::kBool, "false",
           "Print only the number of keys (with -w fields or json)"},
          {"stream", 0, FlagKind::kBool, "false", "Receive a large range in parts (RangeStream)"},
          {"print-value-only", 0, FlagKind::kBool, "false", "Print no keys (with -w simple)"}};
}

std::vector<Flag> put_flags() {
  return {{"lease", 0, FlagKind::kText, "0", "The lease of the key, in hexadecimal"},
          {"prev-kv", 0, FlagKind::kBool, "false", "Print the previous value as well"},
          {"ignore-value", 0, FlagKind::kBool, "false", "Keep the current value"},
          {"ignore-lease", 0, FlagKind::kBool, "false", "Keep the current lease"}};
}

std::vector<Flag> del_flags() {
  return {{"prefix", 0, FlagKind::kBool, "false", "All keys that begin with <key>"},
          {"from-key", 0, FlagKind::kBool, "false", "All keys from <key> on"},
          {"prev-kv", 0, FlagKind::kBool, "false", "Print the deleted keys and values"},
          {"range", 0, FlagKind::kBool, "false", "Accepted for compatibility; has no effect"}};
}

std::vector<CtlCommand> key_commands() {
  return {{"get", "<key> [range_end]", "Print a key, or a range of keys", get_flags(), run_get},
          {"put", "<key> <value>", "Store a value", put_flags(), run_put,
           "If <value> is missing, it is read from standard input. A value that begins with '-'\n"
           "needs '--' before it: put <key> -- <value>\n"},
          {"del", "<key> [range_end]", "Delete a key, or a range of keys", del_flags(), run_del},
          {"compaction",
           "<revision>",
           "Compact the store up to a revision",
           {{"physical", 0, FlagKind::kBool, "false",
             "Wait until the old revisions are removed from the disk"}},
           run_compaction}};
}

}  // namespace quorate::ctl
