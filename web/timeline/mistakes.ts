// Finds the events of a run at which a node visibly breaks a rule of Raft.
//
// The checkers of a test often notice only a late consequence of a bug. These rules point to its earlier symptoms. They
// look only at the first group. For a foreign trace, the page calls a finding proven, so a rule must accept everything
// that a correct Raft may do, or else mark its finding as a suspicion.
import { say } from "../common/page";
import { endOfLog, isOlderLog, nameOfEntries, parsePosition } from "../run/phrases";
import { type RunEvent, effectOf, findBack, isCrash, isForeign, isRestart, stateAfter } from "../run/run";
import { votersOf, votesBefore } from "../run/words";
import type { Part } from "./foreign_lines";
import { History, candidateOf, messagesLeaving } from "./history";
import type { Logs } from "./logs";

export interface Mistake {
  rule: string; // equal for mistakes of the same kind
  event: RunEvent;
  title?: string; // a short sentence that names the node
  text: string; // `step $1` and `第 $1` refer to the first related event, and so on
  related: RunEvent[];
  index?: number; // the entry that the mistake is about
  paper?: string; // where the Raft paper states the rule
  where?: string; // the place in the code of another program
  isSuspicion?: boolean; // a correct program could cause the same trace
}

// By default, the mistake is in the event that is being examined, and its node has made it.
export type Finding = (Omit<Mistake, "rule" | "event"> & { event?: RunEvent; node?: number }) | undefined;

// The titles in English and in Chinese follow the name of the node.
export type Rule<Context> = [
  check: (event: RunEvent, context: Context) => Finding,
  paper: string,
  english: string,
  chinese: string,
  needs?: Part[], // the parts of a foreign trace that the rule reads; by default, TERMS
];

export const TERMS: Part[] = ["role", "term", "messages"];
const VOTES: Part[] = [...TERMS, "vote"];
export const LOGS: Part[] = [...TERMS, "log"];
export const COMMITS: Part[] = [...LOGS, "commit"];

export function rulesWithout<Context>(unsure: Set<Part>, rules: Rule<Context>[]): Rule<Context>[] {
  return rules.filter(([, , , , needs = TERMS]) => !needs.some((field) => unsure.has(field)));
}

// The shortest election timeout that the paper recommends, in microseconds.
export const SHORTEST_TIMEOUT = 150_000;

// ---- Elections

function voteForOlderLog(event: RunEvent, { votes }: History): Finding {
  const { name, last, log_end, from, node, term, lastLogIndex, lastLogTerm } = event.record;
  if (name !== "request-vote" || !last || !effectOf(event, "sends", "vote-answer")?.granted) {
    return;
  }
  const [[theirIndex, theirTerm], [ownIndex]] = [last, log_end].map(parsePosition);
  // A node may repeat its vote after it has got entries from the winner.
  if (isOlderLog(last, log_end) && votes.get(`${node} ${term}`)?.candidate !== from) {
    const text = say(
      `n${node} should have refused, because the candidate's log is older than its own. The log of n${from} ${endOfLog(last)}, but that of n${node} ${endOfLog(log_end)}.` +
        (theirIndex >= ownIndex
          ? " The log whose last entry has the higher term is the newer one, even if it is shorter."
          : ""),
      `n${node} 本应拒绝，因为候选人的日志比它自己的旧：n${from} 的日志${endOfLog(last)}，而 n${node} 的日志${endOfLog(log_end)}。` +
        (theirIndex >= ownIndex ? "比较的是任期的先后，而不是长度。" : ""),
    );
    const claim =
      (lastLogIndex ?? theirIndex) !== theirIndex || (lastLogTerm ?? theirTerm) !== theirTerm
        ? say(
            ` The request has lastLogIndex ${lastLogIndex} and lastLogTerm ${lastLogTerm}.`,
            `请求里的 lastLogIndex 是 ${lastLogIndex}，lastLogTerm 是 ${lastLogTerm}。`,
          )
        : "";
    const advice =
      isForeign(event) && !claim
        ? say(
            " Compare the request with the last entry of the log, not with commitIndex: first the terms, and if they are equal, the indexes.",
            "请拿请求与日志的最后一个条目比较，而不是与 commitIndex 比较：先比任期，任期相同再比索引。",
          )
        : "";
    return {
      text: text + claim + advice,
      related: [],
      index: ownIndex,
      isSuspicion: event.record.log_changes,
    };
  }
}

function secondVote(event: RunEvent, { votes }: History): Finding {
  const vote = event.effects.find((effect) => effect.kind === "sends" && candidateOf(effect) !== undefined);
  const first = vote && votes.get(`${event.node} ${vote.term}`);
  if (first && first.candidate !== candidateOf(vote)) {
    const loss = findBack(
      event,
      (earlier) => isCrash(earlier) || clearsVote(earlier) || earlier === first.event,
    );
    const reason =
      !loss || loss === first.event
        ? ""
        : isCrash(loss)
          ? say(" It has forgotten this vote in its crash (step $2).", "它在崩溃时（第 $2 步）忘掉了这张票。")
          : say(
              " It has cleared votedFor in step $2, although its term did not change.",
              "它在第 $2 步清空了 votedFor，而任期并没有变。",
            );
    const text = say(
      `A node may vote only once in a term, and n${event.node} has already voted for n${first.candidate} in term ${vote.term} (step $1).`,
      `每个节点在一个任期内只能投一次票，而 n${event.node} 在任期 ${vote.term} 已经投给了 n${first.candidate}（第 $1 步）。`,
    );
    return { text: text + reason, related: [first.event, loss ?? first.event] };
  }
}

