// Explains a panic or a deadlock of another program with the last events of its server.
import { say } from "../common/page";
import { joinSentences, listOf, parsePosition } from "../run/phrases";
import { type Run, type RunEvent, effectOf, findBack, isCrash, isRestart, stateAfter } from "../run/run";
import type { ForeignTrace } from "./foreign";
import type { Mistake } from "./mistakes";
import type { Halt } from "./test_output";

// A server may still be handling a message that has arrived within this many microseconds.
const HANDLING_TIME = 5000;

export function mistakeOfHalt(run: Run, foreign: ForeignTrace, halt: Halt): Mistake {
  const node = run.nodes.find((each) => each === halt.server) ?? foreign.lastServer!;
  const event = run.replica(node).events.at(-1) ?? run.events.at(-1)!;
  return halt.kind === "panic" ? panic(event, run.violation!, foreign, halt) : deadlock(event, halt);
}

function deadlock(event: RunEvent, { where = "?", blocked = "", stack, waiting = [] }: Halt): Mistake {
  const [me, place = "?"] = [`n${event.node}`, stack[0]];
  const reasons: [RegExp, string, string][] = [
    [
      /returned/,
      "The goroutine has ended without Unlock. Look for a return, break or continue that skips it.",
      "这个 goroutine 没有解锁就结束了。请查找跳过 Unlock 的 return、break 或 continue。",
    ],
    [
      /chan send/,
      `The holder waits in ${place} until another goroutine receives from a channel. Unlock before you send. The reader of applyCh calls Snapshot, which needs the mutex too.`,
      `持有者在 ${place} 等待另一个 goroutine 从 channel 接收。请先解锁再发送。applyCh 的接收方会调用 Snapshot，而它也需要这把锁。`,
    ],
    [
      /Mutex|semacquire/,
      `The holder waits for a mutex in ${place}. Go's mutexes are not reentrant: look for a missing Unlock, a second Lock, or two mutexes that are locked in different orders.`,
      `持有者在 ${place} 等待一把锁。Go 的锁不可重入：请查找遗漏的 Unlock、重复的 Lock，或者以不同顺序获取的两把锁。`,
    ],
    [
      /runn/,
      `The holder is still running in ${place}. Look for a loop that never ends.`,
      `持有者仍在 ${place} 运行。请查找不会结束的循环。`,
    ],
    [
      /^/,
      `The holder waits in ${place} (${blocked}). Unlock before you wait for an RPC, a channel or a timer, and on each path through the function.`,
      `持有者在 ${place} 等待（${blocked}）。等待 RPC、channel 或定时器之前请先解锁，函数的每条路径也都要解锁。`,
    ],
  ];
  const [, english, chinese] = reasons.find(([pattern]) => pattern.test(blocked))!;
  const others =
    waiting.length > 0
      ? say(`The mutex is awaited in: ${waiting.join("; ")}.`, `这些地方在等这把锁：${waiting.join("；")}。`)
      : "";
  const change = findBack(event, ({ effects }) => effects.some(({ kind }) => kind !== "sends"));
  return {
    rule: "deadlock",
    event,
    where,
    title: say(
      `${me} never released the mutex that it locked in ${where}.`,
      `${me} 在 ${where} 加锁之后再也没有释放。`,
    ),
    text: joinSentences([say(english, chinese), others]),
    related: change ? [change] : [],
  };
}

