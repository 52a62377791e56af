// usage: ./dev web test foreign [others]
// Tests the timeline with the traces of the Go programs in rafts/. With `others`, it searches many runs of correct
// programs for false alarms. Two of them are Debian's packages of etcd and of HashiCorp's Raft (scripts/setup night).
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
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

const withOthers = process.argv[2] === "others";
const folder = mkdtempSync(`${tmpdir()}/quorate-foreign-`);
const LAPTOP = { viewport: { width: 1366, height: 650 } }; // what a browser leaves of 768 pixels
const PAGE = `file://${ROOT}web/dist/timeline.html`;

cpSync(`${ROOT}web/tests/rafts`, folder, { recursive: true });
cpSync(`${ROOT}lab/raftcheck/probe/trace.go`, `${folder}/trace.go`);
execFileSync("go", ["test", "-c", "-o", "rafts", ...(withOthers ? ["-tags", "others"] : [])], {
  cwd: folder,
  env: { ...process.env, GO111MODULE: "off", GOPATH: "/usr/share/gocode", CGO_ENABLED: "0" },
  stdio: "inherit",
});

function outputOf(name, flags) {
  const { stdout, stderr } = spawnSync(`${folder}/rafts`, [`-test.run=${name}`, ...flags.split(" ")], {
    maxBuffer: 1e9,
  });
  return `${stdout}${stderr}`;
}

// Drops a file with this text on the page, and returns the new title.
async function drop(page, text) {
  await page.waitForSelector("h1");
  await page.evaluate((text) => {
    const dataTransfer = new DataTransfer();
    dataTransfer.items.add(new File([text], "test.log"));
    document.body.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true }));
  }, text);
  return titleOf(page);
}

async function titleOf(page) {
  await page.waitForSelector("h1");
  return textOf(page, "h1");
}

