// Shows events as a list of numbered sentences. The diagram shows the same numbers.
import { html, say } from "../common/page";
import { isTimeout, lastContactBefore } from "./causes";
import { type RunEvent, isFault } from "./run";
import "./steps.css";
import { describe, formatDuration, sourceOf } from "./words";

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
    return { event, text, source: sourceOf(sentence) };
  });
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
