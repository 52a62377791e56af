// Finds the events of a failed run at which a node visibly breaks a rule of Raft.
//
// The checkers of the tests decide whether a run fails, but they often notice only a late consequence of a bug. These
// rules of thumb point to its earlier symptoms. They look only at the trace of the first group.
import { say } from "../common/page";
import { type RunEvent, type TraceRecord, effectOf, findBack, isCrash } from "../run/run";
import { endOfLog, listOf, nameOfEntries, parsePosition, votersOf } from "../run/words";
import type { Logs } from "./logs";

export interface Mistake {
  rule: string; // equal for mistakes of the same kind
  event: RunEvent;
  title?: string; // a short sentence that names the node
  text: string; // `$1` stands for the number of the first related event, and so on
  related: RunEvent[];
  index?: number; // the entry that the mistake is about
}

// By default, the mistake is in the event that is being examined.
type Finding = (Omit<Mistake, "rule" | "event"> & { event?: RunEvent }) | undefined;

// What all nodes have done before an event.
class History {
  commits: { event: RunEvent; index: number; logEnd: string }[] = []; // each increase of the highest commit index
  leaders = new Map<number, RunEvent>(); // by term: the election
  votes = new Map<string, { event: RunEvent; candidate: number }>(); // by voter and term: the first vote that was sent
  writtenVotes = new Set<string>(); // the voter, the term and the candidate of each vote that a node has begun to write
  commands = new Set<number>(); // the indexes at which leaders have appended commands of clients
  confirmations = new Map<number, { event: RunEvent; index: number }>(); // by node: the last confirmation of entries

  constructor(
    readonly logs: Logs,
    public voters?: number[], // unknown after a membership change
  ) {}

  add(event: RunEvent) {
    const { record, node } = event;
    const index = effectOf(event, "commit")?.index;
    if (index > (this.commits.at(-1)?.index ?? 0) && record.role === "leader") {
      this.commits.push({ event, index, logEnd: record.log_end });
    }
    if (effectOf(event, "happened", "became leader") && !this.leaders.has(record.in_term)) {
      this.leaders.set(record.in_term, event);
    }
    for (const { term, vote } of event.effects.filter((effect) => effect.kind === "writes" && effect.vote)) {
      this.writtenVotes.add(`${node} ${term} ${vote}`);
    }
    if (record.name === "propose" && effectOf(event, "answers", "appended")) {
      this.commands.add(parsePosition(record.log_end)[0]);
    }
    if (record.name === "change") {
      this.voters = undefined;
    }
    for (const { message, author } of messagesLeaving(event)) {
      const candidate = candidateOf(message);
      if (candidate && !this.votes.has(`${node} ${message.term}`)) {
        this.votes.set(`${node} ${message.term}`, { event: author, candidate });
      } else if (message.name === "append-accepted") {
        this.confirmations.set(node, { event: author, index: message.match });
      }
    }
  }

  // Returns the first committed entry that is missing in a log, and the commit of this entry.
  firstMissing(logEnd: string, commits = this.commits) {
    const lacks = (index: number, committed: string) =>
      this.logs.termAt(logEnd, index) !== this.logs.termAt(committed, index);
    const last = commits.at(-1);
    const commit =
      last && lacks(last.index, last.logEnd)
        ? commits.find((each) => lacks(each.index, each.logEnd))
        : undefined;
    return (
      commit && {
        ...commit,
        entry: nameOfEntries(`${commit.index}/${this.logs.termAt(commit.logEnd, commit.index)}`),
      }
    );
  }
}

function messagesLeaving(event: RunEvent) {
  const immediate = event.effects.filter(
    (effect) => effect.kind === "sends" && effect.after_write === undefined,
  );
  return [
    ...immediate.map((message) => ({ message, author: event })),
    ...(event.released ?? []).map(({ record, author }) => ({ message: record, author })),
  ];
}

// Returns the candidate that a message votes for: the sender of a vote request, or the receiver of a granted vote.
function candidateOf({ name, granted, node, to }: TraceRecord): number | undefined {
  return name === "request-vote" ? node : name === "vote-answer" && granted ? to : undefined;
}

export const namesOf = (nodes: number[]) => listOf(nodes.map((node) => `n${node}`));

// ---- Elections