// By mistake: a seed with which it happens, and what the top of the page must say.
const PROVEN = {
  "lower-term-acted-upon": [4, /acted on a message of an old term/],
  "vote-without-log-check": [
    2,
    /voted for a candidate whose log was older.*RequestVote, small_test.go:\d+.*§5.4.1/,
  ],
  "vote-by-commit-index": [2, /voted for a candidate whose log was older.*not with commitIndex/],
  "late-votes-counted": [3, /without a majority.*belongs to the earlier election/],
  "stale-timer-acts-in-the-next-role": [2, /began an election while it was the leader.*onTimeout/],
  "commit-past-the-append": [8, /contradicts an earlier commit.*must not commit beyond/],
  "vote-not-persisted": [2, /forgot its vote.*Persist votedFor/],
  "term-not-persisted": [2, /went back to an earlier term/],
  "log-not-persisted": [2, /lost an entry that it had acknowledged/],
  "old-append-erases-a-suffix": [2, /deleted entries that it should have kept/],
  "older-terms-committed-by-counting": [2, /committed an entry of an earlier term.*Figure 8/],
  "match-from-the-current-log": [2, /too few nodes had saved.*Set matchIndex/],
  "role-not-checked-again": [2, /leader of a term that it had not won/],
  "entries-skipped": [2, /applied entries in the wrong order/],
  "leader-deletes-entries": [2, /Leader Append-Only/],
  "previous-term-not-compared": [2, /whose previous entry it lacks.*its entry \d+ has term.*rule 2/],
  "heartbeats-not-checked": [8, /whose previous entry it lacks.*also for a heartbeat/],
  "wrong-entry-applied": [2, /State Machine Safety/],
};
const SUSPECTED = {
  "candidates-wait-for-each-other": [8, /A candidate that has not won must begin a new election/],
  "timeouts-all-alike": [2, /used the same election timeout/],
  "answers-terms-not-compared": [2, /ignored a higher term.*reply.Term/],
  "vote-reset-within-a-term": [2, /forgot its vote.*only when the term increases/],
  "timer-reset-by-a-refused-vote": [4, /restarted its election timer when it refused a vote/],
  "candidate-deaf-to-the-winner": [2, /remained a candidate after another node had won/],
  "election-waits-for-every-answer": [2, /seems to wait for the answers of all peers/],
  "no-timer-after-leading": [6, /timer also runs after a leader/],
  "timer-not-reset-by-the-leader": [8, /began an election too early/],
  "heartbeats-too-rare": [8, /sent no heartbeat for a whole election timeout/],
  "heartbeat-waits-for-the-reply": [2, /sent no heartbeat while it waited for a reply/],
  "refused-vote-keeps-the-term": [2, /did not adopt the higher term of a RequestVote/],
  "snapshot-reply-ignored": [2, /sent the same snapshot again and again/],
  "vote-kept-into-the-next-term": [2, /refused a vote that it should have granted.*Clear votedFor/],
  "equal-log-refused": [2, /refused a vote that it should have granted/],
  "end-of-the-snapshot-rejected": [2, /rejected entries that fit its log/],
  "heartbeats-without-entries": [4, /did not send the entries that a follower lacks/],
  "own-copy-not-counted": [2, /did not raise its commitIndex.*count the leader itself/],
  "heartbeats-do-not-commit": [2, /did not raise its commitIndex.*min\(leaderCommit/],
  "return-without-unlock": [4, /stopped answering requests.*locked in onAppended/],
  "next-index-not-lowered": [2, /lowered nextIndex too slowly/],
  "followers-do-not-apply": [2, /did not apply a committed entry/],
  "stale-snapshot-taken": [4, /ignore snapshots that are older/],
};

const outputWith = (mistake) =>
  outputOf("Small", `-mistake=${mistake} -seed=${{ ...PROVEN, ...SUSPECTED }[mistake][0]}`);

// Returns a trace. Each argument is the kind of a line, its server and its other fields.
const traceOf = (...lines) =>
  lines
    .map(([raft, server, fields], i) => JSON.stringify({ raft, time: 1000 * i, server, ...fields }))
    .join("\n");
const state = (role, currentTerm, votedFor, more) => ({
  role,
  currentTerm,
  votedFor,
  commitIndex: 0,
  ...more,
});
const STARTS = [0, 1, 2].map((server) => ["start", server, state("follower", 0, -1)]);
const election = (candidate, voter, id) => [
  ["state", candidate, state("candidate", 1, candidate)],
  ["call", candidate, { id, to: voter, rpc: "RequestVote", term: 1 }],
  ["receive", voter, { id, from: candidate, rpc: "RequestVote", term: 1 }],
  ["state", voter, state("follower", 1, candidate, { id })],
  ["reply", voter, { id, term: 1, voteGranted: true }],
  ["return", candidate, { id, term: 1, voteGranted: true }],
  ["state", candidate, state("leader", 1, candidate, { id })],
];

async function checkNoProof(page, text, name) {
  await drop(page, text);
  assert.match(await textOf(page, ".heading"), /The trace proves no mistake\.$/, name);
}

await test("the page names each mistake, and says whether the trace proves it", async () => {
  const page = await open(PAGE);
  for (const [mistake, [, expected]] of Object.entries({ ...PROVEN, ...SUSPECTED })) {
    await drop(page, outputWith(mistake));
    await page.locator("header nav button").first().dispatchEvent("click");
    const heading = await textOf(page, ".heading");
    assert.match(heading, expected);
    assert.match(heading, mistake in PROVEN ? /The trace proves that/ : /Suspicion: /);
    assert.doesNotMatch(await textOf(page, "main"), /undefined|NaN|\$\d|step 0|defects/, mistake);
  }
});

await test("the tested mistakes include the elections of the course page", () => {
  const [table] = /^\| mistake \| result[^#]*/m.exec(readFileSync(`${ROOT}docs/learning/course.md`, "utf8"));
  for (const name of table.match(/(?<=`)[a-z]+-[a-z-]+(?=`)/g)) {
    assert.ok(name in PROVEN || name in SUSPECTED, name);
  }
});

await test("the violated safety properties follow the first mistake", async () => {
  const page = await open(PAGE);
  const forgets = ["state", 1, state("follower", 1, -1)];
  assert.match(
    await drop(page, traceOf(...STARTS, ...election(0, 1, 1), forgets, ...election(2, 1, 2))),
    /^n1 voted for two/,
  );
  assert.match(await textOf(page, ".lead"), /already voted for n0.*cleared votedFor/);
  await page.getByText("n2 became the second leader").click();
  assert.match(await textOf(page, ".lead"), /Election Safety/);
  await drop(page, outputWith("previous-term-not-compared"));
  await page.getByText("stored an entry that does not match").click();
  assert.match(await textOf(page, ".lead"), /has prevLogTerm.*Log Matching/);
  await drop(page, outputWith("vote-without-log-check"));
  await page.getByText("became the leader without an entry").click();
  assert.match(await textOf(page, ".lead"), /Leader Completeness/);
});

await test("a correct Raft is not blamed", async () => {
  const page = await open(PAGE);
  const runs = withOthers
    ? { Small: 100, Concurrent: 50, Etcd: 100, Hashicorp: 20 }
    : { Small: 4, Concurrent: 2 };
  for (const [name, count] of Object.entries(runs)) {
    for (let seed = 1; seed <= count; seed++) {
      // The verdict is omitted, because random timeouts can make a correct Raft miss the deadline of the test.
      const output = outputOf(name, `-seed=${seed}`).replace("--- FAIL", "--- PASS");
      assert.match(output, /"raft":"apply"/);
      await checkNoProof(page, output, `${name} ${seed}`);
      // Only this program repeats exactly. The timing of the others may raise a suspicion.
      assert.ok(name !== "Small" || (await textOf(page, ".findings")) === "", `${name} ${seed}`);
    }
  }
});

await test("a vote that has never arrived does not bind a restarted server, but one that has arrived does", async () => {
  const page = await open(PAGE);
  const rest = [["crash", 1], ["state", 1, state("leader", 9, 1)], STARTS[1], ...election(2, 1, 2)];
  await checkNoProof(page, traceOf(...STARTS, ...election(0, 1, 1).slice(0, 5), ...rest));
  assert.match(await drop(page, traceOf(...STARTS, ...election(0, 1, 1), ...rest)), /^n1 went back/);
});

await test("a candidate may count the votes that arrive while it holds its mutex", async () => {
  const page = await open(PAGE);
  const wins = (until) =>
    traceOf(...STARTS, ["state", 0, state("leader", 1, 0, { until })], ...election(0, 1, 1).slice(1, 6));
  await checkNoProof(page, wins(9000));
  assert.match(await drop(page, wins(3500)), /^n0 became the leader without a majority/);
});

const ELECTED = [...STARTS, ...election(0, 1, 1)];

// Returns the lines of a successful request of the leader n0, after which n1 has the state `after`.
const accepted = (id, request, after) => [
  ["call", 0, { id, to: 1, term: 1, ...request }],
  ["receive", 1, { id, term: 1, ...request }],
  ["state", 1, state("follower", 1, 0, { id, ...after })],
  ["reply", 1, { id, term: 1, success: true }],
  ["return", 0, { id, term: 1, success: true }],
];
const replicated = (log, copy = log) => [
  ...ELECTED,
  ["state", 0, state("leader", 1, 0, { log })],
  ...accepted(2, { rpc: "AppendEntries", entries: log.length }, { log: copy }),
];

await test("a candidate may ask for votes before its term is on its disk, but must not lead before", async () => {
  const page = await open(PAGE);
  const restart = [["crash", 0], STARTS[0], ...election(2, 0, 5)];
  await checkNoProof(page, traceOf(...STARTS, ...election(0, 1, 1).slice(0, 5), ...restart));
  assert.match(await drop(page, traceOf(...replicated([]), ...restart)), /^n0 went back/);
});

await test("a leader may step down and campaign at once, if it has a reason to step down", async () => {
  const page = await open(PAGE);
  const campaign = (term, time) => ["state", 0, state("candidate", term, 0, { time })];
  await checkNoProof(page, traceOf(...ELECTED, campaign(2, 900_000)));
  await checkNoProof(page, traceOf(...ELECTED, campaign(3, 20_000)));
  assert.match(await drop(page, traceOf(...ELECTED, campaign(2, 20_000))), /^n0 began an election while/);
});

await test("a log may omit a command that another log has", async () => {
  const page = await open(PAGE);
  const log = (command) => [{ term: 1, command }];
  await checkNoProof(page, traceOf(...replicated(log("x"), log())));
  await checkNoProof(page, traceOf(...replicated(log(null), log("x"))));
  assert.match(await drop(page, traceOf(...replicated(log("x"), log("y")))), /^n1 stored an entry/);
});

for (const [name, lines, expected] of [
  [
    "a restart without the log",
    [...replicated([{ term: 1 }]), ["crash", 1], ["start", 1, state("follower", 1, 0)]],
    /test.log:18: The field “log” is missing/,
  ],
  ["a repeated id", [...ELECTED, ...accepted(1, { rpc: "InstallSnapshot" })], /test.log:11\b.*“id” repeats/],
  ["an election without return lines", ELECTED.filter(([kind]) => kind !== "return"), /no “return” line/],
]) {
  await test(`${name} is a defect of the trace, not of the program`, async () => {
    const page = await open(PAGE);
    await drop(page, traceOf(...lines));
    assert.doesNotMatch(await textOf(page, ".heading"), /proves that/);
    assert.match(await textOf(page, ".notice"), expected);
  });
}

await test("a snapshot that erases the entries after it breaks the rule of InstallSnapshot", async () => {
  const page = await open(PAGE);
  const snapshot = { lastIncludedIndex: 1, commitIndex: 1 };
  const lines = [
    ...replicated([{ term: 1 }, { term: 1 }]),
    ["state", 0, state("leader", 1, 0, snapshot)],
    ...accepted(3, { rpc: "InstallSnapshot", lastIncludedIndex: 1 }, { ...snapshot, log: [] }),
  ];
  await drop(page, traceOf(...lines));
  assert.match(await textOf(page, ".heading"), /keep the entries after it.*Figure 13, rule 6/);
});

await test("the page shows the texts of a trace literally", async () => {
  const page = await open(PAGE);
  const text = "<img src=x></script> pay $1";
  const applies = (server, command) => ["apply", server, { index: 1, command, where: text }];
  await drop(page, `${traceOf(...STARTS, applies(0, text), applies(1, "y"))}\nFatal: ${text}\nexit status 1`);
  assert.equal(await page.locator("img").count(), 0);
  assert.ok((await textOf(page, ".heading")).includes(`has applied “${text}” there (step 1)`));
});

await test("the page says for each term why it has brought no commit", async () => {
  const page = await open(PAGE);
  await drop(page, outputWith("timeouts-all-alike"));
  await page.getByText("Nothing was committed").click();
  assert.match(
    await textOf(page, ".steps"),
    /Terms \d+ to \d+: No leader.*does not reach n0.*has gone to another candidate/,
  );
  await screenshot(page, "foreign-terms");
});

await test("quorate-lab saves the output of several tests, and the page opens the first that has failed", async () => {
  const flags = "-mistake=commit-past-the-append -seed=7 -test.count=2";
  const unnamed = outputOf("Small", `${flags} -test.v`).replace(/,"test":"[^"]*"/g, "");
  for (const output of [outputOf("Small", flags), unnamed]) {
    writeFileSync(`${folder}/test.log`, `</script> {debug} ${output}${outputOf("Small", "-seed=2")}`);
    execFileSync(`${BUILD}/quorate-lab`, ["timeline", "test.log", "--html", "test.html"], { cwd: folder });
    const page = await open(`file://${folder}/test.html`);
    assert.match(await titleOf(page), /^The run failed. n\d committed an entry/);
    assert.match(await textOf(page, ".heading"), /The test reports: world_test.go:\d+: apply error[^.]*$/);
    assert.match(
      (await textsOf(page, "header option")).join(),
      /^1\/3 TestSmall,2\/3 TestSmall.* \(failed\),3\/3 TestSmall$/,
    );
    await page.getByLabel("Test", { exact: true }).selectOption({ index: 0 });
    assert.match(await titleOf(page), /events on 5 nodes/);
  }
  const files = ["test.log", `${ROOT}web/tests/failures/vote-without-log-check.jsonl`];
  const { stderr } = spawnSync(`${BUILD}/quorate-lab`, ["timeline", ...files, "--html", "a.html"], {
    cwd: folder,
  });
  assert.match(String(stderr), /are from different programs/);
});

const FAILED = "--- FAIL: TestAgree\n    config.go:605: one(7) failed to reach agreement";
const ofCommand = (seed, lines, end, run) =>
  traceOf(
    ["run", undefined, { test: "TestAgree", seed, repeat: `raftcheck -seed ${seed}`, ...run }],
    ...lines,
    ["end", undefined, end],
  );
const LOWER_TERM = ["state", 1, state("follower", 0, -1, { where: "onReply, raft.go:7" })];

await test("the title names the cause of the failure, and an earlier mistake is listed apart", async () => {
  const page = await open(PAGE);
  const rejections = Array.from({ length: 30 }, (_, i) => {
    const [id, time] = [10 + i, 100_000 * (i + 1)];
    const request = { id, time, rpc: "AppendEntries", term: 1, prevLogIndex: 99 - i, prevLogTerm: 1 };
    return [
      ["call", 0, { ...request, to: 2 }],
      ["receive", 2, request],
      ["state", 2, state("follower", 1, -1, { id, time })],
      ["reply", 2, { id, time, term: 1, success: false }],
      ["return", 0, { id, time, term: 1, success: false }],
    ];
  });
  const title = await drop(page, `${traceOf(...ELECTED, LOWER_TERM, ...rejections.flat())}\n${FAILED}`);
  assert.match(title, /^The run failed. Suspicion: n0 lowered nextIndex too slowly/);
  assert.match((await textsOf(page, ".findings")).at(-1), /^Other bugs.*n1 went back to an earlier term/);
  assert.match(
    await drop(page, `${traceOf(...ELECTED, LOWER_TERM)}\n${FAILED}`),
    /No broken rule explains it/,
  );
});

await test("a conflict is blamed on the mistake with its entry, not on the first mistake", async () => {
  const page = await open(PAGE);
  const output = outputWith("commit-past-the-append").split("\n");
  const { time, test } = JSON.parse(output[2]);
  const slip = (term) =>
    JSON.stringify({ raft: "state", time, test, server: 0, ...state("follower", term, -1) });
  output.splice(3, 0, slip(99), slip(0));
  assert.match(
    await drop(page, output.join("\n")),
    /^The run failed. n\d committed an entry that contradicts/,
  );
  assert.match((await textsOf(page, ".findings")).at(-1), /^Other bugs.*went back/);
});

await test("a panic is the title, with the place in the program and its stack", async () => {
  const page = await open(PAGE);
  const stack = `panic: runtime error: index out of range [4] with length 2 [recovered]

goroutine 8 [running]:
panic({0x5f0, 0xc00})
\t/usr/lib/go/src/runtime/panic.go:884 +0x212
6.5840/raft1.(*Raft).termAt(...)
\t/home/a/raft.go:50
6.5840/raft1.(*Raft).broadcast.func1.2(0xc0001, {0x1, 0x2})
\t/home/a/raft.go:714 +0x20c
created by 6.5840/raft1.Make in goroutine 7
\t/home/a/raft.go:800 +0x1

goroutine 9 [sleep]:
6.5840/raft1.(*Raft).ticker(0xc0001)
\t/home/a/raft.go:9 +0x1
exit status 2`;
  const lines = [...replicated([{ term: 1 }]), ["state", 0, state("leader", 1, 0, { nextIndex: [2, 2, 5] })]];
  assert.match(
    await drop(page, `${traceOf(...lines)}\n${stack}`),
    /A server panicked in termAt, raft.go:50: index out of range \[4\] with length 2\.$/,
  );
  assert.match(await textOf(page, ".lead"), /The stack: termAt, raft.go:50 ← broadcast, raft.go:714The test/);
  const end = { kind: "panic", failure: stack.split("\n")[0], server: 0, where: "termAt, raft.go:50" };
  assert.match(await drop(page, ofCommand(1, lines, end)), /^The run failed. n0 panicked in termAt/);
  assert.match(
    await textOf(page, ".lead"),
    /fits nextIndex\[2\], which has been 5 since step \d.*beyond the end/,
  );
  assert.equal(await textOf(page, ".origin"), "raftcheck -seed 1");
  await screenshot(page, "foreign-panic");
});

await test("a negative index is not blamed on a variable that points beyond the log", async () => {
  const page = await open(PAGE);
  const lines = [...ELECTED, ["state", 0, state("leader", 1, 0, { nextIndex: [1, 1, 5] })]];
  const leadWith = async (index) => {
    const failure = `panic: runtime error: index out of range [${index}]`;
    await drop(page, ofCommand(1, lines, { kind: "panic", failure, server: 0, where: "apply, raft.go:9" }));
    return textOf(page, ".lead");
  };
  assert.match(await leadWith(1), /beyond the end/);
  assert.doesNotMatch(await leadWith(-1), /beyond the end/);
});

await test("a failed limit of the course names the server that has exceeded it", async () => {
  const page = await open(PAGE);
  const lines = replicated([{ term: 1 }, { term: 1 }], [{ term: 1 }]);
  for (const [failure, expected] of Object.entries({
    "Log size too large": /n0 kept 2 entries in its log/,
    "too many RPCs (99) for 1 second of idleness": /n0 sent 2 requests in the last second/,
    "too many RPC bytes; got 9, expected 1": /n0 sent each entry 0.5 times/,
    "snapshot decode error": /gave its service an empty or wrong snapshot/,
  })) {
    assert.match(await drop(page, ofCommand(1, lines, { failure })), expected);
  }
  const failure = "expected one leader, got none";
  assert.match(await drop(page, ofCommand(1, STARTS, { failure })), /No server has sent a request/);
  const restart = [...STARTS, ["crash", 1], STARTS[1]];
  const order = { failure: "apply error: server 1 apply out of order, expected index 1, got 10" };
  assert.match(
    await drop(page, ofCommand(1, restart, order)),
    /n1 applied entry 10 first, but its service had no/,
  );
  assert.doesNotMatch(await drop(page, ofCommand(1, STARTS, order)), /After its restart/);
});

await test("an entry that each new leader appends explains an unexpected index", async () => {
  const page = await open(PAGE);
  const titleWith = (time) => {
    const lines = [...ELECTED.slice(0, -1), ["state", 0, state("leader", 1, 0, { time: 100_000 })]];
    lines.push(["state", 0, state("leader", 1, 0, { time, firstIndex: 1, log: [{ term: 1 }] })]);
    return drop(page, ofCommand(1, lines, { failure: "got index 2 but expected 1", time: 900_000 }));
  };
  assert.match(await titleWith(100_010), /n0 appended an entry as soon as it became the leader/);
  assert.doesNotMatch(await titleWith(150_000), /as soon as/);
});

await test("the messages alone explain why no server has ever led", async () => {
  const page = await open(PAGE);
  const vote = (voteGranted) => [
    ...STARTS,
    ["call", 0, { id: 1, to: 1, rpc: "RequestVote", term: 1 }],
    ["receive", 1, { id: 1, from: 0, rpc: "RequestVote", term: 1 }],
    ["reply", 1, { id: 1, term: 1, voteGranted }],
  ];
  const [failure, unsure] = ["expected one leader, got none", ["role", "vote", "term"]];
  for (const [isGranted, time, expected] of [
    [true, 4_000_000, /Votes were granted, but no server has sent an AppendEntries/],
    [false, 4_000_000, /No server has begun another election/],
    [false, 1_000_000, /No server has ever granted a vote/],
  ]) {
    assert.match(await drop(page, ofCommand(1, vote(isGranted), { failure, time }, { unsure })), expected);
  }
});

await test("a deadlock is the title, with the holder of the mutex", async () => {
  const page = await open(PAGE);
  const end = {
    kind: "deadlock",
    failure: "n1 has held its mutex for 10 s",
    server: 1,
    where: "applier, raft.go:88",
    blocked: "chan send",
    stack: "applier, raft.go:95",
    waiting: ["Snapshot, raft.go:140"],
  };
  assert.match(
    await drop(page, ofCommand(1, [...ELECTED, LOWER_TERM], end)),
    /^The run failed. n1 never released the mutex that it locked in applier, raft.go:88/,
  );
  assert.match(await textOf(page, ".lead"), /waits in applier, raft.go:95 until.*Snapshot, raft.go:140/);
});

await test("the summary shows the bugs that are proven although the tests pass", async () => {
  const page = await open(PAGE);
  const runs = [
    ofCommand(1, ELECTED),
    ofCommand(2, [...ELECTED, LOWER_TERM]),
    ofCommand(3, [...ELECTED, LOWER_TERM]),
  ];
  assert.equal(await drop(page, runs.join("\n")), "All 3 runs passed, but their traces prove mistakes.");
  assert.match(
    await textOf(page, ".findings"),
    /n1 went back.*onReply, raft.go:7 · 2 runs, 2 passed · TestAgree seed 2$/,
  );
  await checkAccessibility(page);
  await page.getByText("n1 went back").click();
  assert.match(await titleOf(page), /^n1 went back/);
  const failure = { kind: "test", failure: "client failed" };
  assert.match(await drop(page, [...runs, ofCommand(4, ELECTED, failure)].join("\n")), /^The run failed/);
  await page.getByText("All runs").click();
  assert.equal(await titleOf(page), "1 of 4 runs failed.");
  assert.match(await textOf(page, ".findings"), /^Why tests failedclient failed.*\nOther bugs.*n1 went back/);
});

await test("the page omits the rules that read what the tracer is unsure about, and says so", async () => {
  const page = await open(PAGE);
  for (const [mistake, parts] of Object.entries({
    "vote-not-persisted": ["vote", "term"],
    "match-from-the-current-log": ["commit", "log", "role"],
    "late-votes-counted": ["messages"],
  })) {
    for (const part of parts) {
      const run = JSON.stringify({ raft: "run", time: 0, test: "TestSmall", unsure: [part] });
      await drop(page, `${run}\n${outputWith(mistake)}`);
      assert.doesNotMatch(
        await textOf(page, "main"),
        /forgot its vote|too few nodes|without a majority|defects/,
      );
      assert.match(await textOf(page, ".notice"), /not certain which.*omits all rules/);
    }
  }
  for (const part of ["term", "role", "vote", "commit", "log", "messages"]) {
    const run = JSON.stringify({ raft: "run", time: 0, test: "TestSmall", unsure: [part] });
    await drop(page, `${run}\n${outputOf("Small", "-seed=2")}`);
    assert.equal(await textOf(page, ".findings"), "", part);
  }
});

await test("without the logs, two candidates that refuse each other are a suspicion", async () => {
  const page = await open(PAGE);
  const run = JSON.stringify({ raft: "run", time: 0, test: "TestSmall", unsure: ["log"] });
  await drop(page, `${run}\n${outputWith("equal-log-refused")}`);
  assert.match(await textOf(page, "main"), /and another candidate refused each other's votes/);
});

await test("a leader that keeps its role in a higher term is told so", async () => {
  const page = await open(PAGE);
  await drop(page, traceOf(...ELECTED, ["state", 0, state("leader", 2, -1)]));
  assert.match(await textOf(page, ".heading"), /adopted a higher term without becoming a follower/);
});

await test("a follower that asks for votes has not voted twice", async () => {
  const page = await open(PAGE);
  const asks = [
    ["state", 1, state("follower", 1, -1)],
    ["call", 1, { id: 9, to: 2, rpc: "RequestVote", term: 1 }],
  ];
  assert.equal(
    await drop(page, traceOf(...STARTS, ...asks, ...election(0, 1, 1))),
    "n1 asked for votes, but was no candidate.",
  );
  assert.equal(await textOf(page, ".findings"), "");
});

await test("an unchecked heartbeat is only a suspicion while it does no harm", async () => {
  const page = await open(PAGE);
  const heartbeat = accepted(2, { rpc: "AppendEntries", prevLogIndex: 1, prevLogTerm: 1 });
  await checkNoProof(
    page,
    traceOf(...ELECTED, ["state", 0, state("leader", 1, 0, { log: [{ term: 1 }] })], ...heartbeat),
  );
  assert.match(await textOf(page, ".findings"), /Suspicion: n1 accepted an AppendEntries whose/);
});

await test("a story says that the test has disconnected the old leader", async () => {
  const page = await open(PAGE);
  await drop(page, traceOf(...ELECTED, ["connect", 2], ["disconnect", 0], ["connect", 0], LOWER_TERM));
  assert.match(await textOf(page, ".steps"), /n0 is cut off from all other nodes.*n0 is connected again/);
  assert.doesNotMatch(await textOf(page, ".steps"), /n2 is connected/);
});

await test("tracing by hand works with the testers of 2025 and 2026", async () => {
  const page = await open(PAGE);
  const log = [{ term: 1, command: "x" }];
  const applies = ["apply", 1, { index: 1, command: "x" }];
  const request = { id: 9, from: 0, rpc: "AppendEntries", term: 1 };
  // In 2026, a server is killed without a line. In 2025, a killed server still sends.
  await checkNoProof(
    page,
    traceOf(...replicated(log), applies, ["start", 1, state("follower", 1, 0, { log })], applies),
  );
  await checkNoProof(
    page,
    traceOf(
      ...ELECTED,
      ["crash", 0],
      ["receive", 1, request],
      ["reply", 1, { id: 9, term: 1, success: true }],
    ),
  );
  const first = traceOf(...ELECTED).replaceAll('"server"', '"test":"","server"');
  assert.match(
    await drop(page, `${first}\n  ... Passed --  time 3.1s\n${first}\nPASS`),
    /^All 2 runs passed, and/,
  );
  await drop(page, traceOf(...replicated(log), ...ELECTED));
  assert.match(await textOf(page, ".notice"), /If this is a new cluster/);
});

await test("a panic and log.Fatal fail a test, and a cut-off last line is tolerated", async () => {
  const page = await open(PAGE);
  for (const message of ["panic: index out of range", "2026/01/02 apply error: out of order"]) {
    const title = await drop(
      page,
      `${traceOf(...STARTS, ...election(0, 1, 1))}\n{"raft":"cra\n${message}\nexit status 2\n`,
    );
    assert.match(
      title,
      message.startsWith("panic") ? /A server panicked: index/ : /No broken rule explains it/,
    );
    assert.ok((await textOf(page, ".heading")).endsWith(message));
  }
});

await test("a bad line is reported with its number and field, and turns proofs into suspicions", async () => {
  const page = await open(PAGE);
  const trace = `${traceOf(...STARTS, ...election(0, 1, 1), ...election(2, 1, 2))}\n--- FAIL: TestVotes`;
  for (const [good, bad, expected] of [
    [
      '"voteGranted":true',
      '"voteGranted":"yes"',
      /test.log:8: The field “voteGranted” must be true or false/,
    ],
    ['"call"', '"cal"', /test.log:5: The field “raft”.*test.log:6: No earlier “call” line/],
    ['"time":3000,', '"time":3000', /test.log:4: This is not valid JSON/],
    [
      '"commitIndex":0',
      '"commitIndex":0,"log":[{"term":0}]',
      /test.log:1: The field “log”.*omit a dummy entry/,
    ],
    [
      '"role":"leader"',
      '"unlocked":true,"role":"leader"',
      /test.log:10: The state has changed while the mutex was free/,
    ],
  ]) {
    await drop(page, trace.replace(good, bad));
    assert.match(await textOf(page, ".notice"), expected);
    assert.doesNotMatch(await textOf(page, ".heading"), /proves that/);
  }
  await screenshot(page, "foreign-defects");
  await drop(page, "PASS\n");
  assert.match(await textOf(page, ".notice"), /test.log contains no line with the field “raft”/);
});

await test("raftcheck's page names five common bugs, and shows their code on a laptop", async () => {
  const env = { ...process.env, CGO_ENABLED: "0", GOCACHE: process.env.GOCACHE ?? `${BUILD}/go` };
  execFileSync("go", ["build", "-buildvcs=false", "-o", folder, "./lab/raftcheck"], { cwd: ROOT, env });
  cpSync(`${ROOT}lab/raftcheck/testdata/src`, `${folder}/src`, { recursive: true });
  for (const [name, title, code, seed = "2"] of [
    ["OldTimer", /began an election while it was the leader/, /rf.campaign\(\)/],
    ["BlockedChannel", /^The run failed.*stopped answering requests.*blocked in wakeTimer/, /<- true/],
    ["OldTerm", /acted on a message of an old term/, /func \(rf \*Raft\) AppendEntries/],
    ["IgnoredTerm", /ignored a higher term.*reply.Term/, /rf.Lock/],
    [
      "LateReply",
      /^The run failed. n\d never released the mutex that it locked in replicate/,
      /rf.Lock/,
      "4",
    ],
  ]) {
    spawnSync(`${folder}/raftcheck`, ["-run", name, "-seed", seed], { cwd: `${folder}/src`, env });
    const page = await open(`file://${folder}/src/raftcheck.html`, LAPTOP);
    await page.locator("header nav button").first().click();
    await screenshot(page, `raftcheck-${name}`);
    assert.match(await textOf(page, ".heading"), title);
    assert.match(await textOf(page, ".side .excerpt"), code);
    assert.match(await textOf(page, ".origin"), /busy machine/);
    assert.doesNotMatch(await textOf(page, "main"), /output line|trace\.go|undefined/);
    assert.ok((await page.locator("canvas").boundingBox()).height >= 200, name);
    await checkAccessibility(page);
  }
});

await test("the example in the description of the format is a correct trace", async () => {
  const [, example] = readFileSync(`${ROOT}docs/reference/formats/trace.md`, "utf8").split("```");
  await checkNoProof(await open(PAGE), example);
});

await test("a chosen file survives a change of the language, and the page is accessible", async () => {
  writeFileSync(`${folder}/test.log`, outputWith("commit-past-the-append"));
  for (const [name, options] of [["foreign"], ["foreign-phone", PHONE]]) {
    const page = await open(PAGE, options);
    await checkAccessibility(page);
    await screenshot(page, `${name}-start`);
    await page.setInputFiles("input", `${folder}/test.log`);
    await page.waitForSelector("h1.violation");
    await checkAccessibility(page);
    await screenshot(page, name);
    await page.getByText("中文").click();
    await page.getByText(/^运行失败：n\d 提交的条目与先前的提交相矛盾/).waitFor();
    await screenshot(page, `${name}-chinese`);
  }
});

rmSync(folder, { recursive: true });
await finish();
