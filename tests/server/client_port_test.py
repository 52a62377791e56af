"""Tests the promises of the client port (docs/server/limits.md) with a real member.

Each promise is tested with a small and a large memory budget, and with clients at one and at many addresses. CI runs two of
these four combinations. The nightly tests add the other two, and the heavy cases.
"""

import collections
import contextlib
import http.client
import json
import re
import resource
import socket
import ssl
import struct
import urllib.error

import pytest

from harness import TIMEOUT, encoded, free_port, in_parallel, until
from harness.certificates import Certificate, client_context, client_hello, padding_certificate
from harness.http2 import (DATA, END_HEADERS, END_STREAM, HEADERS, PING, PREFACE, RST_STREAM, SETTINGS, WINDOW_UPDATE, frame,
                           grpc_head, streams, whole_frames)
from harness.methods import methods

MIB = 1 << 20
METHODS = methods()
WINDOW, MAX_FRAME = 65_535, 16_384
night = pytest.mark.night


def framed(name, /, **fields):
    """Returns the body of a gRPC request."""
    message = METHODS[name].request(**fields).SerializeToString()
    return struct.pack(">BI", 0, len(message)) + message


def data_frames(stream, body, ends=True):
    starts = range(0, len(body), MAX_FRAME)
    return b"".join(frame(DATA, END_STREAM * (ends and at == starts[-1]), stream, body[at:at + MAX_FRAME]) for at in starts)


def call_frames(stream, name, body, *headers, window=WINDOW):
    """Returns the frames of a call, up to the flow-control window of its stream."""
    return (frame(HEADERS, END_HEADERS, stream, grpc_head(name.replace(".", "/"), *headers))
            + data_frames(stream, body[:window], len(body) <= window))


def calls_of(count, name, body, window=WINDOW):
    return b"".join(call_frames(stream, name, body, window=window) for stream in range(1, 2 * count, 2))


def json_request(path, **request):
    body = json.dumps(request).encode()
    return b"POST /v3/%s HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s" % (path.encode(), len(body), body)


class GrpcClient:
    """A connection that makes one call at a time. begin() doesn't wait for the member, so many calls can start at once."""

    def __init__(self, connection):
        self.socket, self.streams, self.frames = connection, streams(), whole_frames(connection)
        self.stream, self.unsent = 0, b""
        connection.sendall(PREFACE)
        assert any(kind == WINDOW_UPDATE for kind, *_ in self.frames), "the member accepts the connection"
        connection.sendall(frame(SETTINGS, 1, 0) + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))

    def begin(self, name, body, *headers):
        self.stream, self.unsent = next(self.streams), body[WINDOW:]
        self.socket.sendall(call_frames(self.stream, name, body, *headers))

    def succeeds(self):
        """Completes the call, and returns whether it has a response message."""
        window, has_message = 0, False
        for kind, flags, stream, payload in self.frames:
            if stream != self.stream:
                continue
            if kind == WINDOW_UPDATE and self.unsent:
                window += int.from_bytes(payload, "big")
                if window >= len(self.unsent):
                    self.socket.sendall(data_frames(stream, self.unsent))
                    self.unsent = b""
            has_message |= kind == DATA
            if kind == RST_STREAM or (kind == HEADERS and flags & END_STREAM):
                return has_message
        return False

    def calls(self, name, *headers, **fields):
        self.begin(name, framed(name, **fields), *headers)
        return self.succeeds()


