// `quorate-lab play`: serves the playground (docs/learning/playground.md), and opens it in a
// browser.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>

#include "command_line/command_helpers.h"
#include "env/posix/env.h"
#include "lab/server_cli/commands.h"
#include "server/http/server.h"

namespace quorate::web {
std::string_view playground_page();
}  // namespace quorate::web

namespace quorate::cli {
namespace {

struct PlayOptions {
  std::string listen = "127.0.0.1:8379";
  bool no_browser = false;
};

void add_file(rpc::Router& router, const char* path, const char* type, std::string_view content) {
  router.add_page(path, [=](const rpc::PageRequest& /*request*/, const rpc::Reply& reply) {
    reply.send_page({200, type, std::string{content}});
  });
}

// Reads the core in WebAssembly from the program's build folder, or from its installation.
Result<std::string> read_playground_module() {
  std::error_code ignored;
  const auto programs = std::filesystem::read_symlink("/proc/self/exe", ignored).parent_path();
  const auto data = (programs / QUORATE_DATA_FOLDER).lexically_normal();
  for (const std::filesystem::path& folder : {programs, data}) {
    if (std::ifstream file{folder / "playground.wasm", std::ios::binary}) {
      return std::string(std::istreambuf_iterator<char>{file}, {});
    }
  }
  return invalid("playground.wasm is neither in " + programs.string() + " nor in " + data.string() +
                 "; run `make play` in Quorate's sources, which builds and opens the playground");
}

// Opens the user's browser if there is a desktop. A failure is ignored, because the URL is printed.
void open_browser(const std::string& url) {
  if (std::getenv("DISPLAY") != nullptr || std::getenv("WAYLAND_DISPLAY") != nullptr) {
    either_is_legal(std::system(("xdg-open '" + url + "' >/dev/null 2>&1 &").c_str()) == 0);
  }
}

int serve_playground(const PlayOptions& options) {
  const Result<env::Address> address = env::Address::parse(options.listen);
  if (!address) {
    return print_error("play", invalid("--listen: " + address.error().message));
  }
  const Result<std::string> wasm = read_playground_module();
  if (!wasm) {
    return print_error("play", wasm.error());
  }
  rpc::Router router;
  add_file(router, "/", "text/html; charset=utf-8", web::playground_page());
  add_file(router, "/playground.wasm", "application/wasm", *wasm);
  env::PosixEnv env;
  const auto started = http::start_server(
      env, {}, router, {{address.value(), http::HttpRouter::Serves::kPages, {}}});
  if (!started) {
    return print_error("play", invalid(started.error().message + "; choose another --listen"));
  }
  const std::string url = "http://" + describe(started.value().addresses.front()) + "/";
  std::printf("The playground is at %s\nCtrl-C stops it.\n", url.c_str());
  std::fflush(stdout);
  if (!options.no_browser) {
    open_browser(url);
  }
  while (true) {
    ::pause();
  }
}

}  // namespace

void add_play_command(CLI::App& app, int& exit_code) {
  const auto options = std::make_shared<PlayOptions>();
  CLI::App* command =
      app.add_subcommand("play", "Open the playground, which runs the Raft core in a browser");
  command->add_option("--listen", options->listen, "The address of the page; port 0 is a free port")
      ->type_name("HOST:PORT")
      ->capture_default_str();
  command->add_flag("--no-browser", options->no_browser, "Only print the URL");
  command->callback([options, &exit_code] { exit_code = serve_playground(*options); });
}

}  // namespace quorate::cli
