// The steps of a migration between etcd and Quorate (docs/server/migrate.md):
//
//     each host            the most advanced host          each host
//     prepare() --states--> export_data() -------file-----> convert()
//
// Each step can be repeated after an error or a crash.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "server/logging/logger.h"
#include "server/tools/migrate/conversion.h"
#include "server/tools/migrate/directory.h"
#include "server/tools/migrate/etcd_cluster.h"
#include "server/tools/migrate/member_state.h"

namespace quorate::migrate {

// Checks that the directory contains data of this program, and none of the other one.
Result<void> check_has_only(Program program, env::Files& files, const MemberPaths& paths);
Result<void> check_convertible(const EtcdMember& member, bool discards_v2_data);
// Returns the command line that calls prepare().
std::string prepare_command(Program from, const MemberPaths& paths);

// Moves the files of a stopped member aside. The result contains the state of the member.
Result<Journal> prepare(env::Files& files, Program from, const MemberPaths& paths,
                        bool discards_v2_data);

struct Transfer {
  Program to = migrationpb::QUORATE;
  ExportedData data{};
};

// Returns the name of the most advanced member, or nullopt if none is ahead of this one.
Result<std::optional<std::string>> member_ahead(env::Files& files, const std::string& data_dir,
                                                const std::vector<std::string>& states);
// Writes the data of a prepared member to `out`, if the states prove that it lacks no write.
// Requires: member_ahead() has found no member.
Result<Transfer> export_data(env::Files& files, const std::string& data_dir,
                             std::vector<std::string> states, env::File& out,
                             const server::OnProgress& progress);

// Fills a prepared directory with the data of an exported file.
Result<Transfer> convert(env::Env& env, const std::string& data_dir, const SourceFile& exported,
                         const server::OnProgress& progress);

// Cancels a migration, unless the member has run in the new cluster. Returns the old program.
Result<Program> undo(env::Files& files, const std::string& data_dir);

// Checks that Quorate may start with the directory. Converts it first if it is the fresh result of
// `etcdutl snapshot restore`. The error contains the command to run.
Result<void> make_servable(env::Env& env, const MemberPaths& paths, server::Logger& log);

}  // namespace quorate::migrate