class Port:
    """The client port of a member, and the connections of a test to it."""

    def __init__(self, cluster, connections, budget, has_many_addresses):
        self.cluster, self.connections, self.budget, self.has_many_addresses = cluster, connections, budget, has_many_addresses
        self.metrics_port, self.opened = free_port(), 0
        self.member = self.tls = self.certificate = None

    def start(self, *flags, tls=False, client_certificates=False):
        if tls:
            ca = Certificate(self.cluster.folder, "ca")
            flags += (*ca.issue("member", hosts=["127.0.0.1"]).flags(ca if client_certificates else None),)
            flags += ("--client-cert-auth",) * client_certificates
            self.certificate = ca.issue("client") if client_certificates else None
            self.tls = client_context(self.certificate, "h2")
        self.member = self.cluster.start_single(
            f"--memory-budget={self.budget}", f"--listen-metrics-urls=http://127.0.0.1:{self.metrics_port}", "--bcrypt-cost=4",
            "--header-timeout=10m", *flags, tls=["client"] * tls)

    def connect(self, plain=False):
        self.opened += 1
        source = f"127.1.{self.opened // 250 % 250}.{1 + self.opened % 250}" if self.has_many_addresses else "127.0.0.1"
        connection = socket.socket()
        connection.settimeout(TIMEOUT)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # leaves no port in TIME_WAIT
        if self.has_many_addresses:
            connection.bind((source, 0))
        connection.connect(("127.0.0.1", self.member.client_port))
        return self.connections.enter_context(self.tls.wrap_socket(connection) if self.tls and not plain else connection)

    def client(self):
        return GrpcClient(self.connect())

    def send_and_freeze(self, data):
        """Opens a connection that grants no flow-control window and never reads."""
        connection = self.connect()
        connection.sendall(PREFACE + frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 0)) + data)
        return connection

    def require_login(self):
        """Enables authentication, and returns the header with root's token."""
        self.member.call("auth/user/add", name="root", password="secret")
        self.member.call("auth/role/add", name="root")
        self.member.call("auth/user/grant", user="root", role="root")
        self.member.call("auth/enable")
        return "token", self.member.call("auth/authenticate", name="root", password="secret")["token"]

    def metric(self, name):
        return self.member.metric(name, self.metrics_port)

    def cut_offs(self):
        """Returns the reasons for which the member has closed connections or calls."""
        page = self.member.page("/metrics", self.metrics_port)
        return re.findall(r'^quorate_clients_cut_off_total{reason="(\w+)"} [1-9]', page, re.MULTILINE)

    def wait_until_idle(self):
        """Waits until the member has stopped receiving requests and allocating buffers."""
        seen = []

        def is_idle():
            seen.append([self.metric(name) for name in ("etcd_network_client_grpc_received_bytes_total",
                                                        'quorate_client_buffer_bytes{state="authenticated"}')])
            return seen[-5:] == [seen[-1]] * 5

        until(is_idle, "the member is idle")


def open_port(cluster, budget, has_many_addresses):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.ExitStack() as connections:
        yield Port(cluster, connections, budget * MIB, has_many_addresses)


@pytest.fixture(params=[pytest.param((512, True), id="512MiB-many_addresses"),
                        pytest.param((4096, False), id="4GiB-one_address"),
                        pytest.param((512, False), id="512MiB-one_address", marks=night),
                        pytest.param((4096, True), id="4GiB-many_addresses", marks=night)])
def port(request, cluster):
    yield from open_port(cluster, *request.param)


@pytest.fixture
def small_port(cluster):
    yield from open_port(cluster, 512, has_many_addresses=True)


# ---- Well-behaved clients are served up to the connection limit

@pytest.mark.parametrize("tls", [False, pytest.param(True, marks=night)])
def test_clients_up_to_the_limit_keep_their_connections(port, tls):
    """Go clients connect to every member but use only one, so two thirds of the connections are silent at first."""
    port.start(tls=tls, client_certificates=tls)
    limit = int(port.metric("quorate_client_connections_limit"))
    assert limit == 3072 if port.budget == 512 * MIB else limit > 3072
    count = limit if tls else 3072
    if resource.getrlimit(resource.RLIMIT_NOFILE)[0] < count + 100:
        pytest.skip("the limit of open files is too low")
    clients = [port.client() for _ in range(count)]
    for active in clients[::3], clients:
        assert all(client.calls("KV.Range", key=b"k") for client in active)
    assert port.cut_offs() == []
    assert port.member.memory() < port.budget / 2


@pytest.mark.parametrize("count, size", [(150, 1_000_000), (900, 60_000), pytest.param(1200, 150_000, marks=night),
                                         pytest.param(1900, 30_000, marks=night)])
