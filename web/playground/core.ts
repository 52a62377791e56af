// Core: the Raft core and its simulated cluster in WebAssembly (lab/playground). Times are in microseconds.
import type { TraceRecord } from "../run/run";

export interface Interval {
  from: number;
  until: number;
}

export interface Entry {
  index: number;
  term: number;
  command?: string;
  configuration?: string;
}

export interface NodeState {
  id: number;
  role: "follower" | "pre-candidate" | "candidate" | "leader" | "down";
  term: number;
  vote: number; // 0 stands for no node
  leader: number;
  removed: boolean;
  voters: number[];
  oldVoters: number[]; // empty unless the configuration is joint
  base: number; // a snapshot has replaced the entries up to this index
  stable: number;
  committed: number;
  entries: Entry[]; // only the newest ones
  timer?: Interval;
  write?: Interval; // the write that the disk is executing
}

export interface Flight {
  from: number;
  to: number;
  term: number;
  name: string;
  sent: number;
  arrives: number;
  granted?: boolean;
  entries?: number[]; // their terms
}

export interface State {
  nodes: NodeState[];
  faults: { name: string; node: number; peer?: number }[]; // web/run/faults.ts lists the names
  messages: Flight[];
  violation?: string;
}

export interface Reply {
  now: number;
  state: State;
  records: TraceRecord[];
}

// The source code that lab/playground/wasm/build.py puts into the module.
export interface Code {
  excerpts: Record<string, { file: string; line: number; firstLine: number; lines: string[] }>;
  diffs: Record<string, string>;
}

// The functions of lab/playground/wasm/exports.cc.
interface Exports {
  memory: WebAssembly.Memory;
  _initialize(): void;
  reserve_input(size: number): number;
  execute(): number;
  plant_bug(): void;
  call(work: number): void;
}

export class Core {
  code!: Code;
  private exports!: Exports;

  static async load(bytes: BufferSource): Promise<Core> {
    const core = new Core();
    const callAndCatch = (work: number) => {
      try {
        core.exports.call(work);
      } catch {
        // An assertion has failed. The C++ caller notices this, and reports a violation.
      }
    };
    // A stub for WASI's file functions (52 is ENOSYS). The C++ library calls them only to print error messages.
    const NOT_SUPPORTED = () => 52;
    const { instance, module } = await WebAssembly.instantiate(bytes, {
      page: { call_and_catch: callAndCatch },
      wasi_snapshot_preview1: { fd_close: NOT_SUPPORTED, fd_seek: NOT_SUPPORTED, fd_write: NOT_SUPPORTED },
    });
    core.code = JSON.parse(new TextDecoder().decode(WebAssembly.Module.customSections(module, "code")[0]));
    core.exports = instance.exports as unknown as Exports;
    core.exports._initialize();
    return core;
  }

  // Selects a planted bug, or none if `name` is empty.
  plantBug(name: string) {
    this.setInput(name);
    this.exports.plant_bug();
  }

  // Executes a command of lab/playground/playground.h. Throws an Error if the core refuses it.
  execute(command: string): Reply {
    this.setInput(command);
    const address = this.exports.execute();
    const memory = new Uint8Array(this.exports.memory.buffer);
    const reply = JSON.parse(new TextDecoder().decode(memory.subarray(address, memory.indexOf(0, address))));
    if (reply.error) {
      throw new Error(reply.error);
    }
    return reply;
  }

  private setInput(text: string) {
    const bytes = new TextEncoder().encode(text);
    const address = this.exports.reserve_input(bytes.length);
    new Uint8Array(this.exports.memory.buffer).set(bytes, address);
  }
}

export function lastIndexOf(node: NodeState): number {
  return node.entries.at(-1)?.index ?? node.base;
}

export function hasFault(state: State, name: string, node: number): boolean {
  return state.faults.some((fault) => fault.name === name && fault.node === node);
}

export function faultOfLink(state: State, a: number, b: number) {
  return state.faults.find(({ node, peer }) => (node === a && peer === b) || (node === b && peer === a));
}

// Returns whether the node can handle a request.
export function isResponsive(state: State, node: NodeState): boolean {
  return node.role !== "down" && !hasFault(state, "pause", node.id);
}

// Returns the responsive leader with the highest term.
export function leaderOf(state: State): NodeState | undefined {
  return state.nodes
    .filter((node) => node.role === "leader" && isResponsive(state, node))
    .sort((a, b) => b.term - a.term)[0];
}
