// Finds the events of a foreign trace at which a node seems to be too early or too late.
//
// A trace shows neither timers nor the scheduler, so a slow machine can cause the same symptoms as a bug. The limits
// come from the trace itself. Quorate's own runs are not checked: their timeouts adapt, and their nodes are paused.
import { say } from "../common/page";
import { type Run, type RunEvent, effectOf, entryOf, isCrash, isRestart, stateAfter } from "../run/run";
import { formatDuration, namesOf } from "../run/words";
import { type Finding, type Mistake, type Rule, SHORTEST_TIMEOUT, mistakeOf } from "./mistakes";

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

// What a node has done before an event, since its start.
class Past {
  refusals: RunEvent[] = []; // the vote requests that it has refused since `reset`
  splitVotes: RunEvent[] = []; // its latest campaigns, if each has met another candidate
  votes = new Map<number, RunEvent>(); // by voter, in its current campaign
  winner?: RunEvent; // as a candidate, it has heard from the leader of its term
  newerTerm?: RunEvent; // it has heard of a term that it has not adopted
  unanswered: RunEvent[] = []; // the requests since its last reply or change
  unapplied?: RunEvent; // the oldest commit since it has last applied an entry
  applied = 0;
  rejections = new Map<number, RunEvent[]>(); // by follower: one for each round trip since it has accepted entries

  // `reset` is the last event at which Figure 2 restarts the election timer.
  constructor(public reset: RunEvent) {}

  add(event: RunEvent) {
    this.addToElection(event);
    this.addToDuties(event);
    this.addToRejections(event);
  }

  private addToElection(event: RunEvent) {
    const { name, from, term, granted } = event.record;
    const after = stateAfter(event);
    const isRefusal = name === "request-vote" && !effectOf(event, "sends")?.granted;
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
      this.newerTerm = undefined;
    } else if (term > after.in_term && (isCurrentReply || name === "append")) {
      this.newerTerm ??= event;
    }
    if (event.effects.length > 0 && name !== "send") {
      this.unanswered = [];
    } else if (["append", "request-vote", "install-snapshot"].includes(name) && term >= after.in_term) {
      this.unanswered.push(event);
    }
    if (name === "applied") {
      this.applied = index;
      this.unapplied = undefined;
    } else if (effectOf(event, "commit")?.index > this.applied) {
      this.unapplied ??= event;
    }
  }

  private addToRejections(event: RunEvent) {
    const { name, role, from, term, in_term, match } = event.record;
    if (role !== "leader") {
      this.rejections.clear();
    } else if (match > 0) {
      this.rejections.delete(from);
    } else if (name === "append-rejected" && term === in_term) {
      const earlier = entryOf(this.rejections, from, () => []);
      if ((event.message?.author.message?.time ?? 0) >= (earlier.at(-1)?.time ?? 0)) {
        earlier.push(event);
      }
    }
  }
}

