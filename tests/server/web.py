"""Tests a cluster with curl and h2load, over HTTP/1.1 and HTTP/2."""

import json
import re
import struct
import subprocess

from serving import PATIENCE, encoded

VERSIONS = ("--http1.1", "--http2-prior-knowledge")


def varint(value):
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + varint(value >> 7)


def text(number, value):
    """Encodes a text field of a Protobuf message."""
    return bytes([number << 3 | 2]) + varint(len(value)) + value


def start_calls(member, folder, method, message, count, *words):
    """Starts h2load, which makes the same gRPC call `count` times, and then prints statistics."""
    body = folder / f"{member.name}.body"
    body.write_bytes(b"\0" + struct.pack(">I", len(message)) + message)
    return subprocess.Popen(
        ["h2load", "-n", str(count), *words, "-d", body, "-H", "content-type: application/grpc", "-H", "te: trailers",
         f"http://127.0.0.1:{member.client}/etcdserverpb.KV/{method}"], stdout=subprocess.PIPE, text=True)


def start_puts(member, folder, count, key, value, *words):
    return start_calls(member, folder, "Put", text(1, key) + text(2, value), count, *words)


def curl(member, version, path, body=None):
    """Sends a request with curl. Returns the HTTP version with the status, and the answer."""
    words = [] if body is None else ["-d", json.dumps(body)]
    done = subprocess.run(["curl", "-s", "-m", str(PATIENCE), version, "-w", "\n%{http_version} %{http_code}", *words,
                           f"http://127.0.0.1:{member.client}{path}"], capture_output=True, text=True, check=False)
    text, _, last = done.stdout.rpartition("\n")
    return last, json.loads(text or "null")


def try_web(trial, folder):
    a, b, _ = trial.members
    for version, number in zip(VERSIONS, ("1.1", "2")):
        key = {"key": encoded("curl")}
        trial.check(f"a put works with HTTP/{number}", curl(
            a, version, "/v3/kv/put", dict(key, value=encoded(number)))[0] == number + " 200")
        last, found = curl(b, version, "/v3/kv/range", key)
        trial.check(f"another member returns the key with HTTP/{number}", last == number + " 200" and
                    found["kvs"][0]["value"] == encoded(number))
        last, told = curl(a, version, "/v3/kv/range", {})
        trial.check(f"an invalid request returns an error with HTTP/{number}", last == number + " 400" and
                    told["message"] == "etcdserver: key is not provided")
        trial.check(f"an object instead of a list is refused with HTTP/{number}", curl(
            a, version, "/v3/kv/txn", {"success": {"request_put": key}})[0] == number + " 400")
        trial.check(f"/health works with HTTP/{number}", curl(a, version, "/health")[1]["health"] == "true")
    puts = start_puts(b, folder, 2000, b"h2load", b"v" * 256, "-c", "10", "-m", "10").communicate(timeout=PATIENCE)[0]
    trial.check("all 2,000 puts of h2load succeed\n" + puts, "2000 succeeded, 0 failed, 0 errored, 0 timeout" in puts)
    found = curl(a, VERSIONS[0], "/v3/kv/range", {"key": encoded("h2load")})[1]
    trial.check("each put of h2load takes effect once", found["kvs"][0]["version"] == "2000")


def try_large_lists(trial, folder):
    """Requests more data at the same time than the server buffers for one client."""
    member = trial.members[0]
    for number in range(12):
        start_puts(member, folder, 1, b"list/%d" % number, b"v" * (1 << 20)).communicate(timeout=PATIENCE)
    for version in VERSIONS:
        last, found = curl(member, version, "/v3/kv/range", {"key": encoded("list/"), "range_end": encoded("list0")})
        trial.check("a list of 12 MiB can be read as JSON", last.endswith(" 200") and len(found["kvs"]) == 12)
    told = start_calls(member, folder, "Range", text(1, b"list/") + text(2, b"list0"), 20, "-c", "1", "-m", "20") \
        .communicate(timeout=PATIENCE)[0]
    came = int(re.search(r"traffic: .*?\((\d+)\) total", told)[1])
    trial.check("twenty lists of 12 MiB can be read over one connection\n" + told, came > 20 * 12 << 20)
