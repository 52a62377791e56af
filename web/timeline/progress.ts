// Explains a lack of progress: says for each term of an interval why it has brought no commit.
import { say } from "../common/page";
import {
  formatDuration,
  formatSeconds,
  isOlderLog,
  joinSentences,
  namesOf,
  parsePosition,
} from "../run/phrases";
import {
  type Run,
  type RunEvent,
  effectOf,
  entryOf,
  isCrash,
  isFault,
  isForeign,
  stateAfter,
} from "../run/run";
import type { Step } from "../run/steps";
import { describe, votersOf } from "../run/words";
import { describeRepeatedFault, groupFaults } from "./repeated_faults";
import type { Interval, Story } from "./story";
import { medianOf } from "./suspicions";

interface Term {
  number: number;
  campaigns: RunEvent[];
  elected?: RunEvent;
  received: RunEvent[]; // the arrivals of its messages
}

const DISCONNECTED = say("The test has disconnected $N.", "测试断开了 $N 的网络。");
const MICROS: Record<string, number> = { us: 1, ms: 1e3, s: 1e6 };

// Returns the interval that the simulator names in its verdict. The run continues after it.
export function intervalIn(violation: string): Interval | undefined {
  const [, length, unit, end, endUnit] =
    /no write succeeds in the (\d+)(\w+) before (\d+)(\w+)/.exec(violation) ?? [];
  const until = Number(end) * MICROS[endUnit];
  return length ? { from: until - Number(length) * MICROS[unit], until } : undefined;
}

const commitsAsLeader = (event: RunEvent) =>
  event.record.role === "leader" && effectOf(event, "commit") !== undefined;
const nodesOf = (events: RunEvent[], field = "node"): number[] =>
  [...new Set(events.map(({ record }) => record[field]))].sort((a, b) => a - b);

// Returns whether the test of another program has disconnected a node at this time.
export function isCutOff({ faults }: Run, node: number, time: number): boolean {
  return faults.some(
    (fault) =>
      fault.node === node &&
      isForeign(fault) &&
      !isCrash(fault) &&
      fault.time <= time &&
      time < (fault.until ?? Infinity),
  );
}

// Returns the story of the interval in the verdict, or else of the time since the last commit.
export function storyOfTerms(run: Run, all: RunEvent[]): Story {
  const events = all.filter(({ group }) => group <= 1);
  const named = intervalIn(run.violation ?? "");
  const interval = named ?? {
    from: events.findLast(commitsAsLeader)?.time ?? 0,
    until: events.at(-1)?.time ?? 0,
  };
  const terms = termsOf(events, run);
  const lastLed = terms.findLast(({ elected }) => elected && elected.time <= interval.from);
  const shown = terms.filter(
    (term) => term === lastLed || (term.elected ?? term.campaigns.at(-1)!).time > interval.from,
  );
  const inside = events.filter(({ time }) => time >= interval.from);
  const ofTerms = stepsOfTerms(shown, run, interval);
  const steps = [...ofTerms, ...stepsOfFaults(events, run, interval)];
  const [from, until] = [interval.from, interval.until].map(formatSeconds);
  const leaders = shown.flatMap(({ elected }) => elected ?? []);
  const names = namesOf(nodesOf(leaders));
  const summary =
    shown.length === 0
      ? say("No node begins a term.", "没有节点开始新的任期。")
      : say(
          `${leaders.length} of ${shown.length} had a leader${names && ` (${names})`}. The numbered steps say what each term has lacked.`,
          `${shown.length} 个任期中有 ${leaders.length} 个选出了领导者${names && `（${names}）`}。带编号的步骤说明每个任期缺了什么。`,
        );
  return {
    kind: "terms",
    title: named
      ? say(`No write succeeded between ${from} and ${until}.`, `从 ${from} 到 ${until} 没有任何写入成功。`)
      : events.some(({ record }) => record.name === "propose")
        ? say(
            `Nothing was committed between ${from} and ${until}.`,
            `从 ${from} 到 ${until} 没有提交任何条目。`,
          )
        : say(`The elections between ${from} and ${until}.`, `从 ${from} 到 ${until} 的选举。`),
    lead: [
      [say("The terms.", "任期："), summary],
      // A test without a named interval has waited for a commit only at its end.
      [say("At the end.", "最后："), named ? undefined : ofTerms.at(-1)?.text],
      [say("The elections.", "选举："), describeLateAnswers(inside)],
    ],
    steps: steps.sort((a, b) => a.event.id - b.event.id),
    interval,
  };
}

function termsOf(events: RunEvent[], run: Run): Term[] {
  const terms = new Map<number, Term>();
  const termOf = (number: number) => entryOf(terms, number, () => ({ number, campaigns: [], received: [] }));
  for (const event of events) {
    if (effectOf(event, "happened", "became candidate") && !isCutOff(run, event.node, event.time)) {
      termOf(stateAfter(event).in_term).campaigns.push(event);
    }
    if (effectOf(event, "happened", "became leader")) {
      termOf(stateAfter(event).in_term).elected = event;
    }
    if (event.record.kind === "received") {
      terms.get(event.record.term)?.received.push(event);
    }
  }
  return [...terms.values()].sort((a, b) => a.number - b.number);
}

