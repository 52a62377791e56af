#include "server/store/auth.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "base/random.h"
#include "server/store/permissions.h"
#include "server/store/store_fixture_test.h"

namespace quorate::kv {
namespace {

using ::testing::ElementsAre;

// A store with authentication enabled. The user `u` may read [a, c) through one role and write [b,
// d) through another.
class AuthTest : public ::testing::Test {
 protected:
  AuthTest() {
    expect(StoreRefusal::kRootUserNotExist, AuthEnableRequest{});
    expect(StoreRefusal::kNone, UserAddRequest{"root", "hash", false});
    expect(StoreRefusal::kRootRoleNotExist, AuthEnableRequest{});
    expect(StoreRefusal::kNone, UserGrantRoleRequest{"root", "root"});
    expect(StoreRefusal::kNone, UserAddRequest{"u", "hash", false});
    for (const char* role : {"reader", "writer"}) {
      expect(StoreRefusal::kNone, RoleAddRequest{role});
      expect(StoreRefusal::kNone, UserGrantRoleRequest{"u", role});
    }
    expect(StoreRefusal::kNone,
           RoleGrantPermissionRequest{"reader", true, PermissionKind::kRead, "a", "c"});
    expect(StoreRefusal::kNone,
           RoleGrantPermissionRequest{"writer", true, PermissionKind::kWrite, "b", "d"});
    expect(StoreRefusal::kNone, AuthEnableRequest{});
  }
  void expect(StoreRefusal refusal, Request request, Caller caller = {}) {
    const StoreOutcome outcome = fixture_.apply(std::move(request), caller);
    EXPECT_EQ(outcome.refusal, refusal) << static_cast<int>(outcome.refusal);
  }
  Caller user(std::string_view name) { return {false, name, fixture_.store().auth().revision()}; }
  Caller u() { return user("u"); }
  Caller root() { return user("root"); }
  static PutRequest put(std::string_view key, std::int64_t lease = 0, bool prev_kv = false) {
    return {.key = key, .value = "1", .lease = lease, .prev_kv = prev_kv};
  }
  static DeleteRangeRequest erase(std::string_view key, std::string_view end, bool prev_kv) {
    return {.key = key, .range_end = end, .prev_kv = prev_kv};
  }
  static RangeRequest range(std::string_view key, std::string_view end = {}) {
    RangeRequest request;
    request.key = key;
    request.range_end = end;
    return request;
  }
  StoreFixture fixture_;
};

TEST_F(AuthTest, AnUnauthenticatedCallerHasNoPermissions) {
  expect(StoreRefusal::kUserEmpty, put("b"));
  EXPECT_EQ(fixture_.range(range("a")).refusal, StoreRefusal::kUserEmpty);
  expect(StoreRefusal::kUserEmpty, UserAddRequest{"x", "hash", false});
  expect(StoreRefusal::kNone, put("z"), Caller{.server = true, .user = {}});
}

TEST_F(AuthTest, PermissionsOfAllRolesAreCombined) {
  EXPECT_EQ(fixture_.range(range("a", "c"), u()).refusal, StoreRefusal::kNone);
  EXPECT_EQ(fixture_.range(range("a", "d"), u()).refusal, StoreRefusal::kPermissionDenied);
  expect(StoreRefusal::kNone,
         RoleGrantPermissionRequest{"writer", true, PermissionKind::kRead, "c", "f"}, root());
  EXPECT_EQ(fixture_.range(range("a", "f"), u()).refusal, StoreRefusal::kNone);
  EXPECT_EQ(fixture_.range(range("a", std::string_view{"\0", 1}), u()).refusal,
            StoreRefusal::kPermissionDenied);
}

TEST_F(AuthTest, PrevKvNeedsReadPermission) {
  expect(StoreRefusal::kNone, put("b", 0, true), u());
  expect(StoreRefusal::kNone, put("c"), u());
  expect(StoreRefusal::kPermissionDenied, put("c", 0, true), u());
  expect(StoreRefusal::kPermissionDenied, erase("b", "d", true), u());
  expect(StoreRefusal::kNone, erase("b", "d", false), u());
}

TEST_F(AuthTest, BothBranchesOfNestedTransactionsNeedPermission) {
  const auto nested = [](RequestOp operation) {
    const TxnRequest inner{{}, {}, {std::move(operation)}};
    return TxnRequest{{}, {{inner}}, {}};
  };
  expect(StoreRefusal::kNone, nested({put("b")}), u());
  expect(StoreRefusal::kPermissionDenied, nested({put("a")}), u());
  expect(StoreRefusal::kPermissionDenied, nested({put("c", 0, true)}), u());
  expect(StoreRefusal::kPermissionDenied, nested({range("c")}), u());
  Compare compare;
  compare.key = "c";
  expect(StoreRefusal::kPermissionDenied, TxnRequest{{compare}, {}, {}}, u());
}

TEST_F(AuthTest, RevokingALeaseNeedsWritePermissionForItsKeys) {
  expect(StoreRefusal::kNone, LeaseGrantRequest{7, 60}, u());
  expect(StoreRefusal::kNone, put("a", 7), root());
  expect(StoreRefusal::kPermissionDenied, LeaseRevokeRequest{7}, u());
  expect(StoreRefusal::kPermissionDenied, put("b", 7), u());
  const TxnRequest txn{{}, {{put("b", 7)}}, {}};
  expect(StoreRefusal::kPermissionDenied, txn, u());
  expect(StoreRefusal::kNone, LeaseRevokeRequest{7}, Caller{.server = true, .user = {}});
}

TEST_F(AuthTest, ARequestWithAnOldAuthRevisionIsRefused) {
  const Caller before = u();
  expect(StoreRefusal::kNone, RoleAddRequest{"new"}, root());
  expect(StoreRefusal::kAuthOldRevision, put("b"), before);
  expect(StoreRefusal::kNone, put("b"), u());
  expect(StoreRefusal::kNone, UserRevokeRoleRequest{"u", "writer"}, root());
  expect(StoreRefusal::kPermissionDenied, put("b"), u());
  expect(StoreRefusal::kNone, UserDeleteRequest{"u"}, root());
  expect(StoreRefusal::kPermissionDenied, put("b"), u());
}

TEST_F(AuthTest, OnlyRootMayCompact) {
  expect(StoreRefusal::kPermissionDenied, CompactRequest{1}, u());
  expect(StoreRefusal::kNone, CompactRequest{1}, root());
}

TEST_F(AuthTest, ADeletedUserCannotGrantLeasesOrCompact) {
  expect(StoreRefusal::kNone, LeaseGrantRequest{7, 60}, u());
  expect(StoreRefusal::kNone, UserDeleteRequest{"u"}, root());
  expect(StoreRefusal::kAuthOldRevision, LeaseGrantRequest{8, 60}, u());
  expect(StoreRefusal::kAuthOldRevision, LeaseRevokeRequest{7}, u());
  expect(StoreRefusal::kAuthOldRevision, CompactRequest{1}, u());
}

// A notice without a token tells the server to invalidate all tokens of the user.
TEST(AuthNotices, ANewPasswordOrTheDeletionOfAUserInvalidatesItsTokens) {
  struct Notices final : ApplyListener {
    void applied(AppliedBatch& applied) override {
      for (const TokenNotice& notice : applied.tokens) {
        all.push_back(notice.user + ":" + notice.token);
      }
    }
    std::vector<std::string> all;
  } notices;
  StoreFixture fixture{&notices};
  fixture.apply(UserAddRequest{"u", "hash", false});
  fixture.apply(UserChangePasswordRequest{"u", "other"});
  fixture.apply(UserChangePasswordRequest{"nobody", "other"});
  fixture.apply(UserDeleteRequest{"u"});
  fixture.apply(UserDeleteRequest{"u"});
  EXPECT_THAT(notices.all, ElementsAre("u:", "u:"));
}

TEST_F(AuthTest, RootCannotLockItselfOut) {
  expect(StoreRefusal::kInvalidAuthManagement, UserDeleteRequest{"root"}, root());
  expect(StoreRefusal::kInvalidAuthManagement, UserRevokeRoleRequest{"root", "root"}, root());
  expect(StoreRefusal::kInvalidAuthManagement, RoleDeleteRequest{"root"}, root());
  expect(StoreRefusal::kPermissionDenied, AuthDisableRequest{}, u());
  expect(StoreRefusal::kNone, AuthDisableRequest{}, root());
  expect(StoreRefusal::kNone, put("anything"));
}

TEST_F(AuthTest, EachInvalidRequestIsRefusedWithItsReason) {
  expect(StoreRefusal::kUserEmpty, UserAddRequest{"", "hash", false}, root());
  expect(StoreRefusal::kUserExists, UserAddRequest{"u", "hash", false}, root());
  expect(StoreRefusal::kUserNotFound, UserDeleteRequest{"no"}, root());
  expect(StoreRefusal::kUserNotFound, UserChangePasswordRequest{"no", "hash"}, root());
  expect(StoreRefusal::kUserNotFound, UserGrantRoleRequest{"no", "root"}, root());
  expect(StoreRefusal::kRoleNotFound, UserGrantRoleRequest{"u", "no"}, root());
  expect(StoreRefusal::kRoleNotGranted, UserRevokeRoleRequest{"u", "no"}, root());
  expect(StoreRefusal::kRoleEmpty, RoleAddRequest{""}, root());
  expect(StoreRefusal::kRoleExists, RoleAddRequest{"reader"}, root());
  expect(StoreRefusal::kRoleNotFound, RoleDeleteRequest{"no"}, root());
  RoleGrantPermissionRequest grant{"reader", false, PermissionKind::kRead, {}, {}};
  expect(StoreRefusal::kPermissionNotGiven, grant, root());
  grant = {"reader", true, PermissionKind::kRead, "b", "a"};
  expect(StoreRefusal::kInvalidAuthManagement, grant, root());
  grant = {"no", true, PermissionKind::kRead, "a", {}};
  expect(StoreRefusal::kRoleNotFound, grant, root());
  expect(StoreRefusal::kRoleNotFound, RoleRevokePermissionRequest{"no", "a", {}}, root());
  expect(StoreRefusal::kPermissionNotGranted, RoleRevokePermissionRequest{"reader", "a", {}},
         root());
  expect(StoreRefusal::kAuthFailed, AuthenticateRequest{"no", "token"});
  expect(StoreRefusal::kNone, AuthenticateRequest{"u", "token"});
}

TEST_F(AuthTest, GrantingARoleAgainChangesNothing) {
  const std::int64_t before = fixture_.store().auth().revision();
  expect(StoreRefusal::kNone, UserGrantRoleRequest{"u", "reader"}, root());
  EXPECT_EQ(fixture_.store().auth().revision(), before);
  EXPECT_THAT(fixture_.store().auth().user("u")->roles, ElementsAre("reader", "writer"));
}

TEST_F(AuthTest, UsersAndRolesSurviveARestart) {
  const std::int64_t before = fixture_.store().auth().revision();
  EXPECT_TRUE(fixture_.store().flush().has_value());
  fixture_.crash();
  EXPECT_EQ(fixture_.store().auth().revision(), before);
  EXPECT_TRUE(fixture_.store().auth().enabled());
  EXPECT_THAT(fixture_.store().auth().users(), ElementsAre("root", "u"));
  EXPECT_EQ(fixture_.store().auth().user("u")->password_hash, "hash");
  expect(StoreRefusal::kNone, put("b"), u());
  expect(StoreRefusal::kPermissionDenied, put("a"), u());
}

TEST(KeySet, CoversTheSameKeysAsASetOfSingleKeys) {
  Random random{1};
  const std::string letters = "abcdefgh";
  int covered = 0;
  for (int round = 0; round < 2000; ++round) {
    KeySet set;
    std::set<char> naive;
    for (std::uint64_t left = random.below(5); left > 0; --left) {
      const char first = letters[random.below(letters.size())];
      const char end = letters[random.below(letters.size())];
      set.add({std::string_view{&first, 1}, std::string_view{&end, 1}});
      for (char key = first; key < end; ++key) {
        naive.insert(key);
      }
    }
    const char first = letters[random.below(letters.size() - 1)];
    const char end = static_cast<char>(first + 1 + static_cast<char>(random.below(3)));
    bool all = true;
    for (char key = first; key < end; ++key) {
      all = all && naive.contains(key);
    }
    EXPECT_EQ(set.covers({std::string_view{&first, 1}, std::string_view{&end, 1}}), all);
    covered += all ? 1 : 0;
  }
  EXPECT_GT(covered, 100);
}

TEST(KeySet, IntersectsAndMergesLikeASetOfSingleKeys) {
  Random random{1};
  const std::vector<std::string> keys{"a", "b", {"b\0", 2}, "c", "d", "e", "f"};
  const std::vector<std::string> ends{"", "", "", {"\0", 1}, "b", {"b\0", 2}, "d", "f"};
  // Adds random ranges to the set, and returns a bit for each key that they contain.
  const auto fill = [&](KeySet& set) {
    unsigned contained = 0;
    for (std::uint64_t left = random.below(4); left > 0; --left) {
      const KeyRange range{keys[random.below(keys.size())], ends[random.below(ends.size())]};
      set.add(range);
      for (std::size_t i = 0; i < keys.size(); ++i) {
        contained |= range.contains(keys[i]) ? 1U << i : 0;
      }
    }
    return contained;
  };
  for (int round = 0; round < 5000; ++round) {
    KeySet first;
    KeySet second;
    const unsigned in_first = fill(first);
    const unsigned in_second = fill(second);
    ASSERT_EQ(first.intersects(second), (in_first & in_second) != 0);
    first.merge(second);
    for (std::size_t i = 0; i < keys.size(); ++i) {
      ASSERT_EQ(first.covers({keys[i], {}}), ((in_first | in_second) & 1U << i) != 0);
    }
  }
}

}  // namespace
}  // namespace quorate::kv
