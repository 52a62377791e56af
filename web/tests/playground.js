// Tests the playground in Chromium.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { BUILD, PHONE, ROOT, checkAccessibility, finish, open, screenshot, test } from "./browser.js";
import { PLAYGROUND, pathOf } from "./playground_host.js";

// n1 leads, and `a` is committed.
const LED = "actions=0:campaign+1;200000:propose+1+a&at=320000";
const fileOfPage = (name) => readFileSync(pathOf(name));

async function openRun(address, options, query = "") {
  const page = await open(`${PLAYGROUND}${query}#${address}`, options);
  await page.waitForSelector(".node");
  return page;
}

// Opens another address in the same page, and waits until the page shows it.
function goTo(page, address) {
  return page.evaluate((hash) => {
    history.replaceState(null, "", "#"); // An unchanged address would cause no event.
    location.hash = hash;
    return new Promise((resolve) => addEventListener("hashchange", () => resolve(), { once: true }));
  }, address);
}

const press = (page, name) => page.getByRole("button", { name, exact: true }).click();
const headline = async (page) => (await page.textContent("h1")).replaceAll("\u00a0", " ");
const roles = (page) => page.locator(".node .role").allTextContents();
const logs = (page) => page.$$eval(".logs div div .cells", (all) => all.map((log) => log.textContent));
const picture = (page) =>
  page.$$eval(".logs, .node, .faults, .now", (all) => all.map((each) => each.textContent + each.innerHTML));

// Chooses an action in the menu of a node or of a link, with the keyboard.
async function choose(page, subject, action) {
  await page.locator(`.node:has(.id:text-is("${subject}")), [aria-label="${subject}"]`).press("Enter");
  await press(page, action);
}

// Presses "Step" until the sentence matches. Checks each sentence on the way.
function stepUntil(page, pattern) {
  return page.evaluate((pattern) => {
    const step = [...document.querySelectorAll(".time button")].find((each) => each.textContent === "Step");
    for (let i = 0; i < 1000; i++) {
      step.click();
      const text = document.querySelector(".headline").textContent.replaceAll("\u00a0", " ");
      if (
        /undefined|NaN|receives the message/.test(text) ||
        /Rule \d(?!.*src\/raft\/\w+\.cc:\d)/.test(text)
      ) {
        throw new Error(`This description is incomplete: ${text}`);
      }
      if (pattern.test(text)) {
        return;
      }
    }
    throw new Error(`No event matches ${pattern}.`);
  }, pattern);
}

// Goes through the open story. Returns its captions.
function readStory(page) {
  return page.evaluate(() => {
    const [title, text, next] = document.querySelectorAll(".caption :is(h2, p, .main)");
    const captions = [text.textContent];
    while (!document.querySelector(".caption").hidden && !/ (\d+)\/\1$/.test(title.textContent)) {
      next.click(); // continues
      next.click(); // skips to the next caption
      captions.push(text.textContent);
    }
    return captions;
  });
}

// Each script checks its own outcome. The page shows an error instead of a story whose script fails.
await test("every story reaches its outcome with several seeds, with and without its planted bug", async () => {
  const page = await openRun("at=0");
  const [stories, bugs] = await page.$$eval("header select", (lists) =>
    lists.map((list) => [...list.options].map((option) => option.value).filter(Boolean)),
  );
  assert.equal(stories.length, 14);
  let violations = 0;
  for (const [list, value] of [...stories.map((id) => ["Story", id]), ...bugs.map((id) => ["What if", id])]) {
    await page.getByRole("combobox", { name: list }).selectOption(value);
    const address = await page.evaluate(() => location.hash.slice(1));
    assert.ok(await page.isVisible(".caption"), `${address}: ${await headline(page)}`);
    assert.ok((await readStory(page)).length >= 2, `${address}: ${await headline(page)}`);
    assert.doesNotMatch(await page.innerText(".side"), /undefined|NaN/, address);
    const isViolated = await page.isVisible("h1.violation");
    assert.ok(!isViolated || (list === "What if" && (await page.locator(".steps li").count()) > 1), address);
    assert.ok(!isViolated || (await page.locator(".steps li.wrong").count()) > 0, address);
    violations += isViolated;
    for (let seed = 1; seed <= Number(process.env.QUORATE_SEEDS ?? 2); seed++) {
      await goTo(page, `${address}&seed=${seed}`);
      assert.doesNotMatch(await headline(page), /cannot be opened/, `${address}&seed=${seed}`);
    }
  }
  assert.equal(violations, 6);
});