// Returns a step for each term. Consecutive terms that fail in the same way share a step.
function stepsOfTerms(terms: Term[], run: Run, interval: Interval): Step[] {
  const texts = terms.map((term) =>
    term.elected
      ? describeLeadership(term, term.elected, run, interval)
      : joinSentences([
          say("No leader.", "没有领导者。"),
          ...term.campaigns.map((campaign) => describeCampaign(term, campaign, run)).sort(),
        ]),
  );
  return terms.flatMap(({ number, elected, campaigns }, i) => {
    if (texts[i] === texts[i - 1]) {
      return [];
    }
    const last = terms[texts.findIndex((text, j) => j >= i && text !== texts[j + 1])].number;
    const name =
      last > number
        ? say(`Terms ${number} to ${last}: `, `任期 ${number} 至 ${last}：`)
        : say(`Term ${number}: `, `任期 ${number}：`);
    return { event: elected ?? campaigns[0], text: name + texts[i], source: "" };
  });
}

// Returns a sentence for each distinct reason. In a reason, $N stands for the nodes that have it.
function describePeers(peers: number[], reasonOf: (peer: number) => string): string[] {
  const nodes = new Map<string, number[]>();
  peers.forEach((peer) => entryOf(nodes, reasonOf(peer), () => []).push(peer));
  return [...nodes].map(([reason, some]) => reason.replace("$N", namesOf(some)));
}

function describeCampaign({ number, received }: Term, { node, time }: RunEvent, run: Run): string {
  const reasonOf = (peer: number) => {
    const find = (name: string, from: number, to: number) =>
      received.find(({ record }) => record.name === name && record.from === from && record.node === to);
    const [request, answer] = [find("request-vote", node, peer), find("vote-answer", peer, node)];
    const reply = request && effectOf(request, "sends", "vote-answer");
    if (!request && isCutOff(run, peer, time)) {
      return DISCONNECTED;
    }
    if (!request) {
      const sent = run.replica(node).links.get(peer)?.tracks.get("elections")?.items ?? [];
      return sent.some(({ term, record }) => term === number && record.name === "request-vote")
        ? say("Its request does not reach $N.", "它的请求没有到达 $N。")
        : say("It sends no request to $N.", "它没有向 $N 发送请求。");
    }
    if (answer?.record.granted && answer.record.in_term === number) {
      return say("It gets the vote of $N.", "它得到 $N 的选票。");
    }
    if (reply?.granted) {
      return say("The vote of $N is lost or late.", "$N 的选票丢失或迟到。");
    }
    if (request.record.in_term > number) {
      return say("Its term is too old for $N.", "对 $N 来说它的任期已过期。");
    }
    if (!reply) {
      return say("No answer comes from $N.", "$N 没有应答。");
    }
    if (isOlderLog(request.record.last, request.record.log_end)) {
      return say("Its log is older than that of $N.", "它的日志比 $N 的旧。");
    }
    const hasVoted = ({ node: voter, effects }: RunEvent) =>
      voter === peer && effects.some(({ name, granted }) => name === "vote-answer" && granted);
    const isRival = run
      .replica(peer)
      .periods.some(({ role, term }) => role === "candidate" && term === number);
    return isRival || received.some(hasVoted)
      ? say("The vote of $N has gone to another candidate.", "$N 已把票投给其他候选人。")
      : say(
          "It is refused by $N, although its log is up to date and this vote is still free.",
          "它的日志够新，$N 在本任期也没有投过票，却拒绝了它。",
        );
  };
  return joinSentences([
    say(`n${node} campaigns.`, `n${node} 参选。`),
    ...describePeers(
      run.nodes.filter((peer) => peer !== node),
      reasonOf,
    ),
  ]);
}

