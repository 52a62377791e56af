"""Runs the end-to-end tests of etcd against `quorate serve`.

The tests come from Debian's package golang-etcd-server-dev (scripts/setup night). All of them must
pass, except those in etcd_suite_failures.txt, which must fail. The output of each test is in
build/etcd_suite/logs. The variable ONLY=TEXT selects the tests whose names contain TEXT.
"""

import concurrent.futures
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile

import pytest

from harness import ROOT, output_of, run

FAILURES = ROOT / "tests/server/etcd_suite_failures.txt"
BUILD = ROOT / "build/etcd_suite"
PACKAGE = "golang-etcd-server-dev"
TIMEOUT = "90s"  # some tests wait forever for a log message
# All tests use the same ports. They can run at the same time only if each has its own network.
OWN_NETWORK = ["unshare", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
AT_ONCE = 3
ALONE = ("TestCtlV3Elect", "TestCtlV3Lock")  # these tests run alone, because they give etcdctl only 200 ms to start
# The suite checks its own process for leaked goroutines, and would mistake a running finalizer for one. GOGC=off prevents
# finalizers.
ENVIRONMENT = {"PATH": os.environ["PATH"], "EXPECT_DEBUG": "1", "GOGC": "off"}

# The programs that the tests start. setpriv ends the servers that a failed test leaves behind.
ETCD = """#!/bin/sh
# One test only starts and kills a proxy. Its result must not depend on how fast the server refuses this command.
[ "$1" = grpc-proxy ] && sleep 2
# The low cost of bcrypt keeps tests with many logins within their time limits on a busy machine.
exec setpriv --pdeathsig KILL {server} serve --emulated-etcd-version {version} --bcrypt-cost 4 "$@"
"""
ETCDCTL = """#!/bin/sh
exec etcdctl "$@"
"""


def build(server):
    """Compiles the tests, and creates the files that they expect."""
    files = output_of("dpkg-query", "--listfiles", PACKAGE).splitlines()
    sources = next(pathlib.Path(file) for file in files if file.endswith("/src/go.etcd.io/etcd"))
    for folder in ("bin", "fixtures", "logs"):
        shutil.rmtree(BUILD / folder, ignore_errors=True)
        (BUILD / folder).mkdir(parents=True)
    go = dict(os.environ, GO111MODULE="off", GOPATH=str(sources.parents[2]), CGO_ENABLED="0")
    subprocess.run(["go", "test", "-c", "-vet=off", "-o", BUILD / "suite", "go.etcd.io/etcd/tests/e2e"],
                   env=go, check=True)
    shutil.copytree(sources / "integration/fixtures", BUILD / "fixtures", dirs_exist_ok=True)
    # Some tests compare the version of the server with the version of their own sources.
    version = re.search(r'\sVersion\s+= "(.*)"', (sources / "version/version.go").read_text())[1]
    for name, script in (("etcd", ETCD), ("etcdctl", ETCDCTL)):
        (BUILD / "bin" / name).write_text(script.format(server=shlex.quote(server), version=version))
        (BUILD / "bin" / name).chmod(0o755)


def passes(test, prefix):
    """Runs one test in a folder that looks like etcd's repository. Returns whether it has passed."""
    log = BUILD / "logs" / f"{test}.log"
    with tempfile.TemporaryDirectory(dir=BUILD) as name, log.open("w") as output:
        root = pathlib.Path(name)
        for folder in ("tests/e2e", "integration", "tmp"):
            (root / folder).mkdir(parents=True)
        (root / "bin").symlink_to(BUILD / "bin")
        (root / "integration/fixtures").symlink_to(BUILD / "fixtures")
        done = subprocess.run([*prefix, BUILD / "suite", "-test.v", f"-test.timeout={TIMEOUT}", f"-test.run=^{test}$"],
                              cwd=root / "tests/e2e", stdin=subprocess.DEVNULL, stdout=output, stderr=output, check=False,
                              env=ENVIRONMENT | {"TMPDIR": str(root / "tmp")})
    # A test that skips itself has not passed.
    return done.returncode == 0 and f"--- PASS: {test} " in log.read_text(errors="replace")


@pytest.mark.night
def test_only_the_listed_tests_of_etcd_fail(quorate):
    build(str(quorate))
    tests = output_of(BUILD / "suite", "-test.list=^Test").split()
    lines = [line for line in FAILURES.read_text().splitlines() if line and not line.startswith("#")]
    listed = dict(line.split(maxsplit=1) for line in lines)
    assert set(listed) <= set(tests), f"{FAILURES.name} names tests that do not exist"
    chosen = [test for test in tests if os.environ.get("ONLY", "") in test]
    assert chosen, "no test matches the variable ONLY"
    can_isolate = run(*OWN_NETWORK, "true").returncode == 0
    prefix = OWN_NETWORK if can_isolate else []
    results = {test: passes(test, prefix) for test in chosen if test in ALONE or not can_isolate}
    others = [test for test in chosen if test not in results]
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        results.update(zip(others, pool.map(lambda test: passes(test, prefix), others)))
    failed = {test for test, passed in results.items() if not passed}
    print(f"{len(chosen)} tests have run. These have failed:", *sorted(failed))
    assert not failed - set(listed), f"these tests have failed; their output is in {BUILD}/logs"
    assert not (set(chosen) - failed) & set(listed), f"these tests pass; remove them from {FAILURES.name}"
