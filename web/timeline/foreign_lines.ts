// Parses the lines of a foreign trace: the trace of another Raft than Quorate (docs/reference/formats/trace.md).
import { say } from "../common/page";
import type { TextLine } from "./test_output";

export interface Line {
  raft: string;
  time: number;
  server: number;
  source: TextLine;
  request?: Line; // the `call` or `receive` with the same id
  answer?: Line; // of a request: the `return` or `reply`
  [field: string]: any;
}

// Reports a line that the page cannot use, or that shows that other lines are missing.
export type Report = (source: TextLine, english: string, chinese: string) => void;

type Type = [accepts: (value: any) => boolean, description: string];

const isCount = (value: any) => Number.isSafeInteger(value) && value >= 0;
const oneOf = (...words: string[]): Type => [
  (value) => words.includes(value),
  words.join(say(" or ", " 或 ")),
];
const INTEGER: Type = [Number.isSafeInteger, say("an integer", "整数")];
const COUNT: Type = [isCount, say("an integer of at least 0", "不小于 0 的整数")];
const INDEX: Type = [
  (value) => isCount(value) && value > 0,
  say("an integer of at least 1", "不小于 1 的整数"),
];
const SERVER: Type = [
  (value) => isCount(value) && value < 1000,
  say("an integer from 0 to 999", "0 到 999 的整数"),
];
const BOOLEAN: Type = [(value) => typeof value === "boolean", say("true or false", "true 或 false")];
const TEXT: Type = [(value) => typeof value === "string", say("a string", "字符串")];
const LOG: Type = [
  (value) =>
    Array.isArray(value) && value.every((entry) => INDEX[0](entry?.term) && TEXT[0](entry.command ?? "")),
  say(
    "a list of entries, each with a term of at least 1 and a string as its command; omit a dummy entry",
    "条目的列表，每个条目的 term 不小于 1，command 是字符串；请去掉占位条目",
  ),
];

const INTEGERS: Type = [
  (value) => Array.isArray(value) && value.every(Number.isSafeInteger),
  say("a list of integers", "整数的列表"),
];

const NUMBERS: Type = [(value) => typeof value === "object", say("an object", "对象")];

// What a tracer may be unsure about, each with the state that the page uses instead.
const UNSURE = {
  term: { currentTerm: 0 },
  role: { role: "follower" },
  vote: { votedFor: undefined },
  commit: { commitIndex: 0 },
  log: { log: undefined, firstIndex: undefined, lastIncludedIndex: undefined },
  messages: {},
};
export type Part = keyof typeof UNSURE;
const PARTS: Type = [
  (value) => Array.isArray(value) && value.every((name) => Object.hasOwn(UNSURE, name)),
  say("a list of some of these names: ", "由这些名字组成的列表：") + Object.keys(UNSURE).join(", "),
];

// A question mark makes a field optional.
const STATE = {
  role: oneOf("follower", "candidate", "leader"),
  currentTerm: COUNT,
  "votedFor?": INTEGER,
  commitIndex: COUNT,
  "lastIncludedIndex?": COUNT,
  "firstIndex?": INDEX,
  "log?": LOG,
  "lastApplied?": INTEGER,
  "nextIndex?": INTEGERS,
  "matchIndex?": INTEGERS,
};
const ARGUMENTS = [
  "lastLogIndex",
  "lastLogTerm",
  "prevLogIndex",
  "prevLogTerm",
  "entries",
  "leaderCommit",
  "lastIncludedIndex",
];
const REQUEST = {
  id: COUNT,
  rpc: oneOf("RequestVote", "AppendEntries", "InstallSnapshot", "PreVote"),
  term: COUNT,
  ...Object.fromEntries(ARGUMENTS.map((name) => [`${name}?`, INTEGER])),
};
const ANSWER = {
  id: COUNT,
  term: INTEGER,
  "success?": BOOLEAN,
  "voteGranted?": BOOLEAN,
  "numbers?": NUMBERS,
};
const KINDS: Record<string, Record<string, Type>> = {
  start: STATE,
  state: { ...STATE, "id?": COUNT, "until?": COUNT, "unlocked?": BOOLEAN, "partial?": BOOLEAN },
  call: { ...REQUEST, to: SERVER, "killed?": BOOLEAN },
  receive: { ...REQUEST, "from?": INTEGER, "lockedBy?": TEXT },
  reply: ANSWER,
  return: ANSWER,
  apply: { index: COUNT, "command?": TEXT, "snapshot?": BOOLEAN },
  crash: {},
  disconnect: {},
  connect: {},
  network: { "server?": SERVER, reliable: BOOLEAN, "reordering?": BOOLEAN },
  run: { "server?": SERVER, "unsure?": PARTS },
  end: { "server?": SERVER },
};
const COMMON = { raft: oneOf(...Object.keys(KINDS)), time: COUNT, "where?": TEXT };
const FIELDS = new Map(
  Object.entries(KINDS).map(([kind, fields]) => [
    kind,
    Object.entries({ ...COMMON, ...("server?" in fields ? {} : { server: SERVER }), ...fields }).map(
      ([name, type]) => ({
        name: name.replace("?", ""),
        isOptional: name.endsWith("?"),
        type,
      }),
    ),
  ]),
);

