// The command `usage`, which shows the key prefixes that use the most space
// (docs/server/disk-space.md).
#include <chrono>

#include "server/proto/console.pb.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

Row usage_row(const std::string& name, const quoratepb::PrefixUsage& usage) {
  return {name, std::to_string(usage.keys()), human_bytes(usage.live_bytes()),
          human_bytes(usage.history_bytes()),
          human_bytes(usage.live_bytes() + usage.history_bytes())};
}

std::string usage_table(const std::string& prefix, const quoratepb::UsageResponse& response) {
  std::vector<Row> rows;
  for (const quoratepb::PrefixUsage& entry : response.entries()) {
    rows.push_back(usage_row(in_quotes(prefix + entry.name()), entry));
  }
  rows.push_back(usage_row("all", response.total()));
  return table_of({"prefix", "keys", "live", "history", "total"}, rows, {0});
}

int run_usage(Context& context) {
  check_argument_count(context, 0, 1, "usage command accepts at most one prefix");
  const std::int64_t depth = context.arguments().number("depth");
  if (depth < 1 || depth > 100) {
    throw CommandError{kExitBadArguments, "--depth must be between 1 and 100"};
  }
  quoratepb::UsageRequest request;
  request.set_prefix(context.words().empty() ? "" : context.words().front());
  request.set_depth(static_cast<std::uint32_t>(depth));
  // The first call finds out quickly whether a member answers, because the second one can be long.
  quoratepb::OverviewResponse overview;
  rpc::Status status = context.try_call(context.client(), "/quoratepb.Console/Overview",
                                        quoratepb::OverviewRequest{}, overview, CallKind::kRead);
  if (status.code == rpc::Code::kUnimplemented) {
    status.message = "this server has no console: it is not Quorate, or runs with --console=false";
  }
  context.check(context.client(), status);
  const Duration timeout = context.arguments().given("command-timeout")
                               ? context.command_timeout()
                               : Duration{std::chrono::hours{1}};
  const auto response = context.call<quoratepb::UsageResponse>("/quoratepb.Console/Usage", request,
                                                               CallKind::kRead, timeout);
  ResponseView view;
  view.message = &response;
  view.table = [&] { return usage_table(request.prefix(), response); };
  view.simple = view.table;
  context.output().show(view);
  return 0;
}

}  // namespace

std::vector<CtlCommand> usage_commands() {
  return {
      {"usage",
       "[prefix]",
       "Show which key prefixes use the space of a Quorate cluster",
       {{"depth", 0, FlagKind::kNumber, "2", "Group the keys by this many levels of `/`"}},
       run_usage,
       "Lists the 100 largest groups. LIVE is the size of the current keys and values. HISTORY\n"
       "is the size of old revisions, which a compaction frees. The member reads its whole\n"
       "store for this command.\n"}};
}

}  // namespace quorate::ctl
