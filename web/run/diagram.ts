// Diagram: draws a run on a canvas. Time runs to the right, each node has a lane, and messages are slanted lines
// between the lanes. A colour stands for a term, a shape for a role, and red for a fault.
import { type Colors, colorsOf, numberOfColor } from "../common/page";
import {
  type MarkKind,
  type Message,
  type MessageKind,
  type Replica,
  type Run,
  type RunEvent,
  type Track,
  NO_NODE,
  effectOf,
  firstFrom,
  isFault,
  nodesOfFault,
} from "./run";
import { hasDuration } from "./faults";
import { TimeScale } from "./scale";
import { labelOfMessage } from "./steps";
import { describe } from "./words";

export interface Margins {
  top: number; // to the first lane
  bottom: number; // to the last lane
  left: number;
  right: number;
}

export interface View {
  from: number; // the visible times
  until: number;
  cursor?: number; // the present. The diagram draws a line there, and draws later events faintly.
  chain?: RunEvent[]; // events to number and to connect
  wrong?: RunEvent[]; // the events of the chain whose numbers are red
  nodes?: number[]; // the visible nodes; by default, all
  group?: number;
  hidden?: Set<string>; // kinds of messages and marks, and `faults`
  focus?: RunEvent; // the event of the chain that gets a ring
  only?: (event: RunEvent) => boolean; // filters the marks by their events, and the messages by their authors
  isFinished?: boolean; // messages that have not arrived count as lost
}

// A message of the chain, which ends at (x, y) and begins at (x + dx, y + dy).
type Arrow = { x: number; y: number; dx: number; dy: number; label: string };
const ARROWHEAD = new Path2D("M10 0l10 -4v8z");

// By kind of message: opacity and width of its line.
const LINES: Record<MessageKind, [number, number]> = {
  entries: [0.9, 1.6],
  elections: [0.7, 1],
  other: [0.45, 1],
  heartbeats: [0.25, 1],
};
// The diagram draws at most one message or mark of a track within this many pixels.
const PIXELS_PER_ITEM = 5;
// A message is not drawn if it was sent more than this many microseconds before the visible range.
const LONGEST_FLIGHT = 500_000;
// Most messages arrive within this many microseconds. moveCursor() redraws this much time before the cursor, because
// the line of a message in flight changes if the message gets lost.
const USUAL_FLIGHT = 30_000;
// The opacity of the messages and marks that do not belong to the chain.
const BEHIND_CHAIN = 0.25;
const WHOLE_TIME = { from: -Infinity, until: Infinity };

export class Diagram {
  readonly pen: CanvasRenderingContext2D;
  readonly scale = new TimeScale();
  width = 0;
  height = 0;
  colors: Colors = {};
  font = "";
  private view: View = { from: 0, until: 1 };
  private nodes: number[] = [];
  private opacity = 1;
  private strip = WHOLE_TIME; // the times that are being drawn again

  // A large diagram has thicker lanes, and shows the writes and commits of all nodes.
  constructor(
    readonly canvas: HTMLCanvasElement,
    public margins: Margins = { top: 26, bottom: 12, left: 44, right: 0 },
    readonly isLarge = false,
  ) {
    this.pen = canvas.getContext("2d")!;
  }

  // Adapts the diagram to the size of its canvas and to the theme. Call it before the first draw(), and after changes.
  fit() {
    const { canvas } = this;
    ({ width: this.width, height: this.height } = canvas.getBoundingClientRect());
    canvas.width = this.width * devicePixelRatio;
    canvas.height = this.height * devicePixelRatio;
    this.pen.setTransform(devicePixelRatio, 0, 0, devicePixelRatio, 0, 0);
    this.colors = colorsOf(this.canvas);
    this.font = getComputedStyle(canvas).fontFamily;
  }

  x = (time: number) => this.scale.x(time);
  timeAt = (x: number) => this.scale.timeAt(x);

  y(node: number): number {
    const { top, bottom } = this.margins;
    const share = this.nodes.length > 1 ? this.nodes.indexOf(node) / (this.nodes.length - 1) : 0.5;
    return Math.round(top + share * (this.height - top - bottom));
  }

