// Tests the timeline with pages that quorate-lab writes.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { gunzipSync, gzipSync } from "node:zlib";
import {
  BUILD,
  PHONE,
  ROOT,
  checkAccessibility,
  finish,
  open,
  screenshot,
  test,
  textOf,
  textsOf,
} from "./browser.js";
import { Cluster, until } from "./cluster.js";

const folder = mkdtempSync(`${tmpdir()}/quorate-timeline-`);
let pages = 0;

// Runs quorate-lab with --html, checks its exit code, and returns the address of the page.
function save(command, exitCode = 0) {
  const path = `${folder}/${++pages}.html`;
  const { status, stdout, stderr } = spawnSync(
    `${BUILD}/quorate-lab`,
    [...command.split(" "), "--html", path],
    { cwd: folder },
  );
  assert.equal(status, exitCode, `${command}\n${stdout}${stderr}`);
  return `file://${path}`;
}

// Opens a page, and waits until it has unpacked its run.
async function openRun(url, options) {
  const page = await open(url, options);
  await page.waitForSelector("h1");
  return page;
}

// Waits until the list of events has changed its heading, and returns the number of visible events.
async function visibleAfter(page, action) {
  const before = await page.textContent(".side h2");
  await action();
  await page.waitForFunction((before) => document.querySelector(".side h2").textContent !== before, before);
  return countOfVisible(page);
}
const countOfVisible = async (page) =>
  Number(/of ([\d,]+) visible/.exec(await textOf(page, ".side h2"))[1].replaceAll(",", ""));

async function pixelsOf(page) {
  await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
  return page.evaluate(() => document.querySelector("canvas").toDataURL());
}

// Selects the last election in the list of events, and returns the sentences about its causes.
async function causesOfLastElection(page) {
  await page.locator(".events button", { hasText: "becomes the leader" }).last().click();
  return textOf(page, ".steps span");
}

// A crash makes n2 forget its vote. The cluster of the explorer can plant this bug without another build.
writeFileSync(
  `${folder}/votes.txt`,
  [
    "nodes 3 pre_vote=off votes=forgotten",
    "campaign 1",
    "campaign 3",
    "deliver 1->2 request-vote",
    "deliver 2->1 vote-answer",
    "crash 2",
    "restart 2",
    "advance 2 100ms",
    "deliver 3->2 request-vote",
  ].join("\n"),
);
const failed = save("check --replay votes.txt", 1);
// The last election of this run follows a crash of the leader.
const simulated = save("sim --seed 12 --for 5s --nodes 3");

await test("the page of a failed run opens at the violation and numbers the steps that lead to it", async () => {
  const page = await openRun(failed);
  assert.equal(await textOf(page, "h1"), "The run failed. n2 voted for two candidates in the same term.");
  const steps = await textsOf(page, ".steps span");
  const [vote, crash] = ["n2 votes for n1 in term 1.", "n2 crashes."].map(
    (text) => steps.findIndex((step) => step.startsWith(text)) + 1,
  );
  assert.ok(vote > 0 && crash > vote, steps.join("\n"));
  assert.match(
    await textOf(page, ".lead"),
    new RegExp(
      `n2 votes for n3 in term 1.*voted for n1 in term 1 \\(step ${vote}\\).*its crash \\(step ${crash}\\)`,
    ),
  );
  await page.locator(".steps .wrong button").click();
  assert.match(await textOf(page, ".fields"), /received request-vote.* from=3 term=1/);
  await page
    .locator(".steps button")
    .nth(crash - 1)
    .click();
  assert.match(await textOf(page, ".logs"), /n1leader, term 1.*n2down/);
  await page.getByText(/Show all \d+ events/).click();
  assert.ok((await page.locator(".steps li").count()) > steps.length);
});

// Each file is the trace of the shortest run that `quorate-lab check` has found with a planted bug.
const MISTAKES = {
  "vote-without-log-check": /should have refused, because the candidate's log is older/,
  "older-terms-committed-by-counting": /may count copies only for entries of its own term/,
  "read-before-the-first-commit-of-the-term":
    /This read is stale.*had not yet committed an entry of its own term/,
};
await test("the page names the mistake that a planted bug causes", async () => {
  for (const [bug, mistake] of Object.entries(MISTAKES)) {
    assert.match(
      await textOf(await openRun(save(`timeline ${ROOT}web/tests/failures/${bug}.jsonl`)), ".lead"),
      mistake,
    );
  }
});

