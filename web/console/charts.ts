// The charts of the overview, and the lanes that show which member has led when.
import { classOfTerm, html, say, svg } from "../common/page";
import { HOUR, lastAnswers, type Measure, members, nameOf, overview, overviewTime, samples } from "./cluster";
import { formatBytes, formatDuration, formatLatency, formatNumber, formatTime } from "./format";
import { note, redraw } from "./view";

const INTERVAL = 10; // the seconds between two samples

interface Chart {
  title: string;
  format: (value: number) => string;
  lines: Measure[]; // with two lines, the first is p99 and the second p50
}
const CHARTS: Chart[] = [
  { title: say("Reads per second", "每秒读取"), format: formatNumber, lines: ["reads"] },
  { title: say("Writes per second", "每秒写入"), format: formatNumber, lines: ["writes"] },
  { title: say("Read latency", "读延迟"), format: formatLatency, lines: ["read_p99", "read_p50"] },
  { title: say("Write latency", "写延迟"), format: formatLatency, lines: ["write_p99", "write_p50"] },
  { title: say("Disk sync", "磁盘同步"), format: formatLatency, lines: ["sync_p99", "sync_p50"] },
  { title: say("Replication lag, in entries", "复制落后的条目数"), format: formatNumber, lines: ["lag"] },
  { title: say("Memory", "内存"), format: formatBytes, lines: ["memory"] },
  { title: say("Store", "存储"), format: formatBytes, lines: ["store"] },
];

let shownMember = ""; // empty: all members
let cursor = 0; // the interval whose values the captions show; 0 is the newest

// Returns the seconds that the charts and the lanes cover: an hour, or less if the cluster is younger.
function span(): number {
  const ages = [
    ...members().map(({ report }) => report?.uptime ?? 0),
    ...(overview.leader_changes ?? []).map(({ age }) => age ?? 0),
  ];
  return Math.min(HOUR, 60 * Math.ceil(Math.max(120, ...ages) / 60));
}

// Returns the value of each interval, the newest first. The rates of the members are added, and for all other measures
// the highest value counts. An interval has no value without a sample, and no latency without a request.
function valuesOf(measure: Measure, intervals: number): (number | undefined)[] {
  const values = Array<number | undefined>(intervals + 1).fill(undefined);
  const combine = measure === "reads" || measure === "writes" ? (a: number, b: number) => a + b : Math.max;
  for (const [id, own] of samples) {
    let next = own.length - 1;
    for (let interval = 0; interval <= intervals && [id, ""].includes(shownMember); interval++) {
      const time = overviewTime - interval * INTERVAL;
      while (next >= 0 && own[next].time > time) {
        next--;
      }
      const value = own[next]?.[measure] ?? (measure.includes("_p") ? undefined : 0);
      if (next >= 0 && own[next].time > time - 1.5 * INTERVAL && value !== undefined) {
        values[interval] = combine(values[interval] ?? 0, value);
      }
    }
  }
  return values;
}

// Returns the smallest number of the form 1, 2 or 5 times a power of ten that is at least `value`.
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5].find((factor) => factor * power >= value) ?? 10);
}

function pathOf(values: (number | undefined)[], top: number): string {
  const steps = values.map((value, interval) => {
    const point = `${values.length - 1 - interval} ${(100 - (100 * (value ?? 0)) / top).toFixed(1)}`;
    return value === undefined ? "" : values[interval - 1] === undefined ? `M${point}h0` : `L${point}`;
  });
  return steps.join("");
}

function chartOf({ title, format, lines }: Chart, intervals: number) {
  const series = lines.map((measure) => valuesOf(measure, intervals));
  const highest = Math.max(...series.flat().map((value) => value ?? 0));
  const top = highest > 0 ? roundUp(highest) : 1;
  const [first, second] = series.map((values) =>
    values[cursor] === undefined ? "–" : format(values[cursor]!),
  );
  const quota = lines[0] === "store" && overview.quota && formatBytes(overview.quota);
  const isLatency = second !== undefined && first !== "–";
  const detail = isLatency ? `p50 ${second}` : quota && say(`of ${quota}`, `配额 ${quota}`);
  const point = (event: PointerEvent) => {
    const { right, width } = (event.currentTarget as Element).getBoundingClientRect();
    moveCursor(Math.round((((right - event.clientX) / width) * span()) / INTERVAL));
  };
  return html(
    "figure",
    { "data-id": lines[0] },
    html("figcaption", { class: "small" }, title),
    html("p", {}, isLatency && "p99 ", html("b", {}, first), html("span", { class: "small" }, detail)),
    html("span", { class: "top" }, highest > 0 && format(top)),
    svg(
      "svg",
      {
        viewBox: `0 0 ${intervals} 100`,
        preserveAspectRatio: "none",
        "aria-hidden": "true",
        onpointermove: point,
        onpointerleave: () => moveCursor(0),
      },
      ...series.map((values, line) => svg("path", { class: `line${line}`, d: pathOf(values, top) })),
      cursor > 0 && svg("path", { class: "cursor", d: `M${intervals - cursor} 0v100` }),
    ),
  );
}

