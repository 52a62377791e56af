// Tests the console and `quorate top` against real clusters of three members.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { checkAccessibility, finish, open, PHONE, ROOT, screenshot, test } from "./browser.js";
import { base64, Cluster, QUORATE, until } from "./cluster.js";

const click = (page, name) => page.getByRole("button", { name, exact: true }).click();
const see = (page, selector, hasText) => page.locator(selector, { hasText }).first().waitFor();
const seeNo = (page, selector, hasText) =>
  page.locator(selector, { hasText }).first().waitFor({ state: "detached" });
const textsOf = (page, selector) => page.locator(selector).allTextContents();
const openTab = (page, name) => page.locator("nav").getByText(name).click();

async function logIn(page, user, password = "secret") {
  await page.getByLabel("User").fill(user);
  await page.getByLabel("Password").fill(password);
  await click(page, "Log in");
}

// Opens the console of a member. `address` follows /console.
async function openConsole(cluster, address = "", { member = cluster.members[0], user, ...options } = {}) {
  const page = await open(`${member.url}/console${address}`, { ...cluster.browserOptions, ...options });
  if (user) {
    await logIn(page, user);
  }
  return page;
}

// ---- The actions. `confirm` carries out the action of the open dialog.

async function confirmByButton(page) {
  await page.locator("dialog .main").click();
  await seeNo(page, "dialog");
}

// Cancels the dialog, and runs its command instead.
async function confirmByCommand(page, cluster) {
  const command = await page.locator("dialog pre").textContent();
  await click(page, "Cancel");
  await cluster.run("bash", "-c", command);
}

async function putAndDeleteKeys(cluster, page, confirm) {
  const [key, value] = ["-it's/a key", 'two\nlines with \\, "$HOME" and 中文'];
  const valueOf = (name) => cluster.ctl("get", "--print-value-only", "--", name);
  await openTab(page, "Keys");
  await click(page, "Put a key");
  await page.getByLabel("Key", { exact: true }).fill(key);
  await page.getByLabel("Value").fill(value);
  assert.equal(await valueOf(key), "");
  await confirm(page, cluster);
  assert.equal(await valueOf(key), value);

  const lease = (await cluster.ctl("lease", "grant", "3600")).split(" ")[1];
  await cluster.ctl("put", "leased", "old", `--lease=${lease}`);
  await page.locator(".tree").getByRole("link", { name: "leased" }).click();
  await see(page, ".value", "old");
  await click(page, "Edit");
  await page.getByLabel("Value").fill("new");
  await confirm(page, cluster);
  await see(page, ".value", "new");
  assert.match(await cluster.ctl("lease", "timetolive", "--keys", lease), /leased/);

  await click(page, "Delete");
  await confirm(page, cluster);
  assert.equal(await valueOf("leased"), "");
  await cluster.ctl("lease", "revoke", lease);

  await cluster.ctl("put", "--", "-it's0", "follows the prefix");
  const prefix = page.getByRole("button", { name: "-it's/", exact: true });
  if ((await prefix.getAttribute("aria-expanded")) === "false") {
    await prefix.click();
  }
  await click(page, "Delete: -it's/");
  await confirm(page, cluster);
  assert.equal(await valueOf(key), "");
  assert.equal(await cluster.ctl("del", "--", "-it's0"), "1");
}

async function moveLeader(cluster, page, confirm) {
  // Member a serves the page. It is a follower after the first move, so it must forward the second request.
  for (const name of (await cluster.leader()).name === "b" ? ["c", "b"] : ["b", "c"]) {
    await click(page, `Make leader: ${name}`);
    await confirm(page, cluster);
    assert.equal((await cluster.leader()).name, name);
    await see(page, "h1", `${name} leads term`);
  }
  await see(page, ".leaders li", /[bc] won term.*An operator transferred leadership from [bc]\./);
}

async function compactAndDefragment(cluster, page, confirm) {
  const defragmentations = () => readFileSync(cluster.members[0].log, "utf8").split("Defragment").length;
  const put = async () => JSON.parse(await cluster.ctl("put", "k", "v", "-w", "json")).header.revision;
  const [first, second] = [await put(), await put()];
  await click(page, "Compact");
  await page.getByLabel("Revision").fill(String(second));
  await confirm(page, cluster);
  await assert.rejects(cluster.ctl("get", "k", `--rev=${first}`), /has been compacted/);
  await cluster.ctl("del", "k");

  const before = defragmentations();
  await click(page, "Defragment");
  await confirm(page, cluster);
  await until(() => defragmentations() === before + 1); // the audit log has recorded it
}

