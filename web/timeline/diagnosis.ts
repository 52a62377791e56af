// Decides which findings of a foreign trace explain the failure of its test.
//
// A real program has several bugs, and its first mistake is often harmless. So the search begins at the failure: it
// looks for mistakes with the entry or the term that the test has rejected, or for the symptoms during the last wait.
import { type Run, type RunEvent, effectOf, entryOf, isRestart, stateAfter } from "../run/run";
import type { ForeignTrace } from "./foreign";
import { mistakeOfHalt } from "./halts";
import { mistakeOfLimit } from "./limits";
import type { Logs } from "./logs";
import { type Mistake, findMistakes } from "./mistakes";
import { isCutOff } from "./progress";
import { findSuspicions } from "./suspicions";
import { PROGRESS, meaningOf } from "./violations";

// The tests of the course wait at most this many microseconds for an agreement.
const LONGEST_WAIT = 10_000_000;
// A symptom explains a lack of progress if it fills this share of the wait.
const SHARE_OF_WAIT = 0.25;

// The mistake that stands for all violations of its rule.
export interface Diagnosis {
  mistake: Mistake;
  count: number;
  isProven: boolean;
  isCause: boolean; // it may explain the failure
}

// Returns a diagnosis for each broken rule: the possible causes, beginning with the best, and then the other bugs.
export function diagnose(run: Run, foreign: ForeignTrace, logs: Logs): Diagnosis[] {
  const mistakes = findMistakes(run.events, logs, run.nodes, foreign.unsure);
  const suspicions = findSuspicions(run, logs, foreign);
  const causes = run.violation === undefined ? [] : causesOf(run, foreign, logs, mistakes, suspicions);
  const ofRules = groupByRule([...mistakes, ...suspicions]);
  const diagnoses = new Map<string, Diagnosis>();
  for (const mistake of [...causes, ...provenFirst(mistakes), ...suspicions]) {
    entryOf(diagnoses, mistake.rule, () => ({
      mistake,
      count: ofRules.get(mistake.rule)?.length ?? 1,
      isProven: !mistake.isSuspicion && (foreign.defects.size === 0 || !mistake.paper),
      isCause: causes.includes(mistake),
    }));
  }
  return [...diagnoses.values()];
}

const provenFirst = (mistakes: Mistake[]) => [
  ...mistakes.filter(({ isSuspicion }) => !isSuspicion),
  ...mistakes.filter(({ isSuspicion }) => isSuspicion),
];

function groupByRule(mistakes: Mistake[]): Map<string, Mistake[]> {
  const groups = new Map<string, Mistake[]>();
  mistakes.forEach((mistake) => entryOf(groups, mistake.rule, () => []).push(mistake));
  return groups;
}

function causesOf(
  run: Run,
  foreign: ForeignTrace,
  logs: Logs,
  mistakes: Mistake[],
  suspicions: Mistake[],
): Mistake[] {
  const failure = run.violation!;
  const find = (rule: RegExp) => provenFirst(mistakes).find((mistake) => rule.test(mistake.rule));
  if (foreign.halt) {
    return [mistakeOfHalt(run, foreign, foreign.halt)];
  }
  const limit = mistakeOfLimit(run, foreign);
  if (limit) {
    return [limit];
  }
  const [order, rival] = [/wrong order/, /second leader/].map(find);
  const conflict = find(/another command/) ?? find(/without an entry that was already committed/);
  const ofConflict = conflict ? causesOfConflict(conflict, run, logs, mistakes) : [];
  if (meaningOf(failure).promise === PROGRESS) {
    // After the loss of a committed entry, even a correct follower may never accept the log of its leader.
    return [...ofConflict, ...causesOfStall(run, mistakes, suspicions)];
  }
  if (order && /out of order|expected index/.test(failure)) {
    return [order];
  }
  if (conflict) {
    return ofConflict;
  }
  if (rival && /leaders/.test(failure)) {
    const term = termOf(rival);
    return provenFirst(
      mistakes.filter((mistake) => termOf(mistake) === term && mistake.event.id <= rival.event.id),
    );
  }
  // The page does not know what the test has checked, but it has checked the latest events.
  const since = beginOfWait(run);
  return [
    ...provenFirst(mistakes.filter(({ event }) => event.time >= since)),
    ...causesOfStall(run, [], suspicions),
  ];
}