function requestOfNonCandidate(event: RunEvent): Finding {
  const request = effectOf(event, "sends", "request-vote");
  if (request?.without_candidacy) {
    const text = say(
      `n${event.node} is never a candidate in term ${request.term}, but sends RequestVote with this term. Check the role and fill in the arguments in the critical section that begins the election.`,
      `n${event.node} 在任期 ${request.term} 从未成为候选人，却发出了这个任期的 RequestVote。请在发起选举的那个临界区里检查角色并填写参数。`,
    );
    const change = findBack(event, (earlier) => effectOf(earlier, "happened") !== undefined);
    return { text, related: [change ?? event] };
  }
}

function clearsVote(event: RunEvent): boolean {
  const { record, previous } = event;
  return (
    previous?.record.voted_for !== undefined &&
    record.voted_for === undefined &&
    stateAfter(event).in_term === stateAfter(previous).in_term
  );
}

function forgottenVote(event: RunEvent, { votes }: History): Finding {
  const { node, in_term } = event.record;
  const vote = clearsVote(event) && votes.get(`${node} ${in_term}`);
  if (vote) {
    const text = say(
      `n${node} has voted for n${vote.candidate} in term ${in_term} (step $1). Now votedFor is empty in the same term, so it could vote again. `,
      `n${node} 在任期 ${in_term} 投给了 n${vote.candidate}（第 $1 步）。现在任期没变，votedFor 却空了，它可能再投一次。`,
    );
    const advice = isRestart(event)
      ? say(
          "Persist votedFor before you send a vote or ask for one.",
          "请在发出选票或请求投票之前持久化 votedFor。",
        )
      : say("Clear votedFor only when the term increases.", "只有任期增加时才能清空 votedFor。");
    // A node that knows the leader of its term may refuse all candidates without votedFor.
    return { text: text + advice, related: [vote.event], isSuspicion: !isRestart(event) };
  }
}

// Returns how many voters have elected a new leader, if they are no majority.
function minorityOf(event: RunEvent, { voters }: History): number | undefined {
  if (voters && effectOf(event, "happened", "became leader")) {
    const granted = [...votersOf(event), ...(event.record.overlaps ?? [])];
    const count = voters.filter((node) => granted.includes(node)).length;
    return 2 * count <= voters.length ? count : undefined;
  }
}

function electionWithoutMajority(event: RunEvent, history: History): Finding {
  const count = minorityOf(event, history);
  if (count !== undefined) {
    const all = history.voters!.length;
    const late = votesBefore(event).find(({ record }) => record.term < record.in_term);
    const text = say(
      `This is no majority: n${event.node} has the votes of only ${count} of the ${all} voters for this term.` +
        (late
          ? ` The vote of n${late.record.from} in step $1 belongs to the earlier election of term ${late.record.term}, and must not be counted.`
          : ""),
      `这不是多数：在这个任期，n${event.node} 只得到 ${all} 个投票成员中 ${count} 个的选票。` +
        (late
          ? `第 $1 步中 n${late.record.from} 的选票属于任期 ${late.record.term} 的那次选举，不能计入。`
          : ""),
    );
    const advice =
      event.record.role === "leader"
        ? say(
            ` It has led term ${event.record.in_term}, and has adopted a higher term without becoming a follower.`,
            `它原是任期 ${event.record.in_term} 的领导者，采用了更高的任期，却没有变回跟随者。`,
          )
        : "";
    return { text: text + advice, related: late ? [late, late.message?.author ?? late] : [] };
  }
}

// Returns whether a leader may have learned of a newer term, or lost contact with the majority (CheckQuorum).
function mayStepDown(event: RunEvent, voters: number[]): boolean {
  const heard = new Set([event.node]);
  for (let each = event.previous; each && event.time - each.time < SHORTEST_TIMEOUT; each = each.previous) {
    if (each.record.kind === "received" && each.record.term === event.record.in_term) {
      heard.add(each.record.from);
    }
  }
  return stateAfter(event).in_term > event.record.in_term + 1 || 2 * heard.size <= voters.length;
}

function leaderCampaigns(event: RunEvent, { leaders, voters }: History): Finding {
  const { node, role, in_term } = event.record;
  if (role === "leader" && effectOf(event, "happened")?.name === "became candidate") {
    const text = say(
      `n${node} has been the leader of term ${in_term} since step $1, and only followers and candidates begin elections. The usual cause is an election timer from its earlier role. When the timer fires, check the role again while you hold the lock.`,
      `n${node} 从第 $1 步起就是任期 ${in_term} 的领导者，而只有跟随者和候选人才会发起选举。常见的原因是先前角色留下的选举定时器。定时器触发时，请在持有锁的情况下重新检查角色。`,
    );
    // A program may step down and campaign in one critical section.
    const isSuspicion = isForeign(event) && mayStepDown(event, voters!);
    return { text, related: [leaders.get(in_term) ?? event], isSuspicion };
  }
}

