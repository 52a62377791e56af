#include "command_line/command_line.h"

#include <malloc.h>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <exception>
#include <iostream>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"

namespace quorate::cli {
namespace {

// Formats an option as `--jobs N   Description (default: 1)`, without the type and the limits that
// CLI11 prints by default.
class HelpFormatter final : public CLI::Formatter {
 public:
  std::string make_option_opts(const CLI::Option* option) const override {
    if (option->get_items_expected_max() == 0 || option->get_positional()) {
      return option->get_type_size() != 0 && option->get_expected_max() > 1 ? " ..." : "";
    }
    return option->get_type_name().starts_with("TEXT") ? " TEXT" : " N";
  }
  std::string make_option_desc(const CLI::Option* option) const override {
    const std::string value = option->get_default_str();
    return option->get_description() + (value.empty() ? "" : fmt::format(" (default: {})", value));
  }
};

// Returns an error message if `word` is neither an option nor a subcommand of `app`. Otherwise,
// returns an empty string.
std::string unknown_subcommand_error(const CLI::App& app, const std::string& name_of_app,
                                     std::string_view word) {
  if (word.starts_with('-')) {
    return {};
  }
  std::vector<std::string_view> names;
  for (const CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) {
    if (command->get_name() == word) {
      return {};
    }
    if (!command->get_group().empty()) {  // the help hides a command without a group
      names.push_back(command->get_name());
    }
  }
  std::string text = fmt::format("{}: there is no subcommand '{}'; ", name_of_app, word);
  const std::string_view suggestion = nearest(word, names);
  if (const std::size_t distance = edit_distance(word, suggestion);
      distance <= 2 && distance < word.size()) {
    return fmt::format("{}did you mean '{}'?", text, suggestion);
  }
  text += "the subcommands are ";
  for (const std::string_view name : names) {
    text += fmt::format("{}{}", name == names.front() ? "" : ", ", name);
  }
  return text;
}

// Returns an error message for the first flag that `command` does not have, or an empty string.
std::string unknown_flag_error(const CLI::App& command) {
  std::vector<std::string_view> flags;
  for (const CLI::Option* option : command.get_options()) {
    flags.insert(flags.end(), option->get_lnames().begin(), option->get_lnames().end());
  }
  for (const std::string& word : command.remaining()) {
    if (word.starts_with("--")) {
      return no_such_flag(std::string_view{word}.substr(2, word.find('=') - 2), flags);
    }
  }
  return {};
}

}  // namespace

int run_command_line(const Program& program, int argc, char** argv) {
  std::string help_flag = "--help";
  if (argc > 1 && std::string_view{argv[1]} == "help") {  // `help serve` means `serve --help`
    std::vector<char*> words{argv, argv + argc};
    words.erase(words.begin() + 1);
    words.push_back(help_flag.data());
    return run_command_line(program, argc, words.data());
  }
  CLI::App app{program.about};
  app.name(program.name);
  app.set_version_flag("--version", fmt::format("{} {}", program.name, QUORATE_VERSION),
                       "Print the version and exit");
  app.formatter(std::make_shared<HelpFormatter>());  // the subcommands inherit it
  app.require_subcommand(0, 1);
  int exit_code = 0;
  for (const auto add : program.commands) {
    add(app, exit_code);
  }
  // The subcommands would inherit this footer if it was set before they were added.
  app.footer(
      fmt::format("\nExamples:\n{}\n`{} help <subcommand>` prints the options of a subcommand.\n",
                  program.examples, program.name));

  const CLI::App* command = &app;
  std::string name = program.name;
  for (int i = 1; i < argc && !command->get_subcommands({}).empty(); ++i) {
    if (const std::string text = unknown_subcommand_error(*command, name, argv[i]); !text.empty()) {
      std::cerr << text << "\nRun `" << name << " --help` for what they do.\n";
      return 2;
    }
    const std::string_view word{argv[i]};
    if (word.starts_with('-')) {
      break;
    }
    command = command->get_subcommand(std::string{word});
    name += " ";
    name += word;
  }
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    const std::string text = unknown_flag_error(*command);
    if (error.get_exit_code() != 0 && !text.empty()) {
      std::cerr << name << ": " << text << "\nRun `" << name << " --help` for its flags.\n";
      return 2;
    }
    const int code = app.exit(error);
    return code == 0 ? 0 : 2;
  }
  if (app.get_subcommands().empty()) {
    std::cout << app.help();
  }
  return exit_code;
}

int main_with(const Program& program, int argc, char** argv) {
  // A loaded node allocates and frees buffers of several hundred KiB all the time. By default,
  // glibc returns such memory to the system immediately and requests it again page by page, which
  // causes a sixth of the node's system calls.
  constexpr int kKept = 64 << 20;
  mallopt(M_TRIM_THRESHOLD, kKept);
  mallopt(M_MMAP_THRESHOLD, kKept / 2);
  try {
    return run_command_line(program, argc, argv);
  } catch (const std::exception& error) {
    std::cerr << program.name << ": " << error.what() << '\n';
    return 1;
  }
}

}  // namespace quorate::cli

// Debian's RocksDB links jemalloc, so the whole process uses it. These settings keep freed memory
// for a while. With few arenas, threads can reuse memory that other threads have freed. The last
// setting lets small objects reuse a large freed area. Otherwise, each burst would take new memory.
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf =
    "narenas:4,dirty_decay_ms:30000,lg_tcache_max:20,oversize_threshold:0,lg_extent_max_active_fit:"
    "20";
}
