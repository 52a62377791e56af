"""Attacks the leader of a cluster with TLS, while a well-behaved client writes and reads.

Checks for each attack that all requests of the well-behaved client succeed, that the leader stays the leader, and that
it stays within its memory budget.

`./dev bench abuse` shows the median latencies of the well-behaved client, divided by those without an attack.
"""

import contextlib
import http.client
import itertools
import json
import multiprocessing
import os
import resource
import socket
import ssl
import statistics
import struct
import subprocess
import threading
import time

import pytest

from harness import TIMEOUT, background, encoded, output_of, until
from harness.certificates import client_hello, padding_certificate
from harness.http2 import (CONTINUATION, DATA, END_HEADERS, END_STREAM, HEADERS, PING, PREFACE, PRIORITY, RST_STREAM, SETTINGS,
                           frame, grpc_head, head, streams)

MEMORY_BUDGET = 128 << 20


# ---- Attacks with HTTP/2. Each function yields the bytes that one connection sends after its preface.

def rapid_reset():
    start = grpc_head("KV/Range")
    for stream in streams():
        yield frame(HEADERS, END_HEADERS, stream, start) + frame(RST_STREAM, 0, stream, b"\0\0\0\x08")


def continuation_flood():
    yield frame(HEADERS, 0, 1, grpc_head("KV/Range"))
    yield from itertools.repeat(frame(CONTINUATION, 0, 1, b"\0\1a\1b"))


def settings_flood():
    return itertools.repeat(frame(SETTINGS, 0, 0))


def ping_flood():
    return itertools.repeat(frame(PING, 0, 0, bytes(8)))


def empty_frames():
    yield frame(HEADERS, END_HEADERS, 1, grpc_head("KV/Range"))
    yield from itertools.repeat(frame(DATA, 0, 1))


def priority_flood():
    for stream in streams():
        yield frame(PRIORITY, 0, stream, struct.pack(">IB", stream + 2, 1))


def oversized_headers():
    """Each request has 60 KB of headers, which header compression reduces to a few bytes."""
    start = grpc_head("KV/Range")
    yield frame(HEADERS, END_HEADERS, 1, start + b"\x40\1a\x7f\xa1\x1e" + b"x" * 4000)
    for stream in itertools.count(3, 2):
        yield frame(HEADERS, END_HEADERS, stream, start + b"\xbe" * 15)


def slow_writers():
    """Each request sends 64 KB of a message of 1 MB, which fit into a stream's initial flow-control window."""
    for stream in streams():
        yield frame(HEADERS, END_HEADERS, stream, grpc_head("KV/Put")) + frame(DATA, 0, stream, b"\0\0\x10\0\0")
        yield from itertools.repeat(frame(DATA, 0, stream, bytes(16000)), 4)


def slow_readers():
    """The client requests pages, but its flow-control window has no room for them."""
    yield frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 0))
    for stream in streams():
        yield frame(HEADERS, END_HEADERS | END_STREAM, stream, head("GET", "/metrics"))


# One header of 4 KB, and 15 references to it.
LARGE_HEADERS = b"\x40\1a\x7f\xa1\x1e" + b"x" * 4000 + b"\xbe" * 15


# ---- Attacks on the TLS handshake

def padded_chain(public, extensions):
    """Returns the message with a stolen certificate, and with a second one that needs much memory when it is parsed."""
    def sized(width, data):
        return len(data).to_bytes(width, "big") + data

    chain = b"".join(sized(3, ssl.PEM_cert_to_DER_cert(each.decode()))
                     for each in (public.read_bytes(), padding_certificate(extensions)))
    message = b"\x0b" + sized(3, sized(3, chain))
    return b"".join(b"\x16\3\3" + sized(2, message[at:at + 16384]) for at in range(0, len(message), 16384))


