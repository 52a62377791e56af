// The subcommand `quorate snapshot`: checks a snapshot, restores a data directory from it, or
// extracts one from the directory of a stopped member.
#include "server/cli/snapshot_command.h"

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>

#include "base/text.h"
#include "command_line/command_helpers.h"
#include "env/posix/env.h"
#include "server/cli/commands.h"
#include "server/grpc/protobuf_log.h"
#include "server/tools/ctl/output.h"
#include "server/tools/ctl/progress_line.h"
#include "server/tools/ctl/text_helpers.h"
#include "server/tools/migrate/directory.h"
#include "server/tools/migrate/extraction.h"
#include "server/tools/restore/snapshot_restore.h"

namespace quorate::cli {
namespace {

struct StatusArguments {
  std::string file;
  std::string form = "simple";
};

struct ExtractArguments {
  migrate::MemberPaths paths;
  std::string file;
  bool skips_damage = false;
};

int print(const StatusArguments& words) {
  env::PosixFiles files;
  rpc::silence_protobuf_log();
  const auto snapshot = server::SnapshotReader::open(
      files, words.file, server::DigestCheck::kIfPresent, ctl::ProgressLine{});
  if (!snapshot) {
    return print_error("quorate snapshot", snapshot.error());
  }
  const auto status = snapshot->status();
  if (!status) {
    return print_error("quorate snapshot", status.error());
  }
  const auto text = status_text(*status, words.form);
  if (!text) {
    return print_error("quorate snapshot", text.error());
  }
  if (!snapshot->has_digest()) {
    std::fprintf(stderr,
                 "quorate snapshot: %s has no SHA-256, so changed values cannot be detected, and a "
                 "restore needs --skip-hash-check\n",
                 words.file.c_str());
  }
  std::fputs(text->c_str(), stdout);
  return 0;
}

int restore(server::RestoreOptions options) {
  rpc::silence_protobuf_log();
  options.progress = ctl::ProgressLine{};
  env::PosixEnv env;
  const auto restored = server::restore_snapshot(env, options);
  if (!restored) {
    return print_error("quorate snapshot", restored.error());
  }
  if (const auto blocked = migrate::block_etcd(env.files(), {restored->data_dir}); !blocked) {
    return print_error("quorate snapshot", blocked.error());
  }
  std::printf("restored revision %lld into %s, as member %s of the new cluster %s\n",
              static_cast<long long>(restored->revision), restored->data_dir.c_str(),
              hex_of_number(restored->member.value()).c_str(),
              hex_of_number(restored->cluster.value()).c_str());
  std::puts("Only Quorate can use this directory.");
  return 0;
}

void warn_about(const kv::StoreLosses& losses, const std::string& damage) {
  fmt::print(stderr,
             "WARNING: the store is damaged, so the snapshot has only its intact keys, and no old "
             "revisions: {}\n",
             damage);
  for (const std::string& key : losses.keys) {
    fmt::print(stderr, "  missing: the key {}\n", ctl::in_quotes(key));
  }
  for (const auto& [first, last] : losses.revisions) {
    fmt::print(stderr, "  missing: changes of unknown keys from revision {} to {}\n", first,
               last ? std::to_string(*last) : "the end");
  }
  if (!losses.revisions.empty()) {
    fmt::print(stderr,
               "WARNING: the keys of these changes may be missing, have older values, or reappear "
               "after a\n"
               "deletion.\n");
  }
  if (losses.leases) {
    fmt::print(stderr,
               "WARNING: some leases are lost. Those that had keys now have a TTL of {} seconds.\n",
               kv::kTtlOfLostLease);
  }
  if (losses.auth) {
    fmt::print(stderr,
               "WARNING: ALL USERS AND ROLES ARE LOST, AND AUTHENTICATION IS DISABLED. If the "
               "cluster used\nthem, create them again before clients can reach the restored "
               "member.\n");
  }
}

void warn_about(const migrate::LogRest& rest) {
  if (rest.depends_on_losses && rest.entries > 0) {
    fmt::print(stderr,
               "WARNING: the newest writes are missing. The last {} entries of the log are left "
               "out, because the\n"
               "outcome of the first one may have depended on lost data. Their keys may be "
               "missing, have older\n"
               "values, or reappear after a deletion.\n",
               rest.entries);
  }
  if (rest.is_damaged) {
    fmt::print(stderr,
               "WARNING: the log is damaged or outdated, so the snapshot may also be missing "
               "writes that this\n"
               "member received. `quorate log verify` shows the damage.\n");
  }
  if (rest.has_torn_end) {
    fmt::print(stderr,
               "WARNING: the end of the log is torn or damaged. A power failure can tear the last "
               "write, which\n"
               "was never acknowledged. But if the disk damaged the log, the snapshot may be "
               "missing any number of\n"
               "recent writes. Check that the revision below is as high as you expect.\n");
  }
  if (rest.is_damaged || rest.has_torn_end || rest.has_auth_changes) {
    fmt::print(stderr,
               "WARNING: the missing entries may have enabled authentication, or changed users and "
               "roles. Check\nthem before clients can reach the restored member.\n");
  }
}

void warn_about(const migrate::Extracted& extracted) {
  fmt::print(
      stderr,
      "WARNING: the snapshot is missing any writes that this member didn't receive, even if they\n"
      "were acknowledged. Its last writes may never have been committed.\n"
      "If other members remain, use the one with the highest term, and then the highest index.\n");
  if (extracted.losses) {
    warn_about(*extracted.losses, extracted.store_damage);
  } else if (!extracted.store_damage.empty()) {
    fmt::print(
        stderr,
        "WARNING: the store is damaged, so the Raft snapshot and the log were used instead: {}\n",
        extracted.store_damage);
  }
  warn_about(extracted.rest);
  if (extracted.has_corrupt_alarm) {
    fmt::print(stderr,
               "WARNING: the CORRUPT alarm is active, so this member may have wrong data.\n");
  }
}

int extract(const ExtractArguments& arguments) {
  rpc::silence_protobuf_log();
  env::PosixFiles files;
  const auto on_damage =
      arguments.skips_damage ? migrate::OnDamage::kSkip : migrate::OnDamage::kFail;
  const auto extracted = migrate::extract_snapshot(files, arguments.paths, arguments.file,
                                                   on_damage, ctl::ProgressLine{});
  if (!extracted) {
    return print_error("quorate snapshot", extracted.error());
  }
  warn_about(*extracted);
  fmt::print(
      "extracted revision {} with {} {} into {}; its last log entry has term {} and index {}\n",
      extracted->revision, extracted->keys, extracted->keys == 1 ? "key" : "keys", arguments.file,
      extracted->last.term.value(), extracted->last.index.value());
  fmt::print("log entries left out: {}{}; authentication is {}\n", extracted->rest.entries,
             extracted->rest.is_damaged || extracted->rest.has_torn_end ? " or more" : "",
             extracted->has_auth ? "enabled" : "disabled");
  return 0;
}

// Accepts flags of etcdutl that have no effect here, and hides them in the help.
void ignore_flags(CLI::App& command, std::initializer_list<const char*> names) {
  for (const char* name : names) {
    command.add_option(name)->group("");
  }
}

void add_status(CLI::App& command, int& exit_code) {
  CLI::App* subcommand =
      command.add_subcommand("status", "Check a snapshot and print its revision and size");
  auto words = std::make_shared<StatusArguments>();
  subcommand->add_option("FILE", words->file, "The file from `etcdctl snapshot save`")->required();
  subcommand->add_option("-w,--write-out", words->form, "simple, json, table or fields");
  ignore_flags(*subcommand, {"--timeout"});
  subcommand->callback([words, &exit_code] { exit_code = print(*words); });
}

void add_restore(CLI::App& command, int& exit_code) {
  CLI::App* subcommand = command.add_subcommand(
      "restore",
      "Create a member's data directory from a snapshot; use the same file on all members");
  auto options = std::make_shared<server::RestoreOptions>();
  subcommand->add_option("FILE", options->file, "The file from `etcdctl snapshot save`")
      ->required();
  subcommand->add_option("--data-dir", options->data_dir,
                         "A new or empty directory; default: NAME.etcd");
  subcommand->add_option("--wal-dir", options->wal_dir,
                         "A new or empty directory for the Raft log, as for `quorate serve`");
  subcommand->add_option("--name", options->name, "The name of this member");
  subcommand->add_option("--initial-cluster", options->initial_cluster,
                         "name=peer-url,... of all members of the new cluster");
  subcommand->add_option("--initial-cluster-token", options->initial_cluster_token,
                         "Distinguishes clusters; the same for all members");
  subcommand
      ->add_option("--initial-advertise-peer-urls", options->initial_advertise_peer_urls,
                   "The URLs at which other members reach this one")
      ->delimiter(',');
  subcommand->add_flag("--skip-hash-check", options->skip_hash_check,
                       "Accept a file without a SHA-256, or with a wrong one");
  subcommand->add_option("--bump-revision", options->bump_revision,
                         "Increase the revision by this number; needs --mark-compacted");
  subcommand->add_flag("--mark-compacted", options->mark_compacted,
                       "Mark all revisions before the increased one as compacted");
  ignore_flags(*subcommand, {"--timeout", "-w,--write-out", "--initial-memory-map-size"});
  subcommand->callback([options, &exit_code] { exit_code = restore(*options); });
}

void add_extract(CLI::App& command, int& exit_code) {
  CLI::App* subcommand = command.add_subcommand(
      "extract",
      "Create a snapshot from a stopped member's data (no quorum needed; may miss recent writes)");
  auto arguments = std::make_shared<ExtractArguments>();
  subcommand
      ->add_option("DATA_DIR", arguments->paths.data_dir,
                   "The member's --data-dir, or a store that it has set aside; it is only read")
      ->required();
  subcommand->add_option("FILE", arguments->file, "The snapshot to create")->required();
  subcommand->add_option("--wal-dir", arguments->paths.wal_dir, "The member's --wal-dir, if any");
  subcommand->add_flag("--skip-damaged", arguments->skips_damage,
                       "Skip unreadable keys and list them");
  subcommand->footer(
      "Exit code 0: the file is written. 1: it is not. 2: a directory does not exist.");
  subcommand->callback([arguments, &exit_code] { exit_code = extract(*arguments); });
}

}  // namespace

Result<std::string> status_text(const server::SnapshotStatus& status, std::string_view form) {
  ctl::Row head{"hash", "revision", "total keys", "total size"};
  ctl::Row row{hex_of_number(status.hash), std::to_string(status.revision),
               std::to_string(status.total_keys), ctl::human_bytes(status.total_size)};
  std::string json =
      fmt::format(R"("hash":{},"revision":{},"totalKey":{},"totalSize":{})", status.hash,
                  status.revision, status.total_keys, status.total_size);
  std::string fields =
      fmt::format("\"Hash\" : {}\n\"Revision\" : {}\n\"Keys\" : {}\n\"Size\" : {}\n", status.hash,
                  status.revision, status.total_keys, status.total_size);
  if (!status.version.empty()) {
    head.emplace_back("version");
    row.push_back(status.version);
    json += fmt::format(R"(,"version":"{}")", status.version);
    fields += fmt::format("\"Version\" : {}\n", status.version);
  }
  if (form == "simple") {
    return ctl::comma_lines({row});
  }
  if (form == "json") {
    return fmt::format("{{{}}}\n", json);
  }
  if (form == "fields") {
    return fields;
  }
  if (form == "table") {
    return ctl::table_of(head, {row});
  }
  return invalid(
      fmt::format("--write-out: '{}' is not one of simple, json, table or fields", form));
}

void add_snapshot_command(CLI::App& app, int& exit_code) {
  CLI::App* command = app.add_subcommand(
      "snapshot", "Check or restore a snapshot, or extract one from a stopped member");
  command->require_subcommand(1);
  command->footer(
      "Save one with `etcdctl snapshot save FILE`.\n"
      "Exit code 0: success. 1: the file is damaged, or the restore failed. 2: the file does not "
      "exist.");
  add_status(*command, exit_code);
  add_restore(*command, exit_code);
  add_extract(*command, exit_code);
}

}  // namespace quorate::cli
