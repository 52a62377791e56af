// Finds the events of a foreign trace at which a node seems to be too early or too late.
//
// A trace shows neither timers nor the scheduler, so a slow machine can cause the same symptoms as a bug. The limits
// come from the trace itself. Quorate's own runs are not checked: their timeouts adapt, and their nodes are paused.
import { say } from "../common/page";
import { endOfLog, formatDuration, isOlderLog, namesOf, parsePosition } from "../run/phrases";
import {
  type Run,
  type RunEvent,
  effectOf,
  entryOf,
  findBack,
  firstFrom,
  isCrash,
  isRestart,
  stateAfter,
} from "../run/run";
import type { ForeignTrace } from "./foreign";
import type { Part } from "./foreign_lines";
import type { Logs } from "./logs";
import {
  COMMITS,
  type Finding,
  LOGS,
  type Mistake,
  type Rule,
  SHORTEST_TIMEOUT,
  mistakeOf,
  rulesWithout,
} from "./mistakes";
import type { Goroutines } from "./test_output";

// A node should react to a message within this many microseconds, even if it polls.
const REACTION_TIME = 100_000;
// A node that has not done its work after this many microseconds seems to be blocked.
const BLOCKED_TIME = 1_000_000;
// A timer that fires within this many microseconds of a message may have fired before the message.
const RACE_TIME = 30_000;
// An election timer is overdue after this many typical timeouts.
const OVERDUE_TIMEOUTS = 3;
const REPEATED_SPLIT_VOTES = 4;
const REPEATED_REJECTIONS = 20;
const REPEATED_SNAPSHOTS = 10;

// What a node has done before an event, since its start.
class Past {
  refusals: RunEvent[] = []; // the vote requests that it has refused since `reset`
  splitVotes: RunEvent[] = []; // its latest campaigns, if each has met another candidate
  votes = new Map<number, RunEvent>(); // by voter, in its current campaign
  winner?: RunEvent; // as a candidate, it has heard from the leader of its term
  newerTerm?: RunEvent; // it has heard of a term that it has not adopted
  newerCandidate?: RunEvent; // it has refused a vote in a term that it has not adopted
  unanswered: RunEvent[] = []; // the requests since its last reply
  unapplied?: RunEvent; // since this event, it has had a committed entry to apply, and has applied none
  applied = 0;
  inherited = 0; // the length of its log when it was elected
  committable?: { event: RunEvent; index: number }; // it could have committed this index since this event
  confirmed = new Map<number, number>(); // by follower: the last entry that it has confirmed to this leader
  waiting = new Map<number, RunEvent>(); // by follower: since this confirmation, it has been sent no entry that it lacks
  rejections = new Map<number, RunEvent[]>(); // by follower: one for each round trip since it has accepted entries
  snapshots = new Map<number, RunEvent[]>(); // by follower: its confirmations of the same snapshot since it has accepted entries

  // `reset` is the last event at which Figure 2 restarts the election timer.
  constructor(
    public reset: RunEvent,
    private nodes: number,
  ) {}

  add(event: RunEvent) {
    this.addToElection(event);
    this.addToDuties(event);
    this.addToRejections(event);
    this.addToReplication(event);
  }

  private addToElection(event: RunEvent) {
    const { name, from, term, granted } = event.record;
    const after = stateAfter(event);
    const isRefusal = name === "request-vote" && effectOf(event, "sends")?.granted === false;
    if (after.role !== "candidate" || (campaigns(event) && this.splitVotes.at(-1) !== this.reset)) {
      this.splitVotes = [];
    }
    if (after.role !== "candidate" || campaigns(event)) {
      this.votes.clear();
      this.winner = undefined;
    } else if (term === after.in_term) {
      if (name === "vote-answer" && granted && !this.votes.has(from)) {
        this.votes.set(from, event);
      } else if (name === "append") {
        this.winner ??= event;
      } else if (isRefusal && this.splitVotes.at(-1) !== this.reset) {
        this.splitVotes.push(this.reset);
      }
    }
    if (resetsTimer(event)) {
      this.reset = event;
      this.refusals = [];
    } else if (isRefusal) {
      this.refusals.push(event);
    }
  }

  private addToDuties(event: RunEvent) {
    const { name, term, index, rpc, request_term } = event.record;
    const after = stateAfter(event);
    // A node may ignore the replies to its old requests, and vote requests while it has a leader.
    const isCurrentReply =
      after.role === "leader" && rpc === "AppendEntries" && request_term === after.in_term;
    if (effectOf(event, "happened")) {
      this.newerTerm = this.newerCandidate = undefined;
    } else if (term > after.in_term && name === "request-vote" && effectOf(event, "sends")) {
      this.newerCandidate ??= event;
    } else if (term > after.in_term && (isCurrentReply || name === "append")) {
      this.newerTerm ??= event;
    }
    const isRequest = ["append", "request-vote", "install-snapshot"].includes(name);
    if (isRequest && effectOf(event, "sends")) {
      this.unanswered = [];
    } else if (isRequest && term >= after.in_term) {
      this.unanswered.push(event);
    }
    if (name === "applied") {
      this.applied = index;
      this.unapplied = event.record.commit_before > index ? event : undefined;
    } else if (effectOf(event, "commit")?.index > this.applied) {
      this.unapplied ??= event;
    }
  }

