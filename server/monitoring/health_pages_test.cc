#include "server/monitoring/health_pages.h"

#include <string>

#include "server/calls/service_fixture_test.h"

namespace quorate::server {
namespace {

class PagesTest : public ServiceTest {
 protected:
  PagesTest() { add_health_pages(router, context); }
  rpc::Page show(const std::string& path, const std::string& query = {}) {
    TestCall call{""};
    const rpc::PageRequest request{path, query};
    (*router.find_page(path))(request, call.reply());
    return call.page();
  }
};

TEST_F(PagesTest, AWorkingMemberIsHealthy) {
  EXPECT_EQ(show("/health").body, R"({"health":"true","reason":""})");
  EXPECT_EQ(show("/livez").body, "ok");
  EXPECT_EQ(show("/readyz").status, 200);
}

TEST_F(PagesTest, PagesHaveTheContentTypesOfEtcd) {
  EXPECT_EQ(show("/health").content_type, "text/plain; charset=utf-8");
  EXPECT_EQ(show("/version").content_type, "application/json");
}

TEST_F(PagesTest, EachCheckHasItsOwnPage) {
  EXPECT_EQ(show("/livez/serializable_read").body, "ok");
  EXPECT_EQ(show("/readyz/data_corruption", "verbose").body, "[+]data_corruption ok\nok");
  EXPECT_EQ(router.find_page("/livez/data_corruption"), nullptr);
}

TEST_F(PagesTest, AMemberWithoutALeaderIsAliveButNotReady) {
  backend.fail_with(fault::kNoLeader);
  EXPECT_EQ(show("/health").status, 503);
  EXPECT_EQ(show("/health", "serializable=true").status, 200);
  EXPECT_EQ(show("/readyz").body,
            "[+]data_corruption ok\n"
            "[+]serializable_read ok\n"
            "[-]linearizable_read failed: RAFT NO LEADER\n"
            "[+]non_learner ok\n"
            "/readyz check failed\n");
  EXPECT_EQ(show("/readyz", "exclude=linearizable_read").body, "ok");
  EXPECT_EQ(show("/livez").status, 200);
}

// While its disk is full, the store does not answer. So the pages must not read it.
TEST_F(PagesTest, AMemberWithAFullDiskIsAliveButNotHealthy) {
  backend.condition().store_is_full = true;
  backend.before_looking([] { FAIL() << "it would wait for ever"; });
  EXPECT_EQ(show("/health").body, R"({"health":"false","reason":"THE DISK IS FULL"})");
  EXPECT_EQ(show("/readyz").status, 503);
  EXPECT_EQ(show("/livez").status, 200);
  EXPECT_EQ(show("/version").body,
            R"({"etcdserver":"3.5.21","etcdcluster":"not_decided","storage":"unknown"})");
  backend.before_looking(nullptr);
  backend.condition().store_is_full = false;
  EXPECT_EQ(show("/readyz").status, 200);
}

// The store can still be read, but does not receive new commands.
TEST_F(PagesTest, AMemberWhoseLogHasNoSpaceIsNotHealthy) {
  backend.condition().log_is_full = true;
  EXPECT_EQ(show("/health").body, R"({"health":"false","reason":"THE DISK IS FULL"})");
  EXPECT_EQ(show("/health", "serializable=true").status, 200);
  backend.condition().log_is_full = false;
  EXPECT_EQ(show("/health").status, 200);
}

TEST_F(PagesTest, AMemberWhoseWritesDoNotReachTheLeaderIsNotHealthyButReady) {
  backend.condition().set_log_connection_failing(NodeId{8}, true);
  EXPECT_EQ(show("/health").status, 200) << "that peer is not the leader";
  backend.condition().set_log_connection_failing(backend.leader(), true);
  EXPECT_EQ(show("/health").body,
            R"({"health":"false","reason":"WRITES DO NOT REACH THE LEADER"})");
  EXPECT_EQ(show("/health", "serializable=true").status, 200);
  EXPECT_EQ(show("/readyz").status, 200);
  EXPECT_EQ(show("/livez").status, 200);
}

TEST_F(PagesTest, AMemberWhoseStoreDoesNotAnswerIsAlive) {
  backend.lose_store();
  EXPECT_EQ(show("/readyz").status, 503);
  EXPECT_EQ(show("/livez").status, 200);
}

TEST_F(PagesTest, AMemberWithADamagedStoreIsNotHealthyAndIsOnlyReadyIfItIsAlone) {
  backend.set_condition({.files = StoreCondition::Files::kCorrupt});
  backend.condition().member_count = 1;
  EXPECT_EQ(show("/health").status, 503);
  EXPECT_EQ(show("/readyz").status, 200);
  backend.condition().member_count = 2;
  EXPECT_EQ(show("/readyz").status, 503);
}

TEST_F(PagesTest, ALearnerIsAliveButNotReady) {
  backend.be_learner();
  EXPECT_EQ(show("/livez").status, 200);
  EXPECT_EQ(show("/readyz").status, 503);
  EXPECT_EQ(show("/readyz", "exclude=non_learner").status, 200);
}

TEST_F(PagesTest, TheParameterVerboseMayHaveAValue) {
  EXPECT_EQ(show("/livez", "verbose=true").body, "[+]serializable_read ok\nok");
}

}  // namespace
}  // namespace quorate::server