class Attacker:
    """Runs an attack in another process."""

    def __init__(self, port, folder):
        self.port, self.folder = port, folder
        self.tls = ssl.create_default_context(cafile=folder / "ca.pem")
        self.tls.set_alpn_protocols(["h2"])
        self.effective = multiprocessing.Event()  # the attack has reached its full strength, or the server has stopped it

    def connect(self):
        return socket.create_connection(("127.0.0.1", self.port))

    def flood(self, attack, must_be_closed):
        """Sends the frames of an attack over 20 connections, and opens them again when the server closes them."""
        frames = attack()
        data = bytearray(PREFACE)
        while len(data) < 3_000_000:  # less than the flow-control window of a connection
            data += next(frames)

        def send():
            while True:
                with contextlib.suppress(OSError), self.tls.wrap_socket(self.connect(), server_hostname="127.0.0.1") as to:
                    to.sendall(data[:100_000])
                    if not must_be_closed:
                        self.effective.set()
                    to.sendall(data[100_000:])
                    while to.recv(65536):
                        pass
                self.effective.set()

        for _ in range(20):
            threading.Thread(target=send).start()

    def hold(self, count, data, uses_tls=False):
        """Opens this many connections, sends the data on each, and then falls silent."""
        connections = []
        for _ in range(count):
            with contextlib.suppress(OSError):
                to = self.connect()
                connections.append(self.tls.wrap_socket(to, server_hostname="127.0.0.1") if uses_tls else to)
                connections[-1].sendall(data)
        self.effective.set()
        threading.Event().wait()

    def tls_garbage(self):
        for count in itertools.count():
            with contextlib.suppress(OSError), self.connect() as to:
                to.sendall(b"\x16\3\1" + os.urandom(2000))
                to.shutdown(socket.SHUT_WR)  # otherwise, the server could wait for the rest of a record
                to.recv(100)
            if count == 300:
                self.effective.set()

    def tiny_records(self):
        """Sends each byte of a flood of frames in its own TLS record."""
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        session, to = self.tls.wrap_bio(incoming, outgoing, server_hostname="127.0.0.1"), self.connect()
        while not session.version():
            try:
                session.do_handshake()
            except ssl.SSLWantReadError:
                to.sendall(outgoing.read())
                incoming.write(to.recv(65536))
        session.write(PREFACE)
        for count, each in enumerate(priority_flood(), 1):
            for byte in each:
                session.write(bytes([byte]))
            if count % 2000 == 0:
                to.sendall(outgoing.read())
                self.effective.set()

    def many_calls(self, method, message, connections=200, calls=25):
        """Keeps this number of calls running on each connection."""
        (self.folder / "body").write_bytes(struct.pack(">BI", 0, len(message)) + message)
        with subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "h2load", f"-c{connections}", f"-m{calls}", "-D600",
                               "-d", self.folder / "body",
                               "-H", "content-type: application/grpc", f"https://127.0.0.1:{self.port}/etcdserverpb.KV/{method}"],
                              stdout=subprocess.PIPE, text=True) as load:
            if any("Application protocol" in line for line in load.stdout):
                self.effective.set()
            load.wait()

    @contextlib.contextmanager
    def running(self, attack):
        def run():
            os.nice(19)  # a real attacker has its own machine
            attack(self)

        # The previous attack may have been killed while it held the lock of the old event.
        self.effective = multiprocessing.Event()
        process = multiprocessing.Process(target=run)
        process.start()
        try:
            yield
        finally:
            process.kill()
            process.join()


def flood_of(attack, must_be_closed=True):
    return attack.__name__, lambda attacker: attacker.flood(attack, must_be_closed)


ATTACKS = dict([
    *map(flood_of, [continuation_flood, ping_flood, oversized_headers, slow_readers]),
    *(flood_of(each, must_be_closed=False) for each in [rapid_reset, settings_flood, empty_frames, priority_flood, slow_writers]),
    ("half_open_handshakes", lambda attacker: attacker.hold(10_000, client_hello())),
    ("idle_connections", lambda attacker: attacker.hold(1500, PREFACE, uses_tls=True)),
    ("unfinished_heads", lambda attacker: attacker.hold(1500, PREFACE + frame(HEADERS, 0, 1, LARGE_HEADERS), uses_tls=True)),
    ("tls_garbage", Attacker.tls_garbage),
    ("tiny_records", Attacker.tiny_records),
    ("many_puts", lambda attacker: attacker.many_calls("Put", b"\x0a\1x\x12\x64" + b"v" * 100)),
    ("many_reads", lambda attacker: attacker.many_calls("Range", b"\x0a\1x")),
    ("costly_transactions", lambda attacker: attacker.many_calls("Txn", b"\x12\0" * 65_000, connections=20, calls=2)),
])


