// Tests locks and elections. Both are queues of keys: the oldest key holds the lock, or leads.
#include <gmock/gmock.h>

#include "base/text.h"
#include "server/calls/service_fixture_test.h"
#include "server/proto/election.pb.h"
#include "server/proto/lock.pb.h"
#include "server/services/services.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

// An open call, until the test destroys or cancels it.
class Pending {
 public:
  Pending(const rpc::Router& router, const std::string& path,
          const google::protobuf::MessageLite& request, std::string token = {})
      : call_(std::move(token)), handler_(router.find(path)->begin(call_)) {
    handler_->on_message(rpc::encode(request).text());
  }
  template <class Response>
  [[nodiscard]] AnswerOf<Response> answered() const {
    return call_.answered<Response>();
  }
  [[nodiscard]] const std::vector<Bytes>& sent() const { return call_.sent(); }
  [[nodiscard]] bool waits() const { return !call_.is_finished(); }
  [[nodiscard]] rpc::Status status() const {
    return call_.answered<v3electionpb::LeaderResponse>().status;
  }
  [[nodiscard]] bool counts_as_pending() const { return call_.counts_as_pending(); }
  TestCall& call() { return call_; }
  void cancel() { handler_.reset(); }
  // Ends the call like a member that stops or has no leader. The handler is not notified.
  void end_here() {
    call_.finish(status_of(fault::kStopped));
    handler_.reset();
  }

 private:
  TestCall call_;
  std::unique_ptr<rpc::Handler> handler_;
};

class LockServicesTest : public ServiceTest {
 protected:
  LockServicesTest() : turns(loop, backend) {
    backend.tell([this](kv::AppliedBatch& applied) {
      if (by_snapshot) {
        applied.replaced = true;
        applied.events.clear();
      }
      turns.applied(applied);
    });
    add_lock_service(router, context, turns);
    add_election_service(router, context, turns);
    for (const std::int64_t lease : {1, 2, 3}) {
      backend.propose({server_caller(), kv::LeaseGrantRequest{lease, 60}},
                      [](const rpc::Status&, const kv::StoreOutcome&) {});
    }
  }
  void revoke(std::int64_t lease) {
    backend.propose({server_caller(), kv::LeaseRevokeRequest{lease}},
                    [](const rpc::Status&, const kv::StoreOutcome&) {});
  }
  Pending lock(std::int64_t lease, const std::string& token = {}) const {
    v3lockpb::LockRequest request;
    request.set_name("L");
    request.set_lease(lease);
    return Pending{router, "/v3lockpb.Lock/Lock", request, token};
  }
  // Creates `user`, whose token is its name. A role permits it to read and write the keys of the
  // queue `row`.
  void let_in_with_row(const std::string& user, const std::string& row) {
    const std::string end = end_of_prefix(row);
    propose(kv::UserAddRequest{user, "", true});
    propose(kv::RoleAddRequest{user});
    propose(kv::RoleGrantPermissionRequest{user, true, kv::PermissionKind::kReadWrite, row, end});
    propose(kv::UserGrantRoleRequest{user, user});
    let_in(user, user);
  }
  static std::string key_of(const Pending& lock) {
    const auto answered = lock.answered<v3lockpb::LockResponse>();
    EXPECT_TRUE(answered.status.ok()) << describe(answered.status);
    return answered.response.key();
  }
  void unlock(const std::string& key) {
    v3lockpb::UnlockRequest request;
    request.set_key(key);
    EXPECT_TRUE(call<v3lockpb::UnlockResponse>("/v3lockpb.Lock/Unlock", request).status.ok());
  }
  Pending campaign(std::int64_t lease, const std::string& value) const {
    v3electionpb::CampaignRequest request;
    request.set_name("E");
    request.set_lease(lease);
    request.set_value(value);
    return Pending{router, "/v3electionpb.Election/Campaign", request};
  }
  static v3electionpb::LeaderKey leader_of(const Pending& campaign) {
    const auto answered = campaign.answered<v3electionpb::CampaignResponse>();
    EXPECT_TRUE(answered.status.ok()) << describe(answered.status);
    return answered.response.leader();
  }
  rpc::Status proclaim(const v3electionpb::LeaderKey& leader, const std::string& value) {
    v3electionpb::ProclaimRequest request;
    *request.mutable_leader() = leader;
    request.set_value(value);
    return call<v3electionpb::ProclaimResponse>("/v3electionpb.Election/Proclaim", request).status;
  }
  rpc::Status resign(const v3electionpb::LeaderKey& leader) {
    v3electionpb::ResignRequest request;
    *request.mutable_leader() = leader;
    return call<v3electionpb::ResignResponse>("/v3electionpb.Election/Resign", request).status;
  }
  auto leader() {
    v3electionpb::LeaderRequest request;
    request.set_name("E");
    return call<v3electionpb::LeaderResponse>("/v3electionpb.Election/Leader", request);
  }
  Pending observe(const std::string& token = {}) const {
    v3electionpb::LeaderRequest request;
    request.set_name("E");
    return Pending{router, "/v3electionpb.Election/Observe", request, token};
  }
  static std::vector<std::string> values_of(const Pending& observed) {
    std::vector<std::string> values;
    for (const Bytes& each : observed.sent()) {
      v3electionpb::LeaderResponse response;
      EXPECT_TRUE(rpc::decode(each.text(), response));
      values.push_back(response.kv().value());
    }
    return values;
  }
  // Advances the time until a read that was refused as busy is repeated.
  void look_again() {
    env.turn();
    env.pass(std::chrono::milliseconds{20});
    env.turn();
  }
  [[nodiscard]] bool is_there(const std::string& key) {
    const kv::IndexedKey* found = backend.store().keys().index().find(key);
    return found != nullptr && found->is_live();
  }