function secondLeader(event: RunEvent, { leaders }: History): Finding {
  const { in_term } = stateAfter(event);
  const first = effectOf(event, "happened", "became leader") && leaders.get(in_term);
  if (first && first.node !== event.node) {
    const text = say(
      `Term ${in_term} already has a leader: n${first.node} (step $1).`,
      `任期 ${in_term} 已经有领导者了：n${first.node}（第 $1 步）。`,
    );
    return { text, related: [first] };
  }
}

function leaderWithoutCommittedEntry(event: RunEvent, history: History): Finding {
  if (!effectOf(event, "happened", "became leader")) {
    return;
  }
  const earlier = history.commits.filter((commit) => commit.event.record.in_term < stateAfter(event).in_term);
  const missing = history.firstMissing(event.record.log_end, earlier);
  if (missing) {
    const text = say(
      `The new leader lacks ${missing.entry}, which n${missing.event.node} has committed in step $1. It will make the others delete this entry.`,
      `新领导者缺少${missing.entry}，而 n${missing.event.node} 已在第 $1 步提交了它。新领导者会让其他节点删除这个条目。`,
    );
    return { text, related: [missing.event], index: missing.index };
  }
}

// ---- Terms

function messageOfOldTerm(event: RunEvent): Finding {
  const { kind, name, term, in_term, from, node } = event.record;
  const hasActed = event.effects.some(
    (effect) =>
      effect.kind === "happened" ||
      effect.name === "append-accepted" ||
      (effect.granted && effect.name === "vote-answer"),
  );
  if (
    kind === "received" &&
    term < in_term &&
    (hasActed || event.record.is_last || (name === "append" && isForeign(event) && changesLog(event))) &&
    !name.startsWith("pre-vote") &&
    name !== "removed" &&
    name !== "wake" &&
    !effectOf(event, "happened", "woke up")
  ) {
    const [english, chinese] =
      name === "vote-answer" ? ["counts a vote", "计入了"] : ["acts on a message", "采纳了"];
    const text = say(
      `n${node} is in term ${in_term}, but ${english} that n${from} has sent in the old term ${term} (step $1). It should have ignored it.`,
      `n${node} 已在任期 ${in_term}，却${chinese} n${from} 在旧任期 ${term} 发出的消息（第 $1 步）。它本应忽略这条消息。`,
    );
    // A goroutine that has got an old reply may change the state for another reason.
    const isSuspicion = isForeign(event) && !effectOf(event, "sends");
    return { text, related: [event.message?.author ?? event], isSuspicion };
  }
}

const changesLog = ({ record, previous }: RunEvent) => record.log_end !== previous?.record.log_end;

function lowerTerm(event: RunEvent, { announcements }: History): Finding {
  const { node, in_term } = stateAfter(event);
  const announced = isRestart(event) ? announcements.get(node) : undefined;
  if (announced && in_term < announced.term) {
    const text = say(
      `n${node} is in term ${in_term} after its restart, but has already acted in term ${announced.term} (step $1). Persist currentTerm before you send a request or a reply.`,
      `n${node} 重启后处于任期 ${in_term}，但它已经在任期 ${announced.term} 行动过（第 $1 步）。请在发出请求或应答之前持久化 currentTerm。`,
    );
    return { text, related: [announced.event] };
  }
  if (isForeign(event) && in_term < event.record.in_term) {
    const text = say(
      `The currentTerm of n${node} falls from ${event.record.in_term} to ${in_term}. Adopt the term of a message only if it is higher than currentTerm is now.`,
      `n${node} 的 currentTerm 从 ${event.record.in_term} 降到了 ${in_term}。只有消息的任期高于此刻的 currentTerm 时，才能采用它。`,
    );
    return { text, related: [] };
  }
}

function appendOfNonLeader(event: RunEvent, { leaders }: History): Finding {
  const append = effectOf(event, "sends", "append") ?? effectOf(event, "sends", "install-snapshot");
  if (
    append &&
    isForeign(event) &&
    append.role !== "leader" &&
    leaders.get(append.term)?.node !== event.node
  ) {
    const text = say(
      `n${event.node} has not won term ${append.term}; its role has changed in step $1. Check the role and fill in the arguments in the same critical section.`,
      `n${event.node} 并没有赢得任期 ${append.term}，它的角色在第 $1 步已经变了。请在同一个临界区里检查角色并填写参数。`,
    );
    const change = findBack(event, (earlier) => effectOf(earlier, "happened") !== undefined);
    // A candidate may have won in a critical section that has not ended.
    return { text, related: [change ?? event], isSuspicion: append.role === "candidate" };
  }
}

// ---- Disks

function answerBeforeWrite(event: RunEvent): Finding {
  if (isForeign(event)) {
    return;
  }
  const { node, log_stable, vote_before, in_term } = event.record;
  for (const { message } of messagesLeaving(event).filter(({ author }) => author === event)) {
    if (message.name === "append-accepted" && message.match > log_stable && effectOf(event, "writes")) {
      const text = say(
        `n${node} at once tells n${message.to} that it has entry ${message.match}, although this entry is not on its disk yet. It should have waited for the write, because a crash would lose the entry.`,
        `条目 ${message.match} 还没有写入磁盘，n${node} 就告诉 n${message.to} 自己已经有了它。它本应等写入完成，否则崩溃会丢失这个条目。`,
      );
      return { text, related: [], index: message.match };
    }
    if (
      candidateOf(message) &&
      (message.term > in_term || (message.name === "vote-answer" && vote_before !== message.to))
    ) {
      const text = say(
        `n${node} sends this vote at once, although it is not on its disk yet. It should have waited for the write, because a crash would make it forget the vote.`,
        `这张票还没有写入磁盘，n${node} 就把它发了出去。它本应等写入完成，否则崩溃后会忘掉这张票。`,
      );
      return { text, related: [] };
    }
  }
}

