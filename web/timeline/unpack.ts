// Reads the run that quorate-lab has written into this page. src/diagnosis/timeline_page.h describes the format.
import { Run, type TraceRecord } from "../run/run";
import type { Code } from "./code";
import type { ForeignTrace } from "./foreign";
import { mergeByCausality } from "./merge";

interface PackedRun {
  command: string;
  clock: Clock;
  omitted: number;
  members: string[]; // the records that name members, as JSON
  shapes: Record<string, "number" | "text" | "boolean">[];
  texts: string[];
  traces: string[];
}

// All nodes have the same clock, or only the order of the events is known, or each member has its own clock.
export type Clock = "shared" | "steps" | "members";

export interface Recording {
  run: Run;
  command: string; // repeats the run
  clock: Clock;
  omitted: number; // the number of old records that the page does not contain
  names: Map<number, string>; // by node: the name and the id of a real member
  configuration?: string; // the first members, such as `{1,2,3}+{4}`
  foreign?: ForeignTrace; // only for the trace of another program
  code?: Code;
}

// In a run without a clock, the events are this far apart.
export const STEP_MICROS = 1000;
// Matches the id of a server, which is a hash.
const LONG_ID = /\d{16,}/g;

export async function unpack(packed: PackedRun): Promise<Recording> {
  const { texts, names } = renameMembers(packed);
  const expanded = await Promise.all(packed.traces.map(decompress));
  const traces = expanded.map((bytes) => decode(bytes, packed.shapes, texts));
  // A single file that names no member is the trace of a simulation.
  const hasOwnClocks = packed.clock === "members" && (traces.length > 1 || packed.members.length > 0);
  const records = hasOwnClocks ? mergeByCausality(traces) : traces[0];
  if (packed.clock === "steps") {
    numberSteps(records);
  }
  const configuration = records[0]?.kind === "members" ? records[0].name : undefined;
  const run = new Run(
    configuration
      ?.match(/\d+/g)
      ?.map(Number)
      .sort((a, b) => a - b),
  );
  for (const record of records) {
    if (record.kind !== "member" && record.kind !== "members") {
      run.add(record);
    }
  }
  return { ...packed, run, names, configuration };
}

// Replaces the long ids of servers with small numbers. A member with a name such as `n4` gets that number. The other
// members get the next unused numbers, in the order of their names.
function renameMembers({ members, texts }: PackedRun) {
  const numbers = new Map<string, number>();
  const names = new Map<number, string>();
  const named = members.map((line) => ({
    id: /"node":(\d+)/.exec(line)?.[1] ?? "0",
    name: JSON.parse(line).name as string,
  }));
  const assign = (id: string, wanted = 0) => {
    const used = [0, ...numbers.values()];
    if (!numbers.has(id)) {
      numbers.set(id, used.includes(wanted) ? Math.max(...used) + 1 : wanted);
    }
    return numbers.get(id)!;
  };
  for (const { id, name } of named.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }))) {
    const node = assign(id, Number(/^n(\d{1,3})$/.exec(name)?.[1] ?? 0));
    if (name !== `n${node}`) {
      names.set(node, `${name} (${BigInt(id).toString(16)})`);
    }
  }
  const rename = (text: string) => {
    if (numbers.has(text)) {
      return numbers.get(text)!;
    }
    return text.length < 16 ? text : text.replace(LONG_ID, (id) => String(numbers.get(id) ?? id));
  };
  // Members without a trace file are known only from the messages of the others.
  return { names, texts: { all: texts.map(rename), numberOf: assign } };
}

// The fields that contain the id of a node.
const NODE_FIELDS = ["node", "from", "to", "peer", "vote", "vote_before", "leader", "reader"];

type Texts = ReturnType<typeof renameMembers>["texts"];

export function blobOf(base64: string): Blob {
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) {
    bytes[i] = text.charCodeAt(i);
  }
  return new Blob([bytes]);
}

async function decompress(base64: string): Promise<Uint8Array> {
  const stream = blobOf(base64).stream().pipeThrough(new DecompressionStream("gzip"));
  return new Uint8Array(await new Response(stream).arrayBuffer());
}

// JavaScript engines store integers below this limit without allocating memory.
const SMALL_INTEGERS = 2 ** 30;

// Returns the numbers of a trace. A negative element `~i` of `numbers` stands for `large[i]`.
function readVarints(bytes: Uint8Array) {
  const numbers = new Int32Array(bytes.length);
  const large: number[] = [];
  let count = 0;
  for (let i = 0; i < bytes.length;) {
    let value = bytes[i++];
    for (let factor = 128, byte = value; byte >= 128; factor *= 128) {
      byte = bytes[i++];
      value += (byte - 1) * factor; // The 1 cancels the continuation bit of the previous byte.
    }
    numbers[count++] = value < SMALL_INTEGERS ? value : ~(large.push(value) - 1);
  }
  return { numbers: numbers.subarray(0, count), large };
}

// Returns the records of a trace. Their values stay in one array of numbers, and are read when they are used, because
// an object with all fields for each record would make the page open more slowly.
function decode(bytes: Uint8Array, shapes: PackedRun["shapes"], texts: Texts): TraceRecord[] {
  const { numbers, large } = readVarints(bytes);
  const fieldsOfShapes = shapes.map(Object.keys);
  // Returns a function that reads a field of the record with this shape, whose numbers begin at `start`.
  function readerOf(field: string) {
    const offsets = Int32Array.from(fieldsOfShapes, (fields) => fields.indexOf(field) + 1);
    const types = shapes.map((shape) => ["number", "text", "boolean"].indexOf(shape[field]));
    const isNode = NODE_FIELDS.includes(field);
    return (shape: number, start: number): any => {
      if (offsets[shape] === 0) {
        return undefined;
      }
      const number = numbers[start + offsets[shape]];
      if (types[shape] !== 1) {
        return types[shape] === 2 ? number === 1 : number < 0 ? large[~number] : number;
      }
      const text = texts.all[number];
      return isNode && typeof text === "string" ? texts.numberOf(text) : text;
    };
  }
  const [time, kind, name, node] = ["at", "kind", "name", "node"].map(readerOf);
  class PackedRecord {
    [field: string]: any;
    constructor(shape: number, start: number) {
      this.shape = shape;
      this.start = start;
      this.at = time(shape, start);
      this.kind = kind(shape, start);
      this.name = name(shape, start);
      this.node = node(shape, start);
    }
    toJSON() {
      return Object.fromEntries(fieldsOfShapes[this.shape].map((field) => [field, this[field]]));
    }
  }
  for (const field of new Set(fieldsOfShapes.flat())) {
    const read = readerOf(field);
    if (!["at", "kind", "name", "node", "start", "shape", "toJSON"].includes(field)) {
      Object.defineProperty(PackedRecord.prototype, field, {
        get() {
          return read(this.shape, this.start);
        },
      });
    }
  }
  const lengths = fieldsOfShapes.map((fields) => fields.length + 1);
  const records: unknown[] = [];
  for (let start = 0; start < numbers.length; start += lengths[numbers[start]]) {
    records.push(new PackedRecord(numbers[start], start));
  }
  return records as TraceRecord[];
}

// Replaces the times of the records by the numbers of their events.
function numberSteps(records: TraceRecord[]) {
  let step = 0;
  for (const record of records) {
    const beginsEvent =
      ["event", "received", "note"].includes(record.kind) && !record.name.startsWith("lost: ");
    record.at = (beginsEvent ? ++step : step) * STEP_MICROS;
  }
}
