#include "server/cli/program_names.h"

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <gtest/gtest.h>

namespace quorate::cli {
namespace {

std::string translated(const std::string& line) {
  const std::vector<std::string> words = absl::StrSplit(line, ' ');
  const Invocation invocation = invocation_of(words[0], {words.begin() + 1, words.end()});
  return invocation.program.name + " " + absl::StrJoin(invocation.arguments, " ");
}

TEST(ProgramNames, OnlyTheNameOfTheFileSelectsTheProgram) {
  EXPECT_EQ(translated("etcd"), "quorate serve");
  EXPECT_EQ(translated("/usr/local/bin/etcd --name a"), "quorate serve --name a");
  EXPECT_EQ(translated("/opt/etcd/quorate-new version"), "quorate version");
  EXPECT_EQ(translated("./etcdctl --cacert ca version"), "etcdctl version");
}

TEST(ProgramNames, RequestsKeepTheirArguments) {
  EXPECT_EQ(translated("etcdctl"), "quorate ctl");
  EXPECT_EQ(translated("etcdctl put snapshot status"), "quorate ctl put snapshot status");
  EXPECT_EQ(translated("etcdctl --user version get -- -a"), "quorate ctl --user version get -- -a");
  EXPECT_EQ(translated("etcdctl --key k snapshot save f"), "quorate ctl --key k snapshot save f");
}

TEST(ProgramNames, FlagsMayStandBeforeASnapshotCommand) {
  EXPECT_EQ(translated("etcdutl --data-dir d snapshot restore --mark-compacted f"),
            "etcdutl snapshot restore f --data-dir=d --mark-compacted");
  for (const std::string flag : {"-w json", "-wjson", "-w=json", "--write-out json"}) {
    EXPECT_EQ(translated("etcdctl " + flag + " snapshot status f"),
              "etcdctl snapshot status f --write-out=json");
  }
}

TEST(ProgramNames, ARestoreIgnoresOnlyTheFlagsWithoutEffect) {
  EXPECT_EQ(translated("etcdctl --endpoints e --key=k -w json snapshot restore f --wal-dir= --nme"),
            "etcdctl snapshot restore f --nme");
}

}  // namespace
}  // namespace quorate::cli