function voteWithoutWrite(event: RunEvent, { writtenVotes }: History): Finding {
  const { node } = event;
  for (const { message, author } of messagesLeaving(event)) {
    const isWritten =
      writtenVotes.has(`${node} ${message.term} ${message.to}`) ||
      effectOf(event, "writes")?.vote === message.to;
    if (message.name === "vote-answer" && message.granted && !isWritten && !isForeign(event)) {
      const text = say(
        `n${node} sends its vote of step $1, but has never written this vote to its disk. After a crash, it would have forgotten the vote, and could vote a second time.`,
        `n${node} 发出了第 $1 步的选票，却从未把它写入磁盘。崩溃之后它会忘掉这张票，从而可能再投一次。`,
      );
      return { text, related: [author] };
    }
  }
}

function confirmedEntryLostInCrash(event: RunEvent, { confirmations }: History): Finding {
  const { node, log_end } = event.record;
  const confirmation = confirmations.get(node);
  const restart = event.record.name.startsWith("restarted") ? event : event.previous;
  const isFirstState =
    restart?.record.name.startsWith("restarted") &&
    (restart === event || restart.record.log_end === undefined);
  if (isFirstState && confirmation && log_end && parsePosition(log_end)[0] < confirmation.index) {
    const text = say(
      `After the restart, the log of n${node} ${endOfLog(log_end)}. But in step $1, n${node} confirmed entry ${confirmation.index}, so this entry had to survive the crash in step $2.`,
      `重启后 n${node} 的日志${endOfLog(log_end)}，但它曾在第 $1 步确认已保存条目 ${confirmation.index}，所以这个条目本应在第 $2 步的崩溃之后仍然存在。`,
    );
    return {
      text:
        text +
        (isForeign(event) ? say(" Persist the log before you reply.", "请在应答之前持久化日志。") : ""),
      event: restart,
      related: [confirmation.event, restart!.cause ?? restart!],
      index: confirmation.index,
    };
  }
}

function committedEntryLostInCrash(event: RunEvent): Finding {
  const crash = isForeign(event) && isRestart(event) && event.previous;
  const index = crash && Math.min(crash.record.commit_before, parsePosition(crash.record.log_end)[0]);
  if (index && parsePosition(event.record.log_end)[0] < index) {
    const text = say(
      `Before the crash in step $1, n${event.node} had committed entry ${index}. Now its log ${endOfLog(event.record.log_end)}. Persist the log after each change, also in Start, and restore all of it.`,
      `在第 $1 步崩溃之前，n${event.node} 已经提交了条目 ${index}，而现在它的日志${endOfLog(event.record.log_end)}。请在每次修改日志之后持久化（Start 里也一样），并完整地恢复它。`,
    );
    // A leader may commit an entry that only others have saved, and a test takes the disk away before the crash.
    return { text, related: [crash], index, isSuspicion: true };
  }
}

// ---- Logs

function leaderDeletes(event: RunEvent, { logs }: History): Finding {
  const { role, log_end, node } = event.record;
  const before = event.previous?.record.log_end;
  if (
    role !== "leader" ||
    stateAfter(event).role !== "leader" ||
    !before ||
    !effectOf(event, "happened", "truncated")
  ) {
    return;
  }
  const [index, term] = parsePosition(before);
  const what = logs.termAt(log_end, index) === term ? say("an entry", "一个条目") : nameOfEntries(before);
  const text = say(
    `n${node} deletes or overwrites ${what} while it leads. A leader may only append to its log.`,
    `n${node} 在担任领导者期间删除或覆盖了${what}。领导者只能在自己的日志末尾追加。`,
  );
  return { text, related: [], index };
}

