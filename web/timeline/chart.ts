// Chart: the diagram of the timeline, with its time axis, its clients, and the gestures that zoom and move it.
import { html, say } from "../common/page";
import { Diagram } from "../run/diagram";
import { type Run, type RunEvent, firstFrom } from "../run/run";
import { nameOfRequest } from "../run/words";
import type { Filters } from "./filters";

const SHORTEST_VIEW = 20; // microseconds
const AXIS_HEIGHT = 26;
const CLIENT_ROWS = 4;
const CLIENT_ROW_HEIGHT = 17;
// A pointer movement of fewer than this many pixels counts as a click, not as a drag.
const CLICK_DISTANCE = 5;

export interface Highlight {
  chain: RunEvent[];
  wrong: RunEvent[];
  focus?: RunEvent;
}

export class Chart {
  readonly canvas = html("canvas", {
    tabindex: 0,
    role: "application",
    "aria-label": say(
      "Space-time diagram. The left and right arrows select an event, plus and minus zoom, and 0 shows the whole run.",
      "时空图。左右方向键选择事件，加号和减号缩放，0 显示整个运行。",
    ),
  });
  from = 0;
  until = 1;
  highlight: Highlight = { chain: [], wrong: [] };
  onSelect: (event: RunEvent) => void = () => {};
  onMove = () => {};
  private diagram: Diagram;
  private pendingFrame = 0;
  private bars: { call: RunEvent; left: number; right: number; y: number }[] = [];
  private pointers = new Map<number, number>(); // by pointer: its last x coordinate
  private dragged = 0;

  constructor(
    private run: Run,
    private filters: Filters,
    private formatTime?: (time: number, precision?: number) => string, // undefined if the run has no clock
  ) {
    const top = AXIS_HEIGHT + 44 + (run.calls.length > 0 ? CLIENT_ROWS * CLIENT_ROW_HEIGHT : 0);
    this.diagram = new Diagram(this.canvas, { top, bottom: 40, left: 48, right: 16 }, true);
    this.listen();
  }

  // Returns whether the time axis is distorted to show events at equal distances (showEvents).
  get isStretched(): boolean {
    return this.diagram.scale.folds.length > 0;
  }

  fit() {
    this.diagram.fit();
    this.draw();
  }

  showAll() {
    this.showInterval(0, this.run.end);
  }

  showInterval(from: number, until: number) {
    this.diagram.scale.folds = [];
    this.show(from, until + 0.01 * (until - from) + SHORTEST_VIEW);
  }

  // Shows the events at equal distances, because the real ones range from microseconds to seconds.
  showEvents(events: RunEvent[]) {
    const times = [...new Set(events.map(({ time }) => time))];
    if (times.length < 2) {
      return this.showAround(times[0] ?? 0);
    }
    const length = Math.max(
      SHORTEST_VIEW,
      Math.min(...times.slice(1).map((time, i) => time - times[i]), 1000) * 2,
    );
    this.diagram.scale.folds = times.slice(1).map((until, i) => ({ from: times[i], until, length }));
    this.show(times[0] - 0.7 * length, times.at(-1)! + 0.5 * length);
  }

  // Moves the view if the time is outside of it.
  showAround(time: number) {
    const half = (this.until - this.from) / 2;
    if (time < this.from || time > this.until) {
      this.diagram.scale.folds = [];
      this.show(time - half, time + half);
    }
    this.requestDraw();
  }

  // Magnifies the view by a factor, around an x coordinate, and then moves it by `shift` pixels.
  zoom(factor: number, x = this.diagram.width / 2, shift = 0) {
    const { margins, width, timeAt } = this.diagram;
    const [from, until] = [margins.left, width - margins.right].map((edge) =>
      timeAt(x + (edge - shift - x) / factor),
    );
    const room = 0.1 * this.run.end + SHORTEST_VIEW;
    if (until - from >= SHORTEST_VIEW && until > 0 && from < this.run.end) {
      this.show(
        factor < 1 ? Math.max(from, -room) : from,
        factor < 1 ? Math.min(until, this.run.end + room) : until,
      );
    }
  }

  requestDraw() {
    this.pendingFrame ||= requestAnimationFrame(() => this.draw());
  }

  private show(from: number, until: number) {
    const { scale, margins, width } = this.diagram;
    [this.from, this.until] = [from, until];
    scale.show(from, until, margins.left, width - margins.right);
    this.requestDraw();
  }

  private draw() {
    const { nodes, hidden, group, concernsKey } = this.filters;
    const start = performance.now();
    cancelAnimationFrame(this.pendingFrame);
    this.pendingFrame = 0;
    if (this.diagram.width === 0) {
      return; // fit() has not been called yet
    }
    const view = {
      from: this.from,
      until: this.until,
      nodes,
      hidden,
      group,
      only: concernsKey,
      isFinished: true,
    };
    this.diagram.draw(this.run, { ...view, ...this.highlight }, () => this.drawTerms());
    this.drawClients();
    this.formatTime && this.drawAxis(this.formatTime);
    performance.clearMeasures("draw");
    performance.measure("draw", { start });
    this.onMove();
  }

  private drawAxis(formatTime: (time: number, precision?: number) => string) {
    const { diagram } = this;
    const { pen, margins } = diagram;
    const micros = ((this.until - this.from) / diagram.width) * 100;
    const power = 10 ** Math.floor(Math.log10(micros));
    const step = [1, 2, 5, 10].find((factor) => factor * power >= micros)! * power;
    const regular = Array.from(
      { length: 30 },
      (_, i) => (Math.ceil(Math.max(0, this.from) / step) + i) * step,
    );
    let free = margins.left - 30;
    pen.globalCompositeOperation = "destination-over";
    for (const time of this.isStretched ? this.highlight.chain.map((event) => event.time) : regular) {
      const x = diagram.x(time);
      const label = formatTime(time, this.isStretched ? undefined : step);
      if (x - 4 * label.length >= free && x < diagram.width - 3.5 * label.length) {
        diagram.text(label, x, 10);
        pen.fillStyle = diagram.colors.line;
        pen.fillRect(x - 0.5, AXIS_HEIGHT - 4, 1, diagram.height);
        free = x + 4 * label.length;
      }
    }
    pen.globalCompositeOperation = "source-over";
  }