function moveCursor(to: number) {
  cursor = Math.max(0, Math.min(span() / INTERVAL, to));
  redraw();
}

export function charts() {
  const choose = (event: Event) => {
    shownMember = (event.target as HTMLSelectElement).value;
    redraw();
  };
  const onkeydown = ({ key }: KeyboardEvent) =>
    moveCursor(cursor + (key === "ArrowLeft" ? 1 : key === "ArrowRight" ? -1 : 0));
  const option = (id: string, name: string) =>
    html("option", { value: id, "data-id": id, selected: id === shownMember }, name);
  const title = say(`The last ${formatDuration(span())}`, `最近 ${formatDuration(span())}`);
  const time = formatTime(overviewTime - cursor * INTERVAL);
  const explanation = shownMember
    ? say("The member records a sample every ten seconds.", "每个成员每十秒记录一次采样。")
    : say(
        "Rates are summed over all members. The other charts show the highest value of any member.",
        "速率是所有成员之和，其他图表显示各成员中的最高值。",
      );
  return html(
    "section",
    { class: "measures" },
    html(
      "div",
      { class: "heading" },
      html("h2", {}, title),
      html(
        "select",
        { "aria-label": say("Member", "成员"), onchange: choose },
        option("", say("All members", "所有成员")),
        ...[...samples.keys()].map((id) => option(id, nameOf(id))),
      ),
      note(cursor > 0 ? say(`Values at ${time}.`, `数值对应的时间是 ${time}。`) : explanation),
    ),
    html(
      "div",
      { class: "charts", tabindex: 0, role: "group", "aria-label": title, onkeydown },
      ...CHARTS.map((chart) => chartOf(chart, span() / INTERVAL)),
    ),
  );
}

// ---- The lanes

// Returns the lane of a member. As in the timeline, the colour is the term, a bar is a leader, a thin line a follower,
// and a dotted red line a member that does not answer.
function laneOf(id: string, uptime: number | undefined, seconds: number) {
  const percent = (age: number) => `${(100 - (100 * Math.min(age, seconds)) / seconds).toFixed(2)}%`;
  const line = (look: string, from: number, to: number) =>
    from > to &&
    to < seconds &&
    svg("line", { class: look, x1: percent(from), x2: percent(to), y1: 11, y2: 11 });
  const changes = overview.leader_changes ?? [];
  const lastAnswer = overviewTime - (lastAnswers.get(id) ?? 0);
  const terms = changes.map(({ term, leader, age: from = 0 }, index) => {
    // A leader without a successor has led until its last answer.
    const hasFailed = leader === id && overview.leader !== id;
    const to =
      index + 1 < changes.length ? (changes[index + 1].age ?? 0) : hasFailed ? Math.min(lastAnswer, from) : 0;
    return { term: Number(term), leads: leader === id, from, to };
  });
  const lastLed = terms.findLast(({ leads }) => leads)?.to ?? seconds;
  const silentFor = uptime === undefined ? Math.min(lastAnswer, lastLed) : 0;
  return svg(
    "svg",
    {},
    line("unknown", seconds, silentFor),
    line("silent", silentFor, 0),
    ...terms.flatMap(({ term, leads, from, to }) => [
      leads
        ? line(`leader ${classOfTerm(term)}`, from, to)
        : line(`follower ${classOfTerm(term)}`, Math.min(from, uptime ?? 0), to),
      leads &&
        Math.min(from, seconds) - to > seconds / 16 &&
        svg("text", { class: classOfTerm(term), x: percent(from), dx: 5, y: 15 }, String(term)),
    ]),
  );
}

export function lanes() {
  const seconds = span();
  return html(
    "div",
    { class: "lanes", "aria-hidden": "true" }, // the list of leader changes has the same content
    ...members().flatMap(({ member, report }) => [
      html("span", {}, nameOf(member.ID)),
      laneOf(member.ID, report && (report.uptime ?? 0), seconds),
    ]),
    html(
      "p",
      { class: "small" },
      html("span", {}, say(`${formatDuration(seconds)} ago`, `${formatDuration(seconds)}前`)),
      html("span", {}, say("now", "现在")),
    ),
  );
}
