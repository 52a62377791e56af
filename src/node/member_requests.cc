#include "node/member_requests.h"

#include <algorithm>
#include <utility>

#include "node/client_protocol.h"
#include "quorate/client.h"
#include "runtime/request_outcome.h"

namespace quorate {

constexpr std::uint8_t last_of(MembersAction) {
  return static_cast<std::uint8_t>(MembersAction::kSkip);
}
void layout(auto& io, Is<MembersRequest> auto& v) {
  io("action", v.action), io("id", v.member.id), io("address", v.member.address);
  io("data", v.member.data), io("priority", v.member.priority), io("witness", v.member.witness);
  io("skipped", v.skipped);
}

namespace {

// Returns a line with the status of the group on this node, and a line for each member.
std::string list_members(const GroupStatus& status) {
  std::string text = describe(status) + "\n";
  for (const Member& member : status.members) {
    const bool is_learner = std::ranges::count(status.learners, member.id) > 0;
    const char* const role = member.witness ? " witness" : " voter";
    text += "n" + std::to_string(member.id.value()) + " " + member.address +
            (is_learner ? " learner" : role);
    text += member.priority != 0 ? " priority=" + std::to_string(member.priority) : "";
    text += member.data.empty() ? "\n" : " data=" + member.data + "\n";
  }
  return text;
}

void carry_out_members_request(const Group& group, const GroupStatus& status,
                               const MembersRequest& asked, const Done& done) {
  // A follower must not check a change, because its configuration may be out of date.
  if (asked.action != MembersAction::kList && status.role != Role::kLeader) {
    return done(refused(Refusal::kNotLeader, {}, status.leader));
  }
  switch (asked.action) {
    case MembersAction::kList:
      return done(done_at({}, list_members(status)));
    case MembersAction::kAdd:
      return group.add(asked.member, done);
    case MembersAction::kAddLearner:
      return group.add_learner(asked.member, done);
    case MembersAction::kPromote:
      return group.promote(asked.member.id, done);
    case MembersAction::kRemove:
      return group.remove(asked.member.id, done);
    case MembersAction::kTransfer:
      return group.transfer(asked.member.id, done);
    case MembersAction::kSkip:
      return group.skip_failed_command(asked.skipped, done);
  }
}

}  // namespace

Outcome send_members_request(const RemoteGroup& to, const MembersRequest& request) {
  detail::ClientBase client{to.addresses, {to.group, to.deadline, to.tls}};
  const auto send = [&](auto done) {
    client.send(encode_client_message(request), ClientRequestKind::kMembers, {}, std::move(done));
  };
  return Future<Outcome>::of(send).get();
}

void serve_members_request(const Group& group, std::string_view request, const Done& done) {
  MembersRequest asked;
  wire::Decoder decoder{request, "request"};
  decoder("members", asked);
  decoder.expect_end();
  if (decoder.failed()) {
    return done(refused(Refusal::kInvalid, decoder.error().message));
  }
  group.status([group, asked, done](const Result<GroupStatus>& status) {
    if (!status || status->members.empty()) {
      return done(refused(Refusal::kNotReady,
                          status ? "this node has not been added yet" : status.error().message));
    }
    carry_out_members_request(group, status.value(), asked, done);
  });
}

}  // namespace quorate
