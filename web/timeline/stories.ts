// Tells why a run has failed: selects the few events that matter, and describes them in numbered sentences.
import { say } from "../common/page";
import { endOfLog, joinSentences, namesOf, parsePosition } from "../run/phrases";
import { type Run, type RunEvent, effectOf, isFault, isForeign } from "../run/run";
import { type Step, sourceOfStep } from "../run/steps";
import { describe } from "../run/words";
import { type Diagnosis, diagnose } from "./diagnosis";
import type { ForeignTrace } from "./foreign";
import type { Logs } from "./logs";
import { type Mistake, TERMS, findMistakes } from "./mistakes";
import { intervalIn, storyOfTerms } from "./progress";
import { describeRepeatedFault, groupFaults } from "./repeated_faults";
import type { Paragraph, Story } from "./story";
import type { Recording } from "./unpack";
import { PROGRESS, meaningOf, mistakeOfResult, rejectedCall } from "./violations";

const LONGEST_STORY = 22;
// A foreign run is not reduced to the steps that the failure needs, so more context would only distract.
const LONGEST_FOREIGN_STORY = 10;
// If a run has at most this many events, the page also offers a story with all of them.
const LONGEST_FULL_STORY = 200;

// Returns what the page has to tell about a run, beginning with the best explanation.
export function storiesOf(recording: Recording, logs: Logs): Story[] {
  const { run, foreign, clock } = recording;
  if (foreign) {
    return foreignStories(run, foreign, logs);
  }
  if (run.violation === undefined) {
    return [];
  }
  const story = storyOf(recording, logs);
  if (meaningOf(run.violation).promise !== PROGRESS || clock === "steps") {
    return [story];
  }
  const terms = storyOfTerms(run, eventsOfFailure(run));
  terms.lead.push([WHAT_MUST_HOLD, PROGRESS]);
  return story.kind === "mistake" ? [story, terms] : [terms];
}

const WHAT_MUST_HOLD = say("What must hold.", "必须成立的条件：");

// Returns the message of the checker. The lab suite numbers its peers from 0.
export function violationOf(run: Run): string {
  return run.violation!.replace(/\bpeer (\d+)/g, (_, peer) => `n${Number(peer) + 1}`);
}

function eventsOfFailure(run: Run): RunEvent[] {
  const until = intervalIn(run.violation!)?.until ?? Infinity;
  return run.events.slice(0, run.eventsBeforeViolation).filter(({ time }) => time <= until);
}

// Returns the story of a run of Quorate that a checker has rejected.
export function storyOf(
  { run, clock, configuration }: Pick<Recording, "run" | "clock" | "configuration">,
  logs: Logs,
): Story {
  const violation = violationOf(run);
  const call = rejectedCall(violation, run);
  const events = call ? run.events.slice(0, (call.answer ?? call).id + 1) : eventsOfFailure(run);
  const voters = configuration?.split("+")[0].match(/\d+/g)?.map(Number);
  const mistakes = [...findMistakes(events, logs, voters), ...(call ? [mistakeOfResult(call, run)] : [])];
  const hasMistake = mistakes.length > 0;
  if (!hasMistake && events.length > 0) {
    mistakes.push(failedCheck(violation, events));
  }
  // A fault with its own duration needs no further step, so the first one can stand for its repetitions.
  const faults = groupFaults(events.filter(({ record }) => record.kind === "fault" && record.until));
  const repetitions = new Set(faults.flatMap((group) => group.slice(1)));
  const selected = selectEvents(
    events.filter((event) => !repetitions.has(event)),
    selectMistakes(mistakes),
    LONGEST_STORY,
    call?.record.key,
  );
  // The explorer checks after each event, so the last event of its runs is the violation.
  const steps = describeEvents(
    [...new Set([...selected, ...(clock === "steps" ? events.slice(-1) : [])])],
    mistakes,
    logs,
    faults,
  );
  const hasMore = events.length <= LONGEST_FULL_STORY && events.length > steps.length;
  const firstWrong = steps.find(({ warning }) => warning)?.event;
  const first = mistakes.find(({ event }) => event === firstWrong);
  const { headline, promise } = meaningOf(violation);
  const title = first?.title ?? headline;
  return {
    kind: hasMistake ? "mistake" : "check",
    title,
    lead: [
      [say("The consequence.", "后果："), title === headline ? undefined : headline],
      [WHAT_MUST_HOLD, promise],
    ],
    steps,
    allSteps: hasMore ? describeEvents(events, mistakes, logs) : undefined,
  };
}

// Returns the stories that explain the failure of a test, and then one for each other rule that the run breaks.
function foreignStories(run: Run, foreign: ForeignTrace, logs: Logs): Story[] {
  const stories = diagnose(run, foreign, logs).map((diagnosis) => storyOfDiagnosis(diagnosis, run, logs));
  if (run.violation === undefined) {
    return stories;
  }
  const causes = stories.filter(({ isUnrelated }) => !isUnrelated);
  const hasStalled = !foreign.halt && meaningOf(run.violation).promise === PROGRESS;
  if (hasStalled && !TERMS.some((part) => foreign.unsure.has(part))) {
    causes.push(storyOfTerms(run, run.events));
  } else if (causes.length === 0) {
    const mistakes = [failedCheck(run.violation, run.events)];
    const steps = describeEvents(selectEvents(run.events, mistakes, LONGEST_FOREIGN_STORY), mistakes, logs);
    causes.push({
      kind: "check",
      title: say("The last events of the test.", "测试最后的事件。"),
      lead: [],
      steps,
    });
  }
  return [...causes, ...stories.filter(({ isUnrelated }) => isUnrelated)];
}