await test("a story plays until its next caption, and an action of the user ends it", async () => {
  const page = await openRun("story=split-vote");
  await press(page, "Continue");
  await page.getByText("A split vote · 2/5").waitFor();
  assert.ok(await page.getByRole("button", { name: "Play", exact: true }).isVisible());
  await press(page, "Back");
  assert.ok(await page.getByText("A split vote · 1/5").isVisible());
  await choose(page, "n5", "Restart");
  assert.ok(await page.isHidden(".caption"));
});

await test("without a rule, the checker stops the run and shows its causes", async () => {
  const page = await openRun("story=log-check");
  await press(page, "What if this rule were missing?");
  await readStory(page);
  assert.match(await headline(page), /^n3 became the leader without an entry/);
  assert.match(await page.textContent(".steps"), /n2 votes for n3.*n3 becomes the leader/);
  await checkAccessibility(page);
  await screenshot(page, "playground-violation");
  await press(page, "vote-without-log-check");
  assert.match(await page.textContent("dialog pre"), /^- .*at_least_as_up_to_date/);
  await press(page, "Close");
  await press(page, "Step back");
  assert.ok(await page.isHidden("h1.violation"));
  await press(page, "Switch the rule on");
  assert.match((await readStory(page)).at(-1), /nothing is lost/);
});

await test("the user can crash, restart and freeze nodes, and slow down a disk", async () => {
  const page = await openRun(`nodes=3&${LED}`);
  await choose(page, "n3", "Crash");
  await choose(page, "n2", "Slow down the disk");
  await press(page, "Propose “b”");
  await stepUntil(page, /n2 receives entry 3/);
  const received = await page.inputValue(".position");
  await stepUntil(page, /n2 has saved entry 3/);
  assert.ok((await page.inputValue(".position")) - received > 100);
  await choose(page, "n2", "Repair the disk");
  await stepUntil(page, /n1 counts enough copies of entry 3/);
  await choose(page, "n1", "Take a snapshot");
  await choose(page, "n3", "Restart");
  await stepUntil(page, /n3 has saved the leader.s snapshot/);
  await choose(page, "n1", "Freeze");
  await stepUntil(page, /n[23] becomes the leader/);
  await choose(page, "n1", "Unfreeze");
  await stepUntil(page, /n1 .*stops leading/);
  await choose(page, "n1", "Propose “c” here");
  assert.match(await headline(page), /n1 refuses a request/);
});

await test("the user can cut a link in one or both directions, and slow it down", async () => {
  const page = await openRun(`nodes=3&${LED}`);
  await choose(page, "Link between n1 and n2", "Cut only from n2 to n1");
  await choose(page, "Link between n1 and n3", "Cut both directions");
  await press(page, "Propose “b”");
  await stepUntil(page, /n1 gets no answers from a majority/);
  assert.deepEqual(await logs(page), ["·ab", "·ab", "·a"]);
  await choose(page, "n1", "Repair all links");
  await stepUntil(page, /counts enough copies/);
  await goTo(page, `nodes=3&${LED}`);
  await choose(page, "Link between n1 and n2", "Slow down");
  await press(page, "Propose “b”");
  await stepUntil(page, /n1 counts enough copies of entry 3/);
  assert.deepEqual(await logs(page), ["·ab", "·a", "·ab"]);
});

await test("the user can add and remove members, and transfer the leadership", async () => {
  const page = await openRun(`nodes=3&${LED}`);
  await press(page, "Add a node");
  assert.match(await page.textContent(".earlier"), /n4 starts with an empty disk/);
  await stepUntil(page, /n4 learns from n1 that the log is committed up to entry 4/);
  await choose(page, "n4", "Transfer the leadership here");
  await stepUntil(page, /n4 counts enough copies/);
  await choose(page, "n2", "Remove from the members");
  await stepUntil(page, /n2 learns that it was removed/);
  assert.deepEqual(await roles(page), ["follows n4", "removed", "follows n4", "leader"]);
  await page.getByRole("combobox", { name: "Nodes" }).selectOption("7");
  assert.equal((await roles(page)).length, 7);
});

await test("going back is exact, and a link opens the same state", async () => {
  const page = await openRun(`nodes=5&${LED}`, { permissions: ["clipboard-read", "clipboard-write"] });
  const before = await picture(page);
  await choose(page, "n1", "Crash");
  await stepUntil(page, /becomes the leader/);
  const box = await page.locator(".time canvas").boundingBox();
  await page.mouse.click(box.x + 50, box.y + 50);
  assert.equal((await logs(page)).join(""), "");
  await page.locator(".position").fill("320");
  assert.deepEqual(await picture(page), before);
  await choose(page, "n2", "Crash"); // replaces the crash of n1
  await press(page, "Propose “b”");
  await stepUntil(page, /n1 counts enough copies of entry 3/);
  await press(page, "Copy link");
  await page.getByText("Copied").waitFor();
  const friend = await openRun(
    new URL(await page.evaluate(() => navigator.clipboard.readText())).hash.slice(1),
  );
  assert.deepEqual(await picture(friend), await picture(page));
  await goTo(friend, "actions=5:explode+1");
  assert.match(await headline(friend), /cannot be opened. 'explode 1' is not an action/);
});

