#include "node/event_publisher.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "env/posix/env.h"

namespace quorate {
namespace {

using namespace std::chrono_literals;

TEST(EventPublisher, PrintsOnlyProblemsAndOnlyWithoutOnEvent) {
  env::PosixEnv env;
  const auto printed = [&env](std::function<void(const NodeEvent&)> on_event) {
    EventPublisher publisher{env, std::move(on_event), false};
    ::testing::internal::CaptureStderr();
    publisher.on_leader_change(kFirstGroup, NodeId{1}, Term{1});
    publisher.on_runtime_event(
        {.message = "no peer", .topic = RuntimeEvent::Topic::kConnectFailed});
    report_event(&publisher, NodeEvent::Kind::kDiverged, kFirstGroup, "the states differ");
    return ::testing::internal::GetCapturedStderr();
  };
  EXPECT_EQ(printed({}), "quorate: group 1: diverged: the states differ\n");
  EXPECT_EQ(printed([](const NodeEvent&) {}), "");
}

TEST(EventPublisher, ALongPauseNamesTheRemedyAgainWhenItHasDoubled) {
  env::PosixEnv env;
  std::vector<std::string> notes;
  EventPublisher publisher{env, [&](const NodeEvent& event) { notes.push_back(event.text); },
                           false};
  publisher.on_machine_work(MachineWork::kSnapshot, 10s);
  for (const auto pause : {100ms, 300ms, 400ms, 600ms}) {
    publisher.on_machine_work(MachineWork::kPause, pause);
  }
  EXPECT_THAT(notes, ::testing::ElementsAre(::testing::ContainsRegex("300 ms.*may_fork"),
                                            ::testing::HasSubstr("600 ms")));
}

}  // namespace
}  // namespace quorate
