#include "server/tools/migrate/preflight.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <optional>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "server/config/serve_options.h"
#include "server/config/server_config.h"
#include "server/tools/migrate/etcd_cluster.h"
#include "server/tools/migrate/migration.h"

namespace quorate::migrate {
namespace {

constexpr std::uint64_t kMegabyte = 1'000'000;

void add_line(PreflightReport& report, std::string_view verdict, std::string_view text) {
  report.text += fmt::format("{:<8} {}\n", verdict, text);
}

void add_result(PreflightReport& report, const Result<void>& result, std::string_view if_ok) {
  if (result) {
    add_line(report, "ok", if_ok);
  } else {
    add_line(report, "PROBLEM", result.error().message);
    report.has_problems = true;
  }
}

// Returns no entries after an error, because processes and their files can vanish at any time.
std::vector<env::DirectoryEntry> entries_in(env::Files& files, const std::string& folder) {
  const auto entries = files.list(folder);
  return entries ? *entries : std::vector<env::DirectoryEntry>{};
}

std::uint64_t bytes_in(env::Files& files, const std::string& folder) {
  std::uint64_t sum = 0;
  for (const env::DirectoryEntry& entry : entries_in(files, folder)) {
    const std::string path = env::join(folder, entry.name);
    std::error_code error;
    const std::uint64_t size =
        entry.directory ? bytes_in(files, path) : std::filesystem::file_size(path, error);
    sum += error ? 0 : size;
  }
  return sum;
}

// Returns the folder in /proc of a process that has opened the file.
std::optional<std::string> process_with(env::Files& files, const std::string& path) {
  for (const env::DirectoryEntry& process : entries_in(files, "/proc")) {
    std::string folder = env::join("/proc", process.name);
    for (const env::DirectoryEntry& descriptor : entries_in(files, folder + "/fd")) {
      std::error_code error;
      if (std::filesystem::equivalent(folder + "/fd/" + descriptor.name, path, error)) {
        return folder;
      }
    }
  }
  return std::nullopt;
}

std::vector<std::string> zero_separated(const std::string& path) {
  std::ifstream file{path};
  std::vector<std::string> words;
  for (std::string word; std::getline(file, word, '\0');) {
    words.push_back(word);
  }
  return words;
}

// Checks the flags and the certificates of the process as `quorate serve` would. Adds its --wal-dir
// to `paths`.
Result<server::ServerConfig> check_flags(env::Env& env, const std::string& process,
                                         MemberPaths& paths, PreflightReport& report) {
  std::vector<std::string> words = zero_separated(process + "/cmdline");
  if (!words.empty()) {
    words.erase(words.begin());
  }
  server::Variables variables;
  for (const std::string& each : zero_separated(process + "/environ")) {
    variables[each.substr(0, each.find('='))] = each.substr(each.find('=') + 1);
  }
  std::error_code ignored;
  std::filesystem::current_path(process + "/cwd", ignored);  // for relative paths in the flags
  auto options = server::parse_serve_flags(words, variables);
  QUORATE_RETURN_IF_ERROR(options);
  for (const std::string& warning : options->warnings) {
    add_line(report, "note", warning);
  }
  if (paths.wal_dir.empty() && !options->wal_dir.empty()) {
    paths.wal_dir = std::filesystem::absolute(options->wal_dir, ignored);
  }
  // The converted directory will replace these flags.
  options->data_dir = paths.inside("unused").data_dir;
  options->wal_dir.clear();
  options->initial_cluster.clear();
  auto config = server::make_server_config(*options, env);
  QUORATE_RETURN_IF_ERROR(config);
  config->is_first_start = false;
  QUORATE_RETURN_IF_ERROR(server::load_peer_certificates(*options, *config));
  QUORATE_RETURN_IF_ERROR(server::load_client_certificates(*options, *config));
  QUORATE_RETURN_IF_ERROR(server::load_token_keys(*options, *config));
  for (const std::string& warning : server::key_file_warnings(*options)) {
    add_line(report, "note", warning);
  }
  return config;
}

// Returns whether a connection to this address arrives at one of the member's peer ports.
bool listens_at(env::Env& env, const server::ServerConfig& config, const env::Address& address) {
  const bool is_name = address.host.find_first_not_of("0123456789.") != std::string::npos &&
                       !address.host.contains(':');
  return std::ranges::any_of(config.listen_peers, [&](const env::Address& at) {
    const bool may_match = is_name || at.host == "0.0.0.0" || at.host == "::";
    return at == address ||
           (at.port == address.port && may_match && env.can_listen({address.host, 0}));
  });
}

// etcd works although a member has left its registered peer URL, but Quorate refuses such a member.
void check_peer_urls(env::Env& env, const server::ServerConfig& config,
                     const migrationpb::Member& own, PreflightReport& report) {
  bool is_advertised = false;
  for (const std::string& text : own.peer_urls()) {
    const auto url = env::Url::parse(text);
    if (url && listens_at(env, config, url->at)) {
      add_line(report, "ok", "this member listens at its registered peer URL");
      return;
    }
    is_advertised |= url && std::ranges::contains(config.advertised, url->at);
  }
  const std::string text = fmt::format(
      "this member does not listen at its registered peer URL {}, and Quorate accepts it only "
      "there",
      fmt::join(own.peer_urls(), ","));
  const std::string remedy =
      fmt::format("run `etcdctl member update {:x} --peer-urls URL`", own.id());
  if (is_advertised) {
    add_line(report, "note", fmt::format("{}; unless that URL forwards to it, {}", text, remedy));
  } else {
    add_result(report, invalid(fmt::format("{}; first {} with its real URL", text, remedy)), "");
  }
}

// Returns the placeholders for the states of the members.
Result<std::string> check_running_etcd(env::Env& env, MemberPaths& paths, PreflightReport& report) {
  Result<server::ServerConfig> config = invalid("no running etcd is visible");
  if (const auto process = process_with(env.files(), paths.etcd_database())) {
    config = check_flags(env, *process, paths, report);
    add_result(report, config.and_then([](const auto& /*config*/) { return Result<void>{}; }),
               "Quorate accepts the flags and the certificates of the running etcd");
  } else {
    add_line(report, "note",
             "no running etcd is visible from here, so its flags and its peer URL are not checked");
  }
  // A read can fail because etcd changes the files meanwhile.
  constexpr int kAttempts = 3;
  auto member = read_etcd_member(env.files(), paths);
  for (int attempt = 1; !member && attempt < kAttempts; ++attempt) {
    member = read_etcd_member(env.files(), paths);
  }
  QUORATE_RETURN_IF_ERROR(member);
  add_result(report, check_convertible(*member, /*discards_v2_data=*/false),
             fmt::format("the data of etcd 3.{} can be converted", member->minor_version));
  const auto own =
      std::ranges::find(member->members, member->log.identity.member(), &migrationpb::Member::id);
  if (config && own != member->members.end() && member->members.size() > 1) {
    check_peer_urls(env, *config, *own, report);
  }
  std::string states;
  for (const migrationpb::Member& each : member->members) {
    add_line(report, each.is_learner() ? "learner" : "member",
             fmt::format("{} at {}", each.name(), fmt::join(each.peer_urls(), ",")));
    states += fmt::format(" STATE_OF_{}", each.name());
  }
  return states;
}

// The disk needs room for the exported file, the new data and the first files of the new log.
Result<void> check_space(env::Files& files, Program from, const MemberPaths& paths,
                         PreflightReport& report) {
  constexpr std::uint64_t kLogBytes = 256 * kMegabyte;
  const bool is_etcd = from == migrationpb::ETCD;
  const std::uint64_t size =
      bytes_in(files, is_etcd ? paths.etcd_snapshots() : paths.quorate_store());
  // The move writes the data twice. etcd's pages are partly empty and not compressed, so with
  // Kubernetes objects, its database has about four times the size of the store.
  const std::uint64_t needed = size * (is_etcd ? 2 : 8) + kLogBytes;
  const auto free = files.free_bytes(paths.data_dir);
  QUORATE_RETURN_IF_ERROR(free);
  const std::string text =
      fmt::format("the files have {} MB; the migration needs about {} MB, and {} MB are free",
                  size / kMegabyte + 1, needed / kMegabyte, *free / kMegabyte);
  Result<void> has_room;
  if (*free < needed) {
    has_room = invalid(text + "; free up space first");
  }
  add_result(report, has_room, text);
  return {};
}

}  // namespace

Result<PreflightReport> run_preflight(env::Env& env, Program from, MemberPaths paths) {
  QUORATE_RETURN_IF_ERROR(env.files().list(paths.data_dir));
  QUORATE_RETURN_IF_ERROR(check_has_only(from, env.files(), paths));
  PreflightReport report;
  Result<std::string> states = std::string{" STATE..."};
  if (from == migrationpb::ETCD) {
    states = check_running_etcd(env, paths, report);
  }
  QUORATE_RETURN_IF_ERROR(states);
  QUORATE_RETURN_IF_ERROR(check_space(env.files(), from, paths, report));
  report.text += fmt::format(R"(
Every member must take part. Remove a dead one first.
`etcdctl endpoint health --cluster` shows whether there is one.

1. On each host, stop {0}. Then this command prints the state of the member:
     {1}
2. On the host whose state has the highest number:
     quorate migrate export --data-dir {2} move.db{3}
3. Copy move.db to the other hosts. On each host:
     quorate migrate convert --data-dir {2} move.db
4. On each host, start {4} with the flags of {0}.
)",
                             name_of(from), prepare_command(from, paths), paths.data_dir, *states,
                             name_of(other_program(from)));
  if (from == migrationpb::ETCD && paths.data_dir.starts_with("/var/lib/etcd") &&
      env.files().exists("/usr/share/doc/etcd-server")) {
    report.text +=
        "   First move the directory elsewhere, because `apt purge etcd-server` deletes "
        "/var/lib/etcd.\n"
        "   The documentation page \"Run on Debian\" has the commands.\n";
  }
  return report;
}

}  // namespace quorate::migrate
