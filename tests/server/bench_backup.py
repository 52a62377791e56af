"""Measures `quorate backup run` under the load of `./dev bench fleet`, and the speed of a restore.

usage: ./dev bench backup [SECONDS [WRITES_PER_SECOND [OPTION...]]]

The load runs alone, beside `etcdctl snapshot save`, while the recorder takes its first snapshot, while it only records,
while it is stopped, and while it catches up. The defaults are 60 seconds for each of these steps, and 5,500 writes per second.
The options are those of `./dev bench fleet`; `--servers=etcd` measures what the recorder costs etcd.
"""

import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import ROOT, Cluster, output_of, until
from harness.backup import Recorder


def connection_flags(fleet):
    """Returns the flags that reach the members which the benchmark has started."""
    children = " ".join(file.read_text() for file in Path(f"/proc/{fleet.pid}/task").glob("*/children")).split()
    commands = [Path(f"/proc/{child}/cmdline").read_text().split("\0") for child in children]
    names = {"--trusted-ca-file": "--cacert", "--cert-file": "--cert", "--key-file": "--key"}
    files = [f"{names[flag]}={path}" for flag, _, path in (word.partition("=") for word in commands[0]) if flag in names]
    return ["--endpoints=" + ",".join(words[words.index("--listen-client-urls") + 1] for words in commands), *files]


def cpu_seconds(process):
    fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def describe(name, step):
    return (f"{name:<24}{step['rate']:6.0f} writes/s, p99 {step['p99_ms']:.1f} ms, slowest {step['max_ms']:.0f} ms, "
            f"members {step['cpu_us_per_write']:.0f} us/write")


def observe(name, backup, step):
    """Samples the lag until the step, which is a Future, has ended."""
    lag, cpu, snapshots = 0, cpu_seconds(backup.process), len(backup.files("snapshot-*.zst"))
    while not step.done():
        lag = max(lag, backup.metric("quorate_backup_lag_seconds"))
        time.sleep(0.1)
    print(f"{describe(name, step.result())}\n{'':<24}recorder: lag of at most {lag:.2f} s, peak of {backup.memory() / 1e6:.0f} MB, "
          f"{(cpu_seconds(backup.process) - cpu) * 1e6 / step.result()['writes']:.0f} us/write, "
          f"{len(backup.files('snapshot-*.zst')) - snapshots} new snapshots", flush=True)


def record(backup, pool, steps, *names):
    """Runs the recorder during the next steps."""
    backup.launch()
    until(backup.log, "the recorder has started")
    for name in names:
        observe(name, backup, pool.submit(next, steps))
    backup.stop()


def restore(backup, revision):
    """Returns the time and the CPU time of a restore."""
    def clocks():
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return time.monotonic(), usage.ru_utime + usage.ru_stime

    file, before = backup.data.with_name("restored.db"), clocks()
    backup.do("restore", file, f"--at={revision}", timeout=None)
    file.unlink()
    return [end - start for start, end in zip(before, clocks())]


def measure_replay(backup, rate):
    first, *later = sorted(int(file.name.split("-")[1]) for file in backup.files("snapshot-*.zst"))
    last = later[0] - 1 if later else backup.intervals()[0][0][1]
    alone, replayed = restore(backup, first), restore(backup, last)
    hours = (last - first) / rate / 3600
    print(f"restore of the snapshot {alone[0]:.1f} s, and with {last - first} revisions {replayed[0]:.1f} s")
    print(f"an hour of this load: replayed in {(replayed[0] - alone[0]) / hours:.0f} s "
          f"({(replayed[1] - alone[1]) / hours:.0f} s of CPU)")
    size, revisions = sum(file.stat().st_size for file in backup.files("changes-*")), backup.intervals()[0][-1][1] - first
    print(f"files of changes: {size / revisions:.0f} bytes for a revision")


def main(seconds="60", rate="5500", *options):
    servers = [] if any(option.startswith("--servers") for option in options) else ["--servers=quorate"]
    command = [ROOT / "build/quorate-lab", "bench", "fleet", "--json", *servers,
               *(options or ["--nodes=50000", "--pods=100000"]),
               f"--steps=rate={rate},seconds={seconds}," + ",".join(["steady"] * 7)]
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder, Cluster(ROOT / "build/quorate", folder) as host:
        backup = Recorder(host.program, host.folder)
        host.members.append(backup)
        with subprocess.Popen(command, stdout=subprocess.PIPE) as fleet, ThreadPoolExecutor() as pool:
            steps = (line for line in map(json.loads, fleet.stdout) if line["kind"] == "step")
            next(steps)  # the members finish their background work
            print(describe("without the recorder", next(steps)), flush=True)
            backup.connection = connection_flags(fleet)
            endpoint, *files = backup.connection
            output_of("etcdctl", endpoint.split(",")[0], *files, "snapshot", "save", f"{folder}/saved.db", timeout=None)
            print(describe("with snapshot save", next(steps)), flush=True)
            record(backup, pool, steps, "with its first snapshot", "with the recorder")
            next(steps)  # the recorder misses this step
            record(backup, pool, steps, "while it catches up")
            fleet.stdout.read()
        assert fleet.returncode == 0, "the load has failed"
        measure_replay(backup, int(rate))


if __name__ == "__main__":
    if not all(word.isdigit() for word in sys.argv[1:3]):
        sys.exit(__doc__)
    main(*sys.argv[1:])