  private addToReplication(event: RunEvent) {
    const { name, role, from, term, in_term, match, commit, commit_before, log_end } = event.record;
    const [last, lastTerm] = parsePosition(log_end);
    let index = Math.min(commit, effectOf(event, "sends", "append-accepted")?.match, last);
    if (effectOf(event, "happened", "became leader") || (role === "leader" && effectOf(event, "happened"))) {
      this.confirmed.clear();
      this.waiting.clear();
      this.committable = undefined;
      this.inherited = last;
    } else if (role === "leader" && term === in_term && match !== undefined) {
      this.confirmed.set(from, Math.max(match, this.confirmed.get(from) ?? 0));
      const ofMajority = [...this.confirmed.values()].sort((a, b) => b - a)[(this.nodes >> 1) - 1];
      index = ofMajority > this.inherited ? ofMajority : 0;
      if (this.confirmed.get(from)! >= last || lastTerm !== in_term) {
        this.waiting.delete(from);
      } else if (name === "append-accepted") {
        entryOf(this.waiting, from, () => event);
      }
    }
    for (const { to, name, prev, entries } of event.effects) {
      if (
        name === "install-snapshot" ||
        (entries > 0 && parsePosition(prev)[0] + entries > (this.confirmed.get(to) ?? 0))
      ) {
        this.waiting.delete(to);
      }
    }
    const committed = effectOf(event, "commit")?.index ?? commit_before;
    if (committed >= (this.committable?.index ?? 0)) {
      this.committable = index > committed ? { event, index } : undefined;
    }
  }

  private addToRejections(event: RunEvent) {
    const { name, role, from, term, in_term, match, prev } = event.record;
    if (name === "snapshot-accepted") {
      const earlier = this.snapshots.get(from) ?? [];
      this.snapshots.set(from, earlier[0]?.record.match === match ? [...earlier, event] : [event]);
    } else if (name === "append-accepted" && match > 0) {
      this.snapshots.delete(from);
    }
    // The count continues in a later term, because a follower that is never repaired often deposes its leader.
    if (match > 0) {
      this.rejections.delete(from);
    } else if (name === "append-rejected" && role === "leader" && term === in_term && prev > 0) {
      const earlier = entryOf(this.rejections, from, () => []);
      if ((event.message?.author.message?.time ?? 0) >= (earlier.at(-1)?.time ?? 0)) {
        earlier.push(event);
      }
    }
  }
}

interface Context {
  run: Run;
  logs: Logs;
  past: Past;
  timeout: number; // the typical election timeout
  heartbeat: number; // the typical time between two heartbeats
  interval: number; // the typical time between two requests of a leader to a follower, if it is longer than a burst
  applied: Set<number>; // the indexes that any node applies
  unsure: Set<Part>;
  goroutines: Goroutines[];
}

const campaigns = (event: RunEvent) => effectOf(event, "happened", "became candidate") !== undefined;

function resetsTimer(event: RunEvent): boolean {
  const { name, term, in_term, role } = event.record;
  return (
    role === "leader" ||
    campaigns(event) ||
    ((name === "append" || name === "install-snapshot") && term >= in_term) ||
    effectOf(event, "sends", "vote-answer")?.granted ||
    effectOf(event, "sends", "pre-vote") !== undefined
  );
}

export const medianOf = (values: number[]): number | undefined =>
  values.sort((a, b) => a - b)[values.length >> 1];

function blocked(event: RunEvent, { past: { unanswered }, goroutines }: Context): Finding {
  const holder = unanswered.at(-1)?.record.locked_by;
  const sender = goroutines.find(
    ({ state, servers }) => state.startsWith("chan send") && servers?.includes(`n${event.node}`),
  )?.where;
  if (unanswered.length >= 3 && event.time - unanswered[0].time > (holder ? REACTION_TIME : BLOCKED_TIME)) {
    const text = say(
      `n${event.node} has received ${unanswered.length} requests since step $1, and answers none of them. ` +
        (holder ? `Its mutex is still held: it was locked in ${holder}. ` : "") +
        (sender ? `A goroutine is blocked in ${sender}, where it sends to a channel. ` : "") +
        "Look for a return without Unlock, a second Lock, or a send to a channel that no goroutine reads.",
      `从第 $1 步起，n${event.node} 收到了 ${unanswered.length} 个请求，却一个也没有应答。` +
        (holder ? `它的锁一直没有释放，加锁的位置是 ${holder}。` : "") +
        (sender ? `有一个 goroutine 阻塞在 ${sender}，它在那里向 channel 发送。` : "") +
        "请检查：是否返回前忘了解锁、重复加锁，或者往没有 goroutine 接收的 channel 里发送。",
    );
    return { text, related: [unanswered[0]], where: holder ?? sender };
  }
}

