// Shows the log and the disk of each node.
import { classOfTerm, html, say } from "../common/page";
import { type NodeState, type State, hasFault, lastIndexOf } from "./core";
import { setAttribute, setChildren, setKeyedChildren, setText } from "./update";

const COLUMNS = 10;

export class LogsView {
  private readonly indexes = html("span", { class: "cells indexes" });
  private readonly rows = html("div");
  readonly element = html(
    "div",
    { class: "logs" },
    html(
      "div",
      { class: "row small" },
      html("span", {}, say("log", "日志")),
      this.indexes,
      html("span", { class: "disk" }, say("disk", "磁盘")),
    ),
    this.rows,
    html(
      "p",
      { class: "small" },
      say(
        "Dashed: in memory. Outlined: on disk. Filled: committed.",
        "虚线：只在内存中。实线：已写入磁盘。实心：已提交。",
      ),
    ),
  );

  render(state: State, now: number) {
    const last = Math.max(...state.nodes.map(lastIndexOf));
    const first = Math.max(1, last - COLUMNS + 1);
    setChildren(this.rows, [state.nodes.map((node) => node.id).join()], () => state.nodes.map(createRow));
    const indexes = Array.from({ length: Math.min(last, COLUMNS) }, (_, i) => first + i);
    setKeyedChildren(this.indexes, indexes, (index) => html("i", {}, String(index)));
    state.nodes.forEach((node, row) => {
      const [, cells, disk] = this.rows.children[row].children;
      setKeyedChildren(cells, indexes, () => html("i"));
      [...cells.children].forEach((cell, i) => {
        const [style, text, title = ""] = lookOfEntry(node, first + i);
        setAttribute(cell, "class", style);
        setAttribute(cell, "title", title);
        setText(cell, text);
      });
      renderDisk(disk as HTMLElement, node, hasFault(state, "slow disk", node.id), now);
    });
  }
}

function createRow({ id }: NodeState) {
  return html(
    "div",
    { class: "row" },
    html("b", {}, `n${id}`),
    html("span", { class: "cells" }),
    html("span"),
  );
}

function lookOfEntry(node: NodeState, index: number): [style: string, text: string, title?: string] {
  const entry = node.entries.find((each) => each.index === index);
  if (!entry) {
    return index <= node.base ? ["compacted", "S", say("in the snapshot", "在快照中")] : ["", ""];
  }
  const { term, command, configuration } = entry;
  const safety = index > node.stable ? "volatile" : index <= node.committed ? "committed" : "";
  const text = configuration ? (configuration.includes("->") ? "J" : "C") : (command?.slice(0, 3) ?? "·");
  const content = configuration ?? command ?? say("empty entry", "空条目");
  return [
    `entry ${classOfTerm(term)} ${safety}`,
    text,
    say(`${content}, term ${term}`, `${content}，任期 ${term}`),
  ];
}

// Shows the progress of the current write as a bar.
function renderDisk(element: HTMLElement, { write }: NodeState, isSlow: boolean, now: number) {
  setAttribute(element, "class", `disk small${isSlow ? " violation" : ""}`);
  setText(element, isSlow ? say("slow", "慢") : write ? say("writes", "写入中") : say("idle", "空闲"));
  const done = write ? Math.min(1, (now - write.from) / (write.until - write.from)) : 0;
  element.style.backgroundSize = `${Math.round(100 * done)}% 2px`;
}
