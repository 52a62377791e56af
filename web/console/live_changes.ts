// LiveChanges: the latest changes of all keys that the user may read.
import { html, say } from "../common/page";
import { type Bytes, type KeyValue, stream } from "./api";
import { permittedParts, rangeOfPrefix, requestFor } from "./cluster";
import { formatTime, lineOf, now } from "./format";
import { BYTES_PER_REQUEST, keyLink, note, redraw } from "./view";

interface WatchLine {
  result?: { events?: { type?: "DELETE"; kv: KeyValue }[]; canceled?: boolean; cancel_reason?: string };
  error?: { message: string };
}
// A change, or a gap in which the page did not watch.
interface Item {
  time: number;
  key?: Bytes;
  value?: string; // its beginning; missing if the key was deleted
}

const MOST_ITEMS = 30;
// A watch of a busy store would cost the member much CPU time. So the page has a budget of events, which grows each
// second up to a limit. When it is used up, the page closes its watch for a while. A large event counts as several.
const LARGEST_BUDGET = 100;
const BUDGET_PER_SECOND = 10;
const COST_OF_EVENT = 0.3; // in requests (view.ts)

export class LiveChanges {
  private items: Item[] = [];
  private isWatching = false;

  // Watches until the budget is used up. Returns the cost (view.ts).
  async watch(signal: AbortSignal): Promise<number> {
    const requests = permittedParts(rangeOfPrefix(""), "READ").map((range) => ({
      create_request: { ...requestFor(range), fragment: true },
    }));
    let budget = LARGEST_BUDGET;
    let budgetTime = now();
    let incomplete = "";
    try {
      for await (const text of requests.length > 0 ? stream("watch", requests, signal) : []) {
        budget = Math.min(LARGEST_BUDGET, budget + (now() - budgetTime) * BUDGET_PER_SECOND);
        budgetTime = now();
        const lines = (incomplete + text).split("\n");
        incomplete = lines.pop()!;
        budget -= text.length / BYTES_PER_REQUEST / COST_OF_EVENT;
        lines.forEach((line) => (budget -= this.add(JSON.parse(line))));
        if (budget < 0 || document.hidden) {
          break;
        }
      }
    } finally {
      const hasGap = this.items.length > 0 && this.items[0].key === undefined;
      if (this.isWatching && !hasGap) {
        this.items.unshift({ time: now() });
      }
      this.isWatching = false;
    }
    return (LARGEST_BUDGET - Math.max(budget, -LARGEST_BUDGET)) * COST_OF_EVENT;
  }

  // Adds the events of a response, and returns their number.
  private add({ result, error }: WatchLine): number {
    if (!result || result.canceled) {
      throw new Error(error?.message ?? result?.cancel_reason);
    }
    const events = result.events ?? [];
    for (const { type, kv } of events.slice(-MOST_ITEMS)) {
      const value = type === "DELETE" ? undefined : lineOf(atob(kv.value ?? ""), 60);
      this.items = [{ time: now(), key: atob(kv.key), value }, ...this.items].slice(0, MOST_ITEMS);
    }
    this.isWatching = true;
    redraw();
    return events.length;
  }

  render() {
    const gap = say("Changes after this time may be missing here.", "此后的部分变更可能没有显示。");
    const items = this.items.map(({ time, key, value }) =>
      html(
        "li",
        {},
        html("span", { class: "small" }, formatTime(time)),
        key === undefined
          ? note(gap)
          : html(
              "p",
              {},
              keyLink(key),
              " ",
              html("span", { class: "small" }, value === undefined ? say("deleted", "已删除") : `= ${value}`),
            ),
      ),
    );
    const state = this.isWatching ? say("watching", "正在监听") : say("paused", "已暂停");
    return html(
      "section",
      { class: "live" },
      html("div", { class: "heading" }, html("h2", {}, say("Live changes", "实时变更")), note(state)),
      html("ol", {}, ...items),
      items.length === 0 &&
        note(say("Puts and deletions appear here as they happen.", "写入和删除会实时显示在这里。")),
    );
  }
}
