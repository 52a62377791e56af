#!/usr/bin/env python3
"""usage: ./dev bench headers [ROUNDS]

Prints how much compile time each public header adds to the standard headers that it includes. The times are the user
CPU time of `g++ -fsyntax-only`, as medians of 9 rounds.
"""

import re
import resource
import subprocess
import sys
from pathlib import Path
from statistics import median

INCLUDE = Path(__file__).resolve().parents[3] / "include"
TARGET = 0.2  # seconds


def standard_headers(header):
    """Returns the standard headers that this header includes, also through other headers of Quorate."""
    text = re.sub(r"^#if.*?^#endif", "", (INCLUDE / header).read_text(), flags=re.M | re.S)
    return set(re.findall(r"^#include <(\w+)>", text, re.M)).union(
        *map(standard_headers, re.findall(r'^#include "(.+)"', text, re.M)))


def compile_time(headers):
    before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime
    subprocess.run(["g++", "-std=c++20", "-fsyntax-only", f"-I{INCLUDE}", "-x", "c++", "-"], check=True, text=True,
                   input="".join(f"#include <{header}>\n" for header in headers))
    return resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime - before


def main(rounds=9):
    print(f"{'header':18} {'standard':>9} {'in total':>9} {'added':>9}   (target: {TARGET} s)")
    for header in ("quorate/node.h", "quorate/typed.h", "quorate/client.h"):
        standard = sorted(standard_headers(header))
        # The two measurements alternate, so that other load on the machine affects both.
        pairs = [(compile_time(standard), compile_time([header])) for _ in range(int(rounds))]
        without, total = map(median, zip(*pairs))
        added = median(second - first for first, second in pairs)
        print(f"{header:18} {without:7.2f} s {total:7.2f} s {added:7.2f} s" + "   too slow" * (added > TARGET), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