function storyOfDiagnosis({ mistake, count, isProven, isCause }: Diagnosis, run: Run, logs: Logs): Story {
  const { rule, title, where, paper = "" } = mistake;
  const source = joinSentences([
    say(`Raft paper, ${paper}.`, `Raft 论文，${paper.replace("Figure", "图").replace("rule", "规则")}。`),
    count > 1 ? say(`This run has ${count} such cases.`, `这次运行里有 ${count} 处这样的情况。`) : "",
  ]);
  const certainty: Paragraph = isProven
    ? [say("The trace proves that this breaks a rule:", "记录证明这违反了规则："), source]
    : [
        say("The trace does not prove this.", "记录不能证明这一点。"),
        say(
          "A slow machine, an unusual design or a defective trace could look the same. The rule: ",
          "机器很慢、设计特殊或记录有缺陷时，也可能出现这种情况。相关规则：",
        ) + source,
      ];
  let steps: Step[] | undefined;
  return {
    kind: !paper ? "fact" : isProven ? "mistake" : "suspicion",
    rule,
    where,
    title: title!,
    isUnrelated: run.violation !== undefined && !isCause,
    lead: paper ? [certainty] : [],
    // The selection reads the whole run, so it waits until the page shows this story.
    get steps() {
      const events = run.events
        .slice(0, mistake.event.id + 1)
        .filter(({ previous, group }) => previous || group === 0);
      return (steps ??= describeEvents(
        selectEvents(events, [mistake], LONGEST_FOREIGN_STORY),
        [mistake],
        logs,
      ));
    },
  };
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
function selectEvents(events: RunEvent[], mistakes: Mistake[], limit: number, key?: string): RunEvent[] {
  const needed = mistakes.flatMap(({ event, related }) => [event, ...related]);
  const indexes = mistakes.map(({ index }) => index).filter((index) => index !== undefined);
  const distance = ({ id }: RunEvent) => Math.min(...needed.map((event) => Math.abs(event.id - id)));
  const selected = new Set(needed);
  const add = (some: RunEvent[]) => some.forEach((event) => selected.size < limit && selected.add(event));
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
    if (new Set([...selected, ...details]).size <= limit) {
      add(details);
    }
  }
  return [...selected].sort((a, b) => a.id - b.id);
}

// Returns whether the event is a fault, or changes the leader or the members.
function isMilestone(event: RunEvent): boolean {
  const { weight, topic } = describe(event);
  const stepsDown =
    !isForeign(event) && event.previous?.record.role === "leader" && event.record.role === "follower";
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

function describeEvents(
  events: RunEvent[],
  mistakes: Mistake[],
  logs: Logs,
  faults: RunEvent[][] = [],
): Step[] {
  return events.map((event) => {
    const repeated = faults.find(([first]) => first === event);
    const warnings = mistakes
      .filter(
        (mistake) => mistake.event === event && mistake.related.every((related) => events.includes(related)),
      )
      .map(({ text, related }) =>
        text.replace(/(?<=(?:step|第)\s)\$(\d)/g, (_, i) => String(events.indexOf(related[i - 1]) + 1)),
      );
    const text = repeated
      ? describeRepeatedFault(repeated)
      : joinSentences([describe(event).text, detailOf(event, logs), changeOfNextIndex(event)]);
    return { event, text, source: sourceOfStep(event), warning: joinSentences(warnings) || undefined };
  });
}

// Returns a sentence about a leader of another program that moves one nextIndex back, or beyond its log.
function changeOfNextIndex({ record, previous }: RunEvent): string | undefined {
  const [before = [], after = []]: number[][] = [previous?.record.next_index, record.next_index];
  const peers = [...before.keys()].filter((peer) => before[peer] !== after[peer]);
  const [peer] = peers;
  if (
    peers.length === 1 &&
    (after[peer] < before[peer] || after[peer] > parsePosition(record.log_end)[0] + 1)
  ) {
    const reply = record.numbers
      ? say(` (the reply has ${record.numbers})`, `（应答里有 ${record.numbers}）`)
      : "";
    return say(
      `It changes nextIndex[${peer}] from ${before[peer]} to ${after[peer]}${reply}.`,
      `它把 nextIndex[${peer}] 从 ${before[peer]} 改为 ${after[peer]}${reply}。`,
    );
  }
}

// Returns a sentence about the state after an event, if the reader needs it to follow the story.
function detailOf(event: RunEvent, logs: Logs): string | undefined {
  const { name, role, log_end } = event.record;
  const commit = effectOf(event, "commit");
  if (isFault(event) || log_end === undefined || logs.entries?.size === 0) {
    return undefined;
  }
  if (commit && role === "leader") {
    const holders = namesOf(logs.holdersAfter(event, commit.index, logs.termAt(log_end, commit.index)));
    if (isForeign(event)) {
      return (
        holders &&
        say(
          `Entry ${commit.index} is in the logs of ${holders}.`,
          `条目 ${commit.index} 在 ${holders} 的日志里。`,
        )
      );
    }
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
