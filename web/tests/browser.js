// Runs the tests of a page in Chromium.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import axe from "axe-core";
import { chromium } from "playwright-core";

export const ROOT = fileURLToPath(new URL("../..", import.meta.url));
export const BUILD = process.env.QUORATE_BUILD ?? `${ROOT}build`;
export const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true };

let browser;
let problems = [];
const counts = { passed: 0, failed: 0 };

// Opens a page for the current test. The test fails if the page throws an exception, violates its content security
// policy, or sends a request to another host. `options` are those of Playwright's newContext().
export async function open(url, options = {}) {
  browser ??= await chromium.launch({
    executablePath:
      process.env.CHROMIUM ?? execFileSync("sh", ["-c", "command -v chromium"]).toString().trim(),
    args: ["--disable-gpu", "--disable-quic"],
  });
  const context = await browser.newContext({
    viewport: { width: 1440, height: 900 },
    locale: "en-US",
    ...options,
  });
  context.setDefaultTimeout(120_000); // CI runs other tests at the same time.
  const page = await context.newPage();
  page.on("pageerror", (error) => problems.push(error.stack));
  page.on("console", (line) => line.text().includes("Content Security Policy") && problems.push(line.text()));
  page.on("request", (request) => {
    if (request.url().startsWith("http") && new URL(request.url()).hostname !== new URL(url).hostname) {
      problems.push(`The page has requested ${request.url()}.`);
    }
  });
  await page.goto(url);
  return page;
}

// Runs a test, unless the environment variable ONLY is set and the test's name does not contain its value.
export async function test(name, body) {
  if (!name.includes(process.env.ONLY ?? "")) {
    return;
  }
  problems = [];
  try {
    await body();
    assert.deepEqual(problems, []);
    counts.passed++;
    console.log(`passed: ${name}`);
  } catch (error) {
    counts.failed++;
    console.log(`failed: ${name}\n${error.stack}`);
  }
  await Promise.all(browser?.contexts().map((context) => context.close()) ?? []);
}

// Closes the browser, prints `N passed, M failed`, and sets the exit code.
export async function finish() {
  await browser?.close();
  console.log(`${counts.passed} passed, ${counts.failed} failed`);
  process.exitCode = counts.failed > 0 || counts.passed === 0 ? 1 : 0;
}

// Checks the page with axe-core, and checks that the page is not wider than the window.
export async function checkAccessibility(page) {
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate(() => axe.run());
  assert.deepEqual(
    violations.flatMap(({ help, nodes }) => nodes.map((node) => `${help}: ${node.html}`)),
    [],
  );
  assert.ok(
    await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth),
    "The page is too wide.",
  );
}

export const textsOf = async (page, selector) =>
  (await page.locator(selector).allTextContents()).map((text) => text.replaceAll("\u00a0", " "));
export const textOf = async (page, selector) => (await textsOf(page, selector)).join("\n");

// Writes build/screenshots/NAME.png.
export function screenshot(page, name) {
  return page.screenshot({ path: `${BUILD}/screenshots/${name}.png` });
}