function voteForOlderLog(event: RunEvent): Finding {
  const { name, last, log_end, from, node } = event.record;
  if (name !== "request-vote" || !effectOf(event, "sends", "vote-answer")?.granted) {
    return;
  }
  const [[theirIndex, theirTerm], [ownIndex, ownTerm]] = [last, log_end].map(parsePosition);
  if (ownTerm > theirTerm || (ownTerm === theirTerm && ownIndex > theirIndex)) {
    const text = say(
      `n${node} should have refused, because the candidate's log is older than its own. The log of n${from} ${endOfLog(last)}, but that of n${node} ${endOfLog(log_end)}.` +
        (theirIndex >= ownIndex
          ? " The log whose last entry has the higher term is the newer one, even if it is shorter."
          : ""),
      `n${node} 本应拒绝，因为候选人的日志比它自己的旧：n${from} 的日志${endOfLog(last)}，而 n${node} 的日志${endOfLog(log_end)}。` +
        (theirIndex >= ownIndex ? "比较的是任期的先后，而不是长度。" : ""),
    );
    return { text, related: [], index: ownIndex };
  }
}

function secondVote(event: RunEvent, { votes }: History): Finding {
  const vote = event.effects.find((effect) => effect.kind === "sends" && candidateOf(effect));
  const first = vote && votes.get(`${event.node} ${vote.term}`);
  if (first && first.candidate !== candidateOf(vote)) {
    const crash = findBack(event, (earlier) => isCrash(earlier) || earlier === first.event)!;
    const text = say(
      `A node may vote only once in a term, and n${event.node} has already voted for n${first.candidate} in term ${vote.term} (step $1).` +
        (crash && isCrash(crash) ? " It has forgotten this vote in its crash (step $2)." : ""),
      `每个节点在一个任期内只能投一次票，而 n${event.node} 在任期 ${vote.term} 已经投给了 n${first.candidate}（第 $1 步）。` +
        (crash && isCrash(crash) ? "它在崩溃时（第 $2 步）忘掉了这张票。" : ""),
    );
    return { text, related: [first.event, crash ?? first.event] };
  }
}

function electionWithoutMajority(event: RunEvent, { voters }: History): Finding {
  const votes =
    effectOf(event, "happened", "became leader") && votersOf(event).filter((node) => voters?.includes(node));
  if (voters && votes && 2 * votes.length <= voters.length) {
    const text = say(
      `This is no majority: n${event.node} has the votes of only ${votes.length} of the ${voters.length} voters for this term.`,
      `这不是多数：在这个任期，n${event.node} 只得到 ${voters.length} 个投票成员中 ${votes.length} 个的选票。`,
    );
    return { text, related: [] };
  }
}

function secondLeader(event: RunEvent, { leaders }: History): Finding {
  const first = effectOf(event, "happened", "became leader") && leaders.get(event.record.in_term);
  if (first) {
    const text = say(
      `Term ${event.record.in_term} already has a leader: n${first.node} (step $1).`,
      `任期 ${event.record.in_term} 已经有领导者了：n${first.node}（第 $1 步）。`,
    );
    return { text, related: [first] };
  }
}

function leaderWithoutCommittedEntry(event: RunEvent, history: History): Finding {
  if (!effectOf(event, "happened", "became leader")) {
    return;
  }
  const earlier = history.commits.filter((commit) => commit.event.record.in_term < event.record.in_term);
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
    (hasActed || event.record.is_last) &&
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
    return { text, related: [event.message?.author ?? event] };
  }
}

// ---- Disks

function answerBeforeWrite(event: RunEvent): Finding {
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
    if (message.name === "vote-answer" && message.granted && !isWritten) {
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
      text,
      event: restart,
      related: [confirmation.event, restart!.cause ?? restart!],
      index: confirmation.index,
    };
  }
}

// ---- Commits

function commitOfOlderTerm(event: RunEvent, { logs }: History): Finding {
  const { role, in_term, log_end, node } = event.record;
  const commit = effectOf(event, "commit");
  const term =
    commit?.role === "leader" && role === "leader" ? logs.termAt(log_end, commit.index) : undefined;
  if (term !== undefined && term < in_term) {
    const text = say(
      `Entry ${commit!.index} is from the earlier term ${term}, and n${node} leads term ${in_term}. A leader may count copies only for entries of its own term, because a later leader can still replace an older entry, even if a majority has it.`,
      `条目 ${commit!.index} 来自较早的任期 ${term}，而 n${node} 领导的是任期 ${in_term}。领导者只能靠统计副本来提交本任期的条目，因为旧任期的条目即使在多数节点上，也仍可能被后来的领导者覆盖。`,
    );
    return { text, related: [], index: commit!.index };
  }
}

function commitWithoutMajority(event: RunEvent, { logs, voters }: History): Finding {
  const commit = effectOf(event, "commit");
  if (!voters || commit?.role !== "leader" || event.record.role !== "leader") {
    return;
  }
  const { index } = commit;
  const holders = logs
    .holdersAfter(event, index, logs.termAt(event.record.log_end, index))
    .filter((node) => voters.includes(node));
  if (2 * holders.length <= voters.length) {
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
    return { text, related: [], index };
  }
}

