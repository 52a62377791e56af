// Shows the lines of a student's code that a text names, and the places at which goroutines are blocked.
import { type Child, html, say } from "../common/page";
import type { Goroutines } from "./test_output";

// The lines around each place, by file and line number.
export type Code = Record<string, Record<number, string>>;

const CONTEXT_LINES = 2;

// Returns an excerpt for each place such as "raft.go:12" in the text.
export function excerptsOf(text: string, code: Code = {}, context = CONTEXT_LINES): HTMLElement[] {
  return [...new Set(text.match(/[\w.-]+\.go:\d+/g))].flatMap((place) => {
    const [file, middle] = place.split(":");
    const lines = code[file] ?? {};
    if (lines[Number(middle)] === undefined) {
      return [];
    }
    const numbers = Array.from({ length: 2 * context + 1 }, (_, i) => Number(middle) - context + i).filter(
      (number) => number in lines,
    );
    const indent = Math.min(...numbers.map((number) => /^\s*(?=\S)/.exec(lines[number])?.[0].length ?? 99));
    const rows = numbers.map((number) =>
      html(
        number === Number(middle) ? "mark" : "span",
        {},
        html("small", {}, number === Number(middle) ? place : String(number)),
        html("code", {}, lines[number].slice(indent)),
      ),
    );
    return html("div", { class: "excerpt" }, ...rows);
  });
}

export function listOfGoroutines(goroutines: Goroutines[], code?: Code): Child {
  const item = ({ where, state, servers = [], seconds }: Goroutines) =>
    html(
      "li",
      {},
      html("p", { class: "small" }, [where, `${state}, ${seconds}\u00a0s`, ...servers].join(" · ")),
      ...excerptsOf(where, code, 0),
    );
  const heading = say(
    "Goroutines that had long been blocked at the failure. Those that only wait for work are normal.",
    "失败时已阻塞很久的 goroutine。只是在等待工作的那些是正常的。",
  );
  return (
    goroutines.length > 0 &&
    html(
      "div",
      { class: "goroutines" },
      html("h2", { class: "small" }, heading),
      html("ol", {}, ...goroutines.map(item)),
    )
  );
}