  // `drawLabels` may add texts above the run and below the chain.
  draw(run: Run, view: View, drawLabels = () => {}) {
    const { pen, margins } = this;
    this.view = view;
    this.nodes = view.nodes ?? run.nodes;
    this.scale.show(view.from, view.until, margins.left, this.width - margins.right);
    pen.clearRect(0, 0, this.width, this.height);
    const present = Math.min(view.cursor ?? run.end, view.until);
    this.drawPeriod(run, view.from, present, 1);
    if (view.cursor !== undefined && view.cursor < run.end) {
      this.drawPeriod(run, view.cursor, Math.min(run.end, view.until), 0.28);
    }
    pen.globalAlpha = 1;
    drawLabels();
    if (this.strip === WHOLE_TIME) {
      this.nodes.forEach((node) => this.text(`n${node}`, 0, this.y(node), "ink", "left", "500 13px"));
    }
    if (view.cursor !== undefined) {
      pen.fillStyle = this.colors.ink;
      pen.fillRect(this.x(view.cursor) - 0.75, 0, 1.5, this.height);
      this.disc(this.x(view.cursor), 4, 4, "ink");
    }
    this.drawChain(view.chain ?? []);
  }

  // Advances the cursor, and redraws only the strip around its old and new positions, which is much faster than draw().
  // Requires: the view has no chain, and the run has not been truncated since the last draw().
  moveCursor(run: Run, cursor: number) {
    const { pen } = this;
    const left = Math.max(this.margins.left - 6, Math.floor(this.x(this.view.cursor! - USUAL_FLIGHT)) - 6);
    const right = Math.ceil(this.x(cursor)) + 6;
    pen.save();
    pen.beginPath();
    pen.rect(left, 0, right - left, this.height);
    pen.clip();
    this.strip = { from: this.timeAt(left - 6), until: this.timeAt(right + 6) };
    this.draw(run, { ...this.view, cursor });
    this.strip = WHOLE_TIME;
    pen.restore();
  }

  // Returns the event that a click at this point means. Important events are preferred to routine.
  eventAt(run: Run, x: number, y: number): RunEvent | undefined {
    const reach = 22;
    const badge = this.badges(this.view.chain ?? []).find((each) => Math.hypot(each.x - x, each.y - y) < 11);
    const first = firstFrom(run.events, this.timeAt(x - reach));
    const near = run.events
      .slice(first, firstFrom(run.events, this.timeAt(x + reach), first))
      .filter((event) => this.shows(event) && Math.abs(this.y(event.node) - y) < reach);
    const cost = (event: RunEvent) => Math.abs(this.x(event.time) - x) - 5 * describe(event).weight;
    return (
      badge?.event ??
      near.map((event) => ({ event, cost: cost(event) })).sort((a, b) => a.cost - b.cost)[0]?.event
    );
  }

  text(
    text: string,
    x: number,
    y: number,
    color = "muted",
    align: CanvasTextAlign = "center",
    size = "12px",
  ) {
    const { pen } = this;
    pen.font = `${size} ${this.font}`;
    pen.textAlign = align;
    pen.textBaseline = "middle";
    pen.fillStyle = this.colors[color];
    pen.fillText(text, x, y);
  }

  // Calls `draw` for the first item in every few pixels between two times.
  forEachVisible<Item extends { time: number }>(
    items: Item[],
    from: number,
    until: number,
    draw: (item: Item) => void,
    pixels = PIXELS_PER_ITEM,
  ) {
    for (let i = firstFrom(items, from); i < items.length && items[i].time <= until;) {
      draw(items[i]);
      const nextPixel = (Math.floor(this.x(items[i].time) / pixels) + 1) * pixels;
      i = firstFrom(items, this.timeAt(nextPixel), i + 1);
    }
  }

  private shows(event: RunEvent): boolean {
    return this.nodes.includes(event.node) && (event.group === 0 || event.group === (this.view.group ?? 1));
  }

  private colorOfTerm(term: number): string {
    return this.colors[`t${numberOfColor(term)}`];
  }