function newerTermIgnored(event: RunEvent, { past: { newerTerm } }: Context): Finding {
  if (newerTerm && event.time - newerTerm.time > REACTION_TIME) {
    const { name, term, node, in_term } = newerTerm.record;
    const [field, time] = [
      name === "append" ? "args.Term" : "reply.Term",
      formatDuration(event.time - newerTerm.time),
    ];
    const text = say(
      `n${node} has heard of term ${term} in step $1, but ${time} later it is still in term ${in_term}. A higher term in any request or reply must turn a node into a follower of this term. Check that you compare ${field} with currentTerm.`,
      `n${node} 在第 $1 步就得知了任期 ${term}，但 ${time} 之后仍在任期 ${in_term}。任何请求或应答里的任期更高时，节点都必须成为该任期的跟随者。请检查是否比较了 ${field} 和 currentTerm。`,
    );
    return { text, related: [newerTerm], where: newerTerm.record.where };
  }
}

function termOfRefusedVote(event: RunEvent, { past: { newerCandidate } }: Context): Finding {
  if (newerCandidate && event.time - newerCandidate.time > REACTION_TIME) {
    const { term, node, from, in_term, where } = newerCandidate.record;
    const text = say(
      `In step $1, n${node} has answered a RequestVote of n${from} for term ${term}, but it has remained in term ${in_term}. Adopt a higher term first, and only then decide about the vote. Otherwise, a node with a good log stays behind the terms of a candidate that cannot win.`,
      `n${node} 在第 $1 步应答了 n${from} 任期 ${term} 的 RequestVote，却仍留在任期 ${in_term}。请先采用更高的任期，再决定是否投票。否则日志够新的节点，任期会一直落后于选不上的候选人。`,
    );
    return { text, related: [newerCandidate], where };
  }
}

function winnerIgnored(event: RunEvent, { past: { winner } }: Context): Finding {
  if (winner && event.time - winner.time > REACTION_TIME) {
    const { node, from, term } = winner.record;
    const text = say(
      `n${node} has heard in step $1 that n${from} leads term ${term}, but has remained a candidate. AppendEntries must turn a candidate into a follower also if the terms are equal.`,
      `n${node} 在第 $1 步就得知 n${from} 是任期 ${term} 的领导者，却仍是候选人。即使任期相等，AppendEntries 也必须让候选人变回跟随者。`,
    );
    return { text, related: [winner], where: winner.record.where };
  }
}

function majorityIgnored(event: RunEvent, { past, run }: Context): Finding {
  const deciding = [...past.votes.values()][(run.nodes.length >> 1) - 1];
  if (deciding && event.time - deciding.time > REACTION_TIME) {
    const [voters, time] = [
      namesOf([event.node, ...past.votes.keys()].sort()),
      formatDuration(event.time - deciding.time),
    ];
    const text = say(
      `n${event.node} has the votes of ${voters}, which has been a majority since step $2. But it has remained a candidate for ${time}. It seems to wait for the answers of all peers. Count each vote when it arrives, including the candidate's own.`,
      `n${event.node} 得到了 ${voters} 的选票，从第 $2 步起就已是多数，却在 ${time} 之后仍是候选人。它似乎在等所有节点的应答。请在每张选票到达时立即计票，并算上自己的一票。`,
    );
    return { text, related: [past.reset, deciding], where: past.reset.record.where };
  }
}

function equalTimeouts(event: RunEvent, { past }: Context): Finding {
  const earlier = past.splitVotes.slice(-REPEATED_SPLIT_VOTES);
  const waits = earlier.map(({ time }, i) => (earlier[i + 1] ?? event).time - time);
  if (
    campaigns(event) &&
    waits.length === REPEATED_SPLIT_VOTES &&
    Math.max(...waits) < 1.03 * Math.min(...waits)
  ) {
    const text = say(
      `Since step $1, n${event.node} has split the votes with another candidate ${waits.length} times, and has waited ${formatDuration(waits[0])} each time. Draw a new random timeout for each election.`,
      `从第 $1 步起，n${event.node} 连续 ${waits.length} 次与其他候选人平分选票，而且每次都等待 ${formatDuration(waits[0])}。请为每次选举重新随机选取超时时间。`,
    );
    return { text, related: [...earlier, ...past.refusals] };
  }
}