await test("the title names the node that has made the first mistake, not the node that the check has caught", async () => {
  const page = await openRun(save(`timeline ${ROOT}web/tests/failures/vote-without-log-check.jsonl`));
  assert.match(await textOf(page, "h1"), /^The run failed. n1 voted for a candidate whose log was older/);
  assert.match(await textOf(page, ".lead"), /The consequence. n3 became the leader without an entry/);
});

// The file is the complete trace of `sim --seed 480428269 --for 1m --low-load --disk-faults` up to its verdict. Round
// trips take longer than the election timeout, and n5, whose links often fail, wins one election after another. The
// simulator now accepts such a run, so this command no longer reproduces the verdict.
await test("the page explains why no write succeeds for 20 seconds", async () => {
  const trace = gunzipSync(readFileSync(`${ROOT}web/tests/failures/elections-without-a-commit.jsonl.gz`));
  // The simulator continues after the failure, and adds its verdict at the end.
  const later = '{"at":50000000,"node":1,"kind":"note","name":"crashed"}\n';
  writeFileSync(`${folder}/elections.jsonl`, String(trace).replace(/^.*"violation"/m, `${later}$&`));
  const url = save("timeline elections.jsonl");
  const page = await openRun(url);
  await screenshot(page, "timeline-progress");
  assert.equal(await textOf(page, "h1"), "The run failed. No write succeeded between 1.1 s and 21.1 s.");
  assert.match(await textOf(page, ".lead"), /n1, n2.* come too late: a round trip typically takes/);
  const steps = await textsOf(page, ".steps span");
  const terms = steps.filter((step) => step.startsWith("Term"));
  assert.equal(terms.length, 5);
  terms.forEach((term) => assert.match(term, /n5 is elected by n\d, .* and n5.*does not commit entry/));
  assert.match(terms[0], /has the confirmation of n4\..*n5 gets no answers from a majority/);
  assert.equal(steps.length, 7);
  assert.match(steps[1], /cannot reach n5 \(25 times until 20.9 s/);
  await screenshot(await openRun(`${url}?lang=zh`), "timeline-progress-chinese");
});

await test("the page finds no mistake in a correct run", async () => {
  for (const seed of [7, 8]) {
    const { stdout } = spawnSync(
      `${BUILD}/quorate-lab`,
      `sim --seed ${seed} --for 5s --low-load --trace --json`.split(" "),
      { maxBuffer: 1e9 },
    );
    const lines = String(stdout)
      .split("\n")
      .filter((line) => line.startsWith("{"));
    const { at } = JSON.parse(lines.at(-1));
    writeFileSync(
      `${folder}/correct.jsonl`,
      [...lines, JSON.stringify({ at, violation: "</script> is made up" })].join("\n"),
    );
    const page = await openRun(save("timeline correct.jsonl"));
    assert.equal(await textOf(page, "h1"), "The run failed. </script> is made up");
    assert.deepEqual(await textsOf(page, ".steps strong"), ["The check fails after this step."]);
  }
});

await test("an election is traced back to the fault that has silenced the old leader", async () => {
  const page = await openRun(simulated);
  await screenshot(page, "timeline-run");
  const causes = await causesOfLastElection(page);
  assert.match(
    causes,
    /crashes[^]*has not heard from its leader[^]*votes for[^]*on its disk[^]*becomes the leader/,
  );
  assert.match(causes, /Rule 7 · Raft paper 5.2/);
  await screenshot(page, "timeline-causes");
  await page.reload();
  await page.waitForSelector("h1");
  assert.equal(await textOf(page, ".steps span"), causes);
});

await test("the wheel zooms, a click selects an event, and the arrow keys select its neighbours", async () => {
  // Without faults, n3 has events at all times.
  const page = await openRun(save("sim --seed 7 --nodes 3 --no-faults --for 3s"));
  const all = await countOfVisible(page);
  const { x, y, width, height } = await page.locator("canvas").boundingBox();
  await page.mouse.move(x + width / 3, y + height - 40);
  assert.ok((await visibleAfter(page, () => page.mouse.wheel(0, -600))) < all / 2);
  await page.mouse.click(x + width / 3, y + height - 40);
  assert.match(await textOf(page, "h1"), /n3/);
  const selected = () => Number(page.url().split("event=")[1]);
  await until(selected);
  const clicked = selected();
  await page.keyboard.press("ArrowRight");
  await until(() => selected() > clicked);
  await page.keyboard.press("0");
  assert.equal(await countOfVisible(page), all);
});

await test("events can be filtered by node, kind, key and group", async () => {
  const page = await openRun(save("sim --seed 128 --for 2s"));
  const actions = [
    () => page.getByLabel("n2", { exact: true }).uncheck(),
    () => page.getByLabel("heartbeats").uncheck(),
    () => page.getByLabel("Key", { exact: true }).selectOption("k1"),
    () => page.getByLabel("Group", { exact: true }).selectOption({ index: 1 }),
  ];
  for (const action of actions) {
    const [count, pixels] = [await countOfVisible(page), await pixelsOf(page)];
    assert.ok((await visibleAfter(page, action)) < count, String(action));
    assert.notEqual(await pixelsOf(page), pixels, String(action));
  }
});

await test("simulated servers, the labs and random runs can be saved", async () => {
  for (const command of [
    "sim --server --seed 5 --for 1s --low-load",
    "course ReElection2A",
    "check --random 7 --steps 500",
  ]) {
    assert.match(
      await causesOfLastElection(await openRun(save(command))),
      /receives|votes for|saved its vote/,
      command,
    );
  }
});

await test("the files of real members contain no secrets, and are merged by causality", async () => {
  const cluster = new Cluster();
  const fileOf = ({ name }) => `${folder}/${name}.trace`;
  const start = (member) => cluster.startMember(member, `--trace-file=${fileOf(member)}`);
  await Promise.all(cluster.members.map(start));
  await until(() => cluster.ctl("put", "secret-key", "secret-value"));
  await until(() =>
    cluster.ctl("user", "add", "ann:secret-password").catch((error) => /exists/.test(error.message)),
  );
  await cluster.kill(cluster.members[0]);
  await start(cluster.members[0]);
  await Promise.all(cluster.members.map((member) => cluster.kill(member, "SIGTERM")));
  cluster.members.forEach((member, i) => {
    const trace = readFileSync(fileOf(member), "utf8");
    assert.doesNotMatch(trace, /secret/);
    // The clocks now differ by hours, and the last line is damaged.
    writeFileSync(
      fileOf(member),
      trace.replace(/"at":(\d+)/g, (_, at) => `"at":${Number(at) + i * 3.6e9}`) + '{"at":1,"no',
    );
  });
  const page = await openRun(save("timeline a.trace b.trace c.trace"));
  assert.match(await textOf(page, "h1"), /events on 3 nodes in ([\d.]+ ms|\d{1,3}\.\d s)/);
  assert.match(await textOf(page, ".origin"), /n1: a \([0-9a-f]+\)n2: b/);
  assert.match(await textOf(page, ".events"), /The trace of n1 ends here[^]*n1 restarts/);
  await screenshot(page, "timeline-cluster");
  const traces = cluster.members.map((member) => readFileSync(fileOf(member), "utf8")).join("");
  assert.match(traces, /"kind":"call","name":"KV\/Put"[^]*"kind":"return","name":"done"/);
  assert.match(
    await causesOfLastElection(page),
    /begins term[^]*votes for[^]*becomes the leader of term \d+, elected by/,
  );
  cluster.stop();
});

await test("an error names a file that cannot be used", () => {
  const errorOf = (...words) => String(spawnSync(`${BUILD}/quorate-lab`, words, { cwd: folder }).stderr);
  assert.match(errorOf("timeline", "missing", "--html", "a.html"), /missing cannot be read/);
  assert.match(errorOf("timeline", "votes.txt", "--html", "a.html"), /votes.txt contains no trace/);
  assert.match(
    errorOf("course", "InitialElection", "--html", "/nowhere/a.html"),
    /--html: \/nowhere\/a.html: /,
  );
});

await test("the page is accessible in both themes, in Chinese and on a phone", async () => {
  const failure = save(`timeline ${ROOT}web/tests/failures/vote-without-log-check.jsonl`);
  for (const [name, url, options] of [
    ["timeline-failure", failure],
    ["timeline-dark-chinese", `${failure}?theme=dark&lang=zh`],
    ["timeline-phone", `${failure}?theme=dark`, PHONE],
    ["timeline-phone-run", simulated, PHONE],
  ]) {
    const page = await openRun(url, options);
    await checkAccessibility(page);
    await screenshot(page, name);
    assert.equal(/运行失败/.test(await textOf(page, "h1")), url.endsWith("zh"));
  }
});

await test("the page is smaller than 600 KB when it is compressed", () => {
  assert.ok(gzipSync(readFileSync(new URL(simulated))).length < 600_000);
});

rmSync(folder, { recursive: true });
await finish();
