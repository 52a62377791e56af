#include "server/store/txn_read.h"

#include <gtest/gtest.h>

#include "server/store/differential_test.h"
#include "server/store/store_fixture_test.h"

namespace quorate::kv {
namespace {

void remove_writes(TxnRequest& request) {
  for (auto* branch : {&request.success, &request.failure}) {
    std::erase_if(*branch, [](const RequestOp& each) {
      return std::holds_alternative<PutRequest>(each.request) ||
             std::holds_alternative<DeleteRangeRequest>(each.request);
    });
    for (RequestOp& each : *branch) {
      if (auto* nested = std::get_if<TxnRequest>(&each.request)) {
        remove_writes(*nested);
      }
    }
  }
}

void read_ranges(TxnResponse& response, const EngineReader& view) {
  for (ResponseOp& each : response.responses) {
    if (auto* range = std::get_if<RangeResponse>(&each.response)) {
      const auto reader = range->unread;
      reader->find(SIZE_MAX);
      *range = {range->revision, reader->read(view, SIZE_MAX).value(), reader->more(),
                reader->count()};
    } else {
      read_ranges(std::get<TxnResponse>(each.response), view);
    }
  }
}

TEST(TxnReader, AnswersLikeTheReferenceWhileTheStoreChanges) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    Requests requests{seed};
    ReferenceStore reference;
    StoreFixture fixture;
    for (int i = 0; i < 100; ++i) {
      TxnRequest request = requests.txn(reference, 2);
      remove_writes(request);
      const StoreOutcome expected = reference.apply({{}, request});
      TxnReader reader{fixture.store().keys(), request};
      const auto view = fixture.store().view().value().engine;
      while (!reader.is_decided()) {
        const StoreCommand command = requests.command(reference);
        ASSERT_TRUE(fixture.apply(command.request) == reference.apply(command));
        ASSERT_TRUE(fixture.store().clean(100).has_value());
        ASSERT_TRUE(reader.step(*view, 1).has_value());
      }
      StoreOutcome outcome = reader.outcome(nullptr);
      if (outcome.ok()) {
        read_ranges(std::get<TxnResponse>(outcome.response), *view);
      }
      ASSERT_TRUE(outcome == expected) << "seed " << seed << ", transaction " << i;
    }
  }
}

}  // namespace
}  // namespace quorate::kv
