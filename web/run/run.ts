// Run: the events of a cluster, its messages, and the role of each node over time.
//
// A run is built from records. A record is one line of a JSON trace (src/raft/trace.h). Every record has `at`
// (microseconds) and `kind`. Time never goes back: a record with an earlier `at` gets the time of its predecessor.
//
// | kind             | fields                       | meaning                                                    |
// |------------------|------------------------------|------------------------------------------------------------|
// | event, received  | node, role, in_term, name    | A core handles an event. The record begins a RunEvent.     |
// | happened, commit,| node, role, in_term, name    | An effect of the node's latest event.                      |
// | writes, sends, … |                              |                                                            |
// | note             | node, name                   | The name begins with `crashed`, `restarted` or `lost: `    |
// |                  |                              | (see CoreCluster), or is a remark.                         |
// | fault            | node, name, peer?, until?    | A fault begins. faults.ts lists the names. Without a node, |
// |                  | or: name, links, until       | it affects all nodes. `links` is a text such as `1>2 2>1`. |
// | fault-ends       | node, name, peer?            | The fault with these fields ends, or `all` faults end.     |
// | call             | node, client, name, key?,    | A client sends a request. `name` is `get`, `put` etc.      |
// |                  | value?, request?             | `request` describes the whole request.                     |
// | return           | client, name, result?,       | The client gets its answer: `done`, `refused` or `unknown`.|
// |                  | called?                      | `called` is the time of the call.                          |
// | travels          | node, to, name, arrives      | Optional: when the node's oldest message of this name      |
// |                  |                              | without such a record will arrive.                         |
// | time             |                              | Only advances the time.                                    |
//
// A record may have a `group`. The record `{"violation": TEXT}` reports a broken invariant. Messages have no ids: a
// received message is matched with a sent message that has the same fields.
//
// To rewind, it is enough to draw the run with a cursor (diagram.ts), because the same steps produce the same
// records. Call truncate() when the user does something else than before.

export type TraceRecord = { at: number; kind: string; name: string; node: number; [field: string]: any };

// Other programs number their nodes from 0.
export const NO_NODE = -1;

export interface RunEvent {
  id: number; // the index in Run.events
  time: number;
  node: number; // NO_NODE if the event belongs to no node
  group: number;
  record: TraceRecord; // the record that begins the event
  effects: TraceRecord[];
  previous?: RunEvent; // the previous event of the same replica
  cause?: RunEvent; // the event that sent the message, or began the write or the request
  message?: Message; // the received message
  released?: Message[]; // the messages that waited for the write that this event completes
  until?: number; // when the fault ends, or the client gets its answer
  answer?: RunEvent; // the return of a call
}

export interface Message {
  from: number;
  to: number;
  term: number;
  record: TraceRecord; // has the name and the fields of the message
  author: RunEvent; // the event that created the message
  sender: RunEvent; // the author, or the completed write for which the message had to wait
  time: number; // when it was sent
  arrives?: number;
  lost?: number; // when it was lost, if the trace says so
  receiver?: RunEvent;
}

// A period in which a replica keeps its role and its term. The role of a stopped node is `down`.
export interface Period {
  time: number;
  role: string;
  term: number;
}

export const MESSAGE_KINDS = ["entries", "elections", "heartbeats", "other"] as const;
export type MessageKind = (typeof MESSAGE_KINDS)[number];
export type MarkKind = "commits" | "writes" | "requests";

// The items of one kind at one node or on one link, sorted by time. The diagram finds the item of each pixel by a
// binary search, so its speed does not depend on the length of the run.
export interface Track<Kind, Item> {
  kind: Kind;
  group: number;
  node: number;
  peer: number;
  items: Item[];
}

// The part of a run that belongs to one node in one group.
export class Replica {
  periods: Period[] = [];
  events: RunEvent[] = [];
  marks = new Map<MarkKind, Track<MarkKind, RunEvent>>();
  links = new Map<number, Link>(); // by receiver
  writes: RunEvent[] = []; // the events whose writes are not durable yet
  durableWrite = 0;
  deferred: Message[] = [];

  constructor(
    readonly node: number,
    readonly group: number,
  ) {}
}

interface Link {
  tracks: Map<MessageKind, Track<MessageKind, Message>>;
  messages: Message[];
}

// Events share this array until their first effect, so that a long run opens faster.
const NO_EFFECTS: TraceRecord[] = [];

// findMessage() searches only this many of the newest messages on a link.
const LONGEST_SEARCH = 2000;

