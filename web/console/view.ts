// Draws the page, and repeats the requests that keep it current.
import { type Child, html } from "../common/page";
import { type Bytes, describeError, needsLogin } from "./api";
import { lineOf } from "./format";

// Starts the requests of a tab, which end with `signal`. Returns a function that creates the tab's content.
export type View = (signal: AbortSignal) => () => Child[];

// Makes `shown` equal to `wanted`. It keeps elements where possible, so that they keep their focus and selection. A
// kept element also keeps its listeners, so an element with a listener needs a `data-id` that identifies its action.
export function patch(shown: Element, wanted: Element) {
  for (const name of new Set([...shown.getAttributeNames(), ...wanted.getAttributeNames()])) {
    const value = wanted.getAttribute(name);
    if (value === null) {
      shown.removeAttribute(name);
    } else if (value !== shown.getAttribute(name)) {
      shown.setAttribute(name, value);
    }
  }
  const children = [...wanted.childNodes];
  children.forEach((child, index) => {
    const old = shown.childNodes[index];
    if (!old) {
      shown.append(child);
    } else if (old instanceof Element && child instanceof Element && isSameControl(old, child)) {
      patch(old, child);
    } else if (!old.isEqualNode(child)) {
      old.replaceWith(child);
    }
  });
  while (shown.childNodes.length > children.length) {
    shown.lastChild!.remove();
  }
}

function isSameControl(a: Element, b: Element): boolean {
  return a.nodeName === b.nodeName && a.getAttribute("data-id") === b.getAttribute("data-id");
}

// Draws the page again before the next frame.
export const redraw = () => dispatchEvent(new Event("redraw"));

let refreshes = 0;
// Ends the pauses of repeat(), because the user expects new data now.
export function refresh() {
  refreshes++;
  dispatchEvent(new Event("refresh"));
  redraw();
}
document.addEventListener("visibilitychange", refresh);

function pause(milliseconds: number): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(end, milliseconds);
    function end() {
      clearTimeout(timer);
      removeEventListener("refresh", end);
      resolve();
    }
    addEventListener("refresh", end);
  });
}

// The latest error of each repeated task that currently fails.
export const failures = new Map<unknown, string>();

// Runs `task` every two seconds while the page is visible. `task` returns its cost: the number of its requests, or
// more if their responses were large. An expensive task pauses longer, which limits the load on the member.
export async function repeat(signal: AbortSignal, task: () => Promise<number>) {
  while (!signal.aborted) {
    const refreshesBefore = refreshes;
    let cost = 0;
    try {
      cost = document.hidden ? 0 : await task();
      failures.delete(task);
    } catch (error) {
      if (!needsLogin(error) && !signal.aborted) {
        failures.set(task, describeError(error));
      }
    }
    redraw();
    if (refreshes === refreshesBefore && !signal.aborted) {
      await pause(Math.max(2000, 300 * cost));
    }
  }
  failures.delete(task);
}

// The member needs as much time to send this many bytes as for one small request.
export const BYTES_PER_REQUEST = 10_000;

// Returns a button. `subject` names the object of the action for screen readers, and tells equal buttons apart.
export function button(label: string, onclick: () => unknown, subject = "", look = "bare") {
  const name = subject && `${label}: ${subject}`;
  return html(
    "button",
    { type: "button", class: look, "data-id": name || label, "aria-label": name || undefined, onclick },
    label,
  );
}

export function keyLink(key: Bytes, label = lineOf(key)) {
  const href = `#keys/${encodeURIComponent(key)}`;
  return html("a", { href, class: "key", "aria-current": href === location.hash && "true" }, label);
}

// Returns a horizontal bar that shows a fraction.
export function meter(fraction: number) {
  return html("progress", { value: Math.min(1, fraction || 0).toFixed(3), "aria-hidden": "true" });
}

// Returns a table. Each cell also gets its heading as `data-label`, which narrow screens show instead of the head.
export function table(name: string, headings: string[], rows: HTMLElement[]) {
  for (const row of rows) {
    [...row.children].forEach((cell, column) => cell.setAttribute("data-label", headings[column]));
  }
  const head = html("tr", {}, ...headings.map((heading) => html("th", { scope: "col" }, heading)));
  return html("table", { class: name }, html("thead", {}, head), html("tbody", {}, ...rows));
}

export const note = (text: string) => html("p", { class: "small" }, text);
