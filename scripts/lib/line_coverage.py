"""Prints which lines and functions have run in a build with gcov, and fails if too few have.

usage: line_coverage.py core|server BUILD_FOLDER

This reads gcov's JSON output, because Debian 12's gcovr can't parse the text output of GCC 16.
"""

import collections
import functools
import json
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


@dataclass
class Goal:
    required: list  # min_percent of the lines in these folders, taken together, must run
    min_percent: int
    reported: list  # folders without a minimum
    advice: str


GOALS = {
    "core": Goal(required=["src/raft"], min_percent=95, reported=[], advice="Add tests to src/raft."),
    "server": Goal(required=[f"server/{name}" for name in ("services", "calls", "cluster", "stats", "maintenance",
                                                           "monitoring", "watch", "lease", "lock", "store")],
                   min_percent=90,
                   reported=["server/api", "server/auth", "server/member", "server/etcd_snapshot", "src/runtime",
                             *(f"src/runtime/{name}" for name in ("common", "peers", "repair", "workers", "replica", "driver"))],
                   advice="Extend the simulator's clients in lab/sim/server."),
}


@functools.cache
def source_lines(path):
    return (ROOT / path).read_text().split("\n")


def read_counts(build, folders):
    """Returns how often each line and each function has run, by (path, line). The instances of a template are added."""
    lines, functions = collections.Counter(), collections.Counter()
    for data in build.rglob("*.gcda"):
        report = subprocess.run(["gcov", "--json-format", "--stdout", data], capture_output=True, check=True)
        for file in json.loads(report.stdout)["files"]:
            # ccache makes paths relative to the build folder, and -ffile-prefix-map to the root.
            path = ((build if file["file"].startswith("..") else ROOT) / file["file"]).resolve()
            if path.stem.endswith("_test") or not any(path.parent == ROOT / folder for folder in folders):
                continue
            path = path.relative_to(ROOT)
            for line in file["lines"]:
                # gcov assigns the cleanup after an exception to closing braces.
                if source_lines(path)[line["line_number"] - 1].strip(" {});"):
                    lines[path, line["line_number"]] += line["count"]
            for function in file["functions"]:
                if "{lambda" not in function["demangled_name"]:
                    functions[path, function["start_line"]] += function["execution_count"]
    return lines, functions


def counts_in(lines, folders):
    return [count for (path, _), count in lines.items() if str(path.parent) in folders]


def percent_run(lines, folders):
    counts = counts_in(lines, folders)
    return 100 * sum(count > 0 for count in counts) / len(counts)


def describe_missed(counts):
    return "".join(f"{path}:{line}: {source_lines(path)[line - 1].strip()}\n"
                   for (path, line), count in sorted(counts.items()) if count == 0)


def main():
    goal, build = GOALS[sys.argv[1]], Path(sys.argv[2]).resolve()
    lines, functions = read_counts(build, goal.required + goal.reported)
    print(f"Functions that never ran:\n{describe_missed(functions)}")
    missed = build / "missed-lines.txt"
    missed.write_text(describe_missed(lines))
    for folder in goal.required + goal.reported:
        print(f"{folder:<20}{percent_run(lines, [folder]):5.1f} % of {len(counts_in(lines, [folder])):5} lines")
    print(f"{missed} lists the lines that never ran.")
    percent = percent_run(lines, goal.required)
    print(f"{percent:.1f} % of the lines in {', '.join(goal.required)} ran. The minimum is {goal.min_percent} %.")
    if percent < goal.min_percent:
        sys.exit(f"The coverage is too low. {goal.advice}")


if __name__ == "__main__":
    main()