function commitOfOtherEntry(event: RunEvent, { logs, commits }: History): Finding {
  const index = effectOf(event, "commit")?.index;
  const first = commits.find((commit) => commit.index >= index);
  const [own, other] = [event.record.log_end, first?.logEnd].map(
    (logEnd) => first && logs.termAt(logEnd, index),
  );
  if (first && own !== undefined && other !== undefined && own !== other) {
    const text = say(
      `n${event.node} now treats entry ${index} of term ${own} as committed. But in step $1, n${first.event.node} committed a different entry ${index}, which is of term ${other}.`,
      `n${event.node} 现在认为任期 ${own} 的条目 ${index} 已提交。但在第 $1 步，n${first.event.node} 已在同一位置提交了另一个条目，即任期 ${other} 的条目。`,
    );
    return { text, related: [first.event], index };
  }
}

function deletionWithoutConflict(event: RunEvent, { logs, confirmations }: History): Finding {
  const { name, log_end, node, from } = event.record;
  const before: string | undefined = event.previous?.record.log_end;
  if (name !== "append" || !before) {
    return;
  }
  const [index, term] = parsePosition(log_end);
  if (index < parsePosition(before)[0] && (index === 0 || logs.termAt(before, index) === term)) {
    const text = say(
      `n${node} deletes all entries after index ${index}, including ${nameOfEntries(before)}, although nothing in this message of n${from} conflicts with them. The message is late or a duplicate: n${node} has already handled a newer one, and may have acknowledged these entries.`,
      `n${from} 的这条消息与 n${node} 的日志并不冲突，只是一条迟到或重复的消息，n${node} 却删除了索引 ${index} 之后的全部条目（包括${nameOfEntries(before)}），而它可能已经确认过这些条目。`,
    );
    return { text, related: [confirmations.get(node)?.event ?? event], index: parsePosition(before)[0] };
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

// Each check, and the title of its mistake in English and in Chinese. The titles follow the name of the node.
const RULES: [check: (event: RunEvent, history: History) => Finding, english: string, chinese: string][] = [
  [messageOfOldTerm, "acted on a message of an old term.", "采纳了旧任期的消息。"],
  [
    voteForOlderLog,
    "voted for a candidate whose log was older than its own.",
    "把票投给了日志比自己旧的候选人。",
  ],
  [secondVote, "voted for two candidates in the same term.", "在同一个任期内给两个候选人投了票。"],
  [electionWithoutMajority, "became the leader without a majority.", "没有多数选票就成为了领导者。"],
  [secondLeader, "became the second leader of a term.", "成为了同一任期的第二个领导者。"],
  [
    leaderWithoutCommittedEntry,
    "became the leader without an entry that was already committed.",
    "缺少一个已提交的条目，却成为了领导者。",
  ],
  [
    answerBeforeWrite,
    "sent a message before its disk had saved what the message promises.",
    "在消息所承诺的内容写入磁盘之前就发出了消息。",
  ],
  [voteWithoutWrite, "did not save its vote on its disk.", "没有把选票写入磁盘。"],
  [confirmedEntryLostInCrash, "lost an entry that it had acknowledged.", "丢失了自己确认过的条目。"],
  [
    commitOfOlderTerm,
    "committed an entry of an earlier term, which could still be lost.",
    "提交了一个旧任期的条目，而这个条目仍可能丢失。",
  ],
  [
    commitWithoutMajority,
    "committed an entry that too few nodes had saved.",
    "提交了一个条目，但保存它的节点太少。",
  ],
  [
    commitOfOtherEntry,
    "committed an entry that contradicts an earlier commit.",
    "提交的条目与先前的提交相矛盾。",
  ],
  [deletionWithoutConflict, "deleted entries that it should have kept.", "删除了本应保留的条目。"],
  [staleRead, "allowed a read of outdated data.", "允许读取过时的数据。"],
];

// Returns the mistakes in the order of the events. `voters` are the first voters, if they are known.
export function findMistakes(events: RunEvent[], logs: Logs, voters?: number[]): Mistake[] {
  const history = new History(logs, voters);
  const mistakes: Mistake[] = [];
  for (const event of events.filter(({ group }) => group === 1)) {
    for (const [check, english, chinese] of RULES) {
      const finding = check(event, history);
      if (finding) {
        mistakes.push({ rule: english, event, title: `n${event.node} ${say(english, chinese)}`, ...finding });
      }
    }
    history.add(event);
  }
  return mistakes;
}