// A test kills all servers within this many microseconds when it ends.
const CLEANUP_TIME = 100_000;

export interface ParsedLines {
  lines: Line[]; // the valid lines of running servers, in the order of their times
  end: number; // the time at which the test has ended
  unsure: Set<Part>;
  partial?: Line; // the state in the critical section that a panic has interrupted
}

export function parseLines(texts: TextLine[], report: Report): ParsedLines {
  const unsure = new Set<Part>(texts.length > 0 ? parseLine(texts[0], true, () => {}, {})?.unsure : []);
  const replaced = Object.assign({}, ...[...unsure].map((part) => UNSURE[part]));
  const parsed = texts
    .flatMap((source, i) => parseLine(source, texts[i + 1]?.file !== source.file, report, replaced) ?? [])
    .sort((a, b) => a.time - b.time);
  const steps = parsed.filter(
    ({ raft, partial, killed }) => raft !== "run" && raft !== "end" && !partial && !killed,
  );
  const { lines, cleanup } = ofRunningServers(withCrashes(steps, report), report);
  linkRequests(lines, report);
  return {
    lines,
    end: cleanup ?? parsed.at(-1)?.time ?? 0,
    unsure,
    partial: parsed.findLast(({ partial }) => partial),
  };
}

// Returns a text that is equal for the `call` and the `receive` of a request.
export function keyOfRequest(line: Line): string {
  return [line.to ?? line.server, line.rpc, line.term, ARGUMENTS.map((name) => line[name])].join();
}

