// History: what all nodes have done before an event. The rules in mistakes.ts compare the event with it.
import { nameOfEntries, parsePosition } from "../run/phrases";
import {
  type Message,
  type RunEvent,
  type TraceRecord,
  effectOf,
  entryOf,
  isCrash,
  isForeign,
  stateAfter,
} from "../run/run";
import type { Entry, Logs } from "./logs";

export class History {
  commits: { event: RunEvent; index: number; logEnd: string }[] = []; // each increase of the highest commit index
  leaders = new Map<number, RunEvent>(); // by term: the election
  votes = new Map<string, { event: RunEvent; candidate: number }>(); // by voter and term: the first vote that was sent
  writtenVotes = new Set<string>(); // the voter, the term and the candidate of each vote that a node has begun to write
  commands = new Set<number>(); // the indexes at which leaders have appended commands of clients
  confirmations = new Map<number, { event: RunEvent; index: number }>(); // by node: the last confirmation of entries
  leaderLogs = new Map<number, string>(); // by term: the last end of its leader's log

  // Only foreign traces have the facts for these fields.
  announcements = new Map<number, { event: RunEvent; term: number }>(); // by node: the highest term in which it has acted
  origins = new Map<Entry, RunEvent>(); // the event at which an entry has first appeared
  applied = new Map<number, RunEvent>(); // by index: the first node that has applied its command
  lastApplied = new Map<number, RunEvent>(); // by node, since its start
  private latest = new Map<number, RunEvent>(); // by node
  private deliveredVotes = new Set<string>(); // keys of `votes`

  constructor(
    readonly logs: Logs,
    public voters?: number[], // unknown after a membership change
  ) {}

  add(event: RunEvent) {
    const { record, node } = event;
    const index = effectOf(event, "commit")?.index;
    if (index > (this.commits.at(-1)?.index ?? 0) && record.role === "leader") {
      this.commits.push({ event, index, logEnd: record.log_end });
    }
    const { role, in_term } = stateAfter(event);
    if (effectOf(event, "happened", "became leader") && !this.leaders.has(in_term)) {
      this.leaders.set(in_term, event);
    }
    if (role === "leader" && record.log_end) {
      this.leaderLogs.set(in_term, record.log_end);
    }
    for (const { term, vote } of event.effects.filter((effect) => effect.kind === "writes" && effect.vote)) {
      this.writtenVotes.add(`${node} ${term} ${vote}`);
    }
    if (record.name === "propose" && effectOf(event, "answers", "appended")) {
      this.commands.add(parsePosition(record.log_end)[0]);
    }
    if (record.name === "change") {
      this.voters = undefined;
    }
    for (const { message, author } of messagesLeaving(event)) {
      const candidate = candidateOf(message);
      if (candidate !== undefined && !this.votes.has(`${node} ${message.term}`)) {
        this.votes.set(`${node} ${message.term}`, { event: author, candidate });
      } else if (message.name === "append-accepted" && !isForeign(event)) {
        this.confirmations.set(node, { event: author, index: message.match });
      }
    }
    if (isForeign(event)) {
      this.addForeign(event);
    }
  }

  // A test takes away the disk and the network of a server shortly before it kills the server. So only the messages
  // that have arrived bind the server after its restart.
  private addForeign(event: RunEvent) {
    const { record, node, message } = event;
    this.newEntriesOf(event).forEach((entry) => this.origins.set(entry, event));
    if (record.name === "applied") {
      this.lastApplied.set(node, event);
      if (record.command !== undefined) {
        entryOf(this.applied, record.index, () => event);
      }
    } else if (isCrash(event)) {
      this.lastApplied.delete(node);
      [...this.votes]
        .filter(([key, vote]) => vote.event.node === node && !this.deliveredVotes.has(key))
        .forEach(([key]) => this.votes.delete(key));
    }
    const confirmation = this.confirmations.get(node);
    if (confirmation) {
      confirmation.index = Math.min(confirmation.index, parsePosition(record.log_end)[0]);
    }
    this.latest.set(node, event);
    if (message) {
      this.addDelivery(message);
    }
  }

  private addDelivery({ from, term, record, author }: Message) {
    // A candidate may ask for votes while it persists its own vote, which binds it only when it acts as the leader.
    const isVote = record.name === "append" || (record.name === "vote-answer" && record.granted);
    if (isVote) {
      this.deliveredVotes.add(`${from} ${term}`);
    }
    if ((isVote || record.name === "append-accepted") && term > (this.announcements.get(from)?.term ?? 0)) {
      this.announcements.set(from, { event: author, term });
    }
    // A late confirmation does not count if a newer leader may have replaced the entries.
    const latest = this.latest.get(from)!;
    if (record.name === "append-accepted" && stateAfter(latest).in_term === term) {
      const index = Math.min(record.match, parsePosition(latest.record.log_end)[0]);
      if (index > (this.confirmations.get(from)?.index ?? 0)) {
        this.confirmations.set(from, { event: author, index });
      }
    }
  }

  // Returns the entries of a foreign trace that no log has had before this event, newest first.
  newEntriesOf({ record }: RunEvent): Entry[] {
    const entries: Entry[] = [];
    for (
      let entry = this.logs.entries?.get(record.log_end);
      entry && !this.origins.has(entry);
      entry = entry.previous
    ) {
      entries.push(entry);
    }
    return entries;
  }

  // Returns the first committed entry that is missing in a log, and the commit of this entry.
  firstMissing(logEnd: string, commits = this.commits) {
    const lacks = (index: number, committed: string) =>
      this.logs.termAt(logEnd, index) !== this.logs.termAt(committed, index);
    const last = commits.at(-1);
    const commit =
      last && lacks(last.index, last.logEnd)
        ? commits.find((each) => lacks(each.index, each.logEnd))
        : undefined;
    return (
      commit && {
        ...commit,
        entry: nameOfEntries(`${commit.index}/${this.logs.termAt(commit.logEnd, commit.index)}`),
      }
    );
  }
}

export function messagesLeaving(event: RunEvent) {
  const immediate = event.effects.filter(
    (effect) => effect.kind === "sends" && effect.after_write === undefined,
  );
  return [
    ...immediate.map((message) => ({ message, author: event })),
    ...(event.released ?? []).map(({ record, author }) => ({ message: record, author })),
  ];
}

// Returns the candidate that a message votes for: the sender of a vote request, or the receiver of a granted vote.
export function candidateOf({ name, granted, node, to, without_candidacy }: TraceRecord): number | undefined {
  if (without_candidacy) {
    return undefined;
  }
  return name === "request-vote" ? node : name === "vote-answer" && granted ? to : undefined;
}
