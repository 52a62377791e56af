"""Tests the limits of requests, connections and file descriptors."""

import contextlib
import json
import os
import resource
import socket
import struct

from harness import TIMEOUT, encoded, until
from harness.http2 import END_HEADERS, GOAWAY, HEADERS, PREFACE, RST_STREAM, frame, grpc_head, received_frames


def is_answered(client):
    """Returns whether the server answers. Otherwise, it has closed the connection."""
    try:
        return client.recv(4096) != b""
    except ConnectionError:
        return False


def read_until_closed(port, request):
    with socket.create_connection(("127.0.0.1", port), TIMEOUT) as connection, connection.makefile("rb") as answer:
        connection.sendall(request)
        return answer.read()


def fourth_connection_displaces_the_first(port):
    with contextlib.ExitStack() as stack, contextlib.suppress(TimeoutError):
        first, *_ = [stack.enter_context(socket.create_connection(("127.0.0.1", port), TIMEOUT)) for _ in range(4)]
        first.settimeout(0.1)  # less than --header-timeout, after which the other connections are also closed
        return first.recv(1) == b""
    return False


def test_requests_beyond_a_limit_are_refused(cluster):
    member = cluster.start_single("--max-request-bytes", "1000", "--max-txn-ops", "2", "--max-watches", "2",
                                  "--header-timeout", "300ms", "--idle-timeout", "300ms", "--max-connections", "3")
    port = member.client_port
    member.put("k", "v")
    assert "request is too large" in member.try_put("k", "v" * 2000)[1]["error"]
    one = {"request_put": {"key": encoded("a")}}
    assert "too many operations" in member.try_call("kv/txn", success=[one, one, one])[1]["error"]
    with member.post("watch", json.dumps({"create_request": {"key": encoded("w")}}) * 3) as response:
        assert "too many watches" in next(filter(None, (json.loads(line)["result"].get("cancel_reason") for line in response)))
    assert read_until_closed(port, b"") == b"", "a connection without a request is closed"
    assert read_until_closed(port, b"GET /vers") == b"", "a connection with an incomplete request is closed"
    assert b"etcdserver" in read_until_closed(port, b"GET /version HTTP/1.1\r\nhost: a\r\n\r\n")
    until(lambda: fourth_connection_displaces_the_first(port))


def test_without_free_file_descriptors_new_connections_are_closed(cluster):
    member = cluster.start_single()
    held = len(os.listdir(f"/proc/{member.process.pid}/fd"))
    before = resource.prlimit(member.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(member.process.pid, resource.RLIMIT_NOFILE, (held + 3, before[1]))
    answers = []
    clients = [socket.create_connection(("127.0.0.1", member.client_port), timeout=TIMEOUT) for _ in range(12)]
    for client in clients:
        with contextlib.suppress(ConnectionError):
            client.sendall(b"GET /version HTTP/1.1\r\nhost: a\r\n\r\n")
        answers.append(is_answered(client))
    assert True in answers, "some clients get an answer"
    assert answers.count(False) > 1, "the other connections are closed"
    for client in clients:
        client.close()


def test_a_member_reconnects_when_it_has_file_descriptors_again(cluster):
    # A member logs only one failed attempt to connect in a minute. So no attempt may fail before the limit is set.
    left, lost = cluster.define("ab")
    lost.launch()
    lost.wait_for_log("a peer cannot be reached")
    left.start()
    before = resource.prlimit(left.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(left.process.pid, resource.RLIMIT_NOFILE, (0, before[1]))
    lost.kill()
    left.wait_for_log("Too many open files")
    resource.prlimit(left.process.pid, resource.RLIMIT_NOFILE, before)
    lost.launch()
    until(lambda: left.try_put("k", "v")[0] == 200)


def test_http2_streams_and_resets_are_limited(cluster):
    member = cluster.start_single("--max-concurrent-streams", "7", "--max-stream-resets", "1")
    with socket.create_connection(("127.0.0.1", member.client_port), timeout=TIMEOUT) as connection:
        connection.sendall(PREFACE)
        frames = received_frames(connection)
        settings = dict(struct.iter_unpack(">HI", next(frames)[1]))
        assert settings[3] == 7, "the server announces the maximum number of streams"
        for stream in range(1, 99, 2):
            connection.sendall(frame(HEADERS, END_HEADERS, stream, grpc_head("KV/Range")) +
                               frame(RST_STREAM, 0, stream, struct.pack(">I", 8)))
        goaway = next(payload for kind, payload in frames if kind == GOAWAY)
        assert goaway[4:8] == struct.pack(">I", 0xb), "the error code is ENHANCE_YOUR_CALM"
