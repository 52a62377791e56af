// Trace: describes a step, as text for people or as JSON for tools. It needs the state of the
// member before and after the step, the event, and the output. The core itself never prints
// anything.
//
//   [n1 leader        t4] <- append-accepted from=n2 match=9 round=3
//   [n1 leader        t4]   commit index=9
//   [n1 leader        t4]   append -> n2 prev=9/4 entries=0 commit=9 round=4
//   [n1 leader        t4]   apply entries=8/4..9/4
//
// The first line is the event, with the role and the term before it. The indented lines are its
// effects, with the role and the term after it. The term of a message is shown only if it differs
// from the term of the member. `after_write` is the write that must be durable before the message
// is sent.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "quorate/raft/event.h"
#include "quorate/raft/output.h"
#include "quorate/raft/status.h"

namespace quorate::raft {

enum class TraceFormat : std::uint8_t { kText, kJson };

// Returns the lines for one step and the collect() after it, or only for a collect() if `event` is
// null. In JSON, each line contains `at` (microseconds), `node`, `role`, `in_term`, `kind` (event,
// received, happened, commit, writes, sends, applies, reads, answers), `name`, and the fields that
// the text shows. Since `at` and `kind` are taken, JSON calls the text's fields with
// these names `position` and `read_kind`. The line of the event also contains `vote_before`,
// `commit_before`, and the log after the step: `log_end` and `log_stable`. If `group` is given,
// each line contains it.
std::vector<std::string> trace(TraceFormat format, Instant now, const BasicStatus& before,
                               const BasicStatus& after, const Event* event, const Output& output,
                               std::optional<GroupId> group = {});

// Returns a line with a remark of the caller about this node, such as `[n2 follower t4] * crashed`.
// If the node is down, `at` is empty.
std::string trace_note(TraceFormat format, Instant now, NodeId node,
                       const std::optional<BasicStatus>& at, const std::string& what);

}  // namespace quorate::raft