  SteppedEnv env;
  env::Executor loop{env, "loop"};
  LockQueues turns;
  bool by_snapshot = false;  // changes reach this member as a snapshot
};

// ---- Locks

TEST_F(LockServicesTest, LocksAreGrantedInTheOrderOfTheRequests) {
  const Pending first = lock(3);
  const Pending second = lock(1);
  const Pending third = lock(2);
  EXPECT_TRUE(second.waits() && third.waits());
  unlock(key_of(first));
  EXPECT_EQ(key_of(second), "L/1");
  EXPECT_TRUE(third.waits());
  unlock("L/1");
  EXPECT_EQ(key_of(third), "L/2");
}

TEST_F(LockServicesTest, ALockIsReleasedWhenItsLeaseEnds) {
  const Pending first = lock(1);
  const Pending second = lock(2);
  revoke(1);
  EXPECT_EQ(key_of(second), "L/2");
}

TEST_F(LockServicesTest, ARepeatedRequestWithTheSameLeaseGetsTheLock) {
  const Pending first = lock(1);
  const Pending again = lock(1);
  EXPECT_EQ(key_of(again), key_of(first));
}

TEST_F(LockServicesTest, ALockWithoutALeaseGetsOneOfAMinute) {
  const Pending first = lock(0);
  const std::string key = key_of(first);
  const auto leases = backend.store().leases().all();
  ASSERT_EQ(leases.size(), 4U);
  EXPECT_EQ(backend.store().leases().find(leases.back())->granted_ttl, 60);
  EXPECT_TRUE(is_there(key));
}

TEST_F(LockServicesTest, ACancelledRequestDeletesItsKey) {
  const Pending first = lock(1);
  Pending second = lock(2);
  const Pending third = lock(3);
  second.cancel();
  EXPECT_FALSE(is_there("L/2"));
  EXPECT_TRUE(third.waits());
  unlock("L/1");
  EXPECT_EQ(key_of(third), "L/3");
}

