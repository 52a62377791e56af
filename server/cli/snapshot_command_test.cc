#include "server/cli/snapshot_command.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quorate::cli {
namespace {

using ::testing::HasSubstr;

TEST(SnapshotStatus, IsPrintedInTheFormatsOfEtcdutl) {
  const server::SnapshotStatus status{0xfe01cf57, 10, 7, 2109440};
  EXPECT_EQ(status_text(status, "simple").value(), "fe01cf57, 10, 7, 2.1 MB\n");
  EXPECT_EQ(status_text(status, "json").value(),
            "{\"hash\":4261531479,\"revision\":10,\"totalKey\":7,\"totalSize\":2109440}\n");
  EXPECT_EQ(status_text(status, "fields").value(),
            "\"Hash\" : 4261531479\n\"Revision\" : 10\n\"Keys\" : 7\n\"Size\" : 2109440\n");
  EXPECT_EQ(status_text(status, "table").value(),
            "+----------+----------+------------+------------+\n"
            "|   HASH   | REVISION | TOTAL KEYS | TOTAL SIZE |\n"
            "+----------+----------+------------+------------+\n"
            "| fe01cf57 |       10 |          7 |     2.1 MB |\n"
            "+----------+----------+------------+------------+\n");
  EXPECT_EQ(status_text({1, 2, 3, 4, "3.6.0"}, "simple").value(), "1, 2, 3, 4 B, 3.6.0\n");
  EXPECT_THAT(status_text(status, "xml").error().message, HasSubstr("'xml'"));
}

}  // namespace
}  // namespace quorate::cli
