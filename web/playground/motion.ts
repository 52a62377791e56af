// Draws the parts of the cluster that move in every frame: the messages and the election timers. They are on a canvas,
// because the browser would lay out and paint the page again for each change of an SVG element.
import { type Colors, colorsOf, html, numberOfColor, say } from "../common/page";
import type { Flight, NodeState, State } from "./core";

export const RADIUS = 42; // of a node
export type Point = { x: number; y: number };
type Glyph = Pick<Flight, "name" | "granted" | "entries">;

const GRANTED = new Path2D("M-4.5 0l3 3.5l6 -7");
const REFUSED = new Path2D("M-3.5 -3.5l7 7m0 -7l-7 7");
// The part of the drawing in which anything moves. Without a GPU, each frame copies all pixels of the canvas.
const AREA = new DOMRect(90, 33, 580, 530);
const LEGEND_AREA = new DOMRect(-11, -11, 22, 22);
const LEGEND: [Glyph, string][] = [
  [{ name: "heartbeat" }, say("heartbeat", "心跳")],
  [{ name: "append", entries: [0] }, say("log entry", "日志条目")],
  [{ name: "append-accepted" }, say("acknowledgement", "确认")],
  [{ name: "request-vote" }, say("vote request", "投票请求")],
  [{ name: "pre-vote" }, say("PreVote request", "预投票请求")],
  [{ name: "vote-answer", granted: true }, say("vote granted", "同意投票")],
  [{ name: "vote-answer", granted: false }, say("vote denied", "拒绝投票")],
];

export class MotionView {
  readonly canvas = html("canvas", { "aria-hidden": "true" });
  readonly legend = html("ul", { class: "legend small" });
  private readonly pen = this.canvas.getContext("2d")!;
  private colors: Colors = {};

  // Places the canvas above the drawing of the cluster, and adapts it to the theme.
  fit(drawing: SVGSVGElement) {
    const { a: scale, e: left, f: top } = drawing.getScreenCTM()!;
    const origin = drawing.getBoundingClientRect();
    this.canvas.style.left = `${left - origin.x + scale * AREA.x}px`;
    this.canvas.style.top = `${top - origin.y + scale * AREA.y}px`;
    this.colors = colorsOf(this.canvas);
    prepare(this.canvas, AREA, scale);
    const items = LEGEND.map(([glyph, text]) => {
      const canvas = html("canvas", { "aria-hidden": "true" });
      drawGlyph(prepare(canvas, LEGEND_AREA, 1), this.colors, glyph, 0);
      return html("li", {}, canvas, text);
    });
    this.legend.replaceChildren(...items);
  }

  render({ nodes, messages }: State, now: number, places: Map<number, Point>) {
    this.pen.clearRect(AREA.x, AREA.y, AREA.width, AREA.height);
    nodes.forEach((node) => this.drawTimer(node, now, places.get(node.id)!));
    for (const message of messages.filter(({ to }) => places.has(to))) {
      this.drawMessage(message, now, places.get(message.from)!, places.get(message.to)!);
    }
  }

  private drawTimer({ role, timer }: NodeState, now: number, { x, y }: Point) {
    const { pen } = this;
    if (role !== "leader" && timer && timer.until > now) {
      const remaining = (timer.until - now) / (timer.until - timer.from);
      pen.strokeStyle = this.colors.muted;
      pen.lineWidth = 2.5;
      pen.globalAlpha = 0.55;
      pen.beginPath();
      pen.arc(x, y, RADIUS + 8, -Math.PI / 2, 2 * Math.PI * remaining - Math.PI / 2);
      pen.stroke();
      pen.globalAlpha = 1;
    }
  }

  private drawMessage(message: Flight, now: number, from: Point, to: Point) {
    const { pen } = this;
    const length = Math.hypot(to.x - from.x, to.y - from.y);
    const [dx, dy] = [(to.x - from.x) / length, (to.y - from.y) / length];
    const margin = RADIUS + 20;
    const along = margin + ((now - message.sent) / (message.arrives - message.sent)) * (length - 2 * margin);
    pen.save();
    // Each direction keeps to its own side of the link.
    pen.translate(from.x + dx * along - dy * 7, from.y + dy * along + dx * 7);
    drawGlyph(pen, this.colors, message, message.term);
    pen.restore();
  }
}

// Resizes a canvas so that it shows `area`, magnified by `scale`. Returns its context.
function prepare(canvas: HTMLCanvasElement, area: DOMRect, scale: number): CanvasRenderingContext2D {
  const pen = canvas.getContext("2d")!;
  const factor = scale * devicePixelRatio;
  canvas.width = Math.round(area.width * factor);
  canvas.height = Math.round(area.height * factor);
  canvas.style.width = `${canvas.width / devicePixelRatio}px`;
  pen.scale(factor, factor);
  pen.translate(-area.x, -area.y);
  pen.font = `600 12.5px ${getComputedStyle(document.body).fontFamily}`;
  pen.textAlign = "center";
  return pen;
}

// Draws the symbol of a message at the origin.
function drawGlyph(pen: CanvasRenderingContext2D, colors: Colors, glyph: Glyph, term: number) {
  const { name, granted, entries = [] } = glyph;
  const color = colors[`t${numberOfColor(term)}`];
  const onColor = colors[`on${numberOfColor(term)}`];
  const shape = (size: number, corner: number, fill: string, outline = color, offset = 0) => {
    [pen.fillStyle, pen.strokeStyle, pen.lineWidth] = [fill, outline, 1.5];
    pen.beginPath();
    pen.roundRect(offset - size / 2, -offset - size / 2, size, size, corner);
    pen.fill();
    pen.stroke();
  };
  const sign = (symbol: string | Path2D, ink: string) => {
    [pen.fillStyle, pen.strokeStyle, pen.lineWidth] = [ink, ink, 1.8];
    typeof symbol === "string" ? pen.fillText(symbol, 0, 4.5) : pen.stroke(symbol);
  };
  if (name.includes("vote")) {
    const isPreVote = name.startsWith("pre");
    pen.setLineDash(isPreVote ? [3, 2] : []);
    shape(20, 10, isPreVote ? colors.paper : color);
    pen.setLineDash([]);
    sign(granted === undefined ? "?" : granted ? GRANTED : REFUSED, isPreVote ? colors.ink : onColor);
  } else if (name === "install-snapshot") {
    shape(24, 3, color);
    sign("S", onColor);
  } else if (entries.length > 0) {
    entries
      .slice(0, 4)
      .forEach((each, i) => shape(15, 3, colors[`t${numberOfColor(each)}`], colors.paper, 5 * i));
  } else if (name.endsWith("accepted")) {
    shape(10, 3, colors.paper);
  } else if (["heartbeat", "append", "timeout-now"].includes(name)) {
    shape(9, 4.5, color);
  } else {
    shape(6, 3, colors.paper);
  }
}