function acceptanceWithoutMatch(event: RunEvent, { logs, leaderLogs }: History): Finding {
  const { name, node, from, term, prev, entries, log_end, log_changes, commit_before } = event.record;
  if (name !== "append" || !isForeign(event) || !effectOf(event, "sends", "append-accepted")) {
    return;
  }
  const [index, wanted] = parsePosition(prev);
  const [before, ofLeader] = [event.previous!.record.log_end, leaderLogs.get(term) ?? "0/0"];
  const own = logs.termAt(before, index);
  // If the request does not fit the log of its sender, the program numbers its entries in another way.
  const fitsLeader = logs.termAt(ofLeader, index) === wanted && index + entries <= parsePosition(ofLeader)[0];
  if (index <= Math.max(commit_before, event.record.snapshot_end) || own === wanted || !fitsLeader) {
    return;
  }
  const [english, chinese] =
    own === undefined
      ? [`its log ${endOfLog(before)}`, `它的日志${endOfLog(before)}`]
      : [`its entry ${index} has term ${own}`, `它的条目 ${index} 属于任期 ${own}`];
  const text = say(
    `The request of n${from} has prevLogIndex ${index} and prevLogTerm ${wanted}. n${node} replies with success, although ${english}. A follower must check this for each AppendEntries, also for a heartbeat, before it stores entries or raises commitIndex.`,
    `n${from} 的请求里 prevLogIndex 是 ${index}，prevLogTerm 是 ${wanted}。n${node} 应答了成功，但${chinese}。跟随者在保存条目或提高 commitIndex 之前，必须对每个 AppendEntries 做这项检查，心跳也不例外。`,
  );
  // A program may acknowledge heartbeats without this check, if neither side concludes anything about the logs.
  const commit = effectOf(event, "commit")?.index;
  const hasHarmed =
    (changesLog(event) && entries > 0 && logs.termAt(log_end, index) !== wanted) ||
    (commit !== undefined &&
      ![undefined, logs.termAt(ofLeader, commit)].includes(logs.termAt(log_end, commit)));
  return { text, related: [event.message?.author ?? event], index, isSuspicion: !hasHarmed || log_changes };
}

// Checks that each entry appears first in the log of the leader of its term, and is the same in all logs.
function differentLogs(event: RunEvent, history: History): Finding {
  const { node, previous } = event;
  const { role, in_term } = stateAfter(event);
  const leads = (term: number) =>
    history.leaders.get(term)?.node === node || (role === "leader" && term === in_term);
  const entry =
    previous &&
    history
      .newEntriesOf(event)
      .findLast(({ position, index, term }) => position !== `${index}/${term}` || !leads(term));
  if (!entry) {
    return;
  }
  const { index, term, position } = entry;
  const name = nameOfEntries(position);
  const other = history.logs.entries!.get(
    position === `${index}/${term}` ? `${position}/1` : `${index}/${term}`,
  );
  const origin = other && history.origins.get(other);
  if (!origin) {
    const text = say(
      `n${node} now has ${name}, but the leader of this term has no such entry. Only a leader creates entries, and a follower must store them directly after prevLogIndex.`,
      `n${node} 现在有了${name}，但该任期的领导者并没有这个条目。只有领导者能创建条目，跟随者必须把它们紧接着 prevLogIndex 存放。`,
    );
    return { text, related: [], index, isSuspicion: !other };
  }
  const [ownTerm, otherTerm] = [entry.previous?.term, other.previous?.term];
  const text =
    ownTerm === otherTerm
      ? say(
          `n${node} and n${origin.node} (step $1) both have ${name}, but their logs differ up to it. Its commands are “${entry.command}” and “${other.command}”. Check where you store entries, and that a request has its own copy of them.`,
          `n${node} 和 n${origin.node}（第 $1 步）都有${name}，但到它为止的日志不同，它的命令分别是“${entry.command}”和“${other.command}”。请检查条目存放的位置，以及请求是否复制了条目。`,
        )
      : say(
          `n${node} and n${origin.node} (step $1) both have ${name}, but the entry before it has term ${ownTerm} on n${node}, and term ${otherTerm} on n${origin.node}. A follower must reject entries unless its entry at prevLogIndex has prevLogTerm, and must delete all entries after a conflict.`,
          `n${node} 和 n${origin.node}（第 $1 步）都有${name}，但前一个条目在 n${node} 上属于任期 ${ownTerm}，在 n${origin.node} 上属于任期 ${otherTerm}。prevLogIndex 处的任期不等于 prevLogTerm 时，跟随者必须拒绝；发生冲突时，必须删除其后的所有条目。`,
        );
  return { text, related: [origin], index };
}

// ---- Commits

// Returns the commit of a leader, unless an earlier leader has committed the same index.
function newCommitOf(event: RunEvent, { commits }: History) {
  const commit = effectOf(event, "commit");
  const isNew = !isForeign(event) || commit?.index > (commits.at(-1)?.index ?? 0);
  return commit?.role === "leader" && event.record.role === "leader" && isNew ? commit : undefined;
}

function commitOfOlderTerm(event: RunEvent, history: History): Finding {
  const { logs, voters } = history;
  const { in_term, log_end, node } = event.record;
  const commit = newCommitOf(event, history);
  const term = commit && logs.termAt(log_end, commit.index);
  if (term !== undefined && term < in_term) {
    const text = say(
      `Entry ${commit!.index} is from the earlier term ${term}, and n${node} leads term ${in_term}. A leader may count copies only for entries of its own term, because a later leader can still replace an older entry, even if a majority has it.`,
      `条目 ${commit!.index} 来自较早的任期 ${term}，而 n${node} 领导的是任期 ${in_term}。领导者只能靠统计副本来提交本任期的条目，因为旧任期的条目即使在多数节点上，也仍可能被后来的领导者覆盖。`,
    );
    // Section 5.4.2 permits this for an entry that all nodes have.
    const isSuspicion =
      isForeign(event) && logs.holdersAfter(event, commit!.index, term).length === voters?.length;
    return { text, related: [], index: commit!.index, isSuspicion };
  }
}