def test_a_burst_of_puts_waits_instead_of_failing(port, count, size):
    port.start()
    clients, body = [port.client() for _ in range(count)], framed("KV.Put", key=b"k", value=bytes(size))
    port.member.pause()  # so all requests arrive at once
    for client in clients:
        client.begin("KV.Put", body)
    port.member.resume()
    assert collections.Counter(in_parallel(GrpcClient.succeeds, clients)) == {True: count}
    assert port.cut_offs() == []
    assert port.member.memory() < port.budget


@pytest.mark.parametrize("count, size, tls", [(1500, 60_000, False), pytest.param(1500, 60_000, True, marks=night),
                                              pytest.param(3000, 40_000, False, marks=night)])
def test_a_burst_of_json_puts_on_new_connections_waits_instead_of_failing(port, count, size, tls):
    port.start(tls=tls)
    if tls:
        port.tls = client_context()
    connections = [port.connect() for _ in range(count)]
    request = json_request("kv/put", key=encoded("k"), value=encoded("v" * size))
    port.member.pause()
    for connection in connections:
        connection.sendall(request)
    port.member.resume()
    assert collections.Counter(connection.recv(12) for connection in connections) == {b"HTTP/1.1 200": count}
    assert port.cut_offs() == []
    assert port.member.memory() < port.budget


def test_a_large_put_with_an_expired_token_gets_the_error_after_which_clients_log_in_again(small_port):
    small_port.start()
    small_port.require_login()
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", small_port.member.client_port, TIMEOUT)) as connection:
        connection.request("POST", "/v3/kv/put", json.dumps({"key": encoded("k"), "value": encoded("v" * 1_000_000)}),
                           {"Authorization": "expired.5"})
        assert json.load(connection.getresponse())["error"] == "etcdserver: invalid auth token"


# ---- Unauthenticated connections get a fixed part of the budget

FLOODS = {
    "unfinished_puts": PREFACE + calls_of(1, "KV.Put", framed("KV.Put", key=b"k", value=bytes(MIB))),
    "complete_puts": PREFACE + calls_of(4, "KV.Put", framed("KV.Put", key=b"k", value=bytes(15_000))),
    "logins": PREFACE + calls_of(2, "Auth.Authenticate", framed("Auth.Authenticate", name="root", password="x" * 15_000)),
    "open_streams": PREFACE + calls_of(200, "Watch.Watch", b""),
}


def flood(port, count, data, client, *headers, keep=10_000):
    """Sends the data on many connections. An authenticated client must be served meanwhile."""
    assert client.calls("KV.Put", *headers, key=b"k")
    before, connections = port.member.memory(), collections.deque()
    for number in range(count):
        with contextlib.suppress(ConnectionError):
            connections.append(port.connect(plain=True))
            connections[-1].sendall(data)
        if len(connections) > keep:
            connections.popleft().close()
        if number % 250 == 249:
            assert client.calls("KV.Put", *headers, key=b"k", value=bytes(100_000))
    # ADR 39 derives this part of the budget.
    assert port.member.memory() - before < port.budget * 0.42


@pytest.mark.parametrize("kind", FLOODS)
@pytest.mark.parametrize("count", [4000, pytest.param(25_000, marks=night)])
def test_a_flood_without_a_login_leaves_memory_and_time_for_authenticated_clients(port, kind, count):
    port.start()
    token = port.require_login()
    flood(port, count, FLOODS[kind], port.client(), token)
    assert port.metric("quorate_requests_granted_bytes") == 0


@pytest.mark.parametrize("keep", [24, 10_000], ids=["reset", "unfinished"])
@pytest.mark.parametrize("count", [4000, pytest.param(25_000, marks=night)])
def test_a_flood_of_handshakes_leaves_memory_and_time_for_authenticated_clients(port, keep, count):
    port.start(tls=True, client_certificates=True)
    flood(port, count, client_hello(), port.client(), keep=keep)


