#!/usr/bin/env python3
"""Tests that a watcher which stops reading does not disturb the others, and misses no event.

usage: stalled.py SERVER [MIB [WATCHERS]]

Two servers get the same load. On each one, etcdctl watches large events, MIB in total (default: 64), and the other watchers
(WATCHERS in total, default: 20) receive small events. On the second server, etcdctl is paused until all events are written.

The second server may use at most 64 MiB more memory than the first one. The 99th percentile of its latencies may be at most
twice as high. After the pause, etcdctl must receive all events. The latencies are measured up to three times, because other
programs can disturb them.

Prints the measurements, each check that fails, and a last line `N passed, M failed`.
"""

import json
import pathlib
import re
import selectors
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request

from serving import PATIENCE, Member, Trial, encoded, free_ports, kill, until
from web import start_puts

VALUE = 64 << 10  # bytes, of a large event
BETWEEN = 0.01  # seconds from one small event to the next
FEWEST = 100  # the minimum number of small events
MEMORY = 64  # MiB that the paused watcher may cost
ATTEMPTS = 3
VERSION = re.compile(rb'"version":"(\d+)"')


def json_request(path, body):
    text = json.dumps(body)
    return f"POST {path} HTTP/1.1\r\nhost: a\r\ncontent-length: {len(text)}\r\n\r\n{text}".encode()


class Side:
    """One of the two servers, with its watchers and its load."""

    small = encoded("small")

    def __init__(self, server, folder, name, watchers):
        client, peer = free_ports(2)
        self.port, self.folder = client, folder
        self.member = Member(server, folder, name, client, peer, f"{name}=http://127.0.0.1:{peer}")
        self.member.command += ["--quota-backend-bytes", str(16 << 30)]
        self.began = self.member.start()
        self.count = watchers
        self.sent, self.took = [], []  # small events: their times, and the latency of each watcher
        self.written = True
        self.connections = []

    def watch(self):
        """Starts the watchers. Returns whether all of them have started."""
        self.etcdctl = subprocess.Popen(
            ["etcdctl", "--endpoints", f"127.0.0.1:{self.port}", "watch", "large", "-w", "fields"],
            env={"ETCDCTL_API": "3", "PATH": "/usr/bin:/bin"}, stdout=subprocess.PIPE)
        self.versions = self.folder / (self.member.name + ".versions")
        with self.versions.open("w") as out:
            self.grep = subprocess.Popen(["grep", "--line-buffered", '^"Version"'], stdin=self.etcdctl.stdout, stdout=out)
        wish = json_request("/v3/watch", {"create_request": {"key": self.small}})
        for _ in range(self.count):  # the last connection writes the small events
            self.connections.append(socket.create_connection(("127.0.0.1", self.port), timeout=PATIENCE))
        for each in self.connections[:-1]:
            each.sendall(wish)
        return until(lambda: self.metric("etcd_debugging_mvcc_watcher_total") == self.count)

    def load(self, events):
        self.loader = start_puts(self.member, self.folder, events, b"large", b"v" * VALUE, "-c", "1", "-m", "8")

    def write_small(self):
        """Writes a small event, unless the last one has no answer yet."""
        if self.written:
            self.written = False
            self.sent.append(time.monotonic())
            self.connections[-1].sendall(json_request("/v3/kv/put", {"key": self.small}))

    def hear(self, connection):
        heard, now = connection.recv(1 << 16), time.monotonic()
        self.written = self.written or connection is self.connections[-1]
        self.took += [now - self.sent[int(version) - 1] for version in VERSION.findall(heard)]

    def p99_ms(self):
        return 1000 * sorted(self.took)[len(self.took) * 99 // 100]

    def peak_mib(self):
        status = pathlib.Path(f"/proc/{self.member.process.pid}/status").read_text()
        return int(re.search(r"VmHWM:\s+(\d+)", status).group(1)) >> 10

    def metric(self, name):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/metrics", timeout=PATIENCE) as page:
            return int(re.search(rf"^{name} (\d+)$", page.read().decode(), re.MULTILINE).group(1))

    def large_heard(self):
        """Returns the versions in the events that etcdctl has printed. Ignores an incomplete last line."""
        whole, _, _ = self.versions.read_text().rpartition("\n")
        return [int(line.split()[-1]) for line in whole.splitlines()]

    def hears_all(self, events):
        """Waits until etcdctl has received all events. There is no time limit as long as new events arrive."""
        count = -1
        while count < len(self.large_heard()) < events:
            count = len(self.large_heard())
            until(lambda: len(self.large_heard()) > count)
        return self.large_heard() == list(range(1, events + 1))

    def end(self):
        for each in self.connections:
            each.close()
        for process in (self.etcdctl, self.grep):
            process.kill()
            process.wait()
        kill([self.member])


def listen_while_written(sides):
    """Writes small events on both servers, until all large events are written."""
    with selectors.DefaultSelector() as selector:
        for side in sides:
            for each in side.connections:
                selector.register(each, selectors.EVENT_READ, side)
        due = time.monotonic()
        while any(side.loader.poll() is None for side in sides) or min(len(side.sent) for side in sides) < FEWEST:
            if time.monotonic() >= due:
                due = time.monotonic() + BETWEEN
                for side in sides:
                    side.write_small()
            for key, _ in selector.select(max(0, due - time.monotonic())):
                key.data.hear(key.fileobj)


def try_it(trial, sides, events):
    """Runs the test once. Returns whether the latencies are within the limit."""
    reading, stalling = sides
    trial.check("all watchers start", all([side.watch() for side in sides]))
    stalling.etcdctl.send_signal(signal.SIGSTOP)
    for side in sides:
        side.load(events)
    listen_while_written(sides)
    trial.check("all puts succeed", all(f"{events} 2xx" in side.loader.communicate()[0] for side in sides))
    trial.check("the server reports one slow watcher", stalling.metric("etcd_debugging_mvcc_slow_watcher_total") == 1)
    for what, side in zip(("all watchers read", "one watcher is paused"), sides):
        print(f"{what}: at most {side.peak_mib()} MiB of memory; 99 % of {len(side.took)} events within {side.p99_ms():.1f} ms")
    trial.check(f"the paused watcher costs at most {MEMORY} MiB", stalling.peak_mib() <= reading.peak_mib() + MEMORY)
    stalling.etcdctl.send_signal(signal.SIGCONT)
    for side in sides:
        trial.check("etcdctl receives every event once", side.hears_all(events))
    return stalling.p99_ms() <= 2 * reading.p99_ms()


def attempt(trial, server, events, watchers):
    with tempfile.TemporaryDirectory() as name:
        sides = [Side(server, pathlib.Path(name), each, watchers) for each in ("reading", "stalling")]
        try:
            trial.check("two servers start", all([until(side.began) for side in sides]))
            return try_it(trial, sides, events)
        finally:
            for side in sides:
                side.end()


def main():
    server = sys.argv[1]
    mib = int(sys.argv[2]) if len(sys.argv) > 2 else 64
    watchers = int(sys.argv[3]) if len(sys.argv) > 3 else 20
    trial = Trial([])
    in_time = any(attempt(trial, server, mib * (1 << 20) // VALUE, watchers) for _ in range(ATTEMPTS))
    trial.check("the latency of the other watchers is at most twice as high", in_time)
    return trial.close()


if __name__ == "__main__":
    sys.exit(main())