function earlyElection(event: RunEvent, { past: { reset }, timeout, heartbeat }: Context): Finding {
  const wait = event.time - reset.time;
  const hasAgreed =
    (reset.record.name === "append" && effectOf(reset, "sends")) ||
    effectOf(reset, "sends", "vote-answer")?.granted;
  if (
    campaigns(event) &&
    event.record.role === "follower" &&
    hasAgreed &&
    wait > RACE_TIME &&
    wait < Math.max(heartbeat, timeout / 4)
  ) {
    const text = say(
      `Only ${formatDuration(wait)} have passed since step $1. An AppendEntries of the leader, even a rejected one, and a granted vote must restart the election timer. Check that they do, and that no timer of an earlier role or round can still fire.`,
      `距离第 $1 步只过了 ${formatDuration(wait)}。收到领导者的 AppendEntries（即使拒绝了它）或投出选票时，必须重置选举定时器。请检查是否重置了，以及先前角色或轮次的定时器是否还会触发。`,
    );
    return { text, related: [reset] };
  }
}

// If a node campaigns after its leader has long sent it nothing, returns the leader, and its last request or else
// its election.
function silenceBefore(event: RunEvent, { run, interval }: Context) {
  if (!campaigns(event)) {
    return undefined;
  }
  for (const leader of run.nodes.filter((node) => node !== event.node)) {
    const { periods, links, events } = run.replica(leader);
    const period = periods[firstFrom(periods, event.time) - 1];
    if (period?.role !== "leader" || period.term < event.record.in_term) {
      continue;
    }
    const messages = links.get(event.node)?.messages ?? [];
    const request = messages
      .slice(firstFrom(messages, period.time), firstFrom(messages, event.time))
      .findLast(({ record }) => record.name === "append" || record.name === "install-snapshot");
    const since = request?.author ?? events[firstFrom(events, period.time)];
    const reply = request?.receiver && run.replica(event.node).links.get(leader)?.messages;
    const answered = reply?.[firstFrom(reply, request!.arrives!)]?.arrives ?? Infinity;
    if (event.time - since.time > 2 * REACTION_TIME) {
      const isWaiting =
        request !== undefined &&
        answered > event.time - 2 * REACTION_TIME &&
        event.time - since.time > 2 * interval;
      return { leader, since, isWaiting, time: formatDuration(event.time - since.time) };
    }
  }
}

function silentLeader(event: RunEvent, context: Context): Finding {
  const silence = silenceBefore(event, context);
  if (silence && !silence.isWaiting) {
    const { leader, since, time } = silence;
    const text = say(
      `n${leader} still leads, but has sent nothing to n${event.node} in the ${time} since step $1. A new leader must send heartbeats at once, their interval must be much shorter than the election timeout, and a heartbeat must not wait for the reply of another peer.`,
      `n${leader} 仍是领导者，但在第 $1 步之后的 ${time} 里没有给 n${event.node} 发过任何消息。新领导者必须立即发送心跳，心跳间隔必须远小于选举超时，发送心跳时也不能等待其他节点的应答。`,
    );
    return { text, related: [since], node: leader, where: since.record.where };
  }
}

function waitingLeader(event: RunEvent, context: Context): Finding {
  const silence = silenceBefore(event, context);
  if (silence?.isWaiting) {
    const { leader, since, time } = silence;
    const text = say(
      `n${leader} still leads, but has sent nothing to n${event.node} in the ${time} since step $1. It seems to wait for the reply to that request, which is lost or late. Send each heartbeat in a goroutine of its own, even if the previous call has not returned.`,
      `n${leader} 仍是领导者，但在第 $1 步之后的 ${time} 里没有给 n${event.node} 发过任何消息。它似乎在等那个请求的应答，而应答丢失或迟到了。请在单独的 goroutine 里发送每个心跳，即使上一次调用还没有返回。`,
    );
    return { text, related: [since], node: leader, where: since.record.where };
  }
}

// Returns a sentence about an overdue election timer, and whether the refused vote requests can explain it.
function overdueTimer(
  { node, time, record }: RunEvent,
  { past: { reset, refusals, unanswered }, timeout }: Context,
) {
  if (record.role === "leader" || time - reset.time <= OVERDUE_TIMEOUTS * timeout || unanswered.length > 0) {
    return undefined;
  }
  const [wait, usual] = [time - reset.time, timeout].map(formatDuration);
  const text = say(
    `In the ${wait} since step $1, n${node} has heard no leader and granted no vote, but has begun no election. The usual timeout in this run is ${usual}. `,
    `在第 $1 步之后的 ${wait} 里，n${node} 没有收到领导者的消息，也没有投票，却没有发起选举。这次运行中通常的超时是 ${usual}。`,
  );
  return { text, isExplained: refusals.length >= 2 && reset.record.role !== "leader" };
}