// `replaced` has the values of the unsure parts of the state.
function parseLine(source: TextLine, isLast: boolean, report: Report, replaced: object): Line | undefined {
  const { text } = source;
  let json;
  try {
    // Another goroutine may have printed a text without a line break before this line.
    json = JSON.parse(text.slice(Math.max(text.search(/\{\s*"raft"/), text.indexOf("{"))));
  } catch {
    if (!isLast) {
      report(
        source,
        "This is not valid JSON. Print each line with a single write.",
        "这不是合法的 JSON。请用一次写操作打印整行。",
      );
    }
    return undefined;
  }
  if (json.raft === "start" || json.raft === "state") {
    Object.assign(json, replaced);
  }
  const line = { source } as Line;
  // Each kind begins with the field `raft`, so any of them rejects an unknown kind.
  for (const { name, isOptional, type } of FIELDS.get(json.raft) ?? FIELDS.get("crash")!) {
    line[name] = json[name] ?? undefined;
    if (line[name] === undefined ? !isOptional : !type[0](line[name])) {
      report(source, `The field “${name}” must be ${type[1]}.`, `字段“${name}”必须是：${type[1]}。`);
      return undefined;
    }
  }
  return line;
}

const isOfNetwork = ({ raft }: Line) => raft === "connect" || raft === "disconnect" || raft === "network";

// A killed process cannot print its crash. So a server that starts again has crashed after its last line.
function withCrashes(all: Line[], report: Report): Line[] {
  const latest = new Map<number, Line>(); // by running server
  const terms = new Map<number, number>(); // by server
  const lastLines = new Set<Line>();
  for (const line of all.filter((each) => !isOfNetwork(each))) {
    const { raft, server, source, currentTerm } = line;
    if (raft === "start" && latest.has(server)) {
      lastLines.add(latest.get(server)!);
      if (currentTerm === 0 && terms.get(server)! > 0) {
        report(
          source,
          "A server starts again in term 0, without a “crash” line. If this is a new cluster, give each test its own name in the field “test”. Otherwise, persist currentTerm.",
          "节点没有“crash”行就再次启动，而且任期是 0。如果这是新的集群，请在字段“test”里给每个测试起不同的名字；否则请持久化 currentTerm。",
        );
      }
    }
    if (raft === "crash") {
      latest.delete(server);
    } else if (raft === "start" || latest.has(server)) {
      latest.set(server, line);
    }
    terms.set(server, currentTerm ?? terms.get(server));
  }
  return all.flatMap((line) => {
    const { time, server, source } = line;
    return lastLines.has(line) ? [line, { raft: "crash", time, server, source }] : line;
  });
}

// Removes the lines of killed servers, and the crashes with which the test ends (at the time `cleanup`). Makes
// the ids unique.
function ofRunningServers(all: Line[], report: Report) {
  const starts = new Map<number, Line | undefined>(); // by server; undefined while it is down
  const lines: Line[] = [];
  for (const line of all) {
    const { raft, server, source } = line;
    if (isOfNetwork(line)) {
      if (raft === "network" ? starts.size > 0 : starts.has(server)) {
        lines.push(line);
      }
      continue;
    }
    if (raft === "start") {
      starts.set(server, line);
    } else if (!starts.has(server)) {
      report(
        source,
        `The field “server” names a server without a valid “start” line.`,
        `字段“server”所指的节点没有有效的“start”行。`,
      );
    }
    const start = starts.get(server);
    if (start) {
      line.id = line.id === undefined ? undefined : `${server} ${start.source.number} ${line.id}`;
      lines.push(line);
      starts.set(server, raft === "crash" ? undefined : start);
    }
  }
  const end = lines.findLast((line) => !isOfNetwork(line))?.time ?? 0;
  if (lines.length === 0 || [...starts.values()].some(Boolean)) {
    return { lines };
  }
  const lastStart = lines.findLastIndex(({ raft }) => raft === "start");
  const cleanup = lines.findIndex(
    ({ raft, time }, i) => i > lastStart && raft === "crash" && time >= end - CLEANUP_TIME,
  );
  // The test also disconnects each server before it kills it.
  const last = lines.findLastIndex((line, i) => i < cleanup && line.raft !== "disconnect");
  return { lines: lines.slice(0, last + 1), cleanup: lines[cleanup].time };
}

function linkRequests(lines: Line[], report: Report) {
  const requests = new Map<string, Line>();
  for (const line of lines.filter(({ rpc }) => rpc)) {
    if (requests.has(line.id)) {
      report(
        line.source,
        "The field “id” repeats an earlier one of this server. Number its “call” and “receive” lines with one counter, and do not copy the id of the sender.",
        "字段“id”与本节点先前的重复。请用同一个计数器给本节点的“call”和“receive”行编号，不要沿用发送方的 id。",
      );
    } else {
      requests.set(line.id, line);
    }
  }
  for (const line of lines.filter(({ id, rpc }) => id && !rpc)) {
    const request = requests.get(line.id);
    const expected = line.raft === "reply" ? "receive" : "call";
    const result = request?.rpc.endsWith("Vote") ? "voteGranted" : "success";
    if (line.raft === "state") {
      line.request = request;
    } else if (request?.raft !== expected) {
      report(
        line.source,
        `The field “id” must be that of a “${expected}” line of this server.`,
        `字段“id”必须对应本节点的一个“${expected}”行。`,
      );
    } else if (line[result] === undefined && request.rpc !== "InstallSnapshot") {
      report(
        line.source,
        `The field “${result}” must be true or false.`,
        `字段“${result}”必须是：true 或 false。`,
      );
    } else {
      line.success = line[result] ?? line.term <= request.term;
      line.request = request;
      request.answer = line;
    }
  }
}