class Client:
    """The well-behaved client, which has another IP address than the attacker."""

    def __init__(self, port, folder):
        self.connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=TIMEOUT, source_address=("127.0.0.2", 0),
                                                      context=ssl.create_default_context(cafile=folder / "ca.pem"))

    def ask(self, path, request):
        self.connection.request("POST", "/v3/" + path, json.dumps(request).encode())
        response = self.connection.getresponse()
        answer = json.load(response)
        assert response.status == 200, answer
        return answer

    def status(self):
        answer = self.ask("maintenance/status", {})
        return answer.get("leader") == answer["header"]["member_id"], answer["raftTerm"]

    def latencies(self, count):
        """Opens a new connection, and returns the median latencies of puts and of reads."""
        self.connection.close()
        times = {"kv/put": [], "kv/range": []}
        for _, (path, took) in itertools.product(range(count), times.items()):
            begun = time.monotonic()
            self.ask(path, {"key": encoded("k")})
            took.append(time.monotonic() - begun)
        return [statistics.median(took) for took in times.values()]


@pytest.fixture(scope="module")
def leader(quorate, shared_cluster):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    folder = shared_cluster.folder
    output_of(quorate, "cert", "create", "member", "--host", "127.0.0.1", "--dir", folder)
    members = shared_cluster.start_new("abc", f"--cert-file={folder}/member.pem", f"--key-file={folder}/member.key",
                                       f"--memory-budget={MEMORY_BUDGET}", tls=["client"])
    return until(lambda: next((each for each in members if Client(each.client_port, folder).status()[0]), None))


@pytest.fixture(scope="module")
def before_attacks(shared_cluster, leader):
    """The leader's status, and the latencies."""
    client = Client(leader.client_port, shared_cluster.folder)
    status, (put, read) = client.status(), client.latencies(100)
    print(f"\nwithout an attack: put {put * 1e3:.2f} ms, read {read * 1e3:.2f} ms\n\n{'attack':24}  put  read", end="")
    return status, (put, read)


@pytest.mark.parametrize("attack", ATTACKS)
def test_the_leader_withstands(shared_cluster, leader, before_attacks, pytestconfig, attack):
    status, normal = before_attacks
    client, attacker = Client(leader.client_port, shared_cluster.folder), Attacker(leader.client_port, shared_cluster.folder)
    with attacker.running(ATTACKS[attack]):
        until(lambda: client.latencies(1) and attacker.effective.is_set(), "the attack has an effect")
        put, read = client.latencies(100 if pytestconfig.option.night else 30)
    assert client.status() == status
    assert leader.memory() < MEMORY_BUDGET
    print(f"\n{attack:24} {put / normal[0]:4.1f}  {read / normal[1]:4.1f}  ", end="")


@pytest.mark.parametrize("extensions, logged", [(1400, "unauthenticated connections use too much memory"),
                                                (9000, "a client's chain may have 16 KiB")])
def test_a_stranger_without_a_key_cannot_fill_the_memory_with_certificates(quorate, cluster, folder, extensions, logged):
    output_of(quorate, "cert", "create", "member", "--host", "127.0.0.1", "--dir", folder)
    member = cluster.start_single(f"--cert-file={folder}/member.pem", f"--key-file={folder}/member.key", "--client-cert-auth",
                                  f"--trusted-ca-file={folder}/ca.pem", f"--memory-budget={MEMORY_BUDGET}", tls=["client"])
    data = client_hello() + padded_chain(folder / "member.pem", extensions)
    with contextlib.ExitStack() as connections:
        for _ in range(600):
            to = connections.enter_context(socket.create_connection(("127.0.0.1", member.client_port), TIMEOUT))
            with contextlib.suppress(ConnectionError):
                to.sendall(data)
                to.recv(1)
        member.wait_for_log(logged)
        assert member.memory() < MEMORY_BUDGET


def openssl_client(member, version):
    return background("openssl", "s_client", version, "-connect", f"127.0.0.1:{member.client_port}", text=False, bufsize=0,
                      stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)


def test_a_renegotiation_is_refused(leader):
    with openssl_client(leader, "-tls1_2") as client:
        client.stdin.write(b"R\n")
        assert b"no renegotiation" in client.stderr.read()


def test_a_connection_with_many_key_updates_is_closed(cluster):
    member = cluster.start_single("--auto-tls", tls=["client"])  # the log of an attacked member omits rejections
    with openssl_client(member, "-tls1_3") as client:
        with contextlib.suppress(BrokenPipeError):
            for _ in range(20):
                client.stdin.write(b"k\n")
                any(b"KEYUPDATE" in line for line in client.stderr)  # waits until the client has read the command
        member.wait_for_log("changes its TLS keys too often")
