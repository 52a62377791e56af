#include "runtime/common/runtime_event.h"

#include <gtest/gtest.h>

namespace quorate {
namespace {

TEST(RuntimeEvent, TheTextContainsAllFields) {
  EXPECT_EQ(RuntimeEvent{"done"}.text(), "done");
  const RuntimeEvent event{"failed",
                           {{"peer", NodeId{12}},
                            {"leader", NodeId{0xc8d9246ced7969c0}},
                            {"took", Duration{2000}},
                            {"error", "no room"},
                            {"advice", "make room"}}};
  EXPECT_EQ(event.text(),
            "failed (peer n12, leader c8d9246ced7969c0, took 2 ms): no room; make room");
}

}  // namespace
}  // namespace quorate
