#include "lab/sim/server/lock_clients.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "lab/sim/server/etcd_messages.h"
#include "server/api/client_errors.h"
#include "server/proto/election.pb.h"
#include "server/proto/lock.pb.h"

namespace quorate::storesim {
namespace {

constexpr Duration kBetweenSteps = std::chrono::milliseconds{200};
// In the history of keys, the clients of locks have the numbers from 200 on.
constexpr std::size_t kFirstLocker = 200;
constexpr const char* kLock = "lock";
constexpr const char* kElection = "election";

// Returns a transaction that puts a key if its create revision meets the condition. A missing key
// has the create revision 0.
OperationRequest put_of(const Pair& pair, Condition::Is is, std::int64_t created) {
  OperationRequest asked;
  asked.alone = false;
  Condition condition;
  condition.key = pair.key;
  condition.of = Condition::Of::kCreated;
  condition.is = is;
  condition.number = created;
  asked.conditions.push_back(condition);
  Step put;
  put.kind = Step::Kind::kPut;
  put.key = pair.key;
  put.value = pair.value;
  put.lease = pair.lease;
  asked.then.push_back(put);
  return asked;
}

OperationRequest removal_of(const Pair& pair) {
  OperationRequest asked;
  asked.then.resize(1);
  asked.then[0].kind = Step::Kind::kDelete;
  asked.then[0].key = pair.key;
  return asked;
}

v3lockpb::LockRequest lock_with(const Pair& own) {
  v3lockpb::LockRequest request;
  request.set_name(kLock);
  request.set_lease(own.lease);
  return request;
}

v3electionpb::CampaignRequest campaign_with(const Pair& own) {
  v3electionpb::CampaignRequest request;
  request.set_name(kElection);
  request.set_lease(own.lease);
  request.set_value(own.value);
  return request;
}

v3electionpb::LeaderKey leader_key(const Pair& own) {
  v3electionpb::LeaderKey leader;
  leader.set_name(kElection);
  leader.set_key(own.key);
  leader.set_rev(own.created);
  leader.set_lease(own.lease);
  return leader;
}

}  // namespace

void LockClients::begin() {
  for (std::size_t client = 0; client < clients_.size(); ++client) {
    tick(client);
  }
  observe();
}

bool LockClients::wait() const {
  return std::ranges::any_of(clients_, [](const Client& client) {
    return client.state == State::kWaits && !client.exchange->has_ended();
  });
}

void LockClients::finish() {
  observer_.reset();
  for (std::size_t client = 0; client < clients_.size(); ++client) {
    if (clients_[client].state == State::kWaits) {
      leave(client);
    }
  }
}

void LockClients::tick(std::size_t number) {
  switch (clients_[number].state) {
    case State::kIdle:
      request_lock(number);
      break;
    case State::kWaits:
      check_waiting(number);
      break;
    case State::kHolds:
      use(number);
      break;
    case State::kAsks:
      break;
  }
  environment_.after(environment_.up_to(2 * kBetweenSteps), [this, number] { tick(number); });
}

// ---- Clients that wait

void LockClients::request_lock(std::size_t number) {
  MemberConnection* connection = environment_.any_connection();
  const std::int64_t lease = leases_.lease_of(number);
  if (winding_down_ || connection == nullptr || lease == 0) {
    return;
  }
  const bool leads = is_candidate(number);
  Client& client = clients_[number];
  client = {};
  client.state = State::kWaits;
  client.call = environment_.now();
  client.own.key = std::string{leads ? kElection : kLock} + "/" +
                   hex_of_number(static_cast<std::uint64_t>(lease));
  client.own.value = leads ? "e" + std::to_string(++values_) + keys_.draw_padding() : "";
  client.own.lease = lease;
  client.exchange = environment_.open(
      *connection, leads ? "/v3electionpb.Election/Campaign" : "/v3lockpb.Lock/Lock",
      {[&client](std::string_view message) { client.answer = message; },
       [this, number](const rpc::Status& status) { answered(number, status); }});
  if (leads) {
    client.exchange->send_message(campaign_with(client.own));
  } else {
    client.exchange->send_message(lock_with(client.own));
  }
  client.exchange->half_close();
}

void LockClients::check_waiting(std::size_t number) {
  Client& client = clients_[number];
  client.waited = true;
  if (client.exchange->has_ended()) {
    leave(number);
  } else if (!winding_down_ && environment_.random().one_in(30)) {
    ++counts_.left;
    leave(number);
  }
}

void LockClients::leave(std::size_t number) {
  note_entry(number, 0);
  clients_[number].exchange.reset();
  clients_[number].state = State::kIdle;
}

void LockClients::answered(std::size_t number, const rpc::Status& status) {
  Client& client = clients_[number];
  if (!status.ok()) {
    const bool expired = status == server::status_of(server::fault::kLockExpired) ||
                         status == server::status_of(server::fault::kSessionExpired);
    counts_.expired += expired ? 1 : 0;
    return leave(number);
  }
  std::int64_t revision = 0;
  if (is_candidate(number)) {
    const auto elected = parse_answer<v3electionpb::CampaignResponse>(client.answer);
    revision = elected.header().revision();
    client.own.created = elected.leader().rev();
    ++counts_.elected;
  } else {
    revision = parse_answer<v3lockpb::LockResponse>(client.answer).header().revision();
    ++counts_.locked;
  }
  counts_.waited += client.waited ? 1 : 0;
  note_entry(number, revision);
  events_.push_back({LockEvent::Kind::kFirst, client.own, revision});
  client.exchange.reset();
  client.state = State::kHolds;
}

// ---- Clients that have the lock or are elected

void LockClients::use(std::size_t number) {
  MemberConnection* connection = environment_.any_connection();
  if (winding_down_ || connection == nullptr) {
    return;
  }
  Random& random = environment_.random();
  if (random.one_in(8)) {
    clients_[number].state = State::kIdle;  // the client abandons the lock without releasing it
  } else if (is_candidate(number) && random.one_in(2)) {
    proclaim(number, *connection);
  } else if (random.one_in(2)) {
    release(number, *connection);
  }
}

void LockClients::proclaim(std::size_t number, MemberConnection& connection) {
  Pair reported = clients_[number].own;
  reported.value = "e" + std::to_string(++values_) + keys_.draw_padding();
  v3electionpb::ProclaimRequest request;
  *request.mutable_leader() = leader_key(reported);
  request.set_value(reported.value);
  ask(number, connection, "/v3electionpb.Election/Proclaim", request,
      put_of(reported, Condition::Is::kEqual, reported.created),
      {LockEvent::Kind::kProclaimed, reported, 0});
}

void LockClients::release(std::size_t number, MemberConnection& connection) {
  const Pair& own = clients_[number].own;
  const LockEvent event{LockEvent::Kind::kGivenBack, own, 0};
  if (is_candidate(number)) {
    v3electionpb::ResignRequest request;
    *request.mutable_leader() = leader_key(own);
    ask(number, connection, "/v3electionpb.Election/Resign", request, removal_of(own), event);
  } else {
    v3lockpb::UnlockRequest request;
    request.set_key(own.key);
    ask(number, connection, "/v3lockpb.Lock/Unlock", request, removal_of(own), event);
  }
}

void LockClients::ask(std::size_t number, MemberConnection& connection, const std::string& path,
                      const google::protobuf::MessageLite& request, const OperationRequest& asked,
                      LockEvent event) {
  clients_[number].state = State::kAsks;
  const Instant call = environment_.now();
  environment_.ask(connection, path, request,
                   [this, number, asked, event = std::move(event), call](
                       Fate fate, const rpc::Status&, const std::string& answer) mutable {
                     const bool proclaims = event.kind == LockEvent::Kind::kProclaimed;
                     const bool holds = proclaims && fate != Fate::kRefused;
                     clients_[number].state = holds ? State::kHolds : State::kIdle;
                     if (fate == Fate::kDone) {
                       // All these responses contain only a header, so one type can parse them.
                       event.revision =
                           parse_answer<v3lockpb::UnlockResponse>(answer).header().revision();
                       events_.push_back(event);
                       counts_.proclaimed += proclaims ? 1 : 0;
                       counts_.given_back += proclaims ? 0 : 1;
                     }
                     if (fate != Fate::kRefused) {
                       note(number, asked, call, event.revision);
                     }
                   });
}

// ---- Operations for the history of KeyClients

void LockClients::note(std::size_t number, const OperationRequest& asked, Instant call,
                       std::int64_t revision) {
  Operation operation{kFirstLocker + number, asked, {}, call, kNever, true};
  if (revision != 0) {
    operation.result.revision = revision;
    operation.back = environment_.now();
  }
  keys_.note(std::move(operation));
}

// Records that the member has put the client's key, which may have existed before. If the client
// did not get the lock, the member has deleted the key again.
void LockClients::note_entry(std::size_t number, std::int64_t revision) {
  const Client& client = clients_[number];
  note(number, put_of(client.own, Condition::Is::kEqual, 0), client.call, revision);
  note(number, put_of(client.own, Condition::Is::kNotEqual, 0), client.call, revision);
  if (revision == 0) {
    note(number, removal_of(client.own), client.call, 0);
  }
}

// ---- The client that observes the election

void LockClients::observe() {
  if (observer_ == nullptr || observer_->has_ended() || environment_.random().one_in(20)) {
    MemberConnection* connection = environment_.any_connection();
    observer_.reset();
    if (connection != nullptr) {
      observer_ = environment_.open(
          *connection, "/v3electionpb.Election/Observe",
          {[this](std::string_view message) { on_message(message); }, [](const rpc::Status&) {}});
      v3electionpb::LeaderRequest request;
      request.set_name(kElection);
      observer_->send_message(request);
      observer_->half_close();
      if (environment_.random().one_in(2)) {
        environment_.read_slowly(observer_);
      }
      environment_.ask(*connection, "/v3electionpb.Election/Leader", request,
                       [this](Fate fate, const rpc::Status&, const std::string& answer) {
                         if (fate == Fate::kDone) {
                           on_message(answer);
                         }
                       });
    }
  }
  if (!winding_down_) {
    environment_.after(environment_.up_to(2 * kBetweenSteps), [this] { observe(); });
  }
}

void LockClients::on_message(std::string_view message) {
  const auto heard = parse_answer<v3electionpb::LeaderResponse>(message);
  events_.push_back({LockEvent::Kind::kObserved, pair_of(heard.kv()), heard.header().revision()});
  ++counts_.observed;
}

}  // namespace quorate::storesim
