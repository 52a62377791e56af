// ClusterView: draws the nodes on a circle, their links, and the messages that travel between them.
import { classOfTerm, html, say, svg } from "../common/page";
import { type NodeState, type State, hasFault } from "./core";
import { nameOfLink, openLinkMenu, openNodeMenu } from "./menus";
import { MotionView, type Point, RADIUS } from "./motion";
import type { Player } from "./player";
import { setAttribute, setChildren, setText } from "./update";

const ROLES = {
  follower: say("follower", "跟随者"),
  "pre-candidate": say("pre-candidate", "预候选人"),
  candidate: say("candidate", "候选人"),
  leader: say("leader", "领导者"),
  down: say("down", "已宕机"),
};
const isNarrow = matchMedia("(max-width: 900px)");

export class ClusterView {
  private readonly links = svg("g");
  private readonly faults = svg("g", { class: "faults" });
  private readonly motion = new MotionView();
  private readonly nodes = svg("g");
  private readonly drawing = svg(
    "svg",
    { role: "group", "aria-label": say("The cluster", "集群") },
    this.links,
    this.faults,
    this.nodes,
  );
  readonly element = html("div", { class: "cluster" }, this.drawing, this.motion.canvas, this.motion.legend);
  private places = new Map<number, Point>();

  constructor(private readonly player: Player) {
    new ResizeObserver(() => this.fit()).observe(this.element);
  }

  // Adapts the drawing to its size and to the theme.
  fit() {
    this.drawing.setAttribute("viewBox", isNarrow.matches ? "80 0 600 600" : "0 0 760 590");
    this.motion.fit(this.drawing);
    this.render();
  }

  render() {
    const { state, now } = this.player.session;
    const ids = state.nodes.map((node) => node.id);
    const layout = [ids.join(), isNarrow.matches];
    this.places = new Map(ids.map((id, i) => [id, placeOf(i, ids.length)]));
    setChildren(this.nodes, layout, () => ids.map((id) => this.createNode(id)));
    setChildren(this.links, layout, () =>
      ids.flatMap((a) => ids.filter((b) => a < b).map((b) => this.createLink(a, b))),
    );
    setChildren(this.faults, [...layout, JSON.stringify(state.faults)], () =>
      state.faults.map(({ name, node, peer }) => peer !== undefined && this.createFault(name, node, peer)),
    );
    state.nodes.forEach((node, i) => renderNode(this.nodes.children[i], node, state));
    this.motion.render(state, now, this.places);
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

function renderNode(element: Element, node: NodeState, state: State) {
  const [, , , term, role] = element.children;
  const isFrozen = hasFault(state, "pause", node.id);
  setAttribute(element, "class", `node ${node.role} ${classOfTerm(node.term)}${isFrozen ? " frozen" : ""}`);
  setText(term, say(`term ${node.term}`, `任期 ${node.term}`));
  setText(role, describeRole(node, state));
}