  // Writes the role and the term below each period that has room for them.
  private drawTerms() {
    const { diagram } = this;
    diagram.pen.font = `12px ${diagram.font}`;
    for (const node of this.filters.nodes) {
      const { periods } = this.run.replica(node, this.filters.group);
      for (let i = Math.max(0, firstFrom(periods, this.from) - 1); periods[i]?.time < this.until; i++) {
        const { time, role, term } = periods[i];
        const left = diagram.x(Math.max(time, this.from)) + 14;
        const room = diagram.x(Math.min(periods[i + 1]?.time ?? this.run.end, this.until)) - left;
        const short = say(`term ${term}`, `任期 ${term}`);
        const label =
          role === "leader" && room > 100 ? say(`leader of ${short}`, `${short} 的领导者`) : short;
        if (room > 42 && (term > 0 || role === "down")) {
          const text = role === "down" ? say("down", "停机") : label;
          diagram.pen.fillStyle = diagram.colors.paper;
          diagram.pen.fillRect(left - 2, diagram.y(node) + 16, diagram.pen.measureText(text).width + 4, 14);
          diagram.text(text, left, diagram.y(node) + 23, "muted", "left");
        }
      }
    }
  }

  // Draws each request as a bar from its call to its answer, above the nodes.
  private drawClients() {
    const { diagram, filters, highlight } = this;
    const { pen, margins } = diagram;
    const calls = highlight.chain
      .map((event) => (event.record.kind === "return" ? event.cause! : event))
      .filter((event) => event?.record.kind === "call");
    const numbered = new Set(calls);
    if (!filters.hidden.has("requests")) {
      diagram.forEachVisible(filters.calls, diagram.timeAt(-diagram.width), this.until, (call) =>
        calls.push(call),
      );
    }
    this.bars = [];
    pen.font = `12px ${diagram.font}`;
    for (const call of new Set(calls.filter(({ node }) => filters.nodes.includes(node)))) {
      const left = Math.max(margins.left, diagram.x(call.time));
      const end = Math.min(diagram.x(call.until ?? call.time), diagram.width);
      const hasLabel = numbered.has(call) || calls.length < diagram.width / 25;
      const label = hasLabel ? nameOfRequest(call.record).slice(0, 28) : "";
      const right = Math.max(end, left + (hasLabel ? pen.measureText(label).width : 2));
      const y = this.freeRow(left, right);
      if (y !== undefined && end >= margins.left && left < diagram.width) {
        this.bars.push({ call, left, right, y });
        pen.fillStyle =
          diagram.colors[
            call.answer && call.answer.record.name !== "done" ? "fault" : numbered.has(call) ? "ink" : "muted"
          ];
        pen.fillRect(left, y + 6, Math.max(2, end - left), 2);
        hasLabel && diagram.text(label, left, y - 1, numbered.has(call) ? "ink" : "muted", "left");
      }
    }
    if (this.run.calls.length > 0) {
      diagram.text(say("clients", "客户端"), 0, AXIS_HEIGHT + 14, "muted", "left");
    }
  }

  // Returns the y coordinate of the first row of clients that has room between two x coordinates.
  private freeRow(left: number, right: number): number | undefined {
    const rows = Array.from({ length: CLIENT_ROWS }, (_, row) => AXIS_HEIGHT + 14 + row * CLIENT_ROW_HEIGHT);
    return rows.find((y) =>
      this.bars.every((bar) => bar.y !== y || bar.right + 3 < left || right + 3 < bar.left),
    );
  }

  private listen() {
    const { canvas, pointers } = this;
    canvas.addEventListener(
      "wheel",
      (event) => {
        event.preventDefault();
        this.zoom(Math.exp(-event.deltaY / 400), event.offsetX, -event.deltaX);
      },
      { passive: false },
    );
    canvas.onpointerdown = ({ pointerId, offsetX }) => {
      canvas.setPointerCapture(pointerId);
      pointers.set(pointerId, offsetX);
      this.dragged = 0;
    };
    canvas.onpointermove = ({ pointerId, offsetX }) =>
      pointers.has(pointerId) && this.drag(pointerId, offsetX);
    canvas.onpointerup = canvas.onpointercancel = ({ pointerId }) => pointers.delete(pointerId);
    canvas.onclick = ({ offsetX: x, offsetY: y }) => {
      const bar = this.bars.find((bar) => bar.left - 3 <= x && x <= bar.right + 3 && Math.abs(bar.y - y) < 9);
      const event = bar ? (bar.call.answer ?? bar.call) : this.diagram.eventAt(this.run, x, y);
      if (event && this.dragged < CLICK_DISTANCE) {
        this.onSelect(event);
      }
    };
  }

  // Moves the view with one pointer, and zooms it with two.
  private drag(pointerId: number, x: number) {
    const previous = this.pointers.get(pointerId)!;
    const other = [...this.pointers].find(([id]) => id !== pointerId)?.[1];
    this.pointers.set(pointerId, x);
    this.dragged += Math.abs(x - previous);
    if (other === undefined) {
      this.zoom(1, x, x - previous);
    } else {
      this.zoom(Math.max(20, Math.abs(x - other)) / Math.max(20, Math.abs(previous - other)), other);
    }
  }
}