async function disarmAlarm(cluster, page, confirm) {
  const fill = () => cluster.ctl("put", "filler", "x".repeat(120_000));
  await until(() =>
    fill()
      .then(() => false)
      .catch((error) => /space exceeded/.test(error.stderr)),
  );
  await see(page, ".problems", /NOSPACE.*Delete keys, compact the history/);
  const { header } = JSON.parse(await cluster.ctl("del", "filler", "-w", "json"));
  await cluster.ctl("compaction", String(header.revision));
  await click(page, "Disarm");
  await confirm(page, cluster);
  assert.equal(await cluster.ctl("alarm", "list"), "");
  await see(page, "h1", "The cluster is healthy.");
}

async function changeMembers(cluster, page, confirm) {
  const member = cluster.newMember(`d${cluster.ports.length}`);
  const listed = async () =>
    (await cluster.ctl("member", "list")).split("\n").find((line) => line.includes(member.peerUrl));
  await click(page, "Add a member");
  await page.getByLabel("Name").fill(member.name);
  await page.getByLabel("Peer URLs").fill(member.peerUrl);
  await confirm(page, cluster);
  assert.match(await listed(), /unstarted.*true$/);
  await see(page, ".problems", "was added, but has not started");

  const all = [...cluster.members, member].map(({ name, peerUrl }) => `${name}=${peerUrl}`);
  const flags =
    confirm === confirmByButton
      ? (await page.locator(".notice p").textContent()).split("\n")[1].split(" ")
      : [`--initial-cluster=${all}`, "--initial-cluster-state=existing"];
  await cluster.startMember(member, ...flags);
  const row = page.locator(".members tr", { hasText: member.name });
  await row.locator("[data-label=Lag]", { hasText: /^0$/ }).waitFor();
  await click(page, `Promote: ${member.name}`);
  await confirm(page, cluster);
  assert.match(await listed(), /false$/);

  await click(page, `Remove: ${member.name}`);
  await confirm(page, cluster);
  assert.equal(await listed(), undefined);
  await until(() => member.process.exitCode === 0);
}

async function carryOutAllActions(cluster, confirm, user) {
  const page = await openConsole(cluster, "", { user });
  for (const actions of [moveLeader, compactAndDefragment, disarmAlarm, changeMembers, putAndDeleteKeys]) {
    await actions(cluster, page, confirm);
  }
}

// ---- A cluster without TLS and authentication

const flags = [
  "--quota-backend-bytes=1500000",
  "--strict-reconfig-check=false",
  "--cors=http://allowed.test",
];
const [plain, secure] = await Promise.all([
  new Cluster({ flags }).start(),
  new Cluster({ flags, tls: true }).start(),
]);

await test("the compressed page has less than 200 KB", () => {
  assert.ok(gzipSync(readFileSync(`${ROOT}web/dist/console.html`)).length < 200_000);
});

await test("other sites can neither frame the console nor send calls", async () => {
  const { url } = plain.members[0];
  const { headers } = await fetch(`${url}/console`);
  assert.equal(headers.get("content-security-policy"), "frame-ancestors 'none'");
  const put = (origin) =>
    plain.run("curl", "-s", "-H", `Origin: ${origin}`, "-d", '{"key":"eA=="}', `${url}/v3/kv/put`);
  assert.match(await put("http://evil.test"), /add it to --cors/);
  assert.equal(await plain.ctl("get", "x"), "");
  await put("http://allowed.test");
  assert.equal(await plain.ctl("del", "x"), "1");
});

await test("every action takes effect", () => carryOutAllActions(plain, confirmByButton));
await test("the command in each dialog has the same effect", () =>
  carryOutAllActions(plain, confirmByCommand));

