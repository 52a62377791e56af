// Translates a foreign trace into the records of a run (run.ts), so that the same rules check all programs.
//
// Each record has the field `line`, which is 0 if the user has no file with the trace. A state line becomes the effects of the message that has caused it, or else an
// event of its own. These events exist only here: `state`, `send` and `end`.
import { say } from "../common/page";
import { isOlderLog, parsePosition } from "../run/phrases";
import { Run, type TraceRecord, entryOf } from "../run/run";
import { type Line, type Report, type Part, keyOfRequest, parseLines } from "./foreign_lines";
import type { Entry } from "./logs";
import type { Goroutines, Halt, Test, TextLine } from "./test_output";

export interface ForeignTrace {
  entries: Map<string, Entry>; // by position
  // By the description of a defect: the lines that have it. A trace with defects proves nothing.
  defects: Map<string, TextLine[]>;
  unsure: Set<Part>; // the page omits the rules that read these parts of the trace
  halt?: Halt;
  goroutines: Goroutines[];
  isBusy?: boolean;
  partial?: Line; // the state in the critical section that a panic has interrupted
  lastServer?: number; // the server that has printed the last line
}

interface Server {
  role: string;
  term: number;
  vote?: number;
  commit: number;
  snapshot: number;
  log: Entry[]; // including the entries in the snapshot
  candidacies: Map<number, string>; // by term: the end of its log when it has asked for votes
  lastApplied?: number;
  nextIndex?: number[];
  matchIndex?: number[];
}

type Fields = Record<string, any>;

// A request counts as an effect of the previous event if it follows within this many microseconds.
const SAME_EVENT = 1000;

const CONTRADICTION: [string, string] = [
  "Your messages and your state contradict each other. Perhaps a field does not mean what its name says, or a reply struct is used twice.",
  "你的消息和状态互相矛盾。也许某个字段的含义与名字不符，或者同一个应答结构体被用了两次。",
];

export function translate(texts: TextLine[], test: Test): { run: Run; foreign: ForeignTrace } {
  const { failure, halt, repeat, isBusy, goroutines = [] } = test;
  const defects: ForeignTrace["defects"] = new Map();
  const reportOfProgram: Report = (source, english, chinese) => {
    const lines = entryOf(defects, say(english, chinese), () => []);
    if (!repeat) {
      lines.push(source);
    }
  };
  // The advice about other defects is for the author of the tracer.
  const report: Report = (source, ...texts) => reportOfProgram(source, ...(repeat ? CONTRADICTION : texts));
  const { lines, end, unsure, partial } = parseLines(texts, report);
  findCauses(lines);
  const translator = new Translator(lines, unsure, report, reportOfProgram, !repeat);
  lines.forEach((line) => translator.add(line));
  translator.finish(end);
  const { run, entries } = translator;
  if (failure) {
    run.add({ violation: failure } as unknown as TraceRecord);
  }
  return {
    run,
    foreign: {
      entries,
      defects,
      unsure,
      halt,
      goroutines,
      isBusy,
      partial,
      lastServer: lines.findLast(({ id, role }) => id || role)?.server,
    },
  };
}

// Links each state line to the message that has caused it (`cause` and `state`). Also lists the peers whose successful
// replies have arrived during its critical section (`overlaps`), because the server may have counted them already.
function findCauses(lines: Line[]) {
  const latest = new Map<number, Line>(); // by server: its last state
  for (const line of lines) {
    const { raft, request, server } = line;
    const before = latest.get(server)!;
    if (raft === "return" && request && line.success && line.time <= before.until) {
      (before.overlaps ??= []).push(request.to);
    } else if (raft === "start" || raft === "state") {
      const cause = request?.raft === "call" ? request.answer : request;
      // A reply must not move behind another state, which may depend on it.
      const isDirect = cause === request || (cause?.time ?? 0) >= before.time;
      if (
        cause &&
        !cause.state &&
        isDirect &&
        !(line.role === "candidate" && line.currentTerm > before.currentTerm)
      ) {
        line.cause = cause;
        cause.state = line;
      }
      latest.set(server, line);
    }
  }
}

class Translator {
  run = new Run();
  entries = new Map<string, Entry>();
  private servers = new Map<number, Server>();
  private committed: Entry[] = [];
  private requests = new Map<string, Fields[]>(); // by keyOfRequest(): the last such message of each sender
  private replies = new Set<string>();
  private lastVoteRequests = new Map<string, number>(); // by server and term: a time
  private campaigns = new Set<string>(); // each server and term in which it has been a candidate
  private killed = new Set<number>(); // the servers that have ever crashed
  private faults = new Set<string>(); // the name and the node of each current fault of the network

