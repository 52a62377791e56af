#include "server/cli/commands.h"

#include <fmt/format.h>
#include <google/protobuf/stubs/common.h>
#include <nghttp2/nghttp2.h>
#include <openssl/crypto.h>
#include <rocksdb/version.h>
#include <CLI/CLI.hpp>
#include <cstdlib>
#include <optional>
#include <string>
#include <vector>
#ifdef __GLIBC__
#include <gnu/libc-version.h>
#endif

#include "server/cli/run_server.h"
#include "server/member/store_repair.h"
#include "server/tools/backup/backup_commands.h"
#include "server/tools/ctl/run_ctl.h"

namespace quorate::cli {
namespace {

// Passes the raw arguments to server::run_server(), because CLI11 cannot parse all forms of etcd's
// flags.
void add_serve_command(CLI::App& app, int& exit_code) {
  CLI::App* command =
      app.add_subcommand("serve", "Run an etcd-compatible server (accepts etcd's flags)");
  command->prefix_command();
  command->set_help_flag();
  command->callback(
      [command, &exit_code] { exit_code = server::run_server(command->remaining()); });
}

// Passes `first` and the raw arguments to ctl::run(), because CLI11 cannot parse all forms of
// etcdctl's flags, and because some commands need the position of `--`.
void pass_to_ctl(CLI::App* command, const std::vector<std::string>& first, int& exit_code,
                 const ctl::CommandSet& (*program)() = ctl::ctl_command_set) {
  command->prefix_command();
  command->set_help_flag();
  command->callback([command, first, program, &exit_code] {
    std::vector<std::string> words = command->remaining();
    words.insert(words.begin(), first.begin(), first.end());
    const auto variable = [](const std::string& name) {
      const char* value = std::getenv(name.c_str());
      return value != nullptr ? std::optional<std::string>{value} : std::nullopt;
    };
    exit_code = ctl::run(words, variable, program());
  });
}

void add_ctl_command(CLI::App& app, int& exit_code) {
  pass_to_ctl(app.add_subcommand("ctl", "Send requests to Quorate or etcd, like etcdctl"), {},
              exit_code);
  pass_to_ctl(app.add_subcommand("top", "Show a cluster's members, health and load"), {"top"},
              exit_code);
}

void add_backup_command(CLI::App& app, int& exit_code) {
  pass_to_ctl(app.add_subcommand(
                  "backup", "Back up Quorate or etcd, undo a deletion, or restore a point in time"),
              {}, exit_code, backup::backup_command_set);
}

// Prints the versions of the loaded libraries that store the data or handle bytes from the network.
// Protobuf has its version only in its headers.
void print_library_versions() {
  constexpr int kProtobuf = GOOGLE_PROTOBUF_VERSION;
  fmt::print("RocksDB {}\n", rocksdb::GetRocksVersionAsString());
  fmt::print("OpenSSL {}\n", OpenSSL_version(OPENSSL_VERSION_STRING));
  fmt::print("nghttp2 {}\n", nghttp2_version(0)->version_str);
  fmt::print("Protobuf {}.{}.{}\n", kProtobuf / 1'000'000, kProtobuf / 1000 % 1000,
             kProtobuf % 1000);
#ifdef __GLIBC__
  fmt::print("glibc {}\n", gnu_get_libc_version());
#endif
}

void add_version_command(CLI::App& app, int& exit_code) {
  CLI::App* command =
      app.add_subcommand("version", "Print the versions of this binary and its libraries");
  command->callback([&exit_code] {
    fmt::print("quorate {}\n", QUORATE_VERSION);
    print_library_versions();
    exit_code = 0;
  });
}

}  // namespace

const Program& quorate_program() {
  static const Program kProgram{
      .name = "quorate",
      .about =
          "An etcd-compatible key-value server built on Raft, with backup and migration tools.",
      .examples =
          R"(  quorate serve                run a single-member cluster on port 2379
  quorate ctl put key value    store a key, as with etcdctl
)",
      .commands =
          {
              add_serve_command,
              add_ctl_command,
              add_backup_command,
              add_snapshot_command,
              add_migrate_command,
              add_cert_command,
              [](CLI::App& app, int& exit_code) {
                add_log_command(app, exit_code, server::check_has_store);
              },
              add_members_command,
              add_version_command,
          },
  };
  return kProgram;
}

}  // namespace quorate::cli
