// Logs: reconstructs the log of each node at any event.
//
// A record names only the last entry of a log. This is enough, because two logs that have the same entry also have
// the same entries before it (Raft paper, 5.3), and each term's entries follow the log with which its leader began.
// Another program may break this property, so a foreign trace contains all entries.
import { parsePosition } from "../run/phrases";
import { type Run, type RunEvent, effectOf, firstFrom } from "../run/run";

export interface NodeState {
  node: number;
  role: string;
  term: number;
  logEnd: string; // the position of the last entry
  stable: number;
  commit: number;
}

// An entry of a foreign trace.
export interface Entry {
  position: string; // such as `7/3`; `7/3/1` is a second entry 7 of term 3, with another command or log before it
  index: number;
  term: number;
  command?: string;
  previous?: Entry;
  endBeforeTerm: string; // the position of the last entry before it that has another term
}

export class Logs {
  private endsBeforeTerms = new Map<string, string>(); // by group and term: the end of the leader's log at its election

  constructor(
    private run: Run,
    readonly entries?: Map<string, Entry>,
  ) {
    for (const { group, periods, events } of run.replicas.values()) {
      for (const { time, term } of periods.filter(({ role }) => role === "leader")) {
        const first = firstFrom(events, time);
        const elected = events
          .slice(first, first + 50)
          .find((event) => effectOf(event, "happened", "became leader"));
        this.endsBeforeTerms.set(`${group} ${term}`, elected?.previous?.record.log_end ?? "0/0");
      }
    }
  }

  // Returns the term of an entry in the log that ends at `logEnd`, or undefined if it is missing or unknown.
  termAt(logEnd: string, index: number, group = 1): number | undefined {
    if (this.entries) {
      let term: number | undefined;
      for (
        let entry = this.entries.get(logEnd);
        entry && entry.index >= index;
        entry = this.entries.get(entry.endBeforeTerm)
      ) {
        term = entry.term;
      }
      return term;
    }
    for (let [last, term] = parsePosition(logEnd); index <= last;) {
      const before = this.endsBeforeTerms.get(`${group} ${term}`);
      const [lastBefore, termBefore] = parsePosition(before ?? `${last - 1}/${term}`);
      if (index > lastBefore) {
        return term;
      }
      if (termBefore >= term) {
        return undefined;
      }
      [last, term] = [lastBefore, termBefore];
    }
  }

  // Returns the command of an entry in a foreign log.
  commandAt(logEnd: string, index: number): string | undefined {
    let entry = this.entries?.get(logEnd);
    while (entry && entry.index > index) {
      entry = entry.previous;
    }
    return entry?.index === index ? entry.command : undefined;
  }

  // Returns the state of each node after an event. A stopped node has the state that it had before its crash.
  statesAfter({ id, time }: RunEvent, group = 1): NodeState[] {
    return this.run.nodes.map((node) => {
      const { events } = this.run.replica(node, group);
      let latest: RunEvent | undefined = events[firstFrom(events, time + 1) - 1];
      while (latest && latest.id > id) {
        latest = latest.previous;
      }
      const isDown = latest?.record.name.startsWith("crashed");
      while (latest && latest.record.log_end === undefined) {
        latest = latest.previous;
      }
      const newest = latest?.effects.at(-1) ?? latest?.record;
      const [role, term] = [newest?.role ?? "follower", newest?.in_term ?? 0];
      const {
        log_end: logEnd = "0/0",
        log_stable: stable = parsePosition(logEnd)[0],
        commit_before = 0,
      } = latest?.record ?? ({} as RunEvent["record"]);
      const commit = (latest && effectOf(latest, "commit")?.index) ?? commit_before;
      return { node, role: isDown ? "down" : role, term, logEnd, stable, commit };
    });
  }

  // Returns the nodes that have an entry on their disks after an event.
  holdersAfter(event: RunEvent, index: number, term?: number): number[] {
    return this.statesAfter(event)
      .filter(({ logEnd, stable }) => stable >= index && this.termAt(logEnd, index) === term)
      .map(({ node }) => node);
  }
}
