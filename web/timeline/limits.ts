// Explains the failures of the course's tests that break no rule of Raft, such as too many RPCs or too large a log.
import { say } from "../common/page";
import { parsePosition } from "../run/phrases";
import { type Run, type RunEvent, effectOf, isRestart } from "../run/run";
import type { ForeignTrace } from "./foreign";
import type { Mistake } from "./mistakes";

type Explanation =
  { event: RunEvent; related?: RunEvent[]; where?: string; title: string; text: string } | undefined;

// The course's tests expect an election to take at most one second. This is twice as long, in microseconds.
const LONGEST_ELECTION = 2_000_000;
// A test hardly ever starts a command within this many microseconds after an election.
const AT_ONCE = 1000;

const REQUESTS = ["append", "request-vote", "install-snapshot"];
const requestsOf = ({ effects }: RunEvent) =>
  effects.filter(({ kind, name }) => kind === "sends" && REQUESTS.includes(name));

function mostOf<Item>(items: Item[], size: (item: Item) => number): Item | undefined {
  return items.map((item) => ({ item, size: size(item) })).sort((a, b) => b.size - a.size)[0]?.item;
}

function noRequests({ events }: Run): Explanation {
  if (!events.some((event) => requestsOf(event).length > 0)) {
    return {
      event: events.at(-1)!,
      title: say("No server has sent a request.", "没有任何节点发出过请求。"),
      text: say(
        "Make must start a goroutine that begins an election when its timer runs out.",
        "Make 必须启动一个 goroutine，在定时器到期时发起选举。",
      ),
    };
  }
}

// Until a server leads, the messages confirm no field for the role. So these rules read only the messages.
function noElection(run: Run, { unsure }: ForeignTrace): Explanation {
  const event = run.events.findLast((each) => requestsOf(each).length > 0);
  if (!event || !unsure.has("role") || run.events.some((each) => effectOf(each, "sends", "append"))) {
    return undefined;
  }
  const answers = run.events.filter((each) => effectOf(each, "sends", "vote-answer"));
  const grant = answers.findLast((each) => effectOf(each, "sends", "vote-answer")!.granted);
  if (grant) {
    return {
      event: grant,
      title: say(
        "Votes were granted, but no server has sent an AppendEntries.",
        "有节点得到了选票，但没有节点发出过 AppendEntries。",
      ),
      text: say(
        "A candidate must count its own vote, become the leader as soon as it has a majority, and send heartbeats at once. Without a majority, it must begin another election.",
        "候选人必须算上自己的一票，一得到多数就成为领导者，并立即发送心跳。没有得到多数时，它必须发起新的选举。",
      ),
    };
  }
  if (run.end - event.time > LONGEST_ELECTION) {
    return {
      event,
      where: event.record.where,
      title: say("No server has begun another election.", "没有任何节点发起新的选举。"),
      text: say(
        "No vote was granted, and this is the last request. A candidate that has not won must begin another election after a random timeout.",
        "没有任何节点得到选票，而这是最后一个请求。没有获胜的候选人必须在随机的超时之后发起新的选举。",
      ),
    };
  }
  const refusal = answers.at(-1);
  return (
    refusal && {
      event: refusal,
      where: refusal.record.where,
      title: say("No server has ever granted a vote.", "没有任何节点投出过赞成票。"),
      text: say(
        "Check that a server starts without a vote, that a higher term resets the vote, and that the election timeouts are random.",
        "请检查：节点启动时没有投票，更高的任期会重置投票，以及选举超时是随机的。",
      ),
    }
  );
}

function longLog(run: Run, { unsure }: ForeignTrace): Explanation {
  const lengthOf = ({ record }: RunEvent) => parsePosition(record.log_end)[0] - record.snapshot_end;
  const event = mostOf(
    run.nodes.flatMap((node) => run.replica(node).events.slice(-1)),
    lengthOf,
  );
  if (event && !unsure.has("log")) {
    const { node, snapshot_end: snapshot } = event.record;
    return {
      event,
      title: say(
        `n${node} kept ${lengthOf(event)} entries in its log.`,
        `n${node} 的日志里留着 ${lengthOf(event)} 个条目。`,
      ),
      text:
        (snapshot > 0
          ? say(`Its snapshot ends at index ${snapshot}. `, `它的快照止于索引 ${snapshot}。`)
          : say("It has no snapshot. ", "它没有快照。")) +
        say(
          "Snapshot must discard the entries up to its index, and persist the shorter log. The state must not contain the snapshot itself.",
          "Snapshot 必须丢弃到给定索引为止的条目，并持久化变短的日志。持久化的状态里不应包含快照本身。",
        ),
    };
  }
}