function timerResetByRefusal(event: RunEvent, context: Context): Finding {
  const overdue = overdueTimer(event, context);
  if (overdue?.isExplained) {
    const { reset, refusals } = context.past;
    const text = say(
      `Meanwhile, it has refused ${refusals.length} vote requests, the first in step $2. Only a granted vote may restart the timer. Otherwise, a candidate that cannot win holds back the nodes that can.`,
      `其间它拒绝了 ${refusals.length} 个投票请求，第一次在第 $2 步。只有投出选票时才能重置定时器，否则选不上的候选人会一直拖住能选上的节点。`,
    );
    return {
      text: overdue.text + text,
      related: [reset, ...refusals.slice(0, 4)],
      where: refusals[0].record.where,
    };
  }
}

function missingElection(event: RunEvent, context: Context): Finding {
  const overdue = overdueTimer(event, context);
  if (overdue && !overdue.isExplained) {
    const text =
      event.record.role === "candidate"
        ? say(
            "A candidate that has not won must begin a new election when its timer runs out.",
            "没有当选的候选人必须在定时器到期时发起新一轮选举。",
          )
        : say(
            "Check that the timer also runs after a leader or a candidate has become a follower.",
            "请检查领导者或候选人变回跟随者之后，定时器是否还在运行。",
          );
    const { reset, refusals } = context.past;
    const other =
      refusals.length > 0
        ? say(
            " Also check that a refused vote (step $2) does not restart the timer.",
            "也请确认拒绝投票（第 $2 步）不会重置定时器。",
          )
        : "";
    return { text: overdue.text + text + other, related: [reset, ...refusals.slice(0, 1)], where: undefined };
  }
}

function slowRepair({ record, time }: RunEvent, { past }: Context): Finding {
  const { name, node, from, prev } = record;
  const rejections = (name === "append-rejected" && past.rejections.get(from)) || [];
  if (rejections.length >= REPEATED_REJECTIONS && time - rejections[0].time > BLOCKED_TIME) {
    const [first] = rejections;
    const text = say(
      `n${from} has rejected AppendEntries of n${node} in ${rejections.length} round trips in a row. prevLogIndex was ${first.record.prev} in step $1, and is ${prev} now. Each rejection must lower nextIndex, preferably by a whole term. Check the conflict index in the reply, how the leader uses it, and that it sends its snapshot if it has discarded the entries.`,
      `n${from} 连续 ${rejections.length} 次往返都拒绝了 n${node} 的 AppendEntries。prevLogIndex 在第 $1 步是 ${first.record.prev}，现在是 ${prev}。每次被拒绝都必须减小 nextIndex，最好一次跳过整个任期。请检查应答里的冲突位置，领导者怎样使用它，以及条目已被丢弃时是否改发快照。`,
    );
    return { text, related: [first] };
  }
}

function repeatedSnapshot({ record, time }: RunEvent, { past }: Context): Finding {
  const { name, node, from, match } = record;
  const earlier = (name === "snapshot-accepted" && past.snapshots.get(from)) || [];
  if (
    earlier.length >= REPEATED_SNAPSHOTS &&
    earlier[0].record.match === match &&
    time - earlier[0].time > BLOCKED_TIME
  ) {
    const text = say(
      `Since step $1, n${from} has confirmed the snapshot up to index ${match} ${earlier.length} times, and has accepted no entries after it. After the reply, n${node} must set nextIndex to ${match + 1}. Also check that both sides can use the last entry of a snapshot as prevLogIndex.`,
      `从第 $1 步起，n${from} 已经 ${earlier.length} 次确认了到索引 ${match} 为止的快照，却没有接受过它之后的条目。收到应答后，n${node} 必须把 nextIndex 设为 ${match + 1}。也请检查双方能否把快照的最后一个条目用作 prevLogIndex。`,
    );
    return { text, related: [earlier[0]] };
  }
}

function rejectionOfMatch(event: RunEvent, { logs }: Context): Finding {
  const {
    name,
    node,
    from,
    term,
    in_term,
    prev,
    entries,
    log_end,
    log_changes,
    commit_before,
    snapshot_end,
  } = event.record;
  if (
    name !== "append" ||
    entries === 0 ||
    term !== in_term ||
    !effectOf(event, "sends", "append-rejected")
  ) {
    return;
  }
  const [index, wanted] = parsePosition(prev);
  // A follower may reject an old request, whose entries it has committed or stored already.
  const isOld =
    index < Math.max(commit_before, snapshot_end) ||
    (parsePosition(log_end)[1] === term && index < parsePosition(log_end)[0]);
  const isUnchanged = log_end === event.previous!.record.log_end && !log_changes;
  if (!isOld && isUnchanged && (index === 0 || logs.termAt(log_end, index) === wanted)) {
    const text = say(
      `The request of n${from} has the current term, prevLogIndex ${index} and prevLogTerm ${wanted}, and the log of n${node} matches this. Check the bounds of your comparison, also for an empty log and for the last entry of a snapshot, and that the reply says success.`,
      `n${from} 的请求属于当前任期，prevLogIndex 是 ${index}，prevLogTerm 是 ${wanted}，与 n${node} 的日志相符。请检查比较时的边界（包括空日志和快照的最后一个条目），以及应答是否设置了 success。`,
    );
    return { text, related: [event.message?.author ?? event] };
  }
}

