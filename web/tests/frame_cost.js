// `./dev web bench`: measures the processor time that a frame of the playground needs, with seven nodes and a new
// command in every 25 ms of the cluster's time.
import { finish, open, test } from "./browser.js";
import { PLAYGROUND } from "./playground_host.js";

const FRAMES = 500;

// Runs in the page.
async function playFrames(count) {
  const propose = [...document.querySelectorAll("button")].find((each) => /^Propose/.test(each.textContent));
  const now = () => document.querySelector(".position").valueAsNumber;
  for (let frame = 0, proposed = now(); frame < count; frame++) {
    await new Promise(requestAnimationFrame);
    performance.mark("frame");
    if (now() >= proposed + 25) {
      proposed = now();
      propose.click();
    }
  }
}

// Runs in the page. Lets each frame last 1/60 s, so that the work per frame does not depend on the speed of the machine.
function fixFrameRate() {
  const request = requestAnimationFrame;
  let [time, previous] = [performance.now(), 0];
  window.requestAnimationFrame = (callback) =>
    request((now) => {
      time += now === previous ? 0 : 1000 / 60;
      previous = now;
      callback(time);
    });
}

// Returns the milliseconds of CPU time that the page's main thread has used between the marks of playFrames().
async function costsOfFrames(page) {
  const browser = page.context().browser();
  await browser.startTracing(page, { categories: ["blink.user_timing"] });
  await page.evaluate(playFrames, FRAMES);
  const marks = JSON.parse(await browser.stopTracing()).traceEvents.filter(({ name }) => name === "frame");
  return marks.slice(1).map(({ tts }, i) => (tts - marks[i].tts) / 1000);
}

await test("seven nodes under load", async () => {
  // These commands fill the diagram before the measurement begins.
  const actions = Array.from({ length: 60 }, (_, i) => `${200_000 + 25_000 * i}:propose+1+x`);
  const page = await open(`${PLAYGROUND}#nodes=7&actions=0:campaign+1;${actions.join(";")}&at=1700000`);
  await page.getByRole("button", { name: "Play", exact: true }).click();
  const tools = await page.context().newCDPSession(page);
  await tools.send("Performance.enable", { timeDomain: "threadTicks" });
  const measure = async () =>
    Object.fromEntries(
      (await tools.send("Performance.getMetrics")).metrics.map(({ name, value }) => [name, value]),
    );
  await page.evaluate(fixFrameRate);
  await page.evaluate(playFrames, 60);
  const before = await measure();
  const costs = (await costsOfFrames(page)).sort((a, b) => a - b);
  const after = await measure();
  const print = (label, ...names) => {
    const seconds = names.reduce((sum, name) => sum + after[name] - before[name], 0);
    console.log(`${((1000 * seconds) / FRAMES).toFixed(2).padStart(6)} ms per frame  ${label}`);
  };
  print("script, including the core", "ScriptDuration");
  print("style and layout", "RecalcStyleDuration", "LayoutDuration");
  print("the page's main thread: script, style, layout and drawing", "TaskDuration");
  print("all threads of the page, which also compute the pixels without a GPU", "ProcessTime");
  const [median, p95, p99] = [0.5, 0.95, 0.99].map((share) =>
    costs[Math.floor(share * costs.length)].toFixed(2),
  );
  console.log(
    `single frames on the main thread: median ${median} ms, 95th percentile ${p95} ms, 99th ${p99} ms, longest ${costs.at(-1).toFixed(2)} ms`,
  );
});
await finish();
