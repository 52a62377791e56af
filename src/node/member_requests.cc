#include "node/member_requests.h"

#include <algorithm>
#include <utility>

#include "node/client_protocol.h"
#include "quorate/client.h"

namespace quorate {

constexpr std::uint8_t last_of(MembersAction) {
  return static_cast<std::uint8_t>(MembersAction::kAwaitVoter);
}
void layout(auto& io, Is<MembersRequest> auto& v) {
  io("action", v.action);
  io("id", v.member.id);
  io("address", v.member.address);
  io("data", v.member.data);
  io("priority", v.member.priority);
  io("witness", v.member.witness);
}

namespace {

// Returns a line with the status of the group on this node, and a line for each member.
std::string list_members(const GroupStatus& status) {
  std::string text = describe(status) + "\n";
  for (const Member& member : status.members) {
    const bool is_learner = std::ranges::contains(status.learners, member.id);
    const char* const role = member.witness ? " witness" : " voter";
    text += "n" + std::to_string(member.id.value()) + " " + member.address +
            (is_learner ? " learner" : role);
    text += member.priority != 0 ? " priority=" + std::to_string(member.priority) : "";
    text += member.data.empty() ? "\n" : " data=" + member.data + "\n";
  }
  return text;
}

// Returns `done` if the member is a voter, and the group is ready for the next change.
Outcome check_voter(const GroupStatus& status, NodeId member) {
  const bool is_voter = std::ranges::contains(status.voters, member) && status.old_voters.empty() &&
                        status.configuration_index <= status.committed;
  return is_voter ? done_at({}) : refused(Refusal::kNotReady, "the member is not a voter yet");
}

void carry_out_members_request(const Group& group, const GroupStatus& status,
                               const MembersRequest& request, const Done& done) {
  // A follower must not check a change, because its configuration may be out of date.
  const bool is_change =
      request.action != MembersAction::kList && request.action != MembersAction::kAwaitVoter;
  if (is_change && status.role != Role::kLeader) {
    done(refused(Refusal::kNotLeader, {}, status.leader));
    return;
  }
  switch (request.action) {
    case MembersAction::kList:
      done(done_at({}, list_members(status)));
      return;
    case MembersAction::kAdd:
      group.add(request.member).then(done);
      return;
    case MembersAction::kAddLearner:
      group.add_learner(request.member).then(done);
      return;
    case MembersAction::kPromote:
      group.promote(request.member.id).then(done);
      return;
    case MembersAction::kRemove:
      group.remove(request.member.id).then(done);
      return;
    case MembersAction::kTransfer:
      group.transfer(request.member.id).then(done);
      return;
    case MembersAction::kAwaitVoter:
      done(check_voter(status, request.member.id));
      return;
  }
}

}  // namespace

Outcome send_members_request(const RemoteGroup& to, const MembersRequest& request) {
  detail::ClientBase client{to.addresses, {to.group, to.timeout, to.tls}};
  const auto send = [&](auto done) {
    client.send(encode_client_message(request), ClientRequestKind::kMembers, {}, std::move(done));
  };
  return Future<Outcome>::of(send).get();
}

void serve_members_request(const Group& group, std::string_view encoded, const Done& done) {
  MembersRequest request;
  wire::Decoder decoder{encoded, "request"};
  decoder("members", request);
  decoder.expect_end();
  if (decoder.failed()) {
    done(refused(Refusal::kInvalid, decoder.error().message));
    return;
  }
  group.status().then([group, request, done](const Result<GroupStatus>& status) {
    if (!status || status->members.empty()) {
      done(refused(Refusal::kNotReady,
                   status ? "this node has not been added yet" : status.error().message));
      return;
    }
    carry_out_members_request(group, status.value(), request, done);
  });
}

}  // namespace quorate
