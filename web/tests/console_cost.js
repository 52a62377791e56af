// usage: ./dev bench console [KEYS [SECONDS]]
// Measures how much CPU time an open console costs a cluster of three members. The cluster has 100,000 keys, 100
// leases and 20 locks, and a client writes five times a second, so the page always has something new to show.
import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { open } from "./browser.js";
import { base64, Cluster } from "./cluster.js";

const [keys = 100_000, seconds = 60] = process.argv.slice(2).map(Number);
if (!(keys > 0 && seconds > 0)) {
  console.error("dev bench console: KEYS and SECONDS must be positive numbers, such as 100000 60");
  process.exit(2);
}

// Returns the user and system time of a member in seconds: the fields 14 and 15 of proc(5).
function cpuSeconds({ process: child }) {
  const fields = readFileSync(`/proc/${child.pid}/stat`, "utf8").split(" ");
  return (Number(fields[13]) + Number(fields[14])) / 100;
}

// Returns the percentage of one core that all members together use.
async function measure(cluster) {
  const total = () => cluster.members.reduce((sum, member) => sum + cpuSeconds(member), 0);
  const before = total();
  await setTimeout(seconds * 1000);
  return (100 * (total() - before)) / seconds;
}

const cluster = await new Cluster().start();
await cluster.putMany(keys, (number) => `data/${number % 100}/${number}`);
for (let lease = 1; lease <= 100; lease++) {
  await cluster.post("lease/grant", { ID: lease, TTL: 3600 });
  await cluster.post(
    ...(lease <= 20
      ? ["lock/lock", { name: base64(`locks/${lease}`), lease }]
      : ["kv/put", { key: base64(`services/${lease}`), lease }]),
  );
}
await setTimeout(10_000); // RocksDB and the snapshotter finish their work
setInterval(() => cluster.post("kv/put", { key: base64("counter"), value: base64(String(Date.now())) }), 200);

const closed = await measure(cluster);
console.log(`CPU time of all three members with ${keys} keys, in percent of one core:`);
console.log(`  ${"without a console".padEnd(24)} ${closed.toFixed(2)}`);
for (const tab of ["overview", "keys/counter", "leases", "locks"]) {
  const page = await open(`${cluster.members[0].url}/console#${tab}`);
  const used = await measure(cluster);
  await page.context().close();
  console.log(
    `  ${`with the tab ${tab.split("/")[0]}`.padEnd(24)} ${used.toFixed(2)}   (the console: ${(used - closed).toFixed(2)})`,
  );
}
process.exit(0);