export class Run {
  records: TraceRecord[] = [];
  events: RunEvent[] = [];
  replicas = new Map<number, Replica>();
  faults: RunEvent[] = []; // including crashes
  calls: RunEvent[] = [];
  violation?: string;
  eventsBeforeViolation = 0;
  end = 0; // the time of the last record

  // `nodes` are the ids in the order of their lanes. Nodes that appear only in the records are added.
  constructor(public nodes: number[] = []) {}

  add(record: TraceRecord) {
    this.records.push(record);
    this.end = record.at > this.end ? record.at : this.end;
    switch (record.kind) {
      case "event":
      case "received":
        return this.addStep(record);
      case "note":
        return this.addNote(record);
      case "fault":
      case "fault-ends":
        return this.addFault(record);
      case "call":
      case "return":
        return this.addClientEvent(record);
      case "travels":
        return this.addArrivalTime(record);
      case "time":
        return;
      case undefined:
        return this.addViolation(record);
      default:
        return this.addEffect(record);
    }
  }

  // Keeps only the first `count` records.
  truncate(count: number) {
    const kept = this.records.slice(0, count);
    Object.assign(this, new Run(this.nodes), { violation: undefined });
    kept.forEach((record) => this.add(record));
  }

  replica(node: number, group = 1): Replica {
    const key = group * 1024 + node;
    let replica = this.replicas.get(key);
    if (!replica) {
      this.replicas.set(key, (replica = new Replica(node, group)));
      if (!this.nodes.includes(node)) {
        this.nodes = [...this.nodes, node].sort((a, b) => a - b);
      }
    }
    return replica;
  }

  private addViolation(record: TraceRecord) {
    if (this.violation === undefined) {
      this.violation = record.violation;
      this.eventsBeforeViolation = this.events.length;
    }
  }

  private addEvent(record: TraceRecord, replica?: Replica): RunEvent {
    const event: RunEvent = {
      id: this.events.length,
      time: this.end,
      node: replica?.node ?? (record.line === undefined ? record.node || NO_NODE : (record.node ?? NO_NODE)),
      group: replica?.group ?? 0,
      record,
      effects: NO_EFFECTS,
      previous: replica?.events.at(-1),
      cause: undefined,
      message: undefined,
      released: undefined,
    };
    this.events.push(event);
    replica?.events.push(event);
    return event;
  }

  private addStep(record: TraceRecord) {
    const replica = this.replica(record.node, record.group);
    const event = this.addEvent(record, replica);
    this.setRole(replica, record.role, record.in_term);
    if (record.kind === "received") {
      this.receive(event);
    } else if (record.name === "persisted") {
      this.completeWrites(replica, event);
    } else if (record.name === "applied") {
      const kind = isForeign(event) ? "commit" : "applies";
      event.cause = findBack(event, (earlier) => effectOf(earlier, kind) !== undefined);
    } else if (["propose", "change", "transfer", "read"].includes(record.name)) {
      addMark(replica, "requests", event);
    }
  }

  private addEffect(record: TraceRecord) {
    const replica = this.replica(record.node, record.group);
    const last = replica.events.at(-1);
    const event = last?.time === this.end ? authorOf(record, last) : this.addWakeUp(record, replica);
    if (event.effects.length === 0) {
      event.effects = [record]; // push() would reserve room for many more
    } else {
      event.effects.push(record);
    }
    this.setRole(replica, record.role, record.in_term);
    if (record.kind === "commit") {
      addMark(replica, "commits", event);
    } else if (record.kind === "writes") {
      replica.writes.push(event);
    } else if (record.kind === "sends") {
      const { node: from, to, term = record.in_term } = record;
      const message: Message = {
        from,
        to,
        term,
        record,
        author: event,
        sender: event,
        time: this.end,
        arrives: undefined,
        receiver: undefined,
      };
      if (record.after_write > replica.durableWrite) {
        replica.deferred.push(message);
      } else {
        this.send(replica, message);
      }
    }
  }

  // Adds an event for an effect that the core has produced without an event, such as its first write.
  private addWakeUp({ at, node, role, in_term }: TraceRecord, replica: Replica) {
    return this.addEvent({ at, node, role, in_term, kind: "event", name: "tick" }, replica);
  }

  private setRole(replica: Replica, role: string, term: number) {
    const period = replica.periods.at(-1);
    if (period?.role !== role || period.term !== term) {
      replica.periods.push({ time: period ? this.end : 0, role, term });
    }
  }