TEST_F(LockServicesTest, ARequestThatTheMemberEndsDeletesItsKey) {
  const Pending first = lock(1);
  Pending second = lock(2);
  const Pending third = lock(3);
  second.end_here();
  EXPECT_FALSE(is_there("L/2"));
  unlock("L/1");
  EXPECT_EQ(key_of(third), "L/3");
  const Pending leads = campaign(1, "a");
  campaign(2, "b").end_here();
  EXPECT_FALSE(is_there("E/2"));
}

// The first call's member was cut off, so the client has repeated the call at another member. The
// deletion of the first call's key is executed late, when the second call has the lock.
TEST_F(LockServicesTest, ALateDeletionDoesNotReleaseTheLockOfALaterCall) {
  const Pending first = lock(1);
  Pending cut_off = lock(2);
  const Pending last = lock(3);
  backend.park_next();
  cut_off.end_here();
  const Pending again = lock(2);
  unlock("L/1");
  EXPECT_EQ(key_of(again), "L/2");
  backend.propose_parked();
  EXPECT_TRUE(is_there("L/2"));
  EXPECT_TRUE(last.waits());
}

// The store writes the key of the first call only after the second call has begun.
TEST_F(LockServicesTest, ALateWriteDoesNotReleaseTheLockOfALaterCall) {
  backend.park_next();
  Pending cut_off = lock(2);
  cut_off.end_here();
  const Pending again = lock(2);
  EXPECT_EQ(key_of(again), "L/2");
  backend.propose_parked();
  EXPECT_TRUE(is_there("L/2"));
}

// A late write of the first call must not keep the key of the second call in the queue, or restore
// an old value.
TEST_F(LockServicesTest, ALateWriteChangesNothingForALaterCall) {
  const Pending holder = lock(1);
  backend.park_next();
  Pending cut_off = lock(2);
  cut_off.end_here();
  Pending again = lock(2);
  backend.propose_parked();
  again.cancel();
  EXPECT_FALSE(is_there("L/2"));

  backend.park_next();
  Pending early = campaign(1, "a");
  early.end_here();
  const auto leads = leader_of(campaign(1, "a"));
  EXPECT_TRUE(proclaim(leads, "b").ok());
  backend.propose_parked();
  EXPECT_EQ(leader().response.kv().value(), "b");
}

// Two threads of a client request the lock with the same lease, and one thread gives up.
TEST_F(LockServicesTest, CancellingARepeatedRequestDoesNotReleaseTheLock) {
  const Pending holder = lock(1);
  EXPECT_EQ(key_of(holder), "L/1");
  backend.be_busy();
  Pending again = lock(1);
  backend.recover();
  again.cancel();
  EXPECT_TRUE(is_there("L/1"));

  const Pending waits = lock(2);
  Pending waits_again = lock(2);
  waits_again.cancel();
  EXPECT_FALSE(is_there("L/2"));
}

// The second call has found the key. While it takes the key over, the first call releases the lock.
TEST_F(LockServicesTest, CancellingARepeatedRequestDoesNotRestoreAReleasedLock) {
  const Pending holder = lock(1);
  backend.park_second();
  Pending again = lock(1);
  again.cancel();
  unlock("L/1");
  backend.propose_parked();
  EXPECT_FALSE(is_there("L/1"));
}

TEST_F(LockServicesTest, ALockIsHeldAfterItsCallHasEnded) {
  Pending first = lock(1);
  Pending again = lock(1);
  EXPECT_EQ(key_of(first), "L/1");
  first.cancel();
  again.end_here();
  EXPECT_TRUE(is_there("L/1"));
}

TEST_F(LockServicesTest, AKeyThatWasDeletedBeforeItsTurnGetsNoLock) {
  const Pending first = lock(1);
  const Pending second = lock(2);
  revoke(2);
  EXPECT_TRUE(second.waits());
  unlock("L/1");
  const auto answered = second.answered<v3lockpb::LockResponse>();
  EXPECT_EQ(answered.status, (rpc::Status{rpc::Code::kUnknown, "mutex: session is expired"}));
}

