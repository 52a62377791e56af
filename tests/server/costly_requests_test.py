"""Searches for requests that occupy a member for long, or exhaust its memory.

One test sends the known costly requests. The nightly test mutates requests to all methods, as gRPC and as JSON, with and
without a login, keeps the mutations that cost the most, and prints them.

The member has large values, many keys, history and watches. A request is sent once, or as a burst of many calls whose
client may not read the responses. Many small writes can follow a burst, and keep its streams busy. After a burst of
writes, the member is killed and replays its log.

A request fails if the member crashes or exceeds one of the limits below. All times are CPU times of the member.
"""

import base64
import contextlib
import http.client
import itertools
import json
import pathlib
import random
import re
import shutil
import socket
import struct
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait
from typing import NamedTuple

import grpc
import pytest

from harness import TIMEOUT, encoded
from harness.h2load import varint
from harness.http2 import DATA, END_HEADERS, END_STREAM, HEADERS, PREFACE, SETTINGS, WINDOW_UPDATE, frame, head
from harness.methods import json_routes, methods

MAX_CPU = 2  # seconds for a single request without a range; a quadratic algorithm needs minutes for a large request
MAX_DELAY = 1  # seconds for which any request lets another client wait
MAX_MEMORY = 512 << 20
# By default, one response may have half of the budget. The search combines it with other costs.
MEMORY_FLAGS = [f"--memory-budget={MAX_MEMORY}", f"--max-response-bytes={128 << 20}"]
OBSERVED_CPU = 3  # seconds after which the measurement of a burst or a long read ends
SEARCH_SECONDS = 600
MAX_BYTES = {"grpc": 2 << 20, "json": 3 << 20}
METHODS = methods()
LOGIN = {"name": "root", "password": "root"}
JSON_PATHS = dict(json_routes())
# In these patterns of strings, each `#` becomes a new number.
PATTERNS = [b"a", b"z", b"\0", b"\xff", b"/", b"#", b"a/#", b'"\n', b"http://127.0.0.1:#", b"3.6.", "ä".encode()]
GARBAGE = [b"[", b"{", b'{"a":', b'"', b"'", b"\\", b"\\u0000", b"\n", b" ", b"9", b"e9", b"1,", b'"a":1,', b"{}",
           b"\x12\0", b"\x7b", b"\x7b\x7c", b"\x78\0", b"\x7a\0", b"\x80", b"\xff"]


class Field(NamedTuple):
    name: str
    value: object  # a number, a list of fields, or the pattern of a string and its repetitions
    count: int = 1


class Request(NamedTuple):
    method: str
    encoding: str
    fields: list
    logs_in: bool = True
    messages: int = 1
    garbage: tuple = (0, b"", 0)  # the relative position in the encoded message, inserted bytes, and their repetitions
    calls: int = 1  # more than one: a burst, always as gRPC
    reads: bool = True  # whether the client of a burst reads its responses
    writes: int = 0  # how often another connection then puts the key `a/1`, while the calls of the burst are open


# ---- Encoding

