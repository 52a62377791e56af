// A follower's side of replication (5.3).
#include <algorithm>
#include <span>
#include <utility>

#include "base/assert.h"
#include "base/spare_references.h"
#include "raft/core.h"

namespace quorate::raft {
namespace {

// Returns whether the sender may need this member to commit the first entry of its term. Before
// that, no member learns which earlier entries are committed. The entries that this member lacks
// are then few, because it has all committed ones.
[[gnu::cold]] bool is_needed_by_new_leader(const Core& core, const Append& request) {
  return request.commit <= core.log.last().index && core.log.term_at(request.commit) != core.term();
}

// Returns whether no entries can be appended now. That is the case while the record of a received
// snapshot is being written, because the snapshot will replace the log, and while the node has no
// room for entries that it cannot apply.
bool must_wait(const Core& core, const Append& request) {
  return core.installing != nullptr ||
         (core.is_paused() && !is_needed_by_new_leader(core, request));
}

void reject(const MessageContext& context, const Append& request) {
  const Log& log = context.core.log;
  const Index from = std::min(request.prev.index, log.last().index);
  reply(context, AppendRejected{request.prev.index, from,
                                log.terms().describe_down_from(from, AppendRejected::kMaxRuns),
                                request.round});
}

void truncate(Core& core, Index first, Output& output) {
  core.log.truncate_from(first);
  core.persistence.truncated_from(first);
  configurations_truncated(core, first);
  output.state_changes.push_back(StateChange::kTruncated);
}

// Appends the entries that are new. If one of them conflicts with an existing entry, the existing
// entry and all entries after it are removed first (5.3). Without a conflict, nothing is removed,
// because the message may be an old one.
void take_entries(Core& core, std::span<const Entry> entries, Output& output) {
  const Entry* fresh = core.log.first_new(entries);
  if (fresh == nullptr) {
    return;
  }
  if (fresh->index <= core.log.last().index) {
    truncate(core, fresh->index, output);
  }
  SpareReferences references;
  for (; fresh != entries.data() + entries.size(); ++fresh) {
    core.log.append({fresh->term, fresh->index, fresh->kind, references.copy(fresh->payload)});
    if (fresh->kind == EntryKind::kConfiguration) {
      configuration_appended(core, fresh->index, Configuration::decode(fresh->payload).value());
    }
  }
}

}  // namespace

// If the current leader has created the last committed entry, the logs match up to this entry.
// Otherwise, the leader must send the entries after `end`, so that validate() can compare them with
// the committed ones (rule 13).
Index match_of_committed(const Core& core, Index end) {
  QUORATE_ASSERT(end <= core.log.committed());
  return core.log.term_at(core.log.committed()) == core.term() ? core.log.committed() : end;
}

// The attribute `flatten` saves 1 % of the instructions per proposal.
[[gnu::flatten]] void on_append(const MessageContext& context, const Append& request) {
  Core& core = context.core;
  heard_from_leader(context);
  core.member_at = std::max(core.member_at, request.commit);
  if (core.member_at >= core.removed_at) {
    core.removed_at = Index{};  // a leader sends appends only to members
  }
  if (must_wait(core, request)) {
    reply(context, TryLater{request.round});
    return;
  }
  const std::span<const Entry> entries{request.entries};
  const Index end = request.prev.index + entries.size();
  if (end <= core.log.committed()) {
    // This is an old message: everything up to its last entry is committed here. The log has the
    // same entries, because every leader has all committed ones (leader completeness).
    const Index match = match_of_committed(core, end);
    reply(context, AppendAccepted{match, request.round}, match);
    return;
  }
  // The first entries of the message may be committed already. Only the others are new.
  const std::size_t known =
      core.log.committed() > request.prev.index ? core.log.committed() - request.prev.index : 0;
  if (known == 0 && !core.log.matches(request.prev)) {
    reject(context, request);
    return;
  }
  take_entries(core, entries.subspan(known), context.output);
  commit(core, context.output, std::min(request.commit, end));
  reply(context, AppendAccepted{end, request.round}, end);
}

// Handles a heartbeat. Its commit index is in the log, because the leader sends no index that this
// member has not acknowledged.
void on_heartbeat(const MessageContext& context, const Heartbeat& request) {
  Core& core = context.core;
  heard_from_leader(context);
  QUORATE_ASSERT(request.commit <= core.log.last().index);
  commit(core, context.output, request.commit);
  reply(context, HeartbeatAnswer{request.round});
}

}  // namespace quorate::raft