await test("an event names its rule, its section of the paper, its line of code and its causes", async () => {
  const page = await openRun("nodes=3&actions=0:campaign+1&at=0");
  await stepUntil(page, /votes for n1/);
  const [, file, line] = /^Rule 7 · Raft paper 5.2, 5.4.1 · (\S+):(\d+)/.exec(
    await page.textContent(".sources"),
  );
  await press(page, `${file}:${line}`);
  const code = readFileSync(ROOT + file, "utf8").split("\n")[line - 1];
  assert.match(code, /granted = .*is_up_to_date/);
  assert.ok((await page.textContent("mark")).endsWith(code));
  await checkAccessibility(page);
  await screenshot(page, "playground-code");
  await page.keyboard.press("Escape");
  await press(page, "Why?");
  assert.match(await page.textContent(".steps"), /^1n1 starts an election.*votes for n1/);
});

await test("the keyboard plays, pauses and steps, and the speed can be changed", async () => {
  const page = await openRun(`nodes=3&${LED}`);
  await page.keyboard.press("ArrowRight");
  const view = async () => [await headline(page), await picture(page)];
  const messages = () => page.$eval(".cluster > canvas", (canvas) => canvas.toDataURL());
  const [stepped, messagesBefore] = [await view(), await messages()];
  for (const key of Array(5).fill("ArrowRight")) {
    await page.keyboard.press(key);
  }
  assert.notDeepEqual(await view(), stepped);
  assert.notEqual(await messages(), messagesBefore);
  for (const key of Array(5).fill("ArrowLeft")) {
    await page.keyboard.press(key);
  }
  assert.deepEqual(await view(), stepped);
  await page.keyboard.press("Space");
  await page.getByRole("slider", { name: "Speed" }).fill("3");
  assert.equal(await page.textContent(".speed"), "1000 ms per second");
  await page.waitForFunction(() => document.querySelector(".position").valueAsNumber > 600);
  await press(page, "Pause");
});

await test("the controls in the header don't overlap on a laptop", async () => {
  for (const width of [1280, 1366, 1440]) {
    const page = await openRun(LED, { viewport: { width, height: 768 } });
    const nodes = await page.locator("header select").last().boundingBox();
    const next = await page.getByRole("button", { name: "New run" }).boundingBox();
    assert.ok(nodes.x + nodes.width < next.x, `${width} pixels`);
  }
});

await test("the page is accessible in both themes and languages, and on a phone", async () => {
  const faults = "330000:cut+2+5;340000:propose+1+b;400000:crash+3;420000:propose+1+c";
  const light = await openRun(`nodes=5&${LED.replace("&", `;${faults}&`).replace("320000", "436000")}`);
  await screenshot(light, "playground-light");
  await light.locator(".node").first().click();
  await checkAccessibility(light);
  const dark = await openRun("story=figure-8", {}, "?theme=dark&lang=zh");
  assert.match((await readStory(dark)).join(""), /^[^]*规则 4。$/);
  await press(dark, "上一段");
  await checkAccessibility(dark);
  await screenshot(dark, "playground-dark-chinese");
  const phone = await openRun("story=partition&at=430000", PHONE);
  await checkAccessibility(phone);
  await screenshot(phone, "playground-phone");
  await phone.locator(".node").nth(2).tap();
  await press(phone, "Crash");
  assert.match(await headline(phone), /n3 crashes/);
});

await test("the page and the core are smaller than 600 KB when compressed", () => {
  const size =
    gzipSync(fileOfPage("playground.html")).length + gzipSync(fileOfPage("playground.wasm")).length;
  assert.ok(size < 600_000, `${size} bytes`);
});

await test("quorate-lab play serves the page, and explains why it cannot", async () => {
  const command = (address) => [`${BUILD}/quorate-lab`, ["play", "--no-browser", "--listen", address]];
  const server = spawn(...command("127.0.0.1:0"));
  try {
    const [line] = await Promise.race([once(server.stdout, "data"), once(server, "exit")]);
    const [url, address] = /http:\/\/(\S+)\//.exec(String(line));
    const page = await open(`${url}#nodes=3&${LED}`);
    await page.waitForSelector(".node.leader");
    assert.ok(fileOfPage("playground.html").equals(await (await page.request.get(url)).body()));
    assert.match(String(spawnSync(...command(address)).stderr), /choose another --listen/);
  } finally {
    server.kill();
  }
});

await finish();
