"""Ages a cluster, and checks that nothing keeps growing after a warm-up.

The live data stays constant. Each activity creates and removes one kind of object under ever new names, so anything that
grows is a leak. The members a and b and a recorder never restart, while c is replaced again and again.

    SOAK_MINUTES=120 pytest tests/server/soak_test.py --night -s -k "not short"
"""

import collections
import contextlib
import functools
import http.client
import itertools
import json
import os
import queue
import shutil
import statistics
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest

from harness import encoded, free_ports
from harness.backup import Recorder
from harness.certificates import LOCAL, Certificate
from harness.methods import methods

FLAGS = ["--memory-budget=128MiB", "--bcrypt-cost=4"]
LIVE_BATCHES, KEYS_PER_BATCH = 200, 8
SAMPLE_INTERVAL = 2
WARM_UP = 0.4  # of the whole time; the two halves of the rest are compared
MIB = 1 << 20
# How much each median may grow from the first half to the second: by this part of it, and by this amount.
TOLERANCE = {"memory": (0.05, 4 * MIB), "disk": (0.25, 32 * MIB), "files": (0.25, 10), "descriptors": (0, 12), "threads": (0, 3),
             "series": (0, 10)}


class Refused(Exception):
    """A request has failed, which is normal while the leader or the members change."""


class Client:
    """One connection of the user root."""

    def __init__(self, member, source=None):
        self.connection = http.client.HTTPConnection(member.host, member.client_port, 10, source and (source, 0))
        self.headers = {}

    def send(self, path, **request):
        self.connection.request("POST", f"/v3/{path}", json.dumps(request), self.headers)
        response = self.connection.getresponse()
        if response.status != 200:
            raise Refused(response.read())
        return response

    def call(self, path, **request):
        return json.load(self.send(path, **request))

    def log_in(self, name="root"):
        self.headers = {"Authorization": self.call("auth/authenticate", name=name, password="secret")["token"]}
        return self

    def copy(self, member, source=None):
        other = Client(member, source)
        other.headers = self.headers
        return other


class Watcher:
    """One stream of watches through gRPC with TLS, as Kubernetes has it."""

    def __init__(self, method, port, ca, token):
        self.method, self.requests = method, queue.SimpleQueue()
        self.channel = grpc.secure_channel(f"127.0.0.1:{port}", grpc.ssl_channel_credentials(ca.pem.read_bytes()),
                                           [("grpc.use_local_subchannel_pool", 1)])
        call = self.channel.stream_stream(method.path, method.request.SerializeToString, method.response.FromString)
        self.responses = call(iter(self.requests.get, None), metadata=[("token", token)])

    def watch_and_cancel(self, key):
        self.requests.put(self.method.parse(f'create_request {{ key: "{key}" }}'))
        created = self.receive()
        if created.canceled:
            raise Refused(created.cancel_reason)
        self.requests.put(self.method.parse(f"cancel_request {{ watch_id: {created.watch_id} }}"))
        assert self.receive().canceled

    def receive(self):
        timeout = threading.Timer(10, self.responses.cancel)
        timeout.start()
        try:
            return next(self.responses)
        finally:
            timeout.cancel()

    def close(self):
        self.requests.put(None)
        self.channel.close()


