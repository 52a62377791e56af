// ClusterView: draws the nodes on a circle, their links, and the messages that travel between them.
import { classOfTerm, html, say, svg } from "../common/page";
import { type Flight, type NodeState, type State, hasFault } from "./core";
import { nameOfLink, openLinkMenu, openNodeMenu } from "./menus";
import type { Player } from "./player";
import { setAttribute, setChildren, setText } from "./update";

const RADIUS = 42;
const TIMER_RADIUS = RADIUS + 8;
const ROLES = {
  follower: say("follower", "跟随者"),
  "pre-candidate": say("pre-candidate", "预候选人"),
  candidate: say("candidate", "候选人"),
  leader: say("leader", "领导者"),
  down: say("down", "已宕机"),
};
const isNarrow = matchMedia("(max-width: 900px)");

type Point = { x: number; y: number };
type Glyph = Pick<Flight, "name" | "granted" | "entries">;

export class ClusterView {
  private readonly links = svg("g");
  private readonly faults = svg("g", { class: "faults" });
  private readonly messages = svg("g", { class: "messages", "aria-hidden": "true" });
  private readonly nodes = svg("g");
  private readonly drawing = svg(
    "svg",
    { role: "group", "aria-label": say("The cluster", "集群") },
    this.links,
    this.faults,
    this.messages,
    this.nodes,
  );
  readonly element = html("div", { class: "cluster" }, this.drawing, legend());
  private places = new Map<number, Point>();
  private glyphs = new Map<string, SVGElement>(); // of the messages in flight

  constructor(private readonly player: Player) {}

  render() {
    const { state, now } = this.player.session;
    const ids = state.nodes.map((node) => node.id);
    const layout = [ids.join(), isNarrow.matches];
    this.places = new Map(ids.map((id, i) => [id, placeOf(i, ids.length)]));
    setAttribute(this.drawing, "viewBox", isNarrow.matches ? "80 0 600 600" : "0 0 760 590");
    setChildren(this.nodes, layout, () => ids.map((id) => this.createNode(id)));
    setChildren(this.links, layout, () =>
      ids.flatMap((a) => ids.filter((b) => a < b).map((b) => this.createLink(a, b))),
    );
    setChildren(this.faults, [...layout, JSON.stringify(state.faults)], () =>
      state.faults.map(({ name, node, peer }) => peer !== undefined && this.createFault(name, node, peer)),
    );
    state.nodes.forEach((node, i) => renderNode(this.nodes.children[i], node, state, now));
    this.renderMessages(state.messages, now);
  }

  private createNode(id: number) {
    const { x, y } = this.places.get(id)!;
    // Places the label with the role outside the circle of nodes, where it covers no link.
    const isBeside = Math.abs(x - 380) > 215 && !isNarrow.matches;
    const label = isBeside
      ? { x: Math.sign(x - 380) * (RADIUS + 20), y: 5, "text-anchor": x > 380 ? "start" : "end" }
      : {
          y: y < 260 && (y < 200 || this.places.size > 5) ? -RADIUS - 18 : RADIUS + 30,
          "text-anchor": "middle",
        };
    return svg(
      "g",
      { transform: `translate(${x} ${y})`, ...asButton((near) => openNodeMenu(this.player, id, near)) },
      svg("circle", { class: "halo", r: RADIUS + 12 }),
      svg("circle", { class: "disc", r: RADIUS }),
      svg("circle", { class: "timer", r: TIMER_RADIUS, pathLength: 1, transform: "rotate(-90)" }),
      svg("text", { class: "id", y: 2 }, `n${id}`),
      svg("text", { class: "term", y: 20 }),
      svg("text", { class: "role", ...label }),
    );
  }

  private ends(a: number, b: number) {
    const [from, to] = [this.places.get(a)!, this.places.get(b)!];
    return { x1: from.x, y1: from.y, x2: to.x, y2: to.y };
  }

  private createLink(a: number, b: number) {
    const { x1, y1, x2, y2 } = this.ends(a, b);
    const length = Math.hypot(x2 - x1, y2 - y1);
    const button = asButton((near) => openLinkMenu(this.player, a, b, near));
    return svg(
      "g",
      { class: "link", "aria-label": nameOfLink(a, b), transform: this.alongLink(a, b), ...button },
      svg("rect", { x: -length / 2, y: -10, width: length, height: 20 }),
      svg("line", { x1: -length / 2, x2: length / 2 }),
    );
  }

  // Returns the transformation whose origin is the middle of a link, and whose x axis points to `b`.
  private alongLink(a: number, b: number): string {
    const { x1, y1, x2, y2 } = this.ends(a, b);
    const degrees = (Math.atan2(y2 - y1, x2 - x1) * 180) / Math.PI;
    return `translate(${(x1 + x2) / 2} ${(y1 + y2) / 2}) rotate(${degrees})`;
  }

  private createFault(name: string, a: number, b: number) {
    const signs: Record<string, string> = {
      "cut link": "M-5 -5l10 10m0 -10l-10 10",
      "one-way cut link": "M-9 0h11m-5 -5l5 5l-5 5M7 -7v14",
      "slow link": "M-9 0q4.5 -9 9 0t9 0",
    };
    return svg(
      "g",
      { class: name === "slow link" && "slow" },
      svg("line", { class: "eraser", ...this.ends(a, b) }),
      svg("line", this.ends(a, b)),
      svg(
        "g",
        { transform: this.alongLink(a, b) },
        svg("circle", { r: 14 }),
        svg("path", { d: signs[name] }),
      ),
    );
  }