  private completeWrites(replica: Replica, event: RunEvent) {
    replica.durableWrite = event.record.write;
    while (
      replica.writes.length > 0 &&
      effectOf(replica.writes[0], "writes")!.number <= replica.durableWrite
    ) {
      event.cause = replica.writes.shift();
    }
    addMark(replica, "writes", event);
    while (replica.deferred.length > 0 && replica.deferred[0].record.after_write <= replica.durableWrite) {
      const message = replica.deferred.shift()!;
      message.sender = event;
      message.time = event.time;
      (event.released ??= []).push(message);
      this.send(replica, message);
    }
  }

  private send(replica: Replica, message: Message) {
    const { node, group } = replica;
    const link = entryOf(replica.links, message.to, () => ({ tracks: new Map(), messages: [] }));
    const kind = kindOfMessage(message.record);
    entryOf(link.tracks, kind, () => ({ kind, group, node, peer: message.to, items: [] })).items.push(
      message,
    );
    link.messages.push(message);
  }

  // Returns the newest of the recent messages on a link for which `matches` is true.
  private findMessage(from: number, to: number, group: number, matches: (message: Message) => boolean) {
    const messages = this.replica(from, group).links.get(to)?.messages ?? [];
    for (let i = messages.length - 1; i >= Math.max(0, messages.length - LONGEST_SEARCH); i--) {
      if (matches(messages[i])) {
        return messages[i];
      }
    }
  }

  private receive(event: RunEvent) {
    const { record, node, group, time } = event;
    const find = (matches: (message: Message) => boolean) =>
      this.findMessage(
        record.from,
        node,
        group,
        (sent) => matches(sent) && isSameMessage(sent.record, record),
      );
    let message = find((sent) => !sent.receiver && sent.lost === undefined && (sent.arrives ?? time) <= time);
    if (message) {
      message.receiver = event;
      message.arrives = time;
    }
    message ??= find(() => true); // The network has duplicated the message.
    event.message = message;
    event.cause = message?.sender;
  }

  private addArrivalTime({ node, to, group, name, arrives }: TraceRecord) {
    const recent = this.replica(node, group).links.get(to)?.messages.slice(-50);
    const message = recent?.find((sent) => sent.record.name === name && sent.arrives === undefined);
    if (message) {
      message.arrives = arrives;
    }
  }

  private addNote(record: TraceRecord) {
    const replica = this.replica(record.node, record.group);
    const lost = /^lost: (\S+) -> n(\d+)/.exec(record.name);
    if (lost) {
      const message = replica.links
        .get(Number(lost[2]))
        ?.messages.slice(-50)
        .find((sent) => sent.record.name === lost[1] && !sent.receiver && sent.lost === undefined);
      if (message) {
        message.lost = this.end;
      }
      return;
    }
    const event = this.addEvent(record, replica);
    if (isCrash(event)) {
      this.faults.push(event);
      this.replicas.forEach((each) => each.node === record.node && this.crash(each));
    } else if (record.name === "fenced") {
      this.crash(replica); // the core does not run until the log is repaired
    } else if (isRestart(event)) {
      event.cause = this.faults.findLast((fault) => fault.node === record.node && isCrash(fault));
      this.setRole(replica, "follower", record.in_term ?? replica.periods.at(-1)?.term ?? 0);
    }
  }

  private crash(replica: Replica) {
    this.setRole(replica, "down", replica.periods.at(-1)?.term ?? 0);
    replica.writes = [];
    replica.deferred = [];
    replica.durableWrite = 0;
  }

  private addFault(record: TraceRecord) {
    if (record.kind === "fault") {
      const event = this.addEvent(record);
      event.until = record.until;
      this.faults.push(event);
      return;
    }
    const ended = this.faults.filter(
      (fault) =>
        !isCrash(fault) &&
        (fault.until ?? Infinity) > this.end &&
        (record.name === "all" || ["name", "node", "peer"].every((key) => fault.record[key] === record[key])),
    );
    ended.forEach((fault) => (fault.until = this.end));
    if (ended.length > 0) {
      this.addEvent(record).cause = ended[0];
    }
  }

  private addClientEvent(record: TraceRecord) {
    const event = this.addEvent(record);
    if (record.kind === "call") {
      this.calls.push(event);
      return;
    }
    const { client, called } = record;
    event.cause = this.calls.findLast(
      (call) =>
        !call.answer &&
        call.record.client === client &&
        call.record.call === record.call && // real members number their calls
        call.record.at === (called ?? call.record.at),
    );
    if (event.cause) {
      event.node = event.cause.node;
      event.cause.until = event.time;
      event.cause.answer = event;
    }
  }
}

