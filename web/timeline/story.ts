// Tells why a run has failed: selects the few events that matter, and describes them in numbered sentences.
import { say } from "../common/page";
import { type RunEvent, effectOf, isFault } from "../run/run";
import { type Step } from "../run/steps";
import { describe, endOfLog, parsePosition, sourceOf, withUnbrokenNumbers } from "../run/words";
import type { Logs } from "./logs";
import { type Mistake, findMistakes, namesOf } from "./mistakes";
import type { Recording } from "./unpack";
import { type Meaning, meaningOf, mistakeOfResult, rejectedCall } from "./violations";

const LONGEST_STORY = 22;
// If a run has at most this many events, the page also offers a story with all of them.
const LONGEST_FULL_STORY = 200;

export interface Story extends Meaning {
  violation: string; // the message of the checker
  hasMistake: boolean; // the page has recognized an event that breaks a rule
  firstMistake?: string; // says which node has broken which rule first
  steps: Step[]; // the events that matter
  allSteps?: Step[];
}

export function storyOf(
  { run, clock, configuration }: Pick<Recording, "run" | "clock" | "configuration">,
  logs: Logs,
): Story {
  // The lab suite numbers its peers from 0.
  const violation = run.violation!.replace(/\bpeer (\d+)/g, (_, peer) => `n${Number(peer) + 1}`);
  const call = rejectedCall(violation, run);
  const events = run.events.slice(0, call ? (call.answer ?? call).id + 1 : run.eventsBeforeViolation);
  const voters = configuration?.split("+")[0].match(/\d+/g)?.map(Number);
  const mistakes = [...findMistakes(events, logs, voters), ...(call ? [mistakeOfResult(call, run)] : [])];
  const hasMistake = mistakes.length > 0;
  if (!hasMistake && events.length > 0) {
    mistakes.push(failedCheck(violation, events));
  }
  const stepsOf = (selected: RunEvent[]) => describeEvents(selected, mistakes, logs);
  const selected = selectEvents(events, selectMistakes(mistakes), call?.record.key);
  // The explorer checks after each event, so the last event of its runs is the violation.
  const steps = stepsOf([...new Set([...selected, ...(clock === "steps" ? events.slice(-1) : [])])]);
  const hasMore = events.length <= LONGEST_FULL_STORY && events.length > steps.length;
  const firstWrong = steps.find(({ warning }) => warning)?.event;
  const firstMistake = mistakes.find(({ event }) => event === firstWrong)?.title;
  const allSteps = hasMore ? stepsOf(events) : undefined;
  return { ...meaningOf(violation), violation, hasMistake, firstMistake, steps, allSteps };
}

// Marks the last event of a run in which the page has recognized no mistake.
function failedCheck(violation: string, events: RunEvent[]): Mistake {
  const [, index] = /\b(?:index|entry) (\d+)/.exec(violation) ?? [];
  const proposal =
    /was not applied/.test(violation) && events.findLast((event) => effectOf(event, "answers", "appended"));
  return {
    rule: "check",
    event: events.at(-1)!,
    text: say("The check fails after this step.", "这一步之后，检查失败。"),
    related: proposal && proposal !== events.at(-1) ? [proposal] : [],
    index: index === undefined ? undefined : Number(index),
  };
}

// A bug often repeats the same mistake. Returns one of each kind, preferably one to which a later mistake refers.
function selectMistakes(mistakes: Mistake[]): Mistake[] {
  const selected: Mistake[] = [];
  for (const rule of new Set(mistakes.map(({ rule }) => rule).reverse())) {
    const ofRule = mistakes.filter((mistake) => mistake.rule === rule);
    const isRelated = ({ event }: Mistake) => selected.some(({ related }) => related.includes(event));
    const hasSameIndex = ({ index }: Mistake) =>
      index !== undefined && selected.some((other) => other.index === index);
    const isConsequence = ({ related }: Mistake) => related.length > 0;
    const last = selected.length > 0 ? selected.at(-1)!.event.id : Infinity;
    const candidates = [
      ofRule.findLast(isRelated),
      ofRule.findLast(hasSameIndex),
      ofRule.findLast(({ event }) => event.id <= last),
    ];
    selected.push(candidates.find(Boolean) ?? ofRule.find(isConsequence) ?? ofRule[0]);
  }
  return selected;
}

