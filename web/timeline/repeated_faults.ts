// Describes the repetitions of a fault in one sentence.
import { say } from "../common/page";
import { describeKind, hasDuration } from "../run/faults";
import { formatSeconds } from "../run/phrases";
import { type RunEvent, entryOf, isCrash } from "../run/run";
import { describe } from "../run/words";

// Groups the faults that do the same to the same nodes.
export function groupFaults(faults: RunEvent[]): RunEvent[][] {
  const groups = new Map<string, RunEvent[]>();
  faults.forEach((fault) => entryOf(groups, describeKindOfEvent(fault), () => []).push(fault));
  return [...groups.values()];
}

// Returns one sentence for a result of groupFaults().
export function describeRepeatedFault(group: RunEvent[]): string {
  if (group.length === 1) {
    return describe(group[0]).text;
  }
  const [text, last] = [describeKindOfEvent(group[0]).slice(0, -1), formatSeconds(group.at(-1)!.time)];
  const sum = group.reduce((sum, { time, until = time }) => sum + until - time, 0);
  const total = sum > 0 && hasDuration(group[0].record) ? formatSeconds(sum) : "";
  return say(
    `${text} (${group.length} times until ${last}${total && `, for ${total} in all`}).`,
    `${text}（到 ${last} 为止共 ${group.length} 次${total && `，合计 ${total}`}）。`,
  );
}

function describeKindOfEvent(fault: RunEvent): string {
  return isCrash(fault) ? describe(fault).text : describeKind(fault.record);
}
