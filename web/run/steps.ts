// Shows events as a list of numbered sentences. The diagram shows the same numbers.
import { html, say } from "../common/page";
import { isTimeout, lastContactBefore } from "./causes";
import { formatDuration, nameOfRange, parsePosition, sourceOf } from "./phrases";
import { type RunEvent, type TraceRecord, isFault, isForeign } from "./run";
import "./steps.css";
import { describe } from "./words";

export interface Step {
  event: RunEvent;
  text: string;
  source: string; // the rule and the section of the paper
  warning?: string; // says what is wrong with this event
}

// Returns the sentences for a chain of causes (causes.ts).
export function stepsOf(chain: RunEvent[]): Step[] {
  const lastContacts = chain.filter(isTimeout).map(lastContactBefore);
  return chain.map((event) => {
    const sentence = describe(event);
    const [me, leader] = [`n${event.node}`, `n${event.record.from}`];
    const text = lastContacts.includes(event)
      ? say(
          `${me} hears from its leader ${leader} for the last time.`,
          `${me} 最后一次收到领导者 ${leader} 的消息。`,
        )
      : sentence.text;
    return { event, text, source: sourceOfStep(event) };
  });
}

// Returns the rule that an event follows, or its place in a foreign trace and in the traced program.
export function sourceOfStep(event: RunEvent): string {
  const { line, where } = event.record;
  return isForeign(event)
    ? [line && say(`output line ${line}`, `输出第 ${line} 行`), where].filter(Boolean).join(" · ")
    : sourceOf(describe(event));
}

// Returns a few words that say what a received message contains.
export function labelOfMessage({ name, granted, prev, entries, match }: TraceRecord): string {
  if (name === "append" && entries > 0) {
    const [before] = parsePosition(prev);
    return nameOfRange(before + 1, before + entries);
  }
  const labels: Record<string, string> = {
    "pre-vote": say("PreVote request", "预投票请求"),
    "pre-vote-answer": granted ? say("would vote", "愿意投票") : say("would not vote", "不愿投票"),
    "request-vote": say("vote request", "投票请求"),
    "vote-answer": granted ? say("vote", "选票") : say("no vote", "拒绝投票"),
    append: say("no entries", "没有条目"),
    "append-accepted": say(`has entry ${match}`, `已有条目 ${match}`),
    "stale-term": say("higher term", "更高的任期"),
    "snapshot-accepted": say("has the snapshot", "已有快照"),
    "append-rejected": say("rejected", "拒绝"),
    heartbeat: say("heartbeat", "心跳"),
    "heartbeat-answer": say("answer to a heartbeat", "心跳应答"),
    "install-snapshot": say("snapshot", "快照"),
    "read-index": say("read request", "读请求"),
    "read-index-answer": say("answer to a read", "读请求的应答"),
  };
  return labels[name] ?? name;
}

// Returns the list. A click on a sentence calls `select`.
export function listOfSteps(steps: Step[], select: (event: RunEvent) => void, formatTime = formatDuration) {
  const items = steps.map(({ event, text, source, warning }, i) =>
    html(
      "li",
      { class: warning ? "wrong" : isFault(event) && "fault" },
      html(
        "button",
        { onclick: () => select(event) },
        html("b", {}, String(i + 1)),
        html(
          "span",
          {},
          text,
          " ",
          warning && html("strong", {}, warning),
          html("small", {}, [formatTime(event.time), source].filter(Boolean).join(" · ")),
        ),
      ),
    ),
  );
  return html("ol", { class: "steps" }, ...items);
}