TEST_F(LockServicesTest, AWaitingRequestFailsIfTheStoreFails) {
  const Pending first = lock(1);
  const Pending second = lock(2);
  backend.break_disk();
  kv::AppliedBatch replaced;
  replaced.replaced = true;  // makes the waiting call read the previous key in the queue
  turns.applied(replaced);
  EXPECT_EQ(second.answered<v3lockpb::LockResponse>().status, status_of(fault::kStoreFailed));
}

TEST_F(LockServicesTest, AKeyThatWasCreatedAgainWaitsAtTheEnd) {
  const Pending first = lock(1);
  const Pending second = lock(2);
  const Pending third = lock(3);
  unlock("L/2");
  const Pending again = lock(2);
  unlock("L/1");
  EXPECT_EQ(key_of(third), "L/3");
  EXPECT_EQ(second.answered<v3lockpb::LockResponse>().status, status_of(fault::kLockExpired));
  EXPECT_TRUE(again.waits());
}

TEST_F(LockServicesTest, ALockThatWasReleasedInASnapshotIsGranted) {
  const Pending first = lock(1);
  const Pending second = lock(2);
  by_snapshot = true;
  unlock(key_of(first));
  EXPECT_EQ(key_of(second), "L/2");
}

TEST_F(LockServicesTest, WaitersAndObserversNoticeTheLastKeysOfAHugeDeletion) {
  const Pending holder = lock(1);
  const Pending waiter = lock(2);
  const Pending leader = campaign(1, "a");
  const Pending candidate = campaign(2, "b");
  const Pending observer = observe();
  for (const char letter : std::string{"ABCD"}) {  // these keys fill the first slice
    const std::string key(kv::StoreLimits{}.batch_bytes / 4, letter);
    propose(kv::PutRequest{.key = key, .value = "v", .lease = 1});
  }
  revoke(1);
  EXPECT_EQ(key_of(waiter), "L/2");
  EXPECT_THAT(values_of(observer), testing::ElementsAre("a", "b"));
}

TEST_F(LockServicesTest, NoLockIsGrantedFromOutdatedData) {
  const Pending first = lock(1);
  const Pending second = lock(2);
  backend.before_looking([this] { backend.fail_with(fault::kNoLeader); });
  unlock(key_of(first));
  EXPECT_EQ(second.answered<v3lockpb::LockResponse>().status, status_of(fault::kNoLeader));
}

TEST_F(LockServicesTest, AWaitingRequestSurvivesABusyStore) {
  const Pending first = lock(1);
  const Pending second = lock(2);
  backend.be_busy();
  unlock("L/1");
  look_again();
  EXPECT_TRUE(second.waits());
  backend.recover();
  backend.before_looking([this] { backend.before_looking([this] { backend.be_busy(); }); });
  look_again();  // a linearizable read must confirm that the second call is first now
  EXPECT_TRUE(second.waits());
  backend.recover();
  look_again();
  EXPECT_EQ(key_of(second), "L/2");
}

TEST_F(LockServicesTest, AUserWhoseRoleIsRevokedGetsNoLock) {
  const Pending first = lock(1);
  enable_auth();
  let_in_with_row("bea", "L/");
  const Pending second = lock(2, "bea");
  const Pending third = lock(3, "bea");
  change_rules();
  propose(kv::DeleteRangeRequest{"L/1", {}, false});
  EXPECT_EQ(key_of(second), "L/2");
  propose(kv::UserRevokeRoleRequest{"bea", "bea"});
  propose(kv::DeleteRangeRequest{"L/2", {}, false});
  EXPECT_EQ(third.answered<v3lockpb::LockResponse>().status,
            status_of(kv::StoreRefusal::kPermissionDenied));
  EXPECT_FALSE(is_there("L/3"));
}