function refusalOfGoodCandidate(event: RunEvent): Finding {
  const { name, node, from, term, in_term, last, log_end, log_changes, lastLogIndex, lastLogTerm } =
    event.record;
  const sender = event.message && stateAfter(event.message.author);
  const isRefused =
    name === "request-vote" &&
    sender?.in_term === term &&
    effectOf(event, "sends", "vote-answer")?.granted === false;
  if (
    isRefused &&
    term > in_term &&
    stateAfter(event).in_term === term &&
    last &&
    !isOlderLog(last, log_end) &&
    !log_changes
  ) {
    const claim =
      lastLogIndex === undefined
        ? ""
        : say(
            ` The request has lastLogIndex ${lastLogIndex} and lastLogTerm ${lastLogTerm}.`,
            `请求里的 lastLogIndex 是 ${lastLogIndex}，lastLogTerm 是 ${lastLogTerm}。`,
          );
    const text = say(
      `Term ${term} is new to n${node}, so its vote is free. The log of n${from} ${endOfLog(last)}, and that of n${node} ${endOfLog(log_end)}.${claim} Clear votedFor in a new term. Compare the last terms first, and the indexes only if the terms are equal.`,
      `任期 ${term} 对 n${node} 来说是新的，所以它还有票可投。n${from} 的日志${endOfLog(last)}，n${node} 的日志${endOfLog(log_end)}。${claim}进入新任期时请清空 votedFor。先比较最后的任期，任期相同时才比较索引。`,
    );
    return { text, related: [event.message?.author ?? event] };
  }
}

// Replaces the previous rule if the logs are unknown: of two logs, one is always at least as new as the other.
function mutualRefusal(event: RunEvent, { unsure }: Context): Finding {
  const refuses = (each: RunEvent, candidate: number) => {
    const { name, from, term, in_term } = each.record;
    return (
      name === "request-vote" &&
      from === candidate &&
      term > in_term &&
      stateAfter(each).in_term === term &&
      effectOf(each, "sends", "vote-answer")?.granted === false
    );
  };
  const mayChangeLog = (each: RunEvent) =>
    each.record.role === "leader" ||
    isRestart(each) ||
    ["append", "install-snapshot"].includes(each.record.name);
  const { node, from } = event.record;
  if (!unsure.has("log") || !event.message || !refuses(event, from) || mayChangeLog(event)) {
    return;
  }
  const other = findBack(event.message.author, (each) => mayChangeLog(each) || refuses(each, node));
  const request = other && !mayChangeLog(other) && other.message?.author;
  if (request && findBack(event, (each) => each === request || mayChangeLog(each)) === request) {
    const [own, theirs] = [other, event].map(
      ({ record }) => `lastLogIndex ${record.lastLogIndex ?? "?"}, lastLogTerm ${record.lastLogTerm ?? "?"}`,
    );
    const text = say(
      `n${from} has refused n${node} in step $1 (${own}), and now n${node} refuses n${from} (${theirs}). Both votes were free, and no log has changed, so one of the two logs must be new enough. Check how a candidate fills in these fields, how a voter compares them, and that a new term clears votedFor.`,
      `n${from} 在第 $1 步拒绝了 n${node}（${own}），现在 n${node} 又拒绝了 n${from}（${theirs}）。双方都还有票可投，日志也没有变化，所以必有一方的日志足够新。请检查候选人怎样填写这些字段、投票者怎样比较它们，以及新任期是否清空了 votedFor。`,
    );
    return { text, related: [other] };
  }
}

function unsentEntries({ record, time }: RunEvent, { past: { waiting, confirmed } }: Context): Finding {
  const { name, node, from, role, log_end, next_index } = record;
  const since = name === "append-accepted" && role === "leader" && waiting.get(from);
  if (since && time - since.time > BLOCKED_TIME) {
    const [wait, next] = [formatDuration(time - since.time), next_index?.[from]];
    const text = say(
      `n${from} has confirmed only the entries up to ${confirmed.get(from)}, and the log of n${node} ${endOfLog(log_end)}. But in the ${wait} since step $1, n${node} has sent it none of the others.${next === undefined ? "" : ` nextIndex[${from}] is ${next}.`} Let each heartbeat carry the entries from nextIndex on, so that a lost or rejected request is repeated.`,
      `n${from} 只确认到条目 ${confirmed.get(from)}，而 n${node} 的日志${endOfLog(log_end)}。但在第 $1 步之后的 ${wait} 里，n${node} 没有给它发过其余的条目。${next === undefined ? "" : `nextIndex[${from}] 是 ${next}。`}请让每个心跳都带上从 nextIndex 开始的条目，这样丢失或被拒绝的请求才会重发。`,
    );
    return { text, related: [since] };
  }
}