  private drawPeriod(run: Run, from: number, until: number, opacity: number) {
    const { pen, view } = this;
    const left = Math.max(this.margins.left, this.x(from));
    pen.save();
    pen.beginPath();
    pen.rect(left, 0, Math.max(0, this.x(until) - left) + (view.cursor === undefined ? 4 : 0), this.height);
    pen.clip();
    this.opacity = opacity;
    if (!view.hidden?.has("faults")) {
      run.faults
        .filter((fault) => fault.time <= until && (fault.until ?? Infinity) >= from)
        .forEach((fault) => this.drawFault(fault, until));
    }
    const replicas = this.nodes.map((node) => run.replica(node, view.group));
    const isShown = ({ kind, peer }: Track<string, unknown>) =>
      !view.hidden?.has(kind) && (peer === NO_NODE || this.nodes.includes(peer));
    this.opacity = opacity * (view.chain?.length ? BEHIND_CHAIN : 1);
    const links = replicas.flatMap((replica) => [...replica.links.values()]);
    links
      .flatMap((link) => [...link.tracks.values()])
      .filter(isShown)
      .forEach((track) => this.drawMessages(track, from, until));
    replicas
      .flatMap((replica) => [...replica.marks.values()])
      .filter(isShown)
      .forEach((track) => this.drawMarks(track, from, until));
    pen.globalAlpha = opacity;
    replicas.forEach((replica) => this.drawLane(replica, from, until));
    pen.restore();
  }

  // Shades the lanes that a fault affects, for as long as it lasts.
  private drawFault(fault: RunEvent, until: number) {
    const { pen } = this;
    const affected = nodesOfFault(fault.record);
    const nodes = this.nodes.filter((node) => affected.length === 0 || affected.includes(node));
    if (nodes.length === 0) {
      return;
    }
    const lanes = nodes.map((node) => this.y(node));
    const extra = affected.length > 1 ? 0 : this.isLarge ? 16 : 9;
    const top = Math.min(...lanes) - extra;
    const height = Math.max(...lanes) + extra - top;
    const x = Math.max(-2, this.x(fault.time));
    pen.fillStyle = this.colors.fault;
    pen.globalAlpha = this.opacity;
    pen.fillRect(x - 0.75, top, 1.5, height);
    if (hasDuration(fault.record)) {
      pen.globalAlpha = this.opacity * 0.09;
      pen.fillRect(x, top, Math.max(0, Math.min(this.width, this.x(fault.until ?? until)) - x), height);
    }
  }

  private drawMessages(
    { kind, items, node, peer }: Track<MessageKind, Message>,
    from: number,
    until: number,
  ) {
    const { pen, view } = this;
    const [top, bottom] = [this.y(node), this.y(peer)];
    const crosses: [x: number, y: number][] = [];
    const earliest = Math.max(
      Math.max(from, this.strip.from) - LONGEST_FLIGHT,
      this.timeAt(this.x(from) - this.width),
    );
    const isDense = this.isLarge && firstFrom(items, until) - firstFrom(items, from) > this.width / 30;
    pen.globalAlpha = this.opacity * LINES[kind][0] * (isDense ? 0.45 : 1);
    pen.lineWidth = isDense ? 1 : LINES[kind][1];
    let term = -1;
    const draw = (message: Message) => {
      if ((message.arrives ?? Infinity) < this.strip.from) {
        return;
      }
      const isLost = message.lost !== undefined || (view.isFinished && !message.receiver);
      if ((message.arrives === undefined && !isLost) || view.only?.(message.author) === false) {
        return;
      }
      const start = this.x(message.time);
      const arrives = message.arrives === undefined ? start + 40 : this.x(message.arrives);
      const share = isLost ? (message.arrives === undefined ? 24 / Math.abs(bottom - top) : 0.5) : 1;
      const x = start + (arrives - start) * Math.min(share, 1);
      const y = top + (bottom - top) * Math.min(share, 1);
      if (message.term !== term) {
        pen.fillStyle = pen.strokeStyle = this.colorOfTerm((term = message.term));
      }
      if (x - start < 1) {
        pen.fillRect(Math.round(start), top, 1, y - top); // much faster than a line
      } else {
        this.line(start, top, x, y);
      }
      if (isLost) {
        crosses.push([x, y]);
      }
    };
    this.forEachVisible(
      items,
      earliest,
      Math.min(until, this.strip.until),
      draw,
      isDense ? Math.max(3 * PIXELS_PER_ITEM, 1.5 * this.nodes.length ** 2) : PIXELS_PER_ITEM,
    );
    crosses.length > 0 && this.drawCrosses(crosses);
  }

