#include "node/membership_changes.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/runtime_options.h"
#include "runtime/common/members.h"

namespace quorate {

Result<Configuration> with_learner(const Configuration& now, const Member& member, bool promote) {
  const auto added = locations_of({member});
  auto known = Members::decode(now.context);
  QUORATE_RETURN_IF_ERROR(added);
  QUORATE_RETURN_IF_ERROR(known);
  Location location = added->all().front();
  location.promote = promote;
  Configuration target = now.final_form();
  if (!target.contains(member.id)) {
    target.learners.insert(std::ranges::upper_bound(target.learners, member.id), member.id);
  } else if (target.is_voter(member.id) && !promote) {
    return invalid(node_label(member.id) + " is a voter already; change() can make it a learner");
  } else if (const Location* found = known->find(member.id)) {
    Location before = *found;
    before.promote = promote;
    if (before != location) {
      return invalid(node_label(member.id) +
                     " is a member already, but with another address, data, priority or role; use "
                     "update() for the first three, and replace the node to change its role");
    }
  }
  known->remove(member.id);
  QUORATE_RETURN_IF_ERROR(add_member(known.value(), std::move(location)));
  target.context = known->encode();
  return target;
}

Result<Configuration> with_voter(const Configuration& now, NodeId learner) {
  Configuration target = now.final_form();
  if (std::erase(target.learners, learner) > 0) {
    target.voters.insert(std::ranges::upper_bound(target.voters, learner), learner);
  } else if (!target.is_voter(learner)) {
    return invalid(node_label(learner) + " is not a learner");
  }
  return target;
}

Result<Configuration> without_member(const Configuration& now, NodeId member) {
  Configuration target = now.final_form();
  std::erase(target.voters, member);
  std::erase(target.learners, member);
  if (target.voters.empty()) {
    return invalid(node_label(member) + " is the last voter; a group needs at least one");
  }
  return with_revised_members(target, [&](Members& members) { members.remove(member); });
}

Result<Configuration> with_update(const Configuration& now, NodeId member,
                                  const MemberUpdate& changes) {
  auto known = Members::decode(now.context);
  QUORATE_RETURN_IF_ERROR(known);
  Configuration target = now.final_form();
  const Location* const old = known->find(member);
  if (old == nullptr || !target.contains(member)) {
    return invalid(node_label(member) + " is not a member");
  }
  auto located = locations_of({{member, changes.address.value_or(env::describe(old->address)),
                                changes.data.value_or(old->data),
                                changes.priority.value_or(old->priority), old->is_witness}});
  QUORATE_RETURN_IF_ERROR(located);
  Location location = located->all().front();
  location.promote = old->promote;
  known->remove(member);
  QUORATE_RETURN_IF_ERROR(add_member(*known, std::move(location)));
  target.context = known->encode();
  return target;
}

Result<Configuration> with_members(const Configuration& now, const MembershipTarget& wanted) {
  Configuration target;
  std::vector<Member> all = wanted.voters;
  all.insert(all.end(), wanted.learners.begin(), wanted.learners.end());
  auto located = locations_of(all);
  const auto known = Members::decode(now.context);
  QUORATE_RETURN_IF_ERROR(located);
  QUORATE_RETURN_IF_ERROR(known);
  for (const Member& member : all) {
    const Location* before = known->find(member.id);
    if (before != nullptr && before->is_witness != member.witness) {
      return invalid(node_label(member.id) + " cannot change its role; set Member::witness to " +
                     (before->is_witness ? "true" : "false"));
    }
  }
  located->set_version(known->version());
  located->set_origin(known->origin());
  for (const Member& member : wanted.voters) {
    target.voters.push_back(member.id);
  }
  for (const Member& member : wanted.learners) {
    target.learners.push_back(member.id);
  }
  std::ranges::sort(target.voters);
  std::ranges::sort(target.learners);
  target.context = located->encode();
  return target;
}

}  // namespace quorate
