#include "server/grpc/method_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fmt/format.h>

#include "base/assert.h"
#include "server/grpc/request_type.h"
#include "server/grpc/router.h"

namespace quorate::rpc {
namespace {

TEST(MethodTable, AHandlerWithoutARowIsAnErrorThatNamesTheRemedy) {
  EXPECT_THAT(
      [] { Router{}.add({"/etcdserverpb.KV/New", [](Call&) { return nullptr; }}); },
      testing::ThrowsMessage<AssertionFailed>(testing::HasSubstr("KV/New has no row; add")));
}

TEST(MethodTable, EachMethodOfAServiceHasExactlyOneRow) {
  for (const MethodRow& row : method_table()) {
    EXPECT_EQ(&row_of(row.path), &row) << row.path;
    const auto& service = *descriptor_of(row.path).service();
    for (int i = 0; i < service.method_count(); ++i) {
      EXPECT_NO_THROW(
          row_of(fmt::format("/{}/{}", service.full_name(), service.method(i)->name())));
    }
  }
}

TEST(MethodTable, AllStreamsAreLongCalls) {
  for (const MethodRow& row : method_table()) {
    const Method method{row.path, nullptr};
    EXPECT_TRUE(!method.has_streams() || row.length == CallLength::kLong) << row.path;
  }
}

}  // namespace
}  // namespace quorate::rpc
