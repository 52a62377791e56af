// Shows the fields of an event, and the logs of all nodes after it.
import { classOfTerm, html, say } from "../common/page";
import { parsePosition } from "../run/phrases";
import type { RunEvent, TraceRecord } from "../run/run";
import type { Logs, NodeState } from "./logs";

const SHOWN_ENTRIES = 8;
const ROLES: Record<string, string> = {
  leader: say("leader", "领导者"),
  follower: say("follower", "跟随者"),
  candidate: say("candidate", "候选人"),
  "pre-candidate": say("pre-candidate", "预候选人"),
  down: say("down", "停机"),
};

// Returns the records of the event, as the trace contains them.
export function listOfFields({ record, effects }: RunEvent): HTMLElement {
  const line = ({ at: _at, node: _node, kind, name, ...fields }: TraceRecord, omitted: string[]) =>
    html(
      "li",
      {},
      html("b", {}, kind === name ? name : `${kind} ${name}`),
      ...Object.entries(fields)
        .filter(([field]) => !omitted.includes(field))
        .map(([field, value]) => ` ${field}=${String(value).slice(0, 200)}`),
    );
  const [first, ...others]: TraceRecord[] = JSON.parse(JSON.stringify([record, ...effects]));
  const lines = [line(first, []), ...others.map((effect) => line(effect, ["role", "in_term", "group"]))];
  return html("ul", { class: "fields small", tabindex: 0, "aria-label": say("Fields", "字段") }, ...lines);
}

// Returns a table with the ends of the logs. Each entry shows its term.
export function tableOfLogs(event: RunEvent, logs: Logs, group: number): HTMLElement {
  const states = logs.statesAfter(event, group);
  const ends = states.map(({ logEnd }) => parsePosition(logEnd)[0]);
  const own = ends[states.findIndex(({ node }) => node === event.node)] ?? Infinity;
  const last = Math.min(Math.max(...ends), Math.max(own + SHOWN_ENTRIES / 2, SHOWN_ENTRIES));
  const indexes = Array.from({ length: Math.min(last, SHOWN_ENTRIES) }, (_, i) => last - i).reverse();
  const cell = ({ logEnd, stable, commit }: NodeState, index: number) => {
    const term = logs.termAt(logEnd, index, group);
    const state = index <= commit ? "committed" : index > stable ? "volatile" : "";
    return html(
      "td",
      {},
      term !== undefined && html("span", { class: `${classOfTerm(term)} ${state}` }, `t${term}`),
    );
  };
  const row = (state: NodeState) =>
    html(
      "tr",
      {},
      html("th", { scope: "row" }, `n${state.node}`),
      html("td", { class: "small" }, `${ROLES[state.role]}, ${say("term", "任期")} ${state.term}`),
      ...indexes.map((index) => cell(state, index)),
    );
  const headings = indexes.map((index) => html("th", { scope: "col" }, String(index)));
  return html(
    "table",
    { class: "logs" },
    html(
      "tr",
      { class: "small" },
      html("td"),
      html("th", { scope: "row" }, say("entry", "条目")),
      ...headings,
    ),
    ...states.map(row),
  );
}