  constructor(
    private lines: Line[],
    private unsure: Set<Part>,
    private report: Report,
    private reportOfProgram: Report, // for defects that may be bugs of the traced program
    private hasFile: boolean,
  ) {
    for (const { server, term, time } of lines.filter(
      ({ raft, rpc }) => raft === "call" && rpc === "RequestVote",
    )) {
      this.lastVoteRequests.set(`${server} ${term}`, time);
    }
    for (const { server, role, currentTerm, votedFor } of lines) {
      if (role && (role !== "follower" || votedFor === server)) {
        this.campaigns.add(`${server} ${currentTerm}`);
      }
    }
  }

  add(line: Line) {
    switch (line.raft) {
      case "start":
        return this.start(line);
      case "state":
        return this.addStep(line, line.cause, line);
      case "call":
        return this.call(line);
      case "receive":
      case "return":
        return line.state ? undefined : this.addStep(line, line);
      case "reply":
        return this.checkReply(line);
      case "apply":
        return this.addEvent(line, {
          kind: "event",
          name: "applied",
          index: line.index,
          command: line.command,
          snapshot: line.snapshot,
        });
      case "crash":
        this.addEvent(line, { kind: "note", name: "crashed" });
        this.servers.delete(line.server);
        this.killed.add(line.server);
        return;
      case "disconnect":
      case "connect":
        return this.setFault(line, "isolated machine", line.raft === "disconnect");
      case "network":
        this.setFault(line, "unreliable network", !line.reliable);
        this.setFault(line, "late answers", line.reordering === true);
    }
  }

  private setFault(line: Line, name: string, isActive: boolean) {
    const key = `${name} ${line.server}`;
    if (this.faults.has(key) === isActive) {
      return;
    }
    if (!this.faults.delete(key)) {
      this.faults.add(key);
    }
    const at = Math.max(this.timeOf(line), this.run.end + 1);
    this.run.add({
      at,
      node: line.server,
      kind: isActive ? "fault" : "fault-ends",
      name,
      line: this.hasFile ? line.source.number : 0,
    });
  }

  // Adds a last event to each running server, at which the rules can notice what the server has not done.
  finish(time: number) {
    for (const server of this.servers.keys()) {
      this.addEvent(
        { raft: "", time, server, source: this.lines.at(-1)!.source },
        { kind: "event", name: "end" },
      );
    }
  }

  private start(line: Line) {
    const { role, currentTerm: term, commitIndex: commit } = line;
    const server = { role, term, commit, snapshot: 0, log: [], candidacies: new Map() };
    const oldEnd = this.run.replica(line.server).events.at(-1)?.record.log_end ?? "0/0";
    if (!line.log && parsePosition(oldEnd)[0] > (line.lastIncludedIndex ?? 0)) {
      this.report(
        line.source,
        "The field “log” is missing. After a restart, print the whole log, even if it is unchanged or empty.",
        "缺少字段“log”。重启之后请打印整份日志，即使它没有变化或者为空。",
      );
    }
    this.servers.set(line.server, server);
    this.update(server, line);
    this.addEvent(line, { kind: "note", name: "restarted" });
  }

  // Adds the event for an arriving message, for a new state, or for both.
  private addStep(line: Line, arrival?: Line, state?: Line) {
    const server = this.servers.get(line.server)!;
    const before = { ...server };
    const last = server.log.at(-1);
    const message = arrival && (arrival.rpc ? this.requestOf(arrival) : this.returnOf(arrival));
    const isReceived = message && message.from !== line.server; // Some programs send requests to themselves.
    if (state) {
      this.update(server, state);
    } else if (!isReceived) {
      return;
    }
    const isProposal = before.role === "leader" && server.log.length > (last?.index ?? 0);
    const fields = isReceived
      ? {
          ...message,
          kind: "received",
          locked_by: arrival.lockedBy,
          numbers: numbersOf(arrival),
          where: line.where ?? arrival.request?.where,
        }
      : { kind: "event", name: isProposal ? "propose" : "state" };
    const record = this.addEvent(line, { ...fields, overlaps: state?.overlaps }, before);
    if (server.role !== before.role || server.term !== before.term) {
      this.addEffect(line, { kind: "happened", name: `became ${server.role}` });
    }
    if (last && server.log[last.index - 1] !== last && record.name !== "install-snapshot") {
      this.addEffect(line, { kind: "happened", name: "truncated" });
    }
    if (record.name === "propose") {
      this.addEffect(line, { kind: "answers", name: "appended", position: record.log_end });
    }
    if (server.commit > before.commit) {
      this.addEffect(line, { kind: "commit", name: "commit", index: server.commit });
    }
    if (isReceived && arrival.answer) {
      const reply = messageOfAnswer(arrival.answer);
      arrival.record = record;
      this.replies.add([line.server, message.from, Object.values(reply)].join());
      this.addEffect(line, { ...reply, kind: "sends", to: message.from });
    }
  }