function commitWithoutMajority(event: RunEvent, history: History): Finding {
  const { logs, voters } = history;
  const commit = newCommitOf(event, history);
  if (!voters || !commit) {
    return;
  }
  const { index } = commit;
  const holders = logs
    .holdersAfter(event, index, logs.termAt(event.record.log_end, index))
    .filter((node) => voters.includes(node));
  if (2 * new Set([...holders, ...(event.record.overlaps ?? [])]).size <= voters.length) {
    const lacksOwnCopy = !holders.includes(event.node);
    const { name, from, match } = event.record;
    const isMisled = name === "append-accepted" && match >= index && !holders.includes(from);
    const text = say(
      `This is too early: entry ${index} is on the disks of only ${holders.length} of the ${voters.length} voters, which is no majority.` +
        (lacksOwnCopy ? ` n${event.node} must not count its own copy before its own disk has it.` : "") +
        (isMisled
          ? ` n${event.node} relies on the acknowledgement of n${from}, whose disk does not have the entry.`
          : ""),
      `提交得太早了：${voters.length} 个投票成员中只有 ${holders.length} 个把条目 ${index} 写入了磁盘，不是多数。` +
        (lacksOwnCopy ? `n${event.node} 自己的副本在写入磁盘之前不能计入。` : "") +
        (isMisled ? `n${event.node} 依据的是 n${from} 的确认，但 n${from} 的磁盘上并没有这个条目。` : ""),
    );
    const advice = isForeign(event)
      ? say(
          " Set matchIndex to prevLogIndex + len(entries) of the request that was accepted, because the log may have grown since. Also check that each election resets it, and how you count the majority.",
          "matchIndex 应设为被接受的那个请求里的 prevLogIndex + len(entries)，因为日志此后可能已经变长。也请检查每次当选时是否重置了它，以及多数是怎样统计的。",
        )
      : "";
    return { text: text + advice, related: [], index };
  }
}

function commitOfOtherEntry(event: RunEvent, { logs, commits }: History): Finding {
  const index = effectOf(event, "commit")?.index;
  // A program may raise commitIndex for a snapshot before it replaces its log.
  if (index === undefined || (isForeign(event) && event.record.name === "install-snapshot")) {
    return;
  }
  const first = commits[commits.findLastIndex((commit) => commit.index < index) + 1];
  const [own, other] = [event.record.log_end, first?.logEnd].map(
    (logEnd) => first && logs.termAt(logEnd, index),
  );
  if (first && own !== undefined && other !== undefined && own !== other) {
    const text = say(
      `n${event.node} now treats entry ${index} of term ${own} as committed. But in step $1, n${first.event.node} committed a different entry ${index}, which is of term ${other}.`,
      `n${event.node} 现在认为任期 ${own} 的条目 ${index} 已提交。但在第 $1 步，n${first.event.node} 已在同一位置提交了另一个条目，即任期 ${other} 的条目。`,
    );
    const { name, prev, entries } = event.record;
    const compared =
      name !== "append"
        ? index
        : effectOf(event, "sends", "append-rejected")
          ? 0
          : parsePosition(prev)[0] + entries;
    const reason =
      compared < index
        ? say(
            ` This message shows only that the logs match up to index ${compared}. A follower must not commit beyond that, even if leaderCommit is higher.`,
            `这条消息只能说明两份日志到索引 ${compared} 为止是一致的。即使 leaderCommit 更大，跟随者也不能提交到这之后。`,
          )
        : "";
    return { text: text + reason, related: [first.event], index };
  }
}

function deletionWithoutConflict(event: RunEvent, { logs, confirmations, leaderLogs }: History): Finding {
  const { name, log_end, node, from } = event.record;
  const before: string | undefined = event.previous?.record.log_end;
  if ((name !== "append" && name !== "install-snapshot") || !before || before === log_end) {
    return;
  }
  const [index] = parsePosition(log_end);
  const deleted = logs.termAt(before, index + 1);
  // It is harmless to delete entries that the leader does not have.
  if (
    deleted !== undefined &&
    deleted === logs.termAt(leaderLogs.get(event.record.term) ?? "0/0", index + 1)
  ) {
    const text = say(
      `n${node} deletes all entries after index ${index}, including ${nameOfEntries(`${index + 1}/${deleted}`)}, which its leader n${from} has too. A message can be late, a duplicate, or contain only some entries, and n${node} may have acknowledged the others. It may delete entries only from the first conflict on.`,
      `n${node} 删除了索引 ${index} 之后的全部条目，包括领导者 n${from} 也有的${nameOfEntries(`${index + 1}/${deleted}`)}。消息可能迟到、重复或只带了一部分条目，而 n${node} 可能已经确认过其余的条目。只能从第一个冲突的条目开始删除。`,
    );
    const finding = { text, related: [confirmations.get(node)?.event ?? event], index: index + 1 };
    if (name === "append") {
      return finding;
    }
    const advice = say(
      " If the log contains the last entry of a snapshot, keep the entries after it. Ignore a snapshot that is older than your own.",
      "如果日志里有快照的最后一个条目，请保留它之后的条目。比自己的快照更旧的快照应当忽略。",
    );
    return { ...finding, text: text + advice, paper: "Figure 13, rule 6; §7" };
  }
}

// ---- State machines

