#include "server/member/runtime_log.h"

#include <gtest/gtest.h>

namespace quorate::server {
namespace {

struct WarningCounter final : Logger {
  [[nodiscard]] bool is_enabled(Severity /*severity*/) const override { return true; }
  void write(Severity severity, std::string_view /*message*/,
             std::span<const LogField> /*fields*/) override {
    warnings += severity == Severity::kWarn ? 1 : 0;
  }
  int warnings = 0;
};

TEST(RuntimeLog, AMissingPeerCausesWarningsFromTheEndOfTheGracePeriodUntilItsRemoval) {
  WarningCounter counter;
  RuntimeLog log{counter, NodeId{1}, /*is_first_start=*/true, [] { return false; }};
  Configuration configuration;
  configuration.voters = {NodeId{1}, NodeId{2}};
  log.on_configuration(GroupId{1}, configuration);
  RuntimeEvent unreachable{.message = "a peer cannot be reached", .node = NodeId{2}};
  unreachable.topic = RuntimeEvent::Topic::kConnectFailed;

  log.on_runtime_event(unreachable);
  EXPECT_EQ(counter.warnings, 0);
  log.end_grace_period();
  log.end_grace_period();
  EXPECT_EQ(counter.warnings, 1);
  log.on_runtime_event(unreachable);
  EXPECT_EQ(counter.warnings, 2);

  configuration.voters.pop_back();
  log.on_configuration(GroupId{1}, configuration);
  log.on_runtime_event(unreachable);
  EXPECT_EQ(counter.warnings, 2);
}

TEST(RuntimeLog, AStallIsNotLoggedIfAFullDiskExplainsIt) {
  WarningCounter counter;
  bool disk_is_full = false;
  RuntimeLog log{counter, NodeId{1}, /*is_first_start=*/false, [&] { return disk_is_full; }};
  const RuntimeEvent stall{.message = "nothing is applied", .kind = NodeEvent::Kind::kStalled};
  log.on_runtime_event(stall);
  EXPECT_EQ(counter.warnings, 1);
  disk_is_full = true;
  log.on_runtime_event(stall);
  EXPECT_EQ(counter.warnings, 1);
}

}  // namespace
}  // namespace quorate::server
