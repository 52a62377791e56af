// Merges the traces of real members, each of which has its own clock.
//
// The order follows causality: each member's records keep their order, and a message is received after it was sent.
// The clocks only decide how far apart the events are drawn. Their differences are estimated from the messages.
import { type TraceRecord, signatureOf } from "../run/run";

// The records of one process, from its start to its end. A restart can reset the clock, so each has its own offset.
interface Process {
  records: TraceRecord[];
  previous?: Process; // the earlier process of the same member
  next: number; // the first record that is not merged yet
  offset?: number; // what must be added to its clock
  senders: Map<TraceRecord, Origin>; // by received message
  // For each sender: the minimum of arrival time (this clock) minus send time (the sender's clock).
  shortestDelays: Map<Process, number>;
}

// The record at which a message has left its sender.
interface Origin {
  process: Process;
  index: number;
  at: number;
}

// The minimum time between the sending and the arrival of a message in the diagram, in microseconds.
const SHORTEST_DELAY = 10;
// A process is shown as stopped if its last record is more than this many microseconds before the end of the run.
const LONGEST_SILENCE = 3_000_000;

export function mergeByCausality(traces: TraceRecord[][]): TraceRecord[] {
  const processes = traces.flatMap(splitAtRestarts);
  matchMessages(processes);
  estimateOffsets(processes);
  markStops(processes);
  const merged: TraceRecord[] = [];
  const timeOf = (process: Process) => process.records[process.next].at + process.offset!;
  const start = Math.min(...processes.map(timeOf));
  for (let open = processes; open.length > 0; open = open.filter((each) => each.next < each.records.length)) {
    const started = open.filter(({ previous }) => !previous || previous.next === previous.records.length);
    const ready = started.filter((process) => !waitsForSender(process));
    // If records are missing, a receipt may be matched with too late a send, so that every process waits for another.
    // The earliest process then continues anyway.
    const first = (ready.length > 0 ? ready : started).reduce((a, b) => (timeOf(b) < timeOf(a) ? b : a));
    mergeTurn(first, merged, start);
  }
  return merged;
}

function splitAtRestarts(records: TraceRecord[]): Process[] {
  const processes: Process[] = [];
  for (const record of records) {
    const previous = processes.at(-1);
    if (record.kind === "member" || !previous) {
      const first = previous ? { at: record.at, node: record.node, kind: "note", name: "restarted" } : record;
      processes.push({ records: [first], previous, next: 0, senders: new Map(), shortestDelays: new Map() });
    } else {
      previous.records.push(record);
    }
  }
  return processes;
}

// Returns a text that is equal for the two records of a message.
function keyOf(from: number, to: number, message: TraceRecord): string {
  return [from, to, message.name, message.term, message.round, signatureOf(message)].join();
}

// Matches the nth received message of each signature with the nth sent one. If some of these messages were lost, the
// match is an earlier send than the real one, which still precedes the receipt.
function matchMessages(processes: Process[]) {
  const origins = new Map<string, Origin[]>();
  for (const process of processes) {
    forEachSentMessage(process.records, (message, index) => {
      const signature = keyOf(message.node, message.to, message);
      if (!origins.has(signature)) {
        origins.set(signature, []);
      }
      origins.get(signature)!.push({ process, index, at: process.records[index].at });
    });
  }
  for (const { records, senders, shortestDelays } of processes) {
    for (const record of records.filter(({ kind }) => kind === "received")) {
      const origin = origins.get(keyOf(record.from, record.node, record))?.shift();
      if (origin) {
        senders.set(record, origin);
        shortestDelays.set(
          origin.process,
          Math.min(shortestDelays.get(origin.process) ?? Infinity, record.at - origin.at),
        );
      }
    }
  }
}

// Calls `visit` with each message, and with the index of the record at which it has left.
function forEachSentMessage(records: TraceRecord[], visit: (message: TraceRecord, index: number) => void) {
  let durableWrite = 0;
  const deferred: TraceRecord[] = [];
  records.forEach((record, index) => {
    if (record.kind === "sends") {
      record.after_write > durableWrite ? deferred.push(record) : visit(record, index);
    } else if (record.name === "persisted") {
      durableWrite = record.write;
      while (deferred.length > 0 && deferred[0].after_write <= durableWrite) {
        visit(deferred.shift()!, index);
      }
    }
  });
}

// Assumes that the fastest message between two processes takes equally long in both directions.
function estimateOffsets(processes: Process[]) {
  const spreadFrom = (known: Process) => {
    for (const other of processes) {
      const [there, back] = [other.shortestDelays.get(known), known.shortestDelays.get(other)];
      if (other.offset === undefined && there !== undefined && back !== undefined) {
        other.offset = known.offset! - Math.round((there - back) / 2);
        spreadFrom(other);
      }
    }
  };
  for (const process of processes) {
    if (process.offset === undefined) {
      // The process has exchanged no messages with the earlier ones.
      process.offset = process.previous?.offset ?? -process.records[0].at;
      spreadFrom(process);
    }
  }
}

// Adds a note to each process that has stopped before the end of the run.
function markStops(processes: Process[]) {
  const endOf = ({ records, offset }: Process) => records.at(-1)!.at + offset!;
  const end = Math.max(...processes.map(endOf));
  for (const process of processes) {
    if (endOf(process) < end - LONGEST_SILENCE || processes.some(({ previous }) => previous === process)) {
      const { at, node } = process.records.at(-1)!;
      process.records.push({ at, node, kind: "note", name: "crashed: end of trace" });
    }
  }
}

function waitsForSender({ records, next, senders }: Process): boolean {
  const origin = senders.get(records[next]);
  return origin !== undefined && origin.process.next <= origin.index;
}

// Moves the next event of a process, with its effects, to the merged records. If the event would be earlier than its
// cause, the clock of the process is too slow, and is advanced.
function mergeTurn(process: Process, merged: TraceRecord[], start: number) {
  const { records } = process;
  const { at } = records[process.next];
  const origin = process.senders.get(records[process.next]);
  const sent =
    origin && origin.process.next > origin.index ? origin.process.records[origin.index].at : -Infinity;
  const time = Math.max(at + process.offset! - start, sent + SHORTEST_DELAY, merged.at(-1)?.at ?? 0);
  if (time === sent + SHORTEST_DELAY || process.next === 0) {
    process.offset = time + start - at;
  }
  do {
    records[process.next].at = time;
    merged.push(records[process.next++]);
  } while (
    records[process.next]?.at === at &&
    !waitsForSender(process) &&
    !process.senders.has(records[process.next])
  );
}