  private drawCrosses(centres: [x: number, y: number][]) {
    const { pen } = this;
    pen.globalAlpha = this.opacity;
    pen.lineWidth = 1.2;
    pen.strokeStyle = this.colors.fault;
    pen.beginPath();
    for (const [x, y] of centres) {
      for (const slope of [2.5, -2.5]) {
        pen.moveTo(x - 2.5, y - slope);
        pen.lineTo(x + 2.5, y + slope);
      }
    }
    pen.stroke();
  }

  private drawMarks({ kind, items, node }: Track<MarkKind, RunEvent>, from: number, until: number) {
    const { pen } = this;
    const y = this.y(node);
    const gap = this.isLarge ? 10 : 8;
    pen.globalAlpha = this.opacity;
    pen.fillStyle = this.colors[kind === "writes" ? "muted" : "ink"];
    this.forEachVisible(
      items,
      Math.max(from, this.strip.from),
      Math.min(until, this.strip.until),
      (event) => {
        const x = this.x(event.time);
        if (this.view.only?.(event) === false) {
          return;
        }
        if (kind === "requests" && !effectOf(event, "answers", "refused")) {
          pen.fillRect(x - 0.5, y - gap - 13, 1, 13);
        } else if (kind === "writes" && this.isLarge) {
          const start = Math.min(x - 2, this.x(event.cause?.time ?? event.time));
          pen.fillRect(start, y + gap, x - start, 3);
        } else if (kind === "commits" && (this.isLarge || event.record.role === "leader")) {
          pen.beginPath();
          pen.moveTo(x, y - gap);
          pen.lineTo(x - 3.2, y - gap - 5);
          pen.lineTo(x + 3.2, y - gap - 5);
          pen.fill();
        }
      },
    );
  }

  private drawLane({ node, periods }: Replica, from: number, until: number) {
    const { pen } = this;
    const y = this.y(node);
    const thick = this.isLarge ? 14 : 10;
    const shown = periods.length > 0 ? periods : [{ time: 0, role: "follower", term: 0 }];
    for (let i = Math.max(0, firstFrom(shown, from) - 1); i < shown.length && shown[i].time <= until; i++) {
      const { time, role, term } = shown[i];
      const x = this.x(Math.max(time, from));
      const width = this.x(Math.min(shown[i + 1]?.time ?? until, until)) - x;
      pen.fillStyle = pen.strokeStyle = role === "down" ? this.colors.fault : this.colorOfTerm(term);
      pen.lineWidth = 1.5;
      pen.setLineDash(role === "down" ? [2, 4] : role === "pre-candidate" ? [3, 2] : []);
      if (role === "down") {
        this.line(x, y, x + width, y);
      } else if (role === "leader" || role === "follower") {
        const height = role === "leader" ? thick : 2.5;
        pen.fillRect(x, y - height / 2, width, height);
      } else {
        pen.fillStyle = this.colors.paper;
        pen.fillRect(x, y - thick / 2, width, thick);
        pen.strokeRect(x + 0.75, y - thick / 2 + 0.75, Math.max(0, width - 1.5), thick - 1.5);
      }
    }
    pen.setLineDash([]);
  }

  // Returns the positions of the chain's numbers. A number that would cover an earlier one is moved up or down.
  private badges(chain: RunEvent[]) {
    const badges: { event: RunEvent; number: number; x: number; y: number; lane: number }[] = [];
    chain.forEach((event, i) => {
      const x = this.x(event.time);
      const lane =
        event.node === NO_NODE
          ? (this.y(this.nodes[0]) + this.y(this.nodes[1] ?? this.nodes[0])) / 2
          : this.y(event.node);
      const isFree = (y: number) =>
        y > 9 && y < this.height - 9 && badges.every((other) => Math.hypot(other.x - x, other.y - y) >= 20);
      if ((event.node === NO_NODE || this.shows(event)) && x >= this.margins.left - 1) {
        // It moves away from the arrow that ends here.
        const step = event.message && this.y(event.message.from) > lane ? -22 : 22;
        const y = [0, step, -step, 2 * step, -2 * step].map((offset) => lane + offset).find(isFree) ?? lane;
        badges.push({ event, number: i + 1, x, y, lane });
      }
    });
    return badges;
  }

