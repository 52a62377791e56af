#include "lab/sim/server/member_replacements.h"

#include <algorithm>
#include <utility>

#include "lab/sim/server/etcd_messages.h"
#include "lab/sim/server/simulated_server.h"
#include "server/api/client_errors.h"
#include "server/proto/cluster.pb.h"

namespace quorate::storesim {
namespace {

namespace pb = etcdserverpb;

constexpr Duration kBetweenMoves = std::chrono::milliseconds{500};
// After this time, a request with an unknown outcome can no longer take effect.
constexpr Duration kForgotten = std::chrono::seconds{10};

bool says(const rpc::Status& status, server::Fault fault) {
  return status == server::status_of(fault);
}

}  // namespace

void MemberReplacements::soon(std::function<void()> what) {
  environment_.after(environment_.up_to(2 * kBetweenMoves), std::move(what));
}

void MemberReplacements::ask(const std::string& path, const google::protobuf::MessageLite& request,
                             Answered answered) {
  if (MemberConnection* connection = environment_.any_connection()) {
    environment_.ask(*connection, "/etcdserverpb.Cluster/" + path, request, std::move(answered));
    return;
  }
  environment_.after(kBetweenMoves,
                     [answered = std::move(answered)] { answered(Fate::kRefused, {}, {}); });
}

void MemberReplacements::begin() {
  machines_ = places_.size();
  add();
}

// ---- Adding a member

void MemberReplacements::add() {
  if (winding_down_) {
    return;
  }
  busy_ = true;
  const std::string machine = "n" + std::to_string(machines_ + 1);
  // Without the promotion of a learner, the old member can leave before the new one has caught up.
  learns_ = environment_.random().one_in(2);
  pb::MemberAddRequest request;
  request.add_peerurls(peer_url(machine, machine_control_.uses_tls));
  request.set_islearner(learns_);
  ask("MemberAdd", request,
      [this, machine](Fate fate, const rpc::Status&, const std::string& answer) {
        if (fate == Fate::kUnknown) {
          environment_.after(kForgotten, [this, machine] { look_for(machine); });
          return;
        }
        if (fate == Fate::kDone) {
          const auto response = parse_answer<pb::MemberAddResponse>(answer);
          added(NodeId{response.member().id()}, machine);
          return;
        }
        ++counts_.refused;
        busy_ = false;
        soon([this] { add(); });
      });
}

void MemberReplacements::look_for(const std::string& machine) {
  pb::MemberListRequest request;
  request.set_linearizable(true);
  ask("MemberList", request,
      [this, machine](Fate fate, const rpc::Status&, const std::string& answer) {
        if (fate != Fate::kDone) {
          soon([this, machine] { look_for(machine); });
          return;
        }
        const auto list = parse_answer<pb::MemberListResponse>(answer);
        for (const auto& member : list.members()) {
          if (member.peerurls(0) == peer_url(machine, machine_control_.uses_tls)) {
            added(NodeId{member.id()}, machine);
            return;
          }
        }
        busy_ = false;
        soon([this] { add(); });
      });
}

void MemberReplacements::added(NodeId member, const std::string& machine) {
  ++counts_.added;
  ++machines_;
  new_ = {member, machine};
  old_ = places_[environment_.random().below(places_.size())];
  places_.push_back(new_);
  machine_control_.start(new_);
  soon([this] {
    if (learns_) {
      promote();
    } else {
      remove();
    }
  });
}

void MemberReplacements::promote() {
  pb::MemberPromoteRequest request;
  request.set_id(new_.member.value());
  ask("MemberPromote", request, [this](Fate fate, const rpc::Status& status, const std::string&) {
    if (fate == Fate::kDone || says(status, server::fault::kNotALearner)) {
      ++counts_.promoted;
      soon([this] { remove(); });
      return;
    }
    counts_.refused += fate == Fate::kRefused ? 1 : 0;
    soon([this] { promote(); });
  });
}

// ---- Removing a member

void MemberReplacements::remove() {
  machine_control_.will_remove(old_);
  pb::MemberRemoveRequest request;
  request.set_id(old_.member.value());
  ask("MemberRemove", request, [this](Fate fate, const rpc::Status& status, const std::string&) {
    if (fate != Fate::kDone && !says(status, server::fault::kMemberNotFound)) {
      counts_.refused += fate == Fate::kRefused ? 1 : 0;
      soon([this] { remove(); });
      return;
    }
    ++counts_.removed;
    std::erase_if(places_,
                  [this](const MemberMachine& each) { return each.member == old_.member; });
    leaving_ = old_.machine;
    wait_for_end();
  });
}

void MemberReplacements::wait_for_end() {
  if (!machine_control_.end(old_)) {
    soon([this] { wait_for_end(); });
    return;
  }
  leaving_.clear();
  busy_ = false;
  soon([this] { add(); });
}

}  // namespace quorate::storesim
