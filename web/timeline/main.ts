// The timeline: a page that shows one recorded run. `quorate-lab` appends a run, or the output of another program, to a
// copy of this page. The user can also drop such output on the page.
import { type Child, header, html, say } from "../common/page";
import type { TraceRecord } from "../run/run";
import { Timeline } from "./view";
import { type ForeignTrace, translate } from "./foreign";
import "./style.css";
import { MAX_LINES, type OutputFile, type Test, readTests } from "./test_output";
import { blobOf, unpack } from "./unpack";

const LISTED_LINES = 5;

// The browser keeps this in history.state, so that it survives the reload after a change of the language.
interface Selection {
  dropped?: OutputFile[];
  test?: number;
}

const packed = JSON.parse(document.getElementById("run")?.textContent ?? "null");
let timeline: Timeline | undefined;

async function open({ dropped, test }: Selection) {
  const files: OutputFile[] | undefined =
    dropped ??
    packed?.outputs?.map(({ name, gzip }: Record<string, string>) => ({ name, content: blobOf(gzip) }));
  timeline = undefined;
  if (files) {
    document.body.replaceChildren(
      header([]),
      html("main", { class: "start" }, html("p", {}, say("Reading the trace…", "正在读取记录……"))),
    );
    await openOutput(files, test).catch((error) =>
      showStart(
        html(
          "p",
          {},
          say(
            `The file cannot be read. Choose it again. (${error})`,
            `无法读取文件，请重新选择。（${error}）`,
          ),
        ),
      ),
    );
  } else if (packed) {
    timeline = new Timeline(await unpack(packed));
  } else {
    showStart();
  }
}

function select(selection: Selection) {
  history.replaceState(selection, "", "#");
  open(selection);
}

function drop(files?: FileList | null) {
  if (files?.length) {
    select({ dropped: [...files].map((file) => ({ name: file.name, content: file })) });
  }
}

// Shows a test of another program: the selected one, or else the first that has failed, or else the last.
async function openOutput(files: OutputFile[], selected?: number) {
  const command = files.map(({ name }) => name).join(" ");
  let tests = await readTests(files, selected ?? 0);
  if (tests.length === 0) {
    const text = say(
      `${command} contains no line with the field “raft”. Check that your program calls Start of trace.go. For Quorate's own traces, use quorate-lab timeline.`,
      `${command} 里没有带“raft”字段的行。请检查程序是否调用了 trace.go 的 Start。Quorate 自己的记录请用 quorate-lab timeline 打开。`,
    );
    return showStart(html("p", {}, text));
  }
  const index = tests.indexOf(tests[selected ?? -1] ?? tests.find(({ failure }) => failure) ?? tests.at(-1));
  if (tests[index].lines.length === 0) {
    tests = await readTests(files, index);
  }
  const { lines, failure, length } = tests[index];
  const { run, foreign } = translate(lines);
  const notices = noticesOf(foreign, length);
  if (run.events.length === 0) {
    return showStart(...notices, menuOfTests(tests, index));
  }
  if (failure) {
    run.add({ violation: failure } as unknown as TraceRecord);
  }
  timeline = new Timeline(
    { run, foreign, command, clock: "shared", omitted: 0, names: new Map() },
    menuOfTests(tests, index),
    noticeOf(notices),
  );
}

function menuOfTests(tests: Test[], selected: number): HTMLElement {
  const options = tests.map(({ name, failure }, i) =>
    html(
      "option",
      { selected: i === selected },
      `${i + 1}/${tests.length} ${name}${failure ? say(" (failed)", "（失败）") : ""}`,
    ),
  );
  const onchange = () => select({ ...history.state, test: menu.selectedIndex });
  const menu: HTMLSelectElement = html("select", { onchange, "aria-label": say("Test", "测试") }, ...options);
  return menu;
}

function noticesOf({ defects }: ForeignTrace, length: number): HTMLElement[] {
  const texts = [...defects].map(([text, lines]) => {
    const places = lines.slice(0, LISTED_LINES).map(({ file, number }) => `${file}:${number}`);
    const more = lines.length - places.length;
    return `${places.join(", ")}${more > 0 ? say(` and ${more} more lines`, ` 及另外 ${more} 行`) : ""}: ${text}`;
  });
  if (texts.length > 0) {
    texts.unshift(
      say(
        "The trace has defects, so all findings are only suspicions.",
        "记录本身有缺陷，因此所有发现都只是怀疑。",
      ),
    );
  }
  if (length > MAX_LINES) {
    texts.push(
      say(
        `The page shows only the first ${MAX_LINES} of the ${length} lines of this test.`,
        `这个测试共有 ${length} 行，页面只显示前 ${MAX_LINES} 行。`,
      ),
    );
  }
  return texts.map((text) => html("p", {}, text));
}

function noticeOf(children: Child[]): Child {
  return children.length > 0 && html("div", { class: "notice", role: "alert", tabindex: 0 }, ...children);
}

function showStart(...errors: Child[]) {
  const input: HTMLInputElement = html("input", {
    type: "file",
    multiple: true,
    "aria-label": say("The output of your test", "测试的输出"),
    onchange: () => drop(input.files),
  });
  const text = say(
    "Add trace.go to your Raft, save the output of go test in a file, and drop this file here. It stays on your computer. ",
    "把 trace.go 加进你的 Raft，将 go test 的输出存成文件，再把文件拖到这里。文件不会离开你的电脑。",
  );
  const guide = say("learning/course", "learning/course.zh-CN");
  document.body.replaceChildren(
    header([]),
    html(
      "main",
      { class: "start" },
      html("h1", {}, say("Find the first mistake of your Raft", "找出你的 Raft 的第一个错误")),
      html(
        "p",
        {},
        text,
        location.protocol === "file:"
          ? html("code", {}, `docs/${guide}.md`)
          : html("a", { href: `${guide}.html` }, say("Read how.", "查看步骤。")),
      ),
      input,
      noticeOf(errors),
    ),
  );
}

addEventListener("themechange", () => timeline?.redraw());
addEventListener("dragover", (event) => event.preventDefault());
addEventListener("drop", (event) => {
  event.preventDefault();
  drop(event.dataTransfer?.files);
});
await open(history.state ?? {});