TEST_F(LockServicesTest, WithoutALeaderNoLockIsGranted) {
  backend.fail_with(fault::kNoLeader);
  EXPECT_EQ(lock(1).answered<v3lockpb::LockResponse>().status, status_of(fault::kNoLeader));
}

// ---- Elections

TEST_F(LockServicesTest, TheFirstCandidateLeadsAndTheNextOneWaits) {
  const Pending first = campaign(2, "a");
  const auto key = leader_of(first);
  EXPECT_EQ(key.key(), "E/2");
  EXPECT_EQ(key.name(), "E");
  EXPECT_EQ(key.rev(), 2);
  EXPECT_EQ(key.lease(), 2);
  const Pending second = campaign(1, "b");
  EXPECT_TRUE(second.waits());
  EXPECT_EQ(leader().response.kv().value(), "a");
  EXPECT_TRUE(resign(key).ok());
  EXPECT_EQ(leader_of(second).key(), "E/1");
  EXPECT_EQ(leader().response.kv().value(), "b");
}

TEST_F(LockServicesTest, ARepeatedCampaignProclaimsItsNewValue) {
  const Pending first = campaign(1, "a");
  const Pending again = campaign(1, "b");
  EXPECT_EQ(leader_of(again).rev(), leader_of(first).rev());
  EXPECT_EQ(leader().response.kv().value(), "b");
}

TEST_F(LockServicesTest, ACandidateWhoseLeaseHasEndedIsNotElected) {
  const Pending first = campaign(1, "a");
  const Pending second = campaign(2, "b");
  revoke(2);
  EXPECT_TRUE(second.waits());
  EXPECT_TRUE(resign(leader_of(first)).ok());
  const auto answered = second.answered<v3electionpb::CampaignResponse>();
  EXPECT_EQ(answered.status, (rpc::Status{rpc::Code::kUnknown, "election: session expired"}));
}

TEST_F(LockServicesTest, TheLeaderIsReadWithTheCurrentAuthRules) {
  enable_auth();
  let_in(std::string{kv::kRoot}, "t");
  backend.before_looking([this] { change_rules(); });
  v3electionpb::LeaderRequest request;
  request.set_name("E");
  const auto reported =
      call<v3electionpb::LeaderResponse>("/v3electionpb.Election/Leader", request, "t");
  EXPECT_EQ(reported.status, (rpc::Status{rpc::Code::kUnknown, "election: no leader"}));
}

TEST_F(LockServicesTest, AnObserverReceivesEveryProclamationOfTheLeader) {
  const Pending observer = observe();
  EXPECT_THAT(values_of(observer), testing::IsEmpty());
  const auto first = leader_of(campaign(1, "a"));
  const Pending second = campaign(2, "b");
  EXPECT_TRUE(proclaim(first, "a2").ok());
  EXPECT_TRUE(proclaim(first, "a3").ok());
  EXPECT_TRUE(resign(first).ok());
  EXPECT_TRUE(proclaim(leader_of(second), "b2").ok());
  EXPECT_THAT(values_of(observer), testing::ElementsAre("a", "a2", "a3", "b", "b2"));
  EXPECT_TRUE(observer.waits());
  EXPECT_THAT(values_of(observe()), testing::ElementsAre("b2"));
}

TEST_F(LockServicesTest, AnObserverThatStopsReadingGetsOnlyTheNewestValue) {
  const auto first = leader_of(campaign(1, "a"));
  Pending slow = observe();
  const Pending fast = observe();
  slow.call().crowd();
  for (const char* value : {"b", "c", "d"}) {
    EXPECT_TRUE(proclaim(first, value).ok());
  }
  slow.call().leave_room();
  EXPECT_TRUE(proclaim(first, "e").ok());
  EXPECT_THAT(values_of(slow), testing::ElementsAre("a", "d", "e"));
  EXPECT_THAT(values_of(fast), testing::ElementsAre("a", "b", "c", "d", "e"));
}