function panic(event: RunEvent, message: string, foreign: ForeignTrace, { server, where }: Halt): Mistake {
  const reason = message
    .split("\n")[0]
    .replace(/^(panic|fatal error): (runtime error: )?| \[recovered.*/g, "");
  const me = server === undefined ? say("A server", "一个节点") : `n${server}`;
  const restart = findBack(event, isRestart);
  const last = (matches: (earlier: RunEvent) => boolean) =>
    findBack(event, (earlier) => earlier === restart || matches(earlier));
  const snapshot = last((earlier) => changes(earlier, "snapshot_end"));
  const arrival = last(({ record }) => record.kind === "received");
  const clue = clueAbout(reason, event, foreign, arrival);
  const text = joinSentences([
    server === undefined
      ? say(
          `The output does not name the server, but n${event.node} has printed the last line.`,
          `输出没有指明是哪个节点，但最后一行是 n${event.node} 打印的。`,
        )
      : "",
    isCrash(event)
      ? say(
          "The server was already killed, but its goroutines still ran.",
          "这个节点已被杀死，但它的 goroutine 还在运行。",
        )
      : "",
    clue?.text,
    describeVariables(event, foreign),
  ]);
  return {
    rule: "panic",
    event,
    where,
    title: say(
      `${me} panicked${where ? ` in ${where}` : ""}: ${reason}.`,
      `${me} ${where ? `在 ${where} ` : ""}发生 panic：${reason}。`,
    ),
    text,
    related: [clue?.event, arrival, snapshot, restart?.previous && restart].filter(
      (each) => each !== undefined,
    ),
  };
}

const changes = ({ record, previous }: RunEvent, field: string, peer?: number) =>
  peer === undefined
    ? record[field] !== previous?.record[field]
    : record[field]?.[peer] !== previous?.record[field]?.[peer];

// Returns the variables of the server at the panic, which may have interrupted a critical section.
function variablesOf({ record, node }: RunEvent, { partial }: ForeignTrace) {
  const line = partial?.server === node ? partial : undefined;
  const snapshot: number = line?.lastIncludedIndex ?? record.snapshot_end;
  return {
    snapshot,
    end: line?.log
      ? (line.firstIndex ?? snapshot + 1) - 1 + line.log.length
      : parsePosition(record.log_end)[0],
    commit: (line?.commitIndex ?? record.commit_before) as number,
    applied: (line?.lastApplied ?? record.last_applied) as number | undefined,
    next: (line?.nextIndex ?? record.next_index ?? []) as number[],
    match: (line?.matchIndex ?? record.match_index ?? []) as number[],
  };
}

function describeVariables(event: RunEvent, foreign: ForeignTrace): string | undefined {
  if (foreign.unsure.has("log")) {
    return undefined;
  }
  const { snapshot, end, commit, applied, next } = variablesOf(event, foreign);
  const values = listOf(
    [
      !foreign.unsure.has("commit") && `commitIndex ${commit}`,
      applied !== undefined && `lastApplied ${applied}`,
      next.length > 0 && event.record.role === "leader" && `nextIndex [${next.join(" ")}]`,
    ].filter((value) => value !== false),
  );
  return say(
    `The log of n${event.node} ends at index ${end}${snapshot > 0 ? `, and its snapshot at index ${snapshot}` : ""}.${values && ` It has ${values}.`}`,
    `n${event.node} 的日志止于索引 ${end}${snapshot > 0 ? `，快照止于索引 ${snapshot}` : ""}。${values && `它的状态是 ${values}。`}`,
  );
}

// Looks for a variable that lies outside the log, and fits the index in the message of the panic.
function clueAbout(reason: string, event: RunEvent, foreign: ForeignTrace, arrival?: RunEvent) {
  const indexes = /out of range \[(.*?)\]/.exec(reason)?.[1].match(/-?\d+/g)?.map(Number);
  if (!indexes || foreign.unsure.has("log")) {
    return undefined;
  }
  const { snapshot, end, commit, applied, next, match } = variablesOf(event, foreign);
  const changeOf = (field: string, peer?: number) =>
    findBack(event, (earlier) => changes(earlier, field, peer));
  const isHandling = arrival?.record.name === "append" && arrival.time > event.time - HANDLING_TIME;
  const isReply = arrival && arrival.time > event.time - HANDLING_TIME && !effectOf(arrival, "sends");
  const fieldsOfReply = [
    ...(isReply ? String(arrival.record.numbers) : "").matchAll(/(\w+)=(-?\d+)/g),
  ].filter(([, name]) => !/^\w?Term|Term$/.test(name));
  // A variable minus its `shift` is the index of an entry.
  const variables = [
    ...(isHandling
      ? [
          {
            name: "args.PrevLogIndex",
            value: parsePosition(arrival.record.prev)[0],
            change: arrival,
            shift: 0,
          },
        ]
      : []),
    ...fieldsOfReply.map(([, name, value]) => ({
      name: `reply.${name}`,
      value: Number(value),
      change: arrival,
      shift: 0,
    })),
    ...next.map((value, peer) => ({
      name: `nextIndex[${peer}]`,
      value,
      change: changeOf("next_index", peer),
      shift: 1,
    })),
    { name: "lastApplied", value: applied ?? snapshot, change: changeOf("last_applied"), shift: 0 },
    {
      name: "commitIndex",
      value: commit,
      change: findBack(event, (earlier) => isRestart(earlier) || effectOf(earlier, "commit") !== undefined),
      shift: 0,
    },
    ...match.map((value, peer) => ({
      name: `matchIndex[${peer}]`,
      value,
      change: changeOf("match_index", peer),
      shift: 0,
    })),
  ]
    .filter(({ name }) => !name.endsWith(`[${event.node}]`)) // A leader's own slots may hold anything.
    .filter(({ value, shift }) => value - shift < snapshot || value - shift > end);
  const fits = (index: number, value: number) =>
    Math.abs(value - snapshot - index) <= 2 ||
    Math.abs(value - index) <= 1 ||
    (value > end && index >= 0 && index > end - snapshot - 2 && index <= value - snapshot);
  const variable = variables.find(({ value }) => indexes.some((index) => fits(index, value)));
  if (!variable) {
    return undefined;
  }
  const { name, value, change = event } = variable;
  const place =
    value > end
      ? say("beyond the end of the log", "超出了日志的末尾")
      : snapshot > 0
        ? say("inside the snapshot", "落在快照里")
        : say("before the first entry", "在第一个条目之前");
  const isDeposed = /^(next|match)/.test(name) && stateAfter(event).role !== "leader";
  const text = say(
    `The index fits ${name}, which has been ${value} since step $1, and so points ${place}.` +
      (isDeposed
        ? ` n${event.node} no longer leads: check the role and the term again after each Lock.`
        : ""),
    `这个下标与 ${name} 相符：它从第 $1 步起是 ${value}，${place}。` +
      (isDeposed ? `n${event.node} 已不是领导者：请在每次加锁之后重新检查角色和任期。` : ""),
  );
  return { text, event: change };
}
