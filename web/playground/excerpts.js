// Finds the code behind each kind of event, and the changes of the planted bugs. web/build.js puts the result into the
// page. The build fails if a function or a line no longer exists.
import { readFileSync, readdirSync } from "node:fs";

const read = (path) => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");

// The key is a topic of web/run/words.ts. It may be followed by the kind and the name of a record of the event. The
// value is a file of src/raft, a function, and a part of one of its lines.
const PLACES = {
  preVote: ["roles.cc", "become_pre_candidate", "PreVote{"],
  "preVote received pre-vote": ["vote.cc", "on_pre_vote", "const bool granted"],
  "preVote received pre-vote-answer": ["vote.cc", "on_pre_vote_answer", "note("],
  campaign: ["roles.cc", "become_candidate", "adopt_term("],
  vote: ["vote.cc", "on_request_vote", "const bool granted"],
  elected: ["vote.cc", "decide_election", "count("],
  term: ["dispatch.cc", "dispatch", "must_handle_lower_term("],
  "term happened became follower": ["roles.cc", "become_follower", "change_role("],
  "term received stale-term": ["dispatch.cc", "dispatch", "must_handle_higher_term("],
  "term sends stale-term": ["dispatch.cc", "must_handle_lower_term", "StaleTerm{"],
  checkQuorum: ["replicate.cc", "check_quorum", "step_down("],
  "checkQuorum happened stepped down: its disk hangs": ["replicate.cc", "check_disk", "step_down("],
  heartbeat: ["roles.cc", "heard_from_leader", "election.restart("],
  "heartbeat event tick": ["replicate.cc", "send_heartbeat", "Heartbeat{"],
  "heartbeat received heartbeat-answer": ["replicate.cc", "on_heartbeat_answer", "note_answer("],
  propose: ["raft.cc", "propose", "append_as_leader("],
  "propose event change": ["membership_change.cc", "change_membership", "refuse("],
  "propose event transfer": ["transfer.cc", "transfer_leadership", "refuse("],
  "propose answers refused": ["raft.cc", "propose", "refuse("],
  append: ["append.cc", "on_append", "take_entries("],
  "append event tick": ["replicate.cc", "send_append", "Append{"],
  truncate: ["append.cc", "take_entries", "truncate("],
  acknowledged: ["replicate.cc", "on_accepted", "peer->accepted("],
  rejected: ["replicate.cc", "on_rejected", "last_common("],
  "rejected sends append-rejected": ["append.cc", "on_append", "reject("],
  commit: ["replicate.cc", "advance_commit", "core.term()"],
  "commit received append": ["append.cc", "on_append", "commit(core"],
  "commit received heartbeat": ["append.cc", "on_heartbeat", "commit(core"],
  apply: ["raft.cc", "applied_to", "apply_to("],
  write: ["raft.cc", "persisted", "persistence.complete("],
  membership: ["membership_change.cc", "continue_membership_change", "step_down("],
  "membership event change": ["membership_change.cc", "change_membership", "append_configuration("],
  "membership received removed": ["membership_change.cc", "on_removed", "set_removed("],
  transfer: ["transfer.cc", "drive_transfer", "TimeoutNow{"],
  snapshot: ["snapshot.cc", "snapshot_taken", "log.compact("],
  "snapshot received install-snapshot": ["snapshot.cc", "on_install_snapshot", "persistence.install("],
  "snapshot event persisted": ["snapshot.cc", "install_persisted", "log.reset("],
};

// Returns the function with its comment, and the number of the line that contains `part`.
function findExcerpt([name, functionName, part]) {
  const file = `src/raft/${name}`;
  const lines = read(file).split("\n");
  const begin = lines.findIndex((line) => new RegExp(`^[^\\s/].* ${functionName}\\(`).test(line));
  const end = lines.indexOf("}", begin);
  const line = lines.findIndex((text, i) => i > begin && i < end && text.includes(part));
  if (begin < 0 || line < 0) {
    throw new Error(`${file} has no ${functionName}() with "${part}"; update web/playground/excerpts.js`);
  }
  const first = lines.findLastIndex((text, i) => i < begin && !text.startsWith("//")) + 1;
  return { file, line: line + 1, firstLine: first + 1, lines: lines.slice(first, end + 1) };
}

function findDiffs() {
  const stories = readdirSync(new URL(".", import.meta.url)).map((name) => read(`web/playground/${name}`));
  const bugs = read("tests/planted_bugs/core.toml").matchAll(/^\[(.+?)\]$.*?^diff = '''\n(.*?)\n'''/gms);
  const isUsed = (name) => stories.some((text) => text.includes(`bug: "${name}"`));
  return Object.fromEntries(
    [...bugs].filter(([, name]) => isUsed(name)).map(([, name, diff]) => [name, diff]),
  );
}

export function findCode() {
  const excerpts = Object.entries(PLACES).map(([key, place]) => [key, findExcerpt(place)]);
  return { excerpts: Object.fromEntries(excerpts), diffs: findDiffs() };
}