  private renderMessages(messages: Flight[], now: number) {
    const glyphs = new Map<string, SVGElement>();
    for (const message of messages.filter(({ to }) => this.places.has(to))) {
      const key = JSON.stringify(message);
      const glyph =
        glyphs.get(key) ?? this.glyphs.get(key) ?? createGlyph(message, classOfTerm(message.term));
      const { x1, y1, x2, y2 } = this.ends(message.from, message.to);
      const length = Math.hypot(x2 - x1, y2 - y1);
      const [dx, dy] = [(x2 - x1) / length, (y2 - y1) / length];
      const margin = RADIUS + 20;
      const along =
        margin + ((now - message.sent) / (message.arrives - message.sent)) * (length - 2 * margin);
      // Each direction keeps to its own side of the link.
      glyph.setAttribute("transform", `translate(${x1 + dx * along - dy * 7} ${y1 + dy * along + dx * 7})`);
      glyphs.set(key, glyph);
      if (!glyph.parentNode) {
        this.messages.append(glyph);
      }
    }
    this.glyphs.forEach((glyph, key) => glyphs.has(key) || glyph.remove());
    this.glyphs = glyphs;
  }
}

function placeOf(index: number, count: number): Point {
  const angle = (2 * Math.PI * index) / count;
  const [radius, middle] = count === 3 ? [200, 330] : [212, 298];
  return { x: 380 + 1.12 * radius * Math.sin(angle), y: middle - radius * Math.cos(angle) };
}

// Returns the attributes that let an SVG element work like a button.
function asButton(press: (element: Element) => void) {
  return {
    role: "button",
    tabindex: 0,
    "aria-haspopup": "dialog",
    onclick: (event: Event) => press(event.currentTarget as Element),
    onkeydown(event: KeyboardEvent) {
      if (event.key === "Enter" || event.key === " ") {
        event.preventDefault();
        press(event.currentTarget as Element);
      }
    },
  };
}

function describeRole(node: NodeState, state: State): string {
  if (hasFault(state, "pause", node.id)) {
    return say("frozen", "已冻结");
  }
  if (node.role !== "follower") {
    return ROLES[node.role];
  }
  if (node.removed || node.voters.length === 0) {
    return node.removed ? say("removed", "已移除") : say("not a member", "不是成员");
  }
  if (node.leader !== 0) {
    return say(`follows n${node.leader}`, `跟随 n${node.leader}`);
  }
  return node.vote !== 0 ? say(`voted for n${node.vote}`, `投给了 n${node.vote}`) : ROLES.follower;
}

function renderNode(element: Element, node: NodeState, state: State, now: number) {
  const [, , timer, , term, role] = element.children;
  const isFrozen = hasFault(state, "pause", node.id);
  setAttribute(element, "class", `node ${node.role} ${classOfTerm(node.term)}${isFrozen ? " frozen" : ""}`);
  setText(term, say(`term ${node.term}`, `任期 ${node.term}`));
  setText(role, describeRole(node, state));
  const { from, until } = (node.role !== "leader" && node.timer) || { from: -1, until: 0 };
  setAttribute(timer, "stroke-dasharray", `${Math.max(0, (until - now) / (until - from)).toFixed(2)} 1`);
}

function createGlyph({ name, granted, entries = [] }: Glyph, colour: string): SVGElement {
  const group = (style: string, ...shapes: SVGElement[]) =>
    svg("g", { class: `glyph ${colour} ${style}` }, ...shapes);
  const square = (size: number, offset = 0, term?: number) =>
    svg("rect", {
      class: term !== undefined && classOfTerm(term),
      x: offset - size / 2,
      y: -offset - size / 2,
      width: size,
      height: size,
      rx: 3,
    });
  const letter = (text: string) => svg("text", { y: 4.5 }, text);
  if (name.includes("vote")) {
    const answer = svg("path", { d: granted ? "M-4.5 0l3 3.5l6 -7" : "M-3.5 -3.5l7 7m0 -7l-7 7" });
    const sign = granted === undefined ? letter("?") : answer;
    return group(name.startsWith("pre") ? "open dashed" : "", svg("circle", { r: 10 }), sign);
  }
  if (name === "install-snapshot") {
    return group("", square(24), letter("S"));
  }
  if (entries.length > 0) {
    return group("entries", ...entries.slice(0, 4).map((term, i) => square(15, 5 * i, term)));
  }
  if (name.endsWith("accepted")) {
    return group("open", square(10));
  }
  const isAnswer = name !== "heartbeat" && name !== "append" && name !== "timeout-now";
  return group(isAnswer ? "open" : "", svg("circle", { r: isAnswer ? 3 : 4.5 }));
}

function legend() {
  const item = (glyph: Glyph, text: string) =>
    html(
      "li",
      {},
      svg("svg", { viewBox: "-11 -11 22 22", "aria-hidden": "true" }, createGlyph(glyph, "")),
      text,
    );
  return html(
    "ul",
    { class: "legend small" },
    item({ name: "heartbeat" }, say("heartbeat", "心跳")),
    item({ name: "append", entries: [0] }, say("log entry", "日志条目")),
    item({ name: "append-accepted" }, say("acknowledgement", "确认")),
    item({ name: "request-vote" }, say("vote request", "投票请求")),
    item({ name: "pre-vote" }, say("PreVote request", "预投票请求")),
  );
}