function differentCommands({ record }: RunEvent, { applied }: History): Finding {
  const { name, node, index, command } = record;
  const first = name === "applied" && command !== undefined && applied.get(index);
  if (first && first.record.command !== command) {
    const text = say(
      `n${node} applies “${command}” at index ${index}, but n${first.node} has applied “${first.record.command}” there (step $1). A node must apply exactly the committed entry of each index.`,
      `n${node} 在索引 ${index} 执行了“${command}”，而 n${first.node} 在同一位置执行的是“${first.record.command}”（第 $1 步）。节点在每个索引上都必须执行已提交的那个条目。`,
    );
    return { text, related: [first], index };
  }
}

function wrongOrder({ record }: RunEvent, { applied, lastApplied }: History): Finding {
  const { name, node, index, snapshot } = record;
  const before = name === "applied" && lastApplied.get(node);
  if (!before) {
    return;
  }
  // A gap is correct if no node applies the missing entry, such as the empty entry of a new leader.
  const last = before.record.index;
  if (snapshot ? index < last : index <= last || (index > last + 1 && applied.has(last + 1))) {
    const text = say(
      `The state machine of n${node} was at index ${last} (step $1), and now gets index ${index}. Let a single goroutine apply all entries and snapshots in order, and ignore snapshots that are older than the state.`,
      `n${node} 的状态机已到索引 ${last}（第 $1 步），现在却收到索引 ${index}。请只用一个 goroutine 按顺序交付所有条目和快照，并忽略比当前状态更旧的快照。`,
    );
    // A state machine may refuse a snapshot.
    return { text, related: [before], isSuspicion: snapshot || before.record.snapshot };
  }
}

// ---- Reads

// Checks the event at which a leader decides which entries a read must see, for itself or for a follower.
function staleRead(event: RunEvent, { commits, leaders, commands }: History): Finding {
  const answer = effectOf(event, "answers", "read-ready") ?? effectOf(event, "sends", "read-index-answer");
  if (!answer || event.record.role !== "leader") {
    return;
  }
  const isRequest = ({ record }: RunEvent) =>
    answer.kind === "answers"
      ? record.name === "read" && record.id === answer.id
      : record.name === "read-index" && record.from === answer.to && record.batch === answer.batch;
  const arrival = isRequest(event) ? event : findBack(event, isRequest);
  const request = arrival?.message?.author ?? arrival;
  const newest = request && commits.findLast((commit) => commit.event.id < request.id);
  if (!newest || newest.index <= answer.index) {
    return;
  }
  // A missed command of a client tells the reader more than a missed empty entry.
  const missed =
    commits.find(({ index }) => index > answer.index && index <= newest.index && commands.has(index)) ??
    newest;
  const successor = [...leaders.values()].find(
    ({ id, record }) => id < request.id && record.in_term > event.record.in_term,
  );
  const text = say(
    `This read is stale: it misses entry ${missed.index}, which n${missed.event.node} had committed (step $1) before the read began (step $2).`,
    `这次读取是过时的：它看不到条目 ${missed.index}，而 n${missed.event.node} 在读请求开始（第 $2 步）之前就已提交了它（第 $1 步）。`,
  );
  const related = [missed.event, request, successor ?? event];
  return { text: text + reasonForStaleRead(arrival!, successor), related, index: missed.index };
}

// `arrival` is the event at which the read has reached the leader.
function reasonForStaleRead(arrival: RunEvent, successor?: RunEvent): string {
  const { node, in_term } = arrival.record;
  if (successor) {
    return say(
      ` n${node} does not know that n${successor.node} has replaced it (step $3). It should have waited until a majority confirms, after the read began, that it still leads.`,
      `n${node} 不知道 n${successor.node} 已经取代了它（第 $3 步）。它本应在读请求开始之后，等多数节点确认它仍是领导者。`,
    );
  }
  const commit = findBack(arrival, (earlier) => effectOf(earlier, "commit") !== undefined);
  if (commit?.record.in_term === in_term) {
    return "";
  }
  return say(
    ` When the read arrived, the new leader n${node} had not yet committed an entry of its own term, so it could not know what is committed. n${node} should have waited for its first commit, but it used its outdated commit index for the read.`,
    `读请求到达时，新领导者 n${node} 还没有提交过本任期的条目，因此不可能知道哪些条目已提交。n${node} 本应等到本任期的第一次提交，却把过时的提交索引用于这次读取。`,
  );
}

