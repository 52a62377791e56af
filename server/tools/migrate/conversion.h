// Writes the file that carries the data to all members, and creates a member's files from it.
//
//     file = database zeros plan size "quorate-migrate1" SHA-256
//
// The plan is in migration.proto, and its size has 8 bytes. bbolt ignores what follows its last
// page, so the file is also an ordinary snapshot.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/result.h"
#include "env/env.h"
#include "server/etcd_snapshot/snapshot_reader.h"
#include "server/etcd_snapshot/snapshot_writer.h"
#include "server/store/store.h"
#include "server/tools/migrate/directory.h"

namespace quorate::migrate {

// An exported file, or etcd's database.
struct SourceFile {
  static Result<SourceFile> open(env::Files& files, const std::string& path,
                                 server::DigestCheck check, const server::OnProgress& progress);

  std::string path;
  server::SnapshotReader reader;
  server::BoltReader pages;
};

struct ExportedData {
  migrationpb::Plan plan;
  std::uint64_t database_bytes = 0;
};

// These functions add the revision and the hashes of the data to the plan. An export is durable
// when it returns.
Result<ExportedData> describe_database(const SourceFile& database, migrationpb::Plan plan);
Result<ExportedData> export_database(const SourceFile& database, migrationpb::Plan plan,
                                     env::File& out, const server::OnProgress& progress);
Result<ExportedData> export_store(kv::Store& store, migrationpb::Plan plan, env::File& out,
                                  const server::OnProgress& progress);

// Writes the view as a snapshot, and syncs the file. Returns the size of the database in it.
Result<std::uint64_t> write_snapshot(const kv::StoreView& view, server::SnapshotExtras extras,
                                     env::File& out, const server::OnProgress& progress);

Result<ExportedData> read_exported(const SourceFile& exported);

struct NewMember {
  migrationpb::Member self;
  std::uint64_t cluster = 0;
  MemberPaths paths;  // empty folders
};

// These functions create the files of a member durably. They read the new data again, and compare
// it with the hashes in the plan.
Result<void> create_quorate_member(env::Env& env, const SourceFile& source,
                                   const migrationpb::Plan& plan, const NewMember& member);
Result<void> create_etcd_member(env::Files& files, const SourceFile& source,
                                const migrationpb::Plan& plan, const NewMember& member,
                                const server::OnProgress& progress);

}  // namespace quorate::migrate
