"""Tests that a watcher which stops reading does not disturb the others, and misses no event.

Two servers get the same load. On each one, etcdctl watches large events, and the other watchers receive small events.
On the second server, etcdctl is paused until all events are written.

The second server may use at most 64 MiB more memory than the first one. The 99th percentile of its latencies may be at most
twice as high. After the pause, etcdctl must receive all events. The latencies are measured up to three times, because other
programs can disturb them.
"""

import contextlib
import json
import re
import selectors
import shutil
import signal
import socket
import subprocess
import time

import pytest

from harness import TIMEOUT, background, encoded, until
from harness.h2load import start_puts

VALUE = 64 << 10  # bytes, of a large event
BETWEEN = 0.01  # seconds from one small event to the next
FEWEST = 100  # the minimum number of small events
MEMORY = 64  # MiB that the paused watcher may cost
ATTEMPTS = 3
VERSION = re.compile(rb'"version":"(\d+)"')


def json_request(path, body):
    text = json.dumps(body)
    return f"POST {path} HTTP/1.1\r\nhost: a\r\ncontent-length: {len(text)}\r\n\r\n{text}".encode()


class Side(contextlib.ExitStack):
    """One of the two servers, with its watchers and its load."""

    small = encoded("small")

    def __init__(self, member, watchers):
        super().__init__()
        self.member = member
        self.count = watchers
        self.sent, self.took = [], []  # small events: their times, and the latency of each watcher
        self.written = True
        self.connections = []

    def watch(self):
        """Starts the watchers, and waits until the server has all of them."""
        self.etcdctl = self.enter_context(
            background(*self.member.etcdctl_command("watch", "large", "-w", "fields"), stdout=subprocess.PIPE))
        self.versions = self.member.log_file.with_suffix(".versions")
        with self.versions.open("w") as out:
            self.enter_context(background("grep", "--line-buffered", '^"Version"', stdin=self.etcdctl.stdout, stdout=out))
        wish = json_request("/v3/watch", {"create_request": {"key": self.small}})
        for _ in range(self.count):  # the last connection writes the small events
            connection = socket.create_connection((self.member.host, self.member.client_port), timeout=TIMEOUT)
            self.connections.append(self.enter_context(connection))
        for each in self.connections[:-1]:
            each.sendall(wish)
        until(lambda: self.member.metric("etcd_debugging_mvcc_watcher_total") == self.count)

    def load(self, events):
        self.loader = start_puts(self.member, events, b"large", b"v" * VALUE, "-c", "1", "-m", "8")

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
        return self.member.memory() >> 20

    def large_heard(self):
        """Returns the versions in the events that etcdctl has printed. Ignores an incomplete last line."""
        whole, _, _ = self.versions.read_text().rpartition("\n")
        return [int(line.split()[-1]) for line in whole.splitlines()]

    def wait_for_large(self, events):
        """Waits until etcdctl has received this many events. There is no time limit as long as new events arrive."""
        while (count := len(self.large_heard())) < events:
            until(lambda: len(self.large_heard()) > count, "etcdctl receives another event")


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


def run_load(reading, stalling, events):
    """Runs the load, and checks everything except the latencies."""
    sides = reading, stalling
    for side in sides:
        side.watch()
    stalling.etcdctl.send_signal(signal.SIGSTOP)
    for side in sides:
        side.load(events)
    listen_while_written(sides)
    for side in sides:
        assert f"{events} 2xx" in side.loader.communicate()[0]
        print(f"{side.member.name}: at most {side.peak_mib()} MiB; 99 % of {len(side.took)} events within {side.p99_ms():.1f} ms")
    assert stalling.member.metric("etcd_debugging_mvcc_slow_watcher_total") == 1
    assert stalling.peak_mib() <= reading.peak_mib() + MEMORY
    stalling.etcdctl.send_signal(signal.SIGCONT)
    for side in sides:
        side.wait_for_large(events)
        assert side.large_heard() == list(range(1, events + 1))


@pytest.mark.parametrize("mib, watchers", [(64, 20), pytest.param(1024, 100, marks=pytest.mark.night)])
def test_a_stalled_watcher_disturbs_no_other_and_misses_no_event(cluster, mib, watchers):
    members = [cluster.define([name], f"--quota-backend-bytes={16 << 30}")[0] for name in ("reading", "stalling")]
    for _ in range(ATTEMPTS):
        cluster.start()
        with Side(members[0], watchers) as reading, Side(members[1], watchers) as stalling:
            run_load(reading, stalling, (mib << 20) // VALUE)
        if stalling.p99_ms() <= 2 * reading.p99_ms():
            return
        for member in members:
            member.kill()
            shutil.rmtree(member.data)
    pytest.fail("the stalled watcher has more than doubled the latency of the others")