const termOf = ({ event }: Mistake): number => stateAfter(event).in_term;

// Returns the mistakes that have led to the loss of a committed entry, or to two commands at its index.
function causesOfConflict(conflict: Mistake, run: Run, logs: Logs, mistakes: Mistake[]): Mistake[] {
  const index = conflict.index!;
  // If the logs are unknown, this is empty, and any term may be involved.
  const terms = [...logs.entries!.values()].filter((entry) => entry.index === index).map(({ term }) => term);
  const winners = new Set(
    run.events
      .filter((event) => effectOf(event, "happened", "became leader"))
      .map((event) => `${event.node} ${stateAfter(event).in_term}`),
  );
  const isInvolved = (mistake: Mistake) => {
    const { event, rule, isSuspicion } = mistake;
    const { name, from, term, commit_before } = event.record;
    if (isSuspicion && event.node !== conflict.event.node && !isRestart(event)) {
      return false;
    }
    if (name === "applied" || (name === "request-vote" && !winners.has(`${from} ${term}`))) {
      return false;
    }
    if (mistake.index === undefined) {
      return !isSuspicion && (terms.length === 0 || terms.includes(termOf(mistake)));
    }
    if (/^deleted/.test(rule)) {
      const [before, after] = [event.previous!, event].map(({ record }) =>
        logs.termAt(record.log_end, index),
      );
      return before !== undefined && before !== after;
    }
    return mistake.index >= index && (!/^committed/.test(rule) || commit_before < index);
  };
  const involved = mistakes.filter((mistake) => mistake.event.id < conflict.event.id && isInvolved(mistake));
  // If a restart has lost state, a proof of it is better than an earlier suspicion.
  const isLossProven = involved.some(({ event, isSuspicion }) => isRestart(event) && !isSuspicion);
  return [...(isLossProven ? provenFirst(involved) : involved), conflict];
}

// Returns when the test has begun to wait for the result that it has not got. It causes no faults while it waits.
function beginOfWait(run: Run): number {
  if (/took longer/.test(run.violation!)) {
    return 0;
  }
  const isChange = (event: RunEvent) => event.group === 0 || isRestart(event);
  const change = run.events.findLast((event) => isChange(event) && event.time < run.end - 100_000);
  return Math.max(run.end - LONGEST_WAIT, change?.time ?? 0);
}

// Returns the symptoms of connected nodes that last, or that return again and again, while the test waits.
function causesOfStall(run: Run, mistakes: Mistake[], suspicions: Mistake[]): Mistake[] {
  const since = beginOfWait(run);
  const during = (all: Mistake[]) => [
    ...groupByRule(
      all.filter(({ event }) => event.time >= since && !isCutOff(run, event.node, event.time)),
    ).values(),
  ];
  const lengthOf = ({ event, related: [begin = event] }: Mistake) => event.time - Math.max(since, begin.time);
  const lasts = (ofRule: Mistake[]) =>
    ofRule.length >= 3 ||
    ofRule.reduce((sum, mistake) => sum + lengthOf(mistake), 0) >= SHARE_OF_WAIT * (run.end - since);
  const longest = (ofRule: Mistake[]) => ofRule.reduce((a, b) => (lengthOf(b) > lengthOf(a) ? b : a));
  return [
    ...during(suspicions).filter(lasts).map(longest),
    ...provenFirst(
      during(mistakes)
        .filter((ofRule) => ofRule.length >= 3)
        .flat(),
    ),
  ];
}
