// Timeline: the view of one recorded run.
import { type Child, header, html, say } from "../common/page";
import { causesOf } from "../run/causes";
import { formatDuration, joinSentences, namesOf } from "../run/phrases";
import { type RunEvent, firstFrom } from "../run/run";
import { type Step, listOfSteps, stepsOf } from "../run/steps";
import { describe } from "../run/words";
import { Chart } from "./chart";
import { excerptsOf, listOfGoroutines } from "./code";
import { listOfFields, tableOfLogs } from "./details";
import { Filters } from "./filters";
import { Logs } from "./logs";
import { storiesOf, violationOf } from "./stories";
import type { Story } from "./story";
import { type Recording, STEP_MICROS } from "./unpack";

const LISTED_EVENTS = 40;
const LISTED_FRAMES = 8;
const SHOWN_EXCERPTS = 2;
const LANE_HEIGHT = 42; // in pixels, so that the labels fit between two lanes
// The list of events is updated after the view has stood still for this many milliseconds.
const LIST_DELAY = 150;
const NO_FINDING = say("The trace proves no mistake.", "记录没有证明任何错误。");
const NO_CAUSE = say("No broken rule explains it.", "没有哪条被违反的规则能解释它。");

export class Timeline {
  private logs: Logs;
  private stories: Story[];
  private filters: Filters;
  private chart: Chart;
  private title = html("h1", { "aria-live": "polite" });
  private lead = html("div", { class: "lead" });
  private side = html("section", { class: "side", "aria-label": say("Explanation", "说明") });
  private details = html("section", { class: "details", "aria-label": say("Selected event", "选中的事件") });
  private hint = html("span", { class: "hint" });
  private isListing = false;
  private listTimer = 0;
  private listedView = "";

  // The page shows `menu` in its header, and `notice` below its title. It opens the story of `rule`, if there is one.
  constructor(
    private recording: Recording,
    private menu: Child[] = [],
    private notice?: Child,
    rule?: string,
  ) {
    const { run } = recording;
    this.logs = new Logs(run, recording.foreign?.entries);
    this.stories = storiesOf(recording, this.logs);
    this.filters = new Filters(run, () => this.chart.requestDraw());
    this.chart = new Chart(run, this.filters, recording.clock === "steps" ? undefined : this.formatTime);
    this.chart.onSelect = (event) =>
      this.chart.highlight.chain.includes(event) ? this.focus(event) : this.showCauses(event);
    this.chart.onMove = () => this.onMove();
    this.chart.canvas.onkeydown = (event) => this.onKey(event);
    this.render();
    const selected = run.events[Number(new URLSearchParams(location.hash.slice(1)).get("event") ?? NaN)];
    this.chart.showAll();
    const wanted = rule && this.stories.find((story) => story.rule === rule);
    if (selected) {
      this.showCauses(selected);
    } else if (wanted) {
      this.showStory(wanted);
    } else if (
      this.stories.length > 0 &&
      (run.violation !== undefined || this.stories[0].kind === "mistake")
    ) {
      this.showStory(this.stories[0]);
    } else {
      this.showOverview();
    }
    // The observer also reports the first size, and so draws the first picture.
    new ResizeObserver(() => this.chart.fit()).observe(this.chart.canvas);
  }

  redraw() {
    this.chart.fit();
  }

  // Formats a time with enough decimals to distinguish two times that are `precision` microseconds apart.
  private formatTime = (time: number, precision = 1000): string => {
    if (this.recording.clock === "steps") {
      return `#${time / STEP_MICROS}`;
    }
    return `${(time / 1e6).toFixed(Math.min(6, Math.max(0, 6 - Math.floor(Math.log10(precision)))))}\u00a0s`;
  };

