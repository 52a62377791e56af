#include "server/tools/backup/plain_snapshot.h"

#include <algorithm>

#include <fmt/format.h>

#include "server/tools/ctl/progress_line.h"

namespace quorate::backup {

bool reads_plain_snapshot(ctl::Context& context) {
  env::Files& files = context.env().files();
  const std::string& source = context.words()[0];
  return files.exists(source) && !files.exists(env::join(source, "."));
}

PlainSnapshot::PlainSnapshot(ctl::Context& context) : path_(context.words()[0]) {
  if (context.arguments().given("history")) {
    throw ctl::CommandError{
        ctl::kExitBadArguments,
        fmt::format("--history needs the directory of `quorate backup run`, but {} is a file",
                    path_)};
  }
  for (const char* flag : {"from", "as-of", "to"}) {
    if (context.arguments().given(flag) && moment_in(context, flag).time) {
      throw ctl::CommandError{
          ctl::kExitBadArguments,
          fmt::format("--{}: a snapshot has no times; give a revision, which `quorate backup "
                      "deletions {}` finds",
                      flag, path_)};
    }
  }
  reader_ = std::make_shared<server::SnapshotReader>(value_or_fail(server::SnapshotReader::open(
      context.env().files(), path_, server::DigestCheck::kIfPresent, ctl::ProgressLine{})));
}

std::int64_t PlainSnapshot::first_revision() const {
  return std::max(reader_->metadata().compacted, kv::kFirstRevision);
}

void PlainSnapshot::check_is_kept(const Moment& moment) const {
  if (moment.revision && *moment.revision < first_revision()) {
    throw ctl::CommandError{
        ctl::kExitError,
        fmt::format("{} was compacted before {} was saved; its history begins at revision {}, so "
                    "use an older snapshot",
                    describe(moment), path_, first_revision())};
  }
}

void PlainSnapshot::read_changes(std::int64_t after, const Moment& until,
                                 absl::FunctionRef<void(const kv::KeyChange&)> visit) const {
  succeed_or_fail(reader_->scan("reading changes", [&](const server::EtcdRecord& record) {
    const std::int64_t revision = record.change.revision.main;
    if (revision > after && !until.is_before(revision, kUnknownTime)) {
      visit(record.change);
    }
    return Result<void>{};
  }));
}

}  // namespace quorate::backup
