// Writes an ordinary snapshot from the files of a stopped member, which stay unchanged. This needs
// no majority, so the snapshot contains only what this member has received.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/result.h"
#include "env/files.h"
#include "quorate/types.h"
#include "server/etcd_snapshot/progress.h"
#include "server/store/store_salvage.h"
#include "server/tools/migrate/directory.h"
#include "server/tools/migrate/stopped_member.h"

namespace quorate::migrate {

struct Extracted {
  std::int64_t revision = 0;
  std::size_t keys = 0;
  LogPosition last;  // the last entry that the snapshot contains
  LogRest rest;
  bool has_auth = false;
  bool has_corrupt_alarm = false;
  std::string store_damage = {};               // empty if the store was intact
  std::optional<kv::StoreLosses> losses = {};  // set if damaged parts were left out
};

// Says whether the extraction fails, or skips the lost keys, if a damaged store cannot be rebuilt.
enum class OnDamage : std::uint8_t { kFail, kSkip };

// `paths.data_dir` may also be a store that a member has set aside, which is read without a log.
// Creates `file`, which is complete and durable when it gets its name. Until then, the temporary
// files are in the folder `file`.part. Requires: `files` are the real files.
Result<Extracted> extract_snapshot(env::Files& files, const MemberPaths& paths,
                                   const std::string& file, OnDamage on_damage,
                                   const server::OnProgress& progress);

}  // namespace quorate::migrate