function missingCommit({ node, time, record }: RunEvent, { past: { committable } }: Context): Finding {
  if (committable && time - committable.event.time > BLOCKED_TIME) {
    const { event, index } = committable;
    const [wait, commit] = [formatDuration(time - event.time), record.commit_before];
    const text =
      event.record.role === "leader"
        ? say(
            `Since step $1, a majority has confirmed entry ${index} of the current term. But ${wait} later, the commitIndex of n${node} is still ${commit}. Check how you set matchIndex, that you count the leader itself, and that an entry of an older term does not end the search.`,
            `从第 $1 步起，多数节点已确认了本任期的条目 ${index}。但 ${wait} 之后，n${node} 的 commitIndex 仍是 ${commit}。请检查 matchIndex 是怎样设置的、是否算上了领导者自己，以及查找是否在旧任期的条目处提前结束。`,
          )
        : say(
            `In step $1, n${node} has accepted a request which says that entry ${index} is committed. But ${wait} later, its commitIndex is still ${commit}. Each accepted AppendEntries, also a heartbeat, must raise it to min(leaderCommit, the last entry of the request).`,
            `n${node} 在第 $1 步接受的请求表明条目 ${index} 已提交。但 ${wait} 之后，它的 commitIndex 仍是 ${commit}。每个被接受的 AppendEntries（包括心跳）都必须把它提高到 min(leaderCommit, 请求的最后一个条目)。`,
          );
    return { text, related: [event], where: event.record.where };
  }
}

function missingApply(
  event: RunEvent,
  { past: { unapplied, applied: last }, applied, logs }: Context,
): Finding {
  if (!unapplied || event.time - unapplied.time <= BLOCKED_TIME) {
    return;
  }
  const index = effectOf(unapplied, "commit")?.index ?? unapplied.record.commit_before;
  // No node applies the empty entry of a new leader, and a restarted node need not apply its snapshot.
  const isCommand =
    applied.has(index) || (event.record.name === "end" && logs.commandAt(event.record.log_end, index));
  if (isCommand && index > Math.max(last, event.record.snapshot_end)) {
    const time = formatDuration(event.time - unapplied.time);
    const text = say(
      `n${event.node} has known since step $1 that entry ${index} is committed, but has applied nothing for ${time}. Check that each increase of commitIndex wakes the code that applies entries, and that this code includes the entry at commitIndex.`,
      `n${event.node} 从第 $1 步起就知道条目 ${index} 已提交，却在 ${time} 里没有执行任何条目。请检查每次 commitIndex 增加时是否都会唤醒执行条目的代码，以及这段代码是否包含 commitIndex 处的条目。`,
    );
    return { text, related: [unapplied], where: unapplied.record.where };
  }
}

