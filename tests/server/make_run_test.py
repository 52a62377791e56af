#!/usr/bin/env python3
"""Tests scripts/run, the script behind `make run`: it starts three servers, and leaves no file and no process behind.

usage: run.py SERVER

Prints each check that fails, and a last line `N passed, M failed`.
"""

import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import tempfile

from serving import PATIENCE, Trial, free_ports, until

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "scripts" / "run"


def is_free(port):
    with socket.socket() as attempt:
        return attempt.connect_ex(("127.0.0.1", port)) != 0


def free_base():
    """Returns a port N such that N to N + 21 are free. The script uses six of them."""
    while True:
        ports = free_ports(22)
        if ports[-1] == ports[0] + 21:
            return ports[0]


class Run:
    def __init__(self, server, scratch, *words):
        self.port = free_base()
        self.scratch = pathlib.Path(scratch)
        self.out = self.scratch / "out"
        with self.out.open("w") as out:
            self.process = subprocess.Popen(
                [SCRIPT, "--port", str(self.port), *words, server], stdout=out, stderr=out,
                stdin=subprocess.DEVNULL, env=dict(os.environ, TMPDIR=str(scratch)))

    def text(self):
        return self.out.read_text()

    def serves(self):
        return until(lambda: "To stop: Ctrl-C" in self.text() or self.process.poll() is not None) \
            and self.process.poll() is None

    def end(self, how):
        self.process.send_signal(how)
        return self.process.wait(timeout=PATIENCE)

    def ctl(self, *words):
        endpoints = re.search(r"ETCDCTL_ENDPOINTS=(\S+)", self.text()).group(1)
        done = subprocess.run(["etcdctl", "--endpoints", endpoints, *words], text=True,
                              env=dict(os.environ, ETCDCTL_API="3"), capture_output=True,
                              timeout=PATIENCE, check=False)
        return done.stdout.strip()

    def leftovers(self):
        """Returns the files that still exist, and the ports that are still in use."""
        files = [str(path) for path in self.scratch.iterdir() if path != self.out]
        return files + [str(self.port + more) for more in (0, 1, 10, 11, 20, 21)
                        if not is_free(self.port + more)]


def main():
    server = sys.argv[1]
    trial = Trial([])
    check = trial.check
    for how in (signal.SIGTERM, signal.SIGINT):
        with tempfile.TemporaryDirectory() as scratch:
            run = Run(server, scratch)
            check("three servers start", run.serves())
            check("the cluster accepts a put", run.ctl("put", "greeting", "hello") == "OK")
            check("the key can be read", run.ctl("get", "greeting", "--print-value-only") == "hello")
            check(f"{how.name} stops the cluster without an error", run.end(how) == 0)
            check("the script reports the stop", "The cluster has stopped" in run.text())
            check("no file is left, and all ports are free", until(lambda: run.leftovers() == []))

    with tempfile.TemporaryDirectory() as scratch:
        run = Run(server, scratch)
        check("three servers start", run.serves())
        run.end(signal.SIGKILL)
        check("the servers end when the script is killed", until(
            lambda: all(is_free(run.port + more) for more in (0, 10, 20))))

    with tempfile.TemporaryDirectory() as scratch, socket.socket() as other:
        run = Run(server, scratch, "--try")
        check("--try ends by itself", run.process.wait(timeout=PATIENCE) == 0 and run.leftovers() == [])
        base = free_base()
        other.bind(("127.0.0.1", base + 11))
        other.listen()
        done = subprocess.run([SCRIPT, "--port", str(base), server], text=True,
                              capture_output=True, timeout=PATIENCE, check=False)
        check("the error names the port that is in use", done.returncode == 1 and
              f"port {base + 11} on 127.0.0.1 is in use" in done.stderr)

    recipe = subprocess.run(["make", "-n", "run", "PORT=4000"], cwd=SCRIPT.parents[1], text=True,
                            capture_output=True, timeout=PATIENCE, check=False).stdout
    check("make run calls the script", "scripts/run --port 4000 build/quorate" in recipe)
    return trial.close()


if __name__ == "__main__":
    sys.exit(main())
