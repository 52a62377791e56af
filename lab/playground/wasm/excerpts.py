"""Finds the code of the core that the playground shows for each kind of event."""

import re
import sys
from pathlib import Path

# The key is a topic of web/run/phrases.ts. It may be followed by the kind and the name of a record of the event. The
# value is a file of src/raft, a function, and a part of one of its lines.
PLACES = {
    "preVote": ("roles.cc", "become_pre_candidate", "PreVote{"),
    "preVote received pre-vote": ("vote.cc", "on_pre_vote", "const bool granted"),
    "preVote received pre-vote-answer": ("vote.cc", "on_pre_vote_answer", "note("),
    "campaign": ("roles.cc", "become_candidate", "adopt_term("),
    "vote": ("vote.cc", "on_request_vote", "const bool granted"),
    "elected": ("vote.cc", "decide_election", "count("),
    "term": ("dispatch.cc", "dispatch", "must_handle_lower_term("),
    "term happened became follower": ("roles.cc", "become_follower", "change_role("),
    "term received stale-term": ("dispatch.cc", "dispatch", "must_handle_higher_term("),
    "term sends stale-term": ("dispatch.cc", "must_handle_lower_term", "StaleTerm{"),
    "checkQuorum": ("replicate.cc", "check_quorum", "step_down("),
    "checkQuorum happened stepped down: the others are faster": ("slow_leader.cc", "continue_handover", "step_down("),
    "heartbeat": ("roles.cc", "heard_from_leader", "election.restart("),
    "heartbeat event tick": ("replicate.cc", "send_heartbeat", "Heartbeat{"),
    "heartbeat received heartbeat-answer": ("replicate.cc", "on_heartbeat_answer", "note_answer("),
    "propose": ("raft.cc", "propose", "append_as_leader("),
    "propose event change": ("membership_change.cc", "change_membership", "refuse("),
    "propose event transfer": ("transfer.cc", "transfer_leadership", "refuse("),
    "propose answers refused": ("raft.cc", "propose", "refuse("),
    "append": ("append.cc", "on_append", "take_entries("),
    "append event tick": ("replicate.cc", "send_append", "Append{"),
    "truncate": ("append.cc", "take_entries", "truncate("),
    "acknowledged": ("replicate.cc", "on_accepted", "peer->accepted("),
    "rejected": ("replicate.cc", "on_rejected", "last_common("),
    "rejected sends append-rejected": ("append.cc", "on_append", "reject("),
    "commit": ("replicate.cc", "advance_commit", "core.term()"),
    "commit received append": ("append.cc", "on_append", "commit(core"),
    "commit received heartbeat": ("append.cc", "on_heartbeat", "commit(core"),
    "apply": ("raft.cc", "applied_to", "apply_to("),
    "write": ("raft.cc", "persisted", "persistence.complete("),
    "membership": ("membership_change.cc", "continue_membership_change", "step_down("),
    "membership event change": ("membership_change.cc", "change_membership", "append_configuration("),
    "membership received removed": ("membership_change.cc", "on_removed", "set_removed("),
    "transfer": ("transfer.cc", "drive_transfer", "TimeoutNow{"),
    "snapshot": ("snapshot.cc", "snapshot_taken", "compact_to("),
    "snapshot received install-snapshot": ("snapshot.cc", "on_install_snapshot", "persistence.install("),
    "snapshot event persisted": ("snapshot.cc", "install_persisted", "log.reset("),
}


def find_excerpt(name, function, part):
    """Returns the function with its comment, and the number of the line that contains `part`."""
    file = f"src/raft/{name}"
    text = Path(file).read_text()
    found = re.search(rf"(^//.*\n)*^[^\s/].* {function}\(.*\n(?P<body>(.*\n)*?)}}$", text, re.M)
    if not found or part not in found["body"]:
        sys.exit(f'{file} has no {function}() with "{part}"; update lab/playground/wasm/excerpts.py')
    return {"file": file, "line": text.count("\n", 0, text.index(part, found.start("body"))) + 1,
            "firstLine": text.count("\n", 0, found.start()) + 1, "lines": found[0].split("\n")}


def find_excerpts():
    return {key: find_excerpt(*place) for key, place in PLACES.items()}
