// Tests how an operator's moments are parsed, how mass deletions are found, and the order of an
// undo.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/tools/backup/deletion_bursts.h"
#include "server/tools/backup/write_order.h"

namespace quorate::backup {
namespace {

TEST(Moments, AreRevisionsTimesWithAZoneOrAges) {
  const Time now = *parse_moment("2026-12-30T18:23:22.123Z", {}).value().time;
  EXPECT_EQ(parse_moment("1234", now).value().revision, 1234);
  EXPECT_EQ(describe(parse_moment("2026-12-30T19:00:00+01:00", now).value()),
            "2026-12-30T18:00:00.000Z");
  EXPECT_EQ(describe(parse_moment("10m", now).value()), "2026-12-30T18:13:22.123Z");
  EXPECT_EQ(describe(parse_moment("2d", now).value()), "2026-12-28T18:23:22.123Z");
  EXPECT_EQ(time_in_name(name_of(now)), now);
  for (const char* wrong : {"0", "-5", "2026-12-30T18:00:00", "infinite-future", "yesterday"}) {
    EXPECT_FALSE(parse_moment(wrong, now).has_value()) << wrong;
  }
}

TEST(Bursts, SteadyTurnoverIsNoneButALossWithinItIsOne) {
  BurstFinder finder{20};
  std::int64_t revision = 1;
  const auto add = [&](const std::string& key, bool is_deletion) {
    ++revision;
    finder.add({.revision = {revision, 0}, .tombstone = is_deletion, .version = 1, .key = key},
               time_of(100 * revision));
  };
  const auto turn_over = [&] {
    for (int i = 0; i < 500; ++i) {
      add("/registry/events/" + std::to_string(i), true);
      add("/registry/events/new", false);
    }
  };
  turn_over();
  const std::int64_t first = revision + 1;
  for (int i = 0; i < 25; ++i) {
    add("/registry/secrets/shop/" + std::to_string(i), true);
  }
  add("/registry/events/new", false);
  turn_over();
  const std::vector<Burst> bursts = finder.finish();
  ASSERT_EQ(bursts.size(), 1U);
  EXPECT_EQ(bursts[0].first_revision, first);
  EXPECT_EQ(bursts[0].last_revision, first + 24);
  EXPECT_THAT(bursts[0].keys,
              testing::AllOf(testing::SizeIs(25), testing::Each(testing::HasSubstr("/secrets/"))));
}

class KubernetesBursts : public testing::Test {
 protected:
  void put(const std::string& key, std::int64_t version, std::string_view value = {}) {
    finder_.add({.revision = {++revision_, 0}, .version = version, .key = key, .value = value},
                now_);
  }
  void for_secrets(bool deletes) {
    for (int i = 0; i < 30; ++i) {
      const std::string key = "/registry/secrets/shop/" + std::to_string(i);
      if (deletes) {
        remove(key);
      } else {
        put(key, 1);
      }
    }
  }
  void remove(const std::string& key) {
    finder_.add({.revision = {++revision_, 0}, .tombstone = true, .key = key}, now_);
  }
  std::vector<Burst> bursts() { return finder_.finish(); }

