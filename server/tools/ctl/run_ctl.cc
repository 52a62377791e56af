#include "server/tools/ctl/run_ctl.h"

#include <fmt/format.h>

#include <algorithm>
#include <iostream>
#include <optional>
#include <set>

#include "env/posix/env.h"
#include "server/tools/ctl/command_context.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {

const std::vector<Flag>& common_flags() {
  static const std::vector<Flag> kFlags{
      {"endpoints", 0, FlagKind::kText, "127.0.0.1:2379", "Comma-separated server addresses"},
      {"write-out", 'w', FlagKind::kText, "simple", "simple, fields, json, protobuf or table"},
      {"hex", 0, FlagKind::kBool, "false", "Print keys and values in hexadecimal"},
      {"user", 0, FlagKind::kText, "", "user[:password]; prompts for a missing password"},
      {"password", 0, FlagKind::kText, "", "The password, if --user does not contain it"},
      {"auth-jwt-token", 0, FlagKind::kText, "", "A signed token, instead of --user"},
      {"max-request-bytes", 0, FlagKind::kNumber, "0", "Reject larger requests; 0: no limit"},
      {"max-recv-bytes", 0, FlagKind::kNumber, "0", "Reject larger responses; 0: 2 GiB"},
      {"command-timeout", 0, FlagKind::kDuration, "5s", "Timeout for a call, including connecting"},
      {"dial-timeout", 0, FlagKind::kDuration, "2s", "Timeout for connecting to an endpoint"},
      {"keepalive-time", 0, FlagKind::kDuration, "10s",
       "Time after which a silent server is pinged"},
      {"keepalive-timeout", 0, FlagKind::kDuration, "6s",
       "Timeout for the server's response to a ping"},
      {"cacert", 0, FlagKind::kText, "", "Use TLS, and verify servers against these CAs"},
      {"cert", 0, FlagKind::kText, "", "Use TLS with this client certificate"},
      {"key", 0, FlagKind::kText, "", "The private key of --cert"},
      {"insecure-skip-tls-verify", 0, FlagKind::kBool, "false",
       "UNSAFE: accept any server certificate"},
      {"insecure-transport", 0, FlagKind::kBool, "true",
       "Connect without TLS if an endpoint has no https://"},
      {"debug", 0, FlagKind::kBool, "false", "Accepted for compatibility; has no effect"},
      {"help", 'h', FlagKind::kBool, "false", "Print this help"}};
  return kFlags;
}

