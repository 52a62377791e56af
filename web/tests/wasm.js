// Tests playground.wasm without a browser.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { Core, leaderOf } from "../playground/core.ts";
import { BUILD, ROOT, finish, test } from "./browser.js";

const core = await Core.load(readFileSync(`${BUILD}/playground.wasm`));

// Returns a function that draws a whole number below its argument.
function generator(seed) {
  let state = seed * 7919;
  return (bound) => (state = (state * 48271) % 2147483647) % bound;
}

function randomCommand(below, { now, state }) {
  const anyNode = () => state.nodes[below(state.nodes.length)].id;
  const [node, peer] = [anyNode(), anyNode()];
  const leader = leaderOf(state)?.id ?? node;
  const down = state.nodes.find(({ role }) => role === "down")?.id ?? state.nodes.length + 1;
  const voters = state.nodes.map(({ id }) => id).filter((id) => id !== node);
  const fault = state.faults[0] ?? { node, peer };
  const actions = [
    `crash ${below(2) ? leader : node}`,
    `restart ${down}`,
    `campaign ${node}`,
    `propose ${leader} x${below(100)}`,
    `propose ${leader} y${below(100)}`,
    `snapshot ${leader}`,
    `transfer ${leader}->${node}`,
    `change ${leader} {${voters}}`,
    `${["freeze", "slow-disk"][below(2)]} ${node}`,
    `${["cut", "cut-one-way", "slow-link"][below(3)]} ${leader} ${peer}`,
    fault.peer ? `repair-link ${fault.node} ${fault.peer}` : `unfreeze ${fault.node}`,
  ];
  const moves = [`seek ${now + below(150_000)}`, `seek ${now + below(50_000)}`, "step"];
  const rewind = `seek ${Math.max(0, now - below(200_000))}`;
  return below(25) === 0 ? rewind : below(2) ? moves[below(3)] : `act ${actions[below(actions.length)]}`;
}

// Executes random commands. Returns them, and the last reply.
function randomRun(seed, length) {
  const below = generator(seed);
  const commands = [
    `start ${[3, 5, 7][seed % 3]} ${seed}${seed % 4 ? "" : " basic"}`,
    "act campaign 1",
    "seek 150000",
  ];
  let reply = commands.map((command) => core.execute(command)).at(-1);
  while (commands.length < length) {
    commands.push(randomCommand(below, reply));
    try {
      reply = core.execute(commands.at(-1));
    } catch (error) {
      assert.match(error.message, /is impossible|is not an action/, commands.join("\n"));
    }
  }
  return { commands, reply };
}

await test("1,000 random runs have the same hashes in WebAssembly as natively", () => {
  const [input, hashes] = [[], []];
  let runsWithCommits = 0;
  for (let seed = 1; seed <= 1000; seed++) {
    const { commands, reply } = randomRun(seed, 30);
    assert.equal(reply.state.violation, undefined, commands.join("\n"));
    runsWithCommits += reply.state.nodes.some((node) => node.committed > 1);
    input.push(...commands, "fingerprint");
    hashes.push(JSON.stringify(core.execute("fingerprint")));
  }
  const output = execFileSync(`${BUILD}/playground_native`, { input: input.join("\n"), encoding: "utf8" });
  assert.deepEqual(output.trim().split("\n"), hashes);
  assert.equal(new Set(hashes).size, 1000);
  assert.ok(runsWithCommits > 400, `Only ${runsWithCommits} runs have committed a command.`);
});

await test("going back and forward again leads to the same states", () => {
  for (let seed = 1; seed <= 10; seed++) {
    const end = randomRun(seed, 150).reply.now;
    const times = Array.from({ length: 20 }, (_, i) => Math.floor((end * i) / 20));
    const backward = [...times].reverse().map((time) => core.execute(`seek ${time}`));
    const forward = times.map((time) => core.execute(`seek ${time}`));
    assert.deepEqual(forward, backward.reverse());
    assert.deepEqual(
      forward.flatMap((reply) => reply.records),
      [],
    );
  }
});

await test("a planted bug ends a run with a violation, and never with a crash of the module", () => {
  let violations = 0;
  for (const bug of Object.keys(core.code.diffs)) {
    core.plantBug(bug);
    for (let seed = 1; seed <= 8; seed++) {
      const { violation } = randomRun(seed, 100).reply.state;
      assert.doesNotMatch(violation ?? "", /the core has crashed/, `${bug}, seed ${seed}`);
      violations += violation !== undefined;
    }
  }
  core.plantBug("");
  assert.ok(violations > 0);
});

await test("an invalid command is refused with a reason", () => {
  core.execute("start 3 1");
  for (const [command, reason] of [
    ["start 10 1", /1 to 9 nodes/],
    ["seek soon", /not a command/],
    ["act crash 10", /not an action/],
    ["act cut 1 1", /not an action/],
    ["act deliver 1->2", /not an action/],
    ["act propose 1 x bytes=9999999999", /not an action/],
    ["act change 1 {1,", /expected a configuration/],
    ["act cut 1 4", /does not exist/],
    ["act restart 1", /is running/],
  ]) {
    assert.throws(() => core.execute(command), reason);
  }
});

await finish();
