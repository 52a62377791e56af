// The parts of the sentences about events: times, nodes, entries, and the rules that an event follows.
import { say } from "../common/page";

// For each part of the algorithm: its rule in docs/learning/rules.md, and its section of the Raft paper or of the dissertation.
const TOPICS = {
  preVote: [7, "D9.6"],
  campaign: [7, "5.2"],
  vote: [7, "5.2, 5.4.1"],
  elected: [7, "5.2"],
  term: [7, "5.1"],
  checkQuorum: [7, "D6.2"],
  heartbeat: [7, "5.2"],
  propose: [10, "5.3"],
  append: [1, "5.3"],
  truncate: [2, "5.3"],
  acknowledged: [4, "5.3"],
  rejected: [9, "5.3"],
  commit: [4, "5.3, 5.4.2"],
  apply: [2, "5.3"],
  write: [1, "5.1"],
  read: [5, "D6.4"],
  membership: [8, "6"],
  transfer: [6, "D3.10"],
  snapshot: [2, "7"],
  quiesce: [14, ""],
} as const;
export type Topic = keyof typeof TOPICS;

export interface Sentence {
  text: string;
  weight: 0 | 1 | 2; // 2: the event changes the cluster; 1: it is a step on the way; 0: it is routine
  topic?: Topic;
}

// Prevents line breaks in "term 2" and "entry 7".
export function withUnbrokenNumbers(text: string): string {
  return text.replace(/\b(term|entry|entries|step) (?=\d)/gi, "$1\u00a0");
}

// Returns a text such as "Rule 4 · Raft paper 5.3", or an empty text.
export function sourceOf({ topic }: Sentence): string {
  if (!topic) {
    return "";
  }
  const [rule, section] = TOPICS[topic];
  const book = section.startsWith("D")
    ? say("Raft dissertation", "Raft 博士论文")
    : say("Raft paper", "Raft 论文");
  return say(`Rule ${rule}`, `规则 ${rule}`) + (section && ` · ${book} ${section.replace("D", "")}`);
}

export const ruleOf = (topic: Topic): number => TOPICS[topic][0];

export function formatDuration(micros: number): string {
  if (micros >= 10_000_000) {
    return formatSeconds(micros);
  }
  return `${(micros / 1000).toFixed(micros < 10_000 ? 1 : 0)}\u00a0ms`;
}

export const formatSeconds = (micros: number) => `${(micros / 1e6).toFixed(1)}\u00a0s`;

export function joinSentences(sentences: (string | undefined)[]): string {
  return withUnbrokenNumbers(sentences.filter(Boolean).join(say(" ", "")));
}

export const namesOf = (nodes: number[]) => listOf(nodes.map((node) => `n${node}`));

export function listOf(names: string[]): string {
  const others = names.slice(0, -1).join(say(", ", "、"));
  return others === ""
    ? names.join("")
    : say(`${others} and ${names.at(-1)}`, `${others} 和 ${names.at(-1)}`);
}

// Returns the index and the term of a position such as `7/3`.
export function parsePosition(position: string): [index: number, term: number] {
  return position.split("/").map(Number) as [number, number];
}

// Compares two logs by the positions of their last entries (Raft paper, 5.4.1).
export function isOlderLog(end: string, otherEnd: string): boolean {
  const [[index, term], [otherIndex, otherTerm]] = [end, otherEnd].map(parsePosition);
  return term < otherTerm || (term === otherTerm && index < otherIndex);
}

// Returns a text such as "entry 7 of term 3", for a position or for a range such as `7/3..9/4`.
export function nameOfEntries(positions: string): string {
  const ends = positions.split("..").map(parsePosition);
  const [[first, firstTerm], [last, term]] = [ends[0], ends.at(-1)!];
  const terms = firstTerm === term ? say(` of term ${term}`, `任期 ${term} 的`) : "";
  return say(nameOfRange(first, last) + terms, terms + nameOfRange(first, last));
}

// Returns a text such as "ends with entry 7 of term 3".
export function endOfLog(last: string): string {
  return parsePosition(last)[0] === 0
    ? say("is empty", "为空")
    : say(`ends with ${nameOfEntries(last)}`, `止于${nameOfEntries(last)}`);
}

export function nameOfRange(first: number, last: number): string {
  return first >= last
    ? say(`entry ${last}`, `条目 ${last}`)
    : say(`entries ${first} ${last === first + 1 ? "and" : "to"} ${last}`, `条目 ${first} 至 ${last}`);
}

export function sentence(
  weight: Sentence["weight"],
  topic: Topic | undefined,
  english: string,
  chinese: string,
): Sentence {
  return { weight, topic, text: say(english, chinese) };
}