interface Context {
  run: Run;
  past: Past;
  timeout: number; // the typical election timeout
  heartbeat: number; // the typical time between two heartbeats
  applied: Set<number>; // the indexes that any node applies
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

function blocked(event: RunEvent, { past: { unanswered } }: Context): Finding {
  const holder = unanswered.at(-1)?.record.locked_by;
  if (unanswered.length >= 3 && event.time - unanswered[0].time > (holder ? REACTION_TIME : BLOCKED_TIME)) {
    const text = say(
      `n${event.node} has received ${unanswered.length} requests since step $1, and answers none of them. ` +
        (holder ? `Its mutex is still held: it was locked in ${holder}. ` : "") +
        "Look for a return without Unlock, a second Lock, or a send to a channel that no goroutine reads.",
      `从第 $1 步起，n${event.node} 收到了 ${unanswered.length} 个请求，却一个也没有应答。` +
        (holder ? `它的锁一直没有释放，加锁的位置是 ${holder}。` : "") +
        "请检查：是否返回前忘了解锁、重复加锁，或者往没有 goroutine 接收的 channel 里发送。",
    );
    return { text, related: [unanswered[0]] };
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
    return { text, related: [newerTerm] };
  }
}

function winnerIgnored(event: RunEvent, { past: { winner } }: Context): Finding {
  if (winner && event.time - winner.time > REACTION_TIME) {
    const { node, from, term } = winner.record;
    const text = say(
      `n${node} has heard in step $1 that n${from} leads term ${term}, but has remained a candidate. AppendEntries must turn a candidate into a follower also if the terms are equal.`,
      `n${node} 在第 $1 步就得知 n${from} 是任期 ${term} 的领导者，却仍是候选人。即使任期相等，AppendEntries 也必须让候选人变回跟随者。`,
    );
    return { text, related: [winner] };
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
    return { text, related: [past.reset, deciding] };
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
    effectOf(reset, "sends", "append-accepted") ?? effectOf(reset, "sends", "vote-answer")?.granted;
  if (
    campaigns(event) &&
    event.record.role === "follower" &&
    hasAgreed &&
    wait > RACE_TIME &&
    wait < Math.max(heartbeat, timeout / 4)
  ) {
    const text = say(
      `Only ${formatDuration(wait)} have passed since step $1. An AppendEntries of the leader and a granted vote must restart the election timer. Check that they do, and that no timer of an earlier role or round can still fire.`,
      `距离第 $1 步只过了 ${formatDuration(wait)}。收到领导者的 AppendEntries 或投出选票时，必须重置选举定时器。请检查是否重置了，以及先前角色或轮次的定时器是否还会触发。`,
    );
    return { text, related: [reset] };
  }
}

function silentLeader(event: RunEvent, { past: { reset }, run }: Context): Finding {
  if (
    !campaigns(event) ||
    !effectOf(reset, "sends", "append-accepted") ||
    event.time - reset.time < 2 * REACTION_TIME
  ) {
    return;
  }
  const { from, term } = reset.record;
  const lastMessage = (a: number, b: number) =>
    run
      .replica(a)
      .links.get(b)
      ?.messages.findLast(({ time }) => time < event.time);
  const period = run.replica(from).periods.findLast(({ time }) => time < event.time)!;
  // A leader may wait for the reply of a follower before it sends the next request to this follower.
  const answered = lastMessage(event.node, from)?.arrives ?? Infinity;
  if (
    period.role === "leader" &&
    period.term === term &&
    lastMessage(from, event.node) === reset.message &&
    answered < event.time - 2 * REACTION_TIME
  ) {
    const time = formatDuration(event.time - reset.time);
    const text = say(
      `n${from} still leads, but has sent nothing to n${event.node} in the ${time} since step $1. The heartbeat interval must be much shorter than the election timeout, and a heartbeat must not wait for the reply of another peer.`,
      `n${from} 仍是领导者，但在第 $1 步之后的 ${time} 里没有给 n${event.node} 发过任何消息。心跳间隔必须远小于选举超时，发送心跳时也不能等待其他节点的应答。`,
    );
    return { text, related: [reset], node: from };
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
    return { text: overdue.text + text, related: [reset, ...refusals.slice(0, 4)] };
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
    return { text: overdue.text + text + other, related: [reset, ...refusals.slice(0, 1)] };
  }
}

function slowRepair({ record, time }: RunEvent, { past }: Context): Finding {
  const { name, node, from, prev } = record;
  const rejections = (name === "append-rejected" && past.rejections.get(from)) || [];
  if (rejections.length >= REPEATED_REJECTIONS && time - rejections[0].time > BLOCKED_TIME) {
    const first = rejections.at(-REPEATED_REJECTIONS)!;
    const text = say(
      `n${from} has rejected AppendEntries of n${node} in ${rejections.length} round trips in a row. prevLogIndex was ${first.record.prev} in step $1, and is ${prev} after ${REPEATED_REJECTIONS} more. Each rejection must lower nextIndex, preferably by a whole term. Check the conflict index in the reply, and how the leader uses it.`,
      `n${from} 连续 ${rejections.length} 次往返都拒绝了 n${node} 的 AppendEntries。prevLogIndex 在第 $1 步是 ${first.record.prev}，再过 ${REPEATED_REJECTIONS} 次往返后是 ${prev}。每次被拒绝都必须减小 nextIndex，最好一次跳过整个任期。请检查应答里的冲突位置，以及领导者怎样使用它。`,
    );
    return { text, related: [first] };
  }
}

function missingApply(event: RunEvent, { past: { unapplied }, applied }: Context): Finding {
  const index = unapplied && effectOf(unapplied, "commit")!.index;
  if (unapplied && applied.has(index) && event.time - unapplied.time > BLOCKED_TIME) {
    const time = formatDuration(event.time - unapplied.time);
    const text = say(
      `n${event.node} has known since step $1 that entry ${index} is committed, but has applied nothing for ${time}. Check that each increase of commitIndex wakes the code that applies entries.`,
      `n${event.node} 从第 $1 步起就知道条目 ${index} 已提交，却在 ${time} 里没有执行任何条目。请检查每次 commitIndex 增加时，是否都会唤醒执行条目的代码。`,
    );
    return { text, related: [unapplied] };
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
  [equalTimeouts, "§5.2", "used the same election timeout again and again.", "一再使用相同的选举超时。"],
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
  [missingApply, "Figure 2, All Servers; §5.3", "did not apply a committed entry.", "没有执行已提交的条目。"],
];

function forEachEvent(run: Run, visit: (event: RunEvent, past: Past) => void) {
  const pasts = new Map<number, Past>();
  for (const event of run.events.filter((each) => !isCrash(each))) {
    if (isRestart(event)) {
      pasts.delete(event.node);
    }
    const past = entryOf(pasts, event.node, () => new Past(event));
    visit(event, past);
    past.add(event);
  }
}

// Returns the first event for each rule that the run seems to break.
export function findSuspicions(run: Run): Mistake[] {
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
  const found: (Mistake | undefined)[] = [];
  forEachEvent(run, (event, past) => {
    const context = { run, past, timeout, heartbeat, applied };
    RULES.forEach((rule, i) => (found[i] ??= mistakeOf(rule, event, context)));
  });
  return found
    .filter((mistake) => mistake !== undefined)
    .map((mistake) => ({ ...mistake, isSuspicion: true }));
}