def test_idle_connections_that_once_had_many_streams_stay_within_the_budget(small_port):
    small_port.start()
    token = small_port.require_login()
    numbers, head = range(1, 6000, 2), grpc_head("Auth/Authenticate")
    burst = (b"".join(frame(HEADERS, END_HEADERS, number, head) for number in numbers)
             + b"".join(frame(RST_STREAM, 0, number, struct.pack(">I", 8)) for number in numbers))
    for _ in range(20):
        client = small_port.client()
        client.socket.sendall(burst + frame(PING, 0, 0, bytes(8)))
        assert any(kind == PING for kind, *_ in client.frames)
    assert small_port.client().calls("KV.Put", token, key=b"k")
    assert small_port.metric('quorate_client_buffer_bytes{state="unauthenticated"}') > 20 * 150_000


def test_padded_client_hellos_count_after_their_handshakes(small_port):
    small_port.start(tls=True)
    small_port.tls.set_alpn_protocols(["h2", *(f"{number:0250}" for number in range(200))])
    for _ in range(50):
        small_port.client()
    assert small_port.cut_offs() == ["unauthenticated_memory"]


# ---- A frozen connection delays others only briefly

def test_one_connection_with_frozen_uploads_delays_no_other_upload(port):
    port.start()
    port.send_and_freeze(calls_of(100, "KV.Put", framed("KV.Put", key=b"k", value=bytes(MIB)), window=100))
    until(lambda: port.metric("quorate_requests_waiting") > 50, "the frozen uploads have their permits")
    assert port.client().calls("KV.Put", key=b"k", value=bytes(MIB))
    assert port.cut_offs() == [], "the upload didn't wait for a timeout"


def test_frozen_json_watchers_delay_no_other_client(port):
    port.start()
    watchers = [port.connect() for _ in range(200)]
    for watcher in watchers:
        watcher.sendall(json_request("watch", create_request={"key": encoded("config")}))
    until(lambda: port.metric("etcd_debugging_mvcc_watcher_total") == len(watchers))
    with port.member.watch("config") as events:
        port.member.put("config", "v" * 1_000_000)
        assert next(events)["result"]["events"]
    assert len(port.member.get("config")) == 1_000_000
    assert port.metric("quorate_responses_granted_bytes") < 10 * MIB
    assert port.cut_offs() == [], "nobody waited for a timeout"


def test_the_waiting_transactions_of_frozen_connections_delay_no_write(port):
    port.start()
    port.member.put("large", "v" * 1_000_000)
    reads = [{"request_range": {"key": b"large"}}, {"request_range": {"key": bytes(60_000)}}]
    for _ in range(4):
        port.send_and_freeze(calls_of(120, "KV.Txn", framed("KV.Txn", success=reads)))
    port.wait_until_idle()
    assert port.metric("quorate_requests_granted_bytes") == 0
    assert port.client().calls("KV.Put", key=b"k", value=bytes(MIB))


# ---- What authenticated clients can make the port hold is bounded

def test_waiting_transactions_stay_within_the_budget(port):
    # A transaction counts as a write until it is parsed, so a slow machine would otherwise shed most of them.
    port.start("--max-queued-writes=20000")
    port.member.put("large", "v" * 1_000_000)
    body = framed("KV.Txn", compare=[{"key": b"k"}] * 128, success=[{"request_range": {"key": b"large"}}],
                  failure=[{"request_range": {"key": b"k"}}] * 128)
    for _ in range(100):
        port.send_and_freeze(calls_of(150, "KV.Txn", body))
    until(lambda: port.metric("quorate_responses_waiting") > 10_000, "the transactions wait")
    port.wait_until_idle()
    assert port.member.memory() - port.metric("quorate_responses_granted_bytes") < 200 * MIB


def test_waiting_reads_keep_no_unknown_fields(small_port):
    small_port.start()
    small_port.member.put("large", "v" * 1_000_000)
    message = framed("KV.Range", key=b"large")[5:] + b"\x7a\x00" * 7000
    for _ in range(4):
        small_port.send_and_freeze(calls_of(400, "KV.Range", struct.pack(">BI", 0, len(message)) + message))
    until(lambda: small_port.metric("quorate_responses_waiting") > 1000, "the reads wait")
    small_port.wait_until_idle()
    assert small_port.member.memory() < 200 * MIB