  private drawChain(chain: RunEvent[]) {
    const { pen } = this;
    pen.save();
    pen.beginPath();
    pen.rect(this.margins.left - 12, 0, this.width, this.height);
    pen.clip();
    pen.strokeStyle = this.colors.ink;
    pen.lineWidth = 1.5;
    // Connects a write to the event that began it. The bar of a client connects a call to its answer.
    for (const { cause, message, record, time, node } of chain.filter((event) => this.shows(event))) {
      if (cause && !message && record.kind === "event" && chain.includes(cause)) {
        this.line(this.x(cause.time), this.y(node), this.x(time), this.y(node));
      }
    }
    const arrows = chain
      .filter((event) => event.message && this.shows(event) && this.shows(event.cause!))
      .map((event) => this.drawArrow(event));
    if (this.isLarge) {
      this.drawLabelsOfArrows(arrows);
    }
    const badges = this.badges(chain);
    badges.forEach(({ x, y, lane }) => this.line(x, lane, x, y));
    for (const { event, number, x, y } of badges) {
      const isWrong = this.view.wrong?.includes(event);
      const isHollow = isFault(event) && !isWrong;
      if (event === this.view.focus) {
        this.disc(x, y, 14, "t1");
      }
      this.disc(x, y, event === this.view.focus ? 12 : 10.5, "paper");
      this.disc(x, y, 9, isWrong ? "error" : isHollow ? "fault" : "ink");
      isHollow && this.disc(x, y, 7.5, "paper");
      this.text(String(number), x, y + 0.5, isHollow ? "ink" : "paper", "center", "600 11px");
    }
    pen.restore();
  }

  // Draws the message that an event has received. The arrow ends in front of the event's number.
  private drawArrow({ cause, time, node, record }: RunEvent): Arrow {
    const { pen } = this;
    const [x, y] = [this.x(time), this.y(node)];
    const [dx, dy] = [this.x(cause!.time) - x, this.y(cause!.node) - y];
    this.line(x + dx, y + dy, x, y);
    pen.save();
    pen.translate(x, y);
    pen.rotate(Math.atan2(dy, dx));
    pen.fillStyle = this.colors.ink;
    pen.fill(ARROWHEAD);
    pen.restore();
    return { x, y, dx, dy, label: labelOfMessage(record) };
  }

  // Writes on each arrow what its message says, unless the text would cover another label or a lane.
  private drawLabelsOfArrows(arrows: Arrow[]) {
    const { pen } = this;
    const boxes: { x: number; y: number; half: number }[] = [];
    pen.font = `12px ${this.font}`;
    for (const { x, y, dx, dy, label } of arrows) {
      const half = pen.measureText(label).width / 2 + 3;
      const box = [0.5, 0.65, 0.35, 0.75, 0.25]
        .map((share) => ({ x: x + share * dx, y: y + share * dy, half }))
        .filter((each) => each.x - half > this.margins.left - 12 && each.x + half < this.width)
        .filter((each) => this.nodes.every((node) => Math.abs(this.y(node) + 7 - each.y) > 28))
        .find((each) =>
          boxes.every(
            (other) => Math.abs(other.x - each.x) > half + other.half || Math.abs(other.y - each.y) >= 16,
          ),
        );
      if (box) {
        boxes.push(box);
        pen.fillStyle = this.colors.paper;
        pen.fillRect(box.x - half, box.y - 8, 2 * half, 16);
        this.text(label, box.x, box.y, "ink");
      }
    }
  }

  private line(x1: number, y1: number, x2: number, y2: number) {
    this.pen.beginPath();
    this.pen.moveTo(x1, y1);
    this.pen.lineTo(x2, y2);
    this.pen.stroke();
  }

  private disc(x: number, y: number, radius: number, color: string) {
    this.pen.fillStyle = this.colors[color];
    this.pen.beginPath();
    this.pen.arc(x, y, radius, 0, 2 * Math.PI);
    this.pen.fill();
  }
}
