#include "runtime/removal_confirmation.h"

#include <memory>
#include <optional>
#include <utility>

#include "wire/schema.h"

namespace quorate {
namespace {

struct ConfirmRemoval {
  using Response = bool;  // whether the removal of the sender is committed
  static constexpr std::uint64_t kKind = kConfirmRemoval;
  static constexpr bool kRepeatable = true;
  GroupId group;
};
void layout(auto& io, Is<ConfirmRemoval> auto& v) { io("group", v.group); }

bool has_committed_removal(const Status& status, NodeId member) {
  return status.at.role == Role::kLeader && !status.configuration.contains(member) &&
         status.at.configuration_index <= status.at.committed;
}

}  // namespace

// Confirms the leadership first, because a deposed leader may not know that the group has added the
// sender again.
void serve_removal_confirmations(Runtime& runtime) {
  runtime.handle<ConfirmRemoval>(
      [&runtime](NodeId from, const ConfirmRemoval& request, const auto& respond) {
        runtime.confirm_leadership(request.group, [=, &runtime](const Outcome& confirmed) {
          if (!confirmed.done()) {
            respond(false);
            return;
          }
          runtime.status(request.group, [=](const Result<Status>& status) {
            respond(status && has_committed_removal(*status, from));
          });
        });
      });
}

void confirm_removal(Runtime& runtime, GroupId group, const std::set<NodeId>& nodes,
                     const std::function<void(bool is_removed)>& done) {
  if (nodes.empty()) {
    done(false);
    return;
  }
  const auto unanswered = std::make_shared<std::size_t>(nodes.size());  // used by the event loop
  for (const NodeId node : nodes) {
    runtime.ask(node, ConfirmRemoval{group}, [unanswered, done](const Outcome&, bool is_removed) {
      if (*unanswered == 0) {
        return;
      }
      *unanswered = is_removed ? 0 : *unanswered - 1;
      if (*unanswered == 0) {
        done(is_removed);
      }
    });
  }
}

}  // namespace quorate