await test("the tab Space shows the live data and the history of each prefix", async () => {
  for (const key of ["pods/a", "pods/a", "pods/a", "nodes/b"]) {
    await plain.ctl("put", `/usage/${key}`, "x".repeat(20_000));
  }
  const page = await openConsole(plain, "#space");
  await page.getByRole("link", { name: "/usage/" }).click();
  await see(page, ".usage", /pods\/\s*1\s*20\skB\s*40\skB\s*60\skB/);
  await checkAccessibility(page);
  await screenshot(page, "console-space-prefix");
  await page.getByRole("link", { name: "One level up" }).click();
  await see(page, ".usage", "All keys");
  await plain.ctl("del", "--prefix", "/usage/");
});

await test("a refused action shows its error in the dialog", async () => {
  const page = await openConsole(plain);
  await click(page, "Compact");
  await page.getByLabel("Revision").fill("1000000");
  await page.keyboard.press("Enter");
  await see(page, "dialog [role=alert]", "required revision is a future revision");
  await checkAccessibility(page);
  await screenshot(page, "console-dialog");
  await page.keyboard.press("Escape");
  await seeNo(page, "dialog");
});

await test("the tree sums up prefixes over several calls, and the search finds keys", async () => {
  await plain.putMany(10_500, (number) => `many/${number < 10_250 ? "a" : "b"}/${number}`);
  const page = await openConsole(plain, "#keys");
  await see(page, ".row", /^many\/.*10,500 keys/);
  await see(page, ".row", /^a\/10,250 keys\d+.kB/); // a prefix without siblings opens by itself
  await page.getByRole("button", { name: "b/", exact: true }).press("Enter");
  await click(page, "Show more: many/b/");
  await click(page, "Show more: many/b/");
  await see(page, ".row", "10499");
  await page.getByLabel("Search keys").fill("/9999");
  await until(async () => (await textsOf(page, ".row a")).join() === "many/a/9999");
  await plain.ctl("del", "--prefix", "many/");
  await see(page, ".tree", "No key contains this text.");
});

await test("the history has all revisions of a key, also before a deletion, and compares them", async () => {
  const { header } = await plain.post("kv/put", { key: base64("other") });
  await plain.post("kv/compaction", { revision: header.revision });
  await plain.ctl("put", "app/config", "first life");
  await plain.ctl("del", "app/config");
  await plain.ctl("put", "app/config", '{"replicas": 3, "image": "shop:1.4", "debug": true}');
  await plain.ctl("put", "app/config", '{"replicas": 5, "image": "shop:1.5", "debug": true}');
  const page = await openConsole(plain, "#keys/app%2Fconfig");
  await see(page, ".diff");
  assert.deepEqual(await textsOf(page, ".diff del"), ["3", "1.4"]);
  assert.deepEqual(await textsOf(page, ".diff ins"), ["5", "1.5"]);
  assert.equal((await textsOf(page, ".revisions button")).length, 4);
  await page.locator(".revisions button", { hasText: "deleted" }).click();
  await see(page, ".diff del", "first life");

  const later = await plain.post("kv/put", { key: base64("other") });
  await plain.post("kv/compaction", { revision: later.header.revision });
  await until(async () => (await textsOf(page, ".revisions button")).length === 1);
  await see(page, ".value", "shop:1.5");
});

await test("live changes appear, and keys and values cannot inject markup", async () => {
  const page = await openConsole(plain, "#keys");
  await see(page, ".live", "watching");
  const markup = "<img src=x onerror=alert(1)>";
  const value = Buffer.concat([Buffer.from([0, 255]), Buffer.from(markup + "x".repeat(100_000))]);
  await plain.post("kv/put", { key: base64(`${markup}\u202e`), value: base64(value) });
  await page
    .locator(".live")
    .getByRole("link", { name: `${markup}\\xe2\\x80\\xae` })
    .click();
  await see(page, ".value", `\\x00\\xff${markup}`);
  await see(page, ".history", "only the first 64 kB");
  assert.equal(await page.locator("img").count(), 0);
  await checkAccessibility(page);
  await click(page, "Delete");
  await confirmByButton(page);
  await see(page, ".live li", /<img.*deleted/);
});

await test("the page closes its watch when too many keys change", async () => {
  const page = await openConsole(plain, "#keys");
  await see(page, ".live", "watching");
  await plain.putMany(125, (number) => `burst/${number}`);
  await see(page, ".live", "may be missing");
  await plain.ctl("del", "--prefix", "burst/");
});

