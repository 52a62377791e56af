#include "runtime/replica/command_admission.h"

#include <string>
#include <utility>

#include "base/assert.h"

namespace quorate {

std::optional<Refused> CommandAdmission::check_term(const Raft& raft, Term term) {
  if (term != Term{}) {
    const BasicStatus at = raft.basic_status();
    if (at.role != Role::kLeader || at.term != term) {
      return Refused{Refusal::kNotLeader, at.leader != at.id ? at.leader : kNoNode,
                     "this node does not lead in term " + std::to_string(term.value())};
    }
  }
  return std::nullopt;
}

std::optional<Refused> CommandAdmission::raise_version(const Raft& raft, std::uint32_t version,
                                                       const AppendConfiguration& append) {
  QUORATE_ASSERT(version > group_version_);
  if (raft.basic_status().role != Role::kLeader) {
    return std::nullopt;  // the core refuses the command
  }
  auto target = versions_.raise(raft.configuration(), version);
  if (!target) {
    return Refused{Refusal::kNeedsUpgrade, {}, target.error().message};
  }
  auto answer = append(std::move(*target));
  if (!answer) {
    return Refused{Refusal::kNeedsUpgrade, {}, answer.error().message};
  }
  auto* refusal = std::get_if<Refused>(&*answer);
  if (refusal == nullptr) {
    group_version_ = version;
    return std::nullopt;
  }
  if (refusal->refusal == Refusal::kChangePending) {
    refusal->refusal = Refusal::kNotReady;
  }
  return std::move(*refusal);
}

}  // namespace quorate
