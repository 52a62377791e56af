// TimeView: the controls for the time, and the space-time diagram, with which the user can go back.
import { html, say } from "../common/page";
import { Diagram } from "../run/diagram";
import type { RunEvent } from "../run/run";
import { additionOfNode, nextCommand, proposal } from "./menus";
import type { Player } from "./player";
import { setAttribute, setText } from "./update";

// The microseconds that the diagram shows, except in a story, where it shows the whole story.
const VISIBLE_TIME = 1_500_000;
const MARGIN = 60_000; // between the present and the edges of the diagram

export class TimeView {
  private readonly play = html("button", { class: "play", onclick: () => this.togglePlaying() });
  private readonly speed = html("input", {
    type: "range",
    min: 0,
    max: 3.3, // the logarithm of Player.speed
    step: "any",
    "aria-label": say("Speed", "速度"),
    oninput: () => {
      this.player.speed = Math.round(10 ** this.speed.valueAsNumber);
      this.renderControls();
    },
  });
  private readonly speedText = html("span", { class: "small speed" });
  private readonly position: HTMLInputElement = html("input", {
    type: "range",
    class: "position",
    "aria-label": say("Time in milliseconds", "时间（毫秒）"),
    oninput: () => this.player.seek(Math.min(1000 * this.position.valueAsNumber, this.player.session.end)),
  });
  private readonly propose = html("button", {
    onclick: () => this.player.act(proposal(this.player.session)!),
  });
  private readonly add = html(
    "button",
    { onclick: () => this.player.act(...additionOfNode(this.player.session.state)!) },
    say("Add a node", "添加节点"),
  );
  private readonly now = html("span", { class: "now" });
  private readonly canvas = html("canvas", {
    role: "img",
    "aria-label": say(
      "The roles of the nodes and their messages over time",
      "各节点的角色和消息随时间的变化",
    ),
    onpointerdown: (event: PointerEvent) => {
      this.canvas.setPointerCapture(event.pointerId);
      this.drag(event);
    },
    onpointermove: (event: PointerEvent) => this.drag(event),
  });
  private readonly diagram = new Diagram(this.canvas);
  private visibleUntil = VISIBLE_TIME;
  private picture: unknown[] = []; // If one of these values changes, the whole diagram is drawn again.
  readonly element = html("section", { class: "time", "aria-label": say("Time", "时间") });

  constructor(private readonly player: Player) {
    const step = (direction: 1 | -1, label: string) =>
      html("button", { onclick: () => player.step(direction) }, label);
    const controls = [this.play, step(-1, say("Step back", "后退")), step(1, say("Step", "单步"))];
    const sliders = [this.speed, this.speedText, this.position, this.now];
    this.element.append(
      html("div", { class: "bar" }, ...controls, ...sliders, this.propose, this.add),
      this.canvas,
    );
  }

  togglePlaying() {
    this.player.setPlaying(!this.player.isPlaying);
  }

  // Adapts the diagram to the size of the window and to the theme.
  fit() {
    this.diagram.fit();
    this.picture = [];
  }

  renderDiagram(chain: RunEvent[]) {
    const { run, state, now } = this.player.session;
    const { story, chapters, isPlaying } = this.player;
    const length = (chapters.at(-1)?.time ?? VISIBLE_TIME) + MARGIN;
    // The diagram stands still until the present reaches one of its edges. So most frames draw only a thin strip.
    let until = Math.min(this.visibleUntil, now + length - MARGIN);
    until = now > until - MARGIN ? now + (isPlaying ? length / 3 : MARGIN) : until;
    until = story && now < length ? length : Math.max(until, length);
    const picture = [until, length, state.nodes.length, run.records, isPlaying];
    const hasOnlyAdvanced = isPlaying && picture.every((part, i) => part === this.picture[i]);
    this.visibleUntil = until;
    this.picture = picture;
    if (hasOnlyAdvanced) {
      return this.diagram.moveCursor(run, now);
    }
    this.diagram.draw(run, {
      from: this.visibleUntil - length,
      until: this.visibleUntil,
      cursor: now,
      nodes: state.nodes.map((node) => node.id),
      chain,
      wrong: state.violation && !this.player.asked ? chain.slice(-1) : [],
    });
  }

  renderControls() {
    const { session, isPlaying, speed } = this.player;
    const milliseconds = Math.round(session.now / 1000);
    const command = nextCommand(session);
    setText(this.play, isPlaying ? say("Pause", "暂停") : say("Play", "播放"));
    setText(this.speedText, say(`${speed} ms per second`, `每秒 ${speed} 毫秒`));
    setText(this.now, `${milliseconds} ms`);
    setText(this.propose, say(`Propose “${command}”`, `发送命令“${command}”`));
    if (Math.round(10 ** this.speed.valueAsNumber) !== speed) {
      this.speed.valueAsNumber = Math.log10(speed);
    }
    setAttribute(this.position, "max", String(Math.ceil(session.end / 1000)));
    this.position.valueAsNumber = milliseconds;
    const hasEnded = session.state.violation !== undefined;
    this.propose.disabled = hasEnded || !proposal(session);
    this.add.disabled = hasEnded || !additionOfNode(session.state);
  }

  private drag(event: PointerEvent) {
    if (this.canvas.hasPointerCapture(event.pointerId)) {
      this.player.seek(Math.min(this.diagram.timeAt(event.offsetX), this.player.session.end));
    }
  }
}