await test("a lease counts down, and disappears when it expires", async () => {
  await plain.post("lease/grant", { ID: 0xabc, TTL: 3600 });
  await plain.ctl("put", "services/shop", "10.0.0.7", "--lease=abc");
  await plain.post("lease/grant", { ID: 0xdef, TTL: 10 });
  const renewer = plain.spawn(["ctl", "lease", "keep-alive", "def"]);
  const page = await openConsole(plain, "#leases");
  await see(page, ".leases tr", /^abc5\d:\d\d.*services\/shop/);
  await see(page, ".leases tr", /^def/);
  const [before] = await textsOf(page, ".countdown b");
  await until(async () => (await textsOf(page, ".countdown b"))[0] < before);
  renewer.kill();
  await see(page, "h1", "There is 1 lease.");
});

await test("locks and elections show their queues in the order of arrival", async () => {
  // The first client has the higher lease id, so a page that sorted the queue by key would fail this test.
  for (const [ID, value] of [
    [0x22, "first"],
    [0x11, "second"],
  ]) {
    await plain.post("lease/grant", { ID, TTL: 3600 });
    const join = (path, name) =>
      plain.post(path, { name: base64(name), lease: ID, value: base64(value) }).catch(() => {});
    join("lock/lock", "jobs/backup");
    join("election/campaign", "scheduler");
    for (const name of ["jobs/backup", "scheduler"]) {
      await until(() => plain.ctl("get", `${name}/${ID.toString(16)}`));
    }
  }
  const page = await openConsole(plain, "#locks");
  await see(page, ".queue", /^jobs\/backuplock · 1 waiting1holds the locklease 22.*2waitslease 11/);
  await see(page, ".queue", /^schedulerelection · 1 waiting1leadslease 22 first.*2waitslease 11 second/);
  await plain.ctl("del", "jobs/backup/22");
  await see(page, ".queue", /^jobs\/backuplock · 0 waiting1holds the locklease 11/);
});

await test("the charts and `quorate top` show the requests that another member has served", async () => {
  const page = await openConsole(plain);
  await page.getByLabel("Member", { exact: true }).selectOption({ label: "b" });
  const latest = async (title) =>
    parseFloat(await page.locator("figure", { hasText: title }).locator("b").innerText());
  await until(async () => {
    await plain.ctl("put", "load", "1", `--endpoints=${plain.members[1].url}`);
    const values = await Promise.all(
      ["Writes per", "Write latency", "Disk sync", "Memory", "Store"].map(latest),
    );
    return values.every((value) => value > 0);
  });
  await page.locator(".charts").press("ArrowLeft");
  await see(page, ".measures", "Values at");
  await until(async () => {
    const top = await plain.run(QUORATE, "top");
    assert.match(top, /^The cluster is healthy\. [abc] leads term \d+\./);
    assert.equal(top.match(/^[abc] +\w+ +(leader|follower) /gm).length, 3);
    assert.match(top, /^writes\/s .*█/m);
    assert.match(top, /^memory +\d+ MB/m);
    return true;
  });
});