// Returns the first effect of the event with this kind, and with this name if one is given.
export function effectOf(event: RunEvent, kind: string, name?: string): TraceRecord | undefined {
  return event.effects.find((effect) => effect.kind === kind && (name === undefined || effect.name === name));
}

// Returns the newest of the replica's earlier events for which `matches` is true.
export function findBack(event: RunEvent, matches: (earlier: RunEvent) => boolean): RunEvent | undefined {
  let earlier = event.previous;
  while (earlier && !matches(earlier)) {
    earlier = earlier.previous;
  }
  return earlier;
}

export function isCrash({ record }: RunEvent): boolean {
  return record.kind === "note" && record.name.startsWith("crashed");
}

export function isRestart({ record }: RunEvent): boolean {
  return record.kind === "note" && record.name.startsWith("restarted");
}

// Returns whether the event is from the trace of another program, which shows neither timers nor writes to a disk.
export function isForeign({ record }: RunEvent): boolean {
  return record.line !== undefined;
}

// Returns the record that has the `role` and the `in_term` of the node after the event.
export function stateAfter({ record, effects }: RunEvent): TraceRecord {
  return effects.at(-1) ?? record;
}

export function isFault(event: RunEvent): boolean {
  return event.record.kind === "fault" || isCrash(event);
}

// Returns the nodes that a fault affects, or no nodes if it affects all.
export function nodesOfFault({ kind, node, peer, links, line }: TraceRecord): number[] {
  // In a foreign trace, 0 is the number of a node.
  if (kind === "note" || (line !== undefined && node !== undefined)) {
    return [node];
  }
  return links ? [...new Set<number>(links.split(/[ >]/).map(Number))] : [node, peer].filter(Boolean);
}

export function kindOfMessage({ name, entries }: TraceRecord): MessageKind {
  if (name.includes("vote") || name === "timeout-now") {
    return "elections";
  }
  if (name.startsWith("heartbeat")) {
    return "heartbeats";
  }
  return entries > 0 || name === "install-snapshot" ? "entries" : "other";
}

// Returns whether a record of the kind `sends` and one of the kind `received` can describe the same message.
function isSameMessage(sent: TraceRecord, received: TraceRecord): boolean {
  return (
    sent.name === received.name &&
    sent.term === received.term &&
    sent.round === received.round &&
    signatureOf(sent) === signatureOf(received)
  );
}

// Returns the fields that distinguish two messages with the same name, term and round.
export function signatureOf({
  prev,
  entries,
  match,
  commit,
  last,
  granted,
  attempt,
  batch,
}: TraceRecord): string {
  return prev === undefined
    ? `${match ?? commit ?? batch ?? ""}${last ?? granted ?? ""}${attempt ?? ""}`
    : `${prev} ${entries} ${commit}`;
}

// Returns the index of the first item whose time is at least `time`.
export function firstFrom(items: { time: number }[], time: number, low = 0): number {
  for (let high = items.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (items[middle].time < time) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

// Returns the event that has produced an effect. The Raft driver passes several events to a core, and then collects
// the messages and the write of all of them. `last` is the last of these events.
function authorOf(effect: TraceRecord, last: RunEvent): RunEvent {
  if (last.previous?.time !== last.time) {
    return last;
  }
  for (let event: RunEvent | undefined = last; event?.time === last.time; event = event.previous) {
    if (canProduce(event, effect)) {
      return event;
    }
  }
  return last;
}

function canProduce({ record, effects, previous }: RunEvent, effect: TraceRecord): boolean {
  const hasChangedState =
    record.log_end !== previous?.record.log_end || effects.some(({ kind }) => kind === "happened");
  switch (effect.kind) {
    case "writes":
      return hasChangedState || record.name === "request-vote" || record.name === "snapshot-taken";
    case "sends":
      return hasChangedState || record.from === effect.to || effect.name !== "append";
    case "answers":
      return effect.name !== "appended" || record.id === effect.id;
    default:
      return true;
  }
}

function addMark(replica: Replica, kind: MarkKind, event: RunEvent) {
  const { node, group } = replica;
  entryOf(replica.marks, kind, () => ({ kind, group, node, peer: NO_NODE, items: [] })).items.push(event);
}

// Returns the value for a key, which it creates if the map has none.
export function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, create: () => NoInfer<Value>): Value {
  let value = map.get(key);
  if (value === undefined) {
    map.set(key, (value = create()));
  }
  return value;
}
