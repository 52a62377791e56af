#include "server/store/store_salvage.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/store/command_codec.h"
#include "server/store/record_format.h"
#include "server/store/store_fixture_test.h"

namespace quorate::kv {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

// Fails like a table with damaged blocks. A block is a range of the engine's keys.
class DamagedEngine final : public EngineReader {
 public:
  explicit DamagedEngine(const EngineReader& engine) : engine_(engine) {}

  Result<std::optional<Bytes>> get(std::string_view key) const override {
    return is_damaged(key) && !fails_only_scans ? error : engine_.get(key);
  }
  Result<void> scan(std::string_view from, std::string_view to, Visit visit) const override {
    bool failed = false;
    QUORATE_RETURN_IF_ERROR(engine_.scan(from, to, [&](std::string_view key, auto value) {
      failed = is_damaged(key);
      return !failed && visit(key, value);
    }));
    return failed ? error : Result<void>{};
  }

  std::vector<std::pair<std::string, std::string>> blocks;  // the first and the last key
  bool fails_only_scans = false;
  Error error = corrupt("block checksum mismatch");

 private:
  [[nodiscard]] bool is_damaged(std::string_view key) const {
    return std::ranges::any_of(
        blocks, [key](const auto& block) { return block.first <= key && key <= block.second; });
  }

  const EngineReader& engine_;
};

class StoreSalvage : public testing::Test, public StoreFixture {
 protected:
  static constexpr std::size_t kKeys = 1000;

  // The key `kN` has the revision N + 2.
  StoreSalvage() {
    for (std::size_t i = 0; i < kKeys; ++i) {
      put(fmt::format("k{}", i), "first");
    }
  }
  void damage(Revision first, Revision last) {
    damaged.blocks.emplace_back(change_key(first), change_key(last));
  }
  void damage_summaries() { damaged.blocks.emplace_back("s", "t"); }

  // Salvages the store, applies the commands of a log, and fills `saved`.
  StoreLosses salvage(const std::vector<Request>& log = {}) {
    EXPECT_TRUE(into->open());
    StoreLosses losses = salvage_store(damaged, *into).value();
    saved.files() = images;
    saved.crash();
    for (const Request& request : log) {
      const std::string command = encode(StoreCommand{{}, request});
      if (depends_on_losses(saved.store(), losses, command).value()) {
        break;
      }
      saved.apply(request);
      ++applied;
    }
    EXPECT_TRUE(remove_placeholders(saved.store(), losses));
    return losses;
  }