class Activities:
    """Each public method does one thing. `number` is new for each call."""

    PAUSES = {"keys": 0.04, "compaction": 5, "watch": 0.05, "lease": 0.1, "lock": 0.2, "user": 3, "connection": 0.05, "leader": 7,
              "member": 15, "stream": 0.02, "handshake": 0.1}

    def __init__(self, cluster, new_watcher):
        self.cluster, self.steady, self.new_watcher = cluster, cluster.members[:2], new_watcher
        self.watcher = self.token = None

    def keys(self, client, number):
        puts = [{"request_put": {"key": encoded(f"keys/{number:09}/{each}"), "value": encoded(os.urandom(1500).hex())}}
                for each in range(KEYS_PER_BATCH)]
        old = {"key": encoded("keys/"), "range_end": encoded(f"keys/{max(number - LIVE_BATCHES, 0):09}")}
        client.call("kv/txn", success=[*puts, {"request_delete_range": old}])

    def compaction(self, client, _):
        client.call("kv/compaction", revision=max(int(client.call("kv/range", key=encoded("any"))["header"]["revision"]) - 500, 1))

    def watch(self, client, number):
        key, watcher = encoded(f"watched/{number}"), client.copy(self.steady[number % 2])
        with contextlib.closing(watcher.connection):
            messages = watcher.send("watch", create_request={"key": key})
            messages.readline()
            client.call("kv/put", key=key, lease=client.call("lease/grant", TTL=2)["ID"])
            messages.readline()

    def stream(self, client, number):
        """Uses the same stream for as long as the client's token is valid."""
        if self.token != client.headers["Authorization"]:
            if self.watcher:
                self.watcher.close()
            self.token = client.headers["Authorization"]
            self.watcher = self.new_watcher(self.token)
        self.watcher.watch_and_cancel(f"streamed/{number}")

    def handshake(self, client, number):
        with contextlib.closing(self.new_watcher(client.headers["Authorization"])) as watcher:
            watcher.watch_and_cancel(f"streamed/{number}")

    def lease(self, client, number):
        lease = client.call("lease/grant", TTL=3)["ID"]
        client.call("kv/put", key=encoded(f"leased/{number}"), lease=lease)
        client.call("lease/keepalive" if number % 2 else "lease/revoke", ID=lease)

    def lock(self, client, number):
        held = client.call("lock/lock", name=encoded(f"locks/{number}"), lease=client.call("lease/grant", TTL=3)["ID"])
        client.call("lock/unlock", key=held["key"])

    def user(self, client, number):
        name = f"tenant-{number}"
        client.call("auth/role/add", name=name)
        client.call("auth/user/add", name=name, password="secret")
        client.call("auth/user/grant", user=name, role=name)
        Client(self.steady[number % 2]).log_in(name).connection.close()
        client.call("auth/user/delete", name=name)
        client.call("auth/role/delete", role=name)

    def connection(self, client, number):
        stranger = client.copy(self.steady[number % 2], f"127.{1 + number // 62500 % 200}.{number // 250 % 250}.{1 + number % 250}")
        with contextlib.closing(stranger.connection):
            stranger.call("kv/range", key=encoded("keys/"), range_end=encoded("keys0"), limit=5)

    def leader(self, client, number):
        target, other = (client.copy(self.steady[(number + each) % 2]) for each in range(2))
        with contextlib.closing(target.connection), contextlib.closing(other.connection):
            other.call("maintenance/transfer-leadership", targetID=target.call("maintenance/status")["header"]["member_id"])

    def member(self, _, number):
        old = self.cluster.members[2]
        self.cluster.remove(old)
        old.kill()
        shutil.rmtree(old.data)
        self.cluster.members.remove(old)
        new = self.cluster.define_joining(f"c{number}", *FLAGS)
        self.cluster.add(new)
        new.start()

    def repeat(self, name, ended):
        """Returns how often the activity has succeeded, and fails if it has not done so for a minute."""
        done, done_at, client = 0, time.monotonic(), None
        for number in itertools.count():
            if ended.wait(self.PAUSES[name]):
                return done
            try:
                client = client or Client(self.steady[len(name) % 2]).log_in()
                getattr(self, name)(client, number)
                done, done_at = done + 1, time.monotonic()
            except (Refused, OSError, http.client.HTTPException, grpc.RpcError) as error:
                assert time.monotonic() < done_at + 60, f"{name} has failed for a minute: {error}"
                client = None


def count_series(page):
    """Counts the series of a page of metrics, except those for failures that have a counterpart for successes.

    The server adds such series when a type of request fails for the first time, which may be long after the warm-up.
    """
    series = [line.rpartition(" ")[0] for line in page.splitlines() if not line.startswith("#")]
    failures = {name.replace('success="true"', 'success="false"') for name in series if 'success="true"' in name}
    return sum(name not in failures for name in series)


