// usage: ./dev web test timeline_speed
// Measures how long the timeline needs to open a run with more than 100,000 events, and to draw while it zooms.
import { execFileSync } from "node:child_process";
import { BUILD, finish, open, test } from "./browser.js";

const ROUNDS = 5;
const path = `${BUILD}/timeline-speed.html`;
const median = (values) => values.sort((a, b) => a - b)[values.length >> 1].toFixed(1);

// Zooms in and out again, one step in each frame. Returns the milliseconds of script of each frame.
async function zoom() {
  const canvas = document.querySelector("canvas");
  const frames = [];
  for (let step = 0; step < 120; step++) {
    canvas.dispatchEvent(
      new WheelEvent("wheel", { deltaY: step < 60 ? -60 : 60, clientX: 400, clientY: 400 }),
    );
    await new Promise(requestAnimationFrame);
    frames.push(performance.getEntriesByName("draw")[0].duration);
  }
  return frames;
}

await test("the timeline opens and zooms", async () => {
  execFileSync(`${BUILD}/quorate-lab`, [
    "sim",
    "--seed",
    "7",
    "--nodes",
    "5",
    "--for",
    "100s",
    "--html",
    path,
  ]);
  const page = await open(`file://${path}`);
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  const busy = async () =>
    1000 *
    (await session.send("Performance.getMetrics")).metrics.find(({ name }) => name === "ThreadTime").value;
  const [opened, work] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    const before = await busy();
    await page.reload();
    await page.waitForFunction(() => performance.getEntriesByName("opened").length > 0);
    opened.push(await page.evaluate(() => performance.getEntriesByName("opened")[0].startTime));
    work.push((await busy()) - before);
  }
  const before = await busy();
  const frames = await page.evaluate(zoom);
  const workPerFrame = ((await busy()) - before) / frames.length;
  // The CPU time of the page's main thread depends less on other programs than the elapsed time does.
  console.log(await page.textContent("h1"));
  console.log(`open: ${median(opened)} ms elapsed, ${median(work)} ms of CPU time (medians)`);
  console.log(
    `frame while zooming: ${median(frames)} ms of script (median), ${workPerFrame.toFixed(1)} ms of CPU time (mean)`,
  );
});
await finish();