  private render() {
    const { chart, recording } = this;
    const [story] = this.stories;
    const label =
      recording.run.violation === undefined ? say("Findings", "检查结果") : say("Why it failed", "失败原因");
    const navigation = [
      story && button(label, () => this.showStory(story)),
      button(say("Whole run", "整个运行"), () => this.showOverview()),
    ];
    const roles = Object.entries({
      leader: say("leader", "领导者"),
      candidate: say("candidate", "候选人"),
      follower: say("follower", "跟随者"),
      down: say("down", "停机"),
      lost: say("message never arrives", "消息未送达"),
    }).map(([symbol, label]) => html("span", {}, html("i", { class: symbol }), label));
    const zoom = [
      button("−", () => chart.zoom(0.5), say("Zoom out", "缩小")),
      button("+", () => chart.zoom(2), say("Zoom in", "放大")),
    ];
    const legend = html("p", { class: "legend small" }, ...roles, this.hint, ...zoom);
    const canvas = html("div", { class: "canvas" }, chart.canvas);
    canvas.style.minHeight = `${Math.min(80 + LANE_HEIGHT * recording.run.nodes.length, 360)}px`;
    const figure = html(
      "div",
      { class: "figure" },
      canvas,
      legend,
      html(
        "details",
        { class: "small", open: isTall() },
        html("summary", {}, say("Filters", "筛选")),
        this.filters.render(),
      ),
    );
    document.body.replaceChildren(
      header([...navigation, ...this.menu]),
      html(
        "main",
        { class: story && "failed" },
        html("div", { class: "heading" }, this.title, this.lead, this.notice),
        figure,
        this.side,
        this.details,
      ),
    );
  }

  private showStory(story: Story, steps = story.steps) {
    const { run, foreign, code } = this.recording;
    const other = steps === story.steps ? story.allSteps : story.steps;
    const otherLabel =
      other === story.steps
        ? say("Show only the main steps", "只显示主要步骤")
        : say(`Show all ${other?.length} events`, `显示全部 ${other?.length} 个事件`);
    const isFirst = story === this.stories[0];
    const verdict = run.violation !== undefined && isFirst ? say("The run failed. ", "运行失败：") : "";
    const hasNoFinding = foreign && isFirst && (story.kind === "terms" || story.kind === "check");
    this.setHeading(
      verdict + (hasNoFinding ? NO_CAUSE : titleOf(story)),
      hasNoFinding && story.kind === "terms" && paragraph(say("The progress.", "进展："), story.title),
      story.isUnrelated &&
        html(
          "p",
          {},
          say(
            "The page sees no connection between this and the failure of the test.",
            "页面没有发现这与测试的失败有关。",
          ),
        ),
      paragraphOfMistake(story, steps, isFirst && !foreign),
      story.kind === "fact" && stackOf(foreign?.halt?.stack ?? []),
      ...story.lead.map(([label, text]) => text && paragraph(label, text)),
      foreign && run.violation && paragraph(say("The test reports:", "测试报告："), run.violation),
    );
    this.title.className = "violation";
    const heading =
      story.kind === "terms"
        ? say(
            "The terms and the faults, in order. Hollow numbers are faults, which the test causes on purpose.",
            "各个任期和故障。空心的编号是故障，它们是测试故意制造的。",
          )
        : say(
            "What happened, in order. Red marks the mistake and its consequences. Hollow numbers are faults, such as crashes, which the test causes on purpose.",
            "事情的经过。红色表示错误及其后果。空心的编号是崩溃等故障，它们是测试故意制造的。",
          );
    this.showSteps(
      steps,
      [
        !foreign && primer(this.recording),
        ...excerptsOf(`${story.where} ${this.lead.textContent}`, code).slice(0, SHOWN_EXCERPTS),
        html("h2", { class: "small" }, heading),
      ],
      [
        !foreign &&
          html(
            "p",
            { class: "checker small" },
            say("The check that failed: ", "未通过的检查："),
            html("code", {}, violationOf(run)),
          ),
        other && button(otherLabel, () => this.showStory(story, other)),
        this.listOfStories(story),
        listOfGoroutines(foreign?.goroutines ?? [], code),
      ],
    );
    if (story.interval) {
      this.chart.showInterval(story.interval.from, story.interval.until);
    }
    setHash("");
  }