  // A namespace in protobuf, whose metadata has only a deletionTimestamp.
  const std::string marked_{"k8s\0\n\x0f\n\x02v1\x12\tNamespace\x12\x04\n\x02\x4a\0", 27};
  const std::string encrypted_ = "k8s:enc:aescbc:v1:key1:data";
  const std::string shop_ = "/registry/namespaces/shop";
  BurstFinder finder_{20};
  std::int64_t revision_ = 1;
  Time now_ = time_of(1000);
};

TEST_F(KubernetesBursts, ASlowDeletionOfANamespaceIsOneBurstThatBeginsWithItsMarking) {
  put(shop_, 2, marked_);
  for_secrets(true);
  now_ += std::chrono::hours{1};
  put(shop_, 3, marked_);
  remove("/registry/secrets/bank/shop");
  remove(shop_);
  const std::vector<Burst> found = bursts();
  ASSERT_EQ(found.size(), 1U);
  EXPECT_EQ(found[0].parent.value().describe(), "namespace shop");
  EXPECT_EQ(found[0].first_revision, 2);
  EXPECT_EQ(found[0].last_revision, revision_);
  EXPECT_EQ(found[0].keys.size(), 31U);
}

TEST_F(KubernetesBursts, AnEncryptedNamespaceWasMarkedAfterItHadLastGrown) {
  put(shop_, 2, encrypted_);
  for_secrets(false);
  put(shop_, 3, encrypted_);
  const std::int64_t marking = revision_;
  for_secrets(true);
  put(shop_, 4, encrypted_);
  remove(shop_);
  const std::vector<Burst> found = bursts();
  ASSERT_EQ(found.size(), 1U);
  EXPECT_EQ(found[0].first_revision, marking);
}

TEST_F(KubernetesBursts, AChangeOfAnEncryptedNamespaceHidesNoDeletionInIt) {
  put(shop_, 2, encrypted_);
  for_secrets(true);
  const std::vector<Burst> found = bursts();
  ASSERT_EQ(found.size(), 1U);
  EXPECT_FALSE(found[0].parent.has_value());
}

TEST_F(KubernetesBursts, ABurstBeginsWithTheMarkingOfItsObjects) {
  put("/registry/secrets/shop/7", 2, marked_);
  for_secrets(true);
  EXPECT_EQ(bursts().at(0).first_revision, 2);
}

TEST_F(KubernetesBursts, AMarkingCountsOnceEvenIfItsDeletionIsNotInTheHistory) {
  for (int version = 2; version <= 3; ++version) {
    put("/registry/persistentvolumeclaims/shop/data", version, marked_);
  }
  for_secrets(true);
  const Burst burst = bursts().at(0);
  EXPECT_EQ(burst.first_revision, 2);
  EXPECT_EQ(burst.keys.size(), 31U);
}

TEST_F(KubernetesBursts, AnEventDoesNotCutOffTheBeginningOfABurst) {
  put("/registry/masterleases/10.0.0.1", 9, encrypted_);
  remove("/registry/secrets/shop/first");
  put("/registry/events/bank/pulled", 1);
  for_secrets(true);
  EXPECT_EQ(bursts().at(0).first_revision, 3);
}

TEST(Kubernetes, AClaimInProtobufNamesItsVolumeAndAVolumeItsPolicy) {
  using namespace std::string_literals;
  EXPECT_EQ(kubernetes::volume_of("/r/", "k8s\0\x12\x06\x12\x04\x1a\x02pv"s),
            "/r/persistentvolumes/pv");
  EXPECT_TRUE(kubernetes::deletes_its_storage("k8s\0\x12\x0a\x12\x08\x2a\x06"s + "Delete"));
  EXPECT_FALSE(kubernetes::deletes_its_storage("k8s\0\x12\x0a\x12\x08\x2a\x06"s + "Retain"));
}

TEST(Kubernetes, NoDepthOfAValueOverflowsTheStack) {
  const std::string deep = std::string(300'000, '[') + std::string(300'000, ']');
  for (const std::string& fields :
       {R"("metadata":)" + deep, R"("metadata":{"ownerReferences":)" + deep + "}",
        R"("metadata":{"uid":)" + deep + "}", R"("spec":{"volumeName":)" + deep + "}",
        R"("spec":{"versions":[{"name":)" + deep + "}]}"}) {
    const std::string value = R"({"apiVersion":"v1",)" + fields + "}";
    EXPECT_FALSE(kubernetes::ownership_of(value) || kubernetes::versions_in(value) ||
                 kubernetes::volume_of("/r/", value));
  }
}

TEST(WriteOrder, NoChainOfOwnersOverflowsTheStack) {
  std::vector<KeyToWrite> keys;
  for (int i = 0; i < 200'000; ++i) {
    keys.push_back({"key", i, kubernetes::Ownership{std::to_string(i), {std::to_string(i + 1)}}});
  }
  std::size_t placed = 0;
  for (const auto& group : write_order(keys, {})) {
    placed += group.size();
  }
  EXPECT_EQ(placed, keys.size());
}

TEST_F(KubernetesBursts, WithoutTimesManyOtherRevisionsSeparateTwoBursts) {
  now_ = kUnknownTime;
  remove("/registry/rolebindings/team/revoked");
  for (int i = 0; i < 300; ++i) {
    put("/registry/leases/kube-system/scheduler", 2);
  }
  const std::int64_t first = revision_ + 1;
  for_secrets(true);
  now_ = time_of(1'800'000'000'000);  // the recorder has started during the deletion
  remove("/registry/secrets/shop/last");
  const std::vector<Burst> found = bursts();
  ASSERT_EQ(found.size(), 1U);
  EXPECT_EQ(found[0].first_revision, first);
  EXPECT_EQ(found[0].keys.size(), 31U);
}

TEST(Kubernetes, AKeyNamesItsNamespace) {
  for (const char* key : {"/r/namespaces/shop", "/r/pods/shop/a", "/r/services/specs/shop/a",
                          "/r/example.com/widgets/shop/a"}) {
    EXPECT_EQ(kubernetes::namespace_of("/r/", key), "shop") << key;
  }
  for (const char* key : {"/r/nodes/shop", "/r/example.com/shop/a", "/other/pods/shop/a"}) {
    EXPECT_EQ(kubernetes::namespace_of("/r/", key), "") << key;
  }
}

TEST(Kubernetes, AnOwnerInProtobufMayBeAController) {
  using namespace std::string_literals;
  const std::string pod = "k8s\0\x12\x09\n\x07\x6a\x05\x22\x01o\x30"s;
  EXPECT_TRUE(kubernetes::ownership_of(pod + '\1')->has_controller);
  EXPECT_FALSE(kubernetes::ownership_of(pod + '\0')->has_controller);
}

TEST(WriteOrder, ClaimsPrecedeTheirWorkloadsOrShareAStepWithTheirOwners) {
  using Owned = kubernetes::Ownership;
  using Group = std::vector<std::string_view>;
  const auto groups = write_order({{"/r/namespaces/a", 1, Owned{"namespace", {}}},
                                   {"/r/configmaps/a/adopted", 2, Owned{"map", {"web"}}},
                                   {"/r/serviceaccounts/a/default", 3},
                                   {"/r/persistentvolumeclaims/a/owned", 4, Owned{"owned", {"db"}}},
                                   {"/r/secrets/a/encrypted", 5},
                                   {"/r/deployments/a/web", 6, Owned{"web", {"map"}}},
                                   {"/r/statefulsets/a/db", 7, Owned{"db", {}}},
                                   {"/r/persistentvolumeclaims/a/late", 8, Owned{"late", {}}}},
                                  {"/r/"});
  EXPECT_THAT(groups, testing::ElementsAre(
                          Group{"/r/namespaces/a", "/r/serviceaccounts/a/default"},
                          Group{"/r/persistentvolumeclaims/a/late"},
                          Group{"/r/statefulsets/a/db", "/r/persistentvolumeclaims/a/owned"},
                          Group{"/r/deployments/a/web", "/r/configmaps/a/adopted"},
                          Group{"/r/secrets/a/encrypted"}));
}

}  // namespace
}  // namespace quorate::backup