  private call(line: Line) {
    const server = this.servers.get(line.server)!;
    const message = messageOfRequest(line);
    if (line.rpc === "RequestVote") {
      // Programs count lastLogIndex in different ways, so the rules compare the real logs.
      const earlier = server.candidacies.get(line.term) ?? "0/0";
      message.last = isOlderLog(earlier, endOf(server)) ? endOf(server) : earlier;
      server.candidacies.set(line.term, message.last);
      if (!this.campaigns.has(`${line.server} ${line.term}`)) {
        message.without_candidacy = true;
      }
    }
    if (line.term > server.term && line.rpc !== "PreVote" && !this.unsure.has("term")) {
      this.report(
        line.source,
        "The field “term” is higher than the currentTerm of the sender. Trace each change of the state.",
        "字段“term”高于发送方的 currentTerm。请记录状态的每一次变化。",
      );
    }
    const key = keyOfRequest(line);
    const others = this.requests.get(key)?.filter(({ from }) => from !== line.server) ?? [];
    this.requests.set(key, [{ ...message, from: line.server }, ...others]);
    if (line.to === line.server) {
      return;
    }
    this.run.replica(line.to); // A server that never starts still counts for the majority.
    const { node, time, record } = this.run.events.at(-1)!;
    if (
      node !== line.server ||
      this.timeOf(line) > time + SAME_EVENT ||
      !["state", "propose", "send"].includes(record.name)
    ) {
      this.addEvent(line, { kind: "event", name: "send" });
    }
    this.addEffect(line, { ...message, kind: "sends", to: line.to });
  }

  private requestOf(line: Line): Fields | undefined {
    const sent = this.requests.get(keyOfRequest(line)) ?? [];
    // Many programs leave leaderId at 0, because they do not need it.
    const message =
      sent.find(({ from }) => from === line.from) ??
      (line.rpc !== "RequestVote" || (sent.length === 1 && !this.killed.has(line.from))
        ? sent[0]
        : undefined);
    // The tester of 2025 reconnects killed servers, which still send requests, but print no more lines.
    const killed = this.killed.has(line.from)
      ? line.from
      : sent.length === 0
        ? this.killedSender(line)
        : undefined;
    if (!message && killed !== undefined) {
      return { ...messageOfRequest(line), from: killed, from_killed: true };
    }
    if (!message && sent.length > 1) {
      this.report(
        line.source,
        "The field “from” of this RequestVote is missing or wrong, and several candidates have sent the same request. In trace.go, add your name for candidateId to traceOtherNames.",
        "这个 RequestVote 的字段“from”缺失或有误，而多个候选人发出过相同的请求。请把你给 candidateId 起的名字加进 trace.go 的 traceOtherNames。",
      );
    } else if (!message) {
      this.report(
        line.source,
        `No earlier “call” line has the arguments and the field “from” of this ${line.rpc}. Trace each request that a server sends (Call in trace.go).`,
        `此前没有哪个“call”行与这个 ${line.rpc} 的参数和字段“from”相符。请记录发出的每个请求（trace.go 的 Call）。`,
      );
    }
    return message;
  }

  // Returns the killed server that has led the term of a request, or has campaigned in it.
  private killedSender({ term }: Line): number | undefined {
    return [...this.killed].find((server) => this.campaigns.has(`${server} ${term}`));
  }

  private returnOf(line: Line): Fields | undefined {
    if (!line.request) {
      return undefined;
    }
    const { to: from, rpc } = line.request;
    const message = messageOfAnswer(line);
    if (
      from !== line.server &&
      !this.unsure.has("messages") &&
      !this.replies.has([from, line.server, Object.values(message)].join())
    ) {
      this.report(
        line.source,
        `No “reply” line has the results of this ${rpc}. Trace its handler (Handle in trace.go), and use a new reply struct for each call.`,
        `没有哪个“reply”行与这个 ${rpc} 的结果相符。请记录它的处理函数（trace.go 的 Handle），并为每次调用使用新的应答结构体。`,
      );
    }
    return { ...message, from };
  }

