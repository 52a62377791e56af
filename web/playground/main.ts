// The playground: a cluster of real Raft cores that the user can disturb, rewind and question (docs/learning/playground.md).
import { header, html, say } from "../common/page";
import { CaptionView } from "./caption";
import { ClusterView } from "./cluster";
import { setCode } from "./code";
import { Core } from "./core";
import { dialog } from "./dialog";
import type { Story } from "./director";
import { EventsView } from "./events";
import { LogsView } from "./logs";
import { MISTAKES } from "./mistakes";
import { Player, STORIES } from "./player";
import { BASICS } from "./stories";
import "./style.css";
import { TimeView } from "./time";

// A frame counts as at most this many milliseconds, so a slow frame delays the run instead of making it jump.
const LONGEST_FRAME = 50;

function select(label: string, choose: (value: string) => void, ...options: HTMLElement[]) {
  const field: HTMLSelectElement = html("select", { onchange: () => choose(field.value) }, ...options);
  return { field, label: html("label", { class: "small" }, html("span", {}, label), field) };
}

// Returns the header, and a function that updates it.
function createHeader(player: Player) {
  const option = (value: string | number, text: string) => html("option", { value }, text);
  const group = (label: string, stories: Story[]) =>
    html("optgroup", { label }, ...stories.map(({ id, title }) => option(id, title)));
  const newRun = (nodes = player.session.setup.nodes) =>
    player.navigate({ nodes, seed: 1 + Math.floor(Math.random() * 9999) });
  const story = select(
    say("Story", "故事"),
    (id) => (id ? player.navigate({ story: id }) : newRun()),
    option("", say("none: free play", "无：自由探索")),
    group(say("How Raft works", "Raft 如何工作"), BASICS),
    group(say("Common mistakes", "常见错误"), MISTAKES),
  );
  const whatIf = select(
    say("What if", "假如"),
    (bug) => {
      const chosen = bug ? STORIES.find((each) => each.whatIf?.bug === bug) : player.story;
      chosen ? player.navigate({ story: chosen.id, bug }) : newRun();
    },
    option("", say("all rules hold", "所有规则都成立")),
    ...STORIES.flatMap(({ whatIf }) => (whatIf ? [option(whatIf.bug, whatIf.title)] : [])),
  );
  const size = select(
    say("Nodes", "节点数"),
    (count) => newRun(Number(count)),
    ...[3, 5, 7].map((count) => option(count, String(count))),
  );
  const tour = html(
    "button",
    { class: "main", onclick: () => player.navigate({ story: BASICS[0]!.id }) },
    say("Show me how Raft works", "带我看懂 Raft"),
  );
  const element = header(
    [html("a", { href: "#", "aria-current": "page" }, say("Raft playground", "Raft 演练场"))],
    tour,
    story.label,
    whatIf.label,
    size.label,
    html("button", { class: "bare", onclick: () => newRun() }, say("New run", "重新开始")),
    createShareButton(player),
    // On the documentation site, the README is the neighbour of this page.
    ...(location.pathname.endsWith("/playground.html")
      ? [html("a", { class: "link small", href: "index.html" }, say("About Quorate", "关于 Quorate"))]
      : []),
  );
  let shown: unknown[] = [];
  function render() {
    // Sets the drop-down lists only after a change. Setting them in each frame would undo a choice in an open list.
    if (shown[0] !== player.session || shown[1] !== player.story) {
      shown = [player.session, player.story];
      tour.hidden = player.story !== undefined;
      story.field.value = player.story?.id ?? "";
      whatIf.field.value = player.session.setup.plantedBug;
      size.field.value = String(player.session.setup.nodes);
    }
  }
  return { element, render };
}

function createShareButton(player: Player) {
  const label = say("Copy link", "复制链接");
  const button = html("button", { class: "bare", onclick: share }, label);
  button.onblur = () => (button.textContent = label);
  async function share() {
    player.setPlaying(false);
    player.updateAddress();
    try {
      await navigator.clipboard.writeText(location.href);
      button.textContent = say("Copied", "已复制");
    } catch {
      button.textContent = say("Copy it from the address bar", "请从地址栏复制");
    }
  }
  return button;
}

function handleKeys(player: Player, time: TimeView) {
  addEventListener("keydown", (event) => {
    const target = event.target as Element;
    if (event.defaultPrevented || event.altKey || event.metaKey || target.closest("input, select, dialog")) {
      return;
    }
    if (event.key === "ArrowRight" || event.key === "ArrowLeft") {
      player.step(event.key === "ArrowRight" ? 1 : -1);
    } else if (event.key === " " && !target.closest("button")) {
      event.preventDefault();
      time.togglePlaying();
    }
  });
}

function start(core: Core) {
  document.title = say("Raft playground of Quorate", "Quorate 的 Raft 演练场");
  setCode(core.code);
  const player = new Player(core, render);
  const top = createHeader(player);
  const [cluster, caption, logs] = [new ClusterView(player), new CaptionView(player), new LogsView()];
  const [events, time] = [new EventsView(player), new TimeView(player)];
  const hint = say(
    "Click a node or a link to disturb it. Drag in the diagram to go back in time.",
    "点击节点或链路来制造故障。拖动下方的图可回到过去。",
  );
  cluster.element.append(html("p", { class: "small hint" }, hint));
  const side = html(
    "section",
    { class: "side", tabindex: 0, "aria-label": say("Events and logs", "事件和日志") },
    caption.element,
    events.headline,
    logs.element,
    events.list,
  );
  document.body.append(top.element, html("main", {}, cluster.element, side, time.element), dialog);

  const renderDiagram = () => time.renderDiagram(events.chain);
  const renderLogs = () => logs.render(player.session.state, player.session.now);
  function renderSentences() {
    side.classList.toggle("with-story", player.story !== undefined);
    [top, caption, events].forEach((view) => view.render());
  }
  // While the run plays, each frame renders the cluster and only one of these parts, so that no frame is slow.
  const turns = [renderLogs, renderSentences, () => time.renderControls()].flatMap((part) => [
    part,
    renderDiagram,
  ]);
  function render() {
    cluster.render();
    renderSentences();
    renderLogs();
    time.renderControls();
    renderDiagram();
  }
  function fit() {
    cluster.fit();
    time.fit();
    render();
  }
  let [previous, turn] = [performance.now(), 0];
  function frame(now: number) {
    if (player.isPlaying && !dialog.open) {
      player.advance(Math.max(0, Math.min(now - previous, LONGEST_FRAME)));
      cluster.render();
      turns[turn++ % turns.length]();
    }
    previous = now;
    requestAnimationFrame(frame);
  }
  const openAddress = (url: string) => player.open(new URLSearchParams(new URL(url).hash.slice(1)));
  openAddress(location.href);
  fit();
  addEventListener("hashchange", (event) => openAddress(event.newURL));
  addEventListener("resize", fit);
  addEventListener("themechange", fit);
  handleKeys(player, time);
  requestAnimationFrame(frame);
}

fetch("playground.wasm")
  .then(async (response) => Core.load(await response.arrayBuffer()))
  .then(start, () => {
    const text = say(
      "The page cannot load playground.wasm. Serve both files with a web server, for example with `make play`.",
      "页面无法加载 playground.wasm。请用 Web 服务器提供这两个文件，例如运行 `make play`。",
    );
    document.body.append(header([]), html("main", {}, html("h1", { class: "violation failure" }, text)));
  });
