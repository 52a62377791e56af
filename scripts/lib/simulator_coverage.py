"""Prints which lines and functions of the server and the runtime have run in a build with gcov.

usage: simulator_coverage.py BUILD_FOLDER
"""

import collections
import functools
import json
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# The simulator must run MIN_PERCENT of the lines of these folders together.
REQUIRED = [f"server/{name}" for name in ("services", "calls", "cluster", "stats", "maintenance", "monitoring",
                                          "watch", "lease", "lock", "store")]
MIN_PERCENT = 90
REPORTED = ["server/api", "server/auth", "server/member", "server/etcd_snapshot", "src/runtime",
            *(f"src/runtime/{name}" for name in ("common", "peers", "repair", "workers", "replica", "driver"))]


@functools.cache
def source_lines(path):
    return (ROOT / path).read_text().split("\n")


def read_counts(build):
    """Returns how often each line and each function has run, by (path, line). The instances of a template are added."""
    lines, functions = collections.Counter(), collections.Counter()
    for data in build.rglob("*.gcda"):
        report = subprocess.run(["gcov", "--json-format", "--stdout", data], capture_output=True, check=True)
        for file in json.loads(report.stdout)["files"]:
            # ccache makes paths relative to the build folder, and -ffile-prefix-map to the root.
            path = ((build if file["file"].startswith("..") else ROOT) / file["file"]).resolve()
            if not any(path.parent == ROOT / folder for folder in REQUIRED + REPORTED):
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


def print_share(name, folders, lines):
    """Prints and returns the percentage of the folders' lines that have run."""
    counts = [count for (path, _), count in lines.items() if str(path.parent) in folders]
    percent = 100 * sum(count > 0 for count in counts) / len(counts)
    print(f"{name:<20}{percent:5.1f} % of {len(counts):5} lines")
    return percent


def describe_missed(counts):
    return "".join(f"{path}:{line}: {source_lines(path)[line - 1].strip()}\n"
                   for (path, line), count in sorted(counts.items()) if count == 0)


def main():
    build = Path(sys.argv[1]).resolve()
    lines, functions = read_counts(build)
    print(f"Functions that never ran (see docs/internals/testing.md):\n{describe_missed(functions)}")
    missed = build / "missed-lines.txt"
    missed.write_text(describe_missed(lines))
    for folder in REQUIRED:
        print_share(folder, [folder], lines)
    percent = print_share("together", REQUIRED, lines)
    for folder in REPORTED:
        print_share(folder, [folder], lines)
    print(f"{missed} lists the lines that never ran.")
    if percent < MIN_PERCENT:
        sys.exit(f"The simulator runs less than {MIN_PERCENT} % of the lines. Extend its clients in lab/sim/server.")


if __name__ == "__main__":
    main()
