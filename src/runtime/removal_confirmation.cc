#include "runtime/removal_confirmation.h"

#include <memory>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "wire/schema.h"

namespace quorate {

constexpr std::uint8_t last_of(ConfirmedMembership::Verdict) {
  return static_cast<std::uint8_t>(ConfirmedMembership::Verdict::kRemoved);
}
static void layout(auto& io, Is<ConfirmedMembership> auto& v) {
  io("verdict", v.verdict);
  io("at", v.at);
}

namespace {

using Verdict = ConfirmedMembership::Verdict;

struct ConfirmRemoval {
  using Response = ConfirmedMembership;
  static constexpr std::uint64_t kKind = kConfirmRemoval;
  static constexpr bool kRepeatable = true;
  GroupId group;
};
void layout(auto& io, Is<ConfirmRemoval> auto& v) { io("group", v.group); }

// Requires: the leader has committed an entry of its term, as a confirmed leader has.
ConfirmedMembership membership_of(NodeId node, const Status& status) {
  const BasicStatus& at = status.at;
  if (at.role != Role::kLeader || at.joint || at.configuration_index > at.committed) {
    return {};
  }
  return {status.configuration.contains(node) ? Verdict::kMember : Verdict::kRemoved,
          {at.committed, at.term}};
}

}  // namespace

// Confirms the leadership first, because a deposed leader may not know that the group has added the
// sender again.
void serve_removal_confirmations(Runtime& runtime) {
  runtime.handle<ConfirmRemoval>(
      [&runtime](NodeId from, const ConfirmRemoval& request, const auto& respond) {
        runtime.confirm_leadership(request.group, [=, &runtime](const Outcome& confirmed) {
          if (!confirmed.done()) {
            respond(ConfirmedMembership{});
            return;
          }
          runtime.status(request.group, [=](const Result<Status>& status) {
            respond(status ? membership_of(from, *status) : ConfirmedMembership{});
          });
        });
      });
}

void confirm_removal(Runtime& runtime, GroupId group, const std::set<NodeId>& nodes,
                     const std::function<void(const ConfirmedMembership&)>& done) {
  QUORATE_ASSERT(!nodes.empty());
  const auto unanswered = std::make_shared<std::size_t>(nodes.size());  // used by the event loop
  for (const NodeId node : nodes) {
    runtime.ask(node, ConfirmRemoval{group},
                [unanswered, done](const Outcome&, const ConfirmedMembership& answer) {
                  if (*unanswered == 0) {
                    return;
                  }
                  *unanswered = answer.verdict != Verdict::kUnknown ? 0 : *unanswered - 1;
                  if (*unanswered == 0) {
                    done(answer);
                  }
                });
  }
}

}  // namespace quorate
