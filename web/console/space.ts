// The tab "Space": the key prefixes that use the most space. The member reads its whole store for each measurement,
// so this tab does not repeat its request.
import { html, say } from "../common/page";
import { type Bytes, describeError, post } from "./api";
import { formatBytes, formatNumber, lineOf } from "./format";
import { button, keyLink, meter, note, redraw, table, type View } from "./view";

interface Usage {
  name?: string;
  keys?: string;
  live_bytes?: string;
  history_bytes?: string;
}

const sizeOf = (usage: Usage) => Number(usage.live_bytes ?? 0) + Number(usage.history_bytes ?? 0);
const prefixLink = (prefix: Bytes, label = lineOf(prefix)) =>
  html("a", { href: `#space/${encodeURIComponent(prefix)}`, class: "key" }, label);

function rowOf(name: HTMLElement | string, usage: Usage, total: Usage) {
  return html(
    "tr",
    {},
    html("th", { scope: "row" }, name),
    html("td", {}, formatNumber(usage.keys)),
    html("td", {}, formatBytes(usage.live_bytes)),
    html("td", {}, formatBytes(usage.history_bytes)),
    html("td", {}, formatBytes(sizeOf(usage)), meter(sizeOf(usage) / sizeOf(total))),
  );
}

export const spaceView: View = (signal) => {
  let prefix: Bytes = "";
  let result: { entries?: Usage[]; total: Usage } | undefined;
  let failure = "";
  let running = new AbortController();
  async function measure() {
    running.abort();
    running = new AbortController();
    const cancelled = running.signal;
    result = undefined;
    failure = "";
    redraw();
    try {
      prefix = decodeURIComponent(location.hash.slice("#space/".length));
      result = await (
        await post("console/usage", JSON.stringify({ prefix: btoa(prefix) }), cancelled)
      ).json();
    } catch (error) {
      failure = cancelled.aborted ? "" : describeError(error);
    }
    redraw();
  }
  addEventListener("hashchange", measure, { signal });
  signal.addEventListener("abort", () => running.abort());
  measure();
  const entryRow = (entry: Usage) => {
    const name = prefix + atob(entry.name ?? "");
    return rowOf(entry.name && name.endsWith("/") ? prefixLink(name) : keyLink(name), entry, result!.total);
  };
  return () => [
    html("h1", {}, say("Space by prefix", "各前缀占用的空间")),
    html(
      "div",
      { class: "heading" },
      note(
        say(
          "The table lists the 100 largest prefixes. A compaction frees the history.",
          "表中列出最大的 100 个前缀。压缩可以释放历史占用的空间。",
        ),
      ),
      prefix && prefixLink(prefix.replace(/(^\/)?[^/]*\/?$/, ""), say("One level up", "上一级")),
      button(say("Measure again", "重新统计"), measure, "", ""),
    ),
    html("p", { class: "violation", role: "alert" }, failure),
    result
      ? table(
          "usage",
          say("Prefix,Keys,Live data,History,Total", "前缀,键数,当前数据,历史,合计").split(","),
          [
            rowOf(lineOf(prefix) || say("All keys", "所有键"), result.total, result.total),
            ...(result.entries ?? []).map(entryRow),
          ],
        )
      : !failure && note(say("Measuring…", "正在统计…")),
  ];
};