TEST_F(LockServicesTest, ObserversShareOneCopyOfAValue) {
  const Pending one = observe();
  const Pending other = observe();
  const Pending first = campaign(1, "a");
  EXPECT_EQ(one.sent().at(0).text().data(), other.sent().at(0).text().data());
}

TEST_F(LockServicesTest, AnObserverReceivesALeaderThatASnapshotContains) {
  const Pending observer = observe();
  const auto first = leader_of(campaign(1, "a"));
  const Pending second = campaign(2, "b");
  by_snapshot = true;
  EXPECT_TRUE(resign(first).ok());
  EXPECT_THAT(values_of(observer), testing::ElementsAre("a", "b"));
}

TEST_F(LockServicesTest, AnObserverReceivesNoLeaderFromOutdatedData) {
  const Pending first = campaign(1, "a");
  backend.before_looking([this] {
    backend.fail_with(fault::kNoLeader);
    kv::AppliedBatch replaced;
    replaced.replaced = true;  // the state of another member's snapshot, which may be old
    turns.applied(replaced);
  });
  const Pending observer = observe();
  EXPECT_EQ(observer.status(), status_of(fault::kNoLeader));
  EXPECT_THAT(values_of(observer), testing::IsEmpty());
}

TEST_F(LockServicesTest, AnObserverMissesNothingWhileTheStoreIsBusy) {
  const Pending first = campaign(1, "a");
  backend.be_busy();
  const Pending observer = observe();
  backend.recover();
  look_again();
  EXPECT_THAT(values_of(observer), testing::ElementsAre("a"));
}

TEST_F(LockServicesTest, AnObserverWhoseRoleIsRevokedReceivesNothingMore) {
  const Pending first = campaign(1, "a");
  enable_auth();
  let_in_with_row("ann", "E/");
  let_in_with_row("bea", "E/");
  const Pending ann = observe("ann");
  const Pending bea = observe("bea");
  EXPECT_TRUE(ann.waits() && bea.waits());
  propose(kv::UserRevokeRoleRequest{"ann", "ann"});
  EXPECT_EQ(ann.status(), status_of(kv::StoreRefusal::kPermissionDenied));
  propose(kv::PutRequest{"E/1", "b"});
  propose(kv::UserDeleteRequest{"bea"});
  EXPECT_EQ(bea.status(), status_of(kv::StoreRefusal::kPermissionDenied));
  propose(kv::PutRequest{"E/1", "c"});
  EXPECT_THAT(values_of(ann), testing::ElementsAre("a"));
  EXPECT_THAT(values_of(bea), testing::ElementsAre("a", "b"));
}

TEST_F(LockServicesTest, AnObserverWithoutPermissionReceivesNothing) {
  const Pending first = campaign(1, "a");
  enable_auth();
  let_in_with_row("ann", "other/");
  const Pending ann = observe("ann");
  EXPECT_EQ(ann.status(), status_of(kv::StoreRefusal::kPermissionDenied));
  EXPECT_THAT(values_of(ann), testing::IsEmpty());
}

TEST_F(LockServicesTest, AWaiterCountsAsAPendingRequestOnlyUntilItsKeyIsWritten) {
  const Pending holder = lock(1);
  backend.park_next();
  const Pending waiter = lock(2);
  EXPECT_TRUE(waiter.counts_as_pending());
  backend.propose_parked();
  EXPECT_TRUE(waiter.waits());
  EXPECT_FALSE(waiter.counts_as_pending());
}

TEST_F(LockServicesTest, ACampaignWithAValueAboveTheReadBudgetCanBeRepeated) {
  const std::string large(kv::ReadBudget{}.bytes + 1, 'v');
  const std::int64_t created = leader_of(campaign(1, large)).rev();
  EXPECT_EQ(leader_of(campaign(1, large)).rev(), created);
}

}  // namespace
}  // namespace quorate::server