await test("`quorate top` fills a terminal until the user presses q", async () => {
  const terminal = `(until grep -qs 'q to quit' "$0"; do sleep 0.1; done; echo q) | script -efqc 'quorate top' "$0"`;
  const output = await plain.run("timeout", "120", "bash", "-c", terminal, `${plain.folder}/terminal`);
  assert.match(output, /\x1b\[\?1049h.*MEMBER +ID +ROLE.*\x1b\[\?1049l/s);
});

for (const [name, query, options] of [
  ["light", "?theme=light", {}],
  ["dark-chinese", "?theme=dark&lang=zh", {}],
  ["phone", "", PHONE],
]) {
  await test(`all tabs are accessible: ${name}`, async () => {
    const page = await openConsole(plain, query, options);
    for (const [tab, content] of [
      ["overview", ".members"],
      ["keys/load", ".revisions"],
      ["leases", ".attached a"],
      ["locks", ".countdown b"],
      ["space", ".usage a"],
    ]) {
      await page.evaluate((hash) => (location.hash = hash), tab);
      await see(page, content);
      await checkAccessibility(page);
      await screenshot(page, `console-${tab.split("/")[0]}-${name}`);
    }
  });
}

await test("the overview explains a crash of the leader, and works without a majority", async () => {
  const leader = await plain.leader();
  const [member, third] = plain.members.filter((each) => each !== leader);
  const page = await openConsole(plain, "", { member });
  await plain.kill(leader);
  await see(page, ".leaders li", `The connection to ${leader.name} was lost.`);
  await see(page, ".problems", `${leader.name} is not responding. Check its process`);
  await checkAccessibility(page);
  await screenshot(page, "console-crash");
  await plain.kill(third);
  await see(page, "h1", "The cluster is down: 1 of 3 voters answers.");
  assert.doesNotMatch(await page.locator("main").innerText(), /remove|Add a member/i);
  await screenshot(page, "console-down");
  assert.match(
    await plain.run(QUORATE, "top"),
    /is down: 1 of 3 voters.*Quorum\s+loss.*is not responding.*was lost/s,
  );
  await plain.kill(member);
  await see(page, ".failures", "is not responding. Open the console of another member.");
});

await test("--console=false turns the console off, and the metrics port never serves it", async () => {
  const [a, b, c] = plain.members;
  const metrics = plain.newUrl();
  await Promise.all(plain.members.map((each) => each.process.signalCode || plain.kill(each)));
  await Promise.all([
    plain.startMember(a, "--console=false"),
    plain.startMember(b, `--listen-metrics-urls=${metrics}`, "--cors="),
    plain.startMember(c),
  ]);
  assert.equal((await fetch(`${a.url}/console`)).status, 404);
  assert.equal((await fetch(`${metrics}/console`)).status, 404);
  await assert.rejects(plain.post("console/keys", {}), /does not implement/);
  await assert.rejects(plain.run(QUORATE, "top", `--endpoints=${a.url}`), /--console=false/);
  await see(await openConsole(plain, "", { member: b }), "h1", "The cluster is healthy.");
});
plain.stop();

// ---- A cluster with TLS, client certificates and authentication

for (const command of [
  "user add root:secret",
  "user grant-role root root",
  "user add ada:secret",
  "role add team",
  "role grant-permission team --prefix read team/",
  "role grant-permission team --prefix readwrite team/ada/",
  "user grant-role ada team",
  "auth enable",
]) {
  await secure.ctl(...command.split(" "));
}
secure.environment.QUORATE_CTL_USER = "root:secret";

await test("every action takes effect with TLS and authentication", () =>
  carryOutAllActions(secure, confirmByButton, "root"));

await test("the console requires a login, and the audit log names the user", async () => {
  const page = await openConsole(secure);
  await logIn(page, "root", "wrong");
  await see(page, ".login", "authentication failed");
  await checkAccessibility(page);
  await logIn(page, "root");
  await see(page, ".members");
  await page.getByRole("button", { name: "Make leader" }).first().click();
  await see(page, "dialog pre", "--user=root move-leader");
  await confirmByButton(page);
  const lines = () => readFileSync(secure.members[0].log, "utf8").split("\n");
  await until(() => lines().some((line) => line.includes("Console/MoveLeader") && line.includes("root")));
  await click(page, "Log out");
  await see(page, ".login");
  assert.equal(await page.evaluate(() => sessionStorage.getItem("quorate-token")), "");
});

await test("a user sees only the keys and the actions that the roles permit", async () => {
  for (const key of ["secret", "team/plan", "team/ada/notes"]) {
    await secure.ctl("put", key, "text");
  }
  const page = await openConsole(secure, "", { user: "ada" });
  await see(page, ".members");
  assert.deepEqual(await textsOf(page, "main button"), []);
  await openTab(page, "Keys");
  await page.getByRole("link", { name: "plan" }).click();
  await see(page, ".value", "text");
  assert.deepEqual(await textsOf(page, ".row .key"), ["team/", "ada/", "plan"]);
  assert.deepEqual(await textsOf(page, ".history .heading button, .row .bare"), []);

  await see(page, ".live", "watching");
  await click(page, "ada/");
  await page.getByRole("link", { name: "notes" }).click();
  await click(page, "Edit");
  await page.getByLabel("Value").fill("changed");
  await confirmByButton(page);
  await see(page, ".live li", "team/ada/notes = changed");

  await secure.ctl("role", "revoke-permission", "team", "--prefix", "team/ada/");
  await seeNo(page, "button", "Put a key");
  await secure.ctl("user", "delete", "ada");
  await see(page, ".login");
});

await finish();
secure.stop();
