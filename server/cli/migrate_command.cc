// The subcommand `quorate migrate`: moves a cluster from etcd to Quorate, or back.
#include <fmt/format.h>
#include <grp.h>
#include <unistd.h>
#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "base/text.h"
#include "command_line/command_helpers.h"
#include "env/posix/env.h"
#include "server/cli/commands.h"
#include "server/grpc/protobuf_log.h"
#include "server/tools/ctl/progress_line.h"
#include "server/tools/migrate/migration.h"
#include "server/tools/migrate/owner.h"
#include "server/tools/migrate/preflight.h"

namespace quorate::cli {
namespace {

constexpr int kExitAnotherIsAhead = 3;

struct MigrateArguments {
  migrate::MemberPaths paths;
  std::string to = "quorate";
  bool discards_v2_data = false;
  std::string file;
  std::vector<std::string> states;

  [[nodiscard]] migrate::Program from() const {
    return to == "etcd" ? migrationpb::QUORATE : migrationpb::ETCD;
  }
};

// Returns the user who has become root with sudo, or else root.
uid_t administrator() {
  const char* user = std::getenv("SUDO_UID");
  return parse_integer<uid_t>(user != nullptr ? user : "").value_or(0);
}

// If this process runs as root, calls `step` as the owner of the member's files. So the server can
// use each new file, even if this process is killed, and its account gains none of root's rights.
template <class Step>
auto as_owner(const MigrateArguments& arguments, const Step& step) -> decltype(step()) {
  if (::geteuid() != 0) {
    return step();
  }
  const auto owner = migrate::find_sole_owner(arguments.paths, administrator());
  QUORATE_RETURN_IF_ERROR(owner);
  const gid_t group = ::getegid();
  // Root does not need its supplementary groups afterwards.
  if ((owner->user != 0 && ::setgroups(0, nullptr) != 0) || ::setegid(owner->group) != 0 ||
      ::seteuid(owner->user) != 0) {
    return invalid(fmt::format("cannot act as the owner of {}: {}; run this command as user {}",
                               arguments.paths.data_dir, std::strerror(errno), owner->user));
  }
  auto result = step();
  const bool is_root_again = ::seteuid(0) == 0 && ::setegid(group) == 0;
  QUORATE_ASSERT(is_root_again);
  return result;
}

void print_transfer(const migrate::Transfer& transfer) {
  fmt::print("{}", transfer.data.plan.content());
  if (transfer.to == migrationpb::ETCD) {
    constexpr std::uint64_t kDefaultQuota = std::uint64_t{2} << 30U;
    const std::uint64_t bytes = transfer.data.database_bytes;
    const std::uint64_t quota = (2 * bytes / kDefaultQuota + 1) * kDefaultQuota;
    fmt::print(
        "etcd's database has {} bytes. To leave space for growth, it needs "
        "--quota-backend-bytes={}{}.\n",
        bytes, quota, quota == kDefaultQuota ? " (the default)" : "");
  }
}

// ---- The steps. Each returns the exit code.

Result<int> check_step(env::Env& env, const MigrateArguments& arguments) {
  const auto report = migrate::run_preflight(env, arguments.from(), arguments.paths);
  QUORATE_RETURN_IF_ERROR(report);
  fmt::print("{}", report->text);
  if (report->has_problems) {
    return invalid("solve each PROBLEM above before you stop the cluster");
  }
  return 0;
}

// Only the state goes to standard output, so that scripts can collect it.
Result<int> prepare_step(env::Env& env, const MigrateArguments& arguments) {
  const auto journal = as_owner(arguments, [&] {
    return migrate::prepare(env.files(), arguments.from(), arguments.paths,
                            arguments.discards_v2_data);
  });
  QUORATE_RETURN_IF_ERROR(journal);
  fmt::print(stderr,
             "The files of {0} are now in {1}/{2}.\n"
             "Prepare all members. Then, on the host whose state has the highest number, run:\n"
             "  quorate migrate export --data-dir {1} move.db STATE...\n"
             "The state of this member is:\n",
             migrate::name_of(journal->from()), arguments.paths.data_dir, journal->old_folder());
  fmt::print("{}\n", journal->state());
  return 0;
}

Result<int> export_step(env::Env& env, const MigrateArguments& arguments) {
  env::Files& files = env.files();
  const std::string& data_dir = arguments.paths.data_dir;
  const auto ahead =
      as_owner(arguments, [&] { return migrate::member_ahead(files, data_dir, arguments.states); });
  QUORATE_RETURN_IF_ERROR(ahead);
  if (*ahead) {
    fmt::print(stderr,
               "quorate migrate: '{}' is ahead of this member; run the command on its host\n",
               **ahead);
    return kExitAnotherIsAhead;
  }
  const std::string partial = arguments.file + ".part";
  (void)files.remove(partial);  // an interrupted export leaves it
  const auto out = files.open(partial, env::OpenMode::kCreate);
  QUORATE_RETURN_IF_ERROR(out);
  const auto transfer = as_owner(arguments, [&] {
    return migrate::export_data(files, data_dir, arguments.states, **out, ctl::ProgressLine{});
  });
  if (!transfer) {
    (void)files.remove(partial);
    return transfer.error();
  }
  QUORATE_RETURN_IF_ERROR(files.rename(partial, arguments.file));
  fmt::print("Exported all acknowledged writes to {}:\n", arguments.file);
  print_transfer(*transfer);
  fmt::print(
      "Copy the file to the other hosts. Then run on each host, including this one:\n"
      "  quorate migrate convert --data-dir {} {}\n",
      data_dir, arguments.file);
  return 0;
}

// The old files can occupy the room that the new member needs for its log and a copy of its store.
void warn_of_little_space(env::Files& files, const std::string& data_dir,
                          std::uint64_t database_bytes) {
  constexpr std::uint64_t kRoomForLog = 100'000'000;
  const auto free = files.free_bytes(data_dir);
  if (free && *free < database_bytes + database_bytes / 2 + kRoomForLog) {
    fmt::print(
        "WARNING: only {} MB are free, so the cluster may reject writes. Grow the disk,\n"
        "or move {}/before-migration-* to another disk.\n",
        *free / 1'000'000, data_dir);
  }
}

Result<int> convert_step(env::Env& env, const MigrateArguments& arguments) {
  const server::OnProgress progress = ctl::ProgressLine{};
  const auto exported = migrate::SourceFile::open(env.files(), arguments.file,
                                                  server::DigestCheck::kIfPresent, progress);
  QUORATE_RETURN_IF_ERROR(exported);
  const auto transfer = as_owner(arguments, [&] {
    return migrate::convert(env, arguments.paths.data_dir, *exported, progress);
  });
  QUORATE_RETURN_IF_ERROR(transfer);
  fmt::print("Converted {}. The new data has the same hashes as the source:\n",
             arguments.paths.data_dir);
  print_transfer(*transfer);
  warn_of_little_space(env.files(), arguments.paths.data_dir, transfer->data.database_bytes);
  fmt::print("Now start {} with the flags of {}.\n", migrate::name_of(transfer->to),
             migrate::name_of(migrate::other_program(transfer->to)));
  if (transfer->to == migrationpb::ETCD) {
    fmt::print("Omit any Quorate-specific flags.\n");
  }
  return 0;
}

Result<int> undo_step(env::Env& env, const MigrateArguments& arguments) {
  const auto program =
      as_owner(arguments, [&] { return migrate::undo(env.files(), arguments.paths.data_dir); });
  QUORATE_RETURN_IF_ERROR(program);
  fmt::print("{} can start with {} again. Undo the migration on all other hosts, too.\n",
             migrate::name_of(*program), arguments.paths.data_dir);
  return 0;
}

using MigrateStep = Result<int> (*)(env::Env&, const MigrateArguments&);

int run_step(MigrateStep step, MigrateArguments arguments) {
  for (std::string* path : {&arguments.paths.data_dir, &arguments.paths.wal_dir}) {
    if (!path->empty()) {
      *path = std::filesystem::absolute(*path);
    }
  }
  rpc::silence_protobuf_log();
  env::PosixEnv env;
  const auto exit_code = step(env, arguments);
  std::fflush(stdout);
  if (exit_code) {
    return *exit_code;
  }
  Error error = exit_code.error();
  if (error.code == ErrorCode::kExhausted) {
    error.message += ". The old data is intact; free up disk space and rerun the command";
  }
  return print_error("quorate migrate", error);
}

}  // namespace

void add_migrate_command(CLI::App& app, int& exit_code) {
  CLI::App* command =
      app.add_subcommand("migrate", "Migrate a cluster from etcd to Quorate, or back");
  command->require_subcommand(1);
  command->footer(
      "Begin with `quorate migrate check --data-dir DIR`, which prints all steps.\n"
      "Exit code 0: success. 1 or 2: an error. 3: another member must run `export`.");
  auto arguments = std::make_shared<MigrateArguments>();
  const auto add_step = [&](const char* name, MigrateStep step, const char* about) {
    CLI::App* subcommand = command->add_subcommand(name, about);
    subcommand
        ->add_option("--data-dir", arguments->paths.data_dir, "The data directory of this member")
        ->required();
    subcommand->callback([step, arguments, &exit_code] { exit_code = run_step(step, *arguments); });
    return subcommand;
  };
  CLI::App* check =
      add_step("check", check_step, "Check a running member and print the migration steps");
  CLI::App* prepare =
      add_step("prepare", prepare_step, "Move a stopped member's files aside and print its state");
  for (CLI::App* each : {check, prepare}) {
    each->add_option("--wal-dir", arguments->paths.wal_dir, "The --wal-dir of this member, if any");
    each->add_option("--to", arguments->to, "The server to migrate to; default: quorate")
        ->check(CLI::IsMember({"quorate", "etcd"}));
  }
  prepare->add_flag("--discard-v2-data", arguments->discards_v2_data,
                    "Discard the keys written through etcd's v2 API");
  CLI::App* exporting =
      add_step("export", export_step, "Write the data of the most advanced member to a file");
  exporting->add_option("FILE", arguments->file, "The file to write")->required();
  exporting->add_option("STATE", arguments->states, "The states of all members")->required();
  add_step("convert", convert_step, "Create the new server's files and verify their hashes")
      ->add_option("FILE", arguments->file, "The exported file")
      ->required();
  add_step("undo", undo_step, "Cancel a migration before the new server has started");
}

}  // namespace quorate::cli