  // Returns buttons for all stories except the one that is shown.
  private listOfStories(shown?: Story): Child {
    const list = (isUnrelated: boolean, heading: string) => {
      const items = this.stories
        .filter((story) => story !== shown && (story.isUnrelated ?? false) === isUnrelated)
        .map((story) =>
          html(
            "li",
            {},
            button(titleOf(story), () => this.showStory(story)),
          ),
        );
      return (
        items.length > 0 &&
        html("div", { class: "findings" }, html("h2", { class: "small" }, heading), html("ol", {}, ...items))
      );
    };
    const heading =
      this.recording.run.violation !== undefined
        ? say(
            "More about this failure. One mistake can cause several findings.",
            "关于这次失败的其他发现。一个错误可能引起其中的好几项。",
          )
        : shown
          ? say(
              "Other findings. One mistake can cause several of them.",
              "其他发现。一个错误可能引起其中的好几项。",
            )
          : say("Findings", "检查结果");
    return html(
      "div",
      {},
      list(false, heading),
      list(
        true,
        say(
          "Other bugs, which probably have not caused this failure.",
          "其他错误，它们多半不是这次失败的原因。",
        ),
      ),
    );
  }

  private showCauses(event: RunEvent) {
    this.setHeading(describe(event).text);
    const heading = html(
      "h2",
      { class: "small" },
      say(
        "What led to it. Click any event to ask the same about it.",
        "它的起因。点击任意事件，可以查看该事件的起因。",
      ),
    );
    this.showSteps(stepsOf(causesOf(event, this.recording.run)), [heading]);
    setHash(`event=${event.id}`);
  }

  private showSteps(steps: Step[], before: Child[], after: Child[] = []) {
    const chain = steps.map(({ event }) => event);
    this.isListing = false;
    this.chart.highlight = { chain, wrong: steps.filter(({ warning }) => warning).map(({ event }) => event) };
    this.chart.showEvents(chain);
    const list = listOfSteps(
      steps,
      (event) => this.focus(event),
      (time) => (this.recording.clock === "steps" ? "" : this.formatTime(time)),
    );
    this.side.replaceChildren(html("div", {}, ...before, list, ...after, this.origin()));
    chain.length > 0 && this.focus(chain.at(-1)!);
  }

  // Shows the fields of one of the numbered events, and the logs after it.
  private focus(event: RunEvent) {
    const { highlight } = this.chart;
    const number = highlight.chain.indexOf(event) + 1;
    highlight.focus = event;
    this.chart.showAround(event.time);
    this.side
      .querySelectorAll(".steps button")
      .forEach((step, i) => step.setAttribute("aria-current", String(i + 1 === number)));
    const key = say(
      "t1, t2: the term of the entry. Filled: committed. Dashed: not on disk yet.",
      "t1、t2：条目的任期。实心：已提交。虚线：尚未写入磁盘。",
    );
    const logs = [
      html("h2", { class: "small" }, say(`The logs after step ${number}`, `第 ${number} 步之后的日志`)),
      tableOfLogs(event, this.logs, event.group || this.filters.group),
      html("p", { class: "small" }, key),
    ];
    const [excerpt] = excerptsOf(event.record.where ?? "", this.recording.code);
    const areFieldsOpen = this.details.querySelector("details")?.open ?? (isTall() && !this.recording.code);
    const fields = [
      html(
        "h2",
        { class: "small" },
        say(`Step ${number}`, `第 ${number} 步`),
        button(say("Why did this happen?", "为什么会这样？"), () => this.showCauses(event)),
      ),
      excerpt,
      html(
        "details",
        { class: "small", open: areFieldsOpen },
        html("summary", {}, say("Fields", "字段")),
        listOfFields(event),
      ),
    ];
    this.details.replaceChildren(html("div", {}, ...logs), html("div", {}, ...fields));
  }