class Encoder:
    """Encodes a request without protobuf's library, which would not repeat fields. Stops near the largest size."""

    def __init__(self, request):
        self.request, self.is_json = request, request.encoding == "json" and request.calls == 1
        self.room, self.numbers = MAX_BYTES[request.encoding], itertools.count(1)

    def messages(self):
        message = self.message(METHODS[self.request.method].request.DESCRIPTOR, self.request.fields)
        position, garbage, repetitions = self.request.garbage
        at = int(position * len(message))
        message = message[:at] + (garbage * repetitions)[:max(self.room, 0)] + message[at:]
        return [message] * max(1, min(self.request.messages, MAX_BYTES["grpc"] // (len(message) + 5)))

    def message(self, descriptor, fields):
        parts = [part for field in fields for part in self.field(descriptor.fields_by_name[field.name], field)]
        return b"{%s}" % b",".join(parts) if self.is_json else b"".join(parts)

    def field(self, descriptor, field):
        values = []
        while len(values) < field.count and self.room > 0:
            self.room -= 16  # limits the time of this function, and still exceeds the member's limit of fields
            values.append(self.value(descriptor, field.value))
        if self.is_json:
            if descriptor.label == descriptor.LABEL_REPEATED:
                values = [b"[%s]" % b",".join(values)]
            return [b'"%s":%s' % (field.name.encode(), value) for value in values]
        if isinstance(field.value, int):
            return [varint(descriptor.number << 3) + value for value in values]
        return [varint(descriptor.number << 3 | 2) + varint(len(value)) + value for value in values]

    def value(self, descriptor, value):
        if descriptor.message_type:
            return self.message(descriptor.message_type, value)
        if isinstance(value, int):
            value = bool(value) if descriptor.type == descriptor.TYPE_BOOL else value
            return json.dumps(value).encode() if self.is_json else varint(value)
        pattern, repetitions = value
        pattern = pattern.replace(b"#", b"%d" % next(self.numbers))
        text = pattern * min(repetitions, 1_500_000 // len(pattern))
        if self.is_json:
            text = base64.b64encode(text) if descriptor.type == descriptor.TYPE_BYTES else text
            text = json.dumps(text.decode("latin-1")).encode()
        self.room -= len(text)
        return text


# ---- Mutation

def random_size(largest):
    return int(largest ** random.random())


def random_field(message_type):
    descriptor = random.choice(message_type.fields)
    if descriptor.message_type:
        return Field(descriptor.name, mutated_fields(descriptor.message_type, []))
    if descriptor.cpp_type == descriptor.CPPTYPE_STRING:
        return Field(descriptor.name, (random.choice(PATTERNS), random.choice([1, 1, random_size(4_000_000)])))
    return Field(descriptor.name, random.choice([0, 1, 1, 2, 3, 4, -1, 2**63 - 1, -2**63, random_size(2**40)]))


def mutated_fields(message_type, fields):
    if not message_type.fields:
        return fields
    if not fields or random.random() < 0.2:
        return [*fields, random_field(message_type)]
    at = random.randrange(len(fields))
    field = fields[at]
    nested_type = message_type.fields_by_name[field.name].message_type
    if nested_type and random.random() < 0.75:
        replacement = [field._replace(value=mutated_fields(nested_type, field.value))]
    else:
        counts = [random_size(128), random_size(100_000), field.count * 2, field.count // 2 + 1]
        replacement = random.choice([[], [random_field(message_type)], *([field._replace(count=each)] for each in counts)])
    return fields[:at] + replacement + fields[at + 1:]


def mutated(request):
    method, choice = METHODS[request.method], random.random()
    if choice < 0.1:
        return request._replace(garbage=(random.random(), random.choice(GARBAGE), random_size(3_000_000)))
    if choice < 0.2:
        return request._replace(garbage=(0, b"", 0))
    if choice < 0.3 and method.asks_many:
        return request._replace(messages=random_size(20_000))
    if choice < 0.3 and request.method == "KV.Txn" and repr(request).count("request_txn") < 60:
        return request._replace(fields=nested(request.fields, random_size(8)))
    if choice > 0.9:
        return request._replace(calls=random.choice([1, random_size(9000), 9000]), reads=random.random() < 0.5,
                                writes=random.choice([0, random_size(1900), 1900]))
    return request._replace(fields=mutated_fields(method.request.DESCRIPTOR, request.fields))


# ---- Known requests

ALL_KEYS = [Field("key", (b"\0", 1)), Field("range_end", (b"\0", 1))]
SMALL_KEYS = [Field("key", (b"s", 1)), Field("range_end", (b"t", 1))]
LONG_KEYS = [Field("key", (b"x", 1)), Field("range_end", (b"y", 1))]
LARGE_KEY = Field("key", (b"a", 1))
PREVIOUS, IGNORE_VALUE = Field("prev_kv", 1), Field("ignore_value", 1)


def operations(name, count, *fields):
    return [Field("success", [Field(name, list(fields))], count)]


def comparisons(count, target, *fields):
    """Returns comparisons with NOT_EQUAL, which are true for all keys of the store."""
    return [Field("compare", [Field("result", 3), Field("target", target), *fields], count)]


def watches(count, *fields):
    return Request("Watch.Watch", "grpc", [Field("create_request", list(fields))], messages=count)


def nested(fields, *counts):
    """Returns a transaction that contains the fields in nested transactions, with one count for each level."""
    for count in counts:
        fields = [Field("success", [Field("request_txn", fields)], count)]
    return fields


def known_requests():
    """Yields requests, each with a part of the expected answer."""
    key = Field("key", (b"#", 1))
    puts, deletions = operations("request_put", 21, key), operations("request_delete_range", 21, key)
    for encoding in MAX_BYTES:
        both = nested(deletions, 21, 21) + nested(puts, 21, 21)
        yield Request("KV.Txn", encoding, both), "OK"
        yield Request("KV.Txn", encoding, both, logs_in=False), "user name is empty"
        yield Request("KV.Txn", encoding, nested(both, *[1] * 16)), "OK"
        yield Request("KV.Txn", encoding, nested(deletions, 30, 30) + nested(puts, 30, 30)), "more than 65536"
        yield Request("KV.Txn", encoding, [Field("compare", [], 100_000)]), "more than 65536"
        yield Request("KV.Txn", encoding, nested(puts + operations("request_range", 21, *ALL_KEYS), 20)), "too many operations"
        yield Request("KV.Put", encoding, [key, Field("value", (b"a", 1_500_000))]), "OK"
        yield Request("Cluster.MemberAdd", encoding, [Field("peerURLs", (b"http://127.0.0.1:#", 1), 50_000)]), "URLs are invalid"
    hidden_lists = b'''"a":',"b":"',compare:''' + b"[" * 20_000 + b"1," * 20_000 + b'"'
    yield Request("KV.Txn", "json", [], garbage=(0.5, hidden_lists, 1)), "JSON text is invalid"
    yield Request("KV.Txn", "json", [], logs_in=False, garbage=(0.5, hidden_lists, 1)), "user name is empty"
    yield Request("Auth.Authenticate", "grpc", [Field("name", (b"\xff", 1))], logs_in=False), "not a valid request"
    yield Request("KV.Txn", "grpc", comparisons(128, 3, *SMALL_KEYS) + puts), "too costly"
    yield Request("KV.Txn", "grpc", operations("request_delete_range", 128, *SMALL_KEYS)), "too costly"
    yield Request("KV.Txn", "grpc", operations("request_put", 48, Field("key", (b"a/#", 1)), IGNORE_VALUE)), "too costly"
    yield Request("KV.Txn", "json", nested(operations("request_range", 1, LARGE_KEY), *[1] * 20)), "OK"
    yield Request("KV.Txn", "json", operations("request_range", 80, LARGE_KEY)), "larger than the limit"
    yield Request("KV.DeleteRange", "grpc", [*ALL_KEYS, PREVIOUS]), "OK"
    yield Request("KV.Put", "grpc", [LARGE_KEY, IGNORE_VALUE, PREVIOUS], calls=500, reads=False), ""
    yield watches(1000, LARGE_KEY, Field("start_revision", 1))._replace(calls=2, reads=False), ""
    yield Request("Election.Observe", "grpc", [Field("name", (b"a", 1))], calls=9000, writes=1900), ""


def slow_requests():
    """Yields further requests with which the search begins. They take too long for CI."""
    name, medium_key = Field("name", (b"a", 1)), Field("key", (b"z", 1))
    write = operations("request_put", 1, Field("key", (b"#", 1)))
    for method, fields in (
            ("KV.Put", [medium_key, IGNORE_VALUE, PREVIOUS]),
            ("KV.Txn", comparisons(4, 3, *LONG_KEYS)),
            ("KV.Txn", operations("request_range", 1, *LONG_KEYS, Field("count_only", 1)) + write),
            ("KV.Txn", comparisons(128, 3, *SMALL_KEYS)),
            ("KV.Txn", comparisons(16, 0, *ALL_KEYS) + write),
            ("KV.Txn", operations("request_range", 1, medium_key) + write),
            ("KV.Txn", operations("request_range", 127, *SMALL_KEYS, Field("keys_only", 1)) + write),
            ("KV.Range", SMALL_KEYS),
            ("KV.Range", [*ALL_KEYS, Field("sort_target", 4), Field("sort_order", 1)]),
            ("KV.RangeStream", ALL_KEYS),
            ("Lease.LeaseTimeToLive", [Field("ID", 1), Field("keys", 1)]),
            ("Lease.LeaseRevoke", [Field("ID", 1)]),
            ("Election.Leader", [name]),
            ("Election.Observe", [name]),
            ("Maintenance.Snapshot", []),
            ("Watch.Watch", [Field("create_request", [*ALL_KEYS, PREVIOUS, Field("start_revision", 1)])])):
        yield Request(method, "grpc", fields)
        for reads in (True, False):
            yield Request(method, "grpc", fields, calls=9000, reads=reads)
            if METHODS[method].answers_many:
                yield Request(method, "grpc", fields, calls=9000, reads=reads, writes=1900)
    yield Request("KV.Txn", "json", operations("request_range", 23, LARGE_KEY))
    yield Request("KV.Txn", "json", operations("request_range", 7, *SMALL_KEYS))


# ---- Measurement

class Cost(NamedTuple):
    delay: float  # the most CPU time that one thread has used while a request of another client waited
    total: float
    memory: int  # the peak since the start of the member
    answer: str


class Burst:
    """An HTTP/2 connection that sends all calls of a request at once. A gRPC library would read the responses."""

    def __init__(self, port, token, request, source="127.0.0.1"):
        self.socket = socket.create_connection(("127.0.0.1", port), source_address=(source, 0))
        window, initial_window_size = struct.pack(">I", 2**31 - 2**17), b"\0\4"
        frames = [frame(SETTINGS, 0, 0, initial_window_size + window), frame(WINDOW_UPDATE, 0, 0, window)] if request.reads else []
        headers = head("POST", METHODS[request.method].path, ("content-type", "application/grpc"), ("token", token))
        body = b"".join(struct.pack(">BI", 0, len(each)) + each for each in Encoder(request).messages())
        for stream in range(1, 2 * min(request.calls, (15 << 20) // len(body)), 2):  # fits into the connection's window
            frames.append(frame(HEADERS, END_HEADERS, stream, headers))
            frames += [frame(DATA, END_STREAM * (at + 2**14 >= len(body)), stream, body[at:at + 2**14])
                       for at in range(0, len(body), 2**14)]
        self.socket.sendall(PREFACE)
        self.socket.recv(1)  # the member has sent its settings, which the next frame acknowledges
        threading.Thread(target=self.send, args=[frame(SETTINGS, 1, 0) + b"".join(frames)], daemon=True).start()
        threading.Thread(target=self.receive, daemon=True).start()

    def send(self, data):
        with contextlib.suppress(OSError):  # the member may close the connection
            self.socket.sendall(data)

    def receive(self):
        with contextlib.suppress(OSError):
            while self.socket.recv(1 << 20):
                pass

    def close(self):
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)


class Target:
    """A member with authentication, the store that fill() describes, and the watches of another client."""

    def __init__(self, cluster):
        self.member = cluster.start_single("--bcrypt-cost=4", "--heartbeat-interval=10", *MEMORY_FLAGS)
        self.data, self.filled_data = self.member.data, cluster.folder / "filled"
        self.sender = ThreadPoolExecutor(1)
        self.token, self.peak_memory = "", 0
        self.problems = []
        self.fill()
        self.restart()

    def fill(self):
        """Stores 1.4 MB in `a`, 1 MB in each of `a/1` to `a/48`, and 50,000 small keys `s...` with the lease 1.
        The key `z` has 200 old values, and then 200 KB. Among the keys `x...`, a key of 1 MB is at each place where a
        reader pauses for the first time."""
        def put(key, size, lease=0):
            return {"key": encoded(key), "value": encoded("v" * size), "lease": lease}

        puts = [put("a", 1_400_000), *(put(f"a/{i}", 10**6) for i in range(1, 49)), *[put("z", 10_000)] * 200, put("z", 200_000)]
        for path, body in (
                ("lease/grant", {"ID": 1, "TTL": 9999}), *(("kv/put", each) for each in puts),
                *(("kv/txn", {"success": [{"request_put": put(f"s{i}/{k}", 1, 1)} for k in range(125)]}) for i in range(400)),
                *(("kv/txn", {"success": [{"request_put": put(f"x{k:04}" + "x" * 10**6 * (k in (256, 1000)), 1)}
                                          for k in range(i, i + 100)]}) for i in range(0, 1100, 100)),
                ("auth/user/add", LOGIN), ("auth/user/grant", {"user": "root", "role": "root"}), ("auth/enable", {})):
            assert b'"error"' not in self.post("/v3/" + path, json.dumps(body)), path
        self.member.stop()
        self.data.rename(self.filled_data)

    def restart(self):
        """Undoes all changes since fill()."""
        self.member.kill()
        shutil.rmtree(self.data, ignore_errors=True)
        shutil.copytree(self.filled_data, self.data)
        self.peak_memory = 0
        self.start()
        self.member.wait_until_ready()
        self.token = json.loads(self.post("/v3/auth/authenticate", json.dumps(LOGIN)))["token"]
        for request in (watches(1, *ALL_KEYS, PREVIOUS), watches(1000, Field("key", (b"s1/1", 1)))):
            Burst(self.member.client_port, self.token, request, "127.0.0.3")

    def start(self):
        self.member.launch()
        threading.Thread(target=self.watch_memory, args=[self.member.process], daemon=True).start()

    def watch_memory(self, process):
        """Records the peak of the memory. Kills a member that could exhaust this machine."""
        with contextlib.suppress(OSError, IndexError):  # the process has ended
            while process.returncode is None:
                memory = int(pathlib.Path(f"/proc/{process.pid}/status").read_text().split("RssAnon:")[1].split()[0]) << 10
                self.peak_memory = max(self.peak_memory, memory)
                if memory > 3 * MAX_MEMORY:
                    process.kill()
                time.sleep(0.01)

    def connect(self, source, timeout=TIMEOUT):
        return contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.member.client_port, timeout, (source, 0)))

    def post(self, path, body, token="", timeout=TIMEOUT):
        with self.connect("127.0.0.1", timeout) as connection:
            connection.request("POST", path, body, {"Authorization": token})
            return connection.getresponse().read()

    def send(self, request, messages):
        """Returns `OK` or the error."""
        method, token = METHODS[request.method], self.token if request.logs_in else ""
        timeout = 0.5 if request.method.endswith(("Watch", "Observe", "Lock", "Campaign")) else TIMEOUT
        try:
            if request.encoding == "json":
                answer = self.post(JSON_PATHS[request.method], b"".join(messages), token, timeout)
                return answer[9:200].decode(errors="replace") if answer.startswith(b'{"error":') else "OK"
            options = [("grpc.max_receive_message_length", -1)]
            with grpc.insecure_channel(f"127.0.0.1:{self.member.client_port}", options) as channel:
                list(channel.stream_stream(method.path)(iter(messages), timeout, [("token", token)]))
                return "OK"
        except grpc.RpcError as error:
            return error.details()
        except (OSError, http.client.HTTPException) as error:
            return repr(error)

    def send_burst(self, request):
        put = Request("KV.Put", "grpc", [Field("key", (b"a/1", 1)), Field("value", (b"#", 1))], calls=request.writes)
        if request.writes:
            self.send(put, Encoder(put).messages())  # the streams begin with a small value, so that none of them is closed
        with contextlib.closing(Burst(self.member.client_port, self.token if request.logs_in else "", request)):
            self.wait_until_idle()
            if request.writes:
                with contextlib.closing(Burst(self.member.client_port, self.token, put, "127.0.0.4")):
                    self.wait_until_idle()
        return "burst"

    def wait_until_idle(self):
        began = before = self.process_time()
        while before < began + OBSERVED_CPU:
            time.sleep(0.5)
            used = self.process_time() - before
            if used < 0.05 and self.all_threads_sleep():
                return
            before += used

    def all_threads_sleep(self):
        """Returns False if a thread runs, or waits for a processor or a disk."""
        with contextlib.suppress(OSError):  # a thread has ended
            return all(stat.read_text().rpartition(") ")[2][0] not in "RD"
                       for stat in pathlib.Path(f"/proc/{self.member.process.pid}/task").glob("*/stat"))
        return False

    def thread_times(self):
        """Returns the CPU time of each thread by its id."""
        times = {}
        for task in pathlib.Path(f"/proc/{self.member.process.pid}/task").iterdir():
            with contextlib.suppress(OSError):  # the thread has ended
                times[task.name] = int((task / "schedstat").read_text().split()[0]) / 1e9
        return times

    def process_time(self):
        return time.clock_gettime(~self.member.process.pid << 3 | 2)  # Linux's id for the CPU clock of a process

    def log_index(self):
        """Returns the index of the last committed entry, or None if the member is too busy to tell."""
        with contextlib.suppress(TimeoutError):
            return json.loads(self.post("/v3/maintenance/status", "{}", self.token, timeout=1)).get("raftIndex")

    def measure(self, request):
        """Sends the request, and lets another client probe the member meanwhile. The event loop answers OPTIONS by itself.
        A range also waits for the applier, and so for all calls of a burst."""
        is_burst, index, delay = request.calls > 1, self.log_index(), 0
        send = (self.send_burst, request) if is_burst else (self.send, request, Encoder(request).messages())
        question = ("OPTIONS", "/") if is_burst else ("POST", "/v3/kv/range", '{"key":"cA==","serializable":true}')
        with self.connect("127.0.0.2") as probe:
            began, answer, is_over = self.process_time(), self.sender.submit(*send), False
            while not is_over:
                is_over = bool(wait([answer], timeout=0.01).done) or self.process_time() > began + OBSERVED_CPU
                before = self.thread_times()
                probe.request(*question, headers={"Authorization": self.token})
                probe.getresponse().read()
                after = self.thread_times()
                delay = max(delay, *(after[each] - before[each] for each in after.keys() & before))
        total, text = self.process_time() - began, answer.result() if answer.done() else "unfinished"
        has_written = self.log_index() != index
        if has_written:
            self.wait_until_idle()  # the watches receive the changes
        if has_written and is_burst:
            self.member.kill()
            self.start()
            self.wait_until_idle()
        if not self.member.is_running():
            raise ConnectionError("the member has ended")
        cost = Cost(delay, total, self.peak_memory, text)
        if has_written or is_burst or total > MAX_CPU or cost.memory > MAX_MEMORY / 4:
            self.restart()
        wait([answer])
        return cost


def check(target, request, expected=""):
    """Returns the cost of the request, and adds its problems to those of the target."""
    try:
        cost = target.measure(request)
    except (OSError, http.client.HTTPException) as error:
        target.problems.append(f"{error!r} at {target.peak_memory >> 20} MiB: {request!s:.2000}\n{target.member.log()[-2000:]}")
        target.restart()
        return Cost(0, 0, 0, "")
    may_take_long = request.calls > 1 or "range_end" in repr(request)
    problems = {"too much CPU time": cost.total >= MAX_CPU and not may_take_long,
                "other clients wait too long": cost.delay >= MAX_DELAY,
                "too much memory": cost.memory >= MAX_MEMORY,
                f"the answer lacks '{expected}'": expected not in cost.answer}
    target.problems += [f"{problem}: {cost}: {request!s:.2000}" for problem, occurs in problems.items() if occurs]
    return cost


def score(cost):
    return cost.delay / MAX_DELAY + cost.memory / MAX_MEMORY + cost.total / 10


def search(target, costs):
    """Returns the costliest request for each method, encoding, kind of caller and kind of answer."""
    def kind(request, cost):
        return request.method, request.encoding, request.logs_in, re.sub("[^a-z]", "", cost.answer[:36].lower())

    best = {kind(*each): each for each in sorted(costs, key=lambda each: score(each[1]))}
    empty = [Request(name, encoding, [], logs_in) for name in METHODS for encoding in MAX_BYTES for logs_in in (False, True)
             if encoding == "grpc" or name in JSON_PATHS]
    end = time.monotonic() + SEARCH_SECONDS
    while time.monotonic() < end:
        rivals = random.choices(list(best.values()), k=random_size(10))
        request = random.choice(empty) if random.random() < 0.4 else max(rivals, key=lambda each: score(each[1]))[0]
        for _ in range(random_size(8)):
            request = mutated(request)
        cost = check(target, request)
        if kind(request, cost) not in best or score(cost) > score(best[kind(request, cost)][1]):
            best[kind(request, cost)] = request, cost
    return list(best.values())


def print_costliest(costs):
    print("   delay  all threads    memory  request")
    for request, cost in sorted(costs, key=lambda each: score(each[1]), reverse=True)[:20]:
        print(f"{cost.delay * 1e3:5.0f} ms {cost.total * 1e3:9.0f} ms {cost.memory >> 20:5} MiB  "
              f"{cost.answer:.60}: {request!s:.900}")


def test_the_known_costly_requests_stay_within_the_limits(cluster):
    target = Target(cluster)
    for request, expected in known_requests():
        check(target, request, expected)
    assert not target.problems, "\n".join(target.problems)
    assert [line for line in target.member.log_file.read_text().splitlines() if not line.startswith("{")] == []


@pytest.mark.night
def test_a_search_finds_no_request_beyond_the_limits(cluster, seeds):
    random.seed(seeds[0] if seeds else 1)
    target = Target(cluster)
    requests = [request for request, _ in known_requests()] + list(slow_requests())
    print_costliest(search(target, [(request, check(target, request)) for request in requests]))
    assert not target.problems, "\n".join(target.problems)
