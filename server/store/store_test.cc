#include "server/store/store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <limits>
#include <string>
#include <string_view>
#include <variant>

#include "server/store/command_schema.h"
#include "server/store/compaction_cleanup.h"
#include "server/store/record_format.h"
#include "server/store/request_check.h"
#include "server/store/store_fixture_test.h"
#include "server/store/watch_history.h"

namespace quorate::kv {
namespace {

using namespace std::string_view_literals;

using ::testing::ElementsAre;
using ::testing::HasSubstr;

template <class T>
const T& response_of(const StoreOutcome& outcome) {
  EXPECT_EQ(outcome.refusal, StoreRefusal::kNone) << static_cast<int>(outcome.refusal);
  return std::get<T>(outcome.response);
}

RequestOp put_of(std::string_view key, std::string_view value) {
  PutRequest request;
  request.key = key;
  request.value = value;
  return {request};
}
RequestOp erase_of(std::string_view key, std::string_view range_end = {}) {
  DeleteRangeRequest request;
  request.key = key;
  request.range_end = range_end;
  return {request};
}
RequestOp range_of(std::string_view key, std::int64_t revision = 0) {
  RangeRequest request;
  request.key = key;
  request.revision = revision;
  return {request};
}
TxnRequest txn_of(std::vector<RequestOp> success) { return {{}, std::move(success), {}}; }

TEST(Store, IsAtRevisionOneWhenItIsEmpty) {
  StoreFixture fixture;
  EXPECT_EQ(fixture.revision(), 1);
  EXPECT_EQ(fixture.put("a", "1").revision, 2);
}

// Returns a request for the first two keys from `from` on that begin with `k`.
RangeRequest page_from(std::string_view from, std::int64_t revision) {
  RangeRequest request;
  request.key = from;
  request.range_end = "l";
  request.limit = 2;
  request.revision = revision;
  return request;
}

TEST(Store, EachPageOfAListCountsTheRemainingKeysAtItsRevision) {
  StoreFixture fixture;
  for (const char* key : {"k1", "k2", "k3", "k4", "k5", "k6", "k7"}) {
    fixture.put(key, "v");
  }
  const auto count = [&](const RangeRequest& request) {
    return response_of<RangeResponse>(fixture.range(request)).count;
  };
  EXPECT_EQ(count(page_from("k", 0)), 7);
  EXPECT_EQ(count(page_from("k2\0"sv, 8)), 5);
  fixture.put("k35", "v");
  fixture.erase("k6");
  EXPECT_EQ(count(page_from("k4\0"sv, 8)), 3) << "as it was";
  EXPECT_EQ(count(page_from("k4\0"sv, 0)), 2) << "as it is";
  EXPECT_EQ(count(page_from("k", 0)), 7) << "one more, and one less";
  EXPECT_EQ(count(page_from("k2\0"sv, 0)), 5);
  EXPECT_THAT(fixture.pairs(page_from("k2\0"sv, 0)), ElementsAre("k3=v", "k35=v"));
  fixture.erase("k3");
  EXPECT_THAT(fixture.pairs(page_from("k2\0"sv, 0)), ElementsAre("k35=v", "k4=v"));
  EXPECT_EQ(count(page_from("k2\0"sv, 0)), 4);
  RangeRequest other = page_from("k2\0"sv, 8);
  other.range_end = "k5";
  EXPECT_EQ(count(other), 2) << "the end is another";
}

TEST(Store, ARangeThatEndsBeforeItBeginsIsEmpty) {
  StoreFixture fixture;
  fixture.put("a", "1");
  RangeRequest request;
  request.key = "b";
  request.range_end = "a";
  EXPECT_THAT(fixture.pairs(request), ElementsAre());
}

TEST(Txn, ComparisonsOfNestedTransactionsSeeTheInitialState) {
  StoreFixture fixture;
  Compare compare;
  compare.key = "k";
  compare.target = CompareTarget::kValue;
  compare.value = "1";
  TxnRequest nested{{compare}, {erase_of("z")}, {}};
  const StoreOutcome outcome = fixture.apply(txn_of({put_of("k", "1"), {nested}}));
  const auto& responses = response_of<TxnResponse>(outcome).responses;
  EXPECT_FALSE(std::get<TxnResponse>(responses.at(1).response).succeeded);
}

TEST(Txn, EachResponseContainsTheRevisionSoFar) {
  StoreFixture fixture;
  fixture.put("a", "1");
  const StoreOutcome outcome = fixture.apply(
      txn_of({range_of("a"), erase_of("zz"), put_of("b", "2"), erase_of("zz"), range_of("b")}));
  const auto& responses = response_of<TxnResponse>(outcome).responses;
  EXPECT_EQ(std::get<RangeResponse>(responses.at(0).response).revision, 2);
  EXPECT_EQ(std::get<DeleteRangeResponse>(responses.at(1).response).revision, 2);
  EXPECT_EQ(std::get<PutResponse>(responses.at(2).response).revision, 3);
  EXPECT_EQ(std::get<DeleteRangeResponse>(responses.at(3).response).revision, 3);
  EXPECT_EQ(std::get<RangeResponse>(responses.at(4).response).kvs.size(), 1U);
}

TEST(Txn, IfOneOperationIsRefusedNoneIsExecuted) {
  StoreFixture fixture;
  fixture.put("a", "1");
  EXPECT_EQ(fixture.apply(txn_of({put_of("b", "2"), range_of("a", 9)})).refusal,
            StoreRefusal::kFutureRevision);
  EXPECT_EQ(fixture.revision(), 2);
  fixture.put("a", "2");
  fixture.apply(CompactRequest{3});
  EXPECT_EQ(fixture.apply(txn_of({put_of("b", "2"), range_of("a", 2)})).refusal,
            StoreRefusal::kCompacted);
  EXPECT_THAT(fixture.pairs(StoreFixture::all()), ElementsAre("a=2"));
}

TEST(Txn, AComparisonOfAValueIsFalseIfTheKeyDoesNotExist) {
  StoreFixture fixture;
  Compare compare;
  compare.key = "no";
  compare.target = CompareTarget::kValue;
  for (const auto result : {CompareResult::kEqual, CompareResult::kNotEqual, CompareResult::kLess,
                            CompareResult::kGreater}) {
    compare.result = result;
    const StoreOutcome outcome = fixture.apply(TxnRequest{{compare}, {}, {}});
    EXPECT_FALSE(response_of<TxnResponse>(outcome).succeeded);
  }
  compare.target = CompareTarget::kLease;
  compare.result = CompareResult::kEqual;
  const StoreOutcome outcome = fixture.apply(TxnRequest{{compare}, {}, {}});
  EXPECT_TRUE(response_of<TxnResponse>(outcome).succeeded);
}

// As in etcd, the check for duplicate keys ignores deletions without an upper bound.
TEST(Txn, APutMayOverlapWithADeletionWithoutUpperBound) {
  StoreFixture fixture;
  fixture.put("a", "1");
  fixture.put("b", "1");
  const std::string_view to_the_end{"\0", 1};
  EXPECT_TRUE(fixture.apply(txn_of({erase_of("a", to_the_end), put_of("b", "2")})).ok());
  EXPECT_THAT(fixture.pairs(StoreFixture::all()), ElementsAre("b=2"));
  EXPECT_TRUE(fixture.apply(txn_of({put_of("c", "3"), erase_of("c", to_the_end)})).ok());
  EXPECT_THAT(fixture.pairs(StoreFixture::all()), ElementsAre("b=2"));
  // After the deletion, the put has no value that it could keep. etcd crashes in this case.
  const PutRequest keeps{.key = "b", .value = {}, .ignore_value = true};
  EXPECT_EQ(fixture.apply(txn_of({erase_of("a", to_the_end), {keeps}})).refusal,
            StoreRefusal::kKeyNotFound);
  EXPECT_TRUE(fixture.apply(txn_of({{keeps}, erase_of("a", to_the_end)})).ok());
}

TEST(Check, AKeyCannotBePutTwiceOrPutAndDeleted) {
  const auto refusal = [](std::vector<RequestOp> operations) {
    return check(txn_of(std::move(operations)), 128);
  };
  EXPECT_EQ(refusal({put_of("k", "1"), put_of("k", "2")}), StoreRefusal::kDuplicateKey);
  EXPECT_EQ(refusal({put_of("b", "1"), erase_of("a", "c")}), StoreRefusal::kDuplicateKey);
  EXPECT_EQ(refusal({put_of("c", "1"), erase_of("a", "c")}), StoreRefusal::kNone);
  EXPECT_EQ(refusal({erase_of("a"), erase_of("a", "c")}), StoreRefusal::kNone);
  TxnRequest either{{}, {put_of("k", "1")}, {put_of("k", "2")}};
  EXPECT_EQ(refusal({{either}}), StoreRefusal::kNone);
  EXPECT_EQ(refusal({{either}, put_of("k", "3")}), StoreRefusal::kDuplicateKey);
  EXPECT_EQ(refusal({{either}, {either}}), StoreRefusal::kDuplicateKey);
}

TEST(Check, NestedTransactionsCountForTheLimitOfOperations) {
  std::vector<RequestOp> many(128, range_of("k"));
  EXPECT_EQ(check(txn_of(many), 128), StoreRefusal::kNone);
  many.push_back(range_of("k"));
  EXPECT_EQ(check(txn_of(many), 128), StoreRefusal::kTooManyOperations);
  EXPECT_EQ(check(txn_of({{txn_of({range_of("a"), range_of("b")})}}), 2),
            StoreRefusal::kTooManyOperations);
  EXPECT_EQ(check(txn_of({{txn_of({range_of("a")})}}), 2), StoreRefusal::kNone);
  EXPECT_EQ(check(txn_of({range_of("")}), 2), StoreRefusal::kEmptyKey);
}

TEST(RequestCheck, NestingDoesNotPermitMoreReads) {
  const RequestOp nested{txn_of(std::vector<RequestOp>(64, range_of("k")))};
  EXPECT_EQ(check(txn_of(std::vector<RequestOp>(6, nested)), 128), StoreRefusal::kNone);
  EXPECT_EQ(check(txn_of(std::vector<RequestOp>(7, nested)), 128),
            StoreRefusal::kTooManyOperations);
}

TEST(Compaction, TakesEffectAtOnceAndCleaningDoesNotChangeHashes) {
  StoreFixture fixture;
  for (int i = 0; i < 50; ++i) {
    fixture.put("k" + std::to_string(i % 5), std::to_string(i));
  }
  fixture.erase("k0");
  EXPECT_EQ(fixture.apply(CompactRequest{50}).refusal, StoreRefusal::kNone);
  EXPECT_EQ(fixture.apply(CompactRequest{50}).refusal, StoreRefusal::kCompacted);
  EXPECT_EQ(fixture.apply(CompactRequest{53}).refusal, StoreRefusal::kFutureRevision);
  RangeRequest request = StoreFixture::all();
  request.revision = 49;
  EXPECT_EQ(fixture.range(request).refusal, StoreRefusal::kCompacted);
  request.revision = 50;
  EXPECT_EQ(fixture.range(request).refusal, StoreRefusal::kNone);
  const std::uint64_t before = fixture.hash();
  const std::uint64_t bytes = fixture.store().keys().bytes();
  int steps = 0;
  while (fixture.store().clean(3).value()) {
    EXPECT_EQ(fixture.hash(), before);
    EXPECT_EQ(fixture.store().keys().bytes(), bytes);
    ++steps;
  }
  EXPECT_GT(steps, 10);
  EXPECT_EQ(fixture.store().keys().cleaned().main, 50);
}

TEST(Compaction, RemovesDeletedKeysFromTheIndex) {
  StoreFixture fixture;
  fixture.put("a", "1");
  fixture.erase("a");
  fixture.put("b", "1");
  EXPECT_EQ(fixture.store().keys().live_keys(), 1U);
  fixture.apply(CompactRequest{3});
  while (fixture.store().clean(100).value()) {
  }
  EXPECT_EQ(fixture.store().keys().index().size(), 2U);  // a watch can still start at the deletion
  fixture.apply(CompactRequest{4});
  while (fixture.store().clean(100).value()) {
  }
  EXPECT_EQ(fixture.store().keys().index().size(), 1U);
  EXPECT_TRUE(fixture.store().flush().has_value());
  fixture.crash();
  EXPECT_EQ(fixture.store().keys().index().size(), 1U);
  EXPECT_EQ(fixture.store().keys().live_keys(), 1U);
  EXPECT_EQ(fixture.revision(), 4);
}

// Removing a million deleted keys in one step would block all other requests.
TEST(Compaction, ALargeDeletionIsCleanedInSmallSteps) {
  StoreFixture fixture;
  for (int i = 0; i < 50; ++i) {
    fixture.put("k" + std::to_string(i), "1");
  }
  fixture.erase("k", "l");
  fixture.put("a", "1");
  const auto clean = [&fixture](int steps) {
    const Keyspace& keys = fixture.store().keys();
    for (bool more = true; more && steps > 0; --steps) {
      const std::uint64_t before = keys.tally().cleaned;
      more = fixture.store().clean(3).value();
      EXPECT_LE(keys.tally().cleaned - before, 6U) << "a deletion, and what it deleted";
    }
    return keys.is_clean();
  };
  fixture.apply(CompactRequest{52});
  EXPECT_FALSE(clean(25));
  EXPECT_TRUE(fixture.store().flush().has_value());
  fixture.crash();
  EXPECT_FALSE(fixture.store().keys().is_clean()) << "it stopped within the deletion";
  EXPECT_TRUE(clean(100));
  EXPECT_EQ(fixture.store().keys().index().size(), 51U);
  fixture.apply(CompactRequest{53});
  EXPECT_FALSE(clean(5));
  EXPECT_TRUE(clean(100));
  EXPECT_EQ(fixture.store().keys().index().size(), 1U);
}

// If each step moved the remaining changes, cleaning a key with millions of changes would take
// hours.
TEST(Compaction, CleaningAKeyRarelyMovesItsRemainingChanges) {
  StoreFixture fixture;
  constexpr int kPuts = 1000;
  for (int i = 0; i < kPuts; ++i) {
    fixture.put("a", "1");
  }
  fixture.apply(CompactRequest{kPuts});
  const IndexedKey* key = fixture.store().keys().index().find("a");
  const ChangeInfo* place = key->at(kPuts);
  int moves = 0;
  while (fixture.store().clean(1).value()) {
    const ChangeInfo* now = key->at(kPuts);
    moves += now != place ? 1 : 0;
    place = now;
  }
  EXPECT_LT(moves, 20);
  EXPECT_EQ(key->at(kPuts)->main, kPuts);
  EXPECT_EQ(key->at(kPuts - 1), nullptr);
}

// A member that has removed the obsolete changes and restarted must still refuse the same requests
// as the others, and send the same events.
TEST(Compaction, AKeyDeletedAndPutInOneRevisionCountsTheSameOnEveryMember) {
  StoreFixture fixture;
  fixture.put("b", "1");
  fixture.apply(txn_of({erase_of("a", std::string_view{"\0", 1}), put_of("b", "2")}));
  fixture.apply(CompactRequest{3});
  const std::uint64_t bytes = fixture.store().keys().bytes();
  HistoryRequest request;
  request.key = "b";
  request.from = {3, 0};
  const auto reported = [&] {
    return read_history(fixture.store().view().value(), request).value().events.size();
  };
  EXPECT_EQ(reported(), 1U);
  while (fixture.store().clean(100).value()) {
  }
  EXPECT_TRUE(fixture.store().flush().has_value());
  fixture.crash();
  EXPECT_EQ(fixture.store().keys().bytes(), bytes);
  EXPECT_EQ(reported(), 1U);
}

TEST(Compaction, ARestartNeverLowersTheRevision) {
  for (int cleaned = 0; cleaned < 4; ++cleaned) {  // crashes before, during or after cleaning
    StoreFixture fixture;
    fixture.put("a", "1");
    fixture.erase("a");
    fixture.apply(CompactRequest{3});
    for (int i = 0; i < cleaned; ++i) {
      EXPECT_TRUE(fixture.store().clean(1).has_value());
    }
    EXPECT_TRUE(fixture.store().flush().has_value());
    fixture.crash();
    EXPECT_EQ(fixture.revision(), 3);
    EXPECT_EQ(fixture.store().keys().compacted(), 3);
    while (fixture.store().clean(1).value()) {
    }
    EXPECT_EQ(fixture.revision(), 3);
  }
}

TEST(Quota, RefusesPutsThatWouldExceedIt) {
  StoreFixture fixture;
  fixture.apply(QuotaRequest{200});
  EXPECT_EQ(fixture.put("a", std::string(100, 'x')).refusal, StoreRefusal::kNone);
  EXPECT_EQ(fixture.put("b", std::string(100, 'x')).refusal, StoreRefusal::kNoSpace);
  EXPECT_EQ(fixture.apply(txn_of({put_of("b", std::string(100, 'x'))})).refusal,
            StoreRefusal::kNoSpace);
  EXPECT_EQ(
      fixture.apply(txn_of({RequestOp{txn_of({put_of("b", std::string(100, 'x'))})}})).refusal,
      StoreRefusal::kNoSpace);
  EXPECT_EQ(fixture.apply(txn_of({range_of("b")})).refusal, StoreRefusal::kNone);
  EXPECT_EQ(fixture.erase("a").refusal, StoreRefusal::kNone);
  fixture.apply(CompactRequest{3});
  EXPECT_EQ(fixture.put("b", std::string(100, 'x')).refusal, StoreRefusal::kNone);
}

TEST(Alarms, NoSpaceForbidsPutsAndCorruptForbidsAllAccessToKeys) {
  StoreFixture fixture;
  fixture.put("a", "1");
  const Alarm full{7, AlarmKind::kNoSpace};
  EXPECT_THAT(response_of<AlarmResponse>(fixture.apply(AlarmRequest{true, full})).alarms,
              ElementsAre(full));
  EXPECT_EQ(fixture.put("a", "2").refusal, StoreRefusal::kNoSpaceAlarm);
  EXPECT_EQ(fixture.apply(LeaseGrantRequest{1, 60}).refusal, StoreRefusal::kNoSpaceAlarm);
  EXPECT_EQ(fixture.erase("a").refusal, StoreRefusal::kNone);
  fixture.apply(AlarmRequest{false, full});
  EXPECT_EQ(fixture.put("a", "2").refusal, StoreRefusal::kNone);
  fixture.apply(AlarmRequest{true, {7, AlarmKind::kCorrupt}});
  EXPECT_EQ(fixture.erase("a").refusal, StoreRefusal::kCorrupt);
  EXPECT_EQ(fixture.range(StoreFixture::all()).refusal, StoreRefusal::kCorrupt);
  EXPECT_TRUE(fixture.store().flush().has_value());
  fixture.crash();
  EXPECT_THAT(fixture.store().settings().alarms(), ElementsAre(Alarm{7, AlarmKind::kCorrupt}));
}

TEST(ClusterSettings, TheClusterVersionNeverDecreases) {
  StoreFixture fixture{nullptr, 2};
  EXPECT_EQ(fixture.apply(ClusterVersionRequest{3, 5, 2}).refusal, StoreRefusal::kNone);
  EXPECT_EQ(fixture.apply(ClusterVersionRequest{3, 4, 2}).refusal,
            StoreRefusal::kClusterVersionOld);
  EXPECT_EQ(fixture.apply(ClusterVersionRequest{3, 6, 1}).refusal,
            StoreRefusal::kClusterVersionOld);
  fixture.apply(FactRequest{"member/1", "infra0"});
  EXPECT_TRUE(fixture.store().flush().has_value());
  fixture.crash();
  EXPECT_EQ(fixture.store().settings().cluster_version().minor, 5U);
  EXPECT_EQ(fixture.store().settings().fact("member/1"), "infra0");
}

TEST(Codec, BytesThatAreNotACommandAreRefused) {
  StoreFixture fixture;
  EXPECT_EQ(fixture.apply_bytes("\x01\x07").refusal, StoreRefusal::kMalformed);
  const std::string whole = encode(StoreCommand{{}, PutRequest{.key = "a", .value = "1"}});
  EXPECT_EQ(fixture.apply_bytes(whole + "x").refusal, StoreRefusal::kMalformed);
}

// The old member supports only command version 1. The new one also supports version 2.
TEST(Codec, OldAndNewMembersBehaveTheSameDuringARollingUpgrade) {
  StoreFixture old_member{nullptr, 1};
  StoreFixture new_member{nullptr, 2};
  const auto both = [&](std::string_view bytes) {
    const StoreRefusal refusal = new_member.apply_bytes(bytes).refusal;
    EXPECT_EQ(old_member.apply_bytes(bytes).refusal, refusal);
    EXPECT_EQ(old_member.hash(), new_member.hash());
    return refusal;
  };
  const std::string known = encode(StoreCommand{{}, PutRequest{.key = "a", .value = "1"}});
  const std::string newer = "\x02" + known.substr(1);
  EXPECT_EQ(both(known), StoreRefusal::kNone);
  EXPECT_EQ(both(encode(StoreCommand{{}, ClusterVersionRequest{3, 5, 1}})), StoreRefusal::kNone);
  EXPECT_EQ(both(newer), StoreRefusal::kMalformed);
  EXPECT_EQ(new_member.apply(ClusterVersionRequest{3, 5, 2}).refusal, StoreRefusal::kNone);
  EXPECT_EQ(new_member.apply_bytes(newer).refusal, StoreRefusal::kNone);
  // A member that wasn't upgraded stops before it can apply or propose another command.
  std::vector<StoreOutcome> outcomes;
  const std::string raise = encode(StoreCommand{{}, ClusterVersionRequest{3, 5, 2}});
  const std::string_view bytes{raise};
  const auto applied = old_member.store().execute_batch({&bytes, 1}, "p", outcomes);
  ASSERT_FALSE(applied.has_value());
  EXPECT_THAT(applied.error().message, HasSubstr("command version 2"));
}

TEST(Codec, AnOldBinaryOpensAStoreOnlyUntilTheCommandVersionRises) {
  StoreFixture upgraded{nullptr, 2};
  const auto roll_back = [&] {
    EXPECT_TRUE(upgraded.store().flush().has_value());
    StoreFixture old{nullptr, 1};
    old.files() = upgraded.files();
    auto opened = old.reopen();
    EXPECT_EQ(old.files(), upgraded.files());
    return opened;
  };
  upgraded.put("a", "1");
  EXPECT_TRUE(roll_back().has_value());
  upgraded.apply(ClusterVersionRequest{3, 5, 2});
  const Error error = roll_back().error();
  EXPECT_THAT(error.message, HasSubstr("install the newer Quorate release"));
  EXPECT_FALSE(is_damage(error)) << "the member must not replace this store";
}

TEST(Codec, ARequestNeedsOnlyTheVersionThatIntroducedItsType) {
  const std::array counts{RequestCounts{24, 4}, RequestCounts{24, 4}, RequestCounts{26, 4}};
  EXPECT_EQ(version_needed_by(0, counts), 1);
  EXPECT_EQ(version_needed_by(23, counts), 1);
  EXPECT_EQ(version_needed_by(24, counts), 3);
  EXPECT_EQ(version_needed_by(25, counts), 3);
}

TEST(Codec, ExtraSettingsAreDamageOnlyIfTheCommandVersionIsKnown) {
  for (const std::uint8_t version : {std::uint8_t{1}, std::uint8_t{2}}) {
    StoreFixture upgraded{nullptr, 2};
    upgraded.apply(ClusterVersionRequest{3, 5, version});
    const Bytes settings = *upgraded.engine().get(kSettingsKey).value();
    EngineBatch longer;
    longer.put(std::string{kSettingsKey}, Bytes::copy_of(std::string{settings.text()} + "\x01"));
    ASSERT_TRUE(upgraded.engine().write(longer).has_value());
    ASSERT_TRUE(upgraded.engine().flush().has_value());
    StoreFixture old{nullptr, 1};
    old.files() = upgraded.files();
    EXPECT_EQ(is_damage(old.reopen().error()), version == 1);
  }
}

TEST(Codec, ATruncatedCommandCausesAnErrorThatNamesTheField) {
  Compare compare;
  compare.key = "k";
  TxnRequest nested{{compare}, {put_of("key", "value")}, {erase_of("a", "b")}};
  const std::string whole =
      encode(StoreCommand{{false, "user", 7}, txn_of({{nested}, range_of("r")})});
  EXPECT_TRUE(decode_command(whole).has_value());
  EXPECT_EQ(encode(decode_command(whole).value()), whole);
  for (std::size_t size = 0; size < whole.size(); ++size) {
    const auto decoded = decode_command(std::string_view{whole}.substr(0, size));
    ASSERT_FALSE(decoded.has_value()) << size;
    EXPECT_EQ(decoded.error().code, ErrorCode::kInvalid);
  }
  EXPECT_THAT(decode_command(whole.substr(0, 20)).error().message,
              HasSubstr("command.request.success"));
}

TEST(Leases, RevokingDeletesAllKeysInOneRevision) {
  StoreFixture fixture;
  EXPECT_EQ(fixture.apply(LeaseGrantRequest{7, 60}).refusal, StoreRefusal::kNone);
  EXPECT_EQ(fixture.apply(LeaseGrantRequest{7, 60}).refusal, StoreRefusal::kLeaseExists);
  EXPECT_EQ(fixture.apply(LeaseGrantRequest{8, kMaxTtl + 1}).refusal,
            StoreRefusal::kLeaseTtlTooLarge);
  EXPECT_EQ(fixture.put("a", "1", 9).refusal, StoreRefusal::kLeaseNotFound);
  fixture.put("b", "1", 7);
  fixture.put("a", "1", 7);
  fixture.put("c", "1", 7);
  fixture.put("c", "1");
  EXPECT_EQ(fixture.store().leases().size_of(7).keys, 2U);
  EXPECT_EQ(fixture.apply(LeaseRevokeRequest{7}).revision, 6);
  EXPECT_THAT(fixture.pairs(StoreFixture::all()), ElementsAre("c=1"));
  EXPECT_EQ(fixture.apply(LeaseRevokeRequest{7}).refusal, StoreRefusal::kLeaseNotFound);
}

TEST(Leases, TheRemainingTtlAndTheKeysSurviveARestart) {
  StoreFixture fixture;
  fixture.apply(LeaseGrantRequest{7, 60});
  fixture.put("a", "1", 7);
  fixture.apply(LeaseCheckpointRequest{{{7, 33}, {99, 1}}});
  EXPECT_TRUE(fixture.store().flush().has_value());
  EXPECT_EQ(fixture.crash(), "position");
  EXPECT_EQ(fixture.store().leases().find(7)->remaining_ttl, 33);
  EXPECT_EQ(fixture.store().leases().first_key(7)->key(), "a");
}

Compare true_for_all(CompareTarget target) {
  return {"k", "l", CompareResult::kNotEqual, target, -1, "other"};
}

void put_keys(StoreFixture& fixture, int count) {
  for (int i = 0; i < count; ++i) {
    fixture.put("k" + std::to_string(i), "v");
  }
}

TEST(TxnWorkLimit, RefusesTooManyComparedValuesAndChangesNothing) {
  StoreFixture fixture;
  put_keys(fixture, 100);
  const TxnRequest request{{100, true_for_all(CompareTarget::kValue)}, {put_of("k", "v")}, {}};
  EXPECT_TRUE(response_of<TxnResponse>(fixture.apply(request)).succeeded);
  const std::uint64_t hash = fixture.hash();
  EXPECT_EQ(fixture.apply(request).refusal, StoreRefusal::kTooCostly);  // one more key exists
  EXPECT_EQ(fixture.hash(), hash);
  EXPECT_TRUE(fixture.apply(request, {.server = true, .user = {}}).ok());
}

TEST(TxnWorkLimit, RefusesTooManyCopiedBytes) {
  StoreFixture fixture;
  TxnRequest request;
  for (const char* key : {"a", "b", "c"}) {
    fixture.put(key, std::string(kTxnWorkLimit.bytes / 3, 'v'));
    request.success.push_back({PutRequest{.key = key, .value = {}, .ignore_value = true}});
  }
  EXPECT_EQ(fixture.apply(request).refusal, StoreRefusal::kTooCostly);
  request.success.pop_back();
  EXPECT_EQ(fixture.apply(request).revision, 5);
}

TEST(TxnWorkLimit, CountsOnlyDeletionsThatOverlap) {
  StoreFixture fixture;
  put_keys(fixture, 10);
  const auto check_with_first = [&store = fixture.store()](const RequestOp& first) {
    return check_path(store.keys(), store.leases(), txn_of({first, erase_of("k5", "l")}), {true},
                      kNoBudget);
  };
  EXPECT_EQ(check_with_first(erase_of("k", "k5")), StoreRefusal::kNone);
  EXPECT_EQ(check_with_first(erase_of("k", "k6")), StoreRefusal::kTooCostly);
}

TEST(TxnWorkLimit, DoesNotDependOnTheProgressOfTheCleaner) {
  StoreFixture fixture;
  put_keys(fixture, 10);
  const auto counted_keys = [&] {
    ReadBudget budget = kTxnWorkLimit;
    const TxnRequest request{{true_for_all(CompareTarget::kMod)}, {}, {}};
    EXPECT_TRUE(choose_path(fixture.store().keys(), request, budget).value().has_value());
    return kTxnWorkLimit.keys - budget.keys;
  };
  fixture.erase("k0", "k4");
  EXPECT_EQ(counted_keys(), 10U);
  fixture.apply(CompactRequest{fixture.erase("k4").revision});
  EXPECT_EQ(counted_keys(), 5U);
  EXPECT_FALSE(fixture.store().clean(100).value());
  EXPECT_EQ(counted_keys(), 5U);
}

TEST(Quota, CountsLeasesUntilTheyAreRevoked) {
  StoreFixture fixture;
  fixture.apply(QuotaRequest{2 * kLeaseCost});
  EXPECT_TRUE(fixture.apply(LeaseGrantRequest{1, 60}).ok());
  EXPECT_TRUE(fixture.apply(LeaseGrantRequest{2, 60}).ok());
  EXPECT_EQ(fixture.store().bytes(), 2 * kLeaseCost);
  EXPECT_EQ(fixture.apply(LeaseGrantRequest{3, 60}).refusal, StoreRefusal::kNoSpace);
  EXPECT_TRUE(fixture.apply(LeaseRevokeRequest{1}).ok());
  EXPECT_TRUE(fixture.apply(LeaseGrantRequest{3, 60}).ok());
}

TEST(Quota, CountsTheValueThatAPutCopies) {
  StoreFixture fixture;
  fixture.apply(QuotaRequest{1500});
  EXPECT_TRUE(fixture.put("k", std::string(1000, 'v')).ok());
  EXPECT_EQ(fixture.apply(PutRequest{.key = "k", .value = {}, .ignore_value = true}).refusal,
            StoreRefusal::kNoSpace);
}

TEST(LeaseKeys, AreCheckedOneByOneOnlyIfTheirRangeIsRefused) {
  StoreFixture fixture;
  fixture.apply(LeaseGrantRequest{7, 60});
  for (const char* key : {"a", "c", "e"}) {
    fixture.put(key, "v", 7);
  }
  int checks = 0;
  const auto is_permitted_without = [&](std::string_view forbidden) {
    const auto check = [&](KeyRange keys) {
      ++checks;
      return keys.contains(forbidden) ? StoreRefusal::kPermissionDenied : StoreRefusal::kNone;
    };
    return fixture.store().leases().check_keys(7, check) == StoreRefusal::kNone;
  };
  EXPECT_TRUE(is_permitted_without("f"));
  EXPECT_EQ(checks, 1);
  EXPECT_TRUE(is_permitted_without("b"));
  EXPECT_FALSE(is_permitted_without("a") || is_permitted_without("c") || is_permitted_without("e"));
}

TEST(Store, LeavesALargeValueInTheResponseToAWriteUnread) {
  StoreFixture fixture;
  fixture.put("k", "v");
  const std::string large(StoreLimits{}.command_read_bytes, 'w');
  const PutRequest request{.key = "k", .value = large, .prev_kv = true};
  EXPECT_EQ(fixture.apply(request).view, nullptr);
  EXPECT_NE(fixture.apply(request).view, nullptr);
}

}  // namespace
}  // namespace quorate::kv
