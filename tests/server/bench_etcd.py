"""Tests `quorate-lab bench etcd`: runs it for a short time with Quorate and etcd, and checks its JSON output.

usage: bench_etcd.py QUORATE_LAB
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
QUORATE = sys.argv.pop(1)
LOAD = {"work", "rate", "p50_ms", "p99_ms", "cpu_us_per_op", "p50_at_etcd_rate_ms", "p99_at_etcd_rate_ms",
        "etcd_rate", "etcd_p50_ms", "etcd_p99_ms", "etcd_cpu_us_per_op"}


def bench(*flags, path=None, directory="/var/tmp"):
    environment = dict(os.environ, **({"PATH": path} if path else {}))
    return subprocess.run([QUORATE, "bench", "etcd", "--dir", directory, *flags], capture_output=True, text=True,
                          env=environment, timeout=300)


class BenchEtcd(unittest.TestCase):
    def test_measures_two_benchmarks_and_deletes_its_files(self):
        with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
            done = bench("--works", "mixed-10x10,watch-100", "--turns", "1", "--seconds", "0.2", "--keys", "1000",
                         "--json", directory=directory)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual(done.stderr, "", "the progress is only shown on a terminal")
            self.assertEqual(os.listdir(directory), [])
        mixed, watch = map(json.loads, done.stdout.splitlines())
        self.assertEqual(set(mixed), LOAD)
        self.assertEqual(mixed["work"], "mixed-10x10")
        self.assertEqual(watch["work"], "watch-100")
        for line in mixed, watch:
            self.assertGreater(line["rate"], 0)
            self.assertGreater(line["etcd_rate"], 0)

    def test_the_clients_have_several_addresses_and_the_servers_have_equal_timeouts(self):
        calls = subprocess.run(["strace", "-f", "--seccomp-bpf", "-s", "99", "-e", "trace=bind,execve", QUORATE, "bench", "etcd",
                                "--works", "put-light", "--turns", "1", "--seconds", "0.1", "--keys", "100"],
                               capture_output=True, text=True, timeout=300, check=True).stderr
        self.assertGreater(len(set(re.findall(r'inet_addr\("(127[.\d]+)"', calls))), 10)
        starts = [line for line in calls.splitlines() if "--data-dir" in line]
        self.assertGreaterEqual(len(starts), 6)
        for line in starts:
            self.assertIn("--election-timeout=1000", line)

    def test_the_error_without_etcd_names_the_package(self):
        with tempfile.TemporaryDirectory() as nothing:
            done = bench("--works", "put-1x1", "--turns", "1", path=nothing)
        self.assertEqual(done.returncode, 1)
        self.assertIn("etcd-server", done.stderr)

    def test_an_unknown_benchmark_is_refused(self):
        done = bench("--works", "put-2x2")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("put-2x2", done.stderr)
        self.assertIn("put-10x10", done.stderr)

    def test_the_chart_and_the_tables_show_the_saved_results(self):
        with tempfile.TemporaryDirectory() as folder:
            shutil.copytree(ROOT / "docs", folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.svg"))
            subprocess.run([ROOT / "lab/bench/etcd/chart.py", folder], check=True)
            for name in "images/etcd-light.svg", "images/etcd-dark.svg", "server/performance.md":
                self.assertEqual(Path(folder, name).read_text(), (ROOT / "docs" / name).read_text())


if __name__ == "__main__":
    result = unittest.main(exit=False, verbosity=1).result
    failed = len(result.failures) + len(result.errors)
    print(f"{result.testsRun - failed} passed, {failed} failed")
    sys.exit(1 if failed else 0)