function manyRequests(run: Run): Explanation {
  const senders = run.nodes.map((node) =>
    run.replica(node).events.filter((event) => event.time >= run.end - 1e6 && requestsOf(event).length > 0),
  );
  const events = mostOf(senders, (some) => some.flatMap(requestsOf).length);
  if (events?.length) {
    const [event, count] = [events.at(-1)!, events.flatMap(requestsOf).length];
    return {
      event,
      related: events.slice(-6, -1),
      where: event.record.where,
      title: say(
        `n${event.node} sent ${count} requests in the last second.`,
        `n${event.node} 在最后一秒里发出了 ${count} 个请求。`,
      ),
      text: say(
        "The tests permit about ten heartbeats per second to each follower. Check the interval, and that only one loop sends them.",
        "测试只允许每秒向每个跟随者发送大约十个心跳。请检查间隔，以及是否只有一个循环在发送。",
      ),
    };
  }
}

function repeatedEntries(run: Run): Explanation {
  const events = run.events.filter((event) => requestsOf(event).some(({ entries }) => entries > 0));
  const event = events.at(-1);
  if (event) {
    const copies = events.flatMap(requestsOf).reduce((sum, { entries = 0 }) => sum + entries, 0);
    const times = (
      copies /
      (run.nodes.length - 1) /
      Math.max(1, parsePosition(event.record.log_end)[0])
    ).toFixed(1);
    return {
      event,
      related: events.slice(-6, -1),
      where: event.record.where,
      title: say(
        `n${event.node} sent each entry ${times} times to each follower.`,
        `n${event.node} 把每个条目向每个跟随者发送了 ${times} 次。`,
      ),
      text: say(
        "Send only the entries from nextIndex on, and raise nextIndex when a follower has accepted them.",
        "请只发送从 nextIndex 开始的条目，并在跟随者接受之后提高 nextIndex。",
      ),
    };
  }
}

function badSnapshot({ events }: Run): Explanation {
  const event = events.findLast((each) => isRestart(each) || each.record.snapshot);
  return (
    event && {
      event,
      title: say(
        `n${event.node} gave its service an empty or wrong snapshot.`,
        `n${event.node} 交给服务的快照是空的或错误的。`,
      ),
      text: say(
        "Each call of Save must pass the current snapshot, also after a restart. The data of an InstallSnapshot must belong to its index.",
        "每次调用 Save 都必须传入当前的快照，重启之后也一样。InstallSnapshot 的数据必须与它的索引对应。",
      ),
    }
  );
}

function lostSnapshot(run: Run): Explanation {
  const [, server, index] = /server (\d+) apply out of order, expected index 1, got (\d+)/.exec(
    run.violation!,
  )!;
  const event = run.events.findLast(
    (each) => each.node === Number(server) && (isRestart(each) || each.record.name === "install-snapshot"),
  );
  if (event?.previous && isRestart(event)) {
    return {
      event,
      title: say(
        `After its restart, n${server} applied entry ${index} first, but its service had no snapshot.`,
        `n${server} 重启后首先应用了条目 ${index}，但它的服务没有快照。`,
      ),
      text: say(
        "Each call of Save must pass the current snapshot, so Make must read it from the persister. After a restart, lastApplied must be the index of this snapshot, or 0.",
        "每次调用 Save 都必须传入当前的快照，所以 Make 必须从 persister 读出它。重启之后，lastApplied 必须等于这个快照的索引，没有快照时为 0。",
      ),
    };
  }
}

function entryOfNewLeader(run: Run, { unsure }: ForeignTrace): Explanation {
  const endOf = (event: RunEvent) => parsePosition(event.record.log_end)[0];
  const appends = run.events
    .filter((event) => effectOf(event, "happened", "became leader"))
    .map((win) =>
      run
        .replica(win.node)
        .events.find(
          (each) => each.id >= win.id && each.time < win.time + AT_ONCE && endOf(each) > endOf(win.previous!),
        ),
    );
  const [event] = appends;
  if (event && !appends.includes(undefined) && !unsure.has("log")) {
    return {
      event,
      where: event.record.where,
      title: say(
        `n${event.node} appended an entry as soon as it became the leader.`,
        `n${event.node} 一成为领导者就追加了一个条目。`,
      ),
      text: say(
        "The paper permits an empty entry after an election, but the tests expect that only their own commands get an index.",
        "论文允许当选后追加一个空条目，但测试要求只有它提交的命令才占用索引。",
      ),
    };
  }
}

// By the message of the test.
const EXPLANATIONS: [RegExp, (run: Run, foreign: ForeignTrace) => Explanation][] = [
  [/leader|agreement/, noRequests],
  [/one leader|reach agreement/, noElection],
  [/size too large/, longLog],
  [/too many.* RPCs/, manyRequests],
  [/too many RPC bytes/, repeatedEntries],
  [/nil snapshot|snapshot decode error|snapshot doesn't match/, badSnapshot],
  [/server \d+ apply out of order, expected index 1, got \d/, lostSnapshot],
  [
    /got index \d+ but expected|(?<!order, )expected index \d+, got|committed but no majority/,
    entryOfNewLeader,
  ],
];

export function mistakeOfLimit(run: Run, foreign: ForeignTrace): Mistake | undefined {
  for (const [pattern, explain] of EXPLANATIONS) {
    const explanation = pattern.test(run.violation!) && explain(run, foreign);
    if (explanation) {
      return { rule: pattern.source, related: [], ...explanation };
    }
  }
}