// Returns the mistakes with their related events, and as much of their context as fits.
function selectEvents(events: RunEvent[], mistakes: Mistake[], key?: string): RunEvent[] {
  const needed = mistakes.flatMap(({ event, related }) => [event, ...related]);
  const indexes = mistakes.map(({ index }) => index).filter((index) => index !== undefined);
  const distance = ({ id }: RunEvent) => Math.min(...needed.map((event) => Math.abs(event.id - id)));
  const selected = new Set(needed);
  const add = (some: RunEvent[]) =>
    some.forEach((event) => selected.size < LONGEST_STORY && selected.add(event));
  const nearestFirst = (some: RunEvent[]) =>
    some
      .map((event) => ({ event, far: distance(event) }))
      .sort((a, b) => a.far - b.far)
      .map(({ event }) => event);
  const aboutEntries = events.filter((event) => entriesOf(event) !== undefined);
  const aboutKey = events.filter((event) => key !== undefined && (event.cause ?? event).record.key === key);
  add(
    nearestFirst(aboutEntries.filter((event) => indexes.some((index) => concerns(event, index)))).slice(0, 6),
  );
  const writes = needed.filter(({ record }) => record.kind === "call" && record.value);
  const isDuringWrite = ({ record, time }: RunEvent) =>
    record.role === "leader" && writes.some((call) => call.time <= time && time <= call.until!);
  add(aboutEntries.filter(isDuringWrite).slice(0, 2));
  add(nearestFirst(events.filter(isMilestone)));
  for (const details of [aboutKey, aboutEntries, events.filter(isReadOrCampaign)]) {
    if (new Set([...selected, ...details]).size <= LONGEST_STORY) {
      add(details);
    }
  }
  return [...selected].sort((a, b) => a.id - b.id);
}

// Returns whether the event is a fault, or changes the leader or the members.
function isMilestone(event: RunEvent): boolean {
  const { weight, topic } = describe(event);
  const stepsDown = event.previous?.record.role === "leader" && event.record.role === "follower";
  return (
    (event.group === 1 && stepsDown) ||
    (event.group <= 1 &&
      weight === 2 &&
      !["preVote", "campaign", "propose", "commit", "snapshot"].includes(topic!)) ||
    effectOf(event, "happened", "snapshot installed") !== undefined
  );
}

function isReadOrCampaign(event: RunEvent): boolean {
  return event.record.name === "read" || effectOf(event, "happened", "became candidate") !== undefined;
}

// Returns the range of entries that the event appends to a log, or commits as the leader.
function entriesOf(event: RunEvent): [first: number, last: number] | undefined {
  const { name, role, log_end, commit_before } = event.record;
  const commit = effectOf(event, "commit");
  const before = event.previous?.record.log_end;
  if (event.group === 1 && commit && role === "leader") {
    return [commit_before + 1, commit.index];
  }
  if (event.group === 1 && (name === "propose" || name === "append") && log_end !== (before ?? "0/0")) {
    const [last] = parsePosition(log_end);
    return [name === "append" ? parsePosition(event.record.prev)[0] + 1 : last, last];
  }
}

function concerns(event: RunEvent, index: number): boolean {
  const [first, last] = entriesOf(event)!;
  return first <= index && index <= last;
}

function describeEvents(events: RunEvent[], mistakes: Mistake[], logs: Logs): Step[] {
  return events.map((event) => {
    const sentence = describe(event);
    const warnings = mistakes
      .filter(
        (mistake) => mistake.event === event && mistake.related.every((related) => events.includes(related)),
      )
      .map(({ text, related }) =>
        text.replace(/\$(\d)/g, (_, i) => String(events.indexOf(related[i - 1]) + 1)),
      );
    const text = [sentence.text, detailOf(event, logs)].filter(Boolean).join(say(" ", ""));
    const warning = withUnbrokenNumbers(warnings.join(say(" ", ""))) || undefined;
    return { event, text: withUnbrokenNumbers(text), source: sourceOf(sentence), warning };
  });
}

// Returns a sentence about the state after an event, if the reader needs it to follow the story.
function detailOf(event: RunEvent, logs: Logs): string | undefined {
  const { name, role, log_end } = event.record;
  const commit = effectOf(event, "commit");
  if (isFault(event) || log_end === undefined) {
    return undefined;
  }
  if (commit && role === "leader") {
    const holders = namesOf(logs.holdersAfter(event, commit.index, logs.termAt(log_end, commit.index)));
    return (
      holders &&
      say(`Entry ${commit.index} is saved on ${holders}.`, `条目 ${commit.index} 在 ${holders} 的磁盘上。`)
    );
  }
  if (effectOf(event, "happened", "became leader") && log_end !== (event.previous?.record.log_end ?? "0/0")) {
    const [index, term] = parsePosition(log_end);
    return say(
      `It adds the empty entry ${index} of term ${term} to its log.`,
      `它在日志末尾追加任期 ${term} 的空条目 ${index}。`,
    );
  }
  if (
    effectOf(event, "happened", "became leader") ||
    effectOf(event, "happened", "truncated") ||
    name.startsWith("restarted")
  ) {
    return say(`Its log ${endOfLog(log_end)}.`, `它的日志${endOfLog(log_end)}。`);
  }
}
