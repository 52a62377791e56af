// The timeline: a page that shows one recorded run. `quorate-lab` appends a run, or the output of another program, to a
// copy of this page. The user can also drop such output on the page.
import { type Child, header, html, say } from "../common/page";
import { listOf } from "../run/phrases";
import { type ForeignTrace, translate } from "./foreign";
import type { Part } from "./foreign_lines";
import "./style.css";
import { type Summary, summarize, viewOfSummary } from "./summary";
import { MAX_LINES, type OutputFile, type Test, readTests, readTraces } from "./test_output";
import { blobOf, unpack } from "./unpack";
import { Timeline } from "./view";

const LISTED_LINES = 5;

// The browser keeps this in history.state, so that it survives the reload after a change of the language.
interface Selection {
  dropped?: OutputFile[];
  test?: number | "all";
  rule?: string;
}

// The output of another program, and what the page has read of it.
interface Output {
  files: OutputFile[];
  tests: Test[];
  summary?: Summary;
}

const packed = JSON.parse(document.getElementById("run")?.textContent ?? "null");
let timeline: Timeline | undefined;
let output: Output | undefined;
let current: Selection; // a slow reading stops when the user selects something else

async function open(selection: Selection) {
  current = selection;
  timeline = undefined;
  if (selection.dropped ?? packed?.outputs) {
    showProgress(say("Reading the trace…", "正在读取记录……"));
    await openOutput(selection).catch((error) =>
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

function showProgress(text: string) {
  document.body.replaceChildren(header([]), html("main", { class: "start" }, html("p", {}, text)));
}

function select(selection: Selection) {
  history.replaceState(selection, "", "#");
  open(selection);
}

function drop(files?: FileList | null) {
  if (files?.length) {
    output = undefined;
    select({ dropped: [...files].map((file) => ({ name: file.name, content: file })) });
  }
}

// Shows the selected test of another program, or else the first that has failed, or else the summary of all.
async function openOutput(selection: Selection) {
  const files: OutputFile[] =
    output?.files ??
    selection.dropped ??
    packed.outputs.map(({ name, gzip }: Record<string, string>) => ({ name, content: blobOf(gzip) }));
  const tests = output?.tests ?? (await readTests(files));
  if (selection !== current) {
    return;
  }
  output ??= { files, tests };
  if (tests.length === 0) {
    const names = files.map(({ name }) => name).join(" ");
    const text = say(
      `${names} contains no line with the field “raft”. Check that your program calls Start of trace.go. For Quorate's own traces, use quorate-lab timeline.`,
      `${names} 里没有带“raft”字段的行。请检查程序是否调用了 trace.go 的 Start。Quorate 自己的记录请用 quorate-lab timeline 打开。`,
    );
    return showStart(html("p", {}, text));
  }
  const first = tests.length === 1 ? tests[0] : tests.find(({ failure }) => failure);
  const test = selection.test === "all" ? undefined : (tests[selection.test ?? -1] ?? first);
  await (test ? showTest(output, test, selection) : showSummary(output, selection));
}

async function showTest({ files, tests }: Output, test: Test, selection: Selection) {
  const [, lines] = (await readTraces(files, [test]).next()).value;
  if (selection !== current) {
    return;
  }
  const { run, foreign } = translate(lines, test);
  const notices = noticesOf(foreign, test.length);
  if (run.events.length === 0) {
    return showStart(
      test.failure && html("p", {}, [test.failure, ...(test.halt?.stack ?? [])].join(" ← ")),
      ...notices,
      ...menuOf(tests, test),
    );
  }
  const command = test.repeat ?? [...new Set(test.spans.map(({ file }) => file.name))].join(" ");
  const code = selection.dropped ? undefined : packed.code;
  timeline = new Timeline(
    { run, foreign, code, command, clock: "shared", omitted: 0, names: new Map() },
    menuOf(tests, test),
    noticeOf(notices),
    selection.rule,
  );
}

async function showSummary(output: Output, selection: Selection) {
  const { files, tests } = output;
  output.summary ??= await summarize(files, tests, (count) => {
    if (selection === current) {
      showProgress(
        say(
          `Checking run ${count} of ${tests.length}…`,
          `正在检查第 ${count} 次运行，共 ${tests.length} 次……`,
        ),
      );
    }
    return selection === current;
  });
  if (selection === current) {
    const show = (test: Test, rule?: string) => select({ ...selection, test: tests.indexOf(test), rule });
    const content = viewOfSummary(output.summary!, tests, selection.dropped ? undefined : packed.tests, show);
    document.body.replaceChildren(
      header(menuOf(tests)),
      html("main", { class: "start summary" }, ...content),
    );
  }
}

function menuOf(tests: Test[], selected?: Test): Child[] {
  const options = tests.map((test, i) =>
    html(
      "option",
      { value: i, selected: test === selected },
      `${i + 1}/${tests.length} ${test.name}${test.failure ? say(" (failed)", "（失败）") : ""}`,
    ),
  );
  const show = (test: Selection["test"]) => select({ dropped: current.dropped, test });
  const menu: HTMLSelectElement = html(
    "select",
    { onchange: () => show(Number(menu.value)), "aria-label": say("Test", "测试") },
    !selected && html("option", { disabled: true, selected: true }, say("Choose a run", "选择一次运行")),
    ...options,
  );
  return [
    tests.length > 1 &&
      html("button", { class: "bare", onclick: () => show("all") }, say("All runs", "所有运行")),
    menu,
  ];
}

const PARTS: Record<Part, string> = {
  term: say("the term", "任期"),
  role: say("the role", "角色"),
  vote: say("the vote", "投票"),
  commit: say("the commit index", "提交索引"),
  log: say("the log", "日志"),
  messages: say("the fields of the messages", "消息的字段"),
};

function noticesOf({ defects, unsure }: ForeignTrace, length: number): HTMLElement[] {
  const texts = [...defects].map(([text, lines]) => {
    const places = lines.slice(0, LISTED_LINES).map(({ file, number }) => `${file}:${number}`);
    const more = lines.length - places.length;
    const rest = more > 0 ? say(` and ${more} more lines`, ` 及另外 ${more} 行`) : "";
    return places.length > 0 ? `${places.join(", ")}${rest}: ${text}` : text;
  });
  if (texts.length > 0) {
    texts.unshift(
      say(
        "The trace has defects, so all findings are only suspicions.",
        "记录本身有缺陷，因此所有发现都只是怀疑。",
      ),
    );
  }
  if (unsure.size > 0) {
    const parts = listOf([...unsure].map((part) => PARTS[part]));
    texts.unshift(
      say(
        `It is not certain which fields hold ${parts}. The page does not show this, and omits all rules that need it. The output of raftcheck says how to settle it.`,
        `无法确定哪些字段保存了${parts}。页面不显示这些内容，也略去了需要它们的所有规则。解决办法见 raftcheck 的输出。`,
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
    "For a solution of the MIT labs, the command raftcheck makes this page for you. For another program, save its trace in a file, and drop this file here. It stays on your computer. ",
    "如果是 MIT 实验的解答，raftcheck 命令会替你生成这个页面。如果是其他程序，请把它的记录存成文件，再把文件拖到这里。文件不会离开你的电脑。",
  );
  const guide = say("learning/raftcheck", "learning/raftcheck.zh-CN");
  document.body.replaceChildren(
    header([]),
    html(
      "main",
      { class: "start" },
      html("h1", {}, say("Find the mistake in your Raft", "找出你的 Raft 的错误")),
      html(
        "p",
        {},
        text,
        location.protocol === "file:"
          ? html("code", {}, `docs/${guide}.md`)
          : html("a", { class: "link", href: `${guide}.html` }, say("Read how.", "查看步骤。")),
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
