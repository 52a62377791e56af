// Builds the documentation site, which checks its links, and tests it in Chromium.
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { BUILD, PHONE, ROOT, finish, open, screenshot, test } from "./browser.js";

const PYTHON = "/usr/bin/python3";
execFileSync(PYTHON, ["-m", "mkdocs", "build", "-d", `${BUILD}/site`], { cwd: ROOT, stdio: "inherit" });
// The site is not at the root of this server, because it must work in any folder.
const server = spawn(PYTHON, ["-um", "http.server", "-b", "127.0.0.1", "-d", BUILD, "0"], {
  stdio: ["ignore", "pipe", "ignore"],
});
const SITE = `${String(await once(server.stdout, "data")).match(/http:\S+\//)[0]}site`;

await test("the search finds symptoms, flags and metrics, but no source code", async () => {
  const misses = [];
  for (const [words, expected] of [
    ["a member is lost", "server/(troubleshooting|members).html"],
    ["member is out of memory", "server/troubleshooting.html"],
    ["crash loop", "server/troubleshooting.html"],
    ["frequent leader elections", "server/troubleshooting.html"],
    ["split brain", "server/troubleshooting.html"],
    ["mvcc: database space exceeded", "server/(troubleshooting|disk-space).html"],
    ["point-in-time recovery", "server/backup.html"],
    ["restore a deleted namespace", "server/undo.html"],
    ["add a node", "library/membership.html"],
    ["backpressure", "(library/requests|server/limits).html"],
    ["how do I replace a dead node", "(server/members|library/membership).html"],
    ["flaky test", "learning/raftcheck.html"],
    ["rpc error: code = Unavailable desc = etcdserver: no leader", "server/troubleshooting.html"],
    [
      "x509: certificate has expired or is not yet valid: current time 2027-01-03",
      "server/troubleshooting.html",
    ],
    ["request cluster ID mismatch (got 8f1c want 3a7d)", "server/troubleshooting.html"],
    [
      "this member refuses to run because there would be two clusters: member 8f1c at 10.0.0.1:2380",
      "#split-brain",
    ],
    ["forgot root password", "server/permissions.html"],
    ["leader change callback", "library/requests.html"],
    ["--bcrypt-cost", "#--bcrypt-cost"],
    ["etcd_server_has_leader", "#etcd_server_has_leader"],
    ["etcdserver: too many watches", "server/limits.html"],
  ]) {
    const page = await open(`${SITE}/`);
    await page.getByText("Type to start searching").waitFor({ state: "attached" });
    await page.getByPlaceholder("Search").fill(words);
    await page.keyboard.press("End"); // The theme searches when a key is released.
    const best = page.locator(".md-search-result__item").first();
    if (!new RegExp(expected).test(await best.innerHTML())) {
      misses.push(`"${words}" finds ${await best.getByRole("link").first().getAttribute("href")}`);
    }
    assert.equal(await page.locator('.md-search-result a[href*="source/src/"]').count(), 0);
    await screenshot(page, "site-search");
  }
  assert.deepEqual(misses, []);
});

await test("a linked source file can be read and downloaded", async () => {
  const page = await open(`${SITE}/server/monitoring.html`);
  await screenshot(page, "site");
  await page.getByRole("link", { name: "quorate-alerts.yml" }).first().click();
  const download = page.waitForEvent("download");
  await page.getByRole("link", { name: "Download this file" }).click();
  const original = readFileSync(`${ROOT}packaging/prometheus/quorate-alerts.yml`, "utf8");
  assert.equal(readFileSync(await (await download).path(), "utf8"), original);
  assert.equal((await page.textContent("article pre code")).trim(), original.trim());
});

await test("the navigation leads to the C++ API", async () => {
  const page = await open(`${SITE}/reference/flags.html`);
  await page.getByRole("link", { name: "C++ API" }).click();
  await screenshot(page, "site-api");
  await page.getByRole("link", { name: "quorate::Node", exact: true }).click();
  await page.getByText("a member of a cluster").first().waitFor();
  await screenshot(page, "site-api-class");
});

await test("the playground elects a leader, and leads to the README", async () => {
  const page = await open(`${SITE}/learning/playground.html`);
  await page.getByRole("link", { name: "Open the playground" }).click();
  await page.locator(".node .role", { hasText: "leader" }).first().waitFor();
  await screenshot(page, "site-playground");
  await page.getByRole("link", { name: "About Quorate" }).click();
  await page.getByText("make demo").first().waitFor();
  await screenshot(page, "site-front");
});

await test("the page of raftcheck leads to the timeline, which reads a trace", async () => {
  const page = await open(`${SITE}/learning/raftcheck.html`);
  await screenshot(page, "site-course");
  await page.getByRole("link", { name: "Open the timeline" }).click();
  const [, example] = readFileSync(`${ROOT}docs/reference/formats/trace.md`, "utf8").split("```");
  await page.setInputFiles("input[type=file]", {
    name: "test.log",
    mimeType: "text/plain",
    buffer: Buffer.from(example),
  });
  await page.getByText("n0 becomes the leader of term").waitFor();
});

await test("a page with a wide table fits a phone", async () => {
  const page = await open(`${SITE}/reference/flags.html`, PHONE);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
});

await test("a missing file, a missing heading and an image from another host are reported", () => {
  const folder = mkdtempSync(`${tmpdir()}/quorate-site-`);
  const html = '<a id="a" href="#a"><a href="a.html#b"><a href="b.html"><img src="https://example.com/c">';
  writeFileSync(`${folder}/a.html`, html);
  const script = "import hooks, sys; print(*hooks.broken_links(hooks.Path(sys.argv[1])), sep='\\n')";
  const { stdout } = spawnSync(PYTHON, ["-Bc", script, folder], { cwd: `${ROOT}docs/site` });
  rmSync(folder, { recursive: true });
  assert.match(String(stdout), /^.*no such heading.*\n.*does not exist.*\n.*another host.*\n$/);
});

server.kill();
await finish();
