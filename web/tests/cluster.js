// Runs a cluster of `quorate serve` on this machine, for the tests and the benchmark of the console.
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { BUILD, ROOT } from "./browser.js";

export const QUORATE = `${BUILD}/quorate`;
export const base64 = (text) => Buffer.from(text).toString("base64");

// Calls `condition` until it returns a true value without an exception, and returns this value.
export async function until(condition) {
  const deadline = Date.now() + 120_000;
  for (let failure; ; await setTimeout(100)) {
    try {
      const value = await condition();
      if (value) {
        return value;
      }
    } catch (error) {
      failure = error;
    }
    if (Date.now() > deadline) {
      throw failure ?? new Error(`This condition has never held: ${condition}`);
    }
  }
}

function freePorts(count) {
  const program = `from lib.ports import free_ports; print(free_ports(${count}))`;
  return JSON.parse(execFileSync("python3", ["-B", "-c", program], { cwd: `${ROOT}scripts` }));
}

export class Cluster {
  folder = mkdtempSync(`${tmpdir()}/quorate-console-`);
  processes = [];
  // The variables with which `quorate ctl` reaches the cluster.
  environment = { PATH: `${BUILD}:${process.env.PATH}`, QUORATE_CTL_COMMAND_TIMEOUT: "60s" };

  // With `tls`, all connections use TLS, and clients need a certificate. `flags` apply to all members.
  constructor({ tls = false, flags = [] } = {}) {
    this.scheme = tls ? "https" : "http";
    this.flags = ["--heartbeat-interval=100", "--election-timeout=4000", "--bcrypt-cost=4", ...flags];
    this.ports = freePorts(16);
    this.members = ["a", "b", "c"].map((name) => this.newMember(name));
    this.environment.QUORATE_CTL_ENDPOINTS = this.members.map(({ url }) => url).join();
    if (tls) {
      this.createCertificates();
    }
    process.on("exit", () => this.stop());
  }

  createCertificates() {
    const [ca, cert, key] = ["ca.pem", "all.pem", "all.key"].map((name) => `${this.folder}/certs/${name}`);
    execFileSync(QUORATE, ["cert", "create", "all", "--host=127.0.0.1", `--dir=${this.folder}/certs`]);
    for (const port of ["--", "--peer-"]) {
      this.flags.push(`${port}cert-file=${cert}`, `${port}key-file=${key}`, `${port}trusted-ca-file=${ca}`);
    }
    Object.assign(this.environment, { QUORATE_CTL_CACERT: ca, QUORATE_CTL_CERT: cert, QUORATE_CTL_KEY: key });
    this.browserOptions = {
      ignoreHTTPSErrors: true, // Chromium does not know the CA
      clientCertificates: this.members.map(({ url }) => ({ origin: url, certPath: cert, keyPath: key })),
    };
  }

  newUrl() {
    return `${this.scheme}://127.0.0.1:${this.ports.pop()}`;
  }

  newMember(name) {
    return { name, url: this.newUrl(), peerUrl: this.newUrl(), log: `${this.folder}/${name}.log` };
  }

  spawn(words, output = "ignore") {
    const child = spawn(QUORATE, words, { env: this.environment, stdio: ["ignore", output, output] });
    this.processes.push(child);
    return child;
  }

  // Starts a member, and waits until it serves clients.
  async startMember(member, ...flags) {
    const { name, url, peerUrl, log } = member;
    const words = [
      ...["serve", `--name=${name}`, `--data-dir=${this.folder}/${name}`],
      ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
      ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
      `--initial-cluster=${this.members.map((each) => `${each.name}=${each.peerUrl}`)}`,
    ];
    member.process = this.spawn([...words, ...this.flags, ...flags], openSync(log, "w"));
    await until(() => readFileSync(log, "utf8").includes("ready to serve client requests"));
  }

  async start() {
    await Promise.all(this.members.map((member) => this.startMember(member)));
    return this;
  }

  async kill({ process: child }, signal = "SIGKILL") {
    child.kill(signal);
    await once(child, "exit");
  }

  stop() {
    this.processes.forEach((child) => child.kill("SIGKILL"));
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }

  // Runs a program, and returns its output. Throws if it fails.
  async run(program, ...words) {
    return (await promisify(execFile)(program, words, { env: this.environment })).stdout.trim();
  }

  ctl(...words) {
    return this.run(QUORATE, "ctl", ...words);
  }

  // Calls the JSON gateway of the first member. Requires: the cluster uses neither TLS nor authentication.
  async post(path, request) {
    const response = await fetch(`${this.members[0].url}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(request),
    });
    return response.ok ? response.json() : Promise.reject(new Error(await response.text()));
  }

  // Puts `count` keys with the names that `nameOf` returns for their numbers.
  async putMany(count, nameOf) {
    for (let first = 0; first < count; first += 125) {
      const success = Array.from({ length: Math.min(125, count - first) }, (_, index) => ({
        request_put: { key: base64(nameOf(first + index)), value: base64("value") },
      }));
      await this.post("kv/txn", { success });
    }
  }

  leader() {
    return until(async () => {
      const lines = (await this.ctl("endpoint", "status")).split("\n").map((line) => line.split(", "));
      return this.members.find(({ url }) => lines.some((line) => line[0] === url && line[8] === "true"));
    });
  }
}
