// Explains the failures of the course's tests that break no rule of Raft, such as too many RPCs or too large a log.
import { say } from "../common/page";
import { type Run, type RunEvent, isRestart } from "../run/run";
import { parsePosition } from "../run/words";
import type { ForeignTrace } from "./foreign";
import type { Mistake } from "./mistakes";

type Explanation =
  { event: RunEvent; related?: RunEvent[]; where?: string; title: string; text: string } | undefined;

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

// By the message of the test.
const EXPLANATIONS: [RegExp, (run: Run, foreign: ForeignTrace) => Explanation][] = [
  [/leader|agreement/, noRequests],
  [/size too large/, longLog],
  [/too many.* RPCs/, manyRequests],
  [/too many RPC bytes/, repeatedEntries],
  [/nil snapshot|snapshot decode error|snapshot doesn't match/, badSnapshot],
];

export function mistakeOfLimit(run: Run, foreign: ForeignTrace): Mistake | undefined {
  for (const [pattern, explain] of EXPLANATIONS) {
    const explanation = pattern.test(run.violation!) && explain(run, foreign);
    if (explanation) {
      return { rule: pattern.source, related: [], ...explanation };
    }
  }
}
