#include "lab/sim/server/lease_clients.h"

#include <utility>

#include "lab/sim/server/etcd_messages.h"
#include "server/api/client_errors.h"
#include "server/proto/lease.pb.h"
#include "server/store/refusal.h"

namespace quorate::storesim {
namespace {

namespace pb = etcdserverpb;

// In the history of keys, the clients of leases have the numbers from 100 on.
constexpr std::size_t kFirstNumber = 100;

bool says_not_found(const rpc::Status& status) {
  return status == server::status_of(kv::StoreRefusal::kLeaseNotFound);
}

}  // namespace

void LeaseClients::begin() {
  for (std::size_t client = 0; client < clients_.size(); ++client) {
    soon(client, std::chrono::seconds{1}, &LeaseClients::grant);
  }
}

void LeaseClients::soon(std::size_t client, Duration most,
                        void (LeaseClients::*next)(std::size_t)) {
  environment_.after(environment_.up_to(most), [this, client, next] {
    if (!winding_down_) {
      (this->*next)(client);
    }
  });
}

void LeaseClients::note(LeaseEvent::Kind kind, std::int64_t id, std::int64_t ttl, Instant call,
                        bool known) {
  events_.push_back({kind, id, ttl, call, known ? environment_.now() : kNever});
  counts_.granted += kind == LeaseEvent::Kind::kGrant ? 1 : 0;
  counts_.kept_alive += kind == LeaseEvent::Kind::kKeepAlive ? 1 : 0;
  counts_.revoked += kind == LeaseEvent::Kind::kRevoke && known ? 1 : 0;
  counts_.not_found += kind == LeaseEvent::Kind::kNotFound ? 1 : 0;
}

void LeaseClients::grant(std::size_t number) {
  MemberConnection* connection = environment_.any_connection();
  if (connection == nullptr) {
    return soon(number, std::chrono::milliseconds{100}, &LeaseClients::grant);
  }
  pb::LeaseGrantRequest request;
  request.set_ttl(static_cast<std::int64_t>(environment_.random().between(2, 4)));
  request.set_id(environment_.random().one_in(2) ? ++chosen_ : 0);
  const Instant call = environment_.now();
  environment_.ask(*connection, "/etcdserverpb.Lease/LeaseGrant", request,
                   [this, number, call](Fate fate, const rpc::Status&, const std::string& answer) {
                     if (fate != Fate::kDone) {
                       return soon(number, std::chrono::seconds{1}, &LeaseClients::grant);
                     }
                     const auto granted = parse_answer<pb::LeaseGrantResponse>(answer);
                     note(LeaseEvent::Kind::kGrant, granted.id(), granted.ttl(), call, true);
                     clients_[number] = {granted.id(), granted.ttl(),
                                         environment_.random().below(8)};
                     soon(number, std::chrono::milliseconds{50}, &LeaseClients::attach);
                   });
}

void LeaseClients::attach(std::size_t number) {
  MemberConnection* connection = environment_.any_connection();
  if (connection == nullptr) {
    return soon(number, std::chrono::milliseconds{100}, &LeaseClients::attach);
  }
  const std::int64_t id = clients_[number].id;
  OperationRequest asked;
  asked.alone = false;
  for (std::uint64_t i = environment_.random().below(3) + 1; i > 0; --i) {
    Step put;
    put.kind = Step::Kind::kPut;
    put.key = "lease/" + std::to_string(number) + "/" + std::to_string(i);
    put.value = "l" + std::to_string(++values_);
    // The last key is sometimes not attached to the lease.
    put.lease = i == 3 && environment_.random().one_in(2) ? 0 : id;
    asked.then.push_back(std::move(put));
  }
  const Instant call = environment_.now();
  keys_.ask(kFirstNumber + number, *connection, asked,
            [this, number, id, call](Fate, const rpc::Status& status, const std::string&) {
              if (says_not_found(status)) {
                note(LeaseEvent::Kind::kNotFound, id, 0, call, true);
              }
              schedule_next_step(number);
            });
}

void LeaseClients::schedule_next_step(std::size_t number) {
  Client& client = clients_[number];
  if (client.left == 0) {
    return soon(number, std::chrono::seconds{1}, &LeaseClients::abandon);
  }
  --client.left;
  const auto step =
      environment_.random().one_in(4) ? &LeaseClients::attach : &LeaseClients::keep_alive;
  soon(number, std::chrono::seconds{client.ttl}, step);
}

void LeaseClients::keep_alive(std::size_t number) {
  MemberConnection* connection = environment_.any_connection();
  if (connection == nullptr) {
    return soon(number, std::chrono::milliseconds{100}, &LeaseClients::keep_alive);
  }
  const std::int64_t id = clients_[number].id;
  pb::LeaseKeepAliveRequest request;
  request.set_id(id);
  const Instant call = environment_.now();
  environment_.ask(
      *connection, "/etcdserverpb.Lease/LeaseKeepAlive", request,
      [this, number, id, call](Fate fate, const rpc::Status&, const std::string& answer) {
        if (fate == Fate::kDone) {
          const auto kept = parse_answer<pb::LeaseKeepAliveResponse>(answer);
          note(kept.ttl() > 0 ? LeaseEvent::Kind::kKeepAlive : LeaseEvent::Kind::kNotFound, id,
               kept.ttl(), call, true);
        }
        schedule_next_step(number);
      });
}

void LeaseClients::abandon(std::size_t number) {
  MemberConnection* connection = environment_.any_connection();
  if (connection == nullptr || !environment_.random().one_in(4)) {
    return soon(number, std::chrono::seconds{8}, &LeaseClients::request_time_to_live);
  }
  const std::int64_t id = clients_[number].id;
  pb::LeaseRevokeRequest request;
  request.set_id(id);
  const Instant call = environment_.now();
  environment_.ask(
      *connection, "/etcdserverpb.Lease/LeaseRevoke", request,
      [this, number, id, call](Fate fate, const rpc::Status& status, const std::string&) {
        if (fate != Fate::kRefused) {
          note(LeaseEvent::Kind::kRevoke, id, 0, call, fate == Fate::kDone);
        } else if (says_not_found(status)) {
          note(LeaseEvent::Kind::kNotFound, id, 0, call, true);
        }
        soon(number, std::chrono::seconds{8}, &LeaseClients::request_time_to_live);
      });
}

// Requests the remaining TTL of a lease. The lease must exist at least for this time.
void LeaseClients::request_time_to_live(std::size_t number) {
  MemberConnection* connection = environment_.any_connection();
  if (connection == nullptr) {
    return soon(number, std::chrono::milliseconds{100}, &LeaseClients::request_time_to_live);
  }
  const std::int64_t id = clients_[number].id;
  pb::LeaseTimeToLiveRequest request;
  request.set_id(id);
  const Instant call = environment_.now();
  environment_.ask(
      *connection, "/etcdserverpb.Lease/LeaseTimeToLive", request,
      [this, number, id, call](Fate fate, const rpc::Status&, const std::string& answer) {
        if (fate == Fate::kDone) {
          const auto reported = parse_answer<pb::LeaseTimeToLiveResponse>(answer);
          note(reported.ttl() < 0 ? LeaseEvent::Kind::kNotFound : LeaseEvent::Kind::kKeepAlive, id,
               std::max<std::int64_t>(reported.ttl(), 0), call, true);
        }
        soon(number, std::chrono::milliseconds{500}, &LeaseClients::grant);
      });
}

}  // namespace quorate::storesim