  private showOverview() {
    const { run, clock, foreign } = this.recording;
    const [events, nodes] = [run.events.length.toLocaleString("en"), run.nodes.length];
    const duration = formatDuration(run.end);
    this.setHeading(
      clock === "steps"
        ? say(`${events} events on ${nodes} nodes.`, `${nodes} 个节点上的 ${events} 个事件。`)
        : say(
            `${events} events on ${nodes} nodes in ${duration}.`,
            `${duration} 内，${nodes} 个节点上的 ${events} 个事件。`,
          ),
      foreign?.defects.size === 0 &&
        !this.stories.some(({ kind }) => kind === "mistake") &&
        html("p", {}, NO_FINDING),
    );
    this.isListing = true;
    this.chart.highlight = { chain: [], wrong: [] };
    this.chart.showAll();
    this.details.replaceChildren();
    this.listEvents();
    setHash("");
  }

  // Lists the visible events. If there are many, lists only the faults and the changes of leaders.
  private listEvents() {
    const { events } = this.recording.run;
    const visible = events
      .slice(firstFrom(events, this.chart.from), firstFrom(events, this.chart.until))
      .filter((event) => this.filters.matches(event));
    const milestones = visible.length > LISTED_EVENTS ? visible.filter(isMilestone) : [];
    const listed = (milestones.length > 0 ? milestones : visible).slice(0, LISTED_EVENTS);
    const item = (event: RunEvent) =>
      html(
        "li",
        {},
        html(
          "button",
          { onclick: () => this.showCauses(event) },
          html("small", {}, this.formatTime(event.time)),
          describe(event).text,
        ),
      );
    const count = visible.length.toLocaleString("en");
    const heading = say(
      `${listed.length} of ${count} visible events. Click an event to see why it happened.`,
      `可见的 ${count} 个事件中的 ${listed.length} 个。点击事件可查看它的起因。`,
    );
    this.listedView = this.describeView();
    this.side.replaceChildren(
      html(
        "div",
        {},
        this.recording.foreign && this.listOfStories(),
        html("h2", { class: "small" }, heading),
        html("ol", { class: "events" }, ...listed.map(item)),
        this.origin(),
      ),
    );
  }

  private onMove() {
    this.hint.textContent = this.chart.isStretched
      ? say("Time runs to the right, not to scale.", "时间向右流动，不按比例。")
      : say("Scroll to zoom, drag to move.", "滚动缩放，拖动平移。");
    clearTimeout(this.listTimer);
    if (this.isListing && this.describeView() !== this.listedView) {
      this.listTimer = setTimeout(() => this.isListing && this.listEvents(), LIST_DELAY);
    }
  }

  // Returns a text that changes whenever the set of visible events changes.
  private describeView(): string {
    const { nodes, hidden, group, key } = this.filters;
    return [this.chart.from, this.chart.until, nodes, [...hidden], group, key].join(" ");
  }

  private onKey(event: KeyboardEvent) {
    const actions: Record<string, () => void> = {
      ArrowRight: () => this.selectNext(1),
      ArrowLeft: () => this.selectNext(-1),
      "+": () => this.chart.zoom(2),
      "=": () => this.chart.zoom(2),
      "-": () => this.chart.zoom(0.5),
      "0": () => this.showOverview(),
    };
    if (event.key in actions && !event.ctrlKey && !event.metaKey && !event.altKey) {
      event.preventDefault();
      actions[event.key]();
    }
  }

  // Selects the next or the previous event that passes the filters and is not routine.
  private selectNext(direction: 1 | -1) {
    const { events } = this.recording.run;
    const current = this.chart.highlight.focus?.id ?? firstFrom(events, this.chart.from) - direction;
    for (let id = current + direction; events[id]; id += direction) {
      if (this.filters.matches(events[id]) && describe(events[id]).weight > 0) {
        return this.showCauses(events[id]);
      }
    }
  }

