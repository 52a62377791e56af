// Shows the code of the core that is behind an event, and the change that a planted bug makes.
import { html, say } from "../common/page";
import { ruleOf, sourceOf } from "../run/phrases";
import type { RunEvent } from "../run/run";
import { describe } from "../run/words";
import type { Code } from "./core";
import { openDialog } from "./dialog";

let code: Code;

// Sets the code that the other functions of this file show.
export function setCode(ofCore: Code) {
  code = ofCore;
}

function listing(lines: HTMLElement[]) {
  return html("pre", { tabindex: 0, role: "group", "aria-label": say("Code", "代码") }, ...lines);
}

// Returns the rule and the section of the paper for an event, and a button that shows its code.
export function sourcesOfEvent(event: RunEvent): (string | HTMLElement)[] {
  const sentence = describe(event);
  const { topic } = sentence;
  const keys = [event.record, ...event.effects].map(({ kind, name }) => `${topic} ${kind} ${name}`);
  const excerpt = [...keys, `${topic}`].map((key) => code.excerpts[key]).find(Boolean);
  if (!topic || !excerpt) {
    return [sourceOf(sentence)];
  }
  const { file, line, firstLine, lines } = excerpt;
  const rule = ruleOf(topic);
  const onclick = () => {
    const numbered = lines.map((text, i) =>
      html(firstLine + i === line ? "mark" : "span", {}, `${String(firstLine + i).padStart(3)}  ${text}`),
    );
    const note = say(
      `The playground runs this code. docs/learning/rules.md explains rule ${rule}.`,
      `演练场运行的就是这段代码。规则 ${rule} 的说明见 docs/learning/rules.md。`,
    );
    openDialog(`${file}:${line}`, [html("p", { class: "small" }, note), listing(numbered)]);
    numbered[line - firstLine].scrollIntoView({ block: "nearest" });
  };
  return [`${sourceOf(sentence)} · `, html("button", { class: "inline", onclick }, `${file}:${line}`)];
}

// Returns a button that shows the lines that a planted bug changes.
export function buttonOfBug(name: string): HTMLElement {
  const onclick = () => {
    const lines = code.diffs[name]
      .split("\n")
      .map((text) => html(text.startsWith("+") ? "mark" : "span", {}, text));
    const note = say(
      "The bug replaces the lines that begin with - by those that begin with +. Quorate's tests must find it.",
      "这个错误把以 - 开头的行换成以 + 开头的行。Quorate 的测试必须能发现它。",
    );
    openDialog(name, [html("p", { class: "small" }, note), listing(lines)]);
  };
  return html("button", { class: "inline", onclick }, name);
}