function describeLeadership(term: Term, elected: RunEvent, run: Run, { until }: Interval): string {
  const { node } = elected;
  const later = run.replica(node).events.filter(({ id, time }) => id >= elected.id && time <= until);
  const ends = (event: RunEvent) => isCrash(event) || (stateAfter(event).role ?? "leader") !== "leader";
  const end = later.find(ends);
  const leading = later.filter(({ id, record }) => id < (end?.id ?? Infinity) && record.log_end);
  const [last, lastTerm] = parsePosition((leading.at(-1) ?? elected).record.log_end);
  const commit = leading.findLast(commitsAsLeader);
  const committed = commit ? effectOf(commit, "commit")!.index : 0;
  const [lastBefore] = parsePosition(elected.previous?.record.log_end ?? "0/0");
  const [voters, time] = [namesOf(votersOf(elected)), formatDuration((end?.time ?? until) - elected.time)];
  const sentences = [
    say(
      `n${node} is elected by ${voters}, and leads for ${time}.`,
      `n${node} 由 ${voters} 选出，领导了 ${time}。`,
    ),
  ];
  if (commit) {
    const at = formatSeconds(commit.time);
    sentences.push(
      say(
        `Its last commit is entry ${committed}, at ${at}.`,
        `它最后一次提交是 ${at} 时的条目 ${committed}。`,
      ),
    );
  }
  if (lastTerm !== term.number) {
    sentences.push(
      say(
        "It gets no entry of its own term, so it cannot commit anything.",
        "它没有本任期的条目，因此无法提交任何条目。",
      ),
    );
  } else {
    const index = Math.min(last, Math.max(committed, lastBefore) + 1);
    sentences.push(
      last === committed
        ? say("This is its last entry.", "这也是它的最后一个条目。")
        : say(
            `It does not commit entry ${index}, which needs a majority.`,
            `它没有提交条目 ${index}，这需要多数节点确认。`,
          ),
      ...describePeers(
        run.nodes.filter((peer) => peer !== node),
        (peer) =>
          isCutOff(run, peer, end?.time ?? until) ? DISCONNECTED : describeCopy(term, peer, index, end),
      ),
    );
  }
  return joinSentences([...sentences, end && say("Then ", "随后 ") + describe(end).text]);
}

// Says whether the leader has learned before its `end` that a peer has an entry, or else why not.
function describeCopy({ number, received }: Term, peer: number, index: number, end?: RunEvent): string {
  const isInTime = ({ id }: RunEvent) => id < (end?.id ?? Infinity);
  const confirmation = received.find(({ record }) => record.from === peer && record.match >= index);
  const appends = received.filter(
    (event) => event.node === peer && event.record.name === "append" && isInTime(event),
  );
  if (confirmation && isInTime(confirmation)) {
    return say("It has the confirmation of $N.", "它收到了 $N 的确认。");
  }
  if (confirmation) {
    return say("The confirmation of $N comes too late.", "$N 的确认来得太晚。");
  }
  if (appends.some((event) => effectOf(event, "sends", "append-accepted")?.match >= index)) {
    return say("The confirmation of $N does not arrive.", "$N 的确认没有送达。");
  }
  if (appends.some(({ record }) => record.in_term > number)) {
    return say("Its term is too old for $N.", "对 $N 来说它的任期已过期。");
  }
  return appends.length > 0 && effectOf(appends.at(-1)!, "sends", "append-rejected")
    ? say(
        "It is still searching for the last entry that it shares with $N.",
        "它还在寻找与 $N 相同的最后一个条目。",
      )
    : say("The entry does not reach $N in time.", "该条目没有及时到达 $N。");
}

// Returns a step for each kind of fault that acts during the interval.
function stepsOfFaults(events: RunEvent[], run: Run, { from }: Interval): Step[] {
  const endOf = (fault: RunEvent) =>
    (isCrash(fault)
      ? run.replica(fault.node).periods.find(({ time }) => time > fault.time)?.time
      : fault.until) ?? Infinity;
  const faults = events.filter(
    (event) => isFault(event) && endOf(event) > from && describe(event).weight > 0,
  );
  return groupFaults(faults).map((group) => ({
    event: group[0],
    text: describeRepeatedFault(group),
    source: "",
  }));
}

// Returns a sentence about the nodes that usually begin their next election before the answers arrive.
function describeLateAnswers(events: RunEvent[]): string | undefined {
  const starts = new Map<number, RunEvent>(); // by node: the beginning of its current round
  const balances = new Map<number, number>(); // by node: its late answers minus the others
  const [rounds, trips]: [node: number, time: number][][] = [[], []];
  for (const event of events) {
    const { node, time, record } = event;
    const [start, request] = [starts.get(node), event.message?.author.message];
    if (record.name?.endsWith("vote-answer") && request && start) {
      balances.set(node, (balances.get(node) ?? 0) + (request.time < start.time ? 1 : -1));
      trips.push([node, time - request.time]);
    }
    if (effectOf(event, "sends", "pre-vote") ?? effectOf(event, "happened", "became candidate")) {
      if (start) {
        rounds.push([node, time - start.time]);
      }
      starts.set(node, event);
    }
  }
  const nodes = [...balances.keys()].filter((node) => balances.get(node)! > 0).sort((a, b) => a - b);
  const [round, trip] = [rounds, trips].map((times) =>
    medianOf(times.filter(([node]) => nodes.includes(node)).map(([, time]) => time)),
  );
  if (round && trip && trip > round) {
    return say(
      `Most answers to the vote requests of ${namesOf(nodes)} come too late: a round trip typically takes ${formatDuration(trip)}, but the next attempt begins after ${formatDuration(round)}. The election timeout must be much longer than a round trip (Raft paper 5.6).`,
      `${namesOf(nodes)} 请求投票时，大部分应答来得太晚：一次往返通常需要 ${formatDuration(trip)}，而 ${formatDuration(round)} 之后就开始了下一次尝试。选举超时必须远大于往返时间（Raft 论文 5.6）。`,
    );
  }
}