// A mistake can cause the symptoms of the rules below it, so the page lists the suspicions in this order.
const RULES: Rule<Context>[] = [
  [blocked, "Figure 2, Followers", "stopped answering requests.", "不再应答请求。"],
  [
    majorityIgnored,
    "Figure 2, Candidates; §5.2",
    "had a majority of the votes, but did not become the leader.",
    "得到了多数选票，却没有成为领导者。",
  ],
  [
    winnerIgnored,
    "Figure 2, Candidates; §5.2",
    "remained a candidate after another node had won.",
    "在其他节点当选之后仍是候选人。",
  ],
  [newerTermIgnored, "Figure 2, All Servers; §5.1", "ignored a higher term.", "忽略了更高的任期。"],
  [
    termOfRefusedVote,
    "Figure 2, All Servers; §5.1",
    "did not adopt the higher term of a RequestVote.",
    "没有采用 RequestVote 里更高的任期。",
  ],
  [
    rejectionOfMatch,
    "Figure 2, AppendEntries; §5.3",
    "rejected entries that fit its log.",
    "拒绝了与自己的日志相符的条目。",
    COMMITS,
  ],
  [equalTimeouts, "§5.2", "used the same election timeout again and again.", "一再使用相同的选举超时。"],
  [
    repeatedSnapshot,
    "Figure 13; §7",
    "sent the same snapshot again and again.",
    "一再发送同一个快照。",
    LOGS,
  ],
  [
    slowRepair,
    "Figure 2, Leaders; §5.3",
    "lowered nextIndex too slowly, or not at all.",
    "回退 nextIndex 太慢，或者根本没有回退。",
  ],
  [
    silentLeader,
    "Figure 2, Leaders; §5.6",
    "sent no heartbeat for a whole election timeout.",
    "在整个选举超时期间没有发送心跳。",
  ],
  [
    waitingLeader,
    "Figure 2, Leaders; §5.2",
    "sent no heartbeat while it waited for a reply.",
    "在等待应答期间没有发送心跳。",
  ],
  [earlyElection, "Figure 2, Followers; §5.2", "began an election too early.", "过早地发起了选举。"],
  [
    missingElection,
    "Figure 2, Followers, Candidates; §5.2",
    "did not begin an election when it was due.",
    "到了该选举的时候却没有发起选举。",
  ],
  [
    timerResetByRefusal,
    "Figure 2, Followers; §5.2",
    "restarted its election timer when it refused a vote.",
    "拒绝投票时也重置了选举定时器。",
  ],
  [
    refusalOfGoodCandidate,
    "Figure 2, RequestVote, rule 2; §5.4.1",
    "refused a vote that it should have granted.",
    "拒绝了本应投出的票。",
    LOGS,
  ],
  [
    mutualRefusal,
    "Figure 2, RequestVote, rule 2; §5.4.1",
    "and another candidate refused each other's votes.",
    "与另一个候选人互相拒绝投票。",
  ],
  [
    unsentEntries,
    "Figure 2, Leaders; §5.3",
    "did not send the entries that a follower lacks.",
    "没有发送跟随者缺少的条目。",
    LOGS,
  ],
  [
    missingCommit,
    "Figure 2, Leaders, AppendEntries, rule 5; §5.3",
    "did not raise its commitIndex.",
    "没有提高 commitIndex。",
    COMMITS,
  ],
  [
    missingApply,
    "Figure 2, All Servers; §5.3",
    "did not apply a committed entry.",
    "没有执行已提交的条目。",
    ["commit"],
  ],
];

function forEachEvent(run: Run, visit: (event: RunEvent, past: Past) => void) {
  const pasts = new Map<number, Past>();
  for (const event of run.events.filter((each) => each.group === 1 && !isCrash(each))) {
    if (isRestart(event)) {
      pasts.delete(event.node);
    }
    const past = entryOf(pasts, event.node, () => new Past(event, run.nodes.length));
    visit(event, past);
    past.add(event);
  }
}

function intervalOfRequests({ replicas }: Run): number {
  const pauses = [...replicas.values()]
    .flatMap(({ links }) => [...links.values()])
    .map(({ messages }) => messages.filter(({ record }) => record.name === "append"))
    .flatMap((requests) =>
      requests.slice(1).map(({ time, term }, i) => (term === requests[i].term ? time - requests[i].time : 0)),
    );
  return medianOf(pauses.filter((pause) => pause > RACE_TIME)) ?? 0;
}

// Returns the suspicions in the order of the rules. If a symptom lasts, the result has its last event.
export function findSuspicions(run: Run, logs: Logs, { unsure, goroutines }: ForeignTrace): Mistake[] {
  const [timeouts, heartbeats]: number[][] = [[], []];
  const applied = new Set<number>();
  const hasPreVote = run.events.some((event) => effectOf(event, "sends", "pre-vote"));
  forEachEvent(run, (event, { reset, refusals }) => {
    const { name, entries, index, role } = event.record;
    const wait = event.time - reset.time;
    if (hasPreVote ? effectOf(event, "sends", "pre-vote") : campaigns(event)) {
      if (refusals.length < 2 && role !== "leader" && wait > REACTION_TIME) {
        timeouts.push(wait);
      }
    } else if (
      name === "append" &&
      entries === 0 &&
      reset.record.name === "append" &&
      wait < SHORTEST_TIMEOUT // A longer pause suggests lost messages.
    ) {
      heartbeats.push(wait);
    } else if (name === "applied" && !event.record.snapshot) {
      applied.add(index);
    }
  });
  const [timeout, heartbeat] = [medianOf(timeouts) ?? BLOCKED_TIME, medianOf(heartbeats) ?? 0];
  const interval = intervalOfRequests(run);
  const rules = rulesWithout(unsure, RULES);
  const found = rules.map(() => new Map<RunEvent, Mistake>()); // by the event at which the symptom begins
  forEachEvent(run, (event, past) => {
    const context = { run, logs, past, timeout, heartbeat, interval, applied, unsure, goroutines };
    rules.forEach((rule, i) => {
      const mistake = mistakeOf(rule, event, context);
      if (mistake) {
        found[i].set(mistake.related[0], { ...mistake, isSuspicion: true });
      }
    });
  });
  return found.flatMap((ofRule) => [...ofRule.values()]);
}
