#!/usr/bin/env python3
"""usage: tests/server/bench_compare.py RESULTS.json...

Prints the table in docs/server/performance.md from several runs of `./dev bench chart`: the median and range of each figure.
"""

import json
import sys
from pathlib import Path
from statistics import median

# The title, the step (the last one with this name counts), and the figure.
ROWS = [
    ("peak writes per second", "saturate", "rate"),
    ("CPU time per write at that rate, us", "saturate", "cpu_us_per_write"),
    ("median latency at 550 writes per second, ms", "steady", "p50_ms"),
    ("p99 latency at that rate, ms", "steady", "p99_ms"),
    ("CPU time per write at that rate, us", "steady", "cpu_us_per_write"),
    ("peak linearizable reads per second", "reads", "read_rate"),
    ("CPU time for a paginated 400 MB list, s", "pages", "cpu_s"),
    ("CPU time for the same list in one response, s", "list", "cpu_s"),
    ("restart of a member after `kill -9`, s", "restart", "took_s"),
    ("new leader after `kill -9` of the leader, s", "kill-leader", "took_s"),
    ("slowest write during that failover, ms", "kill-leader", "max_ms"),
    ("peak resident memory just after loading, MiB", "steady", "peak_resident_mib"),
    ("peak resident memory during the write burst, MiB", "saturate", "peak_resident_mib"),
    ("memory without mapped files after that burst, MiB", "saturate", "anonymous_mib"),
]


def number(value):
    return f"{float(f'{value:.3g}'):,.0f}" if value >= 100 else f"{value:.2g}" if value < 10 else f"{value:.0f}"


def steps_of(path):
    """Returns the results of a run by server and step. The second `steady` replaces the first, which is a pause."""
    lines = [line for line in map(json.loads, Path(path).read_text().splitlines()) if line["kind"] == "step"]
    for line in lines:
        if line["error"]:
            sys.exit(f"{path}: the step {line['step']} of {line['server']} failed, so its figures are invalid: {line['error']}")
    return {(line["server"], line["step"]): line for line in lines}


def main(paths):
    runs = [steps_of(path) for path in paths]
    servers = list(dict.fromkeys(server for server, _ in runs[0]))
    print("| |", " | ".join(servers), "|\n|---" + "|---" * len(servers) + "|")
    for title, step, figure in ROWS:
        columns = [[run[server, step][figure] for run in runs] for server in servers]
        cells = [f"{number(median(values))} ({number(min(values))} to {number(max(values))})" for values in columns]
        print("|", " | ".join([title, *cells]), "|")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]) if sys.argv[1:] else __doc__)