def test_responses_that_grow_while_they_wait_stay_within_the_budget(port):
    port.start()
    port.member.put("large", "v" * 1_000_000)
    port.member.put("config", "v" * 20_000)
    blockers = [port.send_and_freeze(calls_of(40, "KV.Range", framed("KV.Range", key=b"large"))) for _ in range(8)]
    until(lambda: port.metric("quorate_responses_waiting") > 0, "the blockers have all permits")
    for _ in range(800):
        port.send_and_freeze(calls_of(1, "KV.Range", framed("KV.Range", key=b"config")))
    port.wait_until_idle()
    port.member.put("config", "v" * 1_400_000)
    for blocker in blockers:
        blocker.close()
    port.wait_until_idle()
    assert port.metric("quorate_responses_granted_bytes") < port.budget / 16 * 1.125


def test_padded_certificate_chains_are_freed_after_the_handshake(small_port):
    small_port.start(tls=True, client_certificates=True)
    with small_port.certificate.pem.open("ab") as chain:
        chain.write(padding_certificate(extensions=1400))
    small_port.tls = client_context(small_port.certificate, "h2")
    assert small_port.client().calls("KV.Range", key=b"k")
    before = small_port.member.memory("RssAnon")
    for _ in range(300):
        small_port.client()
    assert small_port.member.memory("RssAnon") - before < 300 * (100 << 10)


@pytest.mark.parametrize("tls", [False, pytest.param(True, marks=night)])
def test_clients_that_fill_every_pool_stay_within_the_budget(port, tls):
    port.start(tls=tls)
    assert all(port.client().calls("KV.Put", key=b"large/%d" % number, value=bytes(1_000_000)) for number in range(40))
    upload = call_frames(1, "KV.Put", framed("KV.Put", key=b"k", value=bytes(MIB)))
    reads = (call_frames(1, "KV.Range", framed("KV.Range", key=b"large/", range_end=b"large0"))
             + call_frames(3, "KV.Range", framed("KV.Range", key=b"large/0", range_end=b"large/0" + bytes(15_000))))
    for number in range(3000):
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            port.send_and_freeze(upload if number % 2 else reads)
    port.wait_until_idle()
    assert port.metric('quorate_client_buffer_bytes{state="authenticated"}') <= port.budget * 3 / 16
    assert port.member.memory() < port.budget


# ---- Operators see a full port

def test_a_full_port_is_reported_and_health_checks_still_work(port):
    port.start("--max-connections=50")
    clients = [port.client() for _ in range(50)]
    assert all(client.calls("KV.Range", key=b"k") for client in clients[:40])
    assert port.metric('quorate_client_connections{state="authenticated"}') == 40
    assert port.metric('quorate_client_connections{state="unauthenticated"}') == 10
    assert all(client.calls("KV.Range", key=b"k") for client in clients)
    for _ in range(3):
        assert port.connect().recv(1) == b""
    with pytest.raises((ConnectionError, urllib.error.URLError)):
        port.member.page("/health")
    for page in "/health", "/readyz", "/livez":
        port.member.page(page, port.metrics_port)
    assert all(client.calls("KV.Range", key=b"k") for client in clients)
    assert port.member.stop() == 0
    report, = (json.loads(line) for line in port.member.log().splitlines() if "client connection limit reached" in line)
    assert (report["limit"], report["top-address-connections"]) == (50, 1 if port.has_many_addresses else 50)


def test_the_flag_raises_the_connection_limit(small_port):
    small_port.start("--max-connections=3200")
    assert all(small_port.client().calls("KV.Range", key=b"k") for _ in range(3200))


def test_an_ordinary_close_by_a_go_client_is_no_protocol_violation(small_port, etcd):
    small_port.start()
    for _ in range(5):
        small_port.member.etcdctl("endpoint", "status")
    until(lambda: small_port.metric('quorate_client_connections{state="authenticated"}') == 0)
    assert small_port.cut_offs() == []