  private setHeading(title: string, ...lead: Child[]) {
    this.title.textContent = title;
    this.title.className = "";
    this.lead.replaceChildren(html("div", {}, ...lead));
  }

  // Returns the command that has produced the run, and the names of real members.
  private origin(): HTMLElement {
    const { command, names, omitted, foreign } = this.recording;
    return html(
      "div",
      { class: "origin small" },
      ...[...names].map(([node, name]) => html("p", {}, `n${node}: ${name}`)),
      omitted > 0 &&
        html(
          "p",
          {},
          say(`The first ${omitted} lines of the trace are omitted.`, `记录的前 ${omitted} 行已省略。`),
        ),
      foreign?.isBusy &&
        html("p", {}, say("This seed imitates a busy machine.", "这个种子模拟一台繁忙的机器。")),
      html("code", {}, command),
    );
  }
}

// On the screen of a laptop, the diagram needs the room of the filters and the fields.
const isTall = () => innerHeight >= 820;

// Returns whether the event is a fault, or whether a node gains or loses the leadership in it.
function isMilestone(event: RunEvent): boolean {
  const { record, effects } = event;
  if (record.kind === "fault" || record.kind === "note") {
    return describe(event).weight === 2;
  }
  return effects[0]?.kind === "happened" && (effects[0].role === "leader") !== (record.role === "leader");
}

// Explains the words of the story to a reader who does not know Raft.
function primer({ run }: Recording): HTMLElement {
  const nodes = namesOf(run.nodes);
  const text = say(
    `The nodes ${nodes} keep copies of one log, a numbered list of commands called entries. For each term (a numbered period), they elect one leader. The leader copies new entries to the others. When a majority has saved an entry of the current term, the leader commits it and all earlier entries: they are then final. Crashes and lost messages are normal, and must do no harm.`,
    `节点 ${nodes} 各自保存同一份日志的副本。日志是一串带编号的命令，称为条目。节点在每个任期（带编号的时间段）选出一个领导者，由它把新条目复制给其他节点。多数节点保存了本任期的某个条目后，领导者就提交它及之前的所有条目，此后它们不可再更改。崩溃和消息丢失是正常现象，不应造成任何损害。`,
  );
  return html(
    "details",
    { class: "primer small", open: true },
    html("summary", {}, say("New to Raft?", "不熟悉 Raft？")),
    text,
  );
}

function titleOf({ kind, title }: Story): string {
  return kind === "suspicion" ? say(`Suspicion: ${title}`, `疑似 ${title}`) : title;
}

function stackOf(places: string[]): Child {
  return (
    places.length > 1 && paragraph(say("The stack:", "调用栈："), places.slice(0, LISTED_FRAMES).join(" ← "))
  );
}

function paragraphOfMistake({ kind, where }: Story, steps: Step[], isFirst: boolean): Child {
  const number = steps.findIndex((step) => step.warning) + 1;
  if (kind === "check" || number === 0) {
    return undefined;
  }
  const { event, warning } = steps[number - 1];
  return paragraph(
    kind === "mistake" && isFirst
      ? say(`The first mistake is in step ${number}.`, `第一个错误在第 ${number} 步：`)
      : say(`See step ${number}.`, `见第 ${number} 步：`),
    joinSentences([
      event.record.name === "end" ? undefined : describe(event).text,
      warning,
      kind === "fact" ? undefined : where && say(`The code: ${where}.`, `相关代码：${where}。`),
    ]),
  );
}

function setHash(hash: string) {
  history.replaceState(history.state, "", `#${hash}`);
}

function paragraph(label: string, text: string): HTMLElement {
  return html("p", {}, html("b", {}, label), " ", text);
}

function button(label: string, onclick: () => void, name?: string): HTMLElement {
  return html("button", { class: "bare", onclick, "aria-label": name }, label);
}
