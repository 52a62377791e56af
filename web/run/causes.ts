// Finds the events that have led to an event.
import { type Run, type RunEvent, effectOf, findBack, isCrash, nodesOfFault } from "./run";

const LONGEST_CHAIN = 14;

// Returns the chain of causes that ends with `event`, oldest first. A majority has several causes, of which the chain
// contains only the last one.
export function causesOf(event: RunEvent, run: Run): RunEvent[] {
  const chain: RunEvent[] = [];
  for (let link: RunEvent | undefined = event; link && chain.length < LONGEST_CHAIN; link = causeOf(link)) {
    chain.unshift(link);
  }
  const causes = isTimeout(chain[0]) ? causesOfTimeout(chain[0], run) : [];
  return [...causes, ...chain].sort((a, b) => a.id - b.id);
}

// Returns the direct cause of an event. If the event completes a write and so releases messages, the cause is the event
// that created the last of them, which may be older than the event that began the write.
function causeOf(event: RunEvent): RunEvent | undefined {
  if (event.record.name === "send" && effectOf(event, "sends", "request-vote")) {
    return findBack(event, (earlier) => effectOf(earlier, "happened", "became candidate") !== undefined);
  }
  return event.released?.at(-1)?.author ?? event.cause;
}

// Returns whether a timer has made the node campaign or step down.
export function isTimeout(event: RunEvent): boolean {
  return event.record.name === "tick" && effectOf(event, "happened") !== undefined;
}

// Returns the last message that the node has received from a leader before this event.
export function lastContactBefore(event: RunEvent): RunEvent | undefined {
  const contact = findBack(
    event,
    (earlier) => isFromLeader(earlier) || isTimeout(earlier) || isCrash(earlier),
  );
  return contact && isFromLeader(contact) ? contact : undefined;
}

function isFromLeader({ record }: RunEvent): boolean {
  return ["append", "heartbeat", "install-snapshot"].includes(record.name) && record.term >= record.in_term;
}

// Returns the last message of the leader, and the fault that has silenced the leader.
function causesOfTimeout(timeout: RunEvent, run: Run): RunEvent[] {
  const contact = lastContactBefore(timeout);
  const involved = [timeout.node, contact?.record.from ?? timeout.node];
  const since = contact?.message?.time ?? timeout.time;
  const fault = run.faults.findLast((fault) => {
    const nodes = nodesOfFault(fault.record);
    const isActive =
      fault.id < timeout.id && (isCrash(fault) ? fault.time : (fault.until ?? Infinity)) >= since;
    const isOnLink = involved.every((node) => nodes.includes(node));
    return isActive && (nodes.length > 1 ? isOnLink : nodes.every((node) => involved.includes(node)));
  });
  return [contact, fault].filter((cause) => cause !== undefined);
}
