// Summarizes all runs in the output of another program: why tests have failed, and which other bugs the traces show.
import { type Child, html, say } from "../common/page";
import { entryOf } from "../run/run";
import { diagnose } from "./diagnosis";
import { translate } from "./foreign";
import { Logs } from "./logs";
import { type OutputFile, type Test, readTraces } from "./test_output";

// The runs in which the same function breaks the same rule.
interface Row {
  title: string;
  where?: string;
  rule?: string;
  tests: Test[];
}

export interface Summary {
  causes: Map<string, Row>;
  proven: Map<string, Row>;
  suspected: Map<string, Row>;
  incomplete: number; // the number of runs that could not be checked with all rules
}

// Checks each test. Calls `onProgress` with the number of checked tests, and stops if it returns false.
export async function summarize(
  files: OutputFile[],
  tests: Test[],
  onProgress: (count: number) => boolean,
): Promise<Summary | undefined> {
  const summary: Summary = { causes: new Map(), proven: new Map(), suspected: new Map(), incomplete: 0 };
  let count = 0;
  for await (const [test, lines] of readTraces(files, tests)) {
    const { run, foreign } = translate(lines, test);
    const diagnoses = run.events.length > 0 ? diagnose(run, foreign, new Logs(run, foreign.entries)) : [];
    summary.incomplete += Number(foreign.defects.size > 0 || foreign.unsure.size > 0);
    if (test.failure && !diagnoses[0]?.isCause) {
      const key = test.failure.replace(/-?\d+/g, "");
      entryOf(summary.causes, key, () => ({ title: test.failure!, tests: [] })).tests.push(test);
    }
    diagnoses.forEach(({ mistake: { rule, title, where }, isProven, isCause }, i) => {
      const isTitle = isCause && i === 0;
      const rows = isTitle ? summary.causes : isProven ? summary.proven : summary.suspected;
      const text = isTitle && !isProven ? say(`Suspicion: ${title}`, `疑似 ${title}`) : title!;
      entryOf(rows, `${rule} ${where?.split(",")[0]}`, () => ({
        title: text,
        where,
        rule,
        tests: [],
      })).tests.push(test);
    });
    if (!onProgress(++count)) {
      return undefined;
    }
    await new Promise((resume) => setTimeout(resume)); // The browser shows the progress.
  }
  return summary;
}

// The runs of each test, including those whose traces the page does not contain.
export type Totals = { name: string; runs: number; failed: number }[];

// Returns the content of the page. A click on a finding calls `show` with its first run.
export function viewOfSummary(
  { causes, proven, suspected, incomplete }: Summary,
  tests: Test[],
  totals: Totals | undefined,
  show: (test: Test, rule?: string) => void,
): Child[] {
  const sum = (field: "runs" | "failed") => totals?.reduce((sum, test) => sum + test[field], 0);
  const [runs, failed] = [
    sum("runs") ?? tests.length,
    sum("failed") ?? tests.filter(({ failure }) => failure).length,
  ];
  const item = ({ title, where, rule, tests }: Row) => {
    const [count, passed] = [tests.length, tests.filter(({ failure }) => !failure).length];
    const facts = [
      where && !title.includes(where) && where,
      say(`${count} ${count === 1 ? "run" : "runs"}`, `${count} 次运行`) +
        (passed > 0 ? say(`, ${passed} passed`, `，其中 ${passed} 次通过`) : ""),
      tests[0].name,
    ];
    return html(
      "li",
      {},
      html("button", { class: "bare", onclick: () => show(tests[0], rule) }, title),
      html("p", { class: "small" }, facts.filter(Boolean).join(" · ")),
    );
  };
  const section = (rows: Map<string, Row>, heading: string) =>
    rows.size > 0 &&
    html(
      "section",
      { class: "findings" },
      html("h2", {}, heading),
      html("ol", {}, ...[...rows.values()].sort((a, b) => b.tests.length - a.tests.length).map(item)),
    );
  const title =
    failed > 0
      ? say(`${failed} of ${runs} runs failed.`, `${runs} 次运行中有 ${failed} 次失败。`)
      : proven.size > 0
        ? say(
            `All ${runs} runs passed, but their traces prove mistakes.`,
            `${runs} 次运行全部通过，但记录证明程序有错误。`,
          )
        : say(
            `All ${runs} runs passed, and their traces prove no mistake.`,
            `${runs} 次运行全部通过，记录也没有证明任何错误。`,
          );
  const notes = [
    runs > tests.length &&
      say(
        `The page contains the traces of ${tests.length} runs, and counts only these below.`,
        `页面包含其中 ${tests.length} 次运行的记录，下面只统计这些。`,
      ),
    incomplete > 0 &&
      say(
        `${incomplete} of the traces could not be checked with all rules. Their pages say why.`,
        `有 ${incomplete} 份记录无法用全部规则检查，原因见各自的页面。`,
      ),
  ];
  return [
    html("h1", {}, title),
    ...notes.map((note) => note && html("p", {}, note)),
    section(causes, say("Why tests failed", "测试失败的原因")),
    section(
      proven,
      failed > 0
        ? say("Other bugs that the traces prove", "记录证明的其他错误")
        : say("Bugs that the traces prove", "记录证明的错误"),
    ),
    section(suspected, say("Suspicions, which the traces do not prove", "记录不能证明的怀疑")),
  ];
}