// A rule comes before those that notice its consequences. Figure 3 has the five safety properties.
const RULES: Rule<History>[] = [
  [
    messageOfOldTerm,
    "Figure 2, RequestVote, AppendEntries, rule 1; §5.1",
    "acted on a message of an old term.",
    "采纳了旧任期的消息。",
  ],
  [
    lowerTerm,
    "Figure 2, Persistent state; §5.1",
    "went back to an earlier term.",
    "退回到了更早的任期。",
    ["term", "messages"],
  ],
  [
    leaderCampaigns,
    "Figure 4; §5.2",
    "began an election while it was the leader.",
    "身为领导者却发起了选举。",
  ],
  [
    appendOfNonLeader,
    "Figure 2, Leaders; §5.2",
    "acted as the leader of a term that it had not won.",
    "在没有当选的任期里以领导者的身份行动。",
  ],
  [forgottenVote, "Figure 2, Persistent state; §5.2", "forgot its vote.", "忘掉了自己投过的票。", VOTES],
  [
    requestOfNonCandidate,
    "Figure 2, Candidates; §5.2",
    "asked for votes, but was no candidate.",
    "不是候选人，却请求了投票。",
    VOTES,
  ],
  [
    voteForOlderLog,
    "Figure 2, RequestVote, rule 2; §5.4.1",
    "voted for a candidate whose log was older than its own.",
    "把票投给了日志比自己旧的候选人。",
    LOGS,
  ],
  [
    secondVote,
    "Figure 2, RequestVote, rule 2; §5.2",
    "voted for two candidates in the same term.",
    "在同一个任期内给两个候选人投了票。",
  ],
  [
    electionWithoutMajority,
    "Figure 2, Candidates; §5.2",
    "became the leader without a majority.",
    "没有多数选票就成为了领导者。",
  ],
  [
    secondLeader,
    "Figure 3, Election Safety; §5.2",
    "became the second leader of a term.",
    "成为了同一任期的第二个领导者。",
  ],
  [
    leaderWithoutCommittedEntry,
    "Figure 3, Leader Completeness; §5.4",
    "became the leader without an entry that was already committed.",
    "缺少一个已提交的条目，却成为了领导者。",
    COMMITS,
  ],
  [
    answerBeforeWrite,
    "Figure 2, Persistent state",
    "sent a message before its disk had saved what the message promises.",
    "在消息所承诺的内容写入磁盘之前就发出了消息。",
  ],
  [
    voteWithoutWrite,
    "Figure 2, Persistent state",
    "did not save its vote on its disk.",
    "没有把选票写入磁盘。",
  ],
  [
    confirmedEntryLostInCrash,
    "Figure 2, Persistent state",
    "lost an entry that it had acknowledged.",
    "丢失了自己确认过的条目。",
    LOGS,
  ],
  [
    committedEntryLostInCrash,
    "Figure 2, Persistent state",
    "lost a committed entry in a crash.",
    "在崩溃中丢失了已提交的条目。",
    COMMITS,
  ],
  [
    leaderDeletes,
    "Figure 3, Leader Append-Only; §5.3",
    "deleted entries of its own log while it was the leader.",
    "在担任领导者期间删除了自己的条目。",
    LOGS,
  ],
  [
    acceptanceWithoutMatch,
    "Figure 2, AppendEntries, rule 2; §5.3",
    "accepted an AppendEntries whose previous entry it lacks.",
    "没有 prevLogIndex 处的条目，却接受了 AppendEntries。",
    COMMITS,
  ],
  [
    differentLogs,
    "Figure 3, Log Matching; §5.3",
    "stored an entry that does not match the log of its leader.",
    "保存的条目与其领导者的日志不匹配。",
    LOGS,
  ],
  [
    commitOfOlderTerm,
    "Figure 8; §5.4.2",
    "committed an entry of an earlier term, which could still be lost.",
    "提交了一个旧任期的条目，而这个条目仍可能丢失。",
    COMMITS,
  ],
  [
    commitWithoutMajority,
    "Figure 2, Leaders; §5.3",
    "committed an entry that too few nodes had saved.",
    "提交了一个条目，但保存它的节点太少。",
    COMMITS,
  ],
  [
    commitOfOtherEntry,
    "Figure 2, AppendEntries, rule 5; §5.3",
    "committed an entry that contradicts an earlier commit.",
    "提交的条目与先前的提交相矛盾。",
    COMMITS,
  ],
  [
    deletionWithoutConflict,
    "Figure 2, AppendEntries, rule 3; §5.3",
    "deleted entries that it should have kept.",
    "删除了本应保留的条目。",
    LOGS,
  ],
  [staleRead, "§8", "allowed a read of outdated data.", "允许读取过时的数据。"],
  [
    wrongOrder,
    "Figure 2, All Servers; §5.3",
    "applied entries in the wrong order.",
    "没有按顺序执行条目。",
    [],
  ],
  [
    differentCommands,
    "Figure 3, State Machine Safety; §5.4.3",
    "applied another command than its peer at the same index.",
    "在同一索引上执行了与其他节点不同的命令。",
    [],
  ],
];

export function mistakeOf<Context>(
  [check, paper, english, chinese]: Rule<Context>,
  event: RunEvent,
  context: Context,
): Mistake | undefined {
  const finding = check(event, context);
  return (
    finding && {
      rule: english,
      paper,
      event,
      where: event.record.where,
      title: `n${finding.node ?? event.node} ${say(english, chinese)}`,
      ...finding,
    }
  );
}

// Returns the mistakes in the order of the events. `voters` are the first voters, if they are known.
export function findMistakes(
  events: RunEvent[],
  logs: Logs,
  voters?: number[],
  unsure = new Set<Part>(),
): Mistake[] {
  const rules = rulesWithout(unsure, RULES);
  const history = new History(logs, voters);
  const mistakes: Mistake[] = [];
  for (const event of events.filter(({ group }) => group === 1)) {
    for (const rule of rules) {
      const mistake = mistakeOf(rule, event, history);
      if (mistake) {
        // The trace does not show what a killed server has done before it sent a request.
        mistakes.push(event.record.from_killed ? { ...mistake, isSuspicion: true } : mistake);
      }
    }
    history.add(event);
  }
  return mistakes;
}
