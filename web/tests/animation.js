// Records docs/images/election.gif: five nodes elect a leader and commit a command, and then the leader crashes.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { ROOT, open } from "./browser.js";
import { PLAYGROUND } from "./playground_host.js";

const RUN = "nodes=5&actions=0:campaign+1;200000:propose+1+a;330000:crash+1";
const STEP = 8; // simulated milliseconds per frame
const END = 824;

const page = await open(`${PLAYGROUND}#${RUN}&at=${END * 1000}`, { viewport: { width: 1100, height: 760 } });
await page.waitForSelector(".node");
const top = (await page.locator("header").boundingBox()).height;
const bottom = (await page.locator(".time").boundingBox()).y;
const directory = mkdtempSync(`${tmpdir()}/quorate-animation-`);
try {
  const frames = [];
  for (let time = STEP; time <= END; time += STEP) {
    await page.locator(".position").fill(String(time));
    await page.evaluate(() => new Promise(requestAnimationFrame));
    frames.push(`${directory}/${time}.png`);
    await page.screenshot({ path: frames.at(-1), clip: { x: 0, y: top, width: 1100, height: bottom - top } });
  }
  // One frame at a time, because Debian limits the memory of ImageMagick.
  execFileSync("mogrify", ["-resize", "800", "+dither", "-colors", "64", ...frames]);
  const last = ["-delay", "250", frames.pop()];
  const output = `${ROOT}docs/images/election.gif`;
  execFileSync("convert", ["-delay", "12", ...frames, ...last, "-fuzz", "4%", "-layers", "Optimize", output]);
} finally {
  rmSync(directory, { recursive: true });
  await page.context().browser().close();
}
