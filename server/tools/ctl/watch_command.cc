// The command `watch`: prints events until a signal arrives.
#include <fmt/format.h>

#include <absl/strings/str_join.h>
#include <cstdlib>
#include <iostream>

#include "base/text.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/event_waiter.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

struct WatchArguments {
  pb::WatchCreateRequest request;
  std::vector<std::string> command;  // run for each event
};

WatchArguments parse_watch_arguments(const Context& context) {
  const Arguments& arguments = context.arguments();
  WatchArguments parsed;
  std::vector<std::string> keys = arguments.words();
  if (arguments.after_dashes()) {
    parsed.command = *arguments.after_dashes();
    keys.resize(keys.size() - parsed.command.size());
    if (parsed.command.empty()) {
      throw CommandError{kExitBadArguments,
                         "bad number of arguments (found separator --, but no commands)"};
    }
  }
  const char* key = std::getenv("ETCDCTL_WATCH_KEY");
  const char* end = std::getenv("ETCDCTL_WATCH_RANGE_END");
  if (key != nullptr && *key != 0) {
    if (!keys.empty()) {
      throw CommandError{kExitBadArguments,
                         "bad number of arguments (found conflicting environment key)"};
    }
    keys.emplace_back(key);
    if (end != nullptr && *end != 0) {
      keys.emplace_back(end);
    }
  }
  if (keys.empty() || keys.size() > 2) {
    throw CommandError{kExitBadArguments, "bad number of arguments"};
  }
  const bool has_prefix = arguments.on("prefix");
  if (has_prefix && keys.size() == 2) {
    throw CommandError{kExitBadArguments, "`range_end` and `--prefix` are mutually exclusive"};
  }
  const bool is_all = has_prefix && keys[0].empty();
  parsed.request.set_key(is_all ? std::string(1, '\0') : keys[0]);
  if (keys.size() == 2) {
    parsed.request.set_range_end(keys[1]);
  } else if (has_prefix) {
    parsed.request.set_range_end(end_of_prefix(keys[0]));
  }
  parsed.request.set_start_revision(arguments.number("rev"));
  parsed.request.set_prev_kv(arguments.on("prev-kv"));
  parsed.request.set_progress_notify(arguments.on("progress-notify"));
  return parsed;
}

std::string_view type_of(const mvccpb::Event& event) {
  return event.type() == mvccpb::Event::PUT ? "PUT" : "DELETE";
}

std::string truth(bool value) { return value ? "true" : "false"; }

std::string json_of_answer(const pb::WatchResponse& answer) {
  std::string events;
  for (const auto& event : answer.events()) {
    events += (events.empty() ? "" : ",") + json_of(event);
  }
  return fmt::format(
      "{{\"Header\":{},\"Events\":[{}],\"CompactRevision\":{},\"Canceled\":{},\"Created\":{}}}",
      json_of(answer.header()), events, answer.compact_revision(), truth(answer.canceled()),
      truth(answer.created()));
}

void show(const CommandOutput& output, const pb::WatchResponse& answer) {
  const auto simple = [&] {
    std::string out;
    for (const auto& event : answer.events()) {
      out += fmt::format("{}\n{}{}", type_of(event),
                         event.has_prev_kv() ? output.pair(event.prev_kv()) : std::string{},
                         output.pair(event.kv()));
    }
    return out;
  };
  const auto fields = [&] {
    std::string out = header_fields(answer.header());
    for (const auto& event : answer.events()) {
      out += field_word("Type", type_of(event)) +
             (event.has_prev_kv() ? pair_fields("Prev", event.prev_kv()) : std::string{}) +
             pair_fields("", event.kv());
    }
    return out;
  };
  output.show({&answer, simple, fields, [&] { return json_of_answer(answer); }, {}});
}

// Runs the command for each event. Returns false as soon as it fails.
bool run_command(const std::vector<std::string>& command, const pb::WatchResponse& answer) {
  for (const auto& event : answer.events()) {
    const pid_t child =
        start_child(command, {fmt::format("ETCD_WATCH_REVISION={}", answer.header().revision()),
                              fmt::format("ETCD_WATCH_EVENT_TYPE={}", in_quotes(type_of(event))),
                              fmt::format("ETCD_WATCH_KEY={}", in_quotes(event.kv().key())),
                              fmt::format("ETCD_WATCH_VALUE={}", in_quotes(event.kv().value()))});
    if (const int code = *child_exit_code(child, true); code != 0) {
      std::cerr << "command " << in_quotes(absl::StrJoin(command, " "))
                << " ended with exit status " << code << '\n';
      return false;
    }
  }
  return true;
}

std::string why_canceled(const pb::WatchResponse& answer) {
  if (answer.compact_revision() != 0) {
    return "etcdserver: mvcc: required revision has been compacted";
  }
  return answer.cancel_reason().empty() ? "etcdserver: mvcc: required revision is a future revision"
                                        : answer.cancel_reason();
}

int run_watch(Context& context) {
  const WatchArguments parsed = parse_watch_arguments(context);
  EventWaiter waiter;
  ResumingWatch watcher{context, waiter.queue(), parsed.request};
  for (;;) {
    client::CallEvent news;
    const EventWaiter::WaitResult came = waiter.next(news);
    if (came == EventWaiter::WaitResult::kSignal) {
      return 0;
    }
    const auto answer = watcher.response_in(news);
    if (!answer) {
      continue;
    }
    if (answer->canceled()) {
      std::cerr << "watch was canceled (" << why_canceled(*answer) << ")\n";
      show(context.output(), *answer);
      throw CommandError{kExitInterrupted, "watch is canceled by the server"};
    }
    if (answer->events().empty()) {
      context.output().write(fmt::format("progress notify: {}\n", answer->header().revision()));
    }
    show(context.output(), *answer);
    if (!parsed.command.empty() && !run_command(parsed.command, *answer)) {
      return kExitError;
    }
  }
}

}  // namespace

std::vector<CtlCommand> watch_commands() {
  return {
      {"watch",
       "<key> [range_end] [-- command...]",
       "Print events as they happen",
       {{"prefix", 0, FlagKind::kBool, "false", "All keys that begin with <key>"},
        {"rev", 0, FlagKind::kNumber, "0", "Start at this revision; 0: now"},
        {"progress-notify", 0, FlagKind::kBool, "false", "Print the revision from time to time"},
        {"prev-kv", 0, FlagKind::kBool, "false", "Print the previous value as well"}},
       run_watch,
       "A command after '--' runs for each event, with ETCD_WATCH_REVISION,\n"
       "ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY and ETCD_WATCH_VALUE in its environment. The\n"
       "variables ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END can replace the arguments.\n"
       "SIGINT and SIGTERM end the watch. If a server fails, the watch continues at another "
       "one.\n"}};
}

}  // namespace quorate::ctl