  // Marks a request if the log has changed between its event and its reply. The handler may have seen either log.
  private checkReply({ request, server }: Line) {
    if (request?.record && request.record.log_end !== endOf(this.servers.get(server)!)) {
      request.record.log_changes = true;
    }
  }

  private update(server: Server, line: Line) {
    const { role, currentTerm: term, votedFor, commitIndex } = line;
    // Some programs take the role of a candidate first, and begin the election later.
    const isWaiting =
      role === "candidate" &&
      server.role === "follower" &&
      term === server.term &&
      (this.lastVoteRequests.get(`${line.server} ${term}`) ?? -1) < line.time;
    this.checkState(server, line);
    this.updateLog(server, line);
    if (
      role === "leader" &&
      commitIndex > Math.max(server.commit, server.log.length) &&
      !this.unsure.has("log")
    ) {
      this.reportOfProgram(
        line.source,
        "The commitIndex of a leader lies beyond the last known entry of its log. Check how you advance commitIndex.",
        "领导者的 commitIndex 超出了它日志里最后一个已知的条目。请检查推进 commitIndex 的代码。",
      );
    }
    server.role = isWaiting ? "follower" : role;
    server.term = term;
    server.vote = votedFor >= 0 ? votedFor : undefined;
    server.commit = commitIndex;
    server.lastApplied = line.lastApplied;
    server.nextIndex = line.nextIndex ?? server.nextIndex;
    server.matchIndex = line.matchIndex ?? server.matchIndex;
    if (role === "candidate" && !server.candidacies.has(term)) {
      server.candidacies.set(term, endOf(server));
    }
    server.log
      .slice(this.committed.length, Math.max(commitIndex, server.snapshot))
      .forEach((entry) => this.committed.push(entry));
  }

  // Reports the usual mistakes in the tracing, which would look like mistakes of the program.
  private checkState(server: Server, line: Line) {
    if (line.unlocked) {
      this.reportOfProgram(
        line.source,
        "The state has changed while the mutex was free. Hold it for each change. The flag -race finds the place.",
        "状态在没有加锁时发生了变化。请在每次修改时持有锁。用 -race 可以找到位置。",
      );
    }
    const length = (line.firstIndex ?? 1) - 1 + (line.log?.length ?? Infinity);
    if (
      !line.lastIncludedIndex &&
      line.request?.rpc !== "AppendEntries" &&
      length < Math.min(server.commit, server.log.length)
    ) {
      this.report(
        line.source,
        "The log has lost committed entries. If a snapshot contains them, set the field “lastIncludedIndex”.",
        "日志里少了已提交的条目。如果它们在快照里，请设置字段“lastIncludedIndex”。",
      );
    }
    const hasPeers = () => this.lines.some((other) => other.server !== line.server);
    const hasVotes = () =>
      this.lines.some(({ raft, request }) => raft === "return" && request?.rpc === "RequestVote");
    if (line.role === "leader" && server.role !== "leader" && !hasVotes() && hasPeers()) {
      this.report(
        line.source,
        "The field “role” is leader, but the trace contains no “return” line of a RequestVote. Trace all RPCs (Call and Handle in trace.go).",
        "字段“role”是 leader，但记录中没有 RequestVote 的“return”行。请记录所有 RPC（trace.go 的 Call 和 Handle）。",
      );
    }
  }

  private updateLog(
    server: Server,
    { lastIncludedIndex = 0, firstIndex = lastIncludedIndex + 1, log, source }: Line,
  ) {
    const lastIncluded = this.committed[lastIncludedIndex - 1];
    if (
      lastIncludedIndex > server.snapshot &&
      lastIncluded &&
      server.log[lastIncludedIndex - 1] !== lastIncluded
    ) {
      // The snapshot is from the leader or from the disk, and stands for the committed entries.
      const kept = server.log.slice(lastIncludedIndex, log && firstIndex - 1);
      server.log = this.committed.slice(0, lastIncludedIndex);
      kept.forEach((entry) => this.append(server.log, entry));
    }
    server.snapshot = lastIncludedIndex;
    if (firstIndex > server.log.length + 1) {
      const field = firstIndex === lastIncludedIndex + 1 ? "lastIncludedIndex" : "firstIndex";
      this.report(
        source,
        `The field “${field}” lies beyond all known entries. Trace the run from its beginning, and number the entries from 1.`,
        `字段“${field}”超出了所有已知的条目。请从头记录整个运行，并从 1 开始给条目编号。`,
      );
    } else if (log) {
      server.log.length = firstIndex - 1;
      log.forEach((entry: Entry) => this.append(server.log, entry));
    }
  }