namespace {

int run_version(Context& context) {
  context.output().write("quorate ctl version: " QUORATE_VERSION "\nAPI version: 3.7\n");
  return 0;
}

std::vector<CtlCommand> all_commands() {
  std::vector<CtlCommand> all;
  for (const auto make : {key_commands, txn_commands, watch_commands, lease_commands, lock_commands,
                          member_commands, endpoint_commands, maintenance_commands, user_commands,
                          role_commands, top_commands, usage_commands}) {
    for (CtlCommand& command : make()) {
      all.push_back(std::move(command));
    }
  }
  all.push_back({"version", "", "Print the version", {}, run_version});
  return all;
}

// ---- Help

std::string flag_lines(const std::vector<Flag>& flags) {
  std::string out;
  for (const Flag& flag : flags) {
    std::string name = flag.letter == 0 ? "      --" : fmt::format("  -{}, --", flag.letter);
    name += flag.name;
    if (flag.kind != FlagKind::kBool || flag.default_value == "true") {
      name += fmt::format("={}", flag.default_value.empty() ? "\"\"" : flag.default_value);
    }
    name.resize(std::max<std::size_t>(name.size() + 2, 36), ' ');
    out += fmt::format("{}{}\n", name, flag.help);
  }
  return out;
}

std::string command_lines(const std::vector<CtlCommand>& commands, std::string_view group) {
  std::string out;
  for (const CtlCommand& command : commands) {
    if (group.empty() || command.words.starts_with(fmt::format("{} ", group))) {
      std::string name = fmt::format("  {} {}", command.words, command.usage);
      name.resize(std::max<std::size_t>(name.size() + 2, 36), ' ');
      out += fmt::format("{}{}\n", name, command.summary);
    }
  }
  return out;
}

std::string help_of_all(const CommandSet& program, std::string_view group) {
  return fmt::format(
      "{0} {1}.\n\n"
      "  {0} [flags] <command> ...\n\n"
      "{2}\n"
      "Flags of all commands:\n"
      "{3}\n"
      "Each can also be set as an environment variable: --endpoints is\n"
      "QUORATE_CTL_ENDPOINTS or ETCDCTL_ENDPOINTS.\n"
      "`{0} <command> --help` describes a command.\n",
      program.name, program.purpose, command_lines(program.commands, group),
      flag_lines(common_flags()));
}

std::string help_of(const CommandSet& program, const CtlCommand& command) {
  std::string out =
      fmt::format("{} {} {}\n\n{}.\n", program.name, command.words, command.usage, command.summary);
  if (!command.more.empty()) {
    out += fmt::format("\n{}", command.more);
  }
  if (!command.flags.empty()) {
    out += "\n" + flag_lines(command.flags);
  }
  return fmt::format("{}\n`{} --help` lists the flags of all commands.\n", out, program.name);
}

// ---- Finding the command

struct ParsedCommand {
  const CtlCommand* command = nullptr;
  std::string group;               // set if the words name only a group, such as `lease`
  std::string unknown;             // the first word that is neither a command nor a group
  std::vector<std::string> words;  // without the command's name; up to `unknown` if that is set
};

std::vector<Flag> flags_of(const std::vector<CtlCommand>& commands) {
  std::vector<Flag> flags;
  for (const CtlCommand& command : commands) {
    flags.insert(flags.end(), command.flags.begin(), command.flags.end());
  }
  flags.insert(flags.end(), common_flags().begin(), common_flags().end());
  return flags;
}

// Returns the name of the only command or group that begins with `start`, such as `compaction` for
// `compact`. Returns `start` itself if there is none, or if there are several.
std::string complete_name(const std::vector<CtlCommand>& commands, const std::string& start) {
  std::set<std::string_view> names;
  for (const CtlCommand& command : commands) {
    if (command.words.starts_with(start)) {
      names.insert(command.words.substr(0, command.words.find(' ', start.size())));
    }
  }
  return names.size() == 1 ? std::string{*names.begin()} : start;
}

// Finds the command that `words` name. Flags may stand before its name, including its own flags.
ParsedCommand find_command(const std::vector<CtlCommand>& commands,
                           const std::vector<std::string>& words) {
  const std::vector<Flag> flags = flags_of(commands);
  ParsedCommand parsed;
  parsed.words = words;
  for (std::size_t i = 0; i < parsed.words.size() && parsed.words[i] != "--"; ++i) {
    const std::string word = parsed.words[i];
    if (word.size() > 1 && word[0] == '-') {
      i += flags::takes_next_word(word, flags) ? 1 : 0;
      continue;
    }
    const std::string name = complete_name(
        commands, parsed.group.empty() ? word : fmt::format("{} {}", parsed.group, word));
    const auto exact =
        std::find_if(commands.begin(), commands.end(),
                     [&](const CtlCommand& command) { return command.words == name; });
    const bool is_group = std::any_of(
        commands.begin(), commands.end(),
        [&](const CtlCommand& command) { return command.words.starts_with(name + " "); });
    if (exact == commands.end() && !is_group) {
      parsed.unknown = word;
      parsed.words.resize(i);
      return parsed;
    }
    parsed.words.erase(parsed.words.begin() + static_cast<std::ptrdiff_t>(i));
    if (exact != commands.end()) {
      parsed.command = &*exact;
      return parsed;
    }
    parsed.group = name;
    --i;
  }
  return parsed;
}

int refuse_flags(const Error& why, const std::string& of) {
  std::cerr << "Error: " << why.message << "\nRun `" << of << " --help` for its flags.\n";
  return kExitError;
}

int print_help_or_error(const CommandSet& program, const ParsedCommand& parsed) {
  if (parsed.unknown.empty() || parsed.unknown == "help") {
    std::cout << help_of_all(program, parsed.group);
    return 0;
  }
  const std::string of = parsed.group.empty() ? std::string{program.name}
                                              : fmt::format("{} {}", program.name, parsed.group);
  // The unknown word may be the value of a misspelled flag. In this case, report the flag.
  if (const auto known = flags::expect_flags(parsed.words, flags_of(program.commands)); !known) {
    return refuse_flags(known.error(), of);
  }
  std::cerr << "Error: unknown command " << in_quotes(parsed.unknown) << " for " << in_quotes(of)
            << "\nRun `" << of << " --help` for a list of the commands.\n";
  return kExitError;
}

Format format_of(const std::string& name) {
  for (const Format format :
       {Format::kSimple, Format::kFields, Format::kJson, Format::kProtobuf, Format::kTable}) {
    if (name_of(format) == name) {
      return format;
    }
  }
  throw CommandError{kExitBadFeature, "unsupported output format"};
}

int execute_command(const CtlCommand& command, const Arguments& arguments) {
  try {
    env::PosixEnv env;
    CommandOutput output;
    output.format = format_of(arguments.text("write-out"));
    output.as_hex = arguments.on("hex");
    Context context{env, arguments, output};
    return command.run(context);
  } catch (const CommandError& failure) {
    std::cout.flush();
    std::cerr << "Error: " << failure.message << '\n';
    return failure.code;
  }
}

}  // namespace

void check_argument_count(const Context& context, std::size_t minimum, std::size_t maximum,
                          const char* usage_error) {
  const std::size_t count = context.words().size();
  if (count < minimum || count > maximum) {
    throw CommandError{kExitBadArguments, usage_error};
  }
}

const CommandSet& ctl_command_set() {
  static const CommandSet kCommands{
      "quorate ctl", "sends requests to Quorate or etcd, like etcdctl", all_commands()};
  return kCommands;
}

int run(const std::vector<std::string>& words, const Environment& environment,
        const CommandSet& program) {
  if (words.size() > 1 && words.front() == "help") {  // `help put` means `put --help`
    std::vector<std::string> others{words.begin() + 1, words.end()};
    others.emplace_back("--help");
    return run(others, environment, program);
  }
  const ParsedCommand parsed = find_command(program.commands, words);
  if (parsed.command == nullptr) {
    return print_help_or_error(program, parsed);
  }
  const std::vector<Flag> flags = flags_of({*parsed.command});
  std::vector<std::string> warnings;
  const auto arguments =
      parse_arguments(parsed.words, flags, common_flags(), environment, warnings);
  if (!arguments) {
    return refuse_flags(arguments.error(),
                        fmt::format("{} {}", program.name, parsed.command->words));
  }
  if (arguments->on("help")) {
    std::cout << help_of(program, *parsed.command);
    return 0;
  }
  for (const std::string& warning : warnings) {
    std::cerr << program.name << ": " << warning << '\n';
  }
  return execute_command(*parsed.command, arguments.value());
}

}  // namespace quorate::ctl