  DamagedEngine damaged{store().engine()};
  std::map<std::string, std::string> images;
  std::unique_ptr<StorageEngine> into = std::make_unique<MemoryEngine>(
      ImageFiles{[this](const std::string& path, std::string_view bytes) {
                   images[path] = bytes;
                   return Result<void>{};
                 },
                 [](const std::string&) -> Result<std::string> {
                   return Error{ErrorCode::kNotFound, "no image"};
                 }},
      "image");
  StoreFixture saved;
  int applied = 0;  // the commands of the log
};

TEST_F(StoreSalvage, AnIntactStoreLosesOnlyItsHistory) {
  apply(LeaseGrantRequest{7, 60});
  apply(RoleAddRequest{"reader"});
  put("k1", "second", 7);
  erase("k2");
  const StoreLosses losses = salvage();
  EXPECT_THAT(losses.keys, IsEmpty());
  EXPECT_THAT(losses.revisions, IsEmpty());
  EXPECT_FALSE(losses.auth || losses.leases || losses.position);
  EXPECT_TRUE(saved.range(all()).response == range(all()).response);
  EXPECT_EQ(saved.store().keys().compacted(), revision());
  EXPECT_EQ(saved.store().leases().find(7)->granted_ttl, 60);
  EXPECT_NE(saved.store().auth().role("reader"), nullptr);
}

TEST_F(StoreSalvage, OnlyKeysWhoseNewestValueIsDamagedAreLost) {
  put("k11", "second");
  erase("k12");
  damage({12, 0}, {15, 0});
  damage({502, 0}, {502, 0});
  const StoreLosses losses = salvage();
  EXPECT_THAT(losses.keys, ElementsAre("k10", "k13", "k500"));
  EXPECT_THAT(losses.revisions, IsEmpty());
  EXPECT_THAT(saved.pairs(all()), testing::AllOf(SizeIs(kKeys - 4), Contains("k11=second")));
}

TEST_F(StoreSalvage, SummariesPreventOlderValuesAndRevivedKeys) {
  put("k1", "second");
  erase("k2");
  damage({revision() - 1, 0}, {revision(), 0});
  for (std::size_t i = 0; i < kKeys; ++i) {  // stores the page with these two summaries
    put("filler", "value");
  }
  EXPECT_THAT(salvage().keys, ElementsAre("k1"));
  EXPECT_THAT(saved.pairs(all()), SizeIs(kKeys - 1));
}

TEST_F(StoreSalvage, ChangesWithoutASummaryAreReportedByTheirRevisions) {
  put("k1", "second");
  erase("k2");
  put("k3", "second");
  damage({revision() - 2, 0}, {revision() - 1, 0});
  damage_summaries();
  EXPECT_THAT(salvage().revisions,
              ElementsAre(StoreLosses::Revisions{revision() - 3, revision() - 1}));
  EXPECT_THAT(saved.pairs(all()), testing::IsSupersetOf({"k1=first", "k2=first", "k3=second"}));
}

TEST_F(StoreSalvage, TheRestOfADamagedTransactionIsSaved) {
  TxnRequest puts;
  for (const char* key : {"a", "b", "c", "d"}) {
    puts.success.push_back({PutRequest{key, "value"}});
  }
  apply(puts);
  damage({revision(), 1}, {revision(), 2});
  damage_summaries();
  EXPECT_THAT(salvage().revisions, ElementsAre(StoreLosses::Revisions{revision(), revision()}));
  EXPECT_THAT(saved.pairs({.key = "a", .range_end = "e"}), ElementsAre("a=value", "d=value"));
}

TEST_F(StoreSalvage, RecordsThatOnlyAScanCannotReachAreSaved) {
  damage({2, 0}, {100, 0});
  damaged.fails_only_scans = true;
  EXPECT_THAT(salvage().keys, IsEmpty());
  EXPECT_EQ(saved.pairs(all()), pairs(all()));
}

TEST_F(StoreSalvage, TheLogFindsTheRevisionsOfLostKeys) {
  damage({2, 0}, {3, 0});
  Compare is_unchanged;
  is_unchanged.key = "k0";
  is_unchanged.target = CompareTarget::kMod;
  is_unchanged.number = 2;
  const TxnRequest update{{is_unchanged}, {{PutRequest{"k0", "second"}}}, {}};
  const AlarmRequest alarm{true, {1, AlarmKind::kCorrupt}};
  EXPECT_THAT(salvage({update, alarm}).keys, ElementsAre("k1"));
  EXPECT_THAT(saved.pairs({.key = "k0", .range_end = "k10"}), ElementsAre("k0=second"));
}

TEST_F(StoreSalvage, TheLogEndsBeforeATransactionThatComparesALostValue) {
  damage({2, 0}, {3, 0});
  const auto deletes_k5_unless = [](std::string_view key, std::string_view value) {
    Compare has_value;
    has_value.key = key;
    has_value.target = CompareTarget::kValue;
    has_value.value = value;
    return TxnRequest{{has_value}, {}, {{DeleteRangeRequest{.key = "k5", .range_end = {}}}}};
  };
  const TxnRequest nested{{}, {{deletes_k5_unless("k1", "first")}}, {}};
  salvage({PutRequest{"k0", "second"}, deletes_k5_unless("k0", "second"),
           deletes_k5_unless("k2", "first"), PutRequest{"k2", "second"}, nested});
  EXPECT_EQ(applied, 4);
  EXPECT_THAT(saved.pairs(all()), testing::IsSupersetOf({"k2=second", "k5=first"}));
}

TEST_F(StoreSalvage, WithoutTheUsersNoCommandOfAClientIsApplied) {
  apply(RoleAddRequest{"reader"});
  const StoreLosses losses{.keys = {}, .revisions = {}, .auth = true};
  const auto depends = [&](const Caller& caller, const Request& request) {
    return depends_on_losses(store(), losses, encode(StoreCommand{caller, request})).value();
  };
  const Caller server{.server = true, .user = {}};
  EXPECT_TRUE(depends({.user = "guest"}, DeleteRangeRequest{.key = "k", .range_end = "l"}));
  EXPECT_TRUE(depends(server, AuthEnableRequest{}));
  EXPECT_FALSE(depends(server, LeaseRevokeRequest{7}));
}

TEST_F(StoreSalvage, TheLogEndsBeforeAPutWithALeaseThatMayBeLost) {
  apply(LeaseGrantRequest{7, 60});
  damaged.blocks = {{std::string(1, kLeaseSpace), std::string(1, kLeaseSpace + 1)}};
  EXPECT_TRUE(salvage({LeaseGrantRequest{8, 60}, PutRequest{"a", "v", 8}, PutRequest{"b", "v", 7},
                       PutRequest{"c", "v"}})
                  .leases);
  EXPECT_EQ(applied, 2);
}

TEST_F(StoreSalvage, AfterTheLossOfUnknownKeysTheLogEndsBeforeAnyComparison) {
  erase("k2");
  put("k3", "second");
  damage({revision() - 1, 0}, {revision() - 1, 0});
  damage_summaries();
  Compare is_absent;
  is_absent.key = "k2";
  salvage({PutRequest{"a", "v"}, DeleteRangeRequest{.key = "k4", .range_end = {}},
           TxnRequest{{is_absent}, {}, {{DeleteRangeRequest{.key = "k", .range_end = "l"}}}}});
  EXPECT_EQ(applied, 2);
}

TEST_F(StoreSalvage, TheLogEndsBeforeATransactionThatReadsTheHistory) {
  const RangeRequest old{.key = "k1", .range_end = {}, .revision = 5};
  salvage({PutRequest{"a", "v"}, TxnRequest{{}, {{old}, {PutRequest{"b", "v"}}}, {}}});
  EXPECT_EQ(applied, 1);
}

TEST_F(StoreSalvage, TheLogEndsBeforeAPutThatFitsOnlyWithoutTheHistory) {
  const std::string large(100'000, 'v');
  put("large", large);
  erase("large");
  apply(QuotaRequest{store().bytes() + large.size() / 2});
  salvage({PutRequest{"a", "v"}, PutRequest{"b", large}});
  EXPECT_EQ(applied, 1);
}

TEST_F(StoreSalvage, TheLossOfUsersLeasesAndThePositionIsReported) {
  apply(LeaseGrantRequest{7, 60});
  apply(RoleAddRequest{"reader"});
  put("k1", "second", 7);
  damaged.blocks = {{"!", "q"}};
  const StoreLosses losses = salvage();
  EXPECT_TRUE(losses.auth && losses.leases && losses.position);
  EXPECT_EQ(saved.pairs(all()), pairs(all()));
  EXPECT_EQ(saved.revision(), revision());
  EXPECT_EQ(saved.store().leases().find(7)->granted_ttl, kTtlOfLostLease);
}

TEST_F(StoreSalvage, OtherErrorsThanDamageSkipNothing) {
  damage({12, 0}, {15, 0});
  damaged.error = {ErrorCode::kIo, "Too many open files"};
  ASSERT_TRUE(into->open());
  EXPECT_FALSE(salvage_store(damaged, *into));
}

}  // namespace
}  // namespace quorate::kv
