// The console, which every member serves at /console (docs/server/console.md).
import { type Child, header, html, say } from "../common/page";
import "./style.css";
import { field, notice } from "./actions";
import { change, describeError, setToken } from "./api";
import { logOut, overview, session, updateOverview } from "./cluster";
import { keysView } from "./keys";
import { leasesView, locksView } from "./leases";
import { overviewView } from "./overview";
import { spaceView } from "./space";
import { button, failures, note, patch, redraw, refresh, repeat, type View } from "./view";

const TABS: { name: string; title: string; view: View }[] = [
  { name: "overview", title: say("Overview", "概览"), view: overviewView },
  { name: "keys", title: say("Keys", "键"), view: keysView },
  { name: "leases", title: say("Leases", "租约"), view: leasesView },
  { name: "locks", title: say("Locks", "锁"), view: locksView },
  { name: "space", title: say("Space", "空间"), view: spaceView },
];

const loginView: View = () => {
  let failure = "";
  async function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    const request = Object.fromEntries(new FormData(event.target as HTMLFormElement));
    try {
      setToken((await change<{ token: string }>("auth/authenticate", request)).token);
    } catch (error) {
      failure = describeError(error);
    }
    refresh();
  }
  return () => [
    html(
      "form",
      { class: "login", onsubmit },
      html("h1", {}, say("Log in", "登录")),
      html("p", {}, say("This cluster requires a user and a password.", "这个集群需要用户名和密码。")),
      field(say("User", "用户名"), html("input", { name: "name", required: true, autocomplete: "username" })),
      field(
        say("Password", "密码"),
        html("input", { name: "password", type: "password", autocomplete: "current-password" }),
      ),
      html("p", { class: "violation", role: "alert" }, failure),
      html("button", { class: "main" }, say("Log in", "登录")),
    ),
  ];
};

const loadingView: View = () => () => [html("h1", {}, say("Loading…", "正在加载…"))];

const links = TABS.map(({ name, title }) => html("a", { href: `#${name}` }, title));
const account = html("div", { class: "account" });
const main = html("main");
let shown = { id: "", stop: new AbortController(), render: (): Child[] => [] };

// Starts another view if the tab, the user or the user's permissions have changed.
function selectView() {
  const tab = TABS.find(({ name }) => location.hash.startsWith(`#${name}`)) ?? TABS[0];
  links.forEach((link, index) => (link.ariaCurrent = TABS[index] === tab ? "page" : null));
  const isOpen = session === "open";
  const id = isOpen ? JSON.stringify([tab.name, overview.is_administrator, overview.permissions]) : session;
  if (id !== shown.id) {
    shown.stop.abort();
    const stop = new AbortController();
    const view = isOpen ? tab.view : session === "login" ? loginView : loadingView;
    shown = { id, stop, render: view(stop.signal) };
  }
}

function leave() {
  logOut();
  location.reload(); // discards all data of this user
}

function draw() {
  selectView();
  const errors = [...new Set(failures.values())].map((text) => html("p", {}, text));
  patch(
    main,
    html(
      "main",
      { class: errors.length > 0 && "outdated" },
      html("div", { class: "failures violation", role: "alert" }, ...errors),
      html("div", { "data-id": shown.id }, ...shown.render()),
    ),
  );
  const user = session === "open" && overview.user;
  const controls = user ? [note(user), button(say("Log out", "退出登录"), leave)] : [];
  patch(account, html("div", { class: "account" }, ...controls));
}

let frame = 0;
addEventListener("redraw", () => {
  cancelAnimationFrame(frame);
  frame = requestAnimationFrame(draw);
});
addEventListener("hashchange", () => {
  draw();
  refresh();
  main.querySelector(".history")?.scrollIntoView({ block: "nearest" });
});
setInterval(() => main.querySelector(".countdown") && redraw(), 500);

document.title = say("Quorate console", "Quorate 控制台");
document.body.append(header(links, account), main, notice);
repeat(new AbortController().signal, () => updateOverview().then(() => 1));