def sample_of(process):
    sizes = []
    for folder, _, names in os.walk(process.data):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                sizes.append(Path(folder, name).stat().st_size)
    return {"memory": process.memory("VmRSS"), "disk": sum(sizes), "files": len(sizes),
            "descriptors": len(os.listdir(f"/proc/{process.process.pid}/fd")),
            "threads": len(os.listdir(f"/proc/{process.process.pid}/task")),
            "series": count_series(process.page("/metrics"))}


def growth_in(samples):
    """Prints the medians of both halves after the warm-up, and returns those that have grown too much."""
    grown = []
    for (process, quantity), values in sorted(samples.items()):
        rest = values[int(len(values) * WARM_UP):]
        early, late = statistics.median(rest[:len(rest) // 2]), statistics.median(rest[len(rest) // 2:])
        line = f"{process} {quantity}: {early:,.0f}, and then {late:,.0f}"
        print(line)
        part, amount = TOLERANCE[quantity]
        grown += [line] if late > early * (1 + part) + amount else []
    return grown


def soak(quorate, cluster, folder, monkeypatch, minutes):
    """Returns the lines of the quantities that have grown."""
    a, b, _ = cluster.define("abc", *FLAGS)
    ca, (tls_port,) = Certificate(folder, "ca"), free_ports(1)
    certificate = ca.issue("server", hosts=LOCAL)
    a.flags += [f"--listen-client-urls={a.client_url},https://127.0.0.1:{tls_port}", f"--cert-file={certificate.pem}",
                f"--key-file={certificate.key}"]
    new_watcher = functools.partial(Watcher, methods()["Watch.Watch"], tls_port, ca)
    cluster.start()
    a.call("auth/role/add", name="root")
    a.call("auth/user/add", name="root", password="secret")
    a.call("auth/user/grant", user="root", role="root")
    a.call("auth/enable")
    monkeypatch.setenv("ETCDCTL_USER", "root:secret")
    recorder, ended, samples = Recorder(quorate, folder), threading.Event(), collections.defaultdict(list)
    with ThreadPoolExecutor(len(Activities.PAUSES)) as pool, contextlib.ExitStack() as cleanup:
        cleanup.callback(recorder.kill)
        cleanup.callback(ended.set)
        recorder.begin([a, b], "--retention=30s", "--file-interval=2s")
        running = {name: pool.submit(Activities(cluster, new_watcher).repeat, name, ended) for name in Activities.PAUSES}
        end = time.monotonic() + 60 * minutes
        while time.monotonic() < end and not any(each.done() for each in running.values()):
            for process in a, b, recorder:
                for quantity, value in sample_of(process).items():
                    samples[process.name, quantity].append(value)
            time.sleep(SAMPLE_INTERVAL)
        ended.set()
        done = {name: each.result() for name, each in running.items()}
        print(f"\n{done}")
        recorder.wait_for(int(Client(a).log_in().call("kv/range", key=encoded("any"))["header"]["revision"]))
    return growth_in(samples)


@pytest.fixture
def folder(on_disk):
    """Replaces the usual folder, which may be in memory."""
    return on_disk


def test_a_new_label_counts_as_growth_but_the_first_failure_of_a_request_does_not():
    page = '# TYPE requests counter\nrequests{success="true",type="Put"} 7\n'
    assert count_series(page) == 1
    assert count_series(page + page) == 2
    assert count_series(page + 'requests{success="false",type="Put"} 1\n') == 1
    assert count_series(page + 'requests{success="false",type="Put of key 2"} 1\n') == 2


@pytest.mark.night
def test_nothing_keeps_growing(quorate, cluster, folder, monkeypatch):
    assert soak(quorate, cluster, folder, monkeypatch, int(os.environ.get("SOAK_MINUTES", 30))) == []


@pytest.mark.night
def test_a_short_soak_finds_no_gross_leak(quorate, cluster, folder, monkeypatch):
    """A planted leak must fail this test. The caches still fill during its three minutes, so it ignores the memory."""
    assert [line for line in soak(quorate, cluster, folder, monkeypatch, 3) if "memory" not in line] == []