  // Appends an entry. Logs share an Entry exactly if they are equal up to it.
  private append(log: Entry[], { term, command }: Entry) {
    const [previous, index] = [log.at(-1), log.length + 1];
    const endBeforeTerm = (previous?.term === term ? previous.endBeforeTerm : previous?.position) ?? "0/0";
    for (let variant = 0; log.length < index; variant++) {
      const position = `${index}/${term}${variant > 0 ? `/${variant}` : ""}`;
      const entry = this.entries.get(position) ?? { position, index, term, command, previous, endBeforeTerm };
      // An omitted command matches any command.
      if (entry.previous === previous && (command == null || command === (entry.command ?? command))) {
        entry.command ??= command;
        this.entries.set(position, entry);
        log.push(entry);
      }
    }
  }

  private timeOf(line: Line): number {
    return line.time - this.lines[0].time;
  }

  // Gives each event a time of its own, because a run treats events with equal times as one batch.
  private addEvent(line: Line, fields: Fields, before = this.servers.get(line.server)!): TraceRecord {
    const server = this.servers.get(line.server)!;
    const record = {
      at: Math.max(this.timeOf(line), this.run.end + 1),
      node: line.server,
      role: before.role,
      in_term: before.term,
      kind: fields.kind,
      name: fields.name,
      line: this.hasFile ? line.source.number : 0,
      where: line.where,
      voted_for: server.vote,
      commit_before: before.commit,
      log_end: endOf(server),
      snapshot_end: server.snapshot,
      last_applied: server.lastApplied,
      next_index: server.nextIndex,
      match_index: server.matchIndex,
    };
    this.run.add(Object.assign(record, fields));
    return record;
  }

  private addEffect({ server: node }: Line, fields: Fields) {
    const { role, term } = this.servers.get(node)!;
    this.run.add(
      Object.assign(
        { at: this.run.end, node, role, in_term: term, kind: fields.kind, name: fields.name },
        fields,
      ),
    );
  }
}

// Returns the further fields of a reply, such as "XTerm=3 XIndex=7".
function numbersOf(arrival: Line): string | undefined {
  const { numbers } = arrival.answer ?? arrival;
  return (
    numbers &&
    Object.entries(numbers)
      .map(([name, value]) => `${name}=${value}`)
      .join(" ")
  );
}

const endOf = ({ log }: Server) => log.at(-1)?.position ?? "0/0";

function messageOfRequest(line: Line): Fields {
  const { term, prevLogIndex = 0, prevLogTerm = 0, entries = 0, lastLogIndex, lastLogTerm } = line;
  switch (line.rpc) {
    case "AppendEntries":
      return {
        name: "append",
        term,
        prev: `${prevLogIndex}/${prevLogTerm}`,
        entries,
        commit: line.leaderCommit,
      };
    case "InstallSnapshot":
      return { name: "install-snapshot", term, index: line.lastIncludedIndex };
    default:
      return { name: line.rpc === "PreVote" ? "pre-vote" : "request-vote", term, lastLogIndex, lastLogTerm };
  }
}

// A reply gets the term of its request unless it refuses this term, because programs often fill in an older term.
function messageOfAnswer(answer: Line): Fields {
  const { rpc, term, prevLogIndex = 0, entries = 0, lastIncludedIndex = 0 } = answer.request!;
  if (!answer.success && answer.term > term && rpc !== "PreVote") {
    return { name: "stale-term", term: answer.term, request_term: term, rpc };
  }
  if (rpc.endsWith("Vote")) {
    return { name: rpc === "PreVote" ? "pre-vote-answer" : "vote-answer", term, granted: answer.success };
  }
  if (rpc === "InstallSnapshot") {
    return { name: "snapshot-accepted", term, match: lastIncludedIndex };
  }
  return answer.success
    ? { name: "append-accepted", term, match: prevLogIndex + entries }
    : { name: "append-rejected", term, prev: prevLogIndex };
}
